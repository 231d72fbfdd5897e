//! Closes days, and removes old ones.
//!
//! A day is closed once a later date has begun, so that none of its trades can be busted. Its open
//! lots and last prices are then stored, and no report of a later day reads it again.

pub(crate) mod closing;
mod prune;

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use rialto_event_store::manifest::{CLOSING, MANIFEST};

use crate::days::{Day, Days};
use crate::question::Statement;
use crate::store::Store;
use crate::{Location, ReportError, Reports};

/// Maintains the days of a database, beside its reporter.
#[derive(Debug)]
pub struct Keeper {
    store: Store,
}

impl Keeper {
    /// # Errors
    /// Errors of the database.
    pub fn open(database: &Location) -> Result<Self, ReportError> {
        Ok(Self { store: Store::open(database)? })
    }

    /// Closes the days before the last date.
    ///
    /// # Errors
    /// Errors of the database. The next call goes on.
    pub fn close_days(&mut self) -> Result<(), ReportError> {
        Reports::backfill_lots(&mut self.store)?;
        let days = Days::read(&mut self.store)?;
        let is_due = |day: &Day| day.number > days.closed && day.date < days.last().date;
        let mut due = days.all().filter(is_due).peekable();
        if due.peek().is_none() {
            return Ok(());
        }
        let mut reports = Reports::open(self.store.location())?;
        due.try_for_each(|day| {
            let before = days.get(day.number - 1);
            reports.store_lots(before, day, &mut self.store)?;
            reports.store_last_prices(before, day, &mut self.store)?;
            let text = "UPDATE coverage SET closed_day = $1 WHERE closed_day < $1";
            self.store.execute(&Statement::new(text, [day.number]))
        })
    }

    /// Writes the closing file of each closed day that `archive` has without one into `outbox`, and
    /// removes those that have arrived. Returns whether all have.
    ///
    /// # Errors
    /// Errors of the database and of the operating system.
    pub fn hand_over(&mut self, archive: &Path, outbox: &Path) -> Result<bool, ReportError> {
        let days = Days::read(&mut self.store)?;
        let mut have_arrived = true;
        for number in days.first..=days.closed {
            let [day, file] = [archive, outbox].map(|folder| path_of(&days, number, folder));
            if day.join(CLOSING).exists() {
                let _may_be_gone = fs::remove_file(file);
            } else if day.join(MANIFEST).exists() {
                have_arrived = false;
                if !file.exists() {
                    closing::write(&mut self.store, number, &file)?;
                }
            } else {
                have_arrived &= number < days.closed;
            }
        }
        Ok(have_arrived)
    }

    /// Removes the days before the last `dates` dates that have ended, oldest first. Each must be
    /// within the events that have verified copies, and have an earlier date than the day `last`.
    /// Returns whether all went.
    ///
    /// # Errors
    /// [`ReportError::NoCopy`], and errors of the database. The next call goes on.
    pub fn prune(
        &mut self,
        dates: usize,
        verified: RangeInclusive<u64>,
        last: u64,
    ) -> Result<bool, ReportError> {
        let days = Days::read(&mut self.store)?;
        prune::finish(&mut self.store, days.get(days.first - 1))?;
        let mut kept: Vec<_> = days.all().filter(Day::has_ended).map(|day| day.date).collect();
        kept.dedup();
        let oldest = kept.len().checked_sub(dates).and_then(|at| kept.get(at)).map_or(0, |it| *it);
        for day in days.all().filter(|day| day.number >= days.first && day.date < oldest) {
            // Supervision reads a whole date after each of its days was reconciled.
            if day.number > days.closed || days.last_word(day.number).cast_unsigned() > last {
                return Ok(false);
            }
            if day.before.0 + 1 < *verified.start() {
                let what = "the verified copies of the logs begin after this day, and only \
                            `rialto backup --anew` adds earlier ones";
                let path = path_of(&days, day.number, Path::new(""));
                return Err(ReportError::NoCopy { path, what: what.to_owned() });
            }
            if day.end.0 > *verified.end() {
                return Ok(false);
            }
            prune::remove(&mut self.store, day)?;
        }
        Ok(true)
    }
}

fn path_of(days: &Days, number: i64, folder: &Path) -> PathBuf {
    folder.join(days.row(number).map_or_default(|row| row.session.text()))
}
