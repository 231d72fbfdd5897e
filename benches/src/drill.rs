//! Runs `rialto cluster drill` as a part of `rialto bench all`, and takes the failover times from
//! its result.

use std::process::Stdio;

use rialto_local::scratch::temp_dir_on_disk;
use serde_json::json;

use crate::error::BenchError;
use crate::harness::figures::Better;
use crate::harness::host::Host;
use crate::harness::outcome::{Outcome, Pointer};
use crate::harness::programs::{beside, last_json};
use crate::harness::{Common, scratch};

pub(crate) const PROGRAM: &str = "rialto";
const QUICK: [&str; 4] = ["--kills=3", "--pauses=0", "--partitions=0", "--unplugs=0"];
const FIGURES: [Pointer; 2] = [
    Pointer { name: "killed_gap_p50_ms", place: "/gap_ms/p50", better: Better::Lower },
    Pointer { name: "killed_gap_max_ms", place: "/gap_ms/max", better: Better::Lower },
];

pub(crate) fn run(options: &Common) -> Result<Outcome, BenchError> {
    let host = Host::probe(&[0])?;
    let folder = scratch(temp_dir_on_disk(), "drill")?;
    let mut command = beside(PROGRAM)?;
    command.args(["cluster", "drill", "--json"]).current_dir(folder.path()).stdin(Stdio::null());
    if options.quick {
        command.args(QUICK);
    }
    let mut json = last_json(&mut command)?;
    json["host"] = json!(host);
    Ok(Outcome::of_program(&host, json, &FIGURES))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::outcome::figures_in;

    #[test]
    fn figures_are_taken_from_the_result_of_the_drill() {
        let figures = figures_in(&json!({ "gap_ms": { "p50": 300 } }), &FIGURES);
        let names: Vec<_> = figures.keys().map(String::as_str).collect();
        assert_eq!(names, ["killed_gap_p50_ms"]);
        let figure = &figures["killed_gap_p50_ms"];
        assert_eq!((figure.rounds, figure.better), (1, Better::Lower));
    }
}
