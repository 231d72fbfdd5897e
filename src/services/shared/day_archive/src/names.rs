//! Names of firms, ports, instruments and currencies, by the numbers that records have for them. A
//! number is only valid within one log.

use std::collections::BTreeMap;

use rialto_protocol::events;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, CurrencyId, FirmId, InstrumentId, PortId};
use serde::{Deserialize, Serialize};

use crate::table::Text;

/// A name, and the number of decimals of its amounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Named {
    pub(crate) name: Text,
    pub(crate) decimals: i64,
}

/// The names of everything that was defined.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Names {
    /// Names by number. Number 0 is never used.
    currencies: Vec<Named>,
    firms: Vec<Named>,
    ports: Vec<Named>,
    instruments: Vec<Named>,
    /// Firm of each account.
    accounts: BTreeMap<u32, Text>,
    /// Texts of single characters, by byte.
    #[serde(skip, default = "characters")]
    characters: Vec<Text>,
}

impl Names {
    pub(crate) fn new() -> Self {
        let nothing = || vec![Named::default()];
        Self {
            currencies: nothing(),
            firms: nothing(),
            ports: nothing(),
            instruments: nothing(),
            accounts: BTreeMap::new(),
            characters: characters(),
        }
    }

    /// Records the name in a definition. Other events are ignored.
    pub(crate) fn learn(&mut self, event: &Event<'_>) {
        let named = |bytes: &[u8], decimals: u8| {
            let name = Text::of_record(bytes);
            Named { name, decimals: decimals.into() }
        };
        match event {
            Event::CurrencyDefined(defined) => put(
                &mut self.currencies,
                defined.currency.0.into(),
                named(&defined.code.0, defined.cash_decimals),
            ),
            Event::FirmDefined(defined) => {
                put(&mut self.firms, defined.firm.0.into(), named(&defined.code.0, 0));
            }
            Event::PortDefined(defined) => {
                put(&mut self.ports, defined.port.0 as usize, named(&defined.name.0, 0));
            }
            Event::InstrumentDefined(defined) => put(
                &mut self.instruments,
                defined.header.instrument.0.into(),
                named(&defined.symbol.0, defined.price_decimals),
            ),
            Event::AccountDefined(defined) => {
                self.accounts.insert(defined.account.0, Text::of_record(&defined.firm.0));
            }
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated BalanceChanged TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Accepted Rested Executed
                Canceled Rejected Replaced Reduced Restated SelfMatchCanceled MassCanceled
                CrossTraded Indication TradeBusted TradeCorrected CancelRejected FillBusted
                FillCorrected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
                ActionNoted IssueDefined
            } => {}
        }
    }

    pub(crate) fn currency(&self, id: CurrencyId) -> Result<&Named, String> {
        self.currencies.get(usize::from(id.0)).ok_or_else(|| format!("no currency has number {id}"))
    }

    pub(crate) fn firm(&self, id: FirmId) -> Result<Text, String> {
        let found = self.firms.get(usize::from(id.0)).map(|firm| firm.name.clone());
        found.ok_or_else(|| format!("no firm has number {id}"))
    }

    pub(crate) fn port(&self, id: PortId) -> Result<Text, String> {
        let found = self.ports.get(id.0 as usize).map(|port| port.name.clone());
        found.ok_or_else(|| format!("no port has number {id}"))
    }

    pub(crate) fn instrument(&self, id: InstrumentId) -> Result<&Named, String> {
        let found = self.instruments.get(usize::from(id.0));
        found.ok_or_else(|| format!("no instrument has number {id}"))
    }

    /// Price decimals of the instrument with this symbol; 0 if there is none.
    pub(crate) fn price_decimals(&self, symbol: &Text) -> i64 {
        let found = self.instruments.iter().find(|named| named.name == *symbol);
        found.map_or(0, |named| named.decimals)
    }

    pub(crate) fn firm_of_account(&self, account: AccountId) -> Result<Text, String> {
        let found = self.accounts.get(&account.0).cloned();
        found.ok_or_else(|| format!("account {account} was never opened"))
    }

    /// The text of a single character; empty for zero.
    pub(crate) fn character(&self, byte: u8) -> Text {
        self.characters[usize::from(byte)].clone()
    }
}

fn characters() -> Vec<Text> {
    (0..=u8::MAX).map(|byte| Text::of_record(&[byte])).collect()
}

fn put(table: &mut Vec<Named>, number: usize, named: Named) {
    if table.len() <= number {
        table.resize(number + 1, Named::default());
    }
    table[number] = named;
}
