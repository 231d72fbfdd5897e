//! A gateway that is behind its log, and the work that it leaves out so as not to be.

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{buy, cancel, status};
use rialto_harness::{SMALL_MARKET, Venue, VenuePlan, eventually, immediate, order, process};
use rialto_protocol::types::{ClientOrderId, Side};
use rialto_protocol::wire::ouch::{Enter, Options};

use crate::Broker;
use crate::venue::{Dealer, plan};

#[test]
fn a_gateway_that_is_behind_forwards_cancels_and_reductions_and_refuses_the_rest() {
    rialto_harness::keep_users_deadlines();
    let venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("bid", 100, "24.00"));
    // The first such request waits until the dictionaries are loaded.
    dealer.send(&status("bid"));
    assert_eq!(dealer.receive().get(150), "I");
    venue.hold_back(Program::Fix, || {
        let replace = |id, shares, at| buy(id, shares, at).replacen('D', "G 41=bid", 1);
        for request in [
            buy("late", 1, "24.00"),
            status("bid"),
            replace("higher", 50, "24.01"),
            replace("less", 50, "24.00"),
            cancel("c", "less"),
        ] {
            dealer.send(&request);
        }
    });
    let [late, asked, higher, less, canceled] = [(); 5].map(|()| dealer.receive());
    assert_eq!(late.all([11, 150]), ["late", "8"]);
    assert!(late.get(58).contains("takes only cancels"), "{late:?}");
    assert_eq!(asked.all([35, 380]), ["j", "4"]);
    assert_eq!((higher.get(35), less.all([150, 151])), ("9", ["5", "50"]));
    assert_eq!(canceled.all([41, 150]), ["less", "4"]);
    dealer.enter(&buy("next", 1, "24.00"));
    assert_eq!(venue.counter(1, "companion.fix.restarts"), Some(0));
}

#[test]
fn cancels_count_although_their_sender_has_closed_the_connection() {
    const QUOTES: u64 = 300;
    rialto_harness::keep_users_deadlines();
    let market = SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"");
    let venue = Venue::start(&plan(1).market(market));
    let mut dealer = Dealer::new(&venue);
    for quote in 0..QUOTES {
        dealer.enter(&buy(&quote.to_string(), 1, "24.00"));
    }
    let has_open = |count| venue.counter(1, "engine.resting_orders") == Some(count);
    eventually("all quotes rest", || has_open(QUOTES));
    venue.hold_back(Program::Fix, || {
        for quote in 0..QUOTES {
            dealer.send(&cancel(&format!("c{quote}"), &quote.to_string()));
        }
        dealer.disconnect();
    });
    eventually("no quote is left", || has_open(0));
}

#[test]
fn books_are_built_at_the_first_request_for_them() {
    let venue = Venue::start(&plan(1));
    let (mut dealer, mut other) = (Dealer::new(&venue), venue.broker("BETA01"));
    other.bids(30, "ACME", "24.00");
    dealer.enter(&buy("bid", 100, "24.00"));
    let gateway = venue.companion(1, Program::Fix);
    let has_books = || process::threads(gateway).any(|thread| thread.name.contains("books"));
    assert!(!has_books());
    dealer.send("V 262=once 263=0 264=1 267=1 269=0 146=1 55=ACME");
    assert_eq!(dealer.receive().all([35, 270, 271]), ["W", "24.00", "130"]);
    assert!(has_books());
}

#[test]
fn an_order_from_before_the_first_logon_is_reported_whole_also_by_the_next_leader() {
    let market = SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"");
    let mut venue = Venue::start(&plan(3).market(market));
    let mut morning = venue.broker("ALFA01");
    let client_order_id = ClientOrderId::new("early").unwrap();
    let bid = Enter { user_ref_num: 1.into(), ..order(Side::Buy, 100, "ACME", "24.00") };
    morning.client.enter(&bid, &Options { client_order_id, ..Options::default() }).unwrap();
    morning.client.flush().unwrap();
    while morning.hears_bytes()[0] != b'A' {}
    let mut other = venue.broker("BETA01");
    other.sells(10, "ACME", "24.00");
    while morning.hears_bytes()[0] != b'E' {}
    drop(morning);

    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("first", 1, "23.00"));
    other.sells(20, "ACME", "24.00");
    assert_eq!(dealer.receive().all([150, 11, 14, 151]), ["F", "early", "30", "70"]);
    for host in venue.followers() {
        eventually("a standby backfills", || venue.log_text(host).contains("for its first logon"));
        assert!(!venue.log_text(host).contains("the gateway starts again"));
    }
    venue.kill(venue.leader());
    dealer.disconnect();
    dealer.enter(&buy("second", 1, "23.00"));
    dealer.send(&cancel("c", "early"));
    assert_eq!(dealer.receive().all([150, 41, 14]), ["4", "early", "30"]);
}

#[test]
fn a_drop_copy_gets_the_whole_day_at_its_first_logon() {
    let venue = Venue::start(&plan(1));
    let (mut own, mut other) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    own.bids(100, "ACME", "24.00");
    other.sells(10, "ACME", "24.00");
    while own.hears_bytes()[0] != b'E' {}
    let (address, secret) = (venue.public(Endpoint::Fix), venue.secret("ALFACC"));
    let mut copies = Broker::log_on_soon(address, "FIX.4.4", "ALFACC", &secret);
    other.sells(20, "ACME", "24.00");
    for expected in [["0", "0", "100"], ["F", "10", "90"], ["F", "30", "70"]] {
        assert_eq!(copies.receive().all([150, 14, 151]), expected);
    }
}

#[test]
fn drop_copies_whose_ports_are_defined_during_the_day_get_all_of_it() {
    let session = |port| format!("[[fix.session]]\ncomp_id = '{port}'\nport = '{port}'\n");
    let plan = VenuePlan::new(1).only(&[Program::Fix]);
    let venue = Venue::start(&plan.settings(&["ALFA", "BETA"].map(session).concat()));
    let (mut own, mut other) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    own.bids(100, "ACME", "24.00");
    let port = |firm| format!("[[port]]\nname = '{firm}'\nfirm = '{firm}'\nkind = 'drop_copy'\n");
    let (file, secrets) = (venue.folder.file("more.toml"), venue.folder.file("more.txt"));
    std::fs::write(&file, SMALL_MARKET.to_owned() + &["ALFA", "BETA"].map(port).concat()).unwrap();
    venue.operate(&["apply", "--market", &file, "--new-secrets", &secrets]);
    other.sells(10, "ACME", "24.00");
    while own.hears_bytes()[0] != b'E' {}
    let [mut copies, _others] = ["ALFA", "BETA"].map(|port| {
        let secret = rialto_harness::secret(secrets.as_ref(), port).unwrap();
        Broker::log_on_soon(venue.public(Endpoint::Fix), "FIX.4.4", port, &secret)
    });
    other.sells(20, "ACME", "24.00");
    for expected in [["0", "0"], ["F", "10"], ["F", "30"]] {
        assert_eq!(copies.receive().all([150, 14]), expected);
    }
}

#[test]
fn a_late_drop_copy_names_the_requests_that_the_log_does_not() {
    let venue = Venue::start(&plan(1));
    let mut dealer = Dealer::new(&venue);
    dealer.enter(&buy("bid", 1, "24.00"));
    for (request, answer) in [(cancel("c", "bid"), "4"), (buy("poor", 900_000, "24.00"), "8")] {
        dealer.send(&request);
        assert_eq!(dealer.receive().get(150), answer);
    }
    let (address, secret) = (venue.public(Endpoint::Fix), venue.secret("ALFACC"));
    let mut copies = Broker::log_on_soon(address, "FIX.4.4", "ALFACC", &secret);
    for expected in [["bid", "", "1"], ["c", "bid", "1"], ["poor", "", "900000"]] {
        assert_eq!(copies.receive().all([11, 41, 38]), expected);
    }
}

mod long {
    use super::*;

    /// Restarts the gateway behind many orders of its port, the last of which rests as `unread`,
    /// and logs on while it reads them. `next` is the port's next `UserRefNum`.
    fn restart_behind_a_backlog(venue: &Venue, dealer: &mut Dealer, next: u32) {
        const BACKLOG: u32 = 100_000;
        process::suspend(venue.companion(1, Program::Fix));
        let (mut own, bid) = (venue.broker("ALFA01"), order(Side::Buy, 1, "ACME", "23.00"));
        for number in next..=BACKLOG {
            let (order, id) = if number < BACKLOG { (immediate(bid), "") } else { (bid, "unread") };
            let client_order_id = ClientOrderId::new(id).unwrap_or_default();
            let options = Options { client_order_id, ..Options::default() };
            own.client.enter(&Enter { user_ref_num: number.into(), ..order }, &options).unwrap();
            if number % 100 == 0 {
                own.client.send(b"Q").and_then(|()| own.client.flush()).unwrap();
                while own.hears_bytes()[0] != b'Q' {}
            }
        }
        venue.restart(1, Program::Fix);
        dealer.disconnect();
        assert_eq!(dealer.log_on().get(35), "A");
    }

    #[test]
    fn a_restarted_gateway_cancels_orders_that_it_has_yet_to_read() {
        rialto_harness::keep_users_deadlines();
        let market = SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"");
        let venue = Venue::start(&plan(1).market(market));
        let mut dealer = Dealer::new(&venue);
        dealer.enter(&buy("read", 100, "24.00"));
        dealer.enter(&buy("moved", 100, "23.00"));
        venue.broker("BETA01").sells(10, "ACME", "24.00");
        assert_eq!(dealer.receive().get(150), "F");
        restart_behind_a_backlog(&venue, &mut dealer, 3);
        // A resend waits for the whole log, and holds up no cancel but its own.
        let resent = buy("less", 50, "23.00").replacen('D', "G 97=Y 41=moved", 1);
        let cancels = [cancel("a", "read"), cancel("b", "unread"), cancel("d", "less")];
        for request in [resent].into_iter().chain(cancels).chain([buy("c", 1, "22.00")]) {
            dealer.send(&request);
        }
        let mut answers = std::iter::repeat_with(|| dealer.receive())
            .inspect(|report| assert_ne!(report.get(150), "F"))
            .filter(|report| ["a", "b", "c", "d", "less"].contains(&report.get(11)));
        let mut answers = [(); 5].map(|()| answers.next().unwrap().all([11, 150]).join(" "));
        answers[2..].sort();
        assert_eq!(answers, ["c 8", "a 4", "b 4", "d 4", "less 5"]);
        assert_eq!(dealer.repeats, 0);
        dealer.enter(&buy("next", 1, "22.00"));
    }

    #[test]
    fn a_restarted_gateway_begins_a_mass_cancel_while_it_reads_and_says_what_it_refuses() {
        rialto_harness::keep_users_deadlines();
        let market = SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"");
        let venue = Venue::start(&plan(1).market(market));
        let mut dealer = Dealer::new(&venue);
        dealer.enter(&buy("first", 100, "24.00"));
        dealer.enter(&buy("second", 100, "24.00"));
        dealer.enter(&buy("offer", 100, "26.00").replace("54=1", "54=2"));
        dealer.enter(&buy("later", 100, "27.00").replace("54=1", "54=2"));
        restart_behind_a_backlog(&venue, &mut dealer, 5);
        dealer.send("G 11=less 41=offer 54=2 38=50 40=2 44=26.00");
        dealer.send("q 11=bids 530=1 55=ACME 54=1");
        dealer.send("F 11=single 41=later 54=2");
        let (mut canceled, mut refusal) = (Vec::new(), String::new());
        let mut affected = None;
        while canceled.len() < 4 || affected.is_none() {
            let report = dealer.receive();
            match report.all([35, 150]) {
                ["9", _] => report.get(58).clone_into(&mut refusal),
                ["r", _] => affected = Some(report.get(533).to_owned()),
                ["8", "4"] if !report.get(11).is_empty() && report.get(59) != "3" => {
                    canceled.push(report.get(11).to_owned());
                }
                _ => {}
            }
        }
        assert!(refusal.ends_with("it takes only cancels and mass cancels"), "{refusal}");
        // The single cancel has not waited for the log's end, so neither have those before it.
        assert_eq!(canceled, ["first", "second", "single", "unread"]);
        assert_eq!(affected.as_deref(), Some("3"));
        dealer.send(&status("offer"));
        assert_eq!(dealer.receive().all([150, 39]), ["I", "0"]);
    }
}
