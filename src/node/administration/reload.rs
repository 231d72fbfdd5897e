//! Reads the node's files again at SIGHUP. All of them are checked before any takes effect, so an
//! invalid file changes nothing. The exception is the capture, which only its start can check.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io};

use rialto_config::Config;
use rialto_control_plane::supervisor::Supervisor;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use tracing::{info, warn};

use crate::cluster::SharedSettings;
use crate::monitoring::graces::FixPorts;
use crate::monitoring::health::RenewedCertificate;
use crate::network::access::{AccessFile, Renewal};
use crate::network::devices::Devices;
use crate::startup::booted::Booted;

counter_set! {
    /// Counts the reloads.
    pub(crate) struct ReloadCounters {
        /// Reloads that took effect.
        reloads,
        /// Reloads that changed nothing, because a file was invalid.
        reloads_refused,
    }
}

/// When and from where the configuration is read again.
pub(crate) struct ReloadSource {
    /// The flag that the signal sets.
    pub(crate) flag: Arc<AtomicBool>,
    /// The node's file.
    pub(crate) path: PathBuf,
}

/// Waits for SIGHUP.
pub(crate) struct Reload {
    /// `None` until the node supervises its companions.
    pub(crate) source: Option<ReloadSource>,
    /// The settings that the nodes of a cluster compare.
    pub(crate) settings: Option<SharedSettings>,
    counters: ReloadCounters,
    published: CounterBlock,
    /// The expiry of the certificates in force.
    pub(crate) certificate: RenewedCertificate,
    /// The ports of the FIX sessions in force.
    pub(crate) fix_ports: FixPorts,
}

impl fmt::Debug for Reload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reload").field("counters", &self.counters).finish_non_exhaustive()
    }
}

impl Reload {
    pub(crate) fn new(config: &Config, booted: &mut Booted) -> Self {
        let certificate = RenewedCertificate::default();
        certificate.update(config);
        let fix_ports = FixPorts::default();
        fix_ports.update(config);
        Self {
            certificate,
            fix_ports,
            source: None,
            settings: booted.sequencing.member().map(|member| member.peers.settings.clone()),
            counters: ReloadCounters::default(),
            published: booted.counters.block("node", ReloadCounters::NAMES),
        }
    }

    /// Reloads if the signal has come.
    pub(crate) fn poll(
        &mut self,
        access: Option<&mut AccessFile>,
        supervisor: &Supervisor,
        devices: &Devices,
    ) {
        let Some(ReloadSource { flag, path }) = &self.source else { return };
        if !flag.swap(false, Ordering::Relaxed) {
            return;
        }
        let reload = || -> Result<(), Box<dyn Error>> {
            let config = Config::load(path)?;
            let entry = config.service().filter(|_| access.is_some());
            let renewal =
                entry.map(|service| Renewal::read(&config, &service.order_entry)).transpose()?;
            check_certificates(&config)?;
            devices.reload(&config)?;
            supervisor.reload()?;
            if let (Some(access), Some(renewal)) = (access, renewal) {
                access.renew(renewal);
            }
            self.certificate.update(&config);
            self.fix_ports.update(&config);
            if let Some(settings) = &self.settings {
                settings.reload(&config);
            }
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
        self.published.publish_now(&self.counters);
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
