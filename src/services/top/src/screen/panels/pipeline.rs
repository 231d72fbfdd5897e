//! What the node does, how long an order takes, and where work waits.

use rialto_runtime::agent::STAGES;

use crate::format::{bytes, count, percent, time};
use crate::reading::{Reading, Span};
use crate::screen::Picture;
use crate::screen::table::{Grid, Side};

/// Lines that a ring between two agents holds.
const RING_LINES: u64 = 16_384;
const SECOND_NS: u64 = 1_000_000_000;

/// How much goes through the node.
pub(in crate::screen) fn traffic(picture: &Picture) -> Grid {
    let columns = [("", Side::Left), ("a second", Side::Right), ("in all", Side::Right)];
    let mut grid = Grid::new("Traffic", &columns).or("no counters");
    let Some(span) = &picture.span else { return grid };
    let gateways = ["order_entry", "order_entry_tls"];
    for (text, names) in [
        ("requests", gateways.map(|gateway| format!("{gateway}.messages_in"))),
        ("answers", gateways.map(|gateway| format!("{gateway}.messages_out"))),
        ("commands", ["engine.commands".to_owned(), String::new()]),
        ("events", ["engine.events".to_owned(), String::new()]),
        ("feed messages", ["market_data.messages".to_owned(), String::new()]),
    ] {
        let rate = names.iter().map(|name| span.rate(name)).sum();
        let all = names.iter().map(|name| span.now.get(name)).sum();
        grid.row([text.to_owned(), count(rate), count(all)]);
    }
    let market = picture.market.now();
    let (up, ports) = market
        .activity
        .sessions()
        .fold((0, 0), |(up, ports), session| (up + u64::from(session.is_up), ports + 1));
    let resting = span.now.get("engine.resting_orders");
    grid.row(["orders in books".to_owned(), String::new(), count(resting)]);
    let sessions = if market.lacks.is_some() { "?".to_owned() } else { format!("{up} of {ports}") };
    grid.row(["sessions up".to_owned(), String::new(), sessions]);
    grid
}

/// The steps of an order.
pub(in crate::screen) fn latency(picture: &Picture) -> Grid {
    let columns = [
        ("step", Side::Left),
        ("median", Side::Right),
        ("99 %", Side::Right),
        ("longest", Side::Right),
        ("", Side::Left),
    ];
    let reading = picture.span.as_ref().map(|span| &span.now);
    let get = |name: &str| reading.map_or(0, |reading| reading.get(name));
    let orders = get("latency.software.orders");
    let title = format!("Latency of {} orders", count(orders));
    let mut grid = Grid::new(title, &columns).or("no order was timed yet");
    let mut add = |clock: &str, step: &str, what: &str| {
        let figures = ["p50", "p99", "max"];
        let [p50, p99, max] =
            figures.map(|figure| time(get(&format!("latency.{clock}.{step}_{figure}_ns"))));
        grid.row([step.to_owned(), p50, p99, max, what.to_owned()]);
    };
    if orders > 0 {
        for (step, what) in STAGES.into_iter().zip(STEPS) {
            add("software", step, what);
        }
        add("software", "whole", "from the transport and back to it");
    }
    if get("latency.hardware.orders") > 0 {
        add("hardware", "wire_to_rx", "from the wire to the node");
        add("hardware", "wire_to_tx", "from the wire until the answer is sent");
    }
    grid
}

/// What happens in each of [`STAGES`].
const STEPS: [&str; STAGES.len()] = [
    "read and checked for form",
    "waits for the sequencer",
    "written to the log",
    "agreed on by the nodes, or by the disk",
    "checked, matched, events written",
    "answer written to the connection",
    "answer handed to the network",
];

/// The threads and how busy their agents are.
pub(in crate::screen) fn threads(picture: &Picture) -> Grid {
    let columns = [
        ("thread", Side::Left),
        ("busy", Side::Right),
        ("longest in 10 s", Side::Right),
        ("longest", Side::Right),
        ("1 ms or more", Side::Right),
        ("below 10 us", Side::Right),
        ("below 1 ms", Side::Right),
    ];
    let mut grid = Grid::new("Duty cycles", &columns).or("this release of the node has no figures");
    let Some(span) = &picture.span else { return grid };
    let names: Vec<_> = span.now.below("thread.").map(|(name, _)| name).collect();
    let names = names.into_iter().filter_map(|name| name.strip_suffix(".busy_ns"));
    for name in names {
        let get = |figure: &str| span.now.get(&format!("thread.{name}.{figure}"));
        let share = busy(span, &format!("thread.{name}"));
        let below_10 = get("cycles_1us") + get("cycles_10us");
        let below_ms = below_10 + get("cycles_100us") + get("cycles_1ms");
        let all = below_ms + get("late");
        let [below_10, below_ms] =
            [below_10, below_ms].map(|part| format!("{} %", percent(part, all)));
        let [recent, longest] = ["recent_ns", "longest_ns"].map(|figure| time(get(figure)));
        grid.row([name.to_owned(), share, recent, longest, count(get("late")), below_10, below_ms]);
    }
    // An agent alone on its thread is there already.
    if shares_thread(&span.now) {
        let agents: Vec<_> = span.now.below("agent.").map(|(name, _)| name).collect();
        for name in agents.into_iter().filter_map(|name| name.strip_suffix(".busy_ns")) {
            let none = || String::new();
            let share = busy(span, &format!("agent.{name}"));
            grid.row([format!("  {name}"), share, none(), none(), none(), none(), none()]);
        }
    }
    grid
}

/// The share of the last second in which something worked.
fn busy(span: &Span, name: &str) -> String {
    format!("{} %", percent(span.rate(&format!("{name}.busy_ns")), SECOND_NS))
}

/// Whether a thread has several agents.
fn shares_thread(reading: &Reading) -> bool {
    let busy =
        |prefix| reading.below(prefix).filter(|(name, _)| name.ends_with(".busy_ns")).count();
    busy("agent.") > busy("thread.")
}

/// Where work waits: rings between agents, and readers of the logs.
pub(in crate::screen) fn queues(picture: &Picture) -> Grid {
    let columns = [
        ("queue", Side::Left),
        ("waiting", Side::Right),
        ("full", Side::Right),
        ("stalls", Side::Right),
    ];
    let mut grid = Grid::new("Queues", &columns).or("no counters");
    let Some(span) = &picture.span else { return grid };
    let now = &span.now;
    for (name, lines) in now.own() {
        let Some(ring) = name.strip_suffix(".ring_lines") else { continue };
        let stalls = format!("{ring}.ring_full");
        let cells = [
            format!("{} ring", ring.trim_start_matches("recovery.")),
            count(lines),
            format!("{} %", percent(lines, RING_LINES)),
            count(now.get(&stalls)),
        ];
        grid.row_or_alarm(span.rate(&stalls) > 0, cells);
    }
    let on_disk = now.get("durable.position");
    let unsynced = now.get("sequencer.commit_position").max(on_disk) - on_disk;
    for (name, waiting) in [
        ("engine", now.has("engine.behind_bytes").then(|| now.get("engine.behind_bytes"))),
        ("disk", (on_disk > 0).then_some(unsynced)),
        ("reporter", now.has("reporter.behind_bytes").then(|| now.get("reporter.behind_bytes"))),
    ] {
        if let Some(waiting) = waiting {
            grid.row([name.to_owned(), bytes(waiting), String::new(), String::new()]);
        }
    }
    grid
}
