//! An operator's access to the API keys of a venue: it reads this host's log, and writes through
//! the leader.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use rialto_broker::failure::Failure;
use rialto_config::Config;
use rialto_config::venue::{Endpoint, Venue};
use rialto_control_plane::registry::api_keys::ApiKey;
use rialto_control_plane::registry::{
    Follower, Grant, Registry, RegistryError, Table, Write, Writer, at_last_day,
};
use rialto_event_store::LogTail;
use rialto_protocol::events_of_version_3;
use rialto_protocol::types::event::LogEvent;

/// How long this host's log may take to show a write.
const CATCH_UP: Duration = Duration::from_secs(10);

/// The keys of a venue, current as of its opening and its own writes.
pub(crate) struct KeyStore {
    follower: Follower,
    writer: Writer,
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(crate) fn failure(error: RegistryError) -> Failure {
    Failure::Other(error.to_string())
}

fn venue<'a>(path: &Path, config: &'a Config) -> Result<&'a Venue, Failure> {
    config.venue().ok_or_else(|| {
        let why = "this node is no venue, so its API keys are in a keys file: add one with --keys \
            FILE, revoke one by removing it there, or run rialto migrate";
        Failure::File { path: path.to_owned(), why: why.to_owned() }
    })
}

/// The registry as this host's log has it. It needs no leader, and no running node.
pub(crate) fn read(path: &Path) -> Result<Registry, Failure> {
    let config = Config::load(path)?;
    venue(path, &config)?;
    let grant = Grant::operator(&config).map_err(failure)?;
    Registry::read(&config.logs().directory, grant).map_err(failure)
}

/// The key with this id, revoked or not.
pub(crate) fn find(registry: &Registry, id: &str) -> Result<Option<ApiKey>, Failure> {
    Ok(registry.get(Table::API_KEYS, id).map_err(failure)?.map(|row| row.value))
}

/// Why the venue's servers would not serve a key of this account, by this host's log.
pub(crate) fn why_unserved(path: &Path, account: u32) -> Result<Option<String>, Failure> {
    let config = Config::load(path)?;
    let port = venue(path, &config)?.api.port;
    let read = || -> Result<_, RegistryError> {
        let (mut firms, mut served) = (BTreeMap::new(), None);
        let Some(tail) = LogTail::open(&config.logs().directory)? else {
            return Ok((firms, served));
        };
        // The start of a day repeats all accounts and ports.
        let mut events = at_last_day(tail.events())?;
        let end = events.committed();
        while events.position() < end
            && let Some(frame) = events.next_frame()?
        {
            for record in frame.records().flatten() {
                match LogEvent::parse(record.lines) {
                    Ok(LogEvent::AccountDefined(e)) => _ = firms.insert(e.account.0, e.firm_id),
                    Ok(LogEvent::PortDefined(e)) if Some(e.name.upper()) == port => {
                        served = Some(e.firm_id);
                    }
                    Ok(events_of_version_3!()) | Err(_) => {}
                }
            }
        }
        Ok((firms, served))
    };
    let (firms, served) = read().map_err(failure)?;
    Ok(match (firms.get(&account), served) {
        (None, _) if !firms.is_empty() => Some(format!(
            "there is no account {account}: the key will work for whoever gets this number; if \
             that is a mistake, revoke it"
        )),
        (Some(&firm), Some(served)) if firm != served => Some(format!(
            "account {account} is not of the firm of api.port: the venue's servers answer its \
             keys with UNKNOWN_ACCOUNT"
        )),
        _ => None,
    })
}

impl KeyStore {
    /// Opens the keys of the venue with this configuration file.
    pub(crate) fn open(path: &Path) -> Result<Self, Failure> {
        let config = Config::load(path)?;
        let admin = venue(path, &config)?.leader(Endpoint::Admin);
        let grant = Grant::operator(&config).map_err(failure)?;
        let registry = Registry::of_tables(grant.clone(), &[Table::API_KEYS]);
        let follower = Follower::open(&config.logs().directory, registry).map_err(failure)?;
        let mut store = Self { follower, writer: Writer::new(admin.into(), grant) };
        // A barrier: once this host's log has it, it has all that other hosts wrote before.
        store.write(&[Write::note(Table::API_KEYS, "", &())])?;
        Ok(store)
    }

    pub(crate) fn registry(&self) -> &Registry {
        self.follower.registry()
    }

    /// Returns when this host's log has all the writes. After an error, some may have been made.
    pub(crate) fn write(&mut self, writes: &[Write]) -> Result<(), Failure> {
        let versions: Result<Vec<_>, _> = self.writer.write_all(writes).into_iter().collect();
        let Some(last) = versions.map_err(failure)?.into_iter().max() else { return Ok(()) };
        self.follower.wait_for(last, CATCH_UP).map(drop).map_err(failure)
    }
}
