//! The supervisor of the programs that a node starts beside itself: all services in a venue,
//! otherwise reporter and API server if the configuration has their tables. If one cannot start,
//! the node logs it, trades on, and tries again.

pub mod confined;

mod copies;
mod mounts;
mod process;
mod rights;
mod separate;
mod venue;

use std::io;
use std::path::Path;
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::Sender;

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use tracing::warn;

use self::process::Signs;
pub use self::process::{
    Companion, CompanionCounters, StartCompanion, WatchCounters, output_to_log,
};
use self::venue::{Starter, line};

/// Whether a person reads the log at a terminal, and has not asked for more than warnings.
#[must_use]
pub fn is_watched() -> bool {
    io::IsTerminal::is_terminal(&io::stderr()) && std::env::var_os("RUST_LOG").is_none()
}

/// The gauge of the companions that run without Landlock.
pub const UNCONFINED: &str = "unconfined_companions";

/// The companions of a node. They are stopped when this is dropped.
#[derive(Debug)]
pub struct Supervisor {
    /// The counters of the companions that have not been started.
    counters: Vec<(Program, [CounterBlock; 2])>,
    unconfined: CounterBlock,
    /// Only a venue has one.
    starter: Option<Arc<Starter>>,
    /// Keeps the thread alive that records how far the copies are verified.
    relay: Option<Sender<()>>,
    running: Vec<(Program, Companion)>,
    /// For each server, a flag that the node sets while its probes get no answer.
    pub hanging: Vec<(Program, Arc<AtomicBool>)>,
}

impl Supervisor {
    /// Adds the counters of the companions of `config`, and starts none yet.
    pub fn new(config: &Config, file: &mut CounterFile) -> Self {
        let runs = |program: &Program| match (config.venue(), program) {
            (Some(venue), _) => venue.runs(*program),
            (None, Program::Api) => config.companions().api.is_some(),
            (None, Program::Reporter) => config.companions().reporter.is_some(),
            (None, _) => false,
        };
        let unconfined = file.block("node", &[UNCONFINED]);
        let counters = Program::ALL.into_iter().filter(runs).map(|program| {
            let name = format!("companion.{}", program.name());
            let names = [CompanionCounters::NAMES, WatchCounters::NAMES];
            (program, names.map(|names| file.block(&name, names)))
        });
        Self {
            counters: counters.collect(),
            unconfined,
            starter: None,
            relay: None,
            running: Vec::new(),
            hanging: Vec::new(),
        }
    }

    /// Starts the programs of `config`, which was read from `path`.
    pub fn start(&mut self, config: &Config, path: &Path) {
        if config.venue().is_none() {
            for program in separate::programs(config, path) {
                self.supervise(config, program.kind, move |_| program.start());
            }
            return;
        }
        let starter = match Starter::new(config, path) {
            Ok(starter) => Arc::new(starter),
            Err(error) => return warn!(%error, "cannot start the companions"),
        };
        if let Some(venue) = config.venue().filter(|venue| venue.kept_days.is_some()) {
            let relay = crate::copies::relay(config, venue);
            self.relay = relay.inspect_err(|error| warn!(%error, "cannot record the copies")).ok();
        }
        for program in starter.programs() {
            let starter = Arc::clone(&starter);
            self.supervise(config, program, move |is_back| starter.start(program, is_back));
        }
        if !self.running.is_empty() && !confined::has_landlock() {
            warn!(
                "the companions can read all files of the node, the cluster key included: \
                 confining them needs Landlock, which Linux has since 5.19"
            );
            self.unconfined.rewind();
            self.unconfined.put(self.running.len() as u64);
        }
        self.starter = Some(starter);
    }

    fn supervise(
        &mut self,
        config: &Config,
        program: Program,
        mut start: impl FnMut(&Arc<AtomicBool>) -> io::Result<Child> + Send + 'static,
    ) {
        let (name, ..) = line(program);
        let at = self.counters.iter().position(|(known, _)| *known == program);
        let none = || [(); 2].map(|()| CounterBlock::none());
        let counters = at.map_or_else(none, |at| self.counters.swap_remove(at).1);
        let hangs = self.hanging.iter().find(|it| it.0 == program).map(|it| Arc::clone(&it.1));
        let files = config.venue().map(|venue| rights::database_files(program, venue));
        let signs = Signs { hangs, files: files.unwrap_or_default(), ..Signs::default() };
        let is_back = Arc::clone(&signs.storage_is_back);
        match Companion::watched(name, Box::new(move || start(&is_back)), counters, signs) {
            Ok(companion) => self.running.push((program, companion)),
            Err(error) => warn!(%error, "cannot start the {name}"),
        }
    }

    /// The companions that were started.
    pub fn companions(&self) -> impl Iterator<Item = &(Program, Companion)> {
        self.running.iter()
    }

    /// Renews the companions' files, and sends SIGHUP to each.
    ///
    /// # Errors
    /// A file cannot be read or written. Nothing has changed then.
    pub fn reload(&self) -> io::Result<()> {
        self.starter.as_deref().map_or(Ok(()), Starter::reload)?;
        self.companions().for_each(|(_, companion)| companion.hang_up());
        Ok(())
    }

    /// Stops a venue's API server and FIX gateway. While the node still leads, they can finish
    /// their clients' requests and commit their last writes.
    pub fn stop_gateways(&mut self) {
        if self.starter.is_some() {
            self.stop(|program| matches!(program, Program::Api | Program::Fix));
        }
    }

    /// All stop at the same time, and are then waited for.
    fn stop(&mut self, is_stopped: impl Fn(Program) -> bool) {
        let stopped = self.running.iter().filter(|(program, _)| is_stopped(*program));
        stopped.for_each(|(_, companion)| companion.begin_stop());
        self.running.retain(|(program, _)| !is_stopped(*program));
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.stop(|_| true);
    }
}
