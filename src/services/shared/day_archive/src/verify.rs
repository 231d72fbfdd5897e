//! Verifies archives: reads every file again, and checks all hashes, the order of rows, and the
//! sums of cash and shares.
//!
//! Only the archive is needed. Two row groups and one sum for each balance are in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, sink};
use std::path::{Path, PathBuf};
use std::thread::{self, ScopedJoinHandle};

use rialto_event_store::manifest::{CLOSING, is_session};
use serde::{Deserialize, Serialize};

use crate::copy::CopyCheck;
use crate::file::read;
use crate::rows::{
    BalanceRow, CashMovementRow, ExecutionRow, OrderConditionsRow, OrderRow, PayoutRow,
    PositionMovementRow, TradeAmendmentRow, TradeRow,
};
use crate::table::{Field as _, Row};
use crate::{ArchiveError, LogPart, MANIFEST, Manifest};

/// A verified archive.
#[derive(Clone, Debug)]
pub struct Verified {
    /// Directory of the archive.
    pub path: PathBuf,
    /// Manifest of the archive.
    pub manifest: Manifest,
}

/// Verifies the archive in `directory`.
///
/// # Errors
/// [`ArchiveError::Damaged`] with the file and the problem, [`ArchiveError::NoArchive`], and errors
/// of the operating system.
pub fn verify(directory: &Path) -> Result<Verified, ArchiveError> {
    let manifest = Manifest::read(directory)?;
    let manifest =
        manifest.ok_or_else(|| ArchiveError::NoArchive { path: directory.to_owned() })?;
    verify_closing(directory)?;
    let mut checks = Checks::default();
    checks.take(directory, &manifest)?;
    checks.finish(directory, manifest)
}

/// Checks a day's closing file, if it has one, against its own checksum: the manifest is older.
///
/// # Errors
/// As [`verify`].
pub fn verify_closing(directory: &Path) -> Result<(), ArchiveError> {
    let path = directory.join(CLOSING);
    match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        file => zstd::stream::copy_decode(file.map_err(ArchiveError::io("read", &path))?, sink())
            .map_err(|why| ArchiveError::damaged(&path, why.to_string())),
    }
}

/// Reads a table of an archive, and passes each row to `see`.
///
/// # Errors
/// Those of [`verify`].
pub fn read_rows<R: Row>(
    directory: &Path,
    manifest: &Manifest,
    mut see: impl FnMut(R) -> Result<(), ArchiveError>,
) -> Result<(), ArchiveError> {
    for file in manifest.files_of(R::TABLE) {
        read::<R>(
            &directory.join(&file.name),
            file,
            manifest.known_format(directory)?,
            |columns| (0..columns[0].len()).try_for_each(|index| see(R::gather(columns, index))),
        )?;
    }
    Ok(())
}

/// The verification of a day, part by part.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Checks {
    /// The first column of the last row of each sorted table.
    last: [i64; 6],
    sums: Sums,
    copies: CopyCheck,
}

impl Checks {
    /// Reads the files of `next`, which follow those read before.
    pub(crate) fn take(&mut self, directory: &Path, next: &Manifest) -> Result<(), ArchiveError> {
        let Self { last: [orders, last @ ..], sums, copies } = self;
        thread::scope(|scope| {
            let others = scope.spawn(|| {
                in_order::<ExecutionRow>(directory, next, &mut last[0])?;
                in_order::<TradeRow>(directory, next, &mut last[1])?;
                in_order::<TradeAmendmentRow>(directory, next, &mut last[2])?;
                in_order::<OrderConditionsRow>(directory, next, &mut last[3])?;
                in_order::<PayoutRow>(directory, next, &mut last[4])?;
                sums.take(directory, next)
            });
            let copies = scope.spawn(|| copies.take(directory, next));
            in_order::<OrderRow>(directory, next, orders).and(joined(others)).and(joined(copies))
        })
    }

    /// Checks what holds only for the whole day, after all its files were taken.
    pub(crate) fn finish(
        self,
        directory: &Path,
        manifest: Manifest,
    ) -> Result<Verified, ArchiveError> {
        let rows = |table| manifest.files_of(table).map(|file| file.rows).sum::<u64>();
        let executions = rows(ExecutionRow::TABLE);
        let trades = rows(TradeRow::TABLE);
        let checked = if executions == 2 * trades {
            self.sums.finish().and(self.copies.finish(&manifest))
        } else {
            Err(format!("{executions} executions for {trades} trades, instead of two for each"))
        };
        checked.map_err(|what| ArchiveError::damaged(directory, what))?;
        Ok(Verified { path: directory.to_owned(), manifest })
    }
}

pub(crate) fn joined<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Reads a table whose first column must rise from `last` on.
fn in_order<R: Row>(
    directory: &Path,
    manifest: &Manifest,
    last: &mut i64,
) -> Result<(), ArchiveError> {
    let table = R::TABLE;
    let format = manifest.known_format(directory)?;
    manifest.files_of(table).try_for_each(|file| {
        read::<R>(&directory.join(&file.name), file, format, |columns| {
            for next in (0..columns[0].len()).map(|index| i64::at(&columns[0], index)) {
                if next <= *last {
                    let what = format!("{table} are out of order: row {next} follows row {last}");
                    return Err(ArchiveError::damaged(directory, what));
                }
                *last = next;
            }
            Ok(())
        })
    })
}

/// Sums of the movements.
#[derive(Default, Serialize, Deserialize)]
struct Sums {
    /// Sums by account, kind of asset and name of the asset.
    lines: BTreeMap<(i64, String, String), Sum>,
    /// Sum of all fills and fees, by asset.
    made: BTreeMap<(String, String), i128>,
}

#[derive(Default, Serialize, Deserialize)]
struct Sum {
    amount: i128,
    /// Balance stated by the last movement.
    balance: i64,
}

impl Sums {
    /// The balances are in a day's last part.
    fn take(&mut self, directory: &Path, next: &Manifest) -> Result<(), ArchiveError> {
        read_rows(directory, next, |row: CashMovementRow| {
            self.add(row.account, "C", row.currency.as_str(), row.amount, row.balance);
            Ok(())
        })?;
        read_rows(directory, next, |row: PositionMovementRow| {
            self.add(row.account, "S", row.symbol.as_str(), row.amount, row.balance);
            Ok(())
        })?;
        read_rows(directory, next, |row: BalanceRow| {
            self.settle(&row).map_err(|what| ArchiveError::damaged(directory, what))
        })
    }

    fn add(&mut self, account: i64, asset: &str, name: &str, amount: i64, balance: i64) {
        let sum = self.lines.entry((account, asset.to_owned(), name.to_owned())).or_default();
        sum.amount = sum.amount.saturating_add(amount.into());
        sum.balance = balance;
    }

    /// Compares the movements of an account's asset with the row of its balance.
    fn settle(&mut self, row: &BalanceRow) -> Result<(), String> {
        let key = (row.account, row.asset.as_str().to_owned(), row.name.as_str().to_owned());
        let [opening, transferred, traded, fees, closing] =
            [row.opening, row.transferred, row.traded, row.fees, row.closing].map(i128::from);
        *self.made.entry((key.1.clone(), key.2.clone())).or_default() += traded + fees;
        let sum = self.lines.remove(&key).ok_or_else(|| format!("no movements of {row:?}"))?;
        let adds_up = opening + transferred + traded + fees == closing
            && sum.amount == closing - opening
            && sum.balance == row.closing;
        if adds_up {
            return Ok(());
        }
        let amount = sum.amount;
        Err(format!(
            "the movements of {row:?} add up to {amount}, and the last one states a balance of {}",
            sum.balance
        ))
    }

    /// Checks that every movement belongs to a balance, and that the fills and fees of each asset
    /// add up to zero.
    fn finish(self) -> Result<(), String> {
        if let Some((account, _, name)) = self.lines.into_keys().next() {
            return Err(format!("no balance for the movements of {name} of account {account}"));
        }
        match self.made.into_iter().find(|(_, sum)| *sum != 0) {
            Some(((_, name), sum)) => Err(format!("fills of {name} add up to {sum}, not zero")),
            None => Ok(()),
        }
    }
}

/// The archives in `directory`: the directory itself, or those in it.
///
/// # Errors
/// [`ArchiveError::NoArchive`] if there are none, and errors of the operating system.
pub fn archives(directory: &Path) -> Result<Vec<PathBuf>, ArchiveError> {
    if directory.join(MANIFEST).exists() {
        return Ok(vec![directory.to_owned()]);
    }
    let mut below = crate::eod::entries(directory)?;
    below.retain(|path| path.join(MANIFEST).exists());
    if below.is_empty() {
        return Err(ArchiveError::NoArchive { path: directory.to_owned() });
    }
    Ok(below)
}

/// Verifies all [`archives`] in `directory`, passes each to `say`, and checks that none is missing
/// between them. The oldest may have been moved elsewhere.
///
/// # Errors
/// Those of [`verify`] and [`archives`], and [`ArchiveError::Gap`].
pub fn verify_all(directory: &Path, mut say: impl FnMut(&Verified)) -> Result<(), ArchiveError> {
    let mut paths = BTreeSet::from_iter(archives(directory)?);
    // Only an unfinished day, whose name begins with a dot, may lack its manifest.
    paths.extend(crate::eod::entries(directory)?.into_iter().filter(|path| is_session(path)));
    let days = paths.iter().map(|path| verify(path).inspect(&mut say));
    let mut days = days.collect::<Result<Vec<_>, _>>()?;
    days.sort_by_key(|day| day.manifest.events.first_sequence);
    let follows = |a: &LogPart, b: &LogPart| {
        // If they share a frame, their hashes are of different places.
        b.first_sequence == a.last_sequence + 1
            && (b.first_frame == a.sealed_below || b.hash_before == a.hash_after)
    };
    for (earlier, later) in days.iter().zip(&days[1..]) {
        let a = &earlier.manifest;
        let b = &later.manifest;
        if !follows(&a.events, &b.events) || !follows(&a.commands, &b.commands) {
            return Err(ArchiveError::Gap {
                earlier: earlier.path.clone(),
                later: later.path.clone(),
            });
        }
    }
    Ok(())
}
