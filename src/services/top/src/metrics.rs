//! Renders a node's counters and gauges in the Prometheus text format. Names and help texts come
//! from the documentation of the counters.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;

use prometheus_client::collector::Collector;
pub use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, prometheus_text};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use rialto_console::counters::{Kind, Meaning, Meanings};
use rialto_runtime::counters::{LoggedError, Rejects};
use rialto_runtime::sync::lock;

use crate::market::{Activity, Market, Session, State, Traffic};
use crate::reading::Reading;

/// The prefix of every metric name.
pub const PREFIX: &str = "rialto";

/// Labels with their values.
type Labels = Vec<(&'static str, String)>;

/// A metric family: all samples with one name.
#[derive(Clone, Debug)]
struct Family {
    help: String,
    kind: Kind,
    values: Vec<(Labels, u64)>,
}

/// The metric families of one scrape, by name.
#[derive(Clone, Debug, Default)]
pub struct Families(BTreeMap<String, Family>);

/// The metric name, without [`PREFIX`] and without the suffix `_total` of counters. A placeholder
/// in capitals appears in the name once, and becomes a label.
#[must_use]
pub fn metric_name(meaning: &Meaning) -> String {
    let mut words: Vec<_> = meaning.name.split('.').map(str::to_lowercase).collect();
    words.dedup();
    words.join("_")
}

/// A metric's name, help text and accessor.
type Metric<T> = (&'static str, &'static str, fn(&T) -> u64);

/// Gauges by session and by instrument that [`Families::add_market`] adds.
const TRAFFIC_METRICS: [Metric<Traffic>; 5] = [
    ("orders", "orders and replaces accepted in the trading day", |t| t.orders),
    ("rejected", "orders and replaces rejected in the trading day", |t| t.rejected),
    ("canceled", "cancels that took effect in the trading day", |t| t.canceled),
    ("executed", "executions in the trading day", |t| t.executed),
    ("shares", "shares executed in the trading day", |t| t.shares),
];
const SESSION_METRICS: [Metric<Session>; 3] = [
    ("up", "whether the port is logged in", |s| s.is_up.into()),
    ("logins", "logins in the trading day", |s| s.logins),
    ("messages", "sequence number of the last message for the port", |s| s.messages),
];

impl Families {
    /// All metric names that can be served, as they appear in queries.
    #[must_use]
    pub fn names(meanings: &Meanings) -> Vec<String> {
        let of_counters = meanings.all().iter().map(|meaning| {
            let end = if meaning.kind == Kind::Rises { "_total" } else { "" };
            format!("{PREFIX}_{}{end}", metric_name(meaning))
        });
        let traffic = ["session", "symbol"]
            .into_iter()
            .flat_map(|of| TRAFFIC_METRICS.map(|(name, _, _)| format!("{PREFIX}_{of}_{name}")));
        let sessions = SESSION_METRICS.map(|(name, _, _)| format!("{PREFIX}_session_{name}"));
        let own = ["up", "fix_up", "errors_total"].map(|name| format!("{PREFIX}_{name}"));
        of_counters.chain(traffic).chain(sessions).chain(own).collect()
    }

    /// Adds the counters of a node. Undocumented counters are skipped: they belong to a later
    /// release.
    pub fn add_counters(&mut self, reading: &Reading, meanings: &Meanings) {
        for (name, value) in reading.published() {
            let Some(explained) = meanings.of(name) else { continue };
            let word = explained.word.map(|(word, is)| (label(word), is.to_owned()));
            let mut shard = explained.shard.map(|shard| ("shard", shard.to_string()));
            // The number in the name of a follower's counter is only a slot, so its host labels it.
            if let Some(slot) = explained.shard.filter(|_| name.starts_with("link.follower.")) {
                let host =
                    reading.below(&format!("link.follower.{slot}.host")).next().map(|it| it.1);
                let Some(host) = host.filter(|host| *host != 0) else { continue };
                shard = Some(("follower", host.to_string()));
            }
            let Meaning { kind, text, .. } = explained.meaning;
            let port = port_counter(name).map(|counter| reading.get(&counter));
            let port = port.filter(|port| *port != 0).map(|port| ("port", Rejects::port(port)));
            let labels = word.into_iter().chain(shard).chain(port).collect();
            self.add(metric_name(explained.meaning), *kind, text, labels, value);
        }
    }

    /// Adds whether the node is running.
    pub fn add_state(&mut self, is_running: bool) {
        let text = "whether the node is running";
        self.add("up".to_owned(), Kind::Now, text, Vec::new(), is_running.into());
    }

    /// Adds whether the FIX gateway is running.
    pub fn add_fix_state(&mut self, is_running: bool) {
        let text = "whether the FIX gateway is running";
        self.add("fix_up".to_owned(), Kind::Now, text, Vec::new(), is_running.into());
    }

    /// Adds the errors that the node has logged.
    pub fn add_errors(&mut self, errors: &[LoggedError]) {
        let text = "errors and warnings that the node has logged since its start";
        for LoggedError { level, module, message, count, .. } in errors {
            let labels = vec![
                ("level", level.clone()),
                ("module", module.clone()),
                ("message", message.clone()),
            ];
            self.add("errors".to_owned(), Kind::Rises, text, labels, *count);
        }
    }

    /// Adds the statistics by session and by instrument.
    pub fn add_market(&mut self, market: &Market) {
        let State { follower, activity, .. } = &*market.now();
        for session in activity.sessions() {
            let labels = vec![("port", session.port.text()), ("firm", session.firm.text())];
            self.add_traffic("session", &session.traffic, &labels);
            for (name, text, value) in SESSION_METRICS {
                let name = format!("session_{name}");
                self.add(name, Kind::Now, text, labels.clone(), value(session));
            }
        }
        let instruments = follower.iter().flat_map(|follower| follower.view().instruments());
        for instrument in instruments {
            let labels = vec![("symbol", instrument.symbol().text())];
            self.add_traffic("symbol", &Activity::of(activity, instrument.id()), &labels);
        }
    }

    /// These values are reset at the start of a day, so they are gauges.
    fn add_traffic(&mut self, of: &str, traffic: &Traffic, labels: &Labels) {
        for (name, text, value) in TRAFFIC_METRICS {
            self.add(format!("{of}_{name}"), Kind::Now, text, labels.clone(), value(traffic));
        }
    }

    fn add(&mut self, name: String, kind: Kind, help: &str, labels: Labels, value: u64) {
        let new = || Family { help: help.to_owned(), kind, values: Vec::new() };
        self.0.entry(name).or_insert_with(new).values.push((labels, value));
    }

    /// The body of a scrape response.
    #[must_use]
    pub fn text(self) -> String {
        let mut registry = Registry::with_prefix(PREFIX);
        registry.register_collector(Box::new(FamilyCollector(Mutex::new(self))));
        let mut text = String::new();
        // Writing to a string does not fail.
        let _ = prometheus_text::encode(&mut text, &registry);
        text
    }
}

/// The counter that names the port which the counter `name` is about, if there is one.
fn port_counter(name: &str) -> Option<String> {
    if let Some(gateway) = name.strip_suffix(".missing_messages") {
        return Some(format!("{gateway}.missing_port"));
    }
    let source = name.strip_prefix("rejects.")?.strip_suffix(".per_second")?;
    Some(format!("rejects.{source}.port"))
}

/// The label name of a placeholder.
fn label(word: &str) -> &'static str {
    let labels = [
        "gateway", "agent", "thread", "feed", "step", "message", "reason", "part", "program",
        "reader", "source",
    ];
    labels.into_iter().find(|label| word.eq_ignore_ascii_case(label)).unwrap_or("name")
}

/// Passes the metric families to the encoder.
#[derive(Debug)]
struct FamilyCollector(Mutex<Families>);

impl Collector for FamilyCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let families = lock(&self.0);
        for (name, Family { help, kind, values }) in &families.0 {
            let metric_type = match kind {
                Kind::Rises => ConstCounter::new(0_u64).metric_type(),
                Kind::Now => ConstGauge::new(0_u64).metric_type(),
            };
            let mut family = encoder.encode_descriptor(name, help, None, metric_type)?;
            for (labels, value) in values {
                let metric = family.encode_family(labels)?;
                match kind {
                    Kind::Rises => ConstCounter::new(*value).encode(metric)?,
                    Kind::Now => ConstGauge::new(*value).encode(metric)?,
                }
            }
        }
        Ok(())
    }
}
