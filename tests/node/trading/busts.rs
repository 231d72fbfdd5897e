//! Busts and corrections in a whole node: an operator names a trade, both sides are informed, and
//! the feed reports the broken trade.

use crate::feed::multicast::Subscriber;
use crate::replay::{last_feed_sequence, read_log, stop_and_replay};

use rialto::types::event::Event;
use rialto::types::{AccountId, CurrencyId};
use rialto_harness::{Broker, Node, Outcome as _, Setup, must_say};

#[test]
fn a_trade_is_corrected_then_busted_and_both_sides_are_informed() {
    let (mut subscriber, mut node) = Subscriber::with_node(&Setup::default());
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    alfa.offers(100, "ACME", "25.00");
    beta.buys(100, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 100 ACME 25.00", "executed #1 100 25.00 R"]);
    alfa.must_hear(&["executed #1 100 25.00 A"]);
    let trade = last_match_number(&node);

    let said = node.market(&["bust", "--match", &trade]).must_fail_with("--yes confirms it");
    must_say(&said, &["100 ACME at 25.0000", "account 2001, port BETA01, ref 1", "account 1001"]);
    node.market(&["bust", "--yes", "--match", "4"]).must_fail_with("no trade with match number 4");
    node.market(&["correct", "--yes", "--match", &trade, "--price", "24.50000001"])
        .must_fail_with("at most 4 decimals");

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
    node.market(&bust).must_fail_with("was busted");

    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    let replay = stop_and_replay(&mut node);
    let manager = replay.engine.order_manager();
    for account in [1001, 2001] {
        let account = manager.account(AccountId(account)).unwrap();
        let cash = rialto::order_manager::Asset::Cash(CurrencyId(1));
        let cash = manager.wallet.find(account, cash).unwrap();
        assert_eq!(manager.wallet.get(cash).total, 1_000_000_000_000);
    }
    node.market(&bust).must_fail_with("was busted");
}

fn last_match_number(node: &Node) -> String {
    let events = read_log(&node.site.events());
    let fills = events.records().filter_map(|(_, record)| match Event::parse(record) {
        Ok(Event::Executed(fill)) => Some(fill.match_number),
        _ => None,
    });
    fills.last().unwrap().to_string()
}
