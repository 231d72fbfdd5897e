//! A node and an API server, as child processes that end with the benchmark.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::AtomicU32;
use std::time::Duration;
use std::{fs, thread};

use rialto_site::{Exchange, Plan, Running, beside};

use super::error::Error;

/// The symbol of the book that is requested and subscribed to.
pub(super) const BOOK: &str = "ACME";
/// The symbol in which the broker's latency is measured.
pub(super) const OTHER: &str = "GLOBX";

#[derive(Debug)]
pub(super) struct Site {
    pub(super) api: Running,
    pub(super) exchange: Exchange,
    /// The API server's address.
    pub(super) address: SocketAddr,
    /// Id and secret of an API key with the trade scope.
    pub(super) key: [String; 2],
    /// The last `UserRefNum` that the broker used.
    pub(super) last_number: AtomicU32,
}

impl Site {
    pub(super) fn start() -> Result<Self, Error> {
        let exchange = Exchange::start(&Plan::of_bench())?;
        let (keys, secrets) = (exchange.path("keys.toml"), exchange.path("secrets"));
        let mut command = beside("rialto-api")?;
        command.args(["key", "--account", "1001", "--scope", "trade", "--keys", &keys]);
        let key = String::from_utf8_lossy(&command.output()?.stdout).into_owned();
        let words: Vec<_> = key.split_whitespace().collect();
        let &["id", id, "secret", secret] = &words[..] else { return Err(Error::Response(key)) };
        let mut command = beside("rialto-api")?;
        command.args(["serve", "--listen", "127.0.0.1:0", "--user", "ALFA01", "--rate", "0"]);
        command.args(["--connections-max", "20000", "--connections-each", "20000"]);
        command.args(["--connect", &exchange.order_entry.to_string()]);
        command.args(["--secrets", &secrets, "--keys", &keys]);
        command.arg("--config").arg(exchange.config(1));
        let api = Running::start(&mut command, Path::new(&exchange.path("api.log")))?;
        let (address, key) = (api.address()?, [id.to_owned(), secret.to_owned()]);
        // The server rejects orders until it has logged in to the exchange.
        thread::sleep(Duration::from_secs(1));
        Ok(Self { api, exchange, address, key, last_number: AtomicU32::new(0) })
    }

    /// CPU time of the server, in hundredths of a second.
    pub(super) fn cpu_time(&self) -> Result<u64, Error> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.api.id()))?;
        // The name in parentheses may have spaces; user and system time are the 12th and 13th words
        // after it.
        let words = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        Ok(words.skip(11).take(2).filter_map(|word| word.parse::<u64>().ok()).sum())
    }

    /// The server's CPU use since `before`, in percent of a core.
    pub(super) fn cpu_percent_since(&self, before: u64, seconds: u32) -> Result<u64, Error> {
        Ok((self.cpu_time()? - before) / u64::from(seconds.max(1)))
    }
}
