//! The rights of the staff, and the handling of texts that others have written.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use rialto::types::Nanos;
use rialto_control_plane::registry::Table;
use rialto_reports::{OpenKey, People};
use rialto_site::wait_for;
use rusqlite::Connection;
use serde_json::{Map, json};

use crate::site::Site;

/// The database of applications.
pub(crate) fn people(site: &Site) -> People {
    let database = site.venue.config(1).venue().and_then(|venue| venue.applications.clone());
    People::open(&database.unwrap_or(site.path("applications.db")).parse().unwrap()).unwrap()
}

/// Submits an application, as the API does.
pub(crate) fn apply(site: &Site, name: &str) -> String {
    let key = if site.venue.config(1).venue().is_some() {
        let row = || site.registry(1).get::<String>(Table::FACTS, "applications-key").unwrap();
        wait_for("the desk publishes the key", row).value.parse().unwrap()
    } else {
        fs::read_to_string(site.path("people.key")).unwrap().parse::<OpenKey>().unwrap().seal_key()
    };
    let person = Map::from_iter([("name".to_owned(), json!(name))]);
    people(site).apply(&person, &key, Nanos(1)).unwrap().to_string()
}

#[test]
fn money_moves_once_when_two_people_agree() {
    let site = Site::new();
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
    let site = Site::new();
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
fn a_separate_desk_guards_its_audit_keys_and_staff_files() {
    let site = Site::separate();
    // As if it had been proposed two days ago.
    let number = site.proposed("Bob", &["withdraw", "1001", "1", "USD", "--reference", "9"]);
    let audit = Connection::open(site.path("desk.db")).unwrap();
    let sql = "INSERT INTO audit SELECT NULL, time - 172800000000000, 99, event, person, step, \
               request, '', text, data FROM audit WHERE action = ?1";
    audit.execute(sql, [&number]).unwrap();
    site.refuses("Ann", &["approve", "99"], "too old");
    site.done("Ann", &["approve", &number]);
    for sql in ["DELETE FROM audit", "UPDATE audit SET person = 'Eve'"] {
        let error = audit.execute(sql, []).unwrap_err().to_string();
        assert!(error.contains("rows of the audit table are never"), "{error}");
    }
    assert!(site.second_desk().contains("another desk uses this database"));

    site.done("Ann", &["admit", &apply(&site, "Ada"), "--account", "1017", "--firm", "ALFA"]);
    // A new key takes the place of the old one.
    let keys = || fs::read_to_string(site.path("keys.toml")).unwrap();
    let before = keys();
    let shown = site.done("Ann", &["key", "1017", "--read-only"]);
    let after = keys();
    assert!(after.contains(shown["shown"]["secret"].as_str().unwrap()), "{shown:#}");
    assert!(after != before && after.matches("[[key]]").count() == 1);
    site.done("Ann", &["suspend", "1017"]);
    assert!(keys().contains("suspended = true"));
    assert!(site.say("Ann", &["key", "1017"]).unwrap_err().contains("reinstate it first"));

    fs::set_permissions(site.path("staff.toml"), fs::Permissions::from_mode(0o644)).unwrap();
    assert!(site.say("Ann", &["applications"]).unwrap_err().contains("chmod 600"));
}
