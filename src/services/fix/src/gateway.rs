//! The gateway's sessions: opens those that are configured, and applies later changes.

use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::{io, thread};

use rialto_config::Config;
use rialto_config::secrets::PortSecrets;
use rialto_config::venue::CancelOnDisconnect;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_event_store::Stall;
use rialto_market_data::views::ViewError;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::scheduling::prefer_short_slices;
use tokio::sync::mpsc;
use tokio::task::{JoinSet, spawn_blocking};

use crate::Failure;
use crate::journal::Journal;
use crate::log_follower::{self, Exit, Followers, LogFollower, Opening};
use crate::message_log::MessageLog;
use crate::order_entry::ouch_sender::Wakeups;
use crate::order_entry::port_login::keep_logged_in;
use crate::outbox::Outbox;
use crate::recovery::{self, CursorFile, StoredCursor};
use crate::session::{Parts, Session};
use crate::session_state::SessionState;
use crate::settings::{self, Policy, Settings};
use crate::takeover::{Host, Seat};

/// The options from the command line and the node's configuration.
#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) comp_id: String,
    /// The exchange's OUCH address.
    pub(crate) exchange: SocketAddr,
    pub(crate) plane: ControlPlane,
    pub(crate) lags: Lags,
    pub(crate) access: Arc<ClientAccess>,
    pub(crate) state: PathBuf,
    /// The sessions file; in a venue, the node's configuration.
    pub(crate) sessions: PathBuf,
    /// `None` for a separate gateway.
    pub(crate) host: Option<Arc<Host>>,
    pub(crate) secrets: Option<PathBuf>,
    pub(crate) journal_bytes: u64,
    /// 0 for no message log.
    pub(crate) message_log_bytes: u64,
    pub(crate) spins: bool,
    /// The node's limit for one OUCH session.
    pub(crate) messages_per_second_max: u32,
}

/// The contents of the sessions file and of the secrets file.
#[derive(Debug)]
pub(crate) struct Configured {
    sessions: Vec<(Settings, Policy)>,
    secrets: Option<PortSecrets>,
}

impl Options {
    pub(crate) fn read(&self) -> Result<Configured, Failure> {
        let secrets = self.secrets.as_deref().map(PortSecrets::read).transpose()?;
        if self.host.is_none() {
            return Ok(Configured { sessions: settings::read(&self.sessions)?, secrets });
        }
        let config = Config::load(&self.sessions)?;
        let sessions = settings::of_venue(config.venue().map_or(&[], |venue| &venue.fix.sessions));
        let invalid = |why| Failure::File { path: self.sessions.clone(), why };
        Ok(Configured { sessions: sessions.map_err(invalid)?, secrets })
    }
}

impl Configured {
    pub(crate) const fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }
}

#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) options: Options,
    pub(crate) stop: Arc<AtomicBool>,
    cursor_file: Arc<CursorFile>,
    sessions: Mutex<Arc<[Arc<Session>]>>,
    /// Gets the reason why a log follower has ended, which ends the gateway.
    exits: mpsc::UnboundedSender<Exit>,
}

/// Sessions that share their log followers.
///
/// A follower keeps only the orders of its sessions' firms. So sessions that a reload adds get
/// their own, which read the trading day again.
struct Opened {
    sessions: Vec<OpenedSession>,
    followers: Followers,
}

struct OpenedSession {
    session: Arc<Session>,
    wakeups: Wakeups,
}

impl Gateway {
    /// Opens the sessions, and returns once they follow the log. `exits` is told when they no
    /// longer do.
    pub(crate) async fn start(
        options: Options,
        configured: Configured,
        stop: Arc<AtomicBool>,
        exits: mpsc::UnboundedSender<Exit>,
    ) -> Result<Arc<Self>, Exit> {
        let (cursor_file, stored) = CursorFile::open(&options.state)?;
        let cursor_file = Arc::new(cursor_file);
        let sessions = Mutex::default();
        let gateway = Arc::new(Self { options, stop, cursor_file, sessions, exits });
        gateway.apply(configured, Some(stored)).await?;
        if let Some(host) = &gateway.options.host {
            host.start(Arc::clone(&gateway))?;
        }
        Ok(gateway)
    }

    pub(crate) fn sessions(&self) -> Arc<[Arc<Session>]> {
        Arc::clone(&lock(&self.sessions))
    }

    pub(crate) fn session(&self, comp_id: &str) -> Option<Arc<Session>> {
        self.sessions().iter().find(|session| session.settings.comp_id.as_str() == comp_id).cloned()
    }

    /// Whether this gateway takes connections. That of a venue does only while its node leads.
    pub(crate) fn serves(&self) -> bool {
        self.options.host.as_ref().is_none_or(|host| host.leads())
    }

    /// Whether the sessions of order entry have read a log that is live, so that a Logon can claim
    /// its session at once.
    pub(crate) fn has_caught_up(&self) -> bool {
        let sessions = self.sessions();
        let mut order_entry = sessions.iter().filter(|session| session.access.is_order_entry());
        order_entry.all(|session| session.log_follower().freshness.stale().is_none())
    }

    /// Whether any broker may connect from this address.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        !self.options.access.blocks(address)
            && self.sessions().iter().any(|session| session.allows(address))
    }

    /// Reads the sessions file and the secrets file again. A fault in them changes nothing.
    pub(crate) async fn reload(self: &Arc<Self>) -> Result<(), Exit> {
        self.apply(self.options.read()?, None).await
    }

    /// `stored` is given at startup.
    async fn apply(
        self: &Arc<Self>,
        Configured { sessions: entries, secrets }: Configured,
        stored: Option<StoredCursor>,
    ) -> Result<(), Exit> {
        let mut kept = Vec::new();
        let mut added = Vec::new();
        for (settings, policy) in entries {
            match self.session(settings.comp_id.as_str()) {
                None => added.push((settings, policy)),
                Some(session) if session.settings == settings => {
                    self.check_policy(&session, &policy)?;
                    kept.push((session, policy));
                }
                Some(_) => {
                    let why = "its port, version and milliseconds cannot change; remove it and \
                               reload first, or restart the gateway";
                    return Err(self.invalid(&settings, why).into());
                }
            }
        }
        let gateway = Arc::clone(self);
        let open = move || (!added.is_empty()).then(|| gateway.open(added, stored)).transpose();
        let opened = spawn_blocking(open).await.map_err(|error| Failure::Io(error.into()))??;

        // Removed sessions go first, because an added one may use the same port.
        let is_kept =
            |old: &Arc<Session>| kept.iter().any(|(session, _)| Arc::ptr_eq(session, old));
        let mut removals = JoinSet::new();
        for session in self.sessions().iter().filter(|session| !is_kept(session)) {
            let session = Arc::clone(session);
            removals.spawn(async move { session.remove().await });
        }
        let mut sessions = Vec::new();
        for (session, policy) in kept {
            session.set_policy(policy);
            sessions.push(session);
        }
        removals.join_all().await;
        let new = opened.iter().flat_map(|opened| &opened.sessions);
        sessions.extend(new.map(|opened| Arc::clone(&opened.session)));
        for session in &sessions {
            offer_secret(session, secrets.as_ref());
        }
        *lock(&self.sessions) = sessions.into();
        if let Some(opened) = opened {
            self.spawn(opened, stored.is_some())?;
        }
        Ok(())
    }

    fn invalid(&self, settings: &Settings, why: &str) -> Failure {
        let why = format!("session {}: {why}", settings.comp_id);
        Failure::File { path: self.options.sessions.clone(), why }
    }

    fn check_policy(&self, session: &Session, policy: &Policy) -> Result<(), Failure> {
        if policy.cancel_on_disconnect == CancelOnDisconnect::Always
            && session.access.keeps_orders()
        {
            let why = "cancel_on_disconnect = true needs a port with disconnect = \"cancel\" in \
                       the market file; \"port\" follows any port's rule";
            return Err(self.invalid(&session.settings, why));
        }
        Ok(())
    }

    /// Opens the journals, waits for the node, and reads its log.
    fn open(
        &self,
        entries: Vec<(Settings, Policy)>,
        stored: Option<StoredCursor>,
    ) -> Result<Opened, Exit> {
        let Options { plane, state, .. } = &self.options;
        let policies: Vec<_> = entries.iter().map(|(_, policy)| policy.clone()).collect();
        let mut opened = Vec::new();
        for (index, (settings, policy)) in entries.into_iter().enumerate() {
            opened.push(self.open_session(index, settings, policy)?);
        }
        let sessions: Vec<_> = opened.iter().map(|opened| Arc::clone(&opened.session)).collect();
        // Only a start waits for the node: a reload that waits would hold up the next one.
        let logs = || {
            let (tail, none) = match stored {
                Some(_) => (plane.await_logs(&self.stop), Exit::Requested),
                None => (plane.logs(), Failure::Other(Stall::NoWriter.to_string()).into()),
            };
            tail.map_err(ViewError::from)?.ok_or(none)
        };
        let mut tail = logs()?;
        let drop_copy_tail = logs()?;
        if let Some(identity) = tail.identity().filter(|_| self.options.host.is_some()) {
            identity.claim(state).map_err(|error| Failure::Other(error.to_string()))?;
        }
        let cursor = stored.unwrap_or_default();
        match &self.options.host {
            Some(host) => host.prepare(&mut tail, state, cursor, &sessions, &self.stop)?,
            None => recovery::check(&mut tail, state, cursor, &sessions, |_| true, &self.stop)?,
        }
        let opening = Opening {
            options: &self.options,
            cursor_file: &self.cursor_file,
            sessions: &sessions,
            is_startup: stored.is_some(),
        };
        let followers = log_follower::open([tail, drop_copy_tail], opening)?;
        // A venue's gateway starts despite one session's fault, and refuses its logons.
        if self.options.host.is_none() || stored.is_none() {
            for (session, policy) in sessions.iter().zip(&policies) {
                self.check_policy(session, policy)?;
            }
        }
        for session in &sessions {
            session.set_followers(followers.clone());
        }
        Ok(Opened { sessions: opened, followers })
    }

    fn open_session(
        &self,
        index: usize,
        settings: Settings,
        policy: Policy,
    ) -> Result<OpenedSession, Failure> {
        let Options { state, journal_bytes, message_log_bytes, .. } = &self.options;
        let path = |extension: &str| state.join(format!("{}.{extension}", settings.comp_id));
        let outbox = Outbox::spilling(path("waiting"));
        let session_state = Arc::new(Mutex::new(SessionState::new(outbox)));
        let host = self.options.host.clone();
        let seat = host.map(|host| Seat::new(host, path("owner"), self.cursor_file.cache_id()));
        let open = || Journal::open(&path("journal"), Arc::clone(&session_state), *journal_bytes);
        let journal = match (open(), &seat) {
            // A venue's journal is a cache, so a file beside it that is damaged only devalues it.
            (Err(failure), Some(seat)) if seat.has_token() => {
                seat.write_token(None)?;
                std::fs::remove_file(path("loss")).map_err(|_| failure)?;
                open()?
            }
            (journal, _) => journal?,
        };
        let message_log =
            (*message_log_bytes > 0).then(|| MessageLog::new(path("messages"), *message_log_bytes));
        let (session, wakeups) = Session::new(Parts {
            index,
            settings,
            policy,
            state: session_state,
            journal,
            seat,
            message_log,
            messages_per_second_max: self.options.messages_per_second_max,
        });
        Ok(OpenedSession { session: Arc::new(session), wakeups })
    }

    /// Starts the tasks of the OUCH sessions, and the threads of the followers.
    fn spawn(&self, opened: Opened, is_startup: bool) -> io::Result<()> {
        for OpenedSession { session, wakeups } in opened.sessions {
            tokio::spawn(keep_logged_in(session, wakeups, self.options.exchange));
        }
        let Followers { order_entry, drop_copy } = opened.followers;
        if self.options.spins && is_startup {
            let log_follower = Arc::clone(&order_entry);
            tokio::spawn(async move { log_follower.spin().await });
        }
        self.spawn_follower("follower", order_entry)?;
        if let Some(drop_copy) = drop_copy {
            self.spawn_follower("drop copies", drop_copy)?;
        }
        Ok(())
    }

    fn spawn_follower(&self, name: &str, log_follower: Arc<LogFollower>) -> io::Result<()> {
        let exits = self.exits.clone();
        let follow = move || {
            prefer_short_slices();
            let exit = catch_unwind(AssertUnwindSafe(|| log_follower.run()));
            let panicked = |_| Some(Failure::Other("the log follower has panicked".into()).into());
            if let Some(exit) = exit.unwrap_or_else(panicked) {
                let _exiting_already = exits.send(exit);
            }
        };
        thread::Builder::new().name(name.to_owned()).spawn(follow).map(drop)
    }

    /// Logs all brokers out, and waits until their connections have ended.
    pub(crate) async fn log_out_all(&self, why: &'static str) {
        let mut logouts = JoinSet::new();
        if let Some(host) = &self.options.host {
            host.begin_stop();
        }
        for session in self.sessions().iter() {
            let session = Arc::clone(session);
            logouts.spawn(async move { session.log_out(why).await });
        }
        logouts.join_all().await;
        if let Some(host) = &self.options.host {
            host.finish_stop(&self.sessions()).await;
        }
    }
}

/// Gives a session its port's secret from the secrets file, and warns of what it lacks for a login.
fn offer_secret(session: &Session, secrets: Option<&PortSecrets>) {
    let Settings { comp_id, port, .. } = &session.settings;
    let secret = secrets.and_then(|secrets| secrets.get(*port));
    if let Some(secret) = secret {
        session.access.offer(secret);
    }
    // A new venue's gateway starts before its market is in the log.
    if session.seat.is_some() && session.log_follower().lock().day_start() == 0 {
        return;
    }
    if session.access.verifier().is_none() {
        tracing::warn!(
            "{comp_id}: the market has no port {port}; the broker cannot log on without it"
        );
    } else if secrets.is_some() && secret.is_none() {
        tracing::warn!(
            "{comp_id}: the secrets file lacks port {port}; it logs in when the broker does"
        );
    }
}
