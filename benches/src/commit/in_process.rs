//! Runs three nodes in one thread, and measures the cost of a batch for the leader and for all
//! nodes.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use rialto::consensus::{Moment, Proposed, Transport};
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::Nanos;

use super::member::{Member, member, moment};
use super::{Batches, with_logs};
use crate::error::BenchError;

const HOSTS: u32 = 3;
/// The results of a round of batches.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    /// Number of batches.
    pub(super) batches: u32,
    /// The leader's time per batch: the median.
    pub(super) leader: Duration,
    /// CPU time of the thread for all batches on all nodes.
    pub(super) whole: Nanos,
}

/// Lets three nodes commit `count` batches, with `in_flight` of them at a time.
pub(super) fn in_process(
    directory: &Path,
    batches: &Batches,
    count: u32,
    in_flight: u32,
) -> Result<Round, BenchError> {
    with_logs(directory, || Cluster::begin(directory)?.agree(batches, count / in_flight, in_flight))
}

struct Cluster {
    since: Instant,
    leader: Member,
    followers: Vec<Member>,
    /// Messages from the leader and to the leader.
    sent: Queue,
    received: Queue,
}

impl Cluster {
    fn begin(directory: &Path) -> Result<Self, BenchError> {
        let since = Instant::now();
        let mut members: Vec<_> = (1..=HOSTS)
            .map(|host| member(directory, host, HOSTS, moment(since)))
            .collect::<Result<_, _>>()?;
        let followers = members.split_off(1);
        let leader = members.pop().expect("the first");
        let [sent, received] = [Queue::default(), Queue::default()];
        let mut cluster = Self { since, leader, followers, sent, received };
        cluster.leader.campaign(moment(since), &mut cluster.sent)?.expect("it votes");
        while !cluster.leader.is_serving() {
            cluster.exchange(moment(since), &mut Duration::default())?;
        }
        Ok(cluster)
    }

    /// Delivers all messages. Adds the time that the leader takes to `leader`.
    fn exchange(&mut self, now: Moment, leader: &mut Duration) -> Result<(), BenchError> {
        for follower in &mut self.followers {
            for message in self.sent.messages(follower.id().host) {
                follower.receive(now, message, &mut self.received)?;
            }
            follower.do_work(now, &mut self.received)?;
        }
        self.sent.clear();
        let begin = Instant::now();
        for message in self.received.messages(self.leader.id().host) {
            self.leader.receive(now, message, &mut self.sent)?;
        }
        self.leader.do_work(now, &mut self.sent)?;
        *leader += begin.elapsed();
        self.received.clear();
        Ok(())
    }

    fn agree(mut self, of: &Batches, rounds: u32, in_flight: u32) -> Result<Round, BenchError> {
        let mut payloads = of.cycle(rounds * in_flight);
        let mut times = Vec::new();
        let begin = thread_cpu_time();
        for _ in 0..rounds {
            let now = moment(self.since);
            let mut leader = Duration::ZERO;
            let mut last = 0;
            for payload in payloads.by_ref().take(in_flight as usize) {
                let begin = Instant::now();
                let payload = payload.clone();
                let proposed = self.leader.propose(now, of.commands, payload, &mut self.sent)?;
                leader += begin.elapsed();
                let Proposed::Appended { index } = proposed else {
                    return Err(BenchError::NotProposed);
                };
                last = index;
            }
            while self.leader.committed() < last {
                self.exchange(now, &mut leader)?;
            }
            times.push(leader / in_flight);
        }
        let whole = thread_cpu_time().since(begin);
        times.sort_unstable();
        let leader = times.get(times.len() / 2).copied().unwrap_or_default();
        Ok(Round { batches: rounds * in_flight, leader, whole })
    }
}

/// A queue of messages, each for one host or for all.
#[derive(Debug, Default)]
struct Queue {
    bytes: Vec<u8>,
    messages: Vec<(Option<u32>, Range<usize>)>,
}

impl Queue {
    fn messages(&self, host: u32) -> impl Iterator<Item = &[u8]> {
        let of = self.messages.iter().filter(move |(to, _)| to.is_none_or(|to| to == host));
        of.map(|(_, message)| &self.bytes[message.clone()])
    }

    fn clear(&mut self) {
        self.bytes.clear();
        self.messages.clear();
    }

    fn push(&mut self, to: Option<u32>, message: &[u8]) {
        let begin = self.bytes.len();
        self.bytes.extend_from_slice(message);
        self.messages.push((to, begin..self.bytes.len()));
    }
}

impl Transport for Queue {
    fn send(&mut self, host: u32, message: &[u8]) {
        self.push(Some(host), message);
    }

    fn publish(&mut self, message: &[u8]) {
        self.push(None, message);
    }
}
