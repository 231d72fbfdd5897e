//! Tests the commands' output for a small market.

use std::io::Write as _;

use rialto_admin::units::show_time;
use rialto_engine::tests::days::{EventLog, Exchange};
use rialto_market_data::views::{Amended, Resolution};
use rialto_protocol::types::Date;
use serde_json::json;

use super::book::Book;
use super::candles::Form;
use super::show::{iso, moment};
use super::*;

fn node(log: &EventLog) -> NodeArgs {
    NodeArgs { config: None, logs: Some(log.directory().to_owned()) }
}

fn named(text: &str) -> Symbol {
    Symbol::new(text).unwrap()
}

/// The event log of a market in which these commands were given.
fn market(lines: &[&str]) -> EventLog {
    let (mut exchange, mut log) = (Exchange::open(0), EventLog::new());
    for line in lines {
        exchange.run(line);
    }
    log.write(&exchange);
    log
}

const SCENARIO: [&str; 10] = [
    "A1 sell 1 100 ACME @10.10",
    "A1 sell 3 50 ACME @10.05",
    "B1 buy 1 30 ACME @10.05",
    "A1 sell 5 1500 ACME @10.05",
    "B1 buy 2 200 ACME @10.00",
    "wait 70s",
    "B1 buy 3 40 ACME @10.10",
    "bust B1.1 A1.3 erroneous",
    "A1 sell 7 10 ACME @10.00",
    "halt ACME T1",
];

fn written(write: impl FnOnce(&mut Vec<u8>) -> std::io::Result<()>) -> String {
    let mut out = Vec::new();
    write(&mut out).unwrap();
    String::from_utf8(out).unwrap()
}

/// Without `--last` the trades are read in another way, which must give the same rows.
fn must_write_all_as_the_last(log: &EventLog) {
    let node = node(log);
    let symbol = named("ACME");
    let mut all = Vec::new();
    trades::write_all(&node, symbol, Form::Csv, &mut all).unwrap();
    let last = trades::of_today(&node, symbol, 9).unwrap().trades;
    assert_eq!(all, written(|out| trades::write(&last, 4, Form::Csv, out)).as_bytes());
}

/// As `written`, for output to people: no line may be longer than 80 columns.
fn printed(write: impl FnOnce(&mut Vec<u8>) -> std::io::Result<()>) -> String {
    let text = written(write);
    assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    text
}

#[test]
fn a_book_is_shown_in_eighty_columns_and_as_json() {
    let log = market(&SCENARIO);
    let follower = follow(&node(&log), only(named("ACME"), 0, Nanos::MAX), true).unwrap();
    let instrument = find(&follower, named("ACME")).unwrap();
    let last = follower.trades().unwrap().last(instrument.id()).unwrap().time;
    let book = Book::new(&follower, instrument, 10);
    let last_line = format!("last 10.0000 at {} UTC", moment(last));
    let expected = [
        "ACME: halted (T1)",
        &last_line,
        "open 10.0500   high 10.0500   low 10.0000",
        "volume 50   trades 3   average 10.0400",
        "",
        " orders       shares           bid            ask       shares  orders",
        "      1          190       10.0000        10.0500        1,480       1",
        "                                          10.1000          100       1",
    ];
    let text = printed(|out| write!(out, "{book}"));
    assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    let expected = json!({
        "symbol": "ACME",
        "session": "2603020001",
        "ended": false,
        "stopped": false,
        "feed_sequence": instrument.feed_sequence,
        "state": "halted (T1)",
        "bids": [{ "price": "10.0000", "shares": 190, "orders": 1 }],
        "asks": [
            { "price": "10.0500", "shares": 1_480, "orders": 1 },
            { "price": "10.1000", "shares": 100, "orders": 1 },
        ],
        "last": { "price": "10.0000", "shares": 10, "time": iso(last) },
        "day": {
            "open": "10.0500", "high": "10.0500", "low": "10.0000",
            "volume": 50, "trades": 3, "average": "10.0400",
        },
        "auction": null,
    });
    assert_eq!(book.json(), expected);
    assert_eq!(instrument.feed_sequence, follower.view().day().unwrap().feed_sequence);
    let first = Book::new(&follower, instrument, 1).json();
    assert_eq!(first["asks"].as_array().unwrap().len(), 1);
}

#[test]
fn a_book_in_an_auction_shows_its_current_outcome() {
    let log = market(&[
        "phase BOLT preopen",
        "A1 sell 1 300 BOLT @10.00",
        "B1 buy 1 500 BOLT @10.00",
        "wait 2s",
    ]);
    let follower = follow(&node(&log), only(named("BOLT"), 0, Nanos::MAX), true).unwrap();
    let instrument = find(&follower, named("BOLT")).unwrap();
    let text = printed(|out| write!(out, "{}", Book::new(&follower, instrument, 10)));
    let lines: Vec<_> = text.lines().take(3).collect();
    assert_eq!(
        lines,
        [
            "BOLT: collects orders for the opening",
            "auction: 300 would trade at 10.00 now, 200 left over to buy",
            "no trade today",
        ]
    );
}

#[test]
fn candles_and_trades_are_shown_in_eighty_columns_as_csv_and_as_json() {
    let log = market(&SCENARIO);
    let follower = follow(&node(&log), only(named("ACME"), 9, Nanos::MAX), false).unwrap();
    let id = find(&follower, named("ACME")).unwrap().id();
    let views = follower.trades().unwrap();
    let minutes = views.candles(id, Resolution::Minute, Nanos::ZERO..Nanos::MAX).unwrap();
    let minutes: Vec<_> = minutes.into_iter().map(|candle| (None, candle)).collect();
    let head = "time (UTC)                 open        high         low       close       volume\n";
    assert_eq!(
        printed(|out| candles::write(&minutes, 4, Form::Text, out)),
        format!(
            "{head}\
             2026-03-02 14:31:00     10.0500     10.0500     10.0000     10.0000           50\n"
        )
    );
    assert_eq!(
        written(|out| candles::write(&minutes, 4, Form::Csv, out)),
        "time,open,high,low,close,volume,value,trades\n\
         2026-03-02T14:31:00Z,10.0500,10.0500,10.0000,10.0000,50,502.0000,3\n"
    );
    let line = written(|out| candles::write(&minutes, 4, Form::Json, out));
    let candle: serde_json::Value = serde_json::from_str(&line).unwrap();
    assert_eq!((&candle["average"], &candle["volume"]), (&json!("10.0400"), &json!(50)));
    let days = views.days(id).unwrap();
    let days: Vec<_> = days.iter().map(|&(date, day)| (Date::from_number(date), day)).collect();
    assert_eq!(
        printed(|out| candles::write(&days, 4, Form::Text, out)),
        format!(
            "{head}\
             2026-03-02              10.0500     10.0500     10.0000     10.0000           50\n"
        )
    );

    let mut tape: Vec<_> = views.tape(id).copied().collect();
    tape.reverse();
    let text = printed(|out| trades::write(&tape, 4, Form::Text, out));
    let table = written(|out| trades::write(&tape, 4, Form::Csv, out));
    let expected = [
        ("10.0500", 30, "buy", "busted"),
        ("10.0500", 20, "buy", ""),
        ("10.0500", 20, "buy", ""),
        ("10.0000", 10, "sell", ""),
    ];
    assert_eq!(tape.len(), expected.len());
    for (place, (price, shares, taker, amended)) in expected.into_iter().enumerate() {
        let (number, time) = (tape[place].match_number, tape[place].time);
        let of_day = show_time(time.since(Date::of(time).midnight()).0);
        let how = if amended.is_empty() { taker.to_owned() } else { format!("{taker}, {amended}") };
        let row = format!("{number:>12} {of_day:<18} {price:>13} {shares:>8} {how}");
        assert_eq!(text.lines().nth(place + 1), Some(&row[..]));
        let row = format!("{number},{},{price},{shares},{taker},,{amended}", iso(time));
        assert_eq!(table.lines().nth(place + 1), Some(&row[..]));
    }
}

#[test]
fn candles_have_the_days_before_a_rename_and_none_of_the_symbols_former_owner() {
    let first = [
        "A1 sell 1 100 ACME @10.00",
        "B1 buy 1 100 ACME @10.00",
        "day end",
        "change ACME name=ACMX",
        "change BOLT name=ACME",
    ];
    let second = [
        "day start 20260304",
        "up A1",
        "up B1",
        "A1 sell 1 50 ACMX @11.00",
        "B1 buy 1 50 ACMX @11.00",
    ];
    let volumes = |lines: &[&str], symbol| -> Vec<u64> {
        let log = market(lines);
        let follower = follow(&node(&log), only(named(symbol), 0, Nanos::ZERO), false).unwrap();
        let days = follower.trades().unwrap().days(find(&follower, named(symbol)).unwrap().id());
        days.unwrap().iter().map(|(_, day)| day.volume).collect()
    };
    assert_eq!(volumes(&first, "ACMX"), [100]);
    let both = [first, second].concat();
    assert_eq!(volumes(&both, "ACMX"), [100, 50]);
    assert_eq!(volumes(&both, "ACME"), [0; 0]);
}

#[test]
fn today_has_the_trades_of_all_sessions_of_its_date_and_of_no_other() {
    let session =
        |start: &'static str, buy| [start, "up A1", "up B1", "A1 sell 1 100 ACME @10.00", buy];
    let lines = [
        &["A1 sell 1 100 ACME @10.00", "B1 buy 1 5 ACME @10.00", "day end"][..],
        &session("day start 20260303", "B1 buy 1 10 ACME @10.00"),
        &["day end"],
        &session("day start 20260303 generation=2", "B1 buy 1 20 ACME @10.00"),
        &["day end", "day start 20260303 generation=3"],
    ];
    let log = market(&lines.concat());
    let shares = |count| -> Vec<u32> {
        let tape = trades::of_today(&node(&log), named("ACME"), count).unwrap();
        tape.trades.iter().map(|trade| trade.quantity.0).collect()
    };
    assert_eq!(shares(9), [10, 20]);
    assert_eq!(shares(1), [20]);
    must_write_all_as_the_last(&log);

    let follower = follow(&node(&log), only(named("ACME"), 0, Nanos::MAX), true).unwrap();
    let book = Book::new(&follower, find(&follower, named("ACME")).unwrap(), 10).to_string();
    assert!(book.contains("last 10.0000 in an earlier session"), "{book}");
    assert!(book.contains("volume 30   trades 2"), "{book}");
}

#[test]
fn a_trade_of_an_earlier_session_shows_its_later_bust_or_correction() {
    let log = market(&[
        "A1 sell 1 100 ACME @10.00",
        "B1 buy 1 10 ACME @10.00",
        "B1 buy 2 20 ACME @10.00",
        "B1 buy 3 30 ACME @10.00",
        "day end",
        "day start 20260302 generation=2",
        "bust B1.1 A1.1 erroneous",
        "correct B1.2 A1.1 @9.50 erroneous",
    ]);
    let tape = trades::of_today(&node(&log), named("ACME"), 9).unwrap();
    let shown: Vec<_> = tape.trades.iter().map(|trade| (trade.price.0, trade.amended)).collect();
    let expected =
        [(100_000, Some(Amended::Busted)), (95_000, Some(Amended::Corrected)), (100_000, None)];
    assert_eq!(shown, expected);
    must_write_all_as_the_last(&log);
}

#[test]
fn an_unknown_symbol_is_refused_with_similar_ones() {
    let log = market(&[]);
    let said = |node: &NodeArgs, symbol: &str| {
        let follower = follow(node, only(named(symbol), 0, Nanos::MAX), true).unwrap();
        find(&follower, named(symbol)).unwrap_err().to_string()
    };
    assert_eq!(
        said(&node(&log), "BOLD"),
        "unknown instrument BOLD; there are BOLT, ACME, CHIP, DOTS"
    );
    let text = said(&node(&EventLog::new()), "ACME");
    assert!(text.contains("no trading day has started yet"), "{text}");
}
