//! Old days cost a report nothing, and one that was removed falsifies none.

use rialto::types::Nanos;
use rialto_harness::Scratch;
use rialto_harness::history::{ended_day, eventful_day};
use rialto_harness::postgresql::Server;
use rialto_reports::{Filter, Past, Question, Record, Reports, Supervision, export_day};

use crate::databases::{InFile as _, OnServer as _};
use crate::reconciling::execute;
use crate::{ask, catch_up, rows};

fn three_days() -> Scratch {
    let (scratch, mut exchange) = ended_day(20);
    for _ in 0..2 {
        eventful_day(&mut exchange, 20);
        exchange.end_day();
    }
    scratch
}

fn from(date: &str) -> Filter {
    Filter { from: Some(date.parse().unwrap()), ..Filter::default() }
}

fn past(first: u64) -> Past {
    let (events, times) = (first..u64::MAX, Nanos::ZERO..Nanos(u64::MAX));
    Past { account: 1, instrument: Some(1), order: None, events, times, limit: 9 }
}

#[test]
fn a_report_that_needs_a_removed_day_names_it_and_the_others_stay_the_same() {
    let (scratch, server) = (three_days(), Server::start());
    let database = &server.database("removed");
    catch_up(&scratch, database);
    let (all, kept) = (&from("2026-11-23"), &from("2026-11-24"));
    let order = ask(database, Question::Orders, all)[0]["order_number"].as_u64().unwrap();
    let unchanged = || {
        let newest = Filter { limit: Some(3), ..Filter::default() };
        [
            (Question::Orders, kept),
            (Question::Orders, &newest),
            (Question::Cash, all),
            (Question::Audit, all),
        ]
        .map(|(question, filter)| ask(database, question, filter))
    };
    let before = unchanged();
    execute(
        database,
        "DROP TABLE executions_day_1; ALTER TABLE trades DETACH PARTITION trades_day_1",
    );
    assert_eq!(unchanged(), before);
    let (mut reports, see) =
        (Reports::open(database).unwrap(), &mut |row: &Record<'_>| panic!("{row:?}"));
    for error in [
        reports.ask(Question::Orders, &Filter::default(), see).err(),
        reports.ask(Question::Trades, all, see).err(),
        reports.gains(kept, see).err(),
        reports.cost_basis(1).err(),
        reports.statement(1, all, see).err(),
        reports.order(order, see).err(),
        reports.supervise(Supervision::SelfTrades, all, None, see).err(),
        reports.past_orders(&past(0), see).err(),
        reports.past_executions(&past(0), see).err(),
        reports.past_trades(&past(0), see).err(),
        export_day(database, None, all.from.unwrap(), &scratch.join("export")).err(),
    ] {
        rialto_harness::must_say(&error.unwrap().to_string(), &["of 2026-11-23", "report load"]);
    }
}

#[test]
fn a_server_gives_the_pages_of_a_file_and_locks_no_old_day_for_a_new_one() {
    let (scratch, server) = (three_days(), Server::start());
    let (database, file) = (&server.database("locks"), &scratch.sqlite());
    catch_up(&scratch, database);
    catch_up(&scratch, file);
    let last = from("2026-11-25");
    let first = ask(file, Question::Orders, &last)[0]["order_number"].as_u64().unwrap();
    for (limit, before) in [(0, None), (9, Some(first + 1)), (9, Some(1)), (9_999, None)] {
        let page = Filter { limit: Some(limit), before, ..Filter::default() };
        assert_eq!(ask(database, Question::Orders, &page), ask(file, Question::Orders, &page));
    }
    let mut other = server.config("locks").connect(postgres::NoTls).unwrap();
    other.batch_execute("ALTER DATABASE locks SET lock_timeout = '1s'").unwrap();
    other.batch_execute("BEGIN; LOCK orders_day_1, executions_day_1, order_events_day_1").unwrap();
    let newest = Filter { limit: Some(1), ..Filter::default() };
    assert_eq!(ask(database, Question::Orders, &newest).len(), 1);
    assert!(!rows(|see| Reports::open(database)?.statement(1, &last, see)).is_empty());
    assert!(!rows(|see| Reports::open(database)?.past_executions(&past(first), see)).is_empty());
}
