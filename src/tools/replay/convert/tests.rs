//! Scenarios of short records, and the requests that they become.

use super::*;
use crate::record::tests::{MBO_HEADER, itch, itch_add, open};

/// The requests for a file from the time `from` on, and the keys of what was repaired.
fn convert(file: &[u8], from: u64) -> (Vec<String>, Vec<&'static str>) {
    convert_all(&[("ACME.csv", file)], from, Users::default())
}

fn convert_all(
    files: &[(&str, &[u8])],
    from: u64,
    users: Users,
) -> (Vec<String>, Vec<&'static str>) {
    let record = || open(files, &[], None).unwrap();
    let (survey, mut record) = (Survey::of(&mut record(), from).unwrap(), record());
    let (mut converter, mut has_started) = (Converter::new(record.format, &survey), false);
    converter.users = users;
    while let Some(event) = record.next().unwrap() {
        if event.time >= from && !std::mem::replace(&mut has_started, true) {
            converter.start_here();
        }
        converter.take(&event);
    }
    let show = |request: &Request| match *request {
        Request::Enter { number, terms: Terms { side, price, shares }, kind, .. } => {
            let kind = if kind == Kind::Displayed { String::new() } else { format!(" {kind:?}") };
            format!("{number}: {side:?} {shares} at {price}{kind}")
        }
        Request::Cancel { number, total } => format!("{number} to {total}"),
    };
    let Output { requests, repairs, .. } = &converter.out;
    (requests.iter().map(show).collect(), repairs.0.keys().map(|repair| repair.names().0).collect())
}

/// Rows without their times, which are the seconds from 1 on.
fn lobster(rows: &[&str]) -> Vec<u8> {
    (1..).zip(rows).flat_map(|(second, row)| format!("{second},{row}\n").into_bytes()).collect()
}

#[test]
fn an_execution_is_an_immediate_order_and_a_cancel_counts_executed_shares() {
    let rows = ["1,7,100,500,1", "4,7,30,500,1", "2,7,20,500,1", "4,7,50,500,1"];
    let (requests, repaired) = convert(&lobster(&rows), 0);
    let expected = [
        "1: Buy 100 at 500",
        "2: Sell 30 at 500 Immediate",
        "1 to 80",
        "3: Sell 50 at 500 Immediate",
        "1 to 0",
    ];
    assert_eq!((requests, repaired), (expected.map(String::from).to_vec(), vec![]));
}

#[test]
fn an_order_that_is_never_added_enters_by_its_id_with_all_its_shares() {
    let rows = ["1,5,1,400,1", "1,9,100,500,1", "4,7,30,500,1", "3,7,20,500,1"];
    let (requests, repaired) = convert(&lobster(&rows), 0);
    assert_eq!(requests[..3], ["1: Buy 1 at 400", "2: Buy 50 at 500", "3: Buy 100 at 500"]);
    assert_eq!(repaired, ["earlier_orders"]);
}

#[test]
fn an_execution_out_of_turn_sends_the_others_of_its_level_to_the_back() {
    let rows = ["1,7,10,500,1", "1,8,20,500,1", "1,9,30,500,1", "4,8,5,500,1"];
    let (requests, repaired) = convert(&lobster(&rows), 0);
    let expected =
        ["1 to 0", "4: Buy 10 at 500", "3 to 0", "5: Buy 30 at 500", "6: Sell 5 at 500 Immediate"];
    assert_eq!(requests[3..], expected);
    assert_eq!(repaired, ["executions_requeued"]);
}

#[test]
fn lobster_lacks_deep_cancels_so_an_order_in_the_way_is_canceled() {
    let rows = ["1,7,10,500,1", "1,8,10,400,1", "1,9,10,300,1", "1,10,10,500,-1", "4,9,1,300,1"];
    let (requests, repaired) = convert(&lobster(&rows), 0);
    assert_eq!(
        requests[3..],
        ["1 to 0", "4: Sell 10 at 500", "2 to 0", "5: Sell 1 at 300 Immediate"]
    );
    assert_eq!(repaired, ["stale_orders"]);
}

#[test]
fn a_hidden_execution_is_made_inside_the_spread_alone() {
    let rows = ["1,7,10,500,1", "5,0,3,550,-1", "5,0,3,500,1"];
    let (requests, repaired) = convert(&lobster(&rows), 0);
    assert_eq!(requests[1..], ["2: Sell 3 at 550 Hidden", "3: Buy 3 at 550 Immediate", "2 to 0"]);
    assert_eq!(repaired, ["hidden_left_out"]);
}

#[test]
fn orders_that_cross_before_an_auction_wait_until_it_is_over() {
    let in_auction = |id: u64| {
        itch(
            b'C',
            1,
            10,
            &[&id.to_be_bytes(), &10_u32.to_be_bytes(), &[0; 8], b"N", &500_u32.to_be_bytes()],
        )
    };
    let orders = [
        itch_add(1, 1, b'S', 10, 500),
        itch_add(1, 2, b'B', 30, 600),
        itch_add(1, 3, b'B', 5, 600),
    ];
    let (requests, repaired) =
        convert(&[orders.concat(), in_auction(2), in_auction(1)].concat(), 0);
    assert_eq!(requests, ["1: Sell 10 at 500", "1 to 0", "2: Buy 20 at 600", "3: Buy 5 at 600"]);
    assert_eq!(repaired, ["crossing_orders", "executions_with_price"]);
}

#[test]
fn a_modified_order_keeps_its_place_only_if_it_shrinks() {
    let rows = ["A,B,1.0,10", "M,B,1.0,6", "M,B,1.0,8", "M,B,1.1,8", "R,N,,0"];
    let rows = rows.map(|row| format!("2025-07-17T10:00:00Z,2,{row},7,ARL\n")).concat();
    let (requests, _) = convert(format!("{MBO_HEADER}{rows}").as_bytes(), 0);
    let expected = [
        "1: Buy 10 at 10000",
        "1 to 6",
        "1 to 0",
        "2: Buy 8 at 10000",
        "2 to 0",
        "3: Buy 8 at 11000",
        "3 to 0",
    ];
    assert_eq!(requests, expected);
}

#[test]
fn a_later_start_enters_what_rests_then_in_its_priority() {
    let rows = ["1,7,100,400,1", "1,8,100,500,1", "1,9,5,500,1", "4,8,30,500,1", "2,8,20,500,1"];
    let (requests, _) = convert(&lobster(&rows), 5 * crate::units::SECOND);
    assert_eq!(requests, ["1: Buy 70 at 500", "2: Buy 5 at 500", "3: Buy 100 at 400", "1 to 50"]);
}

#[test]
fn the_book_file_seeds_and_corrects_but_lets_no_user_ahead() {
    let messages = lobster(&["1,7,10,600,1", "1,8,10,700,1", "3,8,10,700,1", "4,2,30,500,1"]);
    let books = b"900,70,600,10\n900,70,700,10\n900,70,500,90\n900,70,500,60\n";
    let files = [("A_message_1.csv", &messages[..]), ("A_orderbook_1.csv", books)];
    let (requests, repaired) = convert_all(&files, 0, Users::default());
    let expected = "1: Sell 70 at 900, 2: Buy 10 at 600, 3: Buy 10 at 700, 2 to 0, \
                    4: Buy 90 at 500, 3 to 0, 5: Sell 30 at 500 Immediate";
    assert_eq!((&*requests.join(", "), repaired), (expected, vec!["corrections"]));
    let (requests, _) = convert_all(&files, 0, Users::anywhere());
    assert_eq!(requests[6..], ["4 to 60", "5: Sell 30 at 600 Immediate"]);
}

/// Rows of action, side, price, size, order and flags, a second apart.
fn cme(hour: &str, rows: &[&str]) -> Vec<u8> {
    let rows = (10..).zip(rows).map(|(second, row)| format!("{hour}:00:{second}Z,ES,{row}\n"));
    let header = "ts_recv,symbol,action,side,price,size,order_id,flags\n".to_owned();
    [header].into_iter().chain(rows).collect::<String>().into()
}

#[test]
fn an_order_that_is_amended_into_the_market_makes_one_trade() {
    let rows = [
        "A,B,1.0,2,1,0",
        "A,A,2.0,2,2,0",
        "T,B,2.0,2,1,0",
        "F,B,2.0,2,1,0",
        "F,A,2.0,2,2,0",
        "C,B,1.0,2,1,0",
        "C,A,2.0,2,2,128",
    ];
    let (requests, repaired) = convert(&cme("2026-03-02T15", &rows), 0);
    assert_eq!(requests[2..], ["3: Buy 2 at 20000 Immediate", "2 to 0", "1 to 0"]);
    assert!(repaired.is_empty(), "{repaired:?}");
}

#[test]
fn a_change_of_the_clocks_takes_no_time() {
    let file = "ts_recv,action,side,price,size,order_id,symbol\n\
        2025-11-02T01:59:59-04:00,A,B,1.0,5,1,X\n2025-11-02T01:00:00-05:00,A,B,1.0,5,2,X\n";
    let mut record = open(&[("a", file.as_bytes())], &[], None).unwrap();
    let seconds = [(); 2].map(|()| record.next().unwrap().unwrap().time / 1_000_000_000);
    assert_eq!(seconds, [7_199, 7_200]);
}

#[test]
fn the_snapshot_of_the_next_file_keeps_the_queues() {
    let evening = cme("2026-03-02T23", &["A,B,1.0,5,1,0", "A,B,1.0,6,2,0", "A,B,1.0,7,3,0"]);
    let night = cme("2026-03-03T00", &["R,N,,0,0,40", "A,B,1.0,5,1,40", "A,B,1.0,4,3,168"]);
    let (requests, _) = convert_all(&[("b", &night), ("a", &evening)], 0, Users::anywhere());
    assert_eq!(requests[2..], ["3: Buy 7 at 10000", "3 to 4", "2 to 0"]);
}

#[test]
fn where_a_user_waits_the_filled_order_stands_in_for_the_front_of_the_queue() {
    let rows = ["1,7,10,500,1", "1,8,20,500,1", "4,8,6,500,1", "3,8,14,500,1", "3,7,10,500,1"];
    let (requests, repaired) = convert_all(&[("A.csv", &lobster(&rows))], 0, Users::anywhere());
    assert_eq!(requests[2..], ["3: Sell 6 at 500 Immediate", "2 to 6", "1 to 0", "2 to 0"]);
    assert_eq!(repaired, ["executions_shifted"]);
}

#[test]
fn a_trade_is_one_order_of_its_size_also_beyond_the_displayed_shares() {
    let rows =
        ["A,A,2.0,2,1,0", "A,A,2.0,3,2,0", "T,B,2.0,12,0,0", "F,A,2.0,9,1,0", "F,A,2.0,3,2,0"];
    let (requests, repaired) = convert(&cme("2026-03-02T15", &rows), 0);
    let expected =
        "3: Sell 7 at 20000 Hidden, 4: Buy 12 at 20000 Immediate, 1 to 0, 2 to 0, 3 to 0";
    assert_eq!((&*requests[2..].join(", "), repaired), (expected, vec![]));
}

#[test]
fn a_printable_execution_with_a_price_trades_at_that_price() {
    let (id, shares, price) = (1_u64.to_be_bytes(), 4_u32.to_be_bytes(), 450_u32.to_be_bytes());
    let executed = itch(b'C', 1, 11, &[&id, &shares, &[0; 8], b"Y", &price]);
    let (requests, _) = convert(&[itch_add(1, 1, b'S', 10, 500), executed].concat(), 0);
    assert_eq!(
        requests[1..],
        ["1 to 6", "2: Sell 4 at 450 Hidden", "3: Buy 4 at 450 Immediate", "2 to 0"]
    );
}

#[test]
fn a_crossed_book_returns_if_the_record_trades_on_in_it() {
    let rows = ["A,B,3.0,5,1,0", "A,A,2.0,5,2,0", "T,B,2.0,1,0,0", "F,A,2.0,1,2,0"];
    let (requests, _) = convert(&cme("2026-03-02T15", &rows), 0);
    assert_eq!(requests[1..], ["1 to 0", "2: Sell 5 at 20000", "3: Buy 1 at 20000 Immediate"]);
}

#[test]
fn the_unfilled_cancels_of_an_event_come_before_its_trades() {
    let sweep = |received: u32, sent: u32| {
        let rows = [
            (1, 1, "A,A,1.0,5,1,0 A,A,1.0,1,2,0 A,A,2.0,9,3,128"),
            (2, 2, "T,B,1.0,4,0,0 F,A,1.0,4,1,0 T,B,2.0,3,0,0 F,A,2.0,3,3,0"),
            (received, sent, "C,A,1.0,5,1,0 C,A,1.0,1,2,0 M,A,2.0,6,3,128"),
        ];
        let mut lines =
            vec!["ts_recv,ts_event,symbol,action,side,price,size,order_id,flags".to_owned()];
        for (received, sent, rows) in rows {
            let times = format!("2026-03-02T15:00:0{received}Z,2026-03-02T15:00:0{sent}Z");
            lines.extend(rows.split(' ').map(|row| format!("{times},ES,{row}")));
        }
        let (requests, repaired) = convert((lines.join("\n") + "\n").as_bytes(), 0);
        (requests[3..].join(", "), repaired)
    };
    let whole = "1 to 4, 2 to 0, 4: Buy 4 at 10000 Immediate, 1 to 0, 5: Buy 3 at 20000 Immediate";
    assert_eq!(sweep(2, 2), (whole.to_owned(), vec![]));
    assert_eq!(sweep(3, 2), sweep(2, 2), "an event can have two packets");
    assert!(sweep(3, 3).0.starts_with("4: Buy 4"), "a later event keeps its time");
}
