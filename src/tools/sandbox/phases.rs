//! Moves the sandbox's market between its phases, with the commands of `rialto market`.

use std::path::Path;
use std::time::{Duration, Instant};

use clap::ValueEnum as _;
use rialto_local::error::Result;
use rialto_local::{Local, TURN, operate, program};
use serde_json::Value;

/// How long a start waits for the calendar to begin the break that is due.
const BREAK_TIMEOUT: Duration = Duration::from_secs(30);

/// A phase, as in `rialto market phase`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Phase {
    /// Orders are collected for the opening auction.
    PreOpen,
    /// The same, but orders for the opening auction are final.
    OpeningAuction,
    /// Orders trade on arrival, after an auction of the collected ones.
    Continuous,
    /// Orders are collected; the phase also ends by itself.
    VolatilityAuction,
    /// Only cancels are accepted.
    Halted,
    /// The auction after a halt; it also ends by itself.
    ReopeningAuction,
    /// Orders are collected for the closing auction.
    ClosingAuction,
    /// A closing auction trades, and then no orders are accepted.
    Closed,
}

impl Phase {
    /// The phase's word on the command line.
    pub(super) fn name(self) -> String {
        self.to_possible_value().expect("no phase is hidden").get_name().to_owned()
    }
}

/// Puts one instrument into a phase, or all that are not halted. An error gives the reason.
pub(super) fn set(dir: &Path, phase: Phase, symbol: Option<&str>) -> Result<String> {
    let name = phase.name();
    let option = symbol.map(|symbol| format!("--symbol={symbol}"));
    let mut words = vec!["phase", &name];
    words.extend(option.as_deref());
    operate(dir, &words).or_else(|refusal| {
        let obstacle = State::read(dir)?.obstacle(phase, symbol);
        Err(obstacle.map_or(refusal, Into::into))
    })
}

/// Begins continuous trading, whatever the schedule and the calendar say. An instrument's own halt
/// stays. A market that is already open is no error.
pub(super) fn open(dir: &Path) -> Result<String> {
    let mut state = State::read(dir)?;
    if !state.has_day {
        operate(dir, &["day-start"])?;
        state = State::read(dir)?;
    }
    // A break is a halt of the market, and no phase applies until that has ended.
    if state.is_market_halted() {
        operate(dir, &["resume"])?;
        state = State::read(dir)?;
    }
    if state.obstacle(Phase::Continuous, None).is_some() {
        return Ok("the market is open".to_owned());
    }
    // The answer tells if a collar has extended an auction.
    let answer = set(dir, Phase::Continuous, None)?;
    Ok(answer.replace("phase: done", "the market is open"))
}

/// Waits until the calendar has halted the market for its break. A test would otherwise trade
/// before that halt, or open the market only to see it halted.
pub(super) fn await_break(local: &mut Local) -> Result<()> {
    let began = Instant::now();
    while !State::read(&local.file(""))?.is_market_halted() && began.elapsed() < BREAK_TIMEOUT {
        local.watch(TURN)?;
    }
    Ok(())
}

/// The part of `rialto market show` that decides which phases the market can take.
struct State {
    has_day: bool,
    /// Those that are not retired.
    instruments: Vec<Instrument>,
}

struct Instrument {
    symbol: String,
    phase: String,
    /// The causes of its halt, such as "market".
    halts: Vec<String>,
}

impl State {
    fn read(dir: &Path) -> Result<Self> {
        let mut command = program::rialto()?;
        command.args(["market", "show", "--json", "--config"]).arg(dir.join("node.toml"));
        let output = command.output()?;
        let shown: Value = serde_json::from_slice(&output.stdout).map_err(|_| {
            format!("cannot read the market's phases: {}", String::from_utf8_lossy(&output.stderr))
        })?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let rows = shown["instruments"].as_array().into_iter().flatten();
        let instruments = rows.filter(|row| row["phase"] != "retired").map(|row| Instrument {
            symbol: text(&row["symbol"]),
            phase: text(&row["phase"]),
            halts: row["halts"].as_array().into_iter().flatten().map(text).collect(),
        });
        Ok(Self { has_day: !shown["day"].is_null(), instruments: instruments.collect() })
    }

    fn is_market_halted(&self) -> bool {
        self.instruments.iter().flat_map(|it| &it.halts).any(|cause| cause == "market")
    }

    /// The reason why an instrument, or the whole market, cannot take a phase.
    fn obstacle(&self, phase: Phase, symbol: Option<&str>) -> Option<String> {
        let name = phase.name();
        if !self.has_day {
            return Some("no trading day is open; `open` starts one".to_owned());
        }
        if self.is_market_halted() {
            return Some("the market is halted or has a break; `open` ends that".to_owned());
        }
        if let Some(symbol) = symbol {
            let instrument = self.instruments.iter().find(|it| it.symbol == symbol)?;
            return (instrument.phase == name)
                .then(|| format!("{symbol} is already in the phase {name}"));
        }
        let mut trading = self.instruments.iter().filter(|it| it.halts.is_empty()).peekable();
        if trading.peek().is_none() {
            return Some("every instrument is halted; `resume SYMBOL` ends its halt".to_owned());
        }
        trading
            .all(|it| it.phase == name)
            .then(|| format!("the market is already in the phase {name}"))
    }
}
