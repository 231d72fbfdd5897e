//! The writers of all tables of an archive.

use std::path::Path;

use crate::ArchiveError;
use crate::file::{Cut, TableWriter};
use crate::format::Format;
use crate::manifest::FileEntry;
use crate::rows::{
    BalanceRow, CashMovementRow, ExecutionRow, OrderConditionsRow, OrderRow, PayoutRow,
    PositionMovementRow, TradeAmendmentRow, TradeRow,
};

/// One writer for each table.
#[derive(Debug)]
pub(crate) struct Tables {
    pub(crate) orders: TableWriter<OrderRow>,
    pub(crate) conditions: TableWriter<OrderConditionsRow>,
    pub(crate) payouts: TableWriter<PayoutRow>,
    pub(crate) executions: TableWriter<ExecutionRow>,
    pub(crate) trades: TableWriter<TradeRow>,
    pub(crate) trade_amendments: TableWriter<TradeAmendmentRow>,
    pub(crate) cash_movements: TableWriter<CashMovementRow>,
    pub(crate) position_movements: TableWriter<PositionMovementRow>,
    pub(crate) balances: TableWriter<BalanceRow>,
}

impl Tables {
    /// Creates writers for the files in `directory` that follow those `done`.
    pub(crate) fn new(directory: &Path, form: (Cut, Format), done: &[FileEntry]) -> Self {
        Self {
            orders: TableWriter::new(directory, form, done),
            conditions: TableWriter::new(directory, form, done),
            payouts: TableWriter::new(directory, form, done),
            executions: TableWriter::new(directory, form, done),
            trades: TableWriter::new(directory, form, done),
            trade_amendments: TableWriter::new(directory, form, done),
            cash_movements: TableWriter::new(directory, form, done),
            position_movements: TableWriter::new(directory, form, done),
            balances: TableWriter::new(directory, form, done),
        }
    }

    /// Ends the open files and returns all files, which are durable.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub(crate) fn finish(self) -> Result<Vec<FileEntry>, ArchiveError> {
        let files = [
            self.orders.finish()?,
            self.executions.finish()?,
            self.trades.finish()?,
            self.trade_amendments.finish()?,
            self.cash_movements.finish()?,
            self.position_movements.finish()?,
            self.balances.finish()?,
            self.conditions.finish_if_used()?,
            self.payouts.finish_if_used()?,
        ];
        Ok(files.concat())
    }
}
