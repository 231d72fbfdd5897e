//! The sockets of a live venue, turned into the items that a lockstep replay sends.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::str::FromStr;
use std::time::{Duration, Instant};
use std::{fs, io};

use rialto_protocol::types::{Nanos, SessionId};
use rialto_protocol::wire::ouch::{AccountQuery, Outbound};
use rialto_runtime::sys::wait::any_readable;
use serde_json::Value;

use super::lockstep::{END, FEED, Item, OUCH, TIME};
use super::{
    ClientError, Credentials, FeedItem, FeedRecovery, FeedSocket, Incoming, SessionClient,
    read_snapshot,
};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The interval of heartbeat checks and of repeated retransmission requests.
const POLL: Duration = Duration::from_millis(20);
/// How long the feed's end may come after that of the OUCH session.
const CLOSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Live {
    session: SessionClient,
    /// The feed's group, and the socket for retransmissions.
    sockets: [UdpSocket; 2],
    requests: SocketAddr,
    recovery: FeedRecovery,
    /// A time of the venue, and when it was heard.
    clock: (u64, Instant),
    has_ended: bool,
    has_feed_ended: bool,
}

fn unreadable(why: &dyn ToString) -> ClientError {
    ClientError::Io {
        action: "read the credentials file",
        source: io::Error::other(why.to_string()),
    }
}

fn setting<T: FromStr>(all: &Value, table: &str, key: &str) -> Result<T, ClientError> {
    let value = all[table][key].as_str().and_then(|text| text.parse().ok());
    value.ok_or_else(|| unreadable(&format!("{table}.{key} is missing or invalid")))
}

fn feed_failed(source: io::Error) -> ClientError {
    ClientError::Io { action: "follow the feed", source }
}

impl Live {
    /// Appends a snapshot to `items`. Also returns the port's next user reference number.
    pub(super) fn open(file: &Path, items: &mut Vec<u8>) -> Result<(Self, u32), ClientError> {
        let bytes =
            fs::read(file).map_err(|why| unreadable(&format!("{}: {why}", file.display())))?;
        let text = rialto_text::file::decode(bytes).map_err(|why| unreadable(&why))?;
        let all = &serde_json::from_str(&text).map_err(|why| unreadable(&why))?;
        let user: String = setting(all, "ouch", "user")?;
        let login = Credentials::new(&user, &setting::<String>(all, "secrets", &user)?);
        let login = login.ok_or_else(|| unreadable(&"the user or its secret is too long"))?;
        let mut session = SessionClient::login(
            setting(all, "ouch", "address")?,
            login,
            SessionId::BLANK,
            0,
            TIMEOUT,
        )?;
        session.send(&[AccountQuery::KIND])?;
        let (time, number) = loop {
            let Some(Incoming::Message { message, .. }) = session.receive(TIMEOUT)? else {
                return Err(ClientError::Timeout {
                    what: "answer to the Account Query",
                    after: TIMEOUT,
                });
            };
            if let Ok(Outbound::AccountAnswer(answer, _)) = Outbound::parse(message) {
                break (answer.timestamp.get(), answer.next_user_ref_num.get());
            }
        };
        let clock = (time, Instant::now());
        let group: SocketAddrV4 = setting(all, "feed", "group")?;
        let feed = if group.ip().is_multicast() {
            FeedSocket::join(group, setting(all, "feed", "interface")?)
        } else {
            FeedSocket::unicast(group)
        };
        let sockets = [
            feed?.into_socket(),
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).map_err(feed_failed)?,
        ];
        sockets.iter().try_for_each(|it| it.set_nonblocking(true)).map_err(feed_failed)?;
        let end = read_snapshot(setting(all, "feed", "snapshots")?, |message| {
            Item { kind: FEED, time, message }.append_to(items);
        })?;
        let mut recovery = FeedRecovery::behind_snapshot();
        recovery.begin(end.session, end.next, &mut |_| {});
        Ok((
            Self {
                session,
                sockets,
                requests: setting(all, "feed", "requests")?,
                recovery,
                clock,
                has_ended: false,
                has_feed_ended: false,
            },
            number,
        ))
    }

    /// After the session's end a message is dropped, as one in flight would be.
    pub(super) fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        if self.has_ended { Ok(()) } else { self.session.send(message) }
    }

    fn now(&self) -> u64 {
        self.clock.0 + u64::try_from(self.clock.1.elapsed().as_nanos()).unwrap_or(0)
    }

    /// Waits a moment, at most until `timer`, and appends what has arrived.
    pub(super) fn poll(
        &mut self,
        timer: Option<u64>,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        let left = timer.map_or(POLL, |due| Duration::from_nanos(due.saturating_sub(self.now())));
        let [group, requests] = &self.sockets;
        any_readable([self.session.as_fd(), group.as_fd(), requests.as_fd()], left.min(POLL))
            .map_err(feed_failed)?;
        self.read_feed(items)?;
        let time = self.now();
        while let Some(incoming) = self.session.receive(Duration::ZERO)? {
            let Incoming::Message { message, .. } = incoming else { return self.finish(items) };
            Item { kind: OUCH, time, message }.append_to(items);
        }
        Item { kind: TIME, time, message: &[] }.append_to(items);
        Ok(())
    }

    /// The feed may lag behind OUCH, and its end has the closing auction.
    fn finish(&mut self, items: &mut Vec<u8>) -> Result<(), ClientError> {
        self.has_ended = true;
        let start = Instant::now();
        while !self.has_feed_ended && start.elapsed() < CLOSE {
            any_readable(self.sockets.each_ref().map(UdpSocket::as_fd), POLL)
                .map_err(feed_failed)?;
            self.read_feed(items)?;
        }
        Item { kind: END, time: self.now(), message: &[] }.append_to(items);
        Ok(())
    }

    fn read_feed(&mut self, items: &mut Vec<u8>) -> Result<(), ClientError> {
        let (time, mut is_lost, mut datagram) = (self.now(), false, [0; 2_048]);
        let each = &mut |item: FeedItem<'_>| match item {
            FeedItem::Message { message, .. } => {
                Item { kind: FEED, time, message }.append_to(items);
            }
            FeedItem::Gap { .. } => is_lost = true,
            FeedItem::EndOfSession => self.has_feed_ended = true,
            FeedItem::SessionBegan(_) => {}
        };
        for socket in &self.sockets {
            if let Ok(size) = socket.recv(&mut datagram) {
                self.recovery.take(&datagram[..size], each);
            }
        }
        if let Some(request) = self.recovery.request(Nanos(time)) {
            self.sockets[1].send_to(&request, self.requests).map_err(feed_failed)?;
        }
        self.recovery.give_up(each);
        if is_lost {
            return Err(feed_failed(io::Error::other(
                "messages are lost, and feed.requests does not answer",
            )));
        }
        Ok(())
    }
}
