//! Measures the whole exchange in all its setups. Setups and programs take turns within each round,
//! so a host whose speed drifts treats them alike, and each ratio is one of the same round.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use rialto_console::eprintln;
use rialto_local::program;
use rialto_runtime::quantile::median;

use super::cost::lacks_counting;
use super::over_wires::{Directories, Effort, Round, Task};
use super::setup::{Backend, Setup, Transport};
use super::sustained::{Held, search};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;

/// Options of the measurement of the whole exchange.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "The whole exchange")]
pub(super) struct Plan {
    /// Leave out the measurements of consensus alone.
    #[arg(long)]
    pub(super) only_exchange: bool,
    /// What carries orders and cluster traffic. Each is also measured with a lone node.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "kernel,dpdk")]
    backends: Vec<Backend>,
    /// The transports between three nodes.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "udp,multicast,aeron")]
    transports: Vec<Transport>,
    /// When the nodes confirm an order.
    #[arg(long, value_enum, default_value_t)]
    pub(super) durability: Durability,
    /// Also measure the nodes of this other `rialto` program, in turns with those of this one.
    #[arg(long, value_name = "RIALTO", value_parser = program)]
    before: Option<PathBuf>,
    /// Orders per second of the open loop.
    #[arg(long, default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    rate: u64,
    /// Orders in flight of each session at full load.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=256))]
    in_flight: u32,
    /// Seconds of full load in each round.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=60))]
    load_seconds: u32,
    /// Search the highest rate that the first backend and transport sustain for so many seconds,
    /// with a subscriber of the feed; 0 = do not search.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(0..=3_600))]
    seconds: u64,
}

fn program(text: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(text).map_err(|error| error.to_string())?;
    let file = path.metadata().map_err(|error| error.to_string())?;
    let runs = file.is_file() && file.permissions().mode() & 0o111 != 0;
    if runs { Ok(path) } else { Err("not a program: name the file `rialto` of a build".to_owned()) }
}

/// A setup with one of the two programs.
#[derive(Clone, Debug)]
pub(super) struct Series {
    pub(super) setup: Setup,
    pub(super) is_before: bool,
    pub(super) rounds: Vec<Round>,
}

impl Series {
    /// The beginning of the names of its figures.
    pub(super) fn name(&self) -> String {
        format!("{}.{}", if self.is_before { "before" } else { "exchange" }, self.setup)
    }
}

/// All results of the whole exchange.
#[derive(Debug, Default)]
pub(super) struct Measured {
    pub(super) series: Vec<Series>,
    /// Times of echoes through three hosts in nanoseconds, of each round.
    pub(super) echoes: Vec<Vec<u64>>,
    /// Orders per second of the open loop.
    pub(super) rate: u64,
    /// Orders in flight of each session at full load.
    pub(super) in_flight: u32,
    pub(super) durability: Durability,
    /// The setup and the steps of the search for the highest sustained rate.
    pub(super) search: Option<(Setup, Vec<Held>)>,
    /// The measurements that were skipped, with their reasons.
    pub(super) skipped: BTreeMap<String, String>,
}

impl Plan {
    /// Runs `rounds` rounds of each setup, and then the search.
    pub(super) fn measure(
        &self,
        options: &Common,
        rounds: u32,
        shorten: u32,
        at: &Directories<'_>,
    ) -> Result<Measured, BenchError> {
        let this = program::rialto_path()?;
        let lacks = lacks_counting();
        let Self { rate, in_flight, load_seconds, durability, .. } = *self;
        let effort =
            Effort { shorten, rate, in_flight, load_seconds, counts_calls: lacks.is_none() };
        let skipped = lacks.map(|why| ("system_calls".to_owned(), why)).into_iter().collect();
        let mut measured = Measured { rate, in_flight, durability, skipped, ..Measured::default() };
        let mut all = self.series();
        // Starting the nodes takes longer than all else, so a quick run does it once.
        for round in 0..options.at_most(rounds, 1) {
            measured.echoes.push(Task::Echo { shorten }.run(at)?);
            for series in &mut all {
                let name = series.name();
                if measured.skipped.contains_key(&name) {
                    continue;
                }
                eprintln!("bench: round {}, {name}", round + 1);
                let rialto = self.before.as_ref().filter(|_| series.is_before).unwrap_or(&this);
                // Counts vary little, and take long.
                let effort = Effort { counts_calls: effort.counts_calls && round == 0, ..effort };
                match (Task::Round { rialto: rialto.clone(), setup: series.setup, effort })
                    .run(at)?
                {
                    Ok(round) => series.rounds.push(round),
                    Err(refusal) => drop(measured.skipped.insert(name, refusal)),
                }
            }
            // No series is always the first.
            all.reverse();
        }
        let in_order = self.series().into_iter().filter_map(|wanted| {
            let at = all.iter().position(|series| series.name() == wanted.name())?;
            Some(all.swap_remove(at)).filter(|series| !series.rounds.is_empty())
        });
        measured.series = in_order.collect();
        let is_cluster = |series: &&Series| !series.is_before && series.setup.transport.is_some();
        if let Some(series) = measured.series.iter().find(is_cluster).filter(|_| self.seconds > 0) {
            let rates: Vec<_> = series.rounds.iter().map(|of| of.full_load.per_second()).collect();
            let setup = series.setup;
            let steps = search(median(&rates), self.seconds, |rate, seconds| {
                eprintln!("bench: {setup}, {rate} orders per second for {seconds} s");
                let task = Task::Sustain { rialto: this.clone(), setup, rate, seconds };
                task.run::<Result<_, String>>(at)?.map_err(BenchError::Answer)
            });
            measured.search = Some((setup, steps?));
        }
        Ok(measured)
    }

    /// Each setup once with each program.
    fn series(&self) -> Vec<Series> {
        let mut all: Vec<Series> = Vec::new();
        for &backend in &self.backends {
            for transport in [None].into_iter().chain(self.transports.iter().copied().map(Some)) {
                let setup = Setup { backend, transport, durability: self.durability };
                if all.iter().all(|series| series.setup != setup) {
                    let programs = self.before.iter().map(|_| true).chain([false]);
                    all.extend(programs.map(|is_before| Series {
                        setup,
                        is_before,
                        rounds: Vec::new(),
                    }));
                }
            }
        }
        all
    }
}
