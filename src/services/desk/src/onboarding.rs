//! KYC onboarding: lists applications, and decrypts an applicant's personal data.

use std::path::Path;

use rialto_reporter::{OpenKey, ReportError, Value as Cell};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::action::Scope;
use crate::case::Case;
use crate::desk::Desk;
use crate::error::DeskError;
use crate::staff::Person;

/// An applicant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Applicant {
    /// The application's number.
    pub(crate) application: u64,
    /// When it was submitted, in milliseconds since 1970.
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
}

/// Reads the private key that decrypts applications.
pub(crate) fn read_key(path: &Path) -> Result<OpenKey, DeskError> {
    let text = rialto_text::file::read(path);
    let text = text.map_err(|source| DeskError::File { path: path.to_owned(), source })?;
    let invalid = |why| DeskError::Content { path: path.to_owned(), why };
    text.parse::<OpenKey>().map_err(|error| invalid(error.to_string()))
}

impl Desk {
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
        let mut applicants = Vec::new();
        self.people()?.list(&mut |row| {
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
                applicants.push(Applicant { application, time, state, erased, personal: None });
            }
            Ok(())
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
        let known = known.into_iter().find(|applicant| applicant.application == application);
        let unknown = || DeskError::Unknown(format!("there is no application {application}"));
        let known = known.ok_or_else(unknown)?;
        let personal = self.personal(application)?;
        if personal.is_some() {
            self.audit_log().record_read(&person.name, application)?;
        }
        Ok(Applicant { personal, ..known })
    }

    /// Whether the personal data of an application was erased.
    pub(crate) fn is_erased(&self, application: u64) -> Result<bool, DeskError> {
        match self.personal(application) {
            // Data that was sealed for an earlier key is still there.
            Err(DeskError::People(ReportError::Seal(_))) => Ok(false),
            personal => Ok(personal?.is_none()),
        }
    }

    fn personal(&self, application: u64) -> Result<Option<Map<String, Value>>, DeskError> {
        let settings = self.settings();
        let key = settings.applications_key.as_ref().ok_or(DeskError::Without("--applications"))?;
        Ok(self.people()?.personal(application, key)?)
    }
}

/// The uniqueness key of an action that decides an application.
pub(crate) fn subject(application: u64) -> String {
    format!("application {application}")
}
