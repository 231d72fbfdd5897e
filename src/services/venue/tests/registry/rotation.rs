//! `rialto key`.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_config::secrets::{KeyFile, PortSecrets};
use rialto_config::venue::Endpoint;
use rialto_control_plane::registry::{Expect, Grant, Role, Table, Write, write_grant};
use rialto_harness::{SOON, Venue, must_say, wait_for};
use rialto_protocol::types::SessionId;

use super::{done, follower, operator, refused, start, writer};

/// Runs a scenario on three hosts. It is run again if it fails after an election, because on a
/// busy machine one can end any session.
fn without_election(scenario: fn(&mut Venue)) {
    for attempts_left in (0..3).rev() {
        let mut venue = start(3);
        let term = |venue: &Venue| (1..=3).map(|host| venue.counter(host, "replica.term")).max();
        let before = term(&venue);
        match catch_unwind(AssertUnwindSafe(|| scenario(&mut venue))) {
            Ok(()) => return,
            Err(_) if attempts_left > 0 && term(&venue) > before => {}
            Err(failure) => resume_unwind(failure),
        }
    }
}

fn key_path(venue: &Venue, host: u32) -> PathBuf {
    venue.config(host).control().cluster_key_file.clone()
}

fn key_file(venue: &Venue, host: u32) -> KeyFile {
    KeyFile::read(&key_path(venue, host)).unwrap()
}

fn log_in(venue: &Venue, port: &str, secret: &str) -> Result<SessionClient, ClientError> {
    let at = if port == "OPER01" { Endpoint::Admin } else { Endpoint::OrderEntry };
    let credentials = Credentials::new(port, secret).unwrap();
    SessionClient::login(venue.address(venue.leader(), at), credentials, SessionId::BLANK, 0, SOON)
}

/// Gives a port a new secret, with no secret but the cluster key, and returns it.
fn renew(venue: &Venue, host: u32, port: &str) -> String {
    let path = venue.directory(host).join(format!("{port}.secret"));
    done(venue, host, &["market", "secret", port, "--new-secrets", path.to_str().unwrap()]);
    PortSecrets::read(&path).unwrap().iter().next().unwrap().1.reveal()
}

/// The ports of the market that need a key.
fn ports_of(venue: &Venue, host: u32, id: &str) -> Vec<String> {
    let list = venue.command(host, &["key", "list", "--json"]).output().unwrap().stdout;
    let list: serde_json::Value = serde_json::from_slice(&list).unwrap();
    let key = list["keys"].as_array().unwrap().iter().find(|key| key["id"] == id).unwrap();
    serde_json::from_value(key["ports"].clone()).unwrap()
}

/// Sets a flag also when the test fails, so that its other thread ends.
struct SetAtEnd<'a>(&'a AtomicBool);

impl Drop for SetAtEnd<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn the_cluster_key_is_replaced_on_all_hosts_while_a_broker_trades() {
    without_election(rotate_under_trading);
}

fn rotate_under_trading(venue: &mut Venue) {
    let (leader, host) = (venue.leader(), venue.followers()[0]);
    let old = key_file(venue, host).in_use().to_string();
    let desk = Grant::from_file(&write_grant(&venue.config(host), Role::Desk).unwrap()).unwrap();
    let (mut desk_writer, mut log) =
        (writer(venue, host, desk.clone()), follower(venue, host, desk));
    desk_writer.write(&Write::store(Table::STAFF, "ann", Expect::Absent, &"sesame")).unwrap();
    let entry = desk_writer.write(&Write::note(Table::AUDIT, "", &"before")).unwrap();
    let entry = log.wait_for(entry, SOON).unwrap().pop().unwrap();

    let (mut broker, is_over) = (venue.broker("ALFA01"), AtomicBool::new(false));
    let secret = thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                let number = broker.buys(1, "ACME", "24.00");
                broker.cancels(number, 0);
                while !broker.hears().starts_with(&format!("canceled #{number} ")) {}
                thread::sleep(Duration::from_millis(20));
            }
        });
        let _ends_the_broker = SetAtEnd(&is_over);
        refused(venue, host, &["key", "use"], "is the only key");
        let added = done(venue, host, &["key", "add"]);
        assert_eq!(done(venue, leader, &["key", "add"]), added);
        refused(venue, host, &["key", "retire", &old], "is in use");
        refused(venue, host, &["key", "use", "00000000"], "has no key 00000000");
        done(venue, host, &["key", "use"]);
        log_in(venue, "BETA01", &venue.secret("BETA01")).unwrap();
        refused(venue, host, &["key", "retire", &old], "the ports ALFA01, ");

        let ports = ports_of(venue, host, &old);
        assert!(ports.contains(&"OPER01".to_owned()), "{ports:?}");
        let secrets: Vec<_> = ports.iter().map(|port| (port, renew(venue, host, port))).collect();
        done(venue, host, &["key", "retire", &old]);
        secrets.into_iter().find(|(port, _)| *port == "OPER01").unwrap().1
    });
    for other in 1..=3 {
        assert_eq!(key_file(venue, other).ids(), [key_file(venue, host).in_use()]);
    }
    assert_ne!(key_file(venue, host).in_use().to_string(), old);

    // A node that has only the new key leads, and the desk's grant reads what the old one sealed.
    venue.stop(leader);
    let version = desk_writer.write(&Write::note(Table::AUDIT, "", &"after")).unwrap();
    log.wait_for(version, SOON).unwrap();
    assert_eq!(log.registry().get::<String>(Table::STAFF, "ann").unwrap().unwrap().value, "sesame");
    assert_eq!(log.registry().value::<String>(&entry).unwrap().unwrap(), "before");
    log_in(venue, "OPER01", &secret).unwrap();
}

#[test]
fn using_a_key_from_the_log_in_place_of_one_from_a_file_warns() {
    let venue = start(1);
    done(&venue, 1, &["key", "add", "--new-file", &venue.path("new.key")]);
    let of_file = key_file(&venue, 1).ids()[1].to_string();
    done(&venue, 1, &["key", "add"]);
    must_say(&done(&venue, 1, &["key", "use"]), &[&format!("instead: rialto key use {of_file}")]);
    assert!(!done(&venue, 1, &["key", "use", &of_file]).contains("warning"));
}

#[test]
fn after_a_leak_the_key_avoids_the_log_and_a_host_that_missed_it_needs_the_file() {
    without_election(rotate_by_file);
}

fn rotate_by_file(venue: &mut Venue) {
    let (leader, followers) = (venue.leader(), venue.followers());
    let (other, away) = (followers[0], followers[1]);
    let old = key_file(venue, leader).in_use().to_string();
    venue.stop(away);

    let file = venue.directory(leader).join("new.key");
    let name = file.to_str().unwrap();
    done(venue, leader, &["key", "add", "--new-file", name]);
    refused(venue, leader, &["key", "add", "--new-file", name], "exists");
    refused(
        venue,
        other,
        &["key", "add", "--file", venue.config_file(other).to_str().unwrap()],
        "is not a file that",
    );
    done(venue, other, &["key", "add", "--file", name]);
    assert_eq!(follower(venue, other, Grant::none()).registry().keys(Table::NEW_KEYS).count(), 0);
    refused(venue, other, &["key", "use"], &format!("host {away} would lose contact"));
    refused(venue, other, &["key", "use"], "`rialto key add --file FILE` there");
    assert_eq!(key_file(venue, other).in_use().to_string(), old);
    done(venue, other, &["key", "use", "--force"]);
    let said = wait_for("the venue's own ports have new secrets", || {
        let (is_done, said) = venue.run(other, &["key", "retire", &old, "--force"]);
        assert!(is_done || said.contains("the venue's own ports"), "{said}");
        is_done.then_some(said)
    });
    must_say(&said, &[&format!("host {away} did not confirm the retirement")]);
    assert_eq!(key_file(venue, leader).ids().len(), 1);

    let refusal = log_in(venue, "BETA01", &venue.secret("BETA01")).unwrap_err();
    assert!(refusal.to_string().contains("wrong secret"), "{refusal}");
    assert!(ports_of(venue, other, &key_file(venue, other).in_use().to_string()).is_empty());
    log_in(venue, "BETA01", &renew(venue, other, "BETA01")).unwrap();

    let stale = fs::read(key_path(venue, away)).unwrap();
    fs::copy(key_path(venue, other), key_path(venue, away)).unwrap();
    venue.start_host(away);
    venue.await_ready(away);
    let note = Write::note(Table::FACTS, "", &());
    let version = writer(venue, away, operator(venue, away)).write(&note).unwrap();
    follower(venue, away, Grant::none()).wait_for(version, SOON).unwrap();

    venue.stop(away);
    fs::write(key_path(venue, away), stale).unwrap();
    refused(venue, away, &["run"], "which this file does not have");
}
