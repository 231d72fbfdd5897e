//! A venue of one host that lives as long as its command: [`Local`], for `rialto replay` and
//! `rialto sandbox`. It is founded as by `rialto init`, and its node supervises the companions.
//!
//! The lab, the harness and the benchmarks start nodes too. They share its [`NodeConfig`],
//! [`children`], [`scratch`] directories and market files.
#![expect(clippy::must_use_candidate, reason = "these functions are public for the tools alone")]
#![warn(clippy::print_stderr)]

pub mod children;
mod custom;
pub mod demo_market;
pub mod error;
mod keys;
pub mod market;
pub mod market_file;
mod node_config;
mod plan;
pub mod program;
pub mod scratch;
mod site;

use std::net::SocketAddrV4;
use std::path::{self, Path, PathBuf};
use std::process::{self, Command};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use rialto_client::Credentials;
use rialto_config::Config;
use rialto_config::secrets::{PortSecrets, write_private};
use rialto_config::venue::{Endpoint, Program};
use rialto_console::help::{warn, wrapped, wrapped_command};
use rialto_console::println;
use rialto_control_plane::founding;
use rialto_control_plane::host_files::{Place, private_directory};
use rialto_event_store::Reader;
use rialto_protocol::types::PortName;
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_runtime::counters::CounterReader;
use rialto_runtime::sys::disk::file::free_bytes;
use serde_json::{Value, json};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use self::children::{Children, ProcessId, Said};
pub use self::custom::TRADERS;
use self::error::{Error, Result};
use self::market::{Market, OPERATOR, Participant, USER, WEB};
pub use self::node_config::{NodeConfig, quoted};
pub use self::plan::Plan;
use self::plan::{NOTICE, SEGMENT_MIB, WEB_FOLDER};
use self::scratch::Scratch;
pub use self::site::{Addresses, PortBase, SiteArgs, bind, reachable};

/// Interval at which an idle command checks its stop flag.
pub const TURN: Duration = Duration::from_millis(100);
/// The line that tells a broker to enter its opening quotes again, and its answer when they rest.
pub const QUOTE: &str = "quote";
/// About as long as a cluster is without a leader.
const ELECTION: Duration = Duration::from_millis(500);
const PROCESS_TIMEOUT: Duration = Duration::from_mins(2);
/// Below the minute for which the client of a sandbox's port for faults waits.
const QUOTE_TIMEOUT: Duration = Duration::from_secs(30);
/// The width of the labels in the list of addresses.
const MARGIN: usize = 9;

/// The venue. Its processes are killed when it is dropped, and when this process dies.
#[derive(Debug)]
pub struct Local {
    children: Children,
    node: ProcessId,
    traders: Vec<ProcessId>,
    config: Config,
    dir: PathBuf,
    /// The id and the secret of the REST key.
    key: Option<[String; 2]>,
    /// Keeps the API server's link to the file of keys current.
    _keys_link: Option<Sender<()>>,
    /// After the processes, so that they have ended when these are removed.
    temporary: [Option<Scratch>; 2],
}

impl Local {
    /// Founds and starts the venue. If it has a page and REST, prints how to use them.
    pub fn start(plan: &Plan<'_>) -> Result<Self> {
        let Plan { site, at, market, .. } = plan;
        market.check_size()?;
        let ports = [at.order_entry, at.admin, at.snapshots].into_iter();
        for address in ports.chain((!site.no_page).then_some(at.api)) {
            bind(address)?;
        }
        let (dir, temporary) = make_directory(site.dir.as_deref())?;
        let need = plan.log_bytes + ((4 * SEGMENT_MIB) << 20);
        let free = free_bytes(&dir)?;
        if need > free {
            let why = format!(
                "the node's logs may need {} MiB, and {} are free; name another --dir, or play \
                 less with --symbols, --from or --to",
                need >> 20,
                free >> 20
            );
            return Err(Error::in_file(&dir, why));
        }
        let on_disk = Scratch::for_control(&dir)?;
        let control = on_disk.as_ref().map_or(&*dir, Scratch::path).join("control");
        let programs = plan.programs(free - need)?;
        let place = Place::within(&dir);
        let settings = plan.node_file(&dir, &control, &programs);
        let staff: Vec<_> = founding::STAFF.split(',').map(str::to_owned).collect();
        let market_file = market.file.clone().unwrap_or_else(|| place.market());
        let config = founding::found(&place, &settings, &market_file, &market.text, &staff)?;
        fs::rename(dir.join(founding::SECRETS_FILE), dir.join("secrets"))?;
        let key = programs.contains(&Program::Api).then(|| write_web_files(&dir)).transpose()?;
        let keys_link = key.is_some().then(|| keys::follow(&dir)).transpose()?;

        let mut children = Children::new(&dir);
        let node = start_node(&mut children, &dir, site.dir.is_some())
            .map_err(|failure| market.explain(failure))?;
        let mut local = Self {
            children,
            node,
            traders: Vec::new(),
            key: key.clone(),
            _keys_link: keys_link,
            config,
            dir,
            temporary: [temporary, on_disk],
        };
        if let Some((link, [id, secret])) =
            local.await_server(Program::Api, Endpoint::Api)?.zip(key)
        {
            print_row(&format!("  page   {}", link.replace("//0.0.0.0:", "//127.0.0.1:")));
            print_row(&format!(
                "  REST   http://{}/v1  key {id}  secret {secret}",
                reachable(at.api)
            ));
        }
        Ok(local)
    }

    /// Kills the node with its companions, and starts it without the FIX journals, which another
    /// host would lack. Returns the new link to the page. The node ends with the calling thread.
    pub fn fail_over(&mut self) -> Result<Option<String>> {
        self.children.kill(self.node)?;
        while let Some((process, said)) = self.children.next_said(PROCESS_TIMEOUT) {
            if process == self.node && matches!(said, Said::End) {
                break;
            }
        }
        thread::sleep(ELECTION);
        if let Some(venue) = self.config.venue().filter(|venue| venue.runs(Program::Fix)) {
            for file in fs::read_dir(venue.state(Program::Fix))? {
                let file = file?.path();
                if file.extension().is_some_and(|it| it == "journal") {
                    fs::remove_file(file)?;
                }
            }
        }
        fs::rename(self.file("node.log"), self.file("node-before.log"))?;
        self.node = start_node(&mut self.children, &self.dir, self.temporary[0].is_none())?;
        self.await_server(Program::Fix, Endpoint::Fix)?;
        let link = self.await_server(Program::Api, Endpoint::Api)?;
        Ok(link.map(|link| link.replace("//0.0.0.0:", "//127.0.0.1:")))
    }

    /// A file in the venue's directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// Whether the node starts this companion.
    pub fn runs(&self, program: Program) -> bool {
        self.config.venue().is_some_and(|venue| venue.runs(program))
    }

    /// Waits until a companion prints `ready URL`, which goes to the node's log, and returns the
    /// URL. `None` if the venue runs without it.
    pub fn await_server(&mut self, program: Program, at: Endpoint) -> Result<Option<String>> {
        let venue = self.config.venue().filter(|venue| venue.runs(program));
        let Some(address) = venue.map(|venue| venue.listen(at)) else { return Ok(None) };
        let is_own = |url: &&str| {
            url.split('/').nth(2).and_then(|at| at.parse::<SocketAddrV4>().ok()) == Some(address)
        };
        let began = Instant::now();
        let restarts = format!("companion.{}.restarts", program.name());
        loop {
            let has_ended = CounterReader::open(&self.config.logs().directory).is_ok_and(|node| {
                node.counters().any(|(name, count)| name == restarts && count > 0)
            });
            let log = fs::read(self.file("node.log"))?;
            let log = String::from_utf8_lossy(&log);
            let lines = log.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
            if let Some(url) = lines.filter_map(|line| line.strip_prefix("ready ")).find(is_own) {
                return Ok(Some(url.to_owned()));
            }
            if has_ended || began.elapsed() > PROCESS_TIMEOUT {
                let name = program.name();
                return Err(format!("rialto-{name} did not start; the node's log:\n{log}").into());
            }
            self.watch(TURN / 4)?;
        }
    }

    /// Starts a broker of the demo, which ends with its standard input, and lets it trade.
    pub fn run_trader(&mut self, name: &str, command: Command) -> Result<()> {
        let process = self.children.start(name, command)?;
        self.children.await_line(process, "ready", PROCESS_TIMEOUT)?;
        self.traders.push(process);
        Ok(self.children.tell(process, "go")?)
    }

    /// Has the traders quote every share, as at the start, and waits until they have. At their
    /// usual rate the books of a market that has just opened would stay empty for a while.
    pub fn quote(&mut self) -> Result<()> {
        for trader in &self.traders {
            self.children.tell(*trader, QUOTE)?;
        }
        let mut awaited = self.traders.clone();
        let began = Instant::now();
        while !awaited.is_empty() && began.elapsed() < QUOTE_TIMEOUT {
            if let Some((process, line)) = self.next_line(TURN)? {
                awaited.retain(|trader| *trader != process || line != QUOTE);
            }
            awaited.retain(|trader| self.traders.contains(trader));
        }
        if !awaited.is_empty() {
            warn("the traders have not quoted in time, so some books may still be empty");
        }
        Ok(())
    }

    /// Prints how to trade over OUCH and to follow the feed. `more` are rows about further ports.
    pub fn introduce(
        &self,
        at: &Addresses,
        market: &Market,
        users: &[Participant],
        more: &[String],
    ) -> Result<()> {
        let [ouch, requests, snapshots] =
            [at.order_entry, at.requests, at.snapshots].map(reachable);
        for Participant { port, .. } in users {
            print_row(&format!("  OUCH   {ouch}  user {port}  secret {}", self.secret(port)?));
        }
        for row in more {
            print_row(row);
        }
        let user = USER.port;
        let secret = self.secret(USER.port)?;
        print_row(&format!(
            "  feed   {} on {}  requests {requests}  snapshots {snapshots}",
            at.feed, at.source
        ));
        if market.feed_decimals != PRICE_DECIMALS {
            println!("         its prices have {} decimals", market.feed_decimals);
        }
        if at.order_entry.ip().is_unspecified() {
            println!("  hosts  others put this host's address in the place of 127.0.0.1");
            if at.source.is_loopback() {
                println!("         they get no feed without a default route, or --listen ADDRESS");
            }
        }
        print_row(&format!("  files  {}", self.dir.display()));
        let order = format!(
            "  try    RIALTO_SECRET={secret} rialto client --connect {ouch} --user {user} 'buy 100 {} market'",
            market.first_symbol
        );
        println!("{}", wrapped_command(&order, MARGIN));
        Ok(())
    }

    /// Writes the file of `--credentials`. `all` has the keys that only the caller knows.
    pub fn write_credentials(
        &self,
        site: &SiteArgs,
        at: &Addresses,
        users: &[Participant],
        mut all: Value,
    ) -> Result<()> {
        let Some(file) = &site.credentials else { return Ok(()) };
        let [ouch, requests, snapshots, api] =
            [at.order_entry, at.requests, at.snapshots, at.api].map(reachable);
        all["ouch"] = json!({"address": ouch, "user": USER.port});
        for Participant { port, .. } in users {
            all["secrets"][port] = self.secret(port)?.into();
        }
        all["feed"] = json!({
            "group": at.feed, "interface": at.source, "requests": requests, "snapshots": snapshots,
            "price_decimals": self.config.service().map(|service| service.feed.price_decimals),
        });
        if let Some([key, secret]) = &self.key {
            all["rest"] = json!({"url": format!("http://{api}"), "key": key, "secret": secret});
        }
        Ok(write_private(&path::absolute(file)?, &format!("{all:#}\n"))
            .map_err(io::Error::other)?)
    }

    /// Shows a line on the page, if the venue has one.
    pub fn announce(&self, text: &str) {
        let _no_page = write_notice(&self.dir.join(WEB_FOLDER).join(NOTICE), text);
    }

    /// A reader of the node's event log.
    pub fn events(&self) -> Result<Reader> {
        Ok(Reader::open(&self.config.logs().events()).map_err(io::Error::other)?)
    }

    /// The secret of a port.
    pub fn secret(&self, port: &str) -> Result<String> {
        Ok(rialto_admin::secret_in(&self.file("secrets"), port)?)
    }

    /// The login of a port of this venue.
    pub fn login(&self, port: &str) -> Result<Credentials> {
        credentials(port, &self.secret(port)?)
    }

    /// The node's process id.
    pub fn node(&self) -> u32 {
        self.children.pid(self.node)
    }

    /// Waits this long. Fails if the node has ended. The exchange goes on without a trader that
    /// has.
    pub fn watch(&mut self, time: Duration) -> Result<()> {
        self.next_line(time).map(drop)
    }

    /// As [`watch`](Self::watch), and returns the line if a process prints one meanwhile.
    fn next_line(&mut self, time: Duration) -> Result<Option<(ProcessId, String)>> {
        match self.children.next_said(time) {
            Some((process, Said::End)) if self.traders.contains(&process) => {
                self.traders.retain(|trader| *trader != process);
                warn(format_args!("the exchange goes on, but {}", self.children.ended(process)));
                Ok(None)
            }
            Some((process, Said::End)) => Err(self.children.ended(process).into()),
            Some((process, Said::Line(line))) => Ok(Some((process, line))),
            None => Ok(None),
        }
    }

    /// Stops the traders, and then the node with its companions.
    pub fn stop(mut self) -> Result<()> {
        self.traders.iter().for_each(|trader| self.children.close_input(*trader));
        for trader in &self.traders {
            if let Err(error) = self.children.join(*trader, PROCESS_TIMEOUT) {
                warn(error);
            }
        }
        self.children.terminate(self.node)?;
        Ok(self.children.join(self.node, PROCESS_TIMEOUT)?)
    }
}

/// Prints a row of the list of addresses.
pub fn print_row(row: &str) {
    println!("{}", wrapped(row, MARGIN));
}

/// Runs `rialto market` as the operator of the venue in a directory.
pub fn operate(dir: &Path, words: &[&str]) -> Result<String> {
    let mut command = program::rialto()?;
    command.arg("market").args(words).args(["--port", OPERATOR]);
    command.arg("--config").arg(Place::within(dir).config());
    let output = command.arg("--secrets").arg(dir.join("secrets")).output()?;
    if output.status.success() {
        return Ok(format!("{}: {}", words[0], String::from_utf8_lossy(&output.stdout)));
    }
    Err(String::from_utf8_lossy(&output.stderr).trim_start_matches("rialto:").to_owned().into())
}

fn start_node(children: &mut Children, dir: &Path, is_kept: bool) -> Result<ProcessId> {
    let mut command = program::rialto()?;
    command.args(["run", "--child-of", &process::id().to_string()]);
    command.arg("--config").arg(Place::within(dir).config());
    if is_kept {
        command.arg("--books-out").arg(dir.join("node.books"));
    }
    let node = children.start("node", command)?;
    children.await_line(node, "ready", PROCESS_TIMEOUT)?;
    Ok(node)
}

fn make_directory(named: Option<&Path>) -> Result<(PathBuf, Option<Scratch>)> {
    let Some(dir) = named else {
        let parent = path::absolute(env::temp_dir())?;
        let made = Scratch::within(&parent, "local").map_err(|why| Error::in_file(&parent, why))?;
        return Ok((made.path().to_owned(), Some(made)));
    };
    let failed = |error| Error::in_file(dir, error);
    fs::create_dir_all(dir).map_err(failed)?;
    if fs::read_dir(dir).map_err(failed)?.next().is_some() {
        return Err(Error::in_file(dir, "is not empty; remove it, or name another --dir"));
    }
    Ok((fs::canonicalize(dir).map_err(failed)?, None))
}

/// Gives the API server the secret of its port and a new key. Returns its id and secret.
fn write_web_files(dir: &Path) -> Result<[String; 2]> {
    let folder = dir.join(WEB_FOLDER);
    let port = PortName::new(WEB.port);
    private_directory(&folder)?;
    PortSecrets::read(&dir.join("secrets"))
        .and_then(|all| all.only(port.as_slice()).write_new(&folder.join("secrets")))
        .map_err(io::Error::other)?;
    let mut command = program::rialto()?;
    let keys = dir.join(keys::KEYS);
    command.args(["api", "key", "--account", &WEB.account.to_string(), "--scope", "trade"]);
    let made = command.arg("--keys").arg(&keys).output()?;
    let said = String::from_utf8_lossy(&made.stdout);
    let ["id", id, "secret", secret] = said.split_whitespace().collect::<Vec<_>>()[..] else {
        return Err(Error::in_file(&keys, String::from_utf8_lossy(&made.stderr).trim()));
    };
    fs::write(folder.join(NOTICE), "")?;
    Ok([id, secret].map(str::to_owned))
}

/// The login of a port.
pub fn credentials(port: &str, secret: &str) -> Result<Credentials> {
    let why = || "a port's name has up to 6 characters, and its secret up to 10".to_owned();
    Ok(Credentials::new(port, secret).ok_or_else(why)?)
}

/// A flag that the signals which end a command set.
pub fn stop_flag() -> io::Result<Arc<AtomicBool>> {
    let stop = Arc::default();
    for signal in [SIGHUP, SIGINT, SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    Ok(stop)
}

/// Replaces the file of `rialto api serve --notice` in one step, because the server may be reading.
pub fn write_notice(file: &Path, text: &str) -> io::Result<()> {
    let new = file.with_extension("new");
    fs::write(&new, text)?;
    fs::rename(new, file)
}
