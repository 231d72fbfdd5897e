//! `rialto api visit`, the API clients of the soak test: WebSocket subscribers follow a book while
//! a trader enters and cancels orders over REST. All of them reconnect after every fault. At the
//! end their state is compared with the server's.

mod http;
mod subscriber;
mod trader;

use std::io::{self, BufRead as _, Write as _};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_broker::failure::Failure;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use self::subscriber::{DEPTH, Totals};
use self::trader::Trader;

/// Arguments of `rialto-api visit`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first line of standard input must be the id and secret of an API key with \
    the trade scope. When the input ends, the subscribers compare their books with the server's, \
    and the result is printed as a line of JSON."
)]
pub(crate) struct Args {
    /// The address of the server.
    #[arg(long)]
    connect: SocketAddr,
    /// The instrument to subscribe to and trade.
    #[arg(long)]
    symbol: String,
    /// Limit price of the orders; it must not be marketable.
    #[arg(long)]
    price: String,
    /// Number of WebSocket subscribers.
    #[arg(long, default_value_t = 50)]
    readers: usize,
    /// Pause between two orders, in milliseconds.
    #[arg(long, default_value_t = 200)]
    pause_ms: u64,
}

/// A book is quiescent once it has not changed for this long.
const QUIET: Duration = Duration::from_millis(500);
/// Maximum wait for a quiescent book.
const QUIET_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the clients until standard input ends.
pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line)?;
    let mut words = line.split_whitespace().map(str::to_owned);
    let (Some(id), Some(secret)) = (words.next(), words.next()) else {
        return Err(Failure::Other(
            "expected an API key's id and secret on standard input".to_owned(),
        ));
    };
    writeln!(io::stdout(), "ready")?;
    let report = run_clients(args, &[id, secret])?;
    writeln!(io::stdout(), "{report}")?;
    Ok(())
}

fn run_clients(args: &Args, key: &[String; 2]) -> io::Result<Value> {
    let trader = Trader { server: args.connect, key, symbol: &args.symbol, price: &args.price };
    let pause = Duration::from_millis(args.pause_ms);
    let stop = AtomicBool::new(false);
    let final_sequence = Arc::new(AtomicU64::new(0));
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut subscribers = JoinSet::new();
    for _ in 0..args.readers {
        let task = subscriber::run(args.connect, args.symbol.clone(), Arc::clone(&final_sequence));
        subscribers.spawn_on(task, runtime.handle());
    }
    let outcome = thread::scope(|scope| {
        let trading = scope.spawn(|| trader.run(pause, &stop));
        // The parent process ends the run by closing standard input.
        let _ended = io::copy(&mut io::stdin().lock(), &mut io::sink());
        stop.store(true, Ordering::Relaxed);
        trading.join().expect("a trader does not panic")
    });
    let last = quiescent_book(args)?;
    // At least 1, because 0 means that the run is not over yet.
    final_sequence.store(last["lastUpdateId"].as_u64().unwrap_or(0).max(1), Ordering::Relaxed);
    let mut totals = Totals::default();
    runtime.block_on(async {
        while let Some(book) = subscribers.join_next().await {
            totals.add(&book.expect("a subscriber does not panic"), &last);
        }
    });
    Ok(json!({
        "orders": outcome.entered,
        "repeated": outcome.retries,
        "refused": outcome.rejects,
        "lost": trader.count_lost(&outcome.orders),
        "readers": args.readers,
        "changes": totals.changes,
        "gaps": totals.gaps,
        "reconnections": totals.reconnections,
        "wrong_books": totals.wrong,
    }))
}

/// The server's book, once it has stopped changing.
fn quiescent_book(args: &Args) -> io::Result<Value> {
    let deadline = Instant::now() + QUIET_TIMEOUT;
    let mut last = book(args)?;
    loop {
        thread::sleep(QUIET);
        let now = book(args)?;
        if now["lastUpdateId"] == last["lastUpdateId"] || Instant::now() > deadline {
            return Ok(now);
        }
        last = now;
    }
}

fn book(args: &Args) -> io::Result<Value> {
    let path = format!("/v1/marketdata/orderBook/L2?symbol={}&depth={DEPTH}", args.symbol);
    let mut stream = trader::connect(args.connect)?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {}\r\n\r\n", args.connect)?;
    let (_, body) = http::read_response(&mut stream)?;
    serde_json::from_str(&body).map_err(|_| http::unexpected(&body))
}
