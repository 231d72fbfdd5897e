//! Tests that the history lacks no kind, and that the views of market data agree with it.

use std::collections::BTreeSet;

use rialto_engine::matching::BookSide;
use rialto_event_store::Reader;
use rialto_market_data::views::{Follower, Resolution, TradeSettings};
use rialto_protocol::types::command::{Command, CommandKind};
use rialto_protocol::types::event::{Event, EventKind};
use rialto_protocol::types::{
    ActionKind, ActionState, Cross, InstrumentId, Lapse, Liquidity, Nanos, OrderState, Phase,
    Price, Side, TimeInForce,
};

use super::{Exchange, live};
use crate::Scratch;
use crate::oracle::{Facts, Order};

#[test]
fn the_history_has_every_kind_of_command_event_and_order() {
    let logs = Scratch::in_memory();
    let mut exchange = Exchange::new(&logs);
    live(&mut exchange, crate::seed(), |_| ());
    let (facts, mut seen, mut missing) = (exchange.facts(), BTreeSet::new(), Vec::new());
    for (log, kind) in [("commands", "CommandKind"), ("events", "EventKind")] {
        let mut log = Reader::open(&logs.join(log)).unwrap();
        while let Some(frame) = log.next_frame().unwrap() {
            for lines in frame.records().map(|it| it.unwrap().lines) {
                seen.insert((kind, lines[0].0[0]));
                // From the commands, because the rules reject some of them.
                if let ("CommandKind", Ok(Command::NewOrder(it))) = (kind, Command::parse(lines)) {
                    seen.insert(("TimeInForce", it.time_in_force));
                }
            }
        }
    }
    let mut refused = Vec::new();
    for (_, _, event) in facts.events() {
        match event {
            Event::Accepted(e) => seen.extend([
                ("Side", e.side),
                ("Cross", e.cross_type),
                ("OrderState", e.order_state),
            ]),
            Event::Executed(e) => seen.extend([("Liquidity", e.liquidity)]),
            Event::Canceled(e) => seen.extend([("Lapse", e.reason)]),
            Event::TradingAction(e) => seen.extend([("Phase", e.phase)]),
            Event::ActionNoted(e) => {
                seen.insert(("ActionState", e.state));
                seen.extend((e.state == b'D').then_some(("ActionKind", e.terms.action)));
            }
            Event::Refused(e) => {
                refused.push((CommandKind::from_number(e.command), e.reason));
            }
            _ => {}
        }
    }
    // The enums say what exists, so a kind that is added later is missed too.
    macro_rules! require {
        ($from:ident: $($kind:ident)*) => {$(
            let unseen = (0..=u8::MAX).filter(|&byte| !seen.contains(&(stringify!($kind), byte)));
            missing.extend(unseen.filter_map($kind::$from).map(|it| format!("{it:?}")));
        )*};
    }
    require!(from_number: CommandKind EventKind);
    require!(from_byte: Side TimeInForce Cross OrderState Liquidity Lapse Phase);
    require!(from_byte: ActionKind ActionState);
    missing.extend(missing_orders(facts).map(str::to_owned));
    assert_eq!(missing, [""; 0], "add these to history/dates.rs; refused were {refused:?}");
    assert_eq!(refused, [(Some(CommandKind::Transfer), 3)], "all other commands take effect");
}

/// The types and fates of orders that no enum lists.
fn missing_orders(facts: &Facts) -> impl Iterator<Item = &'static str> {
    macro_rules! any {
        ($event:pat if $test:expr) => {
            facts.events().any(|(_, _, event)| matches!(event, $event if $test))
        };
    }
    let outlives = |is_night: bool| {
        facts.orders.values().any(|it| {
            let Some(old) = facts.orders.get(&it.replaces) else { return false };
            let date = |it: &Order| facts.sessions[it.day].date;
            (old.day < it.day && (date(old) != date(it)) == is_night)
                && (facts.orders[&it.first].replaces != 0
                    && !old.fills.is_empty()
                    && !it.fills.is_empty())
        })
    };
    let stops = |is_market| {
        facts.orders.values().any(|it| {
            it.first != it.number
                && !it.waits
                && facts.orders[&it.replaces].waits
                && (facts.orders[&it.first].price == Price::MARKET.0) == is_market
        })
    };
    let kinds = [
        ("market", any!(Event::Accepted(e) if e.price == Price::MARKET)),
        ("fill or kill", any!(Event::Accepted(e) if e.min_quantity == e.quantity)),
        ("post-only", any!(Event::Accepted(e) if e.post_only == b'P')),
        ("attributed", any!(Event::Accepted(e) if e.display == b'A')),
        ("exact expiry", any!(Event::Accepted(e) if e.conditions().expires != Nanos::ZERO)),
        ("good till date", any!(Event::Accepted(e) if e.conditions().date().is_some())),
        ("replaced in place", any!(Event::Replaced(e) if e.kept_place())),
        ("carried stop", any!(Event::Replaced(e) if e.is_carried() && e.waits())),
        ("triggered stop-market", stops(true)),
        ("triggered stop-limit", stops(false)),
        ("replaced, and filled before and after a night", outlives(true)),
        ("replaced, and filled before and after a break", outlives(false)),
    ];
    kinds.into_iter().filter(|it| !it.1).map(|it| it.0)
}

#[test]
fn the_views_of_market_data_agree_with_the_history_also_after_a_restart() {
    let logs = Scratch::in_memory();
    let mut exchange = Exchange::new(&logs);
    let start = |exchange: &Exchange, files: Option<&str>| {
        let directory = files.map(|name| logs.join(name));
        let settings =
            TradeSettings { directory, tape_max: 9_999, since: Nanos::ZERO, ..<_>::default() };
        Follower::with_trades(exchange.event_reader(), settings).unwrap()
    };
    let mut running = start(&exchange, Some("running"));
    let mut check = |exchange: &mut Exchange| {
        agree(&mut running, exchange.facts());
        agree(&mut start(exchange, Some("restarted")), exchange.facts());
    };
    live(&mut exchange, crate::seed(), &mut check);
    check(&mut exchange);
    // As `rialto book`, `candles` and `trades` read them.
    agree(&mut start(&exchange, None), exchange.facts());
}

fn agree(follower: &mut Follower, facts: &Facts) {
    while follower.follow(1_024).unwrap() > 0 {}
    let Some(session) = facts.sessions.last() else { return };
    let (view, trades) = (follower.view(), follower.trades().unwrap());
    let day = view.day().unwrap();
    assert_eq!((day.session, day.feed_sequence), (session.started.session, session.feed_messages));
    assert_eq!(day.is_over, facts.day == facts.sessions.len());
    for (&number, defined) in &session.instruments {
        let (id, what) = (InstrumentId(number), format!("{} in {}", defined.symbol, day.session));
        assert!(day.is_over || view.find(defined.symbol).unwrap().id() == id, "{what}");
        for side in [BookSide::Bids, BookSide::Asks] {
            let levels = view.books().levels(id, side).map(|it| (it.price.0, it.quantity));
            assert_eq!(
                levels.collect::<Vec<_>>(),
                facts.levels(number, side == BookSide::Bids),
                "{what}"
            );
        }
        for resolution in Resolution::ALL {
            let found = trades.candles(id, resolution, Nanos::ZERO..Nanos::MAX).unwrap();
            let found = found.iter().map(|it| {
                (it.time.0, [it.open.0, it.high.0, it.low.0, it.close.0, it.volume, it.trades])
            });
            let right = facts.candles(number, resolution.span().map(|span| span.0));
            assert_eq!(found.collect::<Vec<_>>(), Vec::from_iter(right), "{resolution} of {what}");
        }
        let today = facts.candles(number, None).remove(&session.started.midnight.0);
        assert_eq!(
            trades.day(id).map(|it| (it.close.0, it.volume)),
            today.map(|it| (it[3], it[4])),
            "{what}"
        );
        let own = facts
            .fills
            .iter()
            .rev()
            .step_by(2)
            .filter(|it| (it.instrument, it.day + 1) == (number, facts.sessions.len()));
        let tape = trades.tape(id).map(|it| (it.match_number.0, it.price.0, it.stands()));
        assert!(tape.eq(own.clone().map(|it| (it.trade, it.price, it.stands()))), "{what}");
        let last = own.clone().find(|it| it.stands()).map(|it| it.trade);
        assert_eq!(trades.last(id).map(|it| it.match_number.0), last, "{what}");
    }
}
