//! The participants' requests about existing orders, order entry and the account.
//!
//! Only layouts; the engine decides the outcome.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{ClOrdId, FirmCode, Price, Quantity, Symbol, UserRefNum};

record! {
    /// Cancels an order, or reduces its size.
    pub struct Cancel {
        /// Common fields.
        pub header: CommandHeader,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// The intended total size, executed shares included; 0 cancels all open shares.
        pub quantity: Quantity,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 31],
    }

    /// Replaces an order by a new one with other terms and new time priority. Instrument, side,
    /// account, group, capacity and cross type stay those of the original.
    pub struct Replace {
        /// Common fields.
        pub header: CommandHeader,
        /// The limit.
        pub price: Price,
        /// Discretion (option 9), 0 = none.
        pub discretion_price: Price,
        /// The participant's number for the original order.
        pub orig_user_ref_num: UserRefNum,
        /// The participant's number for the new order.
        pub user_ref_num: UserRefNum,
        /// The intended total size: shares that the original, and the orders it replaced in turn,
        /// have executed are included.
        pub quantity: Quantity,
        /// The smallest quantity that must trade at once, 0 = none.
        pub min_quantity: Quantity,
        /// The displayed part of a reserve order, 0 = the whole order.
        pub max_floor: Quantity,
        /// Random part of the reserve (option 13).
        pub random_reserves: u32,
        /// Lifetime of a good-till-time order, in seconds.
        pub expire_time_s: u32,
        /// Signed peg offset (option 7).
        pub peg_offset: i32,
        /// Signed discretion peg offset (option 11).
        pub discretion_peg_offset: i32,
        /// The broker of a located short sale (option 26), zeroes = none.
        pub locate_broker: [u8; 4] as Text,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The port's channel that both numbers belong to.
        pub user_ref_idx: u8,
        /// The [`Side`](crate::types::Side) named in the request (option 27), 0 = as the original.
        pub side: u8 as Text,
        /// A [`TimeInForce`](crate::types::TimeInForce).
        pub time_in_force: u8 as Text,
        /// OUCH display.
        pub display: u8 as Text,
        /// OUCH intermarket sweep: `Y` or `N`.
        pub intermarket_sweep: u8 as Text,
        /// OUCH price type (option 6).
        pub price_type: u8 as Text,
        /// OUCH discretion price type (option 10).
        pub discretion_price_type: u8 as Text,
        /// `P` for a post-only order (option 12).
        pub post_only: u8 as Text,
        /// Trade now (option 16).
        pub trade_now: u8 as Text,
        /// OUCH handling instruction (option 17).
        pub handling: u8 as Text,
        /// Shares located (option 25).
        pub shares_located: u8 as Text,
        /// Zero.
        pub reserved: [u8; 23],
    }
}

record! {
    /// Reduces a resting order or changes its kind of sale. The order keeps its time priority.
    pub struct Modify {
        /// Common fields.
        pub header: CommandHeader,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// The intended total size, executed shares included. A size above the order's has no
        /// effect on it.
        pub quantity: Quantity,
        /// The broker of a located short sale (option 26), zeroes = none.
        pub locate_broker: [u8; 4] as Text,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// Shares located (option 25).
        pub shares_located: u8 as Text,
        /// Zero.
        pub reserved: [u8; 25],
    }

    /// Cancels all orders of a firm that match the given fields.
    pub struct MassCancel {
        /// Common fields.
        pub header: CommandHeader,
        /// The participant's number for the request.
        pub user_ref_num: UserRefNum,
        /// The firm, blank = that of the port.
        pub firm: FirmCode,
        /// The instrument, blank = all instruments.
        pub symbol: Symbol,
        /// The firm's sub-account (option 24), 0 = all.
        pub group_id: u16,
        /// The port's channel that the number belongs to. A channel other than the first also
        /// restricts the request to the orders of that channel.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side) (option 27), 0 = both sides.
        pub side: u8 as Text,
        /// Zero.
        pub reserved: [u8; 20],
    }

    /// Refuses a firm's new orders from now on. Without a port in the header, the exchange itself
    /// refuses the new orders of all firms.
    pub struct DisableEntry {
        /// Common fields.
        pub header: CommandHeader,
        /// The participant's number for the request.
        pub user_ref_num: UserRefNum,
        /// The firm, blank = that of the port.
        pub firm: FirmCode,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 31],
    }

    /// Accepts a firm's new orders again. Without a port in the header, ends the refusal for all
    /// firms, except firms that disabled their own entry.
    pub struct EnableEntry {
        /// Common fields.
        pub header: CommandHeader,
        /// The participant's number for the request.
        pub user_ref_num: UserRefNum,
        /// The firm, blank = that of the port.
        pub firm: FirmCode,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 31],
    }

    /// Asks for the next user reference number. The answer keeps its order among the port's other
    /// answers, so it confirms that all earlier requests were handled.
    pub struct AccountQuery {
        /// Common fields.
        pub header: CommandHeader,
        /// The port's channel that the query is about.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 39],
    }
}
