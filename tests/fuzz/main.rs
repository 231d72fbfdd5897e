//! Fuzz targets: functions that take any bytes, must not panic, and check properties with
//! assertions. The tests give them the files of `tests/corpus` and mutations of these.
//! `guided.sh` gives the same functions to a coverage-guided fuzzer.

#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod columns;
mod feed;
mod fragments;
mod frames;
mod journal;
mod listing;
mod log;
mod market;
mod ouch;
mod ouch42;
mod record;
mod sessions;
mod snapshot;
mod soup;
mod ufo;

use std::path::Path;

/// Gives `target` the files of `tests/corpus/NAME`, and `rounds` mutations of them.
fn replay(name: &str, target: fn(&[u8]), rounds: usize) {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/corpus").join(name);
    rialto_harness::corpus::replay(&corpus, target, rounds);
}

#[test]
fn frames_into_the_stack() {
    replay("frames", frames::target, 1_500);
}

#[test]
fn soup_bin_tcp_from_either_side() {
    replay("soup", soup::target, 40_000);
}

#[test]
fn ufo_from_either_side() {
    replay("ufo", ufo::target, 40_000);
}

#[test]
fn ouch_from_either_side() {
    replay("ouch", ouch::target, 40_000);
}

#[test]
fn ouch_4_2_from_either_side() {
    replay("ouch42", ouch42::target, 40_000);
}

#[test]
fn sessions_of_a_whole_exchange() {
    replay("sessions", sessions::target, 100);
}

#[test]
fn mold_udp_and_itch() {
    replay("feed", feed::target, 40_000);
}

#[test]
fn datagrams_of_another_host() {
    replay("fragments", fragments::target, 10_000);
}

#[test]
fn the_segment_of_a_log() {
    replay("log", log::target, 50);
}

#[test]
fn the_journal_of_a_log() {
    replay("journal", journal::target, 100);
}

#[test]
fn the_copy_of_a_log() {
    replay("columns", columns::target, 1_000);
}

#[test]
fn snapshots_of_the_engine() {
    replay("snapshot", snapshot::target, 3_000);
}

#[test]
fn market_files() {
    replay("market", market::target, 3_000);
}

#[test]
fn recorded_markets() {
    replay("record", record::target, 6_000);
}

#[test]
fn listings_to_import() {
    replay("listing", listing::target, 2_000);
}
