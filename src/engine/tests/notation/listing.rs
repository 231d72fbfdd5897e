//! The notation of tick tables, listing rules and names, and tests of their commands.

use rialto_protocol::types::command::{CommandHeader, InstrumentName, TickTableDefine};
use rialto_protocol::types::event::{Event, InstrumentDefined};
use rialto_protocol::types::{
    Line, ListingRules, Price, Record as _, Symbol, TickStep, TickTable, pad_name,
};
use zerocopy::FromZeros as _;

use super::changes::of;
use super::render::decimal;
use super::script::option;

/// The command of a line, with the sender from `header`; `None` for other lines.
pub(crate) fn command(header: CommandHeader, request: u64, words: &[&str]) -> Option<Vec<Line>> {
    Some(match *words {
        // Each step is "first price:tick", in price units. Invalid steps give an empty table.
        ["ticks", table, ref steps @ ..] => {
            let steps = steps.iter().map(|step| {
                let (from, tick) = step.split_once(':').unwrap();
                TickStep { from: Price(from.parse().unwrap()), tick: tick.parse().unwrap() }
            });
            let steps = TickTable::new(&steps.collect::<Vec<_>>()).unwrap_or_default();
            let (header, table) = (of::<TickTableDefine>(header), table.parse().unwrap());
            TickTableDefine { header, request, steps, table, reserved: [0; 39] }.lines().to_vec()
        }
        ["name", symbol, ref name @ ..] => {
            let (header, symbol) = (of::<InstrumentName>(header), Symbol::new(symbol).unwrap());
            let name = pad_name(&name.join(" ")).unwrap();
            let blank = InstrumentName::new_zeroed();
            InstrumentName { header, request, symbol, name, ..blank }.lines().to_vec()
        }
        _ => return None,
    })
}

/// The listing rules in the options of a line; those that it does not name stay as they `were`.
pub(crate) fn rules(options: &[&str], were: ListingRules) -> ListingRules {
    let flag = |name, was| option::<u8>(options, name).map_or(was, |is| is == 1);
    ListingRules {
        tick_table: option(options, "ticks").unwrap_or(were.tick_table),
        daily_limit_bps: option(options, "limit").unwrap_or(were.daily_limit_bps),
        round_lot: option(options, "round").unwrap_or(were.round_lot),
        follows_close: flag("close", were.follows_close),
        is_test: flag("test", were.is_test),
    }
}

/// The line for a tick table or a name; `None` for other events.
pub(crate) fn render(record: &[Line]) -> Option<String> {
    match Event::parse(record).unwrap() {
        Event::TickTableDefined(e) => {
            let steps = e.steps.steps().map(|step| format!("{}:{}", step.from.0, step.tick));
            Some(format!("ticks {} are {}", e.table, steps.collect::<Vec<_>>().join(" ")))
        }
        Event::InstrumentNamed(e) => Some(format!("named {}", e.text())),
        event => super::actions::render(&event),
    }
}

/// The listing rules in the line that shows an instrument's definition.
pub(crate) fn render_rules(defined: &InstrumentDefined) -> String {
    let (rules, day) = (defined.rules(), defined.day_prices());
    let price = |price: Price| decimal(price.0.cast_signed(), defined.price_decimals);
    let parts = [
        (rules.tick_table != 0).then(|| format!(", ticks {}", rules.tick_table)),
        rules.has_day_prices().then(|| format!(", reference {}", price(day.reference))),
        day.limits.map(|(low, high)| format!(", limits {} to {}", price(low), price(high))),
        (rules.round_lot != 0).then(|| format!(", round lot {}", rules.round_lot)),
        rules.is_test.then(|| ", test".to_owned()),
    ];
    parts.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::event::Event;
    use rialto_protocol::wire::itch;

    use super::super::script;
    use crate::Engine;
    use crate::tests::invariants;
    use crate::tests::world::{SEED, World};

    #[test]
    fn version_2_refuses_tables_and_names_and_ignores_listing_rules() {
        let mut world = World::open_of(2);
        let mut run = |line| script::run(&mut world, line);
        assert_eq!(run("ticks 1 0:1"), ["refused TickTableDefine, Version"]);
        assert_eq!(run("name ACME Acme"), ["refused InstrumentName, Version"]);
        assert_eq!(
            run("instrument ECHO USD 4 ticks=7 limit=1 test=1")[0],
            "instrument ECHO is 5 *"
        );
    }

    #[test]
    fn the_feed_has_the_round_lot_and_the_test_flag() {
        let mut world = World::open();
        script::run(&mut world, "instrument ECHO USD 4 round=100 test=1");
        let events = world.events.records().map(|(_, record)| Event::parse(record).unwrap());
        let defined = events.filter(|event| matches!(event, Event::InstrumentDefined(_))).last();
        let mut message = [0; itch::OUT_MAX];
        itch::emit(&defined.unwrap(), 1, 0, &itch::Listing::NONE, &mut message).unwrap();
        assert_eq!(&message[21..30], b"\0\0\0\x64NCZ T");
    }

    /// Whatever the engine accepts of a damaged command, it can trade with and restore.
    #[test]
    fn commands_with_any_byte_changed_are_answered() {
        for line in ["ticks 4 0:100 100000:500", "name ACME Acme", "change ACME round=100"] {
            let mut world = World::open().with_listing_rules(true);
            script::run(&mut world, "day end");
            script::run(&mut world, line);
            let command = world.command_log.0.last().unwrap().1.clone();
            for (place, value) in (32..command.len() * 64).flat_map(|at| [(at, 1), (at, 0xFF)]) {
                let mut changed = command.clone();
                changed[place / 64].0[place % 64] = value;
                // The number of a table, which must be the next.
                if line.starts_with("ticks") && place != 152 {
                    let count = world.engine.manager.listings.tables.len();
                    changed[2].0[24] = u8::try_from(count + 1).unwrap_or(0);
                }
                assert!(!world.apply_lines(&changed).is_empty(), "{line}: {value} at {place}");
                invariants::hold(&world);
            }
            script::run(&mut world, "day start 20260304");
            let snapshot = world.engine.snapshot();
            Engine::from_snapshot(&snapshot, &world.engine.limits, SEED).unwrap();
        }
    }
}
