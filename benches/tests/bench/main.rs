//! Runs the benchmarks as a user does. Checks that every figure is there and that no file remains,
//! not the measured values.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod crowd;
mod feed;
mod page;
mod replay;
mod report;
mod store;
#[cfg(feature = "dpdk")]
mod two_hosts;
mod venue;

use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// Runs `rialto-bench`. Returns its output and the id that its process had.
fn output(arguments: &[&str]) -> (Output, u32) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-bench"));
    command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../src/client/python"));
    let child = command.spawn().unwrap();
    let process = child.id();
    (child.wait_with_output().unwrap(), process)
}

/// Runs a benchmark that must succeed. Returns its figures and the id that its process had.
fn figures(bench: &str, arguments: &[&str]) -> (Value, u32) {
    let (Output { status, stdout, stderr }, process) =
        output(&[&[bench, "--json"], arguments].concat());
    let [stdout, stderr] = [stdout, stderr].map(|text| String::from_utf8(text).unwrap());
    assert!(status.success(), "{status}\n{stdout}\n{stderr}");
    (serde_json::from_str(&stdout).unwrap(), process)
}

/// Lets one benchmark run at a time across all test processes, because each keeps two cores busy.
#[cfg(feature = "dpdk")]
fn alone() -> std::fs::File {
    let lock = std::fs::File::create(concat!(env!("CARGO_TARGET_TMPDIR"), "/bench.lock")).unwrap();
    lock.lock().unwrap();
    lock
}

fn positive(value: &Value) -> bool {
    value.as_f64().is_some_and(|number| number > 0.0)
}

fn positive_integer(value: &Value) -> bool {
    value.is_u64() && positive(value)
}
