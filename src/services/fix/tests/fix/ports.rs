//! A port that is used over FIX and OUCH: who has it, and which orders outlive their broker.

use rialto_config::venue::Program;
use rialto_harness::fix::{buy, cancel, status};
use rialto_harness::{SMALL_MARKET, Venue, VenuePlan, eventually};

use crate::outages::failover::hand_over;
use crate::outages::takeover::sell;
use crate::venue::{Dealer, keeping_market, plan};

/// A session as the `init` of release 0.1.7 wrote it.
const WITHOUT_KEY: &str = "fix.session = [{ comp_id = 'ALFA01', port = 'ALFA01' }]";

/// ALFA01 and BETA01 cancel on disconnect, after 100 ms.
fn canceling(hosts: u32) -> VenuePlan {
    let market = SMALL_MARKET.replace("grace_ms = 10000", "grace_ms = 100");
    let beta = "disconnect = \"cancel\"\ngrace_ms = 100";
    plan(hosts).market(market.replace("disconnect = \"keep\"", beta))
}

#[track_caller]
fn await_resting(venue: &Venue, count: u64) {
    eventually("so many orders rest", || {
        venue.counter(venue.leader(), "engine.resting_orders") == Some(count)
    });
}

#[track_caller]
fn await_releases(venue: &Venue, count: usize) {
    eventually("the gateway releases the port", || {
        venue.log_text(1).matches("ALFA01: logged out; the port is free").count() == count
    });
}

/// Enters an order of BETA01 over OUCH, and loses its session in `trouble`. Returns when that order
/// is canceled and `left` others rest: by then a grace period of ALFA01 has ended too.
fn outlast_grace(venue: &mut Venue, left: u64, trouble: impl FnOnce(&mut Venue)) {
    let mut witness = venue.broker("BETA01");
    // An earlier session may have used the first numbers.
    witness.next_ref = u32::try_from(witness.client.next_sequence()).unwrap();
    witness.bids(1, "ACME", "23.00");
    trouble(venue);
    drop(witness);
    // A login would stop the grace period, so the log tells.
    eventually("the order of BETA01 is canceled", || {
        let facts = crate::log::facts(&venue.logs(venue.leader()).join("events"), 2);
        facts.last().is_some_and(|fact| fact.kind == "4")
    });
    await_resting(venue, left);
}

fn restart(venue: &mut Venue) {
    venue.stop(1);
    venue.start_host(1);
    venue.await_ready(1);
}

#[test]
fn a_session_of_init_has_the_rule_of_a_port_that_cancels() {
    let mut venue = Venue::start(&canceling(1));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("lost", 1, "24"));
    dealer.enter(&(buy("lasts", 1, "24") + " 59=1"));
    dealer.disconnect();
    outlast_grace(&mut venue, 1, |_| {});
    let report = dealer.receive();
    assert_eq!(report.all([150, 11]), ["4", "lost"]);
    assert!(report.get(58).starts_with("cancel on disconnect:"), "{report:?}");

    // A restart adds the broker's heartbeat interval, and nothing for BETA01, whose session of FIX
    // is not in use.
    dealer.enter(&buy("restarted", 1, "24"));
    outlast_grace(&mut venue, 2, restart);
    dealer.send(&status("restarted"));
    let mut reports = std::iter::repeat_with(|| dealer.receive());
    assert_eq!(reports.find(|report| report.get(150) == "I").unwrap().get(39), "0");
}

#[test]
fn a_session_of_init_has_the_rule_of_a_port_that_keeps() {
    let venue = Venue::start(&plan(1).market(keeping_market()));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "24"));
    dealer.disconnect();
    sell(&venue, "1");
    await_releases(&venue, 1);
    assert_eq!(dealer.receive().all([150, 11]), ["F", "rests"]);
}

#[test]
fn a_session_without_the_key_keeps_its_orders_over_every_restart() {
    let mut venue = Venue::start(&canceling(1).settings(WITHOUT_KEY));
    let mut dealer = Dealer::new(&venue);
    let troubles: [fn(&mut Venue); 3] = [|_| {}, |venue| venue.restart(1, Program::Fix), restart];
    dealer.enter(&buy("rests", 1, "24"));
    for trouble in troubles {
        dealer.disconnect();
        outlast_grace(&mut venue, 1, trouble);
        dealer.send(&status("rests"));
        assert_eq!(dealer.receive().all([150, 39]), ["I", "0"]);
        // The answer to an order shows that the gateway has the port again.
        dealer.enter(&buy(&format!("o{}", dealer.reports.len()), 1, "23"));
        dealer.send(&cancel("c", &format!("o{}", dealer.reports.len() - 1)));
        assert_eq!(dealer.receive().get(150), "4");
    }
}

#[test]
fn a_session_without_the_key_keeps_its_orders_over_a_failover() {
    let mut venue = Venue::start(&canceling(3).settings(WITHOUT_KEY));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "24"));
    dealer.disconnect();
    outlast_grace(&mut venue, 1, |venue| hand_over(venue, venue.followers()[0]));
    dealer.send(&status("rests"));
    let mut reports = std::iter::repeat_with(|| dealer.receive());
    assert_eq!(reports.find(|report| report.get(150) == "I").unwrap().get(39), "0");
}

#[test]
fn a_session_that_keeps_releases_its_port_with_its_last_order_and_misses_no_report() {
    let venue = Venue::start(&canceling(1).settings(WITHOUT_KEY));
    // The logon ends this program's session, and its order waits for the release.
    let mut program = venue.broker("ALFA01");
    program.bids(1, "ACME", "23.00");
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "24"));
    program.must_be_disconnected();
    dealer.disconnect();
    await_resting(&venue, 2);
    sell(&venue, "1");
    await_releases(&venue, 1);
    await_resting(&venue, 0);
    assert_eq!(dealer.receive().all([150, 11]), ["F", "rests"]);
    assert_eq!(dealer.receive().all([150, 44]), ["4", "23.00"]);
    dealer.enter(&buy("again", 1, "24"));
}

#[test]
fn only_a_logon_takes_the_port_from_an_ouch_program() {
    let venue = Venue::start(&plan(1).settings(WITHOUT_KEY));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("rests", 1, "24"));

    // The newest login wins, also against a broker that is logged on.
    let mut program = venue.broker("ALFA01");
    assert_eq!(dealer.hear(), None);
    assert!(dealer.logout.contains("another program has logged in"), "{}", dealer.logout);
    program.next_ref = 2;
    program.must_hear_nothing();

    dealer.enter(&buy("back", 1, "24"));
    program.must_be_disconnected();
}

#[test]
fn a_separate_gateway_leaves_the_ports_of_absent_brokers_alone() {
    let mut site = crate::site::FixVenue::separate();
    let mut broker = site.alfa();
    assert_eq!(broker.ask(buy("rests", 1, "24")).get(150), "0");
    drop(broker);
    let mut program = site.venue.broker("ALFA01");
    // It is ready only when it has all ports that it wants.
    site.restart_gateway();
    program.next_ref = 2;
    program.must_hear_nothing();
}
