//! A node and a server beside it, as processes of their own, which end with the bench.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::AtomicU32;
use std::time::Duration;
use std::{fs, thread};

use rialto_site::{Exchange, Plan, Running, beside};

use super::BenchError;

#[derive(Debug)]
pub(super) struct Site {
    pub(super) api: Running,
    pub(super) exchange: Exchange,
    /// Where the server answers.
    pub(super) address: SocketAddr,
    /// Id and secret of a key that may trade.
    pub(super) key: [String; 2],
    /// The last number of the broker's orders.
    pub(super) last_number: AtomicU32,
}

impl Site {
    pub(super) fn start() -> Result<Self, BenchError> {
        let exchange = Exchange::start(&Plan::of_bench())?;
        let (keys, secrets) = (exchange.path("keys.toml"), exchange.path("secrets"));
        let mut command = beside("rialto-api")?;
        command.args(["key", "--account", "1001", "--scope", "trade", "--keys", &keys]);
        let key = String::from_utf8_lossy(&command.output()?.stdout).into_owned();
        let words: Vec<_> = key.split_whitespace().collect();
        let &["id", id, "secret", secret] = &words[..] else { return Err(BenchError::Answer(key)) };
        let mut command = beside("rialto-api")?;
        command.args(["serve", "--listen", "127.0.0.1:0", "--user", "ALFA01", "--rate", "0"]);
        command.args(["--connections-max", "20000", "--connections-each", "20000"]);
        command.args(["--connect", &exchange.order_entry.to_string()]);
        command.args(["--secrets", &secrets, "--keys", &keys]);
        command.arg("--config").arg(exchange.config(1));
        let api = Running::start(&mut command, Path::new(&exchange.path("api.log")))?;
        let (address, key) = (api.address()?, [id.to_owned(), secret.to_owned()]);
        // Until its session is there, the server takes no orders.
        thread::sleep(Duration::from_secs(1));
        Ok(Self { api, exchange, address, key, last_number: AtomicU32::new(0) })
    }

    /// Processor time of the server, in hundredths of a second.
    pub(super) fn cpu_time(&self) -> Result<u64, BenchError> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.api.id()))?;
        // The name in parentheses may have spaces; user and system time are the 12th and 13th words
        // after it.
        let words = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        Ok(words.skip(11).take(2).filter_map(|word| word.parse::<u64>().ok()).sum())
    }

    /// The server's processor time since `before`, in percent of a core.
    pub(super) fn cpu_percent_since(&self, before: u64, seconds: u32) -> Result<u64, BenchError> {
        Ok((self.cpu_time()? - before) / u64::from(seconds.max(1)))
    }
}
