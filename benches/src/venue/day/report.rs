//! The result of a day, and what follows from it for a billion orders.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use super::processes::Measured;
use super::trading::OrderFlow;
use crate::harness::distribution::Distributions;
use crate::harness::figures::{Better, Figure, Figures, float, hundredths, table_line};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::plot;
use crate::venue::options::VenueOptions;

/// Seconds of a trading day: 6.5 hours.
const DAY_SECONDS: f64 = 23_400.0;

/// The columns of a program: key and heading.
const COLUMNS: [(&str, &str); 8] = [
    ("cpu_us", "CPU us"),
    ("written_bytes", "written B"),
    ("tenth_mib", "tenth MiB"),
    ("end_mib", "end MiB"),
    ("lag_s", "lag s"),
    ("restart_s", "restart s"),
    ("close_s", "close s"),
    ("close_cpu_us", "close us"),
];

pub(super) struct Day {
    pub(super) orders: u64,
    pub(super) cancels: u64,
    pub(super) feed_messages: u64,
    pub(super) trading: Duration,
    pub(super) brokers: Distributions,
    pub(super) programs: BTreeMap<String, Measured>,
    pub(super) stored: BTreeMap<&'static str, u64>,
}

impl Day {
    pub(super) fn plot(&self, host: &Host) -> String {
        let programs = self.programs.iter().map(|(name, it)| (name.as_str(), &it.memory_kib[..]));
        let title = format!("Memory during a day of {} orders", self.orders);
        plot::memory(&programs.collect::<Vec<_>>(), &title, &host.line())
    }

    fn for_each_order(&self, amount: u64) -> f64 {
        float(amount) / float(self.orders)
    }

    /// The values of [`COLUMNS`].
    fn row(&self, it: &Measured) -> [Option<f64>; 8] {
        let seconds = |nanos: Option<u64>| Some(float(nanos?) / 1e9);
        let most = |percents| Some(float(*it.memory_kib.iter().take(percents).max()?) / 1_024.0);
        [
            Some(self.for_each_order(it.cpu_ns) / 1e3),
            Some(self.for_each_order(it.written_bytes)),
            most(10),
            most(usize::MAX),
            seconds(it.lag_max_ns),
            seconds(it.restart_ns),
            seconds(it.close_ns),
            it.close_ns.map(|_| self.for_each_order(it.close_cpu_ns) / 1e3),
        ]
    }

    pub(super) fn outcome(self, venue: &VenueOptions, flow: OrderFlow, host: &Host) -> Outcome {
        let Self { orders, cancels, feed_messages, .. } = self;
        let seconds = self.trading.as_secs_f64();
        let mut figures = Figures::new();
        let rate = (float(orders) / seconds).round();
        let mut json = json!({
            "host": host, "orders": orders, "cancels": cancels, "feed_messages": feed_messages,
            "rate": flow.rate, "achieved_per_s": rate, "trading_s": hundredths(seconds),
            "dropped_segments": venue.drop_segments, "stored_bytes": self.stored,
        });
        let mut lines = vec![
            format!(
                "{orders} orders and {cancels} cancels in {seconds:.1} s: {rate} orders a second."
            ),
            format!("The subscriber has all {feed_messages} messages, and the node's books.\n"),
            table_line("program", COLUMNS.map(|(_, heading)| heading.to_owned())),
        ];
        for (name, measured) in &self.programs {
            let row = self.row(measured).map(|value| value.map(hundredths));
            lines.push(table_line(
                name,
                row.map(|it| it.map_or("-".to_owned(), |it| format!("{it:.2}"))),
            ));
            for ((key, _), value) in COLUMNS.into_iter().zip(row) {
                json["programs"][name][key] = json!(value);
                figures.extend(
                    value.map(|it| (format!("{name}.{key}"), Figure::once(Better::Lower, it))),
                );
            }
        }
        lines.push(
            "CPU times and bytes are for each order; memory is the most until then.\n".to_owned(),
        );
        lines.push(table_line(
            "broker",
            ["p50 ms", "p99 ms", "p99.9 ms", "max ms"].map(str::to_owned),
        ));
        for (name, times) in &self.brokers {
            json["brokers"][name] = times.json();
            let millis = |quantile| format!("{:.2}", float(times.at(quantile)) / 1e6);
            lines.push(table_line(name, [0.5, 0.99, 0.999, 1.0].map(millis)));
        }
        let stored = self.stored.iter().map(|(part, bytes)| format!("{part} {}", bytes >> 20));
        lines.push(format!("\nStored MiB: {}.", stored.collect::<Vec<_>>().join(", ")));
        if venue.drop_segments {
            lines.push(
                "Old segments were dropped; no reporter, archive, desk or restart.".to_owned(),
            );
        } else {
            let billion = self.billion();
            let [cores, stored, written, close] =
                ["cores", "stored_gb", "written_gb", "close_h"].map(|key| &billion[key]);
            lines.push(format!(
                "Extrapolated to a billion orders in 6.5 hours: {cores} cores on average, {stored} \
                 GB stored,\n{written} GB written, a close of {close} hours."
            ));
            json["billion"] = billion;
        }
        Outcome::new(host, json, lines.join("\n") + "\n", &figures).with(self.brokers)
    }

    /// Nanoseconds and bytes for one order are seconds and gigabytes for a billion.
    fn billion(&self) -> Value {
        let venue = || self.programs.iter().filter(|it| it.0 != "subscriber").map(|it| it.1);
        let close = venue().filter_map(|it| it.close_ns).max().unwrap_or(0);
        json!({
            "cores": hundredths(self.for_each_order(venue().map(|it| it.cpu_ns).sum()) / DAY_SECONDS),
            "stored_gb": self.stored.values().sum::<u64>() / self.orders,
            "written_gb": venue().map(|it| it.written_bytes).sum::<u64>() / self.orders,
            "close_h": hundredths(self.for_each_order(close) / 3_600.0),
        })
    }
}
