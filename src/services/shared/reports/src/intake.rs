//! Reads the logs into batches of rows, one for each transaction.

use std::mem;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{AccountId, Position};

use crate::batch::Batch;
use crate::extract::Extractor;
use crate::rows::PositionRow;
use crate::source::{Places, Source};
use crate::{Location, ReportError};

/// Events of a transaction, unless the log ends before. A commit writes the pages of the indexes by
/// account, nearly all of them each time, so few large commits cost less than many small ones. The
/// rows need some 150 MB.
pub(crate) const EVENTS_MAX: u64 = 262_144;

/// The rows of a transaction.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) batch: Batch,
    /// The position that the database has after the transaction.
    pub(crate) to: PositionRow,
    /// The position up to which the event log was read.
    pub(crate) read: Position,
}

/// The logs, and the rows made of them so far.
#[derive(Debug)]
pub(crate) struct Intake {
    source: Source,
    pub(crate) extractor: Extractor,
    /// An empty batch whose memory is used again.
    spare: Batch,
    /// The directory of the logs.
    logs: PathBuf,
    /// The directory of archived days.
    archive: Option<PathBuf>,
    /// The database, for errors.
    database: Location,
}

impl Intake {
    /// Starts at the position that the database has.
    pub(crate) fn new(source: Source, places: Places<'_>, at: Option<&PositionRow>) -> Self {
        let (day, fee_account) = at.map_or((1, AccountId::NONE), |at| (at.day, at.fee_account));
        Self {
            source,
            extractor: Extractor::new(day, fee_account),
            spare: Batch::default(),
            logs: places.logs.to_owned(),
            archive: places.archive.map(Path::to_owned),
            database: places.database.clone(),
        }
    }

    /// Builds the rows of the next events after `before`. Returns `None` if there are none, or if
    /// the log ends between the two sides of a trade; the next call then continues there.
    pub(crate) fn next(&mut self, before: u64) -> Result<Option<Transaction>, ReportError> {
        let Self { source, extractor, logs, archive, database, .. } = self;
        let places = Places { logs, archive: archive.as_deref(), database };
        let mut is_at_end = false;
        while !is_at_end && (source.taken.0 - before < EVENTS_MAX || !extractor.is_complete()) {
            is_at_end = !source.take(extractor, places)?;
        }
        if source.taken.0 == before || !extractor.is_complete() {
            return Ok(None);
        }
        let Some(to) = source.place(extractor.day, extractor.trades.fee_account) else {
            return Ok(None);
        };
        let batch = mem::replace(&mut extractor.batch, mem::take(&mut self.spare));
        Ok(Some(Transaction { batch, to, read: source.positions().0 }))
    }

    /// Keeps the memory of a batch that was written.
    pub(crate) fn reuse(&mut self, mut batch: Batch) {
        batch.clear();
        self.spare = batch;
    }

    /// The position up to which the event log was read, and its present end.
    pub(crate) fn positions(&self) -> (Position, Position) {
        self.source.positions()
    }
}
