//! Copies rows into tables of a PostgreSQL server, in binary form.

use std::io::Write as _;

use postgres::{CopyInWriter, Transaction};

use crate::batch::{Batch, Tables};
use crate::cell::{Cells, Row};

/// Copies the rows of those tables that `is_wanted` selects by their names.
pub(super) fn copy(
    transaction: &mut Transaction<'_>,
    batch: &Batch,
    is_wanted: fn(&str) -> bool,
) -> Result<(), postgres::Error> {
    batch.write(&mut Writer { transaction, is_wanted, bytes: Vec::new() })
}

/// Copies the only row of a table.
pub(super) fn copy_row<R: Row>(
    transaction: &mut Transaction<'_>,
    row: &R,
) -> Result<(), postgres::Error> {
    Writer { transaction, is_wanted: |_| true, bytes: Vec::new() }.rows([row].into_iter())
}

struct Writer<'a, 'c> {
    transaction: &'a mut Transaction<'c>,
    is_wanted: fn(&str) -> bool,
    bytes: Vec<u8>,
}

/// The beginning of a binary copy: a signature, flags, and the length of the empty extension.
const COPY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
/// The end of a binary copy.
const COPY_END: &[u8] = &(-1_i16).to_be_bytes();
/// The number of bytes to collect before they are sent.
const COPY_BYTES: usize = 1 << 18;

impl Tables for Writer<'_, '_> {
    type Error = postgres::Error;

    fn rows<'a, R: Row + 'a>(
        &mut self,
        rows: impl ExactSizeIterator<Item = &'a R>,
    ) -> Result<(), postgres::Error> {
        if rows.len() == 0 || !(self.is_wanted)(R::TABLE) {
            return Ok(());
        }
        let table = R::TABLE;
        let columns = R::COLUMNS.join(", ");
        // Rows of events are new, because the transaction has locked the position. Only rows that
        // several events change go into a temporary table first.
        let staged = if R::MERGE.is_empty() { "" } else { "new_" };
        if !staged.is_empty() {
            let sql = format!(
                "CREATE TEMP TABLE IF NOT EXISTS new_{table} (LIKE {table}) ON COMMIT DELETE ROWS"
            );
            self.transaction.batch_execute(&sql)?;
        }
        let sql = format!("COPY {staged}{table} ({columns}) FROM STDIN BINARY");
        let mut copy = self.transaction.copy_in(&sql)?;
        self.bytes.clear();
        self.bytes.extend_from_slice(COPY_HEADER);
        let count = i16::try_from(R::COLUMNS.len()).expect("few columns").to_be_bytes();
        for row in rows {
            self.bytes.extend_from_slice(&count);
            row.put(&mut Encoder(&mut self.bytes));
            if self.bytes.len() >= COPY_BYTES {
                send(&mut copy, &mut self.bytes);
            }
        }
        self.bytes.extend_from_slice(COPY_END);
        send(&mut copy, &mut self.bytes);
        copy.finish()?;
        if staged.is_empty() {
            return Ok(());
        }
        let merge = R::MERGE;
        let sql =
            format!("INSERT INTO {table} ({columns}) SELECT {columns} FROM new_{table} {merge}");
        self.transaction.batch_execute(&sql)
    }
}

/// Sends the encoded rows. If this fails, `finish` of the copy returns the error.
fn send(copy: &mut CopyInWriter<'_>, bytes: &mut Vec<u8>) {
    let _ = copy.write_all(bytes);
    bytes.clear();
}

/// Encodes the cells of a row for a binary copy: each as its length and its bytes.
struct Encoder<'a>(&'a mut Vec<u8>);

impl Cells for Encoder<'_> {
    fn integer(&mut self, value: i64) {
        let mut cell = [0; 12];
        cell[3] = 8;
        cell[4..].copy_from_slice(&value.to_be_bytes());
        self.0.extend_from_slice(&cell);
    }

    fn text(&mut self, value: &str) {
        let length = i32::try_from(value.len()).expect("short texts");
        self.0.extend_from_slice(&length.to_be_bytes());
        self.0.extend_from_slice(value.as_bytes());
    }
}
