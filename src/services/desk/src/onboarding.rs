//! Applicants, as the staff sees them.

use std::fs;
use std::path::Path;

use rialto_reporter::{OpenKey, ReportError, Value as Cell};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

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
    /// When it came, in milliseconds since 1970.
    pub(crate) time: u64,
    /// `pending`, or what became of the action about it.
    pub(crate) state: String,
    /// What the applicant said; only in an answer about one applicant, and `None` after it was
    /// erased.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) personal: Option<Map<String, Value>>,
}

/// Reads the key that opens applications.
pub(crate) fn read_key(path: &Path) -> Result<OpenKey, DeskError> {
    let text = fs::read_to_string(path);
    let text = text.map_err(|source| DeskError::File { path: path.to_owned(), source })?;
    text.parse::<OpenKey>().map_err(|error| ReportError::from(error).into())
}

impl Desk {
    /// The state of an application. The audit table decides it: the database of applicants can also
    /// be written by the public interface.
    fn state(&self, application: u64) -> Result<String, DeskError> {
        let about = self.journal().about(&subject(application))?;
        Ok(match about {
            None => "pending".to_owned(),
            Some(Case { action, state, .. }) => match (action, &*state) {
                (crate::Action::Admit { account, .. }, "done") => format!("account {account}"),
                (crate::Action::Reject { .. }, "done") => "refused".to_owned(),
                _ => state,
            },
        })
    }

    /// The applicants, or only those about whom nobody has decided.
    pub(crate) fn list_applicants(
        &self,
        person: &Person,
        are_all: bool,
    ) -> Result<Vec<Applicant>, DeskError> {
        let taken = self.journal().subjects()?;
        let mut applicants = Vec::new();
        self.applications(person)?.list(&mut |row| {
            let [application, time] = ["applicant", "time"].map(|name| match row.value(name) {
                Some(Cell::Integer(value)) => value.cast_unsigned(),
                _ => 0,
            });
            let is_pending = !taken.contains(&subject(application));
            if are_all || is_pending {
                let state = if is_pending { "pending".to_owned() } else { String::new() };
                let time = time / 1_000_000;
                applicants.push(Applicant { application, time, state, personal: None });
            }
            Ok(())
        })?;
        for applicant in applicants.iter_mut().filter(|applicant| applicant.state.is_empty()) {
            applicant.state = self.state(applicant.application)?;
        }
        Ok(applicants)
    }

    pub(crate) fn read_applicant(
        &self,
        person: &Person,
        application: u64,
    ) -> Result<Applicant, DeskError> {
        let known = self.list_applicants(person, true)?;
        let known = known.into_iter().find(|applicant| applicant.application == application);
        let unknown = || DeskError::Unknown(format!("there is no application {application}"));
        let known = known.ok_or_else(unknown)?;
        let (mut people, key) = self.people()?;
        Ok(Applicant { personal: people.personal(application, key)?, ..known })
    }
}

/// What an action about an application has as its subject.
pub(crate) fn subject(application: u64) -> String {
    format!("application {application}")
}
