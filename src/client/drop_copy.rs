//! A firm's drop copy: the venue's answers to all of its ports, in one stream.

use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto_protocol::types::{AccountId, Nanos, PortName, Side, Symbol, UserRefNum};

use super::lockstep::{HEADER_BYTES, Item};
use super::{ClientError, Event, Settings};
use crate::strategy::event::Answer;
use crate::strategy::orders::Name;
use crate::strategy::port::{POLL, Port};
use crate::strategy::settings::CredentialsFile;

/// Reads the copies of the whole day, each once and in order, also across a failover.
#[derive(Debug)]
pub struct DropCopy {
    port: Port,
    items: Vec<u8>,
    /// The offset of the next item.
    next: usize,
    orders: HashMap<(PortName, Name), CopiedOrder>,
}

/// A message to one of the firm's ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Copied {
    /// The venue's time of day.
    pub time: Nanos,
    /// The port; blank in the messages of the day's start and end.
    pub port: PortName,
    /// The port's channel.
    pub channel: u8,
    /// The order that the message is about. `None` if that was not accepted today, or if the day
    /// ended before the venue had told the decimals of its symbol.
    pub order: Option<CopiedOrder>,
    /// The message. Its numbers are the venue's, which are unique within port and channel and
    /// change with each replace. Its price is in the feed's unit if there is an `order`.
    pub event: Event,
}

/// The facts of an order that only its acceptance has, and not its fills.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CopiedOrder {
    /// Its account.
    pub account: AccountId,
    /// Its symbol.
    pub symbol: Symbol,
    /// Its side.
    pub side: Side,
}

impl DropCopy {
    /// Logs in to the port of [`Settings::user`], which must be of the kind `drop_copy`. It needs
    /// no feed.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn connect(settings: &Settings) -> Result<Self, ClientError> {
        let port = Port::open(&CredentialsFile::read(settings)?, settings)?;
        Ok(Self { port, items: Vec::new(), next: 0, orders: HashMap::default() })
    }

    /// Whether the day has ended, and all its copies were returned.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.port.has_ended && self.next == self.items.len()
    }

    /// Waits up to `timeout` for the next copy; with zero it needs no thread of its own. Call it at
    /// least once a second, because it sends the heartbeats. The first copy of a symbol, and a
    /// failover, can take longer.
    ///
    /// # Errors
    /// [`ClientError`], as of [`Venue::receive`](crate::Venue::receive).
    pub fn next_copy(&mut self, timeout: Duration) -> Result<Option<Copied>, ClientError> {
        let start = Instant::now();
        while self.next == self.items.len() {
            self.items.clear();
            self.next = 0;
            self.port.read(timeout.saturating_sub(start.elapsed()).min(POLL), &mut self.items)?;
            self.learn_scales()?;
            if self.items.is_empty() && (self.port.has_ended || start.elapsed() >= timeout) {
                return Ok(None);
            }
        }
        let Some(item) = Item::first_of(&self.items[self.next..]) else { return Ok(None) };
        self.next += item.size();
        let Some(Answer { mut event, time, options, .. }) = Answer::decode(item.message) else {
            let time = Nanos::ZERO;
            let event = Event::Other;
            return Ok(Some(Copied {
                time,
                port: PortName::BLANK,
                channel: 0,
                order: None,
                event,
            }));
        };
        let port = if options.port == [0; 6] { PortName::BLANK } else { PortName(options.port) };
        let channel = options.user_ref_idx;
        let key = (port, Name { channel, number: event.number().unwrap_or(UserRefNum::NONE) });
        if let Some(order) = event.acceptance() {
            if port == PortName::BLANK {
                let source = std::io::Error::other("this is a port for orders; name a drop copy's");
                return Err(ClientError::Io { action: "read the drop copy", source });
            }
            let account = options.account;
            self.orders
                .insert(key, CopiedOrder { account, symbol: order.symbol, side: order.side });
        }
        if let Event::Modified { side, .. } = event
            && let Some(order) = self.orders.get_mut(&key)
        {
            order.side = side;
        }
        let mut order = None;
        if !matches!(event, Event::Rejected { .. } | Event::MassCanceled { .. })
            && let Some(known) = self.orders.get(&key)
            && let Some(scale) = self.port.known_scale(known.symbol)
        {
            event.rescale(scale);
            order = Some(*known);
        }
        Ok(Some(Copied { time, port, channel, order, event }))
    }

    /// Asks for the decimals at once, because the day may end before the program is at the copy.
    fn learn_scales(&mut self) -> Result<(), ClientError> {
        let mut at = 0;
        while let Some(item) = Item::first_of(&self.items[at..]) {
            let message = at + HEADER_BYTES..at + item.size();
            at = message.end;
            self.port.learn_scale_of(message, &mut self.items)?;
        }
        Ok(())
    }
}
