//! Builds the parts of the server from its options, its configuration and its files.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use rialto_broker::failure::Failure;
use rialto_broker::session::ANSWER_MAX;
use rialto_broker::tls::Certificate;
use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::raise_file_limit;
use tokio::runtime::Handle;

use super::mode::Mode;
use crate::app::{App, reload};
use crate::auth::key_store::failure;
use crate::auth::keys::{Keys, KeysFile};
use crate::auth::replay::{ReplayCache, SKEW_MAX};
use crate::auth::sessions::Sessions;
use crate::commands::serve::args::{Args, Listen};
use crate::databases::history::History;
use crate::databases::onboarding::ApplicationStore;
use crate::hub::open_streams::OpenStreams;
use crate::hub::{Counters, Hub};
use crate::market::fair_shares::FairShares;
use crate::market::{Market, MarketSettings};
use crate::network::connections::{self, Connections};
use crate::network::host_allowlist::HostAllowlist;
use crate::network::rate_limit::RateLimiter;
use crate::network::relay::Relay;
use crate::order_entry::OrderQueue;
use crate::server::Listener;
use crate::wire::number::millis;

/// The options, completed from the configuration, and the facts that follow from them.
pub(super) struct Setup {
    pub(super) args: Args,
    pub(super) config: Config,
    pub(super) plane: ControlPlane,
    pub(super) mode: Mode,
    pub(super) market: MarketSettings,
    /// Whether no server has used the state directory before.
    is_first_run: bool,
}

/// The parts that decide which clients are admitted.
pub(super) struct AccessControl {
    keys: Arc<Keys>,
    access: Arc<ClientAccess>,
    applications: Option<ApplicationStore>,
    certificate: Option<Arc<Certificate>>,
}

/// The parts of the [`App`] that the earlier steps of the start have made.
pub(super) struct Parts {
    pub(super) control: AccessControl,
    pub(super) market: Arc<Market>,
    pub(super) order_queue: Option<OrderQueue>,
    pub(super) replay_horizon: u64,
    pub(super) stream_runtime: Handle,
}

impl Setup {
    /// Reads the configuration, and creates the state directory as its owner.
    pub(super) fn load(args: &Args) -> Result<Self, Failure> {
        let mut args = args.clone();
        let config = Config::load(&args.config)?;
        // A server that is started by hand has its options alone, also beside a venue.
        let plane = ControlPlane::companion(&config).map_err(failure)?;
        let plane = plane.unwrap_or_else(|| ControlPlane::separate(&config));
        if let Some(venue) = plane.venue() {
            args.complete(venue).map_err(|why| Failure::File { path: args.config.clone(), why })?;
        }
        let mode = Mode::of(&args, &config, &plane)?;

        let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("api"));
        become_owner(&state);
        std::fs::create_dir_all(&state)?;
        let market = MarketSettings {
            plane: plane.clone(),
            lags: Lags::publish(plane.venue(), Program::Api)?,
            directory: state.join("candles"),
            port: args.user,
            tracks_accounts: has_keys(&args, &plane) || args.sign_in.is_some(),
            shares_port: mode.shares_port(),
        };
        let is_first_run = !market.directory.exists();
        Ok(Self { args, config, plane, mode, market, is_first_run })
    }

    /// Whether clients can sign requests with API keys.
    pub(super) fn has_keys(&self) -> bool {
        has_keys(&self.args, &self.plane)
    }

    /// Loads the keys file, the blocklist and the certificate, and starts the thread that reloads
    /// them.
    pub(super) fn open_access_control(&self) -> Result<AccessControl, Failure> {
        let args = &self.args;
        let keys = Arc::new(Keys::default());
        let keys_file = args.keys.as_deref().map(|path| KeysFile::open(path, &keys)).transpose()?;
        let open = |database| ApplicationStore::open(database, args.applications_key.clone());
        let applications = args.applications.as_ref().map(open).transpose()?;
        let certificate = match (&args.tls_certificate, &args.tls_key) {
            (Some(chain), Some(key)) => Some(Certificate::load(chain, key)?),
            _ => None,
        };
        let access = Arc::new(ClientAccess::open(&self.config.logs().directory));
        reload::start(Arc::clone(&keys), Arc::clone(&access), keys_file, certificate.clone())?;
        Ok(AccessControl { keys, access, applications, certificate })
    }

    /// The public listener, and after it the private one for the requests of other servers.
    pub(super) fn listen(&self, control: &AccessControl) -> Result<Vec<Listener>, Failure> {
        let files = raise_file_limit()?;
        let wanted = self.args.connections_max();
        let possible = connections::total_for(files);
        if possible < wanted {
            tracing::info!(
                "the open file limit, {files}, allows only {possible} of {wanted} connections; \
                 raise ulimit -n for more"
            );
        }
        let connections = Connections::new(wanted.min(possible), self.args.connections_each());
        let certificate = control.certificate.as_ref();
        let mut listeners = vec![Listener {
            socket: self.args.listen().open()?,
            tls: certificate.map(|own| own.acceptor(&[b"http/1.1"])).transpose()?,
            connections: Arc::clone(&connections),
            proxies: Some(self.args.proxies.clone()),
        }];
        if let Some(forwarding) = self.mode.forwarding() {
            let socket = Listen::On(forwarding.listen).open()?;
            listeners.push(Listener { socket, tls: None, connections, proxies: None });
        }
        Ok(listeners)
    }

    /// The time, in Unix milliseconds, before which this server cannot tell whether a signature was
    /// used. It refuses requests with an earlier timestamp.
    ///
    /// The record of used signatures ended with the previous server, which accepted timestamps up
    /// to [`SKEW_MAX`] ahead of its clock.
    pub(super) fn replay_horizon(&self, market: &Market) -> u64 {
        // With a shared port each term has a horizon of its own, the first one included.
        if !self.has_keys() || self.mode.shares_port() {
            return 0;
        }
        // A previous server has left the state directory, or else at least orders in the log.
        let has_no_predecessor =
            self.is_first_run && market.books.read().ledger.totals().orders == 0;
        if has_no_predecessor { 0 } else { millis(real_time()) + SKEW_MAX + 1 }
    }

    pub(super) fn app(&self, parts: Parts) -> Result<App, Failure> {
        let Parts { control, market, order_queue, replay_horizon, stream_runtime } = parts;
        let Self { args, config, plane, .. } = self;
        let counters = Counters::new(config.logs().directory.clone(), args.notice.clone());
        let hub = Arc::new(Hub::new(counters, &market.books.read()));
        let relay = self.mode.forwarding().map(|forwarding| {
            Relay::new(forwarding.leader, plane.grant().clone(), stream_runtime.clone())
        });
        let registry = plane.venue().map(|_| plane.local_writer().timeout(ANSWER_MAX));
        Ok(App {
            history: args.history.as_ref().map(|database| History::new(database, &market)),
            market,
            hub,
            plane: plane.clone(),
            order_queue,
            leads: AtomicBool::new(config.cluster().is_none()),
            lags: self.market.lags.clone(),
            relay,
            applications: control.applications,
            keys: control.keys,
            sessions: Sessions::new(registry, args.sign_in)?,
            sign_in: args.sign_in,
            fair_shares: FairShares::new(),
            rate_limiter: RateLimiter::new(args.rate()),
            message_limiter: RateLimiter::new(args.rate()),
            streams: OpenStreams::default(),
            stream_runtime,
            access: control.access,
            proxies: args.proxies.clone(),
            hosts: HostAllowlist(args.name.clone()),
            replay_cache: ReplayCache::new(replay_horizon),
            is_secure: control.certificate.is_some(),
            allows_plain_http: args.allow_plain_http,
        })
    }
}

fn has_keys(args: &Args, plane: &ControlPlane) -> bool {
    args.keys.is_some() || plane.venue().is_some()
}
