//! Prints what a run has done, measured and found.

use std::collections::BTreeMap;

use crate::records::Time;
use crate::rules::{self, Evidence, Finding};

/// Findings of one rule that are printed; the file `findings.log` has all.
const SHOWN: usize = 5;

pub(crate) fn print(evidence: &Evidence, findings: &[Finding]) {
    let Evidence { logs, records } = evidence;
    let log = &logs[logs.len() - 1];
    println!(
        "log: {} events, {} days, {} orders, {} trades, {} transfers; generations: {}",
        log.end,
        log.days.len(),
        log.facts.orders.len(),
        log.facts.fills.len() / 2,
        log.transfers.len(),
        logs.len(),
    );
    let fix = records.fix.iter().map(|(port, fix)| format!("FIX {port} {}", fix.heard.len()));
    let rows = records.stream.iter().map(|s| s.trades.len() + s.orders.len() + s.fills.len());
    println!(
        "heard: OUCH {}, UFO {}, {}, REST {}, WebSocket {}, feed {}, desk {}, doctor {}",
        records.ouch.heard.len(),
        records.ufo.heard.len(),
        fix.collect::<Vec<_>>().join(", "),
        records.rest.len(),
        rows.sum::<usize>(),
        records.feed.len(),
        records.desk.len(),
        records.doctor.len(),
    );
    for loss in &records.losses {
        let times = rules::recovery(evidence, loss);
        let times: Vec<_> =
            times.iter().map(|(party, ms, _)| format!("{} {ms}", party.name)).collect();
        let times = if times.is_empty() { "on the next day".to_owned() } else { times.join(", ") };
        println!("leader {}, ms until trading: {times}", loss.how);
    }
    let mut revocations = BTreeMap::<_, Vec<(Time, Time)>>::new();
    for revocation in &records.revocations {
        let mut refused = BTreeMap::new();
        for (place, at, _) in revocation.attempts.iter().filter(|(.., works)| !works) {
            refused.entry(place).or_insert(at - revocation.at);
        }
        let times = (rules::revocation_ms(revocation), refused.into_values().max().unwrap_or(0));
        revocations.entry(revocation.what).or_default().push(times);
    }
    for (what, times) in revocations {
        let (worked, refused): (Vec<_>, Vec<_>) = times.into_iter().unzip();
        println!(
            "revoked {what}, ms until its last use: {worked:?}, until refused everywhere: {refused:?}"
        );
    }
    let mut by_rule = BTreeMap::<_, Vec<_>>::new();
    for finding in findings {
        by_rule.entry(finding.rule).or_default().push(finding);
    }
    for (rule, findings) in by_rule {
        findings.iter().take(SHOWN).for_each(|finding| println!("FOUND {finding}"));
        if findings.len() > SHOWN {
            println!("FOUND {rule:?}: {} more", findings.len() - SHOWN);
        }
    }
}
