//! Busts and corrections in a whole node: an operator names a trade, both sides are informed, and
//! the feed reports the broken trade.

use crate::feed::Subscriber;
use crate::replay::{Replay, last_feed_sequence, read_log};

use rialto::types::event::Event;
use rialto::types::{AccountId, CurrencyId};
use rialto_site::{Broker, Node, Setup, Site};

#[test]
fn a_trade_is_corrected_then_busted_and_both_sides_are_informed() {
    let site = Site::new(&Setup::default());
    let mut subscriber = Subscriber::join(&site);
    let mut node = Node::start_at(site);
    let mut alfa = Broker::login(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    alfa.must_hear(&["system S"]);
    beta.must_hear(&["system S"]);
    alfa.sells(100, "ACME", "25.00");
    alfa.must_hear(&["accepted #1 S 100 ACME 25.00"]);
    beta.buys(100, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 100 ACME 25.00", "executed #1 100 25.00 R"]);
    alfa.must_hear(&["executed #1 100 25.00 A"]);
    let trade = last_match_number(&node);

    let (done, said) = node.market(&["bust", "--match", &trade]);
    assert!(!done && said.contains("--yes confirms it"), "{said}");
    for what in ["100 ACME at 25.0000", "account 2001, port BETA01, ref 1", "account 1001"] {
        assert!(said.contains(what), "{said}");
    }
    let (done, said) = node.market(&["bust", "--yes", "--match", "4"]);
    assert!(!done && said.contains("no trade with match number 4"), "{said}");
    let (done, said) =
        node.market(&["correct", "--yes", "--match", &trade, "--price", "24.50000001"]);
    assert!(!done && said.contains("at most 4 decimals"), "{said}");

    let (done, said) = node.market(&[
        "correct", "--yes", "--match", &trade, "--price", "24.50", "--reason", "consent",
    ]);
    assert!(done && said.ends_with("done\n"), "{said}");
    alfa.must_hear(&["corrected #1 100 24.50 C"]);
    beta.must_hear(&["corrected #1 100 24.50 C"]);

    // A broker that is logged out finds the bust in its stream later.
    drop(beta);
    let bust = ["bust", "--yes", "--match", &trade, "--reason", "erroneous"];
    let (done, said) = node.market(&bust);
    assert!(done && said.contains("at 24.5000"), "{said}");
    alfa.must_hear(&["broken #1 E"]);
    let mut beta = Broker::login_at(&node, "BETA01", 4).unwrap();
    beta.must_hear(&["corrected #1 100 24.50 C", "broken #1 E"]);
    let (done, said) = node.market(&bust);
    assert!(!done && said.contains("was busted"), "{said}");

    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    let books = node.stop_in_order();
    let replay = Replay::equal_to_event_log(&node.site);
    assert_eq!(replay.books(), books);
    let manager = replay.engine.order_manager();
    for account in [1001, 2001] {
        let account = manager.account(AccountId(account)).unwrap();
        let cash = rialto::order_manager::Asset::Cash(CurrencyId(1));
        let cash = manager.wallet.find(account, cash).unwrap();
        assert_eq!(manager.wallet.get(cash).total, 1_000_000_000_000);
    }
    let (done, said) = node.market(&bust);
    assert!(!done && said.contains("was busted"), "{said}");
}

fn last_match_number(node: &Node) -> String {
    let events = read_log(&node.site.events());
    let fills = events.records().filter_map(|(_, record)| match Event::parse(record) {
        Ok(Event::Executed(fill)) => Some(fill.match_number),
        _ => None,
    });
    fills.last().unwrap().to_string()
}
