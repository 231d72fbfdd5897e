//! Makes the lab's wire lose frames. A classic BPF filter does that, because many kernels have no
//! netem.

use super::{BROKERS, NODE_INTERFACE, ip};
use crate::LabError;

/// The brokers' end of the wire.
const BROKERS_INTERFACE: &str = "lab0";

/// For the inner process: loses `percent` of the TCP segments in each direction, at random. SYNs
/// and resets pass, so that connections begin and end without a wait of seconds.
pub fn lose_segments(percent: u8) -> Result<(), LabError> {
    // Otherwise a kernel's burst would cross the wire, and be lost, as one packet.
    ip(&["link", "set", "dev", NODE_INTERFACE, "gso_max_segs", "1"])?;
    ip(&["-n", BROKERS, "link", "set", "dev", BROKERS_INTERFACE, "gso_max_segs", "1"])?;
    let lost_below = u32::MAX / 100 * u32::from(percent.min(100));
    let program = [
        "48 0 0 23",                     // load the protocol
        "21 0 5 6",                      // pass unless it is TCP
        "48 0 0 47",                     // load the flags
        "69 3 0 6",                      // pass SYN and RST
        "32 0 0 4294963256",             // load a random number
        &format!("53 1 0 {lost_below}"), // pass unless it is low
        "6 0 0 4",                       // TC_ACT_STOLEN: unlike a drop, its sender is not told
        "6 0 0 0",                       // TC_ACT_OK
    ];
    let program = format!("{},{}", program.len(), program.join(","));
    let add = |kind, words: &[&str]| {
        let tc = ["netns", "exec", BROKERS, "tc", kind, "add", "dev", BROKERS_INTERFACE];
        ip(&[&tc, words].concat())
    };
    add("qdisc", &["clsact"])?;
    ["ingress", "egress"].into_iter().try_for_each(|direction| {
        add("filter", &[direction, "protocol", "ip", "bpf", "da", "bytecode", &program])
    })
}

/// A counter of TCP in this network namespace, by its name in `/proc/net/snmp` or `netstat`.
pub fn tcp_counter(name: &str) -> Option<u64> {
    ["/proc/net/snmp", "/proc/net/netstat"].into_iter().find_map(|file| {
        let table = std::fs::read_to_string(file).ok()?;
        let mut rows = table.lines().filter(|row| row.starts_with("Tcp"));
        let mut columns = rows.next()?.split(' ').zip(rows.next()?.split(' '));
        columns.find(|(column, _)| *column == name)?.1.parse().ok()
    })
}
