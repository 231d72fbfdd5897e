//! Events that answer participants' requests to modify orders, cancel many, switch order entry, or
//! query the account.
//!
//! Only layouts; the codecs decide which message each event becomes.

use super::EventHeader;
use crate::types::layout::record;
use crate::types::{FirmCode, OrderRef, Quantity, Symbol, UserRefNum};

record! {
    /// A resting order was reduced, or its kind of sale changed. It kept its time priority.
    pub struct Modified {
        /// Common fields.
        pub header: EventHeader,
        /// The order.
        pub order: OrderRef,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares left.
        pub quantity: Quantity,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// Zero.
        pub reserved: [u8; 6],
    }

    /// A mass cancel was accepted. The events of the canceled orders follow.
    pub struct MassCanceled {
        /// Common fields.
        pub header: EventHeader,
        /// The participant's number for the request.
        pub user_ref_num: UserRefNum,
        /// The firm.
        pub firm: FirmCode,
        /// The instrument of the request.
        pub symbol: Symbol,
        /// The group of the request.
        pub group_id: u16,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// The side of the request.
        pub side: u8 as Text,
        /// Zero.
        pub reserved: [u8; 4],
    }

    /// Order entry was enabled or disabled for a firm.
    pub struct EntrySwitched {
        /// Common fields.
        pub header: EventHeader,
        /// The participant's number for the request.
        pub user_ref_num: UserRefNum,
        /// The firm.
        pub firm: FirmCode,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Whether new orders are accepted: 0 no, 1 yes.
        pub enabled: u8,
        /// Zero.
        pub reserved: [u8; 14],
    }

    /// The answer to an account query.
    pub struct AccountAnswered {
        /// Common fields.
        pub header: EventHeader,
        /// The lowest user reference number that may be used next, 0 = none is left.
        pub next_user_ref_num: UserRefNum,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 19],
    }
}
