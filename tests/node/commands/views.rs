//! `rialto book`, `candles` and `trades` on the logs of a running node.

use std::io::Read as _;
use std::process::Stdio;

use rialto_harness::{Broker, Node, Running, eventually, fails, rialto, succeeds};
use serde_json::Value;

use crate::commands::tools::{json, trade};

/// The error of a command that fails.
fn said(arguments: &[&str], node: &Node) -> String {
    fails(rialto().args(arguments).arg("--logs").arg(&node.site.logs))
}

#[test]
fn book_candles_and_trades_can_be_read_while_the_node_runs_and_after_it_stopped() {
    let mut node = Node::start();
    trade(&node);

    let ask = |node: &Node, arguments: &[&str]| {
        succeeds(rialto().args(arguments).arg("--logs").arg(&node.site.logs))
    };
    for is_running in [true, false] {
        let book = json(&ask(&node, &["book", "ACME", "--json"]));
        assert_eq!(book["asks"][0]["price"], "25.0000");
        assert_eq!(
            (&book["asks"][0]["shares"], &book["bids"]),
            (&60.into(), &Value::Array(vec![]))
        );
        assert_eq!(book["day"]["volume"], 40);
        assert_eq!(book["stopped"], !is_running);
        assert_eq!(ask(&node, &["book", "ACME"]).starts_with("ACME: trading"), is_running);
        let candle = json(&ask(&node, &["candles", "ACME", "--resolution", "1h", "--json"]));
        assert_eq!((&candle["close"], &candle["volume"]), (&"25.0000".into(), &40.into()));
        let trades = ask(&node, &["trades", "ACME", "--csv"]);
        assert_eq!(trades.lines().count(), 2, "{trades}");
        assert!(trades.lines().nth(1).unwrap().ends_with(",40,buy,,"), "{trades}");
        if is_running {
            node.stop_in_order();
        }
    }
}

#[test]
fn a_watched_book_is_printed_after_each_change_and_ends_with_the_node() {
    let mut node = Node::start();
    let mut watch = rialto();
    watch.args(["book", "ACME", "--watch", "--json", "--logs"]).arg(&node.site.logs);
    let mut watch = Running::spawn(&mut watch, &node.site.disk.join("watch.log")).unwrap();
    assert_eq!(json(&watch.await_line(""))["bids"], Value::Array(vec![]));
    let mut beta = Broker::login(&node, "BETA01");
    beta.buys(40, "ACME", "25.00");
    assert_eq!(json(&watch.await_line(""))["bids"][0]["shares"], 40);
    node.stop_in_order();
    assert!(watch.wait().success());
}

#[test]
fn errors_name_the_values_that_are_possible() {
    let node = Node::start();
    let text = said(&["book", "ACMF"], &node);
    assert!(text.contains("unknown instrument ACMF; there are ACME"), "{text}");
    let mut wrong = rialto();
    wrong.args(["candles", "ACME", "--resolution", "2m", "--logs"]).arg(&node.site.logs);
    let text = String::from_utf8(wrong.output().unwrap().stderr).unwrap();
    assert!(text.contains("there are 1s, 1m, 5m, 15m, 30m, 1h and 1d"), "{text}");
    let times = ["--from", "2026-11-22 10:00", "--to", "2026-11-22 09:00"];
    let text = said(&[&["candles", "ACME", "--resolution", "1m"], &times[..]].concat(), &node);
    assert!(
        text.contains("--from 2026-11-22 10:00:00 must be before --to 2026-11-22 09:00:00"),
        "{text}"
    );

    // The reader of the output closes the pipe.
    let mut candles = rialto();
    candles.args(["candles", "ACME", "--resolution", "1s", "--logs"]).arg(&node.site.logs);
    let mut candles = candles.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(candles.stdout.take());
    eventually("the command ends", || candles.try_wait().unwrap().is_some());
    let mut said = String::new();
    candles.stderr.take().unwrap().read_to_string(&mut said).unwrap();
    assert!(candles.wait().unwrap().success() && said.is_empty(), "{said}");
}
