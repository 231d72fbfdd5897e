//! The market and the settings of the checked venue.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::faults::Fault;
use crate::hosts::{HOSTS, Storage, leader_candidates};
use crate::records::now;
use crate::upkeep::KEPT_DATES;
use crate::{Arguments, Durability, Threads};

/// The address that follows the leader.
pub(crate) const SERVICE: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The clients' own address, which `lab.sh` gives them.
pub(crate) const CLIENTS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 100);
pub(crate) const FEED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9_100);
/// Of OUCH over TCP, and of UFO over UDP.
pub(crate) const OUCH_PORT: u16 = 9_001;
pub(crate) const RECOVERY_PORT: u16 = 9_101;
pub(crate) const FIX_PORT: u16 = 9_878;
pub(crate) const API_PORT: u16 = 8_080;

/// As `init` places the agents on a server. Its three hosts share a few cores here, so they sleep.
const THREADS: &str = "placement.idle_sleep_us = 1000\nplacement.threads = [\
    { agents = ['order_entry'] }, { agents = ['sequencer'] }, { agents = ['engine'] }, \
    { agents = ['market_data', 'admin'] }]\n";
const SLOW_TICKS: &str = "cluster.tick_ms = 20\ncluster.heartbeat_ms = 100\n";
const ONE_THREAD: &str = "placement.threads = [\
    { agents = ['order_entry', 'sequencer', 'engine', 'market_data', 'admin'] }]\n";

/// Seconds between two trading days.
pub(crate) const NIGHT: u64 = 2;
/// Seconds without a leader after which trading resumes by an auction.
pub(crate) const OUTAGE_S: u64 = 20;
/// Trading days in the calendar.
const DAYS: u64 = 90;
/// Trading days of this length fill 24 hours, so the calendar has no end.
pub(crate) const DAY_SECONDS_MAX: u64 = 86_400 / DAYS - NIGHT;

/// The brokers' way to a host. `None` is the service address, or else each of the hosts in turn.
pub(crate) fn address(host: Option<u32>, port: u16) -> SocketAddr {
    static TURN: AtomicUsize = AtomicUsize::new(0);
    if let Some(host) = host {
        return (Ipv4Addr::from_bits(Ipv4Addr::new(10, 9, 0, 10).to_bits() + host), port).into();
    }
    let candidates = leader_candidates(SERVICE, port);
    candidates[TURN.fetch_add(1, Ordering::Relaxed) % candidates.len().min(HOSTS.len())]
}

/// A client of the venue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Party {
    pub(crate) name: &'static str,
    pub(crate) port: &'static str,
    pub(crate) firm: &'static str,
    /// 0 for a drop copy.
    pub(crate) account: u32,
}

pub(crate) const OUCH: Party = Party { name: "OUCH", port: "BETA01", firm: "BETA", account: 2001 };
pub(crate) const UFO: Party = Party { name: "UFO", port: "BETA03", firm: "BETA", account: 2003 };
pub(crate) const FIX: Party = Party { name: "FIX", port: "ALFA01", firm: "ALFA", account: 1001 };
/// Its port is the one that `rialto init` adds.
pub(crate) const REST: Party = Party { name: "REST", port: "API", firm: "ALFA", account: 1002 };
pub(crate) const QUICKFIX: Party =
    Party { name: "QuickFIX", port: "ALFA03", firm: "ALFA", account: 1003 };
pub(crate) const COPY: Party =
    Party { name: "drop copy", port: "ALFACC", firm: "ALFA", account: 0 };
/// This party does not trade. Its keys and secrets are revoked.
pub(crate) const SPARE: Party =
    Party { name: "spare", port: "ALFA04", firm: "ALFA", account: 1004 };

/// This party has stop orders, and orders that are good till canceled.
pub(crate) const PARKER: Party =
    Party { name: "parker", port: "BETA02", firm: "BETA", account: 2002 };

/// This party sends bursts. Its firm is that of the API and the drop copy, which cannot skip its
/// orders.
pub(crate) const BURSTER: Party =
    Party { name: "burster", port: "ALFA05", firm: "ALFA", account: 1005 };

/// This party sends orders only while its firm is stopped, and uses up that firm's limit at the
/// node.
pub(crate) const OUCH_RUNAWAY: Party =
    Party { name: "OUCH runaway", port: "ALFA06", firm: "ALFA", account: 1006 };
/// As `OUCH_RUNAWAY`, over FIX. It has its own firm, so that no other session is logged out for its
/// flood.
pub(crate) const FIX_RUNAWAY: Party =
    Party { name: "FIX runaway", port: "GAMA01", firm: "GAMA", account: 4001 };

/// The ports of the brokers that enter orders at a steady rate.
const LOAD: [&str; 16] = [
    "LOAD01", "LOAD02", "LOAD03", "LOAD04", "LOAD05", "LOAD06", "LOAD07", "LOAD08", "LOAD09",
    "LOAD10", "LOAD11", "LOAD12", "LOAD13", "LOAD14", "LOAD15", "LOAD16",
];

/// The brokers of `--brokers`.
pub(crate) fn load(arguments: &Arguments) -> impl Iterator<Item = Party> {
    let party = |(account, port)| Party { name: port, port, firm: "LOAD", account };
    (3_001..).zip(LOAD).map(party).take(arguments.brokers.into())
}

/// Size of the tmpfs of a host's logs, with a KiB for each order of those brokers, and
/// room for bursts.
pub(crate) fn disk_mib(arguments: &Arguments) -> u64 {
    let seconds = arguments.soak.unwrap_or(arguments.minutes * 60);
    let has_bursts = arguments.may_cause(&[Fault::SlowFix, Fault::SlowApi, Fault::SlowReporter]);
    384 + u64::from(has_bursts) * 4 * arguments.minutes
        + u64::from(arguments.brokers) * arguments.rate * seconds / 1_024
}

/// A drop copy of the same firm as [`COPY`], which replays the day over OUCH.
pub(crate) const REPLAYER: &str = "ALFARP";

/// The market's administrative port.
pub(crate) const OPERATOR: &str = "OPER01";

/// Hours east of UTC of the market's time zone. A run begins there between two and three o'clock,
/// so no date ends in its first 21 hours.
static EAST: LazyLock<u64> = LazyLock::new(|| (26 - now() / 3_600_000 % 24) % 24);

/// The market file's calendar: short days from now on.
pub(crate) fn calendar(day_seconds: u64) -> String {
    let local = (now() / 1_000 + *EAST * 3_600) % 86_400;
    let time = |at: u64| format!("{:02}:{:02}:{:02}", at / 3_600, at / 60 % 60, at % 60);
    let begins = (0..DAYS).map(|day| (local + day * (day_seconds + NIGHT)) % 86_400);
    let mut hours: Vec<_> =
        begins.map(|at| format!("{}-{}", time(at), time(at + day_seconds))).collect();
    hours.sort();
    format!(
        "[calendar]\nweekdays = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']\n\
         hours = {hours:?}\n"
    )
}

/// The table of a party's order-entry port.
pub(crate) fn port(Party { port, firm, account, .. }: Party) -> String {
    format!(
        "[[port]]\nname = '{port}'\nfirm = '{firm}'\nkind = 'order_entry'\n\
         disconnect = 'keep'\ndefault_account = {account}\n"
    )
}

/// The market file without a calendar, and without the port of the API.
pub(crate) fn market(arguments: &Arguments) -> String {
    let east = *EAST;
    let zone = if east <= 14 { format!("-{east}") } else { format!("+{}", 24 - east) };
    let zone =
        if arguments.file_system.is_some() { "UTC".into() } else { format!("Etc/GMT{zone}") };
    let mut text = format!(
        "time_zone = '{zone}'\n\
         [[currency]]\ncode = 'USD'\ncash_decimals = 4\n\
         [[instrument]]\nsymbol = 'ACME'\ncurrency = 'USD'\ntick_size = '0.01'\n\
         reference_price = '25.00'\nissuer_account = 1004\n\
         [[firm]]\ncode = 'ALFA'\nopen_orders_max = 40000\n\
         [[firm]]\ncode = 'BETA'\nopen_orders_max = 10000\n\
         [[firm]]\ncode = 'GAMA'\nopen_orders_max = 2000\n\
         [[firm]]\ncode = 'LOAD'\nopen_orders_max = 10000\n\
         [[port]]\nname = '{OPERATOR}'\nfirm = 'BETA'\nkind = 'admin'\n"
    );
    let parties =
        [FIX, OUCH, UFO, REST, QUICKFIX, SPARE, PARKER, BURSTER, OUCH_RUNAWAY, FIX_RUNAWAY]
            .into_iter()
            .chain(load(arguments));
    for party @ Party { port, firm, account, .. } in parties {
        let _infallible = writeln!(
            text,
            "[[account]]\nnumber = {account}\nfirm = '{firm}'\nstatus = 'approved'\n\
             cash = {{ USD = '90000000000.00' }}\nshares = {{ ACME = 1000000000 }}"
        );
        if port != REST.port {
            text += &self::port(party);
        }
    }
    let copy =
        |port| format!("[[port]]\nname = '{port}'\nfirm = '{}'\nkind = 'drop_copy'\n", COPY.firm);
    text + &[COPY.port, REPLAYER].map(copy).concat()
}

/// Additions to the `node.toml` that `rialto init` writes. Segments are small so that old ones are
/// retired within minutes, and all clients have one address, so its rate is not limited.
pub(crate) fn settings(arguments: &Arguments) -> String {
    let has_disks = arguments.file_system.is_some();
    let retires =
        has_disks || arguments.faults.is_empty() || arguments.faults.contains(&Fault::Image);
    format!(
        "{}cluster.election_ms = {}\n\
         logs.command_segment_mib = 1\nlogs.event_segment_mib = 1\n\
         snapshots.every_commands = {}\n\
         retention.keep = '{}'\n\
         capacity = {{ orders = 65536, ports = 64, accounts = 64, instruments = 64 }}\n\
         feed.group = '{FEED}'\n\
         recovery = {{ requests = '0.0.0.0:{RECOVERY_PORT}', allow = ['{CLIENTS}'] }}\n\
         order_entry.messages_per_second_max = 1000000\n\
         order_entry.ufo_port = {OUCH_PORT}\n\
         api.rate = 0\nnode.outage_s = {OUTAGE_S}\nnode.reopening_s = 2\n{}{}",
        log_settings(arguments),
        arguments.election_ms,
        if has_disks { 1_000 } else { 5_000 },
        if retires { "needed" } else { "all" },
        match arguments.threads {
            Some(Threads::One) => ONE_THREAD,
            None if !arguments.dpdk_aeron => "",
            _ => THREADS,
        },
        if arguments.may_cause(&[Fault::FlipBit, Fault::ZeroBlock]) {
            "logs.scrub_pause_s = 2\n"
        } else {
            ""
        },
    )
}

/// The durability, and the limits of the disk: a run in the machine's directory must not depend on
/// how full that is.
pub(crate) fn log_settings(arguments: &Arguments) -> String {
    let durability = if arguments.durability == Durability::Disk { "disk" } else { "memory" };
    let limits = match arguments.storage() {
        Storage::Directory => "logs.refuse_orders_percent = 101\nlogs.hand_over_percent = 101\n",
        Storage::Tmpfs | Storage::Device => "",
    };
    format!("logs.durability = '{durability}'\n{limits}")
}

/// Further settings of hosts with block devices. `copies` is the storage of the backups' days.
pub(crate) fn disk_settings(arguments: &Arguments, copies: &Path) -> String {
    format!(
        "archive = {{ keep_days = {KEPT_DATES}, copies = {} }}\n{}",
        serde_json::Value::from(copies.to_string_lossy()),
        // Fewer heartbeats leave more of the machine to the upkeep.
        if arguments.election_ms.is_multiple_of(500) { SLOW_TICKS } else { "" },
    )
}
