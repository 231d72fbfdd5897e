//! The venue of the day, founded and run by the commands that an operator uses.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto::config::venue::{Endpoint, Program};
use rialto_harness::{Running, Venue, VenuePlan, output, signal};

use super::Failure;
use super::args::{Backend, VenueOptions};
use super::held::HeldRates;
use super::processes::POLL_INTERVAL;
use crate::commit::setup::Transport;
use crate::harness::programs::exe;
use crate::wire::step::Feed;

pub(super) const SYMBOLS: usize = 100;
/// Accounts of each firm.
pub(super) const ACCOUNTS: u32 = 10;
pub(super) const OUCH_FIRMS: u32 = 8;
pub(super) const FIX_FIRM: u32 = OUCH_FIRMS;
pub(super) const REST_FIRM: u32 = FIX_FIRM + 1;
/// The OUCH sessions of the headline figures.
pub(super) const HEADLINE_SESSIONS: u32 = 32;
pub(super) const TIMEOUT: Duration = Duration::from_mins(1);

/// The brokers' address in the network of the DPDK port.
pub(super) const BROKERS: Ipv4Addr = Ipv4Addr::new(10, 9, 5, 2);
/// The node echoes connections from these ports, which the kernel never chooses by itself.
pub(super) const ECHO_PORTS: Range<u16> = 18_200..18_300;

/// The days that a large venue keeps.
pub(super) const KEPT_DAYS: usize = 2;
/// `--drop-segments` keeps this many GiB of each log.
const KEPT_GIB: u64 = 2;
/// Disk space for an order in logs, database and archive, with a margin.
const ORDER_BYTES: u64 = 1_200;

/// The OUCH ports of the market. By default each firm has one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OuchPorts {
    /// This many of the ports belong to the firm of the API instead.
    pub(super) of_api_firm: u32,
    /// Whether the firms share [`HEADLINE_SESSIONS`] ports instead.
    pub(super) is_headline: bool,
}

/// A lone venue, and a process that subscribes to its feed.
pub(super) struct SubscribedVenue {
    pub(super) subscriber: Running,
    pub(super) venue: Venue,
    /// Where backups put the archived days.
    pub(super) copies: String,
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

/// The port of a session of the headline figures. They belong to the OUCH firms in turns.
pub(super) fn session_port(session: u32) -> String {
    format!("SESS{session}")
}

pub(super) fn code(firm: u32) -> String {
    format!("FRM{}", char::from(b'A' + firm.to_le_bytes()[0]))
}

fn market(open_orders: u32, ouch: OuchPorts) -> Result<String, Failure> {
    let mut text = "[[currency]]\ncode = 'USD'\ncash_decimals = 4\n\
        [[port]]\nname = 'OPER01'\nfirm = 'FRMA'\nkind = 'admin'\n\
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
        let sessions = if firm == REST_FIRM { 1 + ouch.of_api_firm } else { 1 };
        let open_orders_max = open_orders * sessions;
        writeln!(text, "[[firm]]\ncode = '{}'\nopen_orders_max = {open_orders_max}", code(firm))?;
        let owner = if firm < ouch.of_api_firm { REST_FIRM } else { firm };
        let (code, first) = (code(owner), account(firm, 0));
        let mut ports = vec![port(firm)];
        if ouch.is_headline && firm < OUCH_FIRMS {
            ports =
                (firm..HEADLINE_SESSIONS).step_by(OUCH_FIRMS as usize).map(session_port).collect();
        }
        for port in ports {
            writeln!(
                text,
                "[[port]]\nname = '{port}'\nfirm = '{code}'\nkind = 'order_entry'\n\
                 disconnect = 'keep'\ndefault_account = {first}"
            )?;
        }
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
            Err(_) if start.elapsed() < TIMEOUT => thread::sleep(POLL_INTERVAL / 5),
            result => return result,
        }
    }
}

pub(super) fn last_warnings(log: &str) -> String {
    let warnings: Vec<_> = log.lines().filter(|line| !line.contains("INFO")).collect();
    warnings[warnings.len().saturating_sub(10)..].join("\n")
}

pub(super) fn start_node(venue: &mut Venue) -> Result<(), Failure> {
    Ok(venue.open(1, &["--books-out", &venue.path("node.books")])?)
}

pub(super) fn plan(
    options: &VenueOptions,
    ouch: OuchPorts,
    folder: &Path,
) -> Result<VenuePlan, Failure> {
    let program = match &options.programs {
        Some(directory) => std::path::absolute(directory.join("rialto"))?,
        None => exe().map_err(|error| error.to_string())?.with_file_name("rialto"),
    };
    let mut plan = VenuePlan::of_bench(program, std::path::absolute(folder)?)
        .market(market(options.open_orders, ouch)?)
        .init_arguments(&["--api-firm", &code(REST_FIRM)])
        .settings("order_entry.messages_per_second_max = 1000000\napi.rate = 0")
        .settings(&options.durability().setting());
    if options.drop_segments {
        let kept = format!("retention = {{ keep = 'needed', gib = {KEPT_GIB}, load_test = true }}");
        plan = plan.only(&[Program::Api, Program::Fix, Program::Metrics]).settings(&kept);
    }
    if options.large {
        let (copies, firm) = (copies(folder)?, code(REST_FIRM));
        plan = plan.settings(&format!(
            "archive = {{ keep_days = {KEPT_DAYS}, copies = {copies:?} }}\n\
             reporter.firms = ['{firm}']\nretention.disk_percent = 0"
        ));
    }
    Ok(plan)
}

fn copies(folder: &Path) -> Result<String, Failure> {
    Ok(std::path::absolute(folder.join("copies"))?.display().to_string())
}

/// Starts the venue of held rates, with the shared memory of Aeron's feed in `memory`. With a veth
/// pair this process must be in a lab.
pub(super) fn start_held(
    held: &HeldRates<'_>,
    backend: Backend,
    folder: &Path,
    memory: &Path,
) -> Result<Venue, Failure> {
    let ouch = OuchPorts { of_api_firm: held.loads.api_sessions, is_headline: false };
    let plan = plan(held.venue, ouch, folder)?.run_argument(echo_argument());
    let plan = match held.transport {
        None => plan,
        Some(Transport::Udp) => plan.hosts(3),
        Some(Transport::Multicast) => plan.hosts(3).transport(rialto_harness::Transport::Multicast),
        Some(Transport::Aeron) => plan
            .hosts(3)
            .transport(rialto_harness::Transport::Aeron)
            .init_arguments(&["--transport=aeron"])
            .settings(&format!("recovery.aeron.shared_memory = '{}'", memory.display()))
            // Aeron knows an interface only by its first address.
            .settings("recovery.source = '127.0.0.1'"),
    };
    let card = |device: &str| format!("--dpdk={device}@10.9.5.1/24");
    let plan = match backend {
        Backend::Kernel => plan,
        Backend::Dpdk => plan
            .backend(rialto_harness::Backend::Cards)
            .init_arguments(&[&card("net_af_packet0,iface=card1")]),
        Backend::Memif => plan.init_arguments(&[&card(&memif("server"))]),
    };
    let plan = if held.loads.spin { plan.settings("placement.idle = 'spin'") } else { plan };
    Ok(Venue::try_start(&plan)?)
}

/// The argument of `rialto run` with which it echoes [`ECHO_PORTS`].
pub(super) fn echo_argument() -> String {
    format!("--bench-echo={}-{}", ECHO_PORTS.start, ECHO_PORTS.end - 1)
}

/// The device of one end of the shared memory.
pub(super) fn memif(role: &str) -> String {
    format!("net_memif0,role={role},socket=rialto-day-{}", std::process::id())
}

pub(super) fn order_entry(venue: &Venue) -> SocketAddrV4 {
    let SocketAddr::V4(address) = venue.public(Endpoint::OrderEntry) else {
        unreachable!("a venue has only IPv4")
    };
    address
}

impl VenueOptions {
    /// The disk space that the venue needs for this many orders.
    pub(super) fn bytes_for(&self, orders: u64) -> u64 {
        let most = if self.drop_segments { 4 * (KEPT_GIB << 30) } else { u64::MAX };
        (orders * ORDER_BYTES).min(most)
    }
}

impl SubscribedVenue {
    /// `database` is the URL of a PostgreSQL database for the reporter, instead of its file.
    pub(super) fn start(
        options: &VenueOptions,
        database: Option<&str>,
        folder: &Path,
    ) -> Result<Self, Failure> {
        let mut plan = plan(options, OuchPorts::default(), folder)?;
        if let Some(database) = database {
            plan = plan.settings(&format!("reporter.database = {database:?}"));
        }
        let mut venue = Venue::try_prepare(&plan)?;
        let (group, requests) = (venue.feed().to_string(), format!("{}:18101", venue.ip(1)));
        venue.configure(1, &format!("feed.source = '127.0.0.1'\nrecovery.requests = '{requests}'"));
        start_node(&mut venue)?;
        let mut feed = venue.command(1, &["feed", "--group", &group, "--recover", &requests]);
        feed.args(["--from-start", "--quiet", "--json", "--books-out", &venue.path("feed.books")]);
        Ok(Self {
            subscriber: Running::spawn(&mut feed, &venue.folder.join("1.log"))?,
            venue,
            copies: copies(folder)?,
        })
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
        stop(self.venue.node(1));
        self.venue.kill(1);
        let books = ["node.books", "feed.books"].map(|name| self.venue.path(name));
        Ok(output(self.venue.command(1, &["books-diff"]).args(books)).map(drop)?)
    }

    pub(super) fn archived(&self) -> usize {
        let days = entries(&self.venue.directory(1).join("archive"));
        days.filter(|day| day.path().join("manifest.json").exists()).count()
    }

    /// The bytes in each directory of the venue that can grow with the day.
    pub(super) fn stored(&self) -> BTreeMap<&'static str, u64> {
        let parts =
            ["logs/commands", "logs/events", "logs/snapshots", "reporter", "archive", "fix", "api"];
        parts.map(|part| (part, bytes_below(&self.venue.directory(1).join(part)))).into()
    }
}

/// Without a time limit, which the end of a long day may exceed.
pub(super) fn stop(program: &mut Running) {
    if program.status().is_none() {
        signal(program.id(), "TERM");
    }
    while program.status().is_none() {
        thread::sleep(POLL_INTERVAL);
    }
}

fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

pub(super) fn bytes_below(directory: &Path) -> u64 {
    let own = |entry: &fs::DirEntry| entry.metadata().map_or(0, |metadata| metadata.len());
    entries(directory).map(|entry| own(&entry) + bytes_below(&entry.path())).sum()
}
