//! The hosts as `rialto key` sees them: it writes through the leader, and reads their confirmations
//! from the log of its own host.

use std::thread;
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_config::secrets::KeyFile;
use rialto_console::eprintln;
use rialto_control_plane::registry::rotation::{Holding, Plan};
use rialto_control_plane::registry::{
    Expect, Registry, RegistryError, Table, Write, Writer, all_tables,
};
use rialto_control_plane::{ControlPlane, Events};
use rialto_protocol::types::KeyId;

use crate::Failure;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a forced step waits for the other hosts, after this one and the leader have confirmed.
const FORCE_GRACE: Duration = Duration::from_secs(2);

/// The hosts without whose confirmation a step fails.
#[derive(Clone, Copy)]
pub(super) enum Required {
    All,
    /// The leader checks the logins, so a step is not in force before it has confirmed.
    ThisAndLeader,
    This,
}

pub(super) struct Hosts<'a> {
    pub(super) config: &'a Config,
    plane: ControlPlane,
    events: Events,
    writer: Writer,
    timeout: Duration,
}

impl<'a> Hosts<'a> {
    pub(super) fn open(config: &'a Config, timeout: Duration) -> Result<Self, Failure> {
        let no_venue = "the cluster key can be rotated only in a venue: the node's configuration \
                        has no [venue]; see `rialto migrate`";
        config.venue().ok_or(no_venue)?;
        let plane = ControlPlane::operator(config)?;
        let mut events = plane.events(&all_tables());
        events.poll()?;
        if !events.rows().is_active() {
            return Err("a key ring needs version 3 of the rules: rialto cluster activate 3".into());
        }
        let writer = plane.writer().timeout(timeout);
        Ok(Self { config, plane, events, writer, timeout })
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

    /// Waits until all hosts have confirmed a step. With `force`, this host and the leader are
    /// enough, and a warning names the others.
    pub(super) fn confirm_or_warn(
        &mut self,
        step: &str,
        force: bool,
        right: impl Fn(&Holding) -> bool,
    ) -> Result<(), Failure> {
        let required = if force { Required::ThisAndLeader } else { Required::All };
        let lacking = self.confirm(step, required, right)?;
        if !lacking.is_empty() {
            eprintln!(
                "warning: {} did not confirm {step}. A host that lacks the key in use stays silent \
                 in `rialto cluster status`: stop it, copy {} to it, and start it",
                listed(&lacking),
                self.config.control().cluster_key_file.display()
            );
        }
        Ok(())
    }

    /// Waits until the required hosts have confirmed a step. Returns the others that have not.
    pub(super) fn confirm(
        &mut self,
        step: &str,
        required: Required,
        right: impl Fn(&Holding) -> bool,
    ) -> Result<Vec<u32>, Failure> {
        let deadline = Instant::now() + self.timeout;
        let mut grace_end = None;
        loop {
            self.events.poll()?;
            let lacking = self.lacking(&right);
            let has_confirmed = |host| !lacking.contains(&host);
            let here = has_confirmed(self.config.node().id);
            let now = Instant::now();
            let is_done = match required {
                Required::All => false,
                Required::ThisAndLeader => {
                    here && self.plane.role().leader().is_some_and(has_confirmed)
                        && now >= deadline.min(*grace_end.get_or_insert(now + FORCE_GRACE))
                }
                Required::This => here,
            };
            if lacking.is_empty() || is_done {
                return Ok(lacking);
            }
            if now >= deadline {
                return Err(format!(
                    "{} did not confirm {step} within {} s; see `rialto cluster status` and the \
                     node's log there, and repeat this command",
                    listed(&lacking),
                    self.timeout.as_secs()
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
