//! The node goes on with an older copy of its log, and the desk knows which actions that concerns.

use std::fs;

use rialto_site::{Venue, eventually, must_say, prints};

use crate::actions::{trade, trade_after};
use crate::site::{Site, deposit};

fn pay(site: &Site, reference: &str) -> String {
    let number = site.proposed("Ann", &deposit(reference));
    site.done("Bob", &["approve", &number]);
    number
}

fn restore(site: &mut Site) {
    site.venue.restore_files(Venue::kill);
    for file in ["report.db", "report.db-wal", "report.db-shm"] {
        let _may_be_missing = fs::remove_file(site.path(file));
    }
}

#[test]
fn lost_actions_are_marked_and_a_lost_deposit_is_paid_again_once() {
    let mut site = Site::separate();
    let kept = pay(&site, "1");
    site.venue.copy_files(Venue::kill);
    let lost = pay(&site, "2");
    let suspension = site.done("Ann", &["suspend", "2001"])["number"].to_string();
    restore(&mut site);

    let warning = format!("restored from an older copy: actions from number {lost} of 20");
    eventually("the desk warns", || site.desk().log_text().contains(&warning));
    let shown = |number: &str| prints(&mut site.command("Bob", &["action", number]));
    must_say(&shown(&lost), &[&warning]);
    must_say(&shown(&suspension), &[&warning]);
    assert!(!shown(&kept).contains("restored"));

    site.refuses("Ann", &deposit("1"), &format!("duplicate of action {kept}"));
    let again = pay(&site, "2");
    site.restart_desk_with(&[]);
    site.refuses("Ann", &deposit("2"), &format!("duplicate of action {again}"));
    assert_eq!(site.cash(1001), "1000200.0000");
}

#[test]
fn the_bust_of_a_lost_trade_hits_no_other_trade() {
    let mut site = Site::separate();
    site.venue.copy_files(Venue::kill);
    let event = site.last_event() + 50;
    let number = trade_after(&site, event);
    let bust = site.proposed("Ann", &["bust", &number]);
    site.kill_desk();
    // Events that time causes may shift either number. Each attempt corrects the last one's miss.
    let (wanted, mut event) = (number.parse::<u64>().unwrap(), event);
    eventually("another trade has the same number and terms", || {
        restore(&mut site);
        let other: u64 = trade_after(&site, event).parse().unwrap();
        event = event + wanted - other;
        other == wanted
    });
    let cash = site.cash(1001);
    site.start_desk();

    let failed = site.fails("Bob", &bust);
    must_say(failed["note"].as_str().unwrap(), &["restored", "may now be another trade's"]);
    assert_eq!(site.cash(1001), cash);
}

#[test]
fn the_bust_of_a_trade_of_an_earlier_session_names_that_cause() {
    let site = Site::new();
    let bust = site.proposed("Ann", &["bust", &trade(&site)]);
    site.venue.operate(&["day-end"]);
    let failed = site.fails("Bob", &bust);
    must_say(failed["steps"][0]["state"].as_str().unwrap(), &["the trade's session is over"]);
}
