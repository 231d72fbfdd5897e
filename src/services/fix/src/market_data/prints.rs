//! The latest trades, busts and corrections of all instruments, from which each subscription reads
//! at its own pace.

use std::collections::{HashMap, VecDeque};

use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{InstrumentId, MatchNumber, Nanos, Price, Quantity, Symbol};

/// Prints that are kept, in 10 MiB. One order makes at most 10,000 trades.
const PRINTS_MAX: usize = 1 << 18;

/// A trade, or a change to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Print {
    /// The `MDUpdateAction`: new, changed by a correction, or deleted by a bust.
    pub(super) action: char,
    pub(super) symbol: Symbol,
    pub(super) match_number: MatchNumber,
    pub(super) price: Price,
    pub(super) quantity: Quantity,
    pub(super) time: Nanos,
}

/// Values of `MDUpdateAction`.
pub(super) const NEW: char = '0';
pub(super) const CHANGE: char = '1';
pub(super) const DELETE: char = '2';

#[derive(Debug, Default)]
pub(super) struct Prints {
    latest: VecDeque<Print>,
    /// The number of prints before `latest`.
    dropped: u64,
    symbols: HashMap<InstrumentId, Symbol>,
}

impl Prints {
    /// Applies the next event of the log.
    pub(super) fn apply(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) {
        let (action, match_number, price, quantity) = match event {
            Event::InstrumentDefined(e) => {
                self.symbols.insert(header.instrument, e.symbol);
                return;
            }
            // A match number is the sequence of the first of a trade's two executions.
            Event::Executed(e) if e.match_number.0 == sequence => {
                (NEW, e.match_number, e.price, e.quantity)
            }
            Event::TradeCorrected(e) => {
                (CHANGE, e.terms.match_number, e.terms.price, e.terms.quantity)
            }
            Event::TradeBusted(e) => {
                (DELETE, e.terms.match_number, e.terms.price, e.terms.quantity)
            }
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged TradingAction FeeSet RiskLimitSet CalendarSet
                PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded Indication CancelRejected FillBusted FillCorrected Reprinted
                OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => return,
        };
        if let Some(&symbol) = self.symbols.get(&header.instrument) {
            self.push(Print { action, symbol, match_number, price, quantity, time });
        }
    }

    fn push(&mut self, print: Print) {
        if self.latest.len() == PRINTS_MAX {
            self.latest.pop_front();
            self.dropped += 1;
        }
        self.latest.push_back(print);
    }

    /// The index that the next print will have.
    pub(super) fn end(&self) -> u64 {
        self.dropped + self.latest.len() as u64
    }

    /// At most `count` prints from this index on; `None` if the first is no longer kept.
    pub(super) fn since(&self, index: u64, count: usize) -> Option<Vec<Print>> {
        let first = usize::try_from(index.checked_sub(self.dropped)?).ok()?;
        Some(self.latest.range(first..).take(count).copied().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_that_falls_too_far_behind_learns_of_its_loss() {
        let mut prints = Prints::default();
        for number in 0..=PRINTS_MAX as u64 {
            prints.push(Print {
                action: NEW,
                symbol: Symbol::BLANK,
                match_number: MatchNumber(number),
                price: Price(1),
                quantity: Quantity(1),
                time: Nanos::ZERO,
            });
        }
        assert_eq!(prints.since(0, 2), None);
        let kept = prints.since(1, 2).unwrap();
        assert_eq!(kept.iter().map(|print| print.match_number.0).collect::<Vec<_>>(), [1, 2]);
        assert_eq!(prints.since(prints.end(), 2), Some(Vec::new()));
    }
}
