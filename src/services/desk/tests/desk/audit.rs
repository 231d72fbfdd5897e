//! The audit log: what it records besides actions, and its readers.

use rialto_config::venue::Endpoint;
use rialto_control_plane::registry::api_keys;
use rialto_harness::Caller;
use rusqlite::Connection;

use crate::people::{applications, apply};
use crate::site::StaffedVenue;

/// Person and text of the rows with this event.
pub(crate) fn rows(site: &StaffedVenue, event: &str) -> Vec<String> {
    let audit = site.say("Ann", &["audit"]).unwrap();
    let rows = audit["rows"].as_array().unwrap().iter().filter(|row| row["event"] == event);
    rows.map(|row| ["person", "text"].map(|it| row[it].as_str().unwrap()).join(": ")).collect()
}

/// A connection in the middle of a transaction.
fn holding(file: &str, sql: &str) -> Connection {
    let connection = Connection::open(file).unwrap();
    connection.execute_batch(sql).unwrap();
    connection
}

const READ: &str = "BEGIN; SELECT COUNT(*) FROM sqlite_schema";

#[test]
fn reads_of_personal_data_and_refusals_are_recorded_within_bounds() {
    let site = StaffedVenue::new();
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
    let site = StaffedVenue::new();
    let ada = apply(&site, "Ada");
    let _readers = [site.path("desk/desk.db"), applications(&site)].map(|it| holding(&it, READ));
    site.done("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);

    // A writer holds up the last step of a suspension, and nothing else.
    let writer = holding(&applications(&site), "BEGIN IMMEDIATE");
    std::thread::scope(|scope| {
        let mut suspension = site.command("Ann", &["suspend", "1017", "--reason", "a test"]);
        let suspension = scope.spawn(move || rialto_harness::succeeds(&mut suspension));
        let keys = || api_keys::of_account(&site.registry(1), 1017).unwrap();
        rialto_harness::eventually("the key is suspended", || keys()[0].value.suspended);
        site.done("Bob", &["stop-firm", "BETA"]);
        assert!(!suspension.is_finished());
        drop(writer);
    });
    site.ends("Bob", "2", "done");
}
