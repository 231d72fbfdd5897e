//! The blocklist of order entry: the list `block` in the node's access file.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};

use rialto_admin::AdminError;
use rialto_admin::market::Administration;
use rialto_config::{Access, Config};
use rialto_net::ipv4::Ipv4Network;
use toml_edit::{Array, Item, Value};

use crate::error::DeskError;
use crate::files::{parse, replace};

/// The node's access file.
fn access_file(config: &Config) -> Result<PathBuf, DeskError> {
    let path = config.service().and_then(|service| service.order_entry.access_file.clone());
    let message = "the blocklist is kept in the node's access file: set order_entry.access_file \
                   in the node's configuration";
    path.ok_or_else(|| DeskError::Invalid(message.to_owned()))
}

/// One spelling for an address with and without `/32`.
pub(crate) fn canonical(network: &str) -> String {
    network.parse::<Ipv4Network>().map_or_else(|_| network.to_owned(), |it| it.to_string())
}

/// Checks that a network can be blocked.
pub(crate) fn check(node: &Administration, network: &str) -> Result<(), DeskError> {
    access_file(node.config())?;
    let invalid = |error| DeskError::Invalid(format!("{network:?}: {error}"));
    network.parse::<Ipv4Network>().map(drop).map_err(invalid)
}

/// Adds networks to the blocklist (true), or removes them. The node reloads the file when it
/// changes.
pub(crate) fn change(node: &Administration, networks: &[(String, bool)]) -> Result<(), DeskError> {
    let path = access_file(node.config())?;
    let text = match rialto_text::file::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read.map_err(|source| DeskError::File { path: path.clone(), source })?,
    };
    let mut access = parse(&path, &text)?;
    let list = access.entry("block").or_insert(Item::Value(Array::new().into()));
    let list = list.as_array_mut().ok_or_else(|| DeskError::Content {
        path: path.clone(),
        why: "block must be a list of networks".to_owned(),
    })?;
    let listed: HashSet<_> = list.iter().filter_map(Value::as_str).map(canonical).collect();
    // An earlier release may have stored one network in two spellings. Its block stays.
    let blocked: HashSet<_> =
        networks.iter().filter(|it| it.1).map(|it| canonical(&it.0)).collect();
    let changes = networks.iter().filter(|(network, blocks)| {
        let network = canonical(network);
        listed.contains(&network) != *blocks && blocked.contains(&network) == *blocks
    });
    let changes: Vec<_> = changes.collect();
    if changes.is_empty() {
        return Ok(());
    }
    for (network, is_blocked) in changes {
        if *is_blocked {
            list.push(network);
        } else {
            list.retain(|entry| entry.as_str().map(canonical) != Some(canonical(network)));
        }
    }
    let allow = node.config().service().map(|service| service.order_entry.allow.clone());
    replace(&path, &access.to_string(), |written: &Path| {
        let checked = Access::load(written, &allow.unwrap_or_default());
        checked.map(drop).map_err(|error| AdminError::from(error).into())
    })
}
