//! The demo over memif, which `make run` starts. Only the first test lets it spin, because that
//! takes two cores from the other tests. The others give it one core.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use rialto::sys::scheduling::{CoreSet, thread_id};
use rialto_harness::process::{command_line, family, has_unix_socket, is_running, thread_named};
use rialto_harness::{Scratch, eventually, must_say, signal, succeeds};
use serde_json::Value;

use super::{Demo, command, without_network_rights};
use crate::replay::Started;

#[test]
fn the_order_thread_and_the_brokers_spin_on_cores_of_their_own_and_a_second_demo_runs_beside() {
    let mut first = Demo::start(&["--backend", "memif"]);
    let setting = first.await_line("net_memif");
    assert!(setting.contains("no network card and no wire"), "{setting}");
    let spinning = first.await_line("spins on core");
    first.await_line("in the node p50");
    let cores_of = |thread| CoreSet::of(thread).unwrap().cores().collect::<Vec<_>>();
    let node = process_with(&first, "run");
    let order_thread = cores_of(thread_named(node, "composite").unwrap().id);
    let brokers = cores_of(process_with(&first, "demo-clients"));
    let (&[node_core], &[brokers_core]) = (&order_thread[..], &brokers[..]) else {
        panic!("the order thread has the cores {order_thread:?}, the brokers {brokers:?}");
    };
    assert_eq!(
        spinning,
        format!("The node spins on core {node_core}, the brokers on core {brokers_core}.")
    );
    assert!(node_core != brokers_core && !cores_of(node).contains(&node_core));

    let mut second = command(&first.directory, "1");
    let second = result(second.args(["--backend", "memif"]));
    assert_eq!(second["books_equal"], true, "{second}");
    assert!(first.directory.join("2/node.books").exists(), "it has a directory of its own");

    first.await_orders(1_200);
    let first = first.stop();
    let number = |key: &str| first[key].as_u64().unwrap();
    assert_eq!((number("accepted"), number("rejected")), (number("orders"), 0));
    assert!(number("executions") >= 60 && number("symbols_traded") >= 18, "{first}");
    assert!(0 < number("node_p50_ns") && number("p50_ns") <= number("p99_ns"), "{first}");
    assert_eq!((number("broker_processes"), number("feed_gaps")), (1, 0));
    assert!(first["spins"] == true && first["books_equal"] == true, "{first}");
    assert!(first["backend"] == "memif" && first["pmd"] == "net_memif", "{first}");
}

#[test]
fn with_one_core_nothing_spins_and_the_output_says_so() {
    let mut demo = start(&[]);
    demo.await_line("Only one core is usable, so nothing spins.");
    demo.await_orders(400);
    let result = demo.stop();
    assert!(result["spins"] == false && result["books_equal"] == true, "{result}");
}

/// A default container also has only 64 MiB in `/dev/shm`.
#[test]
fn it_needs_no_privilege_no_shared_memory_and_not_port_8080() {
    use_one_core();
    let _busy = TcpListener::bind("127.0.0.1:8080");
    let directory = Scratch::on_disk();
    let mut demo = command(&directory, "1");
    demo.args(["--backend", "memif"]);
    let demo = without_network_rights(&demo);
    let mut container = Command::new("unshare");
    container.args(["--user", "--map-root-user", "--mount", "sh", "-ec"]);
    container.args(["mount -t tmpfs -o size=64m none /dev/shm; exec \"$@\"", "-"]);
    container.arg(demo.get_program()).args(demo.get_args());
    container.envs(demo.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let result = result(&mut container);
    assert!(result["orders"].as_u64() > Some(0) && result["books_equal"] == true, "{result}");
}

#[test]
fn a_guest_trades_from_another_terminal_until_the_end_and_the_books_are_equal() {
    let mut demo = start(&[]);
    let way = demo.await_line(" client --connect 127.0.0.1:");
    // The guest's market order needs offers in its book.
    demo.await_orders(400);
    let output = Command::new("sh").args(["-c", &way]).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("executed"), "{way}\n{output:?}");

    let bid = way.replace("buy 100 GLAS market", "buy 100 GLAS 1.00");
    let node = process_with(&demo, "run");
    let result = std::thread::scope(|scope| {
        scope.spawn(|| {
            while is_running(node) {
                let _may_be_refused = Command::new("sh").args(["-c", &bid]).output().unwrap();
            }
        });
        demo.stop()
    });
    assert_eq!(result["books_equal"], true, "{result}");
}

#[test]
fn the_page_has_the_device_and_both_times_and_no_advice_on_tuning() {
    let mut demo = start(&[]);
    demo.await_line("in your browser");
    let server = command_line(process_with(&demo, "serve"));
    assert!(!server.iter().any(|word| word.contains("--host-checks")), "{server:?}");
    let notice = server.iter().skip_while(|word| *word != "--notice").nth(1).unwrap();
    eventually("the page's notice has the times", || {
        let notice = fs::read_to_string(notice).unwrap_or_default();
        let parts = ["round trip", "in the node", "net_memif", "no network card and no wire"];
        parts.iter().all(|part| notice.contains(part))
    });
}

#[test]
fn the_subscriber_catches_up_with_a_history() {
    let mut demo = start(&["--history", "10"]);
    demo.await_orders(100);
    let result = demo.stop();
    // The history has five trades a minute in each of 20 symbols.
    let messages = 10 * 5 * 20 + result["accepted"].as_u64().unwrap();
    assert!(result["feed_messages"].as_u64() >= Some(messages), "{result}");
    assert!(result["feed_gaps"] == 0 && result["books_equal"] == true, "{result}");
}

#[test]
fn a_lost_datagram_is_a_gap_and_the_books_differ() {
    let mut demo = start(&["--drop", "100"]);
    while demo.await_line("orders/s").ends_with("feed gaps 0") {}
    let result = demo.stop();
    assert!(result["feed_gaps"] == 1 && result["books_equal"] == false, "{result}");
}

#[test]
fn after_sigkill_no_process_or_socket_remains_and_the_next_demo_removes_the_logs() {
    let mut demo = start(&[]);
    demo.await_orders(100);
    let config = rialto::config::Config::load(&demo.directory.join("node.toml")).unwrap();
    let device = &config.service().unwrap().dpdk.device;
    let socket = format!("@{}", device.rsplit_once("socket=").unwrap().1);
    let has_socket = || has_unix_socket(&socket);
    assert!(has_socket());

    let outer = demo.started.process.id();
    let all = family(outer).split_off(1);
    assert_eq!(all.len(), 4, "the inner process, the node, the clients and the page's server");
    // Without its inner process, the outer one would remove the logs itself.
    rialto_harness::process::suspend(outer);
    signal(all[0], "KILL");
    demo.started.process.kill().unwrap();
    demo.started.process.wait().unwrap();
    eventually("all processes end", || !all.iter().copied().any(is_running));
    assert!(!has_socket());

    let next = result(command(&demo.directory, "1").args(["--backend", "memif"]));
    assert_eq!(next["books_equal"], true, "{next}");
    assert!(!config.logs().directory.exists() && !Path::exists(&demo.directory.join("2")));
}

/// Starts a demo on one core.
fn start(arguments: &[&str]) -> Demo {
    use_one_core();
    let directory = Scratch::on_disk();
    let mut demo = command(&directory, "90");
    Demo { started: Started::spawn(demo.args(["--backend", "memif"]).args(arguments)), directory }
}

/// The programs that this thread starts inherit the core.
fn use_one_core() {
    let all = CoreSet::of(thread_id()).unwrap();
    all.cores().skip(1).fold(all, CoreSet::without).give_to(thread_id()).unwrap();
}

/// Runs a demo to its end, and returns its last line.
fn result(demo: &mut Command) -> Value {
    serde_json::from_str(rialto_harness::prints(demo).lines().last().unwrap()).unwrap()
}

/// The process of a demo that has this word in its command line.
fn process_with(demo: &Demo, word: &str) -> u32 {
    let all = family(demo.started.process.id());
    all.into_iter().find(|id| command_line(*id).iter().any(|it| it == word)).unwrap()
}

/// Each process comes before its children.
#[test]
fn with_a_dpdk_that_lacks_the_driver_the_demo_says_so_and_trades_over_kernel_sockets() {
    const HIDE_DRIVERS: &str = r#"for drivers in "$(pkg-config --variable=libdir libdpdk)"/dpdk*
        do mount -t tmpfs none "$drivers" || exit; done; exec "$@""#;
    let directory = Scratch::on_disk();
    let demo = command(&directory, "1");
    let mut hidden = Command::new("unshare");
    hidden.args(["--user", "--map-root-user", "--mount", "sh", "-c", HIDE_DRIVERS, "-"]);
    hidden.arg(demo.get_program()).args(demo.get_args()).args(["--backend", "memif"]);
    let words = ["has no driver net_memif", r#""backend":"kernel""#, r#""books_equal":true"#];
    must_say(&succeeds(&mut hidden), &words);
}
