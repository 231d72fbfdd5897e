//! `rialto stat`: prints a node's counters and the errors that it has logged, and explains the
//! counters. Reads files of the node and does not connect to it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::units;
use rialto_console::counters::{Kind, Meaning, Meanings};
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::connections::ConnectionRow;
use rialto_runtime::counters::{CounterReader, CountersError, LoggedError, logged_errors, sums};
use serde_json::{Map, Value, json};

use crate::{CliError, quiet_end};

/// Arguments of `rialto stat`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto stat /dev/shm/rialto\n  \
    rialto stat /dev/shm/rialto --watch 1 | grep messages_in\n  \
    rialto stat /dev/shm/rialto --json | jq .counters\n  \
    rialto stat /dev/shm/rialto --errors\n  \
    rialto stat --connections | head\n  \
    rialto stat --describe | grep ring\n\n\
    Counters of a stage are at most 100 ms old, those of a network port at most 1 s. After a node \
    has stopped, its last values remain. Counters of order entry are shown for each shard, and as \
    sums.")]
pub struct Args {
    /// The node's logs directory [default: that of `RIALTO_CONFIG`, else of /etc/rialto/node.toml].
    directory: Option<PathBuf>,
    /// Print the counters at this interval in seconds, with their rates, until interrupted.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=3600))]
    watch: Option<u64>,
    /// Print JSON, one object per line.
    #[arg(long)]
    json: bool,
    /// Print the errors and warnings that the node has logged since its start, instead of the
    /// counters: each message once, with the time of the first and the last one and their number.
    #[arg(long, conflicts_with = "watch")]
    errors: bool,
    /// Explain each counter, instead of printing values: all of them or, with a directory, those of
    /// that node.
    #[arg(long, conflicts_with_all = ["watch", "errors"])]
    describe: bool,
    /// List the connections of order entry instead, those with the most trouble first: port, peer,
    /// round trip, retransmissions, throttling, unread and unsent bytes.
    #[arg(long, conflicts_with_all = ["describe", "errors"])]
    connections: bool,
}

/// Prints the counters.
///
/// # Errors
/// There are no counters, or standard output cannot be written. A closed pipe is not an error.
pub fn run(args: &Args) -> Result<(), CliError> {
    quiet_end(print(args, &mut io::stdout().lock()))
}

fn print(args: &Args, out: &mut impl Write) -> Result<(), CliError> {
    if args.describe {
        return describe(args, out);
    }
    let directory = &match &args.directory {
        Some(directory) => directory.clone(),
        None => {
            rialto_config::Config::load(&rialto_config::locate(None)?)?.logs().directory.clone()
        }
    };
    if args.errors {
        // Fails if this is no node's directory.
        match CounterReader::open(directory) {
            Ok(_) | Err(CountersError::Lost { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        return Ok(print_errors(&logged_errors(directory), args.json, out)?);
    }
    let mut before: Option<Reading> = None;
    loop {
        // Opened each time, because a restarted node has a new file.
        let reading = Reading::take(&CounterReader::open(directory)?);
        let rates = before.as_ref().map(|before| reading.rates_since(before));
        if args.connections {
            print_connections(directory, reading.running, args.json, out)?;
        } else if args.json {
            writeln!(out, "{}", reading.json(rates.as_deref()))?;
        } else {
            reading.text(rates.as_deref(), out)?;
        }
        out.flush()?;
        let Some(seconds) = args.watch else { return Ok(()) };
        before = Some(reading);
        thread::sleep(Duration::from_secs(seconds));
    }
}

/// Prints the explanations of all counters, or of those of a node.
fn describe(args: &Args, out: &mut impl Write) -> Result<(), CliError> {
    let meanings = Meanings::new();
    let all = |meaning: &Meaning| (meaning.name.to_owned(), meaning.kind, meaning.text.clone());
    let explained: Vec<_> = match &args.directory {
        None => meanings.all().iter().map(all).collect(),
        Some(directory) => {
            let explain = |(name, _): (String, u64)| match meanings.of(&name) {
                Some(known) => (name, known.meaning.kind, known.meaning.text.clone()),
                None => (name, Kind::Now, "unknown to this version of rialto".to_owned()),
            };
            CounterReader::open(directory)?.counters().map(explain).collect()
        }
    };
    for (name, kind, text) in explained {
        let kind = match kind {
            Kind::Rises => "rises",
            Kind::Now => "now",
        };
        if args.json {
            writeln!(out, "{}", json!({ "name": name, "kind": kind, "text": text }))?;
        } else {
            writeln!(out, "{name:<44} {kind:<5} {text}")?;
        }
    }
    Ok(())
}

fn print_connections(
    logs: &Path,
    is_running: bool,
    as_json: bool,
    out: &mut impl Write,
) -> io::Result<()> {
    let rows = ConnectionRow::read_all(logs).ok().filter(|_| is_running);
    if as_json {
        return rows.iter().flatten().try_for_each(|row| writeln!(out, "{}", json!(row)));
    }
    let Some(rows) = rows else {
        return writeln!(out, "no connections: the node has stopped, or is starting");
    };
    if rows.is_empty() {
        return writeln!(out, "no connections; in a cluster only the leader has any");
    }
    let lines = rows.iter().map(ConnectionRow::cells);
    for cells in [ConnectionRow::COLUMNS.map(str::to_owned)].into_iter().chain(lines) {
        let [port, peer, trip, again, held, unread, unsent] = cells;
        writeln!(
            out,
            "{port:<7}{peer:<21} {trip:>7} {again:>12} {held:>10} {unread:>8} {unsent:>8}"
        )?;
    }
    Ok(())
}

fn print_errors(errors: &[LoggedError], as_json: bool, out: &mut impl Write) -> io::Result<()> {
    for error in errors {
        let LoggedError { first_ns, last_ns, count, level, module, message, details } = error;
        if as_json {
            writeln!(out, "{}", json!(error))?;
            continue;
        }
        let [first, last] = [*first_ns, *last_ns].map(|time| units::show_moment(Nanos(time)));
        let times = if *count == 1 {
            format!("once at {last}")
        } else {
            format!("{count} times from {first} to {last}")
        };
        writeln!(out, "{level} {module}: {message} {details}\n    {times}")?;
    }
    if errors.is_empty() && !as_json {
        writeln!(out, "no errors or warnings since the start of the node")?;
    }
    Ok(())
}

/// All counters at one moment, with the sums of counters that exist once per shard.
struct Reading {
    node: u64,
    process: u64,
    started: Nanos,
    running: bool,
    counters: Vec<(String, u64)>,
    taken: Instant,
}

impl Reading {
    fn take(reader: &CounterReader) -> Self {
        let mut counters: Vec<_> = reader.counters().collect();
        counters.extend(sums(&counters));
        Self {
            node: reader.node(),
            process: reader.process(),
            started: reader.started(),
            running: reader.is_running(),
            counters,
            taken: Instant::now(),
        }
    }

    /// The increase of each counter per second; `None` for a gauge that fell, and after a restart.
    fn rates_since(&self, before: &Self) -> Vec<Option<u64>> {
        let nanos = self.taken.duration_since(before.taken).as_nanos().max(1);
        let same = before.process == self.process && before.started == self.started;
        let rate = |(place, (_, value)): (usize, &(String, u64))| {
            let (_, earlier) = before.counters.get(place).filter(|_| same)?;
            let rose = u128::from(value.checked_sub(*earlier)?);
            u64::try_from(rose * 1_000_000_000 / nanos).ok()
        };
        self.counters.iter().enumerate().map(rate).collect()
    }

    fn text(&self, rates: Option<&[Option<u64>]>, out: &mut impl Write) -> io::Result<()> {
        let Self { node, process, started, .. } = self;
        let state = if self.running { "running" } else { "stopped" };
        let started = units::show_moment(*started);
        writeln!(out, "node {node}, process {process}, {state}, started {started}")?;
        for (place, (name, value)) in self.counters.iter().enumerate() {
            match rates.map(|rates| rates[place]) {
                None => writeln!(out, "{name:<40} {value:>20}")?,
                Some(Some(rate)) => writeln!(out, "{name:<40} {value:>20} {rate:>14}/s")?,
                Some(None) => writeln!(out, "{name:<40} {value:>20} {:>14}", "-")?,
            }
        }
        Ok(())
    }

    fn json(&self, rates: Option<&[Option<u64>]>) -> Value {
        let names = || self.counters.iter().map(|(name, _)| name.clone());
        let values = self.counters.iter().map(|&(_, value)| Value::from(value));
        let mut object = json!({
            "node": self.node,
            "process": self.process,
            "running": self.running,
            "started_ns": self.started.0,
            "counters": names().zip(values).collect::<Map<_, _>>(),
        });
        if let Some(rates) = rates {
            let rates = rates.iter().map(|&rate| Value::from(rate));
            object["per_second"] = names().zip(rates).collect::<Map<_, _>>().into();
        }
        object
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(started: u64, values: [u64; 2], taken: Instant) -> Reading {
        let counters = ["a.count", "a.fill"].map(str::to_owned).into_iter().zip(values).collect();
        Reading { node: 1, process: 2, started: Nanos(started), running: true, counters, taken }
    }

    #[test]
    fn rates_are_per_second_and_absent_after_a_fall_or_a_restart() {
        let begin = Instant::now();
        let before = reading(5, [100, 7], begin);
        let after = reading(5, [1_100, 6], begin + Duration::from_secs(2));
        assert_eq!(after.rates_since(&before), [Some(500), None]);
        let restarted = reading(6, [1_100, 8], begin + Duration::from_secs(2));
        assert_eq!(restarted.rates_since(&before), [None, None]);
    }

    #[test]
    fn a_reading_is_shown_as_text_and_as_json() {
        let reading = reading(0, [100, 7], Instant::now());
        let mut text = Vec::new();
        reading.text(Some(&[Some(3), None]), &mut text).unwrap();
        let expected = format!(
            "node 1, process 2, running, started 1970-01-01 00:00:00.000000000\n\
             {:<40} {:>20} {:>14}/s\n{:<40} {:>20} {:>14}\n",
            "a.count", 100, 3, "a.fill", 7, "-"
        );
        assert_eq!(String::from_utf8(text).unwrap(), expected);
        assert_eq!(
            reading.json(Some(&[Some(3), None])).to_string(),
            "{\"counters\":{\"a.count\":100,\"a.fill\":7},\"node\":1,\
             \"per_second\":{\"a.count\":3,\"a.fill\":null},\
             \"process\":2,\"running\":true,\"started_ns\":0}"
        );
    }
}
