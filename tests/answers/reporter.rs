//! The reporter's database of the same day.

use rialto_site::{Exchange, prints};
use serde_json::Value;

use crate::oracle::{Log, cents_of};
use crate::program;
use crate::rest::number;

pub(crate) fn compare(exchange: &Exchange, log: &Log) {
    let logs = exchange.logs(1).display().to_string();
    let report = |arguments: &[&str]| {
        let mut command = program("rialto-reporter");
        prints(command.args(arguments).args(["--database", &exchange.path("report.db")]))
    };
    let rows = |name| -> Vec<Value> {
        let text = report(&[name, "--format", "json"]);
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };
    report(&["run", "--once", "--logs", &logs]);

    let orders = rows("orders");
    assert_eq!(orders.len(), log.orders.len());
    for (row, (&order, logged)) in orders.iter().zip(&log.orders) {
        let told = ["order_number", "leaves", "executed"].map(|column| number(&row[column]));
        // A row has the shares of its own order, without those of the orders that it replaced.
        let own = log.fills.iter().filter(|fill| fill.order == order && !fill.is_busted);
        let executed: u32 = own.map(|fill| fill.shares).sum();
        assert_eq!(told, [order, logged.leaves.into(), executed.into()], "{row}");
        let is_open = row["state"] == "open" || row["state"] == "partly filled";
        assert_eq!(is_open, logged.leaves > 0, "{row}");
    }

    let executions = rows("executions");
    let told = executions.iter().map(|row| {
        let numbers = ["match_number", "order_number", "quantity"].map(|name| number(&row[name]));
        (numbers, cents_of(row["price"].as_str().unwrap()))
    });
    let standing = log.fills.iter().filter(|fill| !fill.is_busted);
    let standing = standing.map(|f| ([f.match_number, f.order, f.shares.into()], f.cents));
    assert_eq!(told.collect::<Vec<_>>(), standing.collect::<Vec<_>>());

    exchange.operate(&["day-end"]).unwrap();
    report(&["run", "--once", "--logs", &logs]);
    report(&["reconcile", "--logs", &logs]);
}
