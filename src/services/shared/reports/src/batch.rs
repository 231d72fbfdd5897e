//! The rows of one transaction. Where several events change the same row, such as a balance or a
//! candle, they are merged here, and the database then merges the result with the row it has.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use foldhash::HashMap;
use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::Flow;
use rialto_protocol::types::{
    AccountId, CurrencyId, FirmCode, FirmId, InstrumentId, MatchNumber, Nanos, PortId, Price,
    Quantity,
};

use crate::cell::Row;
use crate::rows::{
    AccountRow, AmendedRow, AmendmentRow, AuditRow, BalanceRow, CandleRow, ConditionsRow,
    CoverageRow, CurrencyRow, DayPricesRow, DayRow, ExecutionRow, FirmRow, IdentifierRow,
    InstrumentRow, IsinRow, LastPriceRow, LeiRow, LotsRow, OmittedFirmRow, OmittedOrdersRow,
    OptionsRow, OrderEventRow, OrderRow, PortRow, RejectRow, SymbolRow, TickStepRow, TradeRow,
    TransferRow,
};

/// The values of the columns `currency` and `instrument` for an asset.
pub(crate) const fn columns_of(asset: Asset) -> (CurrencyId, InstrumentId) {
    match asset {
        Asset::Cash(currency) => (currency, InstrumentId::NONE),
        Asset::Shares(instrument) => (CurrencyId::NONE, instrument),
    }
}

/// The rows of a transaction.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) days: BTreeMap<u64, DayRow>,
    pub(crate) currencies: BTreeMap<CurrencyId, CurrencyRow>,
    pub(crate) firms: BTreeMap<FirmId, FirmRow>,
    pub(crate) ports: BTreeMap<PortId, PortRow>,
    pub(crate) accounts: BTreeMap<AccountId, AccountRow>,
    pub(crate) instruments: BTreeMap<InstrumentId, InstrumentRow>,
    pub(crate) tick_steps: BTreeMap<(u8, Price), TickStepRow>,
    pub(crate) day_prices: BTreeMap<(InstrumentId, u64), DayPricesRow>,
    pub(crate) symbols: BTreeMap<(InstrumentId, u64), SymbolRow>,
    pub(crate) isins: BTreeMap<(InstrumentId, u64), IsinRow>,
    pub(crate) leis: BTreeMap<(FirmCode, u64), LeiRow>,
    pub(crate) orders: Vec<OrderRow>,
    pub(crate) options: Vec<OptionsRow>,
    pub(crate) conditions: Vec<ConditionsRow>,
    pub(crate) identifiers: Vec<IdentifierRow>,
    pub(crate) order_events: Vec<OrderEventRow>,
    pub(crate) rejects: Vec<RejectRow>,
    pub(crate) executions: Vec<ExecutionRow>,
    pub(crate) trades: Vec<TradeRow>,
    pub(crate) amendments: Vec<AmendmentRow>,
    pub(crate) transfers: Vec<TransferRow>,
    pub(crate) audit: Vec<AuditRow>,
    pub(crate) amended: BTreeMap<MatchNumber, AmendedRow>,
    pub(crate) omitted_firms: Vec<OmittedFirmRow>,
    /// These four come from whole days, not from the extractor.
    pub(crate) omitted_orders: Vec<OmittedOrdersRow>,
    pub(crate) lots: Vec<LotsRow>,
    pub(crate) last_prices: Vec<LastPriceRow>,
    pub(crate) coverage: Option<CoverageRow>,
    /// By account, currency, instrument and day. Each side of a trade changes four of them, so they
    /// are found by hash.
    balances: HashMap<(AccountId, CurrencyId, InstrumentId, u64), BalanceRow>,
    pub(crate) candles: BTreeMap<(InstrumentId, Nanos, u64), CandleRow>,
}

/// Receives the rows of a batch, table by table.
pub(crate) trait Tables {
    type Error;

    fn rows<'a, R: Row + 'a>(
        &mut self,
        rows: impl ExactSizeIterator<Item = &'a R>,
    ) -> Result<(), Self::Error>;
}

impl Batch {
    /// Passes all rows to `tables`.
    pub(crate) fn write<T: Tables>(&self, tables: &mut T) -> Result<(), T::Error> {
        tables.rows(self.days.values())?;
        tables.rows(self.currencies.values())?;
        tables.rows(self.firms.values())?;
        tables.rows(self.ports.values())?;
        tables.rows(self.accounts.values())?;
        tables.rows(self.instruments.values())?;
        tables.rows(self.tick_steps.values())?;
        tables.rows(self.day_prices.values())?;
        tables.rows(self.symbols.values())?;
        tables.rows(self.isins.values())?;
        tables.rows(self.leis.values())?;
        self.write_events(tables)?;
        tables.rows(self.amended.values())?;
        tables.rows(self.omitted_firms.iter())?;
        tables.rows(self.omitted_orders.iter())?;
        tables.rows(self.lots.iter())?;
        tables.rows(self.last_prices.iter())?;
        tables.rows(self.coverage.iter())?;
        // Sorted, because a database then finds them near each other.
        let mut balances: Vec<_> = self.balances.iter().collect();
        balances.sort_unstable_by_key(|(key, _)| **key);
        tables.rows(balances.iter().map(|(_, row)| *row))?;
        tables.rows(self.candles.values())
    }

    /// Passes on the rows that belong to a single event and never change.
    pub(crate) fn write_events<T: Tables>(&self, tables: &mut T) -> Result<(), T::Error> {
        tables.rows(self.orders.iter())?;
        tables.rows(self.options.iter())?;
        tables.rows(self.conditions.iter())?;
        tables.rows(self.identifiers.iter())?;
        tables.rows(self.order_events.iter())?;
        tables.rows(self.rejects.iter())?;
        tables.rows(self.executions.iter())?;
        tables.rows(self.trades.iter())?;
        tables.rows(self.amendments.iter())?;
        tables.rows(self.transfers.iter())?;
        tables.rows(self.audit.iter())
    }

    /// The changes of balances.
    pub(crate) fn balances(&self) -> impl Iterator<Item = &BalanceRow> {
        self.balances.values()
    }

    /// Removes all rows.
    pub(crate) fn clear(&mut self) {
        self.clear_events();
        self.days.clear();
        self.currencies.clear();
        self.firms.clear();
        self.ports.clear();
        self.accounts.clear();
        self.instruments.clear();
        self.tick_steps.clear();
        self.day_prices.clear();
        self.symbols.clear();
        self.isins.clear();
        self.leis.clear();
        self.amended.clear();
        self.omitted_firms.clear();
        self.balances.clear();
        self.candles.clear();
    }

    /// Removes the rows that belong to a single event.
    pub(crate) fn clear_events(&mut self) {
        self.orders.clear();
        self.options.clear();
        self.conditions.clear();
        self.identifiers.clear();
        self.order_events.clear();
        self.rejects.clear();
        self.executions.clear();
        self.trades.clear();
        self.amendments.clear();
        self.transfers.clear();
        self.audit.clear();
    }

    /// Records a balance that an event states, after a transfer of `change` or at the start of a
    /// day.
    pub(crate) fn state(
        &mut self,
        (account, asset, day): (AccountId, Asset, u64),
        change: i64,
        balance: i64,
    ) {
        // The opening balance counts only in a new row. The start of a day states every balance
        // that is not zero, before any trade.
        let opening = balance.wrapping_sub(change);
        self.balance((account, asset, day), opening).transferred += change;
    }

    /// Records that a trade or a fee changes a balance by `amount`.
    pub(crate) fn flow(
        &mut self,
        key: (AccountId, Asset, u64),
        flow: Flow,
        amount: i64,
    ) -> Result<(), String> {
        let row = self.balance(key, 0);
        let part = match flow {
            Flow::Trade => &mut row.traded,
            Flow::Fee => &mut row.fees,
        };
        let sum = part.checked_add(amount);
        *part = sum.ok_or_else(|| format!("a balance of account {} is out of range", key.0))?;
        Ok(())
    }

    fn balance(
        &mut self,
        (account, asset, day): (AccountId, Asset, u64),
        opening: i64,
    ) -> &mut BalanceRow {
        let (currency, instrument) = columns_of(asset);
        self.balances.entry((account, currency, instrument, day)).or_insert_with(|| BalanceRow {
            account,
            currency,
            instrument,
            day,
            opening,
            ..BalanceRow::default()
        })
    }

    /// Adds a trade to the candle of its minute.
    pub(crate) fn add_to_candle(
        &mut self,
        (instrument, time, day): (InstrumentId, Nanos, u64),
        price: Price,
        quantity: Quantity,
        notional: i64,
    ) {
        const MINUTE: u64 = 60 * Nanos::SECOND.0;
        let time = Nanos(time.0 - time.0 % MINUTE);
        let volume = quantity.0.into();
        match self.candles.entry((instrument, time, day)) {
            Entry::Vacant(entry) => {
                let open = price;
                let high = price;
                let low = price;
                let close = price;
                let trades = 1;
                entry.insert(CandleRow {
                    instrument,
                    time,
                    day,
                    open,
                    high,
                    low,
                    close,
                    volume,
                    notional,
                    trades,
                });
            }
            Entry::Occupied(mut entry) => {
                let candle = entry.get_mut();
                candle.high = candle.high.max(price);
                candle.low = candle.low.min(price);
                candle.close = price;
                candle.volume += volume;
                candle.notional += notional;
                candle.trades += 1;
            }
        }
    }
}
