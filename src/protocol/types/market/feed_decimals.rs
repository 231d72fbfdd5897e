//! The decimals of the leader's feed, which bound all prices. A leader states them when its term
//! starts, and again when it activates a version, because earlier rules do not keep them.

use crate::types::command::{ActivateVersion, TermStart};

macro_rules! states_feed {
    ($( $record:ident )*) => {$(
        impl $record {
            /// The decimals of prices in the leader's feed; `None` if it states none.
            #[must_use]
            pub const fn feed(&self) -> Option<u8> {
                if self.has_feed() { Some(self.feed_decimals()) } else { None }
            }

            /// The record of a leader whose feed has these decimals, or that has no feed.
            #[doc(hidden)]
            #[must_use]
            pub const fn with_feed(self, decimals: Option<u8>) -> Self {
                match decimals {
                    Some(decimals) => self.having_feed(true).with_feed_decimals(decimals),
                    None => self.having_feed(false).with_feed_decimals(0),
                }
            }
        }
    )*};
}

states_feed!(TermStart ActivateVersion);
