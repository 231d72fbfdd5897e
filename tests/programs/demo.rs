//! Runs the demo as a user does: a node, brokers and a subscriber as processes on a private
//! network. Its statements about the feed must be true without losses and with a lost datagram.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

const BACKEND: &str = if cfg!(feature = "dpdk") { "dpdk" } else { "kernel" };

#[test]
fn orders_trade_and_the_feed_alone_gives_equal_books() {
    let (result, stdout) = demo("well", &["--duration", "3", "--rate", "400"]);
    let number = |key: &str| result[key].as_u64().unwrap();
    assert_eq!((number("orders"), number("accepted"), number("rejected")), (1_200, 1_200, 0));
    assert!(number("executions") >= 60, "{result}");
    assert!(number("symbols_traded") >= 18, "{result}");
    assert!(number("feed_messages") > 1_000, "{result}");
    assert!(number("p50_us") <= number("p99_us") && number("p99_us") <= number("p999_us"));
    assert_eq!((number("broker_processes"), number("feed_gaps")), (4, 0));
    assert_eq!(result["books_equal"], true, "{result}");
    assert_eq!(result["backend"], BACKEND);
    assert!(stdout.lines().filter(|line| line.contains("orders/s")).count() >= 2, "{stdout}");
}

#[test]
fn client_in_another_terminal_can_trade() {
    let directory = directory("guest");
    let mut demo = command(&directory, &["--duration", "30", "--rate", "400"]);
    let mut demo = demo.stdout(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(demo.stdout.take().unwrap()).lines().map(Result::unwrap);
    let way = said.find(|line| line.contains(" client ")).expect("a command to trade by");
    // From the first such line on, brokers are trading.
    said.find(|line| line.contains("orders/s")).expect("a line each second");
    let Output { status, stdout, stderr } = Command::new("sh").args(["-c", &way]).output().unwrap();
    let [stdout, stderr] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(status.success() && stdout.contains("executed"), "{way}\n{stdout}\n{stderr}");
    let told = Command::new("kill").arg(demo.id().to_string()).status().unwrap();
    let last = said.last().unwrap();
    assert!(told.success() && demo.wait().unwrap().success(), "{last}");
    assert!(last.contains("\"books_equal\":true"), "{last}");
    std::fs::remove_dir_all(directory).unwrap();
}

#[test]
fn lost_datagram_is_reported_as_a_gap_and_unequal_books() {
    let (result, _) = demo("gap", &["--duration", "2", "--rate", "400", "--drop", "100"]);
    assert!(result["feed_gaps"].as_u64().unwrap() > 0, "{result}");
    assert_eq!(result["books_equal"], false, "{result}");
}

#[test]
fn failed_process_is_reported_with_its_error() {
    let directory = directory("failure");
    // The node cannot write its file, because a directory has the name.
    std::fs::create_dir_all(directory.join("secrets.unconfirmed.new")).unwrap();
    let Output { status, stderr, .. } = run(&directory, &["--duration", "1", "--rate", "10"]);
    let stderr = String::from_utf8(stderr).unwrap();
    assert!(!status.success());
    assert!(stderr.contains("node ended with exit status: 1"), "{stderr}");
    assert!(stderr.contains("secrets.unconfirmed: cannot be written"), "{stderr}");
    std::fs::remove_dir_all(directory).unwrap();
}

/// Runs the demo in a directory of its own and returns its result and what it printed.
fn demo(name: &str, arguments: &[&str]) -> (Value, String) {
    let directory = directory(name);
    let Output { status, stdout, stderr } = run(&directory, arguments);
    let [stdout, stderr] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(status.success(), "{status}\n{stdout}\n{stderr}");
    let result = serde_json::from_str(stdout.lines().last().unwrap()).unwrap();
    std::fs::remove_dir_all(directory).unwrap();
    (result, stdout)
}

fn run(directory: &Path, arguments: &[&str]) -> Output {
    command(directory, arguments).output().unwrap()
}

fn command(directory: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto"));
    command.args(["demo", "--symbols", "20", "--brokers", "4", "--dir"]).arg(directory);
    command.args(arguments);
    command
}

fn directory(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("demo-{name}-{}", std::process::id()))
}
