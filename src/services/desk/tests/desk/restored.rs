//! Actions that a restore or the end of a session has made void. A separate desk marked those that
//! a restore may have lost as `in doubt`, and the migration keeps these rows.

use rialto_harness::{must_say, prints};
use serde_json::json;

use crate::actions::trade;
use crate::notes;
use crate::site::{StaffedVenue, deposit};

const WARNING: &str = "the node's log was restored from an older copy";

fn mark_in_doubt(site: &StaffedVenue, action: &str) {
    let number = action.parse().unwrap();
    let mut row = notes::row(number, "in doubt", "desk");
    row["text"] = json!(WARNING);
    notes::commit(site, 1, notes::rows_of(site, number).len(), &[row]);
}

#[test]
fn a_deposit_in_doubt_is_marked_and_paid_again_once() {
    let site = StaffedVenue::new();
    // The audit has the deposit as done, but the node does not have it.
    let lost = site.proposed("Ann", &deposit("2"));
    let number = lost.parse().unwrap();
    let rows = [notes::row(number, "approved", "Bob"), notes::row(number, "done", "desk")];
    notes::commit(&site, 1, 1, &rows);
    site.refuses("Ann", &deposit("2"), &format!("duplicate of action {lost}, which is done"));
    mark_in_doubt(&site, &lost);
    must_say(&prints(&mut site.command("Bob", &["action", &lost])), &[WARNING]);

    let again = site.proposed("Ann", &deposit("2"));
    site.done("Bob", &["approve", &again]);
    site.refuses("Ann", &deposit("2"), &format!("duplicate of action {again}"));
    assert_eq!(site.cash(1001), "1000100.0000");
}

#[test]
fn the_bust_of_a_trade_in_doubt_hits_no_other_trade() {
    let site = StaffedVenue::new();
    let bust = site.proposed("Ann", &["bust", &trade(&site)]);
    mark_in_doubt(&site, &bust);
    let cash = site.cash(1001);

    let failed = site.fails("Bob", &bust);
    must_say(failed["note"].as_str().unwrap(), &["restored", "may now be another trade's"]);
    assert_eq!(site.cash(1001), cash);
}

#[test]
fn the_bust_of_a_trade_of_an_earlier_session_names_that_cause() {
    let site = StaffedVenue::new();
    let bust = site.proposed("Ann", &["bust", &trade(&site)]);
    site.venue.operate(&["day-end"]);
    let failed = site.fails("Bob", &bust);
    must_say(failed["steps"][0]["state"].as_str().unwrap(), &["the trade's session is over"]);
}
