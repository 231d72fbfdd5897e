//! A live strategy's subscription to the feed: a snapshot, then each message once and in order.

use std::io;
use std::net::{SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::{Duration, Instant};

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::wait::any_readable;

use super::backlog::Backlog;
use super::port::POLL;
use super::settings::CredentialsFile;
use crate::lockstep::{FEED, Item};
use crate::retransmission::Retransmission;
use crate::snapshot::read_any_snapshot;
use crate::{ClientError, FeedItem, FeedRecovery, FeedSocket};

/// How long the feed's end may come after that of the OUCH session.
const CLOSE: Duration = Duration::from_secs(1);
/// Datagrams that are read in one turn.
const READS_MAX: usize = 1_024;
/// Larger than any datagram of the feed.
const DATAGRAM_BYTES: usize = 2_048;

#[derive(Debug)]
pub(crate) struct Subscription {
    group: UdpSocket,
    retransmission: Retransmission,
    recovery: FeedRecovery,
    pub(crate) backlog: Backlog,
    datagram: Box<[u8]>,
    began: Instant,
    /// When the group's socket was last empty.
    drained_at: Instant,
}

pub(crate) fn feed_failed(source: io::Error) -> ClientError {
    ClientError::Io { action: "follow the feed", source }
}

impl Subscription {
    /// Joins the feed, and appends a snapshot to `items`, with this time of arrival.
    pub(crate) fn open(
        file: &CredentialsFile,
        time: u64,
        items: &mut Vec<u8>,
    ) -> Result<Self, ClientError> {
        let began = Instant::now();
        let group: SocketAddrV4 = file.get("feed", "group")?;
        let socket = if group.ip().is_multicast() {
            FeedSocket::join(group, file.get("feed", "interface")?)?
        } else {
            FeedSocket::unicast(group)?
        };
        let group = socket.into_socket();
        group.set_nonblocking(true).map_err(feed_failed)?;
        let (snapshot, end) =
            read_any_snapshot(&file.get("feed", "snapshots")?, |items: &mut Vec<u8>, message| {
                Item { kind: FEED, time, message }.append_to(items);
            })?;
        items.extend(snapshot);
        let mut recovery = FeedRecovery::behind_snapshot();
        recovery.begin(end.session, end.next, &mut |_| {});
        Ok(Self {
            group,
            retransmission: Retransmission::open(&file.get("feed", "requests")?)?,
            recovery,
            backlog: Backlog::new(end.next, began),
            datagram: vec![0; DATAGRAM_BYTES].into(),
            began,
            drained_at: began,
        })
    }

    /// Waits until the feed or the `session` has something to read.
    pub(crate) fn wait(&self, session: BorrowedFd<'_>, timeout: Duration) -> io::Result<()> {
        if self.has_gap() {
            any_readable([session, self.group.as_fd(), self.retransmission.as_fd()], timeout)
        } else {
            any_readable([session, self.group.as_fd()], timeout)
        }
    }

    pub(crate) fn has_gap(&self) -> bool {
        self.recovery.is_missing()
    }

    /// Reads to the feed's end. It may lag behind OUCH, and its end has the closing auction.
    pub(crate) fn finish(&mut self) -> Result<(), ClientError> {
        let start = Instant::now();
        while !self.backlog.is_complete && start.elapsed() < CLOSE {
            if !self.read_datagrams()? {
                // The session is closed, and so always readable.
                self.wait(self.group.as_fd(), POLL).map_err(feed_failed)?;
            }
        }
        Ok(())
    }

    /// Reads ahead of the strategy, because only an empty socket dates the next datagram.
    pub(crate) fn read(&mut self) -> Result<(), ClientError> {
        for _ in 0..READS_MAX {
            // After the day's end, the next day's datagrams may follow.
            if self.backlog.is_full() || self.backlog.is_complete || !self.read_datagrams()? {
                break;
            }
        }
        Ok(())
    }

    /// Reads at most one datagram from each socket. Returns whether the group had one.
    fn read_datagrams(&mut self) -> Result<bool, ClientError> {
        let Self { recovery, backlog, datagram, .. } = self;
        let before = Instant::now();
        let size = self.group.recv(datagram).ok();
        match size.map(|size| recovery.sequence_if_new(&datagram[..size])) {
            Some(Some(sequence)) => backlog.checkpoint(sequence, self.drained_at),
            Some(None) => {}
            None => self.drained_at = before,
        }
        let mut is_lost = false;
        let each = &mut |item: FeedItem<'_>| match item {
            FeedItem::Message { sequence, message } => backlog.push(sequence, message),
            FeedItem::Gap { .. } => is_lost = true,
            FeedItem::EndOfSession => backlog.is_complete = true,
            FeedItem::SessionBegan(_) => {}
        };
        if let Some(size) = size {
            recovery.take(&datagram[..size], each);
        }
        if recovery.is_missing()
            && let Some(answer) = self.retransmission.receive(datagram)
        {
            recovery.take(answer, each);
        }
        let now = Nanos((before - self.began).as_nanos().try_into().unwrap_or(u64::MAX));
        if let Some(request) = recovery.request(now) {
            self.retransmission.send(&request);
        }
        recovery.give_up(each);
        if is_lost {
            return Err(feed_failed(io::Error::other(
                "messages are lost, and feed.requests does not answer",
            )));
        }
        Ok(size.is_some())
    }
}
