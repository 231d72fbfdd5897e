//! Tests the contents of the tables: every column of every event's rows, and the sums of cash and
//! shares.

use std::collections::BTreeMap;
use std::path::Path;

use rialto::types::event::{Event, EventHeader};
use rialto::types::{FrameHeader, Line, Quantity, Side};
use rialto_day_archive::Manifest;
use rialto_day_archive::rows::{
    BalanceRow, CashMovementRow, ExecutionRow, OrderRow, PositionMovementRow, TradeAmendmentRow,
    TradeRow,
};
use rialto_day_archive::table::{Row, Text, Values};
use rialto_harness::Scratch;
use rialto_harness::history::{
    ALFA, Exchange, REFUSED_REQUEST, SLOW, day_of_busts, day_of_order_types, ended_day,
    new_exchange,
};
use serde_json::Value as Json;

use crate::Archives as _;
use crate::{SMALL, rows_of};

/// A row as an object with its columns.
pub(crate) fn cells<R: Row>(row: R) -> Json {
    let mut columns: Vec<_> = R::COLUMNS.iter().map(|column| Values::new(column.kind)).collect();
    row.spread(&mut columns);
    let values = columns.iter().map(|values| match values {
        Values::Integers(values) => Json::from(values[0]),
        Values::Texts(values) => values[0].as_utf8().unwrap().into(),
    });
    R::COLUMNS.iter().map(|column| column.name).zip(values).collect()
}

/// A row as `column=value`, without empty columns and positions in the logs.
fn show<R: Row>(row: R) -> String {
    let (row, places) = (cells(row), ["sequence", "time", "command", "receive_time"]);
    let names = R::COLUMNS.iter().map(|column| column.name);
    let names = names.filter(|name| !places.contains(name) && row[name] != 0 && row[name] != "");
    let shown = names
        .map(|name| format!("{name}={}", row[name].as_str().unwrap_or(&row[name].to_string())));
    shown.collect::<Vec<_>>().join(" ")
}

fn archived() -> Scratch {
    let (scratch, _exchange) = ended_day(0);
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    scratch
}

/// Passes every event with its sequence and frame header to `see`.
fn each_event(exchange: &Exchange, mut see: impl FnMut(u64, &FrameHeader, &[Line])) {
    let mut reader = exchange.event_reader();
    while let Some(frame) = reader.next_frame().unwrap() {
        for record in frame.records().map(Result::unwrap) {
            see(record.sequence, frame.header, record.lines);
        }
    }
}

#[test]
fn every_change_of_an_order_is_a_row_with_its_terms() {
    let scratch = archived();
    let rows = rows_of::<OrderRow>(&scratch.archive_of("2611230001"));
    let shown: Vec<_> = rows.into_iter().map(show).collect();
    let golden: Vec<_> = include_str!("orders.txt").lines().collect();
    assert_eq!(shown, golden, "\n{}", shown.join("\n"));
}

#[test]
fn a_replace_has_its_self_match_strategy_whether_it_is_accepted_or_rejected() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(2);
    exchange.start_day();
    exchange.buy(SLOW, 1, "5 DOTS 69000");
    // The second one is above the port's message rate.
    for (numbers, strategy) in [((1, 2), b'O'), ((2, 3), b'D')] {
        exchange.give(&exchange.replace_of(SLOW, numbers, (6, 69_001)).with_self_match(strategy));
    }
    exchange.end_day();
    scratch.eod(SMALL).unwrap();
    let rows = rows_of::<OrderRow>(&scratch.archive_of("2611230001"));
    let rows = rows.iter().filter(|row| row.orig_user_ref_num != 0);
    let found: Vec<_> = rows.map(|row| (row.action.as_str(), row.self_match.as_str())).collect();
    assert_eq!(found, [("replaced", "O"), ("rejected", "D")]);
}

#[test]
fn every_fill_has_two_executions_a_trade_and_its_movements() {
    let scratch = archived();
    let archive = scratch.archive_of("2611230001");
    let mut shown = vec!["executions".to_owned()];
    shown.extend(rows_of::<ExecutionRow>(&archive).into_iter().map(show));
    shown.push("trades".to_owned());
    shown.extend(rows_of::<TradeRow>(&archive).into_iter().map(show));
    shown.push("cash".to_owned());
    shown.extend(rows_of::<CashMovementRow>(&archive).into_iter().map(show));
    shown.push("positions".to_owned());
    shown.extend(rows_of::<PositionMovementRow>(&archive).into_iter().map(show));
    shown.push("balances".to_owned());
    shown.extend(rows_of::<BalanceRow>(&archive).into_iter().map(show));
    let golden: Vec<_> = include_str!("fills.txt").lines().collect();
    assert_eq!(shown, golden, "\n{}", shown.join("\n"));
}

/// A copy of `row` without the columns that the caller compares.
fn blank(row: &OrderRow) -> OrderRow {
    OrderRow {
        order: 0,
        shown_as: 0,
        original: 0,
        original_shown_as: 0,
        contra: 0,
        user_ref_num: 0,
        side: Text::default(),
        price: 0,
        quantity: 0,
        shown: 0,
        canceled: 0,
        leaves: 0,
        max_floor: 0,
        min_quantity: 0,
        time_in_force: Text::default(),
        expire_time_s: 0,
        display: Text::default(),
        reason: Text::default(),
        reject_reason: 0,
        ..row.clone()
    }
}

fn byte(byte: u8) -> Text {
    Text::of_record(&[byte])
}

/// The expected row of an event that creates an order, with all other columns from `row`. `None`
/// for other events.
fn beginning(event: &Event<'_>, sequence: i64, row: &OrderRow) -> Option<OrderRow> {
    let shown_as = |shown: Quantity| if shown.is_zero() { 0 } else { sequence };
    // Both events have these fields under the same names.
    macro_rules! terms {
        ($e:ident) => {
            OrderRow {
                order: sequence,
                shown_as: shown_as($e.shown),
                user_ref_num: $e.user_ref_num.0.into(),
                side: byte($e.side),
                price: $e.price.0.cast_signed(),
                quantity: $e.quantity.0.into(),
                shown: $e.shown.0.into(),
                max_floor: $e.max_floor.0.into(),
                min_quantity: $e.min_quantity.0.into(),
                time_in_force: byte($e.time_in_force),
                expire_time_s: $e.expire_time_s.into(),
                display: byte($e.display),
                ..blank(row)
            }
        };
    }
    match event {
        Event::Accepted(e) => Some(OrderRow { action: "accepted".into(), ..terms!(e) }),
        Event::Replaced(e) => Some(OrderRow {
            action: "replaced".into(),
            original: e.original.0.cast_signed(),
            original_shown_as: e.original_shown_as.0.cast_signed(),
            ..terms!(e)
        }),
        _ => None,
    }
}

/// The expected row of any other event of an order.
fn later_step(event: &Event<'_>, sequence: i64, row: &OrderRow) -> Option<OrderRow> {
    let blank = blank(row);
    let step = match event {
        Event::Rested(e) => OrderRow {
            action: "rested".into(),
            order: e.order.0.cast_signed(),
            shown_as: e.order.0.cast_signed(),
            side: byte(e.side),
            price: e.price.0.cast_signed(),
            shown: e.quantity.0.into(),
            ..blank
        },
        Event::Restated(e) => OrderRow {
            action: "restated".into(),
            order: e.order.0.cast_signed(),
            shown_as: sequence,
            user_ref_num: e.user_ref_num.0.into(),
            side: byte(e.side),
            price: e.price.0.cast_signed(),
            shown: e.quantity.0.into(),
            reason: byte(e.reason),
            ..blank
        },
        Event::Modified(e) => OrderRow {
            action: "modified".into(),
            order: e.order.0.cast_signed(),
            user_ref_num: e.user_ref_num.0.into(),
            side: byte(e.side),
            leaves: e.quantity.0.into(),
            ..blank
        },
        Event::Reduced(e) => OrderRow {
            action: "reduced".into(),
            shown_as: e.shown_as.0.cast_signed(),
            quantity: e.quantity.0.into(),
            shown: e.leaves.0.into(),
            ..blank
        },
        Event::Canceled(e) => OrderRow {
            action: "canceled".into(),
            order: e.order.0.cast_signed(),
            user_ref_num: e.user_ref_num.0.into(),
            canceled: e.decrement.0.into(),
            leaves: e.leaves.0.into(),
            reason: byte(e.reason),
            ..blank
        },
        Event::SelfMatchCanceled(e) => OrderRow {
            action: "self_match_canceled".into(),
            order: e.order.0.cast_signed(),
            contra: e.contra.0.cast_signed(),
            user_ref_num: e.user_ref_num.0.into(),
            price: e.price.0.cast_signed(),
            quantity: e.prevented.0.into(),
            canceled: e.decrement.0.into(),
            leaves: e.leaves.0.into(),
            ..blank
        },
        Event::CancelRejected(e) => OrderRow {
            action: if e.is_pending() { "cancel_pending" } else { "cancel_rejected" }.into(),
            user_ref_num: e.user_ref_num.0.into(),
            ..blank
        },
        Event::OrderIdentified(e) if !e.client_order_id.is_none() => OrderRow {
            action: "identified".into(),
            order: e.order.0.cast_signed(),
            user_ref_num: e.user_ref_num.0.into(),
            ..blank
        },
        // The terms come from the command, so they are not compared.
        Event::Rejected(e) if e.user_ref_num != REFUSED_REQUEST => OrderRow {
            action: "rejected".into(),
            user_ref_num: e.user_ref_num.0.into(),
            reject_reason: e.reason.into(),
            ..row.clone()
        },
        _ => return None,
    };
    Some(step)
}

/// Checks that every row matches its event, and that no row is missing.
pub(crate) fn compare(archive: &Path, exchange: &mut Exchange) {
    let Manifest { events, session, .. } = Manifest::read(archive).unwrap().unwrap();
    let day = exchange.facts().sessions.iter().find(|it| it.started.session.text() == session);
    let instruments = day.unwrap().instruments.clone();
    let mut orders = rows_of::<OrderRow>(archive).into_iter().peekable();
    let mut executions = rows_of::<ExecutionRow>(archive).into_iter();
    let mut cash = rows_of::<CashMovementRow>(archive).into_iter();
    let mut positions = rows_of::<PositionMovementRow>(archive).into_iter();
    let mut amendments = rows_of::<TradeAmendmentRow>(archive).into_iter();
    // The order shown under each number, and the order of the previous row.
    let (mut shown, mut before, mut lasting) = (BTreeMap::new(), 0, Vec::new());
    each_event(exchange, |sequence, frame, lines| {
        if !(events.first_sequence..=events.last_sequence).contains(&sequence) {
            return;
        }
        let place = (i64::try_from(sequence).unwrap(), i64::try_from(frame.time.0).unwrap());
        let event = Event::parse(lines).unwrap();
        let defined = instruments.get(&EventHeader::view(lines).unwrap().instrument.0);
        let symbol = defined.map_or_default(|it| it.symbol.text());
        match event {
            Event::Executed(e) => {
                let row = executions.next().unwrap();
                assert_eq!((row.sequence, row.time.0), place);
                let told = (row.order, row.contra, row.match_number, row.price, row.quantity);
                let numbers = [e.order.0, e.contra.0, e.match_number.0, e.price.0]
                    .map(|number| i64::try_from(number).unwrap());
                let [order, contra, match_number, price] = numbers;
                assert_eq!(told, (order, contra, match_number, price, e.quantity.0.into()));
                assert_eq!((row.notional, row.fee), (e.notional, e.fee));
                let shown = (e.shown_as.0.cast_signed(), i64::from(e.shown.0));
                assert_eq!((row.shown_as, row.shown), shown);
                assert_eq!(row.liquidity.as_str().as_bytes(), [e.liquidity]);
                assert_eq!(row.symbol.as_str(), symbol);
                let moves = if e.fee == 0 { 1 } else { 3 };
                for _ in 0..moves {
                    assert_eq!(cash.next().unwrap().sequence, place.0);
                }
                assert_eq!(positions.next().unwrap().sequence, place.0);
            }
            Event::TradeBusted(e) => {
                let row = amendments.next().unwrap();
                assert_eq!((row.sequence, row.time.0), place);
                assert_eq!(row.action.as_str(), "busted");
                assert_eq!(row.match_number, e.terms.match_number.0.cast_signed());
                assert_eq!((row.old_price, row.price), (e.terms.price.0.cast_signed(), 0));
                assert_eq!((row.buy_old_fee, row.buy_fee), (e.terms.buyer.fee, 0));
                assert_eq!((row.sell_old_fee, row.sell_fee), (e.terms.seller.fee, 0));
                assert_eq!(row.symbol.as_str(), symbol);
            }
            Event::TradeCorrected(e) => {
                let row = amendments.next().unwrap();
                assert_eq!((row.sequence, row.time.0), place);
                assert_eq!(row.action.as_str(), "corrected");
                assert_eq!(row.match_number, e.terms.match_number.0.cast_signed());
                assert_eq!(row.price, e.terms.price.0.cast_signed());
                assert_eq!((row.buy_fee, row.sell_fee), (e.terms.buyer.fee, e.terms.seller.fee));
                assert_eq!(row.symbol.as_str(), symbol);
            }
            Event::FillBusted(e) => {
                let row = cash.next().unwrap();
                let comes = if e.side == b'B' { 1 } else { -1 };
                assert_eq!((row.sequence, row.amount), (place.0, comes * e.notional));
                let moves = if e.fee == 0 { 0 } else { 2 };
                for _ in 0..moves {
                    assert_eq!(cash.next().unwrap().sequence, place.0);
                }
                let row = positions.next().unwrap();
                let went = -comes * i64::from(e.quantity.0);
                assert_eq!((row.sequence, row.amount), (place.0, went));
            }
            Event::FillCorrected(e) => {
                let row = cash.next().unwrap();
                let comes = if e.side == b'B' { 1 } else { -1 };
                let less = e.old_notional - e.notional;
                assert_eq!((row.sequence, row.amount), (place.0, comes * less));
                let moves = if e.fee == e.old_fee { 0 } else { 2 };
                for _ in 0..moves {
                    assert_eq!(cash.next().unwrap().sequence, place.0);
                }
            }
            Event::BalanceChanged(e) => {
                let (sequence, amount, balance) = if e.currency.is_none() {
                    let row = positions.next().unwrap();
                    (row.sequence, row.amount, row.balance)
                } else {
                    let row = cash.next().unwrap();
                    (row.sequence, row.amount, row.balance)
                };
                assert_eq!((sequence, amount, balance), (place.0, e.change, e.balance));
            }
            _ => {}
        }
        let row = orders.peek().cloned().unwrap_or_default();
        let step = beginning(&event, place.0, &row).or_else(|| later_step(&event, place.0, &row));
        let Some(step) = step else { return };
        assert_eq!(orders.next(), Some(step));
        assert_eq!((row.sequence, row.time.0), place);
        let is_named = matches!(event, Event::Rejected(_)) || row.symbol.as_str() == symbol;
        assert!(is_named, "{row:?}");
        if row.action.as_str() == "reduced" {
            // It follows a row of its order, unless the day's end parks that.
            let order = shown[&row.shown_as];
            assert!(order == before || lasting.contains(&order) && row.shown == 0, "{row:?}");
        } else if matches!(event, Event::Replaced(e) if e.kept_place()) {
            shown.values_mut().filter(|it| **it == row.original).for_each(|it| *it = row.order);
        } else if row.shown_as != 0 {
            shown.insert(row.shown_as, row.order);
        }
        before = row.order;
        lasting.extend((row.time_in_force.as_str() == "1").then_some(row.order));
    });
    assert_eq!((orders.next(), executions.next()), (None, None));
    assert_eq!((cash.next(), positions.next()), (None, None));
    assert_eq!(amendments.next(), None);
}

#[test]
fn busts_and_corrections_have_rows_and_movements() {
    let (scratch, mut exchange) = new_exchange();
    day_of_busts(&mut exchange);
    exchange.end_day();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    let archive = scratch.archive_of("2611230001");
    compare(&archive, &mut exchange);
    assert_eq!(closing(&archive), exchange.balances());
    let mut shown: Vec<_> = rows_of::<TradeAmendmentRow>(&archive).into_iter().map(show).collect();
    let cash = rows_of::<CashMovementRow>(&archive).into_iter();
    shown.extend(cash.filter(|row| row.match_number != 0).map(show));
    let positions = rows_of::<PositionMovementRow>(&archive).into_iter();
    shown.extend(positions.filter(|row| row.match_number != 0).map(show));
    shown.extend(rows_of::<BalanceRow>(&archive).into_iter().map(show));
    let golden: Vec<_> = include_str!("busts.txt").lines().collect();
    assert_eq!(shown, golden, "\n{}", shown.join("\n"));
}

#[test]
fn every_type_of_order_has_complete_rows() {
    let (scratch, mut exchange) = new_exchange();
    day_of_order_types(&mut exchange);
    exchange.end_day();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    let archive = scratch.archive_of("2611230001");
    compare(&archive, &mut exchange);
    let mut shown: Vec<_> = rows_of::<OrderRow>(&archive).into_iter().map(show).collect();
    shown.extend(rows_of::<ExecutionRow>(&archive).into_iter().map(show));
    let golden: Vec<_> = include_str!("order_types.txt").lines().collect();
    assert_eq!(shown, golden, "\n{}", shown.join("\n"));
}

#[test]
fn client_order_id_is_a_row_after_the_accepted_order() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(2);
    exchange.start_day();
    for number in [1, 2] {
        let order = exchange.order(ALFA, number, Side::Buy, "10 ACME 250000");
        exchange.give_identified(&order, "web-7");
    }
    exchange.end_day();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    let archive = scratch.archive_of("2611230001");
    compare(&archive, &mut exchange);
    let rows = rows_of::<OrderRow>(&archive).into_iter();
    let shown: Vec<_> = rows
        .map(|row| format!("{} {} {:?}", text(&row.action), text(&row.firm), row.cl_ord_id))
        .collect();
    let expected = [
        "accepted ALFA \"id 1\"",
        "identified ALFA \"web-7\"",
        "rejected ALFA \"id 2\"",
        "canceled ALFA \"\"",
    ];
    assert_eq!(shown, expected);
}

/// All closing balances in the archive.
pub(crate) fn closing(archive: &Path) -> BTreeMap<(i64, String), i64> {
    let rows = rows_of::<BalanceRow>(archive).into_iter();
    let rows = rows.map(|row| ((row.account, row.name.as_str().to_owned()), row.closing));
    rows.filter(|(_, closing)| *closing != 0).collect()
}

fn text(text: &Text) -> String {
    text.as_str().to_owned()
}
