//! Readings of a node's counters and gauges, and rates from two readings.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Instant;

use rialto_control_plane::Role;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterReader, CountersError, sums};

/// All counters of a node at one time. Sharded counters appear per shard and as sums.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The node's id.
    pub node: u64,
    /// When the node started.
    pub started: Nanos,
    /// Whether the node is running.
    pub is_running: bool,
    process: u64,
    values: BTreeMap<String, u64>,
    /// Names of the values that are sums over shards.
    sums: BTreeSet<String>,
    taken: Instant,
}

impl Reading {
    /// Reads the counters in a node's logs directory. A restarted node has a new file, so each
    /// reading reopens it.
    ///
    /// # Errors
    /// There are no counters.
    pub fn take(directory: &Path) -> Result<Self, CountersError> {
        let reader = CounterReader::open(directory)?;
        let counters: Vec<_> = reader.counters().collect();
        let sums = sums(&counters);
        Ok(Self {
            node: reader.node(),
            started: reader.started(),
            is_running: reader.is_running(),
            process: reader.process(),
            sums: sums.iter().map(|(name, _)| name.clone()).collect(),
            values: counters.into_iter().chain(sums).collect(),
            taken: Instant::now(),
        })
    }

    /// The role that the node had last.
    pub(crate) fn role(&self) -> Role {
        Role::of(|name| self.values.get(name).copied())
    }

    /// The value of a counter; 0 if the node does not have it.
    #[must_use]
    pub fn get(&self, name: &str) -> u64 {
        self.values.get(name).copied().unwrap_or(0)
    }

    /// Whether the node has this counter.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// The counters as the node publishes them, without the sums over shards.
    pub fn published(&self) -> impl Iterator<Item = (&str, u64)> {
        let own = self.values.iter().filter(|(name, _)| !self.sums.contains(*name));
        own.map(|(name, value)| (name.as_str(), *value))
    }

    /// The counters whose names begin with `prefix`, with the prefix stripped.
    pub fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, u64)> {
        let from = self.values.range(prefix.to_owned()..);
        from.map_while(move |(name, value)| Some((name.strip_prefix(prefix)?, *value)))
    }
}

/// The last two readings of a node.
#[derive(Clone, Debug)]
pub struct Span {
    /// The last reading.
    pub now: Reading,
    before: Option<Reading>,
}

impl Span {
    /// Starts with the first reading, which has no rates yet.
    #[must_use]
    pub const fn new(now: Reading) -> Self {
        Self { now, before: None }
    }

    /// Adds the next reading.
    pub fn advance(&mut self, next: Reading) {
        let before = std::mem::replace(&mut self.now, next);
        let is_same = (before.process, before.started) == (self.now.process, self.now.started);
        self.before = is_same.then_some(before);
    }

    /// The increase of the counter `sum` for each of the counter `count` between the two readings,
    /// or since the node's start if `count` has not risen. `None` if that is 0.
    #[must_use]
    pub fn mean(&self, sum: &str, count: &str) -> Option<u64> {
        let recent = self.before.as_ref().and_then(|before| {
            let increase = |name| self.now.get(name).saturating_sub(before.get(name));
            increase(sum).checked_div(increase(count))
        });
        recent.or_else(|| self.now.get(sum).checked_div(self.now.get(count)))
    }

    /// A counter's increase per second between the two readings; 0 before there are two, and
    /// after a restart of the node.
    #[must_use]
    pub fn rate(&self, name: &str) -> u64 {
        let Some(before) = &self.before else { return 0 };
        let increase = u128::from(self.now.get(name).saturating_sub(before.get(name)));
        let nanos = self.now.taken.duration_since(before.taken).as_nanos().max(1);
        u64::try_from(increase * 1_000_000_000 / nanos).unwrap_or(u64::MAX)
    }
}
