//! An export for regulators or tax has all of its dates, or fails, or is marked as partial.

use std::fs;

use rialto_harness::history::{ALFA, BETA, Exchange, day_end, new_exchange};
use rialto_harness::{Scratch, exit_of, must_end};

use crate::catch_up;
use crate::databases::InFile as _;
use crate::process::program;

const REGULATORS: &str = "regulators --date 2026-11-23 --out out";
const TAX: &str = "tax --to 2026-11-23 --format csv";

fn report(scratch: &Scratch, words: &str) -> (Option<i32>, String) {
    let mut command = program();
    command.args(words.split(' ')).args(["--database", "report.db"]);
    exit_of(command.current_dir(scratch.join("")))
}

/// Starts a session in which account 1 sells once.
fn trade_in_a_new_session(exchange: &mut Exchange) {
    exchange.start_day();
    exchange.sell(ALFA, 1, "10 ACME 250000");
    exchange.buy(BETA, 1, "10 ACME 250000");
}

/// The number of trades in a file of the export, if there is that file.
fn trades(scratch: &Scratch, file: &str) -> Option<usize> {
    Some(fs::read_to_string(scratch.join("out").join(file)).ok()?.lines().count())
}

#[test]
fn an_export_needs_every_session_of_its_date() {
    let (scratch, mut exchange) = new_exchange();
    let both_end = |options: &str, code, words| {
        for export in [REGULATORS, TAX] {
            must_end(&report(&scratch, &format!("{export}{options}")), code, words);
        }
    };
    trade_in_a_new_session(&mut exchange);
    exchange.give(&day_end());
    catch_up(&scratch, &scratch.sqlite());
    both_end("", 1, "a further session may have begun");

    trade_in_a_new_session(&mut exchange);
    both_end(" --logs logs", 1, "its reporter has not stored a further session");
    catch_up(&scratch, &scratch.sqlite());
    both_end(" --logs logs", 1, "a session of 2026-11-23 has not ended in it");
    both_end("", 1, "--partial");
    assert!(!scratch.join("out").exists());
    must_end(&report(&scratch, "trades"), 0, "has not reached the end of 2026-11-23; this answer");

    both_end(" --partial", 0, "the export is partial");
    assert_eq!(trades(&scratch, "20261123_Trade.partial.jsonl"), Some(2));
    assert_eq!(trades(&scratch, "20261123_Trade.jsonl"), None);
    must_end(&report(&scratch, &format!("{TAX} --partial")), 0, "gain,partial_up_to\n");

    exchange.give(&day_end());
    catch_up(&scratch, &scratch.sqlite());
    both_end(" --logs logs", 0, "");
    assert_eq!(trades(&scratch, "20261123_Trade.jsonl"), Some(2));
    assert_eq!(trades(&scratch, "20261123_Trade.partial.jsonl"), None);
    assert_eq!(report(&scratch, &format!("{TAX} --logs logs")).1.matches("ACME").count(), 2);
}

#[test]
fn a_date_without_trading_is_whole_once_it_is_over() {
    const HOLIDAY: &str = "regulators --date 2026-11-24 --out out";
    let (scratch, mut exchange) = new_exchange();
    trade_in_a_new_session(&mut exchange);
    exchange.end_day();
    exchange.wait(1);
    catch_up(&scratch, &scratch.sqlite());
    must_end(&report(&scratch, REGULATORS), 0, "20261123_Trade.jsonl: 1 events");
    must_end(&report(&scratch, &format!("{HOLIDAY} --logs logs")), 1, "is not over");
    must_end(
        &report(&scratch, "self-trades --alerts --from 2026-11-24"),
        1,
        "nothing was searched",
    );

    exchange.wait(86_400);
    catch_up(&scratch, &scratch.sqlite());
    must_end(&report(&scratch, HOLIDAY), 0, "20261124_Trade.jsonl: 0 events");
}

#[test]
fn a_day_of_several_dates_is_taxed_by_time_and_no_export_denies_its_trades() {
    let (scratch, mut exchange) = new_exchange();
    trade_in_a_new_session(&mut exchange);
    // The 24th has a sale, the 25th has none, and the 26th has one in each of two days.
    for (number, dates) in [(2, 1), (3, 2)] {
        (0..dates).for_each(|_| exchange.next_date());
        exchange.sell(ALFA, number, &format!("{number} ACME 250000"));
        exchange.buy(BETA, number, &format!("{number} ACME 250000"));
    }
    exchange.give(&day_end());
    trade_in_a_new_session(&mut exchange);
    exchange.give(&day_end());
    catch_up(&scratch, &scratch.sqlite());

    let shares_sold = |dates: &str| {
        let (code, csv) = report(&scratch, &format!("tax {dates} --format csv --logs logs"));
        assert_eq!(code, Some(0), "{csv}");
        let rows = csv.lines().skip(1);
        rows.map(|row| row.split(',').nth(2).unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(shares_sold("--to 2026-11-23"), ["10"]);
    assert_eq!(shares_sold("--from 2026-11-24 --to 2026-11-25"), ["2"]);
    assert_eq!(shares_sold("--from 2026-11-25"), ["3", "10"]);

    let export =
        |date| report(&scratch, &format!("regulators --date {date} --out out --logs logs"));
    must_end(&export("2026-11-24"), 1, "export --date 2026-11-23");
    assert_eq!(trades(&scratch, "20261124_Trade.jsonl"), None);
    must_end(&export("2026-11-23"), 0, "20261123_Trade.jsonl: 3 events");
    must_end(&export("2026-11-25"), 0, "20261125_Trade.jsonl: 0 events");
    let note = "are in the trading day 2026-11-23, session 2611230001";
    must_end(&export("2026-11-26"), 0, note);
    must_end(&report(&scratch, "trades --from 2026-11-24 --to 2026-11-24"), 0, note);
}

#[test]
fn an_idle_session_does_not_make_the_export_of_an_inner_date_succeed() {
    let (scratch, mut exchange) = new_exchange();
    trade_in_a_new_session(&mut exchange);
    exchange.next_date();
    exchange.sell(ALFA, 2, "2 ACME 250000");
    exchange.buy(BETA, 2, "2 ACME 250000");
    exchange.give(&day_end());
    exchange.start_day();
    exchange.give(&day_end());
    catch_up(&scratch, &scratch.sqlite());

    let export = report(&scratch, "regulators --date 2026-11-24 --out out --logs logs");
    must_end(&export, 1, "export --date 2026-11-23");
    assert_eq!(trades(&scratch, "20261124_Trade.jsonl"), None);
}
