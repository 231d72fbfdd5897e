//! KYC onboarding: lists applications, and decrypts an applicant's personal data.

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use rialto_protocol::types::Date;
use rialto_reports::{Location, OpenKey, People, ReportError, SealError, Value as Cell};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::action::Scope;
use crate::case::Case;
use crate::desk::Desk;
use crate::error::DeskError;
use crate::staff::Person;

/// How long PostgreSQL may take, also to skip hosts that are gone.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(8);
/// The most calls that may wait for it at a time.
const DATABASE_CALLS_MAX: usize = 32;
const NO_DATABASE: &str = "a database of applications: set venue.applications";

/// Few enough for one call to stay within its timeout.
const SCREENED_AT_ONCE: usize = 256;

type Opened = Result<Option<Map<String, Value>>, ReportError>;

/// An applicant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Applicant {
    /// The application's number.
    pub(crate) application: u64,
    /// When the application was submitted, in milliseconds since 1970.
    pub(crate) time: u64,
    /// `pending`, or the outcome of the action that decides it.
    pub(crate) state: String,
    /// Whether the personal data was erased.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) erased: bool,
    /// The applicant's personal data; only in the response for a single application, and `None`
    /// after erasure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) personal: Option<Map<String, Value>>,
    /// KYC warnings, such as an impossible age; only with the personal data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
}

/// Reads the private key that decrypts applications.
pub(crate) fn read_key(path: &Path) -> Result<OpenKey, DeskError> {
    let text = rialto_text::file::read(path);
    let text = text.map_err(|source| DeskError::File { path: path.to_owned(), source })?;
    let invalid = |why| DeskError::Content { path: path.to_owned(), why };
    text.parse::<OpenKey>().map_err(|error| invalid(error.to_string()))
}

impl Desk {
    /// Works on the database of applications. A server that hangs, or whose commit waits for a
    /// standby, only holds a thread of its own.
    pub(crate) fn with_people<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut People) -> Result<T, ReportError> + Send + 'static,
    ) -> Result<T, DeskError> {
        let database = self.settings().applications.clone();
        let database = database.ok_or(DeskError::Without(NO_DATABASE))?;
        if let Location::File(_) = database {
            return Ok(work(&mut People::open(&database)?)?);
        }
        let silent = DeskError::Away(format!("{database} does not answer"));
        let call = Arc::clone(&self.database_calls);
        if Arc::strong_count(&call) > DATABASE_CALLS_MAX {
            return Err(silent);
        }
        let (sender, result) = mpsc::channel();
        thread::Builder::new().name("applications".to_owned()).spawn(move || {
            let _too_late = sender.send(People::open(&database).and_then(|mut all| work(&mut all)));
            drop(call);
        })?;
        result.recv_timeout(DATABASE_TIMEOUT).map_err(|_| silent)?.map_err(|error| match error {
            ReportError::Postgres { .. } => DeskError::Away(error.to_string()),
            error => error.into(),
        })
    }

    /// Checks that an application exists. If this host lacks a part of the audit, which may have
    /// the decision, the database must not know one either.
    pub(crate) fn check_undecided(&self, application: u64) -> Result<(), DeskError> {
        let decision = self.with_people(move |people| people.decided(application))?.decision;
        if decision != "pending" && !self.audit_log().missing()?.is_empty() {
            return Err(DeskError::Conflict(format!("application {application} is {decision}")));
        }
        Ok(())
    }

    /// Gives a venue its key of applications, unless it has one.
    pub(crate) fn provide_key(&self) -> Result<(), DeskError> {
        let configured = self.settings().applications_key.clone();
        self.audit_log().ledger().provide_key(configured.as_ref())
    }

    /// The state of an application. The audit log is authoritative, because the public API server
    /// can also write the database of applicants.
    fn state(&self, application: u64) -> Result<String, DeskError> {
        let case = self.audit_log().by_subject(&subject(application))?;
        Ok(match case {
            None => "pending".to_owned(),
            Some(Case { action, state, .. }) => match (action, &*state) {
                (crate::Action::Admit { account, .. }, "done") => format!("account {account}"),
                (crate::Action::Reject { .. }, "done") => "refused".to_owned(),
                _ => state,
            },
        })
    }

    /// All applications, or only the pending ones.
    pub(crate) fn list_applicants(
        &self,
        person: &Person,
        includes_decided: bool,
    ) -> Result<Vec<Applicant>, DeskError> {
        person.check(Scope::Compliance)?;
        let taken = self.audit_log().subjects()?;
        let mut applicants = self.with_people(move |people| {
            let mut applicants = Vec::new();
            people.list(&mut |row| {
                let [application, time] = ["applicant", "time"].map(|name| match row.value(name) {
                    Some(Cell::Integer(value)) => value.cast_unsigned(),
                    _ => 0,
                });
                let is_pending = !taken.contains(&subject(application));
                if includes_decided || is_pending {
                    let state = if is_pending { "pending".to_owned() } else { String::new() };
                    let time = time / 1_000_000;
                    let erased =
                        matches!(row.value("personal"), Some(Cell::Text(text)) if text == "erased");
                    applicants.push(Applicant {
                        application,
                        time,
                        state,
                        erased,
                        personal: None,
                        warnings: Vec::new(),
                    });
                }
                Ok(())
            })?;
            Ok(applicants)
        })?;
        for applicant in applicants.iter_mut().filter(|applicant| applicant.state.is_empty()) {
            applicant.state = self.state(applicant.application)?;
        }
        Ok(applicants)
    }

    /// An application with its personal data. The read is in the audit log before this returns.
    pub(crate) fn read_applicant(
        &self,
        person: &Person,
        application: u64,
    ) -> Result<Applicant, DeskError> {
        let known = self.list_applicants(person, true)?;
        let readable = known.iter().filter(|it| !it.erased).map(|it| it.application).collect();
        let known = known.into_iter().find(|applicant| applicant.application == application);
        let unknown = || DeskError::Unknown(format!("there is no application {application}"));
        let known = known.ok_or_else(unknown)?;
        let personal = self.personal(vec![application])?.remove(0)?;
        let mut warnings = Vec::new();
        if let Some(personal) = &personal {
            self.screen(&readable)?;
            warnings = lock(&self.screening).warnings(application, personal, Date::of(real_time()));
            self.audit_log().record_read(&person.name, application)?;
        }
        Ok(Applicant { personal, warnings, ..known })
    }

    /// Lets the screening know exactly these applications.
    fn screen(&self, readable: &HashSet<u64>) -> Result<(), DeskError> {
        let mut screening = lock(&self.screening);
        screening.known.retain(|application, _| readable.contains(application));
        let new: Vec<_> =
            readable.iter().copied().filter(|it| !screening.known.contains_key(it)).collect();
        for batch in new.chunks(SCREENED_AT_ONCE) {
            for (application, personal) in batch.iter().zip(self.personal(batch.to_vec())?) {
                if let Ok(Some(personal)) = personal {
                    screening.learn(*application, &personal);
                }
            }
        }
        Ok(())
    }

    fn personal(&self, applications: Vec<u64>) -> Result<Vec<Opened>, DeskError> {
        let mut keys = self.audit_log().ledger().open_keys()?;
        keys.extend(self.settings().applications_key.clone());
        self.with_people(move |people| {
            let open = |application| {
                let mut attempts = keys.iter().map(|key| people.personal(application, key));
                let opened = attempts.find(|opened| !matches!(opened, Err(ReportError::Seal(_))));
                opened.unwrap_or_else(|| Err(SealError::Data.into()))
            };
            Ok(applications.into_iter().map(open).collect())
        })
    }
}

/// The uniqueness key of an action that decides an application.
pub(crate) fn subject(application: u64) -> String {
    format!("application {application}")
}
