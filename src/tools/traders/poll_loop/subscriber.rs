//! The demo's subscriber, which builds all order books from the feed alone.

use std::net::{SocketAddr, SocketAddrV4};
use std::{fmt, io};

use rialto_client::source::FeedSource;
use rialto_client::{BookBuilder, ClientError, FeedCounters, FeedItem, FeedOrder};
use rialto_protocol::types::BookDumpHeader;
use rialto_protocol::wire::mold;

/// A subscriber, with the books that it has built.
#[derive(Debug)]
pub struct Subscriber {
    group: SocketAddrV4,
    source: FeedSource,
    books: Books,
    /// The datagrams with messages that are still to come, up to the one that is discarded.
    until_loss: Option<u64>,
}

#[derive(Debug)]
struct Books {
    builder: BookBuilder,
    /// The sequence of the last message that is in the books, or lost.
    sequence: u64,
}

impl Subscriber {
    /// A subscriber that requests what it has missed from the server at `requests`, over a socket.
    pub fn recovering(group: SocketAddrV4, requests: SocketAddrV4) -> Result<Self, ClientError> {
        let requests = SocketAddr::V4(requests).into();
        Ok(Self::new(group, FeedSource::whole(Some(&requests), None)?, None))
    }

    /// A subscriber that shows the effect of a gap: it discards this datagram with messages,
    /// counted from 1, and requests nothing.
    pub fn losing(group: SocketAddrV4, datagram: u64) -> Self {
        Self::new(group, FeedSource::Plain(FeedOrder::new(true)), Some(datagram))
    }

    fn new(group: SocketAddrV4, source: FeedSource, until_loss: Option<u64>) -> Self {
        Self { group, source, books: Books::new(), until_loss }
    }

    /// The sequence of the last message that is in the books, or lost.
    pub const fn sequence(&self) -> u64 {
        self.books.sequence
    }

    /// The counts of received messages and of gaps.
    pub fn counters(&self) -> FeedCounters {
        self.source.counters()
    }

    /// The number of messages that it got by a request.
    pub fn recovered(&self) -> u64 {
        self.source.recovered()
    }

    /// Writes the books in the format of `rialto run --books-out`.
    pub fn write_books(&self, out: &mut impl fmt::Write) -> fmt::Result {
        let Books { builder, sequence } = &self.books;
        let complete = self.source.is_complete() && builder.anomalies() == 0;
        let gaps = self.counters().gaps;
        builder.write(BookDumpHeader { sequence: *sequence, gaps, complete }, out)
    }

    pub(super) const fn group(&self) -> SocketAddrV4 {
        self.group
    }

    /// Whether the subscriber has heard the feed, and awaits no retransmission.
    pub(super) fn has_caught_up(&self) -> bool {
        self.source.session().is_some() && !self.source.is_recovering()
    }

    pub(super) fn take(&mut self, datagram: &[u8]) {
        if datagram.len() > mold::HEADER_BYTES {
            self.until_loss = self.until_loss.and_then(|left| left.checked_sub(1));
            if self.until_loss == Some(0) {
                return;
            }
        }
        self.source.take(datagram, &mut |item| self.books.take(item));
    }

    /// Requests the messages that are missing, if any.
    pub(super) fn recover(&mut self) -> io::Result<()> {
        if self.source.is_recovering() {
            self.source.recover(&mut |item| self.books.take(item))?;
        }
        Ok(())
    }
}

impl Books {
    fn new() -> Self {
        Self { builder: BookBuilder::new(), sequence: 0 }
    }

    fn take(&mut self, item: FeedItem<'_>) {
        match item {
            FeedItem::SessionBegan(_) => *self = Self::new(),
            FeedItem::Gap { first, count } => self.sequence = first + count - 1,
            FeedItem::Message { sequence, message } => {
                self.builder.apply(message);
                self.sequence = sequence;
            }
            FeedItem::EndOfSession => {}
        }
    }
}
