//! Tests of the messages of events.

use zerocopy::FromZeros as _;

use super::super::Message;
use super::*;
use crate::types::event::EventHeader;
use crate::types::{InstrumentId, Line, OrderRef, Record};

fn acme() -> Symbol {
    Symbol::new("ACME").unwrap()
}

/// The message for the event in `lines`, with sequence 77 and a timestamp of 0x010203040506 ns.
fn message_of(lines: &[Line]) -> Option<Vec<u8>> {
    message_with(4, lines)
}

/// The message for an instrument with this number of price decimals.
fn message_with(price_decimals: u8, lines: &[Line]) -> Option<Vec<u8>> {
    let event = Event::parse(lines).unwrap();
    let mut out = [0; OUT_MAX];
    let listing = Listing { symbol: acme(), price_decimals, ..Listing::NONE };
    let size = emit(&event, 77, 0x0102_0304_0506, &listing, &mut out)?;
    Message::parse(&out[..size]).unwrap();
    Some(out[..size].to_vec())
}

fn shown<T: Record>() -> EventHeader {
    EventHeader { feed_sequence: 5, instrument: InstrumentId(3), ..EventHeader::new::<T>() }
}

#[test]
fn an_accepted_order_that_rests_is_added_with_its_sequence_as_reference() {
    let mut event = event::Accepted {
        header: shown::<event::Accepted>(),
        price: Price(105_000),
        quantity: Quantity(300),
        shown: Quantity(100),
        side: b'T',
        ..event::Accepted::new_zeroed()
    };
    let expected = b"A\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x4DS\0\0\0\x64ACME    \
                     \0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.header.feed_sequence = 0;
    assert_eq!(message_of(event.lines()), None);
}

#[test]
fn prices_are_converted_to_the_decimals_of_the_feed() {
    let price = |price_decimals, feed_decimals, price| {
        let symbol = acme();
        let listing = Listing { symbol, price_decimals, feed_decimals, ..Listing::NONE };
        (listing.feed_price(Price(price)), listing.is_exact(Price(price)))
    };
    // 70,000 won, 25.05, 25.0512 and 25.051200 dollars.
    assert_eq!(price(0, 4, 70_000), (700_000_000, true));
    assert_eq!(price(2, 4, 2_505), (250_500, true));
    assert_eq!(price(4, 4, 250_512), (250_512, true));
    assert_eq!(price(6, 4, 25_051_200), (250_512, true));
    // Four decimals cannot express a finer price, nor four bytes a price this high.
    assert_eq!(price(6, 4, 25_051_299), (250_512, false));
    assert_eq!(price(0, 4, 429_496), (4_294_960_000, true));
    assert_eq!(price(0, 4, 429_497), (u32::MAX, false));
    assert_eq!(price(0, 4, u64::MAX), (u32::MAX, false));
    // Other feed decimals can.
    assert_eq!(price(0, 0, 1_200_000), (1_200_000, true));
    assert_eq!(price(6, 6, 25_051_299), (25_051_299, true));

    let event = event::Rested {
        header: shown::<event::Rested>(),
        price: Price(1_050),
        quantity: Quantity(40),
        side: b'B',
        ..event::Rested::new_zeroed()
    };
    assert!(message_with(2, event.lines()).unwrap().ends_with(b"\0\x01\x9A\x28"));
    let event = event::Indication {
        header: shown::<event::Indication>(),
        far: Price(1_040),
        near: Price(1_050),
        reference: Price(1_060),
        ..event::Indication::new_zeroed()
    };
    let message = message_with(2, event.lines()).unwrap();
    assert_eq!(message[36..48], *b"\0\x01\x96\x40\0\x01\x9A\x28\0\x01\x9A\x28");
}

#[test]
fn the_rest_of_an_order_that_traded_is_added_under_the_orders_reference() {
    let event = event::Rested {
        header: shown::<event::Rested>(),
        order: OrderRef(70),
        price: Price(105_000),
        quantity: Quantity(40),
        side: b'B',
        ..event::Rested::new_zeroed()
    };
    let expected = b"A\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46B\0\0\0\x28ACME    \
                     \0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}

#[test]
fn a_fill_of_a_shown_order_is_an_execution_and_of_a_hidden_one_a_trade() {
    let mut event = event::Executed {
        header: shown::<event::Executed>(),
        order: OrderRef(60),
        shown_as: OrderRef(70),
        quantity: Quantity(40),
        match_number: MatchNumber(80),
        ..event::Executed::new_zeroed()
    };
    let expected =
        b"E\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\x28\0\0\0\0\0\0\0\x50";
    assert_eq!(message_of(event.lines()).unwrap(), expected);

    (event.shown_as, event.price, event.side) = (OrderRef::NONE, Price(105_000), b'S');
    let hidden = b"P\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\0B\0\0\0\x28ACME    \
                   \0\x01\x9A\x28\0\0\0\0\0\0\0\x50";
    assert_eq!(message_of(event.lines()).unwrap(), hidden);
}

#[test]
fn a_busted_or_corrected_trade_is_broken_and_a_corrected_one_is_printed_again() {
    let mut busted = event::TradeBusted {
        header: shown::<event::TradeBusted>(),
        ..event::TradeBusted::new_zeroed()
    };
    (busted.terms.match_number, busted.terms.print_number) = (MatchNumber(80), MatchNumber(81));
    let broken = b"B\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x51";
    assert_eq!(message_of(busted.lines()).unwrap(), broken);
    let mut corrected = event::TradeCorrected {
        header: shown::<event::TradeCorrected>(),
        terms: busted.terms,
        ..event::TradeCorrected::new_zeroed()
    };
    assert_eq!(message_of(corrected.lines()).unwrap(), broken);
    corrected.header.feed_sequence = 0;
    assert_eq!(message_of(corrected.lines()), None);

    let reprinted = event::Reprinted {
        header: shown::<event::Reprinted>(),
        print_number: MatchNumber(80),
        price: Price(105_000),
        quantity: Quantity(40),
        ..event::Reprinted::new_zeroed()
    };
    let print_number = b"P\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\0B\0\0\0\x28ACME    \
                  \0\x01\x9A\x28\0\0\0\0\0\0\0\x50";
    assert_eq!(message_of(reprinted.lines()).unwrap(), print_number);
}

#[test]
fn the_parts_of_a_reserve_are_added_and_reduced_under_references_of_their_own() {
    let event = event::Restated {
        header: shown::<event::Restated>(),
        order: OrderRef(60),
        price: Price(105_000),
        quantity: Quantity(40),
        side: b'B',
        ..event::Restated::new_zeroed()
    };
    let expected = b"A\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x4DB\0\0\0\x28ACME    \
                     \0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);

    let mut event = event::Reduced {
        header: shown::<event::Reduced>(),
        shown_as: OrderRef(70),
        quantity: Quantity(40),
        leaves: Quantity(60),
        ..event::Reduced::new_zeroed()
    };
    let expected = b"X\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.leaves = Quantity::ZERO;
    let expected = b"D\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}

#[test]
fn an_auction_is_indicated_then_executes_orders_and_is_summarised() {
    let mut event = event::Indication {
        header: shown::<event::Indication>(),
        symbol: acme(),
        paired: 100,
        imbalance: 40,
        far: Price(104_000),
        near: Price(105_000),
        reference: Price(106_000),
        direction: b'B',
        cross: b'O',
        variation: b'L',
        ..event::Indication::new_zeroed()
    };
    let expected = b"I\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x64\0\0\0\0\0\0\0\x28B\
                     ACME    \0\x01\x96\x40\0\x01\x9A\x28\0\x01\x9A\x28OL";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    // If nothing would trade, no shares were counted, and the reference is the last price.
    (event.far, event.near) = (Price(0), Price(0));
    let message = message_of(event.lines()).unwrap();
    assert_eq!(message[36..48], *b"\0\0\0\0\0\0\0\0\0\x01\x9E\x10");
    let extended = event.with_collar((Price(0x0001_0000), Price(0x0002_0000)), 3);
    let expected = b"J\0\x03\0\0\x01\x02\x03\x04\x05\x06ACME    \0\x01\x9E\x10\
                     \0\x02\0\0\0\x01\0\0\0\0\0\x03";
    assert_eq!(message_of(extended.lines()).unwrap(), expected);

    let event = event::Executed {
        header: shown::<event::Executed>(),
        order: OrderRef(60),
        shown_as: OrderRef(70),
        quantity: Quantity(90),
        shown: Quantity(40),
        match_number: MatchNumber(80),
        price: Price(105_000),
        liquidity: Liquidity::OpeningCross.byte(),
        ..event::Executed::new_zeroed()
    };
    let expected =
        b"C\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\x28\0\0\0\0\0\0\0\x50N\
          \0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);

    let event = event::CrossTraded {
        header: shown::<event::CrossTraded>(),
        shares: 40,
        price: Price(105_000),
        cross: b'O',
        ..event::CrossTraded::new_zeroed()
    };
    let expected = b"Q\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x28ACME    \0\x01\x9A\x28\
          \0\0\0\0\0\0\0\x4DO";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}

#[test]
fn a_partial_cancel_is_an_order_cancel_and_a_full_one_an_order_delete() {
    let mut event = event::Canceled {
        header: shown::<event::Canceled>(),
        order: OrderRef(70),
        decrement: Quantity(40),
        leaves: Quantity(60),
        ..event::Canceled::new_zeroed()
    };
    let expected = b"X\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.leaves = Quantity::ZERO;
    let expected = b"D\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}

#[test]
fn shares_canceled_by_self_match_prevention_leave_the_feed() {
    let mut event = event::SelfMatchCanceled {
        header: shown::<event::SelfMatchCanceled>(),
        order: OrderRef(70),
        decrement: Quantity(40),
        leaves: Quantity(60),
        ..event::SelfMatchCanceled::new_zeroed()
    };
    let expected = b"X\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.leaves = Quantity::ZERO;
    let expected = b"D\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.header.feed_sequence = 0;
    assert_eq!(message_of(event.lines()), None);
}

#[test]
fn a_replace_is_a_replace_if_the_new_order_rests_and_otherwise_a_delete() {
    let mut event = event::Replaced {
        header: shown::<event::Replaced>(),
        original: OrderRef(60),
        original_shown_as: OrderRef(70),
        price: Price(105_000),
        quantity: Quantity(100),
        shown: Quantity(40),
        side: b'S',
        rests: 1,
        ..event::Replaced::new_zeroed()
    };
    let expected = b"U\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46\0\0\0\0\0\0\0\x4D\
                     \0\0\0\x28\0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.shown = Quantity::ZERO;
    let expected = b"D\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x46";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
    event.shown = Quantity(40);
    event.original_shown_as = OrderRef::NONE;
    let expected = b"A\0\x03\0\0\x01\x02\x03\x04\x05\x06\0\0\0\0\0\0\0\x4DS\0\0\0\x28ACME    \
                     \0\x01\x9A\x28";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}

#[test]
fn the_days_events_are_system_events() {
    let mut header = shown::<event::DayStarted>();
    header.instrument = InstrumentId::NONE;
    let event = event::DayStarted { header, ..event::DayStarted::new_zeroed() };
    let expected = b"S\0\0\0\0\x01\x02\x03\x04\x05\x06O";
    assert_eq!(message_of(event.lines()).unwrap(), expected);

    let header = shown::<event::SystemMessage>();
    let event = event::SystemMessage { header, code: b'Q', ..event::SystemMessage::new_zeroed() };
    assert_eq!(message_of(event.lines()).unwrap().last(), Some(&b'Q'));
}

#[test]
fn instruments_and_trading_states_are_published() {
    let event = event::InstrumentDefined {
        header: shown::<event::InstrumentDefined>(),
        symbol: acme(),
        lot_size: 10,
        market_category: b'Q',
        product: b'C',
        ..event::InstrumentDefined::new_zeroed()
    };
    let expected = b"R\0\x03\0\0\x01\x02\x03\x04\x05\x06ACME    Q \0\0\0\x0AYCZ P    \0\0\0\0N";
    assert_eq!(message_of(event.lines()).unwrap(), expected);

    let event = event::TradingAction {
        header: shown::<event::TradingAction>(),
        symbol: acme(),
        reason: *b"T1  ",
        state: b'H',
        ..event::TradingAction::new_zeroed()
    };
    let expected = b"H\0\x03\0\0\x01\x02\x03\x04\x05\x06ACME    H T1  ";
    assert_eq!(message_of(event.lines()).unwrap(), expected);
}
