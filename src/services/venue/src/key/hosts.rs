//! The hosts as `rialto key` sees them: it writes through the leader, and reads their confirmations
//! from the log of its own host.

use std::thread;
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_config::secrets::KeyFile;
use rialto_control_plane::registry::rotation::{Holding, Plan};
use rialto_control_plane::registry::{
    Expect, Registry, RegistryError, Table, Write, Writer, all_tables,
};
use rialto_control_plane::{ControlPlane, Events};
use rialto_protocol::types::KeyId;

use crate::Failure;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct Hosts<'a> {
    pub(super) config: &'a Config,
    events: Events,
    writer: Writer,
    patience: Duration,
}

impl<'a> Hosts<'a> {
    pub(super) fn open(config: &'a Config, patience: Duration) -> Result<Self, Failure> {
        let no_venue = "the cluster key can be rotated only in a venue: the node's configuration \
                        has no [venue]; see `rialto migrate`";
        config.venue().ok_or(no_venue)?;
        let plane = ControlPlane::operator(config)?;
        let mut events = plane.events(&all_tables());
        events.poll()?;
        if !events.rows().is_active() {
            return Err("a key ring needs version 3 of the rules: rialto cluster activate 3".into());
        }
        let writer = plane.writer().patience(patience);
        Ok(Self { config, events, writer, patience })
    }

    pub(super) const fn registry(&self) -> &Registry {
        self.events.rows()
    }

    pub(super) fn key_file(&self) -> Result<KeyFile, Failure> {
        Ok(KeyFile::read(&self.config.control().cluster_key_file)?)
    }

    /// The plan, and the condition for replacing it.
    pub(super) fn plan(&self) -> Result<(Plan, Expect), Failure> {
        Ok(match self.registry().get(Table::KEY_RING, Plan::KEY)? {
            Some(row) => (row.value, Expect::Version(row.version)),
            None => {
                (Plan { in_use: self.key_file()?.in_use(), retired: Vec::new() }, Expect::Absent)
            }
        })
    }

    /// Waits until this host's log has all that the leader's has now.
    pub(super) fn catch_up(&mut self) -> Result<(), Failure> {
        self.write(&Write::note(Table::KEY_RING, "", &()))
    }

    /// Writes, and waits until this host's log has the write.
    pub(super) fn write(&mut self, write: &Write) -> Result<(), Failure> {
        Ok(self.events.write_and_wait(&mut self.writer, std::slice::from_ref(write))?)
    }

    pub(super) fn write_all(&mut self, writes: &[Write]) -> Vec<Result<u64, RegistryError>> {
        self.writer.write_all(writes)
    }

    /// Every host with the keys that it has confirmed. None confirms any before the first rotation.
    fn holdings(&self) -> Vec<(u32, Option<Holding>)> {
        let hosts = self.config.cluster().map_or_else(
            || vec![self.config.node().id],
            |cluster| cluster.peers.iter().map(|peer| peer.host).collect(),
        );
        let row = |host| self.registry().get(Table::KEY_RING, &Holding::key(host)).ok().flatten();
        hosts.into_iter().map(|host| (host, row(host).map(|row| row.value))).collect()
    }

    /// The hosts that have not confirmed keys which are `right`.
    pub(super) fn lacking(&self, right: impl Fn(&Holding) -> bool) -> Vec<u32> {
        let holdings = self.holdings().into_iter();
        holdings.filter(|(_, held)| !held.as_ref().is_some_and(&right)).map(|host| host.0).collect()
    }

    /// The hosts that use a key, given the oldest of the ring.
    pub(super) fn using(&self, id: KeyId, oldest: KeyId) -> Vec<u32> {
        let uses = |held: &Option<Holding>| held.as_ref().map_or(oldest, |held| held.in_use) == id;
        self.holdings().into_iter().filter(|(_, held)| uses(held)).map(|host| host.0).collect()
    }

    /// Waits until all hosts, or only this one, have confirmed a step. Returns those that have not.
    pub(super) fn confirm(
        &mut self,
        step: &str,
        only_here: bool,
        right: impl Fn(&Holding) -> bool,
    ) -> Result<Vec<u32>, Failure> {
        let deadline = Instant::now() + self.patience;
        loop {
            self.events.poll()?;
            let lacking = self.lacking(&right);
            if lacking.is_empty() || only_here && !lacking.contains(&self.config.node().id) {
                return Ok(lacking);
            }
            if Instant::now() >= deadline {
                return Err(format!(
                    "{} did not confirm {step} within {} s; see `rialto cluster status` and the \
                     node's log there, and repeat this command",
                    listed(&lacking),
                    self.patience.as_secs()
                )
                .into());
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}

/// "host 2" or "hosts 2, 3".
pub(super) fn listed(hosts: &[u32]) -> String {
    let numbers: Vec<_> = hosts.iter().map(u32::to_string).collect();
    format!("host{} {}", if hosts.len() == 1 { "" } else { "s" }, numbers.join(", "))
}
