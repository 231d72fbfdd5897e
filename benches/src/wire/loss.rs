//! `rialto bench wire --loss`: a busy session and its replay on a wire that loses segments, over
//! DPDK next to kernel sockets. The broker uses the kernel's TCP in both cases.
#![expect(clippy::float_arithmetic, reason = "ratios in the result")]

use std::path::Path;
use std::time::Duration;

use rialto_console::eprintln;
use rialto_lab::network;
use serde_json::json;

use super::inside::Run;
use super::loss_client::{Measured, RATE};
use super::{Medium, Place, Sampling};
use crate::error::BenchError;
use crate::harness::figures::{Figure, Figures, each, hundredths};
use crate::harness::outcome::Outcome;

/// The longest time that a round may take, besides the schedule of its orders.
const ROUND_MAX: Duration = Duration::from_mins(1);
/// The figures of a backend, and the keys of their ratios.
const KEYS: [(&str, &str); 4] = [
    ("order_p50_us", "order_p50"),
    ("order_p90_us", "order_p90"),
    ("order_p99_us", "order_p99"),
    ("replay_ms", "replay"),
];

/// Measures those of `backends` that use the lab's wire, while it loses `percent` of the segments.
pub(super) fn run(
    place: &Place,
    backends: &[Medium],
    percent: u8,
    sampling: Sampling,
    scratch: &Path,
) -> Result<Outcome, BenchError> {
    let Sampling { rounds, samples } = sampling;
    let on_wire: Vec<_> =
        backends.iter().filter(|&&it| place.client_device(it).is_none()).collect();
    if on_wire.is_empty() {
        let words = "--loss needs a wire, and memif has none: use --backends dpdk,kernel";
        return Err(BenchError::Hosts(words.to_owned()));
    }
    network::lose_segments(percent)?;
    let host = place.host()?;
    let mut json = json!({ "host": host, "loss_percent": percent });
    json["host"]["durability"] = json!(place.durability);
    let mut lines = vec![
        format!(
            "{percent} % of segments lost each way; durability {}; {rounds} rounds of {samples} \
             orders, {RATE} a second\n",
            place.durability
        ),
        row("", KEYS.map(|(key, _)| key.replace('_', " "))),
    ];
    let (mut figures, mut distributions) = (Figures::new(), Vec::new());
    for &backend in on_wire {
        let name = backend.name();
        eprintln!("bench: {name}");
        let measured =
            place.with_address(backend, || measure(place, backend, sampling, scratch))?;
        let [p50, p90, p99] = measured.order_ns.map(|times| Figure::lower(each(&times, 1_000)));
        let all = [p50, p90, p99, Figure::lower(each(&measured.replay_ns, 1_000_000))];
        json[name] = json!({
            "replayed_bytes": measured.replayed_bytes,
            "broker_retransmitted": measured.retransmitted,
            "broker_out_of_order": measured.out_of_order,
        });
        for ((key, _), figure) in KEYS.into_iter().zip(all) {
            json[name][key] = json!(figure.value);
            figures.insert(format!("loss.{name}.{key}"), figure);
        }
        lines.push(row(name, all.map(|figure| format!("{:.1}", figure.value))));
        distributions.push((format!("loss.{name}.order"), measured.orders));
    }
    let ratios =
        KEYS.map(|(key, _)| Some(json["dpdk"][key].as_f64()? / json["kernel"][key].as_f64()?));
    if let Some(ratios) = ratios.into_iter().collect::<Option<Vec<_>>>() {
        for ((_, key), &ratio) in KEYS.into_iter().zip(&ratios) {
            json["dpdk_over_kernel"][key] = json!(hundredths(ratio));
        }
        lines.push(row("dpdk / kernel", ratios.iter().map(|ratio| format!("{ratio:.2}"))));
    }
    Ok(Outcome::new(&host, json, lines.join("\n") + "\n", &figures).with(distributions))
}

fn row(name: &str, cells: impl IntoIterator<Item = String>) -> String {
    cells.into_iter().fold(format!("{name:13}"), |row, cell| format!("{row} {cell:>13}"))
}

fn measure(
    place: &Place,
    backend: Medium,
    sampling: Sampling,
    scratch: &Path,
) -> Result<Measured, BenchError> {
    let Sampling { rounds, samples } = sampling;
    let mut run = Run::new(place, backend, 2, scratch, "loss")?;
    let node = run.start_node()?;
    let options = vec![format!("--rounds={rounds}"), format!("--samples={samples}")];
    let round = ROUND_MAX + Duration::from_secs(u64::from(samples) / RATE);
    let measured = run.client("loss-client", options, (rounds + 1) * round)?;
    run.stop(node)?;
    Ok(measured)
}
