//! Simulates clusters, each with its own seed, for a minute of faults. None may violate a
//! guarantee, and all must converge again. A failure prints the command that repeats it.

use std::ops::Range;

use rialto::sim::{Plan, run};

const SECONDS: u64 = 60;
/// Seeds outside the long tier, and in both tiers together.
const FEW: u64 = 4;
const MANY: u64 = 300;

#[test]
fn a_few_clusters_keep_their_guarantees_and_converge() {
    let first = seed_or(1);
    simulate(first..first + FEW);
}

#[test]
fn a_run_that_finds_nothing_logs_nothing_of_its_clocks() {
    let said = |levels: Option<&str>| {
        let mut sim = rialto_harness::rialto();
        sim.args(["sim", "--seeds", "2", "--seconds", "20"]).env_remove("RUST_LOG");
        let done = sim.envs(levels.map(|levels| ("RUST_LOG", levels))).output().unwrap();
        assert!(done.status.success());
        String::from_utf8(done.stderr).unwrap()
    };
    assert!(said(Some("info")).contains("log time"), "these seeds set clocks wrong");
    let said = said(None);
    assert!(said.lines().all(|line| line.starts_with("sim: ")), "{said}");
}

mod long {
    use std::num::NonZero;
    use std::thread;

    use super::*;

    #[test]
    fn three_hundred_clusters_keep_their_guarantees_and_converge() {
        on_all_cores(1..1 + MANY);
    }

    #[test]
    fn clusters_with_new_seeds_keep_their_guarantees_and_converge() {
        let first = seed_or(1 + MANY);
        on_all_cores(first..first + MANY / 3);
    }

    fn on_all_cores(seeds: Range<u64>) {
        let threads = thread::available_parallelism().map_or(1, NonZero::get);
        thread::scope(|scope| {
            for thread in 0..threads {
                let seeds = seeds.clone().skip(thread).step_by(threads);
                scope.spawn(|| simulate(seeds));
            }
        });
    }
}

/// The first seed: that of `RIALTO_SEED`, if it is set.
fn seed_or(usual: u64) -> u64 {
    std::env::var("RIALTO_SEED")
        .map_or(usual, |text| text.parse().expect("RIALTO_SEED is a number"))
}

fn simulate(seeds: impl Iterator<Item = u64>) {
    let mut failed = Vec::new();
    for seed in seeds {
        let replay = format!("rialto sim --first {seed} --seeds 1 --seconds {SECONDS}");
        let outcome = std::panic::catch_unwind(|| run(&Plan::new(seed, SECONDS)));
        let outcome = outcome.unwrap_or_else(|_| panic!("{replay}: panicked"));
        assert!(
            outcome.acknowledged > 0,
            "{replay}: nothing was acknowledged: {:?}",
            outcome.violations
        );
        if !outcome.violations.is_empty() || !outcome.converged {
            failed.push(format!("{replay}: {:?} {:#?}", outcome.violations, outcome.nodes));
        }
    }
    assert!(failed.is_empty(), "\n{}", failed.join("\n"));
}
