//! Rights end when the files say so, and a key never gets more of them than it had.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use rialto_control_plane::registry::api_keys;
use rialto_reports::OpenKey;
use rialto_site::{eventually, must_say, prints, signal};
use serde_json::json;

use crate::people::{apply, people};
use crate::site::{Site, plan};

fn erase(site: &Site, application: &str) {
    people(site).erase(application.parse().unwrap()).unwrap();
}

#[test]
fn a_proposal_ends_with_the_right_of_its_proposer() {
    let mut site = Site::separate();
    let deposit = |reference| ["deposit", "1001", "1.00", "USD", "--reference", reference];
    let (anns, bobs) = (site.proposed("Ann", &deposit("1")), site.proposed("Bob", &deposit("2")));
    site.hire("Ann", &["compliance"]);
    site.refuses("Bob", &["approve", &anns], "Ann no longer has the scope treasury");
    site.refuses("Ann", &["approve", &bobs], "Ann does not have the scope treasury");

    // Under another name Bob cannot be his own second person.
    let staff = site.path("staff.toml");
    fs::write(&staff, fs::read_to_string(&staff).unwrap().replace("Bob", "Robert")).unwrap();
    site.refuses("Bob", &["approve", &bobs], "Bob no longer has the scope treasury");
    assert_eq!(site.say("Bob", &["decline", &anns]).unwrap()["state"], "declined");
    assert_eq!(site.cash(1001), "1000000.0000");

    fs::remove_file(&staff).unwrap();
    site.refuses("Cy", &["halt"], "no staff member has this secret");
}

#[test]
fn a_trading_key_needs_two_people_where_the_desk_asks_for_it() {
    let mut site = Site::separate();
    site.hire("Di", &["compliance"]);
    site.restart_desk_with(&["--four-eyes-keys"]);
    let keys = || fs::read_to_string(site.path("keys.toml")).unwrap();
    site.refuses("Ann", &["key", "0"], "there is no account 0");
    let old = site.done("Ann", &["key", "1001", "--read-only"]);
    let limited = keys() + "networks = [\"192.0.2.0/24\"]\n";
    fs::write(site.path("keys.toml"), limited.replace("= 1001", "= \"1001\"")).unwrap();
    site.refuses("Ann", &["key", "1001"], "[[key]] number 1: account must be a number");
    fs::write(site.path("keys.toml"), &limited).unwrap();

    let number = site.proposed("Ann", &["key", "1001"]);
    let pending = prints(&mut site.command("Di", &["actions"]));
    let revoked = format!("at the proposal: {}", old["shown"]["id"].as_str().unwrap());
    must_say(&pending, &["a trading key for account 1001, usable from 192.0.2.0/24", &revoked]);
    site.refuses("Ann", &["approve", &number], "another person must approve it");
    assert_eq!(keys(), limited);
    let shown = &site.done("Di", &["approve", &number])["shown"];
    assert_eq!(shown["networks"], json!(["192.0.2.0/24"]));
    let secret = shown["secret"].as_str().unwrap();
    must_say(&keys(), &[secret, "\"trade\"", "networks = [\"192.0.2.0/24\"]"]);

    // What has changed since the proposal counts.
    let number = site.proposed("Ann", &["key", "1001"]);
    site.done("Ann", &["suspend", "1001"]);
    site.refuses("Di", &["approve", &number], "reinstate it first");
    let (ada, eve) = (apply(&site, "Ada"), apply(&site, "Eve"));
    let number = site.proposed("Ann", &["admit", &eve, "--account", "1018", "--firm", "ALFA"]);
    erase(&site, &eve);
    site.refuses("Di", &["approve", &number], "was erased");

    let number = site.proposed("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"]);
    assert!(!keys().contains("account = 1017"));
    assert!(site.done("Di", &["approve", &number])["shown"]["secret"].is_string());
    assert!(keys().contains("account = 1017"));
}

#[test]
fn an_erased_application_can_only_be_rejected() {
    let site = Site::new();
    let ada = apply(&site, "Ada");
    erase(&site, &ada);
    assert_eq!(site.say("Ann", &["applications"]).unwrap()[0]["erased"], true);
    site.refuses("Ann", &["admit", &ada, "--account", "1017", "--firm", "ALFA"], "was erased");
    site.done("Ann", &["reject", &ada]);
}

#[test]
fn sighup_reloads_the_settings_unless_they_are_wrong() {
    let site = Site::separate();
    let reload = |site: &Site, file: &str, text: &str, logged: &str| {
        fs::write(site.path(file), text).unwrap();
        signal(site.desk().id(), "HUP");
        eventually(logged, || site.desk().log_text().contains(logged));
    };
    let ada = apply(&site, "Ada");
    reload(&site, "people.key", "c0ffee", "people.key: a key has 64 hexadecimal digits");
    assert_eq!(site.say("Ann", &["application", &ada]).unwrap()["personal"]["name"], "Ada");
    reload(&site, "people.key", &OpenKey::generate().reveal(), "settings reloaded");
    let bob = apply(&site, "Bob");
    assert_eq!(site.say("Ann", &["application", &bob]).unwrap()["personal"]["name"], "Bob");

    // A hash that has lost a digit keeps a desk from starting, but not the others from working.
    let mut staff = fs::read_to_string(site.path("staff.toml")).unwrap();
    staff.remove(staff.find("sha256 = \"").unwrap() + 10);
    let fault = "staff.toml: [[person]] number 1: name must not be empty, and sha256 must have 64";
    reload(&site, "staff.toml", &staff, fault);
    must_say(&site.second_desk(), &[fault]);
    site.refuses("Ann", &["actions"], "no staff member has this secret");
    site.done("Cy", &["halt"]);
}

#[test]
fn a_new_file_of_keys_is_readable_only_by_a_group_that_its_directory_was_made_for() {
    let site = Site::separate();
    let keys = site.path("keys.toml");
    for (directory, file) in [(0o2770, 0o640), (0o770, 0o600), (0o2775, 0o600), (0o2700, 0o600)] {
        fs::set_permissions(site.venue.directory(1), Permissions::from_mode(directory)).unwrap();
        site.done("Ann", &["key", "1001"]);
        let mode = fs::metadata(&keys).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, file, "in a directory of mode {directory:o}");
        fs::remove_file(&keys).unwrap();
    }
}

#[test]
fn an_applicant_of_a_stopped_firm_gets_no_key_until_the_firm_is_started() {
    let site = Site::new();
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
    let mut site = Site::start(&plan(1).settings("desk.four_eyes_keys = true")).with_clerks();
    site.hire("Di", &["operations"]);
    site.refuses("Cy", &["secret", "oper01"], "is administrative");
    assert!(site.say("Cy", &["secret", "BETA01"]).unwrap()["shown"]["secret"].is_string());
    let number = site.proposed("Cy", &["secret", "ALFA01"]);
    site.refuses("Cy", &["approve", &number], "another person must approve it");
    assert!(site.done("Di", &["approve", &number])["shown"].is_null());
}
