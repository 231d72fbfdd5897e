//! `rialto api serve`: starts the server's components and shuts them down gracefully.

pub(crate) mod args;

use std::io::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_broker::failure::Failure;
use rialto_broker::session::ANSWER_MAX;
use rialto_broker::tls::Certificate;
use rialto_config::Config;
use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_control_plane::{ControlPlane, signals};
use rialto_market_data::views::ViewError;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::{execute_again, raise_file_limit};
use rialto_runtime::sys::scheduling::prefer_short_slices;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::app::App;
use crate::app::reload;
use crate::app::rows;
use crate::auth::key_store::failure;
use crate::auth::keys::{Keys, KeysFile};
use crate::auth::replay::{ReplayCache, SKEW_MAX};
use crate::auth::sessions::Sessions;
use crate::commands::serve::args::{Args, Listen, Login};
use crate::databases::history::{History, trace_carried_orders};
use crate::databases::onboarding::ApplicationStore;
use crate::hub::open_streams::OpenStreams;
use crate::hub::{Counters, Ending, Hub};
use crate::market::fair_shares::Shares;
use crate::market::term::Leadership;
use crate::market::{Market, Source};
use crate::network::connections;
use crate::network::connections::Connections;
use crate::network::host_allowlist::HostAllowlist;
use crate::network::rate_limit::RateLimiter;
use crate::network::relay::Relay;
use crate::order_entry::OrderEntry;
use crate::server::router::router;
use crate::server::{Listener, serve};
use crate::stream::publisher;
use crate::stream::publisher::TICK;
use crate::wire::number::millis;

/// Ticks between two checks of the rights of all streams.
const TICKS_PER_CHECK: u32 = 5;
/// Interval between two checks of the host.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// Time for streams to close at shutdown, and then for other tasks to finish.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let (stop, signaled) = (signals::stop()?.shared(), signals::stop()?);
    let (config, mut args) = (Config::load(&args.config)?, args.clone());
    // A server that is started by hand has its options alone, also beside a venue.
    let plane = ControlPlane::companion(&config).map_err(failure)?;
    let plane = plane.unwrap_or_else(|| ControlPlane::separate(&config));
    if let Some(venue) = plane.venue() {
        args.complete(venue).map_err(|why| Failure::File { path: args.config.clone(), why })?;
    }
    let order_entry = args.order_entry(&plane)?;
    let shares_port = matches!(order_entry, Some((_, Login::Shared(..))));
    let (logs, is_cluster) = (config.logs().directory.clone(), config.cluster().is_some());
    let state = args.state.clone().unwrap_or_else(|| config.control().directory.join("api"));
    become_owner(&state);
    std::fs::create_dir_all(&state)?;
    let has_keys = args.keys.is_some() || plane.venue().is_some();
    let source = Source {
        plane: plane.clone(),
        lags: Lags::publish(plane.venue(), Program::Api)?,
        candles: state.join("candles"),
        port: args.user,
        tracks_accounts: has_keys || args.sign_in.is_some(),
        shares_port,
    };
    let is_first_run = !source.candles.exists();
    let keys = Arc::new(Keys::default());
    let keys_file = args.keys.as_deref().map(|path| KeysFile::open(path, &keys)).transpose()?;
    let open = |database| ApplicationStore::open(database, args.applications_key.clone());
    let applications = args.applications.as_ref().map(open).transpose()?;
    let certificate = args.tls_certificate.as_deref().zip(args.tls_key.as_deref());
    let certificate = certificate.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
    let as_one = plane.venue().filter(|_| shares_port && is_cluster);
    // Bind before replaying the log, so that an address in use fails at once.
    let private = as_one.map(|venue| Listen::On(venue.listen(Endpoint::ApiPrivate).into()));
    let listeners = listeners(&args, certificate.as_ref(), private)?;
    let access = Arc::new(ClientAccess::open(&logs));
    reload::start(Arc::clone(&keys), Arc::clone(&access), keys_file, certificate)?;
    let Some(market) = Market::open(&source, &stop)? else { return Ok(()) };
    let hub = Arc::new(Hub::new(Counters::new(logs, args.notice.clone()), &market.books.read()));
    let queue = order_entry.as_ref().map(|_| OrderEntry::new(Arc::clone(&market)));
    let (queue, port) = queue.unzip();
    // An earlier server accepted timestamps up to `SKEW_MAX` ahead of its end, and its record of
    // used signatures is gone. With a shared port the term has that horizon.
    let may_have_predecessor = !is_first_run || market.books.read().ledger.totals().orders > 0;
    let has_horizon = has_keys && may_have_predecessor && !shares_port;
    let horizon = if has_horizon { millis(real_time()) + SKEW_MAX + 1 } else { 0 };
    let link = as_one.map(|venue| venue.leader(Endpoint::ApiPrivate).into());
    let viewers = publisher::runtime()?;
    let app = Arc::new(App {
        market: Arc::clone(&market),
        hub: Arc::clone(&hub),
        order_entry: queue,
        leads: AtomicBool::new(!is_cluster),
        lags: source.lags.clone(),
        relay: link.map(|link| Relay::new(link, plane.grant().clone(), viewers.handle().clone())),
        applications,
        keys,
        sessions: Sessions::new(
            plane.venue().map(|_| plane.local_writer().timeout(ANSWER_MAX)),
            args.sign_in,
        )?,
        sign_in: args.sign_in,
        shares: Shares::new(),
        rate_limiter: RateLimiter::new(args.rate()),
        message_limiter: RateLimiter::new(args.rate()),
        streams: OpenStreams::default(),
        viewers: viewers.handle().clone(),
        access,
        proxies: args.proxies.clone(),
        hosts: HostAllowlist(args.name.clone()),
        history: args.history.as_ref().map(|database| History::new(database, &market)),
        replay_cache: ReplayCache::new(horizon),
        is_secure: listeners[0].tls.is_some(),
    });
    if has_keys {
        rows::start(&app, &args.config, &config, plane.clone())?;
    }
    let follower = follow(&app, &stop)?;
    if args.host_checks {
        check_host(&hub, &stop)?;
    }
    let runtime = Builder::new_multi_thread()
        .thread_name("requests")
        .on_thread_start(prefer_short_slices)
        .enable_all()
        .build()?;
    if let Some((port, (address, login))) = port.zip(order_entry) {
        let app = Arc::clone(&app);
        runtime.spawn(port.hold(address, move || login.credentials(app.leads())));
    }
    let traced = Arc::clone(&app);
    runtime.spawn(async move {
        if let Some(history) = &traced.history {
            trace_carried_orders(&traced.market, history).await;
        }
    });
    // Wait for the horizon, so that no request that is signed after `ready` is refused.
    thread::sleep(Duration::from_millis(horizon.saturating_sub(millis(real_time()))));
    let leadership = Leadership::new(plane);
    let served = runtime.block_on(serve_until(&stop, listeners, &app, leadership));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    viewers.shutdown_timeout(SHUTDOWN_TIMEOUT);
    market.stop();
    let panicked = "the event log follower panicked; its message is above";
    follower.join().map_err(|_| Failure::Other(panicked.to_owned()))??;
    if market.is_replaced() && !signaled.is_set() {
        return Err(execute_again().into());
    }
    served
}

/// The public listener, and after it the private one for the requests of other servers.
fn listeners(
    args: &Args,
    certificate: Option<&Arc<Certificate>>,
    private: Option<Listen>,
) -> Result<Vec<Listener>, Failure> {
    let (files, (total, each)) = (raise_file_limit()?, args.connections());
    let possible = connections::total_for(files);
    if possible < total {
        tracing::info!(
            "the open file limit, {files}, allows only {possible} of {total} connections; \
             raise ulimit -n for more"
        );
    }
    let connections = Connections::new(total.min(possible), each);
    let mut listeners = vec![Listener {
        socket: args.listen().open()?,
        tls: certificate.map(|own| own.acceptor(&[b"http/1.1"])).transpose()?,
        connections: Arc::clone(&connections),
        proxies: Some(args.proxies.clone()),
    }];
    if let Some(private) = private {
        listeners.push(Listener { socket: private.open()?, tls: None, connections, proxies: None });
    }
    Ok(listeners)
}

/// Starts the threads that follow the event log.
fn follow(app: &App, stop: &Arc<AtomicBool>) -> io::Result<JoinHandle<Result<(), ViewError>>> {
    let (market, hub, stop) = (Arc::clone(&app.market), Arc::clone(&app.hub), Arc::clone(stop));
    let books = Arc::clone(&market);
    thread::Builder::new().name("books".to_owned()).spawn(move || books.follow_books())?;
    thread::Builder::new().name("follower".to_owned()).spawn(move || {
        prefer_short_slices();
        let followed = market.follow(|changes, state| hub.accounts.publish(changes, state));
        // Without the market there is nothing to serve.
        stop.store(true, Ordering::Relaxed);
        followed
    })
}

/// Notes whether the node leads.
fn check_lead(app: &App, leadership: &Leadership) {
    let logged = app.market.read().logged_term;
    let leads = leadership.leads(logged);
    app.lags.set_takes_logins(leads);
    if app.leads.swap(leads, Ordering::Relaxed) == leads || app.relay.is_none() {
        return;
    }
    if leads {
        tracing::info!("this host leads; its server takes the requests of all hosts");
    } else {
        tracing::info!("this host no longer leads; forwarding requests to the leader's server");
    }
    app.sessions.forget_local();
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

/// Until `stop` is set, follows the lead, and ends the streams that may not go on.
async fn watch_over(app: &App, leadership: &Leadership, stop: &AtomicBool) {
    let App { market, streams, .. } = app;
    for count in (0..TICKS_PER_CHECK).cycle().take_while(|_| !stop.load(Ordering::Relaxed)) {
        sleep(TICK).await;
        check_lead(app, leadership);
        if !market.is_live() && !market.is_settling() {
            streams.end_all(Ending::STALLED);
        } else if !market.are_books_live() && !market.is_settling() {
            app.hub.end_public(Ending::STALLED);
        }
        if count == 0 {
            streams.check(&app.keys, &app.sessions, &app.access);
        }
    }
}

async fn serve_until(
    stop: &AtomicBool,
    listeners: Vec<Listener>,
    app: &Arc<App>,
    leadership: Leadership,
) -> Result<(), Failure> {
    let (shutdown, shutdown_signal) = watch::channel(false);
    let scheme = if app.is_secure { "https" } else { "http" };
    let address = listeners[0].socket.local_addr()?;
    check_lead(app, &leadership);
    let start = |listener| serve(listener, router(Arc::clone(app)), shutdown_signal.clone());
    let servers: Vec<_> = listeners.into_iter().map(start).map(tokio::spawn).collect();
    let early = Arc::clone(app);
    // Tells the operator at once of a database that is away.
    tokio::spawn(async move { early.applications.as_ref()?.with(|_| Ok(())).await.ok() });
    let path = app.sessions.operators_link().unwrap_or_else(|| "/".to_owned());
    // A closed standard output must not stop the server.
    let _ = writeln!(io::stdout(), "ready {scheme}://{address}{path}");
    tokio::select! {
        () = watch_over(app, &leadership, stop) => {}
        never = publisher::publish(app) => never,
    }
    let _all_ended = shutdown.send(true);
    for server in servers {
        server.await.map_err(io::Error::from)??;
    }
    let close_streams = async {
        while app.streams.end_all(Ending::SHUTDOWN) > 0 {
            sleep(TICK).await;
        }
    };
    let _timed_out = timeout(SHUTDOWN_TIMEOUT, close_streams).await;
    Ok(())
}
