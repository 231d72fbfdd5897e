//! Tests that tick tables, daily limits and long names reach the database.

use rialto::types::command::{CommandHeader, InstrumentName, InstrumentUpdate, TickTableDefine};
use rialto::types::{ListingRules, Nanos, Price, Symbol, TickStep, TickTable, pad_name};
use rialto_harness::history::new_exchange;
use rialto_reports::Location;
use zerocopy::FromZeros as _;

use crate::answers::in_both;

/// These columns of a table, a line for each row.
fn lines(database: &Location, from: &str, columns: &str) -> Vec<String> {
    let query = format!("SELECT {} FROM {from}", columns.replace(' ', " || ' ' || "));
    match database {
        Location::File(path) => {
            let connection = rusqlite::Connection::open(path).unwrap();
            let mut statement = connection.prepare(&query).unwrap();
            statement.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
        }
        Location::Server(at) => {
            let rows = at.config.connect(postgres::NoTls).unwrap().query(&query, &[]).unwrap();
            rows.iter().map(|row| row.get(0)).collect()
        }
    }
}

#[test]
fn instruments_have_their_rules_and_each_day_its_limits() {
    let (scratch, mut exchange) = new_exchange();
    let (symbol, name) =
        (Symbol::new("ACME").unwrap(), "\u{ac00}\u{b098}\u{b2e4} \\ Class A Shares");
    let steps = [(0, 1), (10_000, 100)].map(|(from, tick)| TickStep { from: Price(from), tick });
    exchange.activate(3);
    exchange.give(&TickTableDefine {
        header: CommandHeader::internal::<TickTableDefine>(Nanos::ZERO),
        steps: TickTable::new(&steps).unwrap(),
        table: 1,
        ..TickTableDefine::new_zeroed()
    });
    exchange.give(&InstrumentName {
        header: CommandHeader::internal::<InstrumentName>(Nanos::ZERO),
        symbol,
        name: pad_name(name).unwrap(),
        ..InstrumentName::new_zeroed()
    });
    let update = InstrumentUpdate {
        header: CommandHeader::internal::<InstrumentUpdate>(Nanos::ZERO),
        symbol,
        new_symbol: symbol,
        tick_size: 1,
        lot_size: 1,
        reference_price: Price(200_000),
        ..InstrumentUpdate::new_zeroed()
    };
    exchange.give(&update.with_rules(ListingRules {
        tick_table: 1,
        daily_limit_bps: 1_000,
        round_lot: 100,
        follows_close: true,
        is_test: true,
    }));
    exchange.start_day();
    exchange.end_day();
    in_both(&scratch, |database| {
        let all = |from, columns| lines(database, from, columns);
        let columns = "display_symbol round_lot tick_table is_test";
        assert_eq!(all("instruments WHERE instrument = 1", columns), [format!("{name} 100 1 1")]);
        assert_eq!(all("tick_steps ORDER BY price", "price tick_size"), ["0 1", "10000 100"]);
        let columns = "day low_limit reference_price high_limit";
        assert_eq!(all("day_prices", columns), ["1 180000 200000 220000"]);
    });
}
