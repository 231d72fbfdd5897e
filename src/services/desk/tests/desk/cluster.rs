//! The desk of a venue with three hosts loses nothing with the leader's host.

use std::fs;

use rialto_admin::market::Outcome;
use rialto_config::venue::Program;
use rialto_harness::{eventually, signal};
use serde_json::{Value, json};

use crate::notes::{announce, command_of};
use crate::site::{ADMINS, StaffedVenue, deposit, plan};

#[test]
fn staff_proposals_audit_and_blocklist_outlive_the_leaders_host() {
    let mut site = StaffedVenue::start(&plan(3));
    let [ann, bob] = ADMINS;
    site.hire((2, "Cy"), &["treasury"]);
    let anns = site.proposed((3, ann), &deposit("1"));
    let cys = site.proposed((2, "Cy"), &deposit("2"));
    site.done(ann, &["block", "192.0.2.0/24"]);
    site.refuses((3, "Cy"), &["halt"], "Cy does not have the scope operations");
    site.operate(3, &["person", "cy", "--remove"]);
    for host in 1..=3 {
        site.refuses((host, "Cy"), &["actions"], "no staff member has this secret");
    }
    let before = site.audit(1)["rows"].as_array().unwrap().clone();

    let (lost, others) = (site.venue.leader(), site.venue.followers());
    site.venue.wipe(lost);
    let leader = site.venue.leader();
    site.refuses((others[0], ann), &["approve", &anns], "another person must approve it");
    site.refuses((others[0], bob), &["approve", &cys], "Cy no longer has the scope treasury");
    site.refuses((others[1], "Cy"), &["approve", &anns], "no staff member has this secret");
    site.done((others[1], bob), &["approve", &anns]);
    site.refuses((others[0], ann), &deposit("1"), &format!("duplicate of action {anns}"));
    assert_eq!([1, 2].map(|reference| site.payments(leader, reference)), [1, 0]);
    let after = site.audit(others[0]);
    assert_eq!(after["rows"].as_array().unwrap()[..before.len()], before);
    assert_eq!(after["missing"], json!([]));
    let staff = before.iter().filter(|row| row["event"] == "staff").map(|row| &row["text"]);
    assert_eq!(staff.collect::<Vec<_>>(), ["Cy: scopes treasury", "cy: removed"]);
    for host in others {
        let config = site.venue.config(host);
        let file = config.service().unwrap().order_entry.access_file.as_ref().unwrap();
        let is_blocked = || fs::read_to_string(file).is_ok_and(|text| text.contains("192.0.2.0"));
        eventually("every host blocks the network", is_blocked);
    }
}

#[test]
fn a_failover_in_the_middle_of_approved_actions_pays_each_once() {
    let mut site = StaffedVenue::start(&plan(3));
    let [paid, unsent] =
        ["1", "2"].map(|reference| site.say(ADMINS[0], &deposit(reference)).unwrap());

    // The leader's desk gets no further than this: both commands are announced, one is executed.
    let desks = [1, 2, 3].map(|host| site.venue.companion(host, Program::Desk));
    for desk in desks {
        signal(desk, "STOP");
    }
    let (leader, request) = (site.venue.leader(), rialto::agent::real_time().0 / 1_000);
    announce(&site, leader, &unsent, request - 1);
    announce(&site, leader, &paid, request);
    assert_eq!(site.send_as_desk(leader, &command_of(&paid), request), Outcome::Done);

    let leader = site.venue.leader();
    let others = (1..=3).filter(|host| *host != leader);
    site.venue.signal(leader, "STOP");
    signal(desks[leader as usize - 1], "KILL");
    site.venue.wipe(leader);
    for host in others {
        signal(desks[host as usize - 1], "CONT");
    }
    let leader = site.venue.leader();
    let sent_as = |action: &Value| {
        let done = site.ends((leader, ADMINS[1]), &action["number"].to_string(), "done");
        done["steps"][0]["request"].as_u64().unwrap()
    };
    assert_eq!(sent_as(&paid), request);
    assert!(sent_as(&unsent) > request, "the overtaken number was replaced");
    assert_eq!([1, 2].map(|reference| site.payments(leader, reference)), [1, 1]);
}
