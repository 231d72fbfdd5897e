//! The actions of operations and supervision, and their effect on the exchange.

use std::fs;

use rialto::types::{AccountId, AccountStatus};
use rialto_harness::{eventually, wait_for};
use rialto_reports::Question;
use serde_json::json;

use crate::site::StaffedVenue;

/// Both brokers trade 10 ACME at 25.00. Returns the match number.
pub(crate) fn trade(site: &StaffedVenue) -> String {
    let [mut seller, mut buyer] = ["BETA01", "ALFA01"].map(|port| site.venue.broker(port));
    seller.offers(10, "ACME", "25.00");
    buyer.bids(10, "ACME", "25.00");
    wait_for("the trade is reported", || match &site.report(Question::Trades, Some(1001))[..] {
        [trade] => Some(trade["match_number"].to_string()),
        _ => None,
    })
}

#[test]
fn a_trade_is_corrected_and_busted_by_two_people() {
    let site = StaffedVenue::new();
    let number = trade(&site);
    let before = site.cash(2001);
    let told = site.say("Ann", &["correct", &number, "24.00", "--code", "consent"]).unwrap();
    let text = told["steps"][0]["text"].as_str().unwrap();
    assert!(text.starts_with(&format!("correct to 24.0000 trade {number} of ")), "{text}");
    let bust = site.proposed("Ann", &["bust", &number]);
    site.done("Bob", &["approve", &told["number"].to_string()]);
    assert_ne!(site.cash(2001), before);
    // The bust was proposed for the trade as it was before the correction.
    let failed = site.fails("Bob", &bust);
    assert!(failed["steps"][0]["state"].as_str().unwrap().contains("busted or corrected"));
    let bust = site.proposed("Bob", &["bust", &number]);
    site.done("Ann", &["approve", &bust]);
    assert_eq!((site.cash(1001), site.cash(2001)), ("1000000.0000".into(), "1000000.0000".into()));
}

#[test]
fn each_suspension_is_lifted_only_by_its_cause_and_compliance_stops_withdrawals() {
    let site = StaffedVenue::new();
    let causes = || {
        let defined = site.operator().defined().unwrap();
        defined.account(AccountId(2001)).unwrap().causes().to_string()
    };
    let withdraw = ["withdraw", "2001", "100.00", "USD", "--reference", "1"];
    let number = site.proposed("Ann", &withdraw);
    site.done("Ann", &["suspend", "2001"]);
    let failed = site.fails("Bob", &number);
    assert!(failed["steps"][0]["state"].as_str().unwrap().contains("compliance"), "{failed}");
    site.refuses("Ann", &withdraw, "compliance has suspended account 2001");

    site.done("Bob", &["stop-firm", "BETA"]);
    assert_eq!(causes(), "compliance, firm stop");
    let told = site.done("Ann", &["reinstate", "2001"]);
    let text = "reinstate account 2001 of BETA; it stays suspended: firm stop";
    assert_eq!((&told["steps"][0]["text"], causes()), (&json!(text), "firm stop".to_owned()));
    let number = site.proposed("Ann", &withdraw);
    site.done("Bob", &["approve", &number]);
    site.done("Bob", &["start-firm", "BETA"]);
    assert_eq!((causes(), site.cash(2001)), (String::new(), "999900.0000".to_owned()));
}

#[test]
fn operations_and_supervision_change_the_market_at_once() {
    let site = StaffedVenue::new();
    site.done("Cy", &["halt", "--symbol", "ACME", "--code", "T1"]);
    site.done("Cy", &["phase", "closed", "--symbol", "GLOBX"]);
    site.done("Cy", &["resume", "--symbol", "ACME"]);
    assert!(site.say("Ann", &["halt"]).unwrap_err().contains("scope operations"));

    let limit = ["limit", "firm = \"BETA\"", "open_orders_max = 500"];
    let told = site.done("Ann", &limit);
    assert_eq!(told["steps"][0]["text"], "limit of BETA: open_orders_max: 1000 -> 500");
    let wrong = site.say("Ann", &["limit", "firm = \"NONE\"", "open_orders_max = 5"]).unwrap_err();
    assert!(wrong.contains("no such firm"), "{wrong}");

    // The kill switch leaves alone who was suspended for another reason.
    site.done("Ann", &["suspend", "2001"]);
    site.done("Ann", &["stop-firm", "ALFA"]);
    let operator = site.operator();
    let statuses = || {
        let defined = operator.defined().unwrap();
        let status = |account| defined.accounts().find(|there| there.account.0 == account);
        [1001, 2001].map(|account| AccountStatus::from_byte(status(account).unwrap().status))
    };
    let (trades, suspended) = (Some(AccountStatus::Approved), Some(AccountStatus::Suspended));
    assert_eq!(statuses(), [suspended, suspended]);
    site.done("Bob", &["start-firm", "ALFA"]);
    site.done("Bob", &["start-firm", "BETA"]);
    assert_eq!(statuses(), [trades, suspended]);

    let file = site.path("access/access.toml");
    fs::write(&file, "# Ours.\nblock = []\n").unwrap();
    let await_file = |text| eventually(text, || fs::read_to_string(&file).unwrap() == text);
    site.done("Cy", &["block", "192.0.2.0/24"]);
    site.done("Cy", &["block", "192.0.2.0/24"]);
    await_file("# Ours.\nblock = [\"192.0.2.0/24\"]\n");
    site.done("Cy", &["unblock", "192.0.2.0/24"]);
    await_file("# Ours.\nblock = []\n");
    assert!(site.say("Cy", &["block", "192.0.2.1/24"]).unwrap_err().contains("192.0.2.1/24"));

    let told = site.done("Cy", &["secret", "beta01"]);
    assert_eq!(told["shown"]["id"], json!("BETA01"));
    assert_eq!(told["shown"]["secret"].as_str().unwrap().len(), 10);
    let kept = ["desk/desk.db", "desk/desk.db-wal"]
        .map(|file| fs::read(site.path(file)).unwrap())
        .concat();
    let secret = told["shown"]["secret"].as_str().unwrap().as_bytes();
    assert!(!kept.windows(secret.len()).any(|bytes| bytes == secret));
}
