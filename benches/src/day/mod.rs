//! `rialto bench day`: a venue as `rialto init` makes it lives through a trading day.

mod brokers;
mod days;
mod flow;
#[cfg(feature = "dpdk")]
mod headline;
mod held;
mod orders;
mod processes;
mod report;
mod schedule;
mod sessions;
mod site;
mod threads;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use std::{fs, thread};

use clap::builder::ArgPredicate;
use rialto_local::scratch::temp_dir_on_disk;
use rialto_runtime::sys::file::{free_bytes, is_volatile};
use rialto_site::http::Caller;
use serde_json::json;

use self::brokers::Progress;
use self::processes::{POLL_INTERVAL, Processes};
use self::report::Day;
use self::site::Site;
use crate::commit::setup::Transport;
use crate::error::BenchError;
use crate::harness::distribution::Distributions;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{Common, report_file, scratch};
use crate::wire::ways::KernelWire;

type Failure = Box<dyn Error + Send + Sync>;

#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn failure(error: BenchError) -> Failure {
    error.to_string().into()
}

/// The network of OUCH, the feed and the echo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
enum Backend {
    /// Kernel sockets.
    Kernel,
    /// DPDK on a veth pair, with kernel sockets at the brokers' end.
    Dpdk,
    /// DPDK at both ends of shared memory: no kernel, but also no card, bus or wire.
    Memif,
}

/// The brokers wait while a gateway is further behind, so that their sessions do not time out.
const LAG_MAX: Duration = Duration::from_secs(3);
/// Disk space for an order in logs, database and archive, with a margin.
const ORDER_BYTES: u64 = 1_200;
/// The orders a second for which a search of the highest rate needs disk space.
const SEARCH_RATE: u64 = 150_000;
/// `--drop-segments` keeps this many GiB of each log.
const KEPT_GIB: u64 = 2;

/// Arguments of `rialto bench day`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench day --headline\n  \
    rialto bench day --headline --backend dpdk --transport aeron\n  \
    rialto bench day --orders 20000000 --plot day.svg\n  \
    rialto bench day --orders 1000000000 --rate 200000 --drop-segments\n  \
    rialto bench day --orders 200000 --days 30 --large\n  \
    rialto bench day --hold 5,1000,43000,215000 --plot held.svg\n  \
    rialto bench day --one-in-flight --hold 1000 --highest --backend kernel,memif\n  \
    rialto bench day --hold 43000 --backend dpdk --transport aeron")]
#[command(group(clap::ArgGroup::new("held").multiple(true).conflicts_with_all(["orders", "rate"])))]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(crate) struct Args {
    /// New orders and replaces of the day. Cancels come on top.
    #[arg(long, value_name = "N", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1_000..=10_000_000_000))]
    orders: u64,
    /// Mean orders a second. One second in twenty has five times as many.
    #[arg(long, value_name = "N", default_value_t = 43_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    rate: u64,
    /// Live through so many dates. For the last, in turns with the first of a second venue, give
    /// the cost of each program, and of reports, REST requests, a backup and a new host's database.
    #[arg(long, value_name = "N", conflicts_with_all = ["held", "drop_segments", "plot"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000))]
    days: Option<u64>,
    /// The settings of a large venue: two days on the host, and rows of only the API's orders.
    #[arg(long, conflicts_with = "drop_segments")]
    large: bool,
    /// Two empty PostgreSQL databases for the reporters, instead of their files: one for the last
    /// date, and one for the first.
    #[arg(long, value_name = "URL", num_args = 2, requires = "days")]
    database: Vec<String>,
    /// Instead of a day, time the exchange itself at these rates of orders a second, and search the
    /// highest rate: a node that spins, 32 sessions over memif, and single requests at random
    /// times. With --transport, measure the leader's own time instead [default: 43000,215000].
    #[arg(long, value_name = "RATES", value_delimiter = ',', group = "held")]
    #[arg(num_args = 0..=1, default_missing_value = "43000,215000")]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    #[arg(conflicts_with_all = [
        "hold", "one_in_flight", "highest", "api_sessions", "first_logon", "large", "drop_segments",
        "plot",
    ])]
    headline: Option<Vec<u64>>,
    /// Instead of a day, hold these rates of requests a second one after the other, and measure the
    /// latencies of OUCH, feed, FIX and REST.
    #[arg(long, value_name = "RATES", value_delimiter = ',', group = "held")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    hold: Vec<u64>,
    /// Instead of a day, send one order at a time, in turns with an echo on the same port.
    #[arg(long, group = "held")]
    one_in_flight: bool,
    /// Instead of a day, measure the full load, and search the highest rate at which OUCH, FIX and
    /// REST all keep up.
    #[arg(long, group = "held")]
    highest: bool,
    /// Send each request in a packet of its own at a random time, as many independent brokers do.
    #[arg(long, requires = "held")]
    singles: bool,
    /// Let the node spin, also where `rialto init` lets it sleep.
    #[arg(long, requires = "held")]
    spin: bool,
    /// How long each rate is held; with --headline, 10 by default.
    #[arg(long, value_name = "N", default_value_t = 60, requires = "held")]
    #[arg(default_value_if("headline", ArgPredicate::IsPresent, "10"))]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// So many of the eight OUCH sessions at those rates belong to the firm of the API.
    #[arg(long, value_name = "N", default_value_t = 0, requires = "held")]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=8))]
    api_sessions: u32,
    /// After those rates, time the first FIX logon of a port that has traded over OUCH.
    #[arg(long, requires = "held")]
    first_logon: bool,
    /// The network stacks of OUCH and the feed at those rates. Each gets a new venue. With
    /// --headline the default is `memif`, and `dpdk` means the same.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "kernel", requires = "held")]
    #[arg(default_value_if("headline", ArgPredicate::IsPresent, "memif"))]
    backend: Vec<Backend>,
    /// Hold the rates on three hosts, with this transport between them.
    #[arg(long, value_enum, requires = "held")]
    transport: Option<Transport>,
    /// Open orders that each of the ten firms may have. Its window of client order ids has eight
    /// times as many.
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(6_000..=100_000))]
    open_orders: u32,
    /// When the venue confirms an order [default: disk; with --headline, disk and then memory].
    #[arg(long, value_enum)]
    durability: Option<Durability>,
    /// A directory on the disk for the venue's files.
    #[arg(long, value_name = "DIR", default_value_os_t = temp_dir_on_disk())]
    disk: PathBuf,
    /// For a day that the disk cannot hold: drop old segments, and leave out reporter, archive,
    /// desk and restarts.
    #[arg(long)]
    drop_segments: bool,
    /// Measure the programs in this directory, such as those of an earlier release.
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Write a plot of each program's memory over the day, or of the latencies at the held rates,
    /// to this SVG file.
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    plot: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) options: Common,
}

impl Args {
    /// The durability of a single venue.
    fn durability(&self) -> Durability {
        self.durability.unwrap_or_default()
    }
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let args = &Args { seconds: args.options.at_most(args.seconds, 2), ..args.clone() };
    let mut outcome = if args.headline.is_some() { run_headline(args)? } else { run_venue(args)? };
    outcome.json["host"]["durability"] = json!(args.durability());
    Ok(outcome)
}

/// Runs a day, several days or held rates.
fn run_venue(args: &Args) -> Result<Outcome, BenchError> {
    if args.backend.contains(&Backend::Memif) && args.transport.is_some() {
        let why = "memif links the brokers to one host: with --transport, use --backend dpdk";
        return Err(BenchError::Hosts(why.to_owned()));
    }
    let is_held = !args.hold.is_empty() || args.one_in_flight || args.highest;
    let orders = if is_held {
        let fixed = args.hold.iter().sum::<u64>() * if args.transport.is_some() { 3 } else { 1 };
        args.seconds * (fixed + SEARCH_RATE * u64::from(args.highest || args.one_in_flight))
    } else {
        args.options.at_most(args.orders, 200_000)
    };
    let args = &Args { orders, ..args.clone() };
    let most = if args.drop_segments { 4 * (KEPT_GIB << 30) } else { u64::MAX };
    let need = (args.orders * args.days.map_or(1, |days| days + 1) * ORDER_BYTES).min(most);
    check_disk(&args.disk, need)?;
    if args.backend.contains(&Backend::Dpdk) && args.options.inside.is_none() {
        return crate::wire::in_lab();
    }
    let (host, folder) = (Host::probe(&[])?, scratch(&args.disk, "day")?);
    let failed = |why: Failure, log: &str| {
        let said = format!("{why}\n{}", site::last_warnings(log));
        BenchError::Program { program: "the day".to_owned(), said: said.trim_end().to_owned() }
    };
    if is_held {
        return held::run(args, folder.path(), &host).map_err(|why| failed(why, ""));
    }
    let mut site = Site::start(args, folder.path()).map_err(|why| failed(why, ""))?;
    if let Some(days) = args.days {
        return days::run(args, days, &mut site, &host)
            .map_err(|why| failed(why, &site.venue.log_text(1)));
    }
    let day = live(args, &mut site).map_err(|why| failed(why, &site.venue.log_text(1)))?;
    if let Some(path) = &args.plot {
        fs::write(path, day.plot(&host)).map_err(BenchError::file(path))?;
    }
    Ok(day.outcome(args, &host))
}

fn check_disk(disk: &Path, need: u64) -> Result<(), BenchError> {
    if is_volatile(disk).map_err(BenchError::file(disk))? {
        return Err(BenchError::NoDisk(disk.to_owned()));
    }
    let free = free_bytes(disk).map_err(BenchError::file(disk))?;
    if free < need {
        return Err(BenchError::NoRoom { path: disk.to_owned(), need, free });
    }
    Ok(())
}

#[cfg(feature = "dpdk")]
fn run_headline(args: &Args) -> Result<Outcome, BenchError> {
    if args.backend.contains(&Backend::Kernel) {
        let why = "--headline measures DPDK; for kernel sockets use --hold RATES --singles --spin";
        return Err(BenchError::Hosts(why.to_owned()));
    }
    check_disk(&args.disk, headline::log_bytes(args))?;
    if args.durability.is_none() {
        return headline::run_with_each_durability(args);
    }
    // Before a cluster serves, it connects to its service address through the kernel. That must not
    // reach a host of this machine's networks.
    if args.transport.is_some() && args.options.inside.is_none() {
        return crate::wire::in_lab();
    }
    let folder = scratch(&args.disk, "day")?;
    headline::run(args, folder.path()).map_err(|why| BenchError::Program {
        program: "the headline benchmark".to_owned(),
        said: why.to_string().trim_end().to_owned(),
    })
}

#[cfg(not(feature = "dpdk"))]
fn run_headline(_: &Args) -> Result<Outcome, BenchError> {
    Err(BenchError::Hosts("--headline needs a build with DPDK".to_owned()))
}

fn trade(
    args: &Args,
    site: &Site,
    caller: &Caller,
    processes: &mut Processes,
) -> Result<(Progress, Distributions, Duration), Failure> {
    let (fix, rest) = brokers::connect(&site.venue, caller)?;
    let entry = site::order_entry(&site.venue);
    let ouch = brokers::log_in(&site.venue, |from| KernelWire::connect(entry, from))?;
    let (progress, start) = (Progress::default(), Instant::now());
    let brokers = thread::scope(|scope| {
        let threads = [
            ("ouch", scope.spawn(|| brokers::ouch(ouch, args, &progress))),
            ("fix", scope.spawn(|| brokers::fix(fix, &progress))),
            ("rest", scope.spawn(|| brokers::rest(rest, &progress))),
        ];
        let mut watched = Ok(());
        while watched.is_ok() && !threads.iter().any(|(_, thread)| thread.is_finished()) {
            thread::sleep(POLL_INTERVAL);
            watched = processes.sample((100 * progress.orders.load(Relaxed) / args.orders).min(99));
            let is_awaited = |name: &str| args.drop_segments || matches!(name, "fix" | "api");
            progress.must_wait.store(processes.lag(is_awaited) > LAG_MAX, Relaxed);
        }
        progress.is_over.store(true, Relaxed);
        let times = threads.map(|(name, thread)| match thread.join().expect("it does not panic") {
            Ok(times) => Ok((name.to_owned(), times)),
            Err(error) => Err(Failure::from(format!("the {name} broker: {error}"))),
        });
        watched.and_then(|()| times.into_iter().collect())
    })?;
    Ok((progress, brokers, start.elapsed()))
}

fn live(args: &Args, site: &mut Site) -> Result<Day, Failure> {
    let caller = brokers::caller(&site.venue)?;
    let mut processes = Processes::of(site)?;
    let (progress, brokers, trading) = trade(args, site, &caller, &mut processes)?;
    processes.end_trading()?;
    let feed_messages = site.stop_subscriber()?;
    if !args.drop_segments {
        processes.restart_companions()?;
    }
    site.stop_and_compare_books()?;
    if !args.drop_segments {
        processes.restart_node(site)?;
        processes.close(site)?;
    }
    let [orders, cancels] = [progress.orders, progress.cancels].map(|count| count.load(Relaxed));
    let (stored, programs) = (site.stored(), processes.measured());
    Ok(Day { orders, cancels, feed_messages, trading, brokers, programs, stored })
}
