//! A command log gives the same event log, byte for byte, whichever threads run the agents.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use rialto::agent::{Agent, AgentThread, Composite, Idle, ReadyFlag, StopFlag, WorkResult};
use rialto::counters::CounterBlock;
use rialto::engine::{EngineAgent, EngineParts, FrameList, RecoveredEngine, RecoveryParts};
use rialto::event_store::{LogKind, Options, Reader, Writer};
use rialto::market_data::{FeedStart, MarketData, MarketDataParts, Publishes};
use rialto::net::{DATAGRAM_LINES_MAX, Datagram};
use rialto::ring::{Consumer, ring};
use rialto::types::{FrameSink as _, Nanos};
use rialto::wire::mold::{Body, Packet};
use rialto_harness::{Broker, COMPOSITE, Node, PLACEMENTS, SOON, Setup, Site, eventually};

use crate::replay::{
    assert_same_frames, copy_files, last_feed_sequence, new_engine, port_stream, read_log,
    stop_and_replay,
};
use crate::traffic::Traffic;

const SEGMENT_BYTES: u64 = 4 << 20;

/// A node that has traded, was killed, and has traded again.
fn after_some_trade(placement: &'static str) -> Node {
    let mut node = Node::start_with(&Setup { placement, ..Setup::default() });
    let traffic = Traffic::start(&node, 3);
    traffic.wait(3_000);
    node.crash_and_restart();
    traffic.wait(1_000);
    let traders = traffic.finish();
    for mut trader in traders {
        trader.hears_its_stream(&node.site.events());
    }
    node
}

#[test]
fn a_node_trades_and_recovers_under_every_placement() {
    for placement in PLACEMENTS {
        let mut node = after_some_trade(placement);
        let books = stop_and_replay(&mut node).books();
        assert!(books.lines().count() > 3, "the books are not empty");
    }
}

#[test]
fn a_command_log_gives_the_same_events_and_feed_whichever_threads_run_the_agents() {
    let mut node = after_some_trade(COMPOSITE);
    node.stop_in_order();
    let commands = read_log(&node.site.commands());
    let expected = read_log(&node.site.events());
    let mut feeds = Vec::new();
    // The threads that run feeder, engine, market data and network.
    for placement in [[0, 0, 0, 0], [0, 1, 1, 0], [0, 0, 1, 1], [0, 1, 2, 3]] {
        for frames_per_cycle in [1, 50] {
            let logs = node.site.disk.join("pipeline");
            let feed = run_pipeline(&logs, &commands, &expected, placement, frames_per_cycle);
            assert_same_frames(&read_log(&logs.join("events")), &expected);
            feeds.push(feed);
            fs::remove_dir_all(&logs).unwrap();
        }
    }
    assert_eq!(feeds[0].len() as u64, last_feed_sequence(&expected));
    for feed in &feeds {
        assert!(*feed == feeds[0], "the messages of two feeds differ");
    }
}

/// Runs the agents after the sequencer with recorded commands, and returns the messages of the
/// feed.
fn run_pipeline(
    logs: &Path,
    commands: &FrameList,
    expected: &FrameList,
    placement: [usize; 4],
    frames_per_cycle: usize,
) -> BTreeMap<u64, Vec<u8>> {
    let open = |name: &str, kind| {
        Writer::open(&logs.join(name), Options::new(kind, SEGMENT_BYTES)).unwrap().0
    };
    let (to_feed, events) = (open("commands", LogKind::Commands), open("events", LogKind::Events));
    let reader = events.reader();
    let engine = new_engine(commands);
    let parts = RecoveryParts {
        engine,
        commands: to_feed.reader(),
        existing_events: reader.clone(),
        events,
    };
    let recovered = RecoveredEngine::replay(parts, &mut |_| ()).unwrap();
    let engine = EngineAgent::open(EngineParts::standalone(recovered));
    let (datagrams_in, datagrams) = ring(16 * 1024, DATAGRAM_LINES_MAX);
    let group = "239.1.2.3:4567".parse().unwrap();
    let market_data = MarketData::open(MarketDataParts {
        group,
        price_decimals: rialto::wire::itch::PRICE_DECIMALS,
        events: reader,
        start: FeedStart::AtReader,
        publishes: Publishes::InTerm(1),
        ready: ReadyFlag::default(),
        datagrams: datagrams_in,
        progress: std::sync::Arc::default(),
        published: CounterBlock::none(),
    })
    .unwrap();
    let frames = commands.clone();
    let feeder = Feeder { log: to_feed, frames, next: 0, frames_per_cycle };
    let (done, is_done) = channel();
    let network =
        Network { datagrams, messages: BTreeMap::new(), last: last_feed_sequence(expected), done };

    let stages: [Box<dyn Agent>; 4] =
        [Box::new(feeder), Box::new(engine), Box::new(market_data), Box::new(network)];
    let mut threads: BTreeMap<usize, Vec<Box<dyn Agent>>> = BTreeMap::new();
    for (stage, thread) in stages.into_iter().zip(placement) {
        threads.entry(thread).or_default().push(stage);
    }
    let stop = StopFlag::default();
    let idle = Idle::BackOff { sleep: Duration::from_micros(50) };
    let running: Vec<_> = threads
        .into_values()
        .map(|agents| {
            let agents = Composite::new(agents);
            AgentThread::spawn("pipeline", None, idle, stop.clone(), agents).unwrap()
        })
        .collect();
    let messages = is_done.recv_timeout(SOON).expect("the feed reaches its end");
    // After the last message of the feed there may be events that are not on the feed.
    let last = &expected.0.last().unwrap().0;
    let end = last.start.plus(last.frame_bytes());
    let written = Reader::open(&logs.join("events")).unwrap();
    eventually("the event log's end", || written.committed() == end);
    stop.stop();
    for thread in running {
        thread.join().unwrap();
    }
    messages
}

/// Appends recorded frames in place of the sequencer.
struct Feeder {
    log: Writer,
    frames: FrameList,
    next: usize,
    frames_per_cycle: usize,
}

impl Agent for Feeder {
    fn name(&self) -> &'static str {
        "feeder"
    }

    fn do_work(&mut self, _now: Nanos) -> WorkResult {
        let first = self.next;
        for (header, payload) in self.frames.0.iter().skip(first).take(self.frames_per_cycle) {
            self.log.frame(header, payload)?;
            self.next += 1;
        }
        self.log.commit(self.log.chain().end);
        Ok(self.next - first)
    }
}

/// Collects the messages in the datagrams of the feed.
struct Network {
    datagrams: Consumer,
    messages: BTreeMap<u64, Vec<u8>>,
    /// Number of the feed's last message.
    last: u64,
    done: Sender<BTreeMap<u64, Vec<u8>>>,
}

impl Agent for Network {
    fn name(&self) -> &'static str {
        "network"
    }

    fn do_work(&mut self, _now: Nanos) -> WorkResult {
        let Some(message) = self.datagrams.peek() else { return Ok(0) };
        let (_, payload) = Datagram::read(message).ok_or("no datagram")?;
        let packet = Packet::parse(payload)?;
        if let Body::Messages(messages) = packet.body {
            for (sequence, message) in (packet.sequence..).zip(messages) {
                assert!(self.messages.insert(sequence, message.to_vec()).is_none());
            }
        }
        self.datagrams.pop();
        if self.messages.len() as u64 == self.last {
            self.done.send(std::mem::take(&mut self.messages)).ok();
        }
        Ok(1)
    }
}

#[test]
fn a_copied_command_log_gives_an_equal_node_under_every_placement() {
    let mut original = after_some_trade(COMPOSITE);
    let books = original.stop_in_order();
    let expected = read_log(&original.site.events());
    for placement in PLACEMENTS {
        let site = Site::new(&Setup { placement, ..Setup::default() });
        copy_files(&original.site.commands(), &site.commands());
        copy_files(&original.site.disk.join("control"), &site.disk.join("control"));
        fs::copy(original.site.secrets(), site.secrets()).unwrap();
        let mut node = Node::start_at(site);
        let heard = Broker::login(&node, "BETA02").hears_bytes();
        assert_eq!(heard, port_stream(&expected, "BETA02")[0]);
        assert_eq!(node.stop_in_order(), books);
        let mut events = read_log(&node.site.events());
        assert!(events.0.len() > expected.0.len(), "the new node adds its own term");
        events.0.truncate(expected.0.len());
        assert_same_frames(&events, &expected);
    }
}
