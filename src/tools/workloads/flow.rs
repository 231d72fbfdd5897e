//! Flows: workloads whose orders have the terms that real markets have, and the rules of their
//! markets. One is made up, the ordinary market; the other comes from a recorded file.
//!
//! In both, half of the orders have a client order id, a tenth name a self-match strategy, and
//! ports use four channels.

use rialto_engine::VERSION_MAX;
use rialto_protocol::types::command::{
    ActivateVersion, CommandHeader, InstrumentUpdate, PriceBand, TickTableDefine,
};
use rialto_protocol::types::{
    ListingRules, Price, RiskKey, SelfMatchStrategy, TickStep, TickTable,
};
use rialto_runtime::rng::Rng;
use zerocopy::FromZeros;

use super::workload::{Generator, LOT, MID_TICKS};
use super::{Crowd, MarketWriter, OPENING, Operation, Rules, TICK, TradeHash, Workload, symbol};

/// A workload for the whole engine. Order books alone cannot run it, because they have no terms.
#[derive(Clone, Debug)]
pub struct Flow {
    pub(super) workload: Workload,
    /// For each operation.
    pub(super) terms: Vec<Terms>,
    /// For each instrument.
    listings: Vec<Listing>,
    pub(super) is_recorded: bool,
    trades: TradeHash,
}

/// An instrument of a flow.
#[derive(Clone, Copy, Debug)]
pub struct Listing {
    /// The tick size, in price units.
    pub tick: u64,
    /// The reference price.
    pub reference: u64,
}

/// How an operation is carried out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Style {
    /// A displayed day order, or the cancel of a whole order.
    #[default]
    Plain,
    /// An immediate-or-cancel order.
    Immediate,
    /// A post-only order.
    PostOnly,
    /// A hidden order.
    Hidden,
    /// A cancel that reduces its order to the operation's quantity, executed shares included.
    Partial,
}

/// The terms of an operation besides side, price and quantity.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Terms {
    pub(super) style: Style,
    pub(super) has_id: bool,
    /// The strategy of a new order, 0 = none.
    pub(super) self_match: u8,
    /// The channel of a new order.
    pub(super) channel: u8,
}

/// The price band and the daily limit of the ordinary market. Its prices stay within both.
const BAND_BPS: u16 = 1_500;
const DAILY_LIMIT_BPS: u16 = 3_000;
/// Its tick table: the first price of each step, and the tick.
const STEPS: [(u64, u64); 3] = [(0, TICK), (20_000 * TICK, 5 * TICK), (100_000 * TICK, 10 * TICK)];
/// Limits that the orders of a record could break, which would change its trades.
const NOT_FOR_RECORDS: [RiskKey; 3] =
    [RiskKey::OrderQuantity, RiskKey::Collar, RiskKey::DuplicateWindow];
/// The most balances of shares for which [`Flow::crowd`] has accounts.
const BALANCES_MAX: u32 = 1_000_000;

impl Flow {
    /// The ordinary market: `count` operations on this many instruments, after `per_book` orders in
    /// each book. Every instrument has a price band, a tick table and a daily limit.
    ///
    /// Of 100 operations, 50 are passive orders, 6 immediate orders, 35 cancels, 8 replaces that
    /// rest and one a replace that trades. A tenth of all orders are post-only.
    #[must_use]
    pub fn ordinary(instruments: u16, per_book: usize, count: usize) -> Self {
        let prefilled = per_book * usize::from(instruments);
        let mut generator = Generator::new(0xD, instruments, prefilled + count);
        let step = |at: usize| {
            let (book, kind) = if at < prefilled {
                (at % usize::from(instruments), generator.random.scaled_below(50))
            } else {
                (generator.next_book(), generator.random.scaled_below(100))
            };
            match kind {
                0..50 => generator.passive(book),
                50..56 => generator.immediate(book),
                56..91 => generator.cancel(book),
                91..99 => generator.replace(book),
                _ => generator.replace_aggressively(book),
            }
            match kind {
                0..6 => Style::PostOnly,
                50..56 => Style::Immediate,
                _ => Style::Plain,
            }
        };
        let terms = draw_terms((0..prefilled + count).map(step));
        let listings =
            vec![Listing { tick: TICK, reference: MID_TICKS * TICK }; instruments.into()];
        let trades = generator.trades;
        Self { workload: generator.finish(prefilled), terms, listings, is_recorded: false, trades }
    }

    /// The flow of a record whose operations make these `trades`, and in which at most
    /// `resting_max` orders rest at a time. Its market has neither bands nor daily limits.
    #[must_use]
    pub fn recorded(
        listings: Vec<Listing>,
        operations: &[(Operation, Style)],
        resting_max: u32,
        trades: TradeHash,
    ) -> Self {
        let terms = draw_terms(operations.iter().map(|&(_, style)| style));
        let operations: Vec<_> = operations.iter().map(|&(operation, _)| operation).collect();
        let numbers = operations.iter().map(|operation| operation.number).max().unwrap_or(0);
        let instruments = u16::try_from(listings.len()).expect("operations number them");
        let resting_max = resting_max.min(numbers);
        let workload = Workload { operations, prefilled: 0, instruments, resting_max, numbers };
        Self { workload, terms, listings, is_recorded: true, trades }
    }

    /// The number of timed commands.
    #[must_use]
    pub fn commands(&self) -> usize {
        self.workload.timed().len()
    }

    /// The number of instruments.
    #[must_use]
    pub const fn instruments(&self) -> u16 {
        self.workload.instruments
    }

    /// The hash of the fills that an engine must make.
    #[must_use]
    pub const fn trade_hash(&self) -> TradeHash {
        self.trades
    }

    /// [`Crowd::FULL`], or a smaller crowd for more than 100 instruments: every account owns shares
    /// of each.
    #[must_use]
    pub fn crowd(&self) -> Crowd {
        let accounts = BALANCES_MAX / u32::from(self.instruments().max(1));
        let firms = (accounts / 10).min(Crowd::FULL.firms);
        Crowd { firms, ports: 2 * firms, accounts: 10 * firms }
    }
}

fn draw_terms(styles: impl Iterator<Item = Style>) -> Vec<Terms> {
    use SelfMatchStrategy::{CancelNewest, CancelOldest, DecrementBoth};
    let mut random = Rng::new(0xF);
    let draw = |style| {
        let strategy = random.pick(&[CancelNewest, CancelOldest, DecrementBoth]);
        Terms {
            style,
            has_id: random.permille(500),
            self_match: if random.permille(100) { strategy.byte() } else { 0 },
            channel: random.pick(&[0, 1, 2, 3]),
        }
    };
    styles.map(draw).collect()
}

impl MarketWriter {
    /// Activates the latest version, and defines the listing rules, limits and fees of a flow.
    pub(super) fn rules_of(&mut self, flow: &Flow) {
        self.push(&ActivateVersion {
            header: CommandHeader::internal::<ActivateVersion>(OPENING),
            version: VERSION_MAX,
            ..ActivateVersion::new_zeroed()
        });
        let steps = STEPS.map(|(from, tick)| TickStep { from: Price(from), tick });
        self.push(&TickTableDefine {
            header: CommandHeader::internal::<TickTableDefine>(OPENING),
            steps: TickTable::new(&steps).expect("steps begin on ticks"),
            table: 1,
            ..TickTableDefine::new_zeroed()
        });
        for (instrument, listing) in (1..=u16::MAX).zip(&flow.listings) {
            let symbol = symbol(instrument);
            let update = InstrumentUpdate {
                header: CommandHeader::internal::<InstrumentUpdate>(OPENING),
                symbol,
                new_symbol: symbol,
                tick_size: listing.tick,
                reference_price: Price(listing.reference),
                lot_size: 1,
                ..InstrumentUpdate::new_zeroed()
            };
            if flow.is_recorded {
                self.push(&update);
                continue;
            }
            let lot_size = u32::try_from(LOT).expect("a hundred");
            let none = ListingRules::default();
            let rules = ListingRules { tick_table: 1, daily_limit_bps: DAILY_LIMIT_BPS, ..none };
            self.push(&InstrumentUpdate { lot_size, ..update }.with_rules(rules));
            self.push(&PriceBand {
                header: CommandHeader::internal::<PriceBand>(OPENING),
                symbol,
                band_bps: BAND_BPS,
                ..PriceBand::new_zeroed()
            });
        }
        self.rules(Rules::All, if flow.is_recorded { &NOT_FOR_RECORDS } else { &[] });
    }
}

#[cfg(test)]
mod tests {
    use rialto_engine::FrameList;
    use rialto_protocol::types::TimeInForce;
    use rialto_protocol::types::event::{Accepted, Event};

    use crate::{Log, apply};

    use super::*;

    const CROWD: Crowd = Crowd { firms: 5, ports: 10, accounts: 50 };

    #[test]
    fn the_ordinary_market_makes_the_baselines_trades_on_the_fast_path() {
        let flow = Flow::ordinary(4, 200, 5_000);
        assert_ne!(flow.trade_hash(), TradeHash::default());
        for batch in [64, 1] {
            let log = Log::of_flow(&flow, CROWD, batch);
            assert_eq!(log.trade_hash(), flow.trade_hash());
            let mut events = FrameList::default();
            let mut engine = log.engine(&mut events);
            let before = engine.fast_path_commands();
            apply(&mut engine, &log.timed, &mut events);
            assert_eq!(engine.fast_path_commands() - before, 5_000);
        }
    }

    #[test]
    fn the_ordinary_market_has_its_rules_and_its_orders_their_terms() {
        let log = Log::of_flow(&Flow::ordinary(4, 200, 10_000), CROWD, 64);
        let mut engine = log.engine(&mut FrameList::default());
        for row in engine.order_manager().instruments.rows() {
            assert_eq!((row.trading.band_bps, row.rules.tick_table), (BAND_BPS, 1));
            assert_eq!(row.day.limits, Some((Price(700_000), Price(1_300_000))));
        }
        let mut events = FrameList::default();
        apply(&mut engine, &log.timed, &mut events);
        let (mut orders, mut ids, mut trading_replaces) = (Vec::new(), 0, 0);
        let mut replaces = 0;
        for (_, record) in events.records() {
            match Event::parse(record) {
                Ok(Event::Accepted(order)) => orders.push(*order),
                Ok(Event::Replaced(event)) => {
                    replaces += 1;
                    trading_replaces += usize::from(event.rests == 0);
                }
                Ok(Event::OrderIdentified(_)) => ids += 1,
                Ok(Event::Rejected(rejected)) => panic!("{rejected:?}"),
                _ => {}
            }
        }
        let percent = |has: fn(&_) -> bool| {
            100 * orders.iter().filter(|&order| has(order)).count() / orders.len()
        };
        let tenths = [
            percent(|order: &Accepted| order.post_only == b'P'),
            percent(|order| order.time_in_force == TimeInForce::ImmediateOrCancel.byte()),
            percent(|order| order.self_match != 0),
        ];
        assert!(tenths.iter().all(|percent| (9..=11).contains(percent)), "{tenths:?}");
        assert!((23..=26).contains(&percent(|order| order.user_ref_idx == 3)));
        assert!((48..=51).contains(&(100 * ids / (orders.len() + replaces))), "{ids} ids");
        assert!(trading_replaces > 50, "{trading_replaces} replaces traded");
    }
}
