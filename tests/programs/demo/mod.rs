//! Runs the demo as a user does: a node, brokers and a subscriber, on a private network or over
//! memif. Its statements about the feed must be true without losses and with a lost datagram.
//!
//! Brokers skip orders when a busy host delays them. So a test that needs many orders waits until
//! the demo has reported them, and then stops it.

#[cfg(feature = "dpdk")]
mod memif;

use std::path::Path;
use std::process::{Command, Output};

use rialto_harness::Scratch;
use serde_json::Value;

use crate::replay::Started;

const BACKEND: &str = if cfg!(feature = "dpdk") { "dpdk" } else { "kernel" };

#[test]
fn orders_trade_and_the_feed_alone_gives_equal_books() {
    let mut demo = Demo::start(&[]);
    demo.await_orders(1_200);
    let result = demo.stop();
    let number = |key: &str| result[key].as_u64().unwrap();
    assert!(number("orders") >= 1_200, "{result}");
    assert_eq!((number("accepted"), number("rejected")), (number("orders"), 0));
    assert!(number("executions") >= 60, "{result}");
    assert!(number("symbols_traded") >= 18, "{result}");
    assert!(number("feed_messages") > 1_000, "{result}");
    assert!(number("p50_us") <= number("p99_us") && number("p99_us") <= number("p999_us"));
    assert_eq!((number("broker_processes"), number("feed_gaps")), (4, 0));
    assert_eq!(result["books_equal"], true, "{result}");
    assert_eq!(result["backend"], BACKEND);
    assert_eq!(result.as_object().unwrap().len(), 16, "the keys of the first release: {result}");
}

#[test]
fn the_output_says_that_frames_pass_through_the_kernel_and_has_the_nodes_own_time() {
    let mut demo = Demo::start(&[]);
    let setting = demo.await_line("pass through the kernel");
    assert_eq!(setting.contains("net_af_packet"), cfg!(feature = "dpdk"), "{setting}");
    demo.await_line("in the node p50");
}

/// The user namespace stands for a container: its root has neither capability.
#[test]
fn root_without_the_right_to_make_namespaces_is_told_what_works_in_a_container() {
    let directory = Scratch::on_disk();
    let output = without_network_rights(&command(&directory, "1")).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && !said.contains("run as root"), "{said}");
    assert!(said.contains("--privileged") && said.contains("--backend memif"), "{said}");
}

/// Runs `command` as root without `CAP_SYS_ADMIN` and `CAP_NET_ADMIN`, as a default container does.
fn without_network_rights(command: &Command) -> Command {
    let mut confined = Command::new("unshare");
    confined.args(["--user", "--map-root-user", "setpriv", "--inh-caps=-all"]);
    confined.arg("--bounding-set=-sys_admin,-net_admin");
    confined.arg(command.get_program()).args(command.get_args());
    confined.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    confined
}

/// That the schedules of the brokers add up to exactly this number is a unit test of the demo.
#[test]
fn demo_ends_by_itself_after_at_most_its_rate_times_its_duration_in_orders() {
    let output = command(&Scratch::on_disk(), "2").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let said = String::from_utf8(output.stdout).unwrap();
    let result: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
    assert!(result["orders"].as_u64().unwrap() <= 800, "{result}");
    assert!(result["accepted"] == result["orders"] && result["books_equal"] == true, "{result}");
}

#[test]
fn client_in_another_terminal_can_trade() {
    let mut demo = Demo::start(&[]);
    let way = demo.await_line(" client ");
    // The guest's market order needs offers in its book.
    demo.await_orders(400);
    let output = Command::new("sh").args(["-c", &way]).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("executed"), "{way}\n{output:?}");
    assert_eq!(demo.stop()["books_equal"], true);
}

#[test]
fn a_market_with_a_history_has_candles_of_it_and_the_subscriber_catches_up() {
    let mut demo = Demo::start(&["--history", "10"]);
    demo.await_orders(100);
    let mut candles = Command::new(env!("CARGO_BIN_EXE_rialto"));
    candles.args(["candles", "GLAS", "--resolution", "1m", "--csv", "--config"]);
    let candles = rialto_harness::prints(candles.arg(demo.directory.join("node.toml")));
    assert!(candles.lines().count() > 10, "{candles}");
    let result = demo.stop();
    assert!(result["accepted"] == result["orders"] && result["books_equal"] == true, "{result}");
}

#[test]
fn lost_datagram_is_reported_as_a_gap_and_unequal_books() {
    let mut demo = Demo::start(&["--drop", "100"]);
    while demo.await_line("orders/s").ends_with("feed gaps 0") {}
    let result = demo.stop();
    assert!(result["feed_gaps"].as_u64().unwrap() > 0, "{result}");
    assert_eq!(result["books_equal"], false, "{result}");
}

#[test]
fn a_killed_web_server_is_started_again_with_a_new_link() {
    let mut demo = Demo::start(&[]);
    let first = demo.await_line("in your browser");
    crate::sandbox::kill_api_server(demo.started.process.id());
    assert_ne!(demo.await_line("in your browser"), first);
    assert_eq!(demo.stop()["books_equal"], true);
}

#[test]
fn its_directory_can_be_in_memory() {
    rialto_harness::succeeds(&mut command(&Scratch::in_memory(), "1"));
}

#[test]
fn failed_process_is_reported_with_its_error() {
    let directory = Scratch::on_disk();
    // The node cannot write its file, because a directory has the name.
    std::fs::create_dir(directory.join("secrets.unconfirmed.new")).unwrap();
    let Output { status, stderr, .. } = command(&directory, "1").output().unwrap();
    let stderr = String::from_utf8(stderr).unwrap();
    assert!(!status.success());
    assert!(stderr.contains("node ended with exit status: 1"), "{stderr}");
    assert!(stderr.contains("secrets.unconfirmed: cannot be written"), "{stderr}");
}

/// A demo that runs until it is stopped. Its duration only bounds a failure.
struct Demo {
    started: Started,
    directory: Scratch,
}

impl Demo {
    fn start(arguments: &[&str]) -> Self {
        let directory = Scratch::on_disk();
        Self { started: Started::spawn(command(&directory, "90").args(arguments)), directory }
    }

    fn await_line(&mut self, words: &str) -> String {
        std::iter::repeat_with(|| self.started.next_line()).find(|it| it.contains(words)).unwrap()
    }

    /// Reads the lines of each second until they add up to this many orders.
    fn await_orders(&mut self, mut orders: u64) {
        while orders > 0 {
            let line = self.await_line("orders/s");
            let entered = line.split_whitespace().nth(2).unwrap();
            orders = orders.saturating_sub(entered.parse().unwrap());
        }
    }

    /// Stops the demo by SIGTERM and returns its result.
    fn stop(mut self) -> Value {
        rialto::sys::process::terminate(&mut self.started.process).unwrap();
        serde_json::from_str(&self.started.finish()).unwrap()
    }
}

fn command(directory: &Path, seconds: &str) -> Command {
    let mut command = rialto_harness::rialto();
    command.args(["demo", "--symbols", "20", "--brokers", "4", "--rate", "400"]);
    command.args(["--duration", seconds, "--dir"]).arg(directory);
    command
}
