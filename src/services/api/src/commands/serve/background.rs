//! The threads and tasks that keep the server's state current while it serves.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_market_data::views::ViewError;
use rialto_runtime::sys::scheduling::prefer_short_slices;
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::mode::Mode;
use crate::app::App;
use crate::databases::history::trace_carried_orders;
use crate::hub::CloseReason;
use crate::market::Publisher;
use crate::market::term::Leadership;
use crate::order_entry::Port;
use crate::stream::publisher::TICK;

/// Ticks between two checks of the rights of all streams.
const TICKS_PER_CHECK: u32 = 5;
/// Interval between two checks of the host.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// Starts the two threads that follow the event log. Returns that of the orders.
pub(super) fn follow_log(
    app: &App,
    stop: &Arc<AtomicBool>,
) -> io::Result<JoinHandle<Result<(), ViewError>>> {
    let market = Arc::clone(&app.market);
    thread::Builder::new().name("books".to_owned()).spawn(move || market.follow_books())?;

    let market = Arc::clone(&app.market);
    let hub = Arc::clone(&app.hub);
    let stop = Arc::clone(stop);
    thread::Builder::new().name("follower".to_owned()).spawn(move || {
        prefer_short_slices();
        let publisher =
            Publisher(Box::new(move |changes, state| hub.accounts.publish(changes, state)));
        let followed = market.follow(publisher);
        // Without the market there is nothing to serve.
        stop.store(true, Ordering::Relaxed);
        followed
    })
}

/// Starts a detached thread that checks the host periodically.
pub(super) fn check_host(app: &App, config: PathBuf, stop: &Arc<AtomicBool>) -> io::Result<()> {
    let hub = Arc::clone(&app.hub);
    let stop = Arc::clone(stop);
    let check = move || {
        while !stop.load(Ordering::Relaxed) {
            if let Err(error) = hub.checks.run(&config) {
                tracing::warn!("host check failed: {error}");
            }
            thread::sleep(CHECK_INTERVAL);
        }
    };
    thread::Builder::new().name("host checks".to_owned()).spawn(check).map(drop)
}

/// Starts the task that logs in to order entry whenever the mode allows it.
pub(super) fn hold_port(runtime: &Runtime, app: &Arc<App>, port: Port, mode: &Mode) {
    let address = mode.order_entry().expect("only a mode that takes orders has a port");
    let app = Arc::clone(app);
    let mode = mode.clone();
    runtime.spawn(port.hold(address, move || mode.credentials(app.leads())));
}

/// Starts the tasks that first use the SQL databases.
pub(super) fn open_databases(runtime: &Runtime, app: &Arc<App>) {
    let own = Arc::clone(app);
    runtime.spawn(async move {
        if let Some(history) = &own.history {
            trace_carried_orders(&own.market, history).await;
        }
    });
    let own = Arc::clone(app);
    runtime.spawn(async move {
        // This logs an unreachable database now, and not only at the first application.
        if let Some(applications) = &own.applications {
            let _logged = applications.with(|_| Ok(())).await;
        }
    });
}

/// Until `stop` is set, tracks whether the node leads, and closes the streams that are out of date
/// or have lost their rights.
pub(super) async fn supervise(app: &App, leadership: &Leadership, stop: &AtomicBool) {
    let market = &app.market;
    for tick in (0..TICKS_PER_CHECK).cycle().take_while(|_| !stop.load(Ordering::Relaxed)) {
        sleep(TICK).await;
        check_lead(app, leadership);
        if !market.is_live() && !market.is_settling() {
            app.streams.close_all(CloseReason::STALLED);
        } else if !market.are_books_live() && !market.is_settling() {
            app.hub.close_public(CloseReason::STALLED);
        }
        if tick == 0 {
            app.streams.check(&app.keys, &app.sessions, &app.access);
        }
    }
}

/// Notes whether the node leads.
pub(super) fn check_lead(app: &App, leadership: &Leadership) {
    let logged_term = app.market.read().logged_term;
    let leads = leadership.leads(logged_term);
    app.lags.set_takes_logins(leads);
    app.lags.set_cut_off(leads && app.is_cut_off());
    let has_changed = app.leads.swap(leads, Ordering::Relaxed) != leads;
    if !has_changed || app.relay.is_none() {
        return;
    }
    if leads {
        tracing::info!("this host leads; its server takes the requests of all hosts");
    } else {
        tracing::info!("this host no longer leads; forwarding requests to the leader's server");
    }
    app.sessions.forget_local();
}
