//! The state of one of the day's orders, open or closed.

use rialto_protocol::types::event::{Accepted, EventHeader, Replaced};
use rialto_protocol::types::{
    AccountId, CancelReason, ClOrdId, ClientOrderId, Conditions, InstrumentId, Lapse, Nanos,
    OrderRef, OrderState, PortId, Price, Quantity, Side, Symbol, UserRefNum, stored,
};
use serde::{Deserialize, Serialize};

use super::Stamp;

/// An order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Whether the order buys.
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
    #[serde(deserialize_with = "stored::shares")]
    pub quantity: u32,
    /// The executed quantity, including busted trades.
    #[serde(deserialize_with = "stored::shares")]
    pub executed: u32,
    /// The notional of its fills, excluding busted trades.
    pub value: u128,
    /// The quantity of busted trades.
    #[serde(deserialize_with = "stored::shares")]
    pub busted: u32,
    /// The open quantity.
    #[serde(deserialize_with = "stored::shares")]
    pub leaves: u32,
    /// Its terminal status; `None` while it is open.
    pub end: Option<Status>,
    /// The order that replaced it, if any.
    pub successor: OrderRef,
}

/// The less common terms of an order, and its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// The order that it replaced, if any.
    pub predecessor: OrderRef,
    /// Why its last open shares were canceled.
    pub cancel_reason: Option<CancelReason>,
    /// Whether the order is canceled if it would take liquidity.
    pub is_post_only: bool,
    /// Its OUCH display; `N` = hidden.
    pub display: u8,
    /// The displayed quantity of a reserve (iceberg) order; 0 = none.
    pub max_floor: u32,
    /// The lifetime of a good-till-time order in seconds, from [`Order::time`]; 0 = none.
    pub expire_time_s: u32,
    /// The participant's text on the order.
    pub text: ClOrdId,
    /// Shares of the orders it replaced that were busted before it was entered. The engine counts
    /// them as executed, so [`Order::quantity`] includes them.
    pub busted_before: u32,
    /// Its stop price and its expiry, as entered.
    pub conditions: Conditions,
    /// Whether this is a stop order that was not triggered.
    pub is_waiting: bool,
    /// The limit before a band changed it. Only known for an order with an id or with conditions.
    pub asked_price: Price,
    /// Why it was canceled, if `cancel_reason` cannot say it.
    pub lapse: Option<Lapse>,
    /// The limit that the exchange has given a stop-market order, since version 6 of the rules.
    pub protection: Option<Price>,
}

impl Details {
    pub(super) fn accepted(event: &Accepted) -> Self {
        Self {
            predecessor: OrderRef::NONE,
            cancel_reason: reason_at_entry(event.order_state),
            is_post_only: event.post_only == b'P',
            display: event.display,
            max_floor: event.max_floor.0,
            expire_time_s: event.expire_time_s,
            text: event.cl_ord_id,
            busted_before: 0,
            conditions: event.conditions(),
            is_waiting: event.waits(),
            asked_price: event.price,
            lapse: None,
            protection: None,
        }
    }

    pub(super) fn replacing(original: &Order, event: &Replaced) -> Self {
        Self {
            predecessor: original.reference,
            cancel_reason: reason_at_entry(event.order_state),
            is_post_only: event.post_only == b'P',
            display: event.display,
            max_floor: event.max_floor.0,
            expire_time_s: event.expire_time_s,
            text: event.cl_ord_id,
            busted_before: original.busted,
            conditions: event.conditions(),
            is_waiting: event.waits(),
            asked_price: event.price,
            lapse: None,
            protection: None,
        }
    }
}

/// The cancel reason of an order that is dead on acceptance. Only an immediate order can be, and no
/// `Canceled` event follows.
fn reason_at_entry(order_state: u8) -> Option<CancelReason> {
    Status::at_entry(order_state).map(|_| CancelReason::ImmediateOrCancel)
}

/// The status of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    pub(super) fn accepted(event: &Accepted, header: &EventHeader, stamp: Stamp) -> Self {
        Self {
            reference: OrderRef(stamp.sequence),
            port: header.port,
            channel: event.user_ref_idx,
            number: event.user_ref_num,
            client_id: ClientOrderId::NONE,
            account: event.account,
            instrument: header.instrument,
            time: stamp.time,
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

    pub(super) fn replaced_by(&self, event: &Replaced, header: &EventHeader, stamp: Stamp) -> Self {
        Self {
            reference: OrderRef(stamp.sequence),
            port: header.port,
            channel: event.user_ref_idx,
            number: event.user_ref_num,
            client_id: ClientOrderId::NONE,
            time: stamp.time,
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

    /// Sets the open quantity. At zero, the order closes with the status `end`.
    pub(super) fn set_leaves(&mut self, leaves: Quantity, end: Status) {
        self.leaves = leaves.0;
        if leaves.is_zero() {
            self.end = Some(end);
        }
    }

    /// Whether the order can still trade.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.end.is_none()
    }

    /// The executed quantity without busted trades, whose shares do not reopen.
    #[must_use]
    pub const fn net_executed(&self) -> u32 {
        self.executed.saturating_sub(self.busted)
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

/// Price times quantity, in the units of [`Order::value`].
pub(super) fn value(price: Price, quantity: Quantity) -> u128 {
    u128::from(price.0) * u128::from(quantity.0)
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
