//! Finds paths that drop packets of full size. Heartbeats are small, so such a path seems healthy
//! until the first burst. Each report is therefore followed by a copy that is padded to the MTU.

use std::collections::BTreeMap;

use crate::MESSAGE_BYTES_MAX;

/// A path is narrow once it has lost this many probes in a row, and not the reports before them.
const MISSED_MAX: u32 = 12;

/// Flag of a report: a probe follows it.
const PROBE_FOLLOWS: u64 = 1;
/// Flag of a report: it is the probe.
pub(crate) const IS_PROBE: u64 = 2;
/// Flag of a report: the receiver's probes do not arrive.
const PROBES_MISSED: u64 = 4;

/// The paths from the other hosts to this one.
#[derive(Debug)]
pub(crate) struct Paths {
    /// The padding of a probe; 0 = none are sent.
    pub(crate) probe_bytes: usize,
    /// For each host, how many of its probes were missed since the last one.
    missed: BTreeMap<u32, u32>,
}

impl Paths {
    /// With an `mtu`, this node sends probes of that size.
    pub(crate) fn new(mtu: Option<usize>) -> Self {
        let probe_bytes = mtu.map_or(0, |mtu| mtu.min(MESSAGE_BYTES_MAX / 2));
        Self { probe_bytes, missed: BTreeMap::new() }
    }

    /// The flags of a report to `host`.
    pub(crate) fn flags(&self, host: u32) -> u64 {
        let is_narrow = self.missed.get(&host).is_some_and(|missed| *missed > MISSED_MAX);
        (u64::from(self.probe_bytes > 0) * PROBE_FOLLOWS) | (u64::from(is_narrow) * PROBES_MISSED)
    }

    /// Takes the flags of a report from `host`.
    pub(crate) fn note(&mut self, host: u32, flags: u64) {
        let missed = self.missed.entry(host).or_default();
        *missed = if flags & (IS_PROBE | PROBE_FOLLOWS) == PROBE_FOLLOWS {
            missed.saturating_add(1)
        } else {
            0
        };
    }

    /// A long message is as good as a probe, which a busy path may drop.
    pub(crate) fn note_length(&mut self, host: u32, bytes: usize) {
        if bytes > self.probe_bytes {
            self.missed.insert(host, 0);
        }
    }

    /// Whether the sender of a report with these flags misses this node's probes.
    pub(crate) const fn is_narrow(flags: u64) -> bool {
        flags & PROBES_MISSED != 0
    }
}
