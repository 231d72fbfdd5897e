//! Tracks the messages of each other host, and drops those that have arrived before.
//!
//! Serial numbers begin with the time of day, so they rise across restarts. A dropped message is
//! answered by a *hello*: a request for no frames, which names the highest serial number seen from
//! its receiver. The receiver continues after that number, in case its clock was set back.
//!
//! A host of a release before 0.2.0 shows itself in one of two ways. It begins with version 1 of
//! the messages, which is not authenticated here, so such a message only names the host. Once it
//! sends version 2, its reports lack fields, and then all its messages are dropped.

use std::collections::BTreeMap;

use rialto_protocol::types::Nanos;

use crate::codec::{Body, Contents, Fetch};

/// The shortest interval between two hellos to one host.
const HELLO_INTERVAL: Nanos = Nanos::from_millis(100);
/// A host counts as one of an earlier release for this long after the last sign of that.
const EARLIER_RELEASE_SPAN: Nanos = Nanos::from_secs(3);
/// Such a host is named again only after this time without a sign.
const NAMING_PAUSE: Nanos = Nanos::from_secs(60);
/// Size of the replay window, in words of 64 serial numbers. It is wide because Aeron's streams
/// overtake each other while a follower lags.
const WINDOW_WORDS: usize = 1_024;

/// Messages that were dropped as possible replays.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dropped {
    /// Messages that had been received before.
    pub repeated: u64,
    /// Messages older than the replay window, or of version 1.
    pub outdated: u64,
}

/// Numbers the messages of one host, whichever host receives them.
#[derive(Debug)]
pub struct Serials {
    last: u64,
}

impl Serials {
    /// The serial numbers of a process that starts at the time of day `wall`.
    #[must_use]
    pub const fn new(wall: Nanos) -> Self {
        Self { last: wall.0 }
    }

    /// The serial number of the next message.
    pub const fn take(&mut self) -> u64 {
        self.last = self.last.saturating_add(1);
        self.last
    }

    /// If a `received` message is a hello, continues after the serial number that it names.
    #[inline]
    pub fn follow_hello(&mut self, received: &Body<'_>) {
        if let Body::Fetch(Fetch { index: highest_seen, wanted: 0 }) = received {
            self.last = self.last.max(*highest_seen);
        }
    }
}

/// The channels to all other hosts.
#[derive(Debug)]
pub(crate) struct Channels {
    hosts: BTreeMap<u32, Channel>,
    pub(crate) serials: Serials,
    pub(crate) dropped: Dropped,
}

/// The channel to one host.
#[derive(Debug, Default)]
struct Channel {
    window: Window,
    next_hello: Nanos,
    /// When the host last showed a sign of an earlier release.
    earlier_release_at: Option<Nanos>,
    /// The host's messages are dropped until this time, because one was a short report.
    refused_until: Nanos,
    /// The highest commit index that was sent to the host.
    announced_commit: u64,
}

/// The decision on an authentic message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The message is new.
    Fresh,
    /// The message is dropped.
    Drop,
    /// The message is dropped, and its sender gets this hello.
    Hello(Fetch),
    /// The message is dropped, and its sender is to be named as a host of an earlier release.
    Refuse,
}

impl Channels {
    pub(crate) const fn new(wall: Nanos) -> Self {
        let dropped = Dropped { repeated: 0, outdated: 0 };
        Self { hosts: BTreeMap::new(), serials: Serials::new(wall), dropped }
    }

    /// Checks that a message of `host` is no replay, and that the host is not refused.
    pub(crate) fn admit(
        &mut self,
        now: Nanos,
        host: u32,
        serial: u64,
        contents: &Contents<'_>,
    ) -> Admission {
        // Before the check, because both hosts may have had their clocks set back.
        if let Contents::Body(body) = contents {
            self.serials.follow_hello(body);
        }
        let channel = self.hosts.entry(host).or_default();
        match channel.window.admit(serial) {
            Ok(()) => return channel.admit_new(now, contents),
            Err(Replay::Repeated) => self.dropped.repeated += 1,
            Err(Replay::Outdated) => self.dropped.outdated += 1,
        }
        channel.take_due_hello(now).map_or(Admission::Drop, Admission::Hello)
    }

    /// Counts a message of version 1 as dropped. Returns whether its `host` is to be named.
    #[cold]
    pub(crate) fn drop_version_1(&mut self, now: Nanos, host: u32) -> bool {
        self.dropped.outdated += 1;
        self.hosts.entry(host).or_default().note_earlier_release(now)
    }

    /// Number of hosts that have lately shown a sign of an earlier release.
    pub(crate) fn earlier_hosts(&self, now: Nanos) -> usize {
        let signs = self.hosts.values().filter_map(|channel| channel.earlier_release_at);
        signs.filter(|at| now.since(*at) < EARLIER_RELEASE_SPAN).count()
    }

    /// The highest commit index that was sent to `host`.
    pub(crate) fn announced_commit(&self, host: u32) -> u64 {
        self.hosts.get(&host).map_or(0, |channel| channel.announced_commit)
    }

    /// Records that this commit index was sent to `host`.
    pub(crate) fn note_announced_commit(&mut self, host: u32, commit: u64) {
        let channel = self.hosts.entry(host).or_default();
        channel.announced_commit = channel.announced_commit.max(commit);
    }
}

/// Why a message counts as a replay: see [`Dropped`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replay {
    Repeated,
    Outdated,
}

impl Channel {
    /// Decides on a message that is no replay.
    fn admit_new(&mut self, now: Nanos, contents: &Contents<'_>) -> Admission {
        if matches!(contents, Contents::ShortReport) {
            self.refused_until = now.after(EARLIER_RELEASE_SPAN);
            if self.note_earlier_release(now) {
                return Admission::Refuse;
            }
        }
        if now < self.refused_until { Admission::Drop } else { Admission::Fresh }
    }

    /// Records a sign that the host runs an earlier release. Returns whether it is to be named.
    fn note_earlier_release(&mut self, now: Nanos) -> bool {
        let last = self.earlier_release_at.replace(now);
        last.is_none_or(|at| now.since(at) >= NAMING_PAUSE)
    }

    /// The hello for this host, if one is due. The interval until the next one then begins.
    fn take_due_hello(&mut self, now: Nanos) -> Option<Fetch> {
        if now < self.next_hello {
            return None;
        }
        self.next_hello = now.after(HELLO_INTERVAL);
        Some(Fetch { index: self.window.highest, wanted: 0 })
    }
}

/// The serial numbers seen lately: a ring of bits, as in the anti-replay window of RFC 6479.
#[derive(Debug)]
struct Window {
    highest: u64,
    seen: Box<[u64]>,
}

impl Default for Window {
    fn default() -> Self {
        Self { highest: 0, seen: vec![0; WINDOW_WORDS].into() }
    }
}

impl Window {
    fn admit(&mut self, serial: u64) -> Result<(), Replay> {
        let place = |word: u64| usize::try_from(word % WINDOW_WORDS as u64).expect("small");
        let word = serial / 64;
        let bit = 1 << (serial % 64);
        let newest = self.highest / 64;
        if word + WINDOW_WORDS as u64 <= newest {
            return Err(Replay::Outdated);
        }
        // The words that enter the window reuse the places of those that leave it.
        for entered in (newest + 1..=word).take(WINDOW_WORDS) {
            self.seen[place(entered)] = 0;
        }
        self.highest = self.highest.max(serial);
        let seen = &mut self.seen[place(word)];
        let is_new = *seen & bit == 0;
        *seen |= bit;
        if is_new { Ok(()) } else { Err(Replay::Repeated) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_window_admits_each_recent_serial_once_and_no_other(
            steps in prop::collection::vec(
                prop_oneof![-3..4_i64, -70..70_i64, -70_000..70_000_i64, Just(-65_536), Just(65_536)],
                1..300,
            ),
        ) {
            let (mut window, mut seen, mut serial) = (Window::default(), BTreeSet::new(), 1_u64 << 60);
            for step in steps {
                serial = serial.wrapping_add_signed(step);
                let highest = seen.last().copied().unwrap_or(0);
                let expected = if serial / 64 + WINDOW_WORDS as u64 <= highest / 64 {
                    Err(Replay::Outdated)
                } else if seen.insert(serial) {
                    Ok(())
                } else {
                    Err(Replay::Repeated)
                };
                prop_assert_eq!(window.admit(serial), expected);
            }
        }
    }
}
