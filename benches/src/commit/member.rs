//! A node of the benchmark: consensus over a log in memory. It never needs an image.

use std::path::Path;

use rialto::consensus::{
    CommandLog, Members, Moment, NoImages, Node, NodeId, NodeParts, PayloadMode, STAGING_BYTES_MAX,
    Settings, Timing,
};
use rialto::event_store::{Durability, LogKind, Options};
use rialto::types::{ClusterKey, Nanos};
use rialto_lab::sim::ControlFile;

use crate::error::BenchError;
use crate::harness::nanos_since;

/// A node of the benchmark.
pub(super) type Member = Node<CommandLog, ControlFile>;

const SEGMENT_BYTES: u64 = 64 << 20;

/// Node `host` of `hosts`, with its log in its own directory below `directory`.
pub(super) fn member(
    directory: &Path,
    host: u32,
    hosts: u32,
    now: Moment,
) -> Result<Member, BenchError> {
    let options = Options::new(LogKind::Commands, SEGMENT_BYTES);
    let path = directory.join(host.to_string());
    let (log, _) = CommandLog::open(&path, options, &mut |_, _| ())?;
    let voters: Vec<u32> = (1..=hosts).collect();
    let members = Members::first(&voters, &[]);
    let control = ControlFile::of(members);
    let settings = Settings {
        cluster: 1,
        key: ClusterKey::new([7; ClusterKey::BYTES]),
        id: NodeId::first(host),
        voters,
        learners: Vec::new(),
        payload: PayloadMode::Multicast,
        durability: Durability::Memory,
        // The benchmark chooses the leader. A follower that got no CPU time for long would
        // otherwise call an election.
        campaigns: false,
        observes: false,
        timing: timing(),
        staging_bytes_max: STAGING_BYTES_MAX,
        supports: 1,
        seed: 1,
    };
    Ok(Node::open(NodeParts {
        settings,
        log,
        images: Box::new(NoImages),
        control,
        probed_mtu: None,
        first_image_source: 0,
        now,
    })?)
}

/// The default timing, except that the leader tolerates followers that get no CPU time.
pub(super) const fn timing() -> Timing {
    Timing { election_ticks: 400, ..Timing::DEFAULT }
}

/// The current time for both clocks.
pub(super) fn moment(since: std::time::Instant) -> Moment {
    let now = Nanos(nanos_since(since) + 1);
    Moment { monotonic: now, wall: now }
}
