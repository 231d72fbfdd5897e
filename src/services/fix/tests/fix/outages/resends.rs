//! Requests that come again, because a killed gateway never answered them or the broker is unsure.

use std::fs;

use rialto_harness::fix::{buy, cancel, replace, status};
use rialto_harness::wait_for;

use crate::Broker;
use crate::site::FixVenue;

/// The exchange carries out these requests, which cause `reports` messages, but the gateway dies
/// before it journals any. Returns the broker, logged on again. The gateway is a separate one,
/// because a venue's mark would show that the journal was set back.
fn lose_answers(
    site: &mut FixVenue,
    mut broker: Broker,
    requests: &[String],
    reports: usize,
) -> Broker {
    let path = site.venue.path("fix/ALFA.journal");
    let (journal, numbers) = (fs::read(&path).unwrap(), (broker.next, broker.expected));
    broker.together(requests);
    for _ in 0..reports {
        broker.receive();
    }
    site.kill_gateway();
    fs::write(&path, journal).unwrap();
    site.start_gateway();
    (broker.next, broker.expected) = numbers;
    broker.come_back(site.address, &site.secret("ALFA01"))
}

#[test]
fn a_resent_cancel_or_replace_is_answered_under_its_own_id() {
    let mut site = FixVenue::separate();
    let mut broker = site.alfa();
    broker.answers([buy("a", 1, "24"), buy("b", 1, "24")]);
    let requests = [cancel("stop", "a"), replace("more", "b", 2, "24")];
    let mut broker = lose_answers(&mut site, broker, &requests, 2);
    assert_eq!(broker.receive().all([150, 11]), ["4", "a"]);
    assert_eq!(broker.receive().all([150, 11]), ["5", "more"]);
    let [stop, more] = requests;
    assert_eq!(broker.ask(stop + " 43=Y").all([150, 39, 11, 41]), ["I", "4", "stop", "a"]);
    assert_eq!(broker.ask(more + " 97=Y").all([150, 39, 11, 38]), ["I", "0", "more", "2"]);
}

#[test]
fn a_reject_that_was_never_journaled_is_final() {
    let mut site = FixVenue::separate();
    let broker = site.alfa();
    site.venue.operate(&["halt", "--symbol", "ACME", "--reason", "T1"]);
    let requests = [buy("first", 1, "24"), buy("second", 1, "24")];
    let mut broker = lose_answers(&mut site, broker, &requests, 2);
    site.venue.operate(&["phase", "continuous", "--symbol", "ACME"]);
    for (request, id) in requests.into_iter().zip(["first", "second"]) {
        assert_eq!(broker.ask(request + " 43=Y").all([150, 11, 103]), ["8", id, "2"]);
    }
    assert_eq!(broker.ask(buy("lost", 1, "24") + " 43=Y").get(150), "0");
}

#[test]
fn a_resent_mass_cancel_runs_once_and_spares_later_orders() {
    let mut site = FixVenue::separate();
    let mut broker = site.alfa();
    broker.ask(buy("before", 1, "24"));
    let requests = ["q 11=all 530=7".to_owned(), buy("after", 1, "24")];
    let mut broker = lose_answers(&mut site, broker, &requests, 3);
    assert_eq!(broker.receive().all([150, 11]), ["4", "before"]);
    assert_eq!(broker.receive().all([150, 11]), ["0", "after"]);
    let ran = broker.ask("q 11=all 530=7 43=Y");
    assert_eq!(ran.all([11, 531, 533, 97]), ["all", "7", "1", "Y"]);
    site.restart_gateway();
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    assert_eq!(broker.ask("q 11=all 530=7 97=Y").all([37, 533, 60]), ran.all([37, 533, 60]));

    // One that never arrived runs in its place in the sequence, but not after later orders.
    broker.send("q", &[(97, "Y"), (11, "old"), (530, "7"), (60, "20200101-00:00:00")]);
    assert_eq!(broker.receive().all([11, 531]), ["old", "0"]);
    assert_eq!(broker.ask(status("after")).get(39), "0");
    assert_eq!(broker.ask("q 11=lost 530=7 43=Y").all([11, 533, 97]), ["lost", "1", ""]);
    assert_eq!(broker.receive().all([150, 11]), ["4", "after"]);
}

#[test]
fn a_resent_mass_cancel_spares_later_orders_after_two_restarts_in_a_row() {
    let mut site = FixVenue::separate();
    let mut broker = site.alfa();
    broker.ask(buy("before", 1, "24"));
    let requests = ["q 11=all 530=7".to_owned(), buy("after", 1, "24")];
    let mut broker = lose_answers(&mut site, broker, &requests, 3);
    assert_eq!(broker.receive().all([150, 11]), ["4", "before"]);
    assert_eq!(broker.receive().all([150, 11]), ["0", "after"]);
    site.restart_gateway();
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    let refused = broker.ask("q 11=all 530=7 43=Y");
    assert_eq!(refused.all([35, 11, 531]), ["r", "all", "0"]);
    assert!(refused.get(58).contains("may have run before"), "{refused:?}");
    assert_eq!(broker.ask(status("after")).get(39), "0");
}

#[test]
fn a_mass_cancel_of_the_night_succeeds_and_its_resend_spares_the_next_days_orders() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    broker.ask(buy("before", 1, "24"));
    site.venue.operate(&["day-end"]);
    assert_eq!(broker.receive().all([150, 11]), ["C", "before"]);
    assert_eq!(broker.ask("q 11=night 530=7").all([531, 533]), ["7", "0"]);
    site.venue.operate(&["day-start"]);
    let mut ids = (0..).map(|count| format!("next{count}"));
    let next = wait_for("the day has begun", || {
        ids.next().filter(|id| broker.ask(buy(id, 1, "24")).get(150) == "0")
    });

    // This one was answered by a gateway whose journal is lost.
    let night = "20200101-00:00:00";
    broker.send("q", &[(43, "Y"), (122, night), (11, "lost"), (530, "7"), (60, night)]);
    assert_eq!(broker.receive().all([11, 531]), ["lost", "0"]);
    assert_eq!(broker.ask(status(&next)).get(39), "0");
}

#[test]
fn the_ids_of_cancels_and_rejected_replaces_lead_to_their_order() {
    let mut site = FixVenue::new();
    let mut broker = site.alfa();
    broker.answers([buy("a", 1, "24"), buy("b", 1, "24")]);
    broker.answers([cancel("stop", "a"), replace("odd", "b", 1, "24.001")]);
    for _ in 0..2 {
        assert_eq!(broker.ask(status("stop")).all([39, 11, 41]), ["4", "a", "stop"]);
        assert_eq!(broker.ask(status("odd")).all([39, 11, 41]), ["0", "b", "odd"]);
        assert_eq!(broker.ask(cancel("c", "stop")).all([39, 102]), ["4", "0"]);
        assert_eq!(broker.ask(replace("r", "stop", 2, "24")).all([39, 102]), ["4", "0"]);
        assert_eq!(broker.ask(replace("s", "odd", 2, "24")).all([39, 102]), ["0", "2"]);
        site.restart_gateway();
        broker = broker.come_back(site.address, &site.secret("ALFA01"));
    }
    let mut copies = site.copies();
    for kind in ["0", "0", "4"] {
        assert_eq!(copies.receive().get(150), kind);
    }
    assert_eq!(copies.ask(status("b")).all([150, 39, 448]), ["I", "0", "ALFA01"]);
}

#[test]
fn a_reject_is_never_answered() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    broker.together(&["j 45=1 372=8 380=0"]);
    assert_eq!(broker.ask(status("none")).get(790), "none?");
}
