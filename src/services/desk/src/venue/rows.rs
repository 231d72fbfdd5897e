//! The desk's rows in the registry.

use rialto_control_plane::registry::{Expect, RegistryError, Table, Write};
use rialto_protocol::types::{TRANSFERS_BLOCKED, stored};
use rialto_reports::OpenKey;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Ledger;
use crate::blocklist::canonical;
use crate::error::DeskError;
use crate::staff::Person;

/// Keys in the table `PROPOSALS`. All but the first are followed by a number, a network or a
/// public key.
const AUDIT: &str = "audit";
pub(super) const PROPOSAL: &str = "proposal ";
const BLOCK: &str = "block ";
const OPEN_KEY: &str = "applications-key ";
/// The key in the table `FACTS` from which the API takes the public key of applications.
const SEAL_KEY: &str = "applications-key";

/// The audit data that a host must know even if it lacks the notes.
#[derive(Debug, Serialize, Deserialize)]
struct Audit {
    /// No note is before this event.
    begins: u64,
    /// The highest number of an action.
    #[serde(deserialize_with = "stored::number")]
    last_action: u64,
}

impl Ledger {
    /// The first event that may be a note of the audit; `None` before the first note.
    pub(super) fn audit_begins(&self) -> Result<Option<u64>, DeskError> {
        Ok(self.registry().get::<Audit>(Table::PROPOSALS, AUDIT)?.map(|row| row.value.begins))
    }

    pub(crate) fn last_action(&self) -> Result<u64, DeskError> {
        Ok(self
            .registry()
            .get::<Audit>(Table::PROPOSALS, AUDIT)?
            .map_or(0, |row| row.value.last_action))
    }

    /// Records that notes follow, and that this number of an action is used.
    pub(super) fn count_action(&mut self, number: u64) -> Result<(), DeskError> {
        let mut attempts = 0..3;
        loop {
            let row = self.registry().get::<Audit>(Table::PROPOSALS, AUDIT)?;
            if row.as_ref().is_some_and(|row| row.value.last_action >= number) {
                return Ok(());
            }
            let begins = row.as_ref().map_or(self.events.sequence() + 1, |row| row.value.begins);
            let expect = row.map(|row| row.version).into();
            let audit = Audit { begins, last_action: number };
            match self.write(&Write::store(Table::PROPOSALS, AUDIT, expect, &audit)) {
                Err(DeskError::Registry(RegistryError::Conflict { .. }))
                    if attempts.next().is_some() =>
                {
                    self.synchronise()?;
                }
                // The kill switch must work with a full table.
                Err(DeskError::Registry(RegistryError::Full { .. })) => return Ok(()),
                written => return written,
            }
        }
    }

    /// The staff. A removed person stays as a row without a secret.
    pub(crate) fn staff(&self) -> Result<Vec<Person>, DeskError> {
        Ok(self.registry().rows(Table::STAFF)?.into_iter().map(|(_, row)| row.value).collect())
    }

    pub(crate) fn put_person(&mut self, person: &Person, expect: Expect) -> Result<(), DeskError> {
        self.write(&Write::store(Table::STAFF, &person.name.to_lowercase(), expect, person))
    }

    /// The networks that the desk has blocked (true) or unblocked.
    pub(crate) fn blocklist(&self) -> Result<Vec<(String, bool)>, DeskError> {
        self.rows_after(BLOCK)
    }

    pub(crate) fn block(&mut self, network: &str, is_blocked: bool) -> Result<(), DeskError> {
        let others = self.blocklist()?.into_iter().map(|(other, _)| other);
        let others = others.filter(|it| it != network && canonical(it) == canonical(network));
        others.chain([network.to_owned()]).try_for_each(|spelling| {
            let key = format!("{BLOCK}{spelling}");
            self.write(&Write::store(Table::PROPOSALS, &key, Expect::Any, &is_blocked))
        })
    }

    /// The private keys that open applications. They are rows and not derived from the cluster
    /// key, so that they outlive its rotation.
    pub(crate) fn open_keys(&self) -> Result<Vec<OpenKey>, DeskError> {
        let keys = self.rows_after::<String>(OPEN_KEY)?;
        Ok(keys.iter().filter_map(|(_, key)| key.parse().ok()).collect())
    }

    pub(crate) fn has_open_key(&self, key: &OpenKey) -> bool {
        self.registry()
            .version(Table::PROPOSALS, &format!("{OPEN_KEY}{}", key.seal_key()))
            .is_some()
    }

    /// Adds a private key.
    pub(crate) fn add_open_key(&mut self, key: &OpenKey) -> Result<(), DeskError> {
        if self.has_open_key(key) {
            return Ok(());
        }
        let name = format!("{OPEN_KEY}{}", key.seal_key());
        self.write(&Write::store(Table::PROPOSALS, &name, Expect::Any, &key.reveal()))
    }

    /// Has the API seal applications for the key of the configuration. Without one, a venue that
    /// has no key yet gets one.
    pub(crate) fn provide_key(&mut self, configured: Option<&OpenKey>) -> Result<(), DeskError> {
        let published = self.registry().get::<String>(Table::FACTS, SEAL_KEY)?;
        let key = match configured {
            Some(key) => key.clone(),
            None if published.is_some() => return Ok(()),
            None => self.open_keys()?.pop().unwrap_or_else(OpenKey::generate),
        };
        self.add_open_key(&key)?;
        let public = key.seal_key().to_string();
        if published.as_ref().is_some_and(|row| row.value == public) {
            return Ok(());
        }
        let expect = published.map(|row| row.version).into();
        self.write(&Write::store(Table::FACTS, SEAL_KEY, expect, &public))
    }

    /// Checks that no restore blocks deposits and withdrawals.
    pub(crate) fn check_transfers(&self) -> Result<(), DeskError> {
        let message = "deposits and withdrawals are blocked since a restore: an operator repeats \
                       the lost ones, and then runs `rialto restore --release transfers`";
        let is_blocked = self.registry().version(Table::EXCHANGE, TRANSFERS_BLOCKED).is_some();
        if is_blocked { Err(DeskError::Conflict(message.to_owned())) } else { Ok(()) }
    }

    /// The rows of the table `PROPOSALS` whose keys have this prefix, without it.
    pub(super) fn rows_after<T: DeserializeOwned>(
        &self,
        prefix: &str,
    ) -> Result<Vec<(String, T)>, DeskError> {
        let mut rows = Vec::new();
        for key in self.registry().keys(Table::PROPOSALS) {
            if let Some(rest) = key.strip_prefix(prefix) {
                let row = self.registry().get(Table::PROPOSALS, key)?;
                rows.extend(row.map(|row| (rest.to_owned(), row.value)));
            }
        }
        Ok(rows)
    }
}
