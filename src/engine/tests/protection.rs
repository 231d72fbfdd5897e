//! Since version 6 a stop-market order is a stop-limit order whose limit the exchange sets.

use proptest::prelude::*;
use rialto_protocol::types::Price;
use rialto_protocol::types::event::Event;

use super::invariants;
use super::notation::script;
use super::version::to;
use super::world::{SEED, World};
use crate::Engine;

fn run(world: &mut World, lines: &str) -> Vec<String> {
    let said = lines.split(';').flat_map(|line| script::run(world, line)).collect();
    invariants::hold(world);
    said
}

fn restart(World { engine, .. }: &mut World) {
    *engine = Engine::from_snapshot(&engine.snapshot(), &engine.limits, SEED).unwrap();
}

fn dollars(cents: u64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// `#` stands for a new number.
fn trouble() -> impl Strategy<Value = String> {
    let order = ("buy|sell", 1..60_u32, 700..1_300_u64, "day|ioc|cross=C").prop_map(
        |(side, shares, cents, life)| {
            format!("A1 {side} # {shares} ACME @{} {life}", dollars(cents))
        },
    );
    prop_oneof![
        10 => order,
        3 => "wait (1|16|61)s",
        1 => "band ACME (0|200|500) dynamic=(0|300) for=10s",
        1 => "phase ACME (continuous|reopening|closing|closed)",
        1 => "halt ACME T1; wait 2s; resume ACME",
        1 => "limit venue Collar (0|100|3000)",
        1 => "B1 cancel 1 to [1-9]0",
        1 => "term 2 reopening_ms=10000; up A1; up B1",
        1 => "day (end|break); day start 20260303 generation=#; up A1; up B1",
    ]
}

proptest! {
    #![proptest_config(super::cases(128))]

    #[test]
    fn a_stop_market_order_gives_the_events_of_the_stop_limit_order_with_its_limit(
        (side, stop) in ("buy|sell", 950..1_050_u64),
        collar in prop::option::of(1..3_000_u64),
        terms in "(day|tif=1|ioc|ioc min=20|tif=6 expires=90)( floor=10| display=N)?",
        troubles in prop::collection::vec(trouble(), 10..50),
    ) {
        let distance = stop * collar.unwrap_or(1_000) / 10_000;
        let limit = dollars(if side == "buy" { stop + distance } else { stop - distance });
        let [market, twin] = ["market", &limit].map(|price| {
            let (world, stop) = (&mut World::open(), dollars(stop));
            run(world, "fee venue account=4 maker=1.00 taker=3.00");
            run(world, &format!("limit account 2 Collar {}", collar.unwrap_or(0)));
            let order = format!("B1 {side} 1 100 ACME @{price} stop={stop} {terms}");
            let mut said = run(world, &order);
            assert!(said[0].starts_with("accepted"), "{said:?}");
            for (number, trouble) in (1_u32..).zip(&troubles) {
                said.extend(run(world, &trouble.replace('#', &number.to_string())));
                said.extend(run(world, "show balance 2 USD; show balance 2 ACME; show book ACME"));
            }
            said.join("\n").replace("@market waits", &format!("@{limit} waits"))
        });
        prop_assert_eq!(market, twin);
    }
}

/// The prices that the events of `act` state as held or as limits, in cents.
fn told(world: &mut World, act: impl FnOnce(&mut World) -> Vec<String>) -> Vec<u64> {
    let first = world.engine.events.next_sequence();
    let said = act(world);
    assert!(!said.iter().any(|it| it.starts_with("canceled")), "{said:?}");
    let new = world.events.records().filter(|it| it.0 >= first);
    let prices = new.filter_map(|(_, record)| {
        let Ok(Event::OrderIdentified(event)) = Event::parse(record) else { return None };
        let history = event.history();
        (Price(history.asked_price.into()) == Price::MARKET)
            .then_some(u64::from(history.held_price) / 100)
    });
    prices.collect()
}

#[test]
fn activation_gives_waiting_and_parked_stops_their_limits_and_frees_cash() {
    for (version, is_night) in [(4, false), (4, true), (5, false), (5, true)] {
        let world = &mut World::open_of(version);
        run(
            world,
            "A1 buy 1 20 ACME @market stop=20.00 tif=1; A1 buy 2 10 ACME @22.00 stop=20.00 tif=1",
        );
        run(world, "A1 replace 1 by 3 10 @market stop=20.00 tif=1 place");
        run(world, "A1 sell 4 10 ACME @market stop=10.00 tif=1");
        run(world, "limit venue Collar 500; A1 buy 5 10 ACME @market stop=40.00 tif=1");
        run(world, if is_night { "limit venue Collar 0; day end" } else { "limit venue Collar 0" });
        assert_eq!(run(world, "show balance 1 USD"), ["1000000.00 USD, 1040.00 held"]);
        assert_eq!(told(world, |it| it.apply(&to(6))), [2_200, 900, 4_200]);
        restart(world);
        assert_eq!(run(world, "show balance 1 USD"), ["1000000.00 USD, 860.00 held"]);
        run(world, "day end; day start 20260303; up B1");
        run(world, "B1 buy 1 1 ACME @20.00; B1 sell 2 1 ACME @20.00");
        assert_eq!(run(world, "show book ACME"), ["bids [A1.1 10@22.00, A1.2 10@22.00] asks []"]);
    }
}

#[test]
fn after_the_activation_a_resting_stop_moves_to_its_limit_from_either_side() {
    for (scene, before) in [
        ("wait 1s", "10.00"),
        ("phase ACME closing; B1 buy 3 1 ACME @0.01; wait 1s; B1 cancel 3 to 0", "0.01"),
    ] {
        let world = &mut World::open_of(5);
        run(world, "A1 sell 1 10 ACME @market stop=10.00");
        run(world, "B1 buy 1 1 ACME @10.00; B1 sell 2 1 ACME @10.00");
        run(world, scene);
        assert_eq!(run(world, "show book ACME"), [format!("bids [] asks [A1.1 10@{before}]")]);
        assert_eq!(told(world, |it| it.apply(&to(6))), [900]);
        restart(world);
        run(world, "wait 1s; B1 buy 4 10 ACME @0.01; wait 5s");
        assert_eq!(run(world, "show book ACME"), ["bids [B1.4 10@0.01] asks [A1.1 10@9.00]"]);
    }
}

#[test]
fn daily_limits_neither_reject_a_stop_market_order_nor_end_it_while_it_waits() {
    let world = &mut World::open();
    run(world, "B1 buy 1 1 ACME @10.00; B1 sell 2 1 ACME @10.00");
    run(world, "day end; change ACME limit=500 close=1; day start 20260303; up A1");
    let lines = "A1 sell 1 10 ACME @market stop=9.80 tif=1; day end; day start 20260304; up B1";
    assert_eq!(told(world, |it| run(it, lines)), [882, 882]);
    run(world, "B1 buy 1 1 ACME @9.80; B1 sell 2 1 ACME @9.80");
    assert_eq!(run(world, "show book ACME"), ["bids [] asks [A1.1 10@9.50]"]);
}

#[test]
fn the_log_states_what_a_market_buy_for_the_close_holds_in_each_session() {
    let world = &mut World::open();
    run(world, "B1 buy 1 1 ACME @10.00; B1 sell 2 1 ACME @10.00");
    run(world, "B1 buy 3 1 ACME @12.00; B1 sell 4 1 ACME @12.00");
    let lines = "A1 buy 1 5 ACME @market cross=C; A1 replace 1 by 2 10 @market; day break; \
                 day start 20260302 generation=2";
    assert_eq!(told(world, |it| run(it, lines)), [2_000, 2_000, 2_400]);
    assert_eq!(run(world, "show balance 1 USD"), ["1000000.00 USD, 240.00 held"]);
}
