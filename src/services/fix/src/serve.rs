//! `rialto fix serve`: starts the parts of the gateway, and stops them in order.

use std::error::Error;
use std::fmt::Display;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use ironfix_core::types::CompId;
use ironfix_engine::{Acceptor, AcceptorRegistry, StoreFailurePolicy};
use rialto_broker::session::Keeper;
use rialto_broker::tls;
use rialto_client::Credentials;
use rialto_config::Config;
use rialto_config::secrets::PortSecrets;
use rialto_runtime::sys::process::raise_file_limit;
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::Failure;
use crate::counters::Files;
use crate::session_state::{Dealings, Key};
use crate::listener::Door;
use crate::log_follower::Floor;
use crate::journal::Journal;
use crate::session::{Line, Member};
use crate::outbox::Outbox;
use crate::rules::dictionaries;
use crate::settings::{self, Settings};

/// Arguments of `rialto fix serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto fix serve --config node.toml --connect 127.0.0.1:9001 --secrets secrets \
    --sessions fix.toml\n\n\
    It must run on a host that has the node's logs: reports and market data are read from them. \
    SIGINT and SIGTERM stop it in order.")]
pub(crate) struct Args {
    /// The node's configuration, which says where its logs are.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Where brokers connect.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:9878")]
    listen: SocketAddr,
    /// The file of sessions.
    #[arg(long, value_name = "FILE")]
    sessions: PathBuf,
    /// Where the exchange takes orders; in a cluster the address that moves with the leader.
    #[arg(long, value_name = "ADDRESS:PORT")]
    connect: SocketAddr,
    /// Secrets of the sessions' ports.
    #[arg(long, value_name = "FILE")]
    secrets: PathBuf,
    /// The `CompID` of the exchange.
    #[arg(long, value_name = "ID", default_value = "RIALTO")]
    comp_id: String,
    /// Where the journals of the sessions are kept; by default beside the node's control files.
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
    /// What the reports of earlier days may take in a session's journal, in MiB. If they take more
    /// when a day begins, the broker is logged out, and must log on again: 1 to 65536.
    #[arg(long, value_name = "MIB", default_value_t = 64)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=65_536))]
    journal_mib: u64,
    /// Look for messages without sleeping. Orders are faster if the gateway has a core of its own,
    /// and slower if it has to share one.
    #[arg(long)]
    spin: bool,
    /// Certificates for TLS, this server's first; without them connections are not encrypted.
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The key of the first certificate.
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
}

/// Longest wait for the exchange's sessions at the start. Then brokers may log on all the same.
const START_MAX: Duration = Duration::from_secs(5);
/// Interval at which the program looks whether it is to end, or may begin.
const LOOK: Duration = Duration::from_millis(20);
/// How long brokers may take to answer the logout when the program ends.
const END_MAX: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    raise_file_limit()?;
    let config = Config::load(&args.config)?;
    let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("fix"));
    std::fs::create_dir_all(&state)?;
    let own = CompId::new(&args.comp_id).map_err(|error| of_session(&args.comp_id, &error))?;
    let secrets = PortSecrets::read(&args.secrets)?;
    let sessions = settings::read(&args.sessions)?;
    let tls = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let tls = tls.map(|(certificate, key)| tls::acceptor(certificate, key, &[])).transpose()?;
    // Bound before the market is read, so that an address that is taken is known at once.
    let listen = |source| Failure::Listen { address: args.listen, source };
    let listener = std::net::TcpListener::bind(args.listen).map_err(listen)?;
    listener.set_nonblocking(true)?;

    let counted = Files::create(&state, config.node().id)?;
    let (mut members, mut lines) = (Vec::new(), Vec::new());
    for (place, settings) in sessions.into_iter().enumerate() {
        let (member, due) = open(place, settings, &secrets, args, &state)?;
        members.push(Arc::new(member));
        lines.push(due);
    }
    // The first wrong message would have to wait for them.
    thread::Builder::new().name("dictionaries".to_owned()).spawn(dictionaries)?;
    let (events, candles) = (config.logs().events(), state.join("candles"));
    let floor = Floor::open(&events, candles, members.clone(), &stop)?;
    let Some(floor) = floor.map(Arc::new) else { return Ok(()) };
    let registry = AcceptorRegistry::new();
    for member in &members {
        member.enter_floor(Arc::clone(&floor));
        let session = member.settings.session(&own);
        let acceptor = Acceptor::new(session, Arc::clone(member))
            .with_store(Arc::<Journal>::clone(&member.journal))
            .with_store_failure_policy(StoreFailurePolicy::CloseSession)
            .with_app_queue_capacity(QUEUE_MAX);
        let comp_id = &member.settings.comp_id;
        registry.register(acceptor).map_err(|error| of_session(comp_id, &error))?;
    }
    let mut runtime = Builder::new_multi_thread();
    if args.spin {
        // The thread that looks must be the only one, because the others would sleep.
        runtime.worker_threads(1);
    }
    let runtime = runtime.enable_all().build()?;
    if args.spin {
        let floor = Arc::clone(&floor);
        runtime.spawn(async move { floor.spin().await });
    }
    let door = Arc::new(Door::new(tls, registry, members));
    let exchange = args.connect;
    let serving = serve_until(&stop, &door, (listener, lines), exchange, &floor, counted);
    let served = runtime.block_on(serving);
    runtime.shutdown_timeout(END_MAX);
    served
}

fn of_session(comp_id: impl Display, error: &dyn Error) -> Failure {
    Failure::Other(format!("session of {comp_id}: {error}"))
}

/// Messages of a broker that may wait for the gateway.
const QUEUE_MAX: usize = 4_096;

/// Opens what is kept of a session.
fn open(
    place: usize,
    settings: Settings,
    secrets: &PortSecrets,
    args: &Args,
    state: &Path,
) -> Result<(Member, mpsc::Receiver<Key>), Failure> {
    let port = settings.port;
    let no_secret = || Failure::NoSecret { path: args.secrets.clone(), port };
    let secret = secrets.get(port).ok_or_else(no_secret)?.clone();
    let waiting = state.join(format!("{}.waiting", settings.comp_id));
    let outbox = Outbox::spilling(waiting, settings.version);
    let dealings = Arc::new(Mutex::new(Dealings::new(outbox)));
    let path = state.join(format!("{}.journal", settings.comp_id));
    let journal = Journal::open(&path, Arc::clone(&dealings), args.journal_mib << 20)?;
    Ok(Member::new(place, settings, secret, dealings, journal))
}

async fn serve_until(
    stop: &AtomicBool,
    door: &Arc<Door>,
    (listener, lines): (std::net::TcpListener, Vec<mpsc::Receiver<Key>>),
    exchange: SocketAddr,
    floor: &Arc<Floor>,
    mut counted: Files,
) -> Result<(), Failure> {
    let listener = TcpListener::from_std(listener)?;
    let address = listener.local_addr()?;
    let mut traders = Vec::new();
    for (member, due) in door.members.iter().zip(lines) {
        if !floor.read().scribe.trades(member) {
            continue;
        }
        let port = member.settings.port.text();
        let Some(credentials) = Credentials::new(&port, &member.secret.reveal()) else { continue };
        let line = Line(Arc::clone(member));
        let keeper = Keeper::new(exchange, credentials, line, due, Arc::clone(&member.is_up));
        tokio::spawn(keeper.run());
        traders.push(Arc::clone(member));
    }
    let is_up = async {
        while !traders.iter().all(|member| member.is_up.load(Ordering::Relaxed)) {
            sleep(LOOK).await;
        }
    };
    let floor = Arc::clone(floor);
    let mut following = tokio::spawn(async move { floor.run().await });
    // Brokers may log on without the exchange too: they get their reports then.
    let _is_up = timeout(START_MAX, is_up).await;
    let accepting = tokio::spawn(Arc::clone(door).run(listener));
    let scheme = if door.tls.is_some() { "fixs" } else { "fix" };
    // This fails if nobody reads standard output. Brokers can log on all the same.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}");
    while !stop.load(Ordering::Relaxed) {
        counted.look(&door.members);
        if let Ok(failure) = timeout(LOOK, &mut following).await {
            let failure = failure.map_err(io::Error::from)?;
            return Err(failure.into());
        }
    }
    accepting.abort();
    let mut leaving = JoinSet::new();
    for member in &door.members {
        let member = Arc::clone(member);
        leaving.spawn(async move { member.log_out().await });
    }
    leaving.join_all().await;
    counted.close(&door.members);
    Ok(())
}
