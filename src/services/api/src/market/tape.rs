//! The day's public trades by instrument, from which REST pages and the streams publish.

use std::collections::{HashMap, VecDeque, vec_deque};

use rialto_market_data::views::{Amended, Trade};
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos, TradeTerms};
use serde::{Deserialize, Serialize};

/// Trades kept of the whole market, about 100 MiB. Beyond that the oldest are dropped.
const TRADES_MAX: usize = 2_000_000;

/// Trades of each instrument in a checkpoint: the longest page.
const SAVED_MAX: usize = 1_000;

/// The newest trades of the day, with their busts and corrections applied.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Tape {
    instruments: HashMap<InstrumentId, Traded>,
    /// The instrument of each kept trade, in the order in which they are dropped.
    kept: VecDeque<InstrumentId>,
    trades_max: usize,
    /// The tape has seen all trades after this point of the log.
    seen_from: Horizon,
    /// Sequence of the last event.
    sequence: u64,
}

/// A point of the log. Trades up to it may be missing, and all later ones are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Horizon {
    pub(crate) sequence: u64,
    pub(crate) time: Nanos,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Traded {
    trades: VecDeque<Trade>,
    dropped: Option<Trade>,
    /// The last trade of earlier days.
    earlier: Horizon,
    amendments: Vec<Trade>,
}

static NO_TRADES: VecDeque<Trade> = VecDeque::new();

impl Horizon {
    const fn of(trade: &Trade) -> Self {
        Self { sequence: trade.match_number.0, time: trade.time }
    }
}

impl Default for Tape {
    fn default() -> Self {
        Self::with_capacity(TRADES_MAX)
    }
}

impl Tape {
    fn with_capacity(trades_max: usize) -> Self {
        let instruments = HashMap::new();
        let kept = VecDeque::new();
        Self { instruments, kept, trades_max, seen_from: Horizon::default(), sequence: 0 }
    }

    /// Notes that no day came before the first one that the tape has seen.
    pub(crate) fn mark_complete(&mut self) {
        self.seen_from = Horizon::default();
    }

    /// A copy for a checkpoint, with only the last trades of each instrument.
    pub(crate) fn shortened(&self) -> Self {
        let mut copy = Self { instruments: HashMap::new(), kept: VecDeque::new(), ..*self };
        for (&id, Traded { trades, dropped, earlier, amendments }) in &self.instruments {
            let first = trades.len().saturating_sub(SAVED_MAX);
            let traded = Traded {
                trades: trades.range(first..).copied().collect(),
                dropped: trades.range(..first).next_back().copied().or(*dropped),
                earlier: *earlier,
                amendments: amendments.clone(),
            };
            copy.kept.extend(std::iter::repeat_n(id, traded.trades.len()));
            copy.instruments.insert(id, traded);
        }
        copy
    }

    /// Applies the next event of the log.
    pub(crate) fn apply(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) {
        // A reader begins at the frame of a day's start, which can have other events before it.
        if self.sequence != sequence - 1 {
            self.seen_from = Horizon { sequence, time };
        }
        match event {
            Event::DayStarted(_) => self.begin_day(),
            Event::Executed(e) => {
                if let Some(trade) = Trade::of(e, sequence, time) {
                    self.add(header.instrument, trade);
                }
            }
            Event::TradeBusted(e) => {
                self.amend(header.instrument, &e.terms, Amended::Busted, time);
            }
            Event::TradeCorrected(e) => {
                self.amend(header.instrument, &e.terms, Amended::Corrected, time);
            }
            events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
                BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
                PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Canceled
                Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded
                Indication CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
        self.sequence = sequence;
    }

    /// The kept trades with a higher match number than `after`, oldest first.
    pub(crate) fn after(&self, id: InstrumentId, after: MatchNumber) -> vec_deque::Iter<'_, Trade> {
        self.between(id, after, (Nanos::ZERO, Nanos::MAX))
    }

    /// The trades from the time `start` on and before `end`.
    pub(crate) fn between(
        &self,
        id: InstrumentId,
        after: MatchNumber,
        (start, end): (Nanos, Nanos),
    ) -> vec_deque::Iter<'_, Trade> {
        let trades = self.instruments.get(&id).map_or(&NO_TRADES, |traded| &traded.trades);
        let first =
            trades.partition_point(|trade| trade.match_number <= after || trade.time < start);
        trades.range(first..trades.partition_point(|trade| trade.time < end).max(first))
    }

    /// The point of the log after which all trades of the instrument are kept.
    pub(crate) fn horizon(&self, id: InstrumentId) -> Horizon {
        let earlier = self.instruments.get(&id).map_or_default(|traded| traded.earlier);
        self.dropped(id).map_or(earlier, Horizon::of).max(self.seen_from)
    }

    /// The newest of today's trades that is no longer kept.
    pub(crate) fn dropped(&self, id: InstrumentId) -> Option<&Trade> {
        self.instruments.get(&id)?.dropped.as_ref()
    }

    /// The trade as it stood after each of today's busts and corrections, oldest first. A trade
    /// that was no longer kept has the time of the amendment, and no taker.
    pub(crate) fn amendments(&self, id: InstrumentId) -> &[Trade] {
        self.instruments.get(&id).map_or(&[], |traded| &traded.amendments)
    }

    fn begin_day(&mut self) {
        self.kept = VecDeque::new();
        for traded in self.instruments.values_mut() {
            let last = traded.trades.back().or(traded.dropped.as_ref());
            let earlier = last.map_or(traded.earlier, Horizon::of);
            *traded = Traded { earlier, ..Traded::default() };
        }
    }

    fn add(&mut self, id: InstrumentId, trade: Trade) {
        if self.kept.len() == self.trades_max
            && let Some(oldest) = self.kept.pop_front()
            && let Some(traded) = self.instruments.get_mut(&oldest)
        {
            traded.dropped = traded.trades.pop_front();
        }
        self.kept.push_back(id);
        self.instruments.entry(id).or_default().trades.push_back(trade);
    }

    fn amend(&mut self, id: InstrumentId, terms: &TradeTerms, how: Amended, time: Nanos) {
        let Traded { trades, amendments, .. } = self.instruments.entry(id).or_default();
        let &TradeTerms { match_number, price, quantity, .. } = terms;
        let amended = Some(how);
        let found = trades.binary_search_by_key(&match_number, |trade| trade.match_number);
        amendments.push(match found {
            Ok(place) => {
                trades[place] = Trade { price, amended, ..trades[place] };
                trades[place]
            }
            Err(_) => {
                Trade { match_number, time, price, quantity, taker: None, cross: None, amended }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Price, Quantity};
    use zerocopy::FromZeros;

    use super::*;

    const ACME: InstrumentId = InstrumentId(1);
    const BOLT: InstrumentId = InstrumentId(2);

    /// Trades with the numbers from 1 on, two in each nanosecond.
    fn tape(trades_max: usize, instruments: &[InstrumentId]) -> Tape {
        let mut tape = Tape::with_capacity(trades_max);
        for (number, id) in (1..).zip(instruments) {
            let (match_number, time) = (MatchNumber(number), Nanos(number / 2));
            let (price, quantity) = (Price(100), Quantity(1));
            let (taker, cross, amended) = (None, None, None);
            tape.add(*id, Trade { match_number, time, price, quantity, taker, cross, amended });
        }
        tape
    }

    fn numbers<'a>(trades: impl IntoIterator<Item = &'a Trade>) -> Vec<u64> {
        trades.into_iter().map(|trade| trade.match_number.0).collect()
    }

    #[test]
    fn trades_are_found_by_id_and_by_time() {
        let tape = tape(10, &[ACME; 7]);
        let found = |after, start, end| {
            numbers(tape.between(ACME, MatchNumber(after), (Nanos(start), Nanos(end))))
        };
        assert_eq!(found(0, 1, 3), [2, 3, 4, 5]);
        assert_eq!(found(2, 1, 3), [3, 4, 5]);
        assert!(found(6, 0, 2).is_empty() && found(0, 3, 1).is_empty());
        assert_eq!(tape.after(BOLT, MatchNumber::NONE).len(), 0);
    }

    #[test]
    fn a_tape_that_begins_just_before_a_day_lacks_the_earlier_ones() {
        let (mut tape, header) = (Tape::default(), EventHeader::new_zeroed());
        tape.apply(&Event::TimePassed(&FromZeros::new_zeroed()), &header, 70, Nanos(5));
        tape.apply(&Event::DayStarted(&FromZeros::new_zeroed()), &header, 71, Nanos(5));
        assert_eq!(tape.horizon(ACME), Horizon { sequence: 70, time: Nanos(5) });
    }

    #[test]
    fn a_full_tape_drops_the_oldest_trades_and_still_reports_their_busts() {
        let mut tape = tape(3, &[ACME, BOLT, ACME, ACME, ACME]);
        assert_eq!(numbers(tape.after(ACME, MatchNumber::NONE)), [3, 4, 5]);
        assert_eq!((numbers(tape.dropped(ACME)), numbers(tape.dropped(BOLT))), (vec![1], vec![2]));
        assert_eq!(tape.horizon(BOLT), Horizon { sequence: 2, time: Nanos(1) });
        let terms = |number| TradeTerms {
            match_number: MatchNumber(number),
            price: Price(90),
            ..TradeTerms::new_zeroed()
        };
        tape.amend(ACME, &terms(4), Amended::Corrected, Nanos(9));
        tape.amend(ACME, &terms(1), Amended::Busted, Nanos(9));
        assert_eq!(numbers(tape.amendments(ACME)), [4, 1]);
        let prices: Vec<_> = tape.after(ACME, MatchNumber::NONE).map(|t| t.price.0).collect();
        assert_eq!(prices, [100, 90, 100]);
    }
}
