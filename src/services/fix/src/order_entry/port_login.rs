//! Decides when the gateway logs in to a session's port, and when it releases it.
//!
//! A port has one OUCH session, and the newest login wins. The broker may use its port over OUCH
//! too, so only its FIX logon entitles the gateway to end another program's session.
//!
//! Cancel on disconnect is the engine's. A session that cancels logs the port out with its broker,
//! which starts the port's grace period. A session that keeps its orders does so only once none is
//! open, and its login tells the engine that a lost connection is no reason to cancel them.
//! Any other login tells it how long the broker may take to notice that this host has died.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rialto_broker::ledger::Order;
use rialto_broker::session::ReconnectingSession;
use rialto_client::SessionClient;
use rialto_config::venue::CancelOnDisconnect;
use rialto_protocol::types::Conditions;
use rialto_runtime::sync::lock;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::access::credentials;
use crate::execution_reports::LoggedLogin;
use crate::log_follower::MarketState;
use crate::order_entry::ouch_sender::{OuchSender, Wakeups};
use crate::order_entry::requests::OWN_CHANNEL;
use crate::session::Session;

/// How often the need for the port is checked, apart from logons and disconnects.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a session that cancels keeps its port for the requests in flight.
const DRAIN_MAX: Duration = Duration::from_secs(1);
/// A longer heartbeat interval lengthens a grace period no more than this one.
const HEARTBEAT_COUNTED_MAX: Duration = Duration::from_mins(1);

const PORT_TAKEN: &str = "another program has logged in to the port; a new logon ends its session";

#[derive(Debug, Default)]
pub(crate) struct PortLogin {
    /// Set from a logon until the gateway has the port. Meanwhile it may end another's session.
    has_claim: AtomicBool,
    /// Where the gateway's last OUCH session began.
    start: Mutex<StreamPlace>,
    /// When the broker's last connection ended.
    disconnected: Mutex<Option<Instant>>,
    changed: Notify,
}

/// A place in the streams of a port. Each session of the gateway begins with a query, so a later
/// login has a later place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct StreamPlace {
    /// The session id of the trading day.
    day: [u8; 10],
    sequence: u64,
}

impl PortLogin {
    pub(crate) fn on_logon(&self, has_port: bool) {
        self.has_claim.store(!has_port, Ordering::SeqCst);
    }

    pub(crate) fn on_disconnect(&self) {
        *lock(&self.disconnected) = Some(Instant::now());
    }

    pub(crate) fn on_login(&self, client: &SessionClient) {
        let start = StreamPlace { day: client.session().0, sequence: client.next_sequence() };
        *lock(&self.start) = start;
        self.end_claim();
    }

    /// The gateway has the port. A program that logs in from now on keeps it.
    pub(crate) fn end_claim(&self) {
        self.has_claim.store(false, Ordering::SeqCst);
    }

    /// The sequence in the port's stream at which the gateway's last OUCH session began.
    pub(crate) fn first_sequence(&self) -> u64 {
        lock(&self.start).sequence
    }

    /// Has the need for the port checked at once.
    pub(crate) fn wake(&self) {
        self.changed.notify_one();
    }

    async fn await_change(&self) {
        let _polled = timeout(POLL_INTERVAL, self.changed.notified()).await;
    }
}

/// Whether an order looks like one that came over FIX. The log does not name the protocol.
fn is_of_fix(order: &Order) -> bool {
    order.channel == OWN_CHANNEL && !order.client_id.is_none()
}

/// The seconds after which an idle FIX engine has noticed a host that died and closed nothing.
///
/// Its next heartbeat is answered by a reset if another host, or the restarted one, has the
/// address. If the address `stays_silent`, the engine gives up only after 2.4 intervals.
fn seconds_to_notice(heartbeat: Duration, stays_silent: bool) -> u8 {
    let interval = heartbeat.min(HEARTBEAT_COUNTED_MAX).as_secs();
    let seconds = if stays_silent { (interval * 24).div_ceil(10) } else { interval };
    u8::try_from(seconds).expect("at most 2.4 minutes")
}

impl Session {
    /// How long the broker may take to notice that this host has died; `None` if it is away.
    pub(crate) fn seconds_to_notice_failure(&self) -> Option<u8> {
        let stays_silent = self.seat.as_ref().is_some_and(|seat| seat.host.has_own_address());
        Some(seconds_to_notice(self.connection()?.heartbeat(), stays_silent))
    }

    /// Whether the session keeps its orders although its port's rule is to cancel them.
    pub(crate) fn overrides_port(&self) -> bool {
        self.keeps_orders() && !self.access.keeps_orders()
    }

    /// Whether the port is to be logged in and is not.
    pub(crate) fn awaits_login(&self) -> bool {
        !self.ouch.is_up() && self.access.login().is_some() && self.may_log_in()
    }

    fn keeps_orders(&self) -> bool {
        match self.cancel_on_disconnect() {
            Some(CancelOnDisconnect::Never) => true,
            Some(CancelOnDisconnect::AsPort) => self.access.keeps_orders(),
            Some(CancelOnDisconnect::Always) | None => false,
        }
    }

    /// Whether this gateway serves the session, and not that of another host.
    fn is_served_here(&self) -> bool {
        self.seat.as_ref().is_none_or(|seat| seat.is_open() && seat.leads())
    }

    /// Whether the broker has left requests that are still to be forwarded or answered.
    fn is_draining(&self) -> bool {
        let disconnected = *lock(&self.port_login.disconnected);
        let has_just_left = disconnected.is_some_and(|since| since.elapsed() < DRAIN_MAX);
        (has_just_left || self.keeps_orders()) && self.awaits_exchange()
    }

    /// Whether an OUCH session that the gateway has is still needed.
    fn needs_port(&self) -> bool {
        if self.is_removed() {
            return false;
        }
        // A logout would say that the broker has left by itself, and shorten its grace period.
        if self.seat.as_ref().is_some_and(|seat| seat.host.is_stopping()) {
            return true;
        }
        // Requests come before orders here, because an answer turns the one into the other.
        self.is_logged_on() || self.is_draining() || (self.keeps_orders() && self.may_have_orders())
    }

    /// Whether an order of FIX is open. A release would cancel it, so doubt counts as yes.
    fn may_have_orders(&self) -> bool {
        // Without the lock, for which a follower that is behind would pause.
        if self.log_follower().freshness.stale().is_some() {
            return true;
        }
        let market = self.log_follower().lock();
        market.staleness().is_some()
            || market.reports.is_within_command()
            || market.reports.orders_of(self).has_open_order(is_of_fix)
    }

    fn may_log_in(&self) -> bool {
        if self.is_removed() || !self.is_served_here() {
            return false;
        }
        let has_claim = || self.port_login.has_claim.load(Ordering::SeqCst);
        if self.is_logged_on() {
            has_claim() || !self.is_port_taken()
        } else if self.is_draining() {
            has_claim() || self.later_login(&self.log_follower().lock()).is_none()
        } else {
            self.overrides_port()
                && !self.log_follower().freshness.is_behind()
                && self.must_stop_grace()
        }
    }

    /// The port's last login, if it came after the gateway's own.
    fn later_login(&self, market: &MarketState) -> Option<LoggedLogin> {
        let login = market.reports.orders_of(self).last_login()?;
        let day = market.view().day()?.session.0;
        let start = StreamPlace { day, sequence: login.first_sequence };
        (start > *lock(&self.port_login.start)).then_some(login)
    }

    /// Whether another program is logged in to the port.
    fn is_port_taken(&self) -> bool {
        self.later_login(&self.log_follower().lock()).is_some_and(|login| login.is_up)
    }

    /// Whether only a login keeps an absent broker's orders, as after the loss of a session that
    /// began before version 8 of the rules. It must not save the day orders of an OUCH program.
    fn must_stop_grace(&self) -> bool {
        let market = self.log_follower().lock();
        let orders = market.reports.orders_of(self);
        let is_day_order = |order: &Order| order.time_in_force != Conditions::GOOD_TILL_CANCELED;
        orders.last_login().is_some_and(|login| !login.could_keep_orders)
            && !market.is_behind()
            && self.later_login(&market).is_none_or(|login| !login.is_up)
            && !orders.has_open_order(|order| is_day_order(order) && !is_of_fix(order))
            && orders.has_open_order(is_day_order)
    }

    /// Logs out a broker whose port another program has taken, since it can trade no longer.
    fn log_out_if_displaced(&self) {
        if let Some(connection) = self.connection()
            && !self.port_login.has_claim.load(Ordering::SeqCst)
            && self.is_port_taken()
        {
            connection.log_out(self, PORT_TAKEN);
        }
    }

    async fn await_release(&self) {
        while self.needs_port() {
            self.port_login.await_change().await;
        }
    }
}

/// Keeps a session's port logged in while that is needed and its secret is known.
///
/// An OUCH session that is up survives a new secret, as that of any broker does: ending it could
/// cancel the port's orders.
pub(crate) async fn keep_logged_in(
    session: Arc<Session>,
    mut wakeups: Wakeups,
    exchange: SocketAddr,
) {
    let access = &session.access;
    let is_up = &session.ouch.is_up;
    while !session.is_removed() {
        let login = access.login();
        let Some((secret, verifier)) = login.as_ref().filter(|_| session.may_log_in()) else {
            if login.is_some() {
                session.log_out_if_displaced();
            }
            session.port_login.await_change().await;
            continue;
        };
        let credentials = credentials(session.settings.port, secret);
        let sender = OuchSender { session: Arc::clone(&session) };
        let mut ouch =
            ReconnectingSession::new(exchange, credentials, sender, wakeups, Arc::clone(is_up));
        let may_continue = || {
            session.is_served_here() && (is_up.load(Ordering::Relaxed) || access.login() == login)
        };
        let run = ouch.run_while(
            || session.may_log_in(),
            || session.await_release(),
            |outcome| access.on_login(secret, *verifier, outcome),
        );
        tokio::select! {
            () = run => {}
            // This ends the session without a logout, so orders that it keeps stay.
            () = async { while may_continue() { sleep(POLL_INTERVAL).await } } => {}
        }
        is_up.store(false, Ordering::Relaxed);
        wakeups = ouch.into_jobs();
        if access.login().is_none() {
            let port = session.settings.port;
            tracing::warn!("{port}: the node refuses the secret; waiting for the broker's logon");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_gets_time_for_a_heartbeat_or_for_its_timeout_up_to_a_limit() {
        let intervals = [1, 30, 60, 300].map(Duration::from_secs);
        assert_eq!(intervals.map(|it| seconds_to_notice(it, false)), [1, 30, 60, 60]);
        assert_eq!(intervals.map(|it| seconds_to_notice(it, true)), [3, 72, 144, 144]);
    }
}
