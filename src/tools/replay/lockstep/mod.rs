//! `--lockstep`: a discrete-event simulation of the real engine and one program, in the record's
//! time.
//!
//! Nothing that the program does reaches the engine before the order latency has passed. So one
//! turn covers that span, and the engine runs through it while the program thinks. The result is
//! that of a turn for each message.

mod account;
mod exchange;
mod plot;
mod program;
mod wire;

use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rialto_client::lockstep::{END, Item, OUCH, TIME};
use rialto_local::market::USER;
use rialto_protocol::wire::ouch::Inbound;
use rialto_runtime::sys::disk::file::sync_output;

use self::account::Account;
use self::exchange::Exchange;
use self::program::Program;
use self::wire::Wire;
use crate::cursor::Cursor;
use crate::error::{Error, Result};
use crate::market::of_record;
use crate::progress::Progress;
use crate::summary::{Summary, look_ahead_remedy};
use crate::units::{DAY, SECOND, clock, exact_clock, fixed};

/// ITCH's timestamp has 48 bits.
const RECORD_MAX: u64 = 3 * DAY;
/// Of the program's messages on their way: a million orders.
const IN_FLIGHT_BYTES_MAX: usize = 64 << 20;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Lockstep")]
pub(crate) struct Options {
    /// Run PROGRAM against the engine in the record's time, with the same result in every run.
    #[arg(long, requires = "program")]
    #[arg(conflicts_with_all = ["speed", "wait", "verify", "connect", "stay", "credentials"])]
    #[arg(conflicts_with_all = ["listen", "port_base", "feed", "dir"])]
    pub(crate) lockstep: bool,
    /// The time that a message of the feed takes to the program, in ns, us, ms or s.
    #[arg(long, value_name = "TIME", default_value = "100us", value_parser = latency)]
    #[arg(requires = "lockstep")]
    feed_latency: u64,
    /// The time that an order takes to the engine, and its answer back.
    #[arg(long, value_name = "TIME", default_value = "100us", value_parser = latency)]
    #[arg(requires = "lockstep")]
    order_latency: u64,
    /// The fee of a resting order in basis points; a rebate is negative.
    #[arg(long, value_name = "BP", default_value = "0", allow_negative_numbers = true)]
    #[arg(requires = "lockstep")]
    maker_bp: String,
    /// The fee of an incoming order in basis points; it cannot be negative.
    #[arg(long, value_name = "BP", default_value = "0", allow_negative_numbers = true)]
    #[arg(requires = "lockstep")]
    taker_bp: String,
    /// Write the program's fills to this CSV file.
    ///
    /// The file is overwritten. Its columns are time (the record's, at the engine), symbol, side,
    /// shares, price, fee, liquidity, order (the user reference number), match and position (after
    /// the fill).
    #[arg(long, value_name = "FILE", requires = "lockstep")]
    fills: Option<PathBuf>,
    /// Plot its profit and position in this SVG file.
    #[arg(long, value_name = "FILE", requires = "lockstep")]
    plot: Option<PathBuf>,
    /// Play a record that lacks the orders from before its start, although the program then sees
    /// the future: those orders are inferred from their later fills and cancels.
    #[arg(long, requires = "lockstep")]
    allow_look_ahead: bool,
    /// End the run if the program thinks for this long at a time.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, requires = "lockstep")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// The strategy and its arguments.
    ///
    /// If it exits early with status 0, the run ends there with a summary. Only the program itself
    /// is killed, so a wrapper script should exec it. PYTHONHASHSEED is 0 unless you set it.
    #[arg(last = true, requires = "lockstep")]
    program: Vec<OsString>,
}

/// Nanoseconds. Even a latency of 0 takes one, so that an answer is later than its cause.
fn latency(text: &str) -> Result<u64, &'static str> {
    let units = [("ns", 0), ("us", 3), ("\u{b5}s", 3), ("ms", 6), ("s", 9)];
    let parsed =
        units.iter().find_map(|(unit, digits)| fixed(text.strip_suffix(unit)?.trim(), *digits));
    let nanos = parsed.map(|(nanos, _)| nanos).or((text == "0").then_some(0));
    let nanos = nanos.filter(|nanos| *nanos <= 60 * SECOND);
    nanos
        .map(|nanos| nanos.max(1))
        .ok_or("a time of at most 60s with its unit, such as 50us or 1.5ms")
}

pub(crate) fn run(
    options: &Options,
    files: &[PathBuf],
    mut cursor: Cursor<'_>,
    to: Option<u64>,
    stop: &AtomicBool,
) -> Result<Summary> {
    if cursor.survey.last.max(cursor.span.0) > RECORD_MAX {
        return Err("lockstep plays at most three days; add --to 72:00".to_owned().into());
    }
    if !options.allow_look_ahead && cursor.survey.books.iter().any(|book| book.has_look_ahead) {
        let remedy = look_ahead_remedy(cursor.record.format);
        return Err(format!(
            "the record lacks the orders that rest at its start, and inferring them from later \
             messages would show the program the future: {remedy}, or add --allow-look-ahead"
        )
        .into());
    }
    let identity = |path: &PathBuf| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    let inputs = files.iter().cloned().chain(options.program.iter().map(PathBuf::from));
    let mut taken: Vec<_> = inputs.filter_map(|path| identity(&path)).collect();
    for output in options.fills.iter().chain(&options.plot) {
        if identity(output).is_some_and(|it| taken.contains(&it)) {
            return Err(Error::in_file(output, "is in use by this run; write to another file"));
        }
        fs::write(output, "").map_err(|why| Error::in_file(output, why))?;
        taken.extend(identity(output));
    }
    let mut market = of_record(cursor.survey, &[USER]);
    market.charge(&options.maker_bp, &options.taker_bp);
    let end = to.unwrap_or(cursor.survey.last).min(RECORD_MAX);
    let account = Account::new(options.fills.as_deref(), end - cursor.span.0)?;
    let latencies = [options.feed_latency, options.order_latency];
    let exchange = Exchange::open(&market, latencies.map(Wire::new), account, &mut cursor)?;
    let program =
        Program::start(&options.program, Duration::from_secs(options.timeout.into()), stop)?;
    // The program starts when the books reach it.
    let orders = Wire::new(options.order_latency);
    let now = cursor.span.0 + options.feed_latency;
    let mut run =
        Run { cursor, exchange, program, orders, timer: None, now, end, turn: Vec::new() };
    if let Err(why) = run.play().and_then(|()| run.program.finish())
        && !run.cursor.is_stopped()
    {
        return Err(format!(
            "at {} of the record: {why}",
            run.cursor.record.moment(run.now, exact_clock)
        )
        .into());
    }
    let Run { cursor, exchange: Exchange { answers, account, .. }, program, .. } = run;
    let mut summary = Summary::of(&cursor, &answers, None);
    account.close(&cursor, options.plot.as_deref(), &mut summary)?;
    for output in options.fills.iter().chain(&options.plot) {
        sync_output(output).map_err(|why| Error::in_file(output, why))?;
    }
    let checksum = format!("{:08x}", program.checksum());
    let _infallible =
        writeln!(summary.text, "{checksum:>11}  checksum of all messages to and from the program");
    summary.json["program"]["checksum"] = checksum.into();
    Ok(summary)
}

struct Run<'a> {
    cursor: Cursor<'a>,
    exchange: Exchange,
    program: Program<'a>,
    /// From the program to the engine.
    orders: Wire,
    timer: Option<u64>,
    /// The program's time at the start of the current turn.
    now: u64,
    /// The last time at which the engine takes an input.
    end: u64,
    turn: Vec<u8>,
}

impl Run<'_> {
    fn play(&mut self) -> Result<()> {
        let mut progress = Progress::new();
        while let Some(wake) = self.next_turn()? {
            self.now = wake;
            let is_there = self.tell()?;
            while self.step(wake + self.orders.latency)? {}
            let horizon = self.horizon();
            let answer = if is_there { self.program.hear()? } else { None };
            let Some(answer) = answer else { return Ok(()) };
            self.timer = read_answer(answer, (wake, horizon), &mut self.orders)?;
            let Cursor { record, survey, played, skipped, .. } = &self.cursor;
            progress.show(|| ((*played, survey.messages - skipped), record.moment(wake, clock)));
        }
        self.turn.clear();
        self.cursor.reach(self.end);
        let time = self.cursor.span.1.max(self.horizon());
        Item { kind: END, time, message: &[] }.append_to(&mut self.turn);
        self.program.tell(&mut self.turn).map(drop)
    }

    /// Runs the engine until all messages of the next turn are sent. Returns when that begins.
    fn next_turn(&mut self) -> Result<Option<u64>> {
        let timer = self.timer.filter(|time| *time <= self.end);
        loop {
            let [feed, ouch] = &self.exchange.wires;
            let wake = earliest([feed.arrival(), ouch.arrival(), timer]).map(|it| it.max(self.now));
            let lead = self.orders.latency.saturating_sub(feed.latency);
            if !self.step(wake.map_or(u64::MAX, |wake| wake + lead))? {
                return Ok(wake.filter(|_| !self.cursor.is_stopped()));
            }
        }
    }

    /// Gives the engine its next input. Returns false if none is due by `limit`.
    fn step(&mut self, limit: u64) -> Result<bool> {
        let recorded = self.cursor.peek()?.map(|event| event.time);
        let ordered = self.orders.arrival();
        let input = earliest([recorded, ordered, Some(self.exchange.timer())])
            .filter(|time| *time <= limit.min(self.end) && !self.cursor.is_stopped());
        let Some(time) = input else { return Ok(false) };
        // At the same time, the record comes first.
        if input == recorded {
            self.exchange.play(time, &mut self.cursor)?;
        } else {
            let order = if input == ordered { self.orders.pop() } else { None };
            self.exchange.take(time, order.map(|it| it.message), &mut self.cursor)?;
        }
        Ok(true)
    }

    /// The last nanosecond of the current turn.
    const fn horizon(&self) -> u64 {
        self.now + self.orders.latency - 1
    }

    /// Sends the current turn. Returns false if the program has left.
    fn tell(&mut self) -> Result<bool> {
        let horizon = self.horizon();
        self.turn.clear();
        loop {
            // At the same time, OUCH comes first.
            let wires = self.exchange.wires.iter_mut().rev();
            let due = wires.filter(|wire| wire.arrival().is_some_and(|time| time <= horizon));
            let Some(item) = due.min_by_key(|wire| wire.arrival()).and_then(Wire::pop) else {
                break;
            };
            Item { time: item.time.max(self.now), ..item }.append_to(&mut self.turn);
        }
        Item { kind: TIME, time: horizon, message: &[] }.append_to(&mut self.turn);
        self.program.tell(&mut self.turn)
    }
}

fn earliest(times: [Option<u64>; 3]) -> Option<u64> {
    times.into_iter().flatten().min()
}

/// Sends the orders of the program's turn on their way, and returns its timer.
fn read_answer(
    mut items: &[u8],
    (mut now, horizon): (u64, u64),
    orders: &mut Wire,
) -> Result<Option<u64>, String> {
    let mut timer = None;
    while !items.is_empty() {
        let item = Item::first_of(items).ok_or("the program sent an item that is cut off")?;
        items = &items[item.size()..];
        match item {
            Item { kind: TIME, time, .. } => timer = Some(time.max(horizon + 1)),
            Item { kind: OUCH, time, message } if time <= horizon => {
                Inbound::parse(message)
                    .map_err(|why| format!("the program sent no OUCH 5.0: {why}"))?;
                now = now.max(time);
                orders.push(OUCH, now, message);
            }
            Item { kind: OUCH, .. } => {
                return Err("the program dated a message after its turn".into());
            }
            Item { kind, .. } => {
                return Err(format!("the program sent an item of the unknown kind {kind:#04x}"));
            }
        }
    }
    if orders.bytes() > IN_FLIGHT_BYTES_MAX {
        return Err(
            "the program has a million orders on their way; does it answer each answer?".into()
        );
    }
    Ok(timer)
}

/// Reads bytes as a program's turn: for fuzzing.
pub(crate) fn dry_run(items: &[u8]) {
    let _nonsense = read_answer(items, (0, RECORD_MAX), &mut Wire::new(1));
}
