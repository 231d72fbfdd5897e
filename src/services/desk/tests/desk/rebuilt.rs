//! `desk.db` is only an index: the desk builds it again from the log and the archive.

use std::assert_matches;
use std::fs;

use rialto_config::venue::Program;
use rialto_control_plane::registry::{Expect, RegistryError, Table, Write};
use rialto_event_store::Reader;
use rialto_harness::{eventually, order, prints, succeeds};
use rialto_protocol::types::{Side, TRANSFERS_BLOCKED};
use serde_json::json;

use crate::notes;
use crate::site::{ADMINS, StaffedVenue, deposit, outcome, plan};

const RETENTION: &str = "logs.event_segment_mib = 1\nlogs.command_segment_mib = 1\n\
                         snapshots.every_commands = 1500\nretention.keep = 'needed'";

/// Fills the logs with rejected orders until `is_done`, which gets each host's event log.
fn fill(site: &StaffedVenue, hosts: u32, is_done: impl Fn(&Reader) -> bool) {
    let mut broker = site.venue.broker("BETA01");
    let events = |host| Reader::open(&site.venue.config(host).logs().events()).unwrap();
    eventually("the logs are filled", || {
        for _ in 0..500 {
            broker.enters(order(Side::Buy, 1, "NOSUCH", "1.00"));
        }
        let last = format!("rejected #{} 0x17", broker.next_ref - 1);
        while broker.hears() != last {}
        (1..=hosts).all(|host| is_done(&events(host)))
    });
}

/// Ends the day, archives it, and trades until no host's log has the events up to now.
fn retire_the_first_day(site: &StaffedVenue, hosts: u32) {
    let venue = &site.venue;
    let used = Reader::open(&venue.config(venue.leader()).logs().events()).unwrap().committed();
    fill(site, hosts, |events| events.committed().0 > used.0 + events.segment_bytes());
    venue.operate(&["day-end"]);
    for host in 1..=hosts {
        let config = venue.config(host);
        let mut eod = venue.command(host, &["archive", "eod", "--logs"]);
        eod.args([&config.logs().directory, &config.venue().unwrap().archive]);
        eventually("the host has archived the day", || outcome(&mut eod).is_ok());
    }
    venue.operate(&["day-start"]);
    // A host that joins gets an image only if the first commands are gone too.
    let commands = |host| Reader::open(&venue.config(host).logs().commands()).unwrap();
    let have_no_first_command = || (1..=hosts).all(|host| commands(host).beginning().index > 0);
    fill(site, hosts, |events| events.beginning().end > used && have_no_first_command());
}

#[test]
fn a_host_without_the_first_day_names_what_it_lacks_works_and_gets_it_from_the_archive() {
    let mut site = StaffedVenue::start(&plan(1).settings(RETENTION));
    let [ann, bob] = ADMINS;
    let open = site.proposed(ann, &deposit("1"));
    let declined = site.proposed(ann, &deposit("2"));
    site.say(bob, &["decline", &declined]).unwrap();
    site.done(ann, &["stop-firm", "ALFA"]);
    let first_day = site.audit(1)["rows"].as_array().unwrap().clone();
    let config = site.venue.config(1);
    let venue = config.venue().unwrap();
    retire_the_first_day(&site, 1);
    // The archived notes stay sealed under a key that the venue no longer uses.
    let old = prints(&mut site.venue.command(1, &["key", "list"]));
    let is_id = |word: &&str| word.len() == 8 && u32::from_str_radix(word, 16).is_ok();
    let old = old.split_whitespace().find(is_id).unwrap();
    for step in [&["key", "add"][..], &["key", "use"], &["key", "retire", old, "--force"]] {
        succeeds(&mut site.venue.command(1, step));
    }

    site.venue.stop(1);
    let day = fs::read_dir(&venue.archive).unwrap().map(|entry| entry.unwrap().path());
    let day = day.filter(|path| path.join("manifest.json").exists()).last().unwrap();
    let away = site.venue.directory(1).join("away");
    fs::rename(&day, &away).unwrap();
    fs::remove_dir_all(venue.state(Program::Desk)).unwrap();
    site.venue.start_host(1);
    let begins = Reader::open(&config.logs().events()).unwrap().beginning().next_sequence;
    let missing = site.audit(1)["missing"].clone();
    assert_eq!((missing.as_array().unwrap().len(), &missing[0][1]), (1, &json!(begins - 1)));
    site.refuses(bob, &["approve", &declined], "there is no action");
    site.done(bob, &["approve", &open]);
    assert_eq!(site.done(ann, &["start-firm", "ALFA"])["number"], 4);

    fs::rename(&away, &day).unwrap();
    eventually("the audit is whole", || site.audit(1)["missing"] == json!([]));
    assert_eq!(site.audit(1)["rows"].as_array().unwrap()[..first_day.len()], first_day);
    let actions = site.say(ann, &["actions", "--all"]).unwrap();
    let states: Vec<_> = actions.as_array().unwrap().iter().map(|case| &case["state"]).collect();
    assert_eq!(states, ["done", "done", "declined", "done"]);
}

#[test]
fn an_action_whose_end_is_in_a_missing_day_is_neither_approved_nor_executed_again() {
    let mut site = StaffedVenue::start(&plan(1).settings(RETENTION));
    let [ann, bob] = ADMINS;
    let [declined, withdrawn] = ["1", "2"].map(|it| site.proposed(ann, &deposit(it)));
    let add = |site: &StaffedVenue, action: &str, after: usize, event: &str| {
        notes::commit(site, 1, after, &[notes::row(action.parse().unwrap(), event, "admin2")]);
    };
    // The desk must not see the approval before the withdrawal of the next day.
    let config = site.venue.config(1);
    let venue = config.venue().unwrap();
    let desk = site.venue.companion(1, Program::Desk);
    rialto_harness::process::suspend(desk);
    add(&site, &withdrawn, 1, "approved");
    site.venue.operate(&["day-end"]);
    site.venue.operate(&["day-start"]);
    add(&site, &withdrawn, 2, "failed");
    rialto_harness::signal(desk, "CONT");
    site.ends(ann, &withdrawn, "failed");
    site.say(bob, &["decline", &declined]).unwrap();
    let is_closed =
        |it| site.registry(1).version(Table::PROPOSALS, &format!("proposal {it}")).is_none();
    eventually("the proposals are closed", || is_closed(&declined) && is_closed(&withdrawn));
    retire_the_first_day(&site, 1);

    site.venue.stop(1);
    let days = fs::read_dir(&venue.archive).unwrap().map(|entry| entry.unwrap().path());
    let second = days.filter(|path| path.join("manifest.json").exists()).max().unwrap();
    fs::rename(second, site.venue.directory(1).join("away")).unwrap();
    fs::remove_dir_all(venue.state(Program::Desk)).unwrap();
    site.venue.start_host(1);
    let has_first_day = || site.audit(1)["rows"].to_string().contains("approved");
    eventually("the first day is read", has_first_day);
    site.refuses(bob, &["approve", &declined], "lacks a later part of the audit");
    // The desk retries the oldest action first.
    let later = site.proposed(ann, &deposit("3"));
    add(&site, &later, 1, "approved");
    site.ends(ann, &later, "done");
    assert_eq!(site.say(ann, &["action", &withdrawn]).unwrap()["state"], "approved");
}

#[test]
fn blocked_transfers_wait_for_their_release_and_a_full_table_leaves_the_kill_switch() {
    let site = StaffedVenue::start(&plan(1));
    let ([ann, bob], mut writer) = (ADMINS, site.writer(1));
    let number = site.proposed(ann, &deposit("1"));
    writer.write(&Write::store(Table::EXCHANGE, TRANSFERS_BLOCKED, Expect::Any, &1)).unwrap();
    site.refuses(bob, &["approve", &number], "blocked since a restore");
    site.refuses(ann, &deposit("2"), "--release transfers");
    writer.write(&Write::delete(Table::EXCHANGE, TRANSFERS_BLOCKED, Expect::Any)).unwrap();
    site.done(bob, &["approve", &number]);

    let mut keys = 0..;
    for bytes in [50_000, 2_000, 50, 0] {
        let value = "x".repeat(bytes);
        let store =
            |key: u32| Write::store(Table::PROPOSALS, &key.to_string(), Expect::Any, &value);
        let refusal = keys.find_map(|key| writer.write(&store(key)).err());
        assert_matches!(refusal, Some(RegistryError::Full { .. }));
    }
    site.refuses(ann, &deposit("2"), "full");
    site.done(ann, &["stop-firm", "BETA"]);
}

mod long {
    use super::*;

    #[test]
    fn a_host_that_came_by_an_image_gets_the_whole_audit() {
        let mut site = StaffedVenue::start(&plan(3).settings(RETENTION));
        let open = site.proposed((2, ADMINS[0]), &deposit("1"));
        site.done((3, ADMINS[0]), &["stop-firm", "ALFA"]);
        let audit = site.audit(1);
        retire_the_first_day(&site, 3);

        let new = site.venue.followers()[0];
        site.venue.wipe(new);
        site.venue.join(new);
        site.venue.start_host(new);
        eventually("the new host leads", || {
            site.venue.run(new, &["cluster", "transfer", "--to", &new.to_string()]);
            site.venue.leader() == new
        });
        let events = Reader::open(&site.venue.config(new).logs().events()).unwrap();
        assert!(events.beginning().next_sequence > 1);
        eventually("its audit is whole", || site.audit(new) == audit);
        site.done((new, ADMINS[1]), &["approve", &open]);
    }
}
