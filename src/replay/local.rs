//! An exchange on this host that lives as long as its command: a node, and the services beside it.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::time::Duration;
use std::{env, fs};

use rialto_client::Credentials;
use rialto_control_plane::programs::API;
use rialto_lab::network::{self, Children, ProcessId, Said};
use rialto_lab::scratch::Scratch;
use rialto_runtime::sys::file::free_bytes;

use crate::error::{Error, Result};
use crate::market::{Market, Participant, USER, WEB};

const PATIENCE: Duration = Duration::from_mins(2);
const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 9, 9);
/// Both logs keep a segment in use and one in reserve.
const SEGMENT_MIB: u64 = 16;

/// Where a local exchange listens and keeps its files.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "The exchange that it starts")]
pub(crate) struct SiteArgs {
    /// Listen on this address of the host. Any other than loopback is open to everybody who can
    /// reach it.
    #[arg(long, value_name = "ADDRESS", default_value_t = Ipv4Addr::LOCALHOST)]
    pub(crate) listen: Ipv4Addr,
    /// Use the 10 ports from this one on, instead of the usual ones.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1_024..=65_525))]
    port_base: Option<u16>,
    /// Send the feed there [default: 239.9.9.9:9100].
    #[arg(long, value_name = "GROUP:PORT")]
    feed: Option<SocketAddrV4>,
    /// Keep configuration, secrets and logs in this new directory [default: a temporary one].
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Start no web page and no REST server.
    #[arg(long)]
    pub(crate) no_page: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Addresses {
    pub(crate) order_entry: SocketAddrV4,
    pub(crate) admin: SocketAddrV4,
    pub(crate) feed: SocketAddrV4,
    /// The interface that sends the feed.
    pub(crate) source: Ipv4Addr,
    pub(crate) requests: SocketAddrV4,
    pub(crate) snapshots: SocketAddrV4,
    pub(crate) api: SocketAddrV4,
}

impl SiteArgs {
    /// The address with the usual port, or with the one at `offset` from `--port-base`.
    pub(crate) fn public(&self, usual: u16, offset: u16) -> SocketAddrV4 {
        SocketAddrV4::new(self.listen, self.port_base.map_or(usual, |base| base + offset))
    }

    /// As [`SiteArgs::public`], on loopback.
    pub(crate) fn private(&self, usual: u16, offset: u16) -> SocketAddrV4 {
        let host = if self.listen.is_loopback() { self.listen } else { Ipv4Addr::LOCALHOST };
        SocketAddrV4::new(host, self.public(usual, offset).port())
    }

    /// The ports are those of a venue.
    pub(crate) fn addresses(&self) -> Addresses {
        let is_local = self.listen.is_loopback() || self.listen.is_unspecified();
        Addresses {
            order_entry: self.public(9_001, 0),
            admin: self.private(9_002, 1),
            feed: self.feed.unwrap_or(SocketAddrV4::new(GROUP, self.public(9_100, 2).port())),
            source: if is_local { Ipv4Addr::LOCALHOST } else { self.listen },
            requests: self.public(9_101, 3),
            snapshots: self.public(9_102, 4),
            api: self.public(8_080, 6),
        }
    }
}

/// Opens a TCP port, with an error that names the remedy.
pub(crate) fn bind(address: SocketAddrV4) -> Result<TcpListener> {
    let why =
        |error| format!("cannot listen on {address}: {error}; change --port-base or --listen");
    Ok(TcpListener::bind(address).map_err(why)?)
}

/// The exchange. Its processes are killed when it is dropped, and when this process dies.
#[derive(Debug)]
pub(crate) struct Local {
    children: Children,
    /// The node first.
    processes: Vec<ProcessId>,
    traders: Vec<ProcessId>,
    dir: PathBuf,
    /// After the processes, so that they have ended when it is removed.
    _temporary: Option<Scratch>,
}

impl Local {
    /// Starts a node whose logs will have some `log_bytes`.
    pub(crate) fn start(
        site: &SiteArgs,
        at: &Addresses,
        market: &Market,
        log_bytes: u64,
    ) -> Result<Self> {
        let ports = [at.order_entry, at.admin, at.snapshots].into_iter();
        for address in ports.chain((!site.no_page).then_some(at.api)) {
            bind(address)?;
        }
        let (dir, temporary) = make_directory(site.dir.as_deref())?;
        let (need, free) = (log_bytes + ((4 * SEGMENT_MIB) << 20), free_bytes(&dir)?);
        if need > free {
            let why = format!(
                "the node's logs may need {} MiB, and {} are free; name another --dir, or play \
                 less with --symbols, --from or --to",
                need >> 20,
                free >> 20
            );
            return Err(Error::in_file(&dir, why));
        }
        let children = Children::new(&dir);
        let mut local = Self {
            children,
            processes: Vec::new(),
            traders: Vec::new(),
            dir,
            _temporary: temporary,
        };
        let node_file = node_file(&local.dir, at, site.listen.is_loopback());
        let mut node = Self::command("run")?;
        node.arg("--config").arg(local.write("node.toml", &(node_file + &market.capacity))?);
        node.arg("--market").arg(local.write("market.toml", &market.text)?);
        node.arg("--secrets").arg(local.file("secrets"));
        if site.dir.is_some() {
            node.arg("--books-out").arg(local.file("node.books"));
        }
        local.run("node", node)?;
        Ok(local)
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let path = self.file(name);
        fs::write(&path, text).map_err(|error| Error::in_file(&path, error))?;
        Ok(path)
    }

    /// A subcommand of `rialto` that ends with this process.
    fn command(subcommand: &str) -> Result<Command> {
        let mut command = network::rialto()?;
        command.args([subcommand, "--child-of", &process::id().to_string()]);
        Ok(command)
    }

    /// The command that serves `subcommand` for this node; `None`, with a hint, if `program` is
    /// not installed.
    pub(crate) fn service(&self, subcommand: &str, program: &str) -> Result<Option<Command>> {
        if !env::current_exe()?.with_file_name(program).exists() {
            eprintln!(
                "{program} is missing; to build it: cargo build --release --workspace --bin {program}"
            );
            return Ok(None);
        }
        let mut command = Self::command(subcommand)?;
        command.arg("serve").arg("--config").arg(self.file("node.toml"));
        command.arg("--secrets").arg(self.file("secrets"));
        Ok(Some(command))
    }

    /// Starts a process and waits until it is ready. Returns what it says after that word.
    pub(crate) fn run(&mut self, name: &str, command: Command) -> Result<String> {
        let process = self.children.start(name, command)?;
        self.processes.push(process);
        let line = self.children.await_line(process, "ready", PATIENCE)?;
        Ok(line.trim_start_matches("ready").trim().to_owned())
    }

    /// Starts a broker of the demo, which ends with its standard input, and lets it trade.
    pub(crate) fn run_trader(&mut self, name: &str, command: Command) -> Result<()> {
        let process = self.children.start(name, command)?;
        self.children.await_line(process, "ready", PATIENCE)?;
        self.traders.push(process);
        Ok(self.children.tell(process, "go")?)
    }

    /// Starts the page and REST, which trade through `order_entry`, and prints how to use them.
    pub(crate) fn serve_page(
        &mut self,
        listen: SocketAddrV4,
        order_entry: SocketAddrV4,
        names: &[String],
    ) -> Result<()> {
        let Some(mut api) = self.service("api", API)? else { return Ok(()) };
        let (account, keys) = (WEB.account.to_string(), self.file("keys.toml"));
        let mut new_key = network::rialto()?;
        new_key
            .args(["api", "key", "--account", &account, "--scope", "trade", "--keys"])
            .arg(&keys);
        let made = new_key.output()?;
        let said = String::from_utf8_lossy(&made.stdout);
        let ["id", id, "secret", secret] = said.split_whitespace().collect::<Vec<_>>()[..] else {
            return Err(Error::in_file(&keys, String::from_utf8_lossy(&made.stderr).trim()));
        };
        api.args(["--listen", &listen.to_string(), "--connect", &order_entry.to_string()]);
        api.args(["--user", WEB.port, "--sign-in", &account, "--keys"]).arg(&keys);
        api.args(names.iter().map(|name| format!("--name={name}")));
        let link = self.run("api", api)?.replace("//0.0.0.0:", "//127.0.0.1:");
        println!("  page   {link}");
        println!("  REST   http://{}/v1  key {id}  secret {secret}", reachable(listen));
        Ok(())
    }

    /// Prints how to trade over OUCH and to follow the feed.
    pub(crate) fn introduce(
        &self,
        at: &Addresses,
        market: &Market,
        users: &[Participant],
    ) -> Result<()> {
        let [ouch, requests, snapshots] =
            [at.order_entry, at.requests, at.snapshots].map(reachable);
        for Participant { port, .. } in users {
            println!("  OUCH   {ouch}  user {port}  secret {}", self.secret(port)?);
        }
        let (user, secret) = (USER.port, self.secret(USER.port)?);
        println!(
            "  feed   {} on {}  requests {requests}  snapshots {snapshots}",
            at.feed, at.source
        );
        if at.order_entry.ip().is_unspecified() {
            println!("  hosts  others put this host's address in the place of 127.0.0.1");
            if at.source.is_loopback() {
                println!("         they get no feed without a default route, or --listen ADDRESS");
            }
        }
        println!("  files  {}", self.dir.display());
        println!(
            "  try    rialto client --connect {ouch} --user {user} --secret {secret} 'buy 100 {} market'",
            market.first_symbol
        );
        Ok(())
    }

    pub(crate) fn secret(&self, port: &str) -> Result<String> {
        Ok(rialto_admin::secret_in(&self.file("secrets"), port).map_err(|why| why.to_string())?)
    }

    pub(crate) fn login(&self, port: &str) -> Result<Credentials> {
        crate::credentials(port, &self.secret(port)?)
    }

    /// The node's process id.
    pub(crate) fn node(&self) -> u32 {
        self.children.pid(self.processes[0])
    }

    /// Waits so long. Fails if a service has ended. Traders end with the trading day, and the
    /// exchange goes on without them.
    pub(crate) fn watch(&mut self, time: Duration) -> Result<()> {
        match self.children.next_said(time) {
            Some((process, Said::End)) if self.traders.contains(&process) => {
                self.traders.retain(|trader| *trader != process);
                eprintln!("the exchange goes on, but {}", self.children.ended(process));
                Ok(())
            }
            Some((process, Said::End)) => Err(self.children.ended(process).into()),
            _ => Ok(()),
        }
    }

    /// Stops all processes in order, the node last.
    pub(crate) fn stop(mut self) -> Result<()> {
        self.traders.iter().for_each(|trader| self.children.close_input(*trader));
        for trader in &self.traders {
            if let Err(error) = self.children.join(*trader, PATIENCE) {
                eprintln!("{error}");
            }
        }
        while let Some(process) = self.processes.pop() {
            self.children.terminate(process)?;
            self.children.join(process, PATIENCE)?;
        }
        Ok(())
    }
}

/// An address to which a client of this host can connect.
pub(crate) fn reachable(address: SocketAddrV4) -> SocketAddrV4 {
    let is_any = address.ip().is_unspecified();
    if is_any { SocketAddrV4::new(Ipv4Addr::LOCALHOST, address.port()) } else { address }
}

fn make_directory(named: Option<&Path>) -> Result<(PathBuf, Option<Scratch>)> {
    let Some(dir) = named else {
        // In a container, every run has the same process id.
        let name =
            format!("rialto-{}-{}", process::id(), rialto_runtime::agent::real_time().second());
        let dir = env::temp_dir().join(name);
        let scratch = Scratch::make(&dir).map_err(|error| Error::in_file(&dir, error))?;
        return Ok((dir, Some(scratch)));
    };
    let failed = |error| Error::in_file(dir, error);
    fs::create_dir_all(dir).map_err(failed)?;
    if fs::read_dir(dir).map_err(failed)?.next().is_some() {
        return Err(Error::in_file(dir, "is not empty; remove it, or name another --dir"));
    }
    Ok((fs::canonicalize(dir).map_err(failed)?, None))
}

/// A node without snapshots, whose limits let one session send as fast as it can.
fn node_file(dir: &Path, at: &Addresses, is_loopback: bool) -> String {
    let Addresses { order_entry, admin, feed, source, requests, snapshots, .. } = at;
    let [logs, control] =
        ["logs", "control"].map(|name| toml::Value::from(&*dir.join(name).to_string_lossy()));
    let allow = if is_loopback { "127.0.0.0/8" } else { "0.0.0.0/0" };
    format!(
        "[node]\nid = 1\nname = \"local\"\nhost_checks = \"off\"\n\
         [logs]\ndirectory = {logs}\ncommand_segment_mib = {SEGMENT_MIB}\n\
         event_segment_mib = {SEGMENT_MIB}\nrefuse_orders_percent = 101\nhand_over_percent = 101\n\
         [snapshots]\nevery_commands = 0\n\
         [control]\ndirectory = {control}\n\
         [order_entry]\nbackend = \"kernel\"\nlisten = \"{order_entry}\"\nallow = [\"{allow}\"]\n\
         connections_max = 256\nconnections_per_source_max = 256\nmessages_per_second_max = 1000000\n\
         [admin]\nlisten = \"{admin}\"\n\
         [feed]\ngroup = \"{feed}\"\nsource = \"{source}\"\n\
         [recovery]\nrequests = \"{requests}\"\nsnapshots = \"{snapshots}\"\nallow = [\"{allow}\"]\n"
    )
}
