//! Turns events into rows. Each event gives at most a few rows. Kept between events are only names,
//! balances, the first side of a fill, and an incomplete bust or correction.

mod busts;
mod fills;
mod orders;

use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::{Origin, Trades};
use rialto_protocol::events;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, AssetKind, Nanos};
use serde::{Deserialize, Serialize};

use crate::ArchiveError;
use crate::ledger::Ledger;
use crate::manifest::FileEntry;
use crate::names::{Named, Names};
use crate::rows::BalanceRow;
use crate::table::{Text, Time};
use crate::tables::Tables;

/// Turns the events of a day into rows.
#[derive(Debug)]
pub(crate) struct Extractor {
    tables: Tables,
    names: Names,
    ledger: Ledger,
    trades: Trades,
    actions: Actions,
}

/// The state that one part of a day leaves to the next.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Known {
    names: Names,
    ledger: Ledger,
    fee_account: AccountId,
}

impl Known {
    pub(crate) fn at_start(names: Names) -> Self {
        Self { names, ledger: Ledger::default(), fee_account: AccountId::NONE }
    }
}

/// Why the rows of an event cannot be written.
#[derive(Debug)]
pub(crate) enum Refused {
    /// The event is inconsistent.
    Event(String),
    /// The archive cannot be written.
    Archive(ArchiveError),
}

impl From<String> for Refused {
    fn from(what: String) -> Self {
        Self::Event(what)
    }
}

impl From<ArchiveError> for Refused {
    fn from(error: ArchiveError) -> Self {
        Self::Archive(error)
    }
}

impl Extractor {
    pub(crate) fn new(tables: Tables, Known { names, ledger, fee_account }: Known) -> Self {
        Self { tables, names, ledger, trades: Trades::new(fee_account), actions: Actions::new() }
    }

    /// Whether no trade lacks an event, so that a part can end here.
    pub(crate) const fn is_between_trades(&self) -> bool {
        self.trades.are_complete()
    }

    /// Ends a part. Returns the files of all tables, and what the next part needs.
    pub(crate) fn finish(self) -> Result<(Vec<FileEntry>, Known), ArchiveError> {
        let Self { tables, names, ledger, trades, .. } = self;
        Ok((tables.finish()?, Known { names, ledger, fee_account: trades.fee_account }))
    }

    /// Notes a name that is defined during the day.
    pub(crate) fn learn(&mut self, event: &Event<'_>) {
        self.names.learn(event);
    }

    /// Writes the rows of an event.
    pub(crate) fn take(&mut self, event: &Event<'_>, origin: Origin<'_>) -> Result<(), Refused> {
        self.trades.take(event, origin)?;
        match event {
            Event::Accepted(accepted) => self.accepted(accepted, origin),
            Event::Replaced(replaced) => self.replaced(replaced, origin),
            Event::OrderIdentified(identified) => self.identified(identified, origin),
            Event::Rejected(rejected) => self.rejected(rejected, origin),
            Event::Canceled(canceled) => self.canceled(canceled, origin),
            Event::SelfMatchCanceled(canceled) => self.self_match_canceled(canceled, origin),
            Event::Modified(modified) => self.modified(modified, origin),
            Event::Rested(rested) => self.rested(rested, origin),
            Event::Restated(restated) => self.restated(restated, origin),
            Event::Reduced(reduced) => self.reduced(reduced, origin),
            Event::CancelRejected(rejected) => self.cancel_rejected(rejected, origin),
            Event::Executed(executed) => self.executed(executed, origin),
            Event::FillBusted(busted) => self.fill_busted(busted, origin),
            Event::FillCorrected(corrected) => self.fill_corrected(corrected, origin),
            Event::BalanceChanged(changed) => self.balance_changed(changed, origin),
            Event::DayStarted(_) => {
                self.ledger.begin_day();
                Ok(())
            }
            // The row of a bust or correction is written after the events of both sides.
            // `docs/reference/formats/parquet.md` lists the events that have no row.
            events! {
                TradeBusted TradeCorrected FeeSet TermStarted DayEnded TimePassed StateConfirmed
                VersionActivated SystemMessage Refused VenueLimitsSet CurrencyDefined FirmDefined
                PortDefined AccountDefined InstrumentDefined TradingAction RiskLimitSet CalendarSet
                PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered MassCanceled CrossTraded Reprinted
                Indication RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => Ok(()),
        }
    }

    /// Ends the day: writes the balances.
    pub(crate) fn end_day(&mut self) -> Result<(), Refused> {
        if !self.trades.are_complete() {
            return Err(Refused::Event("the day ends with an incomplete trade".to_owned()));
        }
        self.ledger.check_conserved()?;
        for (account, asset, line) in self.ledger.lines() {
            let (kind, Named { name, decimals }) = match asset {
                Asset::Cash(id) => (AssetKind::Cash, self.names.currency(id)?.clone()),
                Asset::Shares(id) => {
                    let name = self.names.instrument(id)?.name.clone();
                    (AssetKind::Shares, Named { name, decimals: 0 })
                }
            };
            self.tables.balances.push(BalanceRow {
                account: account.0.into(),
                firm: self.names.firm_of_account(account)?,
                asset: self.names.character(kind.byte()),
                name,
                decimals,
                opening: line.opening,
                transferred: line.transferred,
                traded: line.traded,
                fees: line.fees,
                closing: line.balance,
            })?;
        }
        Ok(())
    }
}

/// The values of the columns `action` and `kind`.
#[derive(Debug)]
struct Actions {
    accepted: Text,
    replaced: Text,
    identified: Text,
    rested: Text,
    restated: Text,
    modified: Text,
    reduced: Text,
    canceled: Text,
    self_match_canceled: Text,
    rejected: Text,
    cancel_rejected: Text,
    cancel_pending: Text,
    opening: Text,
    trade: Text,
    bust: Text,
    correction: Text,
    busted: Text,
    corrected: Text,
    fee: Text,
}

impl Actions {
    fn new() -> Self {
        Self {
            accepted: "accepted".into(),
            replaced: "replaced".into(),
            identified: "identified".into(),
            rested: "rested".into(),
            restated: "restated".into(),
            modified: "modified".into(),
            reduced: "reduced".into(),
            canceled: "canceled".into(),
            self_match_canceled: "self_match_canceled".into(),
            rejected: "rejected".into(),
            cancel_rejected: "cancel_rejected".into(),
            cancel_pending: "cancel_pending".into(),
            opening: "opening".into(),
            trade: "trade".into(),
            bust: "bust".into(),
            correction: "correction".into(),
            busted: "busted".into(),
            corrected: "corrected".into(),
            fee: "fee".into(),
        }
    }
}

/// Converts to Parquet's signed integers. Numbers that do not fit keep their bits; only terms of
/// refused orders and external references can be so large.
const fn signed(number: u64) -> i64 {
    number.cast_signed()
}

const fn moment(time: Nanos) -> Time {
    Time(time.0.cast_signed())
}
