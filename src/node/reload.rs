//! Reads the node's files again at SIGHUP. All of them are checked before any takes effect, so an
//! invalid file changes nothing. Also keeps the node's other ties to its companions.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io};

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::log::{info, warn};

use crate::Node;
use crate::access::{AccessFile, Renewal};
use crate::boot::{Booted, Order};
use crate::cluster::SharedSettings;
use crate::companion::{Companion, CompanionCounters};
use crate::health::{RenewedCertificate, UpkeepCounters};

/// Passes a reload on to the companions. If it fails, it has changed nothing.
pub type PassOn = Box<dyn FnMut() -> io::Result<()> + Send + Sync>;

/// The gauge of the companions that run without Landlock.
pub(crate) const UNCONFINED: &str = "unconfined_companions";

counter_set! {
    /// Counts the reloads.
    pub(crate) struct ReloadCounters {
        /// Reloads that took effect.
        reloads,
        /// Reloads that changed nothing, because a file was invalid.
        reloads_refused,
    }
}

/// Waits for SIGHUP.
pub(crate) struct Reload {
    /// The flag that the signal sets, the node's file, and the way to the companions.
    source: Option<(Arc<AtomicBool>, PathBuf, PassOn)>,
    /// The settings that the nodes of a cluster compare.
    settings: Option<SharedSettings>,
    counters: ReloadCounters,
    published: CounterBlock,
    unconfined: CounterBlock,
    companions: Vec<(Program, CounterBlock)>,
    /// Companions that stop while the node still leads.
    stopped_first: Vec<Companion>,
    certificate: RenewedCertificate,
}

impl fmt::Debug for Reload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reload").field("counters", &self.counters).finish_non_exhaustive()
    }
}

impl Reload {
    pub(crate) fn new(config: &Config, booted: &mut Booted, upkeep: &UpkeepCounters) -> Self {
        let runs = |program: &Program| match (config.venue(), program) {
            (Some(venue), _) => venue.runs(*program),
            (None, Program::Api) => config.companions().api.is_some(),
            (None, Program::Reporter) => config.companions().reporter.is_some(),
            (None, _) => false,
        };
        let counters = &mut booted.counters;
        let companions = Program::ALL.into_iter().filter(runs).map(|program| {
            let name = format!("companion.{}", program.name());
            (program, counters.block(&name, CompanionCounters::NAMES))
        });
        Self {
            companions: companions.collect(),
            stopped_first: Vec::new(),
            certificate: upkeep.renewed.clone(),
            source: None,
            settings: match &booted.order {
                Order::Alone(_) => None,
                Order::Replicated(parts) => Some(parts.peers.settings.clone()),
            },
            counters: ReloadCounters::default(),
            published: counters.block("node", ReloadCounters::NAMES),
            unconfined: counters.block("node", &[UNCONFINED]),
        }
    }

    /// Stops the companions of [`Node::stop_first`], all at the same time.
    pub(crate) fn stop_first(&mut self) {
        self.stopped_first.iter().for_each(Companion::begin_stop);
        self.stopped_first.clear();
    }

    /// Reloads if the signal has come.
    pub(crate) fn look(&mut self, access: Option<&mut AccessFile>) {
        let Some((flag, path, pass_on)) = &mut self.source else { return };
        if !flag.swap(false, Ordering::Relaxed) {
            return;
        }
        let reload = || -> Result<(), Box<dyn Error>> {
            let config = Config::load(path)?;
            let entry = config.service().filter(|_| access.is_some());
            let renewal = entry.map(|service| Renewal::read(&service.order_entry)).transpose()?;
            check_certificates(&config)?;
            pass_on()?;
            if let (Some(access), Some(renewal)) = (access, renewal) {
                access.renew(renewal);
            }
            self.certificate.note(&config);
            self.settings.iter().for_each(|settings| settings.reload(&config));
            Ok(())
        };
        match reload() {
            Ok(()) => {
                info!("reloaded certificates, access lists and FIX sessions");
                self.counters.reloads += 1;
            }
            Err(error) => {
                warn!(%error, "reload refused: all settings stay as they were");
                self.counters.reloads_refused += 1;
            }
        }
        self.published.is_due(Nanos::MAX);
        self.counters.publish(&mut self.published);
    }
}

/// Checks that the certificates of a venue's API and FIX gateway can be used with their keys.
///
/// # Errors
/// The first file that cannot.
#[cfg_attr(not(feature = "tls"), expect(unused_variables, reason = "only TLS reads them"))]
pub fn check_certificates(config: &Config) -> io::Result<()> {
    #[cfg(feature = "tls")]
    for tls in config.venue().into_iter().flat_map(|v| v.api.tls.iter().chain(&v.fix.tls)) {
        rialto_net::tls::identity(&tls.certificate, &tls.key).map_err(io::Error::other)?;
    }
    Ok(())
}

impl Node {
    /// Makes the node read the configuration in `path` again whenever `flag` is set.
    #[doc(hidden)]
    pub fn reload_at(&mut self, flag: Arc<AtomicBool>, path: PathBuf, pass_on: PassOn) {
        self.reload.source = Some((flag, path, pass_on));
    }

    /// Has the node stop `companion` before it hands over, so that its last writes are committed.
    #[doc(hidden)]
    pub fn stop_first(&mut self, companion: Companion) {
        self.reload.stopped_first.push(companion);
    }

    /// The counters for a companion's supervisor. Only the first call has them.
    #[doc(hidden)]
    pub fn companion_counters(&mut self, program: Program) -> CounterBlock {
        let companions = &mut self.reload.companions;
        let at = companions.iter().position(|(known, _)| *known == program);
        at.map_or_else(CounterBlock::none, |at| companions.swap_remove(at).1)
    }

    /// Publishes the number of companions that run without Landlock.
    #[doc(hidden)]
    pub fn note_unconfined(&mut self, companions: u64) {
        self.reload.unconfined.is_due(Nanos::MAX);
        self.reload.unconfined.put(companions);
    }
}
