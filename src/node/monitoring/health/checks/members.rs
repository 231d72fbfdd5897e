//! The checks of what members do, and of who may connect.

use rialto_runtime::counters::Rejects;

use super::{Facts, Outcome, warning};
use crate::cluster::ACCESS_FILE_BIT;

/// Rejects per second of one port that are a flood; the alert has the same number.
const FLOOD: u64 = 100;

pub(super) fn rejects(facts: &Facts) -> Option<Outcome> {
    let of = |by| ["per_second", "port"].map(|name| facts.get(&format!("rejects.{by}.{name}")));
    let [rate, port] = of("engine").max(of("fix"));
    let text =
        format!("port {} gets {rate} rejects a second, which fill the disk", Rejects::port(port));
    let remedy =
        "call its firm; `rialto desk stop-firm` cancels the firm's orders and throttles it";
    (rate >= FLOOD).then(|| warning(text, remedy))
}

pub(super) fn access(facts: &Facts) -> Option<Outcome> {
    if facts.get("access.invalid") != 0 {
        let text = "the access file is invalid: the old lists apply, and a restart would fail";
        return Some(warning(text, "`rialto config check` names the fault"));
    }
    let text = "the hosts' access files differ, so a failover changes who may connect";
    let remedy = "copy the right file to all hosts; `rialto desk block` changes all of them";
    (facts.get("replica.differing_settings") & ACCESS_FILE_BIT != 0).then(|| warning(text, remedy))
}
