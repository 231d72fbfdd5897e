//! An instrument with listing rules and a name in Hangul is added to a running market.

use rialto_harness::eventually;

use crate::Broker;
use crate::site::FixVenue;

const KOREA: &str = include_str!("../../../../../../hwconfig/market-kr.toml");
const NAME: &str = "\u{ac00}\u{b098}\u{b2e4}\u{c804}\u{c790}";

/// The entry of the instrument in a `SecurityList`, which the broker has checked against the
/// dictionaries.
fn entry(broker: &mut Broker) -> String {
    let mut list = None;
    eventually("the instrument is listed with its name", || {
        broker.send("x", &[(320, "one"), (559, "0"), (55, "990010")]);
        list.insert(broker.receive()).all([22, 347, 351]) == ["4", "UTF-8", NAME]
    });
    let fields = list.unwrap().0.into_iter().skip_while(|(tag, _)| *tag != 55);
    let fields = fields.filter(|(tag, _)| ![10, 351].contains(tag));
    fields.map(|(tag, value)| format!("{tag}={value}")).collect::<Vec<_>>().join("|")
}

#[test]
fn the_security_list_has_ticks_limits_lots_and_the_name_in_both_versions() {
    let site = FixVenue::new();
    let (instruments, _) = KOREA.split_once("[[firm]]").unwrap();
    // The accounts are in the other half of the file.
    let instruments = instruments.replace("issuer_account", "# issuer_account");
    let market =
        instruments.replace("daily_limit_bps", "round_lot = 10\ntest = true\ndaily_limit_bps");
    site.venue.apply(&market);

    let later = entry(&mut site.alfa50());
    let start = "55=990010|48=XX7990010008|22=4|969=1|107=990010|350=15|\
         870=1|871=34|1205=7|1206=0|1208=1|1206=2000|1208=5|";
    let end = "|1206=500000|1208=1000|1148=139600|1149=259000|1150=199400|562=1|561=10|15=KRW";
    assert!(later.starts_with(start) && later.ends_with(end), "{later}");

    let mut broker = site.alfa();
    let earlier = entry(&mut broker);
    let start = "55=990010|48=XX7990010008|22=4|107=990010|350=15|\
                 870=11|871=99|872=TestInstrument|\
                 871=99|872=TickIncrement=1 from 0|";
    let end = "=259000|871=99|872=TradingReferencePrice=199400|15=KRW|561=10|562=1";
    assert!(earlier.starts_with(start) && earlier.ends_with(end), "{earlier}");

    for (price, why) in [("200100", "tick size"), ("259500", "daily limit")] {
        let now = rialto_harness::fix::now();
        let terms =
            [(11, price), (55, "990010"), (60, &now), (54, "1"), (38, "1"), (40, "2"), (44, price)];
        broker.send("D", &terms);
        let report = broker.receive();
        assert!(report.get(150) == "8" && report.get(58).contains(why), "{report:?}");
    }
}
