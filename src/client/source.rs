//! A subscriber's sources of messages: multicast alone, or multicast with the servers that repeat
//! lost messages.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_protocol::types::{Nanos, SessionId, SystemCode};
use rialto_protocol::wire::itch::Message;
use rialto_protocol::wire::mold::PACKET_BYTES_MAX;
use rialto_runtime::sys::network::wait;

use super::retransmission::Retransmission;
use super::snapshot::read_any_snapshot;
use super::{Addresses, ClientError, FeedCounters, FeedItem, FeedOrder, FeedRecovery, SnapshotEnd};

/// How long to wait for an answer before reading the multicast again.
const ANSWER_TURN: Duration = Duration::from_millis(1);
/// Number of successive requests before the multicast is read again.
const REQUESTS_AT_ONCE_MAX: usize = 64;

/// Puts the messages of the feed in order.
#[derive(Debug)]
pub enum FeedSource {
    /// Lost messages stay lost.
    Plain(FeedOrder),
    /// Lost messages are requested again.
    Whole(Box<Whole>),
}

/// A feed that recovers lost messages.
#[derive(Debug)]
pub struct Whole {
    feed: FeedRecovery,
    servers: Option<Retransmission>,
    snapshot: Option<JoinHandle<Result<Snapshot, ClientError>>>,
    started: Instant,
}

/// A snapshot that was read: its messages one after another, each preceded by its length.
#[derive(Debug)]
pub struct Snapshot {
    end: SnapshotEnd,
    messages: Vec<u8>,
}

impl FeedSource {
    /// Recovers lost messages from the servers `requests`, and starts from a snapshot of one of
    /// `snapshots`.
    pub fn whole(
        requests: Option<&Addresses>,
        snapshots: Option<Addresses>,
    ) -> Result<Self, ClientError> {
        let servers = requests.map(Retransmission::open).transpose()?;
        let feed = match snapshots {
            Some(_) => FeedRecovery::behind_snapshot(),
            None => FeedRecovery::from_start(),
        };
        let snapshot = snapshots.map(|servers| thread::spawn(move || Snapshot::read(&servers)));
        Ok(Self::Whole(Box::new(Whole { feed, servers, snapshot, started: Instant::now() })))
    }

    /// Takes a datagram of the multicast, and passes on the items that are now in order.
    pub fn take(&mut self, datagram: &[u8], each: &mut dyn FnMut(FeedItem<'_>)) {
        match self {
            Self::Plain(order) => order.take(datagram, each),
            Self::Whole(whole) => whole.feed.take(datagram, each),
        }
    }

    /// Returns the snapshot once it has been read. The caller applies its messages and then calls
    /// [`FeedSource::begin`].
    ///
    /// A subscriber that starts between two days gets no snapshot, because that is of the last
    /// day. It follows the next day from its first message.
    pub fn snapshot(&mut self) -> Result<Option<Snapshot>, ClientError> {
        let Self::Whole(whole) = self else { return Ok(None) };
        let Some(reader) = whole.snapshot.take_if(|reader| reader.is_finished()) else {
            return Ok(None);
        };
        let snapshot = reader.join().expect("reading does not panic")?;
        if snapshot.has_ended() && whole.feed.session() != Some(snapshot.session()) {
            whole.feed = FeedRecovery::from_start();
            return Ok(None);
        }
        Ok(Some(snapshot))
    }

    /// Continues with the messages after a snapshot.
    pub fn begin(&mut self, snapshot: &Snapshot, each: &mut dyn FnMut(FeedItem<'_>)) {
        if let Self::Whole(whole) = self {
            whole.feed.begin(snapshot.end.session, snapshot.end.next, each);
        }
    }

    /// Requests missing messages, and takes the answers.
    pub fn recover(&mut self, each: &mut dyn FnMut(FeedItem<'_>)) -> io::Result<()> {
        let Self::Whole(whole) = self else { return Ok(()) };
        let Whole { feed, servers, started, .. } = &mut **whole;
        let mut datagram = [0; PACKET_BYTES_MAX];
        for _ in 0..REQUESTS_AT_ONCE_MAX {
            while let Some(answer) = servers.as_ref().and_then(|it| it.receive(&mut datagram)) {
                feed.take(answer, &mut *each);
            }
            let now = Nanos(u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX));
            let Some(request) = feed.request(now) else { break };
            feed.give_up(&mut *each);
            if let Some(servers) = servers {
                servers.send(&request);
                wait::readable(&*servers, ANSWER_TURN)?;
            }
        }
        Ok(())
    }

    /// Whether an answer or a snapshot is being waited for.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        matches!(self, Self::Whole(whole) if whole.snapshot.is_some() || whole.feed.is_missing())
    }

    #[must_use]
    pub fn session(&self) -> Option<SessionId> {
        match self {
            Self::Plain(order) => order.session(),
            Self::Whole(whole) => whole.feed.session(),
        }
    }

    #[must_use]
    pub fn counters(&self) -> FeedCounters {
        match self {
            Self::Plain(order) => order.counters(),
            Self::Whole(whole) => whole.feed.counters(),
        }
    }

    /// Number of lost messages that were recovered.
    #[must_use]
    pub fn recovered(&self) -> u64 {
        match self {
            Self::Plain(_) => 0,
            Self::Whole(whole) => whole.feed.recovered(),
        }
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        match self {
            Self::Plain(order) => order.is_complete(),
            Self::Whole(whole) => whole.feed.is_complete(),
        }
    }
}

impl Snapshot {
    fn read(servers: &Addresses) -> Result<Self, ClientError> {
        let (messages, end) = read_any_snapshot(servers, |messages: &mut Vec<u8>, message| {
            let length = u16::try_from(message.len()).expect("a packet's length has 16 bits");
            messages.extend_from_slice(&length.to_be_bytes());
            messages.extend_from_slice(message);
        })?;
        Ok(Self { end, messages })
    }

    /// Whether the snapshot's day has ended.
    fn has_ended(&self) -> bool {
        let last = SystemCode::EndOfMessages.byte();
        self.messages().any(|message| {
            matches!(Message::parse(message), Ok(Message::SystemEvent(it)) if it.code == last)
        })
    }

    /// The sequence of the feed's last message that the snapshot includes.
    #[must_use]
    pub const fn sequence(&self) -> u64 {
        self.end.next - 1
    }

    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.end.session
    }

    /// The messages of the snapshot.
    pub fn messages(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.messages.as_slice();
        std::iter::from_fn(move || {
            let (length, behind) = rest.split_first_chunk()?;
            let (message, behind) = behind.split_at(u16::from_be_bytes(*length).into());
            rest = behind;
            Some(message)
        })
    }
}
