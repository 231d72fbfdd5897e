//! Tracks the messages of each other host, and drops those that have arrived before.
//!
//! Serial numbers begin with the time of day, so they rise across restarts. A dropped message is
//! answered by a *hello*: a request for no frames, which names the highest serial number seen from
//! its receiver. The receiver continues after that number, in case its clock was set back.
//!
//! Messages of version 1 have no serial number, so they are dropped too. Release 0.1.7 sends them
//! to a host until that has sent it any message of version 2, such as the hello. Only its status
//! requests are answered, because a host that starts or repairs its logs never changes the version.

use std::collections::BTreeMap;

use rialto_protocol::types::Nanos;

use crate::codec::{Body, Contents, Fetch, Version};

/// The shortest interval between two hellos to one host.
const HELLO_INTERVAL: Nanos = Nanos::from_millis(100);
/// A host that still sends version 1 after this many hellos is refused. Fewer may have been lost.
const HELLOS_MAX: u8 = 8;
/// A refused host counts as gone after this silence.
const REFUSED_SILENCE: Nanos = Nanos::from_secs(3);
/// Size of the replay window, in words of 64 serial numbers. It is wide because Aeron's streams
/// overtake each other while a follower lags.
const WINDOW_WORDS: usize = 1_024;

/// Authentic messages that were dropped as replays.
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
    /// Hellos that answered dropped messages of version 1, since the host last sent version 2.
    ignored_hellos: u8,
    /// When the last such message arrived.
    version_1_at: Nanos,
    /// The highest commit index that was sent to the host.
    announced_commit: u64,
}

/// The decision on an authentic message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The message is new.
    Fresh,
    /// The message is a status request of version 1. It is answered, but it may be a replay, and so
    /// is no sign of life.
    AnswerOnly,
    /// The message is dropped.
    Drop,
    /// The message is dropped, and its sender gets this hello.
    Hello(Fetch),
    /// The message is dropped, and its sender has now ignored [`HELLOS_MAX`] hellos. This is
    /// returned once, until the sender has used version 2.
    Refuse,
}

impl Channels {
    pub(crate) const fn new(wall: Nanos) -> Self {
        let dropped = Dropped { repeated: 0, outdated: 0 };
        Self { hosts: BTreeMap::new(), serials: Serials::new(wall), dropped }
    }

    /// Checks that a message of `host` is no replay.
    pub(crate) fn admit(
        &mut self,
        now: Nanos,
        host: u32,
        version: Version,
        contents: &Contents<'_>,
    ) -> Admission {
        let Version::Two { serial } = version else {
            return self.admit_version_1(now, host, contents);
        };
        // Before the check, because both hosts may have had their clocks set back.
        if let Contents::Body(body) = contents {
            self.serials.follow_hello(body);
        }
        let channel = self.hosts.entry(host).or_default();
        match channel.window.admit(serial) {
            Ok(()) => {
                channel.ignored_hellos = 0;
                return Admission::Fresh;
            }
            Err(Replay::Repeated) => self.dropped.repeated += 1,
            Err(Replay::Outdated) => self.dropped.outdated += 1,
        }
        channel.take_due_hello(now).map_or(Admission::Drop, Admission::Hello)
    }

    #[cold]
    fn admit_version_1(&mut self, now: Nanos, host: u32, contents: &Contents<'_>) -> Admission {
        // The answer has version 2, and so does the work of a hello.
        if matches!(contents, Contents::Body(Body::Survey)) {
            return Admission::AnswerOnly;
        }
        self.dropped.outdated += 1;
        let channel = self.hosts.entry(host).or_default();
        channel.version_1_at = now;
        let Some(hello) = channel.take_due_hello(now) else { return Admission::Drop };
        channel.ignored_hellos = channel.ignored_hellos.saturating_add(1);
        if channel.ignored_hellos == HELLOS_MAX + 1 {
            Admission::Refuse
        } else {
            Admission::Hello(hello)
        }
    }

    /// Number of hosts that are refused, and still send version 1.
    pub(crate) fn earlier_hosts(&self, now: Nanos) -> usize {
        let is_refused = |channel: &&Channel| {
            channel.ignored_hellos > HELLOS_MAX && now.since(channel.version_1_at) < REFUSED_SILENCE
        };
        self.hosts.values().filter(is_refused).count()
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
