//! Tests a running reporter whose logs stand still, or are replaced by an image or a restore.

use std::fs;
use std::time::Instant;

use rialto_harness::history::{Exchange, open_day};
use rialto_harness::{Running, Scratch, exit_of, must_end, signal};
use rialto_reports::Reports;

use crate::databases::InFile as _;
use crate::process::{address, program, run};
use crate::{reconciled, until};

fn start(scratch: &Scratch) -> Running {
    Running::spawn(&mut run(scratch, &address(&scratch.sqlite())), &scratch.join("said")).unwrap()
}

/// How often the reporter has logged these words.
fn logged(scratch: &Scratch, words: &str) -> usize {
    fs::read_to_string(scratch.join("said")).unwrap().matches(words).count()
}

fn stored(scratch: &Scratch) -> u64 {
    Reports::open(&scratch.sqlite()).unwrap().reached().unwrap().0
}

/// Starts a reporter on a day of 50 random orders, and waits until it has stored them.
fn followed() -> (Scratch, Exchange, Running) {
    let (scratch, exchange) = open_day(50);
    let reporter = start(&scratch);
    until("the reporter has caught up", || logged(&scratch, "has all events") == 1);
    (scratch, exchange, reporter)
}

/// Puts the logs of `other` in the place of those that the reporter follows.
fn replace_logs(scratch: &Scratch, other: &Scratch) {
    fs::rename(scratch.logs(), scratch.join("aside")).unwrap();
    fs::rename(other.logs(), scratch.logs()).unwrap();
}

#[test]
fn after_an_image_it_goes_on_where_the_database_ends() {
    let (scratch, _exchange, _reporter) = followed();
    let (image, mut leader) = open_day(50);
    leader.end_day();
    replace_logs(&scratch, &image);
    until("the reporter has caught up again", || logged(&scratch, "has all events") == 2);
    assert_eq!(logged(&scratch, "the node has replaced its logs"), 1);
    assert_eq!(reconciled(&scratch, &scratch.sqlite()).days, 1);
}

#[test]
fn logs_that_are_catching_up_with_the_database_are_not_taken_for_restored() {
    let (scratch, _exchange, mut reporter) = followed();
    let (behind, _host) = open_day(10);
    replace_logs(&scratch, &behind);
    until("the reporter waits", || logged(&scratch, "waiting for the node to catch up") == 1);
    let (caught_up, _leader) = open_day(50);
    fs::remove_dir_all(scratch.join("aside")).unwrap();
    replace_logs(&scratch, &caught_up);
    until("the reporter has caught up again", || logged(&scratch, "has all events") == 2);
    assert_eq!((reporter.status(), logged(&scratch, "restore")), (None, 0));
}

#[test]
fn it_goes_on_after_sighup() {
    rialto_harness::keep_users_deadlines();
    let (scratch, exchange, reporter) = followed();
    signal(reporter.id(), "HUP");
    drop(exchange);
    until("the stall is logged", || logged(&scratch, "may lack the newest events") > 0);
}

/// Restores a backup that lacks some events, and then has these transfers instead.
fn a_restore_stops_it_and_the_database_stays(transfers: i64) {
    rialto_harness::keep_users_deadlines();
    let (scratch, _exchange, mut reporter) = followed();
    let before = stored(&scratch);
    let (backup, mut restored) = open_day(10);
    for amount in 1..=transfers {
        restored.transfer(1, "USD", amount);
    }
    replace_logs(&scratch, &backup);
    let (began, mut ticked) = (Instant::now(), 0);
    until("the reporter ends", || {
        // A log is live while its time keeps pace with the clock.
        let seconds = began.elapsed().as_secs();
        restored.wait(seconds - std::mem::replace(&mut ticked, seconds));
        reporter.status().is_some()
    });
    assert_eq!(reporter.wait().code(), Some(1));
    assert_eq!((logged(&scratch, "Keep the database"), stored(&scratch)), (1, before));
    let mut status = program();
    status
        .args(["status", "--database", &address(&scratch.sqlite()), "--logs"])
        .arg(scratch.logs());
    let reason = if transfers > 0 { "of another history" } else { r#""live":false"# };
    must_end(&exit_of(&mut status), 2, reason);
}

#[test]
fn a_restored_log_that_has_grown_beyond_the_database_stops_it() {
    a_restore_stops_it_and_the_database_stays(1_000);
}

mod long {
    #[test]
    fn a_restored_log_that_is_live_and_stays_shorter_stops_it() {
        super::a_restore_stops_it_and_the_database_stays(0);
    }
}

#[test]
fn it_waits_for_a_node_and_says_when_the_node_has_stopped() {
    let scratch = Scratch::in_memory();
    let _reporter = start(&scratch);
    until("the reporter waits", || logged(&scratch, "waiting for a node") == 1);
    let exchange = Exchange::new(&scratch.logs());
    until("the reporter has caught up", || logged(&scratch, "has all events") > 0);
    drop(exchange);
    // A reporter that saw the log while it was empty has logged another stall before.
    let stall = "is not running; the database may lack the newest events";
    until("the stall is logged", || logged(&scratch, stall) > 0);
    let mut status = program();
    status
        .args(["status", "--database", &address(&scratch.sqlite()), "--logs"])
        .arg(scratch.logs());
    must_end(
        &exit_of(&mut status),
        2,
        r#""live":false,"reason":"the node on this host is not run"#,
    );
    assert_eq!(logged(&scratch, stall), 1);
}
