//! A bad message gets the answer that the rules of FIX prescribe, and does not affect other
//! sessions.

use std::io::Write as _;
use std::net::TcpStream;

use crate::Broker;
use crate::site::FixVenue;
use rialto::agent::real_time;
use rialto::types::Nanos;
use rialto_harness::eventually;
use rialto_harness::fix::{now, time};

#[test]
fn wrong_messages_are_answered_or_ignored_as_fix_says() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    let now = now();
    let order = [(11, "a"), (55, "ACME"), (54, "1"), (60, &now[..]), (38, "1"), (40, "2")];
    let order = [&order[..], &[(44, "24.00")]].concat();

    // A wrong checksum or length: as if it had never come.
    let sound = broker.write("D", broker.next, &now, &order);
    let (front, _) = sound.rsplit_once("10=").unwrap();
    broker.send_bytes(format!("{front}10=999\u{1}").as_bytes());
    broker.send_bytes(sound.replacen("\u{1}9=1", "\u{1}9=", 1).as_bytes());
    broker.send_bytes(sound.as_bytes());
    broker.next += 1;
    assert_eq!(broker.receive().all([150, 11]), ["0", "a"]);

    // A Reject names the tag and the reason, and uses the number.
    for (fields, tag, reason) in [
        (order[1..].to_vec(), "11", "1"),
        ([&order[..], &[(44, "25.00")]].concat(), "44", "13"),
        ([&order[..], &[(58, "caf\u{e9}")]].concat(), "58", ""),
        ([&order[..], &[(9_999, "x")]].concat(), "9999", ""),
        ([&order[..], &[(58, "")]].concat(), "58", ""),
    ] {
        broker.send("D", &fields);
        let reject = broker.receive();
        assert_eq!(reject.all([35, 371]), ["3", tag], "{reject:?}");
        assert!(reason.is_empty() || reject.get(373) == reason, "{reject:?}");
    }
    // The group says two symbols and has one.
    let request = [(262, "m"), (263, "0"), (264, "0"), (267, "1"), (269, "0")];
    broker.send("V", &[&request[..], &[(146, "2"), (55, "ACME")]].concat());
    assert_eq!(broker.receive().all([35, 371, 373]), ["3", "146", "16"]);

    // A gap is asked for. What was lost comes again, and so does what was there.
    let lost = broker.next;
    broker.next += 1;
    broker.enter("c", "1", "1", "24.00");
    let asked = broker.receive();
    assert_eq!(asked.all([35, 7]), ["2", &lost.to_string()]);
    for (number, id) in [(lost, "b"), (lost + 1, "c")] {
        let again = [&[(43, "Y"), (122, &now[..]), (11, id)][..], &order[1..]].concat();
        let again = broker.write("D", number, &now, &again);
        broker.send_bytes(again.as_bytes());
        assert_eq!(broker.receive().all([150, 11]), ["0", id]);
    }

    // A number that is too low ends the session, and so does a wrong clock.
    broker.next = 2;
    broker.enter("d", "1", "1", "24.00");
    assert_eq!(broker.receive().get(35), "5");
    while broker.hear().is_some() {}
    let mut broker = site.alfa();
    let yesterday = time(Nanos(real_time().0 - 86_400_000_000_000));
    let late = broker.write("D", broker.next, &yesterday, &order);
    broker.send_bytes(late.as_bytes());
    let reject = broker.receive();
    assert_eq!(reject.all([35, 373]), ["3", "10"]);
    assert_eq!(broker.receive().get(35), "5");
}

#[test]
fn a_storm_of_logons_harms_nobody_else() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    // Silent connections, bytes of others, and wrong passwords.
    let silent: Vec<_> = (0..100).map(|_| TcpStream::connect(site.address).unwrap()).collect();
    for mut stream in silent.iter().take(50) {
        // This fails where the gateway has closed the connection already.
        let _closed = stream.write_all(b"GET / HTTP/1.1\r\n\r\n");
    }
    for _ in 0..10 {
        let mut other = Broker::connect(site.address, "FIX.4.4", "ALFA50");
        let logon = other.write("A", 1, &now(), &[(98, "0"), (108, "30"), (554, "WRONG")]);
        other.try_send(logon.as_bytes());
    }
    for number in 0..100 {
        let id = format!("o{number}");
        broker.enter(&id, "1", "1", "24.00");
        assert_eq!(broker.receive().all([150, 11]), ["0", &id]);
    }
    drop(silent);
}

#[test]
fn who_may_not_log_on_gets_no_answer() {
    let site = FixVenue::new();
    let secret = site.secret("ALFA01");
    let version = "FIX.4.4";
    for (version, comp_id, password) in [
        (version, "ALFA", "WRONG"),
        (version, "NOBODY", &secret),
        ("FIXT.1.1", "ALFA", &secret),
        (version, "ALFA50", &secret),
    ] {
        let mut broker = Broker::connect(site.address, version, comp_id);
        broker.send_logon(password, &[(141, "Y")]);
        assert_eq!(broker.hear(), None, "{comp_id}");
    }
    // The same broker twice: the first session goes on.
    let mut first = site.alfa();
    let mut second = Broker::connect(site.address, version, "ALFA");
    second.send_logon(&secret, &[(141, "Y")]);
    assert_eq!(second.hear(), None);
    first.enter("a", "1", "1", "24.00");
    assert_eq!(first.receive().all([150, 11]), ["0", "a"]);
    eventually("the refusal is logged", || site.log().contains("wrong Password(554)"));
}
