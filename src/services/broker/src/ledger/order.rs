//! An order of the day, open or not.

use rialto_protocol::types::event::{Accepted, EventHeader, Replaced};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, InstrumentId, Nanos, OrderRef, OrderState, PortId,
    Price, Quantity, Side, Symbol, UserRefNum,
};

/// An order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The sequence of the event that accepted it.
    pub reference: OrderRef,
    /// The port that it was entered through, with its channel and its number there.
    pub port: PortId,
    /// The channel of the port that its number belongs to.
    pub channel: u8,
    /// Its number there.
    pub number: UserRefNum,
    /// The id that its client gave it, if any.
    pub client_id: ClientOrderId,
    /// The account that it is for.
    pub account: AccountId,
    /// The instrument.
    pub instrument: InstrumentId,
    /// Log time of its acceptance.
    pub time: Nanos,
    /// Whether it buys.
    pub is_buy: bool,
    /// A [`Side`].
    pub side: u8,
    /// The auction that it is for, as OUCH writes it; `N` = continuous trading.
    pub cross: u8,
    /// Its limit, or what stands for a market order.
    pub price: Price,
    /// The instrument's symbol.
    pub symbol: Symbol,
    /// The shares of the order as it was entered.
    pub asked_quantity: u32,
    /// A [`TimeInForce`](rialto_protocol::types::TimeInForce).
    pub time_in_force: u8,
    /// Shares that must trade at once, 0 = any number.
    pub min_quantity: u32,
    /// Shares in all, with those that were executed of the orders it replaced.
    pub quantity: u32,
    /// Shares that were executed.
    pub executed: u32,
    /// What the executed shares cost, as shares times price, without those of busted trades.
    pub value: u128,
    /// Shares of busted trades.
    pub busted: u32,
    /// Shares that can still trade.
    pub leaves: u32,
    /// How it ended; `None` while it is open.
    pub end: Option<Status>,
    /// The order that took its place, if one did.
    pub successor: OrderRef,
}

/// The state of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Open, and nothing of it was executed.
    New,
    /// Open, and some of it was executed.
    PartiallyFilled,
    /// All of it was executed.
    Filled,
    /// What was left of it was canceled.
    Canceled,
    /// Its time was over.
    Expired,
    /// Another order took its place.
    Replaced,
}

impl Order {
    pub(super) fn accepted(
        event: &Accepted,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) -> Self {
        Self {
            reference: OrderRef(sequence),
            port: header.port,
            channel: event.user_ref_idx,
            number: event.user_ref_num,
            client_id: ClientOrderId::NONE,
            account: event.account,
            instrument: header.instrument,
            time,
            is_buy: event.side == Side::Buy.byte(),
            side: event.side,
            cross: event.cross_type,
            price: event.price,
            symbol: event.symbol,
            asked_quantity: event.quantity.0,
            time_in_force: event.time_in_force,
            min_quantity: event.min_quantity.0,
            quantity: event.quantity.0,
            executed: 0,
            value: 0,
            busted: 0,
            leaves: leaves(event.order_state, event.quantity),
            end: Status::at_entry(event.order_state),
            successor: OrderRef::NONE,
        }
    }

    pub(super) fn replaced_by(
        &self,
        event: &Replaced,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) -> Self {
        Self {
            reference: OrderRef(sequence),
            port: header.port,
            channel: event.user_ref_idx,
            number: event.user_ref_num,
            client_id: ClientOrderId::NONE,
            time,
            price: event.price,
            time_in_force: event.time_in_force,
            min_quantity: event.min_quantity.0,
            asked_quantity: event.quantity.0 + event.executed.0,
            quantity: event.quantity.0 + event.executed.0,
            executed: event.executed.0,
            leaves: leaves(event.order_state, event.quantity),
            end: Status::at_entry(event.order_state),
            ..*self
        }
    }

    /// The state that it is in.
    #[must_use]
    pub fn status(&self) -> Status {
        match self.end {
            Some(end) => end,
            None if self.executed > 0 => Status::PartiallyFilled,
            None => Status::New,
        }
    }
}

/// Shares that can trade of an order that was accepted in this state.
fn leaves(order_state: u8, quantity: Quantity) -> u32 {
    if order_state == OrderState::Dead.byte() { 0 } else { quantity.0 }
}

impl Status {
    /// The end of an order that is canceled as soon as it is accepted; `None` for all others.
    fn at_entry(order_state: u8) -> Option<Self> {
        (order_state == OrderState::Dead.byte()).then_some(Self::Canceled)
    }

    /// The end of an order whose last shares were canceled for this reason.
    #[must_use]
    pub fn after_cancel(reason: u8) -> Self {
        match CancelReason::from_byte(reason) {
            Some(CancelReason::Timeout | CancelReason::Closed | CancelReason::Cross) => {
                Self::Expired
            }
            _ => Self::Canceled,
        }
    }

    /// Its name in the public interface.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::New => "NEW",
            Self::PartiallyFilled => "PARTIALLY_FILLED",
            Self::Filled => "FILLED",
            Self::Canceled => "CANCELED",
            Self::Expired => "EXPIRED",
            Self::Replaced => "REPLACED",
        }
    }
}
