//! Finds the trades whose prices count again after a bust. The engine remembers only a few.

use std::collections::BTreeMap;

use super::Event;
use crate::types::command::BustTrade;
use crate::types::{Cross, InstrumentId, Liquidity, MatchNumber, Price, Rules, TradeTerms};

/// Takes the log's events other than the order flow, and then all before the trade, newest first.
#[derive(Clone, Debug, Default)]
pub struct EarlierTrades {
    rules: Rules,
    /// The first event of the last date, and that date.
    start: (u64, u32),
    instrument: InstrumentId,
    round_lot: u32,
    /// The prices of corrected trades; 0 for busted ones.
    amended: BTreeMap<MatchNumber, Price>,
    /// The volume of the auction whose fills come next.
    crossed: Option<u64>,
    /// The last trade that stands, and the last that may set the close.
    found: [Option<(MatchNumber, Price)>; 2],
}

impl EarlierTrades {
    /// Takes an event in the order of the log.
    pub fn learn(&mut self, trade: &TradeTerms, sequence: u64, event: &Event<'_>) {
        match event {
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::DayStarted(e) if e.date != self.start.1 => self.start = (sequence, e.date),
            Event::InstrumentDefined(e) if e.symbol == trade.symbol => {
                (self.instrument, self.round_lot) = (e.header.instrument, e.rules().round_lot);
            }
            Event::CrossTraded(e)
                if e.header.instrument == self.instrument && sequence > trade.match_number.0 =>
            {
                self.crossed.get_or_insert(e.shares);
            }
            Event::TradeBusted(e) => drop(self.amended.insert(e.terms.match_number, Price(0))),
            Event::TradeCorrected(e) => {
                self.amended.insert(e.terms.match_number, e.terms.price);
            }
            crate::events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed CurrencyDefined FirmDefined PortDefined AccountDefined BalanceChanged
                InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet
                SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
                EntrySwitched AccountAnswered Modified Accepted Rested Executed Canceled Rejected
                Replaced Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    /// Whether the events before this one are needed.
    #[must_use]
    pub const fn needs_before(&self, sequence: u64) -> bool {
        self.rules.busts_name_prices() && sequence > self.start.0 && self.found[1].is_none()
    }

    /// Takes the next older event.
    pub fn look_back(&mut self, sequence: u64, event: &Event<'_>) {
        if !self.needs_before(sequence) {
            return;
        }
        match event {
            Event::CrossTraded(e) if e.header.instrument == self.instrument => {
                self.crossed = Some(e.shares);
            }
            Event::Executed(e) if e.header.instrument == self.instrument => {
                let price = *self.amended.get(&e.match_number).unwrap_or(&e.price);
                let shares = match Liquidity::from_byte(e.liquidity).and_then(Liquidity::cross) {
                    None => Some(e.quantity.0.into()),
                    Some(Cross::Closing) => None,
                    Some(_) => self.crossed,
                };
                let may_close = shares.is_none_or(|shares| shares >= self.round_lot.into());
                let trade = (price != Price(0)).then_some((e.match_number, price));
                self.found = [self.found[0].or(trade), trade.filter(|_| may_close)];
            }
            crate::events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded Indication TradeBusted TradeCorrected CancelRejected FillBusted
                FillCorrected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
                ActionNoted IssueDefined
            } => {}
        }
    }

    /// The command with what was found.
    #[must_use]
    pub fn added_to(&self, bust: &BustTrade) -> BustTrade {
        let [last, closing] = self.found.map(Option::unwrap_or_default);
        let bust = bust.with_last_trade(last.0).with_last_price(last.1);
        bust.with_closing_trade(closing.0).with_closing_price(closing.1)
    }
}

impl BustTrade {
    /// The result of [`EarlierTrades`]; zeroes for no trade.
    #[doc(hidden)]
    #[must_use]
    pub const fn earlier_trades(&self) -> [(MatchNumber, Price); 2] {
        [(self.last_trade(), self.last_price()), (self.closing_trade(), self.closing_price())]
    }
}
