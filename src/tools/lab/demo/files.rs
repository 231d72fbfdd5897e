//! The files of a demo: its node's configuration, the market, and the secrets of the ports.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use rialto_config::market::Market;
use rialto_config::{Config, secrets};
use rialto_local::demo_market::DemoMarket;
use rialto_local::scratch::Scratch;

use super::backend::Backend;
use super::history::History;
use super::place::{Host, Place};
use super::{Args, DemoError};
use crate::cores::SpinningCores;
use crate::network::site::lab_config;
use crate::network::{self, BROKERS_ADDRESS, NODE_ADDRESS, SERVICES_ADDRESS, SUBSCRIBERS_ADDRESS};

/// The node's `recovery.requests` in a lab.
pub(super) const FEED_REQUESTS: &str = "10.9.1.1:9101";

/// The files that processes share.
pub(super) struct Files {
    pub(super) dir: PathBuf,
    pub(super) config: Config,
    pub(super) config_file: PathBuf,
    pub(super) market_file: PathBuf,
    pub(super) secrets: PathBuf,
    pub(super) node_books: PathBuf,
    pub(super) feed_books: PathBuf,
    /// The line that the page shows above the market.
    pub(super) notice: PathBuf,
    _on_disk: Option<Scratch>,
}

impl Files {
    /// Writes what the node reads, and removes what is left of a demo before.
    pub(super) fn write(args: &Args, place: &Place, logs: &Path) -> Result<Self, DemoError> {
        let dir = args.dir.clone().ok_or(DemoError::NoHome)?;
        let on_disk = Scratch::for_control(&dir).map_err(DemoError::file("use", &dir))?;
        let control = on_disk.as_ref().map_or(&*dir, Scratch::path).join("control");
        if control.exists() {
            fs::remove_dir_all(&control).map_err(DemoError::file("remove", &control))?;
        }
        fs::create_dir_all(&control).map_err(DemoError::file("make", &control))?;
        let file = |name: &str, text: String| {
            let path = dir.join(name);
            fs::write(&path, text).map_err(DemoError::file("write", &path))?;
            Ok::<_, DemoError>(path)
        };
        let config_file = file("node.toml", node_toml(args, place, logs, &control))?;
        let market = DemoMarket { symbols: args.symbols, brokers: args.brokers };
        let market_file = file("market.toml", market.toml())?;
        let config = Config::load(&config_file)?;
        let defined = Market::load(&market_file)?;
        defined.fits(&config)?;
        secrets::load_or_create_cluster_key(&config.control().cluster_key_file)?;
        let [node_books, feed_books] = ["node.books", "feed.books"].map(|name| dir.join(name));
        let secrets = dir.join("secrets");
        for left in [&node_books, &feed_books, &secrets] {
            if left.exists() {
                fs::remove_file(left).map_err(DemoError::file("remove", left))?;
            }
        }
        if args.history() > 0 {
            let length = Duration::from_mins(args.history());
            let history = History { instruments: &market.instruments(), seed: args.seed, length };
            let written = history.write(&config, &defined, &secrets).map_err(io::Error::other);
            written.map_err(DemoError::file("write the market's history to", logs))?;
        }
        Ok(Self {
            dir,
            config,
            config_file,
            market_file,
            secrets,
            node_books,
            feed_books,
            notice: logs.join("notice"),
            _on_disk: on_disk,
        })
    }
}

fn node_toml(args: &Args, place: &Place, logs: &Path, control: &Path) -> String {
    let Args { backend, symbols, brokers, .. } = args;
    let participants = DemoMarket { symbols: *symbols, brokers: *brokers }.participants();
    let mut config = lab_config(logs, control, backend.of_node()).with(&format!(
        "node.name = 'demo'
         order_entry.allow = ['{BROKERS_ADDRESS}']
         feed.source = '{NODE_ADDRESS}'
         capacity = {{ instruments = {symbols}, accounts = {participants}, ports = {} }}",
        participants + 1
    ));
    if !args.on_disk {
        config = config.with("logs.durability = 'memory'");
    }
    config = match place {
        Place::Lab => config.with(&tables_in_lab(*backend)),
        Place::Host(host) => config.with(&order_entry_on(host)).with(&tables_on(host)),
    };
    format!("# Made by `rialto demo`.\n{}", config.0)
}

fn tables_in_lab(backend: Backend) -> String {
    let tap = format!("[dpdk]\ndevice = \"net_tap0,iface={}\"\n", network::TAP_INTERFACE);
    let dpdk = if backend == Backend::Tap { tap.as_str() } else { "" };
    format!(
        "{dpdk}[recovery]\nrequests = \"{FEED_REQUESTS}\"\nsnapshots = \"{SERVICES_ADDRESS}:9102\"\n\
         allow = [\"{SUBSCRIBERS_ADDRESS}\"]\n"
    )
}

/// All brokers have one address, so the limit for a source would be that of the whole market.
fn order_entry_on(host: &Host) -> String {
    let local = host.local_entry();
    format!("order_entry = {{ local = '{local}', frames_per_second_per_source_max = 100000000 }}")
}

/// No snapshots are made: the demo never restarts, and their engine would take the brokers' core.
fn tables_on(host: &Host) -> String {
    let placement = host.cores.as_ref().map_or_default(SpinningCores::placement);
    format!(
        "[dpdk]\ndevice = \"{}\"\n\
         [placement]\n{placement}\
         [admin]\nlisten = \"{}\"\n\
         [recovery]\nrequests = \"{}\"\nsnapshots = \"{}\"\nallow = [\"127.0.0.1\"]\n\
         [snapshots]\nevery_commands = 0\n",
        host.memif("server"),
        host.admin(),
        host.feed_requests(),
        host.feed_snapshots(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::site::{FEED, ORDER_ENTRY};

    #[test]
    fn the_demos_configuration_is_proven() {
        let args = Args {
            duration: Some(1),
            rate: Some(1),
            brokers: 8,
            symbols: 100,
            backend: super::super::BACKEND,
            dir: None,
            seed: 1,
            history: None,
            drop: None,
            report: false,
            bench_echo: false,
            on_disk: false,
            inside_with_logs: None,
            page: None,
        };
        let (logs, control) = (Path::new("/dev/shm/logs"), Path::new("/var/control"));
        let text = node_toml(&args, &Place::Lab, logs, control);
        let config = Config::parse(Path::new("node.toml"), &text).unwrap();
        assert_eq!(config.service().unwrap().order_entry.listen, ORDER_ENTRY);
        assert_eq!(config.service().unwrap().feed.group, FEED);
        assert_eq!(config.logs().durability, rialto_config::Durability::Memory);
        assert_eq!((config.capacity().ports, config.capacity().accounts), (11, 10));
    }
}
