//! Reasons that the staff gave for actions about applicants. A venue keeps them here, because its
//! audit is in the log, from which nothing can be erased.
//!
//! The tables are made at their first use and are no part of the versioned schema, so that earlier
//! releases still open the database.

use super::{People, number};
use crate::ReportError;
use crate::question::Statement;

const TABLE: &str = "CREATE TABLE IF NOT EXISTS applicant_reasons \
                     (number BIGINT PRIMARY KEY, reason TEXT NOT NULL)";
const SUBJECTS: &str = "CREATE TABLE IF NOT EXISTS applicant_reason_subjects \
                        (number BIGINT PRIMARY KEY, applicant BIGINT NOT NULL)";

impl People {
    /// Stores reasons under their numbers. A number that has a reason keeps it.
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

    /// As [`People::keep_reasons`], each with the applicant with whom it is erased.
    pub fn keep_reasons_about(
        &mut self,
        reasons: &[(u64, (Option<u64>, String))],
    ) -> Result<(), ReportError> {
        self.number(SUBJECTS, Vec::new())?;
        for (key, (applicant, reason)) in reasons {
            if let Some(applicant) = applicant {
                let sql =
                    "INSERT INTO applicant_reason_subjects VALUES ($1, $2) ON CONFLICT DO NOTHING";
                self.number(sql, vec![number(*key), number(*applicant)])?;
            }
            self.keep_reasons(&[(*key, reason.clone())])?;
        }
        Ok(())
    }

    /// Earlier releases stored no subjects; their reasons are found by the text of a decision.
    pub(super) fn erase_reasons(&mut self, applicant: u64) -> Result<(), ReportError> {
        self.number(TABLE, Vec::new())?;
        self.number(SUBJECTS, Vec::new())?;
        let of_actions = "UPDATE applicant_reasons SET reason = 'erased' \
            WHERE number IN (SELECT number FROM applicant_reason_subjects WHERE applicant = $1) \
            OR number NOT IN (SELECT number FROM applicant_reason_subjects) \
            AND reason IN (SELECT reason FROM applicant_decisions WHERE applicant = $1 \
            EXCEPT SELECT reason FROM applicant_decisions WHERE applicant <> $1)";
        let of_decisions = "UPDATE applicant_decisions SET reason = 'erased' \
                            WHERE applicant = $1 AND reason <> ''";
        self.number(of_actions, vec![number(applicant)])?;
        self.number(of_decisions, vec![number(applicant)]).map(drop)
    }

    /// The reasons that are stored under these numbers.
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
