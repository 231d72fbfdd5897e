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
#[non_exhaustive]
pub struct Dropped {
    /// Messages that had been received before.
    pub repeated: u64,
    /// Messages older than the replay window, or of version 1 from a host that sends version 2.
    pub outdated: u64,
}

/// The versions of messages that a node reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageVersions {
    /// Versions 1 and 2, so that the cluster can have hosts of earlier releases.
    Both,
    /// Version 2. Version 1 has no protection against replays, and is dropped unless it requests
    /// the node's status.
    OnlySecond,
    /// Version 1. The node behaves like the releases that know neither version 2 nor reports, for
    /// simulations of mixed clusters.
    OnlyFirst,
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
    pub(crate) versions: MessageVersions,
}

/// The channel to one host.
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
    pub(crate) hello: Option<Hello>,
}

/// A hello that is ready to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hello {
    pub(crate) seal: Seal,
    pub(crate) fetch: Fetch,
}

impl Channels {
    pub(crate) fn new(versions: MessageVersions, wall: Nanos, election_timeout: Nanos) -> Self {
        Self {
            hosts: BTreeMap::new(),
            serial: wall.0,
            pause: election_timeout.clamp(PAUSE_MIN, PAUSE_MAX),
            now: Nanos::ZERO,
            dropped: Dropped::default(),
            versions,
        }
    }

    /// Whether this node imitates a release that knows only version 1.
    pub(crate) fn is_earlier_release(&self) -> bool {
        self.versions == MessageVersions::OnlyFirst
    }

    fn refuses_version_1(&self) -> bool {
        self.versions == MessageVersions::OnlySecond
    }

    /// Checks that a message of `host` is no replay, and learns the version that the host sends.
    pub(crate) fn admit(
        &mut self,
        now: Nanos,
        host: u32,
        seal: Seal,
        contents: &Contents<'_>,
    ) -> Freshness {
        let is_survey = matches!(contents, Contents::Body(Body::Survey));
        if self.refuses_version_1() && seal == Seal::Version1 {
            return self.refuse_version_1(now, host, is_survey);
        }
        // A frame of version 1 tells nothing of its sender: it may be a multicast that earlier
        // releases must read too. Its copies are harmless.
        let is_frame = matches!(contents, Contents::Body(Body::Frame { .. }));
        if self.is_earlier_release() || (is_frame && seal == Seal::Version1) {
            return Freshness { is_fresh: true, hello: None };
        }

        let mut is_hello = false;
        if let Contents::Body(Body::Fetch(Fetch { index: highest_seen, wanted: 0 })) = contents {
            is_hello = true;
            self.serial = self.serial.max(*highest_seen);
        }
        self.now = now;
        let channel = self.hosts.entry(host).or_default();
        let verdict = match seal {
            Seal::Version2 { serial } => channel.admit_version_2(now, self.pause, serial, is_hello),
            // Programs that are no node ask in version 1, and so does a probe.
            Seal::Version1 if is_survey => Verdict::fresh(channel.note_version_1(now)),
            Seal::Version1 if now < channel.strict_until => {
                Verdict { replay: Some(Replay::Outdated), hello: None }
            }
            Seal::Version1 if is_hello => Verdict::fresh(Some(Version::Two)),
            Seal::Version1 => Verdict::fresh(channel.note_version_1(now)),
        };
        let fetch = channel.hello();

        match verdict.replay {
            None => {}
            Some(Replay::Repeated) => self.dropped.repeated += 1,
            Some(Replay::Outdated) => self.dropped.outdated += 1,
        }
        let hello = verdict.hello.map(|version| Hello { seal: self.seal(version), fetch });
        Freshness { is_fresh: verdict.replay.is_none(), hello }
    }

    /// Drops a message of version 1, and invites its sender to use version 2.
    fn refuse_version_1(&mut self, now: Nanos, host: u32, is_survey: bool) -> Freshness {
        // A host that is starting only asks, and needs the answer so as not to found a cluster.
        if !is_survey {
            self.dropped.outdated += 1;
        }
        let channel = self.hosts.entry(host).or_default();
        let fetch = channel.hello();
        let is_hello_due = channel.take_due_hello(now);
        let hello = is_hello_due.then(|| Hello { seal: self.seal(Version::Two), fetch });
        Freshness { is_fresh: is_survey, hello }
    }

    /// Whether `host` gets version 2.
    pub(crate) fn is_upgraded(&self, host: u32) -> bool {
        self.hosts.get(&host).is_some_and(|channel| channel.is_upgraded)
    }

    /// Whether the channel to `host` will keep version 1.
    pub(crate) fn cannot_upgrade(&self, host: u32) -> bool {
        self.is_earlier_release() || self.hosts.get(&host).is_some_and(|it| it.hellos >= HELLOS_MAX)
    }

    /// The seal of the next message to `host`.
    pub(crate) fn seal_for(&mut self, host: u32) -> Seal {
        if self.refuses_version_1() {
            return self.seal(Version::Two);
        }
        let Some(channel) = self.hosts.get_mut(&host).filter(|channel| channel.is_upgraded) else {
            return Seal::Version1;
        };
        if channel.unanswered.is_none() {
            channel.unanswered = Some(self.now);
        }
        self.seal(Version::Two)
    }

    /// The seal of the next message, in this version.
    pub(crate) const fn seal(&mut self, version: Version) -> Seal {
        match version {
            Version::One => Seal::Version1,
            Version::Two => {
                self.serial = self.serial.saturating_add(1);
                Seal::Version2 { serial: self.serial }
            }
        }
    }

    /// Whether a multicast may have version 2. Hosts that are silent do not prevent it.
    pub(crate) fn may_publish_version_2(&self, now: Nanos) -> bool {
        !self.is_earlier_release() && self.earlier_hosts(now) == 0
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
        for (host, channel) in &mut self.hosts {
            if channel.unanswered.is_some_and(|since| now.since(since) >= PROBE_DELAY) {
                channel.unanswered = None;
                return Some(*host);
            }
        }
        None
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

/// The version of a message that is to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    One,
    Two,
}

/// Why a message counts as a replay: see [`Dropped`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replay {
    Repeated,
    Outdated,
}

/// A channel's decision on a message.
#[derive(Clone, Copy, Debug)]
struct Verdict {
    /// Set if the message is dropped.
    replay: Option<Replay>,
    /// The version of the hello to send back.
    hello: Option<Version>,
}

impl Verdict {
    const fn fresh(hello: Option<Version>) -> Self {
        Self { replay: None, hello }
    }
}

impl Channel {
    fn admit_version_2(
        &mut self,
        now: Nanos,
        pause: Nanos,
        serial: u64,
        is_hello: bool,
    ) -> Verdict {
        if let Err(replay) = self.window.admit(serial) {
            // The host's clock may have been set back. A hello tells it where to continue.
            let hello = self.take_due_hello(now).then_some(Version::Two);
            return Verdict { replay: Some(replay), hello };
        }
        self.upgraded_until = now.after(pause);
        self.unanswered = None;
        self.hellos = 0;
        if !is_hello {
            self.strict_until = self.upgraded_until;
        }
        let was_upgraded = std::mem::replace(&mut self.is_upgraded, true);
        Verdict::fresh((!was_upgraded).then_some(Version::Two))
    }

    /// Downgrades the channel, unless the host has just sent version 2. Returns the version of the
    /// hello to send back.
    fn note_version_1(&mut self, now: Nanos) -> Option<Version> {
        if now < self.upgraded_until {
            return None;
        }
        self.is_upgraded = false;
        self.unanswered = None;
        self.earlier_until = now.after(EARLIER_SILENCE);
        if !self.take_due_hello(now) {
            return None;
        }
        self.hellos = self.hellos.saturating_add(1);
        Some(Version::One)
    }

    /// Whether a hello is due. If so, the interval until the next one begins.
    fn take_due_hello(&mut self, now: Nanos) -> bool {
        let is_due = now >= self.next_hello;
        if is_due {
            self.next_hello = now.after(PAUSE_MIN);
        }
        is_due
    }

    /// The body of a hello to this host.
    const fn hello(&self) -> Fetch {
        Fetch { index: self.window.highest, wanted: 0 }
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
