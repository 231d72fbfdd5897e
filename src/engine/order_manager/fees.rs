//! Fees that each side of a trade pays to the fee account, or rebates that it receives.
//!
//! The fee of a fill is the fee of everything that the order has traded so far, rounded down to a
//! unit of the currency, less what was already charged. So an order pays the same fee however many
//! fills it has. Rebates are computed in the same way. Each order loses less than one unit by
//! rounding. An order has one rate while it is incoming and another once it rests, both set when it
//! is entered, and the fee is computed separately for each. A Replace starts again. In an auction
//! all orders count as resting.
//!
//! A buy holds the fee of all shares that it may still buy at its limit, at the higher of its two
//! rates, computed by the same function. A sale pays its fee out of the proceeds. So there is
//! always enough for the fee: the rounded parts never add up to more than the rounded whole. Only
//! the fee account may be in debt, if rebates exceed fees; it belongs to the exchange.

use rialto_protocol::types::command::Fee;
use rialto_protocol::types::{AccountId, CurrencyId, FirmId, InstrumentId, Refusal, RiskScope};
use serde::{Deserialize, Serialize};

use super::table::name_key;
use super::{Asset, BalanceId, Firm, Instrument, OrderManager};

/// The highest rate: ten per cent, so that the proceeds of a fill always exceed its fee.
const RATE_MAX: i32 = 100_000;
const MILLION: i64 = 1_000_000;

/// Fee rates, in millionths of the traded value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rates {
    /// The rate of resting orders; negative for a rebate.
    pub maker: i32,
    /// The rate of incoming orders.
    pub taker: i32,
}

impl Rates {
    pub(super) fn are_sound(self) -> bool {
        (-RATE_MAX..=RATE_MAX).contains(&self.maker) && (0..=RATE_MAX).contains(&self.taker)
    }
}

/// The fee account, and the rates of firms and symbols without their own.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Fees {
    /// Dense number of the fee account, 0 = none: then there are no fees.
    account: u32,
    /// The fee account's cash balances, by currency.
    #[serde(skip)]
    balances: Vec<BalanceId>,
    rates: Rates,
}

/// Computes the fees of an order at one rate.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct FeeMeter {
    rate: i32,
    /// The part of the fee that is not charged yet, in millionths of a currency unit: less than one
    /// unit.
    remainder: u32,
}

impl Fees {
    pub(super) const fn account(&self) -> u32 {
        self.account
    }

    pub(super) fn is_sound(&self) -> bool {
        self.rates.are_sound() && (self.account != 0 || self.rates == Rates::default())
    }

    /// The fee rates of a firm's orders in an instrument.
    pub(super) fn rates(&self, firm: &Firm, instrument: &Instrument) -> Rates {
        firm.rates.or(instrument.rates).unwrap_or(self.rates)
    }
}

impl FeeMeter {
    pub(crate) const fn new(rate: i32) -> Self {
        Self { rate, remainder: 0 }
    }

    /// These rates, but none above the one for which this meter holds cash.
    pub(super) fn cap(self, Rates { maker, taker }: Rates) -> Rates {
        Rates { maker: maker.min(self.rate.max(0)), taker: taker.min(self.rate.max(0)) }
    }

    /// Whether the values are in range. Snapshots are checked with it.
    pub(crate) fn is_sound(self) -> bool {
        (-RATE_MAX..=RATE_MAX).contains(&self.rate) && i64::from(self.remainder) < MILLION
    }

    pub(super) const fn is_free(self) -> bool {
        self.rate == 0
    }

    /// The fee of a fill; negative for a rebate.
    pub(crate) fn charge(&mut self, value: i64) -> i64 {
        let (fee, remainder) = self.owed(value);
        self.remainder = remainder;
        if self.rate < 0 { -fee } else { fee }
    }

    /// The highest fee of fills with this total value.
    #[inline(always)]
    pub(crate) fn hold(self, value: i64) -> i64 {
        if self.rate > 0 { self.owed(value).0 } else { 0 }
    }

    #[inline(always)]
    fn owed(self, value: i64) -> (i64, u32) {
        if self.rate == 0 {
            return (0, 0);
        }
        let rate = i64::from(self.rate.unsigned_abs());
        let remainder = i64::from(self.remainder);
        let owed = value.checked_mul(rate).and_then(|owed| owed.checked_add(remainder));
        let (fee, remainder) = if let Some(owed) = owed {
            (owed / MILLION, owed % MILLION)
        } else {
            // 128-bit division is slower by some 20 ns, so it is used only if 64 bits overflow.
            let owed = i128::from(value) * i128::from(rate) + i128::from(remainder);
            let fee = i64::try_from(owed / i128::from(MILLION)).expect("a tenth of the value");
            (fee, i64::try_from(owed % i128::from(MILLION)).expect("less than a million"))
        };
        (fee, u32::try_from(remainder).expect("less than a million"))
    }
}

/// The subject for which fees were set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FeePayer {
    Venue,
    Firm(FirmId),
    Symbol(InstrumentId),
}

impl OrderManager {
    /// Sets fees, and returns what they were set for.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] for a rate out of range, an unsupported scope, or a name that the scope
    /// does not use; [`Refusal::Unknown`] for a name that does not exist, or if there is no fee
    /// account yet; [`Refusal::Capacity`] if there is no room for the fee account's balances.
    pub(crate) fn set_fee(&mut self, fee: &Fee) -> Result<FeePayer, Refusal> {
        let &Fee { symbol, account, firm, maker_rate: maker, taker_rate: taker, .. } = fee;
        let rates = Rates { maker, taker };
        require(rates.are_sound())?;
        let is_blank = |bytes: &[u8]| {
            bytes.iter().all(|&byte| byte == 0) || bytes.iter().all(|&byte| byte == b' ')
        };
        let scope = RiskScope::from_byte(fee.scope).ok_or(Refusal::Invalid)?;
        require(scope == RiskScope::Venue || account.is_none())?;
        require(scope == RiskScope::Firm || is_blank(&firm.0))?;
        require(scope == RiskScope::Symbol || is_blank(&symbol.0))?;
        match scope {
            RiskScope::Venue => {
                let account = self.account(account).ok_or(Refusal::Unknown)?;
                let currencies = (1..=self.currencies.len()).map(currency);
                let assets: Vec<_> = currencies.map(Asset::Cash).collect();
                if !self.wallet.has_room(account, &assets) {
                    return Err(Refusal::Capacity);
                }
                self.fees.account = account;
                self.fees.rates = rates;
                self.open_fee_balances();
                Ok(FeePayer::Venue)
            }
            RiskScope::Firm => {
                let id = self.firms.find(name_key(&firm.0)).ok_or(Refusal::Unknown)?;
                require_known(self.fees.account != 0)?;
                let row = self.firms.get_mut(id).expect("found");
                row.rates = Some(rates);
                Ok(FeePayer::Firm(row.id))
            }
            RiskScope::Symbol => {
                let id = self.instruments.find(name_key(&symbol.0)).ok_or(Refusal::Unknown)?;
                require_known(self.fees.account != 0)?;
                let row = self.instruments.get_mut(id).expect("found");
                row.rates = Some(rates);
                Ok(FeePayer::Symbol(row.id))
            }
            _ => Err(Refusal::Invalid),
        }
    }

    /// The fee account and the venue's rates; `None` if there are no fees.
    pub(crate) fn venue_fees(&self) -> Option<(AccountId, Rates)> {
        Some((self.accounts.get(self.fees.account)?.id, self.fees.rates))
    }

    /// Whether the fee account has room for a balance in another currency.
    pub(super) fn has_room_for_fees(&self, currency: CurrencyId) -> bool {
        self.fees.account == 0 || self.wallet.has_room(self.fees.account, &[Asset::Cash(currency)])
    }

    /// Opens the fee account's balances in all currencies. Balance numbers are only valid for the
    /// day.
    ///
    /// # Panics
    /// If there is no room. It was checked when the fee account was set and when each currency was
    /// defined.
    pub(crate) fn open_fee_balances(&mut self) {
        self.fees.balances.clear();
        if self.fees.account == 0 {
            return;
        }
        for id in 1..=self.currencies.len() {
            let cash = Asset::Cash(currency(id));
            let balance = self.wallet.open(self.fees.account, cash);
            self.fees.balances.push(balance.expect("there is room for it"));
        }
    }

    /// The fee account's balance in a currency, `None` if there are no fees.
    pub(crate) fn fee_cash(&self, currency: CurrencyId) -> Option<BalanceId> {
        self.fees.balances.get(usize::from(currency.0).checked_sub(1)?).copied()
    }
}

fn currency(id: u32) -> CurrencyId {
    CurrencyId(u16::try_from(id).expect("capacities are u16"))
}

fn require(rule: bool) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(Refusal::Invalid) }
}

fn require_known(rule: bool) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(Refusal::Unknown) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn fractions_of_a_unit_are_charged_once_they_add_up_to_one() {
        // 0.3 basis points of 1.1111, with four decimals: a third of a unit.
        let mut meter = FeeMeter::new(30);
        let fees: Vec<_> = (0..6).map(|_| meter.charge(11_111)).collect();
        assert_eq!(fees, [0, 0, 0, 1, 0, 0]);
        let mut rebate = FeeMeter::new(-30);
        let rebates: Vec<_> = (0..4).map(|_| rebate.charge(11_111)).collect();
        assert_eq!((rebates, rebate.hold(i64::MAX)), (vec![0, 0, 0, -1], 0));
    }

    proptest! {
        #[test]
        fn the_fee_does_not_depend_on_the_number_of_fills(
            rate in -RATE_MAX..=RATE_MAX,
            values in prop::collection::vec(1_i64..1 << 50, 1..50),
        ) {
            let (mut meter, mut total, mut charged) = (FeeMeter::new(rate), 0_i128, 0_i128);
            for value in values {
                total += i128::from(value);
                charged += i128::from(meter.charge(value));
                prop_assert_eq!(charged, total * i128::from(rate) / i128::from(MILLION));
            }
        }

        #[test]
        fn a_hold_covers_the_fee_of_every_fill_and_the_hold_of_the_rest(
            taker in 0..=RATE_MAX,
            maker in -RATE_MAX..=RATE_MAX,
            parts in prop::collection::vec((1_i64..1 << 50, 0_i64..1 << 20), 1..50),
            upcoming in 0_usize..50,
        ) {
            // Each part has a value at the limit, and traded for `less` under that.
            let mut left: i64 = parts.iter().map(|part| part.0).sum();
            let mut held = FeeMeter::new(taker.max(maker)).hold(left);
            let mut meter = FeeMeter::new(taker);
            for (number, (value, less)) in parts.into_iter().enumerate() {
                if number == upcoming {
                    meter = FeeMeter::new(maker);
                    prop_assert!(meter.hold(left) <= held);
                    held = meter.hold(left);
                }
                left -= value;
                let fee = meter.charge((value - less).max(1));
                prop_assert!(fee.max(0) <= held);
                held -= fee.max(0);
                if number >= upcoming {
                    prop_assert!(meter.hold(left) <= held);
                    held = meter.hold(left);
                }
            }
        }

        #[test]
        fn a_sale_never_pays_more_than_it_brings(
            rate in 0..=RATE_MAX,
            values in prop::collection::vec(1_i64..100, 1..100),
        ) {
            let mut meter = FeeMeter::new(rate);
            for value in values {
                prop_assert!(meter.charge(value) <= value);
            }
        }
    }
}
