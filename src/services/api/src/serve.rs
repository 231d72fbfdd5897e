//! `rialto api serve`: starts the parts of the server, and stops them in order.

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
use rialto_broker::session::Keeper;
use rialto_broker::tls;
use rialto_client::Credentials;
use rialto_config::Config;
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::{AccountId, Nanos, PortName, PortSecret};
use rialto_reporter::{Location, SealKey};
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::process::raise_file_limit;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use crate::app::App;
use crate::history::History;
use crate::host_allowlist::HostAllowlist;
use crate::hub::{Counters, Hub};
use crate::keys::{Caller, Keys};
use crate::market::{Market, Source};
use crate::onboarding::Applications;
use crate::order_entry::{Desk, Exchange};
use crate::rate_limit::Limits;
use crate::replay::Seen;
use crate::router::router;
use crate::server::{Door, Places, serve};
use crate::sessions::Sessions;

/// Arguments of `rialto api serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto api serve --config node.toml --listen 127.0.0.1:8080\n  \
    rialto api serve --config node.toml --connect 127.0.0.1:9001 --user ALFA01 --secrets secrets \
    --keys keys.toml\n\n\
    It must run on a host that has the node's logs: the market is read from them. SIGINT and \
    SIGTERM stop it in order.")]
pub(crate) struct Args {
    /// The node's configuration, which says where its logs are.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Where to serve; with `-` standard input is a socket that listens already, as from inetd.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:8080")]
    listen: Listen,
    /// Serve over TLS, with the certificates of this file.
    #[arg(long, value_name = "PEM", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The certificate's key.
    #[arg(long, value_name = "PEM", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// Where candles are kept; one program may use it [default: `api` in the node's control
    /// directory].
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
    /// Show accounts their earlier days too, from this database of `rialto report run`, a file or
    /// the address of a server. It is only read.
    #[arg(long, value_name = "DATABASE")]
    history: Option<Location>,
    /// Where the exchange takes orders. Without it nobody trades here.
    #[arg(long, value_name = "ADDRESS:PORT", requires_all = ["user", "secrets"])]
    connect: Option<SocketAddr>,
    /// The port that orders are sent through; the accounts of its firm trade here.
    #[arg(long, value_name = "PORT", value_parser = port)]
    user: Option<PortName>,
    /// The file with the port's secret.
    #[arg(long, value_name = "FILE")]
    secrets: Option<PathBuf>,
    /// The file of keys, which `rialto api key` writes.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// Take applications for accounts, and store them in this database, which no auditor uses: a
    /// SQLite file, or the address of a PostgreSQL server.
    #[arg(long, value_name = "DATABASE", requires = "applications_key")]
    applications: Option<Location>,
    /// The public key that seals the applicants' data; `rialto report people key` prints it.
    #[arg(long, value_name = "KEY", requires = "applications")]
    applications_key: Option<SealKey>,
    /// Print a link that signs a browser in to this account, once.
    #[arg(long, value_name = "ACCOUNT")]
    sign_in: Option<u32>,
    /// Check the host each minute, and show everybody the results. `rialto-hw` must lie beside this
    /// program.
    #[arg(long)]
    host_checks: bool,
    /// A name that browsers reach this server by, besides its addresses; may be given several
    /// times.
    #[arg(long, value_name = "HOST")]
    name: Vec<String>,
    /// Requests a second that one address may make, and twice as many at once; 0 = any number.
    #[arg(long, value_name = "N", default_value_t = 100)]
    rate: u32,
    /// Connections at a time.
    #[arg(long, value_name = "N", default_value_t = 12_000)]
    connections_max: usize,
    /// Connections of one address at a time.
    #[arg(long, value_name = "N", default_value_t = 100)]
    connections_each: usize,
}

/// Where to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listen {
    On(SocketAddr),
    /// Standard input.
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
    name.ok_or_else(|| "a port's name has at most 6 printable characters".to_owned())
}

/// Interval between two messages of a WebSocket topic.
const TICK: Duration = Duration::from_millis(100);
/// Ticks in a second.
const SECOND: u32 = 10;
/// Interval between two checks of the host.
const CHECKS: Duration = Duration::from_mins(1);
/// How long the link that `--sign-in` prints is valid.
const LINK: Duration = Duration::from_hours(24);
/// How long the program waits for unfinished answers when it is told to stop.
const END_MAX: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    let files = raise_file_limit()?;
    if files < u64::try_from(args.connections_max).unwrap_or(u64::MAX) {
        tracing::warn!("this process may have {files} files open, fewer than --connections-max");
    }
    let config = Config::load(&args.config)?;
    let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("api"));
    std::fs::create_dir_all(&state)?;
    let source = Source {
        events: config.logs().events(),
        candles: state.join("candles"),
        port: args.user,
        has_readers: args.keys.is_some() || args.sign_in.is_some(),
    };
    let keys = Keys::open(args.keys.clone())?;
    let applications = args.applications.as_ref().zip(args.applications_key.as_ref());
    let applications =
        applications.map(|(database, key)| Applications::open(database, key)).transpose()?;
    // Bound before the market is read, so that an address that is taken is known at once.
    let listener = args.listen.open()?;
    let tls = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let tls = tls.map(|(certificate, key)| tls::acceptor(certificate, key, &[b"http/1.1"]));
    let tls = tls.transpose()?;
    let Some(market) = Market::open(&source, &stop)? else { return Ok(()) };
    let hub = Arc::new(Hub::new(Counters::new(config.logs().directory.clone())));
    let (exchange, keeper) = trading(args, &market)?.unzip();
    let app = Arc::new(App {
        market: Arc::clone(&market),
        hub: Arc::clone(&hub),
        exchange,
        applications,
        keys,
        sessions: Sessions::default(),
        limits: Limits::new(args.rate),
        names: HostAllowlist(args.name.clone()),
        history: args.history.as_ref().map(History::new),
        seen: Seen::default(),
        is_secure: tls.is_some(),
    });
    let follower = {
        let (market, hub, stop) = (Arc::clone(&market), Arc::clone(&hub), Arc::clone(&stop));
        thread::Builder::new().name("follower".to_owned()).spawn(move || {
            let followed = market.follow(|changes, state| hub.tell_accounts(changes, state));
            // Without the market there is nothing to serve.
            stop.store(true, Ordering::Relaxed);
            followed
        })?
    };
    if args.host_checks {
        check_host(&hub, &stop)?;
    }
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let places = Places { all: args.connections_max, each: args.connections_each };
    let door = Door { listener, tls, places };
    if let Some(keeper) = keeper {
        runtime.spawn(keeper.run());
    }
    let served = runtime.block_on(serve_until(&stop, door, app, args.sign_in));
    runtime.shutdown_timeout(END_MAX);
    market.stop();
    let panicked = "the thread that follows the event log has panicked; its message is above";
    follower.join().map_err(|_| Failure::Other(panicked.to_owned()))??;
    served
}

/// Starts a thread that checks the host until the program ends, which does not wait for it.
fn check_host(hub: &Arc<Hub>, stop: &Arc<AtomicBool>) -> io::Result<()> {
    let (hub, stop) = (Arc::clone(hub), Arc::clone(stop));
    let look = move || {
        while !stop.load(Ordering::Relaxed) {
            if let Err(error) = hub.checks.look() {
                tracing::warn!("the host cannot be checked: {error}");
            }
            thread::sleep(CHECKS);
        }
    };
    thread::Builder::new().name("host checks".to_owned()).spawn(look).map(drop)
}

/// What sends orders to the exchange; `None` without `--connect`.
fn trading(args: &Args, market: &Arc<Market>) -> Result<Option<(Exchange, Keeper<Desk>)>, Failure> {
    let (Some(address), Some(port), Some(path)) = (args.connect, args.user, &args.secrets) else {
        return Ok(None);
    };
    let secrets = PortSecrets::read(path)?;
    let secret = secrets.get(port).map(PortSecret::reveal);
    let credentials = secret.and_then(|secret| Credentials::new(&port.text(), &secret));
    let credentials = credentials.ok_or_else(|| Failure::NoSecret { path: path.clone(), port })?;
    Ok(Some(Exchange::new(address, credentials, Arc::clone(market))))
}

async fn serve_until(
    stop: &AtomicBool,
    door: Door,
    app: Arc<App>,
    sign_in: Option<u32>,
) -> Result<(), Failure> {
    let (tell, told) = watch::channel(false);
    let scheme = if door.tls.is_some() { "https" } else { "http" };
    let address = door.listener.local_addr()?;
    let server = tokio::spawn(serve(door, router(Arc::clone(&app)), told));
    let path = match sign_in {
        None => String::new(),
        Some(account) => {
            let caller = Caller { account: AccountId(account), may_trade: true };
            format!("sign-in?token={}", app.sessions.invite(caller, LINK)?)
        }
    };
    // This fails if nobody reads standard output. The page is served all the same.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}/{path}");
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut count = 0_u32;
    while !stop.load(Ordering::Relaxed) {
        let late = ticks.tick().await.elapsed();
        count = (count + 1) % SECOND;
        let due = real_time().0.saturating_sub(u64::try_from(late.as_nanos()).unwrap_or(0));
        app.hub.tick(&app.market.read(), Nanos(due), count == 0);
        if count == 0 {
            app.keys.refresh();
        }
    }
    let _all_ended = tell.send(true);
    server.await.map_err(io::Error::from)??;
    Ok(())
}
