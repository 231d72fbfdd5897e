//! Tests of tick tables, listing rules and long names, from the file to an engine.

use rialto_protocol::types::Price;

use super::*;

const KOREA: &str = include_str!("../../../../../hwconfig/market-kr.toml");
const US: &str = include_str!("../../../../../hwconfig/market-us.toml");

fn korea(from: &str, to: &str) -> Result<Market, String> {
    assert!(KOREA.contains(from), "{from}");
    let market = Market::parse(Path::new("market.toml"), &KOREA.replacen(from, to, 1));
    market.map_err(|error| error.to_string())
}

#[test]
fn the_examples_are_applied_once_and_give_their_rules() {
    let defined = |text, symbol| {
        let world = World::with(&market(text));
        assert!(plan(&market(text), &world.defined).changes().is_empty());
        assert!(plan(&market(text), &Defined::of(&world.engine)).changes().is_empty());
        *world.defined.instrument(Symbol::new(symbol).unwrap()).unwrap()
    };
    let korean = defined(KOREA, "990010");
    assert_eq!(korean.day_prices().limits, Some((Price(139_600), Price(259_000))));
    assert_eq!((korean.rules().follows_close, &korean.display_symbol), (true, b"990010          "));
    let acme = defined(US, "ACME");
    assert_eq!((acme.tick_size, acme.lot_size, acme.round_lot()), (1, 1, 100));
    assert_eq!((acme.day_prices().limits, &acme.display_symbol), (None, b"Acme Corporation"));
    assert!(defined(US, "ZTEST").rules().is_test);
}

#[test]
fn a_changed_table_is_a_new_one_and_a_name_can_become_short() {
    let mut world = World::with(&market(US));
    let text =
        US.replace("\"0.0001\"", "\"0.0005\"").replace("round_lot = 40", "daily_limit_bps = 50");
    let wanted = market(&text.replace(" - Class A Common Stock", ""));
    let changes = plan(&wanted, &world.defined);
    assert_eq!(
        shown(&changes)[..4],
        [
            "+ tick table 2: 0.0005 from 0, 0.01 from 1",
            "~ long name of ACME: \"Acme Corporation - Class A Common Stock\" -> \"\"",
            "~ instrument ACME: tick_size table 1 -> table 2",
            "~ instrument GLOBX: daily_limit_bps 0 -> 50, round_lot 40 -> lot_size, tick_size \
             table 1 -> table 2",
        ]
    );
    world.apply(&changes);
    assert!(plan(&wanted, &world.defined).changes().is_empty());
}

#[test]
fn tables_with_gaps_or_overlaps_and_rules_out_of_range_are_refused() {
    let long = format!("display_symbol = \"{}\" #", "x".repeat(145));
    for (from, to, expected) in [
        ("from = \"0\"", "from = \"1\"", "steps[0].from = \"1\": leaves a gap"),
        ("from = \"2000\"", "from = \"2500\"", "leaves a gap: no step has the prices from 2000 on"),
        (
            "from = \"2000\"",
            "from = \"1500\"",
            "overlaps the step before it, which ends below 2000",
        ),
        ("\"2000\", below = \"5000\"", "\"2000\", below = \"2000\"", "must be above the step's"),
        (
            "\"500000\", tick = \"1000\"",
            "\"500000\", below = \"900000\", tick = \"1000\"",
            "gap above",
        ),
        ("tick = \"5\"", "tick = \"3\"", "steps[1].from = \"2000\": must begin at a multiple"),
        ("tick = \"5\"", "tick = \"0\"", "steps[1].tick = \"0\": must be above zero"),
        ("tick = \"1\"", "tick = \"0.5\"", "has ticks finer than price_decimals = 0"),
        ("tick_table = \"kr\"", "tick_table = \"jp\"", "no such tick table"),
        ("tick_table = \"kr\"", "", "tick_size = (absent): is needed"),
        ("tick_table = \"kr\"", "tick_table = \"kr\"\ntick_size = \"1\"", "must be left out"),
        ("\"199400\"", "\"200100\"", "must be a multiple of 500, the tick at this price"),
        ("bps = 3000", "bps = 10001", "daily_limit_bps = 10001: must be at most 10000"),
        (
            "bps = 3000",
            "bps = 0\nlot_size = 2\nround_lot = 5",
            "must be a multiple of lot_size = 2",
        ),
        ("display_symbol =", &long, "must be at most 144 bytes of UTF-8"),
    ] {
        let error = korea(from, to).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
