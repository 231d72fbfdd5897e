//! Follows the rows of a venue's registry that the server needs: the API keys, the block on them
//! after a restore, and the public key for applications.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use rialto_config::Config;
use rialto_control_plane::registry::api_keys::ApiKey;
use rialto_control_plane::registry::{ChangeKind, Follower, Grant, Registry, RegistryError, Table};

use crate::app::App;

const POLL: Duration = Duration::from_millis(50);
/// Pause before a log that could not be read is opened again.
const RETRY: Duration = Duration::from_secs(1);
/// While this row of [`Table::FACTS`] exists, no API key counts.
const KEYS_BLOCKED: &str = "keys-blocked";
const APPLICATIONS_KEY: &str = "applications-key";

struct Rows {
    app: Arc<App>,
    config_file: PathBuf,
    logs: PathBuf,
    is_venue: bool,
    /// `None` for a server that was started by hand.
    grant: Option<Grant>,
    follower: Option<Follower>,
    /// The ids whose rows are still to be read. One that is unreadable stays, since a new grant may
    /// bring its key.
    unread: BTreeSet<String>,
    /// The last error that was logged.
    error: String,
}

/// Loads the rows, and starts a detached thread that follows them. It has a thread of its own so
/// that neither a busy market nor busy clients delay a revocation.
pub(crate) fn start(
    app: &Arc<App>,
    config_file: &Path,
    config: &Config,
    grant: Option<Grant>,
) -> io::Result<()> {
    let mut rows = Rows {
        app: Arc::clone(app),
        config_file: config_file.to_owned(),
        logs: config.logs().directory.clone(),
        is_venue: config.venue().is_some(),
        grant,
        follower: None,
        unread: BTreeSet::new(),
        error: String::new(),
    };
    let mut pause = rows.poll();
    let follow = move || {
        loop {
            thread::sleep(pause);
            pause = rows.poll();
        }
    };
    thread::Builder::new().name("registry".to_owned()).spawn(follow).map(drop)
}

impl Rows {
    /// Returns the pause until the next poll.
    fn poll(&mut self) -> Duration {
        if !self.is_venue && !self.app.keys.is_migrated() {
            return POLL;
        }
        match self.advance() {
            Ok(follower) => {
                self.apply(follower.registry());
                self.follower = Some(follower);
                POLL
            }
            Err(error) => {
                self.app.keys.set_blocked(true);
                self.complain(format!("{error}; all API keys are refused meanwhile"));
                RETRY
            }
        }
    }

    fn advance(&mut self) -> Result<Follower, RegistryError> {
        if let Some(mut follower) = self.follower.take() {
            let mut changes = follower.poll()?;
            changes.retain(|row| row.table == Table::API_KEYS && row.kind != ChangeKind::Noted);
            self.unread.extend(changes.into_iter().map(|change| change.key));
            return Ok(follower);
        }
        // Without the cluster key the rows stay sealed, and still hide the keys of a stale file.
        let of_operator = || Grant::operator(&Config::load(&self.config_file).ok()?).ok();
        let grant = self.grant.clone().or_else(of_operator).unwrap_or_else(Grant::none);
        let registry = Registry::of_tables(grant, &[Table::API_KEYS, Table::FACTS]);
        let follower = Follower::open(&self.logs, registry)?;
        self.unread.extend(follower.registry().keys(Table::API_KEYS).map(str::to_owned));
        Ok(follower)
    }

    fn apply(&mut self, registry: &Registry) {
        let (keys, mut failure) = (&self.app.keys, None);
        self.unread.retain(|id| {
            let row = registry.get::<ApiKey>(Table::API_KEYS, id);
            keys.set_row(id, row.as_ref().ok().and_then(|row| Some(&row.as_ref()?.value)));
            row.map_err(|error| failure = Some(error)).is_err() && self.grant.is_some()
        });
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
