//! Busts and corrections of the current date's trades.
//!
//! The command contains the trade's full terms, which the operator's tool read from the event log.
//! The order manager does not remember trades, but checks the terms against everything else it
//! knows. For each busted or corrected trade it remembers, until the date ends, the number of the
//! current print, or that there is none. So a trade can be busted only once, and is corrected
//! starting from its current price. Payments and deliveries are reversed exactly, whatever the
//! status of the accounts.
//!
//! - Fees are returned from the current fee account. After a correction each side pays its fee in
//!   proportion to the new value, rounded down to a unit. The original rate is used, because rates
//!   may have changed since.
//! - The day's counts of shares and value no longer include a busted trade, and include a corrected
//!   trade at its new price.
//! - If an account has spent the money or shares since, its balance falls below zero, and new
//!   orders cannot use it until it is positive again. If they are held by open orders instead, the
//!   engine cancels the orders that are no longer covered.

use rialto_protocol::types::{
    BustReason, CurrencyId, FirmId, InstrumentId, Liquidity, MatchNumber, PortId, PortKind, Price,
    Quantity, Refusal, Side, TradeSide, TradeTerms, notional,
};
use rialto_runtime::sys::prefault::prefaulted_room;

use super::instruments::prints::Recalled;
use super::wallet::Activity;
use super::{Asset, BalanceId, IdMap, IndexSeed, OrderManager};

mod snapshot;

/// The most trades that can be busted or corrected in a day.
pub(crate) const BUSTS_MAX: u32 = 16_384;

/// The highest fee of a trade, as a divisor of its value. One more unit may be due to rounding in
/// earlier fills.
const FEE_PART: i64 = 10;

/// The largest balance, positive or negative, that busts may lead to. It keeps sums of balances far
/// from overflow.
const TOTAL_MAX: i128 = i64::MAX as i128 / 4;

/// Today's busted and corrected trades.
#[derive(Debug)]
pub(crate) struct Busts {
    /// Pairs of a match number and the number of the trade's current print, [`NO_PRINT`] if it was
    /// busted.
    changed: Vec<(u64, u64)>,
    by_match: IdMap,
    pub(crate) recalled: Recalled,
    max: usize,
    /// The sequence of the day's first event. Trades with lower match numbers are of earlier days.
    day_start: u64,
}

/// Stands for the print of a busted trade.
const NO_PRINT: u64 = 0;

impl Busts {
    /// Room for `max` trades in a day.
    pub(super) fn new(max: u32, seed: IndexSeed) -> Self {
        let max = max as usize;
        let by_match = IdMap::with_capacity(max, seed);
        Self {
            changed: prefaulted_room((0, 0), max),
            by_match,
            recalled: Recalled::for_busts(max),
            max,
            day_start: 0,
        }
    }

    /// Uses up all room.
    #[cfg(test)]
    pub(crate) fn fill(&mut self) {
        let mut numbers = (0..=u64::MAX).rev();
        while !self.is_full() {
            self.set(numbers.next().expect("more than there is room for"), NO_PRINT);
        }
    }

    /// Starts a day whose first event has this sequence. Trades of earlier days can no longer be
    /// changed.
    pub(crate) fn start_day(&mut self, day_start: u64) {
        self.changed.clear();
        self.by_match.clear();
        self.recalled.clear();
        self.day_start = day_start;
    }

    /// Whether `number` is the number of the trade's current print.
    fn check_print(&self, trade: u64, number: u64) -> Result<(), Refusal> {
        match self.place(trade) {
            Some(at) => require(self.changed[at].1 == number, Refusal::TradeOver),
            // The print of an unchanged trade has the match number.
            None => require(number == trade, Refusal::TradeTerms),
        }
    }

    /// Whether the number can be that of a trade of the date that is not busted.
    pub(crate) fn may_stand(&self, trade: u64) -> bool {
        trade > self.day_start && self.place(trade).is_none_or(|at| self.changed[at].1 != NO_PRINT)
    }

    /// Whether a change of this trade can be remembered.
    fn has_room(&self, trade: u64) -> bool {
        !self.is_full() || self.place(trade).is_some()
    }

    fn is_full(&self) -> bool {
        self.changed.len() == self.max
    }

    fn place(&self, trade: u64) -> Option<usize> {
        let place = |id: u32| id as usize - 1;
        self.by_match.get(trade, |id| self.changed[place(id)].0 == trade).map(place)
    }

    /// Remembers the number of a trade's current print.
    ///
    /// # Panics
    /// If there is no room. Callers check [`Busts::has_room`] first.
    fn set(&mut self, trade: u64, number: u64) {
        if let Some(at) = self.place(trade) {
            self.changed[at].1 = number;
            return;
        }
        assert!(!self.is_full(), "no room for another busted trade");
        let changed = &mut self.changed;
        changed.push((trade, number));
        let id = u32::try_from(changed.len()).expect("max was a u32");
        self.by_match.insert(trade, id, |id| changed[id as usize - 1].0 == trade);
    }
}

/// A trade whose terms agree with everything that the order manager knows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StandingTrade {
    pub(crate) instrument: InstrumentId,
    pub(crate) currency: CurrencyId,
    match_number: MatchNumber,
    /// The number of cash units in a price unit.
    scale: i64,
    price: Price,
    quantity: Quantity,
    pub(crate) value: TradeValue,
    pub(crate) buyer: Party,
    pub(crate) seller: Party,
    fee_cash: Option<BalanceId>,
}

/// One side of the trade.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Party {
    pub(crate) port: PortId,
    pub(crate) firm: FirmId,
    pub(crate) cash: BalanceId,
    pub(crate) shares: BalanceId,
}

/// The amounts of cash that a trade transfers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TradeValue {
    pub(crate) notional: i64,
    pub(crate) buyer_fee: i64,
    pub(crate) seller_fee: i64,
}

impl TradeValue {
    /// The amounts for another value of the same trade.
    fn at(&self, notional: i64) -> Self {
        let fee = |fee: i64| {
            let part = i128::from(fee) * i128::from(notional) / i128::from(self.notional);
            let most = i128::from(notional / FEE_PART);
            i64::try_from(part.clamp(-most, most)).expect("a part of the value")
        };
        Self { notional, buyer_fee: fee(self.buyer_fee), seller_fee: fee(self.seller_fee) }
    }
}

impl OrderManager {
    /// Checks a trade's terms against everything known about the current day. `date` is the day,
    /// and `next_event` the sequence of the next event.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] for values that no trade can have, [`Refusal::Unknown`] for names or
    /// numbers that do not exist, [`Refusal::Day`] for a trade of an earlier day,
    /// [`Refusal::TradeOver`] if the trade was changed since, [`Refusal::TradeTerms`] if the terms
    /// contradict the order manager's records, and [`Refusal::Capacity`] if no further trade can be
    /// changed today.
    pub(crate) fn standing_trade(
        &self,
        terms: &TradeTerms,
        reason: u8,
        (date, next_event): (u32, u64),
    ) -> Result<StandingTrade, Refusal> {
        let &TradeTerms { match_number, print_number, price, quantity, .. } = terms;
        require(BustReason::from_byte(reason).is_some(), Refusal::Invalid)?;
        require(terms.date == date, Refusal::Day)?;
        let instrument = self.instrument(terms.symbol).ok_or(Refusal::Unknown)?;
        let row = self.instruments.get(instrument.0.into()).expect("found");
        require(is_price(price, row.tick_size), Refusal::Invalid)?;
        require((Quantity(1)..=Quantity::MAX).contains(&quantity), Refusal::Invalid)?;
        require(
            quantity.0.is_multiple_of(row.lot_size) || row.has_odd_lots(self.rules),
            Refusal::Invalid,
        )?;
        let notional = notional(price, quantity, row.scale).ok_or(Refusal::Invalid)?;
        let value =
            TradeValue { notional, buyer_fee: terms.buyer.fee, seller_fee: terms.seller.fee };

        require(
            match_number.0 > self.busts.day_start.max(row.controls.final_before),
            Refusal::Day,
        )?;
        require(print_number.0 < next_event, Refusal::Unknown)?;
        let fee_cash = self.fee_cash(row.currency);
        let found = |side: &TradeSide| self.party(side, match_number.0, row.currency, instrument);
        let buyer = found(&terms.buyer)?;
        let seller = found(&terms.seller)?;
        require(is_buy(&terms.buyer) && !is_buy(&terms.seller), Refusal::Invalid)?;
        for side in [&terms.buyer, &terms.seller] {
            let costs = side.fee.unsigned_abs() <= notional.unsigned_abs() / FEE_PART as u64 + 1;
            require(costs && (side.fee == 0 || fee_cash.is_some()), Refusal::TradeTerms)?;
        }
        self.busts.check_print(match_number.0, print_number.0)?;
        // The shares of both sides are counted in one sum, so an account that traded with itself
        // has them twice.
        let is_one = self.rules.busts_need_both_sides() && buyer.shares == seller.shares;
        let counted_shares = i64::from(quantity.0) * if is_one { 2 } else { 1 };
        let is_counted = |party: &Party, sold: bool| {
            let [cash, shares] = [party.cash, party.shares].map(|id| self.wallet.get(id).today);
            let value = if sold { cash.sold } else { cash.bought };
            shares.buys >= counted_shares && value >= notional
        };
        require(is_counted(&buyer, false) && is_counted(&seller, true), Refusal::TradeTerms)?;
        require(self.busts.has_room(match_number.0), Refusal::Capacity)?;
        let &super::Instrument { currency, scale, .. } = row;
        Ok(StandingTrade {
            instrument,
            currency,
            match_number,
            scale,
            price,
            quantity,
            value,
            buyer,
            seller,
            fee_cash,
        })
    }

    /// Busts a trade: reverses all its transfers.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] if a balance would be out of range.
    pub(crate) fn bust(&mut self, trade: &StandingTrade) -> Result<(), Refusal> {
        let nothing = TradeValue::default();
        self.settle_again(trade, nothing, i64::from(trade.quantity.0))?;
        self.busts.set(trade.match_number.0, NO_PRINT);
        for &Party { firm, shares, .. } in [&trade.buyer, &trade.seller] {
            self.count_shares(firm, shares, -i64::from(trade.quantity.0));
        }
        Ok(())
    }

    /// Corrects the price of a trade and returns the new amounts. `print_number` is the number of
    /// the new print.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] for a price that no trade can have, for the price that the trade has
    /// already, or if a balance would be out of range.
    pub(crate) fn correct(
        &mut self,
        trade: &StandingTrade,
        (price, print_number): (Price, MatchNumber),
    ) -> Result<TradeValue, Refusal> {
        let row = self.instruments.get(trade.instrument.0.into()).expect("it has trades");
        require(row.check_limit(price).is_ok() && price != trade.price, Refusal::Invalid)?;
        let value = notional(price, trade.quantity, trade.scale).ok_or(Refusal::Invalid)?;
        let value = trade.value.at(value);
        self.settle_again(trade, value, 0)?;
        self.busts.set(trade.match_number.0, print_number.0);
        Ok(value)
    }

    /// Changes the transfers of a trade to `value`, and returns `shares` from the buyer to the
    /// seller.
    fn settle_again(
        &mut self,
        trade: &StandingTrade,
        value: TradeValue,
        shares: i64,
    ) -> Result<(), Refusal> {
        let &StandingTrade { value: was, buyer, seller, fee_cash, .. } = trade;
        let back = |was: i64, is: i64| i128::from(was) - i128::from(is);
        let notional = back(was.notional, value.notional);
        let buyer_fee = back(was.buyer_fee, value.buyer_fee);
        let seller_fee = back(was.seller_fee, value.seller_fee);
        let moves = [
            (Some(buyer.cash), notional + buyer_fee),
            (Some(seller.cash), seller_fee - notional),
            (fee_cash, -buyer_fee - seller_fee),
            (Some(buyer.shares), -i128::from(shares)),
            (Some(seller.shares), i128::from(shares)),
        ];
        let moves = moves.map(|(balance, amount)| {
            let Some(balance) = balance else { return Ok(None) };
            let total = i128::from(self.wallet.get(balance).total) + amount;
            require((-TOTAL_MAX..=TOTAL_MAX).contains(&total), Refusal::Invalid)?;
            let amount = i64::try_from(amount).map_err(|_| Refusal::Invalid)?;
            Ok(Some((balance, amount)))
        });
        for moved in &moves {
            (*moved)?;
        }
        for (balance, amount) in moves.into_iter().flatten().flatten() {
            self.wallet.change(balance, amount);
        }
        self.wallet.end_move();
        let change = value.notional - was.notional;
        let none = Activity::default();
        self.count_value(buyer.firm, buyer.cash, Activity { buys: change, bought: change, ..none });
        self.count_value(
            seller.firm,
            seller.cash,
            Activity { sells: change, sold: change, ..none },
        );
        Ok(())
    }

    /// The port, firm and balances of one side of a trade, if they exist and agree with `side`. An
    /// account that traded today has the balances in which the trade was settled.
    fn party(
        &self,
        side: &TradeSide,
        match_number: u64,
        currency: CurrencyId,
        instrument: InstrumentId,
    ) -> Result<Party, Refusal> {
        require(side.in_feed <= 1 && side.reserved == [0; 2], Refusal::Invalid)?;
        require(Liquidity::from_byte(side.liquidity).is_some(), Refusal::Invalid)?;
        let port = self.ports.get(side.port.0).ok_or(Refusal::Unknown)?;
        let account = self.account(side.account).ok_or(Refusal::Unknown)?;
        let owner = self.accounts.get(account).expect("found").firm;
        let traded = port.kind == PortKind::OrderEntry && owner == port.firm;
        require(traded, Refusal::TradeTerms)?;
        // An order is accepted on the day of its trades, and before them.
        let of_the_day = (self.busts.day_start..match_number).contains(&side.order.0);
        require(of_the_day && !side.user_ref_num.is_none(), Refusal::TradeTerms)?;
        let cash = self.wallet.find(account, Asset::Cash(currency)).ok_or(Refusal::TradeTerms)?;
        let shares = self.wallet.find(account, Asset::Shares(instrument));
        let shares = shares.ok_or(Refusal::TradeTerms)?;
        Ok(Party { port: port.id, firm: port.firm, cash, shares })
    }
}

fn is_price(price: Price, tick_size: u64) -> bool {
    (Price(1)..=Price::MAX).contains(&price) && price.0.is_multiple_of(tick_size)
}

fn is_buy(side: &TradeSide) -> bool {
    side.side == Side::Buy.byte()
}

fn require(rule: bool, otherwise: Refusal) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(otherwise) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_corrected_fee_is_proportional_and_at_most_a_tenth_of_the_value() {
        let value = TradeValue { notional: 1_000, buyer_fee: 7, seller_fee: -3 };
        let fees = |notional| {
            let value = value.at(notional);
            (value.buyer_fee, value.seller_fee)
        };
        assert_eq!(fees(1_000), (7, -3));
        assert_eq!(fees(1_999), (13, -5));
        assert_eq!(fees(100), (0, 0));
        // A fee of one unit may be left over from rounding in earlier fills, so it does not give
        // the rate.
        let value = TradeValue { notional: 1, buyer_fee: 1, seller_fee: 0 };
        assert_eq!(value.at(1_000).buyer_fee, 100);
    }

    #[test]
    fn a_trade_has_one_current_print_until_it_is_busted_or_the_day_ends() {
        let mut busts = Busts::new(2, IndexSeed::new([7; IndexSeed::BYTES]));
        busts.start_day(5);
        assert_eq!(busts.check_print(9, 9), Ok(()));
        assert_eq!(busts.check_print(9, 10), Err(Refusal::TradeTerms));
        busts.set(9, 20);
        assert_eq!(busts.check_print(9, 20), Ok(()));
        assert_eq!(busts.check_print(9, 9), Err(Refusal::TradeOver));
        assert_eq!(busts.check_print(10, 20), Err(Refusal::TradeTerms));
        busts.set(10, NO_PRINT);
        // There is no room for another trade, but known ones can change again.
        assert!(!busts.has_room(11) && busts.has_room(9));
        busts.set(9, NO_PRINT);
        for number in [9, 20] {
            assert_eq!(busts.check_print(9, number), Err(Refusal::TradeOver));
        }
        busts.start_day(30);
        assert!(busts.place(9).is_none() && busts.has_room(11));
        assert_eq!(busts.day_start, 30);
    }
}
