//! Messages to the participant.
//!
//! Only layouts; `convert` selects the message for each event.
#![expect(
    missing_debug_implementations,
    reason = "the messages have it; a helper that zerocopy derives has not"
)]

use zerocopy::byteorder::big_endian::{U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::{OuchError, Token};
use crate::types::{FirmCode, Symbol};
use crate::wire::ouch;

/// Bytes of the longest message.
pub const OUT_MAX: usize = size_of::<Replaced>();

/// Defines a message of fixed layout with its type byte.
macro_rules! message {
    ($(#[$doc:meta])* $name:ident = $kind:literal, $bytes:literal {
        $($(#[$field_doc:meta])* $field:ident: $type:ty,)*
    }) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable,
            Unaligned,
        )]
        #[repr(C)]
        pub struct $name {
            /// The type byte.
            pub kind: u8,
            /// Nanoseconds since midnight.
            pub timestamp: U64,
            $($(#[$field_doc])* pub $field: $type,)*
        }

        impl $name {
            /// The type byte.
            pub const KIND: u8 = $kind;
        }

        const _: () = assert!(size_of::<$name>() == $bytes);
    };
}

message! {
    /// System Event.
    SystemEvent = b'S', 10 {
        /// `S` = start of the day, `E` = end of the day.
        code: u8,
    }
}

message! {
    /// Order Accepted.
    Accepted = b'A', 66 {
        /// The order's token.
        token: Token,
        /// A [`Side`](crate::types::Side).
        side: u8,
        /// Number of shares.
        quantity: U32,
        /// The instrument.
        symbol: Symbol,
        /// The limit price, as entered.
        price: U32,
        /// Lifetime in seconds.
        time_in_force: U32,
        /// The firm, as entered.
        firm: FirmCode,
        /// As entered.
        display: u8,
        /// The exchange's reference for the order, as in the feed.
        order_ref: U64,
        /// As entered.
        capacity: u8,
        /// As entered.
        intermarket_sweep: u8,
        /// As entered.
        min_quantity: U32,
        /// As entered.
        cross_type: u8,
        /// `L` live, `D` dead.
        order_state: u8,
        /// Always a space.
        bbo_weight: u8,
    }
}

message! {
    /// Order Replaced.
    Replaced = b'U', 80 {
        /// The new order's token.
        token: Token,
        /// A [`Side`](crate::types::Side).
        side: u8,
        /// Number of open shares.
        quantity: U32,
        /// The instrument.
        symbol: Symbol,
        /// The limit price, as entered.
        price: U32,
        /// Lifetime in seconds.
        time_in_force: U32,
        /// Always blank.
        firm: FirmCode,
        /// As entered.
        display: u8,
        /// The exchange's reference for the new order, as in the feed.
        order_ref: U64,
        /// As entered.
        capacity: u8,
        /// As entered.
        intermarket_sweep: u8,
        /// As entered.
        min_quantity: U32,
        /// As entered.
        cross_type: u8,
        /// `L` live, `D` dead.
        order_state: u8,
        /// The original order's token.
        previous: Token,
        /// Always a space.
        bbo_weight: u8,
    }
}

message! {
    /// Order Canceled.
    Canceled = b'C', 28 {
        /// The order's token.
        token: Token,
        /// Shares canceled.
        quantity: U32,
        /// A [`CancelReason`](crate::types::CancelReason).
        reason: u8,
    }
}

message! {
    /// AIQ Canceled: shares were canceled because they would have traded with an order of the same
    /// owner.
    AiqCanceled = b'D', 37 {
        /// The order's token.
        token: Token,
        /// Shares canceled.
        quantity: U32,
        /// `Q`.
        reason: u8,
        /// Shares that would have traded.
        prevented: U32,
        /// The price at which they would have traded.
        price: U32,
        /// A [`Liquidity`](crate::types::Liquidity).
        liquidity: u8,
    }
}

message! {
    /// Order Executed.
    Executed = b'E', 40 {
        /// The order's token.
        token: Token,
        /// Shares of the fill.
        quantity: U32,
        /// The price of the fill.
        price: U32,
        /// A [`Liquidity`](crate::types::Liquidity).
        liquidity: u8,
        /// The number of the fill, equal on both sides.
        match_number: U64,
    }
}

message! {
    /// Broken Trade.
    BrokenTrade = b'B', 32 {
        /// The order's token.
        token: Token,
        /// The number of the fill.
        match_number: U64,
        /// A [`BustReason`](crate::types::BustReason).
        reason: u8,
    }
}

message! {
    /// Trade Correction.
    TradeCorrection = b'F', 41 {
        /// The order's token.
        token: Token,
        /// Shares of the fill.
        quantity: U32,
        /// The corrected price.
        price: U32,
        /// The liquidity flag of the fill.
        liquidity: u8,
        /// The number of the fill.
        match_number: U64,
        /// A [`BustReason`](crate::types::BustReason).
        reason: u8,
    }
}

message! {
    /// Rejected Order.
    Rejected = b'J', 24 {
        /// The token of the rejected order.
        token: Token,
        /// The letter of the reason.
        reason: u8,
    }
}

message! {
    /// Cancel Reject, or Cancel Pending with the type byte `P`.
    CancelRejected = b'I', 23 {
        /// The order's token.
        token: Token,
    }
}

message! {
    /// Order Modified.
    Modified = b'M', 28 {
        /// The order's token.
        token: Token,
        /// A [`Side`](crate::types::Side).
        side: u8,
        /// Number of open shares.
        quantity: U32,
    }
}

/// A message to the participant, borrowed from its bytes.
#[derive(Clone, Copy, Debug)]
pub enum Outbound<'a> {
    /// System Event.
    SystemEvent(&'a SystemEvent),
    /// Order Accepted.
    Accepted(&'a Accepted),
    /// Order Replaced.
    Replaced(&'a Replaced),
    /// Order Canceled.
    Canceled(&'a Canceled),
    /// AIQ Canceled.
    AiqCanceled(&'a AiqCanceled),
    /// Order Executed.
    Executed(&'a Executed),
    /// Broken Trade.
    BrokenTrade(&'a BrokenTrade),
    /// Trade Correction.
    TradeCorrection(&'a TradeCorrection),
    /// Rejected Order.
    Rejected(&'a Rejected),
    /// Cancel Reject, or Cancel Pending with the type byte `P`.
    CancelRejected(&'a CancelRejected),
    /// Order Modified.
    Modified(&'a Modified),
}

impl<'a> Outbound<'a> {
    /// Parses one whole message.
    ///
    /// # Errors
    /// [`OuchError`].
    pub fn parse(message: &'a [u8]) -> Result<Self, OuchError> {
        fn all<T: FromBytes + KnownLayout + Immutable + Unaligned>(
            message: &[u8],
        ) -> Result<&T, OuchError> {
            let wrong = OuchError::Length { kind: message[0], length: message.len() };
            T::ref_from_bytes(message).map_err(|_| wrong)
        }
        let &[kind, ..] = message else { return Err(OuchError::Empty) };
        Ok(match kind {
            SystemEvent::KIND => Self::SystemEvent(all(message)?),
            Accepted::KIND => Self::Accepted(all(message)?),
            Replaced::KIND => Self::Replaced(all(message)?),
            Canceled::KIND => Self::Canceled(all(message)?),
            AiqCanceled::KIND => Self::AiqCanceled(all(message)?),
            Executed::KIND => Self::Executed(all(message)?),
            BrokenTrade::KIND => Self::BrokenTrade(all(message)?),
            TradeCorrection::KIND => Self::TradeCorrection(all(message)?),
            Rejected::KIND => Self::Rejected(all(message)?),
            CancelRejected::KIND | ouch::CancelRejected::PENDING => {
                Self::CancelRejected(all(message)?)
            }
            Modified::KIND => Self::Modified(all(message)?),
            unknown => return Err(OuchError::UnknownType(unknown)),
        })
    }

    /// The message's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &'a [u8] {
        match self {
            Self::SystemEvent(m) => m.as_bytes(),
            Self::Accepted(m) => m.as_bytes(),
            Self::Replaced(m) => m.as_bytes(),
            Self::Canceled(m) => m.as_bytes(),
            Self::AiqCanceled(m) => m.as_bytes(),
            Self::Executed(m) => m.as_bytes(),
            Self::BrokenTrade(m) => m.as_bytes(),
            Self::TradeCorrection(m) => m.as_bytes(),
            Self::Rejected(m) => m.as_bytes(),
            Self::CancelRejected(m) => m.as_bytes(),
            Self::Modified(m) => m.as_bytes(),
        }
    }
}
