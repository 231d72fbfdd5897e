//! The panels of the cluster and of network traffic.

use rialto_runtime::counters::connections::ConnectionRow;

use super::Names;
use crate::format::count;
use crate::reading::Reading;
use crate::screen::Model;
use crate::screen::table::{Align, Table};

/// The node's role in its cluster, its replication lag, and losses on the link. The last column may
/// not fit into half of a small terminal.
pub(in crate::screen) fn cluster(model: &Model) -> Table {
    let columns = [("", Align::Left), ("total", Align::Right), ("rate/s", Align::Right)];
    let mut table = Table::new("Cluster", &columns).or("standalone node");
    let Some(span) = &model.span else { return table };
    let now = &span.now;
    if !now.has("replica.term") {
        return table;
    }
    let get = |name: &str| now.get(&format!("replica.{name}"));
    let leader = match get("leader") {
        0 => "none".to_owned(),
        host => format!("host {host}"),
    };
    table.row_or_alarm(get("leader") == 0, ["leader".to_owned(), leader, String::new()]);
    let members = format!("{}, {}", get("voters"), get("learners"));
    table.row(["voters, learners".to_owned(), members, String::new()]);
    for host in silent_hosts(now) {
        table.alarm(["does not answer".to_owned(), format!("host {host}"), String::new()]);
    }
    let frames = "replica.committed_index";
    table.row(["committed frames".to_owned(), count(now.get(frames)), count(span.rate(frames))]);
    table.row(["lag in frames".to_owned(), count(get("behind_frames")), String::new()]);
    if get("leads") > 0 {
        let lag = count(get("slowest_behind_frames"));
        table.row(["max follower lag".to_owned(), lag, String::new()]);
    }
    for (text, name, is_loss) in [
        ("messages sent", "link.sent", false),
        ("received", "link.received", false),
        ("not sent", "link.unsent", true),
        ("lost in transit", "link.abandoned", true),
        ("repair requests", "replica.fetches", true),
    ] {
        let rate = span.rate(name);
        let cells = [text.to_owned(), count(now.get(name)), count(rate)];
        table.row_or_alarm(is_loss && rate > 0, cells);
    }
    table
}

/// The members of the cluster that do not answer.
pub(in crate::screen) fn silent_hosts(now: &Reading) -> impl Iterator<Item = u32> {
    let silent = now.get("replica.member_hosts") & !now.get("replica.answering_hosts");
    (1..=u64::BITS).filter(move |host| silent >> (host - 1) & 1 == 1)
}

/// The connections of order entry, those with the most trouble first.
pub(in crate::screen) fn connections(model: &Model) -> Table {
    let mut columns = ConnectionRow::COLUMNS.map(|name| (name, Align::Right));
    (columns[0].1, columns[1].1) = (Align::Left, Align::Left);
    let mut table = Table::new("Connections", &columns).or("none on this host");
    model.connections.iter().for_each(|row| table.row(row.cells()));
    table
}

/// Throughput counters.
const TRAFFIC: &[&str] = &[
    "order_entry.port.rx_packets",
    "order_entry.port.tx_packets",
    "order_entry.bytes_in",
    "market_data.datagrams",
];

/// Gauges, which have no rate.
const GAUGES: &[&str] = &[
    "order_entry.port.mbufs_in_use",
    "order_entry.port.mbufs_free",
    "order_entry.stack.connections",
    "order_entry.kernel.connections",
    "order_entry_tls.kernel.connections",
];

/// Name suffixes of the counters of drops, rejects and retransmissions.
const LOSSES: &[&str] = &[
    ".rx_missed",
    ".rx_no_mbuf",
    ".rx_dropped",
    ".tx_dropped",
    ".rx_errors",
    ".tx_errors",
    ".tx_full",
    ".egress_cut",
    ".events_full",
    ".passed_lost",
    ".malformed",
    ".checksum_wrong",
    ".fragments",
    ".impostors",
    ".denied",
    ".refused",
    ".source_flood",
    ".source_full",
    ".source_questions",
    ".syn_dropped",
    ".neighbour_unknown",
    ".datagram_errors",
    ".datagrams_lost",
    ".datagrams_refused",
    ".datagrams_throttled",
    ".datagrams_unread",
    ".logins_rejected",
    ".logins_backed_off",
    ".messages_refused",
    ".messages_retransmitted",
    ".repeated",
    ".throttled",
    ".floods",
    ".violations",
    "recovery.requests.messages",
    "recovery.snapshots.slow",
];

/// The names of order entry's counters on the screen; those of drops are the web page's.
const LABELS: &[(&str, &str)] = &[
    ("rx_packets", "Frames received"),
    ("tx_packets", "Frames sent"),
    ("bytes_in", "Bytes received"),
    ("feed.datagrams", "Feed datagrams"),
    ("mbufs_in_use", "Buffers in use"),
    ("mbufs_free", "Buffers free"),
    ("connections", "Connections"),
    ("order_entry_tls.kernel.connections", "TLS connections"),
    ("rx_missed", "Ring full"),
    ("rx_no_mbuf", "No buffer"),
    ("rx_errors", "Receive errors"),
    ("tx_errors", "Send errors"),
    ("checksum_wrong", "Bad checksum"),
    ("malformed", "Malformed"),
    ("fragments", "IP fragments"),
    ("impostors", "Spoofed source"),
    ("denied", "Not in the allowlist"),
    ("source_flood", "Rate-limited"),
    ("passed_lost", "Lost between shards"),
];

fn label(counter: &str, names: Names) -> String {
    let short = counter.trim_start_matches("order_entry.").replace("market_data", "feed");
    let key = ["port.", "stack.", "kernel."].iter().find_map(|part| short.strip_prefix(part));
    match LABELS.iter().find(|(known, _)| *known == key.unwrap_or(&short)) {
        Some((_, label)) if names == Names::Page => (*label).to_owned(),
        _ => short,
    }
}

/// Throughput, and every loss counter above zero. Rising loss counters come first, because a small
/// terminal shows only the first rows. `rialto stat --describe` explains the names.
pub(in crate::screen) fn network(model: &Model, names: Names) -> Table {
    let columns = [("", Align::Left), ("total", Align::Right), ("rate/s", Align::Right)];
    let mut table = Table::new("Network", &columns).or("no counters");
    let Some(span) = &model.span else { return table };
    let short = |name: &str| label(name, names);
    let row = |name: &str| [short(name), count(span.now.get(name)), count(span.rate(name))];
    let is_loss = |name: &str| LOSSES.iter().any(|loss| name.ends_with(loss));
    let nonzero =
        span.now.published().filter(|(name, value)| *value > 0 && !name.starts_with("admin."));
    let losses = nonzero.map(|(name, _)| name).filter(|name| is_loss(name));
    let (rising, steady): (Vec<_>, Vec<_>) = losses.partition(|name| span.rate(name) > 0);
    for name in rising {
        table.alarm(row(name));
    }
    for name in TRAFFIC.iter().filter(|name| span.now.has(name)) {
        table.row(row(name));
    }
    for name in GAUGES.iter().filter(|name| span.now.has(name)) {
        table.row([short(name), count(span.now.get(name)), String::new()]);
    }
    for name in steady {
        table.row(row(name));
    }
    table
}
