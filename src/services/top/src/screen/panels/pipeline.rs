//! The panels of the pipeline: throughput, latency, duty cycles and queue depths.

use rialto_runtime::agent::STAGES;
use rialto_runtime::counters::Verdict;

use super::Names;
use crate::format::{bytes, count, percent, time};
use crate::reading::{Reading, Span};
use crate::screen::Model;
use crate::screen::table::{Align, Table};

/// Capacity of a ring between two agents, in lines.
const RING_LINES: u64 = 16_384;
const SECOND_NS: u64 = 1_000_000_000;

/// The node's throughput.
pub(in crate::screen) fn traffic(model: &Model) -> Table {
    let columns = [("", Align::Left), ("rate/s", Align::Right), ("total", Align::Right)];
    let mut table = Table::new("Traffic", &columns).or("no counters");
    let Some(span) = &model.span else { return table };
    let gateways = ["order_entry", "order_entry_tls"];
    for (text, names) in [
        ("requests", gateways.map(|gateway| format!("{gateway}.messages_in"))),
        ("responses", gateways.map(|gateway| format!("{gateway}.messages_out"))),
        ("commands", ["engine.commands".to_owned(), String::new()]),
        ("events", ["engine.events".to_owned(), String::new()]),
        ("feed messages", ["market_data.messages".to_owned(), String::new()]),
    ] {
        let rate = names.iter().map(|name| span.rate(name)).fold(0, u64::saturating_add);
        let all = names.iter().map(|name| span.now.get(name)).fold(0, u64::saturating_add);
        table.row([text.to_owned(), count(rate), count(all)]);
    }
    let market = model.market.now();
    let (up, ports) = market
        .activity
        .sessions()
        .fold((0, 0), |(up, ports), session| (up + u64::from(session.is_up), ports + 1));
    let resting = span.now.get("engine.resting_orders");
    table.row(["resting orders".to_owned(), String::new(), count(resting)]);
    let sessions = if market.lacks.is_some() { "?".to_owned() } else { format!("{up} of {ports}") };
    table.row(["sessions up".to_owned(), String::new(), sessions]);
    table
}

/// Order latency by stage.
pub(in crate::screen) fn latency(model: &Model, names: Names) -> Table {
    let is_page = names == Names::Page;
    let columns = [
        (if is_page { "" } else { "step" }, Align::Left),
        ("p50", Align::Right),
        ("p99", Align::Right),
        ("max", Align::Right),
        ("", Align::Left),
    ];
    let reading = model.span.as_ref().map(|span| &span.now);
    let get = |name: &str| reading.map_or(0, |reading| reading.get(name));
    let orders = get("latency.software.orders");
    let title = if is_page {
        "Latency since start".to_owned()
    } else {
        format!("Latency of {} orders", count(orders))
    };
    let mut table = Table::new(title, &columns).or("no latency samples yet");
    let mut add = |clock: &str, step: &str, (name, what): (&str, &str)| {
        let figures = ["p50", "p99", "max"];
        let [p50, p99, max] =
            figures.map(|figure| time(get(&format!("latency.{clock}.{step}_{figure}_ns"))));
        table.row([if is_page { name } else { step }.to_owned(), p50, p99, max, what.to_owned()]);
    };
    if orders > 0 {
        for (step, what) in STAGES.into_iter().zip(STEPS) {
            add("software", step, what);
        }
        add("software", "whole", ("In software", "from receipt to response"));
    }
    if get("latency.hardware.orders") > 0 {
        add("hardware", "wire_to_rx", ("Wire to node", "from the wire to the node"));
        add(
            "hardware",
            "wire_to_tx",
            ("Wire to response", "from the wire until the response is sent"),
        );
    }
    table
}

/// The web page's name of each of [`STAGES`], and what happens in it.
const STEPS: [(&str, &str); STAGES.len()] = [
    ("Parse", "read and parsed"),
    ("Queue", "queued for the sequencer"),
    ("Sequence", "written to the log"),
    ("Commit", "committed by a quorum, or synced"),
    ("Match", "checked, matched, events written"),
    ("Respond", "response written to the connection"),
    ("Send", "response handed to the network"),
];

/// Utilisation and cycle times of the threads and their agents.
pub(in crate::screen) fn threads(model: &Model) -> Table {
    let columns = [
        ("thread", Align::Left),
        ("busy", Align::Right),
        ("max in 10 s", Align::Right),
        ("max", Align::Right),
        ("1 ms or more", Align::Right),
        ("below 10 us", Align::Right),
        ("below 1 ms", Align::Right),
    ];
    let mut table = Table::new("Duty cycles", &columns).or("not published by this node's release");
    let Some(span) = &model.span else { return table };
    let names: Vec<_> = span.now.below("thread.").map(|(name, _)| name).collect();
    let names = names.into_iter().filter_map(|name| name.strip_suffix(".busy_ns"));
    for name in names {
        let get = |figure: &str| span.now.get(&format!("thread.{name}.{figure}"));
        let share = busy(span, &format!("thread.{name}"));
        let below_10 = get("cycles_1us").saturating_add(get("cycles_10us"));
        let below_100 = below_10.saturating_add(get("cycles_100us"));
        let below_ms = below_100.saturating_add(get("cycles_1ms"));
        let all = below_ms.saturating_add(get("late"));
        let [below_10, below_ms] =
            [below_10, below_ms].map(|part| format!("{} %", percent(part, all)));
        let [recent, longest] = ["recent_ns", "longest_ns"].map(|figure| time(get(figure)));
        table.row([
            name.to_owned(),
            share,
            recent,
            longest,
            count(get("late")),
            below_10,
            below_ms,
        ]);
    }
    // An agent with its own thread is already shown by the thread's row.
    if shares_thread(&span.now) {
        let agents: Vec<_> = span.now.below("agent.").map(|(name, _)| name).collect();
        for name in agents.into_iter().filter_map(|name| name.strip_suffix(".busy_ns")) {
            let none = || String::new();
            let share = busy(span, &format!("agent.{name}"));
            table.row([format!("  {name}"), share, none(), none(), none(), none(), none()]);
        }
    }
    table
}

/// Utilisation of a thread or an agent between the last two readings.
fn busy(span: &Span, name: &str) -> String {
    format!("{} %", percent(span.rate(&format!("{name}.busy_ns")), SECOND_NS))
}

/// Whether a thread has several agents.
fn shares_thread(reading: &Reading) -> bool {
    let busy =
        |prefix| reading.below(prefix).filter(|(name, _)| name.ends_with(".busy_ns")).count();
    busy("agent.") > busy("thread.")
}

/// Queue depths: the rings between agents, and the lag of the logs' readers.
pub(in crate::screen) fn queues(model: &Model) -> Table {
    let columns = [
        ("queue", Align::Left),
        ("depth", Align::Right),
        ("full", Align::Right),
        ("stalls", Align::Right),
    ];
    let mut table = Table::new("Queues", &columns).or("no counters");
    let Some(span) = &model.span else { return table };
    let now = &span.now;
    for (name, lines) in now.published() {
        let Some(ring) = name.strip_suffix(".ring_lines") else { continue };
        let stalls = format!("{ring}.ring_full");
        let cells = [
            format!("{} ring", ring.trim_start_matches("recovery.")),
            count(lines),
            format!("{} %", percent(lines, RING_LINES)),
            count(now.get(&stalls)),
        ];
        table.row_or_alarm(span.rate(&stalls) > 0, cells);
    }
    for (name, waiting) in backlogs(now) {
        table.row([name.to_owned(), bytes(waiting), String::new(), String::new()]);
    }
    table
}

/// The writes of the journal, for which orders wait.
pub(in crate::screen) fn disk(model: &Model) -> Table {
    let columns = [
        ("", Align::Left),
        ("time", Align::Right),
        ("max", Align::Right),
        ("commands", Align::Right),
        ("writes/s", Align::Right),
        ("full", Align::Right),
    ];
    let mut table = Table::new("Disk", &columns).or("orders do not wait for the disk");
    let Some(span) = &model.span else { return table };
    let of_a_write = |name| span.mean(name, "journal.writes");
    let Some(write_ns) = of_a_write("journal.write_ns") else { return table };
    // A write that hangs is in no other counter yet.
    let waiting_ns = span.now.get("journal.waiting_ns");
    let cells = [
        "a write".to_owned(),
        time(write_ns),
        time(span.now.get("journal.write_max_ns").max(waiting_ns)),
        count(of_a_write("journal.commands").unwrap_or(0)),
        count(span.rate("journal.writes")),
        count(span.now.get("journal.full")),
    ];
    table.row_or_alarm(waiting_ns >= SECOND_NS || span.rate("journal.full") > 0, cells);
    table
}

/// How far each reader is behind its log: the node's own in bytes, its companions in time.
pub(in crate::screen) fn readers(model: &Model) -> Table {
    let mut table = Table::new("Readers", &[("", Align::Left), ("lag", Align::Right)]);
    let Some(Span { now, .. }) = &model.span else { return table };
    for (name, waiting) in backlogs(now) {
        if !now.has(&format!("reader.{name}.lag_ms")) {
            table.row([name.to_owned(), bytes(waiting)]);
        }
    }
    for (name, millis) in now.below("reader.") {
        let Some(name) = name.strip_suffix(".lag_ms") else { continue };
        let verdict = Verdict::from_number(now.get(&format!("reader.{name}.verdict")));
        let lag = match millis {
            _ if verdict == Verdict::Stalled => "stalled".to_owned(),
            0..1_000 => format!("{millis} ms"),
            _ => time(millis.saturating_mul(1_000_000)),
        };
        table.row_or_alarm(verdict != Verdict::Current, [name.to_owned(), lag]);
    }
    table
}

/// The bytes of the logs that wait for the engine, the disk and the reporter.
fn backlogs(now: &Reading) -> impl Iterator<Item = (&'static str, u64)> {
    let unsynced =
        now.get("hot.commands_behind_bytes").saturating_add(now.get("hot.events_behind_bytes"));
    let behind = |name| now.has(name).then(|| now.get(name));
    let backlogs = [
        ("engine", behind("engine.behind_bytes")),
        ("disk", (now.get("hot.bytes") > 0).then_some(unsynced)),
        ("reporter", behind("reporter.behind_bytes")),
    ];
    backlogs.into_iter().filter_map(|(name, waiting)| Some((name, waiting?)))
}
