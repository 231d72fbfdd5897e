//! The checks of whether another host could take over.

use super::{Facts, Outcome, failed, ok, warning};
use crate::cluster::ACCESS_FILE_BIT;
use crate::setting_names;

#[expect(clippy::unnecessary_wraps, reason = "the signature of all checks")]
pub(super) fn voters(facts: &Facts) -> Option<Outcome> {
    let voters = facts.get("replica.voters");
    let reachable = facts.get("replica.reachable_voters");
    if facts.get("replica.quorum") <= 1 && voters <= 1 {
        let remedy = "to survive the loss of this host, run a cluster of three";
        return Some(warning("no other node can take over", remedy));
    }
    let text = format!("{reachable} of {voters} voters answer");
    let remedy = if reachable < voters {
        "start the missing nodes, which `rialto cluster status` names, or replace them; one whose \
         disk hangs is missing too"
    } else {
        "a failover needs three voters: start or join another host, and let it catch up"
    };
    let left = reachable.saturating_sub(facts.is("replica.leader").into());
    Some(if left <= voters / 2 {
        failed(format!("{text}: no quorum would remain to replace a failed leader"), remedy)
    } else if reachable < voters {
        warning(text, remedy)
    } else {
        ok(text)
    })
}

pub(super) fn successor(facts: &Facts) -> Option<Outcome> {
    facts.find("replica.voters").filter(|voters| *voters > 1)?;
    Some(match (facts.get("replica.fit_voters"), facts.get("replica.unknown_voters")) {
        (0, 0) => failed(
            "no voter is fit to take over",
            "`rialto cluster status` names their troubles; run `rialto doctor` on those hosts",
        ),
        (fit, 0) => ok(format!("voters that are fit to take over: {fit}")),
        (fit, unknown) => warning(
            format!("voters that are fit to take over: {fit}; whose report is missing: {unknown}"),
            "if that lasts, their messages are being lost: check the network between the hosts",
        ),
    })
}

pub(super) fn behind(facts: &Facts) -> Option<Outcome> {
    let host = facts.find("replica.lagging_host").filter(|host| *host != 0)?;
    let text = format!("host {host} is behind the log, and is no spare until it has caught up");
    let remedy = "if that lasts, its line, disk or CPU is too slow for the market: run `rialto \
                  doctor` on that host";
    Some(warning(text, remedy))
}

pub(super) fn settings(facts: &Facts) -> Option<Outcome> {
    Some(match facts.find("replica.differing_settings")? & !ACCESS_FILE_BIT {
        0 => ok("no host reports other settings"),
        bits => failed(
            format!(
                "host {} differs: {}",
                facts.get("replica.differing_host"),
                setting_names(bits)
            ),
            "make these keys equal in the files of all hosts, and restart the nodes that changed",
        ),
    })
}

pub(super) fn election(facts: &Facts) -> Option<Outcome> {
    let remedy = "when the leader fails, run `rialto cluster promote` on another voter";
    let is_manual = facts.is("replica.manual_failover");
    is_manual.then(|| warning("failover is manual: no node takes over by itself", remedy))
}
