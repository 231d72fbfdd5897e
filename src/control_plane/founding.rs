//! Founds a venue on its first host, for `rialto init`, the sandbox and the replay.
//!
//! [`found`] only writes files. Among them are the [`FoundingFiles`], from which the first start of
//! the node puts the market and the staff into the log.

use std::error::Error;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rialto_config::market::{Defined, Market};
use rialto_config::secrets::{PortSecrets, load_or_create_cluster_key, random};
use rialto_config::venue::Venue;
use rialto_config::{Config, ConfigError};
use rialto_event_store::Identity;
use rialto_protocol::types::Line;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::file::sync_name;
use rialto_text::hex;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::host_files::{Place, private_directory, write_new};
use crate::membership::token;
use crate::registry::{Expect, Grant, Table, Write};

/// The usual names of the first staff, separated by commas.
pub const STAFF: &str = "admin1,admin2";
/// The file in the venue's directory that gets the secrets of the brokers' ports.
pub const SECRETS_FILE: &str = "secrets.txt";
/// All scopes of the desk.
const SCOPES: [&str; 4] = ["compliance", "operations", "treasury", "supervision"];
/// The names of the [`FoundingFiles`].
const MARKET: &str = "market.toml";
const PORT_SECRETS: &str = "secrets";
const STAFF_ROWS: &str = "staff.json";

/// Writes all files of the first host, or none. Errors in `market_toml` name `market_file`.
pub fn found(
    place: &Place,
    node_toml: &str,
    market_file: &Path,
    market_toml: &str,
    staff: &[String],
) -> io::Result<Config> {
    let plan = place.plan(1, node_toml, None)?;
    plan.config.check_disks().map_err(io::Error::other)?;
    venue(&plan.config).check_servers().map_err(io::Error::other)?;
    let market = Market::parse(market_file, market_toml).map_err(io::Error::other)?;
    market.fits(&plan.config).map_err(io::Error::other)?;
    market.check_dates(&Defined::default(), real_time(), false).map_err(io::Error::other)?;
    plan.install(market_toml, |config| {
        write_secrets(config, &market, market_toml, staff).map_err(io::Error::other)
    })
}

fn venue(config: &Config) -> &Venue {
    config.venue().expect("the file has [venue]")
}

/// The other hosts, each with the file of its token.
pub fn tokens(config: &Config) -> impl Iterator<Item = (u32, Ipv4Addr, PathBuf)> {
    let peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
    peers.filter(|peer| peer.host != config.node().id).map(|peer| {
        let file = venue(config).directory.join(format!("tokens/{}.token", peer.host));
        (peer.host, *peer.address.ip(), file)
    })
}

/// Writes the keys and secrets, and the files with which the first start founds the venue.
fn write_secrets(
    config: &Config,
    market: &Market,
    text: &str,
    staff: &[String],
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let control = config.control();
    let data = &venue(config).directory;
    load_or_create_cluster_key(&control.cluster_key_file)?;
    Identity::generate()?.store(&control.directory)?;
    let founding = FoundingFiles::of(config);
    private_directory(&founding.directory)?;
    write_new(&founding.directory.join(MARKET), text, 0o600)?;
    let secrets = PortSecrets::generate(market.port_names())?;
    secrets.write_new(&founding.directory.join(PORT_SECRETS))?;
    // The node gives the API's port a secret that is derived from the cluster key.
    let brokers = market.port_names().filter(|port| Some(*port) != venue(config).api.port);
    secrets.only(&brokers.collect::<Vec<_>>()).write_new(&data.join(SECRETS_FILE))?;
    private_directory(&data.join("staff"))?;
    let mut rows = serde_json::Map::new();
    for name in staff {
        let mut bytes = [0; 32];
        random(&mut bytes)?;
        let secret = hex::encode(&bytes);
        write_new(
            &data.join(format!("staff/{name}.secret")),
            &format!("secret {secret}\n"),
            0o600,
        )?;
        let row =
            json!({"name": name, "scopes": SCOPES, "sha256": hex::encode(&Sha256::digest(secret))});
        rows.insert(name.to_lowercase(), row);
    }
    write_new(&founding.directory.join(STAFF_ROWS), &json!(rows).to_string(), 0o600)?;
    for (host, _, file) in tokens(config) {
        token::make(config, host, token::VALID_FOR, &file)?;
    }
    Ok(())
}

/// The files with which the first start founds a venue. They are in the control directory until
/// the log has their content. A host without them never founds a venue.
#[derive(Debug)]
pub struct FoundingFiles {
    directory: PathBuf,
}

impl FoundingFiles {
    /// The files of this host, which may not exist.
    #[must_use]
    pub fn of(config: &Config) -> Self {
        Self { directory: config.control().founding() }
    }

    /// Whether this host has yet to finish the founding.
    #[must_use]
    pub fn exist(&self) -> bool {
        self.directory.exists()
    }

    /// The market with which the log begins.
    pub fn market(&self) -> Result<Market, ConfigError> {
        Market::load(&self.directory.join(MARKET))
    }

    /// The secrets of the market's ports.
    pub fn port_secrets(&self) -> Result<PortSecrets, ConfigError> {
        PortSecrets::read(&self.directory.join(PORT_SECRETS))
    }

    /// The commands that store the first staff.
    pub fn staff_commands(&self, grant: &Grant) -> Result<Vec<Line>, ConfigError> {
        let path = self.directory.join(STAFF_ROWS);
        store_staff(&path, grant).map_err(|source| ConfigError::Read { path, source })
    }

    /// Removes the files durably. Otherwise this host would found the venue again if it lost its
    /// log.
    pub fn remove(self) -> Result<(), ConfigError> {
        fs::remove_dir_all(&self.directory)
            .and_then(|()| sync_name(&self.directory))
            .map_err(|source| ConfigError::Write { path: self.directory, source })
    }
}

/// The commands that store the rows in a file, which has them by key.
fn store_staff(path: &Path, grant: &Grant) -> io::Result<Vec<Line>> {
    let rows: serde_json::Map<_, _> = serde_json::from_slice(&fs::read(path)?)?;
    let mut commands = Vec::new();
    for (key, row) in &rows {
        let write = Write::store(Table::STAFF, key, Expect::Absent, row);
        commands.extend(write.commands(grant).map_err(io::Error::other)?);
    }
    Ok(commands)
}
