//! Applications in a venue: their key outlives a host, and their data stays out of the log.

use std::fs;

use rialto_control_plane::registry::{Registry, Table, api_keys};
use rialto_event_store::Reader;
use rialto_protocol::types::{Line, Nanos};
use rialto_reporter::{Location, OpenKey, People, SealKey};
use rialto_site::{eventually, must_say, wait_for};
use serde_json::{Map, Value, json};

use crate::postgresql::Server;
use crate::venue::{Office, plan};

/// Somebody applies, as through the API.
fn apply(office: &Office, host: u32, name: &str) -> String {
    let key = wait_for("the desk publishes the key", || {
        office.registry(host).get::<String>(Table::FACTS, "applications-key").unwrap()
    });
    let config = office.venue.config(host);
    let database: Location =
        config.venue().unwrap().applications.as_ref().unwrap().parse().unwrap();
    let (person, key) =
        (Map::from_iter([("name".into(), json!(name))]), key.value.parse::<SealKey>());
    People::open(&database).unwrap().apply(&person, &key.unwrap(), Nanos(1)).unwrap().to_string()
}

/// A host's logs as they are, and all values in them as the cluster key decrypts them.
pub(crate) fn logged(office: &Office, host: u32) -> (String, String) {
    let (mut raw, mut opened) = (Vec::new(), String::new());
    let mut registry = Registry::new(office.grant(host));
    for name in ["commands", "events"] {
        let mut log = Reader::open(&office.venue.config(host).logs().directory.join(name)).unwrap();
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
    let office = Office::start(&plan(1).settings("desk.four_eyes_keys = true"));
    let (ann, bob) = (&office.ann, &office.bob);
    let (ada, eve) = (apply(&office, 1, "Ada Lovelace"), apply(&office, 1, "Eve Mallory"));
    let seen = office.say(1, ann, &["application", &ada]).unwrap();
    assert_eq!(seen["personal"]["name"], "Ada Lovelace");
    let admit = ["admit", &ada, "--account", "1017", "--firm", "ALFA", "--reason", "passport"];
    let number = office.proposed(1, ann, &admit);
    let first = office.done(1, bob, &["approve", &number, "--reason", "Lovelace checked"]);
    assert_eq!([&first["reason"], &first["decision"]], ["passport", "Lovelace checked"]);
    office.done(1, ann, &["reject", &eve, "--reason", "forgery"]);
    office.refuses(1, ann, &["reject", &eve, "--reason", "forgery"], "duplicate");
    let second = office.done(1, ann, &["key", "1017", "--read-only", "--reason", "burglary"]);
    let suspension = office.done(1, ann, &["suspend", "1017", "--reason", "sanctions"]);
    let suspension = office.ends_done(1, &suspension["number"].to_string());
    assert_eq!(suspension["reason"], "sanctions");
    let port =
        office.say(1, ann, &["secret", "BETA01", "--reason", "it was in an e-mail"]).unwrap();
    office.done(1, bob, &["approve", &port["number"].to_string()]);
    office.refuses(1, ann, &["secret", "@DESK"], "derived from the cluster key");

    let keys = api_keys::of_account(&office.registry(1), 1017).unwrap();
    let [key] = &keys[..] else { panic!("the first key is not revoked") };
    assert_eq!(key.value.secret.as_deref(), second["shown"]["secret"].as_str());
    assert!(key.value.suspended && !key.value.may_trade);
    let (raw, opened) = logged(&office, 1);
    must_say(&opened, &["it was in an e-mail", "application 1"]);
    let secret = |told: &Value| told["shown"]["secret"].as_str().unwrap().to_owned();
    let (staff, port) = (ann.split_whitespace().last().unwrap(), secret(&port));
    let data = ["Lovelace", "Mallory", "passport", "forgery", "burglary", "sanctions"];
    for never in data.into_iter().chain([staff, &port]) {
        assert!(!raw.contains(never) && !opened.contains(never), "{never}");
    }
    let private = office.registry(1).rows::<Value>(Table::PROPOSALS).unwrap();
    let private = private.iter().find_map(|(_, row)| row.value.as_str()).unwrap();
    for sealed in [&secret(&first), &secret(&second), private] {
        // A value is cut into records, and one of two halves of 16 digits is whole in one.
        assert!(opened.contains(sealed) && !raw.contains(&sealed[..16]));
        assert!(!raw.contains(&sealed[16..32]));
    }
    let rows = office.audit(1);
    let mut rows = rows["rows"].as_array().unwrap().iter();
    assert!(rows.any(|row| row["event"] == "read" && row["person"] == "admin1"));

    // A new key seals later applications, and the earlier ones stay readable.
    let (new, file) = (OpenKey::generate(), office.venue.directory(1).join("people.key"));
    fs::write(&file, new.reveal()).unwrap();
    office.venue.configure(1, &format!("desk.applications_key = '{}'", file.display()));
    office.venue.signal(1, "HUP");
    eventually("the API gets the new key", || {
        let published = office.registry(1).get::<String>(Table::FACTS, "applications-key");
        published.unwrap().unwrap().value == new.seal_key().to_string()
    });
    for (number, name) in [(apply(&office, 1, "Cy"), "Cy"), (ada, "Ada Lovelace")] {
        assert_eq!(
            office.say(1, ann, &["application", &number]).unwrap()["personal"]["name"],
            name
        );
    }
}

#[test]
fn postgresql_away_stops_only_onboarding_and_a_new_leader_opens_the_applications() {
    let mut server = Server::start();
    server.database("people");
    let sockets = server.host_for_companions();
    let url = format!("postgres://reporter@{sockets}%2Fgone,{sockets}/people");
    server.crash();
    let mut office = Office::start(&plan(3).init_arguments(&["--applications", &url]));
    let ann = &office.ann.clone();
    office.refuses(2, ann, &["applications"], "onboarding is unavailable");
    office.done(2, ann, &["halt", "--symbol", "ACME"]);

    server.begin();
    let ada = apply(&office, 2, "Ada");
    let lost = office.venue.leader();
    office.venue.wipe(lost);
    let host = office.venue.leader();
    assert_eq!(office.say(host, ann, &["application", &ada]).unwrap()["personal"]["name"], "Ada");
    office.done(host, ann, &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);

    server.crash();
    let told = office.say(host, ann, &["suspend", "1017", "--reason", "sanctions"]).unwrap();
    assert_eq!(told["steps"][0]["state"], "carried out", "{told:#}");
    assert!(api_keys::of_account(&office.registry(host), 1017).unwrap()[0].value.suspended);
    office.done(host, ann, &["stop-firm", "BETA"]);
    server.begin();
    assert_eq!(office.ends_done(host, &told["number"].to_string())["reason"], "sanctions");
    let mut people = People::open(&url.parse().unwrap()).unwrap();
    assert_eq!(people.decided(ada.parse().unwrap()).unwrap().decision, "suspended");
}
