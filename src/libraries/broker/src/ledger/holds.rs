//! The cash and shares that open orders hold. No event states them, so they are computed by the
//! engine's rule: a sale holds its open shares, and a buy their value at its limit plus the fee
//! that they would cost as a resting order.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{
    AccountId, Conditions, CurrencyId, FirmCode, FirmId, InstrumentId, OrderRef, Price, RiskKey,
    RiskScope,
};
use serde::{Deserialize, Serialize};

use super::{Currency, Ledger, Order};

/// Fee rates are in millionths of the traded value.
const MILLION: i128 = 1_000_000;

/// The day's definitions that determine a hold.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Tariff {
    /// Each instrument's currency, and the number of its cash units in a price unit.
    instruments: HashMap<InstrumentId, (CurrencyId, i64)>,
    firms: HashMap<FirmId, FirmCode>,
    /// Maker and taker rates. A firm's precede an instrument's, and those precede the venue's.
    firm_rates: HashMap<FirmCode, [i32; 2]>,
    instrument_rates: HashMap<InstrumentId, [i32; 2]>,
    venue_rate: [i32; 2],
    /// In basis points, 0 = lifted. A blank part of the key stands for all.
    collars: HashMap<(FirmCode, AccountId, InstrumentId), u64>,
}

/// How one order's hold is computed. An order keeps the rate with which it was entered.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Hold {
    currency: CurrencyId,
    scale: i64,
    /// The maker rate; 0 for a rebate, which holds nothing.
    rate: i32,
    /// The fee of earlier fills that rounding has not charged yet, in millionths of a cash unit.
    remainder: u32,
    /// The price that a stop order holds, or a market buy for an auction.
    pub(super) price: Option<Price>,
}

/// The sums of an account's holds.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Held {
    cash: BTreeMap<CurrencyId, i128>,
    shares: BTreeMap<InstrumentId, i64>,
    /// Open market buys. They are not in `cash`, because before version 6 of the rules no event
    /// has the price that they hold.
    unpriced: BTreeSet<OrderRef>,
}

impl Tariff {
    pub(super) fn learn(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        currencies: &HashMap<CurrencyId, Currency>,
    ) {
        match event {
            Event::FirmDefined(e) => drop(self.firms.insert(e.firm, e.code)),
            Event::InstrumentDefined(e) => {
                let decimals = currencies.get(&e.currency_id).map_or(0, |known| known.decimals);
                let scale = 10_i64.saturating_pow(decimals.saturating_sub(e.price_decimals).into());
                self.instruments.insert(header.instrument, (e.currency_id, scale));
            }
            Event::FeeSet(e) => match RiskScope::from_byte(e.scope) {
                Some(RiskScope::Firm) => {
                    self.firm_rates.insert(e.firm, [e.maker_rate, e.taker_rate]);
                }
                Some(RiskScope::Symbol) => {
                    self.instrument_rates.insert(header.instrument, [e.maker_rate, e.taker_rate]);
                }
                _ => self.venue_rate = [e.maker_rate, e.taker_rate],
            },
            Event::FeeRemoved(e) if e.scope == RiskScope::Firm.byte() => {
                self.firm_rates.remove(&e.firm);
            }
            Event::FeeRemoved(_) => drop(self.instrument_rates.remove(&header.instrument)),
            Event::RiskLimitSet(e) if e.key == RiskKey::Collar.byte() => {
                self.collars.insert((e.firm, e.account, header.instrument), e.value);
            }
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined PortDefined AccountDefined
                BalanceChanged TradingAction RiskLimitSet CalendarSet PriceBandSet SharesSplit
                TimeZoneSet ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered
                Modified Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    fn rates(&self, firm: FirmId, instrument: InstrumentId) -> [i32; 2] {
        let of_firm = self.firms.get(&firm).and_then(|code| self.firm_rates.get(code));
        let rate = of_firm.or_else(|| self.instrument_rates.get(&instrument));
        rate.copied().unwrap_or(self.venue_rate)
    }

    /// The hold of an order that a firm enters now.
    pub(super) fn hold(&self, firm: FirmId, instrument: InstrumentId) -> Hold {
        let (currency, scale) = self.instruments.get(&instrument).copied().unwrap_or_default();
        Hold {
            currency,
            scale,
            rate: self.rates(firm, instrument)[0].max(0),
            remainder: 0,
            price: None,
        }
    }
}

impl Hold {
    /// Notes a fill of this cash value that paid the maker rate.
    pub(super) fn charge(&mut self, notional: i64) {
        let remainder = self.owed(notional.into()).rem_euclid(MILLION);
        self.remainder = u32::try_from(remainder).expect("less than a million");
    }

    /// The cash that a buy holds for `shares` at `price`.
    fn cash(&self, price: Price, shares: u32) -> i128 {
        let value = i128::from(price.0) * i128::from(shares) * i128::from(self.scale);
        value + self.owed(value) / MILLION
    }

    fn owed(&self, value: i128) -> i128 {
        value.saturating_mul(self.rate.into()).saturating_add(self.remainder.into())
    }
}

impl Held {
    /// Adds what an order holds in its present state.
    pub(super) fn add(&mut self, order: &Order, hold: &Hold) {
        self.count(order, hold, 1);
    }

    /// Takes back what [`Held::add`] added for an order in the same state.
    pub(super) fn remove(&mut self, order: &Order, hold: &Hold) {
        self.count(order, hold, -1);
    }

    fn count(&mut self, order: &Order, hold: &Hold, sign: i8) {
        if order.leaves == 0 {
            return;
        }
        if !order.is_buy {
            let shares = i64::from(sign) * i64::from(order.leaves);
            *self.shares.entry(order.instrument).or_default() += shares;
        } else if let Some(price) =
            hold.price.or((order.price != Price::MARKET).then_some(order.price))
        {
            let cash = i128::from(sign) * hold.cash(price, order.leaves);
            *self.cash.entry(hold.currency).or_default() += cash;
        } else if sign > 0 {
            self.unpriced.insert(order.reference);
        } else {
            self.unpriced.remove(&order.reference);
        }
    }
}

impl Ledger {
    /// A firm's maker and taker rates, in millionths of the traded value.
    #[must_use]
    pub fn fee_rates(&self, firm: FirmId, instrument: InstrumentId) -> [i32; 2] {
        self.tariff.rates(firm, instrument)
    }

    /// The basis points from the stop price to the limit that a stop-market order would get now.
    /// `None` before version 6 of the rules.
    #[must_use]
    pub fn protection_bps(&self, account: AccountId, instrument: InstrumentId) -> Option<u64> {
        let firm = *self.tariff.firms.get(&self.account(account)?.firm)?;
        let (any_firm, any_account) = (FirmCode::BLANK, AccountId::NONE);
        let owners = [(any_firm, any_account), (firm, any_account), (any_firm, account)];
        let keys = owners.map(|it| [InstrumentId::NONE, instrument].map(|id| (it.0, it.1, id)));
        let set = keys.iter().flatten().filter_map(|key| self.tariff.collars.get(key).copied());
        let bps = set.filter(|bps| *bps != 0).min().unwrap_or(Conditions::PROTECTION_BPS.into());
        self.rules.stops_have_protection().then_some(bps)
    }

    /// The cash that an account's open orders hold, in units of the currency. `cap` gives the price
    /// at which a market buy that waits for an auction holds cash, if the log does not state it.
    #[must_use]
    pub fn held_cash(
        &self,
        account: AccountId,
        currency: CurrencyId,
        cap: impl Fn(InstrumentId) -> Price,
    ) -> i128 {
        let Some(held) = self.account(account).map(|account| &account.held) else { return 0 };
        let unpriced = held.unpriced.iter().filter_map(|order| self.orders.get(order));
        let unpriced = unpriced
            .filter(|entry| entry.hold.currency == currency)
            .map(|entry| entry.hold.cash(cap(entry.order.instrument), entry.order.leaves));
        held.cash.get(&currency).copied().unwrap_or(0) + unpriced.sum::<i128>()
    }

    /// The shares that an account's open orders hold.
    #[must_use]
    pub fn held_shares(&self, account: AccountId, instrument: InstrumentId) -> i64 {
        let held = self.account(account).and_then(|account| account.held.shares.get(&instrument));
        held.copied().unwrap_or(0)
    }
}
