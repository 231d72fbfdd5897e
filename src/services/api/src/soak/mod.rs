//! Visitors of a server that is disturbed: some watch a book over WebSocket, and one enters and
//! cancels orders over REST. All of them come back after every failure. In the end each compares
//! what it was told with what the server says then.

mod reader;
mod trader;

use std::io::{self, BufRead as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use self::reader::Read;
use crate::Failure;
use crate::bench::{BenchError, call};

/// Arguments of `rialto-api visit`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first line of the standard input is the id and the secret of a key that \
    may trade. When the input ends, the visitors compare their books with the server's, and a line \
    of JSON says what they found."
)]
pub(crate) struct Args {
    /// The address of the server.
    #[arg(long)]
    connect: SocketAddr,
    /// The instrument that they watch and trade.
    #[arg(long)]
    symbol: String,
    /// Price of the orders, at which they must not trade.
    #[arg(long)]
    price: String,
    /// Number of WebSocket clients.
    #[arg(long, default_value_t = 50)]
    readers: usize,
    /// Pause between two orders, in milliseconds.
    #[arg(long, default_value_t = 200)]
    pause_ms: u64,
}

/// Levels on each side of the watched book.
const DEPTH: usize = 20;
/// Longest wait for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Pause before another attempt.
const RETRY: Duration = Duration::from_millis(100);
/// A book that has not changed for this long is at rest, and the longest wait for that.
const REST: Duration = Duration::from_millis(500);
const REST_MAX: Duration = Duration::from_secs(30);

/// Visits the server until the standard input ends.
pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line)?;
    let mut words = line.split_whitespace().map(str::to_owned);
    let (Some(id), Some(secret)) = (words.next(), words.next()) else {
        return Err(BenchError::Answer("no key on the standard input".to_owned()).into());
    };
    writeln!(io::stdout(), "ready")?;
    let found = visit(args, &[id, secret])?;
    writeln!(io::stdout(), "{found}")?;
    Ok(())
}

fn visit(args: &Args, key: &[String; 2]) -> Result<Value, BenchError> {
    let over = AtomicBool::new(false);
    let end = Arc::new(AtomicU64::new(0));
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut readers = JoinSet::new();
    for _ in 0..args.readers {
        let read = reader::read(args.connect, args.symbol.clone(), Arc::clone(&end));
        readers.spawn_on(read, runtime.handle());
    }
    let traded = thread::scope(|scope| {
        let trading = scope.spawn(|| trader::trade(args, key, &over));
        // Whoever started this closes the input.
        let _ended = io::copy(&mut io::stdin().lock(), &mut io::sink());
        over.store(true, Ordering::Relaxed);
        trading.join().expect("a trader does not panic")
    });
    let last = book_at_rest(args)?;
    // A market that never had a message would be told from none at all.
    end.store(last["lastUpdateId"].as_u64().unwrap_or(0).max(1), Ordering::Relaxed);
    let mut read = Read::default();
    runtime.block_on(async {
        while let Some(book) = readers.join_next().await {
            read.add(&book.expect("a reader does not panic"), &last);
        }
    });
    Ok(json!({
        "orders": traded.entered,
        "repeated": traded.repeated,
        "refused": traded.refused,
        "lost": trader::lost(args, key, &traded.orders),
        "readers": args.readers,
        "changes": read.changes,
        "gaps": read.gaps,
        "reconnections": read.reconnections,
        "wrong_books": read.wrong,
    }))
}

/// The book of the server once it no longer changes.
fn book_at_rest(args: &Args) -> Result<Value, BenchError> {
    let given_up = Instant::now() + REST_MAX;
    let mut last = book(args)?;
    loop {
        thread::sleep(REST);
        let now = book(args)?;
        if now["lastUpdateId"] == last["lastUpdateId"] || Instant::now() > given_up {
            return Ok(now);
        }
        last = now;
    }
}

fn book(args: &Args) -> Result<Value, BenchError> {
    let path = format!("/v1/marketdata/orderBook/L2?symbol={}&depth={DEPTH}", args.symbol);
    let mut stream = connect(args.connect)?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {}\r\n\r\n", args.connect)?;
    let (_, body) = call::answer(&mut stream)?;
    serde_json::from_str(&body).map_err(|_| BenchError::Answer(body))
}

fn connect(to: SocketAddr) -> Result<TcpStream, BenchError> {
    let stream = TcpStream::connect_timeout(&to, ANSWER_MAX)?;
    stream.set_read_timeout(Some(ANSWER_MAX))?;
    Ok(stream)
}
