//! The state of one of the day's orders, open or closed.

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
    /// The port that it was entered through.
    pub port: PortId,
    /// Its OUCH `UserRefIdx`.
    pub channel: u8,
    /// Its `UserRefNum` on that port and channel.
    pub number: UserRefNum,
    /// Its client order id, if any.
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
    /// Its OUCH cross type; `N` = continuous trading.
    pub cross: u8,
    /// Its limit price, or [`Price::MARKET`].
    pub price: Price,
    /// The instrument's symbol.
    pub symbol: Symbol,
    /// The quantity as entered.
    pub asked_quantity: u32,
    /// A [`TimeInForce`](rialto_protocol::types::TimeInForce).
    pub time_in_force: u8,
    /// The minimum quantity; 0 = none.
    pub min_quantity: u32,
    /// The total quantity, including the fills of the orders it replaced.
    pub quantity: u32,
    /// The executed quantity, including busted trades.
    pub executed: u32,
    /// The notional of its fills, excluding busted trades.
    pub value: u128,
    /// The quantity of busted trades.
    pub busted: u32,
    /// The open quantity.
    pub leaves: u32,
    /// Its terminal status; `None` while it is open.
    pub end: Option<Status>,
    /// The order that replaced it, if any.
    pub successor: OrderRef,
}

/// The status of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Open, with no fills.
    New,
    /// Open, with at least one fill.
    PartiallyFilled,
    /// Completely filled.
    Filled,
    /// Its remainder was canceled.
    Canceled,
    /// Its time in force ran out.
    Expired,
    /// Replaced by another order.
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

    /// Its current status.
    #[must_use]
    pub fn status(&self) -> Status {
        match self.end {
            Some(end) => end,
            None if self.executed > 0 => Status::PartiallyFilled,
            None => Status::New,
        }
    }
}

/// The open quantity of an order that was accepted in this OUCH order state.
fn leaves(order_state: u8, quantity: Quantity) -> u32 {
    if order_state == OrderState::Dead.byte() { 0 } else { quantity.0 }
}

impl Status {
    /// `Canceled` for an order that is dead on acceptance; otherwise `None`.
    fn at_entry(order_state: u8) -> Option<Self> {
        (order_state == OrderState::Dead.byte()).then_some(Self::Canceled)
    }

    /// The terminal status of an order whose remainder was canceled for this OUCH reason.
    #[must_use]
    pub fn after_cancel(reason: u8) -> Self {
        match CancelReason::from_byte(reason) {
            Some(CancelReason::Timeout | CancelReason::Closed | CancelReason::Cross) => {
                Self::Expired
            }
            _ => Self::Canceled,
        }
    }

    /// Its name in the REST API.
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
