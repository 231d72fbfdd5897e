//! The results, for people and for programs.

use std::io::{self, Write as _};

use serde::Serialize;

use crate::Failure;

/// All results. Times are in nanoseconds.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    /// How long each part took.
    pub(super) seconds: u32,
    /// Processors of the machine, and its load average before the bench.
    pub(super) cores: usize,
    pub(super) load: String,
    /// Requests for a book with 20 price levels on each side, and for the time.
    pub(super) reads: Reads,
    pub(super) reads_floor: Reads,
    pub(super) orders: Orders,
    /// Orders of a broker over OUCH.
    pub(super) broker_alone: Times,
    pub(super) broker_during_reads: Times,
    pub(super) broker_during_orders: Times,
    pub(super) watchers: Vec<Watched>,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Reads {
    pub(super) per_second: u64,
    /// Processor time of the server, in percent of one core.
    pub(super) server_cpu_percent: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Orders {
    pub(super) per_second: u32,
    pub(super) accepted: usize,
    pub(super) refused: usize,
    /// From the moment at which the order was due to its answer.
    #[serde(flatten)]
    pub(super) times: Times,
    pub(super) server_cpu_percent: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Times {
    #[serde(rename = "p50_ns")]
    p50: u64,
    #[serde(rename = "p99_ns")]
    p99: u64,
    #[serde(rename = "max_ns")]
    max: u64,
}

/// WebSocket clients that got the changes of a book.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Watched {
    pub(super) clients: usize,
    /// Memory that the server took for each client, in bytes.
    pub(super) memory_each: u64,
    pub(super) messages: usize,
    /// From the moment at which a message was due until its client had it.
    #[serde(flatten)]
    pub(super) times: Times,
    pub(super) server_cpu_percent: u64,
}

impl Times {
    pub(super) fn of(nanos: Vec<u64>) -> Self {
        let [p50, p99, max] = super::quantiles(nanos);
        Self { p50, p99, max }
    }

    fn text(self) -> String {
        let [p50, p99, max] = [self.p50, self.p99, self.max].map(|nanos| nanos / 1_000);
        format!("p50 {p50} us, p99 {p99} us, longest {max} us")
    }
}

impl Report {
    pub(super) fn print(&self, as_json: bool) -> Result<(), Failure> {
        let mut text = if as_json {
            serde_json::to_string(self).map_err(io::Error::other)?
        } else {
            self.text()
        };
        text.push('\n');
        Ok(io::stdout().write_all(text.as_bytes())?)
    }

    fn text(&self) -> String {
        let reads = |reads: Reads| {
            let Reads { per_second, server_cpu_percent } = reads;
            format!("{per_second}/s, server at {server_cpu_percent} % of a core")
        };
        let Orders { per_second, accepted, refused, times, server_cpu_percent } = self.orders;
        let mut lines = vec![
            format!("{} cores, load {}, {} s each", self.cores, self.load, self.seconds),
            format!("books read            {}", reads(self.reads)),
            format!("times read, as floor  {}", reads(self.reads_floor)),
            format!(
                "orders, {per_second}/s        {}; {accepted} accepted, {refused} refused, server \
                 at {server_cpu_percent} % of a core",
                times.text()
            ),
            format!("OUCH alone            {}", self.broker_alone.text()),
            format!("OUCH during reads     {}", self.broker_during_reads.text()),
            format!("OUCH during orders    {}", self.broker_during_orders.text()),
        ];
        lines.extend(self.watchers.iter().map(|watched| {
            let Watched { clients, memory_each, messages, times, server_cpu_percent } = watched;
            format!(
                "{clients} WebSocket clients  {}; {messages} messages, {memory_each} bytes a \
                 client, server at {server_cpu_percent} % of a core",
                times.text()
            )
        }));
        lines.join("\n")
    }
}
