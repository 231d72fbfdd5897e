//! Strategies in Python and Rust, in lockstep and against the sandbox.

use std::assert_matches;
use std::collections::VecDeque;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, fs, thread};

use rialto::client::{Update, Venue};
use rialto_harness::{Rng, fails, must_say, prints, rialto, succeeds};
use serde_json::{Value, json};

use crate::replay::{MESSAGES, Place, Started, summary};

#[path = "../../examples/market_maker.rs"]
mod market_maker;
#[path = "../../examples/strategy.rs"]
mod strategy;

pub(crate) const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const MARKET_MAKER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/market_maker.py");

pub(crate) fn within(place: &Place, mut command: Command) -> Command {
    command
        .env("PYTHONPATH", format!("{ROOT}/src/client/python"))
        .env("PYTHONDONTWRITEBYTECODE", "1");
    command
        .env("RIALTO_CREDENTIALS", "venue.json")
        .env("no_proxy", "*")
        .current_dir(&*place.directory);
    command
}

pub(crate) fn lockstep(place: &Place, options: &str, program: &[&str]) -> Command {
    let mut command = within(place, rialto());
    command.args(["replay", MESSAGES, "--lockstep", "--json"]).args(options.split_whitespace());
    command.arg("--").args(program);
    command
}

pub(crate) fn sandbox(place: &Place, options: &str) -> Started {
    let mut command = within(place, rialto());
    command.args(["sandbox", "--credentials", "venue.json", "--feed", &place.feed, "--listen"]);
    Started::new(command.arg(place.host.to_string()).args(options.split_whitespace()))
}

/// Bids at one price, each 100 us: they come, are canceled, and trade in their turn.
fn with_a_busy_queue() -> Place {
    let (place, mut random, mut queue, mut rows) =
        (Place::new(), Rng::new(1), VecDeque::new(), String::new());
    for id in 1..3_000 {
        let (kind, (id_of, shares)) = match random.index(if queue.len() < 4 { 1 } else { 4 }) {
            2 => (3, queue.remove(random.index(queue.len())).unwrap()),
            3 => (4, queue.pop_front().unwrap()),
            _ => (1, *queue.push_back_mut((id, 1 + random.index(100)))),
        };
        writeln!(rows, "34200.{id:04},{kind},{id_of},{shares},250000,1").unwrap();
    }
    fs::write(place.directory.join(MESSAGES), rows).unwrap();
    place
}

#[test]
fn the_market_maker_has_one_result_for_each_latency_whatever_the_load() {
    static DONE: AtomicBool = AtomicBool::new(false);
    assert!(fs::read_to_string(MARKET_MAKER).unwrap().lines().count() <= 30);
    let place = with_a_busy_queue();
    let run = |latency: &str| {
        let options = format!("--fills fills.csv --plot plot.svg --order-latency {latency}");
        let said = prints(&mut lockstep(&place, &options, &["python3", MARKET_MAKER, "ACME"]));
        (
            said,
            ["fills.csv", "plot.svg"]
                .map(|it| fs::read_to_string(place.directory.join(it)).unwrap()),
        )
    };
    let first = run("100us");
    assert_eq!(summary(&first.0)["program"]["positions"]["ACME"]["shares"], 500);
    (0..8).for_each(|_| assert_eq!(run("100us"), first));
    thread::spawn(|| {
        while !DONE.load(Ordering::Relaxed) {
            std::hint::spin_loop();
        }
    });
    assert_eq!(run("100us"), first);
    DONE.store(true, Ordering::Relaxed);
    assert_ne!(run("5ms").1[0], first.1[0]);
}

#[test]
fn the_market_maker_sends_the_same_messages_in_rust_and_in_python() {
    if env::var_os("RIALTO_LOCKSTEP").is_some() {
        return market_maker::main().unwrap();
    }
    let place = with_a_busy_queue();
    let this = env::current_exe().unwrap();
    // The test harness takes the symbol for a filter that no test matches.
    let rust = [this.to_str().unwrap(), "ACME", "the_market_maker_sends_the_same"];
    let result =
        |program: &[&str]| summary(&prints(&mut lockstep(&place, "", program)))["program"].clone();
    let python = result(&["python3", MARKET_MAKER, "ACME"]);
    assert_eq!(python["positions"]["ACME"]["shares"], 500);
    assert_eq!(result(&rust), python);
}

#[test]
fn a_naive_queue_has_the_same_fills() {
    let (place, model) =
        (with_a_busy_queue(), format!("{ROOT}/tests/programs/python/queue_model.py"));
    for (order, feed) in [("1", "0"), ("70000", "3ms"), ("4000000", "50us"), ("5000000", "5ms")] {
        let options = format!("--order-latency {order}ns --feed-latency {feed}");
        succeeds(&mut lockstep(&place, &options, &["python3", &model, MESSAGES, order]));
    }
}

#[test]
fn a_rust_strategy_runs_in_lockstep_and_live() {
    if env::var_os("RIALTO_CREDENTIALS").is_some_and(|file| file == "venue.json") {
        return strategy::main().unwrap();
    }
    let (place, this) = (Place::new(), env::current_exe().unwrap());
    let program = [this.to_str().unwrap(), "--nocapture", "a_rust_strategy_runs"];
    let said = prints(&mut lockstep(&place, "--taker-bp 2 --fills fills.csv", &program));
    must_say(&said, &["sold 10 at 250000"]);
    let result = &summary(&said)["program"];
    assert_eq!(
        result["positions"]["ACME"],
        json!({"shares": -10, "mark": "25.01", "profit": "-0.15"})
    );
    assert_eq!([&result["fees"], &result["profit"]], ["0.05", "-0.15"]);
    let fills = fs::read_to_string(place.directory.join("fills.csv")).unwrap();
    must_say(&fills, &["\n2026-11-23 09:30:00.200200000,ACME,S,10,25.00,0.05,R,1,"]);

    let _venue = sandbox(&place, &format!("--no-page --replay {MESSAGES} --from 09:30:01 --wait"));
    must_say(
        &prints(within(&place, Command::new(&this)).args(&program[1..])),
        &["sold 10 at 250000"],
    );
}

#[test]
fn a_program_that_fails_ends_the_run_with_the_cause_and_the_time() {
    let place = Place::new();
    let sends = |bytes: &str| {
        format!("os.write(int(os.environ['RIALTO_LOCKSTEP']), {bytes}); time.sleep(99)")
    };
    let crashes = "[1 / (it.time < 34201e9) for it in rialto.connect()]";
    let goes_on = "venue = rialto.connect(); rialto.itch.decode = None\n\
        try: list(venue)\nexcept TypeError: list(venue)";
    for (options, code, words) in [
        ("", goes_on, "RialtoError: an exception has interrupted the replay"),
        ("", crashes, "2026-11-23 09:30:01.100100000 of the record: the program ended with exit"),
        ("", "os.kill(os.getpid(), 9)", "SIGKILL"),
        ("", "pass", "ended before it answered"),
        ("--timeout 1", "time.sleep(99)", "has not answered in 1 s"),
        ("", &sends("b'hello'"), "sent \"hello\""),
        ("", &sends("bytes([0, 0, 0, 12, 79] + [0] * 9 + [1, 33])"), "sent no OUCH 5.0"),
        (&format!("--fills {MESSAGES}"), "pass", "is in use by this run"),
    ] {
        let code = format!("import os, rialto, time; {code}");
        must_say(&fails(&mut lockstep(&place, options, &["python3", "-c", &code])), &[words]);
    }
}

#[test]
fn the_python_client_trades_through_a_gap_a_cut_a_failover_and_a_bust() {
    let place = Place::new();
    let _venue = sandbox(&place, "--rate 0");
    succeeds(
        within(&place, Command::new("python3"))
            .arg(format!("{ROOT}/tests/programs/python/faults.py")),
    );
}

#[test]
fn a_strategy_that_lags_hears_the_feed_to_the_end_of_the_day() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 100 --dir site");
    let mut rust = Venue::open(&place.directory.join("venue.json")).unwrap();
    let code = "import rialto, sys; venue = rialto.connect(user='USR2'); print(); \
        sys.stdin.read(); late = venue.enter('B', 1, 'GLAS', 810000); last = list(venue)[-1]; \
        assert not late.open and not venue.orders, late; \
        assert (type(last), last[-1]) == (rialto.itch.SystemEvent, 'C'), last";
    let mut python = within(&place, Command::new("python3"));
    let python = python.args(["-uc", code]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut python = python.spawn().unwrap();
    BufReader::new(python.stdout.take().unwrap()).lines().next();
    // As at midnight, the next day's feed waits after the end of this one.
    for step in ["day-end", "day-start"] {
        succeeds(within(&place, rialto()).args(["market", step, "--config", "site/node.toml"]));
    }

    assert!(python.wait().unwrap().success());
    let mut last = Vec::new();
    while let Some(update) = rust.receive().unwrap() {
        if let Update::Feed(message) = update {
            last = message.to_vec();
        }
    }
    assert_matches!(last[..], [b'S', .., b'C'], "{last:?}");
}

#[track_caller]
fn must_trade(python: &mut Command) {
    let mut maker = python.args([MARKET_MAKER, "GLAS"]).stdout(Stdio::piped()).spawn().unwrap();
    let fill = BufReader::new(maker.stdout.as_mut().unwrap()).lines().next();
    maker.kill().and_then(|()| maker.wait()).unwrap();
    assert!(fill.unwrap().unwrap().starts_with(['B', 'S']));
}

#[test]
fn the_market_maker_trades_in_the_sandbox() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 1000");
    must_trade(&mut within(&place, Command::new("python3")));
}

mod long {
    use super::*;

    #[test]
    fn the_package_installs_from_a_wheel_and_from_git_and_trades() {
        let git = format!("git+file://{ROOT}#subdirectory=src/client/python");
        for source in [&["--no-index", "--find-links", ".", "rialto"][..], &[&git]] {
            let place = Place::new();
            succeeds(within(&place, Command::new("python3")).args(["-m", "venv", "venv"]));
            let python = || {
                let mut python = Command::new(place.directory.join("venv/bin/python"));
                python.current_dir(&*place.directory).env("RIALTO_CREDENTIALS", "venue.json");
                python
            };
            succeeds(
                python()
                    .args(["-m", "pip", "wheel"])
                    .arg(Path::new(ROOT).join("src/client/python")),
            );
            succeeds(python().args(["-m", "pip", "install"]).args(source));
            let _venue = sandbox(&place, "--no-page --rate 1000");
            must_trade(&mut python());
        }
    }
}

#[test]
fn a_repair_brings_back_no_shares_that_the_user_took() {
    let place = Place::new();
    let rows = "34200,1,1,100,250000,-1\n34201,1,2,5,250000,-1\n34201,4,2,5,250000,-1\n\
        34205,1,3,1,240000,1\n";
    fs::write(place.directory.join(MESSAGES), rows).unwrap();
    let takes = "import rialto\nfor it in (venue := rialto.connect()):\n \
        if type(it) is rialto.itch.AddOrder: \
        venue.enter('B', 999, 'ACME', 250000, time_in_force='ioc')";
    let result = summary(&prints(&mut lockstep(&place, "", &["python3", "-c", takes])));
    assert_eq!(result["program"]["shares"], 100, "{result}");
}

#[test]
fn a_strategy_ends_with_a_live_replay() {
    let place = with_a_busy_queue();
    let arguments = [MESSAGES, "--wait", "--credentials", "venue.json"];
    let mut replay = Started::new(&mut place.command("replay", &arguments));
    let mut python = within(&place, Command::new("python3"));
    python.args(["-uc", "import rialto; venue = rialto.connect(); print(); list(venue)"]);
    let mut python = python.stdout(Stdio::piped()).spawn().unwrap();
    BufReader::new(python.stdout.take().unwrap()).lines().next();
    replay.finish();
    assert!(python.wait().unwrap().success());
}

#[test]
fn the_python_benchmark_reports_the_package_and_its_floor() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    let mut python = within(&place, Command::new("python3"));
    python.arg(format!("{ROOT}/benches/python/orders.py"));
    let said = prints(python.args(["GLAS", "800000", "--orders", "20", "--rounds", "2"]));
    let results: Vec<Value> = said.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert_eq!(results.iter().map(|it| &it["in_flight"]).collect::<Vec<_>>(), [1, 20]);
    for key in ["package_per_s", "floor_per_s", "time_over_floor", "batch_over_floor"] {
        assert!(results.iter().all(|it| it[key].as_f64().unwrap() > 0.0), "{said}");
    }
}
