//! The venue of the day, founded and run by the commands that an operator uses.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto::config::venue::Endpoint;
use rialto::config::{CONFIG_VARIABLE, Config};
use rialto_site::{Running, signal};

use super::{Args, Failure, KEPT_GIB, LOOK};
use crate::harness::programs::{exe, said, tied};
use crate::wire::step::Feed;

pub(super) const SYMBOLS: usize = 100;
/// Accounts of each firm.
pub(super) const ACCOUNTS: u32 = 10;
pub(super) const OUCH_FIRMS: u32 = 8;
pub(super) const FIX_FIRM: u32 = OUCH_FIRMS;
const REST_FIRM: u32 = FIX_FIRM + 1;
pub(super) const PATIENCE: Duration = Duration::from_mins(1);

pub(super) struct Site {
    pub(super) node: Running,
    pub(super) subscriber: Running,
    pub(super) config: Config,
    pub(super) ouch: SocketAddr,
    pub(super) fix: SocketAddr,
    pub(super) api: SocketAddr,
    shell: Shell,
}

/// Runs `rialto` in the bench's directory.
struct Shell {
    program: PathBuf,
    folder: PathBuf,
}

pub(super) fn symbol(rank: usize) -> String {
    if rank == 0 { "ACME".to_owned() } else { format!("S{rank:03}") }
}

pub(super) const fn account(firm: u32, index: u32) -> u32 {
    1_000 * (firm + 1) + index
}

pub(super) fn port(firm: u32) -> String {
    format!("PORT{firm}")
}

fn code(firm: u32) -> String {
    format!("FRM{}", char::from(b'A' + firm.to_le_bytes()[0]))
}

fn market(open_orders_max: u32) -> Result<String, Failure> {
    let mut text = "[[currency]]\ncode = 'USD'\ncash_decimals = 4\n\
        [[fee]]\naccount = 1000\nmaker_bp = '-0.20'\ntaker_bp = '0.30'\n\
        [[tick_table]]\nname = 'day'\nsteps = [\
        { from = '0', below = '200', tick = '0.01' }, { from = '200', tick = '0.05' }]\n"
        .to_owned();
    let mut shares = String::new();
    for symbol in (0..SYMBOLS).map(symbol) {
        writeln!(shares, "shares.{symbol} = 1000000000")?;
        writeln!(
            text,
            "[[instrument]]\nsymbol = '{symbol}'\ncurrency = 'USD'\ntick_table = 'day'\n\
             reference_price = '25.00'\nband_bps = 1500\ndaily_limit_bps = 3000"
        )?;
    }
    for firm in 0..=REST_FIRM {
        let (code, port, first) = (code(firm), port(firm), account(firm, 0));
        writeln!(
            text,
            "[[firm]]\ncode = '{code}'\nopen_orders_max = {open_orders_max}\n\
             [[port]]\nname = '{port}'\nfirm = '{code}'\nkind = 'order_entry'\n\
             disconnect = 'keep'\ndefault_account = {first}"
        )?;
        for number in first..first + ACCOUNTS {
            writeln!(
                text,
                "[[account]]\nnumber = {number}\nfirm = '{code}'\nstatus = 'approved'\n\
                 cash.USD = '90000000000.00'\n{shares}"
            )?;
        }
    }
    Ok(text)
}

/// Repeats an attempt while a program starts.
pub(super) fn retry<T>(mut attempt: impl FnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    let start = Instant::now();
    loop {
        match attempt() {
            Err(_) if start.elapsed() < PATIENCE => thread::sleep(LOOK / 5),
            result => return result,
        }
    }
}

pub(super) fn last_warnings(folder: &Path) -> String {
    let log = fs::read_to_string(folder.join("log")).unwrap_or_default();
    let warnings: Vec<_> = log.lines().filter(|line| !line.contains("INFO")).collect();
    warnings[warnings.len().saturating_sub(10)..].join("\n")
}

impl Shell {
    fn command(&self, words: &str) -> Command {
        let mut command = tied(&self.program);
        command.args(words.split(' ')).current_dir(&self.folder);
        command.env(CONFIG_VARIABLE, self.folder.join("venue/node.toml"));
        command
    }

    fn run(&self, words: &str) -> Result<String, Failure> {
        Ok(said(&mut self.command(words)).map_err(|error| error.to_string())?)
    }

    fn start_node(&self) -> Result<Running, Failure> {
        Ok(Running::start(
            &mut self.command("run --books-out node.books"),
            &self.folder.join("log"),
        )?)
    }
}

impl Site {
    pub(super) fn start(args: &Args, folder: &Path) -> Result<Self, Failure> {
        let program = match &args.programs {
            Some(directory) => std::path::absolute(directory.join("rialto"))?,
            None => exe().map_err(|error| error.to_string())?.with_file_name("rialto"),
        };
        let shell = Shell { program, folder: std::path::absolute(folder)? };
        // Addresses of its own, so that a venue or another bench may run on this host.
        let [low, high, ..] = std::process::id().to_le_bytes();
        let (ip, group) =
            (Ipv4Addr::new(127, high, low, 200), format!("239.254.{high}.{low}:18100"));
        let mut settings = format!(
            "order_entry.messages_per_second_max = 1000000\napi.rate = 0\n\
             feed = {{ group = '{group}', source = '127.0.0.1' }}\n\
             recovery.requests = '{ip}:18101'\n"
        );
        if args.drop_segments {
            writeln!(settings, "venue.without = ['reporter', 'days', 'desk']")?;
            writeln!(
                settings,
                "retention = {{ keep = 'needed', gib = {KEPT_GIB}, load_test = true }}"
            )?;
        }
        fs::write(folder.join("settings.toml"), settings)?;
        fs::write(folder.join("market.toml"), market(args.open_orders)?)?;
        shell.run(&format!(
            "init --market market.toml --settings settings.toml --directory venue --address {ip} \
             --port-base 18000 --api-firm {}",
            code(REST_FIRM)
        ))?;
        let node = shell.start_node()?;
        let mut feed = shell.command(&format!(
            "feed --group {group} --recover {ip}:18101 --from-start --quiet --json --books-out \
             feed.books"
        ));
        let subscriber = Running::spawn(&mut feed, &folder.join("log"))?;
        let config = Config::load(&shell.folder.join("venue/node.toml"))?;
        let venue = config.venue().ok_or("init has made no venue")?;
        let [ouch, fix, api] =
            [Endpoint::OrderEntry, Endpoint::Fix, Endpoint::Api].map(|at| venue.public(at).into());
        Ok(Self { node, subscriber, config, ouch, fix, api, shell })
    }

    pub(super) fn secret(&self, firm: u32) -> Result<String, Failure> {
        Ok(rialto_site::secret(&self.shell.folder.join("venue/secrets.txt"), &port(firm))?)
    }

    pub(super) fn api_key(&self) -> Result<[String; 2], Failure> {
        let words = format!("api key --scope trade --account {}", account(REST_FIRM, 0));
        let key = retry(|| self.shell.run(&words))?;
        match key.split_whitespace().collect::<Vec<_>>()[..] {
            ["id", id, "secret", secret] => Ok([id, secret].map(str::to_owned)),
            _ => Err("`rialto api key` has printed no key".into()),
        }
    }

    /// Returns the number of the feed's messages, if none is missing.
    pub(super) fn stop_subscriber(&mut self) -> Result<u64, Failure> {
        stop(&mut self.subscriber);
        match Feed::heard(self.subscriber.await_line("\"feed_gaps\""))
            .map_err(|it| it.to_string())?
        {
            Feed { gaps: 0, messages } => Ok(messages),
            Feed { gaps, .. } => Err(format!("the subscriber's feed has {gaps} gaps").into()),
        }
    }

    pub(super) fn stop_and_compare_books(&mut self) -> Result<(), Failure> {
        stop(&mut self.node);
        self.shell.run("books-diff node.books feed.books").map(drop)
    }

    pub(super) fn start_node(&mut self) -> Result<(), Failure> {
        self.node = self.shell.start_node()?;
        Ok(())
    }

    pub(super) fn end_day(&self) -> Result<(), Failure> {
        self.shell.run("market day-end").map(drop)
    }

    pub(super) fn is_archived(&self) -> bool {
        let mut days = entries(&self.shell.folder.join("venue/archive"));
        days.any(|day| day.path().join("manifest.json").exists())
    }

    /// The bytes in each directory of the venue that can grow with the day.
    pub(super) fn stored(&self) -> BTreeMap<&'static str, u64> {
        let parts =
            ["logs/commands", "logs/events", "logs/snapshots", "reporter", "archive", "fix", "api"];
        parts.map(|part| (part, bytes_below(&self.shell.folder.join("venue").join(part)))).into()
    }
}

impl Drop for Site {
    /// In order, so that no companion writes while the directory is removed.
    fn drop(&mut self) {
        stop(&mut self.node);
    }
}

fn stop(program: &mut Running) {
    if program.status().is_none() {
        signal(program.id(), "TERM");
    }
    while program.status().is_none() {
        thread::sleep(LOOK);
    }
}

pub(super) fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

fn bytes_below(directory: &Path) -> u64 {
    let own = |entry: &fs::DirEntry| entry.metadata().map_or(0, |metadata| metadata.len());
    entries(directory).map(|entry| own(&entry) + bytes_below(&entry.path())).sum()
}
