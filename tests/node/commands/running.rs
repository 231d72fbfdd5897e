//! The commands for use with a running node: `client`, `feed` and `log dump`.

use std::path::PathBuf;

use rialto_harness::{Node, Running, Setup, Site, eventually, must_say, rialto, succeeds};
use serde_json::Value;

use crate::commands::client::client;

/// Runs `rialto client` with orders as arguments. Returns the types of the messages received.
fn trades(node: &Node, port: &str, orders: &[&str]) -> Vec<String> {
    let client = client(node, port, orders);
    client.messages.iter().map(|message| message["type"].as_str().unwrap().to_owned()).collect()
}

/// Starts `rialto feed`, and waits until it has joined the feed.
fn join(site: &Site, arguments: &[&str]) -> Running {
    let mut command = rialto();
    command.args(["feed", "--quiet", "--from-start", "--json"]).args(arguments);
    command.arg("--group").arg(site.feed.to_string());
    let feed = Running::spawn(&mut command, &site.disk.join("feed.log")).unwrap();
    feed.await_line("joined");
    feed
}

/// Waits for the end of the process, and returns its summary.
fn summary(mut feed: Running) -> Value {
    assert!(feed.wait().success());
    serde_json::from_str(&feed.await_line("feed_gaps")).unwrap()
}

#[test]
fn two_clients_trade_and_the_feed_command_rebuilds_the_books() {
    let site = Site::new(&Setup::default());
    let (good, bad) = (site.disk.join("good"), site.disk.join("bad"));
    let [to_good, to_bad] = [&good, &bad].map(|path| path.to_str().unwrap());
    // Twelve messages at the beginning of the day, an order, an execution, an order.
    let feed = join(&site, &["--until", "15", "--books-out", to_good]);
    let dropping = join(&site, &["--until", "15", "--books-out", to_bad, "--drop", "1"]);
    let mut node = Node::start_at(site);

    let sold = trades(&node, "ALFA01", &["sell 100 ACME 25.00"]);
    assert_eq!(sold, ["system_event", "accepted"]);
    let bought = trades(&node, "BETA01", &["buy 40 ACME 25.10 ioc", "buy 10 GLOBX 110.00"]);
    assert_eq!(bought, ["system_event", "accepted", "executed", "accepted"]);
    // The execution happened while the seller was logged out.
    assert_eq!(trades(&node, "ALFA01", &[]), ["system_event", "accepted", "executed"]);

    let (summary, gaps) = (summary(feed), summary(dropping));
    assert_eq!((&summary["feed_gaps"], &summary["complete"]), (&0.into(), &true.into()));
    assert_eq!((&gaps["feed_gaps"], &gaps["complete"]), (&1.into(), &false.into()));
    let books = node.stop_in_order();
    assert_eq!(std::fs::read_to_string(good).unwrap(), books);
    assert_ne!(std::fs::read_to_string(bad).unwrap(), books);
}

#[test]
fn both_logs_can_be_read_while_the_node_writes_them_and_afterwards() {
    let mut node = Node::start();
    trades(&node, "ALFA01", &["sell 100 ACME 25.00", "buy 1 NOSUCH 1.00"]);
    let dump = |log| succeeds(rialto().args(["log", "dump", "--quiet"]).arg::<PathBuf>(log));
    let says = |word: &str| dump(node.site.commands()).contains(word);
    eventually("the client's logout", || says("PortDown {"));
    for running in [true, false] {
        let (commands, events) = (dump(node.site.commands()), dump(node.site.events()));
        must_say(&commands, &["TermStart {", "DayStart {", "PortUp {", "NewOrder {", "PortDown {"]);
        must_say(&events, &["TermStarted {", "InstrumentDefined {", "Accepted {", "Rejected {"]);
        assert!(!commands.contains("Tick {"));
        if running {
            node.stop_in_order();
        }
    }
}
