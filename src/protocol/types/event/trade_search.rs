//! Finds the current terms of a trade in the event log, so that an operator can bust or correct it.
//!
//! The caller reads the log and passes in every event, in two passes: orders are accepted before
//! they trade, so the search learns in the first pass which orders it needs.

use super::{Event, Executed};
use crate::types::{ClOrdId, MatchNumber, OrderRef, Symbol, TradeSide, TradeTerms};

/// The facts about one trade, collected from the events passed in so far.
#[derive(Clone, Debug)]
pub struct TradeSearch {
    number: MatchNumber,
    /// The date of the trade, YYYYMMDD, 0 = no day has started yet.
    date: u32,
    /// Whether no session of that date is open.
    over: bool,
    buyer: Found,
    seller: Found,
    /// The terms after the last correction.
    corrected: Option<TradeTerms>,
    busted: bool,
}

/// The events of one side.
#[derive(Clone, Copy, Debug, Default)]
struct Found {
    fill: Option<Executed>,
    order: Option<(Symbol, ClOrdId)>,
}

/// Why a trade can be neither busted nor corrected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TradeError {
    /// No fill has this match number.
    #[error(
        "the event log has no trade with match number {0}: execution reports state the match number"
    )]
    Unknown(MatchNumber),
    /// The trading day of the trade has ended.
    #[error(
        "trade {0} was made on {1} and that day has ended: correct the balances by transfers, or \
         try again if another session of that date follows"
    )]
    Over(MatchNumber, u32),
    /// The trade was busted.
    #[error("trade {0} was busted")]
    Busted(MatchNumber),
    /// The events of the two sides contradict each other, or an order that traded was never
    /// accepted.
    #[error(
        "the event log contradicts itself about trade {0}: check the log with `rialto log verify`"
    )]
    Contradiction(MatchNumber),
}

impl TradeSearch {
    /// A search for the trade with this match number.
    #[must_use]
    pub fn new(number: MatchNumber) -> Self {
        let buyer = Found::default();
        let seller = Found::default();
        Self { number, date: 0, over: false, buyer, seller, corrected: None, busted: false }
    }

    /// Takes the next event, of any kind. Repeating an event changes nothing.
    pub fn learn(&mut self, sequence: u64, event: &Event<'_>) {
        match event {
            Event::DayStarted(e) if sequence < self.number.0 => self.date = e.date,
            Event::DayStarted(e) => self.over = e.date != self.date,
            Event::DayEnded(_) if sequence > self.number.0 => self.over = true,
            Event::Executed(e) if e.match_number == self.number => {
                let side = if e.side == b'B' { &mut self.buyer } else { &mut self.seller };
                side.fill = Some(**e);
            }
            Event::Accepted(e) => self.learn_order(sequence, e.symbol, e.cl_ord_id),
            Event::Replaced(e) => self.learn_order(sequence, e.symbol, e.cl_ord_id),
            Event::TradeCorrected(e) if e.terms.match_number == self.number => {
                self.corrected =
                    Some(TradeTerms { print_number: MatchNumber(sequence), ..e.terms });
            }
            Event::TradeBusted(e) if e.terms.match_number == self.number => self.busted = true,
            crate::events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
                BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
                PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Rested Executed Canceled
                Rejected Reduced Restated SelfMatchCanceled MassCanceled CrossTraded Indication
                TradeBusted TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
                OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    /// The orders of the fills that were found.
    #[doc(hidden)]
    pub fn orders(&self) -> impl Iterator<Item = OrderRef> + use<> {
        [self.buyer.fill, self.seller.fill].into_iter().flatten().map(|fill| fill.order)
    }

    fn learn_order(&mut self, sequence: u64, symbol: Symbol, cl_ord_id: ClOrdId) {
        for side in [&mut self.buyer, &mut self.seller] {
            if side.fill.is_some_and(|fill| fill.order == OrderRef(sequence)) {
                side.order = Some((symbol, cl_ord_id));
            }
        }
    }

    /// The trade's current terms, after all events were passed in twice.
    ///
    /// # Errors
    /// The reason why the trade can be neither busted nor corrected.
    pub fn terms(&self) -> Result<TradeTerms, TradeError> {
        let &Self { number, date, corrected, .. } = self;
        let (Some(bought), Some(sold)) = (self.buyer.fill, self.seller.fill) else {
            let known = self.buyer.fill.is_some() || self.seller.fill.is_some();
            let error = if known { TradeError::Contradiction } else { TradeError::Unknown };
            return Err(error(number));
        };
        if self.over {
            return Err(TradeError::Over(number, date));
        }
        if self.busted {
            return Err(TradeError::Busted(number));
        }
        let (Some((symbol, bought_id)), Some((same, sold_id))) =
            (self.buyer.order, self.seller.order)
        else {
            return Err(TradeError::Contradiction(number));
        };
        let agree = symbol == same
            && (bought.contra, sold.contra) == (sold.order, bought.order)
            && (bought.price, bought.quantity, bought.notional)
                == (sold.price, sold.quantity, sold.notional);
        if !agree {
            return Err(TradeError::Contradiction(number));
        }
        Ok(corrected.unwrap_or(TradeTerms {
            match_number: number,
            print_number: number,
            price: bought.price,
            symbol,
            quantity: bought.quantity,
            date,
            buyer: side(&bought, bought_id),
            seller: side(&sold, sold_id),
        }))
    }
}

fn side(fill: &Executed, cl_ord_id: ClOrdId) -> TradeSide {
    TradeSide {
        order: fill.order,
        fee: fill.fee,
        port: fill.header.port,
        account: fill.account,
        user_ref_num: fill.user_ref_num,
        cl_ord_id,
        user_ref_idx: fill.user_ref_idx,
        side: fill.side,
        liquidity: fill.liquidity,
        in_feed: u8::from(fill.header.feed_sequence != 0),
        reserved: [0; 2],
    }
}
