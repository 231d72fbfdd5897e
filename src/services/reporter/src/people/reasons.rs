//! Reasons that the staff gave for actions about applicants. A venue keeps them here, because its
//! audit is in the log, from which nothing can be erased.
//!
//! The table is made at its first use and is no part of the versioned schema, so that earlier
//! releases still open the database.

use super::{People, number};
use crate::ReportError;
use crate::question::Statement;

const TABLE: &str = "CREATE TABLE IF NOT EXISTS applicant_reasons \
                     (number BIGINT PRIMARY KEY, reason TEXT NOT NULL)";

impl People {
    /// Stores reasons under their numbers. A number that has a reason keeps it.
    #[doc(hidden)]
    pub fn keep_reasons(&mut self, reasons: &[(u64, String)]) -> Result<(), ReportError> {
        self.number(TABLE, Vec::new())?;
        for (key, reason) in reasons {
            let sql = "INSERT INTO applicant_reasons VALUES ($1, $2) ON CONFLICT DO NOTHING";
            // PostgreSQL has no text with a NUL.
            let reason = reason.replace('\0', "\u{fffd}");
            self.number(sql, vec![number(*key), reason.as_str().into()])?;
        }
        Ok(())
    }

    /// The reasons that are stored under these numbers.
    #[doc(hidden)]
    pub fn reasons(&mut self, numbers: &[u64]) -> Result<Vec<(u64, String)>, ReportError> {
        self.number(TABLE, Vec::new())?;
        let mut reasons = Vec::new();
        for &key in numbers {
            let text = "SELECT reason FROM applicant_reasons WHERE number = $1".to_owned();
            self.store.ask(&Statement { text, parameters: vec![number(key)] }, &mut |row| {
                reasons.push((key, row.text("reason").to_owned()));
                Ok(())
            })?;
        }
        Ok(reasons)
    }
}
