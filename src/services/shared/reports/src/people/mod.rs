//! People: applicants for accounts, their documents, and the decisions about them.
//!
//! Personal data is stored only here, so it can be erased. The decisions remain, with their time
//! and who made them.

mod reasons;
mod seal;

use rialto_protocol::types::Nanos;
use serde_json::{Map, Value as Json};

pub use self::seal::{OpenKey, SealError, SealKey};
use crate::answer::{Columns, Value};
use crate::question::Statement;
use crate::store::{See, Store};
use crate::{Location, ReportError};

/// The applicants in a database.
#[derive(Debug)]
pub struct People {
    store: Store,
    location: Location,
}

/// A decision about an applicant.
#[derive(Clone, Debug)]
pub struct Decision<'a> {
    /// The decision in a word: `approved`, `refused`, `suspended`.
    pub decision: &'a str,
    /// The account of the applicant from then on; 0 = none.
    pub account: u32,
    /// The staff member who decided.
    pub decided_by: &'a str,
    /// Why.
    pub reason: &'a str,
}

/// The state of an application, as its applicant may know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// The last decision; `pending` before the first one.
    pub decision: String,
    /// The account of the applicant, 0 = none.
    pub account: u32,
}

/// The number of attempts to find a free number for a new applicant, if others apply at the same
/// time.
const ATTEMPTS: usize = 8;

impl People {
    /// Opens a database for applicants. Creates a missing SQLite file. Of several PostgreSQL
    /// servers it uses the primary, also after a failover.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn open(database: &Location) -> Result<Self, ReportError> {
        let store = Store::open(&database.for_short_requests())?;
        store.overwrite_deleted()?;
        Ok(Self { store, location: database.clone() })
    }

    /// Adds an applicant with their personal data, sealed with `key`. Returns their number.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn apply(
        &mut self,
        personal: &Map<String, Json>,
        key: &SealKey,
        now: Nanos,
    ) -> Result<u64, ReportError> {
        let data = Json::Object(personal.clone()).to_string();
        for _ in 0..ATTEMPTS {
            let next = "SELECT COALESCE(MAX(applicant), 0) + 1 AS number FROM applicants";
            let applicant = self.number(next, Vec::new())?.unwrap_or(1);
            let sealed = key.seal(applicant, data.as_bytes())?;
            let sql = "INSERT INTO applicants (applicant, time, personal) VALUES ($1, $2, $3) \
                       ON CONFLICT DO NOTHING RETURNING applicant AS number";
            let values = vec![applicant.into(), time(now), Value::Text(sealed)];
            if self.number(sql, values)?.is_some() {
                return Ok(applicant.cast_unsigned());
            }
        }
        Err(ReportError::AnotherWriter(self.location.clone()))
    }

    /// Records a document of an applicant: its kind, and the SHA-256 of its file.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], and errors of the database.
    pub fn add_document(
        &mut self,
        applicant: u64,
        (kind, sha256): (&str, &str),
        now: Nanos,
    ) -> Result<(), ReportError> {
        let sql = "INSERT INTO applicant_documents (applicant, number, time, kind, sha256) \
                   SELECT a.applicant, \
                       (SELECT COUNT(*) + 1 FROM applicant_documents d WHERE d.applicant = \
                       a.applicant), CAST($2 AS BIGINT), CAST($3 AS TEXT), CAST($4 AS TEXT) \
                   FROM applicants a WHERE a.applicant = $1 RETURNING number";
        let values = vec![number(applicant), time(now), kind.into(), sha256.into()];
        self.of_applicant(applicant, sql, values)
    }

    /// Lets the applicant ask for [`People::standing`] with a secret, whose SHA-256 this is.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`] also if the applicant has a secret already, and errors of the
    /// database.
    pub fn set_secret(&mut self, applicant: u64, sha256: &str) -> Result<(), ReportError> {
        let sql = "INSERT INTO applicant_secrets (applicant, sha256) \
                   SELECT a.applicant, CAST($2 AS TEXT) FROM applicants a WHERE a.applicant = $1 \
                   ON CONFLICT DO NOTHING RETURNING applicant AS number";
        self.of_applicant(applicant, sql, vec![number(applicant), sha256.into()])
    }

    /// The applicant whose secret has this SHA-256.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn with_secret(&mut self, sha256: &str) -> Result<Option<u64>, ReportError> {
        let sql = "SELECT applicant AS number FROM applicant_secrets WHERE sha256 = $1 \
                   ORDER BY applicant LIMIT 1";
        Ok(self.number(sql, vec![sha256.into()])?.map(i64::cast_unsigned))
    }

    /// The state of an application, for who knows the secret with this SHA-256. `None` if there is
    /// no such applicant, or the secret is another one.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn standing(
        &mut self,
        applicant: u64,
        sha256: &str,
    ) -> Result<Option<Standing>, ReportError> {
        let text = "SELECT r.decision, r.account FROM report_applicants r JOIN applicant_secrets s \
                    ON s.applicant = r.applicant WHERE r.applicant = $1 AND s.sha256 = $2";
        self.standing_in(text, vec![number(applicant), sha256.into()])
    }

    /// The last decision about an applicant.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], and errors of the database.
    pub fn decided(&mut self, applicant: u64) -> Result<Standing, ReportError> {
        let text = "SELECT decision, account FROM report_applicants WHERE applicant = $1";
        let standing = self.standing_in(text, vec![number(applicant)])?;
        standing.ok_or(ReportError::NoApplicant { applicant })
    }

    fn standing_in(
        &mut self,
        text: &str,
        parameters: Vec<Value>,
    ) -> Result<Option<Standing>, ReportError> {
        let mut standing = None;
        self.store.ask(&Statement { text: text.to_owned(), parameters }, &mut |row| {
            let account = u32::try_from(row.integer("account")).unwrap_or_default();
            standing = Some(Standing { decision: row.text("decision").to_owned(), account });
            Ok(())
        })?;
        Ok(standing)
    }

    /// Records a decision. Earlier decisions remain.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], and errors of the database.
    pub fn decide(
        &mut self,
        applicant: u64,
        decision: &Decision<'_>,
        now: Nanos,
    ) -> Result<(), ReportError> {
        let sql = "INSERT INTO applicant_decisions \
                       (applicant, number, time, decision, account, decided_by, reason) \
                   SELECT a.applicant, \
                       (SELECT COUNT(*) + 1 FROM applicant_decisions d WHERE d.applicant = \
                       a.applicant), CAST($2 AS BIGINT), CAST($3 AS TEXT), CAST($4 AS BIGINT), \
                   CAST($5 AS TEXT), CAST($6 AS TEXT) FROM applicants a WHERE a.applicant = $1 \
                   RETURNING number";
        let Decision { decision, account, decided_by, reason } = *decision;
        let account = i64::from(account).into();
        let values = vec![
            number(applicant),
            time(now),
            decision.into(),
            account,
            decided_by.into(),
            reason.into(),
        ];
        self.of_applicant(applicant, sql, values)
    }

    /// Erases the personal data of an applicant for good, and the reasons given about them. The
    /// hashes of documents and the decisions remain.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], and errors of the database.
    pub fn erase(&mut self, applicant: u64) -> Result<(), ReportError> {
        let sql = "UPDATE applicants SET personal = '' WHERE applicant = $1 \
                   RETURNING applicant AS number";
        self.of_applicant(applicant, sql, vec![number(applicant)])?;
        self.erase_reasons(applicant)?;
        self.store.empty_wal()
    }

    /// The personal data of an applicant; `None` if it was erased.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], [`ReportError::Seal`], and errors of the database.
    pub fn personal(
        &mut self,
        applicant: u64,
        key: &OpenKey,
    ) -> Result<Option<Map<String, Json>>, ReportError> {
        let text = "SELECT personal FROM applicants WHERE applicant = $1".to_owned();
        let mut sealed = None;
        let statement = Statement { text, parameters: vec![number(applicant)] };
        self.store.ask(&statement, &mut |row| {
            sealed = Some(row.text("personal").to_owned());
            Ok(())
        })?;
        let sealed = sealed.ok_or(ReportError::NoApplicant { applicant })?;
        if sealed.is_empty() {
            return Ok(None);
        }
        let data = key.open(applicant.cast_signed(), &sealed)?;
        match serde_json::from_slice(&data) {
            Ok(Json::Object(personal)) => Ok(Some(personal)),
            _ => Err(SealError::Data.into()),
        }
    }

    /// Lists all applicants with the last decision about each. This needs no key.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn list(&mut self, see: See<'_>) -> Result<Columns, ReportError> {
        let text = "SELECT * FROM report_applicants ORDER BY applicant".to_owned();
        self.store.ask(&Statement { text, parameters: Vec::new() }, see)
    }

    /// Whether the personal data of an applicant was erased.
    ///
    /// # Errors
    /// [`ReportError::NoApplicant`], and errors of the database.
    pub fn is_erased(&mut self, applicant: u64) -> Result<bool, ReportError> {
        let sql = "SELECT LENGTH(personal) AS number FROM applicants WHERE applicant = $1";
        let length = self.number(sql, vec![number(applicant)])?;
        length.map(|length| length == 0).ok_or(ReportError::NoApplicant { applicant })
    }

    /// Records an access to the personal data of an applicant, and who made it.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn record_access(
        &mut self,
        applicant: u64,
        (action, accessed_by): (&str, &str),
        now: Nanos,
    ) -> Result<(), ReportError> {
        let sql = "INSERT INTO applicant_accesses (applicant, time, action, accessed_by) \
                   VALUES ($1, $2, $3, $4) RETURNING applicant AS number";
        let values = vec![number(applicant), time(now), action.into(), accessed_by.into()];
        self.of_applicant(applicant, sql, values)
    }

    /// Lists the recorded accesses, oldest first.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn accesses(&mut self, see: See<'_>) -> Result<Columns, ReportError> {
        let text = "SELECT * FROM applicant_accesses ORDER BY time, applicant".to_owned();
        self.store.ask(&Statement { text, parameters: Vec::new() }, see)
    }

    fn of_applicant(
        &mut self,
        applicant: u64,
        sql: &str,
        values: Vec<Value>,
    ) -> Result<(), ReportError> {
        self.number(sql, values)?.map(drop).ok_or(ReportError::NoApplicant { applicant })
    }

    /// The column `number` in the result of a statement; `None` if there is no row.
    fn number(&mut self, text: &str, parameters: Vec<Value>) -> Result<Option<i64>, ReportError> {
        let mut number = None;
        self.store.ask(&Statement { text: text.to_owned(), parameters }, &mut |row| {
            number = Some(row.integer("number"));
            Ok(())
        })?;
        Ok(number)
    }
}

fn number(applicant: u64) -> Value {
    applicant.cast_signed().into()
}

fn time(now: Nanos) -> Value {
    now.0.cast_signed().into()
}
