//! The other nodes, and what comes and goes over the network.

use crate::format::count;
use crate::screen::Picture;
use crate::screen::table::{Grid, Side};

/// The node's place in its cluster, and what it has lost on the way. In half of a small terminal
/// there may be no room for the last column.
pub(in crate::screen) fn cluster(picture: &Picture) -> Grid {
    let columns = [("", Side::Left), ("in all", Side::Right), ("a second", Side::Right)];
    let mut grid = Grid::new("Cluster", &columns).or("the node is in no cluster");
    let Some(span) = &picture.span else { return grid };
    let now = &span.now;
    if !now.has("replica.term") {
        return grid;
    }
    let get = |name: &str| now.get(&format!("replica.{name}"));
    let leader = match get("leader") {
        0 => "none".to_owned(),
        host => format!("host {host}"),
    };
    grid.row_or_alarm(get("leader") == 0, ["leader".to_owned(), leader, String::new()]);
    let members = format!("{}, {}", get("voters"), get("learners"));
    grid.row(["voters, learners".to_owned(), members, String::new()]);
    let frames = "replica.committed_index";
    grid.row(["committed frames".to_owned(), count(now.get(frames)), count(span.rate(frames))]);
    grid.row(["this node lacks".to_owned(), count(get("behind_frames")), String::new()]);
    if get("leads") > 0 {
        let lacks = count(get("slowest_behind_frames"));
        grid.row(["slowest lacks".to_owned(), lacks, String::new()]);
    }
    for (text, name, is_loss) in [
        ("messages sent", "link.sent", false),
        ("received", "link.received", false),
        ("not sent", "link.unsent", true),
        ("lost on the way", "link.abandoned", true),
        ("asked again", "replica.fetches", true),
    ] {
        let rate = span.rate(name);
        let cells = [text.to_owned(), count(now.get(name)), count(rate)];
        grid.row_or_alarm(is_loss && rate > 0, cells);
    }
    grid
}

/// Counters that show how much comes and goes.
const TRAFFIC: &[&str] = &[
    "order_entry.port.rx_packets",
    "order_entry.port.tx_packets",
    "order_entry.bytes_in",
    "market_data.datagrams",
];

/// Current values, which have no rate.
const LEVELS: &[&str] = &[
    "order_entry.port.mbufs_in_use",
    "order_entry.port.mbufs_free",
    "order_entry.stack.connections",
    "order_entry.kernel.connections",
    "order_entry_tls.kernel.connections",
];

/// Ends of the names of counters that show losses, refusals and repetitions.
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

/// What comes and goes, and every loss there was. Losses of this moment are first, because a small
/// terminal shows only the first rows. `rialto stat --describe` explains the names.
pub(in crate::screen) fn network(picture: &Picture) -> Grid {
    let columns = [("", Side::Left), ("in all", Side::Right), ("a second", Side::Right)];
    let mut grid = Grid::new("Network", &columns).or("no counters");
    let Some(span) = &picture.span else { return grid };
    let short = |name: &str| name.trim_start_matches("order_entry.").replace("market_data", "feed");
    let row = |name: &str| [short(name), count(span.now.get(name)), count(span.rate(name))];
    let is_loss = |name: &str| LOSSES.iter().any(|loss| name.ends_with(loss));
    let own = span.now.own().filter(|(name, value)| *value > 0 && !name.starts_with("admin."));
    let losses = own.map(|(name, _)| name).filter(|name| is_loss(name));
    let (rising, past): (Vec<_>, Vec<_>) = losses.partition(|name| span.rate(name) > 0);
    for name in rising {
        grid.alarm(row(name));
    }
    for name in TRAFFIC.iter().filter(|name| span.now.has(name)) {
        grid.row(row(name));
    }
    for name in LEVELS.iter().filter(|name| span.now.has(name)) {
        grid.row([short(name), count(span.now.get(name)), String::new()]);
    }
    for name in past {
        grid.row(row(name));
    }
    grid
}
