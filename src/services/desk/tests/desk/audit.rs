//! The audit log: what it records besides actions, its readers, and that of a release.

use std::fs;
use std::path::Path;

use rialto_config::venue::Endpoint;
use rialto_site::Caller;
use rusqlite::Connection;

use crate::people::apply;
use crate::site::Site;

/// Person and text of the rows with this event.
fn rows(site: &Site, event: &str) -> Vec<String> {
    let audit = site.say("Ann", &["audit"]).unwrap();
    let rows = audit["rows"].as_array().unwrap().iter().filter(|row| row["event"] == event);
    rows.map(|row| ["person", "text"].map(|it| row[it].as_str().unwrap()).join(": ")).collect()
}

/// A connection in the middle of a transaction.
fn holding(site: &Site, file: &str, sql: &str) -> Connection {
    let connection = Connection::open(site.path(file)).unwrap();
    connection.execute_batch(sql).unwrap();
    connection
}

const READ: &str = "BEGIN; SELECT COUNT(*) FROM sqlite_schema";

#[test]
fn reads_of_personal_data_and_refusals_are_recorded_within_bounds() {
    let site = Site::new();
    let ada = apply(&site, "Ada");
    site.audit(1);
    let stranger = Caller::new(site.venue.address(1, Endpoint::Desk), None);
    for _ in 0..70 {
        assert_eq!(stranger.get("/v1/actions").status, 401);
    }
    site.say("Ann", &["application", &ada]).unwrap();
    site.refuses("Bob", &["application", &ada], "scope compliance");
    site.refuses("Cy", &["stop-firm", "BETA"], "scope supervision");
    assert_eq!(rows(&site, "read"), ["Ann: application 1"]);
    let denied = rows(&site, "denied");
    let (strangers, staff) = denied.split_at(60);
    assert!(
        strangers.iter().all(|row| row.starts_with(": GET /v1/actions: authentication failed"))
    );
    let expected = [
        "Bob: GET /v1/applications/1: Bob does not have the scope compliance",
        "Cy: POST /v1/actions: Cy does not have the scope supervision \
         {\"kind\":\"stop-firm\",\"firm\":\"BETA\"}",
    ];
    assert_eq!(staff, expected);
    assert_eq!(site.done("Cy", &["halt"])["number"], 1);
}

#[test]
fn programs_with_the_databases_open_do_not_block_the_kill_switch() {
    let site = Site::separate();
    let ada = apply(&site, "Ada");
    let _readers = ["desk.db", "applications.db"].map(|file| holding(&site, file, READ));
    site.done("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);

    // A writer holds up the last step of a suspension, and nothing else.
    let writer = holding(&site, "applications.db", "BEGIN IMMEDIATE");
    std::thread::scope(|scope| {
        let mut suspension = site.command("Ann", &["suspend", "1017", "--reason", "a test"]);
        let suspension = scope.spawn(move || rialto_site::succeeds(&mut suspension));
        let keys = || fs::read_to_string(site.path("keys.toml")).unwrap();
        rialto_site::eventually("the key is suspended", || keys().contains("suspended = true"));
        site.done("Bob", &["stop-firm", "BETA"]);
        assert!(!suspension.is_finished());
        drop(writer);
    });
    site.ends("Bob", "2", "done");
}

#[test]
fn the_files_of_a_released_desk_open_whole() {
    let mut site = Site::separate();
    site.kill_desk();
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    for file in ["desk.db", "staff.toml"] {
        fs::write(site.path(file), fs::read(released.join(file)).unwrap()).unwrap();
    }
    site.hire("Ann", &["treasury", "supervision"]);
    site.start_desk();
    let actions = site.say("Ann", &["actions", "--all"]).unwrap();
    let actions = actions.as_array().unwrap().iter();
    let actions: Vec<_> =
        actions.map(|case| format!("{} {}", case["action"]["kind"], case["state"])).collect();
    assert_eq!(actions, [r#""deposit" "proposed""#, r#""deposit" "done""#, r#""suspend" "done""#]);
    assert_eq!(rows(&site, "approved"), ["One: ", "Two: checked"]);
    let _reader = holding(&site, "desk.db", READ);
    assert_eq!(site.say("Ann", &["decline", "3"]).unwrap()["state"], "declined");
    assert_eq!(site.done("Ann", &["stop-firm", "BETA"])["number"], 4);

    // The release suspended by the status alone, so only the audit log knows the cause.
    let suspension = site.say("Ann", &["action", "1"]).unwrap();
    let account = suspension["action"]["account"].to_string();
    let withdraw = ["withdraw", &account, "1.00", "USD", "--reference", "99"];
    site.refuses("Ann", &withdraw, &format!("compliance has suspended account {account}"));
}
