//! Finds paths that drop packets of full size. Heartbeats are small, so such a path seems healthy
//! until the first burst. Each report is therefore followed by a *probe*: a copy that is padded to
//! the MTU, and that travels as payloads do.
//!
//! A probe cannot tell a narrow path from one on which payloads are queued, and it proves nothing
//! once payloads travel in small packets. In both cases a *trial* follows: a probe that waits
//! behind no payload, and always has packets of full size.

use std::collections::BTreeMap;

use crate::MESSAGE_BYTES_MAX;

/// A path is narrow once it has lost this many probes in a row, and not the reports before them.
const MISSED_MAX: u32 = 12;
/// After this many, its receiver asks for trials. One that arrives counts as a probe.
const MISSED_BEFORE_TRIAL: u32 = 3;
/// A path is wide once this many trials have arrived in a row.
const TRIALS_NEEDED: u32 = 4;
/// A row of trials ends after this many reports without one. A trial may overtake its report.
const REPORTS_PER_TRIAL_MAX: u32 = 2;

/// Flag of a report: a probe follows it.
const PROBE_FOLLOWS: u64 = 1;
/// Flag of a report: it is the probe, or a trial.
pub(crate) const IS_PROBE: u64 = 2;
/// Flag of a report: the receiver's probes do not arrive.
const PROBES_MISSED: u64 = 4;
/// Flag of a report: it is a trial.
pub(crate) const IS_TRIAL: u64 = 8;
/// Flag of a report: the receiver's last probes did not arrive, so it should send trials.
const WANTS_TRIAL: u64 = 16;
/// Flag of a report: the receiver's trials arrive.
const TRIALS_ARRIVE: u64 = 32;

/// The paths from the other hosts to this one.
#[derive(Debug)]
pub(crate) struct Paths {
    /// The padding of a probe; 0 = none are sent.
    pub(crate) probe_bytes: usize,
    /// Whether this node's payloads and probes travel in small packets.
    pub(crate) has_small_packets: bool,
    from_hosts: BTreeMap<u32, Path>,
}

/// What has arrived from one host.
#[derive(Clone, Copy, Debug, Default)]
struct Path {
    /// Probes that were missed since the last one.
    missed: u32,
    trials_in_a_row: u32,
    reports_since_trial: u32,
}

impl Paths {
    /// With an `mtu`, this node sends probes of that size.
    pub(crate) fn new(mtu: Option<usize>) -> Self {
        let probe_bytes = mtu.map_or(0, |mtu| mtu.min(MESSAGE_BYTES_MAX / 2));
        Self { probe_bytes, has_small_packets: false, from_hosts: BTreeMap::new() }
    }

    /// The flags of a report to `host`.
    pub(crate) fn flags(&self, host: u32) -> u64 {
        let path = self.from_hosts.get(&host).copied().unwrap_or_default();
        let flag = |flag: u64, is_set: bool| if is_set { flag } else { 0 };
        flag(PROBE_FOLLOWS, self.probe_bytes > 0)
            | flag(PROBES_MISSED, path.missed > MISSED_MAX)
            | flag(WANTS_TRIAL, path.missed > MISSED_BEFORE_TRIAL)
            | flag(TRIALS_ARRIVE, path.trials_in_a_row >= TRIALS_NEEDED)
    }

    /// Takes the flags of a report from `host`.
    pub(crate) fn record_report(&mut self, host: u32, flags: u64) {
        let path = self.from_hosts.entry(host).or_default();
        let announces_probe = flags & (IS_PROBE | PROBE_FOLLOWS) == PROBE_FOLLOWS;
        path.missed = if announces_probe { path.missed.saturating_add(1) } else { 0 };
        if flags & IS_TRIAL != 0 {
            path.trials_in_a_row = path.trials_in_a_row.saturating_add(1);
            path.reports_since_trial = 0;
        } else if announces_probe {
            path.reports_since_trial = path.reports_since_trial.saturating_add(1);
            if path.reports_since_trial > REPORTS_PER_TRIAL_MAX {
                path.trials_in_a_row = 0;
            }
        }
    }

    /// A long message is as good as a probe, which a busy path may drop.
    pub(crate) fn note_length(&mut self, host: u32, bytes: usize) {
        if bytes > self.probe_bytes {
            self.from_hosts.entry(host).or_default().missed = 0;
        }
    }

    /// Whether a trial follows the probe to a host whose last report had these flags.
    pub(crate) const fn sends_trial(&self, flags: u64) -> bool {
        self.has_small_packets || flags & WANTS_TRIAL != 0
    }

    /// Whether the sender of a report with these flags misses this node's probes.
    pub(crate) const fn is_narrow(flags: u64) -> bool {
        flags & PROBES_MISSED != 0
    }

    /// Whether the sender of a report with these flags gets this node's trials.
    pub(crate) const fn is_wide(flags: u64) -> bool {
        flags & TRIALS_ARRIVE != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: u32 = 2;

    /// Both ends of a path, on which every report arrives.
    struct Ends {
        sender: Paths,
        receiver: Paths,
    }

    #[derive(Clone, Copy)]
    struct Arriving {
        probes: bool,
        trials: bool,
    }

    impl Ends {
        fn new() -> Self {
            Self { sender: Paths::new(Some(1_500)), receiver: Paths::new(Some(1_500)) }
        }

        /// Sends a report with all that follows it, and returns the flags of the answer.
        fn round(&mut self, arriving: Arriving) -> u64 {
            let sends_trial = self.sender.sends_trial(self.receiver.flags(HOST));
            let flags = self.sender.flags(HOST);
            self.receiver.record_report(HOST, flags);
            if arriving.probes {
                self.receiver.record_report(HOST, flags | IS_PROBE);
            }
            if arriving.trials && sends_trial {
                self.receiver.record_report(HOST, flags | IS_PROBE | IS_TRIAL);
            }
            self.receiver.flags(HOST)
        }
    }

    #[test]
    fn a_path_whose_probes_wait_behind_payloads_is_not_narrow() {
        let mut ends = Ends::new();
        for _ in 0..100 {
            assert!(!Paths::is_narrow(ends.round(Arriving { probes: false, trials: true })));
        }
    }

    #[test]
    fn a_narrow_path_is_wide_again_only_when_trials_arrive() {
        let mut ends = Ends::new();
        let nothing = Arriving { probes: false, trials: false };
        assert_eq!((1..100).find(|_| Paths::is_narrow(ends.round(nothing))), Some(13));

        ends.sender.has_small_packets = true;
        for _ in 0..100 {
            let flags = ends.round(Arriving { probes: true, trials: false });
            assert!(!Paths::is_narrow(flags) && !Paths::is_wide(flags));
        }
        let all = Arriving { probes: true, trials: true };
        assert_eq!((1..100).find(|_| Paths::is_wide(ends.round(all))), Some(4));
        assert_eq!((1..100).find(|_| !Paths::is_wide(ends.round(nothing))), Some(3));
    }
}
