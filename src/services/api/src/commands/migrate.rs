//! `rialto api migrate`: moves the keys of a keys file into the venue's registry, and leaves a
//! marker in the file's place, so that the keys have one owner.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use rialto_broker::failure::Failure;
use rialto_config::Config;
use rialto_control_plane::registry::api_keys::ApiKey;
use rialto_control_plane::registry::{KEY_BYTES_MAX, Registry};
use rialto_runtime::sys::disk::atomic_file::rewrite;

use crate::auth::key_store::{self, KeyStore};
use crate::auth::keys;

/// Arguments of `rialto api migrate`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The venue's configuration file [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The keys file [default: the `--keys` of `api.arguments`].
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// Print what would be done, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let config_file = std::path::absolute(rialto_config::locate(args.config.as_deref())?)?;
    let config = Config::load(&config_file)?;
    let mut out = io::stdout().lock();
    let Some(path) = args.keys.clone().or_else(|| configured_file(&config)) else {
        return Ok(writeln!(out, "API keys: no keys file is named; nothing to do")?);
    };
    let invalid = |why: String| Failure::File { path: path.clone(), why };
    let name = path.display();
    let text = keys::read(&path).map_err(invalid)?;
    keys::parse(&text).map_err(invalid)?;
    let entries = keys::entries(&text).map_err(invalid)?;
    if entries.is_empty() && keys::marker(&text).is_some() {
        return Ok(writeln!(out, "API keys: {name} is migrated already")?);
    }
    if args.dry_run {
        let registry = config.venue().map(|_| key_store::read(&config_file)).transpose()?;
        let (new, notes) = plan(entries, registry.as_ref(), &path)?;
        let count = new.len();
        return Ok(writeln!(out, "{notes}API keys: would import {count} and set {name} aside")?);
    }
    let mut store = KeyStore::open(&config_file)?;
    let (new, notes) = plan(entries, Some(store.registry()), &path)?;
    store.write(&new.iter().map(ApiKey::add).collect::<Vec<_>>())?;
    if keys::read(&path).map_err(invalid)? != text {
        let why = "the file changed during the import: run this again, and then revoke the keys \
            that were removed from it with rialto api key revoke";
        return Err(invalid(why.to_owned()));
    }
    let aside = set_aside(&path, &config_file).map_err(|error| invalid(error.to_string()))?;
    let count = new.len();
    let aside = aside.display();
    writeln!(out, "{notes}API keys: imported {count} from {name}")?;
    Ok(writeln!(out, "API keys: {aside} still has their secrets; delete it")?)
}

/// The `--keys` with which the node starts its API server.
fn configured_file(config: &Config) -> Option<PathBuf> {
    let of_venue = config.venue().map(|venue| &venue.api.arguments);
    let mut arguments = of_venue.or(config.companions().api.as_ref())?.iter();
    arguments.clone().find_map(|word| word.strip_prefix("--keys=")).map(PathBuf::from).or_else(
        || {
            arguments.find(|word| *word == "--keys")?;
            arguments.next().map(PathBuf::from)
        },
    )
}

/// The entries to import, and a line about each that is not imported as it is. Neither quotes an
/// id, because a secret may have been pasted there.
fn plan(
    entries: Vec<ApiKey>,
    registry: Option<&Registry>,
    path: &Path,
) -> Result<(Vec<ApiKey>, String), Failure> {
    let mut entries: Vec<_> = (1..).zip(entries).collect();
    // Of several entries with one id, the server used the one in force.
    entries.sort_by_key(|(_, key)| (key.secret.is_none(), key.suspended));
    let mut new = BTreeMap::new();
    let mut notes = Vec::new();
    for (number, key) in entries {
        let invalid = |why: &str| Failure::File {
            path: path.to_owned(),
            why: format!("[[key]] number {number}: {why}; nothing was imported"),
        };
        let row = registry.map(|rows| key_store::find(rows, &key.id)).transpose()?.flatten();
        let note = match row {
            _ if key.account == 0 => "is for account 0 and is left out",
            _ if new.contains_key(&key.id) => "has the id of another entry and is left out",
            _ if !(1..=KEY_BYTES_MAX).contains(&key.id.len()) => {
                return Err(invalid(&format!("id must have 1 to {KEY_BYTES_MAX} bytes")));
            }
            Some(row) if row.secret.is_none() => "is revoked in the venue and stays so",
            Some(row) if (&row.secret, row.account) == (&key.secret, key.account) => continue,
            Some(_) => return Err(invalid("the venue has another key with this id; remove one")),
            None => {
                let has_scopes = key.secret.is_some();
                new.insert(key.id.clone(), key);
                if has_scopes {
                    continue;
                }
                "has no scopes and counts as revoked"
            }
        };
        notes.push(format!("API keys: [[key]] number {number} {note}\n"));
    }
    Ok((new.into_values().collect(), notes.concat()))
}

/// Gives the file a second name, which it returns, and puts the marker under the first. The first
/// name is never missing, and whoever could read the file can read the marker.
fn set_aside(path: &Path, config: &Path) -> io::Result<PathBuf> {
    let path = fs::canonicalize(path)?;
    let config = serde_json::to_string(config)?;
    let marker = format!(
        "# The API keys are in the venue's log: see rialto api key --help.\nmigrated_to = {config}\n"
    );
    let mut aside = path.with_added_extension("migrated");
    for number in 2.. {
        match fs::hard_link(&path, &aside) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                aside = path.with_added_extension(format!("migrated-{number}"));
            }
            linked => {
                linked?;
                break;
            }
        }
    }
    rewrite(&path, marker.as_bytes())?;
    Ok(aside)
}
