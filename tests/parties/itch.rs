//! The crate `itchy` decodes the ITCH messages of the feed. The message blocks of MoldUDP64 packets
//! have the same framing as itchy's files.
//!
//! Not covered: the ITCH parser, because itchy cannot write messages. itchy does not know the
//! market category `M`, and reduces some fields with more than two values to yes or no.

use itchy::{
    Body, EventCode, FinancialStatus, IssueClassification, IssueSubType, LuldRefPriceTier,
    MarketCategory, Message, MessageStream,
};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use rialto::types::event::{self, Event, EventHeader};
use rialto::types::{
    FirmCode, InstrumentId, Line, MatchNumber, OrderRef, Price, Quantity, Record, SessionId, Side,
    Symbol, SystemCode, TradingState,
};
use rialto::wire::itch;
use rialto::wire::mold::{HEADER_BYTES, PacketBuilder};
use zerocopy::FromZeros as _;

/// The bytes of a message, and the message that itchy must decode.
type Case = (Vec<u8>, Message);

const SYSTEM_CODES: [(SystemCode, EventCode); 6] = [
    (SystemCode::StartOfMessages, EventCode::StartOfMessages),
    (SystemCode::StartOfSystem, EventCode::StartOfSystemHours),
    (SystemCode::StartOfMarket, EventCode::StartOfMarketHours),
    (SystemCode::EndOfMarket, EventCode::EndOfMarketHours),
    (SystemCode::EndOfSystem, EventCode::EndOfSystemHours),
    (SystemCode::EndOfMessages, EventCode::EndOfMessages),
];
const TRADING_STATES: [(TradingState, itchy::TradingState); 4] = [
    (TradingState::Halted, itchy::TradingState::Halted),
    (TradingState::Paused, itchy::TradingState::Paused),
    (TradingState::QuotationOnly, itchy::TradingState::QuotationOnly),
    (TradingState::Trading, itchy::TradingState::Trading),
];
/// The feed shows short sales like other sales.
const SIDES: [(Side, itchy::Side); 4] = [
    (Side::Buy, itchy::Side::Buy),
    (Side::Sell, itchy::Side::Sell),
    (Side::SellShort, itchy::Side::Sell),
    (Side::SellShortExempt, itchy::Side::Sell),
];
const MARKET_CATEGORIES: [(u8, MarketCategory); 8] = [
    (b'Q', MarketCategory::NasdaqGlobalSelect),
    (b'G', MarketCategory::NasdaqGlobalMarket),
    (b'S', MarketCategory::NasdaqCapitalMarket),
    (b'N', MarketCategory::Nyse),
    (b'A', MarketCategory::NyseMkt),
    (b'P', MarketCategory::NyseArca),
    (b'Z', MarketCategory::BatsZExchange),
    (b'V', MarketCategory::InvestorsExchange),
];
const PRODUCTS: [(u8, IssueClassification); 16] = [
    (b'A', IssueClassification::AmericanDepositaryShare),
    (b'B', IssueClassification::Bond),
    (b'C', IssueClassification::CommonStock),
    (b'F', IssueClassification::DepositoryReceipt),
    (b'I', IssueClassification::A144),
    (b'L', IssueClassification::LimitedPartnership),
    (b'N', IssueClassification::Notes),
    (b'O', IssueClassification::OrdinaryShare),
    (b'P', IssueClassification::PreferredStock),
    (b'Q', IssueClassification::OtherSecurities),
    (b'R', IssueClassification::Right),
    (b'S', IssueClassification::SharesOfBeneficialInterest),
    (b'T', IssueClassification::ConvertibleDebenture),
    (b'U', IssueClassification::Unit),
    (b'V', IssueClassification::UnitsPerBenifInt),
    (b'W', IssueClassification::Warrant),
];

/// The place and time of an event, and the details that the feed publishes.
#[derive(Clone, Copy, Debug)]
struct Place {
    instrument: u16,
    sequence: u64,
    timestamp: u64,
    symbol: Symbol,
    /// The firm published with an order, blank for none.
    firm: FirmCode,
}

prop_compose! {
    fn places()(
        instrument: u16,
        sequence: u64,
        timestamp in 0_u64..86_400_000_000_000,
        symbol in "[A-Z0-9.]{1,8}",
        firm in "([A-Z0-9]{4})?",
    ) -> Place {
        let (symbol, firm) = (Symbol::new(&symbol).unwrap(), FirmCode::new(&firm).unwrap());
        Place { instrument, sequence, timestamp, symbol, firm }
    }
}

impl Place {
    fn header<T: Record>(&self) -> EventHeader {
        let instrument = InstrumentId(self.instrument);
        EventHeader { instrument, feed_sequence: 1, ..EventHeader::new::<T>() }
    }

    /// The bytes of the event's message, and the message with this `tag` and `body` that itchy must
    /// decode.
    fn case(&self, lines: &[Line], tag: u8, body: Body) -> Case {
        let event = Event::parse(lines).unwrap();
        let mut out = [0; itch::OUT_MAX];
        let (symbol, firm) = (self.symbol, self.firm);
        let listing = itch::Listing { symbol, firm, ..itch::Listing::NONE };
        let size = itch::emit(&event, self.sequence, self.timestamp, &listing, &mut out);
        let message = Message {
            tag,
            stock_locate: self.instrument,
            tracking_number: 0,
            timestamp: self.timestamp,
            body,
        };
        (out[..size.expect("the event is on the feed")].to_vec(), message)
    }
}

/// An event at a place, with these fields and zero in all others.
macro_rules! event_at {
    ($place:ident, $type:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        event::$type {
            header: $place.header::<event::$type>(),
            $($field $(: $value)?,)*
            ..event::$type::new_zeroed()
        }
    };
}

prop_compose! {
    fn system_events()(place in places(), code in select(&SYSTEM_CODES[..])) -> Case {
        let event = event_at!(place, SystemMessage { code: code.0.byte() });
        place.case(event.lines(), b'S', Body::SystemEvent { event: code.1 })
    }
}

prop_compose! {
    fn directories()(
        place in places(),
        lot_size: u32,
        (market_category, their_category) in select(&MARKET_CATEGORIES[..]),
        (product, their_classification) in select(&PRODUCTS[..]),
    ) -> Case {
        let event = event_at!(place, InstrumentDefined {
            symbol: place.symbol,
            lot_size,
            market_category,
            product,
        });
        let directory = itchy::StockDirectory {
            stock: padded(place.symbol),
            market_category: their_category,
            financial_status: FinancialStatus::Unavailable,
            round_lot_size: lot_size,
            round_lots_only: true,
            issue_classification: their_classification,
            issue_subtype: IssueSubType::NotApplicable,
            authenticity: true,
            short_sale_threshold: None,
            ipo_flag: None,
            luld_ref_price_tier: LuldRefPriceTier::Na,
            etp_flag: None,
            etp_leverage_factor: 0,
            inverse_indicator: false,
        };
        place.case(event.lines(), b'R', Body::StockDirectory(directory))
    }
}

prop_compose! {
    fn trading_actions()(
        place in places(),
        (state, trading_state) in select(&TRADING_STATES[..]),
        reason in "[A-Z0-9]{4}",
    ) -> Case {
        let event = event_at!(place, TradingAction {
            symbol: place.symbol,
            reason: reason.as_bytes().try_into().unwrap(),
            state: state.byte(),
        });
        let reason = itchy::ArrayString4::from(&reason).unwrap();
        let stock = padded(place.symbol);
        place.case(event.lines(), b'H', Body::TradingAction { stock, trading_state, reason })
    }
}

prop_compose! {
    /// Adds of an order that rests at once, and of the rest of an order that traded first.
    fn adds()(
        place in places(),
        (side, their_side) in select(&SIDES[..]),
        (order, shares) in any::<(u64, u32)>(),
        price in 0..=Price::MAX.0,
        traded: bool,
    ) -> Case {
        let is_named = place.firm != FirmCode::BLANK;
        let add = itchy::AddOrder {
            reference: if traded { order } else { place.sequence },
            side: their_side,
            shares,
            stock: padded(place.symbol),
            price: u32::try_from(price).unwrap().into(),
            mpid: is_named.then(|| itchy::ArrayString4::from(&place.firm.text()).unwrap()),
        };
        let tag = if is_named { b'F' } else { b'A' };
        if traded {
            let event = event_at!(place, Rested {
                order: OrderRef(order),
                price: Price(price),
                quantity: Quantity(shares),
                side: side.byte(),
            });
            return place.case(event.lines(), tag, Body::AddOrder(add));
        }
        let event = event_at!(place, Accepted {
            price: Price(price),
            shown: Quantity(shares),
            side: side.byte(),
        });
        place.case(event.lines(), tag, Body::AddOrder(add))
    }
}

prop_compose! {
    fn short_sale_rules()(place in places(), allowed: bool) -> Case {
        let event = event_at!(place, ShortSalesSet {
            symbol: place.symbol,
            allowed: u8::from(allowed),
        });
        let stock = padded(place.symbol);
        let action =
            if allowed { itchy::RegShoAction::None } else { itchy::RegShoAction::Intraday };
        place.case(event.lines(), b'Y', Body::RegShoRestriction { stock, action })
    }
}

prop_compose! {
    fn executions()(
        place in places(),
        reference in 1_u64..,
        (executed, match_number) in any::<(u32, u64)>(),
    ) -> Case {
        let event = event_at!(place, Executed {
            shown_as: OrderRef(reference),
            quantity: Quantity(executed),
            match_number: MatchNumber(match_number),
        });
        let body = Body::OrderExecuted { reference, executed, match_number };
        place.case(event.lines(), b'E', body)
    }
}

prop_compose! {
    /// A trade with a hidden order.
    fn trades()(
        place in places(),
        (order, shares, match_number) in any::<(u64, u32, u64)>(),
        price in 0..=Price::MAX.0,
    ) -> Case {
        let event = event_at!(place, Executed {
            order: OrderRef(order),
            price: Price(price),
            quantity: Quantity(shares),
            match_number: MatchNumber(match_number),
        });
        let trade = itchy::NonCrossTrade {
            reference: 0,
            side: itchy::Side::Buy,
            shares,
            stock: padded(place.symbol),
            price: u32::try_from(price).unwrap().into(),
            match_number,
        };
        place.case(event.lines(), b'P', Body::NonCrossTrade(trade))
    }
}

prop_compose! {
    /// A bust or correction of a trade.
    fn broken_trades()(place in places(), match_number: u64, corrected: bool) -> Case {
        let body = Body::BrokenTrade { match_number };
        let mut event = event_at!(place, TradeBusted {});
        event.terms.print_number = MatchNumber(match_number);
        if !corrected {
            return place.case(event.lines(), b'B', body);
        }
        let event = event_at!(place, TradeCorrected { terms: event.terms });
        place.case(event.lines(), b'B', body)
    }
}

prop_compose! {
    /// A cancel of a part of an order, or of the whole rest.
    fn cancels()(
        place in places(),
        (reference, cancelled) in any::<(u64, u32)>(),
        leaves in prop_oneof![Just(0), 1_u32..],
    ) -> Case {
        let event = event_at!(place, Canceled {
            order: OrderRef(reference),
            decrement: Quantity(cancelled),
            leaves: Quantity(leaves),
        });
        if leaves == 0 {
            place.case(event.lines(), b'D', Body::DeleteOrder { reference })
        } else {
            place.case(event.lines(), b'X', Body::OrderCancelled { reference, cancelled })
        }
    }
}

prop_compose! {
    /// A replacement that rests, or one that trades first.
    fn replaces()(
        place in places(),
        (reference, shares) in (1_u64.., 1_u32..),
        price in 0..=Price::MAX.0,
        rests: bool,
    ) -> Case {
        let event = event_at!(place, Replaced {
            original_shown_as: OrderRef(reference),
            price: Price(price),
            shown: Quantity(if rests { shares } else { 0 }),
            rests: rests.into(),
        });
        if !rests {
            return place.case(event.lines(), b'D', Body::DeleteOrder { reference });
        }
        let replace = itchy::ReplaceOrder {
            old_reference: reference,
            new_reference: place.sequence,
            shares,
            price: u32::try_from(price).unwrap().into(),
        };
        place.case(event.lines(), b'U', Body::ReplaceOrder(replace))
    }
}

fn padded(symbol: Symbol) -> itchy::ArrayString8 {
    itchy::ArrayString8::from(str::from_utf8(&symbol.0).unwrap()).unwrap()
}

/// Any message of the feed.
fn cases() -> impl Strategy<Value = Case> {
    prop_oneof![
        system_events(),
        directories(),
        trading_actions(),
        short_sale_rules(),
        adds(),
        executions(),
        trades(),
        broken_trades(),
        cancels(),
        replaces(),
    ]
}

proptest! {
    #[test]
    fn itchy_decodes_every_message_of_a_packet(cases in vec(cases(), 1..=30)) {
        let mut packet = PacketBuilder::new(SessionId::BLANK, 1);
        for (message, _) in &cases {
            packet.push(message).unwrap();
        }
        let read: Vec<_> = MessageStream::from_reader(&packet.packet()[HEADER_BYTES..])
            .map(Result::unwrap)
            .collect();
        let expected: Vec<_> = cases.into_iter().map(|(_, message)| message).collect();
        prop_assert_eq!(read, expected);
    }
}
