//! Plays each cell of the manual's table of orders against events.

use rialto_protocol::types::event::Event;

use super::invariants;
use super::notation::script;
use super::world::{SEED, World};
use crate::Engine;

/// Account 3 buys the shares that it then offers.
const PAST: &str =
    "issue ACME account=1; A1 sell 1 10 ACME @10.10; B1 buy 1 10 ACME @10.10 account=3";

/// The lines before the order, its terms, and the lines after it.
fn kind(name: &str) -> [&'static str; 3] {
    match name {
        "day" => ["", "@10.00", ""],
        "until today" => ["", "@10.00 tif=1 until=20260302", ""],
        "until tomorrow" => ["", "@10.00 tif=6 expires=80000 till=80000s", ""],
        "GTC" => ["", "@10.00 tif=1", ""],
        "on-open" => ["phase ACME preopen", "@10.00 cross=O", ""],
        "on-close" => ["", "@10.00 cross=C", ""],
        "waiting stop" => ["", "@market tif=1 stop=5.00", ""],
        "triggered stop" => {
            ["", "@market tif=1 stop=10.00", "A1 sell 2 1 ACME @10.00; A1 buy 3 1 ACME @10.00"]
        }
        _ => panic!("a new kind of order: {name}"),
    }
}

/// By a word of the row's name.
const EVENTS: [(&str, &str); 13] = [
    ("halt", "halt ACME T1; wait 60s"),
    ("band", "band ACME 500; A1 buy 4 10 ACME @9.20; wait 16s; wait 16s; wait 16s; wait 16s"),
    (
        "corridor",
        "band ACME 0 dynamic=100; A1 sell 4 1 ACME @9.00; A1 buy 5 11 ACME @10.00; wait 60s",
    ),
    ("reopening", "phase ACME reopening; wait 60s"),
    ("close", "phase ACME closing; phase ACME closed"),
    ("break", "day break; day start 20260302 generation=2"),
    ("night", "day end; day start 20260303"),
    ("failover", "term 2; up B1; wait 60s"),
    ("outage", "term 2 reopening_ms=60000; up B1; wait 60s"),
    ("disconnect", "down B1; wait 60s"),
    ("corporate", "announce ACME 20260303 dividend 0.01; day end; day start 20260303"),
    ("bust", "bust B1.1 A1.1 erroneous"),
    ("suspension", "suspend 3"),
];

/// Each command meets an engine that has just come from a snapshot.
fn run(world: &mut World, lines: &str) {
    for line in lines.split(';').filter(|line| !line.trim().is_empty()) {
        let said = script::run(world, line);
        assert!(
            !said.iter().any(|it| it.contains("refused") || it.contains("rejected")),
            "{said:?}"
        );
        world.engine =
            Engine::from_snapshot(&world.engine.snapshot(), &world.engine.limits, SEED).unwrap();
        invariants::hold(world);
    }
}

fn outcome([before, terms, after]: [&str; 3], event: &str) -> String {
    let world = &mut World::open();
    run(world, &format!("{PAST}; {before}; B1 sell 2 10 ACME {terms} account=3; {after}"));
    world.first_event = world.engine.events.next_sequence();
    run(world, event);
    let (port, mut outcome) = (world.port("B1"), "stays".to_owned());
    for (_, record) in world.events.records().filter(|it| it.0 >= world.first_event) {
        outcome = match Event::parse(record).unwrap() {
            Event::Canceled(e) if e.header.port == port => format!("`{}`", char::from(e.reason)),
            Event::Executed(e) if e.header.port == port => "trades".to_owned(),
            Event::Replaced(e) if e.is_carried() => "carried".to_owned(),
            _ => outcome,
        };
    }
    let is_open = world.engine.order_manager().ports.get(port.0).unwrap().open_orders == 1;
    assert_eq!(is_open, matches!(&*outcome, "stays" | "carried"));
    outcome
}

#[test]
fn every_order_meets_every_event_as_the_manual_says() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/concepts/trading-rules.md");
    let page = std::fs::read_to_string(page).unwrap();
    let rows =
        page.lines().skip_while(|it| !it.starts_with("| event |")).take_while(|it| !it.is_empty());
    let rows: Vec<Vec<_>> =
        rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect()).collect();
    assert_eq!(rows.len(), 2 + EVENTS.len());
    for (row, (word, event)) in rows[2..].iter().zip(EVENTS) {
        assert!(row[0].contains(word), "{word}");
        let seen: Vec<_> = rows[0][1..].iter().map(|name| outcome(kind(name), event)).collect();
        assert_eq!(seen, row[1..], "{word}");
    }
}
