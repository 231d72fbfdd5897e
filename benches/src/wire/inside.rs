//! The part of the wire bench inside the lab. For each backend, it runs a node and a client twice:
//! once with echoes and orders, for the results, and once with orders alone, for the breakdown. The
//! client takes the measurements.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rialto::config::Config;
use rialto_lab::network::files::{MarketFile, NodeFile};
use rialto_lab::network::site::BackendArg;
use rialto_lab::network::{self, BROKERS_ADDRESS, Children, NODE_ADDRESS, ProcessId, Said};

use super::breakdown;
use super::client::{Measured, port_name};
use super::{Link, Place, logs};
use crate::error::BenchError;
use crate::harness::programs::{this, this_beyond_the_wire};

pub(super) const LISTEN: &str = "10.9.0.1:9001";
/// The node echoes what comes from these ports of the client. The kernel never chooses them by
/// itself.
const ECHO_PORTS: &str = "20000-20999";
const FIRST_ECHO_PORT: &str = "20000";
/// The maximum number of echoed connections in a measurement. Below it, there is one for each
/// session.
pub(super) const ECHOES_MAX: u16 = 1_000;
/// The line that node and client print when they are ready.
const READY: &str = "ready";
/// The longest time that a start may take, and an end.
const START_MAX: Duration = Duration::from_mins(1);
pub(super) const END_MAX: Duration = Duration::from_mins(1);
/// The longest average time of a sample.
const SAMPLE_MAX: Duration = Duration::from_millis(20);
/// One more port, for the greedy session.
const GREEDY: u32 = 1;
/// Number of administrative ports. Every market has one.
const OPERATORS: u32 = 1;
/// High enough to be no limit: only the fair turns of the sessions should hold the greedy session
/// back.
const MESSAGES_PER_SECOND: u32 = 1_000_000;
/// Number of orders for the breakdown.
const BREAKDOWN_ORDERS: u32 = 2_000;

/// A node and its client.
pub(super) struct Run<'a> {
    place: &'a Place,
    backend: Link,
    sessions: u32,
    dir: PathBuf,
    logs: PathBuf,
    pub(super) config: Config,
    pub(super) children: Children,
    /// A client that ends after its node.
    staying: Option<ProcessId>,
}

impl<'a> Run<'a> {
    /// Writes the files of the node.
    pub(super) fn new(
        place: &'a Place,
        backend: Link,
        sessions: u32,
        scratch: &Path,
        name: &str,
    ) -> Result<Self, BenchError> {
        let name = format!("{}-{name}", backend.name());
        let (dir, logs) = (scratch.join(&name), logs(scratch).join(&name));
        fs::create_dir(&dir).map_err(BenchError::file(&dir))?;
        let node = dir.join("node.toml");
        fs::write(&node, node_toml(place, backend, sessions, &dir, &logs))
            .map_err(BenchError::file(&node))?;
        let market = dir.join("market.toml");
        fs::write(&market, market_toml(sessions)).map_err(BenchError::file(&market))?;
        let config = Config::load(&node)?;
        Ok(Self {
            place,
            backend,
            sessions,
            children: Children::new(&dir),
            dir,
            logs,
            config,
            staying: None,
        })
    }

    /// Measures echoes and orders.
    pub(super) fn measure(
        &mut self,
        (rounds, samples): (u32, u32),
        more: &[&str],
    ) -> Result<Measured, BenchError> {
        let echoes = self.sessions.min(ECHOES_MAX.into()).to_string();
        let node = self.start_node()?;
        let options = [&["--echo-port", FIRST_ECHO_PORT, "--echoes", &echoes], more].concat();
        let measured = self.run_client(1..=self.sessions, (rounds, samples), &options)?;
        self.stop(node)?;
        Ok(measured)
    }

    /// Enters only orders, so that the times in the node belong to orders.
    pub(super) fn breakdown(
        &mut self,
    ) -> Result<Option<[u64; breakdown::STEPS.len()]>, BenchError> {
        let node = self.start_node()?;
        self.run_client(1..=self.sessions, (1, BREAKDOWN_ORDERS), &["--keep"])?;
        self.end(node)?;
        let steps = breakdown::read(&self.logs)?;
        self.clear()?;
        Ok(steps)
    }

    /// Starts this program with `arguments` on the other side of the wire.
    pub(super) fn start_beyond(
        &mut self,
        name: &str,
        arguments: &[String],
    ) -> Result<ProcessId, BenchError> {
        let mut command = self.client_command()?;
        command.args(arguments);
        Ok(self.children.start(name, command)?)
    }

    /// Waits for the successful end of a process, and returns its last line of output.
    pub(super) fn last_line(
        &mut self,
        id: ProcessId,
        limit: Duration,
    ) -> Result<String, BenchError> {
        let mut last = String::new();
        loop {
            match self.children.next_said(limit) {
                None => return Err(self.children.slow(id, "end", limit).into()),
                Some((said, Said::Line(line))) if said == id => last = line,
                Some((said, Said::End)) if said == id => break,
                Some((other, Said::End)) => return Err(self.children.ended(other).into()),
                Some(_) => {}
            }
        }
        self.children.join(id, END_MAX)?;
        Ok(last)
    }

    /// The line of JSON with which a client reports its results. A client over shared memory stays
    /// until the node has ended.
    pub(super) fn result_of(
        &mut self,
        client: ProcessId,
        limit: Duration,
    ) -> Result<String, BenchError> {
        if client_device(self.backend).is_none() {
            return self.last_line(client, limit);
        }
        self.staying = Some(client);
        Ok(self.children.await_line(client, "{", limit)?)
    }

    /// The directory of the node's logs.
    #[cfg(feature = "dpdk")]
    pub(super) fn logs(&self) -> &Path {
        &self.logs
    }

    /// The file with the secrets of the node's ports.
    pub(super) fn secrets(&self) -> PathBuf {
        self.dir.join("secrets")
    }

    pub(super) fn start_node(&mut self) -> Result<ProcessId, BenchError> {
        let mut node = network::rialto()?;
        node.arg("run").arg("--config").arg(self.dir.join("node.toml"));
        node.arg("--market").arg(self.dir.join("market.toml"));
        node.arg("--secrets").arg(self.dir.join("secrets")).args(["--bench-echo", ECHO_PORTS]);
        let node = self.children.start("node", node)?;
        self.children.await_line(node, READY, START_MAX)?;
        Ok(node)
    }

    pub(super) fn stop(&mut self, node: ProcessId) -> Result<(), BenchError> {
        self.end(node)?;
        self.clear()
    }

    fn end(&mut self, node: ProcessId) -> Result<(), BenchError> {
        self.children.terminate(node)?;
        self.children.join(node, END_MAX)?;
        if let Some(client) = self.staying.take() {
            self.children.close_input(client);
            self.children.join(client, END_MAX)?;
        }
        Ok(())
    }

    /// Removes the files of a node that has ended, because the next one needs the space.
    fn clear(&self) -> Result<(), BenchError> {
        let secrets = self.dir.join("secrets");
        fs::remove_file(&secrets).map_err(BenchError::file(&secrets))?;
        fs::remove_dir_all(&self.logs).map_err(BenchError::file(&self.logs))
    }

    /// Lets the sessions of these ports enter `samples` orders in each of `rounds` rounds.
    pub(super) fn run_client(
        &mut self,
        ports: RangeInclusive<u32>,
        (rounds, samples): (u32, u32),
        options: &[&str],
    ) -> Result<Measured, BenchError> {
        let mut client = self.client_command()?;
        client.args(["wire-client", "--connect", LISTEN]).args(options);
        client.arg("--secrets").arg(self.dir.join("secrets"));
        let numbers = [
            ("--first", ports.start().to_string()),
            ("--sessions", ports.count().to_string()),
            ("--rounds", rounds.to_string()),
            ("--samples", samples.to_string()),
            ("--core", self.place.cores.client.to_string()),
        ];
        client.args(numbers.iter().flat_map(|(name, value)| [*name, value.as_str()]));
        if let Some(device) = client_device(self.backend) {
            client.args(["--device", &device, "--address", BROKERS_ADDRESS]);
        }
        let client = self.children.start("client", client)?;
        let limit = START_MAX + 3 * rounds * samples * SAMPLE_MAX;
        let line = self.result_of(client, limit)?;
        serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
    }

    /// A memif client runs next to the node, because shared memory is their only connection.
    fn client_command(&self) -> Result<Command, BenchError> {
        Ok(match client_device(self.backend) {
            Some(_) => this()?,
            None => this_beyond_the_wire()?,
        })
    }
}

/// The device of the client's end of the shared memory, if the backend uses it.
pub(super) fn client_device(backend: Link) -> Option<String> {
    memif(backend, "client")
}

/// The device of one end of the shared memory.
fn memif(backend: Link, role: &str) -> Option<String> {
    (backend.name() == "memif").then(|| format!("net_memif0,role={role},socket=rialto-bench"))
}

/// Arguments for EAL that replace the default ones if huge pages are used.
const HUGE_PAGES: &str =
    "eal_args = [\"--no-pci\", \"--no-telemetry\", \"--in-memory\", \"-m\", \"128\"]\n";

fn node_toml(place: &Place, backend: Link, sessions: u32, dir: &Path, logs: &Path) -> String {
    let device = memif(backend, "server").unwrap_or_else(|| place.device.clone());
    let device = toml::Value::from(device);
    let memory = if place.hugepages { HUGE_PAGES } else { "" };
    let core = place.cores.node;
    let ports = sessions + GREEDY;
    let connections = ports + u32::from(ECHOES_MAX);
    let file = NodeFile {
        id: 1,
        name: "bench",
        logs,
        more_logs: "durability = \"memory\"\n",
        control: &dir.join("control"),
        more_control: "",
        backend: if backend == Link::Kernel { BackendArg::Kernel } else { BackendArg::Dpdk },
        listen: LISTEN,
        allow: "10.9.0.0/24",
        more_order_entry: &format!(
            "connections_max = {connections}\nconnections_per_source_max = {connections}\n\
             messages_per_second_max = {MESSAGES_PER_SECOND}\n"
        ),
        feed_source: NODE_ADDRESS,
    };
    file.with(&format!(
        "[snapshots]\nevery_commands = 0\n\
         [capacity]\nports = {}\n\
         [dpdk]\ndevice = {device}\n{memory}\
         [placement]\nidle = \"spin\"\n\
         threads = [{{ core = {core}, agents = \
         [\"order_entry\", \"sequencer\", \"engine\", \"market_data\", \"admin\"] }}]\n",
        ports + OPERATORS
    ))
}

/// A market with two brokers, who have enough cash and shares for every order. The sessions' ports
/// belong to them in turns.
fn market_toml(sessions: u32) -> String {
    let mut market = MarketFile::default();
    market.instrument("ACME", "25.00");
    market.operator("ALFA");
    let firms = [("ALFA", 1001), ("BETA", 2001)];
    for (firm, account) in firms {
        market.firm(firm, None);
        market.account(account, firm, "1000000000.00", "ACME = 100000000");
    }
    for (number, (firm, account)) in (1..=sessions + GREEDY).zip(firms.iter().cycle()) {
        market.port(&port_name(number), firm, account);
    }
    market.0
}

#[cfg(test)]
mod tests {
    use rialto::config::market::Market;

    use super::super::Cores;
    use super::*;

    #[test]
    fn the_files_of_the_bench_are_valid_for_every_backend() {
        let cores = Cores { node: 3, client: 2 };
        let place = Place { device: "net_null0".to_owned(), hugepages: true, cores };
        for (backend, sessions) in Link::ALL.into_iter().zip([1, 1_000, 10_000]) {
            let [dir, logs] = ["/var/x", "/dev/shm/x"].map(Path::new);
            let text = node_toml(&place, backend, sessions, dir, logs);
            let config = Config::parse(Path::new("node.toml"), &text).unwrap();
            assert_eq!(config.service().unwrap().order_entry.listen.to_string(), LISTEN);
            assert_eq!(config.placement().threads[0].core, Some(3));
            let market = Market::parse(Path::new("market.toml"), &market_toml(sessions)).unwrap();
            market.fits(&config).unwrap();
        }
    }
}
