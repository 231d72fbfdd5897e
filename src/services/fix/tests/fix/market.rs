//! Market data, instruments and phases over FIX.

use rialto_harness::fix::{Message, buy, now};

use crate::Broker;
use crate::orders::trading::beta_offers;
use crate::site::FixVenue;

#[test]
fn a_book_is_sent_whole_and_then_as_it_changes() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    broker.enter("a", "1", "100", "24.00");
    broker.receive();
    let request = |id, how| {
        vec![
            (262, id),
            (263, how),
            (264, "5"),
            (265, "1"),
            (267, "3"),
            (269, "0"),
            (269, "1"),
            (269, "2"),
            (146, "1"),
            (55, "ACME"),
        ]
    };
    broker.send("V", &request("book", "1"));
    let whole = broker.receive();
    assert_eq!(whole.all([35, 262, 55, 268]), ["W", "book", "ACME", "1"]);
    assert_eq!(whole.all([269, 270, 271, 290]), ["0", "24.00", "100", "1"]);
    broker.enter("b", "2", "30", "24.00");
    let mut kinds = Vec::new();
    let change = loop {
        let message = broker.receive();
        if message.get(35) == "X" {
            break message;
        }
        kinds.push(message.get(150).to_owned());
    };
    kinds.sort();
    assert_eq!(kinds, ["0", "F", "F"]);
    assert_eq!(change.all([262, 268, 279, 269, 270, 271]), ["book", "2", "1", "0", "24.00", "70"]);
    let trade = &change.0[change.0.iter().rposition(|(tag, _)| *tag == 279).unwrap()..];
    let trade: Vec<_> = trade.iter().map(|(tag, value)| (*tag, &value[..])).collect();
    assert_eq!((trade[0], trade[1], trade[5]), ((279, "0"), (269, "2"), (271, "30")));
    broker.send("V", &request("book", "2"));
    broker.send("V", &request("once", "0"));
    assert_eq!(broker.receive().all([35, 262, 271]), ["W", "once", "70"]);
    let mut wrong = request("none", "0");
    wrong[9] = (55, "NONE");
    broker.send("V", &wrong);
    assert_eq!(broker.receive().all([35, 262, 281]), ["Y", "none", "0"]);
}

fn ask(mut broker: Broker, tick: (u32, &str), session: &str) {
    broker.send("x", &[(320, "all"), (559, "4")]);
    let list = broker.receive();
    assert_eq!(list.all([35, 320, 560, 146]), ["y", "all", "0", "3"]);
    assert_eq!(list.all([55, 107, 15, tick.0]), ["ACME", "Acme Corp", "USD", tick.1]);
    broker.send("x", &[(320, "one"), (559, "0"), (55, "NONE")]);
    assert_eq!(broker.receive().all([35, 320, 560]), ["y", "one", "2"]);
    broker.send("g", &[(335, "open"), (263, "0")]);
    let status = broker.receive();
    assert_eq!(status.all([35, 335, 336, 340]), ["h", "open", session, "2"]);
    let status = broker.ask("g 335=one 336=ACME 263=0");
    assert_eq!((status.all([336, 55]).contains(&"ACME"), status.get(340)), (true, "2"));
}

#[test]
fn instruments_and_phases_are_told_in_both_versions() {
    let site = FixVenue::new();
    assert_eq!(site.copies().ask("x 320=lot 559=4").get(561), "1");
    ask(site.alfa(), (872, "MinPriceIncrement=0.01"), "MARKET");
    ask(site.alfa50(), (969, "0.01"), "1");
}

#[test]
fn a_subscriber_gets_every_trade_of_a_sweep_and_what_operators_do_to_them() {
    const TRADES: usize = 700;
    let site = FixVenue::new();
    let (mut buyer, mut watcher) = (site.alfa(), site.alfa50());
    let mut seller = site.venue.broker("BETA01");
    for _ in 0..TRADES {
        seller.sells(1, "ACME", "25.00");
    }
    (0..TRADES).for_each(|_| assert!(seller.hears().starts_with("accepted")));
    for (id, kind) in [("changes", 1), ("whole", 0)] {
        let request = format!("V 262={id} 263=1 264=0 265={kind} 267=1 269=2 146=1 55=ACME");
        assert_eq!(watcher.ask(request).all([35, 268]), ["W", "0"]);
    }
    buyer.together(&[buy("sweep", 700, "25")]);
    let (mut numbers, mut in_refreshes) = (Vec::new(), 0);
    while numbers.len() < TRADES || in_refreshes < TRADES {
        let message = watcher.receive();
        if message.get(35) == "W" {
            in_refreshes += message.get(268).parse::<usize>().unwrap();
        }
        numbers.extend(message.0.into_iter().filter(|(tag, _)| *tag == 278).map(|(_, id)| id));
    }
    assert_eq!(buyer.receive().get(150), "0");
    let filled: Vec<_> = (0..TRADES).map(|_| buyer.receive().get(527).to_owned()).collect();
    assert_eq!(numbers, filled);

    let mut next_change = || loop {
        let message = watcher.receive();
        if message.get(35) == "X" {
            return message;
        }
    };
    let number = &numbers[0];
    site.venue.operate(&["correct", "--match", number, "--price", "24.90", "--yes"]);
    assert_eq!(next_change().all([268, 279, 278, 270]), ["1", "1", number, "24.90"]);
    site.venue.operate(&["bust", "--match", number, "--yes"]);
    assert_eq!(next_change().all([268, 279, 278]), ["1", "2", number]);
}

#[test]
fn a_repeated_symbol_counts_once_and_subscriptions_have_a_limit() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    let symbols = " 55=ACME".repeat(999);
    let first = broker.ask(format!("V 262=m 263=0 264=0 267=1 269=0 146=1000{symbols} 55=GLOBX"));
    assert_eq!([first.get(55), broker.receive().get(55)], ["ACME", "GLOBX"]);
    let subscribe = |id| format!("V 262={id} 263=1 264=0 267=1 269=0 146=1 55=ACME");
    (0..100).for_each(|id| assert_eq!(broker.ask(subscribe(id)).get(35), "W"));
    assert_eq!(broker.ask(subscribe(0)).all([35, 281]), ["Y", "1"]);
    assert_eq!(broker.ask(subscribe(100)).all([35, 281]), ["Y", "2"]);
    assert_eq!(broker.ask("g 335=phase 263=1").all([35, 379]), ["j", "phase"]);
}

/// The next message with this field.
fn next_with(broker: &mut Broker, tag: u32, value: &str) -> Message {
    std::iter::repeat_with(|| broker.receive()).find(|message| message.get(tag) == value).unwrap()
}

#[test]
fn the_statistics_of_the_day_follow_trades_and_busts() {
    let site = FixVenue::new();
    let (mut buyer, mut watcher) = (site.alfa(), site.alfa50());
    let request = |how| {
        format!("V 262=day 263={how} 264=0 267=5 269=4 269=7 269=8 269=9 269=B 146=1 55=ACME")
    };
    let entries = |message: Message| {
        let fields = message.0.into_iter().filter(|(tag, _)| [269, 270, 271, 279].contains(tag));
        fields.map(|(_, value)| value).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(watcher.ask(request(1)).all([35, 268]), ["W", "0"]);
    beta_offers(&site, 1);
    buyer.ask(buy("a", 60, "25"));
    let first = buyer.receive();
    assert_eq!(entries(watcher.receive()), "0 4 25.00 0 7 25.00 0 8 25.00 0 9 25.00 0 B 60");
    buyer.ask(buy("b", 20, "25.10"));
    beta_offers(&site, 2);
    buyer.receive();
    assert_eq!(entries(watcher.receive()), "1 7 25.10 1 9 25.025 1 B 80");
    assert_eq!(entries(buyer.ask(request(0))), "4 25.00 7 25.10 8 25.00 9 25.025 B 80");
    site.venue.operate(&["bust", "--match", first.get(527), "--yes"]);
    assert_eq!(entries(watcher.receive()), "1 4 25.10 1 8 25.10 1 9 25.10 1 B 20");
}

#[test]
fn the_status_of_a_security_has_its_auction_and_the_end_of_the_day() {
    let site = FixVenue::new();
    let (mut buyer, mut watcher) = (site.alfa(), site.alfa50());
    assert_eq!(buyer.ask("e 324=s 55=NONE 263=0").all([35, 326]), ["f", "20"]);
    assert_eq!(watcher.ask("e 324=s 55=ACME 263=1").all([324, 326, 332]), ["s", "17", ""]);
    site.venue.operate(&["phase", "closing-auction"]);
    beta_offers(&site, 1);
    buyer.ask(buy("a", 100, "25"));
    for status in [next_with(&mut watcher, 332, "25.00"), buyer.ask("e 324=s 55=ACME 263=0")] {
        assert_eq!(status.all([326, 330, 331, 333]), ["5", "100", "60", "25.00"]);
    }
    let before = now();
    site.venue.operate(&["day-end"]);
    let closed = next_with(&mut watcher, 326, "18");
    assert!(closed.get(60) >= &before[..] && closed.get(332).is_empty(), "{closed:?}");
    assert!(watcher.ask("g 335=market 263=0").get(341) >= &before[..]);
}

#[test]
fn subscriptions_end_when_their_instrument_gives_up_its_symbol() {
    let site = FixVenue::new();
    let (mut books, mut phases) = (site.alfa(), site.alfa50());
    books.ask("V 262=book 263=1 264=0 267=1 269=0 146=1 55=ACME");
    phases.ask("e 324=phase 55=ACME 263=1");
    site.venue.operate(&["day-end"]);
    let symbol = "\nsymbol = \"NEWCO\"";
    let market = rialto_harness::SMALL_MARKET.replace("ACME", "NEWCO");
    let renamed = market.replacen(symbol, &format!("\nrenamed_from = \"ACME\"{symbol}"), 1);
    site.venue.apply(&renamed);
    site.venue.operate(&["day-start"]);
    for end in [next_with(&mut books, 35, "Y"), next_with(&mut phases, 379, "phase")] {
        assert!(end.get(58).starts_with("ACME is now NEWCO"), "{end:?}");
    }
}
