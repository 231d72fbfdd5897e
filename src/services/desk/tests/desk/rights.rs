//! Rights end when they are withdrawn, and a key never gets more of them than it had.

use std::fs;

use rialto_control_plane::registry::{Expect, Table, Write, api_keys};
use rialto_harness::{eventually, must_say, prints};
use rialto_reports::OpenKey;
use serde_json::json;

use crate::people::{apply, people};
use crate::site::{StaffedVenue, plan};

fn erase(site: &StaffedVenue, application: &str) {
    people(site).erase(application.parse().unwrap()).unwrap();
}

#[test]
fn a_proposal_ends_with_the_right_of_its_proposer() {
    let mut site = StaffedVenue::new();
    let deposit = |reference| ["deposit", "1001", "1.00", "USD", "--reference", reference];
    let (anns, bobs) = (site.proposed("Ann", &deposit("1")), site.proposed("Bob", &deposit("2")));
    site.hire("Ann", &["compliance"]);
    site.refuses("Bob", &["approve", &anns], "Ann no longer has the scope treasury");
    site.refuses("Ann", &["approve", &bobs], "Ann does not have the scope treasury");

    // Under another name Bob cannot be his own second person.
    site.operate(1, &["person", "Bob", "--remove"]);
    site.hire("Robert", &["treasury", "supervision"]);
    site.refuses("Robert", &["approve", &bobs], "Bob no longer has the scope treasury");
    assert_eq!(site.say("Robert", &["decline", &anns]).unwrap()["state"], "declined");
    assert_eq!(site.cash(1001), "1000000.0000");

    site.operate(1, &["person", "Cy", "--remove"]);
    site.refuses("Cy", &["halt"], "no staff member has this secret");
}

#[test]
fn a_trading_key_needs_two_people_where_the_desk_asks_for_it() {
    let mut site =
        StaffedVenue::start(&plan(1).settings("desk.four_eyes_keys = true")).with_clerks();
    site.hire("Di", &["compliance"]);
    let keys = |account| {
        let rows = api_keys::of_account(&site.registry(1), account).unwrap();
        rows.into_iter().map(|row| row.value).collect::<Vec<_>>()
    };
    site.refuses("Ann", &["key", "0"], "there is no account 0");
    let old = site.done("Ann", &["key", "1001", "--read-only"]);
    let mut limited = keys(1001).remove(0);
    limited.networks = vec!["192.0.2.0/24".to_owned()];
    let write = Write::store(Table::API_KEYS, &limited.id, Expect::Any, &limited);
    site.writer(1).write(&write).unwrap();

    let number = site.proposed("Ann", &["key", "1001"]);
    let pending = prints(&mut site.command("Di", &["actions"]));
    let revoked = format!("at the proposal: {}", old["shown"]["id"].as_str().unwrap());
    must_say(&pending, &["a trading key for account 1001, usable from 192.0.2.0/24", &revoked]);
    for words in ["another person must approve it", "rialto desk person", "four_eyes_keys"] {
        site.refuses("Ann", &["approve", &number], words);
    }
    assert_eq!(keys(1001), [limited]);
    let shown = &site.done("Di", &["approve", &number])["shown"];
    assert_eq!(shown["networks"], json!(["192.0.2.0/24"]));
    let new = keys(1001).remove(0);
    assert_eq!(new.secret.as_deref(), shown["secret"].as_str());
    assert!(new.may_trade);
    assert_eq!(new.networks, ["192.0.2.0/24"]);

    // What has changed since the proposal counts.
    let number = site.proposed("Ann", &["key", "1001"]);
    site.done("Ann", &["suspend", "1001"]);
    site.refuses("Di", &["approve", &number], "reinstate it first");
    let (ada, eve) = (apply(&site, "Ada"), apply(&site, "Eve"));
    let number = site.proposed("Ann", &["admit", &eve, "--account", "1018", "--firm", "ALFA"]);
    erase(&site, &eve);
    site.refuses("Di", &["approve", &number], "was erased");

    let number = site.proposed("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);
    assert!(keys(1017).is_empty());
    assert!(site.done("Di", &["approve", &number])["shown"]["secret"].is_string());
    assert_eq!(keys(1017).len(), 1);
}

#[test]
fn an_erased_application_can_only_be_rejected() {
    let site = StaffedVenue::new();
    let ada = apply(&site, "Ada");
    erase(&site, &ada);
    assert_eq!(site.say("Ann", &["applications"]).unwrap()[0]["erased"], true);
    site.refuses("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"], "was erased");
    site.done("Ann", &["reject", &ada]);
}

#[test]
fn sighup_reloads_the_settings_unless_they_are_wrong() {
    let site = StaffedVenue::new();
    let ada = apply(&site, "Ada");
    let key_file = site.path("people.key");
    site.venue.configure(1, &format!("desk.applications_key = '{key_file}'"));
    let reload = |key: &str| {
        fs::write(&key_file, key).unwrap();
        site.venue.signal(1, "HUP");
    };
    reload("c0ffee");
    eventually("the desk refuses the key", || {
        site.venue.log_text(1).contains("a key has 64 hexadecimal digits")
    });
    assert_eq!(site.say("Ann", &["application", &ada]).unwrap()["personal"]["name"], "Ada");

    let key = OpenKey::generate();
    reload(&key.reveal());
    eventually("the desk publishes the new key", || {
        let published = site.registry(1).get::<String>(Table::FACTS, "applications-key");
        published.unwrap().unwrap().value == key.seal_key().to_string()
    });
    let bob = apply(&site, "Bob");
    assert_eq!(site.say("Ann", &["application", &bob]).unwrap()["personal"]["name"], "Bob");
}

#[test]
fn an_applicant_of_a_stopped_firm_gets_no_key_until_the_firm_is_started() {
    let site = StaffedVenue::new();
    site.done("Bob", &["stop-firm", "BETA"]);
    let ada = apply(&site, "Ada");
    let told = site.done("Ann", &["admit", &ada, "--account", "2017", "--firm", "BETA"]);
    let keys = api_keys::of_account(&site.registry(1), 2017).unwrap();
    assert!(told["shown"].is_null() && keys.is_empty(), "{told:#}");
    must_say(told["note"].as_str().unwrap(), &["gets no API key", "start-firm"]);
    site.refuses("Ann", &["key", "2017"], "may not trade");
    site.done("Bob", &["start-firm", "BETA"]);
    assert!(site.done("Ann", &["key", "2017"])["shown"]["secret"].is_string());
}

#[test]
fn no_clerk_gets_an_administrative_secret_nor_alone_that_of_a_broker() {
    let mut site =
        StaffedVenue::start(&plan(1).settings("desk.four_eyes_keys = true")).with_clerks();
    site.hire("Di", &["operations"]);
    site.refuses("Cy", &["secret", "oper01"], "is administrative");
    assert!(site.say("Cy", &["secret", "BETA01"]).unwrap()["shown"]["secret"].is_string());
    let number = site.proposed("Cy", &["secret", "ALFA01"]);
    site.refuses("Cy", &["approve", &number], "another person must approve it");
    assert!(site.done("Di", &["approve", &number])["shown"].is_null());
}
