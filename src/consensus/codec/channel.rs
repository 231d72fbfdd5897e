//! Tracks the messages of each other host: their version, and which have arrived before.
//!
//! A host gets version 1 until it has sent version 2. Nodes find that out by a *hello*: a request
//! for no frames, which earlier releases ignore. A host that sends version 1 again after a pause
//! was restarted, maybe with an earlier release, and the exchange of hellos begins anew.
//!
//! Serial numbers begin with the time of day, so they rise across restarts. A hello also names the
//! highest one seen from its receiver, which continues after it if its clock was set back.

use std::collections::BTreeMap;

use rialto_protocol::types::Nanos;

use crate::codec::{Body, Contents, Fetch, Seal};

/// The interval between hellos, and the shortest [`Channels::pause`].
const PAUSE_MIN: Nanos = Nanos::from_millis(100);
/// The longest pause: a host whose upgrade was taken back is not heard for this long.
const PAUSE_MAX: Nanos = Nanos::from_secs(2);
/// A host of an earlier release counts as gone after this silence; a running one sends more often.
const EARLIER_SILENCE: Nanos = Nanos::from_secs(3);
/// A host that ignores this many hellos is of an earlier release. Fewer may have been lost.
const HELLOS_MAX: u8 = 8;
/// Silence after which a host is probed: longer than the interval of the health surveys.
const PROBE_DELAY: Nanos = Nanos::from_millis(400);
/// Size of the replay window, in words of 64 serial numbers. It is wide because Aeron's streams
/// overtake each other while a follower lags.
const WINDOW_WORDS: usize = 1_024;

/// Authentic messages that were dropped as replays.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub struct Dropped {
    /// Messages that had been received before.
    pub repeated: u64,
    /// Messages older than the replay window, or of version 1 from a host that sends version 2.
    pub outdated: u64,
}

/// The channels to all other hosts.
#[derive(Debug)]
pub(crate) struct Channels {
    hosts: BTreeMap<u32, Channel>,
    /// The last serial number that this node has used.
    serial: u64,
    /// Version 1 is dropped for this long after version 2. It must exceed a round trip, or two
    /// hosts keep changing versions; so it grows with the election timeout, which must too.
    pause: Nanos,
    /// Time of the last message or tick.
    now: Nanos,
    pub(crate) dropped: Dropped,
    /// Whether this node imitates a release that knows only version 1.
    pub(crate) is_earlier_release: bool,
    /// Whether version 1, which has no protection against replays, is refused.
    pub(crate) refuses_version_1: bool,
}

#[derive(Debug, Default)]
struct Channel {
    /// Whether the host gets version 2.
    is_upgraded: bool,
    /// Until these times, version 1 does not downgrade the channel, and is dropped. They differ
    /// while hellos are exchanged, so that no message in flight is dropped.
    upgraded_until: Nanos,
    strict_until: Nanos,
    /// Until then the host counts as one that sends version 1, unless it is upgraded.
    earlier_until: Nanos,
    next_hello: Nanos,
    /// Hellos since the host last sent version 2.
    hellos: u8,
    /// When the host was first sent version 2 after its last message.
    unanswered: Option<Nanos>,
    /// The highest commit index that was sent to the host.
    announced_commit: u64,
    window: Window,
}

/// Whether an authentic message is new or a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Freshness {
    pub(crate) is_fresh: bool,
    /// The hello to send back.
    pub(crate) hello: Option<(Seal, Fetch)>,
}

impl Channels {
    pub(crate) fn new(wall: Nanos, election_timeout: Nanos) -> Self {
        let (hosts, dropped) = Default::default();
        let pause = election_timeout.clamp(PAUSE_MIN, PAUSE_MAX);
        Self {
            hosts,
            serial: wall.0,
            pause,
            now: Nanos::ZERO,
            dropped,
            is_earlier_release: false,
            refuses_version_1: false,
        }
    }

    /// Judges a message of `host`, and learns its version.
    pub(crate) fn admit(
        &mut self,
        now: Nanos,
        host: u32,
        seal: Seal,
        contents: &Contents<'_>,
    ) -> Freshness {
        if self.refuses_version_1 && seal == Seal::Version1 {
            // A host that is starting only asks, and needs the answer so as not to found a cluster.
            let is_fresh = matches!(contents, Contents::Body(Body::Survey));
            self.dropped.outdated += u64::from(!is_fresh);
            let channel = self.hosts.entry(host).or_default();
            let hello = Fetch { index: channel.window.highest, wanted: 0 };
            let hello = is_due(&mut channel.next_hello, now).then(|| (self.seal(true), hello));
            return Freshness { is_fresh, hello };
        }
        // A frame of version 1 tells nothing of its sender: it may be a multicast that earlier
        // releases must read too. Its copies are harmless.
        let is_frame = matches!(contents, Contents::Body(Body::Frame { .. }));
        if self.is_earlier_release || (is_frame && seal == Seal::Version1) {
            return Freshness { is_fresh: true, hello: None };
        }
        let is_hello = if let Contents::Body(Body::Fetch(Fetch { index, wanted: 0 })) = contents {
            self.serial = self.serial.max(*index);
            true
        } else {
            false
        };
        self.now = now;
        let channel = self.hosts.entry(host).or_default();
        let (verdict, answer) = match seal {
            Seal::Version2 { serial } => {
                channel.admit_version_2((now, self.pause), serial, is_hello)
            }
            // Programs that are no node ask in version 1, and so does a probe.
            Seal::Version1 if matches!(contents, Contents::Body(Body::Survey)) => {
                (Ok(()), channel.note_version_1(now))
            }
            Seal::Version1 if now < channel.strict_until => (Err(Replay::Outdated), None),
            Seal::Version1 if is_hello => (Ok(()), Some(Version::Two)),
            Seal::Version1 => (Ok(()), channel.note_version_1(now)),
        };
        let hello = Fetch { index: channel.window.highest, wanted: 0 };
        match verdict {
            Ok(()) => {}
            Err(Replay::Repeated) => self.dropped.repeated += 1,
            Err(Replay::Outdated) => self.dropped.outdated += 1,
        }
        let hello = answer.map(|version| (self.seal(version == Version::Two), hello));
        Freshness { is_fresh: verdict.is_ok(), hello }
    }

    /// Whether `host` gets version 2.
    pub(crate) fn is_upgraded(&self, host: u32) -> bool {
        self.hosts.get(&host).is_some_and(|channel| channel.is_upgraded)
    }

    /// Whether the channel to `host` will keep version 1.
    pub(crate) fn cannot_upgrade(&self, host: u32) -> bool {
        self.is_earlier_release || self.hosts.get(&host).is_some_and(|it| it.hellos >= HELLOS_MAX)
    }

    /// The seal of the next message to `host`.
    pub(crate) fn seal_for(&mut self, host: u32) -> Seal {
        let upgraded = self.hosts.get_mut(&host).filter(|channel| channel.is_upgraded);
        let Some(channel) = upgraded.filter(|_| !self.refuses_version_1) else {
            return self.seal(self.refuses_version_1);
        };
        channel.unanswered.get_or_insert(self.now);
        self.seal(true)
    }

    /// The seal of the next message.
    pub(crate) const fn seal(&mut self, is_version_2: bool) -> Seal {
        if !is_version_2 {
            return Seal::Version1;
        }
        self.serial = self.serial.saturating_add(1);
        Seal::Version2 { serial: self.serial }
    }

    /// Whether a multicast may have version 2. Hosts that are silent do not prevent it.
    pub(crate) fn may_publish_version_2(&self, now: Nanos) -> bool {
        !self.is_earlier_release && self.earlier_hosts(now) == 0
    }

    /// Number of hosts that lately sent version 1.
    pub(crate) fn earlier_hosts(&self, now: Nanos) -> usize {
        let is_earlier = |channel: &&Channel| !channel.is_upgraded && now < channel.earlier_until;
        self.hosts.values().filter(is_earlier).count()
    }

    /// A host to ask for its status in version 1 now, because it has not answered version 2. An
    /// earlier release that has replaced its node cannot read it, and may have nothing to say.
    pub(crate) fn next_probe(&mut self, now: Nanos) -> Option<u32> {
        self.now = now;
        self.hosts.iter_mut().find_map(|(host, channel)| {
            channel.unanswered.take_if(|since| now.since(*since) >= PROBE_DELAY).map(|_| *host)
        })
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

/// The version of a hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replay {
    Repeated,
    Outdated,
}

impl Channel {
    fn admit_version_2(
        &mut self,
        (now, pause): (Nanos, Nanos),
        serial: u64,
        is_hello: bool,
    ) -> (Result<(), Replay>, Option<Version>) {
        if let Err(replay) = self.window.admit(serial) {
            return (Err(replay), is_due(&mut self.next_hello, now).then_some(Version::Two));
        }
        (self.upgraded_until, self.unanswered, self.hellos) = (now.after(pause), None, 0);
        if !is_hello {
            self.strict_until = self.upgraded_until;
        }
        let was_upgraded = std::mem::replace(&mut self.is_upgraded, true);
        (Ok(()), (!was_upgraded).then_some(Version::Two))
    }

    fn note_version_1(&mut self, now: Nanos) -> Option<Version> {
        if now < self.upgraded_until {
            return None;
        }
        (self.is_upgraded, self.unanswered) = (false, None);
        self.earlier_until = now.after(EARLIER_SILENCE);
        let greets = is_due(&mut self.next_hello, now);
        self.hellos = self.hellos.saturating_add(greets.into());
        greets.then_some(Version::One)
    }
}

/// Whether the time `next` has come. If so, it is moved to the next hello.
fn is_due(next: &mut Nanos, now: Nanos) -> bool {
    let is_due = now >= *next;
    if is_due {
        *next = now.after(PAUSE_MIN);
    }
    is_due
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
        let (word, bit, newest) = (serial / 64, 1 << (serial % 64), self.highest / 64);
        if word + WINDOW_WORDS as u64 <= newest {
            return Err(Replay::Outdated);
        }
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
