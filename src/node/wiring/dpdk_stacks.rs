//! Opens the DPDK ports of order entry and of the feed, and makes a network stack for each shard.

use std::sync::Arc;

use rialto_config::{Config, Service, Stage};
use rialto_net::stack::FeedGroupCounters;
use rialto_net::steering::Steering;
use rialto_net::{
    Capture, DpdkDevice, FeedGroupOptions, FeedOptions, Stack, StackConfig, StackCounters,
    StackOptions,
};
use rialto_runtime::counters::{CounterFile, CounterSet as _};

use super::Leadership;
use super::gateways::GatewaySpec;
use crate::NodeError;
use crate::network::access::AccessFile;
use crate::network::capture::Capturing;
use crate::network::devices::Devices;

/// The settings of the stacks of all shards.
pub(super) struct DpdkStacks<'a> {
    pub(super) config: &'a Config,
    pub(super) service: &'a Service,
    pub(super) leadership: &'a Leadership,
    pub(super) access: &'a AccessFile,
    /// The UDP port at which order entry receives, if it does.
    pub(super) receive_port: Option<u16>,
}

impl DpdkStacks<'_> {
    /// Returns one stack for each shard, on its own pair of the port's queues. The ports are added
    /// to `devices`.
    pub(super) fn open(
        &self,
        devices: &mut Devices,
        counters: &mut CounterFile,
    ) -> Result<Vec<Stack<DpdkDevice>>, NodeError> {
        let entry = &self.service.order_entry;
        let network = self.config.network();
        let name_of = |shard| GatewaySpec::OrderEntry { shard }.name(entry);

        let port = network.port.as_ref().expect("the backend is DPDK");
        let queue_names: Vec<_> =
            (0..entry.shards).map(|shard| name_of(shard) + ".queue").collect();
        let queues = devices
            .open(self.config, port, Stage::OrderEntry.name(), &queue_names, counters)
            .map_err(NodeError::order_entry)?;
        let feed_port = network.feed.as_ref().and_then(|feed| feed.port.as_ref());
        let mut feed_queue = None;
        if let Some(port) = feed_port {
            let opened = devices.open(self.config, port, "feed", &[], counters);
            feed_queue = opened.map_err(NodeError::order_entry)?.pop();
        }

        let spread = queues[0].spread(entry.shards, *entry.listen.ip());
        let steerings = Steering::mesh(&spread, entry.gateway);
        let mut capture = Capture::default();
        let mut stacks = Vec::new();
        for (shard, (queue, steering)) in (0..).zip(queues.into_iter().zip(steerings)) {
            let name = name_of(shard);
            let published = counters.block(&format!("{name}.stack"), StackCounters::NAMES);
            let feed_group = FeedGroupOptions {
                group: self.service.feed.group,
                published: counters.block(&format!("{name}.feed_group"), FeedGroupCounters::NAMES),
            };
            let tap = capture.tap();
            // The first shard sends the feed. If the feed shares the port of order entry, any
            // shard may get an ARP request for the feed's address.
            let has_feed_address = shard == 0 || feed_port.is_none();
            let feed = network.feed.as_ref().filter(|_| has_feed_address).map(|feed| {
                let port = feed_queue.take();
                let tap = port.is_some().then(|| capture.tap());
                FeedOptions { source: feed.address, marking: feed.marking, port, tap }
            });
            let options = StackOptions {
                access: Some(self.access.list()),
                steering: (entry.shards > 1).then_some(steering),
                marking: network.marking,
                mss: network.mss,
                tap: Some(tap),
                probes: match self.leadership {
                    Leadership::Permanent { .. } => None,
                    Leadership::Elected { probes, .. } => Some(Arc::clone(probes)),
                },
                feed,
                feed_group: Some(feed_group),
            };
            let stack = Stack::new(self.stack_config(), queue, published, options);
            stacks.push(stack.map_err(NodeError::order_entry)?);
        }

        // The capture's thread starts only when all taps exist.
        devices.capture = Some(Capturing::start(capture, counters).map_err(NodeError::Thread)?);
        devices.reload(self.config).map_err(NodeError::order_entry)?;
        Ok(stacks)
    }

    fn stack_config(&self) -> StackConfig {
        let Service { order_entry: entry, feed, .. } = self.service;
        StackConfig {
            gateway: entry.gateway,
            connections_max: entry.connections_max as usize,
            connections_per_source_max: entry.connections_per_source_max as usize,
            frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
            datagram_port: feed.group.port(),
            receive_port: self.receive_port,
            shut: self.leadership.starts_as_follower(),
            allow: entry.allow.clone(),
            neighbours: entry.neighbours.clone(),
            multicast_ttl: feed.ttl,
            ..StackConfig::new(*entry.listen.ip(), entry.prefix, entry.listen.port())
        }
    }
}
