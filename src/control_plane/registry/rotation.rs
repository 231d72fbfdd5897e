//! The rows by which the hosts agree on the cluster keys.
//!
//! `rialto key` writes a [`Plan`], and offers a new key sealed under the one in use. Each node
//! changes its key file accordingly, and confirms the result in a [`Holding`]. The command waits
//! for those, so no host uses a key before all accept it.

use std::path::{Path, PathBuf};

use rialto_config::secrets::KeyFile;
use rialto_engine::Engine;
use rialto_protocol::types::{KeyId, OwnPort, Rules, Table};
use serde::{Deserialize, Serialize};

use super::Registry;
use super::grant::of_table;

/// The tables of these rows.
pub const TABLES: [Table; 2] = [Table::KEY_RING, Table::NEW_KEYS];

/// The keys that the hosts are to use and to retire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The key to use.
    pub in_use: KeyId,
    /// All keys that were ever retired.
    pub retired: Vec<KeyId>,
}

impl Plan {
    /// The key of its row in [`Table::KEY_RING`].
    pub const KEY: &str = "plan";
}

/// The keys that the node and the companions of a host have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The key that they use.
    pub in_use: KeyId,
    /// The keys that they accept.
    pub keys: Vec<KeyId>,
}

impl Holding {
    /// The key of a host's row in [`Table::KEY_RING`].
    #[must_use]
    pub fn key(host: u32) -> String {
        format!("host {host}")
    }

    /// The keys of a file.
    #[must_use]
    pub fn of(file: &KeyFile) -> Self {
        Self { in_use: file.in_use(), keys: file.ids() }
    }
}

/// The file in which `rialto key add --file` leaves a key for the node of its host. Only the node
/// writes the key file, so no change of it is lost.
#[must_use]
pub fn inbox(key_file: &Path) -> PathBuf {
    key_file.with_added_extension("add")
}

/// Changes the keys as the registry says. An offer under an unknown key is skipped: a host that
/// replays an old log has the later keys already.
pub fn follow(file: &mut KeyFile, registry: &Registry) {
    for id in registry.keys(Table::NEW_KEYS) {
        if let Ok(Some(offer)) = registry.get(Table::NEW_KEYS, id) {
            file.add(offer.value);
        }
    }
    if let Ok(Some(plan)) = registry.get::<Plan>(Table::KEY_RING, Plan::KEY) {
        file.choose(plan.value.in_use);
        for id in plan.value.retired {
            file.retire(id, &of_table(Table::AUDIT));
        }
    }
}

/// The key under which the leader last defined the venue's own ports; `None` if the log has none.
#[must_use]
pub fn key_of_log(engine: &Engine) -> Option<KeyId> {
    let port = engine.order_manager().port_named(OwnPort::Operator.names()[0])?;
    Rules::of(engine.version()).has_registry().then(|| KeyId::of_verifier(&port.verifier))
}
