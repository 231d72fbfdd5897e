//! The part of the drill that runs in the private network: nodes, brokers, a subscriber, and faults
//! of the leader.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_client::{FeedOrder, FeedSocket};
use rialto_config::secrets::PortSecrets;
use rialto_console::{eprint, eprintln};
use rialto_event_store::Reader;
use rialto_local::children::Said;

use super::Args;
use super::aeron_feed::{self, AeronSubscriber};
use super::broker::{BrokerPlan, heard_of};
use super::fault::Fault;
use super::outcome::Outcome;
use crate::network::cluster::{Cluster, SOON, slow};
use crate::network::nodes::{INSIDE, SERVICE};
use crate::network::site;
use crate::network::site::{Directories, DurabilityArg};
use crate::{LabError, network};

/// Nodes of the cluster.
pub(super) const NODES: u32 = 3;
/// Undisturbed trading between two faults.
const CALM: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) fn run(args: &Args, memory: &Path) -> Result<(), LabError> {
    let ended = network::stop_flag()?;
    let setup = args.setup()?;
    let logs = match args.durability {
        DurabilityArg::Disk => args.dir.join("logs"),
        DurabilityArg::Memory => memory.to_owned(),
    };
    let directories = Directories { files: &args.dir, logs: &logs, shared_memory: memory };
    // The drill must not depend on how full this host's disk is.
    let mut settings = format!(
        "logs = {{ durability = '{}', refuse_orders_percent = 101, hand_over_percent = 101 }}\n",
        args.durability.name()
    );
    if args.cluster_backend == site::BackendArg::Dpdk {
        // The kernel keeps the members' addresses, so the port has one of another subnet.
        settings += "cluster.network = '10.9.2.0/24'\n";
        settings += "cluster.dpdk.device = 'net_af_packet1,iface=back'\n";
    }
    if args.aeron_feed {
        settings += &aeron_feed::tables(memory);
    }
    let cluster = Cluster::begin(&setup, directories, &settings)?;
    let subscriber = args.aeron_feed.then(|| AeronSubscriber::start(&cluster, &args.dir, memory));
    let outcome = Drill { cluster }.go(args, setup.election_ms, subscriber.transpose()?, &ended)?;
    outcome.tell(args.json, &args.dir)
}

/// A cluster whose leader is disturbed.
struct Drill {
    cluster: Cluster,
}

impl Drill {
    fn go(
        &mut self,
        args: &Args,
        election_ms: u32,
        subscriber: Option<AeronSubscriber>,
        ended: &AtomicBool,
    ) -> Result<Outcome, LabError> {
        let secrets = PortSecrets::read(&site::secrets(&args.dir))?;
        let stop = Arc::new(AtomicBool::new(false));
        let (back, backs) = channel();
        let heard_all = Arc::new(AtomicBool::new(false));
        let feed = follow_feed(Arc::clone(&heard_all))?;
        let brokers: Vec<BrokerPlan> = (0..args.brokers)
            .map(|number| BrokerPlan::new(number, args.brokers, args.rate, &secrets))
            .collect::<Result<_, _>>()?;
        let trading: Vec<_> = brokers
            .iter()
            .map(|broker| {
                let broker = broker.clone();
                let stop = Arc::clone(&stop);
                let back = back.clone();
                thread::spawn(move || broker.trade(&stop, &back))
            })
            .collect();
        let leader = self.cluster.leader().map_or(0, |at| self.cluster.sites[at].host);
        eprintln!(
            "drill: {NODES} nodes with durability \"{}\"; node {leader} leads and has the address \
             {SERVICE}; {} brokers, which know only this address, enter {} orders a second each",
            args.durability.name(),
            args.brokers,
            args.rate
        );
        let mut gaps = Vec::new();
        for (fault, times) in args.faults() {
            for time in 1..=times {
                thread::sleep(CALM);
                if ended.load(Ordering::Relaxed) {
                    break;
                }
                eprint!("drill: {} {time} of {times}: ", fault.name());
                gaps.push((fault, self.disturb(fault, args.brokers, &backs)?));
            }
        }
        thread::sleep(CALM);
        stop.store(true, Ordering::Relaxed);
        let traded: Vec<_> = trading
            .into_iter()
            .map(|thread| thread.join().expect("a broker does not panic"))
            .collect::<Result<_, _>>()?;
        let mut lost = 0;
        let mut doubled = 0;
        for (broker, traded) in brokers.iter().zip(&traded) {
            let told = heard_of(broker)?;
            lost += traded.acknowledged.iter().filter(|number| !told.contains_key(number)).count();
            doubled += told.values().filter(|times| **times > 1).count();
        }
        heard_all.store(true, Ordering::Relaxed);
        let feed = feed.join().expect("the subscriber does not panic");
        let aeron = match subscriber {
            Some(subscriber) => Some(subscriber.finish(&mut self.cluster)?),
            None => self.cluster.stop().map(|()| None)?,
        };
        Ok(Outcome {
            election_ms,
            aeron,
            gaps,
            acknowledged: traded.iter().map(|traded| traded.acknowledged.len()).sum(),
            rejected: traded.iter().map(|traded| traded.rejected).sum(),
            lost,
            doubled,
            reconnections: traded.iter().map(|traded| traded.connections.saturating_sub(1)).sum(),
            feed_missing: feed.counters().missing,
            feed_messages: feed.counters().messages,
            are_equal: self.are_logs_equal()?,
        })
    }

    /// Causes a fault of the leader, and returns the time until every broker had a new order
    /// acknowledged by another leader. Then ends the fault and waits until the node has caught up.
    fn disturb(
        &mut self,
        fault: Fault,
        brokers: u32,
        backs: &Receiver<Instant>,
    ) -> Result<Duration, LabError> {
        self.cluster.await_that("a leader", |cluster| cluster.leader().is_some())?;
        let Some(at) = self.cluster.leader() else { return Err(slow("a leader")) };
        let (process, times) = self.cluster.running[at];
        let host = self.cluster.sites[at].host;
        while backs.try_recv().is_ok() {}
        let since = Instant::now();
        fault.begin(host, process, &mut self.cluster.children)?;
        let mut last = since;
        for _ in 0..brokers {
            match backs.recv_timeout(SOON) {
                Ok(back) => last = last.max(back),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {
                    return Err(slow("service for every broker"));
                }
            }
        }
        let gap = last - since;
        fault.end(host, process, &mut self.cluster.children)?;
        if fault == Fault::Kill {
            self.restart(at, times + 1)?;
        }
        let other = self.await_return_of(at)?;
        eprintln!(
            "node {host} was {}; node {} leads, and all brokers traded again after {} ms",
            fault.verb(),
            self.cluster.sites[other].host,
            gap.as_millis()
        );
        Ok(gap)
    }

    /// Starts a killed node for the `time`-th time.
    fn restart(&mut self, at: usize, time: u32) -> Result<(), LabError> {
        // Discards the message about the expected end of the process.
        while !matches!(self.cluster.children.next_said(POLL_INTERVAL), Some((_, Said::End)) | None)
        {
        }
        self.cluster.running[at] = (self.cluster.start(at, time)?, time);
        Ok(())
    }

    /// Waits until another node leads and this one has all that was committed. Returns the leader.
    fn await_return_of(&self, at: usize) -> Result<usize, LabError> {
        let leader = |cluster: &Cluster| cluster.leader().filter(|other| *other != at);
        self.cluster.await_that("another leader", |cluster| leader(cluster).is_some())?;
        let Some(other) = leader(&self.cluster) else { return Err(slow("another leader")) };
        let end = self.cluster.sites[other].counter("last_index");
        self.cluster.await_that("the node to catch up", |cluster| {
            let site = &cluster.sites[at];
            site.counter("leads") == 0
                && site.counter("votes") == 1
                && site.counter("committed_index") >= end
        })?;
        Ok(other)
    }

    /// Whether all event logs are equal, byte for byte, up to the end of the shortest.
    fn are_logs_equal(&self) -> Result<bool, LabError> {
        let mut readers: Vec<_> = self
            .cluster
            .sites
            .iter()
            .map(|site| Reader::open(&site.events()))
            .collect::<Result<_, _>>()?;
        loop {
            let mut frames = Vec::new();
            for reader in &mut readers {
                let Some(frame) = reader.next_frame()? else { return Ok(true) };
                frames.push((frame.header, frame.payload));
            }
            if frames.array_windows().any(|[one, next]| one != next) {
                return Ok(false);
            }
        }
    }
}

/// Subscribes to the feed, from before the first order until `stop` is set.
fn follow_feed(stop: Arc<AtomicBool>) -> Result<JoinHandle<FeedOrder>, LabError> {
    let mut socket = FeedSocket::join(site::FEED, INSIDE)?;
    Ok(thread::spawn(move || {
        let mut order = FeedOrder::new(false);
        while !stop.load(Ordering::Relaxed) {
            if let Ok(Some(datagram)) = socket.receive(Duration::from_millis(50)) {
                order.take(datagram, |_| ());
            }
        }
        order
    }))
}
