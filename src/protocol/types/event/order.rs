//! Events about orders: accepted, rested, executed, canceled, restated, rejected, replaced.
//!
//! Only layouts; the codecs decide which message each event becomes.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use super::{Event, EventHeader};
use crate::types::command::Identity;
use crate::types::layout::record;
use crate::types::{
    AccountId, ClOrdId, ClientOrderId, CurrencyId, FirmId, Line, MatchNumber, OrderRef, Price,
    Quantity, Record, Symbol, UserRefNum,
};

record! {
    /// An order was accepted. The event's sequence is the order's reference. If the event has a
    /// feed sequence, the order rests with all its shares: the feed sends it as an Add.
    pub struct Accepted {
        /// Common fields.
        pub header: EventHeader,
        /// The price it was accepted with.
        pub price: Price,
        /// As entered.
        pub discretion_price: Price,
        /// The instrument's symbol.
        pub symbol: Symbol,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares.
        pub quantity: Quantity,
        /// Shares that the feed shows, if the order rests with all its shares.
        pub shown: Quantity,
        /// As entered.
        pub min_quantity: Quantity,
        /// As entered.
        pub max_floor: Quantity,
        /// As entered.
        pub expire_time_s: u32,
        /// The account that the order is for.
        pub account: AccountId,
        /// As entered.
        pub peg_offset: i32,
        /// As entered.
        pub discretion_peg_offset: i32,
        /// As entered.
        pub random_reserves: u32,
        /// The firm named in the order, zeroes = none.
        pub firm: [u8; 4] as Text,
        /// As entered.
        pub route: [u8; 4] as Text,
        /// As entered.
        pub locate_broker: [u8; 4] as Text,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The firm's sub-account.
        pub group_id: u16,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// A [`TimeInForce`](crate::types::TimeInForce).
        pub time_in_force: u8 as Text,
        /// OUCH display.
        pub display: u8 as Text,
        /// OUCH capacity.
        pub capacity: u8 as Text,
        /// `Y` or `N`.
        pub intermarket_sweep: u8 as Text,
        /// OUCH cross type.
        pub cross_type: u8 as Text,
        /// An [`OrderState`](crate::types::OrderState).
        pub order_state: u8 as Text,
        /// As entered.
        pub customer_type: u8 as Text,
        /// As entered.
        pub post_only: u8 as Text,
        /// As entered.
        pub handling: u8 as Text,
        /// As entered.
        pub price_type: u8 as Text,
        /// As entered.
        pub shares_located: u8 as Text,
        /// As entered.
        pub self_match: u8 as Text,
        /// As entered.
        pub bbo_weight: u8 as Text,
        /// As entered.
        pub discretion_price_type: u8 as Text,
        /// As entered.
        pub trade_now: u8 as Text,
        /// Zero.
        pub reserved: [u8; 43],
    }

    /// The client order id of an order. The event follows the [`Accepted`] or [`Replaced`] of that
    /// order and belongs to no stream. The header names the port that entered the order.
    ///
    /// An event without an id only has further terms of the order. The activation of version 6
    /// gives one for each stop-market order.
    pub struct OrderIdentified {
        /// Common fields.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// The account of the order. It cannot use the id again on this day.
        pub account: AccountId,
        /// The participant's number for it.
        pub user_ref_num: UserRefNum,
        /// The id.
        pub client_order_id: ClientOrderId,
        /// Channel.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 35],
    }

    /// The rest of an order that traded first now rests and is shown. Only the feed publishes it.
    pub struct Rested {
        /// Common fields.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// Its price.
        pub price: Price,
        /// Shares that are shown.
        pub quantity: Quantity,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// Zero.
        pub reserved: [u8; 3],
    }

    /// One side of a fill. Each fill has two of these events. The resting order's comes first: its
    /// sequence is the match number, and it carries the feed sequence, for an execution of a shown
    /// order or a trade of a hidden one. In an auction the buyer's comes first, and each of the two
    /// has a feed sequence if some of its shares were shown in the feed.
    pub struct Executed {
        /// Common fields.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// The other side's order.
        pub contra: OrderRef,
        /// The number of the fill, equal on both sides.
        pub match_number: MatchNumber,
        /// The price of the fill.
        pub price: Price,
        /// Cash value of the fill, in the currency's units.
        pub notional: i64,
        /// Fee of this side, in the currency's cash units; negative for a rebate. It goes to the
        /// fee account.
        pub fee: i64,
        /// The reference under which the feed shows the resting order, or in an auction this side's
        /// order; none if the order was hidden.
        pub shown_as: OrderRef,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares of the fill.
        pub quantity: Quantity,
        /// Shares of the fill that the feed showed.
        pub shown: Quantity,
        /// Open shares left of the order.
        pub leaves: Quantity,
        /// The account that settles the fill.
        pub account: AccountId,
        /// Sub-account.
        pub group_id: u16,
        /// The currency of the cash.
        pub currency: CurrencyId,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// A [`Liquidity`](crate::types::Liquidity).
        pub liquidity: u8 as Text,
        /// Zero.
        pub reserved: [u8; 5],
    }

    /// Shares of an order were canceled.
    pub struct Canceled {
        /// Common fields. If there is a feed sequence, the shares rested and were shown under the
        /// order's own reference. For shares shown under another reference there is a [`Reduced`].
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares canceled.
        pub decrement: Quantity,
        /// Open shares left of the order.
        pub leaves: Quantity,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`CancelReason`](crate::types::CancelReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 2],
    }

    /// Shown shares of a reserve order are gone, and the participant's message states another
    /// number of shares or another reference. Only the feed publishes it.
    pub struct Reduced {
        /// Common fields.
        pub header: EventHeader,
        /// The reference under which the feed shows the shares.
        pub shown_as: OrderRef,
        /// Shares that are no longer shown.
        pub quantity: Quantity,
        /// Shares that are still shown.
        pub leaves: Quantity,
        /// Zero.
        pub reserved: [u8; 8],
    }

    /// The shown part of a reserve order has traded, and the next part is shown. The feed sends it
    /// as an Add with this event's sequence as reference.
    pub struct Restated {
        /// Common fields.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// Its price.
        pub price: Price,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares that are shown now.
        pub quantity: Quantity,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// A [`RestateReason`](crate::types::RestateReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 61],
    }

    /// Shares of an order were canceled because they would have traded with an order of the same
    /// owner. If both orders lose shares, there is an event for each.
    pub struct SelfMatchCanceled {
        /// Common fields. If there is a feed sequence, the shares rested.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// The order that it would have traded with.
        pub contra: OrderRef,
        /// The price at which they would have traded.
        pub price: Price,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares canceled.
        pub decrement: Quantity,
        /// Open shares left of the order.
        pub leaves: Quantity,
        /// Shares that would have traded.
        pub prevented: Quantity,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Liquidity`](crate::types::Liquidity) flag: whether the order rested.
        pub liquidity: u8 as Text,
        /// The [`SelfMatchStrategy`](crate::types::SelfMatchStrategy) of the incoming order.
        pub strategy: u8 as Text,
        /// Zero.
        pub reserved: [u8; 45],
    }

    /// An order was rejected. Its user reference number counts as used. A second line may follow:
    /// see [`Rejected::client_order_id`].
    pub struct Rejected {
        /// Common fields.
        pub header: EventHeader,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// A [`RejectReason`](crate::types::RejectReason).
        pub reason: u16,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: u8,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// Zero.
        pub reserved2: [u8; 2],
    }

    /// An order replaced another. The event's sequence is the new order's reference, and later
    /// events use the new order's number.
    ///
    /// For the feed this event is one message, unless neither order is shown. If the new order
    /// rests with all its shares, the feed replaces the original by it, or adds it if the original
    /// was hidden. If the new order is hidden, trades at once, or is immediate and cannot trade,
    /// the feed deletes the original; the fills follow, and then [`Rested`] for the shares that
    /// rest.
    pub struct Replaced {
        /// Common fields.
        pub header: EventHeader,
        /// The order that was replaced.
        pub original: OrderRef,
        /// The reference under which the feed shows the original, none if it was hidden.
        pub original_shown_as: OrderRef,
        /// The price of the new order.
        pub price: Price,
        /// As entered.
        pub discretion_price: Price,
        /// The instrument's symbol.
        pub symbol: Symbol,
        /// The participant's number for the original.
        pub orig_user_ref_num: UserRefNum,
        /// The participant's number for the new order.
        pub user_ref_num: UserRefNum,
        /// Shares of the new order, none of them executed yet.
        pub quantity: Quantity,
        /// Shares executed of the original and of all orders that it replaced in turn.
        pub executed: Quantity,
        /// Shares that the feed shows of the new order, if it rests with all its shares.
        pub shown: Quantity,
        /// As entered.
        pub min_quantity: Quantity,
        /// As entered.
        pub max_floor: Quantity,
        /// As entered.
        pub expire_time_s: u32,
        /// As entered.
        pub peg_offset: i32,
        /// As entered.
        pub discretion_peg_offset: i32,
        /// As entered.
        pub random_reserves: u32,
        /// As entered.
        pub locate_broker: [u8; 4] as Text,
        /// The account that the order is for, as the original's.
        pub account: AccountId,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The firm's sub-account, as the original's.
        pub group_id: u16,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side), as the original's.
        pub side: u8 as Text,
        /// A [`TimeInForce`](crate::types::TimeInForce).
        pub time_in_force: u8 as Text,
        /// OUCH display.
        pub display: u8 as Text,
        /// OUCH capacity, as the original's.
        pub capacity: u8 as Text,
        /// `Y` or `N`.
        pub intermarket_sweep: u8 as Text,
        /// OUCH cross type, as the original's.
        pub cross_type: u8 as Text,
        /// An [`OrderState`](crate::types::OrderState).
        pub order_state: u8 as Text,
        /// As entered.
        pub post_only: u8 as Text,
        /// As entered.
        pub handling: u8 as Text,
        /// As entered.
        pub price_type: u8 as Text,
        /// As entered.
        pub shares_located: u8 as Text,
        /// As entered.
        pub discretion_price_type: u8 as Text,
        /// As entered.
        pub trade_now: u8 as Text,
        /// Whether the new order rests with all its shares: 0 no, 1 yes.
        pub rests: u8,
        /// Zero.
        pub reserved: [u8; 29],
    }
}

/// A [`Rejected`] with its second line. Readers skip lines that they do not know.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct RejectedWithId {
    rejected: Rejected,
    identity: Identity,
}

impl Record for RejectedWithId {
    const KIND: u8 = Rejected::KIND;
    const LINES: u8 = Rejected::LINES + 1;
}

impl Rejected {
    /// The client order id of a rejected order or Replace, from the lines of exactly one event.
    /// `None` for other events, for orders without a valid id, and before version 3 of the rules.
    #[must_use]
    pub fn client_order_id(record: &[Line]) -> Option<ClientOrderId> {
        let RejectedWithId { rejected, identity } = RejectedWithId::view(record)?;
        let EventHeader { kind, lines, .. } = rejected.header;
        (kind == Self::KIND && lines >= RejectedWithId::LINES).then_some(identity.id)
    }

    /// The event with a second line for this id.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_id(mut self, id: ClientOrderId) -> RejectedWithId {
        self.header.lines = RejectedWithId::LINES;
        RejectedWithId { rejected: self, identity: Identity { id, reserved: [0; 28] } }
    }
}

impl Event<'_> {
    /// The firm that the feed names with the order that this event shows. None if the order is
    /// anonymous or the event shows no order.
    #[must_use]
    pub const fn attribution(&self) -> FirmId {
        match self {
            Self::Accepted(event) => event.attribution(),
            Self::Rested(event) => event.attribution(),
            Self::Restated(event) => event.attribution(),
            Self::Replaced(event) => event.attribution(),
            _ => FirmId::NONE,
        }
    }
}
