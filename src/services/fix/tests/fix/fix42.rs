//! FIX 4.2. The broker checks each message against the dictionaries of that version.

use rialto_harness::eventually;
use rialto_harness::fix::{Message, buy, cancel, replace, status};

use crate::Broker;
use crate::orders::trading::beta_offers;
use crate::site::{FixVenue, SESSIONS, in_venue};

/// A site whose sessions of FIX 4.4 have this version instead.
pub(crate) fn site_of(version: &str) -> FixVenue {
    let sessions =
        SESSIONS.replace("SP2\"", "SP2\"\nmilliseconds = true").replace("FIX.4.4", version);
    FixVenue::with(&in_venue(&sessions))
}

/// Logs on with the password in `RawData`.
fn alfa(site: &FixVenue) -> Broker {
    let (mut broker, secret) =
        (Broker::connect(site.address, "FIX.4.2", "ALFA"), site.secret("ALFA01"));
    let logon = broker.ask(format!("A 98=0 108=300 141=Y 95={} 96={secret}", secret.len()));
    assert_eq!(logon.all([8, 35]), ["FIX.4.2", "A"]);
    broker
}

fn decimals(message: &Message, tag: u32) -> usize {
    message.get(tag).split_once('.').unwrap().1.len()
}

#[test]
fn the_life_of_an_order_and_its_drop_copy() {
    const STATE: [u32; 5] = [20, 150, 39, 14, 151];
    let site = site_of("FIX.4.2");
    let (mut broker, mut watcher) = (alfa(&site), site.alfa50());
    let mut copies = Broker::log_on(site.address, "FIX.4.2", "COPIES", &site.secret("ALFACC"));
    let mut expect = |report: Message, state: [&str; 5]| {
        let copy = copies.receive();
        assert_eq!((report.all(STATE), decimals(&report, 60)), (state, 3), "{report:?}");
        assert_eq!((copy.all(STATE), copy.get(76)), (state, "ALFA01"), "{copy:?}");
    };
    expect(broker.ask(buy("a", 100, "24") + " 21=1 47=P 109=desk"), ["0", "0", "0", "0", "100"]);
    expect(broker.ask(replace("b", "a", 100, "25")), ["0", "5", "5", "0", "100"]);
    watcher.ask("V 262=trades 263=1 264=0 267=1 269=2 146=1 55=ACME");
    beta_offers(&site, 1);
    expect(broker.receive(), ["0", "1", "1", "60", "40"]);
    assert_eq!(broker.ask("H 11=b 54=1").all(STATE), ["3", "1", "1", "60", "40"]);
    let trade = watcher.receive();
    assert_eq!(decimals(&trade, 273), 3);
    let number = trade.get(278);
    site.venue.operate(&["correct", "--match", number, "--price", "24.90", "--yes"]);
    expect(broker.receive(), ["2", "1", "1", "60", "40"]);
    site.venue.operate(&["bust", "--match", number, "--yes"]);
    expect(broker.receive(), ["1", "1", "0", "0", "40"]);
    beta_offers(&site, 2);
    assert_eq!(broker.receive().all([20, 150, 32, 151]), ["0", "2", "40", "0"]);
}

#[test]
fn orders_on_close_market_data_and_rejects_have_the_codes_of_the_version() {
    let site = site_of("FIX.4.2");
    let mut broker = alfa(&site);
    assert_eq!(broker.ask("D 11=moc 54=1 38=1 40=5").all([150, 40, 59]), ["0", "5", "0"]);
    assert_eq!(broker.ask("D 11=loc 54=1 38=1 40=B 44=24").all([150, 40]), ["0", "B"]);
    assert_eq!(broker.ask(cancel("stop", "loc")).all([150, 39]), ["4", "4"]);
    assert_eq!(broker.ask("D 11=now 54=1 38=1 40=5 59=3").all([150, 103]), ["8", "0"]);
    assert_eq!(broker.ask(buy("a", 100, "24") + " 111=10").get(150), "0");
    assert_eq!(broker.ask(replace("moc", "a", 50, "24")).all([35, 102]), ["9", "2"]);
    assert_eq!(broker.ask(buy("b", 1, "24") + " 21=1 44=25").all([35, 371, 373]), ["3", "44", ""]);
    assert_eq!(broker.ask("D 11=b 54=A 38=1 40=1").all([35, 371]), ["3", "54"]);
    assert_eq!(broker.ask(status("a")).all([35, 371]), ["3", "790"]);
    assert_eq!(broker.ask("q 11=all 530=7").all([35, 373]), ["3", "11"]);
    assert_eq!(broker.ask("g 335=g 336=NONE 263=0").all([35, 340]), ["h", "3"]);
    assert_eq!(broker.ask("e 324=e 55=ACME 263=0").all([35, 326]), ["f", "17"]);
    let book = broker.ask("V 262=book 263=1 264=0 267=2 269=0 269=1 146=1 55=ACME");
    assert_eq!(book.all([35, 270, 271]), ["W", "24.00", "10"]);
    beta_offers(&site, 1);
    assert_eq!(broker.receive().all([35, 269, 270]), ["X", "1", "25.00"]);
}

#[test]
fn after_a_restart_the_status_of_an_unknown_order_is_not_taken_for_its_reject() {
    let mut site = site_of("FIX.4.2");
    let mut broker = alfa(&site);
    assert_eq!(broker.ask("H 11=lost 54=1").all([20, 150]), ["3", "8"]);
    site.restart_gateway();
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    assert_eq!(broker.ask(buy("lost", 1, "24") + " 97=Y").all([20, 150]), ["0", "0"]);
}

#[test]
fn a_logon_with_another_version_is_logged_with_that_cause() {
    let site = FixVenue::new();
    let mut broker = Broker::connect(site.address, "FIX.4.1", "ALFA");
    broker.send_logon(&site.secret("ALFA01"), &[]);
    assert_eq!(broker.hear(), None);
    eventually("it is logged", || site.log().contains("the session's version, not \"FIX.4.1\""));
}
