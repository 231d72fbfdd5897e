//! A database with few days or firms answers as a whole one does, or names what to load.

use std::path::PathBuf;
use std::{fs, thread};

use rialto::types::{Date, Nanos};
use rialto_day_archive::Cut;
use rialto_event_store::manifest::{CLOSING, Summary, sessions};
use rialto_harness::history::{live, new_exchange};
use rialto_harness::postgresql::Server;
use rialto_harness::{Scratch, exit_of, must_end, must_say};
use rialto_reports::{
    Filter, Keeper, Load, Location, Past, Question, Record, ReportError, Reporter, Reports,
    Supervision, due_days, export_day,
};
use rusqlite::OptionalExtension as _;
use serde_json::Value as Json;

use crate::databases::{InFile as _, OnServer as _};
use crate::process::{address, program};
use crate::reconciling::execute;
use crate::{See, ask, catch_up, reconciled, rows, until};

const QUESTIONS: [Question; 11] = {
    use Question::*;
    [
        Orders,
        Executions,
        Trades,
        Rejects,
        Positions,
        Cash,
        Fees,
        Counterparties,
        BestExecution,
        Candles,
        Audit,
    ]
};

const WITHOUT_OTHERS_LOTS: &str = "DELETE FROM lots WHERE account = 0 OR account IN \
    (SELECT account FROM accounts JOIN omitted_firms USING (firm))";

type Answer = Result<Vec<Json>, ReportError>;

/// A history with its archive, and a whole database in which no day is closed.
struct History {
    scratch: Scratch,
    days: Vec<(Date, PathBuf)>,
    dates: Vec<Date>,
}

impl History {
    fn of(scratch: Scratch) -> Self {
        rialto_day_archive::eod::archive(&scratch.logs(), &scratch.archives(), Cut::USUAL, |_| ())
            .unwrap();
        catch_up(&scratch, &scratch.sqlite());
        let days = sessions(&scratch.archives()).unwrap();
        let mut dates: Vec<_> = days.iter().map(|day| day.0).collect();
        dates.dedup();
        Self { scratch, days, dates }
    }

    fn lived_in() -> Self {
        let (scratch, mut exchange) = new_exchange();
        live(&mut exchange, rialto_harness::seed(), |_| ());
        exchange.end_day();
        Self::of(scratch)
    }

    fn last_date(&self) -> Date {
        self.dates[self.dates.len() - 1]
    }

    /// Closes the days of a database, and puts their files into the archive.
    fn close(&self, database: &Location) -> Keeper {
        let (mut keeper, archive) = (Keeper::open(database).unwrap(), self.scratch.archives());
        keeper.close_days().unwrap();
        assert!(!keeper.hand_over(&archive, &self.scratch.join("")).unwrap());
        for (_, file) in sessions(&self.scratch.join("")).unwrap() {
            fs::copy(&file, archive.join(file.file_name().unwrap()).join(CLOSING)).unwrap();
        }
        assert!(keeper.hand_over(&archive, &self.scratch.join("")).unwrap());
        keeper
    }

    /// Every report of a date.
    fn answers(
        &self,
        database: &Location,
        date: Date,
        account: Option<u32>,
    ) -> Vec<(String, Answer)> {
        let (mut reports, mut all) = (Reports::open(database).unwrap(), Vec::new());
        let mut note = |name: String, run: &mut dyn FnMut(See<'_>) -> Result<_, ReportError>| {
            let mut rows = Vec::new();
            let done = run(&mut |row: &Record<'_>| {
                rows.push(row.json());
                Ok(())
            });
            all.push((name, done.map(|_| rows)));
        };
        let filter = &Filter { from: Some(date), to: Some(date), account, ..Filter::default() };
        for question in &QUESTIONS[..if account.is_some() { 9 } else { 11 }] {
            note(format!("{question:?}"), &mut |see| reports.ask(*question, filter, see));
        }
        for (report, name) in Supervision::ALL {
            note((*name).into(), &mut |see| reports.supervise(*report, filter, None, see));
        }
        note("tax".into(), &mut |see| reports.gains(filter, see));
        let trades = ask(&self.scratch.sqlite(), Question::Executions, filter);
        if let Some((first, last)) = trades.first().zip(trades.last()) {
            let number = |row: &Json, column: &str| row[column].as_u64().unwrap();
            let account = number(last, "account").try_into().unwrap();
            let (events, times) =
                (number(first, "sequence")..number(last, "sequence") + 1, Nanos::ZERO..Nanos::MAX);
            let past =
                Past { account, instrument: Some(1), order: None, events, times, limit: 999 };
            note("statement".into(), &mut |see| reports.statement(account, filter, see));
            note("past executions".into(), &mut |see| reports.past_executions(&past, see));
            note("past trades".into(), &mut |see| reports.past_trades(&past, see));
            note("life of orders".into(), &mut |see| reports.past_orders(&past, see));
            note("life".into(), &mut |see| reports.order(number(last, "order_number"), see));
        }
        let archive = self.scratch.archives();
        let archive =
            (address(database) != address(&self.scratch.sqlite())).then_some(archive.as_path());
        let files = export_day(database, archive, date, &self.scratch.join("out"));
        let texts = files
            .map(|all| all.iter().map(|it| fs::read_to_string(&it.path).unwrap().into()).collect());
        all.push(("regulators".into(), texts));
        all
    }

    /// Compares each answer with the whole database's. Returns the names of those that were
    /// refused, or that declare themselves incomplete.
    fn refused(&self, database: &Location, date: Date, account: Option<u32>) -> Vec<String> {
        let [right, found] =
            [&self.scratch.sqlite(), database].map(|it| self.answers(it, date, account));
        let mut refused = Vec::new();
        for ((name, right), (_, found)) in right.into_iter().zip(found) {
            match found {
                Err(ReportError::DayRemoved { .. }) => refused.push(name),
                // The order has fills on removed days, so its value is incomplete.
                Ok(rows) if rows.iter().any(|row| row["unpriced"].as_i64() > Some(0)) => {
                    refused.push(name);
                }
                found => assert_eq!(found.unwrap(), right.unwrap(), "{name} of {date}"),
            }
        }
        refused
    }

    fn load(&self, from: Date, database: &Location) {
        let archive = &self.scratch.archives();
        Load { archive, logs: None, from: Some(from), to: None, firms: None }
            .fill(database)
            .unwrap();
    }

    /// Compares the orders of removed days that were carried into the last two dates.
    fn has_carried_orders(&self, pruned: &Location) {
        let kept = self.days.iter().find(|day| day.0 == self.dates[self.dates.len() - 2]).unwrap();
        let first = Summary::read(&kept.1).unwrap().events.first_sequence;
        let file = rusqlite::Connection::open(address(&self.scratch.sqlite())).unwrap();
        let sql = format!(
            "SELECT DISTINCT account, first_order FROM order_conditions JOIN orders USING \
             (order_number) WHERE first_order < {first} AND order_number > {first} LIMIT 20"
        );
        let mut carried = file.prepare(&sql).unwrap();
        let carried = carried.query_map([], |row| <(u32, u32)>::try_from(row)).unwrap();
        let [mut whole, mut pruned] =
            [&self.scratch.sqlite(), pruned].map(|it| Reports::open(it).unwrap());
        for (account, order) in carried.map(Result::unwrap) {
            // A Modify may have changed the kind of sale, and the row of the entry is gone.
            let sql = format!(
                "SELECT reason FROM order_events LEFT JOIN order_conditions USING (order_number) \
                 WHERE COALESCE(first_order, order_number) = {order} AND action = 'modified' \
                 AND sequence < {first} ORDER BY sequence DESC LIMIT 1"
            );
            let modified = file.query_row(&sql, [], |row| row.get::<_, String>(0)).optional();
            let (order, events, times) = (Some(order.into()), 1..u64::MAX, Nanos::ZERO..Nanos::MAX);
            let past = Past { account, instrument: None, order, events, times, limit: 999 };
            let right = &rows(|see| whole.past_orders(&past, see))[0];
            let found = &rows(|see| pruned.past_orders(&past, see))[0];
            let side = modified.unwrap().map_or_else(|| right["side"].clone(), Into::into);
            assert_eq!(found["side"], side, "{right}");
            let mut same = vec!["order_number", "identifier", "state", "reason"];
            same.extend(["quantity", "executed"].iter().filter(|_| right["busted"] == 0));
            same.extend((found["unpriced"] == 0).then_some("value"));
            for column in same {
                assert_eq!(found[column], right[column], "{column} of {right}");
            }
            let mut fills = rows(|see| whole.past_executions(&past, see));
            fills.retain(|fill| fill["sequence"].as_u64() > Some(first));
            assert_eq!(rows(|see| pruned.past_executions(&past, see)), fills);
        }
    }

    /// Prunes a database, and loads one date in `every` again.
    fn prune_and_load(&self, every: usize, new: impl Fn(&str) -> Location) {
        let (pruned, whole) = (new("pruned"), self.scratch.sqlite());
        catch_up(&self.scratch, &pruned);
        assert!(self.close(&pruned).prune(2, 1..=u64::MAX, u64::MAX).unwrap());
        let last = self.last_date();
        // The life of an order may begin on any earlier day.
        let has_all = |database, date| {
            self.refused(&database, date, None).iter().all(|it| it.starts_with("life"))
        };
        assert!(has_all(pruned.clone(), last));
        self.has_carried_orders(&pruned);
        for dates in self.dates.chunks(every) {
            let loaded = new(&format!("from{}", dates[0].number()));
            self.load(dates[0], &loaded);
            for &date in dates {
                let is_gone = date < self.dates[self.dates.len() - 2];
                assert_eq!(self.refused(&pruned, date, None).len() >= 17, is_gone, "{date}");
                assert!(has_all(loaded.clone(), date), "{date}");
            }
            for database in [&pruned, &loaded] {
                let now = ask(&whole, Question::Positions, &Filter::default());
                assert_eq!(ask(database, Question::Positions, &Filter::default()), now);
                for row in now {
                    let account = row["account"].as_u64().unwrap().try_into().unwrap();
                    let [found, right] = [database, &whole].map(|it| {
                        let mut basis = Reports::open(it).unwrap().cost_basis(account).unwrap();
                        basis.retain(|_, totals| totals[0] != 0);
                        basis
                    });
                    assert_eq!(found, right);
                }
            }
        }
        assert!(reconciled(&self.scratch, &pruned).days >= 2);
    }
}

#[test]
fn a_pruned_file_with_loaded_days_answers_as_a_whole_one() {
    let history = History::lived_in();
    history.prune_and_load(1, |name| Location::File(history.scratch.join(name)));
}

#[test]
fn a_users_view_of_one_day_keeps_its_rows_and_holds_up_no_removal() {
    let (history, server) = (History::lived_in(), Server::start());
    let database = &server.database("shared");
    catch_up(&history.scratch, database);
    execute(database, "CREATE VIEW own AS SELECT * FROM orders_day_1");
    let Location::Server(at) = database else { panic!("a server") };
    let mut analyst = at.config.connect(postgres::NoTls).unwrap();
    let mut count = |from: &str| -> i64 {
        analyst.query_one(&format!("SELECT COUNT(*) FROM {from}"), &[]).unwrap().get(0)
    };
    let before = count("own");
    assert!(history.close(database).prune(2, 1..=u64::MAX, u64::MAX).unwrap() && before > 0);
    assert_eq!([count("own"), count("orders WHERE day <= 2")], [before, 0]);
}

#[test]
fn a_carried_order_is_found_while_its_first_day_is_removed() {
    let (history, server) = (History::lived_in(), Server::start());
    let database = &server.database("raced");
    catch_up(&history.scratch, database);
    let Location::Server(at) = database else { panic!("a server") };
    let mut keeper = at.config.connect(postgres::NoTls).unwrap();
    let carried = "SELECT o.account::bigint, o.order_number::bigint, c.day::bigint FROM orders o \
        JOIN order_conditions c ON c.first_order = o.order_number AND c.day > o.day LIMIT 1";
    let carried = keeper.query_one(carried, &[]).unwrap();
    let [account, number, day] = [0, 1, 2].map(|column| carried.get::<usize, i64>(column));
    let (account, order) = (account.try_into().unwrap(), Some(number.cast_unsigned()));
    let (events, times) = (1..u64::MAX, Nanos::ZERO..Nanos::MAX);
    let past = Past { account, instrument: None, order, events, times, limit: 9 };
    // The query reads this table after it has seen which days are there.
    let removal = format!("BEGIN; LOCK omitted_firms; UPDATE coverage SET first_day = {day}");
    keeper.batch_execute(&removal).unwrap();
    let mut reports = Reports::open(database).unwrap();
    let query = thread::spawn(move || rows(|see| reports.past_orders(&past, see)));
    until("the query waits", || {
        !keeper.query("SELECT 1 FROM pg_locks WHERE NOT granted", &[]).unwrap().is_empty()
    });
    keeper.batch_execute("COMMIT").unwrap();
    let found = query.join().unwrap();
    assert_eq!((found.len(), found[0]["order_number"].as_i64()), (1, Some(number)));
}

#[test]
fn other_firms_keep_their_trades_and_supervision_and_the_error_loads_their_orders() {
    let history = History::lived_in();
    let (scratch, database) = (&history.scratch, &Location::File(history.scratch.join("few")));
    let mut reporter = Reporter::open(&scratch.logs(), None, database).unwrap();
    reporter.choose_firms(&["ALFA".into()]).unwrap();
    while !reporter.step().unwrap().is_current() {}
    assert!(history.refused(database, history.dates[0], None).contains(&"order-ratios".into()));
    for day in due_days(database).unwrap() {
        let logs = scratch.logs();
        let places = (logs.as_path(), None, database);
        let done = day.compare(&mut None, places, &mut |row| panic!("{row:?}")).unwrap();
        day.record(database, Nanos(1), done).unwrap();
    }
    history.close(database);
    for &date in &history.dates {
        assert_eq!(history.refused(database, date, Some(1)), [""; 0]);
        for refused in [None, Some(2)].map(|account| history.refused(database, date, account)) {
            let has = |name: &str| !refused.contains(&name.into());
            assert!(
                ["Trades", "Cash", "order-ratios", "closes", "regulators"].into_iter().all(has)
            );
            assert!(!has("Orders") && has("tax"), "{refused:?}");
        }
    }
    let file = rusqlite::Connection::open(address(database)).unwrap();
    for table in ["orders", "order_identifiers", "executions"] {
        let sql = format!("SELECT COUNT(*) FROM {table} WHERE account = 2");
        assert_eq!(file.query_row(&sql, [], |row| row.get(0)), Ok(0), "{table}");
    }

    // As release 0.1.4 leaves it.
    execute(database, WITHOUT_OTHERS_LOTS);
    let from = format!("--from={}", history.last_date());
    let tax = |database| {
        let words = ["tax", "--account=2", &from, "--database", &address(database), "--logs"];
        exit_of(program().args(words).arg(scratch.logs()))
    };
    let (new, whole, error) =
        (Location::File(scratch.join("NEW")), scratch.sqlite(), tax(database).1);
    let remedy = error.split_once("rialto report ").unwrap().1.replace("ARCHIVE", "archives");
    let load = |words: &str| {
        exit_of(program().args(words.split_whitespace()).current_dir(scratch.join("")))
    };
    must_end(&load(&remedy), 0, "is loaded");
    assert_eq!(tax(&new), tax(&whole));
    Keeper::open(database).unwrap().close_days().unwrap();
    assert_eq!(tax(database), tax(&whole));
    must_end(&load(&remedy), 1, "name a new database");
    must_end(&load("load --archive s3://bucket/days --database A"), 1, "is a URL");
    must_end(&load("load --archive archives --firm NONE --database A"), 1, "no firm has the code");
    must_end(
        &load("load --archive archives --from 2099-01-01 --database B"),
        1,
        "lacks these dates",
    );
    fs::remove_dir_all(&history.days[1].1).unwrap();
    must_end(&load("load --archive archives --database C"), 1, "lacks the day after");
    let date = history.days[1].0;
    let export = format!("regulators --archive archives --database few --date {date} --out out");
    must_end(&load(&export), 1, &format!("lacks a day of {date}"));
}

#[test]
fn tax_and_cost_of_omitted_firms_outlast_the_removed_days() {
    let (history, server) = (History::lived_in(), Server::start());
    let (scratch, few) = (&history.scratch, &server.database("few"));
    let mut reporter = Reporter::open(&scratch.logs(), None, few).unwrap();
    reporter.choose_firms(&["NONE".into()]).unwrap();
    while !reporter.step().unwrap().is_current() {}
    let mut keeper = history.close(few);
    assert!(keeper.prune(2, 1..=u64::MAX, u64::MAX).unwrap());
    let loaded = &Location::File(scratch.join("loaded"));
    history.load(history.last_date(), loaded);
    let filter = Filter { from: Some(history.last_date()), ..Filter::default() };
    let [right, found @ ..] = [&scratch.sqlite(), few, loaded].map(|database| {
        let mut reports = Reports::open(database).unwrap();
        let mut cost = reports.cost_basis(2).unwrap();
        cost.retain(|_, totals| totals[0] != 0);
        (cost, rows(|see| reports.gains(&filter, see)))
    });
    assert!(!right.0.is_empty() && !right.1.is_empty());
    assert_eq!(found, [right.clone(), right]);

    // Lots that are missing, and whose days are gone, are not made up.
    execute(few, WITHOUT_OTHERS_LOTS);
    keeper.close_days().unwrap();
    must_say(&Reports::open(few).unwrap().cost_basis(2).unwrap_err().to_string(), &["report load"]);
}

#[test]
fn a_day_stays_without_a_sound_copy_and_an_interrupted_removal_ends_beside_a_reader() {
    let history = History::lived_in();
    let database = &Location::File(history.scratch.join("own"));
    catch_up(&history.scratch, database);
    let mut keeper = history.close(database);
    let end = Summary::read(&history.days[0].1).unwrap().events.last_sequence;
    assert!(!keeper.prune(2, 1..=end - 1, u64::MAX).unwrap());
    let later = end + 1..=u64::MAX;
    must_say(&keeper.prune(2, later.clone(), u64::MAX).unwrap_err().to_string(), &["begin after"]);
    let [reader, other] = [(); 2].map(|()| rusqlite::Connection::open(address(database)).unwrap());
    let orders = |file: &rusqlite::Connection| -> i64 {
        file.query_row("SELECT COUNT(*) FROM orders WHERE day = 1", [], |row| row.get(0)).unwrap()
    };
    execute(database, "UPDATE coverage SET first_day = 2; DELETE FROM trades WHERE day = 1");
    assert!(history.refused(database, history.dates[0], None).contains(&"Trades".into()));
    reader.execute_batch("BEGIN").unwrap();
    let before = orders(&reader);
    assert!(keeper.prune(2, later, u64::MAX).unwrap() && before > 0);
    assert_eq!([orders(&reader), orders(&other)], [before, 0]);
}

#[test]
fn a_database_begins_with_the_nearest_closing_file_that_is_sound() {
    let history = History::lived_in();
    history.close(&history.scratch.sqlite());
    let (archive, database) = (history.scratch.archives(), history.scratch.join("new"));
    let begins = || Load::begin_late(&archive, &Location::File(database.clone()));
    assert!(!begins().unwrap(), "the first day is there");
    fs::remove_dir_all(&history.days[0].1).unwrap();
    let files = history.days[1..].iter().map(|day| day.1.join(CLOSING));
    let files: Vec<_> = files.filter_map(|it| Some((fs::read(&it).ok()?, it))).collect();
    let (bytes, oldest) = &files[0];
    files.iter().try_for_each(|(_, file)| fs::remove_file(file)).unwrap();
    let mut changed = bytes.clone();
    changed[bytes.len() / 2] ^= 0x55;
    for wrong in [&files[1].0, &[][..], &bytes[..bytes.len() - 1], &changed] {
        fs::write(oldest, wrong).unwrap();
        must_say(&begins().unwrap_err().to_string(), &[CLOSING]);
        if wrong != files[1].0 {
            let error = rialto_day_archive::verify(&history.days[1].1).unwrap_err();
            must_say(&error.to_string(), &[CLOSING]);
        }
    }
    fs::write(&files[1].1, &files[1].0).unwrap();
    assert!(begins().unwrap());

    // Now only the oldest is sound, so a load of the last date begins there.
    files.iter().try_for_each(|(_, file)| fs::write(file, &changed)).unwrap();
    fs::write(oldest, bytes).unwrap();
    let (loaded, last) = (Location::File(history.scratch.join("loaded")), history.last_date());
    history.load(last, &loaded);
    assert!(history.refused(&loaded, last, None).iter().all(|it| it.starts_with("life")));
}

#[test]
fn a_database_whose_load_has_failed_gives_no_report() {
    let history = History::lived_in();
    let (archive, loaded) =
        (&history.scratch.archives(), &Location::File(history.scratch.join("loaded")));
    fs::remove_dir_all(&history.days[3].1).unwrap();
    Load { archive, logs: None, from: None, to: None, firms: None }.fill(loaded).unwrap_err();
    let tax = exit_of(program().args(["tax", "--database"]).arg(address(loaded)));
    must_end(&tax, 1, "its load has not finished");
}

#[test]
fn a_loaded_database_refuses_later_dates_until_a_reporter_has_gone_on() {
    let history = History::lived_in();
    let (archive, loaded) =
        (&history.scratch.archives(), &Location::File(history.scratch.join("loaded")));
    let to = Some(history.dates[0]);
    Load { archive, logs: None, from: None, to, firms: None }.fill(loaded).unwrap();
    let last = history.last_date().to_string();
    for report in ["trades", "tax", "closes", "statement 1"] {
        for option in ["--from", "--to"] {
            let words = report.split(' ').chain([option, &last, "--database"]);
            must_end(
                &exit_of(program().args(words).arg(address(loaded))),
                1,
                "was loaded only up to",
            );
        }
    }
    catch_up(&history.scratch, loaded);
    assert_eq!(history.refused(loaded, history.last_date(), None), [""; 0]);
    let future = Filter { from: Date::from_number(20_990_101), ..Filter::default() };
    assert!(ask(loaded, Question::Trades, &future).is_empty());
}

mod long {
    use super::*;

    #[test]
    fn over_a_year_a_pruned_database_with_loaded_days_answers_as_a_whole_one() {
        let scratch = Scratch::in_memory();
        fs::create_dir(scratch.logs()).unwrap();
        rialto_engine::tests::days::write_year(51, true, &scratch.logs());
        let history = History::of(scratch);
        assert!(history.dates.len() > 200);
        history.prune_and_load(60, |name| Location::File(history.scratch.join(name)));
    }

    #[test]
    fn a_pruned_server_with_loaded_days_answers_as_a_whole_file() {
        let server = Server::start();
        History::lived_in().prune_and_load(3, |name| server.database(name));
    }
}
