//! `rialto bench replay`: plays an ITCH file through a live node at full speed, next to the bare
//! reading of the file. A file ten times as long shows that memory does not follow the file, and
//! one with many symbols how long a large market takes to start. In lockstep, a Rust program
//! hears every message, and the Python example trades.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeMap;
use std::env;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::process::{self, Command};
use std::time::Instant;

use rialto::cli::replay::count_messages;
use rialto::client::{BookBuilder, Update, Venue};
use rialto_harness::{Port, Rng};
use serde_json::{Value, json};

use crate::error::BenchError;
use crate::harness::figures::{Better, Figure, Figures, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{beside, said};
use crate::harness::{Common, scratch};

/// Symbols of the played files, and the orders that rest on each side of each.
const SYMBOLS: u16 = 500;
const RESTING: usize = 40;
/// Orders rest up to this many cents from a symbol's middle price.
const DEPTH: usize = 20;
const CENT: u32 = 100;

/// Arguments of `rialto bench replay`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Example:\n  rialto bench replay --json\n\n\
    The files and the node's logs are in TMPDIR, and take some 400 bytes for each message of the \
    long file.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Messages of the short file. The long one has ten times as many.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..))]
    messages: u64,
    /// Symbols of the large market.
    #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u16).range(1..))]
    symbols: u16,
    /// Rounds of the short file.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// A Python with the package `rialto`. Without one, its figures are left out.
    #[arg(long, default_value = "python3")]
    python: String,
    /// Be the program of a lockstep replay.
    #[arg(long, hide = true)]
    hear: bool,
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    if args.hear {
        hear();
    }
    let host = Host::probe(&[0])?;
    let directory = scratch(env::temp_dir(), "replay")?;
    let make = |name: &str, symbols, messages| {
        let path = directory.path().join(name);
        write_day(&path, symbols, messages, 1_000).map_err(BenchError::file(&path)).map(|()| path)
    };
    let messages = args.options.at_most(args.messages, 200_000);
    let short = make("short.itch", SYMBOLS, messages)?;
    let mut reads = Vec::new();
    let mut rounds = Vec::new();
    for _ in 0..args.options.at_most(args.rounds, 1) {
        let start = Instant::now();
        let count = count_messages(std::slice::from_ref(&short))?;
        reads.push(float(count) / start.elapsed().as_secs_f64());
        rounds.push(play(&short)?);
    }
    let long = [play(&make("long.itch", SYMBOLS, 10 * messages)?)?];
    let large = [play(&make("large.itch", args.symbols, 2 * u64::from(args.symbols))?)?];

    let at = |run: &Value, key: &str| run.pointer(key).and_then(Value::as_f64).unwrap_or(0.0);
    let each = |runs: &[Value], key: &str| Figure::lower(runs.iter().map(|run| at(run, key)));
    let rate = |runs: &[Value], steps: &[&str]| {
        let millis =
            |run| steps.iter().map(|step| at(run, &format!("/milliseconds/{step}"))).sum::<f64>();
        Figure::higher(runs.iter().map(|run| at(run, "/messages") * 1e3 / millis(run).max(1.0)))
    };
    let mut figures: Figures = [
        ("read_per_s", Figure::higher(reads)),
        ("played_per_s", rate(&rounds, &["play"])),
        ("long_played_per_s", rate(&long, &["play"])),
        ("long_whole_per_s", rate(&long, &["survey", "start", "play"])),
        ("memory_kib", each(&rounds, "/memory_kib/replay")),
        ("long_memory_kib", each(&long, "/memory_kib/replay")),
        ("node_memory_kib", each(&rounds, "/memory_kib/node")),
        ("long_node_memory_kib", each(&long, "/memory_kib/node")),
        ("large_start_ms", Figure::once(Better::Lower, at(&large[0], "/milliseconds/start"))),
    ]
    .map(|(name, figure)| (name.to_owned(), figure))
    .into();
    let sparse = directory.path().join("sparse.itch");
    write_day(&sparse, 1, messages / 10, 1_000_000).map_err(BenchError::file(&sparse))?;
    lockstep(args, "", &short, messages, &mut figures)?;
    lockstep(args, "sparse_", &sparse, messages / 10, &mut figures)?;
    let mut json = json!({"host": host, "messages": messages, "large_symbols": args.symbols});
    let mut text =
        format!("{messages} messages; long: ten times as many; large: {} symbols\n", args.symbols);
    for (name, figure) in &figures {
        json[name] = figure.value.into();
        let _infallible = writeln!(text, "{name:28} {:>12.0}", figure.value);
    }
    Ok(Outcome::new(&host, json, text, &figures))
}

/// Decodes an ITCH file, and does nothing else.
const DECODE: &str = "import sys, rialto
def run(data, at=0):
    while at < len(data):
        end = at + 2 + data[at + 1]
        rialto.itch.decode(data[at + 2:end])
        at = end
run(open(sys.argv[1], 'rb').read())";

/// Adds the rates of whole commands, with their start and the check of the record.
fn lockstep(
    args: &Args,
    prefix: &str,
    file: &Path,
    messages: u64,
    figures: &mut Figures,
) -> Result<(), BenchError> {
    let replay = |program: &Command| {
        let mut command = beside("rialto")?;
        command.arg("replay").arg(file).args(["--lockstep", "--"]);
        command.arg(program.get_program()).args(program.get_args());
        Ok::<_, BenchError>(command)
    };
    let python = |code: &str, argument: &Path| {
        let mut command = Command::new(&args.python);
        command.args(["-c", code]).arg(argument);
        command
    };
    let mut runs = vec![("lockstep", replay(beside("rialto-bench")?.args(["replay", "--hear"]))?)];
    if said(&mut python("import rialto.itch", file)).is_ok() {
        let example = python(include_str!("../../examples/market_maker.py"), "S1".as_ref());
        runs.extend([("python", replay(&example)?), ("python_decode", python(DECODE, file))]);
    }
    for (name, mut command) in runs {
        let rates = (0..args.options.at_most(args.rounds, 1)).map(|_| {
            let start = Instant::now();
            said(&mut command).map(|_| float(messages) / start.elapsed().as_secs_f64())
        });
        let rates = rates.collect::<Result<Vec<_>, _>>()?;
        figures.insert(format!("{prefix}{name}_per_s"), Figure::higher(rates));
    }
    Ok(())
}

/// Builds the books, and fails if a message contradicts them.
fn hear() -> ! {
    let mut venue = Venue::connect().expect("a replay");
    let mut books = BookBuilder::new();
    while let Some(update) = venue.receive().expect("a replay") {
        if let Update::Feed(message) = update {
            books.apply(message);
        }
    }
    process::exit((books.anomalies() > 0 || books.orders() == 0).into())
}

/// Plays a file on a node of its own, and returns the summary.
fn play(file: &Path) -> Result<Value, BenchError> {
    // A loopback address and a feed that no other exchange of this host has.
    let claim = Port::claim();
    let (port, [high, low]) = (claim.address.port(), claim.address.port().to_be_bytes());
    let mut command = beside("rialto")?;
    command.arg("replay").arg(file).args(["--speed", "max", "--no-page", "--json"]);
    command.args([
        "--listen",
        &format!("127.{high}.{low}.1"),
        "--feed",
        &format!("239.9.9.9:{port}"),
    ]);
    let line = said(&mut command)?.lines().last().unwrap_or_default().to_owned();
    let parsed = serde_json::from_str::<Value>(&line);
    let summary = parsed.map_err(|source| BenchError::Speech { line: line.clone(), source })?;
    // A rate counts only if the node did what the file says.
    let executions =
        ["visible", "hidden"].map(|kind| summary[format!("{kind}_executions")].as_u64());
    let is_faithful = [&summary["mended"], &summary["rejected"]] == [&json!({}); 2]
        && summary["trades"].as_u64() == executions.into_iter().sum();
    if !is_faithful {
        return Err(BenchError::Program { program: format!("{command:?}"), said: line });
    }
    Ok(summary)
}

/// Writes a made-up day: each message changes a random side of a random book. Once the books are
/// full, 43 % are adds and 40 % deletes, and the rest replaces, executions and partial cancels.
fn write_day(path: &Path, symbols: u16, messages: u64, gap_ns: u64) -> io::Result<()> {
    let mut out = BufWriter::new(File::create(path)?);
    let mut random = Rng::new(1);
    // By symbol and side: the shares of each order, by its distance from the middle and its id.
    let mut sides = vec![BTreeMap::<(u32, u64), u32>::new(); 2 * usize::from(symbols)];
    let below = |random: &mut Rng, end| u32::try_from(random.index(end)).expect("a small number");
    for (id, first) in (1..=messages).zip(0..) {
        let at = if first < sides.len() { first } else { random.index(sides.len()) };
        let orders = &mut sides[at];
        let is_buy = at.is_multiple_of(2);
        let locate = u16::try_from(at / 2 + 1).expect("a symbol's number");
        let symbol = format!("S{locate:<7}");
        let middle = (2_000 + u32::from(locate)) * CENT;
        let price = |away: u32| if is_buy { middle - away * CENT } else { middle + away * CENT };
        let mut put =
            |kind: u8, fields: &[&[u8]]| write_message(&mut out, kind, locate, id * gap_ns, fields);
        let away = 1 + below(&mut random, DEPTH);
        let shares = 100 * (1 + below(&mut random, 5));
        let new_shares = shares.to_be_bytes();
        let new_price = price(away).to_be_bytes();
        let choice = random.index(100);
        let is_full = orders.len() >= RESTING;
        if orders.is_empty() || choice >= 14 && !is_full {
            let side = if is_buy { b"B" } else { b"S" };
            put(b'A', &[&id.to_be_bytes(), side, &new_shares, symbol.as_bytes(), &new_price])?;
            orders.insert((away, id), shares);
            continue;
        }
        let place = if choice < 3 { 0 } else { random.index(orders.len()) };
        let (&key, &open) = orders.iter().nth(place).expect("an order of the side");
        let old = key.1.to_be_bytes();
        match choice {
            3 => put(
                b'P',
                &[&[0; 8], b"B", &new_shares, symbol.as_bytes(), &middle.to_be_bytes(), &old],
            )?,
            4 | 5 if open > 1 => {
                put(b'X', &[&old, &(open / 2).to_be_bytes()])?;
                orders.insert(key, open - open / 2);
            }
            _ => {
                orders.remove(&key);
                match choice {
                    0..3 => put(b'E', &[&old, &open.to_be_bytes(), &id.to_be_bytes()])?,
                    6..14 => {
                        put(b'U', &[&old, &id.to_be_bytes(), &new_shares, &new_price])?;
                        orders.insert((away, id), shares);
                    }
                    _ => put(b'D', &[&old])?,
                }
            }
        }
    }
    out.flush()
}

/// Writes a message, this many nanoseconds after the open.
fn write_message(
    out: &mut impl Write,
    kind: u8,
    locate: u16,
    nanos: u64,
    fields: &[&[u8]],
) -> io::Result<()> {
    let time = (34_200_000_000_000 + nanos).to_be_bytes();
    let message =
        [&[kind][..], &locate.to_be_bytes(), &[0; 2], &time[2..], &fields.concat()].concat();
    out.write_all(&u16::try_from(message.len()).expect("a short message").to_be_bytes())?;
    out.write_all(&message)
}
