//! A database has no checksums, and anybody who may write it can change a number. Each column gets
//! extreme ones here. A report may then fail or be wrong, but it must not panic.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use rialto::types::{Date, Phase};
use rialto_harness::Scratch;
use rialto_harness::history::{ALFA, BETA, new_exchange};
use rialto_reports::{
    Filter, Keeper, Location, Question, Record, ReportError, Reporter, Reports, Supervision,
    export_day, reconcile,
};

use crate::catch_up;
use crate::databases::InFile as _;
use crate::past::all_of;

const QUESTIONS: [Question; 11] = [
    Question::Orders,
    Question::Executions,
    Question::Trades,
    Question::Rejects,
    Question::Positions,
    Question::Cash,
    Question::Fees,
    Question::Counterparties,
    Question::BestExecution,
    Question::Candles,
    Question::Audit,
];

/// Each use of the database must get through, whatever the one before has returned.
fn use_in_every_way(scratch: &Scratch, database: &Location, date: Date) {
    let see = &mut |row: &Record<'_>| {
        drop((row.json(), row.shown().count()));
        Ok::<_, ReportError>(())
    };
    let ever = Filter { from: Date::from_number(20_260_101), ..Filter::default() };
    if let Ok(mut reports) = Reports::open(database) {
        for filter in [&Filter::default(), &ever] {
            for question in QUESTIONS {
                drop(reports.ask(question, filter, see));
            }
            for (report, _) in Supervision::ALL {
                drop(reports.supervise(*report, filter, None, see));
            }
            drop(reports.gains(filter, see));
            drop(reports.statement(1, filter, see));
            drop(reports.shortfall(filter, false));
        }
        let mut order = 0;
        drop(reports.past_orders(&all_of(1), &mut |row| {
            order = row.integer("order_number").cast_unsigned();
            see(row)
        }));
        drop(reports.order(order, see));
        drop(reports.past_executions(&all_of(1), see));
        drop(reports.past_trades(&all_of(1), see));
        drop(reports.corporate_movements(1, see));
        drop(reports.cost_basis(1));
        drop(reports.long_day(date));
        drop(reports.events_on(date));
        drop(reports.cursor());
    }
    let export = scratch.join("export");
    drop(export_day(database, None, date, &export));
    drop(fs::remove_dir_all(&export));
    drop(reconcile(&scratch.logs(), None, database, None, see));
    if let Ok(mut reporter) = Reporter::open(&scratch.logs(), None, database) {
        while reporter.step().is_ok_and(|progress| !progress.is_current()) {}
    }
    if let Ok(mut keeper) = Keeper::open(database) {
        drop(keeper.close_days());
        drop(keeper.hand_over(&scratch.join("archive"), &scratch.join("outbox")));
        drop(keeper.prune(2, 0..=u64::MAX, u64::MAX));
    }
}

/// The tables that have rows, with each of their columns of integers.
fn columns_of(file: &Path) -> Vec<[String; 2]> {
    let database = rusqlite::Connection::open(file).unwrap();
    let query = "SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c \
                 WHERE t.type = 'table' AND c.type LIKE '%INT%'";
    let mut query = database.prepare(query).unwrap();
    let columns = query.query_map([], |row| Ok([row.get(0)?, row.get(1)?])).unwrap();
    let has_rows = |[table, _]: &[String; 2]| {
        database.prepare(&format!("SELECT 1 FROM {table}")).unwrap().exists([]).unwrap()
    };
    columns.map(Result::unwrap).filter(has_rows).collect()
}

fn no_number_causes_a_panic(numbers: &[i64], only_table: Option<&str>) {
    let (scratch, mut exchange) = new_exchange();
    let sound = scratch.join("sound.db");
    exchange.activate(8);
    for day in 1..=4 {
        exchange.start_day();
        exchange.sell(ALFA, 1, "100 ACME 100000");
        exchange.buy(ALFA, 2, "30 ACME 100000");
        exchange.buy(BETA, 1, "20 ACME 100000");
        exchange.bust(*exchange.trades().last().unwrap());
        exchange.buy(BETA, 2, "50 ACME 100000");
        exchange.wait(600);
        exchange.sell(BETA, 3, "10 ACME 104000");
        exchange.buy(ALFA, 3, "20 ACME 104000");
        if day == 4 {
            // The reporter has the rest of this day still to store, and the keeper a day to close.
            catch_up(&scratch, &Location::File(sound.clone()));
        }
        exchange.set_phase("ACME", Phase::ClosingAuction);
        exchange.sell(BETA, 4, "10 ACME 102000");
        exchange.set_phase("ACME", Phase::Closed);
        exchange.end_day();
        if day == 3 {
            catch_up(&scratch, &Location::File(sound.clone()));
            Keeper::open(&Location::File(sound.clone())).unwrap().close_days().unwrap();
        }
    }
    let date = exchange.facts().sessions[2].date;
    let database = scratch.sqlite();
    let Location::File(file) = &database else { unreachable!() };
    let mut columns = columns_of(&sound);
    columns.retain(|[table, _]| only_table.is_none_or(|only| only == table));
    assert!(columns.len() > 5, "{columns:?}");

    let mut panics = Vec::new();
    for [table, column] in columns {
        for number in numbers {
            fs::copy(&sound, file).unwrap();
            let change = format!("UPDATE OR IGNORE {table} SET {column} = {number}");
            eprintln!("{change}");
            rusqlite::Connection::open(file).unwrap().execute(&change, []).unwrap();
            let uses = AssertUnwindSafe(|| use_in_every_way(&scratch, &database, date));
            if catch_unwind(uses).is_err() {
                panics.push(change);
            }
        }
    }
    assert_eq!(panics, [""; 0]);
}

#[test]
fn no_number_of_a_trade_causes_a_panic() {
    no_number_causes_a_panic(&[i64::MAX], Some("trades"));
}

mod long {
    #[test]
    fn no_number_of_any_table_causes_a_panic() {
        super::no_number_causes_a_panic(&[i64::MAX, i64::MIN, (1 << 62) - 1, -1, 0], None);
    }
}
