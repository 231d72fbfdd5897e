//! `rialto market` on a running exchange: transfers, secrets, renamed instruments, short sale bans,
//! splits, time zones, and the display of the market's state.

use std::assert_matches;
use std::fs;

use rialto::client::{ClientError, Credentials};
use rialto::types::SessionId;
use rialto::wire::soup::LoginReject;
use rialto_harness::{Broker, Node, Outcome as _, Setup, Site};
use serde_json::Value;

use crate::replay::stop_and_replay;

fn shown(node: &Node) -> Value {
    serde_json::from_str(&node.market(&["show", "--json"]).must_succeed()).unwrap()
}

/// An account's balance of an asset, in the exchange's units.
fn balance(node: &Node, account: u64, asset: &str) -> i64 {
    let shown = shown(node);
    let balances = shown["balances"].as_array().unwrap();
    let found = balances.iter().find(|row| row["account"] == account && row["asset"] == asset);
    found.unwrap()["balance"].as_i64().unwrap()
}

#[test]
fn transfers_happen_once_for_each_reference() {
    let mut node = Node::start();
    let (cash, shares) = (balance(&node, 1001, "USD"), balance(&node, 1001, "ACME"));
    let deposit = ["deposit", "1001", "250.50", "usd", "--reference", "17"];
    assert_eq!(node.market(&deposit).must_succeed(), "deposited 250.50 USD to account 1001\n");
    assert_eq!(balance(&node, 1001, "USD"), cash + 2_505_000);
    assert!(node.market(&deposit).must_succeed().contains("was already carried out"));
    node.market(&["withdraw", "1001", "40", "ACME", "--reference", "18"]).must_succeed();
    assert_eq!(
        (balance(&node, 1001, "USD"), balance(&node, 1001, "ACME")),
        (cash + 2_505_000, shares - 40)
    );
    for (arguments, why) in [
        (
            ["deposit", "1001", "1", "USD", "--reference", "17"],
            "was already used for another transfer",
        ),
        (
            ["withdraw", "1001", "99999999999", "USD", "--reference", "19"],
            "balance does not suffice",
        ),
        (["deposit", "1001", "0.00001", "USD", "--reference", "20"], "at most 4 decimals"),
        (
            ["deposit", "1001", "1", "EUR", "--reference", "21"],
            "neither a currency nor an instrument",
        ),
        (["deposit", "7777", "1", "USD", "--reference", "22"], "there is no account 7777"),
    ] {
        node.market(&arguments).must_fail_with(why);
    }
    node.stop_in_order();
    // The node's log has the port, the request and the result.
    let log = node.site.log_text();
    let line =
        |words: &[&str]| log.lines().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(line(&["OPER01", "Transfer", "USD of account 1001", "done"]), "{log}");
    assert!(line(&["OPER01", "Transfer", "refused", "the balance is too small"]), "{log}");
}

#[test]
fn a_port_gets_a_new_secret_and_the_old_one_becomes_invalid() {
    let node = Node::start();
    let old = node.site.credentials("ALFA01");
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let said = node.market(&["secret", "alfa01"]).must_succeed();
    let secret = said.lines().find_map(|line| line.strip_prefix("port ALFA01 secret ")).unwrap();
    // The open session continues.
    alfa.bids(100, "ACME", "24.00");
    let login =
        |credentials| Broker::login_to(node.site.order_entry, credentials, SessionId::BLANK, 0);
    let refused = login(old);
    assert_matches!(refused, Err(ClientError::Refused(LoginReject::NotAuthorized)));
    let new = Credentials::new("ALFA01", secret).unwrap();

    let file = node.site.disk.join("again");
    node.market(&["secret", "ALFA02", "--end-session", "--new-secrets", file.to_str().unwrap()])
        .must_succeed();
    assert!(fs::read_to_string(&file).unwrap().starts_with("ALFA02 "));
    drop(alfa);
    assert!(login(new).is_ok());
}

#[test]
fn a_market_shows_its_phases_prices_balances_and_sessions() {
    let node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.offers(100, "ACME", "25.10");
    node.market(&["halt", "--symbol", "GLOBX"]).must_succeed();
    let shown = shown(&node);
    let of = |list: &str, key: &str, name: &str| {
        let rows = shown[list].as_array().unwrap();
        rows.iter().find(|row| row[key] == name).unwrap().clone()
    };
    let acme = of("instruments", "symbol", "ACME");
    assert_eq!(
        (&acme["phase"], &acme["last_price"], &acme["ask"]),
        (&"continuous".into(), &250_000.into(), &251_000.into())
    );
    assert_eq!(of("instruments", "symbol", "GLOBX")["phase"], "halted");
    let port = of("ports", "port", "ALFA01");
    assert!(port["logged_in"] == true && port["from"].as_str().unwrap().starts_with("127.0.0.1:"));
    assert_eq!(of("ports", "port", "BETA01")["logged_in"], false);
    let text = node.market(&["show"]).must_succeed();
    let line =
        |words: &[&str]| text.lines().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(line(&["ACME", "continuous", "25.0000", "25.1000"]), "{text}");
    assert!(line(&["1001", "ALFA", "approved", "ACME", "1000000", "100"]), "{text}");
    assert!(line(&["ALFA01", "order_entry", "logged in from 127.0.0.1"]), "{text}");
}

/// A copy of the node's market file, in which the first occurrence of each `from` is replaced by
/// `to`.
fn changed(node: &Node, changes: &[(&str, &str)]) -> String {
    let mut text = fs::read_to_string(node.site.market()).unwrap();
    for (from, to) in changes {
        assert!(text.contains(from), "{from}");
        text = text.replacen(from, to, 1);
    }
    let path = node.site.disk.join("changed.toml");
    fs::write(&path, text).unwrap();
    path.display().to_string()
}

#[test]
fn short_sale_bans_apply_at_once_and_splits_and_new_names_between_two_days() {
    let site = Site::new(&Setup::default());
    site.change_market("status = \"approved\"", "status = \"approved\"\nshort_allowed = true");
    site.change_market("tick_size", "short_allowed = true\ntick_size");
    let mut node = Node::start_at(site);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let shares = balance(&node, 1001, "ACME");
    let file = changed(
        &node,
        &[
            ("short_allowed = true\ntick_size", "short_allowed = false\ntick_size"),
            (
                "reference_price = \"25.00\"",
                "reference_price = \"12.50\"\nsplits = { 2020-12-01 = \"2:1\" }",
            ),
            ("symbol = \"GLOBX\"", "symbol = \"GLB.A\"\nrenamed_from = \"GLOBX\""),
            ("GLOBX = ", "\"GLB.A\" = "),
            ("GLOBX = ", "\"GLB.A\" = "),
        ],
    );
    node.market(&["apply", "--market", &file]).must_fail_with("with --late");
    node.market(&["apply", "--market", &file, "--late"])
        .must_fail_with("possible only between two trading days");
    let said = node.market(&["plan", "--market", &file]).must_succeed();
    assert!(said.contains("GLOBX -> GLB.A (once the day has ended)"), "{said}");
    assert!(!said.contains("short_allowed"), "{said}");
    node.market(&["day-end"]).must_succeed();
    alfa.must_hear(&["system E"]);
    alfa.must_hear_the_end();
    node.market(&["apply", "--market", &file]).must_succeed();
    assert_eq!(node.market(&["plan", "--market", &file]).must_succeed(), "nothing to change\n");
    assert_eq!(balance(&node, 1001, "ACME"), shares);
    node.market(&["day-start"]).must_succeed();
    assert_eq!(balance(&node, 1001, "ACME"), 2 * shares);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.buys(10, "GLB.A", "100.00");
    alfa.buys(10, "GLOBX", "100.00");
    alfa.must_hear(&["accepted #1 B 10 GLB.A 100.00", "rejected #2 0x17"]);
    // Restarts and replays apply the same changes from the log.
    node.crash_and_restart();
    assert_eq!(node.market(&["plan", "--market", &file]).must_succeed(), "nothing to change\n");
    stop_and_replay(&mut node);
}

#[test]
fn trading_days_follow_the_markets_time_zone() {
    let site = Site::new(&Setup::default());
    let text = fs::read_to_string(site.market()).unwrap();
    // This zone is 14 hours ahead of UTC, so its midnight always differs, and its date differs for
    // more than half of the day.
    fs::write(site.market(), format!("time_zone = \"Pacific/Kiritimati\"\n{text}")).unwrap();
    let node = Node::start_at(site);
    let day = || shown(&node)["day"].clone();
    let midnight = |day: &Value| day["midnight"].as_u64().unwrap() / 1_000_000_000;
    let first = day();
    assert_eq!(midnight(&first) % 86_400, 10 * 3_600, "14 hours ahead of UTC");
    assert_eq!(shown(&node)["time_zone"], "Pacific/Kiritimati");
    node.market(&["day-end"]).must_succeed();
    let said = node.market(&["day-start"]).must_succeed();
    assert!(said.starts_with("day 20") && said.contains(" started, session "), "{said}");
    assert_eq!(midnight(&day()) % 86_400, 10 * 3_600);

    node.market(&["day-end"]).must_succeed();
    node.market(&["day-start", "--date", "2099-01-01"]).must_fail_with("in Pacific/Kiritimati");
    let date = said.split(' ').nth(1).unwrap();
    let said = node.market(&["day-start", "--date", date]).must_succeed();
    assert!(said.starts_with(&format!("day {date} started")), "{said}");
    node.site.await_log("market's time zone sent");
    assert!(!node.site.log_text().contains("command refused"), "{}", node.site.log_text());
}

#[test]
fn an_empty_market_file_changes_nothing() {
    let node = Node::start();
    let file = node.site.disk.join("empty.toml");
    fs::write(&file, "").unwrap();
    for command in ["plan", "apply"] {
        node.market(&[command, "--market", file.to_str().unwrap()])
            .must_fail_with("defines nothing");
    }
}
