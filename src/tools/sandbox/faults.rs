//! The sandbox's port for faults, and its client. A request is one line, the secret and the words
//! of a [`Fault`]; the answer is one line that begins with `ok` or `error`. The word `feed` in
//! place of a fault subscribes to the feed, for clients that multicast does not reach.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{env, thread};

use clap::Parser as _;
use rialto_console::println;
use rialto_local::error::Result;
use rialto_local::operate;
use rialto_protocol::types::{PortName, Symbol};

use super::phases::{self, Phase};
use super::proxy::Connections;
use super::relay::Subscribers;
use super::ufo::UfoProxy;

const REQUEST_BYTES_MAX: u64 = 256;
/// Each request has a thread, which a silent client must not hold for long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, clap::Parser)]
#[command(name = "fault", no_binary_name = true, term_width = 0)]
enum Fault {
    /// Drop the next datagrams of the feed that have messages.
    Drop { datagrams: u64 },
    /// Drop the next UFO datagrams that a port sends, except heartbeats.
    DropRequests {
        #[arg(value_parser = port)]
        port: String,
        datagrams: u64,
    },
    /// Drop the next UFO datagrams that are sent to a port, except heartbeats.
    DropAnswers {
        #[arg(value_parser = port)]
        port: String,
        datagrams: u64,
    },
    /// Close the connection of a port without a logout. Over UFO, nothing passes until a login.
    Cut {
        #[arg(value_parser = port)]
        port: String,
    },
    /// Delay all that a port sends; 0 ends the delay.
    Delay {
        #[arg(value_parser = port)]
        port: String,
        #[arg(value_parser = clap::value_parser!(u64).range(..=60_000))]
        milliseconds: u64,
    },
    /// Halt trading in a symbol.
    Halt {
        #[arg(value_parser = symbol)]
        symbol: String,
    },
    /// End a halt, with an auction of one second.
    Resume {
        #[arg(value_parser = symbol)]
        symbol: String,
    },
    /// Begin continuous trading: outside the market's hours, in a break, or after the day's end.
    Open,
    /// Put the market into a phase, which starts or ends an auction.
    Phase {
        /// The phase.
        phase: Phase,
        /// Only this instrument.
        #[arg(value_parser = symbol)]
        symbol: Option<String>,
    },
    /// Undo the trade with this match number.
    Bust { match_number: u64 },
    /// Lose the host: all connections end, and the exchange goes on from its log.
    Failover,
}

fn symbol(name: &str) -> Result<String, &'static str> {
    let name = name.to_uppercase();
    Symbol::new(&name).map(|_| name).ok_or("at most 8 ASCII characters")
}

fn port(name: &str) -> Result<String, &'static str> {
    let name = name.to_uppercase();
    PortName::new(&name).map(|_| name).ok_or("at most 6 ASCII characters")
}

/// Arguments of `rialto sandbox fault`.
#[derive(Debug, clap::Args)]
pub(super) struct FaultArgs {
    /// The sandbox's address for faults.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9009")]
    connect: String,
    /// The secret that the sandbox printed for faults [default: the variable `RIALTO_SECRET`].
    #[arg(long)]
    secret: Option<String>,
    #[command(subcommand)]
    fault: Fault,
}

/// Asks a sandbox for a fault, and prints its answer.
pub(super) fn request(args: &FaultArgs) -> Result<()> {
    let secret = args.secret.clone().or_else(|| env::var("RIALTO_SECRET").ok());
    let secret =
        secret.ok_or_else(|| "give the sandbox's secret for faults in RIALTO_SECRET".to_owned())?;
    let words = match &args.fault {
        Fault::Drop { datagrams } => format!("drop {datagrams}"),
        Fault::DropRequests { port, datagrams } => format!("drop-requests {port} {datagrams}"),
        Fault::DropAnswers { port, datagrams } => format!("drop-answers {port} {datagrams}"),
        Fault::Cut { port } => format!("cut {port}"),
        Fault::Delay { port, milliseconds } => format!("delay {port} {milliseconds}"),
        Fault::Halt { symbol } => format!("halt {symbol}"),
        Fault::Resume { symbol } => format!("resume {symbol}"),
        Fault::Open => "open".to_owned(),
        Fault::Phase { phase, symbol } => {
            format!("phase {} {}", phase.name(), symbol.as_deref().unwrap_or_default())
        }
        Fault::Bust { match_number } => format!("bust {match_number}"),
        Fault::Failover => "failover".to_owned(),
    };
    let mut answer = String::new();
    let asked = TcpStream::connect(&args.connect).and_then(|mut stream| {
        stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        stream.write_all(format!("{secret} {words}\n").as_bytes())?;
        BufReader::new(stream).read_line(&mut answer)
    });
    asked.map_err(|error| format!("no sandbox answers at {}: {error}", args.connect))?;
    match answer.trim_end().split_once(' ') {
        Some(("ok", done)) => println!("{done}"),
        Some(("error", why)) => return Err(why.to_owned().into()),
        _ => return Err(format!("{} is not a sandbox's address for faults", args.connect).into()),
    }
    Ok(())
}

/// Work for the main thread, which owns the venue's processes, with the channel for its answer.
#[derive(Debug)]
pub(super) enum Task {
    /// The answer is the page's new link.
    Failover(Sender<Option<String>>),
    /// The answer comes when the traders quote every share.
    Quote(Sender<()>),
}

/// The way to the main thread, once that is free for tasks. It is busy while a record is played.
pub(super) type Tasks = Arc<OnceLock<Sender<Task>>>;

/// The server that injects faults on request.
#[derive(Debug)]
pub(super) struct Control {
    /// That of the node's operator.
    pub(super) secret: String,
    /// The node's files.
    pub(super) dir: PathBuf,
    pub(super) connections: Arc<Connections>,
    pub(super) ufo: Arc<UfoProxy>,
    /// The names of the ports that the user may log in to.
    pub(super) ports: Vec<String>,
    pub(super) subscribers: Arc<Subscribers>,
    pub(super) tasks: Tasks,
}

impl Control {
    /// Answers requests until the process ends.
    pub(super) fn serve(self, listener: TcpListener) {
        thread::spawn(move || {
            thread::scope(|scope| {
                for stream in listener.incoming().flatten() {
                    let control = &self;
                    let reply = move || control.reply(&stream);
                    let _too_many = thread::Builder::new().spawn_scoped(scope, reply);
                }
            });
        });
    }

    fn reply(&self, mut stream: &TcpStream) {
        let answer = match self.answer(stream) {
            Ok(done) => format!("ok {done}"),
            Err(why) => format!("error {why}"),
        };
        let line = answer.split_whitespace().collect::<Vec<_>>().join(" ");
        let _client_left = stream.write_all(format!("{line}\n").as_bytes());
    }

    fn answer(&self, stream: &TcpStream) -> Result<String> {
        let mut line = String::new();
        stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
        BufReader::new(stream.take(REQUEST_BYTES_MAX)).read_line(&mut line)?;
        let mut words = line.split_whitespace();
        if !words.next().is_some_and(|secret| secret.eq_ignore_ascii_case(&self.secret)) {
            return Err("wrong secret; use the one that the sandbox printed for faults"
                .to_owned()
                .into());
        }
        let mut words: Vec<_> = words.map(str::to_owned).collect();
        // A symbol may have spaces, and is the rest of the line.
        let symbol_at = match words.first().map(String::as_str) {
            Some("halt" | "resume") => 1,
            Some("phase") => 2,
            _ => words.len(),
        };
        if symbol_at < words.len() {
            let symbol = words.split_off(symbol_at).join(" ");
            words.push(symbol);
        }
        if words == ["feed"] {
            self.subscribers.serve(stream)?;
            return Ok(String::new());
        }
        self.cause(Fault::try_parse_from(words).map_err(|error| reason(&error))?)
    }

    fn cause(&self, fault: Fault) -> Result<String> {
        match fault {
            Fault::Drop { datagrams } => {
                self.subscribers.to_drop.store(datagrams, Ordering::Relaxed);
                Ok(format!("the next {datagrams} datagrams are dropped"))
            }
            Fault::Cut { port }
            | Fault::Delay { port, .. }
            | Fault::DropRequests { port, .. }
            | Fault::DropAnswers { port, .. }
                if !self.ports.contains(&port) =>
            {
                Err(format!("the port must be one of {}", self.ports.join(", ")).into())
            }
            Fault::DropRequests { port, datagrams } => {
                self.ufo.change(&port, |faults| faults.requests_to_drop = datagrams);
                Ok(format!("the next {datagrams} UFO datagrams from {port} are dropped"))
            }
            Fault::DropAnswers { port, datagrams } => {
                self.ufo.change(&port, |faults| faults.answers_to_drop = datagrams);
                Ok(format!("the next {datagrams} UFO datagrams to {port} are dropped"))
            }
            Fault::Cut { port } => match self.connections.cut(&port) + self.ufo.cut(&port) {
                0 => Err(format!("{port} is not connected").into()),
                _ => Ok(format!("{port} is disconnected")),
            },
            Fault::Delay { port, milliseconds } => {
                let delay = Duration::from_millis(milliseconds);
                self.connections.delay(&port, delay);
                self.ufo.change(&port, |faults| faults.delay = delay);
                Ok(format!("{port} is delayed by {milliseconds} ms"))
            }
            Fault::Failover => {
                let busy = || "a failover must wait until the record has been played".to_owned();
                let (reply, replies) = channel();
                let tasks = self.tasks.get().ok_or_else(busy)?;
                self.connections.cut_all();
                let _seen_below = tasks.send(Task::Failover(reply));
                let page = replies.recv().map_err(|_| "the sandbox has ended".to_owned())?;
                let page = page.map_or_default(|url| format!("; page {url}"));
                Ok(format!("the exchange is back{page}"))
            }
            Fault::Halt { symbol } => operate(&self.dir, &["halt", &format!("--symbol={symbol}")]),
            Fault::Resume { symbol } => {
                operate(&self.dir, &["resume", &format!("--symbol={symbol}"), "--auction-ms=1000"])
            }
            Fault::Open => phases::open(&self.dir).inspect(|_| self.await_quotes()),
            Fault::Phase { phase: phase @ Phase::Continuous, symbol } => {
                phases::set(&self.dir, phase, symbol.as_deref()).inspect(|_| self.await_quotes())
            }
            Fault::Phase { phase, symbol } => phases::set(&self.dir, phase, symbol.as_deref()),
            Fault::Bust { match_number } => {
                operate(&self.dir, &["bust", &format!("--match={match_number}"), "--yes"])
            }
        }
    }

    /// Waits until the traders quote again, so that a test's next market order finds a price.
    fn await_quotes(&self) {
        // A sandbox that still plays its record has no traders.
        let Some(tasks) = self.tasks.get() else { return };
        let (reply, replies) = channel();
        if tasks.send(Task::Quote(reply)).is_ok() {
            let _sandbox_ended = replies.recv();
        }
    }
}

/// Why a request cannot be parsed. Most come from a program, which cannot "try '--help'".
fn reason(error: &clap::Error) -> String {
    let text = error.to_string().replace("error:", "");
    let (reason, _) = text.split_once("For more information").unwrap_or((&text, ""));
    reason.trim_end().to_owned()
}
