//! Tests what a supervisor sees: who gave a command, suspect trading, ISINs and LEIs.

use rialto::types::command::{CommandHeader, Halt, IssueDefine, PortDefine, PortUp, Put};
use rialto::types::{Epoch, FirmCode, Isin, Lei, Nanos, Phase, PortId, PortKind, Symbol};
use rialto_harness::Rng;
use rialto_harness::commands::At;
use rialto_harness::history::{ALFA, BETA, day_end, new_exchange};
use rialto_reports::{Filter, Question, Reports, Supervision};
use zerocopy::FromZeros as _;

use crate::answers::{in_both, told};
use crate::databases::InFile as _;
use crate::history::exported;
use crate::{ask, catch_up, reconciled, rows};

#[test]
fn each_report_finds_its_account_in_a_date_of_two_sessions() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(4);
    exchange.start_day();
    // Account 1 trades twice with itself, and one of the trades is busted.
    exchange.sell(ALFA, 1, "100 ACME 100000");
    exchange.buy(ALFA, 2, "30 ACME 100000");
    exchange.buy(ALFA, 3, "20 ACME 100000");
    exchange.bust(exchange.trades()[1]);
    exchange.buy(BETA, 1, "50 ACME 100000");
    exchange.wait(600);
    // Account 2 sweeps the book.
    exchange.sell(ALFA, 4, "5 ACME 101000");
    exchange.sell(ALFA, 5, "5 ACME 104000");
    exchange.buy(BETA, 2, "10 ACME 104000");
    (3..7).for_each(|number| exchange.buy(BETA, number, "1 BOLT 100"));
    exchange.give(&day_end());
    exchange.wait(1_800);
    // Account 1 presses the close down.
    exchange.start_day();
    exchange.buy(BETA, 1, "1 BOLT 100");
    exchange.set_phase("ACME", Phase::ClosingAuction);
    exchange.buy(BETA, 2, "4 ACME 102000");
    exchange.buy(BETA, 3, "6 ACME 102000");
    exchange.sell(ALFA, 1, "10 ACME 102000");
    exchange.set_phase("ACME", Phase::Closed);
    exchange.end_day();
    in_both(&scratch, |database| {
        let show = |report, filter: &Filter, threshold, columns| {
            let rows =
                rows(|see| Reports::open(database)?.supervise(report, filter, threshold, see));
            told(&rows, &format!("symbol account {columns} alert"))
        };
        let (all, moves) = (&Filter::default(), "side old_price move_bps quantity percent");
        assert_eq!(show(Supervision::SelfTrades, all, None, "trades percent"), "ACME 1 1 30 1\n");
        assert_eq!(
            show(Supervision::OrderRatios, all, Some(5), "orders executions ratio"),
            "ACME 1 6 7 0 0\nACME 2 4 5 0 0\nBOLT 2 5 0 5 1\n"
        );
        assert_eq!(
            show(Supervision::PriceMoves, all, None, moves),
            "ACME 2 B 10.0000 400 10 100 1\n"
        );
        assert_eq!(
            show(Supervision::Closes, all, None, moves),
            "ACME 1 S 10.4000 -192 10 100 1\nACME 2 B 10.4000 -192 10 100 0\n"
        );
        let one = Filter { account: Some(2), symbol: Some("ACME".into()), ..Filter::default() };
        assert_eq!(show(Supervision::OrderRatios, &one, None, "orders"), "ACME 2 4 0\n");
    });
}

/// Yesterday's close is 10.00. A trade is the minutes before it, the side on which account 2
/// takes an order of account 1 or `C` for the closing auction, and the price in cents.
#[test]
fn abuses_raise_an_alert_and_innocent_trading_none() {
    let stories = [
        ("a lone trade far from the close", "0 B 1400", "2 B", "2 B"),
        ("a ramp in small steps", "0 B 1000, 33 B 1010, 2 B 1020, 2 B 1030, 40 S 1030", "2 B", ""),
        ("a run-up to a calm auction", "0 B 1000, 60 B 1010, 1 B 1020, 10 C 1020", "", "2 B"),
        ("a higher bid that is hit", "0 B 1000, 60 S 1050", "", ""),
        ("a slow rise", "0 B 1009, 30 B 1018, 30 B 1027, 30 B 1036", "", ""),
        ("a purchase after news", "0 S 1100, 1 B 1101", "", ""),
    ];
    for (name, trades, moves, closes) in stories {
        let (scratch, mut exchange) = new_exchange();
        exchange.activate(4);
        for day in ["0 B 1000", trades] {
            exchange.start_day();
            for (number, trade) in (1..).zip(day.split(", ")) {
                let [minutes, side, cents] = trade.split(' ').collect::<Vec<_>>()[..] else {
                    panic!("{trade}")
                };
                exchange.wait(60 * minutes.parse::<u64>().unwrap());
                let terms = format!("10 ACME {cents}00");
                if side == "C" {
                    exchange.set_phase("ACME", Phase::ClosingAuction);
                }
                if side == "S" {
                    exchange.buy(ALFA, number, &terms);
                    exchange.sell(BETA, number, &terms);
                } else {
                    exchange.sell(ALFA, number, &terms);
                    exchange.buy(BETA, number, &terms);
                }
            }
            exchange.set_phase("ACME", Phase::Closed);
            exchange.end_day();
        }
        assert_eq!(exchange.trades().len(), 1 + trades.split(',').count(), "{name}");
        in_both(&scratch, |database| {
            let alerts = [Supervision::PriceMoves, Supervision::Closes].map(|report| {
                let mut rows = rows(|see| {
                    Reports::open(database)?.supervise(report, &Filter::default(), None, see)
                });
                rows.retain(|row| row["alert"] == 1);
                told(&rows, "account side").trim().to_owned()
            });
            assert_eq!(alerts, [moves, closes], "{name}");
        });
    }
}

#[test]
fn sums_that_follow_a_date_with_busts_give_the_reports_of_its_end() {
    let (scratch, mut exchange) = new_exchange();
    let (database, mut random) = (scratch.sqlite(), Rng::new(rialto_harness::seed()));
    exchange.activate(4);
    for day in 1..=3 {
        exchange.start_day();
        let (mut sums, mut amended) = (None, exchange.trades().len());
        for number in 1..=240 {
            exchange.wait(random.next() % 40);
            let (port, quantity) = ([ALFA, BETA][random.index(2)], 1 + random.index(9));
            let terms = format!("{quantity} ACME {}00", 980 + random.index(40));
            if random.index(2) == 0 {
                exchange.buy(port, number, &terms);
            } else {
                exchange.sell(port, number, &terms);
            }
            if number % 55 == 0 {
                catch_up(&scratch, &database);
                sums = Some(Reports::open(&database).unwrap().sum_up(sums, day).unwrap());
                // These trades are in the sums already.
                exchange.bust(exchange.trades()[amended]);
                exchange.correct(exchange.trades()[amended + 1], 105_000);
                amended += 2;
            }
            if number == 222 && day > 1 {
                exchange.set_phase("ACME", Phase::ClosingAuction);
            }
        }
        exchange.set_phase("ACME", Phase::Closed);
        exchange.end_day();
        catch_up(&scratch, &database);
        let (mut reports, mut followed) = (Reports::open(&database).unwrap(), Vec::new());
        let sums = reports.sum_up(sums, day).unwrap();
        reports.supervise_all(sums, |_, row| followed.push(row.json())).unwrap();
        let at_the_end = Supervision::ALL.iter().flat_map(|(report, name)| {
            let rows = rows(|see| reports.supervise(*report, &Filter::default(), None, see));
            assert!(!rows.is_empty(), "{name}");
            rows
        });
        assert_eq!(followed, at_the_end.collect::<Vec<_>>());
    }
}

#[test]
fn a_signature_of_the_day_names_an_action_of_the_night_after_it() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(4);
    let port = At(Nanos::ZERO).port("OPER01", "ALFA", 0);
    exchange.give(&PortDefine { kind: PortKind::Admin.byte(), ..port });
    exchange.start_day();
    let header = CommandHeader::new::<PortUp>(PortId(4), Epoch::NONE, Nanos::ZERO);
    let epoch = Epoch(exchange.push(&PortUp { header, ..PortUp::new_zeroed() }));
    let header = CommandHeader::new::<Put>(PortId(4), epoch, Nanos::ZERO);
    exchange.push(&Put { header, ..Put::signature("desk", "") });
    exchange.end_day();
    let header = CommandHeader::new::<Halt>(PortId(4), epoch, Nanos::ZERO);
    let symbol = Symbol::new("ACME").unwrap();
    exchange.give(&Halt { header, request: 1, symbol, ..Halt::new_zeroed() });
    in_both(&scratch, |database| {
        let mut rows = ask(database, Question::Audit, &Filter::default());
        rows.retain(|row| row["action"] == "TradingAction");
        assert_eq!(told(&rows, "symbol person"), "ACME desk\n");
    });
}

#[test]
fn a_signature_names_the_commands_of_its_session_and_of_no_other() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(4);
    let port = At(Nanos::ZERO).port("OPER01", "ALFA", 0);
    exchange.give(&PortDefine { kind: PortKind::Admin.byte(), ..port });
    exchange.start_day();
    for (request, symbol, person) in [(1, "ACME", Some("night \"desk\"\0")), (2, "BOLT", None)] {
        let header = CommandHeader::new::<PortUp>(PortId(4), Epoch::NONE, Nanos::ZERO);
        let epoch = Epoch(exchange.push(&PortUp { header, ..PortUp::new_zeroed() }));
        if let Some(person) = person {
            let header = CommandHeader::new::<Put>(PortId(4), epoch, Nanos::ZERO);
            exchange.push(&Put { header, ..Put::signature(person, "") });
        }
        let header = CommandHeader::new::<Halt>(PortId(4), epoch, Nanos::ZERO);
        let symbol = Symbol::new(symbol).unwrap();
        exchange.give(&Halt { header, request, symbol, ..Halt::new_zeroed() });
    }
    exchange.end_day();
    in_both(&scratch, |database| {
        let mut rows = ask(database, Question::Audit, &Filter::default());
        rows.retain(|row| row["action"] == "TradingAction");
        assert_eq!(told(&rows, "symbol person"), "ACME night \"desk\" \nBOLT \n");
        assert_eq!(reconciled(&scratch, database).days, 1);
    });
}

#[test]
fn an_export_has_the_isin_and_the_lei_of_its_day() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(4);
    let days = [("2026-11-23", "XX0000000010"), ("2026-11-24", "XX0000000028")];
    let lei = "506700GE1G29325QX363";
    exchange.give(&Put::lei(FirmCode(*b"ALFA"), Lei::new(lei).unwrap()));
    for (_, isin) in days {
        exchange.give(&IssueDefine {
            header: CommandHeader::internal::<IssueDefine>(Nanos::ZERO),
            symbol: Symbol::new("ACME").unwrap(),
            isin: Isin::new(isin).unwrap(),
            ..IssueDefine::new_zeroed()
        });
        exchange.start_day();
        exchange.sell(ALFA, 1, "1 ACME 100000");
        exchange.sell(BETA, 1, "1 BOLT 1000");
        exchange.end_day();
    }
    in_both(&scratch, |database| {
        for (date, isin) in days {
            let orders = exported(&scratch, database, date, "OrderAccepted");
            assert_eq!(told(&orders, "isin lei"), format!("{isin} {lei}\nnull null\n"));
        }
    });
}
