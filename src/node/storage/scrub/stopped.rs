//! Repairs the damage that has stopped a node of a cluster, or kept it from starting.
//!
//! A stopped node knows what it has acknowledged only from its command log. If damage hides the end
//! of that, the node gives up its incarnation before anything is repaired.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use rialto_config::secrets::load_cluster_key;
use rialto_config::{Cluster, Config};
use rialto_consensus::{Body, Codec, LogBlock, NodeId, Packet, Serials};
use rialto_event_store::damage::{Report, take_reports};
use rialto_event_store::scrub::{ScrubRecord, SegmentScrub};
use rialto_event_store::{LogKind, StoreError, beginning_of, sound_end};
use rialto_protocol::types::Position;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::log_positions::committed_in_this_boot;
use tracing::warn;

use super::blocks::read_stored_block;
use super::repair::{Repairer, other_hosts, store_before_repair};
use super::{BlockRelay, RECORD, block_channel, log_unrepaired};
use crate::cluster::{LogEnd, before_repair, open_transport};
use crate::startup::locks::open_control;
use crate::startup::logs::landmarks;
use crate::startup::unsynced::write_hot_segments_out;
use crate::storage::durable::SharedControl;
use crate::{NodeError, PeerTransport};

const SURVEY_INTERVAL: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Repairs the damage that this process has met before it failed with `error`, from the other
/// hosts. Returns whether another start gets further.
#[must_use]
pub fn repair_logs(config: &Config, error: &NodeError) -> bool {
    let reports = take_reports(&config.logs().directory);
    let Some(cluster) = config.cluster().filter(|_| !reports.is_empty()) else { return false };
    let repaired = repair(config, cluster, reports, error);
    repaired.inspect_err(|error| warn!(%error, "cannot repair the logs")).unwrap_or(false)
}

fn repair(
    config: &Config,
    cluster: &Cluster,
    mut reports: Vec<Report>,
    error: &NodeError,
) -> Result<bool, NodeError> {
    let file = open_control(config)?;
    let logs = config.logs();
    let Some(&control) = file.state() else { return Ok(false) };
    write_hot_segments_out(config, &file)?;
    let snapshot = landmarks(config)?;
    let codec = Codec::new(cluster.number, &load_cluster_key(&config.control().cluster_key_file)?);
    let (mut transport, (client, relay)) = (open_transport(config, cluster)?, block_channel());
    let id = NodeId { host: control.node, incarnation: control.incarnation };
    let hosts: Vec<_> =
        cluster.peers.iter().map(|it| it.host).filter(|it| *it != id.host).collect();
    let record = ScrubRecord::load(logs.directory.join(RECORD));
    let file = SharedControl::new(file);
    let stopped = Some(file.clone());
    let mut repairer = Repairer { record, peers: Some(client), hosts: hosts.clone(), stopped };
    let stored = |kind| {
        let (directory, durable) = match kind {
            LogKind::Commands => (logs.commands(), control.durable),
            LogKind::Events => {
                (logs.events(), snapshot.map_or(Position::FIRST, |it| it.events.end))
            }
        };
        let beginning = beginning_of(&directory).ok()?;
        let committed = committed_in_this_boot(&directory).ok()?.unwrap_or(durable).max(durable);
        Some((directory, beginning, committed))
    };
    if let Some((directory, _, known)) = stored(LogKind::Commands) {
        // A reader that opens the log before the node does also reports an unfinished write.
        reports.retain(|it| {
            it.kind == LogKind::Events || it.position < known || is_refusal_for(error, it)
        });
        // Now, because the operator may repair the log by hand if no other host does.
        let is_damaged = reports.iter().any(|it| it.kind == LogKind::Commands);
        if is_damaged && !other_hosts(&control).is_empty() {
            let end = LogEnd { known, sound: sound_end(&directory, known)? };
            store_before_repair(&file, |was| before_repair(was, end))?;
        }
    }
    // Other members may not start either, with damage in other places.
    let serve = |to: NodeId, block: LogBlock| {
        control.members.iter().find(|it| (it.host, it.incarnation) == (to.host, to.incarnation))?;
        let (directory, beginning, committed) = stored(block.kind)?;
        read_stored_block(&directory, beginning.segment_bytes, committed, block)
    };
    let examine = move |&Report { kind, position, .. }: &Report| {
        let (directory, beginning, committed) = stored(kind)?;
        let segment = SegmentScrub::new(&directory, kind, beginning.segment_bytes, position);
        let ends = (committed, committed.max(position.plus(1)));
        let outcome = repairer.examine((kind, &segment), ends, || segment.end() > beginning.end);
        outcome.map_err(|(why, error)| log_unrepaired(why, &error)).ok().filter(|it| *it)
    };
    thread::scope(|scope| {
        let work = scope.spawn(|| reports.iter().filter_map(examine).count() > 0);
        carry(&relay, (&mut *transport, &codec), (id, &hosts), serve, || work.is_finished())?;
        Ok(work.join().unwrap_or(false))
    })
}

/// Whether `error` is the refusal of a log with the damage of this report.
fn is_refusal_for(error: &NodeError, report: &Report) -> bool {
    let NodeError::Store(StoreError::Damaged { position, .. }) = error else { return false };
    *position == report.position
}

/// Carries requests and answers in place of the replica. It asks for the hosts' status, because a
/// request must name its receiver's incarnation.
fn carry(
    relay: &BlockRelay,
    (transport, codec): (&mut dyn PeerTransport, &Codec),
    (id, hosts): (NodeId, &[u32]),
    serve: impl Fn(NodeId, LogBlock) -> Option<Vec<u8>>,
    is_done: impl Fn() -> bool,
) -> Result<(), NodeError> {
    let mut nodes = BTreeMap::new();
    let mut message = Vec::new();
    let mut serials = Serials::new(real_time());
    let mut outgoing = Vec::new();
    let mut survey_due = Instant::now();
    while !is_done() {
        if Instant::now() >= survey_due {
            survey_due += SURVEY_INTERVAL;
            let survey = Packet { from: id, to: None, body: Body::Survey };
            codec.encode(&survey, serials.take(), &mut outgoing);
            let unknown = hosts.iter().filter(|host| !nodes.contains_key(*host));
            for host in unknown {
                transport.send(*host, &outgoing);
            }
        }
        if let Some((host, block)) = relay.wanted()
            && let Some(&to) = nodes.get(&host)
        {
            let request = Packet { from: id, to: Some(to), body: block.body(None) };
            codec.encode(&request, serials.take(), &mut outgoing);
            transport.send(host, &outgoing);
        }
        transport.do_work().map_err(NodeError::Stage)?;
        while transport.receive(&mut message) {
            let Ok(Packet { from, body, .. }) = codec.decode(&message) else { continue };
            nodes.insert(from.host, from);
            serials.follow_hello(&body);
            match body {
                Body::Part { image, part, bytes } => {
                    LogBlock::of(image, part).inspect(|block| relay.answer(*block, bytes));
                }
                Body::Get { image, part, .. } => {
                    let Some(block) = LogBlock::of(image, part) else { continue };
                    let bytes = serve(from, block).unwrap_or_default();
                    let part = Packet { from: id, to: Some(from), body: block.body(Some(&bytes)) };
                    codec.encode(&part, serials.take(), &mut outgoing);
                    transport.send(from.host, &outgoing);
                }
                _ => {}
            }
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
