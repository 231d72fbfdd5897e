//! Grants: the keys and port secrets of one role, all derived from the cluster key.
//!
//! The node writes a file for each companion. The cluster key cannot be computed from it, nor the
//! secrets of another role.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{env, fmt, fs, thread};

use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_config::Config;
use rialto_config::secrets::{KeyFile, write_private};
use rialto_protocol::types::{ClusterKey, KeyId, OwnPort, PortName, PortSecret, SessionId, Table};
use rialto_protocol::wire::soup::LoginReject;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::disk::file::create_directory;
use ring::rand::{SystemRandom, generate};
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::RegistryError;

/// The environment variable in which the node gives a companion the path of its grant.
pub const GRANT_VARIABLE: &str = "RIALTO_GRANT";

const ORDER_PORT: &str = "rialto order port 1";
const FORWARDING: &str = "rialto forwarding 1";
const LINK: &str = "rialto link 1";
/// Pause before a refused login is repeated.
const LOGIN_PAUSE: Duration = Duration::from_millis(100);

/// The holder of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Role {
    /// A command on a host, or the node: it can read the cluster key.
    Operator,
    /// The desk.
    Desk,
    /// The program that starts and ends trading days.
    Days,
    /// The FIX gateway.
    Fix,
    /// The API server.
    Api,
    /// The link between the hosts.
    Link,
}

impl Role {
    const COMPANIONS: [Self; 5] = [Self::Desk, Self::Days, Self::Fix, Self::Api, Self::Link];

    const fn ports(self) -> &'static [PortName] {
        match self {
            Self::Operator => OwnPort::Operator.names(),
            Self::Desk => OwnPort::Desk.names(),
            Self::Days => OwnPort::Days.names(),
            Self::Fix => OwnPort::Fix.names(),
            Self::Api => OwnPort::Api.names(),
            Self::Link => &[],
        }
    }

    /// The purposes for which the role gets a derived key.
    fn purposes(self) -> Vec<String> {
        let (tables, others): (&[Table], &[&str]) = match self {
            Self::Operator => {
                let all = Self::COMPANIONS.into_iter().flat_map(Self::purposes);
                let ports = self.ports().iter().copied().map(of_port);
                return all.chain(ports).chain([of_table(Table::NEW_KEYS)]).collect();
            }
            Self::Desk => (
                &[Table::STAFF, Table::PROPOSALS, Table::AUDIT, Table::API_KEYS],
                &[KeyId::VERIFIERS],
            ),
            Self::Api => (&[Table::API_KEYS], &[ORDER_PORT, FORWARDING]),
            Self::Link => (&[], &[LINK]),
            Self::Days | Self::Fix => (&[], &[]),
        };
        let tables = tables.iter().copied().map(of_table);
        let ports = self.ports().iter().copied().map(of_port);
        tables.chain(ports).chain(others.iter().map(|&other| other.to_owned())).collect()
    }

    fn path(self, control: &Path) -> PathBuf {
        control.join("companions").join(format!("{self:?}").to_lowercase()).join("grant")
    }
}

pub(crate) fn of_table(table: Table) -> String {
    format!("rialto table {} 1", table.0)
}

fn of_port(port: PortName) -> String {
    format!("rialto port {port} 1")
}

/// The keys and secrets of a program. It follows a rotation by itself, so ask for a secret each
/// time that it is needed.
#[derive(Clone)]
pub struct Grant(Arc<Shared>);

struct Shared {
    source: Source,
    /// The contents, and the state of the source from which they were read.
    current: Mutex<(Stamp, Arc<Contents>)>,
}

enum Source {
    Nothing,
    Key(ClusterKey, Role),
    KeyFile(PathBuf),
    GrantFile(PathBuf),
}

/// Inode, size and time of a file's last change; or the revision of a key.
type Stamp = (u64, u64, i64, i64);

#[derive(Default, Serialize, Deserialize)]
struct Contents {
    role: Option<Role>,
    /// For each cluster key, the one in use first: its derived keys by their purposes.
    keys: Vec<(KeyId, BTreeMap<String, [u8; 32]>)>,
}

impl Contents {
    fn of_key(ring: &ClusterKey, role: Role) -> Self {
        let derived = |key: &ClusterKey| {
            let derive = |purpose: String| (purpose.clone(), key.derive(purpose.as_bytes()));
            (key.id(), role.purposes().into_iter().map(derive).collect())
        };
        Self { role: Some(role), keys: ring.each().iter().map(derived).collect() }
    }

    /// Also has the audit keys of retired cluster keys, because notes cannot be sealed again.
    fn of_file(file: &KeyFile, role: Role) -> Self {
        let mut contents = Self::of_key(&file.ring(), role);
        let audit = of_table(Table::AUDIT);
        if role.purposes().contains(&audit) {
            let kept = file.retired().iter();
            contents.keys.extend(kept.map(|&(id, key)| (id, [(audit.clone(), key)].into())));
        }
        contents
    }
}

impl Source {
    fn stamp(&self) -> Stamp {
        match self {
            Self::Nothing => Stamp::default(),
            Self::Key(key, _) => (key.revision(), 0, 0, 0),
            Self::KeyFile(path) | Self::GrantFile(path) => fs::metadata(path)
                .map_or_default(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec())),
        }
    }

    fn read(&self) -> Result<Contents, RegistryError> {
        match self {
            Self::Nothing => Ok(Contents::default()),
            Self::Key(key, role) => Ok(Contents::of_key(key, *role)),
            Self::KeyFile(path) => Ok(Contents::of_file(&KeyFile::read(path)?, Role::Operator)),
            Self::GrantFile(path) => {
                let unusable = |why: &dyn fmt::Display| {
                    let path = path.display();
                    RegistryError::File(format!(
                        "cannot read the grant {path}: {why}; the node writes it when it starts"
                    ))
                };
                let bytes = fs::read(path).map_err(|error| unusable(&error))?;
                serde_json::from_slice(&bytes).map_err(|_| unusable(&"it is damaged"))
            }
        }
    }
}

impl Grant {
    /// The grant that the node has given this companion; `None` if no node has started it.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn from_environment() -> Result<Option<Self>, RegistryError> {
        env::var_os(GRANT_VARIABLE).map(|path| Self::from_file(Path::new(&path))).transpose()
    }

    /// The grant in a file that [`write_grant`] wrote.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn from_file(path: &Path) -> Result<Self, RegistryError> {
        Self::read(Source::GrantFile(path.to_owned()))
    }

    /// The grant of a command on a host: everything.
    ///
    /// # Errors
    /// The cluster key cannot be read.
    pub fn operator(config: &Config) -> Result<Self, RegistryError> {
        Self::read(Source::KeyFile(config.control().cluster_key_file.clone()))
    }

    /// The grant of a role under this key.
    #[must_use]
    pub fn of(key: &ClusterKey, role: Role) -> Self {
        let source = Source::Key(key.clone(), role);
        Self::new((source.stamp(), Contents::of_key(key, role)), source)
    }

    /// A grant without keys, which reads the tables that are not sealed.
    #[must_use]
    pub fn none() -> Self {
        Self::new(Default::default(), Source::Nothing)
    }

    fn read(source: Source) -> Result<Self, RegistryError> {
        Ok(Self::new((source.stamp(), source.read()?), source))
    }

    fn new((stamp, contents): (Stamp, Contents), source: Source) -> Self {
        Self(Arc::new(Shared { source, current: Mutex::new((stamp, Arc::new(contents))) }))
    }

    /// The port for the commands of the desk or the calendar, beside that of their writer.
    #[must_use]
    pub fn command_login(&self) -> Option<(PortName, PortSecret)> {
        let port = *self.contents().role?.ports().get(1)?;
        Some((port, self.port_secret(port)?))
    }

    /// The secret of one of the role's own ports.
    #[must_use]
    pub fn port_secret(&self, port: PortName) -> Option<PortSecret> {
        self.key(&of_port(port), None).map(|(_, key)| secret_of(&key))
    }

    /// The secret of the port through which the API trades.
    #[must_use]
    pub fn order_secret(&self) -> Option<PortSecret> {
        self.key(ORDER_PORT, None).map(|(_, key)| secret_of(&key))
    }

    /// The keys with which API servers vouch for a client's address: sign with the first, and
    /// accept all.
    #[must_use]
    pub fn forwarding_keys(&self) -> Vec<[u8; 32]> {
        self.keys(FORWARDING)
    }

    /// The keys of the link between the hosts: use the first, and accept all.
    #[must_use]
    pub fn link_keys(&self) -> Vec<[u8; 32]> {
        self.keys(LINK)
    }

    /// The verifier of a port's new secret.
    #[must_use]
    pub fn verifier(&self, port: PortName, secret: &PortSecret) -> Option<[u8; 32]> {
        self.key(KeyId::VERIFIERS, None).map(|(id, key)| id.verifier(&key, port, secret))
    }

    /// Logs in on the role's first port; an operator on any that is free. A refusal is repeated
    /// until the timeout, because the leader takes a moment to define the ports or to follow a
    /// rotation.
    ///
    /// # Errors
    /// [`RegistryError::NotLeader`], [`RegistryError::NotActive`] or [`RegistryError::Busy`].
    pub fn login(
        &self,
        admin: SocketAddr,
        timeout: Duration,
    ) -> Result<SessionClient, RegistryError> {
        let role = self.contents().role.ok_or(RegistryError::NotActive)?;
        let count = if role == Role::Operator { role.ports().len() } else { 1 };
        let deadline = Instant::now() + timeout;
        let first = usize::from(random::<1>()[0]) % count;
        loop {
            let mut refusal = RegistryError::Busy;
            for &port in role.ports().iter().cycle().skip(first).take(count) {
                let secret = self.port_secret(port).ok_or(RegistryError::NotActive)?;
                let credentials = Credentials::new(&port.text(), &secret.reveal());
                let credentials = credentials.ok_or(RegistryError::NotActive)?;
                match SessionClient::login(admin, credentials, SessionId::BLANK, 0, timeout) {
                    Ok(session) => return Ok(session),
                    Err(ClientError::Refused(why) | ClientError::RefusedBecause(why, _)) => {
                        if why == LoginReject::NotAuthorized {
                            refusal = RegistryError::NotActive;
                            break;
                        }
                    }
                    Err(error) => {
                        let why = match error {
                            ClientError::Connect { source, .. } => source.to_string(),
                            error => error.to_string(),
                        };
                        return Err(RegistryError::NotLeader { address: admin, why });
                    }
                }
            }
            if Instant::now() >= deadline {
                return Err(refusal);
            }
            thread::sleep(LOGIN_PAUSE);
        }
    }

    /// A table's key under the cluster key `id`, or under the one in use.
    pub(crate) fn table_key(&self, table: Table, id: Option<KeyId>) -> Option<(KeyId, [u8; 32])> {
        self.key(&of_table(table), id)
    }

    fn key(&self, purpose: &str, id: Option<KeyId>) -> Option<(KeyId, [u8; 32])> {
        let contents = self.contents();
        let (id, keys) = contents.keys.iter().find(|(own, _)| id.is_none_or(|id| id == *own))?;
        Some((*id, *keys.get(purpose)?))
    }

    fn keys(&self, purpose: &str) -> Vec<[u8; 32]> {
        self.contents().keys.iter().filter_map(|(_, keys)| keys.get(purpose).copied()).collect()
    }

    /// The present contents. If the source has become unreadable, the earlier ones stay.
    fn contents(&self) -> Arc<Contents> {
        let Shared { source, current } = &*self.0;
        let mut current = lock(current);
        let stamp = source.stamp();
        if std::mem::replace(&mut current.0, stamp) != stamp {
            match source.read() {
                Ok(contents) => current.1 = Arc::new(contents),
                Err(error) => warn!(%error, "the keys that were read before stay in use"),
            }
        }
        Arc::clone(&current.1)
    }
}

impl fmt::Debug for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Grant(..)")
    }
}

/// Random bytes from the kernel, by a system call: a confined program may not open its devices.
pub(crate) fn random<const N: usize>() -> [u8; N] {
    generate(&SystemRandom::new()).expect("Linux provides random bytes").expose()
}

/// Ten letters and digits, as in a generated secret.
fn secret_of(key: &[u8; 32]) -> PortSecret {
    const ALPHABET: &[u8; 36] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    let mut number = u128::from_le_bytes(std::array::from_fn(|index| key[index]));
    PortSecret::from_wire(std::array::from_fn(|_| {
        let letter = ALPHABET[(number % 36) as usize];
        number /= 36;
        letter
    }))
}

/// Writes the grant of a companion, and returns its path. A rotation replaces the file, so the
/// companion must be allowed to read its directory.
///
/// # Errors
/// The cluster key cannot be read, or the grant cannot be written.
pub fn write_grant(config: &Config, role: Role) -> Result<PathBuf, RegistryError> {
    let control = config.control();
    let path = role.path(&control.directory);
    store(&KeyFile::read(&control.cluster_key_file)?, role, &path)?;
    Ok(path)
}

/// Writes the grants that exist in a control directory again, with these keys.
///
/// # Errors
/// A grant cannot be written.
pub fn renew_grants(control: &Path, file: &KeyFile) -> Result<(), RegistryError> {
    let paths = Role::COMPANIONS.into_iter().map(|role| (role, role.path(control)));
    paths.filter(|(_, path)| path.exists()).try_for_each(|(role, path)| store(file, role, &path))
}

fn store(file: &KeyFile, role: Role, path: &Path) -> Result<(), RegistryError> {
    let text = serde_json::to_string(&Contents::of_file(file, role)).expect("its keys are text");
    if fs::read_to_string(path).is_ok_and(|stored| stored == text) {
        return Ok(());
    }
    let directory = path.parent().unwrap_or(path);
    create_directory(directory).map_err(|error| {
        RegistryError::File(format!("cannot create {}: {error}", directory.display()))
    })?;
    Ok(write_private(path, &text)?)
}
