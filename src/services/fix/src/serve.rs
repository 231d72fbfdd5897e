//! `rialto fix serve`: starts the gateway's components and shuts them down gracefully.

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
use rialto_broker::session::ReconnectingSession;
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
use crate::journal::Journal;
use crate::listener::Listener;
use crate::log_follower::LogFollower;
use crate::ouch_link::OuchLink;
use crate::outbox::Outbox;
use crate::rules::dictionaries;
use crate::session::Session;
use crate::session_state::{RequestKey, SessionState};
use crate::settings::{self, Settings};

/// Arguments of `rialto fix serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto fix serve --config node.toml --connect 127.0.0.1:9001 --secrets secrets \
    --sessions fix.toml\n\n\
    It must run on a host that has the node's logs: reports and market data are read from them. \
    SIGINT and SIGTERM log all sessions out and stop it.")]
pub(crate) struct Args {
    /// The node's configuration file, which locates its logs.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// The address to accept FIX connections on.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:9878")]
    listen: SocketAddr,
    /// The sessions file: each broker's `CompID`, port, FIX version and allowlist.
    #[arg(long, value_name = "FILE")]
    sessions: PathBuf,
    /// The exchange's OUCH address; in a cluster, the floating address of the leader.
    #[arg(long, value_name = "ADDRESS:PORT")]
    connect: SocketAddr,
    /// The secrets file of the sessions' ports.
    #[arg(long, value_name = "FILE")]
    secrets: PathBuf,
    /// The `CompID` of the exchange.
    #[arg(long, value_name = "ID", default_value = "RIALTO")]
    comp_id: String,
    /// The directory of the session journals; by default `fix` in the node's control directory.
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
    /// Size limit for messages of earlier days in a session's journal, in MiB: 1 to 65536. A
    /// session above it is logged out when a trading day begins, and must log on again.
    #[arg(long, value_name = "MIB", default_value_t = 64)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=65_536))]
    journal_mib: u64,
    /// Busy-poll instead of sleeping. Lowers latency if the gateway has a core of its own, and
    /// raises it on a shared core.
    #[arg(long)]
    spin: bool,
    /// The TLS certificate chain in PEM, leaf first; without it connections are not encrypted.
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The private key of the leaf certificate, in PEM.
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
}

/// How long startup waits for the OUCH sessions before it accepts logons without them.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Polling interval for the stop signal and, at startup, for the OUCH sessions.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long shutdown waits for the remaining tasks.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    raise_file_limit()?;
    let config = Config::load(&args.config)?;
    let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("fix"));
    std::fs::create_dir_all(&state)?;
    let exchange_comp_id =
        CompId::new(&args.comp_id).map_err(|error| session_failure(&args.comp_id, &error))?;
    let secrets = PortSecrets::read(&args.secrets)?;
    let configured = settings::read(&args.sessions)?;
    let tls = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let tls = tls.map(|(certificate, key)| tls::acceptor(certificate, key, &[])).transpose()?;
    // Bind before the log is read, so that an address in use is reported at once.
    let listen = |source| Failure::Listen { address: args.listen, source };
    let socket = std::net::TcpListener::bind(args.listen).map_err(listen)?;
    socket.set_nonblocking(true)?;

    let counter_files = Files::create(&state, config.node().id)?;
    let (mut sessions, mut queues) = (Vec::new(), Vec::new());
    for (index, settings) in configured.into_iter().enumerate() {
        let (session, queue) = open_session(index, settings, &secrets, args, &state)?;
        sessions.push(Arc::new(session));
        queues.push(queue);
    }
    // Preload the dictionaries; otherwise the first invalid message would wait for them.
    thread::Builder::new().name("dictionaries".to_owned()).spawn(dictionaries)?;
    let (logs, candles) = (&config.logs().directory, state.join("candles"));
    let log_follower = LogFollower::open(logs, candles, sessions.clone(), &stop)?;
    let Some(log_follower) = log_follower.map(Arc::new) else { return Ok(()) };
    let registry = AcceptorRegistry::new();
    for session in &sessions {
        session.set_log_follower(Arc::clone(&log_follower));
        let engine_config = session.settings.engine_config(&exchange_comp_id);
        let acceptor = Acceptor::new(engine_config, Arc::clone(session))
            .with_store(Arc::<Journal>::clone(&session.journal))
            .with_store_failure_policy(StoreFailurePolicy::CloseSession)
            .with_app_queue_capacity(QUEUE_MAX);
        let comp_id = &session.settings.comp_id;
        registry.register(acceptor).map_err(|error| session_failure(comp_id, &error))?;
    }
    let mut runtime = Builder::new_multi_thread();
    if args.spin {
        // Use one worker, the polling one: other workers would sleep and have to be woken.
        runtime.worker_threads(1);
    }
    let runtime = runtime.enable_all().build()?;
    if args.spin {
        let log_follower = Arc::clone(&log_follower);
        runtime.spawn(async move { log_follower.spin().await });
    }
    let listener = Arc::new(Listener::new(tls, registry, sessions));
    let exchange = args.connect;
    let serving =
        serve_until(&stop, &listener, (socket, queues), exchange, &log_follower, counter_files);
    let served = runtime.block_on(serving);
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    served
}

fn session_failure(comp_id: impl Display, error: &dyn Error) -> Failure {
    Failure::Other(format!("session {comp_id}: {error}"))
}

/// Capacity of a session's inbound queue between the FIX engine and the application.
const QUEUE_MAX: usize = 4_096;

/// Opens a session's journal and outbox.
fn open_session(
    index: usize,
    settings: Settings,
    secrets: &PortSecrets,
    args: &Args,
    state: &Path,
) -> Result<(Session, mpsc::Receiver<RequestKey>), Failure> {
    let port = settings.port;
    let no_secret = || Failure::NoSecret { path: args.secrets.clone(), port };
    let secret = secrets.get(port).ok_or_else(no_secret)?.clone();
    let spill_path = state.join(format!("{}.waiting", settings.comp_id));
    let outbox = Outbox::spilling(spill_path, settings.version);
    let session_state = Arc::new(Mutex::new(SessionState::new(outbox)));
    let path = state.join(format!("{}.journal", settings.comp_id));
    let journal = Journal::open(&path, Arc::clone(&session_state), args.journal_mib << 20)?;
    Ok(Session::new(index, settings, secret, session_state, journal))
}

async fn serve_until(
    stop: &AtomicBool,
    listener: &Arc<Listener>,
    (socket, queues): (std::net::TcpListener, Vec<mpsc::Receiver<RequestKey>>),
    exchange: SocketAddr,
    log_follower: &Arc<LogFollower>,
    mut counter_files: Files,
) -> Result<(), Failure> {
    let socket = TcpListener::from_std(socket)?;
    let address = socket.local_addr()?;
    let mut order_entry_sessions = Vec::new();
    for (session, queue) in listener.sessions.iter().zip(queues) {
        if !log_follower.read().reports.is_order_entry(session) {
            continue;
        }
        let port = session.settings.port.text();
        let Some(credentials) = Credentials::new(&port, &session.secret.reveal()) else { continue };
        let link = OuchLink(Arc::clone(session));
        let ouch = ReconnectingSession::new(
            exchange,
            credentials,
            link,
            queue,
            Arc::clone(&session.is_up),
        );
        tokio::spawn(ouch.run());
        order_entry_sessions.push(Arc::clone(session));
    }
    let is_up = async {
        while !order_entry_sessions.iter().all(|session| session.is_up.load(Ordering::Relaxed)) {
            sleep(POLL_INTERVAL).await;
        }
    };
    let log_follower = Arc::clone(log_follower);
    let mut following = tokio::spawn(async move { log_follower.run().await });
    // Logons are accepted even if the exchange is unreachable, so that brokers get their reports.
    let _is_up = timeout(STARTUP_TIMEOUT, is_up).await;
    let accepting = tokio::spawn(Arc::clone(listener).run(socket));
    let scheme = if listener.tls.is_some() { "fixs" } else { "fix" };
    // A closed standard output must not stop the gateway.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}");
    while !stop.load(Ordering::Relaxed) {
        counter_files.publish(&listener.sessions);
        if let Ok(failure) = timeout(POLL_INTERVAL, &mut following).await {
            let failure = failure.map_err(io::Error::from)?;
            return Err(failure.into());
        }
    }
    accepting.abort();
    let mut logouts = JoinSet::new();
    for session in &listener.sessions {
        let session = Arc::clone(session);
        logouts.spawn(async move { session.log_out().await });
    }
    logouts.join_all().await;
    counter_files.close(&listener.sessions);
    Ok(())
}
