//! The checks of what members do, and of who may connect.

use rialto_runtime::counters::Rejects;

use super::{Facts, Outcome, failed, warning};
use crate::cluster::ACCESS_FILE_BIT;

/// Rejects per second of one port that are a flood; the alert has the same number.
const FLOOD: u64 = 100;

/// A broker's claim is a finding of the host only, so that it changes no answer that others act on.
pub(super) fn session(facts: &Facts) -> Option<Outcome> {
    let claims = facts.counters.iter().filter_map(|(name, missing)| {
        let gateway = name.strip_suffix(".missing_messages").filter(|_| *missing != 0)?;
        let port = Rejects::port(facts.get(&format!("{gateway}.missing_port")));
        Some(format!("port {port} claims {missing} more than the log has"))
    });
    let claims = claims.collect::<Vec<_>>().join("; ");
    let text = format!("the session may have lost messages: {claims}");
    let remedy = "compare the firm's last messages with the venue's. If the venue lacks them, as \
                  after a return to an old disk image, stop all nodes, the leader last, and run \
                  `rialto restore --from-log` on the leader's host: it begins a new session and \
                  cancels all open orders, and the missing orders and trades stay lost. If the \
                  broker is wrong, nothing is lost, and this finding ends with the next session or \
                  a restart of this node";
    (!claims.is_empty()).then(|| failed(text, remedy))
}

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
    if facts.is("access.shuts_out_host") {
        let text = "the access lists keep this host's FIX gateway and API from order entry";
        let remedy = "order_entry.allow, or `allow` of the access file, must have the address of \
                      order entry, and `block` must not";
        return Some(failed(text, remedy));
    }
    if facts.get("access.invalid") != 0 {
        let text = "the access file is invalid: the old lists apply, and a restart would fail";
        return Some(warning(text, "`rialto config check` names the fault"));
    }
    let text = "the hosts' access files differ, so a failover changes who may connect";
    let remedy = "copy the right file to all hosts; `rialto desk block` changes all of them";
    (facts.get("replica.differing_settings") & ACCESS_FILE_BIT != 0).then(|| warning(text, remedy))
}
