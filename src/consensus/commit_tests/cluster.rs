//! Three nodes with real logs, joined by a network in memory that records every message.

use std::assert_matches;
use std::collections::VecDeque;

use rialto_event_store::{Durability, LogKind, Options};
use rialto_protocol::types::{ClusterKey, Line, Nanos};
use tempfile::TempDir;

use crate::{
    Codec, CommandLog, Control, ControlState, Members, Moment, NoImages, Node, NodeId, NodeParts,
    PayloadMode, Proposed, STAGING_BYTES_MAX, Settings, StoreFailure, Timing, Transport,
};

pub(super) const HOSTS: [u32; 3] = [1, 2, 3];
pub(super) const KEY: [u8; ClusterKey::BYTES] = [7; ClusterKey::BYTES];
/// The kind of a health report.
const REPORT: u8 = 42;

/// A message that was sent; `to` is `None` for a multicast.
#[derive(Clone, Debug)]
pub(super) struct Sent {
    pub(super) from: u32,
    pub(super) to: Option<u32>,
    pub(super) bytes: Vec<u8>,
}

impl Sent {
    pub(super) fn kind(&self) -> u8 {
        self.bytes[5]
    }
}

/// The messages that one node sends in one call.
#[derive(Debug, Default)]
pub(super) struct Outbox(Vec<(Option<u32>, Vec<u8>)>);

impl Transport for Outbox {
    fn send(&mut self, host: u32, message: &[u8]) {
        self.0.push((Some(host), message.to_vec()));
    }

    fn publish(&mut self, message: &[u8]) {
        self.0.push((None, message.to_vec()));
    }
}

pub(super) type Member = Node<CommandLog, Kept>;

/// A cluster whose host 1 leads.
pub(super) struct Cluster {
    /// `None` while a host is down.
    nodes: [Option<Member>; 3],
    inboxes: [VecDeque<Vec<u8>>; 3],
    pub(super) keys: [ClusterKey; 3],
    payload: PayloadMode,
    /// For the hosts that start from now on.
    pub(super) timing: Timing,
    pub(super) now: Moment,
    pub(super) sent: Vec<Sent>,
    /// A host that the multicast does not reach.
    pub(super) deaf: Option<u32>,
    /// A host whose reports lack their last two words, as those of release 0.1.7 do.
    pub(super) too_old: Option<u32>,
    _logs: TempDir,
}

impl Cluster {
    /// Starts a cluster.
    pub(super) fn new(payload: PayloadMode) -> Self {
        let logs = tempfile::tempdir().unwrap();
        let disks = HOSTS.map(|host| {
            let (path, options) =
                (logs.path().join(host.to_string()), Options::new(LogKind::Commands, 4 << 20));
            let log = CommandLog::open(&path, options, &mut |_, _| ());
            let members = Members::first(&HOSTS, &[]);
            (log.unwrap().0, Kept(ControlState { term: 0, vote: 0, members, members_index: 0 }))
        });
        let mut cluster = Self {
            nodes: Default::default(),
            inboxes: Default::default(),
            keys: HOSTS.map(|_| ClusterKey::ring(KEY, &[])),
            payload,
            timing: Timing::DEFAULT,
            now: Moment { monotonic: Nanos::SECOND, wall: Nanos::from_secs(1_772_461_800) },
            sent: Vec::new(),
            deaf: None,
            too_old: None,
            _logs: logs,
        };
        for (host, disk) in HOSTS.into_iter().zip(disks) {
            cluster.start(host, disk);
        }
        cluster.act(1, |node, now, out| node.campaign(now, out).unwrap().unwrap());
        cluster.pass(Nanos::from_millis(50));
        assert!(cluster.node(1).is_serving());
        cluster
    }

    pub(super) fn start(&mut self, host: u32, (log, kept): (CommandLog, Kept)) {
        let settings = Settings {
            cluster: 1,
            key: self.keys[place(host)].clone(),
            id: NodeId::first(host),
            voters: HOSTS.into(),
            learners: Vec::new(),
            payload: self.payload,
            durability: Durability::Memory,
            campaigns: false,
            observes: false,
            timing: self.timing,
            staging_bytes_max: STAGING_BYTES_MAX,
            supports: 1,
            seed: 1,
        };
        let node = Node::open(NodeParts {
            settings,
            log,
            images: Box::new(NoImages),
            control: kept,
            probed_mtu: None,
            first_image_source: 0,
            now: self.now,
        });
        self.nodes[place(host)] = Some(node.unwrap());
    }

    pub(super) fn stop(&mut self, host: u32) -> (CommandLog, Kept) {
        self.nodes[place(host)].take().unwrap().into_parts()
    }

    pub(super) fn node(&self, host: u32) -> &Member {
        self.nodes[place(host)].as_ref().unwrap()
    }

    /// The index of each node's last committed frame.
    pub(super) fn committed(&self) -> [u64; 3] {
        HOSTS.map(|host| self.node(host).committed())
    }

    /// Lets a node act if it runs, and puts its messages into the inboxes.
    pub(super) fn act(&mut self, host: u32, what: impl FnOnce(&mut Member, Moment, &mut Outbox)) {
        let Some(node) = &mut self.nodes[place(host)] else { return };
        let mut out = Outbox::default();
        what(node, self.now, &mut out);
        for (to, mut bytes) in out.0 {
            if self.too_old == Some(host) && bytes[5] == REPORT {
                bytes = codec().shortened(&bytes, 16);
            }
            for other in HOSTS.into_iter().filter(|other| *other != host) {
                if to.map_or(self.deaf != Some(other), |to| to == other) {
                    self.post(other, &bytes);
                }
            }
            self.sent.push(Sent { from: host, to, bytes });
        }
    }

    pub(super) fn post(&mut self, host: u32, message: &[u8]) {
        self.inboxes[place(host)].push_back(message.to_vec());
    }

    /// One duty cycle of a node, as the replica runs it.
    pub(super) fn cycle(&mut self, host: u32) {
        let burst = std::mem::take(&mut self.inboxes[place(host)]);
        self.act(host, |node, now, out| {
            for message in &burst {
                node.take(now, message, out).unwrap();
            }
            node.do_work(now, out).unwrap();
        });
    }

    /// Runs the nodes until no message is under way. No time passes.
    pub(super) fn settle(&mut self) {
        loop {
            for host in [2, 3, 1] {
                self.cycle(host);
            }
            if self.inboxes.iter().all(VecDeque::is_empty) {
                return;
            }
        }
    }

    pub(super) fn pass(&mut self, time: Nanos) {
        let step = Nanos::from_micros(100);
        for _ in 0..time.0 / step.0 {
            let Moment { monotonic, wall } = self.now;
            self.now = Moment { monotonic: monotonic.after(step), wall: wall.after(step) };
            self.settle();
        }
    }

    /// Has the leader propose a frame of this many lines.
    pub(super) fn propose(&mut self, lines: usize) {
        let mut record = Line::ZERO;
        (record.0[0], record.0[1]) = (1, 1);
        let (payload, count) = (vec![record; lines], u16::try_from(lines).unwrap());
        self.act(1, |node, now, out| {
            let proposed = node.propose_lines(now, count, &payload, out).unwrap();
            assert_matches!(proposed, Proposed::Appended { .. });
        });
    }

    /// The messages that `what` causes.
    pub(super) fn record(&mut self, what: impl FnOnce(&mut Self)) -> Vec<Sent> {
        self.sent.clear();
        what(self);
        std::mem::take(&mut self.sent)
    }

    /// Commits a frame on the leader, and returns the messages that it took.
    pub(super) fn commit(&mut self, lines: usize) -> Vec<Sent> {
        let before = self.node(1).committed();
        let sent = self.record(|cluster| {
            cluster.propose(lines);
            cluster.settle();
        });
        assert_eq!(self.node(1).committed(), before + 1);
        sent
    }
}

/// The codec of the cluster, until its key is rotated.
pub(super) fn codec() -> Codec {
    Codec::new(1, &ClusterKey::new(KEY))
}

const fn place(host: u32) -> usize {
    host as usize - 1
}

/// A control file in memory.
#[derive(Debug)]
pub(super) struct Kept(ControlState);

impl Control for Kept {
    fn state(&self) -> &ControlState {
        &self.0
    }

    fn save(&mut self, state: &ControlState) -> Result<(), StoreFailure> {
        self.0 = state.clone();
        Ok(())
    }

    fn refound(&mut self, state: &ControlState, _: NodeId) -> Result<(), StoreFailure> {
        self.save(state)
    }
}
