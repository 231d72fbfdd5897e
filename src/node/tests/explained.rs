//! Every counter of a node is explained in the documentation, which explains nothing else but the
//! counters of the FIX gateway: its package compares those.

use rialto_console::counters::Meanings;
use rialto_control_plane::supervisor::{CompanionCounters, UNCONFINED, WatchCounters};
use rialto_engine::{EngineCounters, EngineGauges};
use rialto_gateway::GatewayCounters;
use rialto_market_data::FeedCounters;
#[cfg(feature = "aeron")]
use rialto_market_data::recovery::AeronLineCounters;
use rialto_market_data::recovery::{RequestsCounters, SnapshotsCounters};
use rialto_net::KernelCounters;
#[cfg(feature = "dpdk")]
use rialto_net::dpdk::QueueStats;
#[cfg(feature = "tls")]
use rialto_net::tls::TlsCounters;
#[cfg(feature = "dpdk")]
use rialto_net::{CaptureCounters, DpdkDevice, PortCounters, StackCounters};
use rialto_runtime::agent::STAGES;
use rialto_runtime::counters::CounterSet as _;

use crate::administration::exchange::ExchangeCounters;
use crate::administration::reload::ReloadCounters;
use crate::cluster::{FollowerCounters, LinkCounters, PeerCounters, ReplicaCounters};
use crate::monitoring::duty::ThreadCounters;
use crate::monitoring::health::{
    AnswerCounters, Companions, Gateways, HealthCounters, UpkeepCounters,
};
use crate::monitoring::host::HostCounters;
use crate::monitoring::hot::HotCounters;
use crate::monitoring::journal::JournalCounters;
use crate::monitoring::pins::PinCounters;
use crate::network::access::AccessCounters;
use crate::storage::durable::DurableCounters;
use rialto_sequencer::SequencerCounters;

/// The sets of counters, each with the stages that have one.
fn sets() -> Vec<(&'static str, Vec<&'static str>)> {
    let mut sets = vec![
        ("node", vec!["ready"]),
        ("sequencer", SequencerCounters::NAMES.to_vec()),
        ("replica", ReplicaCounters::NAMES.to_vec()),
        ("replica", PeerCounters::NAMES.to_vec()),
        ("health", [HealthCounters::NAMES, AnswerCounters::NAMES].concat()),
        ("health", [UpkeepCounters::SNAPSHOTS, UpkeepCounters::ARCHIVE].concat()),
        ("health", [UpkeepCounters::CERTIFICATES, Companions::DAYS, Companions::REPORTER].concat()),
        ("health", Gateways::NAMES.to_vec()),
        ("health", crate::storage::scrub::ScrubCounters::NAMES.to_vec()),
        ("reader.api", rialto_event_store::freshness::Lag::NAMES.to_vec()),
        ("rejects.fix", rialto_runtime::counters::Rejects::NAMES.to_vec()),
        ("exchange", ExchangeCounters::NAMES.to_vec()),
        ("link", LinkCounters::NAMES.to_vec()),
        ("link.follower.0", FollowerCounters::NAMES.to_vec()),
        ("hot", HotCounters::NAMES.to_vec()),
        ("journal", JournalCounters::NAMES.to_vec()),
        ("durable", DurableCounters::NAMES.to_vec()),
        ("engine", [EngineCounters::NAMES, EngineGauges::NAMES].concat()),
        ("latency.recent", vec!["p50_ns", "p99_ns"]),
        ("reporter", vec!["behind_bytes"]),
        ("shadow", CompanionCounters::NAMES.to_vec()),
        ("companion.api", [CompanionCounters::NAMES, WatchCounters::NAMES].concat()),
        ("node", [ReloadCounters::NAMES, &[UNCONFINED]].concat()),
        ("node", PinCounters::NAMES.to_vec()),
        ("host", HostCounters::NAMES.to_vec()),
        ("access", AccessCounters::NAMES.to_vec()),
        ("market_data", FeedCounters::NAMES.to_vec()),
        ("recovery.second_line", FeedCounters::NAMES.to_vec()),
        ("recovery.requests", RequestsCounters::NAMES.to_vec()),
        ("recovery.snapshots", SnapshotsCounters::NAMES.to_vec()),
        ("thread.order_entry", ThreadCounters::NAMES.to_vec()),
        ("agent.engine", vec!["busy_ns"]),
    ];
    for gateway in [["order_entry", "order_entry.kernel"], ["admin", "admin.kernel"]] {
        sets.push((gateway[0], GatewayCounters::NAMES.to_vec()));
        sets.push((gateway[1], KernelCounters::NAMES.to_vec()));
    }
    #[cfg(feature = "aeron")]
    sets.push(("recovery.aeron", [FeedCounters::NAMES, AeronLineCounters::NAMES].concat()));
    #[cfg(feature = "tls")]
    sets.push(("order_entry_tls.tls", TlsCounters::NAMES.to_vec()));
    #[cfg(feature = "dpdk")]
    sets.extend([
        ("order_entry.stack", StackCounters::NAMES.to_vec()),
        ("order_entry.feed_group", rialto_net::stack::FeedGroupCounters::NAMES.to_vec()),
        ("order_entry.port", DpdkDevice::counter_names()),
        ("order_entry.link", PortCounters::link_names()),
        ("feed.port", DpdkDevice::counter_names()),
        ("capture", CaptureCounters::NAMES.to_vec()),
        ("order_entry.queue", QueueStats::NAMES.to_vec()),
    ]);
    sets
}

#[test]
fn every_counter_is_explained_and_every_explanation_has_a_counter() {
    let mut names = Vec::new();
    for (stage, counters) in sets() {
        names.extend(counters.iter().map(|counter| format!("{stage}.{counter}")));
    }
    let steps = STAGES.iter().chain(&["whole"]).map(|step| ("software", *step));
    for (clock, step) in steps.chain([("hardware", "wire_to_rx"), ("hardware", "wire_to_tx")]) {
        let figures = ["p50", "p90", "p99", "p999", "p9999", "max"];
        names.extend(figures.map(|figure| format!("latency.{clock}.{step}_{figure}_ns")));
        names.push(format!("latency.{clock}.orders"));
    }
    let meanings = Meanings::new();
    let unexplained: Vec<_> = names.iter().filter(|name| meanings.of(name).is_none()).collect();
    assert!(unexplained.is_empty(), "docs/reference/counters.md lacks {unexplained:?}");
    if cfg!(all(feature = "aeron", feature = "tls", feature = "dpdk")) {
        let explained: Vec<_> = names.iter().filter_map(|name| meanings.of(name)).collect();
        let is_used = |name: &str| explained.iter().any(|known| known.meaning.name == name);
        let unused = meanings.all().iter().map(|meaning| meaning.name);
        let unused = unused.filter(|name| !name.starts_with("fix."));
        let unused: Vec<_> = unused.filter(|name| !is_used(name)).collect();
        assert!(
            unused.is_empty(),
            "docs/reference/counters.md explains {unused:?}, which no node has"
        );
    }
}
