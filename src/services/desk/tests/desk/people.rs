//! The rights of the staff, and the handling of texts that others have written.

use rialto::types::Nanos;
use rialto_control_plane::registry::{Table, api_keys};
use rialto_harness::wait_for;
use rialto_reports::People;
use rusqlite::Connection;
use serde_json::{Map, json};

use crate::notes;
use crate::site::StaffedVenue;

/// The location of the database of applications.
pub(crate) fn applications(site: &StaffedVenue) -> String {
    site.venue.config(1).venue().unwrap().applications.clone().unwrap()
}

/// The database of applications.
pub(crate) fn people(site: &StaffedVenue) -> People {
    People::open(&applications(site).parse().unwrap()).unwrap()
}

/// Submits an application, as the API does.
pub(crate) fn apply(site: &StaffedVenue, name: &str) -> String {
    let row = || site.registry(1).get::<String>(Table::FACTS, "applications-key").unwrap();
    let key = wait_for("the desk publishes the key", row).value.parse().unwrap();
    let person = Map::from_iter([("name".to_owned(), json!(name))]);
    people(site).apply(&person, &key, Nanos(1)).unwrap().to_string()
}

#[test]
fn money_moves_once_when_two_people_agree() {
    let site = StaffedVenue::new();
    let deposit = ["deposit", "1001", "100.00", "USD", "--reference", "7"];
    let refused = |name, arguments: &[&str], why: &str| site.refuses(name, arguments, why);
    refused("Cy", &deposit, "Cy does not have the scope treasury");
    refused("Eve", &deposit, "no staff member has this secret");
    refused("Ann", &["deposit", "1001", "1.00001", "USD", "--reference", "7"], "1.00001");
    refused("Ann", &["deposit", "7", "1", "USD", "--reference", "7"], "there is no account 7");
    let number = site.proposed("Ann", &deposit);
    refused("Bob", &deposit, "transfer 7: duplicate of action 1, which is proposed");
    refused("Ann", &["approve", &number], "another person must approve it");
    refused("Cy", &["approve", &number], "Cy does not have the scope treasury");
    let waiting = site.say("Bob", &["actions"]).unwrap();
    let text = "deposit 100.00 USD to account 1001, reference 7";
    assert_eq!(waiting[0]["steps"][0]["text"], text, "{waiting:#}");
    assert_eq!(site.cash(1001), "1000000.0000");
    site.done("Bob", &["approve", &number]);
    refused("Bob", &["approve", &number], "is not pending approval: done");
    refused("Bob", &["decline", &number], "is not pending approval: done");
    refused("Bob", &deposit, "is done");
    assert_eq!(site.cash(1001), "1000100.0000");

    let number = site.proposed("Bob", &["withdraw", "1001", "9.00", "USD", "--reference", "8"]);
    assert_eq!(site.say("Ann", &["decline", &number]).unwrap()["state"], "declined");
    refused("Ann", &["approve", &number], "declined");
    // The reference is free again, and the node decides whether the money suffices.
    let number = site.proposed("Bob", &["withdraw", "1001", "9000000", "USD", "--reference", "8"]);
    refused("Ann", &["approve", &number], "action 3 failed");
    let failed = site.say("Ann", &["action", &number]).unwrap();
    let why = "refused: the balance does not suffice, or compliance has suspended the account";
    assert_eq!(failed["steps"][0]["state"], why, "{failed:#}");
    assert_eq!(site.cash(1001), "1000100.0000");
}

#[test]
fn an_applicant_is_decided_about_once_and_their_text_stays_text() {
    let site = StaffedVenue::new();
    let name = "Ada'); DROP TABLE audit; -- \u{1b}[2J\u{202e}";
    let (ada, bob) = (apply(&site, name), apply(&site, "Bob"));
    let show = |arguments: &[&str]| {
        let output = site.command("Ann", arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let shown = show(&["application", &ada]);
    assert!(shown.contains(r"DROP TABLE audit; -- \u{1b}[2J\u{202e}"), "{shown}");
    let seen = site.say("Ann", &["application", &ada]).unwrap();
    assert_eq!(seen["personal"]["name"], name);
    assert!(site.say("Bob", &["applications"]).unwrap_err().contains("scope compliance"));

    let admit = ["admit", &ada, "--account", "1017", "--firm", "ALFA"];
    let taken = ["admit", &ada, "--account", "1001", "--firm", "ALFA"];
    let nowhere = ["admit", &ada, "--account", "1017", "--firm", "NONE"];
    assert!(site.say("Ann", &taken).unwrap_err().contains("choose a number that is free"));
    assert!(site.say("Ann", &nowhere).unwrap_err().contains("there is no firm"));
    assert!(site.say("Ann", &["reject", "99"]).unwrap_err().contains("no applicant has number 99"));
    let shown = show(&[&admit[..], &["--reason", name]].concat());
    assert!(shown.contains("secret ") && !shown.contains('\u{1b}'), "{shown}");
    assert!(!shown.contains("approved by"), "{shown}");
    assert!(site.say("Ann", &admit).unwrap_err().contains("is done"));
    assert!(site.say("Ann", &["reject", &ada]).unwrap_err().contains("is done"));
    let waiting = site.say("Ann", &["applications"]).unwrap();
    assert_eq!(waiting.as_array().unwrap().len(), 1, "{waiting:#}");
    site.done("Ann", &["reject", &bob]);
    assert_eq!(site.say("Ann", &["applications"]).unwrap(), json!([]));
    let list = site.say("Ann", &["applications", "--all"]).unwrap();
    let states: Vec<_> = list.as_array().unwrap().iter().map(|one| &one["state"]).collect();
    assert_eq!(states, ["account 1017", "refused"]);
}

#[test]
fn an_old_proposal_is_not_approved_and_the_audit_is_not_changed() {
    let site = StaffedVenue::new();
    let number = site.proposed("Bob", &["withdraw", "1001", "1", "USD", "--reference", "9"]);
    // The same action, as if it had been proposed two days ago.
    let mut old = notes::rows_of(&site, number.parse().unwrap()).remove(0);
    old["time"] = json!(old["time"].as_u64().unwrap() - 48 * 3_600_000_000_000);
    old["action"] = json!(99);
    old["subject"] = json!("");
    notes::commit(&site, 1, 0, &[old]);
    site.refuses("Ann", &["approve", "99"], "too old");
    site.done("Ann", &["approve", &number]);

    let audit = Connection::open(site.path("desk/desk.db")).unwrap();
    for sql in ["DELETE FROM audit", "UPDATE audit SET person = 'Eve'"] {
        let error = audit.execute(sql, []).unwrap_err().to_string();
        assert!(error.contains("rows of the audit table are never"), "{error}");
    }
}

#[test]
fn a_new_key_takes_the_place_of_the_old_one_and_a_suspended_account_gets_none() {
    let site = StaffedVenue::new();
    let only_key = || {
        let mut keys = api_keys::of_account(&site.registry(1), 1017).unwrap();
        assert_eq!(keys.len(), 1);
        keys.remove(0).value
    };
    site.done("Ann", &["admit", &apply(&site, "Ada"), "--account", "1017", "--firm", "ALFA"]);
    let old = only_key();
    let shown = site.done("Ann", &["key", "1017", "--read-only"]);
    let new = only_key();
    assert_ne!(new.id, old.id);
    assert_eq!(new.secret.as_deref(), shown["shown"]["secret"].as_str());
    site.done("Ann", &["suspend", "1017"]);
    assert!(only_key().suspended);
    site.refuses("Ann", &["key", "1017"], "reinstate it first");
}
