//! IGMP: reports membership in multicast groups to switches and routers (RFC 2236, RFC 3376).
//!
//! Does no I/O: takes messages and the time, returns reports. Uses version 3 until it receives a
//! query of version 2, and joins all sources of a group. However many queries arrive, at most one
//! report for each group leaves in a tenth of a second.

use std::net::Ipv4Addr;

use rialto_protocol::types::Nanos;

use super::ethernet::MacAddress;
use super::ipv4::{checksum, sum};

/// The multicast groups of which this host is a member.
#[derive(Debug)]
pub struct Membership {
    groups: Vec<Group>,
    /// Version 2 is used until this time, because a query of that version arrived.
    version_2_until: Nanos,
    /// State of the pseudo-random delays, which keep many hosts from answering at the same moment.
    jitter: u64,
}

/// A membership report to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    /// The destination: the group itself, or for version 3 the routers' group.
    pub to: Ipv4Addr,
    bytes: [u8; Report::LEN_MAX],
    length: usize,
}

#[derive(Clone, Copy, Debug)]
struct Group {
    address: Ipv4Addr,
    /// When the group's next report is due.
    report_at: Nanos,
    /// Reports still to be sent without a query. There are several, because one may be lost.
    unasked: u8,
}

/// Most groups of one host.
pub const GROUPS_MAX: usize = 16;
/// The group of all hosts on a segment, to which general queries are sent.
pub const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);
/// The group to which reports of version 3 are sent.
const ALL_ROUTERS_V3: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 22);

const QUERY: u8 = 0x11;
const REPORT_V2: u8 = 0x16;
const REPORT_V3: u8 = 0x22;
/// Types of group records: accept all sources, as before or from now on.
const MODE_IS_EXCLUDE: u8 = 2;
const CHANGE_TO_EXCLUDE: u8 = 4;

/// Number of reports sent when a membership starts, and the time between them.
const UNASKED_REPORTS: u8 = 2;
const UNASKED_INTERVAL: Nanos = Nanos::SECOND;
/// Unit of the response time in a query.
const TENTH: Nanos = Nanos::from_millis(100);
/// How long version 2 is used after a query of that version: two query intervals and one response
/// time.
const VERSION_2_MEMORY: Nanos = Nanos::from_secs(260);

impl Report {
    const LEN_MAX: usize = 16;
    /// The IPv4 header option that a report needs: it makes routers inspect the packet.
    pub const ROUTER_ALERT: [u8; 4] = [0x94, 4, 0, 0];

    /// The message's bytes.
    #[must_use]
    pub fn message(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    /// A report of version 2 that `group` has a member.
    fn version_2(group: Ipv4Addr) -> Self {
        let mut bytes = [0; Self::LEN_MAX];
        bytes[0] = REPORT_V2;
        bytes[4..8].copy_from_slice(&group.octets());
        Self { to: group, bytes, length: 8 }.with_checksum()
    }

    /// A report of version 3 with one group record.
    fn version_3(group: Ipv4Addr, kind: u8) -> Self {
        let mut bytes = [0; Self::LEN_MAX];
        bytes[0] = REPORT_V3;
        bytes[7] = 1;
        bytes[8] = kind;
        bytes[12..16].copy_from_slice(&group.octets());
        Self { to: ALL_ROUTERS_V3, bytes, length: 16 }.with_checksum()
    }

    fn with_checksum(mut self) -> Self {
        let check = checksum(sum(0, self.message()));
        self.bytes[2..4].copy_from_slice(&check.to_be_bytes());
        self
    }
}

impl Membership {
    /// Joins these groups at `now`.
    #[must_use]
    pub fn new(groups: &[Ipv4Addr], jitter: u64, now: Nanos) -> Self {
        let join = |&address| Group { address, report_at: now, unasked: UNASKED_REPORTS };
        let groups = groups.iter().map(join).collect();
        Self { groups, version_2_until: Nanos::ZERO, jitter }
    }

    /// Whether frames to this address may be for one of the groups.
    #[must_use]
    pub fn hears(&self, mac: MacAddress) -> bool {
        !self.groups.is_empty()
            && (mac == MacAddress::multicast(ALL_HOSTS)
                || self.groups.iter().any(|group| MacAddress::multicast(group.address) == mac))
    }

    /// Whether this host is a member of the group.
    #[must_use]
    pub fn contains(&self, address: Ipv4Addr) -> bool {
        self.groups.iter().any(|group| group.address == address)
    }

    /// Handles a received message; `false` if it is malformed. A query schedules reports within its
    /// response time.
    pub fn take(&mut self, message: &[u8], now: Nanos) -> bool {
        let Some(&[kind, code, _, _, a, b, c, d]) = message.first_chunk() else { return false };
        if checksum(sum(0, message)) != 0 {
            return false;
        }
        if kind != QUERY {
            return true;
        }
        let is_version_2 = message.len() < 12;
        if is_version_2 {
            self.version_2_until = now.after(VERSION_2_MEMORY);
        }
        let asked = Ipv4Addr::new(a, b, c, d);
        let within = Nanos(TENTH.0 * tenths(code, is_version_2));
        for group in &mut self.groups {
            if !asked.is_unspecified() && group.address != asked {
                continue;
            }
            // Spread the reports over the response time, differently on each host.
            self.jitter = self.jitter.wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(1);
            // Only 16 bits, so that the product with the longest response time does not overflow.
            let delay = Nanos(((self.jitter >> 48) * within.0) >> 16);
            group.report_at = group.report_at.min(now.after(delay.max(TENTH)));
        }
        true
    }

    /// The next report that is due, if any.
    pub fn due(&mut self, now: Nanos) -> Option<Report> {
        let is_version_2 = now < self.version_2_until;
        let group = self.groups.iter_mut().find(|group| group.report_at <= now)?;
        let begins = group.unasked > 0;
        group.unasked = group.unasked.saturating_sub(1);
        group.report_at = if group.unasked > 0 { now.after(UNASKED_INTERVAL) } else { Nanos::MAX };
        Some(match (is_version_2, begins) {
            (true, _) => Report::version_2(group.address),
            (false, true) => Report::version_3(group.address, CHANGE_TO_EXCLUDE),
            (false, false) => Report::version_3(group.address, MODE_IS_EXCLUDE),
        })
    }
}

/// The response time in a query, in tenths of a second. Version 3 encodes long times as
/// floating-point numbers. Version 1 has no response time; it is ten seconds.
fn tenths(code: u8, is_version_2: bool) -> u64 {
    let code = u64::from(code);
    match code {
        0 if is_version_2 => 100,
        128.. if !is_version_2 => (code & 0x0F | 0x10) << ((code >> 4 & 7) + 3),
        _ => code,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const START: Nanos = Nanos::from_secs(100);
    const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 7);
    const OTHER: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 8);

    fn after(millis: u64) -> Nanos {
        START.after(Nanos::from_millis(millis))
    }

    fn query(code: u8, group: Ipv4Addr, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        bytes[..2].copy_from_slice(&[QUERY, code]);
        bytes[4..8].copy_from_slice(&group.octets());
        let check = checksum(sum(0, &bytes));
        bytes[2..4].copy_from_slice(&check.to_be_bytes());
        bytes
    }

    /// The reports sent in a period: time in milliseconds from the start, group, and message type.
    fn reports(
        membership: &mut Membership,
        millis: std::ops::Range<u64>,
    ) -> Vec<(u64, Ipv4Addr, u8)> {
        let mut all = Vec::new();
        for milli in millis {
            while let Some(report) = membership.due(after(milli)) {
                let message = report.message();
                assert_eq!(checksum(sum(0, message)), 0);
                let at = if message.len() == 8 { 4 } else { 12 };
                let group = <[u8; 4]>::try_from(&message[at..at + 4]).unwrap();
                all.push((milli, group.into(), message[0]));
            }
        }
        all
    }

    #[test]
    fn a_new_membership_is_reported_twice() {
        let mut membership = Membership::new(&[GROUP], 7, START);
        let first = membership.due(START).unwrap();
        assert_eq!(first.to, ALL_ROUTERS_V3);
        assert_eq!(first.message()[4..], [0, 0, 0, 1, CHANGE_TO_EXCLUDE, 0, 0, 0, 239, 9, 0, 7]);
        assert_eq!(reports(&mut membership, 0..100_000), [(1_000, GROUP, REPORT_V3)]);
    }

    #[test]
    fn a_query_gets_one_report_per_group_in_its_time_and_version() {
        for (length, kind) in [(8, REPORT_V2), (12, REPORT_V3)] {
            let mut membership = Membership::new(&[GROUP, OTHER], 7, START);
            reports(&mut membership, 0..2_000);
            let all = query(20, Ipv4Addr::UNSPECIFIED, length);
            assert!(membership.take(&all, after(2_000)) && membership.take(&all, after(2_000)));
            let mut answers = reports(&mut membership, 2_000..50_000);
            assert!(answers.iter().all(|&(at, _, type_)| at <= 4_000 && type_ == kind));
            answers.sort_by_key(|&(_, group, _)| group);
            assert_eq!(answers.iter().map(|answer| answer.1).collect::<Vec<_>>(), [GROUP, OTHER]);

            assert!(membership.take(&query(10, OTHER, length), after(50_000)));
            let answers = reports(&mut membership, 50_000..60_000);
            assert_matches!(answers[..], [(50_100..=51_000, OTHER, _)], "{answers:?}");
        }
    }

    #[test]
    fn a_flood_of_queries_gets_ten_reports_a_second() {
        let mut membership = Membership::new(&[GROUP], 7, START);
        reports(&mut membership, 0..2_000);
        let mut count = 0;
        for milli in 2_000..12_000 {
            assert!(membership.take(&query(1, GROUP, 8), after(milli)));
            count += reports(&mut membership, milli..milli + 1).len();
        }
        assert!((90..=101).contains(&count), "{count} reports in ten seconds");
        let mut damaged = query(1, GROUP, 8);
        damaged[5] ^= 1;
        assert!(!membership.take(&damaged, after(12_000)) && !membership.take(&[], after(12_000)));
    }

    #[test]
    fn reports_are_spread_over_the_response_time() {
        for (code, length, seconds) in [(100, 8, 10), (255, 8, 26), (127, 12, 13), (255, 12, 3_175)]
        {
            let mut last = Nanos::ZERO;
            for jitter in 0..64 {
                let mut membership = Membership::new(&[GROUP], jitter, START);
                reports(&mut membership, 0..2_000);
                assert!(membership.take(&query(code, GROUP, length), START));
                let report_at = membership.groups[0].report_at;
                assert!(
                    report_at <= START.after(Nanos::from_secs(seconds)),
                    "{code}: {report_at:?}"
                );
                last = last.max(report_at);
            }
            // The reports use all of the response time.
            assert!(last > START.after(Nanos::from_secs(seconds / 2)), "{code}: {last:?}");
        }
    }

    #[test]
    fn version_3_encodes_long_response_times_as_floating_point() {
        assert_eq!([tenths(0, true), tenths(127, false), tenths(200, true)], [100, 127, 200]);
        assert_eq!([tenths(0x80, false), tenths(0xFF, false)], [128, 31_744]);
    }
}
