//! The part of the access file that FIX and the API apply, because only they see their clients'
//! addresses. The node writes it beside the logs, so they never meet a file that it has refused.

use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::{fs, io};

use rialto_config::{Access, AccessRules};
use rialto_protocol::types::PortName;
use rialto_runtime::sync::lock;
use tracing::warn;

const FILE: &str = "clients.toml";

/// A file's version: inode, size, and modification time in seconds and nanoseconds.
pub type Stamp = [i128; 4];

/// `None` if there is no such file.
#[must_use]
pub fn stamp(path: &Path) -> Option<Stamp> {
    let about = fs::metadata(path).ok()?;
    let inode = about.ino().into();
    let size = about.size().into();
    Some([inode, size, about.mtime().into(), about.mtime_nsec().into()])
}

/// Puts these rules in force for the gateways beside the `logs`.
///
/// # Errors
/// Errors of the operating system.
pub fn publish(logs: &Path, rules: &AccessRules) -> io::Result<()> {
    let path = logs.join(FILE);
    if *rules == AccessRules::default() {
        return if path.exists() { fs::remove_file(path) } else { Ok(()) };
    }
    let new = path.with_extension("new");
    fs::write(&new, rules.to_string()).and_then(|()| fs::rename(new, path))
}

/// The rules as a gateway has read them last.
#[derive(Debug)]
pub struct ClientAccess {
    path: PathBuf,
    read: Mutex<(Option<Stamp>, Access)>,
    /// The last file that could not be read. It is tried again, but logged once.
    warned: Mutex<Option<Stamp>>,
}

impl ClientAccess {
    /// Reads the rules of the node with these `logs`.
    #[must_use]
    pub fn open(logs: &Path) -> Self {
        let access = Self {
            path: logs.join(FILE),
            read: Mutex::new((None, Access::of(&[]))),
            warned: Mutex::default(),
        };
        access.refresh();
        access
    }

    /// Reads them again if they have changed.
    pub fn refresh(&self) {
        let stamp = stamp(&self.path);
        if lock(&self.read).0 == stamp {
            return;
        }
        match stamp.map_or_else(|| Ok(Access::of(&[])), |_| Access::load(&self.path, &[])) {
            Ok(access) => *lock(&self.read) = (stamp, access),
            Err(error) if std::mem::replace(&mut *lock(&self.warned), stamp) != stamp => {
                warn!("{error}; the previous blocklist stays in force");
            }
            Err(_) => {}
        }
    }

    /// Whether the client is on the blocklist, which has only IPv4 networks.
    #[must_use]
    pub fn blocks(&self, client: IpAddr) -> bool {
        matches!(client.to_canonical(), IpAddr::V4(it) if !lock(&self.read).1.list.permits(it))
    }

    /// Whether the client may use `port`.
    #[must_use]
    pub fn admits_to(&self, port: PortName, client: IpAddr) -> bool {
        let address = match client.to_canonical() {
            IpAddr::V4(address) => address,
            IpAddr::V6(_) => Ipv4Addr::UNSPECIFIED,
        };
        !self.blocks(client) && lock(&self.read).1.ports.permit(port, address)
    }
}
