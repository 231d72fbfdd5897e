//! Keys: who may ask for what, with which secret, and from where. They are in a file that is read
//! again when it changes.

use std::collections::HashMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::SystemTime;

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto_broker::failure::Failure;
use rialto_broker::network::Network;
use rialto_config::secrets::{from_hex, random, to_hex};
use rialto_protocol::types::AccountId;
use serde::Deserialize;
use sha2::Sha256;

/// Only the owner may read the file.
const OWNER_ONLY: u32 = 0o600;

/// What a caller may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Caller {
    pub(crate) account: AccountId,
    pub(crate) may_trade: bool,
}

/// A key.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) caller: Caller,
    secret: String,
    networks: Vec<Network>,
}

impl std::fmt::Debug for Key {
    /// Without the secret, which must not get into logs.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Key").field("caller", &self.caller).finish_non_exhaustive()
    }
}

/// The file of keys.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    path: Option<PathBuf>,
    read: RwLock<Read>,
}

#[derive(Debug, Default)]
struct Read {
    keys: HashMap<String, Arc<Key>>,
    changed: Option<SystemTime>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    key: Vec<Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    id: String,
    secret: String,
    account: u32,
    scopes: Vec<Scope>,
    #[serde(default)]
    networks: Vec<String>,
    /// Set while the account is suspended: the key does not work then.
    #[serde(default)]
    suspended: bool,
}

/// What a key is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Scope {
    /// See the account, its orders and executions.
    Read,
    /// Enter, replace and cancel orders as well.
    Trade,
}

impl Key {
    /// Whether `signature`, in hexadecimal digits, is that of these bytes. Takes the same time for
    /// each answer.
    pub(crate) fn has_signed(&self, signature: &str, parts: &[&[u8]]) -> bool {
        let Some(signature) = from_hex::<32>(signature) else { return false };
        let mut mac = Hmac::<Sha256>::new_from_slice(self.secret.as_bytes()).expect("any length");
        for part in parts {
            mac.update(part);
        }
        mac.verify_slice(&signature).is_ok()
    }

    pub(crate) fn may_come_from(&self, address: IpAddr) -> bool {
        self.networks.is_empty() || self.networks.iter().any(|network| network.contains(address))
    }
}

impl Keys {
    /// Reads the keys of the file. Without a file there are none.
    pub(crate) fn open(path: Option<PathBuf>) -> Result<Self, Failure> {
        let keys = Self { path, ..Self::default() };
        if let Some(path) = &keys.path {
            *keys.read.write().unwrap_or_else(PoisonError::into_inner) = read(path)?;
        }
        Ok(keys)
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<Key>> {
        self.read.read().unwrap_or_else(PoisonError::into_inner).keys.get(id).cloned()
    }

    /// Reads the file again if it has changed. If it cannot be read, the keys stay as they were.
    pub(crate) fn refresh(&self) {
        let Some(path) = &self.path else { return };
        let changed = fs::metadata(path).and_then(|about| about.modified()).ok();
        if changed == self.read.read().unwrap_or_else(PoisonError::into_inner).changed {
            return;
        }
        match read(path) {
            Ok(read) => {
                tracing::info!("{}: read again, {} keys", path.display(), read.keys.len());
                *self.read.write().unwrap_or_else(PoisonError::into_inner) = read;
            }
            Err(error) => {
                tracing::error!("{error}; the keys stay as they were");
                self.read.write().unwrap_or_else(PoisonError::into_inner).changed = changed;
            }
        }
    }
}

fn read(path: &Path) -> Result<Read, Failure> {
    let wrong = |why: String| Failure::File { path: path.to_owned(), why };
    let about = fs::metadata(path).map_err(|error| wrong(error.to_string()))?;
    // The group may read it, so that the program that writes it can have a user of its own.
    if about.permissions().mode() & 0o037 != 0 {
        return Err(wrong("others than its owner may read it; chmod 600 it".to_owned()));
    }
    let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
    let File { key } = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let mut keys = HashMap::new();
    for Entry { id, secret, account, scopes, networks, .. } in
        key.into_iter().filter(|key| !key.suspended)
    {
        let networks = networks.iter().map(|network| network.parse()).collect::<Result<_, _>>();
        let networks = networks.map_err(|why: String| wrong(format!("key {id}: {why}")))?;
        if secret.len() < SECRET_BYTES {
            return Err(wrong(format!(
                "key {id}: the secret must have at least {SECRET_BYTES} characters"
            )));
        }
        let caller =
            Caller { account: AccountId(account), may_trade: scopes.contains(&Scope::Trade) };
        if keys.insert(id.clone(), Arc::new(Key { caller, secret, networks })).is_some() {
            return Err(wrong(format!("two keys have the id {id}")));
        }
    }
    Ok(Read { keys, changed: about.modified().ok() })
}

/// Arguments of `rialto api key`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto api key --keys keys.toml --account 1001 --scope trade --network 192.0.2.0/24\n\n\
    It adds the key to the file, which it creates if necessary, and prints the key's id and \
    secret. A server that uses the file accepts the key within a second. To end a key, remove it \
    from the file.")]
pub(crate) struct Args {
    /// The file of keys.
    #[arg(long, value_name = "FILE")]
    keys: PathBuf,
    /// The account that it is for.
    #[arg(long, value_name = "NUMBER")]
    account: u32,
    /// What it is for.
    #[arg(long, value_enum, default_value = "read")]
    scope: Scope,
    /// Where its requests may come from; may be given several times. From everywhere if not given.
    #[arg(long, value_name = "ADDRESS/BITS", value_parser = network)]
    network: Vec<String>,
}

fn network(text: &str) -> Result<String, String> {
    Network::from_str(text).map(|_| text.to_owned())
}

/// Random bytes of a secret, and the fewest characters that a secret in the file may have.
const SECRET_BYTES: usize = 32;

/// Makes a key.
pub(crate) fn make(args: &Args) -> Result<(), Failure> {
    if args.keys.exists() {
        // An error here keeps the key from being added to another kind of file.
        read(&args.keys)?;
    }
    let (id, secret) = (random_digits(8)?, random_digits(SECRET_BYTES)?);
    let scopes = if args.scope == Scope::Trade { r#""read", "trade""# } else { r#""read""# };
    let networks: Vec<_> = args.network.iter().map(|network| format!("\"{network}\"")).collect();
    let entry = format!(
        "[[key]]\nid = \"{id}\"\nsecret = \"{secret}\"\naccount = {}\n\
         scopes = [{scopes}]\nnetworks = [{}]\n",
        args.account,
        networks.join(", ")
    );
    let mut file =
        OpenOptions::new().create(true).append(true).mode(OWNER_ONLY).open(&args.keys)?;
    file.write_all(entry.as_bytes())?;
    writeln!(io::stdout(), "id     {id}\nsecret {secret}")?;
    Ok(())
}

/// Random bytes as hexadecimal digits.
pub(crate) fn random_digits(bytes: usize) -> Result<String, Failure> {
    let mut random_bytes = vec![0; bytes];
    random(&mut random_bytes)?;
    Ok(to_hex(&random_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_that_of_rfc_4231() {
        let caller = Caller { account: AccountId(1), may_trade: false };
        let key = Key { caller, secret: "Jefe".to_owned(), networks: Vec::new() };
        let signature = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        assert!(key.has_signed(signature, &[b"what do ya want ", b"for nothing?"]));
        assert!(!key.has_signed(signature, &[b"what do ya want for nothing"]));
        for wrong in ["", "5b", "zz", &signature[1..], &"+5".repeat(32)] {
            assert!(!key.has_signed(wrong, &[b"what do ya want for nothing?"]));
        }
    }
}
