//! The day's fee rates, collars and price scales, from which holds and limits are computed.

use foldhash::HashMap;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader, FeeSet};
use rialto_protocol::types::{
    AccountId, CASH_DECIMALS_MAX, Conditions, CurrencyId, FirmCode, FirmId, InstrumentId, RiskKey,
    RiskScope, stored,
};
use serde::{Deserialize, Deserializer, Serialize};

use super::holds::Hold;
use super::{Currency, Ledger};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Tariff {
    instruments: HashMap<InstrumentId, Denomination>,
    firms: HashMap<FirmId, FirmCode>,
    /// A firm's rates override an instrument's, and those override the venue's.
    firm_rates: HashMap<FirmCode, FeeRates>,
    instrument_rates: HashMap<InstrumentId, FeeRates>,
    venue_rates: FeeRates,
    /// In basis points; 0 means that the collar was lifted.
    collars: HashMap<CollarKey, u64>,
}

/// Fee rates, in millionths of the traded value. A negative one is a rebate.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct FeeRates {
    /// For the resting order of a trade.
    pub maker: i32,
    /// For the incoming order of a trade.
    pub taker: i32,
}

/// Converts an instrument's prices to cash.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Denomination {
    pub(super) currency: CurrencyId,
    /// The number of cash units in a price unit.
    #[serde(deserialize_with = "scale")]
    pub(super) scale: i64,
}

fn scale<'de, D: Deserializer<'de>>(input: D) -> Result<i64, D::Error> {
    stored::checked(input, |scale| (0..=10_i64.pow(CASH_DECIMALS_MAX.into())).contains(scale))
}

/// The orders to which a collar applies. A blank field matches all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct CollarKey {
    firm: FirmCode,
    account: AccountId,
    instrument: InstrumentId,
}

impl Tariff {
    pub(super) fn apply(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        currencies: &HashMap<CurrencyId, Currency>,
    ) {
        let instrument = header.instrument;
        match event {
            Event::FirmDefined(e) => {
                self.firms.insert(e.firm, e.code);
            }
            Event::InstrumentDefined(e) => {
                let decimals = currencies.get(&e.currency_id).map_or(0, |known| known.decimals);
                let scale = 10_i64.saturating_pow(decimals.saturating_sub(e.price_decimals).into());
                self.instruments
                    .insert(instrument, Denomination { currency: e.currency_id, scale });
            }
            Event::FeeSet(e) => self.set_rates(e, instrument),
            Event::FeeRemoved(e) if e.scope == RiskScope::Firm.byte() => {
                self.firm_rates.remove(&e.firm);
            }
            Event::FeeRemoved(_) => {
                self.instrument_rates.remove(&instrument);
            }
            Event::RiskLimitSet(e) if e.key == RiskKey::Collar.byte() => {
                let key = CollarKey { firm: e.firm, account: e.account, instrument };
                self.collars.insert(key, e.value);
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

    /// The hold of an order that a firm enters now.
    pub(super) fn hold(&self, firm: FirmId, instrument: InstrumentId) -> Hold {
        let denomination = self.instruments.get(&instrument).copied().unwrap_or_default();
        Hold::new(denomination, self.rates(firm, instrument).maker)
    }

    fn set_rates(&mut self, event: &FeeSet, instrument: InstrumentId) {
        let rates = FeeRates { maker: event.maker_rate, taker: event.taker_rate };
        match RiskScope::from_byte(event.scope) {
            Some(RiskScope::Firm) => {
                self.firm_rates.insert(event.firm, rates);
            }
            Some(RiskScope::Symbol) => {
                self.instrument_rates.insert(instrument, rates);
            }
            _ => self.venue_rates = rates,
        }
    }

    fn rates(&self, firm: FirmId, instrument: InstrumentId) -> FeeRates {
        let of_firm = self.firms.get(&firm).and_then(|code| self.firm_rates.get(code));
        let rates = of_firm.or_else(|| self.instrument_rates.get(&instrument));
        rates.copied().unwrap_or(self.venue_rates)
    }

    /// The tightest collar that applies to an account's orders in an instrument.
    fn collar(&self, firm: FirmCode, account: AccountId, instrument: InstrumentId) -> Option<u64> {
        let venue = CollarKey {
            firm: FirmCode::BLANK,
            account: AccountId::NONE,
            instrument: InstrumentId::NONE,
        };
        let owners = [venue, CollarKey { firm, ..venue }, CollarKey { account, ..venue }];
        let keys = owners.into_iter().flat_map(|key| [key, CollarKey { instrument, ..key }]);
        keys.filter_map(|key| self.collars.get(&key).copied()).filter(|bps| *bps != 0).min()
    }
}

impl Ledger {
    /// The rates that a firm pays in an instrument.
    #[must_use]
    pub fn fee_rates(&self, firm: FirmId, instrument: InstrumentId) -> FeeRates {
        self.tariff.rates(firm, instrument)
    }

    /// The basis points from the stop price to the limit that a stop-market order would get now.
    /// `None` before version 6 of the rules.
    #[must_use]
    pub fn protection_bps(&self, account: AccountId, instrument: InstrumentId) -> Option<u64> {
        if !self.rules.stops_have_protection() {
            return None;
        }
        let firm = *self.tariff.firms.get(&self.account(account)?.firm)?;
        let collar = self.tariff.collar(firm, account, instrument);
        Some(collar.unwrap_or(Conditions::PROTECTION_BPS.into()))
    }
}
