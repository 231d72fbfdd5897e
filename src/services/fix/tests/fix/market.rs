//! Market data, instruments and phases over FIX.

use crate::broker::Broker;
use crate::site::Site;

#[test]
fn a_book_is_sent_whole_and_then_as_it_changes() {
    let site = Site::new();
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
}

#[test]
fn instruments_and_phases_are_told_in_both_versions() {
    let site = Site::new();
    ask(site.alfa(), (561, "1"), "MARKET");
    ask(site.alfa50(), (969, "0.01"), "1");
}
