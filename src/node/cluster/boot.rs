//! The parts of a start that only a host of a cluster has: it installs an image, determines its
//! incarnation, and begins as a follower after the last command known to be committed.

use rialto_config as config;
use rialto_config::{Config, Failover};
use rialto_consensus::{
    CommandLog, FrameLog as _, Members, Moment, NodeId, NodeParts, STAGING_BYTES_MAX, Settings,
    Timing,
};
use rialto_control_plane::requests::Queue;
use rialto_engine::{Engine, VERSION_MAX};
use rialto_event_store::{
    Control, ControlFile, HotPlace, Journal, JournalOptions, Snapshots, StoreError, Writer,
    is_blank_log,
};
use rialto_protocol::types::{ClusterKey, Line, Nanos};
use rialto_restart::RestartError;
use rialto_runtime::agent::{real_time, steady_time};
use tracing::{info, warn};

use super::address_check::AddressCheck;
use super::found_or_join::has_unfinished_market;
use super::identity::{Evidence, Found, Incarnation, start_up};
use super::images::NodeImages;
use super::installing::{has_received_image, install, remove_taken};
use super::peers::Peers;
use super::replica::Logged;
use super::{ClusterMember, ConsensusNode, KeptControl, Role, transport};
use crate::NodeError;
use crate::administration::exchange;
use crate::startup::boot::{Finished, KeptEvents, Occasion, Opened, Restored, Starting};
use crate::startup::booted::SequencingMode;
use crate::startup::command_log::{OnLoss, OpenedCommands, open_commands, open_image};
use crate::startup::days::{day_after_loss, used_by_now};
use crate::startup::first_commands::{feed_decimals, term_grace_ms};
use crate::startup::logs::open_with;
use crate::startup::time_jump;
use crate::storage::scrub::block_channel;

/// A host of a cluster during its start.
pub(crate) struct StartingMember {
    log: CommandLog,
    had_invalid_image: bool,
}

impl Starting for StartingMember {
    fn open(
        occasion: Occasion<'_>,
        control: &mut ControlFile,
    ) -> Result<(Self, Opened), NodeError> {
        let Occasion { config, new_incarnation, has_market, now } = occasion;
        let has_received = has_received_image(config)?;
        let image = install(config)?;
        if !is_blank_log(&config.logs().commands())? {
            check_existing_log(config, control.state(), has_market)?;
        }
        let open = |options| Ok(open_with(config, options, CommandLog::open)?);
        let OpenedCommands { mut log, recovered, verdict } = match image {
            Some(_) => open_image(config, control, open)?,
            None => open_commands(config, control, OnLoss::at_start(new_incarnation), open)?,
        };
        // The control file records only committed frames as durable.
        if let Some(known) = control.state().filter(|_| !new_incarnation) {
            log.commit_below(known.durable);
        }

        let is_empty = recovered.frames == 0;
        let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
        let marks = snapshots.iter().flat_map(|path| Snapshots::mark(path));
        let evidence =
            Evidence { control: control.state(), is_whole: verdict.is_whole, new_incarnation, now };
        let found = Found {
            host: config.node().id,
            founds: has_market && is_empty,
            image: image.as_ref().map(|image| (&image.members, image.members_index)),
            snapshots: &marks.map(|mark| mark.commands).collect::<Vec<_>>(),
        };
        let (incarnation, state) = start_up(evidence, found, &mut log);
        let id = NodeId { host: state.node, incarnation: state.incarnation };
        let members = Members::from_records(&state.members);
        let life = match incarnation {
            Incarnation::Continues(_) => "continues",
            Incarnation::Begins(_) => "begins",
        };
        info!(%id, incarnation = %life, ?members, "starting as a node of the cluster");
        warn_of_unlisted_members(&members, cluster_of(config));

        // Later commands may be lost, or no longer known to be committed.
        let events = match log.committed() {
            0 => KeptEvents::OnlyIfNeeded(0),
            _ if verdict.has_memory && matches!(incarnation, Incarnation::Continues(_)) => {
                KeptEvents::All
            }
            committed => KeptEvents::UpTo(committed),
        };
        let member = Self { log, had_invalid_image: has_received && image.is_none() };
        Ok((member, Opened { verdict, is_empty, state, events }))
    }

    fn writer(&self) -> &Writer {
        self.log.writer()
    }

    /// Outside a venue, the market file may have changed, or the secrets may be lost.
    fn check_market(&self, occasion: Occasion<'_>, commands: &[Line]) -> Result<(), NodeError> {
        let config = occasion.config;
        if config.venue().is_none() && Logged::of(commands, &self.log) == Logged::Other {
            let directory = config.logs().directory.clone();
            return Err(RestartError::MarketIncomplete { directory }.into());
        }
        Ok(())
    }

    fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError> {
        self.log.use_hot_segments(place)
    }

    fn open_journal(&mut self, options: JournalOptions) -> Result<&Journal, StoreError> {
        self.log.open_journal(options)
    }

    fn finish(self, occasion: Occasion<'_>, parts: Restored<'_>) -> Result<Finished, NodeError> {
        let Occasion { config, now, .. } = occasion;
        let Restored { derived, control, counters, cluster_key, market, .. } = parts;
        let cluster = cluster_of(config);
        // The control file has the members of the image now.
        remove_taken(config)?;

        let state = control.state();
        let engine = derived.engine.engine();
        let after_loss = commands_after_loss(config, &state, engine, now)?;
        let transport = parts.transport.map_or_else(|| transport::open(config, cluster), Ok)?;
        let id = NodeId { host: state.node, incarnation: state.incarnation };
        let settings = settings(config, cluster, id, cluster_key.clone());
        let moment = Moment { monotonic: steady_time(), wall: real_time() };
        let (blocks, relay) = block_channel();
        let images = NodeImages::new(
            config,
            Snapshots::new(&config.snapshots().directory),
            self.log.reader(),
            derived.events.clone(),
            control.clone(),
            relay,
        );
        let role = Role::default();
        let mut node = ConsensusNode::open(NodeParts {
            settings: Settings { durability: state.durability, ..settings },
            log: self.log,
            images: Box::new(images),
            control: KeptControl::new(control.clone(), role.clone()),
            probed_mtu: Some(cluster.mtu),
            first_image_source: if self.had_invalid_image { now.0.to_le_bytes()[2] } else { 0 },
            now: moment,
        })?;
        let jump_limit = time_jump::limit(config, engine, node.log().chain().time);
        let mut peers = Peers::new(config, jump_limit, counters);
        peers.update_consensus(&mut node, moment.monotonic);

        let session = market.as_ref().map(|market| market.session);
        let member = ClusterMember {
            node,
            transport,
            prefaults_heap: config.prefaults(),
            role,
            requests: Queue::default(),
            peers,
            address_check: AddressCheck::start(config).map_err(NodeError::Thread)?,
            market: market.map_or_default(|market| market.commands),
            after_loss,
            stall_max: stall_max(cluster),
            outage: config.outage(),
            feed_decimals: feed_decimals(config),
            term_grace_ms: term_grace_ms(config),
            durability_switch: parts.durability_switch,
        };
        let sequencing = SequencingMode::Replicated(Box::new(member));
        Ok(Finished { sequencing, blocks: Some(blocks), session })
    }
}

fn cluster_of(config: &Config) -> &config::Cluster {
    config.cluster().expect("only a node with a [cluster] section starts as a member")
}

/// Fails if an existing log is not of a cluster's node, or if a market file would found the cluster
/// again.
fn check_existing_log(
    config: &Config,
    known: Option<&Control>,
    has_market: bool,
) -> Result<(), NodeError> {
    let directory = || config.logs().directory.clone();
    if known.is_some_and(|known| known.incarnation == 0) {
        return Err(NodeError::WasAlone { directory: directory() });
    }
    // A founder brings its market until the log has it.
    if has_market && config.venue().is_none() && !has_unfinished_market(config)? {
        return Err(NodeError::MarketNotWanted { directory: directory() });
    }
    Ok(())
}

/// Warns of members that are missing in the configuration, because this node's transport cannot
/// reach them.
fn warn_of_unlisted_members(members: &Members, cluster: &config::Cluster) {
    for host in members.all().map(|member| member.host) {
        if cluster.peers.iter().all(|peer| peer.host != host) {
            warn!(
                host,
                "member of the cluster is missing in this node's [cluster] section: add it"
            );
        }
    }
}

/// Commands that move on to a new generation and session id, if commits may be lost. The lost hosts
/// may have started days of which this one knows nothing.
fn commands_after_loss(
    config: &Config,
    was: &Control,
    engine: &Engine,
    now: Nanos,
) -> Result<Vec<Line>, NodeError> {
    if !was.cut {
        return Ok(Vec::new());
    }
    let identity = exchange::after_loss(config, engine, now)?.map(|(_, logged)| logged);
    let used = was.session.max(used_by_now(engine, now));
    let day = day_after_loss(engine, used, now).map(|(again, _)| again);
    Ok([identity, day].into_iter().flatten().flatten().collect())
}

fn settings(config: &Config, cluster: &config::Cluster, id: NodeId, key: ClusterKey) -> Settings {
    Settings {
        cluster: cluster.number,
        key,
        id,
        voters: cluster.hosts(true),
        learners: cluster.hosts(false),
        payload: transport::payload_mode(config, cluster),
        durability: config.logs().durability,
        campaigns: cluster.failover == Failover::Automatic,
        observes: config.service().is_none(),
        timing: Timing {
            tick: cluster.tick,
            heartbeat_ticks: cluster.heartbeat_ticks,
            election_ticks: cluster.election_ticks,
            ..Timing::default()
        },
        staging_bytes_max: STAGING_BYTES_MAX,
        supports: VERSION_MAX,
        seed: id.raft(),
    }
}

/// How long this node may stand still before it must assume that another node leads: an election
/// timeout; no limit if only operators start elections.
fn stall_max(cluster: &config::Cluster) -> Nanos {
    match cluster.failover {
        Failover::Automatic => Nanos(cluster.tick.0 * cluster.election_ticks as u64),
        Failover::Manual => Nanos::MAX,
    }
}
