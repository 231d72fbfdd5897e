//! `rialto fix serve`: starts the gateway's components and shuts them down gracefully.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use ironfix_core::types::CompId;
use rialto_broker::tls::Certificate;
use rialto_config::Config;
use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_control_plane::registry::GRANT_VARIABLE;
use rialto_control_plane::{ControlPlane, signals};
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::{execute_again, raise_file_limit};
use rialto_runtime::sys::scheduling::prefer_short_slices;
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::counters::Files;
use crate::gateway::{Gateway, Options};
use crate::listener::{Listener, bind, check_port};
use crate::log_follower::Exit;
use crate::rules::dictionaries;
use crate::takeover::Host;
use crate::{Failure, control};

/// Arguments of `rialto fix serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto fix serve --config node.toml --connect 127.0.0.1:9001 --secrets secrets \
    --sessions fix.toml\n\n\
    That runs a separate gateway, on a host that has the node's logs. The node of a venue starts \
    its own with --config alone, and the table [fix] has its settings. \
    SIGHUP reloads the sessions, the secrets and the certificate. \
    SIGINT and SIGTERM log all sessions out and stop it.")]
pub(crate) struct Args {
    /// The node's configuration file, which locates its logs.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// The address to accept FIX connections on; by default 127.0.0.1:9878.
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
    /// The sessions file: each broker's `CompID`, port, FIX version and allowlist.
    #[arg(long, value_name = "FILE", requires = "connect")]
    sessions: Option<PathBuf>,
    /// The exchange's OUCH address; in a cluster, the floating address of the leader.
    #[arg(long, value_name = "ADDRESS:PORT")]
    connect: Option<SocketAddr>,
    /// The secrets file of the sessions' ports. Before version 8 of the rules, a gateway that
    /// restarts needs it to keep the orders of absent brokers on ports that cancel.
    #[arg(long, value_name = "FILE")]
    secrets: Option<PathBuf>,
    /// The `CompID` of the exchange; by default RIALTO.
    #[arg(long, value_name = "ID")]
    comp_id: Option<String>,
    /// The directory of the session journals; by default `fix` in the node's control directory.
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<PathBuf>,
    /// Size limit for messages of earlier days in a session's journal, in MiB: 1 to 65536, by
    /// default 64. A session above it is logged out when a trading day begins, and must log on
    /// again.
    #[arg(long, value_name = "MIB")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=65_536))]
    journal_mib: Option<u64>,
    /// Keep about this much of each session's latest messages as text in the state directory, in
    /// MiB: up to 65536, by default 0 for none.
    #[arg(long, value_name = "MIB")]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=65_536))]
    message_log_mib: Option<u64>,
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

const DEFAULT_LISTEN: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9878);
/// The lowest limit that a node can have for an OUCH session. An observer's file does not tell it.
const MESSAGES_PER_SECOND_LEAST: u32 = 100;
/// How long startup waits for the OUCH sessions before it accepts logons without them.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Polling interval for signals and, at startup, for the OUCH sessions.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long shutdown waits for the remaining tasks.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let config = Config::load(&args.config)?;
    let (exits, exit_requests) = mpsc::unbounded_channel();
    let options = args.options(&config, &exits)?;
    become_owner(&options.state);
    let mut runtime = Builder::new_multi_thread();
    if options.spins {
        // Use one worker, the polling one: other workers would sleep and have to be woken.
        runtime.worker_threads(1);
    }
    let runtime = runtime.on_thread_start(prefer_short_slices).enable_all().build()?;
    let Err(exit) = runtime.block_on(serve(args, &config, options, exits, exit_requests));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    match exit {
        Exit::Requested => Ok(()),
        Exit::Failed(failure) => Err(failure),
        Exit::Restart(why) => {
            tracing::warn!("{why}; the gateway starts again");
            Err(execute_again().into())
        }
    }
}

async fn serve(
    args: &Args,
    config: &Config,
    options: Options,
    exits: mpsc::UnboundedSender<Exit>,
    mut exit_requests: mpsc::UnboundedReceiver<Exit>,
) -> Result<Infallible, Exit> {
    let stop = signals::stop()?.shared();
    let is_reload_due = signals::reload()?;
    raise_file_limit()?;
    let plane = options.plane.clone();
    let venue = plane.venue();
    let configured = options.read()?;
    if configured.is_empty() {
        // The address and the state directory stay free for a separate gateway.
        return Err(await_sessions(&is_reload_due, &stop).await);
    }
    let in_state =
        |error: io::Error| Failure::File { path: options.state.clone(), why: error.to_string() };
    std::fs::create_dir_all(&options.state).map_err(in_state)?;
    let files = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let table = venue.and_then(|venue| venue.fix.tls.as_ref());
    let files = files.or(table.map(|tls| (&*tls.certificate, &*tls.key)));
    let certificate = files.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
    let tls = certificate.as_ref().map(|certificate| certificate.acceptor(&[])).transpose()?;
    // Bind before the log is read, so that an address in use is reported at once.
    let address = venue.map_or(DEFAULT_LISTEN, |venue| venue.listen(Endpoint::Fix));
    let address = args.listen.unwrap_or(address.into());
    check_port(address)?;
    // A venue's broker has other addresses to try, and must not wait in this one's backlog.
    let socket = venue.is_none().then(|| bind(address)).transpose()?;
    let mut counter_files = Files::create(&options.state, config.node().id).map_err(in_state)?;
    // Preload the dictionaries; otherwise the first invalid message would wait for them.
    thread::Builder::new().name("dictionaries".to_owned()).spawn(dictionaries)?;

    let gateway = Gateway::start(options, configured, Arc::clone(&stop), exits.clone()).await?;
    let socket = match socket {
        None if gateway.serves() => Some(bind(address)?),
        socket => socket,
    };
    let address = socket.as_ref().map_or(Ok(address), TcpListener::local_addr)?;
    tokio::spawn(control::serve(control::bind(&gateway.options.state)?, Arc::clone(&gateway)));
    let started = Instant::now();
    while gateway.sessions().iter().any(|session| session.awaits_login())
        && started.elapsed() < STARTUP_TIMEOUT
    {
        sleep(POLL_INTERVAL).await;
    }
    let scheme = if tls.is_some() { "fixs" } else { "fix" };
    let listener = Arc::new(Listener::new(tls, Arc::clone(&gateway)));
    let accepting = tokio::spawn(async move {
        let Err(failure) = listener.run(address, socket).await;
        let _exiting_already = exits.send(failure.into());
    });
    tokio::spawn(reload_on(is_reload_due, Arc::clone(&gateway), certificate));
    // A closed standard output must not stop the gateway.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}");
    let exit = await_exit(&gateway, &mut counter_files, &mut exit_requests).await;
    accepting.abort();
    gateway.options.lags.set_takes_logins(false);
    let why = match exit {
        Exit::Restart(_) if venue.is_some() => "the session moves to another gateway; log on again",
        Exit::Restart(_) => "the gateway is restarting; log on again",
        Exit::Requested | Exit::Failed(_) => "the gateway is shutting down",
    };
    gateway.log_out_all(why).await;
    counter_files.close(&gateway.sessions());
    Err(if gateway.stop.load(Ordering::Relaxed) { Exit::Requested } else { exit })
}

/// Waits for the reload that may give the venue its first session.
async fn await_sessions(is_reload_due: &AtomicBool, stop: &AtomicBool) -> Exit {
    tracing::info!("the venue has no FIX session; add one to [fix], and reload");
    while !is_reload_due.load(Ordering::Relaxed) && !stop.load(Ordering::Relaxed) {
        sleep(POLL_INTERVAL).await;
    }
    if stop.load(Ordering::Relaxed) { Exit::Requested } else { Exit::Restart("a reload is due") }
}

/// Publishes the gateway's readiness and counters until it must end.
async fn await_exit(
    gateway: &Gateway,
    counter_files: &mut Files,
    exit_requests: &mut mpsc::UnboundedReceiver<Exit>,
) -> Exit {
    let mut takes_logons = false;
    loop {
        // Once it has caught up, its sessions can log on again even while it is behind.
        takes_logons = gateway.serves() && (takes_logons || gateway.has_caught_up());
        gateway.options.lags.set_takes_logins(takes_logons);
        let sessions = gateway.sessions();
        gateway.options.lags.set_cut_off(sessions.iter().any(|it| it.access.is_cut_off()));
        gateway.options.access.refresh();
        counter_files.publish(&sessions);
        let requested = timeout(POLL_INTERVAL, exit_requests.recv()).await;
        if gateway.stop.load(Ordering::Relaxed) {
            return Exit::Requested;
        }
        if let Ok(Some(exit)) = requested {
            return exit;
        }
    }
}

impl Args {
    /// Chooses between a separate gateway, which has a sessions file, and that of a venue.
    fn plane(&self, config: &Config) -> Result<ControlPlane, Failure> {
        if self.sessions.is_some() {
            return Ok(ControlPlane::separate(config));
        }
        let why = match ControlPlane::companion(config) {
            Ok(Some(plane)) => return Ok(plane),
            Ok(None) if config.venue().is_none() => {
                let path = self.config.display();
                format!("{path} has no [venue], so --sessions and --connect are required")
            }
            Ok(None) => format!(
                "{GRANT_VARIABLE} is not set: a venue's node starts its FIX gateway itself; a \
                 separate gateway needs --sessions and --connect"
            ),
            Err(error) => error.to_string(),
        };
        Err(Failure::Other(why))
    }

    fn options(
        &self,
        config: &Config,
        exits: &mpsc::UnboundedSender<Exit>,
    ) -> Result<Options, Failure> {
        let plane = self.plane(config)?;
        let venue = plane.venue();
        let table = venue.map(|venue| &venue.fix);
        let own = venue.map(|venue| venue.own_address(Endpoint::OrderEntry));
        let exchange =
            self.connect.or(own.map(SocketAddr::V4)).expect("--sessions requires --connect");
        let comp_id = self.comp_id.as_ref().or(table.map(|table| &table.comp_id));
        let comp_id = comp_id.map_or("RIALTO", String::as_str).to_owned();
        let journal_mib = self.journal_mib.or(table.map(|table| table.journal_mib));
        let message_log_mib = self.message_log_mib.or(table.map(|table| table.message_log_mib));
        let host = venue.map(|_| Host::new(config.node().id, plane.clone(), exits.clone()));
        CompId::new(&comp_id)
            .map_err(|error| Failure::Other(format!("--comp-id {comp_id}: {error}")))?;
        Ok(Options {
            comp_id,
            exchange,
            plane: plane.clone(),
            lags: Lags::publish(venue, Program::Fix)?,
            access: Arc::new(ClientAccess::open(&config.logs().directory)),
            state: self.state.clone().unwrap_or_else(|| default_state(config, venue)),
            sessions: self.sessions.as_ref().unwrap_or(&self.config).clone(),
            host: host.map(Arc::new),
            secrets: self.secrets.clone(),
            journal_bytes: journal_mib.unwrap_or(64) << 20,
            message_log_bytes: message_log_mib.unwrap_or(0) << 20,
            messages_per_second_max: config
                .service()
                .map_or(MESSAGES_PER_SECOND_LEAST, |it| it.order_entry.messages_per_second_max),
            spins: self.spin || table.is_some_and(|table| table.spin),
        })
    }
}

pub(crate) fn default_state(config: &Config, venue: Option<&Venue>) -> PathBuf {
    venue.map_or_else(|| config.control().directory.join("fix"), |venue| venue.state(Program::Fix))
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
            sleep(2 * POLL_INTERVAL).await;
        }
        match certificate.as_ref().map(|certificate| certificate.reload()) {
            Some(Ok(())) => tracing::info!("the certificate is reloaded"),
            Some(Err(failure)) => tracing::error!("{failure}; the certificate stays as it was"),
            None => {}
        }
        match gateway.reload().await {
            Ok(()) => tracing::info!("the sessions are reloaded"),
            Err(Exit::Failed(failure)) => {
                tracing::error!("{failure}; the sessions stay as they were");
            }
            Err(Exit::Requested | Exit::Restart(_)) => {}
        }
    }
}
