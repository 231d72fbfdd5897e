//! A separate gateway's journals are damaged or cannot be written, and logs stop or are restored.
//! `takeover` has these cases for a venue.

use std::fs;
use std::path::Path;
use std::process::Command;

use rialto_harness::{Venue, eventually, succeeds};
use rialto_runtime::sys::disk::page_cache::simulate_new_mount;

use crate::Broker;
use crate::orders::trading::beta_offers;
use crate::site::{FixVenue, SESSIONS, session};

/// Enters an order that rests, and takes its report.
#[track_caller]
fn bid(broker: &mut Broker, id: &str) {
    broker.enter(id, "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11, 97]), ["0", id, ""]);
}

/// ALFA's numbers cannot be continued. After a reset it gets a notice with these words.
#[track_caller]
fn must_reset(site: &FixVenue, next: u64, words: &str) -> Broker {
    let mut broker = Broker::connect(site.address, "FIX.4.4", "ALFA");
    broker.next = next;
    broker.send_logon(&site.secret("ALFA01"), &[]);
    broker.is_logged_out("ResetSeqNumFlag");
    let mut broker = site.alfa();
    let news = broker.receive();
    assert!(news.get(35) == "B" && news.get(58).contains(words), "{news:?}");
    broker
}

/// The contents of the files in the gateway's directory whose names begin so.
fn kept(site: &FixVenue, prefix: &str) -> Vec<Vec<u8>> {
    let files = fs::read_dir(site.venue.path("fix")).unwrap().map(Result::unwrap);
    let files = files.filter(|file| file.file_name().to_str().unwrap().starts_with(prefix));
    files.map(|file| fs::read(file.path()).unwrap()).collect()
}

#[test]
fn a_damaged_journal_is_kept_and_no_report_comes_again_unmarked() {
    let mut site = FixVenue::separate();
    let (mut broker, other) = (site.alfa(), site.alfa50());
    for id in ["a", "b", "c", "d"] {
        bid(&mut broker, id);
    }
    site.kill_gateway();
    // One bit is wrong, and the report of the last order is lost too.
    let path = site.venue.path("fix/ALFA.journal");
    let mut bytes = fs::read(&path).unwrap();
    let place = bytes.len() / 3;
    bytes[place] ^= 1;
    bytes.truncate(bytes.len() - 10);
    fs::write(&path, &bytes).unwrap();
    site.start_gateway();
    assert_eq!(kept(&site, "ALFA.journal.damaged"), [bytes]);
    site.restart_gateway();

    let mut broker = must_reset(&site, broker.next, "damaged");
    assert_eq!(broker.receive().all([11, 97]), ["d", "Y"]);
    bid(&mut broker, "e");
    other.come_back(site.address, &site.secret("ALFA02")).is_alive();
}

#[test]
fn a_full_disk_ends_the_connection_and_loses_nothing() {
    let mut site = FixVenue::separate();
    let mut broker = site.alfa();
    bid(&mut broker, "before");
    let (path, gateway) = (site.venue.path("fix/ALFA.journal"), site.gateway().id().to_string());
    let limit = |bytes: &str| {
        succeeds(Command::new("prlimit").args(["--pid", &gateway, &format!("--fsize={bytes}:")]));
    };
    let journal = fs::read(&path).unwrap();
    // A part of the next record fits, and no whole one.
    limit(&(journal.len() + 20).to_string());
    broker.enter("during", "1", "1", "24.00");
    assert_eq!(broker.hear(), None);
    let mut early = Broker::connect(site.address, "FIX.4.4", "ALFA");
    early.next = broker.next;
    early.send_logon(&site.secret("ALFA01"), &[]);
    assert_eq!(early.hear(), None);
    assert_eq!(fs::read(&path).unwrap(), journal);

    limit("unlimited");
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    assert_eq!(broker.receive().all([34, 150, 11, 43]), ["4", "0", "during", ""]);
    broker.send("2", &[(7, "2"), (16, "2")]);
    assert_eq!(broker.receive().all([11, 43]), ["before", "Y"]);
    broker.is_alive();
}

/// Has ALFA enter the order `kept`, and then others that a restore loses.
fn trade_past_a_backup(site: &mut FixVenue) -> Broker {
    bid(&mut site.alfa(), "kept");
    site.kill_gateway();
    site.venue.copy_files(Venue::stop);
    site.start_gateway();
    let mut broker = site.alfa();
    for number in 0..20 {
        bid(&mut broker, &format!("lost-{number}"));
    }
    broker
}

fn trades_after_the_restore(site: &FixVenue, next: u64) {
    let mut broker = must_reset(site, next, "earlier state");
    assert_eq!(broker.receive().all([11, 97]), ["kept", "Y"]);
    beta_offers(site, 1_000);
    broker.enter("after", "1", "60", "25.00");
    for kind in ["0", "F"] {
        assert_eq!(broker.receive().all([150, 11, 97]), [kind, "after", ""]);
    }
    assert_eq!(kept(site, "ALFA.journal.diverged").len(), 1);
}

#[test]
fn a_running_gateway_notices_a_restore() {
    let mut site = FixVenue::separate();
    let mut broker = trade_past_a_backup(&mut site);
    site.venue.restore_files(Venue::stop);
    broker.is_logged_out("the gateway");
    site.gateway().await_line("ready");
    trades_after_the_restore(&site, broker.next);
}

#[test]
fn the_day_that_a_restore_ends_is_reported_to_its_end() {
    let mut site = FixVenue::separate();
    let broker = trade_past_a_backup(&mut site);
    site.kill_gateway();
    site.venue.restore_files(Venue::stop);
    // As a node does that starts with --new-incarnation.
    site.venue.next_day();
    site.start_gateway();
    site.restart_gateway();
    let mut broker = must_reset(&site, broker.next, "earlier state");
    for kind in ["0", "C"] {
        assert_eq!(broker.receive().all([150, 11, 97]), [kind, "kept", "Y"]);
    }
    bid(&mut broker, "after");
}

#[test]
fn a_gateway_without_its_journals_reports_the_day_again() {
    let mut site = FixVenue::separate();
    let (mut broker, mut copies) = (site.alfa(), site.copies());
    broker.enter("rests", "1", "60", "25.00");
    assert_eq!([broker.receive().get(150), copies.receive().get(150)], ["0", "0"]);
    site.kill_gateway();
    beta_offers(&site, 60);
    fs::remove_dir_all(site.venue.path("fix")).unwrap();
    site.start_gateway();
    assert!(site.log().contains("ALFA: there is no journal"));
    site.restart_gateway();

    let mut broker = must_reset(&site, broker.next, "no journal");
    // A broker that begins at 1 needs no flag.
    let mut copies = Broker::connect(site.address, "FIX.4.4", "COPIES");
    copies.send_logon(&site.secret("ALFACC"), &[]);
    assert_eq!([copies.receive().get(35), copies.receive().get(35)], ["A", "B"]);
    for session in [&mut broker, &mut copies] {
        for kind in ["0", "F"] {
            assert_eq!(session.receive().all([150, 11, 97]), [kind, "rests", "Y"]);
        }
    }
    bid(&mut broker, "new");
    assert_eq!(copies.receive().all([11, 97]), ["new", ""]);
    copies.send("5", &[]);
    while copies.hear().is_some() {}
    copies.come_back(site.address, &site.secret("ALFACC")).is_alive();
    // A port that has traded only over OUCH, and one that has not traded, begin quietly.
    site.reload(&format!("{SESSIONS}{}", session("BETA", "BETA01")));
    Broker::log_on(site.address, "FIX.4.4", "BETA", &site.secret("BETA01")).is_alive();
    site.alfa50().is_alive();
}

#[test]
fn a_restored_log_is_noticed_when_it_has_grown_longer_than_the_old_one() {
    let mut site = FixVenue::separate();
    let broker = trade_past_a_backup(&mut site);
    site.kill_gateway();
    site.venue.restore_files(Venue::stop);
    let mut beta = site.venue.broker("BETA01");
    for _ in 0..100 {
        beta.offers(1, "ACME", "25.50");
    }
    // The session is not even configured when the gateway finds out.
    fs::write(site.venue.path("fix.toml"), session("OTHER", "ALFA03")).unwrap();
    site.start_gateway();
    site.reload(SESSIONS);
    trades_after_the_restore(&site, broker.next);
}

#[test]
fn journals_without_a_cursor_are_adopted_unless_they_are_ahead_of_the_log() {
    let mut site = FixVenue::separate();
    let broker = trade_past_a_backup(&mut site);
    let cursor = site.venue.path("fix/cursor");
    site.kill_gateway();
    fs::remove_file(&cursor).unwrap();
    site.start_gateway();
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    bid(&mut broker, "adopted");
    site.kill_gateway();
    fs::remove_file(&cursor).unwrap();
    site.venue.restore_files(Venue::stop);
    site.start_gateway();
    trades_after_the_restore(&site, broker.next);
}

#[test]
fn after_a_reboot_reports_that_the_journal_may_have_lost_are_marked() {
    lost_reports_are_marked_after(|state| {
        let cursor = state.join("cursor");
        let text = fs::read_to_string(&cursor).unwrap();
        fs::write(&cursor, format!("{}\n{:032}\n", text.lines().next().unwrap(), 0)).unwrap();
    });
}

#[test]
fn after_a_new_mount_reports_that_the_journal_may_have_lost_are_marked() {
    lost_reports_are_marked_after(|state| simulate_new_mount(state).unwrap());
}

/// `lose_cache` changes the directory of a gateway whose journal has lost its end.
fn lost_reports_are_marked_after(lose_cache: impl FnOnce(&Path)) {
    let mut site = FixVenue::separate();
    let mut broker = site.alfa();
    let path = site.venue.path("fix/ALFA.journal");
    let synced = fs::read(&path).unwrap();
    bid(&mut broker, "told");
    site.kill_gateway();
    fs::write(&path, synced).unwrap();
    lose_cache(Path::new(&site.venue.path("fix")));
    site.start_gateway();
    let mut broker = site.alfa();
    assert_eq!(broker.receive().all([11, 97]), ["told", "Y"]);
    bid(&mut broker, "new");
}

mod long {
    use rialto::types::Side;
    use rialto_harness::{VenuePlan, immediate, order, segment_reached, signal};

    use super::*;

    /// Has BETA fill the event log until `is_done`.
    fn fill_log(site: &FixVenue, is_done: impl Fn() -> bool) {
        let mut beta = site.venue.broker("BETA01");
        eventually("the log has moved on", || {
            for _ in 0..1_000 {
                beta.enters(immediate(order(Side::Sell, 1, "ACME", "25.50")));
            }
            for _ in 0..1_000 {
                beta.hears_bytes();
            }
            is_done()
        });
    }

    #[test]
    fn a_broker_is_told_when_events_were_retired_before_their_reports() {
        for is_running in [false, true] {
            let retention = "retention.keep = 'needed'\nsnapshots.every_commands = 5000";
            let mut site = FixVenue::beside(VenuePlan::bare_node().settings(retention), 1);
            let mut broker = site.alfa50();
            bid(&mut broker, "expires");
            if is_running {
                site.gateway().suspend();
            } else {
                site.kill_gateway();
            }

            let has_segment = |number: u8| site.events().join(format!("{number:08}.seg")).exists();
            fill_log(&site, || segment_reached(&site.events()) >= 3);
            site.venue.next_day();
            fill_log(&site, || !has_segment(1));
            if is_running {
                signal(site.gateway().id(), "CONT");
                while broker.receive().get(35) != "5" {}
                assert_eq!(broker.hear(), None);
            } else {
                site.start_gateway();
            }
            let mut broker = broker.come_back(site.address, &site.secret("ALFA02"));
            let news = broker.receive();
            assert!(news.get(35) == "B" && news.get(58).contains("no longer has"), "{news:?}");
        }
    }

    #[test]
    fn brokers_are_logged_out_while_the_log_stands_still() {
        rialto_harness::keep_users_deadlines();
        let mut site = FixVenue::separate();
        let mut broker = site.alfa();
        site.venue.stop(1);
        broker.is_logged_out("cannot follow the exchange");
        let mut early = Broker::connect(site.address, "FIX.4.4", "ALFA");
        (early.next, early.expected) = (broker.next, broker.expected);
        early.send_logon(&site.secret("ALFA01"), &[]);
        early.is_logged_out("cannot follow the exchange");
        site.venue.open(1, &[]).unwrap();
        eventually("the log is live", || site.log().contains("current again"));
        bid(&mut site.alfa(), "again");
    }
}
