//! Tests that reconciliation notices wrong history, in the tables and in the views.

use rialto_reports::{Location, reconcile};

use crate::answers::{in_both, told};
use crate::history::story;
use crate::{reconciled, rows};

pub(crate) fn execute(database: &Location, sql: &str) {
    match database {
        Location::File(path) => {
            rusqlite::Connection::open(path).unwrap().execute_batch(sql).unwrap();
        }
        Location::Server(at) => {
            at.config.connect(postgres::NoTls).unwrap().batch_execute(sql).unwrap();
        }
    }
}

/// A table, a fault in it, and the column that is reported; none for a whole row.
const IN_TABLES: [(&str, &str, &str); 11] = [
    ("symbols", "UPDATE symbols SET symbol = 'OLD' WHERE symbol = 'NEWCO'", "symbol"),
    ("symbols", "DELETE FROM symbols WHERE day = 2", ""),
    ("instruments", "UPDATE instruments SET symbol = 'ACME' WHERE instrument = 1", "symbol"),
    ("instruments", "UPDATE instruments SET price_decimals = 3", "price_decimals"),
    ("days", "UPDATE days SET date = 20261123", "date"),
    ("amended_trades", "DELETE FROM amended_trades WHERE action = 'busted'", ""),
    ("amended_trades", "UPDATE amended_trades SET buy_fee = 1 WHERE price <> 0", "buy_fee"),
    ("trade_amendments", "UPDATE trade_amendments SET sell_firm = 0", "sell_firm"),
    ("transfers", "UPDATE transfers SET balance = 0 WHERE kind = 'split'", "balance"),
    ("orders", "UPDATE orders SET order_state = 'L'", "order_state"),
    ("candles", "DELETE FROM candles WHERE day = 2", ""),
];

/// A view, a query that is put in its place, and the column that is reported.
const IN_VIEWS: [(&str, &str, &str); 5] = [
    (
        "report_orders",
        "SELECT order_number, quantity AS leaves, 'open' AS state FROM orders",
        "state",
    ),
    ("report_executions", "SELECT sequence, notional FROM executions", ""),
    ("report_counterparties", "SELECT sequence, notional FROM executions", "notional"),
    ("report_best_execution", "SELECT sequence, notional FROM executions", ""),
    ("report_trades", "SELECT match_number, notional, 'busted' AS amended FROM trades", "notional"),
];

#[test]
fn each_planted_fault_is_found() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let must_find = |table: &str, column: &str| {
            let found = rows(|see| reconcile(&scratch.logs(), None, database, None, see));
            let found = told(&found, "table column");
            assert!(
                found.lines().any(|line| line == format!("{table} {column}")),
                "{table}: {found}"
            );
        };
        for (table, fault, column) in IN_TABLES {
            execute(database, &format!("CREATE TABLE saved AS SELECT * FROM {table}; {fault}"));
            must_find(table, column);
            let mend = format!("DELETE FROM {table}; INSERT INTO {table} SELECT * FROM saved");
            execute(database, &format!("{mend}; DROP TABLE saved"));
        }
        reconciled(&scratch, database);
        for (view, query, column) in IN_VIEWS {
            execute(database, &format!("DROP VIEW {view}; CREATE VIEW {view} AS {query}"));
            must_find(view, column);
        }
    });
}
