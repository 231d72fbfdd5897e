//! `rialto fix serve`: starts the gateway's components and shuts them down gracefully.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use ironfix_core::types::CompId;
use rialto_broker::tls::Certificate;
use rialto_config::Config;
use rialto_runtime::sys::process::{execute_again, raise_file_limit};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

use crate::counters::Files;
use crate::gateway::{Gateway, Options};
use crate::listener::Listener;
use crate::log_follower::Stop;
use crate::rules::dictionaries;
use crate::{Failure, control};

/// Arguments of `rialto fix serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto fix serve --config node.toml --connect 127.0.0.1:9001 --secrets secrets \
    --sessions fix.toml\n\n\
    It must run on a host that has the node's logs: reports and market data are read from them. \
    SIGHUP reloads the sessions, the secrets and the certificate. \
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
    /// The secrets file of the sessions' ports. With it, the ports are logged in from the start;
    /// without it, from their brokers' first logons.
    #[arg(long, value_name = "FILE")]
    secrets: Option<PathBuf>,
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
    /// Keep about this much of each session's latest messages as text in the state directory, in
    /// MiB: up to 65536, or 0 for none.
    #[arg(long, value_name = "MIB", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=65_536))]
    message_log_mib: u64,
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
/// Polling interval for signals and, at startup, for the OUCH sessions.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long shutdown waits for the remaining tasks.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let mut runtime = Builder::new_multi_thread();
    if args.spin {
        // Use one worker, the polling one: other workers would sleep and have to be woken.
        runtime.worker_threads(1);
    }
    let runtime = runtime.enable_all().build()?;
    let Err(stop) = runtime.block_on(serve(args));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    match stop {
        Stop::Requested => Ok(()),
        Stop::Failed(failure) => Err(failure),
        Stop::Replaced => {
            tracing::warn!("the node's logs were replaced; the gateway starts again");
            Err(execute_again().into())
        }
    }
}

async fn serve(args: &Args) -> Result<Infallible, Stop> {
    let (stop, is_reload_due) = (Arc::<AtomicBool>::default(), Arc::<AtomicBool>::default());
    for (signal, flag) in [(SIGINT, &stop), (SIGTERM, &stop), (SIGHUP, &is_reload_due)] {
        signal_hook::flag::register(signal, Arc::clone(flag))?;
    }
    raise_file_limit()?;
    let config = Config::load(&args.config).map_err(Failure::from)?;
    let options = args.options(&config)?;
    std::fs::create_dir_all(&options.state)?;
    let configured = options.read()?;
    let files = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let certificate = files.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
    let tls = certificate.as_ref().map(|certificate| certificate.acceptor(&[])).transpose()?;
    // Bind before the log is read, so that an address in use is reported at once.
    let socket = TcpListener::bind(args.listen).await;
    let socket = socket.map_err(|source| Failure::Listen { address: args.listen, source })?;
    let address = socket.local_addr()?;
    let mut counter_files = Files::create(&options.state, config.node().id)?;
    // Preload the dictionaries; otherwise the first invalid message would wait for them.
    thread::Builder::new().name("dictionaries".to_owned()).spawn(dictionaries)?;

    let (gateway, mut stopped) = Gateway::start(options, configured, Arc::clone(&stop)).await?;
    tokio::spawn(control::serve(control::bind(&gateway.options.state)?, Arc::clone(&gateway)));
    let started = Instant::now();
    while gateway.sessions().iter().any(|session| session.awaits_login())
        && started.elapsed() < STARTUP_TIMEOUT
    {
        sleep(POLL_INTERVAL).await;
    }
    let scheme = if tls.is_some() { "fixs" } else { "fix" };
    let accepting = tokio::spawn(Arc::new(Listener::new(tls, Arc::clone(&gateway))).run(socket));
    tokio::spawn(reload_on(is_reload_due, Arc::clone(&gateway), certificate));
    // A closed standard output must not stop the gateway.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}");
    let stop = loop {
        counter_files.publish(&gateway.sessions());
        match timeout(POLL_INTERVAL, stopped.recv()).await {
            _ if stop.load(Ordering::Relaxed) => break Stop::Requested,
            Ok(Some(stop)) => break stop,
            _ => {}
        }
    };
    accepting.abort();
    let why = match stop {
        Stop::Replaced => "the gateway is restarting; log on again",
        Stop::Requested | Stop::Failed(_) => "the gateway is shutting down",
    };
    gateway.log_out_all(why).await;
    counter_files.close(&gateway.sessions());
    Err(if gateway.stop.load(Ordering::Relaxed) { Stop::Requested } else { stop })
}

impl Args {
    fn options(&self, config: &Config) -> Result<Options, Failure> {
        let comp_id = self.comp_id.clone();
        CompId::new(&comp_id)
            .map_err(|error| Failure::Other(format!("--comp-id {comp_id}: {error}")))?;
        Ok(Options {
            comp_id,
            exchange: self.connect,
            logs: config.logs().directory.clone(),
            state: self.state.clone().unwrap_or_else(|| config.control().directory.join("fix")),
            sessions: self.sessions.clone(),
            secrets: self.secrets.clone(),
            journal_bytes: self.journal_mib << 20,
            message_log_bytes: self.message_log_mib << 20,
            spins: self.spin,
        })
    }
}

/// Reloads whenever `is_due` is set. The certificate and the sessions are independent, so that a
/// fault in one does not hold up the other.
async fn reload_on(
    is_due: Arc<AtomicBool>,
    gateway: Arc<Gateway>,
    certificate: Option<Arc<Certificate>>,
) {
    loop {
        while !is_due.swap(false, Ordering::Relaxed) {
            sleep(5 * POLL_INTERVAL).await;
        }
        match certificate.as_ref().map(|certificate| certificate.reload()) {
            Some(Ok(())) => tracing::info!("the certificate is reloaded"),
            Some(Err(failure)) => tracing::error!("{failure}; the certificate stays as it was"),
            None => {}
        }
        match gateway.reload().await {
            Ok(()) => tracing::info!("the sessions are reloaded"),
            Err(Stop::Failed(failure)) => {
                tracing::error!("{failure}; the sessions stay as they were");
            }
            Err(Stop::Requested | Stop::Replaced) => {}
        }
    }
}
