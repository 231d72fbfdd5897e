//! `rialto api serve`: starts the server's components and shuts them down gracefully.

use std::io::{self, Write as _};
use std::net::{AddrParseError, SocketAddr};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_broker::failure::Failure;
use rialto_broker::session::ReconnectingSession;
use rialto_broker::tls::Certificate;
use rialto_client::Credentials;
use rialto_config::Config;
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::{AccountId, Nanos, PortName, PortSecret};
use rialto_reporter::{Location, SealKey};
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::process::{execute_again, raise_file_limit};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use crate::app::App;
use crate::connections::Connections;
use crate::history::History;
use crate::host_allowlist::HostAllowlist;
use crate::hub::{Counters, Ending, Hub};
use crate::keys::{self, Caller, Keys, KeysFile};
use crate::market::{Market, Source};
use crate::number::millis;
use crate::onboarding::ApplicationStore;
use crate::open_streams::OpenStreams;
use crate::order_entry::{Dispatcher, OrderEntry};
use crate::proxies::Proxies;
use crate::rate_limit::RateLimiter;
use crate::reload;
use crate::replay::{ReplayCache, SKEW_MAX};
use crate::router::router;
use crate::server::{Listener, serve};
use crate::sessions::Sessions;
use crate::shares::Shares;

/// Arguments of `rialto api serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto api serve --config node.toml --listen 127.0.0.1:8080\n  \
    rialto api serve --config node.toml --connect 127.0.0.1:9001 --user ALFA01 --secrets secrets \
    --keys keys.toml\n\n\
    Must run on a node's host, because it reads the market from the node's event log. SIGINT and \
    SIGTERM shut it down gracefully. SIGHUP reloads the TLS certificate.")]
pub(crate) struct Args {
    /// The node's configuration file, which locates its logs.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// The address to listen on; `-` uses a listening socket on standard input, as inetd passes it.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:8080")]
    listen: Listen,
    /// Serve over TLS, with the certificate chain in this file.
    #[arg(long, value_name = "PEM", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The certificate's private key.
    #[arg(long, value_name = "PEM", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// The directory in which candles are stored; it cannot be shared between servers [default:
    /// `api` in the node's control directory].
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
    /// Serve the orders, executions and statements of earlier days from this database of `rialto
    /// report run`: a SQLite file or a PostgreSQL URL. It is only read.
    #[arg(long, value_name = "DATABASE")]
    history: Option<Location>,
    /// The exchange's order-entry address. Without it the server offers no trading.
    #[arg(long, value_name = "ADDRESS:PORT", requires_all = ["user", "secrets"])]
    connect: Option<SocketAddr>,
    /// The order-entry port (login) to use; the accounts of its firm can trade through this server.
    #[arg(long, value_name = "PORT", value_parser = port)]
    user: Option<PortName>,
    /// The file with the port's secret.
    #[arg(long, value_name = "FILE")]
    secrets: Option<PathBuf>,
    /// The file of API keys, which `rialto api key` writes.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// Accept KYC onboarding applications and store them in this database, which must not be the
    /// auditors': a SQLite file or a PostgreSQL URL.
    #[arg(long, value_name = "DATABASE", requires = "applications_key")]
    applications: Option<Location>,
    /// The public key with which applicants' data is encrypted; `rialto report people key` prints
    /// it.
    #[arg(long, value_name = "KEY", requires = "applications")]
    applications_key: Option<SealKey>,
    /// Print a single-use link that signs a browser in to this account.
    #[arg(long, value_name = "ACCOUNT", value_parser = keys::account)]
    sign_in: Option<AccountId>,
    /// Check the host every minute and publish the results to all clients. `rialto-hw` must be in
    /// this program's directory.
    #[arg(long)]
    host_checks: bool,
    /// Add a name to the allowlist of the Host header; repeatable. IP addresses and localhost are
    /// always allowed.
    #[arg(long, value_name = "HOST")]
    name: Vec<String>,
    /// Rate limit per account, or per address for clients without one, in requests per second and
    /// as many WebSocket messages, with a burst of twice that; 0 = unlimited.
    #[arg(long, value_name = "N", default_value_t = 100)]
    rate: u32,
    /// Maximum number of concurrent connections, those of the WebSocket included.
    #[arg(long, value_name = "N", default_value_t = 12_000)]
    connections_max: usize,
    /// Maximum number of concurrent connections per client address.
    #[arg(long, value_name = "N", default_value_t = 100)]
    connections_each: usize,
    #[command(flatten)]
    proxies: Proxies,
}

/// The listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listen {
    On(SocketAddr),
    /// Inherited as standard input.
    Inherited,
}

impl FromStr for Listen {
    type Err = AddrParseError;

    fn from_str(text: &str) -> Result<Self, AddrParseError> {
        if text == "-" { Ok(Self::Inherited) } else { text.parse().map(Self::On) }
    }
}

impl Listen {
    fn open(self) -> Result<std::net::TcpListener, Failure> {
        let listener = match self {
            Self::On(address) => std::net::TcpListener::bind(address)
                .map_err(|source| Failure::Listen { address, source })?,
            Self::Inherited => io::stdin().as_fd().try_clone_to_owned()?.into(),
        };
        listener.set_nonblocking(true)?;
        Ok(listener)
    }
}

fn port(text: &str) -> Result<PortName, String> {
    let name = PortName::new(text).map(PortName::upper);
    name.ok_or_else(|| "a port name must be at most 6 printable characters".to_owned())
}

/// Conflation interval of the WebSocket topics.
const TICK: Duration = Duration::from_millis(100);
const TICKS_PER_SECOND: u32 = 10;
/// Ticks between two checks of the rights of all streams.
const TICKS_PER_CHECK: u32 = 2;
/// Interval between two checks of the host.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// Lifetime of the link that `--sign-in` prints.
const LINK_LIFETIME: Duration = Duration::from_hours(24);
/// Time for streams to close at shutdown, and then for other tasks to finish.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let [stop, was_signaled] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
        signal_hook::flag::register(signal, Arc::clone(&was_signaled))?;
    }
    let files = raise_file_limit()?;
    if files < u64::try_from(args.connections_max).unwrap_or(u64::MAX) {
        tracing::warn!("the open file limit, {files}, is below --connections-max; raise ulimit -n");
    }
    let config = Config::load(&args.config)?;
    let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("api"));
    std::fs::create_dir_all(&state)?;
    let source = Source {
        logs: config.logs().directory.clone(),
        candles: state.join("candles"),
        port: args.user,
        tracks_accounts: args.keys.is_some() || args.sign_in.is_some(),
    };
    let is_first_run = !source.candles.exists();
    let keys = Arc::new(Keys::default());
    let keys_file = args.keys.as_deref().map(|path| KeysFile::open(path, &keys)).transpose()?;
    let applications = args.applications.as_ref().zip(args.applications_key.as_ref());
    let applications =
        applications.map(|(database, key)| ApplicationStore::open(database, key)).transpose()?;
    // Bind before replaying the log, so that an address in use fails at once.
    let socket = args.listen.open()?;
    let certificate = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let certificate = certificate.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
    let tls = certificate.as_ref().map(|own| own.acceptor(&[b"http/1.1"])).transpose()?;
    reload::start(Arc::clone(&keys), keys_file, certificate)?;
    let Some(market) = Market::open(&source, &stop)? else { return Ok(()) };
    let hub = Arc::new(Hub::new(Counters::new(config.logs().directory.clone()), &market.read()));
    let (order_entry, session_task) = order_entry_of(args, &market)?.unzip();
    // An earlier server accepted timestamps up to `SKEW_MAX` ahead of its end, and its record of
    // used signatures is gone.
    let may_have_predecessor = !is_first_run || market.read().ledger.totals().orders > 0;
    let has_horizon = args.keys.is_some() && may_have_predecessor;
    let horizon = if has_horizon { millis(real_time()) + SKEW_MAX + 1 } else { 0 };
    let app = Arc::new(App {
        market: Arc::clone(&market),
        hub: Arc::clone(&hub),
        order_entry,
        applications,
        keys,
        sessions: Sessions::default(),
        sign_in: args.sign_in,
        shares: Shares::new(),
        rate_limiter: RateLimiter::new(args.rate),
        message_limiter: RateLimiter::new(args.rate),
        streams: OpenStreams::default(),
        proxies: args.proxies.clone(),
        hosts: HostAllowlist(args.name.clone()),
        history: args.history.as_ref().map(|database| History::new(database, &market)),
        replay_cache: ReplayCache::new(horizon),
        is_secure: tls.is_some(),
    });
    let follower = {
        let (market, hub, stop) = (Arc::clone(&market), Arc::clone(&hub), Arc::clone(&stop));
        thread::Builder::new().name("follower".to_owned()).spawn(move || {
            let followed = market.follow(|changes, state| hub.publish_accounts(changes, state));
            // Without the market there is nothing to serve.
            stop.store(true, Ordering::Relaxed);
            followed
        })?
    };
    if args.host_checks {
        check_host(&hub, &stop)?;
    }
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let connections = Connections::new(args.connections_max, args.connections_each);
    let listener = Listener { socket, tls, connections, proxies: args.proxies.clone() };
    if let Some(session_task) = session_task {
        runtime.spawn(session_task.run());
    }
    // Wait for the horizon, so that no request that is signed after `ready` is refused.
    thread::sleep(Duration::from_millis(horizon.saturating_sub(millis(real_time()))));
    let served = runtime.block_on(serve_until(&stop, listener, app));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    market.stop();
    let panicked = "the event log follower panicked; its message is above";
    follower.join().map_err(|_| Failure::Other(panicked.to_owned()))??;
    if market.is_replaced() && !was_signaled.load(Ordering::Relaxed) {
        return Err(execute_again().into());
    }
    served
}

/// Starts a detached thread that checks the host periodically.
fn check_host(hub: &Arc<Hub>, stop: &Arc<AtomicBool>) -> io::Result<()> {
    let (hub, stop) = (Arc::clone(hub), Arc::clone(stop));
    let check = move || {
        while !stop.load(Ordering::Relaxed) {
            if let Err(error) = hub.checks.run() {
                tracing::warn!("host check failed: {error}");
            }
            thread::sleep(CHECK_INTERVAL);
        }
    };
    thread::Builder::new().name("host checks".to_owned()).spawn(check).map(drop)
}

/// The order-entry queue and its session task; `None` without `--connect`.
fn order_entry_of(
    args: &Args,
    market: &Arc<Market>,
) -> Result<Option<(OrderEntry, ReconnectingSession<Dispatcher>)>, Failure> {
    let (Some(address), Some(port), Some(path)) = (args.connect, args.user, &args.secrets) else {
        return Ok(None);
    };
    let secrets = PortSecrets::read(path)?;
    let secret = secrets.get(port).map(PortSecret::reveal);
    let credentials = secret.and_then(|secret| Credentials::new(&port.text(), &secret));
    let credentials = credentials.ok_or_else(|| Failure::NoSecret { path: path.clone(), port })?;
    Ok(Some(OrderEntry::new(address, credentials, Arc::clone(market))))
}

async fn serve_until(stop: &AtomicBool, listener: Listener, app: Arc<App>) -> Result<(), Failure> {
    let (shutdown, shutdown_signal) = watch::channel(false);
    let scheme = if listener.tls.is_some() { "https" } else { "http" };
    let address = listener.socket.local_addr()?;
    let server = tokio::spawn(serve(listener, router(Arc::clone(&app)), shutdown_signal));
    let path = match app.sign_in {
        None => String::new(),
        Some(account) => {
            let caller = Caller::of_operator(account);
            format!("sign-in?token={}", app.sessions.issue_token(caller, LINK_LIFETIME)?)
        }
    };
    // A closed standard output must not stop the server.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}/{path}");
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut count = 0_u32;
    while !stop.load(Ordering::Relaxed) {
        let late = ticks.tick().await.elapsed();
        count = (count + 1) % TICKS_PER_SECOND;
        let due = real_time().0.saturating_sub(u64::try_from(late.as_nanos()).unwrap_or(0));
        app.hub.tick(&app.market.read(), Nanos(due), count == 0);
        if !app.market.is_live() {
            app.streams.end_all(Ending::STALLED);
        } else if count.is_multiple_of(TICKS_PER_CHECK) {
            app.streams.check(&app.keys, &app.sessions);
        }
    }
    let _all_ended = shutdown.send(true);
    server.await.map_err(io::Error::from)??;
    let close_streams = async {
        while app.streams.end_all(Ending::SHUTDOWN) > 0 {
            sleep(TICK).await;
        }
    };
    let _timed_out = timeout(SHUTDOWN_TIMEOUT, close_streams).await;
    Ok(())
}
