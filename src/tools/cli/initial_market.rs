//! The market file of `rialto run`. An empty log begins with it, unless the node joins a cluster
//! that exists. A cluster's founder that was stopped in the middle of the market finishes it. If
//! the log already has a market, the node only logs how the file differs. The secrets of the first
//! ports are shown or published only once they are valid.
//!
//! A venue begins with the [`FoundingFiles`] that `rialto init` has left instead.

use std::cell::RefCell;
use std::io;
use std::mem::ManuallyDrop;
use std::path::Path;
use std::rc::Rc;

use rialto_admin::market::show_secret;
use rialto_config::market::{Defined, Market, Plan};
use rialto_config::secrets::{
    PortSecrets, PreparedSecrets, check_absent, load_cluster_key, load_or_create_cluster_key,
};
use rialto_config::{Config, ConfigError};
use rialto_control_plane::founding::FoundingFiles;
use rialto_control_plane::registry::{Grant, Role};
use rialto_engine::Engine;
use rialto_event_store::{Durability, StoreError, is_blank_log};
use rialto_node::{
    MakeMarket, NodeError, OnLoss, founds, has_begun, has_unfinished_market, recover_log,
};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use tracing::{info, warn};

use crate::CliError;

/// Differences that are logged one by one. The log also names the command that lists them all.
const NAMED_MAX: usize = 10;

/// The market file, and the secrets generated for its ports.
pub(super) struct InitialMarket<'a> {
    config: &'a Config,
    /// The node's configuration, as given on the command line.
    config_file: &'a Path,
    /// The market file, as given on the command line.
    market_file: &'a Path,
    secrets: Option<&'a Path>,
    /// None if the file is invalid and the log already has a market.
    market: Option<Market>,
    /// Whether the log is empty.
    is_empty: bool,
    /// Whether the market begins with the file.
    founds: bool,
    /// Secrets that were generated and not yet handed over.
    made: Rc<RefCell<Option<Made>>>,
}

/// The generated secrets of the first ports, by the way they are handed over.
enum Made {
    /// To be printed.
    Shown(PortSecrets),
    /// Written to a temporary file, to be renamed to the file that the user named.
    Prepared(PreparedSecrets),
}

/// The secrets that an unfinished first start has prepared for `file`, if they are for the ports of
/// `market`. The log may have some of those ports.
fn left_over(file: &Path, market: &Market) -> Option<PortSecrets> {
    // Its drop would remove the only copy.
    let prepared = ManuallyDrop::new(PreparedSecrets::left_for(file)?);
    let secrets = prepared.read().ok()?;
    let names: Vec<_> = market.port_names().collect();
    names.iter().all(|name| secrets.get(*name).is_some()).then(|| secrets.only(&names))
}

/// Takes the first steps of the start early, if the log may lack its market: after a power cut the
/// market may be only in the journal.
fn recover_unless_begun(config: &Config, on_loss: OnLoss) -> Result<(), CliError> {
    let may_be_founding = match config.venue() {
        Some(_) => FoundingFiles::of(config).exist(),
        None => config.cluster().is_some(),
    };
    if !may_be_founding && !is_blank_log(&config.logs().commands())? {
        return Ok(());
    }
    // The caller names the remedy of a lone venue, which has only one.
    if config.venue().is_some() && !may_be_founding && lost_log(config)?.is_some() {
        return Ok(());
    }
    Ok(recover_log(config, on_loss)?)
}

/// The error of a lone node whose whole log is missing. Only a market can begin that log anew, so a
/// start without one must fail before an accepted loss changes a file.
pub(super) fn lost_log(config: &Config) -> Result<Option<NodeError>, CliError> {
    if config.cluster().is_some() || !is_blank_log(&config.logs().commands())? {
        return Ok(None);
    }
    let error = recover_log(config, OnLoss::RefuseIfAlone).err();
    Ok(error.filter(|error| matches!(error, NodeError::Store(StoreError::LogMissing { .. }))))
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn ignore(error: ConfigError) {
    warn!(%error, "the market file is invalid and ignored; the market of the log stays in force");
}

impl<'a> InitialMarket<'a> {
    /// Reads the market file. It must be valid if the log begins with it; otherwise an invalid
    /// file is only logged.
    pub(super) fn new(
        config: &'a Config,
        config_file: &'a Path,
        market_file: &'a Path,
        secrets: Option<&'a Path>,
        on_loss: OnLoss,
    ) -> Result<Self, CliError> {
        recover_unless_begun(config, on_loss)?;
        let is_empty = is_blank_log(&config.logs().commands())?;
        let founds = if is_empty {
            founds(config)?
        } else {
            // Secrets that were handed over must stay the valid ones.
            secrets.is_none_or(|file| !file.exists()) && has_unfinished_market(config)?
        };
        let read = Market::load(market_file).and_then(|market| {
            market.defines_something()?;
            market.fits(config)?;
            Ok(market)
        });
        let market = match read {
            Ok(market) => Some(market),
            Err(error) if founds => return Err(error.into()),
            Err(error) => {
                ignore(error);
                None
            }
        };
        if let Some(market) = market.as_ref().filter(|_| founds) {
            market.can_begin()?;
            market.warn_of_zero_limits();
            market.check_dates(&Defined::default(), real_time(), false)?;
            secrets.map_or(Ok(()), check_absent)?;
        }
        let made = Rc::default();
        Ok(Self { config, config_file, market_file, secrets, market, is_empty, founds, made })
    }

    /// For a venue. `compared` is the market file that is held against the market of the log.
    pub(super) fn of_venue(
        config: &'a Config,
        config_file: &'a Path,
        compared: Option<&'a Path>,
        on_loss: OnLoss,
    ) -> Result<Self, CliError> {
        recover_unless_begun(config, on_loss)?;
        let founding = FoundingFiles::of(config);
        if founding.exist() {
            rialto_node::forget_lone_founding(config)?;
        }
        let is_empty = is_blank_log(&config.logs().commands())?;
        let founds =
            founding.exist() && (is_empty || (config.cluster().is_some() && !has_begun(config)?));
        if is_empty && !founds && config.cluster().is_none() {
            let why = format!(
                "{}: the log of this venue is gone: no segment there has a command. If you have \
                 moved the venue, correct the paths in host.toml. Otherwise bring the directory or \
                 its missing segments back, or move the venue's files away and use `rialto \
                 restore` with a backup, which undoes all later trades",
                config.logs().commands().display()
            );
            return Err(io::Error::other(why).into());
        }
        let market = if founds {
            let market = founding.market()?;
            market.fits(config)?;
            market.warn_of_zero_limits();
            Some(market)
        } else {
            compared.filter(|_| !is_empty).and_then(|file| Market::load(file).map_err(ignore).ok())
        };
        let market_file = compared.unwrap_or(config_file);
        let made = Rc::default();
        Ok(Self { config, config_file, market_file, secrets: None, market, is_empty, founds, made })
    }

    /// Returns a function that makes the market's commands, if the log begins with them.
    pub(super) fn maker(&self, now: Nanos) -> Option<MakeMarket> {
        let market = self.market.clone().filter(|_| self.founds)?;
        let key_file = self.config.control().cluster_key_file.clone();
        if self.config.venue().is_some() {
            let founding = FoundingFiles::of(self.config);
            return Some(Box::new(move || {
                let key = load_cluster_key(&key_file)?;
                let secrets = founding.port_secrets()?;
                let mut commands = market.commands(&key, &secrets, now).concat();
                commands.extend(rialto_admin::market::calendar::first_commands(&market));
                commands.extend(founding.staff_commands(&Grant::of(&key, Role::Operator))?);
                Ok(commands)
            }));
        }
        let file = self.secrets.map(Path::to_owned);
        let made = Rc::clone(&self.made);
        let is_empty = self.is_empty;
        Some(Box::new(move || {
            let key = load_or_create_cluster_key(&key_file)?;
            let left = file.as_deref().filter(|_| !is_empty).and_then(|it| left_over(it, &market));
            let secrets = match left {
                Some(secrets) => secrets,
                None => PortSecrets::generate(market.port_names())?,
            };
            let commands = market.commands(&key, &secrets, now).concat();
            *made.borrow_mut() = Some(match file {
                Some(path) => Made::Prepared(secrets.prepare(&path)?),
                None => Made::Shown(secrets),
            });
            Ok(commands)
        }))
    }

    /// Logs how the market file differs from the market of the log. Also hands over the secrets of
    /// a first start that was killed before it could.
    pub(super) fn compare(&self, engine: &Engine) {
        if self.is_empty || self.founds {
            return;
        }
        let defined = Defined::of(engine);
        if let Err(error) = self.finish_first_start(&defined) {
            warn!(%error, "cannot hand over the secrets of the first start");
        }
        let Some(market) = &self.market else { return };
        if !defined.has_ports() {
            // A node of a cluster learns what is committed only from the other nodes.
            let directory = self.config.logs().directory.display();
            warn!(
                "the log has no committed market yet; the other nodes tell which one it is. If \
                 this node founds its cluster and was stopped during its first start, empty \
                 {directory} and start it again"
            );
            return;
        }
        let differences: Vec<_> = match Plan::between(market, &defined) {
            Ok(plan) => plan.changes().iter().map(ToString::to_string).collect(),
            Err(errors) => errors.iter().map(ToString::to_string).collect(),
        };
        let config = self.config_file.display();
        let file = self.market_file.display();
        if differences.is_empty() {
            info!(market = %file, "the market file agrees with the market of the log");
            return;
        }
        for difference in differences.iter().take(NAMED_MAX) {
            warn!(
                difference,
                "the market file differs from the market of the log, which stays in force"
            );
        }
        let login = if self.config.venue().is_some() { "" } else { " --port NAME --secrets FILE" };
        warn!(
            differences = differences.len(),
            "to apply the market file: rialto market apply --config {config} --market {file}{login}"
        );
        warn!(
            "if the market was changed elsewhere, renew the file instead: rialto market export \
             --config {config} --output {file}"
        );
    }

    /// Publishes secrets that a killed process left behind, if the ports in the log have them.
    fn finish_first_start(&self, defined: &Defined) -> Result<(), ConfigError> {
        let Some(left) = self.secrets.and_then(PreparedSecrets::left_for) else { return Ok(()) };
        let key = load_cluster_key(&self.config.control().cluster_key_file)?;
        let secrets = left.read()?;
        let is_valid = secrets.iter().any(|(name, secret)| {
            defined.verifier(*name).is_some_and(|verifier| key.verify(*name, secret, verifier))
        });
        // Dropping `left` removes its file.
        if is_valid { left.publish() } else { Ok(()) }
    }

    /// Hands the secrets over to the user. Called once the log has their ports.
    pub(super) fn hand_over(&self) -> Result<(), ConfigError> {
        let founding = FoundingFiles::of(self.config);
        let has_founded = self.config.venue().is_some() && founding.exist();
        // After a power cut the log alone has the market and the ports.
        let is_durable = self.config.logs().durability == Durability::Disk;
        if !is_durable && (has_founded || self.made.borrow().is_some()) {
            let path = self.config.logs().commands();
            rialto_event_store::sync_committed(&path)
                .map_err(|why| ConfigError::Write { path, source: io::Error::other(why) })?;
        }
        if has_founded {
            return founding.remove();
        }
        match self.made.borrow_mut().take() {
            None => Ok(()),
            Some(Made::Prepared(secrets)) => secrets.publish(),
            Some(Made::Shown(secrets)) => {
                let shown =
                    secrets.iter().try_for_each(|(name, secret)| show_secret(*name, secret));
                let Err(error) = shown else { return Ok(()) };
                // Without the secrets nobody could ever log in.
                let path = self.config.control().directory.join("first-secrets");
                secrets.write_new(&path)?;
                let path = path.display();
                warn!(%error, %path, "cannot print the ports' secrets; they were written to this \
                                      file instead");
                Ok(())
            }
        }
    }

    /// As [`hand_over`](Self::hand_over), if the node stopped before it served: only if the log has
    /// the market.
    pub(super) fn hand_over_if_valid(&self) -> Result<(), ConfigError> {
        // If the log cannot be read: unneeded secrets are better than missing ones.
        let is_valid = || has_begun(self.config).unwrap_or(true);
        if self.made.borrow().is_some() && is_valid() { self.hand_over() } else { Ok(()) }
    }
}

impl Drop for InitialMarket<'_> {
    /// Keeps the prepared secrets of a founder that has begun its log, for the start that finishes
    /// the market.
    fn drop(&mut self) {
        if let Some(Made::Prepared(secrets)) = self.made.take()
            && self.config.cluster().is_some()
            && !is_blank_log(&self.config.logs().commands()).unwrap_or(false)
        {
            std::mem::forget(secrets);
        }
    }
}
