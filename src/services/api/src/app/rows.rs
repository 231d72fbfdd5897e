//! Follows the rows of a venue's registry that the server needs: the API keys, the block on them
//! after a restore, browsers' sessions, and the public key for applications.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{io, thread};

use rialto_config::Config;
use rialto_control_plane::registry::api_keys::ApiKey;
use rialto_control_plane::registry::{Change, ChangeKind, Registry, Table};
use rialto_control_plane::{ControlPlane, Events, Projection};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Nanos, OwnPort};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::app::App;

const POLL: Duration = Duration::from_millis(50);
/// Pause before a log that could not be read is opened again.
const RETRY: Duration = Duration::from_secs(1);
/// While this row of [`Table::FACTS`] exists, no API key counts.
const KEYS_BLOCKED: &str = "keys-blocked";
const APPLICATIONS_KEY: &str = "applications-key";

static HAS_POLLED: Notify = Notify::const_new();

/// Waits until the server has the rows that the log has now, but at most a second.
pub(crate) async fn catch_up() {
    let polls = async {
        // The first may have begun already.
        HAS_POLLED.notified().await;
        HAS_POLLED.notified().await;
    };
    let _has_no_rows = timeout(RETRY, polls).await;
}

/// The ids of the keys whose rows are still to be read.
#[derive(Default)]
struct Unread {
    keys: BTreeSet<String>,
    sessions: BTreeSet<String>,
    /// Whether the log has the port through which sessions are written.
    has_port: bool,
}

impl Projection for Unread {
    fn change(&mut self, change: Change, _: u64, _: &Registry) {
        if change.table == Table::API_KEYS && change.kind != ChangeKind::Noted {
            self.keys.insert(change.key);
        } else if change.table == Table::SESSIONS {
            self.sessions.insert(change.key);
        }
    }

    fn apply(&mut self, event: &Event<'_>, _: Nanos) {
        if let Event::PortDefined(it) = event {
            self.has_port |= OwnPort::named(it.name) == Some(OwnPort::Api);
        }
    }
}

struct Rows {
    app: Arc<App>,
    config_file: PathBuf,
    plane: ControlPlane,
    /// Whether the node was no venue at the start. It may be migrated while this server runs.
    awaits_migration: bool,
    events: Option<Events<Unread>>,
    /// The last error that was logged.
    error: String,
}

/// Loads the rows, and starts a detached thread that follows them. It has a thread of its own so
/// that neither a busy market nor busy clients delay a revocation.
pub(crate) fn start(
    app: &Arc<App>,
    config_file: &Path,
    config: &Config,
    plane: ControlPlane,
) -> io::Result<()> {
    let mut rows = Rows {
        app: Arc::clone(app),
        config_file: config_file.to_owned(),
        plane,
        awaits_migration: config.venue().is_none(),
        events: None,
        error: String::new(),
    };
    let mut pause = rows.poll();
    let follow = move || {
        loop {
            thread::sleep(pause);
            pause = rows.poll();
            HAS_POLLED.notify_waiters();
        }
    };
    thread::Builder::new().name("registry".to_owned()).spawn(follow).map(drop)
}

impl Rows {
    /// Returns the pause until the next poll.
    fn poll(&mut self) -> Duration {
        if self.awaits_migration && !self.app.keys.is_migrated() {
            return POLL;
        }
        let mut events = self.events.take().unwrap_or_else(|| self.open());
        if let Err(error) = events.poll() {
            self.app.keys.set_blocked(true);
            self.complain(format!("{error}; all API keys are refused meanwhile"));
            return RETRY;
        }
        self.apply(&mut events);
        self.events = Some(events);
        POLL
    }

    /// A separate server uses the cluster key if it may read it. Without it the rows stay sealed,
    /// and still hide the keys of a stale file.
    fn open(&self) -> Events<Unread> {
        let of_operator = || ControlPlane::operator(&Config::load(&self.config_file).ok()?).ok();
        let plane = self.plane.venue().is_none().then(of_operator).flatten();
        plane.as_ref().unwrap_or(&self.plane).events(&[
            Table::API_KEYS,
            Table::FACTS,
            Table::SESSIONS,
        ])
    }

    fn apply(&mut self, events: &mut Events<Unread>) {
        let keys = &self.app.keys;
        let mut failure = None;
        for id in std::mem::take(&mut events.projection.keys) {
            let row = events.rows().get::<ApiKey>(Table::API_KEYS, &id);
            keys.set_row(&id, row.as_ref().ok().and_then(|row| Some(&row.as_ref()?.value)));
            if let Err(error) = row {
                failure = Some(error);
                // A new grant may bring its key.
                events.projection.keys.extend(self.plane.venue().map(|_| id));
            }
        }
        // A separate server cannot end the venue's sessions, so it does not honour them.
        for id in std::mem::take(&mut events.projection.sessions) {
            if let (Some(_), Ok(Some(row))) =
                (self.plane.venue(), events.rows().get(Table::SESSIONS, &id))
            {
                self.app.sessions.learn(&id, Some(row.version), row.value);
            }
        }
        self.app.sessions.has_port.store(events.projection.has_port, Ordering::Relaxed);
        let registry = events.rows();
        keys.set_blocked(registry.version(Table::FACTS, KEYS_BLOCKED).is_some());
        if let Some(store) = &self.app.applications {
            let row = registry.get::<String>(Table::FACTS, APPLICATIONS_KEY).ok().flatten();
            store.set_venues_key(row.and_then(|row| row.value.parse().ok()));
        }
        if let Some(error) = failure {
            self.complain(format!("an API key is refused, because its row is unreadable: {error}"));
        }
    }

    fn complain(&mut self, error: String) {
        if error != self.error {
            tracing::warn!("{error}");
            self.error = error;
        }
    }
}
