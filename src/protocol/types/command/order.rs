//! The command that enters an order.
//!
//! Only the layout; the engine decides the outcome.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{AccountId, ClOrdId, Price, Quantity, Symbol, UserRefNum};

record! {
    /// Enters an order.
    pub struct NewOrder {
        /// Common fields.
        pub header: CommandHeader,
        /// The limit, or [`Price::MARKET`].
        pub price: Price,
        /// Discretion (option 9), 0 = none.
        pub discretion_price: Price,
        /// The instrument.
        pub symbol: Symbol,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares.
        pub quantity: Quantity,
        /// The smallest quantity that must trade at once, 0 = none.
        pub min_quantity: Quantity,
        /// The displayed part of a reserve order, 0 = the whole order.
        pub max_floor: Quantity,
        /// Lifetime of a good-till-time order, in seconds.
        pub expire_time_s: u32,
        /// The account named in the order (private option 0x80), 0 = the port's rule selects it.
        pub account: AccountId,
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
        /// OUCH intermarket sweep: `Y` or `N`.
        pub intermarket_sweep: u8 as Text,
        /// OUCH cross type.
        pub cross_type: u8 as Text,
        /// OUCH price type (option 6).
        pub price_type: u8 as Text,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The firm's sub-account (option 24).
        pub group_id: u16,
        /// The firm named in the order (option 2), zeroes = none.
        pub firm: [u8; 4] as Text,
        /// The broker of a located short sale (option 26), zeroes = none.
        pub locate_broker: [u8; 4] as Text,
        /// Routing destination (option 14), zeroes = none.
        pub route: [u8; 4] as Text,
        /// Signed peg offset (option 7).
        pub peg_offset: i32,
        /// Random part of the reserve (option 13).
        pub random_reserves: u32,
        /// Signed discretion peg offset (option 11).
        pub discretion_peg_offset: i32,
        /// OUCH discretion price type (option 10).
        pub discretion_price_type: u8 as Text,
        /// OUCH customer type (option 4).
        pub customer_type: u8 as Text,
        /// `P` for a post-only order (option 12).
        pub post_only: u8 as Text,
        /// OUCH handling instruction (option 17).
        pub handling: u8 as Text,
        /// Shares located (option 25).
        pub shares_located: u8 as Text,
        /// Self-match strategy (option 29).
        pub self_match: u8 as Text,
        /// BBO weight indicator (option 18).
        pub bbo_weight: u8 as Text,
        /// Trade now (option 16).
        pub trade_now: u8 as Text,
    }
}
