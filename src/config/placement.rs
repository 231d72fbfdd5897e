//! The `[placement]` section: which thread runs which stages, and on which core. It knows only the
//! order and the number of the stages.

use std::path::Path;

use rialto_runtime::agent::Idle;

use super::Service;
use super::error::{ConfigError, Source};

/// A stage of the pipeline, in pipeline order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// The gateway for brokers. With several shards each occurrence is one shard, beginning with
    /// the first.
    OrderEntry,
    /// The gateway for brokers over TLS, if configured.
    OrderEntryTls,
    /// The sequencer.
    Sequencer,
    /// The engine.
    Engine,
    /// The market data publisher.
    MarketData,
    /// The gateway for operators.
    Admin,
}

impl Stage {
    /// All stages, in pipeline order.
    pub const ALL: [Self; 6] = [
        Self::OrderEntry,
        Self::OrderEntryTls,
        Self::Sequencer,
        Self::Engine,
        Self::MarketData,
        Self::Admin,
    ];

    /// Name of the stage in the configuration file.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::OrderEntry => "order_entry",
            Self::OrderEntryTls => "order_entry_tls",
            Self::Sequencer => "sequencer",
            Self::Engine => "engine",
            Self::MarketData => "market_data",
            Self::Admin => "admin",
        }
    }
}

/// The stages of an observer.
const OBSERVING: [Stage; 2] = [Stage::Sequencer, Stage::Engine];

/// The stages of a node in pipeline order. `OrderEntry` occurs once for each shard.
pub(super) fn stages(service: Option<&Service>) -> Vec<Stage> {
    let Some(Service { order_entry, .. }) = service else { return OBSERVING.to_vec() };
    let of = |stage| match stage {
        Stage::OrderEntry => usize::from(order_entry.shards),
        Stage::OrderEntryTls => usize::from(order_entry.tls.is_some()),
        _ => 1,
    };
    Stage::ALL.into_iter().flat_map(|stage| vec![stage; of(stage)]).collect()
}

/// Which threads run which stages. Every stage is in exactly one thread.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    /// The threads.
    pub threads: Vec<ThreadPlacement>,
    /// The idle strategy of threads that have no work.
    pub idle: Idle,
    /// The core on which the journal's thread polls; `None` = it is not pinned, and sleeps.
    pub journal_core: Option<usize>,
}

/// The key of [`Placement::journal_core`].
pub(super) const JOURNAL_CORE: &str = "placement.journal_core";

impl Placement {
    /// The cores to which threads are pinned.
    pub fn pinned_cores(&self) -> impl Iterator<Item = usize> {
        self.threads.iter().filter_map(|thread| thread.core).chain(self.journal_core)
    }

    /// Removes all stages that an observer does not run. The others keep their threads.
    pub(super) fn observe(&mut self) {
        for thread in &mut self.threads {
            thread.stages.retain(|stage| OBSERVING.contains(stage));
        }
        self.threads.retain(|thread| !thread.stages.is_empty());
    }

    /// Checks that the machine has the cores to which threads are pinned. `path` is the
    /// configuration file. If `cores` is empty, the cores are unknown and every placement passes.
    ///
    /// # Errors
    /// The first missing core.
    pub fn fits(&self, path: &Path, cores: &[usize]) -> Result<(), ConfigError> {
        let source = Source::new(path);
        has_core(&source, JOURNAL_CORE.to_owned(), self.journal_core, cores)?;
        self.threads.iter().enumerate().try_for_each(|(index, thread)| {
            has_core(&source, format!("placement.threads[{index}].core"), thread.core, cores)
        })
    }
}

/// Checks that the core that `key` names, if any, is among the machine's `cores`, if those are
/// known.
pub(super) fn has_core(
    source: &Source,
    key: String,
    core: Option<usize>,
    cores: &[usize],
) -> Result<(), ConfigError> {
    let (Some(core), Some(last)) = (core, cores.last()) else { return Ok(()) };
    let rule = format!(
        "this machine has no such core: it has {}, the highest is number {last}. Check the file on \
         the machine that runs the node",
        cores.len()
    );
    source.rule(cores.contains(&core), key, core, rule)
}

/// A thread with its stages.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ThreadPlacement {
    /// The core that the thread is pinned to; `None` = not pinned.
    pub core: Option<usize>,
    /// The thread's stages, in pipeline order.
    #[serde(rename = "agents")]
    pub stages: Vec<Stage>,
}

impl ThreadPlacement {
    /// One thread for all of `stages`, not pinned to a core: suits a laptop.
    #[must_use]
    pub fn composite(stages: &[Stage]) -> Self {
        Self { core: None, stages: stages.to_vec() }
    }
}

/// The default threads, which suit a laptop: one for all stages, except that order entry over TLS
/// has its own.
pub(super) fn default(stages: &[Stage]) -> Vec<ThreadPlacement> {
    let (apart, together): (Vec<_>, Vec<_>) =
        stages.iter().partition(|&&stage| stage == Stage::OrderEntryTls);
    let threads = [together, apart].into_iter().filter(|stages| !stages.is_empty());
    threads.map(|stages| ThreadPlacement::composite(&stages)).collect()
}

/// Checks that `threads` run all of `stages`, each thread in pipeline order and on its own core.
pub(super) fn validate(
    source: &Source,
    threads: &[ThreadPlacement],
    stages: &[Stage],
) -> Result<(), ConfigError> {
    let mut left = stages.to_vec();
    let mut placed = Vec::new();
    let mut cores = Vec::new();
    for (index, thread) in threads.iter().enumerate() {
        let key = format!("placement.threads[{index}]");
        let agents = format!("{key}.agents");
        let value = format!("[{}]", joined_names(&thread.stages));
        source.rule(!thread.stages.is_empty(), &agents, &value, "must name at least one agent")?;
        for stage in &thread.stages {
            let place = left.iter().position(|wanted| wanted == stage);
            let name = stage.name();
            let count = stages.iter().filter(|&of| of == stage).count();
            let rule = match count {
                0 => format!("this node has no {name}"),
                1 => format!("{name} is placed a second time"),
                _ => format!("{name} is placed more than {count} times, once for each shard"),
            };
            let place = place.ok_or_else(|| source.broken(&agents, &value, rule))?;
            left.swap_remove(place);
            placed.push(*stage);
        }
        let rule = format!("must be in pipeline order: {}", joined_names(stages));
        source.rule(thread.stages.is_sorted(), &agents, &value, rule)?;
        let rule = "order_entry_tls must not share a thread with order_entry, sequencer or engine, \
                    because TLS handshakes would delay orders";
        let has = |stage| thread.stages.contains(&stage);
        let waits = has(Stage::OrderEntry) || has(Stage::Sequencer) || has(Stage::Engine);
        source.rule(!(has(Stage::OrderEntryTls) && waits), &agents, &value, rule)?;
        if let Some(core) = thread.core {
            let rule = "another thread is pinned to this core";
            source.rule(!cores.contains(&core), format!("{key}.core"), core, rule)?;
            cores.push(core);
        }
    }
    placed.sort();
    let rule = format!("must place each agent once: {}", joined_names(stages));
    source.rule(left.is_empty(), "placement.threads", format!("[{}]", joined_names(&placed)), rule)
}

fn joined_names(stages: &[Stage]) -> String {
    stages.iter().map(|stage| stage.name()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_core_that_the_machine_does_not_have_is_refused() {
        let stages = vec![Stage::Engine];
        let threads =
            [None, Some(64)].map(|core| ThreadPlacement { core, stages: stages.clone() }).to_vec();
        let placement = Placement { threads, idle: Idle::Spin, journal_core: None };
        let fits = |cores: &[usize]| placement.fits(Path::new("node.toml"), cores);
        let error = fits(&[0, 1]).unwrap_err().to_string();
        let expected = "node.toml: placement.threads[1].core = 64: this machine has no such core: \
                        it has 2, the highest is number 1";
        assert!(error.starts_with(expected), "{error}");
        assert!(fits(&[0, 64]).is_ok() && fits(&[]).is_ok());
    }
}
