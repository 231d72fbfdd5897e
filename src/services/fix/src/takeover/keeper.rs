//! The thread that watches whether this host leads, and writes the marks.
//!
//! A mark counts as stored only when the host's own event log shows it. The answer to a write only
//! saves repeating it.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use rialto_config::venue::{Program, Venue};
use rialto_control_plane::registry::{RegistryError, Table, Write, Writer};
use rialto_control_plane::{ControlPlane, Role};
use rialto_runtime::sync::lock;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::seat::Seat;
use crate::counters::COUNTS;
use crate::gateway::Gateway;
use crate::log_follower::Exit;
use crate::session::Session;

/// The node publishes its role every 100 ms.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const STATUS_INTERVAL: Duration = Duration::from_secs(2);
/// How long a write waits for a leader and its answer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a gateway that stops waits for its last marks.
const LAST_MARKS_MAX: Duration = Duration::from_secs(1);

/// Tells the node up to which event all brokers have their reports, so that it keeps the days after
/// that. An outdated value only keeps more.
fn hold_days(venue: &Venue, gateway: &Gateway) -> ! {
    let mut told = None;
    loop {
        let reported = gateway.sessions().iter().filter_map(|it| it.last_reported()).min();
        let status = [("reported_event", reported.unwrap_or(u64::MAX))];
        if told != Some(status) && venue.write_status(Program::Fix, &status).is_ok() {
            told = Some(status);
        }
        thread::sleep(STATUS_INTERVAL);
    }
}

/// The host of a venue's gateway.
#[derive(Debug)]
pub(crate) struct Host {
    pub(super) id: u32,
    pub(super) plane: ControlPlane,
    leads: AtomicBool,
    is_stopping: AtomicBool,
    keeper: OnceLock<Thread>,
    exits: mpsc::UnboundedSender<Exit>,
}

impl Host {
    pub(crate) fn new(id: u32, plane: ControlPlane, exits: mpsc::UnboundedSender<Exit>) -> Self {
        Self {
            id,
            leads: AtomicBool::new(plane.role() == Role::Alone),
            plane,
            is_stopping: AtomicBool::new(false),
            keeper: OnceLock::new(),
            exits,
        }
    }

    /// Whether the node beside the gateway has led a moment ago.
    pub(crate) fn leads(&self) -> bool {
        self.leads.load(Ordering::Relaxed)
    }

    /// Whether brokers know this host by an address that no other host takes over.
    pub(crate) fn has_own_address(&self) -> bool {
        self.plane.venue().is_some_and(Venue::needs_list_of_hosts)
    }

    /// Whether the gateway is logging its brokers out because it ends.
    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    pub(super) fn exit(&self, why: Exit) {
        let _stopping_already = self.exits.send(why);
    }

    pub(super) fn wake_keeper(&self) {
        self.keeper.get().inspect(|keeper| keeper.unpark());
    }

    /// A writer that reaches the leader from any host.
    pub(super) fn writer(&self) -> Writer {
        self.plane.writer().timeout(WRITE_TIMEOUT)
    }

    /// Starts the threads, which run until the process ends.
    pub(crate) fn start(self: &Arc<Self>, gateway: Arc<Gateway>) -> io::Result<()> {
        if let Some(venue) = self.plane.venue().cloned() {
            let gateway = Arc::clone(&gateway);
            thread::Builder::new()
                .name("status".to_owned())
                .spawn(move || hold_days(&venue, &gateway))?;
        }
        let host = Arc::clone(self);
        let keeper = thread::Builder::new().name("marks".to_owned());
        let _set_once =
            self.keeper.set(keeper.spawn(move || host.keep(&gateway))?.thread().clone());
        if self.plane.role() != Role::Alone {
            // A thread of its own, because a leader without a quorum holds writes up.
            let host = Arc::clone(self);
            thread::Builder::new().name("role".to_owned()).spawn(move || host.watch_role())?;
        }
        Ok(())
    }

    fn watch_role(&self) -> ! {
        loop {
            let leads = self.plane.role().leads();
            if self.leads.swap(leads, Ordering::Relaxed) != leads {
                let what = if leads { "leads; accepting" } else { "does not lead; refusing" };
                tracing::info!("this host {what} FIX connections");
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn keep(&self, gateway: &Gateway) -> ! {
        let own = self.plane.local_writer().timeout(WRITE_TIMEOUT);
        let is_alone = self.plane.role() == Role::Alone;
        let mut writers = [own, self.writer()];
        let mut last_error = String::new();
        // The version and time of each session's last write, which the log may not show yet.
        let mut written = HashMap::<String, (u64, Instant)>::new();
        loop {
            let sessions = gateway.sessions();
            let leads = self.leads();
            let is_hurried = !leads || self.is_stopping();
            let mut owners = Vec::new();
            let mut marks = Vec::new();
            for session in sessions.iter() {
                let Some(seat) = &session.seat else { continue };
                let key = session.settings.comp_id.as_str();
                let version = lock(&seat.state).row.as_ref().map(|row| row.version);
                let is_shown = |(last, at): &(u64, Instant)| {
                    Some(*last) <= version || at.elapsed() > WRITE_TIMEOUT
                };
                if written.get(key).is_none_or(is_shown)
                    && let Some((version, mark)) = session.due_mark(seat, is_hurried)
                {
                    marks.push(Write::store(Table::FIX_MARKS, key, version.into(), &mark));
                    owners.push((session, mark));
                }
            }
            if marks.is_empty() {
                thread::park_timeout(POLL_INTERVAL);
                continue;
            }
            // The role may be out of date, but the log is not.
            let is_deposed = owners.iter().flat_map(|(owner, _)| &owner.seat).any(Seat::is_deposed);
            let writer = &mut writers[usize::from(!is_alone && (!leads || is_deposed))];
            let mut has_failed = false;
            for ((session, mark), result) in owners.into_iter().zip(writer.write_all(&marks)) {
                session.log_follower().poll();
                match result {
                    Ok(version) => {
                        // The write has compared the version, so no other owner came between. A
                        // reconnect must not wait until a reader that is behind gets there.
                        let is_served = |seat: &&Seat| seat.has_own_journal() && seat.leads();
                        if let Some(seat) = session.seat.as_ref().filter(is_served) {
                            session.on_mark(seat, version, mark);
                        }
                        COUNTS.marks.add(1);
                        written.insert(
                            session.settings.comp_id.as_str().to_owned(),
                            (version, Instant::now()),
                        );
                        last_error.clear();
                    }
                    Err(error) => {
                        has_failed = true;
                        let is_usual = matches!(error, RegistryError::Conflict { .. });
                        if !is_usual && last_error != error.to_string() {
                            last_error = error.to_string();
                            tracing::warn!("cannot write a session's mark: {last_error}");
                        }
                    }
                }
            }
            if has_failed {
                thread::sleep(POLL_INTERVAL);
            }
        }
    }

    /// From now on each change of a mark is written at once.
    pub(crate) fn begin_stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.wake_keeper();
    }

    /// Waits briefly until the marks say all that is known, so that a successor repeats nothing.
    pub(crate) async fn finish_stop(&self, sessions: &[Arc<Session>]) {
        let started = Instant::now();
        let seats = || sessions.iter().flat_map(|session| &session.seat);
        while !seats().all(|seat| lock(&seat.state).is_stored())
            && started.elapsed() < LAST_MARKS_MAX
        {
            self.wake_keeper();
            sleep(POLL_INTERVAL / 10).await;
        }
    }
}
