//! API keys: each has an account, scopes, a secret and an optional CIDR allowlist. The keys file is
//! reloaded when it changes.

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
use rialto_config::secrets::random;
use rialto_protocol::types::AccountId;
use rialto_text::cidr::Network;
use rialto_text::{file, hex, toml};
use serde::Deserialize;
use sha2::Sha256;

/// Mode of a new keys file.
const OWNER_ONLY: u32 = 0o600;

/// An authenticated client and its permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Caller {
    pub(crate) account: AccountId,
    pub(crate) may_trade: bool,
}

/// An API key.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) caller: Caller,
    secret: String,
    networks: Vec<Network>,
}

impl std::fmt::Debug for Key {
    /// Omits the secret, which must not reach the logs.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Key").field("caller", &self.caller).finish_non_exhaustive()
    }
}

/// The keys file.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    path: Option<PathBuf>,
    loaded: RwLock<Loaded>,
}

#[derive(Debug, Default)]
struct Loaded {
    keys: HashMap<String, Arc<Key>>,
    modified: Option<SystemTime>,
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
    /// Disables the key while its account is suspended.
    #[serde(default)]
    suspended: bool,
}

/// The permissions of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Scope {
    /// Read the account, its orders and its executions.
    Read,
    /// Also enter, replace and cancel orders.
    Trade,
}

impl Key {
    /// Whether `signature` is the hex-encoded HMAC-SHA256 of `parts`. Compares in constant time.
    pub(crate) fn verifies(&self, signature: &str, parts: &[&[u8]]) -> bool {
        let Some(signature) = hex::decode_array::<32>(signature) else { return false };
        let mut mac = Hmac::<Sha256>::new_from_slice(self.secret.as_bytes()).expect("any length");
        for part in parts {
            mac.update(part);
        }
        mac.verify_slice(&signature).is_ok()
    }

    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        self.networks.is_empty() || self.networks.iter().any(|network| network.contains(address))
    }
}

impl Keys {
    /// Loads the keys file. Without one there are no keys.
    pub(crate) fn open(path: Option<PathBuf>) -> Result<Self, Failure> {
        let keys = Self { path, ..Self::default() };
        if let Some(path) = &keys.path {
            *keys.loaded.write().unwrap_or_else(PoisonError::into_inner) = load(path)?;
        }
        Ok(keys)
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<Key>> {
        self.loaded.read().unwrap_or_else(PoisonError::into_inner).keys.get(id).cloned()
    }

    /// Reloads the file if it has changed. On an error the previous keys stay in force.
    pub(crate) fn refresh(&self) {
        let Some(path) = &self.path else { return };
        let modified = fs::metadata(path).and_then(|metadata| metadata.modified()).ok();
        if modified == self.loaded.read().unwrap_or_else(PoisonError::into_inner).modified {
            return;
        }
        match load(path) {
            Ok(loaded) => {
                tracing::info!("{}: reloaded {} API keys", path.display(), loaded.keys.len());
                *self.loaded.write().unwrap_or_else(PoisonError::into_inner) = loaded;
            }
            Err(error) => {
                tracing::error!("{error}; the previous API keys stay in force");
                self.loaded.write().unwrap_or_else(PoisonError::into_inner).modified = modified;
            }
        }
    }
}

fn load(path: &Path) -> Result<Loaded, Failure> {
    let invalid = |why: String| Failure::File { path: path.to_owned(), why };
    let metadata = fs::metadata(path).map_err(|error| invalid(error.to_string()))?;
    // Group read access is allowed, so that the program that writes the file can run as another
    // user.
    if metadata.permissions().mode() & 0o037 != 0 {
        return Err(invalid("the file's permissions are too open; run chmod 600 on it".to_owned()));
    }
    let text = file::read(path).map_err(|error| invalid(error.to_string()))?;
    let File { key } = toml::parse_secret(&text).map_err(invalid)?;
    let mut keys = HashMap::new();
    for (index, entry) in key.into_iter().enumerate().filter(|(_, entry)| !entry.suspended) {
        let Entry { id, secret, account, scopes, networks, .. } = entry;
        // Errors quote no value, because a secret may have been pasted into any field.
        let invalid = |why: &str| invalid(format!("[[key]] number {}: {why}", index + 1));
        let networks = networks.iter().map(|network| network.parse()).collect::<Result<_, _>>();
        let networks = networks
            .map_err(|_| invalid("networks must be in CIDR notation, such as 192.0.2.0/24"))?;
        if secret.len() < SECRET_BYTES {
            return Err(invalid(&format!("secret must have at least {SECRET_BYTES} characters")));
        }
        let caller =
            Caller { account: AccountId(account), may_trade: scopes.contains(&Scope::Trade) };
        if keys.insert(id, Arc::new(Key { caller, secret, networks })).is_some() {
            return Err(invalid("an earlier key has the same id"));
        }
    }
    Ok(Loaded { keys, modified: metadata.modified().ok() })
}

/// Arguments of `rialto api key`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto api key --keys keys.toml --account 1001 --scope trade --network 192.0.2.0/24\n\n\
    Appends the key to the file, which is created if necessary, and prints the key's id and \
    secret. A server that uses the file accepts the key within a second. To revoke a key, remove \
    it from the file.")]
pub(crate) struct Args {
    /// The keys file.
    #[arg(long, value_name = "FILE")]
    keys: PathBuf,
    /// The account that the key belongs to.
    #[arg(long, value_name = "NUMBER")]
    account: u32,
    /// The key's permissions.
    #[arg(long, value_enum, default_value = "read")]
    scope: Scope,
    /// Allow requests only from this network, in CIDR notation; repeatable [default: any address].
    #[arg(long, value_name = "ADDRESS/BITS", value_parser = network)]
    network: Vec<String>,
}

fn network(text: &str) -> Result<String, String> {
    Network::from_str(text).map(|_| text.to_owned())
}

/// Random bytes in a new secret, and the minimum length of a secret in the file.
const SECRET_BYTES: usize = 32;

/// Creates a key.
pub(crate) fn create(args: &Args) -> Result<(), Failure> {
    if args.keys.exists() {
        // Validate first, so that the key is never appended to some other kind of file.
        load(&args.keys)?;
    }
    let (id, secret) = (random_hex(8)?, random_hex(SECRET_BYTES)?);
    let scopes = if args.scope == Scope::Trade { r#""read", "trade""# } else { r#""read""# };
    let networks: Vec<_> = args.network.iter().map(|network| format!("\"{network}\"")).collect();
    let entry = format!(
        "[[key]]\nid = \"{id}\"\nsecret = \"{secret}\"\naccount = {}\n\
         scopes = [{scopes}]\nnetworks = [{}]\n",
        args.account,
        networks.join(", ")
    );
    let mut options = OpenOptions::new();
    options.create(true).read(true).append(true).mode(OWNER_ONLY);
    file::append(&options.open(&args.keys)?, &entry)?;
    writeln!(io::stdout(), "id     {id}\nsecret {secret}")?;
    Ok(())
}

/// Random bytes, hex-encoded.
pub(crate) fn random_hex(bytes: usize) -> Result<String, Failure> {
    let mut random_bytes = vec![0; bytes];
    random(&mut random_bytes)?;
    Ok(hex::encode(&random_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "5bdcc146bf60754e6a042426089575c7";

    fn entry(id: &str, secret: &str) -> String {
        format!("[[key]]\nid = \"{id}\"\nsecret = \"{secret}\"\naccount = 1\nscopes = []")
    }

    fn keys_file(bytes: &[u8]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(bytes).unwrap();
        file
    }

    #[test]
    fn a_key_is_appended_in_the_encoding_of_the_file() {
        let text = format!("\u{feff}{}", entry("a", SECRET).replace('\n', "\r\n"));
        let utf16: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16] {
            let file = keys_file(bytes);
            let keys = file.path().to_owned();
            create(&Args { keys, account: 2, scope: Scope::Read, network: Vec::new() }).unwrap();
            let keys = load(file.path()).unwrap().keys;
            assert_eq!((keys.len(), &*keys["a"].secret), (2, SECRET));
        }
    }

    #[test]
    fn no_error_quotes_a_secret() {
        let valid = entry("a", SECRET);
        for text in [
            valid.replace("c7\"", "c7"),
            valid.replace("[]", &format!("[\"{SECRET}\"]")),
            format!("{valid}\nnetworks = [\"{SECRET}\"]"),
            format!("{valid}\n{SECRET} = 1"),
            entry(SECRET, "a"),
            format!("{0}\n{0}", entry(SECRET, SECRET)),
        ] {
            let error = load(keys_file(text.as_bytes()).path()).unwrap_err().to_string();
            assert!(!error.contains(SECRET), "{error}");
        }
    }

    #[test]
    fn signatures_match_the_test_vector_of_rfc_4231() {
        let caller = Caller { account: AccountId(1), may_trade: false };
        let key = Key { caller, secret: "Jefe".to_owned(), networks: Vec::new() };
        let signature = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        assert!(key.verifies(signature, &[b"what do ya want ", b"for nothing?"]));
        assert!(!key.verifies(signature, &[b"what do ya want for nothing"]));
        for invalid in ["", "5b", "zz", &signature[1..], &"+5".repeat(32)] {
            assert!(!key.verifies(invalid, &[b"what do ya want for nothing?"]));
        }
    }
}
