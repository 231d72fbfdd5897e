//! Finds the hosts, rows and ports that still need a cluster key.

use std::collections::BTreeMap;

use rialto_console::println;
use rialto_control_plane::registry::{Expect, Row, Table, Write};
use rialto_control_plane::{ControlPlane, Projection};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{KeyId, Nanos, PortName, is_own_port};
use serde_json::json;

use super::hosts::{Hosts, listed};
use crate::Failure;

/// Ports that a sentence names; `rialto key list --json` has all.
const PORTS_NAMED_MAX: usize = 20;

pub(super) struct Needs {
    /// Hosts that use the key.
    hosts: Vec<u32>,
    /// Numbers of sealed rows, by the names of their tables.
    rows: BTreeMap<String, usize>,
    /// Ports whose secrets an operator must replace.
    ports: Vec<String>,
    /// Ports whose secrets the leader replaces by itself.
    own_ports: Vec<String>,
    /// All those ports, with the first bytes of their verifiers.
    verified: Vec<(String, KeyId)>,
}

impl Needs {
    pub(super) fn of(hosts: &Hosts<'_>, id: KeyId) -> Result<Self, Failure> {
        let file = hosts.key_file()?;
        let oldest = file.ids()[0];
        let mut rows = BTreeMap::new();
        for (table, _, _) in hosts.registry().sealed().filter(|&(_, _, under)| under == id) {
            *rows.entry(table.to_string()).or_default() += 1;
        }
        let api = hosts.config.venue().and_then(|venue| venue.api.port).map(PortName::upper);
        let mut ports = Vec::new();
        let mut own_ports = Vec::new();
        let mut verified = Vec::new();
        for (name, named) in verifiers(hosts)? {
            let locked = hosts.registry().get(Table::KEY_RING, &locked_out(&name.text()))?;
            // A verifier names no key if it was made while the ring had only one.
            let needed = if file.knows(named) { named } else { oldest };
            if needed == id && locked.is_none_or(|row: Row<KeyId>| row.value != named) {
                verified.push((name.text(), named));
                let is_own = is_own_port(name) || Some(name) == api;
                if is_own { &mut own_ports } else { &mut ports }.push(name.text());
            }
        }
        Ok(Self { hosts: hosts.using(id, oldest), rows, ports, own_ports, verified })
    }

    /// The ports of the market file in words, if there are any.
    pub(super) fn market_ports(&self) -> Option<String> {
        let named = self.ports[..self.ports.len().min(PORTS_NAMED_MAX)].join(", ");
        match self.ports.len() {
            0 => None,
            1..=PORTS_NAMED_MAX => Some(format!("the ports {named}")),
            all => Some(format!("the ports {named} and {} more", all - PORTS_NAMED_MAX)),
        }
    }

    /// Records the verifiers that a retirement makes useless. Those that name no key would
    /// otherwise seem to need the next oldest.
    pub(super) fn lock_out(&self) -> Vec<Write> {
        let row = |(port, named): &(String, KeyId)| {
            Write::store(Table::KEY_RING, &locked_out(port), Expect::Any, named)
        };
        self.verified.iter().map(row).collect()
    }

    fn tables(&self) -> Option<String> {
        let counts = self.rows.iter().map(|(table, count)| format!("{count} of {table}"));
        let counts = counts.collect::<Vec<_>>().join(", ");
        (!counts.is_empty()).then(|| format!("rows of the registry ({counts})"))
    }

    /// Refuses a retirement that would lose rows or lock the venue out; without `force`, also one
    /// that would lock out a host or a port.
    pub(super) fn check(&self, id: KeyId, force: bool) -> Result<(), Failure> {
        let own = (!self.own_ports.is_empty()).then(|| "the venue's own ports".to_owned());
        let hosts = (!self.hosts.is_empty()).then(|| listed(&self.hosts));
        let needs = [
            (self.tables(), "run `rialto key use` again"),
            (own, "the leader gives them new secrets within a second"),
            (hosts.filter(|_| !force), "start the node there, or use --force"),
            (
                self.market_ports().filter(|_| !force),
                "give each a new secret with `rialto market secret`, or use --force",
            ),
        ];
        let needs =
            needs.into_iter().filter_map(|(who, remedy)| Some(format!("{}: {remedy}", who?)));
        match needs.collect::<Vec<_>>().join("; and by ") {
            needs if needs.is_empty() => Ok(()),
            needs => Err(format!("the key {id} is still needed by {needs}").into()),
        }
    }
}

fn locked_out(port: &str) -> String {
    format!("locked out {port}")
}

/// The key that each port's verifier names.
#[derive(Default)]
struct Verifiers(BTreeMap<PortName, KeyId>);

impl Projection for Verifiers {
    fn apply(&mut self, event: &Event<'_>, _: Nanos) {
        if let Event::PortDefined(port) = event {
            self.0.insert(port.name, KeyId::of_verifier(&port.verifier));
        }
    }
}

fn verifiers(hosts: &Hosts<'_>) -> Result<BTreeMap<PortName, KeyId>, Failure> {
    let mut events = ControlPlane::separate(hosts.config).events::<Verifiers>(&[]);
    events.poll()?;
    Ok(events.projection.0)
}

/// `rialto key list`.
pub(super) fn list(hosts: &Hosts<'_>, as_json: bool) -> Result<(), Failure> {
    let file = hosts.key_file()?;
    let mut keys = Vec::new();
    for (id, _) in file.retired() {
        keys.push((format!("{id}  retired"), json!({ "id": id.to_string(), "state": "retired" })));
    }
    for id in file.ids() {
        let state = if id == file.in_use() { "in use" } else { "accepted" };
        let needs = Needs::of(hosts, id)?;
        let mut missing = hosts.lacking(|holding| holding.keys.contains(&id));
        missing.retain(|host| !needs.hosts.contains(host));
        let mut lines = vec![format!("{id}  {state}")];
        lines.extend((!missing.is_empty()).then(|| format!("missing on {}", listed(&missing))));
        lines
            .extend((!needs.hosts.is_empty()).then(|| format!("used by {}", listed(&needs.hosts))));
        let needers = needs.tables().into_iter().chain(needs.market_ports());
        lines.extend(needers.map(|who| format!("needed by {who}")));
        let Needs { hosts, rows, ports, own_ports, .. } = needs;
        let object = json!({
            "id": id.to_string(), "state": state, "missing_on": missing, "used_by": hosts,
            "rows": rows, "ports": ports, "own_ports": own_ports,
        });
        keys.push((lines.join("\n          "), object));
    }
    let (lines, objects): (Vec<_>, Vec<_>) = keys.into_iter().unzip();
    println!("{}", if as_json { json!({ "keys": objects }).to_string() } else { lines.join("\n") });
    Ok(())
}
