//! `rialto sandbox`: a test venue in one command, with faults on demand.
//!
//! The venue is a real one. Faults are made in front of it, by `proxy` for TCP, by `ufo` for UFO
//! and by `relay` for the feed, so no program of a real venue has a switch for them.
#![warn(clippy::print_stderr)]

mod faults;
mod phases;
mod proxy;
mod relay;
mod rules;
mod ufo;
mod users;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_config::venue::{Endpoint, Program};
use rialto_console::println;
use rialto_local::demo_market::{DemoMarket, ORDERS};
use rialto_local::error::Result;
use rialto_local::market::{Market, OPERATOR, USER};
use rialto_local::{
    Addresses, Local, Plan, SiteArgs, TURN, bind, print_row, program, reachable, stop_flag,
};
use rialto_replay::{Playback, Selection};
use rialto_runtime::sys::disk::file::free_bytes;
use serde_json::json;

use self::faults::{Control, FaultArgs, Task, Tasks};
use self::proxy::{Connections, Protocol};
use self::relay::Relay;
use self::rules::Rule;
use self::ufo::UfoProxy;
use self::users::{COPY, FIX_SESSIONS, USER_2, USER_42, USER_COPY, USERS};

/// The demo's named companies, and as many of its brokers as a market needs.
const SYMBOLS: u64 = 18;
const BROKERS: u64 = 2;
/// Bytes in both logs for an order of a broker, with its cancel or fills.
const LOG_BYTES_PER_ORDER: u64 = 768;
/// The port for faults, and its offset from `--port-base`.
const CONTROL_PORT: (u16, u16) = (9_009, 9);
/// The port for FIX, and its offset.
const FIX_PORT: (u16, u16) = (9_878, 5);

/// Arguments of `rialto sandbox`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = "Examples:\n  \
    rialto sandbox\n  \
    rialto sandbox --rate 0 --listen 0.0.0.0         empty books, open to other hosts\n  \
    rialto sandbox --market market.toml --port-base 0\n  \
    rialto sandbox --replay day.itch.gz --speed 10\n  \
    RIALTO_SECRET=SECRET rialto sandbox fault cut USER\n  \
    RIALTO_SECRET=SECRET rialto sandbox fault phase closing-auction\n\n\
    It prints its addresses and credentials, then `ready`, and runs until SIGINT or SIGTERM. \
    Nothing is encrypted. docs/connecting/sandbox.md has the accounts and the faults.")]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// Orders a second of the demo's traders; 0 leaves the books to you.
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u32).range(..=100_000))]
    #[arg(conflicts_with_all = ["replay", "speed", "from", "to", "symbols"])]
    rate: u32,
    /// Play this record in place of the demo's traders, as `rialto replay` does.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    replay: Vec<PathBuf>,
    /// Trade the instruments of this market file, by its rules. The sandbox adds its own accounts.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["replay", "with"])]
    market: Option<PathBuf>,
    /// Stop at the end of standard input, so that a test run that is killed leaves nothing behind.
    #[arg(long, hide = true, conflicts_with = "wait")]
    until_eof: bool,
    /// Turn on these rules of a real market.
    #[arg(long, value_name = "RULE", value_delimiter = ',')]
    with: Vec<Rule>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    site: SiteArgs,
    /// A host name under which the page and REST are reached, such as that of a container.
    #[arg(long, value_name = "HOST")]
    name: Vec<String>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Cause a fault in a sandbox that runs, or change its market's phase.
    Fault(FaultArgs),
}

/// Runs a sandbox until it is told to stop, or causes a fault in one.
///
/// # Errors
/// A port is taken, a record has a fault, or a process of the venue fails.
pub fn run(args: &Args) -> Result<()> {
    match &args.command {
        Some(Command::Fault(fault)) => faults::request(fault),
        None if args.replay.is_empty() => with_traders(args),
        None => with_record(args),
    }
}

fn with_record(args: &Args) -> Result<()> {
    let mut playback = Playback::open(&args.replay, &args.selection, &USERS)?;
    let stop = watch_for_stop(args)?;
    rules::add(&mut playback.market, &args.with);
    let (local, node, tasks) = open(args, &playback.market, playback.log_bytes)?;
    playback.play(&local, node.into(), &stop)?;
    stay(local, &allow(&tasks), &stop, Duration::MAX)
}

fn with_traders(args: &Args) -> Result<()> {
    if !args.selection.is_whole() {
        return Err("--speed, --from, --to, --symbols and --wait need --replay".to_owned().into());
    }
    let market = traders_market(args)?;
    let stop = watch_for_stop(args)?;
    let (mut local, node, tasks) = open(args, &market, 0)?;
    if market.begins_in_break && local.runs(Program::Days) {
        phases::await_break(&mut local)?;
    }
    // Whatever is traded stays in the logs and in the reporter's database, which is no larger.
    // Together they may take half of the free space.
    let room = free_bytes(&local.file(""))? / if local.runs(Program::Reporter) { 4 } else { 2 };
    let seconds = room.checked_div(u64::from(args.rate) * LOG_BYTES_PER_ORDER);
    for broker in (0..BROKERS).filter(|_| args.rate > 0) {
        let mut command = program::rialto()?;
        command
            .args(["demo-broker", "--returns", "--connect", &node.to_string(), "--secrets"])
            .arg(local.file("secrets"));
        if args.market.is_some() {
            command.arg("--market").arg(local.file("market.toml"));
        }
        let numbers =
            [("--broker", broker), ("--brokers", BROKERS), ("--symbols", SYMBOLS), ("--seed", 1)];
        for (name, number) in numbers
            .into_iter()
            .chain([("--rate", args.rate.into()), ("--duration", u32::MAX.into())])
        {
            command.args([name, &number.to_string()]);
        }
        local.run_trader(&format!("broker-{}", broker + 1), command)?;
    }
    let asked = allow(&tasks);
    println!("ready");
    stay(local, &asked, &stop, seconds.map_or(Duration::MAX, Duration::from_secs))
}

fn traders_market(args: &Args) -> Result<Market> {
    if let Some(path) = &args.market {
        return Market::of_file(path, &USERS, &rules::further_ports());
    }
    let demo = DemoMarket { symbols: SYMBOLS, brokers: BROKERS };
    let symbols: Vec<_> = demo.instruments().iter().map(|one| one.symbol.text()).collect();
    let brokers = usize::try_from(BROKERS).expect("small");
    let orders = usize::try_from(ORDERS).expect("small");
    let mut market = Market::with_users(demo.file(false), &symbols, brokers, orders, &USERS);
    rules::add(&mut market, &args.with);
    Ok(market)
}

/// A flag that a signal sets, or with `--until-eof` the end of standard input.
fn watch_for_stop(args: &Args) -> Result<Arc<AtomicBool>> {
    let stop = stop_flag()?;
    if args.until_eof {
        let stop = Arc::clone(&stop);
        thread::spawn(move || {
            let _ended = io::copy(&mut io::stdin(), &mut io::sink());
            stop.store(true, Ordering::Relaxed);
        });
    }
    Ok(stop)
}

/// Lets the port for faults send tasks from now on.
fn allow(tasks: &Tasks) -> Receiver<Task> {
    let (ask, asked) = mpsc::channel();
    tasks.get_or_init(|| ask);
    asked
}

/// Keeps the venue open until the flag is set, or for as long as its logs have room.
fn stay(mut local: Local, asked: &Receiver<Task>, stop: &AtomicBool, room: Duration) -> Result<()> {
    let start = Instant::now();
    while !stop.load(Ordering::Relaxed) {
        if start.elapsed() > room {
            local.stop()?;
            return Err("the logs may have half of the free space by now; start again"
                .to_owned()
                .into());
        }
        local.watch(TURN)?;
        match asked.try_recv() {
            Ok(Task::Failover(answer)) => {
                let _client_left = answer.send(local.fail_over()?);
            }
            Ok(Task::Quote(answer)) => {
                local.quote()?;
                let _client_left = answer.send(());
            }
            Err(_) => {}
        }
    }
    local.stop()
}

/// Starts the venue and prints how to use it. Also returns the node's own order-entry address.
fn open(args: &Args, market: &Market, log_bytes: u64) -> Result<(Local, SocketAddrV4, Tasks)> {
    let site = &args.site;
    let mut public = site.addresses();
    let fix = site.public(FIX_PORT.0, FIX_PORT.1);
    let control = site.public(CONTROL_PORT.0, CONTROL_PORT.1);
    let [ouch_listener, fix_listener, control_listener] =
        [public.order_entry, fix, control].map(bind);
    let ouch_listener = ouch_listener?;
    let fix_listener = fix_listener?;
    let control_listener = control_listener?;
    let inner_feed = relay::inner_group(site.private(9_011, 7));
    let inner_ufo = site.private(9_012, 8);
    let ufo = UfoProxy::serve(public.order_entry, inner_ufo)?;
    let node = Addresses {
        ufo_port: Some(inner_ufo.port()),
        order_entry: site.private(9_011, 7),
        feed: inner_feed,
        source: Ipv4Addr::LOCALHOST,
        ..public
    };
    let relay = Relay::open(inner_feed, site)?;
    public.source = relay.source;

    // These two have the TCP ports whose numbers the feed uses for UDP.
    let desk = site.private(8_090, 2);
    let metrics = site.private(9_464, 3);
    let companions = &mut vec![Program::Fix, Program::Reporter, Program::Days];
    companions.extend(bind(desk).map(|_| Program::Desk));
    companions.extend(bind(metrics).map(|_| Program::Metrics));
    let inner = site.private(9_012, 8);
    let sessions = rules::fix_sessions(&args.with);
    let tables = &format!(
        "[desk]\nlisten = \"{desk}\"\n[metrics]\nlisten = \"{metrics}\"\n[fix]\nlisten = \"{inner}\"\n\
         {sessions}"
    );
    let connections = Arc::new(Connections::default());
    connections.serve(ouch_listener, node.order_entry, Protocol::Ouch);
    let plan = Plan { site, at: node, market, log_bytes, companions, tables, names: &args.name };
    let mut local = Local::start(&plan)?;
    let subscribers = match relay.start() {
        Ok(subscribers) => subscribers,
        Err(error) => return local.stop().and(Err(error)),
    };
    local.await_server(Program::Desk, Endpoint::Desk)?;
    if local.await_server(Program::Fix, Endpoint::Fix)?.is_some() {
        connections.serve(fix_listener, inner, Protocol::Fix);
        for (port, version) in FIX_SESSIONS {
            let fix = reachable(fix);
            let password = local.secret(port)?;
            let login = format!("SenderCompID {port}  TargetCompID RIALTO  password {password}");
            print_row(&format!("  {port:<6} {fix}  {version}  {login}"));
        }
    }
    let secret = local.secret(OPERATOR)?;
    println!("  faults {}  secret {secret}", reachable(control));
    let further = [USER_42, USER_COPY, COPY];
    let mut ports: Vec<_> =
        USERS.iter().map(|it| it.port).chain(further).map(String::from).collect();
    ports.extend(market.custom_ports.iter().cloned());
    write_credentials(&local, site, &public, &ports)?;
    let dir = local.file("");
    let tasks = Tasks::default();
    Control { secret, dir, connections, ufo, ports, subscribers, tasks: Arc::clone(&tasks) }
        .serve(control_listener);
    introduce(&local, &public, market)?;
    Ok((local, node.order_entry, tasks))
}

fn write_credentials(
    local: &Local,
    site: &SiteArgs,
    public: &Addresses,
    ports: &[String],
) -> Result<()> {
    let faults = reachable(site.public(CONTROL_PORT.0, CONTROL_PORT.1));
    let mut more = json!({
        "faults": {"address": faults, "secret": local.secret(OPERATOR)?},
        "ufo": {"address": reachable(public.order_entry)},
        "sandbox": {"directory": local.file("").to_string_lossy()},
    });
    if local.runs(Program::Fix) {
        let fix = reachable(site.public(FIX_PORT.0, FIX_PORT.1));
        more["fix"] = json!({"address": fix, "target_comp_id": "RIALTO"});
    }
    // Multicast does not pass a container's published ports.
    if site.listen.is_unspecified() && public.feed.ip().is_multicast() {
        more["faults"]["feed"] = true.into();
    }
    for port in ports {
        more["secrets"][port] = local.secret(port)?.into();
    }
    local.write_credentials(site, public, &[], more)
}

/// Prints how to trade over OUCH and UFO, and to follow the feed.
fn introduce(local: &Local, public: &Addresses, market: &Market) -> Result<()> {
    let ouch = reachable(public.order_entry);
    let mut rows = Vec::new();
    for (port, what) in [(USER_42, "OUCH 4.2"), (USER_COPY, "drop copy")] {
        let secret = local.secret(port)?;
        rows.push(format!("  {port:<6} {ouch}  {what} of the firm USER  secret {secret}"));
    }
    rows.push(format!("  UFO    {ouch}  the same logins over UDP"));
    local.introduce(public, market, &[USER, USER_2], &rows)
}
