//! TotalView-ITCH 5.0: the public market data feed, order by order.
//!
//! Messages of the types S R H Y A F E C X D U P Q B I can be written and read. For the other types
//! only the length is known, so that readers can skip them.
//!
//! See `docs/connecting/market-data.md`.

mod emit;
mod listing;

use zerocopy::byteorder::big_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

pub use self::emit::{emit, emit_noting_caps};
pub use self::listing::{Capped, Listing, PRICE_DECIMALS};
use crate::types::{FirmCode, InstrumentId, Symbol};

/// The size of the largest message that this codec writes.
pub const OUT_MAX: usize = size_of::<Imbalance>();

/// A message, borrowed from its bytes.
#[derive(Clone, Copy, Debug)]
pub enum Message<'a> {
    /// `S`: an event of the trading day, such as the start of trading.
    SystemEvent(&'a SystemEvent),
    /// `R`: an instrument, and the locate that identifies it today.
    StockDirectory(&'a StockDirectory),
    /// `H`: the trading state of an instrument.
    TradingAction(&'a TradingAction),
    /// `A`: an order rests in the book.
    AddOrder(&'a AddOrder),
    /// `F`: an order rests in the book, and its firm is named.
    AttributedOrder(&'a AttributedOrder),
    /// `Y`: whether an instrument may be sold short.
    ShortSaleRestriction(&'a ShortSaleRestriction),
    /// `E`: a resting order traded at its price.
    OrderExecuted(&'a OrderExecuted),
    /// `C`: a resting order traded at another price, in an auction.
    OrderExecutedWithPrice(&'a OrderExecutedWithPrice),
    /// `Q`: an auction took place.
    CrossTrade(&'a CrossTrade),
    /// `I`: the result that an auction would have now.
    Imbalance(&'a Imbalance),
    /// `X`: a resting order was reduced.
    OrderCancel(&'a OrderCancel),
    /// `D`: a resting order left the book.
    OrderDelete(&'a OrderDelete),
    /// `U`: a resting order was replaced by another, which has the lowest time priority at its
    /// price.
    OrderReplace(&'a OrderReplace),
    /// `P`: a hidden order traded, or the price of a trade was corrected.
    Trade(&'a Trade),
    /// `B`: a published execution is void.
    BrokenTrade(&'a BrokenTrade),
    /// A valid message of a type that this exchange never sends.
    Other(u8),
}

/// The common header of all messages.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct Header {
    /// The type byte.
    pub kind: u8,
    /// The instrument's locate, which is valid for the day; 0 = no instrument.
    pub locate: U16,
    /// The exchange's internal tracking number; always 0 here.
    pub tracking: U16,
    /// Nanoseconds since midnight: the low 48 bits.
    pub timestamp: [u8; 6],
}

/// System Event.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct SystemEvent {
    /// Common fields.
    pub header: Header,
    /// A [`SystemCode`](crate::types::SystemCode).
    pub code: u8,
}

/// Stock Directory.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct StockDirectory {
    /// Common fields. The header's locate identifies this instrument.
    pub header: Header,
    /// The instrument's symbol.
    pub symbol: Symbol,
    /// The market category.
    pub market_category: u8,
    /// Always a space: not published.
    pub financial_status: u8,
    /// Shares per lot.
    pub round_lot_size: U32,
    /// `Y`: orders must be whole lots.
    pub round_lots_only: u8,
    /// Issue classification, for example `C` for common stock.
    pub issue_classification: u8,
    /// Always `Z`: not published.
    pub issue_subtype: [u8; 2],
    /// `P` live, `T` test.
    pub authenticity: u8,
    /// Always a space: not published.
    pub short_sale_threshold: u8,
    /// Always a space: not published.
    pub ipo_flag: u8,
    /// Always a space: not published.
    pub luld_tier: u8,
    /// Always a space: not published.
    pub etp_flag: u8,
    /// Always 0: not published.
    pub etp_leverage: U32,
    /// Always `N`.
    pub inverse: u8,
}

/// Stock Trading Action.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct TradingAction {
    /// Common fields.
    pub header: Header,
    /// The instrument.
    pub symbol: Symbol,
    /// A [`TradingState`](crate::types::TradingState).
    pub state: u8,
    /// Space.
    pub reserved: u8,
    /// Reason code, padded with spaces.
    pub reason: [u8; 4],
}

/// Add Order without attribution.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct AddOrder {
    /// Common fields.
    pub header: Header,
    /// The order.
    pub order_ref: U64,
    /// `B` or `S`.
    pub side: u8,
    /// Shares that rest.
    pub shares: U32,
    /// The instrument.
    pub symbol: Symbol,
    /// The order's price.
    pub price: U32,
}

/// Order Executed, at the order's own price.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderExecuted {
    /// Common fields.
    pub header: Header,
    /// The resting order.
    pub order_ref: U64,
    /// Shares of the fill.
    pub shares: U32,
    /// The number of the fill, as in both sides' execution reports.
    pub match_number: U64,
}

/// Order Cancel: part of an order is canceled.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderCancel {
    /// Common fields.
    pub header: Header,
    /// The order.
    pub order_ref: U64,
    /// Shares canceled.
    pub shares: U32,
}

/// Order Delete: the whole rest of an order is gone.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderDelete {
    /// Common fields.
    pub header: Header,
    /// The order.
    pub order_ref: U64,
}

/// Order Replace. Side and instrument are those of the original.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderReplace {
    /// Common fields.
    pub header: Header,
    /// The original order.
    pub original: U64,
    /// The new order.
    pub order_ref: U64,
    /// Shares that rest.
    pub shares: U32,
    /// The new order's price.
    pub price: U32,
}

/// Trade: a fill of a hidden order, or a fill at its corrected price.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct Trade {
    /// Common fields.
    pub header: Header,
    /// 0: not published.
    pub order_ref: U64,
    /// `B`, whichever side the hidden order was on.
    pub side: u8,
    /// Shares of the fill.
    pub shares: U32,
    /// The instrument.
    pub symbol: Symbol,
    /// The price of the fill.
    pub price: U32,
    /// The number of the fill, as in both sides' execution reports.
    pub match_number: U64,
}

/// Add Order with attribution (`F`).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct AttributedOrder {
    /// The fields that Add Order without attribution has too.
    pub order: AddOrder,
    /// The firm that the order belongs to.
    pub firm: FirmCode,
}

/// Order Executed With Price: an execution at another price than the order's own.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderExecutedWithPrice {
    /// Common fields.
    pub header: Header,
    /// The resting order.
    pub order_ref: U64,
    /// Shares of the fill.
    pub shares: U32,
    /// The number of the fill, as in both sides' execution reports.
    pub match_number: U64,
    /// `N`: the shares are counted in a Cross Trade.
    pub printable: u8,
    /// The price of the fill.
    pub price: U32,
}

/// Cross Trade: the summary of all fills of an auction.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct CrossTrade {
    /// Common fields.
    pub header: Header,
    /// Shares that traded, 0 = nothing traded.
    pub shares: U64,
    /// The instrument.
    pub symbol: Symbol,
    /// The price of every fill.
    pub price: U32,
    /// The number of the auction.
    pub match_number: U64,
    /// A [`Cross`](crate::types::Cross).
    pub cross: u8,
}

/// Net Order Imbalance Indicator: the result that an auction would have now.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct Imbalance {
    /// Common fields.
    pub header: Header,
    /// Shares that would trade at the near price.
    pub paired: U64,
    /// Shares that would stay unmatched.
    pub imbalance: U64,
    /// Side of the unmatched shares: `B` buy, `S` sell, `N` none; `O` = nothing would trade.
    pub direction: u8,
    /// The instrument.
    pub symbol: Symbol,
    /// The auction price from on-open, on-close or reopening orders alone, 0 = none.
    pub far: U32,
    /// The auction price from all orders, 0 = none.
    pub near: U32,
    /// The price at which the shares were counted: the near price or, if there is none, the last
    /// price. 0 = none.
    pub reference: U32,
    /// A [`Cross`](crate::types::Cross).
    pub cross: u8,
    /// Deviation of the near price from the last price: `L` below 1 %, `1` to `9` below 10 %, `A`
    /// below 20 %, `B` below 30 %, otherwise `C`; a space if there is no near price.
    pub variation: u8,
}

/// Broken Trade. It changes no book. A broken execution is never restored.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct BrokenTrade {
    /// Common fields.
    pub header: Header,
    /// The match number of the broken Order Executed, Order Executed With Price or Trade.
    pub match_number: U64,
}

/// Reg SHO Short Sale Price Test Restricted Indicator (`Y`).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct ShortSaleRestriction {
    /// Common fields.
    pub header: Header,
    /// The instrument.
    pub symbol: Symbol,
    /// `0` = not restricted, `1` = restricted since an event of this day, `2` = restricted since an
    /// earlier day.
    pub action: u8,
}

const _: () = assert!(size_of::<Header>() == 11);
const _: () = assert!(size_of::<SystemEvent>() == 12);
const _: () = assert!(size_of::<StockDirectory>() == 39);
const _: () = assert!(size_of::<TradingAction>() == 25);
const _: () = assert!(size_of::<AddOrder>() == 36);
const _: () = assert!(size_of::<OrderExecuted>() == 31);
const _: () = assert!(size_of::<OrderCancel>() == 23);
const _: () = assert!(size_of::<OrderDelete>() == 19);
const _: () = assert!(size_of::<OrderReplace>() == 35);
const _: () = assert!(size_of::<Trade>() == 44);
const _: () = assert!(size_of::<AttributedOrder>() == 40);
const _: () = assert!(size_of::<OrderExecutedWithPrice>() == 36);
const _: () = assert!(size_of::<CrossTrade>() == 40);
const _: () = assert!(size_of::<Imbalance>() == 50);
const _: () = assert!(size_of::<BrokenTrade>() == 19);
const _: () = assert!(size_of::<ShortSaleRestriction>() == 20);

/// Why bytes are not an ITCH message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ItchError {
    /// The message has no bytes.
    #[error("empty message")]
    Empty,
    /// The specification has no message of this type.
    #[error("unknown message type {0:#04x}")]
    UnknownType(u8),
    /// The length is wrong for the type.
    #[error("message of type {kind:#04x} has an invalid length of {length} bytes")]
    Length {
        /// The type.
        kind: u8,
        /// Size of the whole message, in bytes.
        length: usize,
    },
}

/// The length of messages of this type, `None` for a type that the specification does not have.
#[must_use]
pub const fn message_length(kind: u8) -> Option<usize> {
    Some(match kind {
        b'S' | b'W' => 12,
        b'D' | b'B' => 19,
        b'Y' | b'N' => 20,
        b'h' => 21,
        b'X' => 23,
        b'H' => 25,
        b'L' => 26,
        b'K' => 28,
        b'E' => 31,
        b'V' | b'J' | b'U' => 35,
        b'A' | b'C' => 36,
        b'R' => 39,
        b'F' | b'Q' => 40,
        b'P' => 44,
        b'O' => 48,
        b'I' => 50,
        _ => return None,
    })
}

impl<'a> Message<'a> {
    /// Parses one whole message.
    ///
    /// # Errors
    /// [`ItchError`].
    pub fn parse(message: &'a [u8]) -> Result<Self, ItchError> {
        let &[kind, ..] = message else { return Err(ItchError::Empty) };
        let length = message_length(kind).ok_or(ItchError::UnknownType(kind))?;
        if message.len() != length {
            return Err(ItchError::Length { kind, length: message.len() });
        }
        Ok(match kind {
            b'S' => Self::SystemEvent(view(message)?),
            b'R' => Self::StockDirectory(view(message)?),
            b'H' => Self::TradingAction(view(message)?),
            b'A' => Self::AddOrder(view(message)?),
            b'F' => Self::AttributedOrder(view(message)?),
            b'Y' => Self::ShortSaleRestriction(view(message)?),
            b'E' => Self::OrderExecuted(view(message)?),
            b'C' => Self::OrderExecutedWithPrice(view(message)?),
            b'Q' => Self::CrossTrade(view(message)?),
            b'I' => Self::Imbalance(view(message)?),
            b'X' => Self::OrderCancel(view(message)?),
            b'D' => Self::OrderDelete(view(message)?),
            b'U' => Self::OrderReplace(view(message)?),
            b'P' => Self::Trade(view(message)?),
            b'B' => Self::BrokenTrade(view(message)?),
            other => Self::Other(other),
        })
    }
}

fn view<T: FromBytes + KnownLayout + Immutable + Unaligned>(bytes: &[u8]) -> Result<&T, ItchError> {
    let wrong = ItchError::Length { kind: bytes[0], length: bytes.len() };
    T::ref_from_bytes(bytes).map_err(|_| wrong)
}

impl Header {
    /// The header of a message about `instrument`, or about none, with a timestamp in nanoseconds
    /// since midnight. The field holds 78 hours; a later time stays at its highest value, so that
    /// timestamps never go back.
    #[must_use]
    pub fn new(kind: u8, instrument: InstrumentId, timestamp: u64) -> Self {
        const HIGHEST: u64 = (1 << 48) - 1;
        let [_, _, timestamp @ ..] = timestamp.min(HIGHEST).to_be_bytes();
        Self { kind, locate: instrument.0.into(), tracking: 0.into(), timestamp }
    }

    /// Nanoseconds since midnight.
    #[must_use]
    pub fn timestamp(&self) -> u64 {
        let mut bytes = [0; 8];
        bytes[2..].copy_from_slice(&self.timestamp);
        u64::from_be_bytes(bytes)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::wire::tests::hex;

    const DELETE: &str = "440ab100001f1acf4c4eb70000000001665d6a";

    #[test]
    fn the_captured_delete_is_read_and_written_byte_for_byte() {
        let bytes = hex(DELETE);
        let Ok(Message::OrderDelete(delete)) = Message::parse(&bytes) else { panic!() };
        assert_eq!((delete.header.locate.get(), delete.order_ref.get()), (0x0AB1, 0x0166_5D6A));
        let header = Header::new(b'D', InstrumentId(0x0AB1), delete.header.timestamp());
        let again = OrderDelete { header, order_ref: 0x0166_5D6A.into() };
        assert_eq!(again.as_bytes(), bytes);
    }

    #[test]
    fn types_that_are_never_sent_are_skipped_by_their_length() {
        for kind in *b"LVWKJhNO" {
            let mut message = vec![0; message_length(kind).unwrap()];
            message[0] = kind;
            assert!(matches!(Message::parse(&message), Ok(Message::Other(k)) if k == kind));
            message.push(0);
            let length = message.len();
            let wrong = ItchError::Length { kind, length };
            assert_eq!(Message::parse(&message).unwrap_err(), wrong);
        }
        assert_eq!(Message::parse(b"?").unwrap_err(), ItchError::UnknownType(b'?'));
        assert_eq!(Message::parse(b"").unwrap_err(), ItchError::Empty);
    }

    proptest! {
        #[test]
        fn a_timestamp_of_48_bits_is_read_back(timestamp in 0_u64..1 << 48) {
            let header = Header::new(b'S', InstrumentId(1), timestamp);
            prop_assert_eq!(header.timestamp(), timestamp);
        }

        #[test]
        fn parsed_messages_have_the_bytes_they_were_parsed_from(bytes: [u8; 50]) {
            for kind in *b"SRHYAFEXDUPCQBI" {
                let mut message = bytes[..message_length(kind).unwrap()].to_vec();
                message[0] = kind;
                let again = match Message::parse(&message).unwrap() {
                    Message::SystemEvent(m) => m.as_bytes(),
                    Message::StockDirectory(m) => m.as_bytes(),
                    Message::TradingAction(m) => m.as_bytes(),
                    Message::AddOrder(m) => m.as_bytes(),
                    Message::AttributedOrder(m) => m.as_bytes(),
                    Message::ShortSaleRestriction(m) => m.as_bytes(),
                    Message::OrderExecuted(m) => m.as_bytes(),
                    Message::OrderExecutedWithPrice(m) => m.as_bytes(),
                    Message::CrossTrade(m) => m.as_bytes(),
                    Message::Imbalance(m) => m.as_bytes(),
                    Message::OrderCancel(m) => m.as_bytes(),
                    Message::OrderDelete(m) => m.as_bytes(),
                    Message::OrderReplace(m) => m.as_bytes(),
                    Message::Trade(m) => m.as_bytes(),
                    Message::BrokenTrade(m) => m.as_bytes(),
                    Message::Other(_) => panic!("a type that is sent"),
                };
                prop_assert_eq!(again, message.as_slice());
            }
        }
    }

    #[test]
    fn no_bytes_make_the_parser_panic() {
        let delete = hex(DELETE);
        crate::wire::tests::each_damaged(
            &[&delete, &[b'A'; 36], &[b'U'; 35], &[b'R'; 39]],
            |bytes| {
                let _ = Message::parse(bytes);
            },
        );
    }
}
