//! Operators' tools on running and stopped nodes: counters, logs and the market.

use std::fs;
use std::path::Path;
use std::process::Command;

use rialto::client::Credentials;
use rialto::config::secrets::PortSecrets;
use rialto::types::{PortName, Position, SessionId};
use rialto_harness::{
    Broker, Logs, Node, Outcome as _, Running, Scratch, Setup, Site, eventually, fails, must_say,
    rialto, run, succeeds,
};
use serde_json::Value;

use crate::replay::{damage_at, read_log};
use crate::storage::recovery::{lose_from, lose_power};

pub(crate) fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

pub(crate) fn counters(node: &Node) -> Value {
    json(&succeeds(rialto().arg("stat").arg(&node.site.logs).arg("--json")))
}

/// Waits until a counter has this value.
#[track_caller]
fn await_counter(node: &Node, name: &str, expected: u64) {
    eventually(&format!("{name} is {expected}"), || counters(node)["counters"][name] == expected);
}

/// Sells 100 ACME at 25.00, of which another firm buys 40.
pub(crate) fn trade(node: &Node) {
    let mut alfa = Broker::greeted(node, "ALFA01");
    let mut beta = Broker::greeted(node, "BETA01");
    alfa.offers(100, "ACME", "25.00");
    beta.buys(40, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 40 ACME 25.00", "executed #1 40 25.00 R"]);
    alfa.must_hear(&["executed #1 40 25.00 A"]);
}

#[test]
fn counters_can_be_read_while_the_node_runs_and_after_it_stopped() {
    let threads = r#"{ agents = ["order_entry", "sequencer"] },
                     { agents = ["engine", "market_data", "admin"] }"#;
    let mut node = Node::start_with(&Setup { placement: threads, ..Setup::default() });
    trade(&node);
    await_counter(&node, "order_entry.messages_in", 2);
    await_counter(&node, "order_entry.messages_out", 4);
    await_counter(&node, "order_entry.kernel.opened", 2);
    await_counter(&node, "engine.resting_orders", 1);
    let running = counters(&node);
    assert_eq!((&running["node"], &running["running"]), (&Value::from(1), &Value::from(true)));
    assert_eq!(running["counters"]["sequencer.term"], 1);
    assert_eq!(running["counters"]["admin.connections"], 0);
    let log_time =
        |counters: &Value| counters["counters"]["sequencer.log_time_ns"].as_u64().unwrap();
    assert!(log_time(&running) > running["started_ns"].as_u64().unwrap());

    node.stop_in_order();
    let stopped = counters(&node);
    assert_eq!(stopped["running"], false);
    assert_eq!(stopped["process"], running["process"]);
    // The final values are exact, and agree with the logs.
    let value = |name: &str| stopped["counters"][name].as_u64().unwrap();
    let info = |log: &Path| json(&succeeds(rialto().args(["log", "info", "--json"]).arg(log)));
    let commands = info(&node.site.commands());
    assert_eq!(value("sequencer.commands"), commands["records"]);
    assert_eq!(value("sequencer.frames"), commands["frames"]);
    assert_eq!(value("sequencer.commit_position"), commands["committed"]);
    assert_eq!(value("sequencer.log_time_ns"), commands["last_time_ns"]);
    let events = info(&node.site.events());
    assert_eq!(value("engine.events"), events["last_sequence"]);
    assert_eq!(value("engine.commit_position"), events["end"]);

    let text = succeeds(rialto().arg("stat").arg(&node.site.logs));
    assert!(text.starts_with("node 1, process "), "{text}");
    let line = text.lines().find(|line| line.starts_with("order_entry.messages_in ")).unwrap();
    assert_eq!(line.split_whitespace().last(), Some("2"));

    node.start_again();
    assert_eq!(counters(&node)["counters"]["sequencer.term"], 2);
}

#[test]
fn counters_can_be_watched_with_their_rates() {
    let node = Node::start();
    let mut stat = rialto();
    stat.arg("stat").arg(&node.site.logs).args(["--watch", "1", "--json"]);
    let stat = Running::spawn(&mut stat, &node.site.disk.join("stat.log")).unwrap();
    let seen = [(); 2].map(|()| json(&stat.await_line("")));
    assert!(seen[0].get("per_second").is_none());
    // The rate is the difference of the two lines, divided by the time between them, which is at
    // least a second and longer on a busy machine.
    let value = |line: usize| seen[line]["counters"]["sequencer.log_time_ns"].as_u64().unwrap();
    let (change, rate) = (value(1) - value(0), &seen[1]["per_second"]["sequencer.log_time_ns"]);
    let rate = rate.as_u64().unwrap();
    assert!(rate <= change && rate >= change / 20, "{rate} of {change}");
}

#[test]
fn without_a_node_there_are_no_counters() {
    let directory = Scratch::on_disk();
    run(rialto().arg("stat").arg(&*directory))
        .must_fail_with("no counters here; give the logs directory");
}

#[test]
fn logs_can_be_verified_while_the_node_runs_and_after_it_stopped() {
    let mut node = Node::start();
    trade(&node);
    for log in [node.site.commands(), node.site.events()] {
        let said = succeeds(rialto().args(["log", "verify"]).arg(&log));
        assert!(said.starts_with("sound: ") && said.contains("in use: "), "{said}");
        let info = json(&succeeds(rialto().args(["log", "info", "--json"]).arg(&log)));
        assert_eq!((&info["in_use"], &info["damage"]), (&Value::from(true), &Value::Null));
    }
    node.stop_in_order();
    let log = node.site.commands();
    let said = succeeds(rialto().args(["log", "verify"]).arg(&log));
    assert!(said.starts_with("sound: ") && !said.contains("in use"), "{said}");
    let text = succeeds(rialto().args(["log", "info"]).arg(&log));
    must_say(&text, &["commands, not in use", "2 of 4 MiB", "00000001.seg: blank", "1 to 1\n"]);

    // Flip a bit in the payload of the first frame.
    damage_at(&log, Position(140), |bytes| bytes[0] ^= 1);
    let said = fails(rialto().args(["log", "verify"]).arg(&log));
    assert!(said.contains("the frame at position 64, after index 0") && said.contains("checksum"));
    let info = json(&succeeds(rialto().args(["log", "info", "--json"]).arg(&log)));
    assert_eq!(info["frames"], 0);
    assert!(info["damage"].as_str().unwrap().contains("payload checksum mismatch"));
}

#[test]
fn verify_needs_the_control_file_to_detect_the_loss_of_durable_commands() {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    trade(&node);
    node.stop_in_order();
    let (log, control) = (node.site.commands(), node.site.disk.join("control/control"));
    let verify = |args: &[&Path]| run(rialto().args(["log", "verify"]).arg(&log).args(args));
    let knowing = [Path::new("--control"), &control];
    let (sound, said) = verify(&[]);
    assert!(sound && said.contains("see --control"), "{said}");
    let (sound, said) = verify(&knowing);
    assert!(sound && !said.contains("control"), "{said}");
    // As if the machine had gone down before the end of the log was synced.
    let last = read_log(&log).0.last().unwrap().0.start;
    lose_from(last, &log);
    assert!(verify(&[]).0, "nothing in the log shows it");
    let (sound, said) = verify(&knowing);
    assert!(!sound && said.contains(&format!("the frame at position {last}")), "{said}");

    node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    trade(&node);
    node.kill9();
    lose_power(&node);
    let mut info = rialto();
    info.args(["log", "info", "--json"]).arg(node.site.commands());
    info.arg("--control").arg(node.site.disk.join("control/control"));
    let info = json(&succeeds(&mut info));
    assert_eq!((&info["may_be_cut"], &info["damage"]), (&Value::from(true), &Value::Null));
    assert!(info["durable"].as_u64().unwrap() <= info["end"].as_u64().unwrap());
    let mut info = rialto();
    info.args(["log", "info"]).arg(node.site.events());
    run(info.arg("--control").arg(node.site.disk.join("control/control")))
        .must_fail_with("not a command log");
}

#[test]
fn replaying_the_commands_gives_the_same_events_while_the_node_runs_and_after_it_stopped() {
    let mut node = Node::start();
    trade(&node);
    let replay = |site: &Site| {
        json(&succeeds(rialto().args(["log", "replay", "--json"]).arg(site.commands())))
    };
    let fills = |site: &Site| {
        let mut export = rialto();
        export.args(["log", "export", "--kind", "Executed", "--symbol", "ACME"]);
        succeeds(export.arg(site.events()))
    };
    let (running, seen) = (replay(&node.site), fills(&node.site));
    assert!(running["compared_frames"].as_u64() > Some(5), "{running}");
    assert_eq!(seen.lines().count(), 2, "{seen}");
    node.stop_in_order();
    let stopped = replay(&node.site);
    assert_eq!((&stopped["new_frames"], &stopped["resting_orders"]), (&0.into(), &1.into()));
    assert_eq!(fills(&node.site), seen);
}

/// `rialto market` with the node's files and the given market file.
pub(crate) fn market(node: &Node, what: &str, market: &Path) -> Command {
    node.market_command(&[what, "--market", market.to_str().unwrap()])
}

/// Writes a copy of the node's market file with an additional firm, account, port, limit,
/// instrument and fee, and with one account suspended.
fn wider_market(node: &Node) -> std::path::PathBuf {
    let text = fs::read_to_string(node.site.market()).unwrap();
    let wider = text.replacen("status = \"approved\"", "status = \"suspended\"", 1)
        + r#"
        [[firm]]
        code = "GAMA"
        [[instrument]]
        symbol = "HOOLI"
        currency = "USD"
        tick_size = "0.05"
        reference_price = "3.00"
        [[account]]
        number = 3001
        firm = "GAMA"
        status = "approved"
        cash = { USD = "1000.00" }
        shares = { HOOLI = 70 }
        [[port]]
        name = "GAMA01"
        firm = "GAMA"
        kind = "order_entry"
        default_account = 3001
        [[limit]]
        firm = "GAMA"
        open_orders_max = 100
        [[fee]]
        account = 3001
        maker_bp = "0"
        taker_bp = "0.50"
        "#;
    let path = node.site.disk.join("wider.toml");
    fs::write(&path, wider).unwrap();
    path
}

const CHANGES: [&str; 9] = [
    "+ firm GAMA",
    "+ instrument HOOLI in USD, ticks of 0.0500",
    "~ account 1001: approved -> suspended",
    "+ account 3001 of GAMA, approved",
    "+ port GAMA01 of GAMA, order_entry",
    "~ fees of everyone: none -> maker 0.00 bp, taker 0.50 bp to account 3001",
    "~ limit of GAMA: open_orders_max: none -> 100",
    "+ opening balance of account 3001: 1000.0000 USD",
    "+ opening balance of account 3001: 70 HOOLI",
];

#[test]
fn a_market_file_is_planned_and_applied_while_the_exchange_trades() {
    let mut node = Node::start();
    trade(&node);
    let same = node.site.market();
    assert_eq!(succeeds(&mut market(&node, "plan", &same)), "nothing to change\n");
    let wider = wider_market(&node);
    let planned = CHANGES.join("\n") + "\n9 changes\n";
    assert_eq!(succeeds(&mut market(&node, "plan", &wider)), planned);

    let new_secrets = node.site.disk.join("new-secrets");
    let apply = || succeeds(market(&node, "apply", &wider).arg("--new-secrets").arg(&new_secrets));
    assert_eq!(apply(), CHANGES.join(": done\n") + ": done\n9 changes\n");
    assert_eq!(apply(), "nothing to change\n");
    assert_eq!(succeeds(&mut market(&node, "plan", &wider)), "nothing to change\n");

    // The new firm can trade the new instrument at once; the suspended account cannot trade.
    let secrets = PortSecrets::read(&new_secrets).unwrap();
    let secret = secrets.get(PortName::new("GAMA01").unwrap()).unwrap().reveal();
    let credentials = Credentials::new("GAMA01", &secret).unwrap();
    let gama = Broker::login_to(node.site.order_entry, credentials, SessionId::BLANK, 1);
    let mut gama = gama.unwrap();
    gama.sells(70, "HOOLI", "3.00");
    gama.must_hear(&["system S", "accepted #1 S 70 HOOLI 3.00"]);
    let mut beta = Broker::login_at(&node, "BETA01", 0).unwrap();
    beta.next_ref = 2;
    beta.buys(10, "HOOLI", "3.00");
    beta.must_hear(&["accepted #2 B 10 HOOLI 3.00", "executed #2 10 3.00 R"]);
    let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
    alfa.next_ref = 2;
    alfa.buys(10, "HOOLI", "3.00");
    alfa.must_hear(&["rejected #2 0x0C"]);

    // The log still has all changes after a crash, and the plan of a stopped node shows it.
    node.kill9();
    assert_eq!(succeeds(&mut market(&node, "plan", &wider)), "nothing to change\n");
    node.start_again();
    assert_eq!(succeeds(&mut market(&node, "plan", &wider)), "nothing to change\n");
    let said = run(&mut market(&node, "plan", &same)).must_succeed();
    assert_eq!(
        said,
        "~ account 1001: suspended -> approved\n  \
           stays: firm GAMA\n  \
           stays: instrument HOOLI\n  \
           stays: account 3001\n  \
           stays: port GAMA01\n  \
           stays: fees of everyone\n  \
           stays: limit of GAMA: open_orders_max\n\
         1 change; 6 definitions that the file does not mention are kept\n"
    );
    node.stop_in_order();
    run(&mut market(&node, "apply", &same)).must_fail_with("cannot connect");
}

#[test]
fn secrets_of_new_ports_are_shown_once_and_overwrite_no_file() {
    let node = Node::start();
    let wider = wider_market(&node);
    let before = fs::read(node.site.secrets()).unwrap();
    run(market(&node, "apply", &wider).arg("--new-secrets").arg(node.site.secrets()))
        .must_fail_with("is never overwritten");
    assert_eq!(fs::read(node.site.secrets()).unwrap(), before);
    let said = succeeds(&mut market(&node, "apply", &wider));
    let secret = said.lines().find_map(|line| line.strip_prefix("port GAMA01 secret ")).unwrap();
    let credentials = Credentials::new("GAMA01", secret).unwrap();
    Broker::login_to(node.site.order_entry, credentials, SessionId::BLANK, 1).unwrap();
}

#[test]
fn changes_that_are_not_allowed_are_refused_before_any_change_is_made() {
    let node = Node::start();
    let text = fs::read_to_string(node.site.market()).unwrap();
    let other = text.replacen("tick_size = ", "price_decimals = 3\ntick_size = ", 1).replacen(
        "cash_decimals = 4",
        "cash_decimals = 6",
        1,
    ) + "[[firm]]\ncode = \"GAMA\"\n";
    let path = node.site.disk.join("other.toml");
    fs::write(&path, other).unwrap();
    for what in ["plan", "apply"] {
        let said = run(&mut market(&node, what, &path)).must_fail_with("cannot be changed");
        for change in ["currency[0].cash_decimals = 6", "instrument[0].price_decimals = 3"] {
            must_say(&said, &[&format!("{change}: is 4 in the log, and cannot be changed")]);
        }
    }
    let same = node.site.market();
    assert_eq!(succeeds(&mut market(&node, "plan", &same)), "nothing to change\n");
}
