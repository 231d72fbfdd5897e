//! Load: traders that enter, replace and cancel orders as fast as the exchange answers. When they
//! lose their connection, they log in again, request the missed messages and some older ones, and
//! repeat the orders that were not answered.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto::client::{ClientError, Credentials, Incoming, SessionClient};
use rialto::types::{Quantity, SessionId, Side, UserRefNum};
use rialto::wire::ouch::{Cancel, Enter, Options, Outbound, Replace};
use rialto_harness::{Node, Rng, SOON, order, price, wait_for};

use crate::replay::{port_stream, read_log};

/// The traders' ports.
pub(crate) const PORTS: [&str; 4] = ["ALFA01", "ALFA02", "BETA01", "BETA02"];
/// Maximum number of unanswered orders of a trader at a time.
const WINDOW: usize = 32;

/// Several traders at work.
pub(crate) struct Traffic {
    stop: Arc<AtomicBool>,
    #[cfg_attr(not(feature = "aeron"), expect(dead_code))]
    is_paused: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Trader>>,
    /// Receives an item for each message that a trader receives.
    heard: Receiver<()>,
}

impl Traffic {
    /// Starts the traders, each with its own random numbers derived from `seed`.
    pub(crate) fn start(node: &Node, seed: u64) -> Self {
        Self::start_at(std::slice::from_ref(node), seed)
    }

    /// As [`Traffic::start`], at whichever of `nodes` serves. The first has founded their cluster.
    pub(crate) fn start_at(nodes: &[Node], seed: u64) -> Self {
        let [stop, is_paused] = [false; 2].map(|flag| Arc::new(AtomicBool::new(flag)));
        let (tell, heard) = channel();
        let trade = |(port, number): (&'static str, u64)| {
            let random = Rng::new(seed.wrapping_mul(1_000).wrapping_add(number));
            let credentials = nodes[0].site.credentials(port);
            let addresses = nodes.iter().map(|node| node.site.order_entry).collect();
            let trader = Trader::new(port, addresses, credentials, random);
            let (stop, is_paused, tell) = (Arc::clone(&stop), Arc::clone(&is_paused), tell.clone());
            thread::spawn(move || trader.trade(&stop, &is_paused, &tell))
        };
        let threads = PORTS.into_iter().zip(0..).map(trade).collect();
        Self { stop, is_paused, threads, heard }
    }

    /// While paused, the traders enter no new orders. Their funds last for some 300,000.
    #[cfg(feature = "aeron")]
    pub(crate) fn pause(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Relaxed);
    }

    /// Waits until the traders have received `count` more messages in total.
    pub(crate) fn wait(&self, count: usize) {
        for _ in 0..count {
            self.heard.recv_timeout(SOON).expect("the traders receive nothing");
        }
    }

    /// As [`Traffic::wait`], without the messages received so far.
    pub(crate) fn wait_for_new(&self, count: usize) {
        self.heard.try_iter().for_each(drop);
        self.wait(count);
    }

    /// Stops the traders when all their orders are answered, and returns them.
    pub(crate) fn finish(self) -> Vec<Trader> {
        self.stop.store(true, Ordering::Relaxed);
        // The received messages are no longer counted.
        drop(self.heard);
        self.threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    }
}

/// A trader.
pub(crate) struct Trader {
    pub(crate) port: &'static str,
    addresses: Vec<SocketAddr>,
    credentials: Credentials,
    session: Option<SessionClient>,
    /// The session id of the day, blank before the first login.
    day: SessionId,
    random: Rng,
    /// Every message of the stream, in order.
    pub(crate) stream: Vec<Vec<u8>>,
    last_ref: u32,
    /// Orders that were sent and not answered yet.
    unanswered: BTreeMap<u32, Enter>,
    /// Number of logins.
    pub(crate) logins: u32,
}

impl Trader {
    fn new(
        port: &'static str,
        addresses: Vec<SocketAddr>,
        credentials: Credentials,
        random: Rng,
    ) -> Self {
        Self {
            port,
            addresses,
            credentials,
            session: None,
            day: SessionId::BLANK,
            random,
            stream: Vec::new(),
            last_ref: 0,
            unanswered: BTreeMap::new(),
            logins: 0,
        }
    }

    fn trade(mut self, stop: &AtomicBool, is_paused: &AtomicBool, tell: &Sender<()>) -> Self {
        loop {
            let stopping = stop.load(Ordering::Relaxed);
            if stopping && self.unanswered.is_empty() {
                return self;
            }
            let is_quiet = stopping || is_paused.load(Ordering::Relaxed);
            let room = if is_quiet { 0 } else { WINDOW - self.unanswered.len() };
            let worked = self.send(room).and_then(|()| self.hear(tell));
            if let Err(error) = worked {
                self.lost(&error);
            }
        }
    }

    /// Receives until the stream has `length` messages.
    fn listen_until(&mut self, length: usize) {
        let (tell, _) = channel();
        while self.stream.len() < length {
            // It has sent no heartbeats while the test read the log, so it may have timed out.
            if let Err(error) = self.hear(&tell) {
                self.lost(&error);
            }
        }
    }

    /// Receives everything that the event log has for this port now, and checks that the stream
    /// equals the log. A cancel sent last may add messages meanwhile.
    pub(crate) fn hears_its_stream(&mut self, events: &Path) {
        self.listen_until(port_stream(&read_log(events), self.port).len());
        let stream = port_stream(&read_log(events), self.port);
        let heard = self.stream.as_slice();
        assert!(stream.starts_with(heard), "{} heard something else than its stream", self.port);
    }

    /// A node closes connections when it is killed, or they are silent. Other errors fail.
    fn lost(&mut self, error: &ClientError) {
        let is_loss = matches!(error, ClientError::Closed | ClientError::Io { .. });
        assert!(is_loss, "{}: {error}", self.port);
        self.session = None;
    }

    fn session(&mut self) -> Result<&mut SessionClient, ClientError> {
        if self.session.is_none() {
            self.come_back()?;
        }
        Ok(self.session.as_mut().expect("just made"))
    }

    /// Logs in again, requests the stream from a random message up to the next one, and repeats the
    /// unanswered orders. The exchange ignores those that it has already accepted; their answers
    /// are in the stream.
    fn come_back(&mut self) -> Result<(), ClientError> {
        let next = 1 + self.random.index(self.stream.len() + 1) as u64;
        let mut addresses = self.addresses.iter().cycle();
        let mut session = wait_for("the trader logs in", || {
            match SessionClient::login(*addresses.next()?, self.credentials, self.day, next, SOON) {
                Err(ClientError::Refused(reason)) => panic!("{}: {reason:?}", self.port),
                result => result.ok(),
            }
        });
        assert_eq!(session.next_sequence(), next);
        self.day = session.session();
        for order in self.unanswered.values() {
            session.enter(order, &Options::default())?;
        }
        session.flush()?;
        self.logins += 1;
        self.session = Some(session);
        Ok(())
    }

    fn send(&mut self, room: usize) -> Result<(), ClientError> {
        for _ in 0..room {
            let number = self.last_ref + 1;
            let side = if self.random.index(2) == 0 { Side::Buy } else { Side::Sell };
            let symbol = ["ACME", "GLOBX", "INITECH"][self.random.index(3)];
            let quantity = u32::try_from(1 + self.random.index(300)).unwrap();
            let at = format!("25.{:02}", self.random.index(20));
            let order = Enter { user_ref_num: number.into(), ..order(side, quantity, symbol, &at) };
            let cancel = (self.random.index(2) == 0).then(|| {
                // One of the last orders, in whatever state it is.
                let back = u32::try_from(self.random.index(40)).unwrap();
                Cancel::new(UserRefNum(number.saturating_sub(back)), Quantity::ZERO)
            });
            let replace = (self.random.index(3) == 0).then(|| {
                let back = u32::try_from(self.random.index(20)).unwrap();
                let (original, new) = (number.saturating_sub(back), number + 1);
                let quantity = u32::try_from(1 + self.random.index(300)).unwrap();
                let at = price(&format!("25.{:02}", self.random.index(20)));
                Replace::new(UserRefNum(original), UserRefNum(new), Quantity(quantity), at)
            });
            // Log in before this order is added, because a login sends all unanswered orders.
            self.session()?;
            self.last_ref = number;
            self.unanswered.insert(number, order);
            let session = self.session()?;
            session.enter(&order, &Options::default())?;
            // Replaces and cancels may get no answer, so they are not waited for.
            if let Some(replace) = replace {
                session.replace(&replace, &Options::default())?;
                self.last_ref += 1;
            }
            let session = self.session()?;
            if let Some(cancel) = cancel {
                session.cancel(&cancel, &Options::default())?;
            }
        }
        Ok(())
    }

    /// Processes the received messages, and waits briefly if there are none.
    fn hear(&mut self, tell: &Sender<()>) -> Result<(), ClientError> {
        let mut wait = Duration::from_millis(1);
        loop {
            let session = self.session()?;
            let expected = session.next_sequence();
            let (sequence, message) = match session.receive(wait)? {
                None => return Ok(()),
                Some(Incoming::EndOfSession) => panic!("nobody ended the day"),
                Some(Incoming::Message { sequence, message }) => (sequence, message.to_vec()),
            };
            assert_eq!(sequence, expected);
            let known = self.stream.get(usize::try_from(sequence).unwrap() - 1);
            if let Some(known) = known {
                assert!(*known == message, "{}: another message {sequence}", self.port);
                continue;
            }
            match Outbound::parse(&message).unwrap() {
                Outbound::Accepted(accepted, _) => self.answered(accepted.user_ref_num.get()),
                Outbound::Rejected(rejected, _) => self.answered(rejected.user_ref_num.get()),
                _ => {}
            }
            self.stream.push(message);
            let _ = tell.send(());
            wait = Duration::ZERO;
        }
    }

    fn answered(&mut self, number: u32) {
        let order = self.unanswered.remove(&number);
        assert!(order.is_some(), "{}: a second answer to order {number}", self.port);
    }
}
