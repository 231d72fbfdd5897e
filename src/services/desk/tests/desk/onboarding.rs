//! Applications in a venue: their key outlives a host, and their data stays out of the log.

use std::fs;

use rialto_control_plane::registry::{Registry, Table, api_keys};
use rialto_event_store::Reader;
use rialto_harness::postgresql::Server;
use rialto_harness::{eventually, must_say};
use rialto_protocol::types::Line;
use rialto_reports::{OpenKey, People};
use serde_json::Value;

use crate::people::apply;
use crate::site::{ADMINS, StaffedVenue, plan};

/// A host's logs as they are, and all values in them as the cluster key decrypts them.
pub(crate) fn logged(site: &StaffedVenue, host: u32) -> (String, String) {
    let (mut raw, mut opened) = (Vec::new(), String::new());
    let mut registry = Registry::new(site.grant(host));
    for name in ["commands", "events"] {
        let mut log = Reader::open(&site.venue.config(host).logs().directory.join(name)).unwrap();
        while let Some(frame) = log.next_frame().unwrap() {
            raw.extend_from_slice(Line::bytes(frame.payload));
            for record in frame.records().filter(|_| name == "events") {
                let Some(change) = registry.learn(record.unwrap().lines) else { continue };
                let value = registry.value::<Value>(&change).ok().flatten().unwrap_or_default();
                opened += &[change.key, value.to_string()].concat();
            }
        }
    }
    (String::from_utf8_lossy(&raw).into_owned(), opened)
}

#[test]
fn the_log_has_no_usable_secret_and_nothing_about_an_applicant() {
    let site = StaffedVenue::start(&plan(1).settings("desk.four_eyes_keys = true"));
    let [ann, bob] = ADMINS;
    let (ada, eve) = (apply(&site, "Ada Lovelace"), apply(&site, "Eve Mallory"));
    let seen = site.say(ann, &["application", &ada]).unwrap();
    assert_eq!(seen["personal"]["name"], "Ada Lovelace");
    let admit = ["admit", &ada, "--account", "1017", "--firm", "ALFA", "--reason", "passport"];
    let number = site.proposed(ann, &admit);
    let first = site.done(bob, &["approve", &number, "--reason", "Lovelace checked"]);
    assert_eq!([&first["reason"], &first["decision"]], ["passport", "Lovelace checked"]);
    site.done(ann, &["reject", &eve, "--reason", "forgery"]);
    site.refuses(ann, &["reject", &eve, "--reason", "forgery"], "duplicate");
    let second = site.done(ann, &["key", "1017", "--read-only", "--reason", "burglary"]);
    let suspension = site.done(ann, &["suspend", "1017", "--reason", "sanctions"]);
    let suspension = site.ends(ADMINS[1], &suspension["number"].to_string(), "done");
    assert_eq!(suspension["reason"], "sanctions");
    let port = site.say(ann, &["secret", "BETA01", "--reason", "it was in an e-mail"]).unwrap();
    site.done(bob, &["approve", &port["number"].to_string()]);
    site.refuses(ann, &["secret", "@DESK"], "derived from the cluster key");

    let keys = api_keys::of_account(&site.registry(1), 1017).unwrap();
    let [key] = &keys[..] else { panic!("the first key is not revoked") };
    assert_eq!(key.value.secret.as_deref(), second["shown"]["secret"].as_str());
    assert!(key.value.suspended && !key.value.may_trade);
    let (raw, opened) = logged(&site, 1);
    must_say(&opened, &["it was in an e-mail", "application 1"]);
    let secret = |told: &Value| told["shown"]["secret"].as_str().unwrap().to_owned();
    let staff = fs::read_to_string(site.venue.staff_secret(ann)).unwrap();
    let (staff, port) = (staff.split_whitespace().last().unwrap(), secret(&port));
    let data = ["Lovelace", "Mallory", "passport", "forgery", "burglary", "sanctions"];
    for never in data.into_iter().chain([staff, &port]) {
        assert!(!raw.contains(never) && !opened.contains(never), "{never}");
    }
    let private = site.registry(1).rows::<Value>(Table::PROPOSALS).unwrap();
    let private = private.iter().find_map(|(_, row)| row.value.as_str()).unwrap();
    for sealed in [&secret(&first), &secret(&second), private] {
        // A value is cut into records, and one of two halves of 16 digits is whole in one.
        assert!(opened.contains(sealed) && !raw.contains(&sealed[..16]));
        assert!(!raw.contains(&sealed[16..32]));
    }
    let rows = site.audit(1);
    let mut rows = rows["rows"].as_array().unwrap().iter();
    assert!(rows.any(|row| row["event"] == "read" && row["person"] == "admin1"));

    // A new key seals later applications, and the earlier ones stay readable.
    let (new, file) = (OpenKey::generate(), site.venue.directory(1).join("people.key"));
    fs::write(&file, new.reveal()).unwrap();
    site.venue.configure(1, &format!("desk.applications_key = '{}'", file.display()));
    site.venue.signal(1, "HUP");
    eventually("the API gets the new key", || {
        let published = site.registry(1).get::<String>(Table::FACTS, "applications-key");
        published.unwrap().unwrap().value == new.seal_key().to_string()
    });
    for (number, name) in [(apply(&site, "Cy"), "Cy"), (ada, "Ada Lovelace")] {
        assert_eq!(site.say(ann, &["application", &number]).unwrap()["personal"]["name"], name);
    }
}

#[test]
fn postgresql_away_stops_only_onboarding_and_a_new_leader_opens_the_applications() {
    let mut server = Server::start();
    server.create_database("people");
    let sockets = server.host_for_companions();
    let url = format!("postgres://reporter@{sockets}%2Fgone,{sockets}/people");
    server.crash();
    let mut site = StaffedVenue::start(&plan(3).init_arguments(&["--applications", &url]));
    let [ann, _] = ADMINS;
    site.refuses((2, ann), &["applications"], "onboarding is unavailable");
    site.done((2, ann), &["halt", "--symbol", "ACME"]);

    server.begin();
    let ada = apply(&site, "Ada");
    let lost = site.venue.leader();
    site.venue.wipe(lost);
    let host = site.venue.leader();
    assert_eq!(site.say((host, ann), &["application", &ada]).unwrap()["personal"]["name"], "Ada");
    site.done((host, ann), &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);

    server.crash();
    let told = site.say((host, ann), &["suspend", "1017", "--reason", "sanctions"]).unwrap();
    assert_eq!(told["steps"][0]["state"], "carried out", "{told:#}");
    assert!(api_keys::of_account(&site.registry(host), 1017).unwrap()[0].value.suspended);
    site.done((host, ann), &["stop-firm", "BETA"]);
    server.begin();
    assert_eq!(
        site.ends((host, ADMINS[1]), &told["number"].to_string(), "done")["reason"],
        "sanctions"
    );
    let mut people = People::open(&url.parse().unwrap()).unwrap();
    assert_eq!(people.decided(ada.parse().unwrap()).unwrap().decision, "suspended");
}
