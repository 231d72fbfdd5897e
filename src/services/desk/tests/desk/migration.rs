//! The files that the desk of release 0.1.1 wrote go into the log of a venue.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rialto_harness::must_say;
use rialto_protocol::types::AccountId;
use rusqlite::Connection;

use crate::audit::rows;
use crate::site::{ADMINS, StaffedVenue, outcome, plan};

/// Copies the release's staff file and audit log, and returns their paths.
fn released_files(site: &StaffedVenue) -> [String; 2] {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    ["staff.toml", "desk.db"].map(|name| {
        let copy = site.venue.directory(1).join(format!("old-{name}"));
        fs::write(&copy, fs::read(released.join(name)).unwrap()).unwrap();
        fs::set_permissions(&copy, Permissions::from_mode(0o600)).unwrap();
        copy.display().to_string()
    })
}

#[test]
fn the_files_of_a_released_desk_open_whole() {
    let site = StaffedVenue::new();
    let [staff, journal] = released_files(&site);
    site.operate(1, &["migrate", "--staff", &staff, "--journal", &journal]);

    // The release suspended by the status alone, so the migration adds an action for the cause.
    site.ends("Ann", "4", "done");
    let actions = site.say("Ann", &["actions", "--all"]).unwrap();
    let actions = actions.as_array().unwrap().iter();
    let actions: Vec<_> =
        actions.map(|case| format!("{} {}", case["action"]["kind"], case["state"])).collect();
    let released = [r#""deposit" "proposed""#, r#""deposit" "done""#, r#""suspend" "done""#];
    assert_eq!(actions[1..], released);
    assert_eq!(rows(&site, "approved"), ["One: ", "Two: checked", "desk: "]);
    assert_eq!(site.say("Ann", &["decline", "3"]).unwrap()["state"], "declined");
    assert_eq!(site.done("Ann", &["stop-firm", "ALFA"])["number"], 5);
    let withdraw = ["withdraw", "2001", "1.00", "USD", "--reference", "99"];
    site.refuses("Ann", &withdraw, "compliance has suspended account 2001");
}

#[test]
fn staff_actions_and_the_cause_of_a_suspension_are_imported_once() {
    let site = StaffedVenue::start(&plan(1));
    let [staff, journal] = released_files(&site);
    // As if the open deposit had been proposed just now.
    let now = "DROP TRIGGER audit_is_not_changed; \
               UPDATE audit SET time = unixepoch() * 1000000000 WHERE action = 3";
    Connection::open(&journal).unwrap().execute_batch(now).unwrap();
    let migrate = ["migrate", "--staff", &staff, "--journal", &journal];
    site.done(ADMINS[0], &["halt", "--symbol", "ACME"]);
    let (audit, file) = (site.audit(1), fs::read(&staff).unwrap());

    let plan = site.operate(1, &[&migrate[..], &["--dry-run"]].concat());
    let damaged = ["migrate", "--staff", &staff, "--journal", &staff];
    must_say(&outcome(&mut site.program(1, &damaged)).unwrap_err(), &["not a database"]);
    assert_eq!((&site.audit(1), &fs::read(&staff).unwrap()), (&audit, &file));
    let told = site.operate(1, &migrate);
    assert_eq!(plan.replace("would ", ""), told);
    must_say(
        &told,
        &["import 3 actions and 11 rows", "give action 1 the number 4", "account 2001"],
    );

    let action = |number| site.say(ADMINS[0], &["action", number]).unwrap();
    assert_eq!([&action("4")["reason"], &action("2")["decision"]], ["complaint 5", "checked"]);
    let causes = site.operator().defined().unwrap().account(AccountId(2001)).unwrap().causes();
    assert_eq!(causes.to_string(), "compliance");
    site.done(ADMINS[0], &["approve", "3"]);
    assert_eq!([1, 2].map(|reference| site.payments(1, reference)), [0, 1]);

    // No stale copy of the file brings a removed person back.
    assert_eq!(fs::read(format!("{staff}.migrated")).unwrap(), file);
    assert_eq!(site.operate(1, &["person", "One", "--remove"]), "removed One\n");
    site.ends(ADMINS[1], "5", "done");
    let audit = site.audit(1);
    must_say(&site.operate(1, &migrate), &["the log has all rows"]);
    fs::write(&staff, file).unwrap();
    must_say(&site.operate(1, &migrate), &["skip \"One\""]);
    assert_eq!(site.audit(1), audit);
}
