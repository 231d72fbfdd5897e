//! The processes of the wire bench. For each backend, it runs a node and a client twice: once with
//! echoes and orders, for the results, and once with orders alone, for the breakdown. The client
//! takes the measurements.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto::config::Config;
use rialto_lab::network;
use rialto_lab::network::files::NodeFile;
use rialto_lab::network::site::BackendArg;
use rialto_local::children::{Children, ProcessId};
use rialto_local::market_file::MarketFile;
use rialto_local::program;
use serde::de::DeserializeOwned;

use super::breakdown;
use super::client::{Measured, port_name};
use super::remote::Job;
use super::step::{Feed, SETTLE};
use super::{Medium, Place, Sampling, logs};
use crate::error::BenchError;
use crate::harness::programs::{last_line, result, this, this_beyond_the_wire, tied};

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
/// More ports, for the greedy session and two that race.
const GREEDY: u32 = 3;
/// Number of administrative ports. Every market has one.
const OPERATORS: u32 = 1;
/// High enough to be no limit: a throttled session would leave the queue of arrivals.
const MESSAGES_PER_SECOND: u32 = 1_000_000;
/// Number of orders for the breakdown.
const BREAKDOWN_ORDERS: u32 = 2_000;

/// A node and its client.
pub(super) struct Run<'a> {
    place: &'a Place,
    backend: Medium,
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
        backend: Medium,
        sessions: u32,
        scratch: &Path,
        name: &str,
    ) -> Result<Self, BenchError> {
        let name = format!("{}-{name}", backend.name());
        let dir = scratch.join(&name);
        let logs = logs(scratch, place.durability).join(&name);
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
        sampling: Sampling,
        more: &[&str],
    ) -> Result<Measured, BenchError> {
        let echoes = self.sessions.min(ECHOES_MAX.into()).to_string();
        let node = self.start_node()?;
        let options = [&["--echo-port", FIRST_ECHO_PORT, "--echoes", &echoes], more].concat();
        let measured = self.run_client(1..=self.sessions, sampling, &options)?;
        self.stop(node)?;
        Ok(measured)
    }

    /// Enters only orders, so that the times in the node belong to orders.
    pub(super) fn breakdown(
        &mut self,
    ) -> Result<Option<[u64; breakdown::STEPS.len()]>, BenchError> {
        let node = self.start_node()?;
        self.run_client(
            1..=self.sessions,
            Sampling { rounds: 1, samples: BREAKDOWN_ORDERS },
            &["--keep"],
        )?;
        self.end(node)?;
        let steps = breakdown::read(&self.logs)?;
        self.clear()?;
        Ok(steps)
    }

    /// Starts this program with `arguments` on the other side of the lab's wire.
    #[cfg(feature = "dpdk")]
    pub(super) fn start_beyond(
        &mut self,
        name: &str,
        arguments: &[String],
    ) -> Result<ProcessId, BenchError> {
        let mut command = this_beyond_the_wire()?;
        command.args(arguments);
        Ok(self.children.start(name, command)?)
    }

    /// Waits for the successful end of a process, and returns its last line of output.
    pub(super) fn last_line(
        &mut self,
        id: ProcessId,
        limit: Duration,
    ) -> Result<String, BenchError> {
        last_line(&mut self.children, id, limit)
    }

    /// Runs the client `subcommand` of this program on the brokers' side, and returns its results.
    /// A client with a DPDK port stays until the node has ended.
    pub(super) fn client<T: DeserializeOwned>(
        &mut self,
        subcommand: &str,
        options: Vec<String>,
        limit: Duration,
    ) -> Result<T, BenchError> {
        let place = self.place;
        let (listen, core) = (place.listen().to_string(), place.cores.client.to_string());
        let words = [subcommand, "--connect", &listen, "--core", &core];
        let mut arguments: Vec<_> = words.map(str::to_owned).into_iter().chain(options).collect();
        let device = place.client_device(self.backend);
        if let Some(device) = &device {
            let words = ["--device", device, "--address", &place.brokers.to_string()];
            arguments.extend(words.map(str::to_owned));
        }
        let secrets = self.dir.join("secrets");
        let client = if let Some(remote) = &place.remote {
            let secrets = fs::read_to_string(&secrets).map_err(BenchError::file(&secrets))?;
            remote.start(&mut self.children, "client", &Job::Client { arguments, secrets })?
        } else {
            // Shared memory is a memif client's only connection, so it runs next to the node.
            let mut command = if device.is_some() { this()? } else { this_beyond_the_wire()? };
            command.args(arguments).arg("--secrets").arg(secrets);
            self.children.start("client", command)?
        };
        if device.is_none() {
            return result(self.last_line(client, limit)?);
        }
        self.staying = Some(client);
        result(self.children.await_line(client, "{", limit)?)
    }

    /// Starts a subscriber of the feed, unless the brokers' side has no kernel to receive it.
    pub(super) fn subscribe(&mut self) -> Result<Option<ProcessId>, BenchError> {
        if self.place.client_device(self.backend).is_some() {
            return Ok(None);
        }
        let arguments = Feed::subscriber(self.place.brokers);
        let feed = if let Some(remote) = &self.place.remote {
            remote.start(&mut self.children, "feed", &Job::Rialto { arguments })?
        } else {
            let mut command = network::rialto_beyond_the_wire()?;
            command.args(arguments);
            self.children.start("feed", command)?
        };
        self.children.await_line(feed, Feed::JOINED, START_MAX)?;
        Ok(Some(feed))
    }

    /// Ends the subscriber, and returns what it received.
    pub(super) fn heard(&mut self, feed: ProcessId) -> Result<Feed, BenchError> {
        std::thread::sleep(SETTLE);
        // A signal would end ssh, not the program that it runs.
        if self.place.remote.is_some() {
            self.children.close_input(feed);
        } else {
            self.children.terminate(feed)?;
        }
        Feed::heard(self.last_line(feed, END_MAX)?)
    }

    /// The directory of the node's logs.
    #[cfg(feature = "dpdk")]
    pub(super) fn logs(&self) -> &Path {
        &self.logs
    }

    pub(super) fn start_node(&mut self) -> Result<ProcessId, BenchError> {
        let mut node = tied(&program::rialto_path()?);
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

    /// Lets the sessions of these ports enter the orders of all rounds.
    pub(super) fn run_client(
        &mut self,
        ports: RangeInclusive<u32>,
        sampling: Sampling,
        options: &[&str],
    ) -> Result<Measured, BenchError> {
        let Sampling { rounds, samples } = sampling;
        let numbers = [
            ("--first", ports.start().to_string()),
            ("--sessions", ports.count().to_string()),
            ("--rounds", rounds.to_string()),
            ("--samples", samples.to_string()),
        ];
        let numbers = numbers.iter().flat_map(|(name, value)| [*name, value.as_str()]);
        let options = options.iter().copied().chain(numbers).map(str::to_owned).collect();
        self.client("wire-client", options, START_MAX + 3 * rounds * samples * SAMPLE_MAX)
    }
}

/// Arguments for EAL that replace the default ones if huge pages are used.
const HUGE_PAGES: &str =
    "eal_args = [\"--no-pci\", \"--no-telemetry\", \"--in-memory\", \"-m\", \"128\"]\n";

fn node_toml(place: &Place, backend: Medium, sessions: u32, dir: &Path, logs: &Path) -> String {
    let device = toml::Value::from(place.node_device(backend));
    let memory = if place.hugepages { HUGE_PAGES } else { "" };
    let dpdk = format!("[dpdk]\ndevice = {device}\n{memory}");
    let dpdk = if backend == Medium::Kernel { "" } else { &dpdk };
    let core = place.cores.node;
    let ports = sessions + GREEDY;
    let connections = ports + u32::from(ECHOES_MAX);
    let file = NodeFile {
        id: 1,
        name: "bench",
        logs,
        more_logs: &format!("durability = \"{}\"\n", place.durability),
        control: &dir.join("control"),
        more_control: "",
        backend: if backend == Medium::Kernel { BackendArg::Kernel } else { BackendArg::Dpdk },
        listen: &place.listen().to_string(),
        allow: &place.allowed(),
        more_order_entry: &format!(
            "connections_max = {connections}\nconnections_per_source_max = {connections}\n\
             messages_per_second_max = {MESSAGES_PER_SECOND}\n"
        ),
        feed_source: &place.node.to_string(),
    };
    file.with(&format!(
        "[snapshots]\nevery_commands = 0\n\
         [capacity]\nports = {}\n\
         {dpdk}\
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
    use crate::harness::durability::Durability;

    #[test]
    fn the_files_of_the_bench_are_valid_for_every_backend() {
        let cores = Cores { node: 3, client: 2 };
        let place =
            Place { hugepages: true, ..Place::in_lab("net_null0", cores, Durability::Memory) };
        for (backend, sessions) in Medium::ALL.into_iter().zip([1, 1_000, 10_000]) {
            let [dir, logs] = ["/var/x", "/dev/shm/x"].map(Path::new);
            let text = node_toml(&place, backend, sessions, dir, logs);
            let config = Config::parse(Path::new("node.toml"), &text).unwrap();
            assert_eq!(config.service().unwrap().order_entry.listen.to_string(), "10.9.0.1:9001");
            assert_eq!(config.placement().threads[0].core, Some(3));
            let market = Market::parse(Path::new("market.toml"), &market_toml(sessions)).unwrap();
            market.fits(&config).unwrap();
        }
    }
}
