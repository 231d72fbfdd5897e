//! Follows a rotation of the cluster key while the node runs: changes the key file as the registry
//! says, hands the keys to the stages and the companions, and confirms them to the other hosts.

use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fs, io};

use rialto_config::secrets::KeyFile;
use rialto_config::venue::{Endpoint, Venue};
use rialto_config::{Config, ConfigError};
use rialto_control_plane::registry::rotation::{self, Holding};
use rialto_control_plane::registry::{
    Expect, Grant, Registry, RegistryError, Role, Write, Writer, renew_grants,
};
use rialto_engine::Engine;
use rialto_event_store::Reader;
use rialto_protocol::types::Position;
use rialto_protocol::types::event::{PortDefined, VersionActivated};
use rialto_protocol::types::{ClusterKey, Line, Record as _, Rules, Table};
use rialto_runtime::ring::Producer;
use rialto_text::hex;
use tracing::{debug, info, warn};

use crate::administration::own_ports::OwnPorts;

/// How often the node checks for a key that an operator has left, and repeats what has failed.
const INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct KeyRing {
    venue: Venue,
    host: u32,
    path: PathBuf,
    control: PathBuf,
    /// A reader of the command log's writer.
    commands: Reader,
    /// The keys in force, which the file has too.
    file: KeyFile,
    /// The ring that the gateways and the replica share.
    ring: ClusterKey,
    grant: Grant,
    registry: Registry,
    ports: OwnPorts,
    /// When the keys were last compared with the registry; none if it has changed since.
    checked: Option<Instant>,
    /// The last failure, so that it is logged once.
    failure: Option<RegistryError>,
    /// Writes this host's confirmation, which waits for the leader.
    confirming: Option<JoinHandle<()>>,
}

impl KeyRing {
    /// `None` outside a venue.
    ///
    /// # Errors
    /// The key file does not have the key that the log uses. Such a node would lock everybody out.
    pub(crate) fn new(
        config: &Config,
        ring: &ClusterKey,
        engine: &Engine,
        commands: &Reader,
    ) -> Result<Option<Self>, ConfigError> {
        let Some(venue) = config.venue() else { return Ok(None) };
        let path = config.control().cluster_key_file.clone();
        let file = KeyFile::read(&path)?;
        if let Some(used) = rotation::key_of_log(engine) {
            file.check(&path, used)?;
        }
        let grant = Grant::of(ring, Role::Operator);
        Ok(Some(Self {
            venue: venue.clone(),
            host: config.node().id,
            path,
            commands: commands.clone(),
            control: config.control().directory.clone(),
            file,
            ring: ring.clone(),
            registry: Registry::of_tables(grant.clone(), &rotation::TABLES).with_rows_of(engine),
            ports: OwnPorts::new(venue, &grant, engine),
            grant,
            checked: None,
            failure: None,
            confirming: None,
        }))
    }

    /// Takes the next event.
    pub(crate) fn learn(&mut self, event: &[Line]) {
        if self.registry.learn(event).is_some() {
            self.checked = None;
        } else if event[0].0[0] == PortDefined::KIND
            && let Some(port) = PortDefined::view(event)
        {
            self.ports.learn(port);
        } else if event[0].0[0] == VersionActivated::KIND
            && let Some(active) = VersionActivated::view(event)
        {
            self.ports.rules = Rules::of(active.version);
        }
    }

    pub(crate) fn poll(&mut self, leads: bool, proposals: &mut Producer) {
        if !self.registry.is_active() {
            return;
        }
        if self.checked.is_none_or(|at| at.elapsed() >= INTERVAL) {
            self.checked = Some(Instant::now());
            let failure = self.follow().err();
            match &failure {
                None => self.confirm(leads),
                Some(error) if failure != self.failure => {
                    warn!(%error, "cannot change the cluster keys; the present ones stay in force");
                }
                Some(_) => {}
            }
            self.failure = failure;
        }
        self.ports.poll(leads, proposals);
    }

    fn follow(&mut self) -> Result<(), RegistryError> {
        let mut file = self.file.clone();
        let inbox = rotation::inbox(&self.path);
        let unusable = |error| RegistryError::File(format!("{}: {error}", inbox.display()));
        let left = match fs::read_to_string(&inbox) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            text => Some(text.map_err(unusable)?),
        };
        if let Some(key) = left.as_ref().and_then(|text| hex::decode_array(text.trim())) {
            file.add(key);
        }
        rotation::follow(&mut file, &self.registry);
        if file != self.file {
            if self.file.ids().iter().any(|id| !file.ids().contains(id)) {
                // A power cut must not take the log back to rows that need the dropped key.
                self.commands
                    .sync_between(Position::FIRST, self.commands.committed())
                    .map_err(|why| RegistryError::File(why.to_string()))?;
            }
            // The file first: after a crash the node must have every key that it has confirmed.
            file.write(&self.path)?;
            renew_grants(&self.control, &file)?;
            self.ring.adopt(&file.ring());
            self.ports.derive(&self.grant);
            info!(in_use = %file.in_use(), keys = file.ids().len(), "the cluster keys have changed");
            self.file = file;
        }
        left.map_or(Ok(()), |_| fs::remove_file(&inbox).map_err(unusable))
    }

    /// Tells the other hosts which keys this one has, from the first rotation on.
    fn confirm(&mut self, leads: bool) {
        let key = Holding::key(self.host);
        let holding = Holding::of(&self.file);
        let row = self.registry.get::<Holding>(Table::KEY_RING, &key).ok().flatten();
        let is_known = match row {
            Some(row) => row.value == holding,
            None => holding.keys.len() == 1 && self.file.retired().is_empty(),
        };
        if is_known || self.confirming.as_ref().is_some_and(|thread| !thread.is_finished()) {
            return;
        }
        let admin =
            if leads { Venue::own_address } else { Venue::leader }(&self.venue, Endpoint::Admin);
        let mut writer = Writer::new(admin.into(), self.grant.clone());
        // Conditional, so that a node that is replaying old rows writes nothing.
        let expect = Expect::from(self.registry.version(Table::KEY_RING, &key));
        let write = Write::store(Table::KEY_RING, &key, expect, &holding);
        let thread = thread::Builder::new().name("key-ring".to_owned()).spawn(move || {
            if let Err(error) = writer.write(&write) {
                debug!(%error, "cannot confirm the cluster keys yet");
            }
        });
        self.confirming = thread.ok();
    }
}
