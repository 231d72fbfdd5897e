//! The raw updates of a strategy, and the typed events that they decode to.

use std::fmt;

use rialto_protocol::types::{
    MatchNumber, Nanos, OrderRef, OrderState, Price, Quantity, Side, Symbol, UserRefNum,
};
use rialto_protocol::wire::itch;
use rialto_protocol::wire::ouch::{CancelRejected, Options, Outbound};

use super::scale::Scale;

/// The next thing that a strategy learns, as the venue has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Update<'a> {
    /// An ITCH message. The first ones have the books at the start, and precede every timer.
    Feed(&'a [u8]),
    /// An OUCH message of the strategy's port.
    Ouch(&'a [u8]),
    /// A time of [`Venue::wake_after`](crate::Venue::wake_after) has come.
    Timer,
}

impl Update<'_> {
    /// The update as an event. Its numbers and prices stay those of the message, so a price of
    /// OUCH has its instrument's decimals.
    #[must_use]
    pub fn decode(self) -> Event {
        match self {
            Self::Feed(message) => FeedMessage::new(message).map_or(Event::Other, Event::Feed),
            Self::Ouch(message) => Answer::decode(message).map_or(Event::Other, |it| it.event),
            Self::Timer => Event::Timer,
        }
    }
}

/// A decoded update. It borrows nothing, so the venue can be used while it is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A message of the feed.
    Feed(FeedMessage),
    /// A time of [`Venue::wake_after`](crate::Venue::wake_after) has come.
    Timer,
    /// An order is accepted.
    Accepted(Acceptance),
    /// An order has new terms: by a replace, or because it was triggered or carried.
    Replaced {
        /// The number that it had at the venue until now; 0 if it was carried into this day.
        original: UserRefNum,
        /// The order as it is now.
        order: Acceptance,
    },
    /// An order has traded.
    Executed(Fill),
    /// Shares of an order are canceled.
    Canceled {
        /// The order.
        number: UserRefNum,
        /// The canceled shares.
        shares: Quantity,
        /// A letter of `docs/connecting/order-entry.md`.
        reason: u8,
    },
    /// An order, a replace or a mass cancel is rejected. After a replace the order stays as it was.
    Rejected {
        /// The order or the mass cancel.
        number: UserRefNum,
        /// A code of `docs/connecting/order-entry.md`, or [`Event::AFTER_REJECTED_REPLACE`].
        reason: u16,
    },
    /// A cancel has had no effect: the order waits for an auction that is near, or a partial
    /// cancel would have removed no share or a part of a lot.
    CancelRejected {
        /// The order.
        number: UserRefNum,
    },
    /// The order still takes part in an auction that is near. Its rest is canceled after that.
    CancelPending {
        /// The order.
        number: UserRefNum,
    },
    /// A Modify has changed an order.
    Modified {
        /// The order.
        number: UserRefNum,
        /// Its side now.
        side: Side,
        /// The shares that are left.
        shares: Quantity,
    },
    /// An iceberg shows its next part.
    Restated {
        /// The order.
        number: UserRefNum,
        /// The shares of that part.
        shares: Quantity,
        /// The name of that part in the feed.
        reference: OrderRef,
    },
    /// A mass cancel is accepted. [`Event::Canceled`] follows for each order.
    MassCanceled {
        /// The request.
        number: UserRefNum,
    },
    /// A fill is busted.
    BrokenTrade {
        /// The order; 0 for a trade of an earlier session.
        number: UserRefNum,
        /// The trade.
        match_number: MatchNumber,
    },
    /// A fill has new terms.
    TradeCorrection(Fill),
    /// Any other message, such as the start of the day. [`Update`] has its bytes.
    Other,
}

/// An order as the venue has accepted it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Acceptance {
    /// The order.
    pub number: UserRefNum,
    /// Its side.
    pub side: Side,
    /// Its shares that have not traded.
    pub shares: Quantity,
    /// Its symbol.
    pub symbol: Symbol,
    /// Its limit, or [`Price::MARKET`].
    pub price: Price,
    /// The venue's name for it.
    pub reference: OrderRef,
    /// False for an immediate order that could not trade.
    pub is_live: bool,
}

/// An execution of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fill {
    /// The order.
    pub number: UserRefNum,
    /// The traded shares.
    pub shares: Quantity,
    /// Their price.
    pub price: Price,
    /// A letter of `docs/connecting/order-entry.md`: `A` has added liquidity, `R` removed it.
    pub liquidity: u8,
    /// The trade's name, also in the feed.
    pub match_number: MatchNumber,
}

impl Event {
    /// The reason for a replace that was sent while an earlier one was unanswered, if that one is
    /// rejected. It names a number that the order never had, so the venue itself says nothing.
    pub const AFTER_REJECTED_REPLACE: u16 = 0;

    /// The order or request that the event is about.
    #[must_use]
    pub fn number(mut self) -> Option<UserRefNum> {
        self.number_mut().copied()
    }

    pub(crate) const fn number_mut(&mut self) -> Option<&mut UserRefNum> {
        match self {
            Self::Accepted(Acceptance { number, .. })
            | Self::Replaced { order: Acceptance { number, .. }, .. }
            | Self::Executed(Fill { number, .. })
            | Self::TradeCorrection(Fill { number, .. })
            | Self::Canceled { number, .. }
            | Self::Rejected { number, .. }
            | Self::CancelRejected { number }
            | Self::CancelPending { number }
            | Self::Modified { number, .. }
            | Self::Restated { number, .. }
            | Self::MassCanceled { number }
            | Self::BrokenTrade { number, .. } => Some(number),
            Self::Feed(_) | Self::Timer | Self::Other => None,
        }
    }

    /// The order in an [`Event::Accepted`] or an [`Event::Replaced`].
    pub(crate) const fn acceptance(&self) -> Option<&Acceptance> {
        match self {
            Self::Accepted(order) | Self::Replaced { order, .. } => Some(order),
            _ => None,
        }
    }

    /// Converts the price of an answer to the feed's unit.
    pub(crate) fn rescale(&mut self, scale: Scale) {
        if let Self::Accepted(Acceptance { price, .. })
        | Self::Replaced { order: Acceptance { price, .. }, .. }
        | Self::Executed(Fill { price, .. })
        | Self::TradeCorrection(Fill { price, .. }) = self
        {
            *price = scale.to_feed(*price);
        }
    }
}

/// A copy of a valid ITCH message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct FeedMessage {
    bytes: [u8; itch::OUT_MAX],
    size: usize,
}

impl FeedMessage {
    fn new(message: &[u8]) -> Option<Self> {
        itch::Message::parse(message).ok()?;
        let mut bytes = [0; itch::OUT_MAX];
        bytes.get_mut(..message.len())?.copy_from_slice(message);
        Some(Self { bytes, size: message.len() })
    }

    /// The message's fields.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "only a valid message is copied")]
    pub fn parse(&self) -> itch::Message<'_> {
        itch::Message::parse(&self.bytes[..self.size]).expect("it was parsed before")
    }

    /// The stock locate code, which follows the type in every message.
    pub(crate) const fn locate(&self) -> u16 {
        u16::from_be_bytes([self.bytes[1], self.bytes[2]])
    }
}

impl fmt::Debug for FeedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parse().fmt(f)
    }
}

/// An OUCH message as an event, with what an event leaves out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answer<'a> {
    pub(crate) message: Outbound<'a>,
    pub(crate) event: Event,
    /// Nanoseconds since midnight.
    pub(crate) time: Nanos,
    pub(crate) options: Options,
}

/// The order in an Accepted or a Replaced, which have the same fields.
macro_rules! acceptance {
    ($message:ident) => {
        Acceptance {
            number: UserRefNum($message.user_ref_num.get()),
            side: Side::from_byte($message.side)?,
            shares: Quantity($message.quantity.get()),
            symbol: $message.symbol,
            price: Price($message.price.get()),
            reference: OrderRef($message.order_ref.get()),
            is_live: $message.order_state == OrderState::Live.byte(),
        }
    };
}

/// The fill in an Executed or a Trade Correction.
macro_rules! fill {
    ($message:ident) => {
        Fill {
            number: UserRefNum($message.user_ref_num.get()),
            shares: Quantity($message.quantity.get()),
            price: Price($message.price.get()),
            liquidity: $message.liquidity,
            match_number: MatchNumber($message.match_number.get()),
        }
    };
}

/// The event of a Canceled or an AIQ Canceled.
macro_rules! canceled {
    ($message:ident) => {
        Event::Canceled {
            number: UserRefNum($message.user_ref_num.get()),
            shares: Quantity($message.quantity.get()),
            reason: $message.reason,
        }
    };
}

impl<'a> Answer<'a> {
    /// `None` for a malformed message, or one of a type that this release does not know.
    pub(crate) fn decode(bytes: &'a [u8]) -> Option<Self> {
        let message = Outbound::parse(bytes).ok()?;
        // Every message has its time after its type.
        let time = Nanos(u64::from_be_bytes(*bytes[1..].first_chunk()?));
        let options = Options::parse(appendage(&message)).ok()?;
        let event = match message {
            Outbound::Accepted(it, _) => Event::Accepted(acceptance!(it)),
            Outbound::Replaced(it, _) => Event::Replaced {
                original: UserRefNum(it.orig_user_ref_num.get()),
                order: acceptance!(it),
            },
            Outbound::Executed(it, _) => Event::Executed(fill!(it)),
            Outbound::TradeCorrection(it, _) => Event::TradeCorrection(fill!(it)),
            Outbound::Canceled(it, _) => canceled!(it),
            Outbound::AiqCanceled(it, _) => canceled!(it),
            Outbound::Rejected(it, _) => Event::Rejected {
                number: UserRefNum(it.user_ref_num.get()),
                reason: it.reason.get(),
            },
            Outbound::CancelRejected(it, _) if it.kind == CancelRejected::PENDING => {
                Event::CancelPending { number: UserRefNum(it.user_ref_num.get()) }
            }
            Outbound::CancelRejected(it, _) => {
                Event::CancelRejected { number: UserRefNum(it.user_ref_num.get()) }
            }
            Outbound::Modified(it, _) => Event::Modified {
                number: UserRefNum(it.user_ref_num.get()),
                side: Side::from_byte(it.side)?,
                shares: Quantity(it.quantity.get()),
            },
            Outbound::Restated(it, _) => Event::Restated {
                number: UserRefNum(it.user_ref_num.get()),
                shares: Quantity(options.display_quantity),
                reference: OrderRef(options.secondary_ref),
            },
            Outbound::MassCanceled(it, _) => {
                Event::MassCanceled { number: UserRefNum(it.user_ref_num.get()) }
            }
            Outbound::BrokenTrade(it, _) => Event::BrokenTrade {
                number: UserRefNum(it.user_ref_num.get()),
                match_number: MatchNumber(it.match_number.get()),
            },
            Outbound::SystemEvent(_)
            | Outbound::EntryAnswer(..)
            | Outbound::AccountAnswer(..)
            | Outbound::NotBuilt(_) => Event::Other,
        };
        Some(Self { message, event, time, options })
    }
}

const fn appendage<'a>(message: &Outbound<'a>) -> &'a [u8] {
    match *message {
        Outbound::Accepted(_, elements)
        | Outbound::Replaced(_, elements)
        | Outbound::Executed(_, elements)
        | Outbound::Canceled(_, elements)
        | Outbound::BrokenTrade(_, elements)
        | Outbound::TradeCorrection(_, elements)
        | Outbound::AiqCanceled(_, elements)
        | Outbound::Rejected(_, elements)
        | Outbound::CancelRejected(_, elements)
        | Outbound::Restated(_, elements)
        | Outbound::Modified(_, elements)
        | Outbound::MassCanceled(_, elements)
        | Outbound::EntryAnswer(_, elements)
        | Outbound::AccountAnswer(_, elements) => elements,
        Outbound::SystemEvent(_) | Outbound::NotBuilt(_) => &[],
    }
}
