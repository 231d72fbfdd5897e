//! Load: traders that enter, replace and cancel orders as fast as the exchange answers. When they
//! lose their connection, they log in again, request the missed messages and some older ones, and
//! repeat the orders that were not answered.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};

use rialto::client::{ClientError, Credentials};
use rialto::types::{Nanos, Quantity, Side, UserRefNum};
use rialto::wire::ouch::{Cancel, Enter, Options, Outbound, Replace};
use rialto_harness::{Node, Rng, SOON, order, price, wait_for};
use rialto_traders::generator::{
    Error, Flow, Generator, Heard, Idle, Load, Outbox, Pace, Sockets, StreamPosition, Turn,
};

use crate::replay::{port_stream, read_log};

/// The traders' ports.
pub(crate) const PORTS: [&str; 4] = ["ALFA01", "ALFA02", "BETA01", "BETA02"];
/// Maximum number of unanswered orders of a trader at a time.
const WINDOW: usize = 32;
/// The number of a trader's only session.
const SESSION: usize = 0;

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
            let trader = Trader::new(port, nodes, random, tell.clone());
            let (stop, is_paused) = (Arc::clone(&stop), Arc::clone(&is_paused));
            thread::spawn(move || trader.trade(&stop, &is_paused))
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
    credentials: Credentials,
    generator: Generator<Sockets, Orders>,
    is_connected: bool,
    /// Number of logins.
    pub(crate) logins: u32,
}

/// What a trader has sent and heard.
struct Orders {
    port: &'static str,
    random: Rng,
    /// Every message of the stream, in order.
    stream: Vec<Vec<u8>>,
    last_ref: u32,
    /// Orders that were sent and not answered yet.
    unanswered: BTreeMap<u32, Enter>,
}

impl Trader {
    fn new(port: &'static str, nodes: &[Node], random: Rng, tell: Sender<()>) -> Self {
        let sockets = Sockets::new(nodes.iter().map(|node| node.site.order_entry)).unwrap();
        let mut generator = Generator::new(sockets, tell, Idle::Sleep);
        let unanswered = BTreeMap::new();
        generator.add(Orders { port, random, stream: Vec::new(), last_ref: 0, unanswered });
        let credentials = nodes[0].site.credentials(port);
        Self { port, credentials, generator, is_connected: false, logins: 0 }
    }

    /// Every message that it has heard, in order.
    pub(crate) fn stream(&self) -> &[Vec<u8>] {
        &self.generator.flow(SESSION).stream
    }

    fn trade(mut self, stop: &AtomicBool, is_paused: &AtomicBool) -> Self {
        loop {
            let stopping = stop.load(Ordering::Relaxed);
            if stopping || is_paused.load(Ordering::Relaxed) {
                self.generator.stop();
            } else if self.generator.next_due().is_none() {
                self.generator.follow(Load { window: WINDOW, ..Load::of(Pace::Full) });
            }
            if stopping && self.generator.in_flight() == 0 {
                return self;
            }
            self.cycle();
        }
    }

    /// Receives everything that the event log has for this port now, and checks that the stream
    /// equals the log. A cancel sent last may add messages meanwhile.
    pub(crate) fn hears_its_stream(&mut self, events: &Path) {
        let length = port_stream(&read_log(events), self.port).len();
        // It has sent no heartbeats while the test read the log, so it may have to log in again.
        while self.stream().len() < length {
            self.cycle();
        }
        let stream = port_stream(&read_log(events), self.port);
        assert!(stream.starts_with(self.stream()), "{} heard another stream", self.port);
    }

    /// A node closes connections when it is killed, or they are silent. Other errors fail.
    fn cycle(&mut self) {
        if !self.is_connected {
            self.come_back();
        }
        match self.generator.cycle(Nanos::MAX) {
            Ok(_) => {}
            Err(Error::Session(ClientError::Closed | ClientError::Io { .. })) => {
                self.is_connected = false;
            }
            Err(error) => panic!("{}: {error}", self.port),
        }
    }

    /// Logs in again, requests the stream from a random message up to the next one, and repeats the
    /// unanswered orders. The exchange ignores those that it has already accepted; their answers
    /// are in the stream.
    fn come_back(&mut self) {
        let Self { port, credentials, generator, .. } = self;
        let known = generator.flow(SESSION).stream.len() as u64;
        let sequence = generator.send(SESSION, |orders, _, _| orders.random.between(1, known + 1));
        let from = StreamPosition { sequence, ..generator.position(SESSION) };
        wait_for("the trader logs in", || {
            match generator.log_in(SESSION, *credentials, from, SOON) {
                Err(Error::Session(ClientError::Refused(reason))) => panic!("{port}: {reason:?}"),
                Err(Error::Answer(why)) => panic!("{port}: {why}"),
                result => result.ok(),
            }
        });
        generator.send(SESSION, |orders, out, _| {
            for order in orders.unanswered.values() {
                out.enter(order, &Options::default());
            }
        });
        self.logins += 1;
        self.is_connected = true;
    }
}

impl Orders {
    fn below(&mut self, end: u32) -> u32 {
        self.random.below(end.into()).try_into().unwrap()
    }

    fn price_text(&mut self) -> String {
        format!("25.{:02}", self.below(20))
    }

    fn answered(&mut self, number: u32) {
        let order = self.unanswered.remove(&number);
        assert!(order.is_some(), "{}: a second answer to order {number}", self.port);
    }
}

impl Flow for Orders {
    /// Gets an item for each new message.
    type Tally = Sender<()>;

    /// An order. With some come a replace and a cancel of one of the last orders, in whatever state
    /// it is. These may get no answer, so they are not waited for.
    fn send(&mut self, _: Turn, out: &mut Outbox, _: &mut Self::Tally) {
        self.last_ref += 1;
        let number = self.last_ref;
        let side = self.random.pick(&[Side::Buy, Side::Sell]);
        let symbol = self.random.pick(&["ACME", "GLOBX", "INITECH"]);
        let terms = order(side, 1 + self.below(300), symbol, &self.price_text());
        let order = Enter { user_ref_num: number.into(), ..terms };
        self.unanswered.insert(number, order);
        out.enter(&order, &Options::default());
        if self.below(3) == 0 {
            self.last_ref += 1;
            let original = UserRefNum(number.saturating_sub(self.below(20)));
            let quantity = Quantity(1 + self.below(300));
            let at = price(&self.price_text());
            let replace = Replace::new(original, UserRefNum(self.last_ref), quantity, at);
            out.replace(&replace, &Options::default());
        }
        if self.below(2) == 0 {
            let original = UserRefNum(number.saturating_sub(self.below(40)));
            out.cancel(&Cancel::new(original, Quantity::ZERO), &Options::default());
        }
    }

    fn hear(&mut self, heard: Heard<'_>, tell: &mut Self::Tally) -> Result<(), Error> {
        let Heard { message, sequence, .. } = heard;
        let index = usize::try_from(sequence).unwrap() - 1;
        if let Some(known) = self.stream.get(index) {
            assert!(known == message, "{}: another message {sequence}", self.port);
            return Ok(());
        }
        assert_eq!(index, self.stream.len(), "{}: a gap in the stream", self.port);
        match Outbound::parse(message).unwrap() {
            Outbound::Accepted(accepted, _) => self.answered(accepted.user_ref_num.get()),
            Outbound::Rejected(rejected, _) => self.answered(rejected.user_ref_num.get()),
            _ => {}
        }
        self.stream.push(message.to_vec());
        let _no_longer_counted = tell.send(());
        Ok(())
    }

    fn in_flight(&self) -> usize {
        self.unanswered.len()
    }
}
