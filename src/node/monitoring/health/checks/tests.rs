//! Each fact changes the answers that depend on it.

use super::*;

const NOW: u64 = 1_800_000_000;

/// The diagnosis of a follower of a healthy cluster, with some counters changed.
fn diagnosis(changes: &[(&str, u64)]) -> Diagnosis {
    let healthy = [
        ("health.checked_s", NOW),
        ("health.link_up", 1),
        ("feed.link.up", 1),
        ("health.day_open", 1),
        ("health.entry_refused", 0),
        ("health.commit_age_ms", 100),
        ("health.disk_percent", 40),
        ("health.certificate_expires_s", NOW + 90 * DAY_S),
        ("health.snapshot_age_s", 9 * DAY_S),
        ("health.archive_age_s", DAY_S),
        ("health.reconciled_s", NOW - DAY_S),
        ("exchange.backup_ns", Nanos::from_secs(NOW - DAY_S).0),
        ("reader.api.verdict", 0),
        ("reader.reporter.verdict", 0),
        ("replica.term", 4),
        ("replica.leader", 1),
        ("replica.voters", 3),
        ("replica.quorum", 2),
        ("replica.reachable_voters", 3),
        ("replica.fit_voters", 2),
        ("replica.differing_settings", 0),
        ("health.log_damage", 0),
    ];
    let counters = healthy.iter().chain(changes).map(|&(name, value)| (name.to_owned(), value));
    Diagnosis::of(&Facts { counters: counters.collect(), now: NOW })
}

/// Both answers, and the findings that are not in order.
fn summary(changes: &[(&str, u64)]) -> String {
    let Diagnosis { ok, can_trade, can_fail_over, findings } = diagnosis(changes);
    assert_eq!(ok, findings.iter().all(|finding| finding.level != Level::Failed));
    let bad = findings.iter().filter(|finding| finding.level != Level::Ok);
    let bad = bad.map(|Finding { check, level, .. }| format!(" {check}:{level:?}"));
    format!("{can_trade} {can_fail_over}{}", bad.collect::<Vec<_>>().concat())
}

#[test]
fn each_fact_changes_the_answer_that_depends_on_it() {
    for (name, value, expected) in [
        ("replica.term", 5, "true true"),
        ("health.checked_s", NOW - 6, "false false node:Failed"),
        ("replica.leader", 0, "false true leader:Failed"),
        ("replica.leader_troubles", 1, "true true leader:Warning"),
        ("replica.leader_troubles", 4, "false true leader:Warning commits:Failed"),
        ("replica.leader_troubles", 32, "false true leader:Warning link:Failed"),
        ("replica.leader_unserved", 2, "false true gateways:Failed"),
        ("access.shuts_out_host", 1, "true false access:Failed"),
        ("health.commit_age_ms", 6_000, "false true commits:Failed"),
        ("health.day_open", 0, "false true day:Failed"),
        ("health.entry_refused", 1, "false true entry:Failed"),
        ("replica.reachable_voters", 2, "true false voters:Failed"),
        ("replica.fit_voters", 0, "true false successor:Failed"),
        ("replica.lagging_host", 3, "true true behind:Warning"),
        ("replica.unknown_voters", 1, "true true successor:Warning"),
        ("replica.differing_settings", 2, "true false settings:Failed"),
        ("replica.manual_failover", 1, "true true election:Warning"),
        ("health.link_up", 0, "true true interface:Failed"),
        ("feed.link.devices_down", 1, "true true cables:Warning"),
        ("order_entry.link.crc_errors", 3, "true true cables:Warning"),
        ("order_entry.1.missing_messages", 1, "true true session:Failed"),
        ("order_entry_tls.missing_messages", u64::MAX, "true true session:Failed"),
        ("node.lost_pins", 1, "true true pins:Warning"),
        ("health.disk_percent", 80, "true true"),
        ("health.disk_percent", 81, "true true disk:Warning"),
        ("reader.snapshots.verdict", 2, "true true readers:Warning"),
        ("reader.api_books.verdict", 3, "true true readers:Failed"),
        ("reader.api.verdict", 1, "true true readers:Warning"),
        ("reader.reporter.verdict", 2, "true true reporter:Warning"),
        ("reader.reporter.verdict", 1, "true true reporter:Warning"),
        ("reader.reporter.verdict", 3, "true true reporter:Failed"),
        ("health.disk_low", 1, "true true disk:Failed"),
        ("thread.engine.waiting_percent", 9, "true true"),
        ("thread.engine.waiting_percent", 10, "true true cores:Warning"),
        ("health.lags", 1, "true true lag:Failed"),
        ("companion.days.still_s", 31, "true true companions:Failed"),
        ("health.companions_failing", 1, "true true companions:Failed"),
        ("health.certificate_expires_s", NOW + DAY_S, "true true certificates:Warning"),
        ("health.certificate_expires_s", NOW - 1, "true true certificates:Failed"),
        ("health.snapshots_missed", 3, "true true snapshot:Failed"),
        ("health.archive_age_s", 6 * DAY_S, "true true archive:Failed"),
        ("health.archive_failing_s", NOW - 5, "true true archive:Warning"),
        ("health.archive_failing_s", NOW - 601, "true true archive:Failed"),
        ("health.logs_scrubbed_s", NOW - DAY_S, "true true"),
        ("health.logs_scrubbed_s", NOW - 8 * DAY_S, "true true scrub:Warning"),
        ("health.log_repairs", 1, "true true scrub:Warning"),
        ("health.log_damage", 3, "true true scrub:Failed"),
        ("health.archive_damage", 2_701_020_001, "true true scrub:Failed"),
        ("health.copies_damage", 2_701_020_001, "true true scrub:Failed"),
        ("health.copies_state", 1, "true true"),
        ("health.copies_state", 5, "true true copies:Warning"),
        ("health.copies_state", 10, "true true copies:Failed"),
        ("health.reconciled_s", 0, "true true"),
        ("health.reconciled_s", NOW - 6 * DAY_S, "true true reconcile:Failed"),
        ("health.reconcile_failing_s", NOW, "true true reconcile:Failed"),
        ("health.calendar_due_s", NOW - 16, "true true day:Warning"),
        ("exchange.backup_ns", 0, "true true backup:Warning"),
        ("exchange.backup_ns", Nanos::from_secs(NOW - 6 * DAY_S).0, "true true backup:Failed"),
        ("exchange.blocked", 3, "true true restore:Warning"),
        ("exchange.blocked", 7, "false true restore:Failed"),
    ] {
        assert_eq!(summary(&[(name, value)]), expected, "{name} = {value}");
    }
}

#[test]
fn the_remedy_for_a_missing_leader_depends_on_the_quorum_and_the_kind_of_failover() {
    let remedy = |manual, reachable| {
        let changes = [
            ("replica.leader", 0),
            ("replica.manual_failover", manual),
            ("replica.reachable_voters", reachable),
        ];
        diagnosis(&changes).findings[0].remedy.unwrap()
    };
    assert!(remedy(0, 2).starts_with("wait for the election"));
    assert!(remedy(1, 2).contains("rialto cluster promote"));
    assert!(remedy(1, 1).contains("rialto cluster recover-quorum"));
}

#[test]
fn silent_probes_are_a_warning_only_while_the_other_hosts_hear_each_other() {
    let silent = ("health.probes", crate::monitoring::health::Verdict::Silent as u64);
    assert_eq!(summary(&[silent]), "true true");
    assert_eq!(summary(&[silent, ("replica.others_hear_probes", 1)]), "true true probes:Warning");
}

#[test]
fn under_manual_failover_an_isolated_host_only_warns() {
    let isolated = ("health.probes", crate::monitoring::health::Verdict::Isolated as u64);
    assert_eq!(summary(&[isolated, ("health.link_up", 0)]), "true true interface:Failed");
    let manual = ("replica.manual_failover", 1);
    assert_eq!(summary(&[isolated, manual]), "true true probes:Warning election:Warning");
}

#[test]
fn five_voters_can_fail_over_while_one_is_missing() {
    let five = |reachable| {
        let reachable = ("replica.reachable_voters", reachable);
        summary(&[("replica.voters", 5), ("replica.quorum", 3), reachable])
    };
    assert_eq!(five(4), "true true voters:Warning");
    assert_eq!(five(3), "true false voters:Failed");
}

#[test]
fn a_night_by_the_calendar_is_no_fault_until_the_morning_is_late() {
    let closed = |due| summary(&[("health.day_open", 0), ("health.calendar_due_s", due)]);
    assert_eq!(closed(NOW + 3_600), "false true");
    assert_eq!(closed(NOW - 16), "false true day:Failed");
}

#[test]
fn clocks_and_paths_are_findings_of_the_host() {
    let clock = |ms, wrong| {
        summary(&[
            ("replica.clock_host", 2),
            ("replica.clock_offset_ms", ms),
            ("replica.wrong_clock", wrong),
        ])
    };
    assert_eq!(clock(3, 0), "true true");
    assert_eq!(clock(60_000, 0), "true true clock:Warning");
    assert_eq!(clock(60_000, 1), "true true clock:Failed");
    assert_eq!(
        summary(&[("sequencer.log_time_ns", Nanos::from_secs(NOW + 60).0)]),
        "true true clock:Warning"
    );
    assert_eq!(summary(&[("replica.wrong_clock", 1), ("health.calendar_due_s", 1)]), "true true");
    let small = ("replica.small_packets_for", 2);
    assert_eq!(summary(&[small]), "true true mtu:Warning");
    assert_eq!(summary(&[small, ("replica.narrow_host", 2)]), "true true mtu:Failed");
}

#[test]
fn a_lost_multicast_names_its_host_and_unicast_on_purpose_is_no_loss() {
    let said = |changes: &[(&str, u64)]| {
        assert_eq!(summary(changes), "true true multicast:Warning");
        diagnosis(changes).findings.into_iter().find(|it| it.check == "multicast").unwrap().text
    };
    let lost = |lowest, count| {
        said(&[
            ("replica.answering_hosts", 0b1111),
            ("replica.multicast_lost_host", lowest),
            ("replica.multicast_lost_hosts", count),
        ])
    };
    assert!(lost(3, 1).starts_with("host 3 has lost the multicast of host 1"));
    assert!(lost(3, 2).starts_with("host 3 and 1 more have lost the multicast of host 1"));
    assert!(lost(2, 3).starts_with("no host receives the multicast of host 1"));
    assert!(said(&[("link.unicast_only", 1)]).contains("by unicast on purpose"));
}

#[test]
fn a_cluster_that_waits_for_an_operator_names_the_command() {
    for (fact, command) in [
        ("replica.quorum_lost", "recover-quorum"),
        ("replica.quorum_lost", "restored elsewhere"),
        ("replica.refuses_jump", "confirm-date"),
    ] {
        let found = diagnosis(&[("replica.leader", 0), ("replica.voters", 0), (fact, 1)]);
        assert!(found.findings[0].remedy.unwrap().contains(command), "{found:?}");
    }
}

#[test]
fn hosts_that_wait_for_their_founder_advise_to_start_it() {
    let found =
        diagnosis(&[("replica.leader", 0), ("replica.voters", 1), ("replica.quorum_lost", 1)]);
    let remedy = found.findings[0].remedy.unwrap();
    assert!(remedy.starts_with("if the venue has never traded, start its first host"), "{remedy}");
}

#[test]
fn a_week_of_holidays_makes_nothing_overdue_and_three_trading_days_do() {
    let aged = |days: u64, third_last_end: u64| {
        summary(&[
            ("health.archive_age_s", days * DAY_S),
            ("health.reconciled_s", NOW - days * DAY_S),
            ("exchange.backup_ns", Nanos::from_secs(NOW - days * DAY_S).0),
            ("health.overdue_before_s", NOW - third_last_end * DAY_S),
        ])
    };
    assert_eq!(aged(9, 11), "true true");
    assert_eq!(aged(4, 3), "true true archive:Failed reconcile:Failed backup:Failed");
}

#[test]
fn a_slow_line_is_taken_for_neither_a_wrong_clock_nor_an_election() {
    let clock = [("replica.clock_host", 1), ("replica.wrong_clock", 1)];
    let slow = [("health.lags", 1), ("replica.behind_ms", 14_000)];
    assert_eq!(summary(&clock), "true true clock:Failed");
    assert_eq!(summary(&[clock, slow].concat()), "true true lag:Failed");
    let elected = diagnosis(&[("replica.leader", 0), ("replica.lagging_host", 3)]);
    assert!(elected.findings[0].text.contains("once a quorum has caught up"), "{elected:?}");
}
