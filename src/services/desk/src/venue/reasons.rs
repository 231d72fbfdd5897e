//! Keeps reasons about applicants out of the log, from which nothing can be erased. They are in
//! the database of applications, and the audit has their numbers.

use std::collections::{BTreeMap, HashMap};

use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;

use crate::action::Action;
use crate::audit_log::AuditLog;
use crate::case::Case;
use crate::desk::Desk;
use crate::error::DeskError;

const KEPT: &str = "kept in the database of applications as reason ";

/// Reasons that the database does not have yet, by their numbers, each with its applicant.
pub(crate) type Reasons = BTreeMap<u64, (Option<u64>, String)>;

/// The text in the audit for the reason with this number.
pub(super) fn reference(number: u64) -> String {
    format!("{KEPT}{number}")
}

fn number_in(text: &str) -> Option<u64> {
    text.strip_prefix(KEPT)?.parse().ok()
}

impl AuditLog {
    /// The applicant whom an action concerns, if that is known.
    pub(super) fn applicant_of(&self, action: &Action) -> Result<Option<u64>, DeskError> {
        match *action {
            Action::Admit { application, .. } | Action::Reject { application } => {
                Ok(Some(application))
            }
            _ => action.account().map_or(Ok(None), |account| self.admitted(account)),
        }
    }

    /// Whether an action concerns an applicant, or an account that may have been opened for one.
    pub(super) fn is_about_applicant(&self, action: &Action) -> Result<bool, DeskError> {
        match action.account() {
            _ if action.decides_application() => Ok(true),
            Some(account) => Ok(self.admitted(account)?.is_some() || !self.missing()?.is_empty()),
            None => Ok(false),
        }
    }
}

impl Desk {
    /// The text that the audit gets for a reason. Only the decision on an application waits for
    /// the database; a suspension must not.
    pub(crate) fn text_for_audit(
        &self,
        action: &Action,
        reason: &str,
    ) -> Result<String, DeskError> {
        let has_database = self.settings().applications.is_some();
        if reason.is_empty() || !has_database || !self.audit_log().is_about_applicant(action)? {
            return Ok(reason.to_owned());
        }
        let number = real_time().0;
        let applicant = self.audit_log().applicant_of(action)?;
        lock(&self.reasons).insert(number, (applicant, reason.to_owned()));
        if action.decides_application() {
            self.store_reasons().inspect_err(|_| drop(lock(&self.reasons).remove(&number)))?;
        }
        Ok(reference(number))
    }

    /// Moves the reasons that wait in memory into the database.
    pub(crate) fn store_reasons(&self) -> Result<(), DeskError> {
        let waiting: Vec<_> = lock(&self.reasons).clone().into_iter().collect();
        if !waiting.is_empty() {
            let stored = self
                .with_people(move |people| people.keep_reasons_about(&waiting).map(|()| waiting))?;
            lock(&self.reasons).retain(|number, _| stored.iter().all(|(kept, _)| kept != number));
        }
        Ok(())
    }

    /// Replaces the numbers of reasons by the reasons. While the database is away they stay.
    pub(crate) fn show_reasons(&self, cases: &mut [Case]) {
        let texts = cases.iter_mut().flat_map(|case| [&mut case.reason, &mut case.decision]);
        let texts: Vec<_> = texts.filter_map(|text| Some((number_in(text)?, text))).collect();
        if texts.is_empty() {
            return;
        }
        let mut known: HashMap<_, _> =
            lock(&self.reasons).iter().map(|(at, (_, text))| (*at, text.clone())).collect();
        let numbers: Vec<_> = texts.iter().map(|(number, _)| *number).collect();
        let read = || self.with_people(move |people| people.reasons(&numbers));
        known.extend(self.store_reasons().and_then(|()| read()).unwrap_or_default());
        for (number, text) in texts {
            if let Some(reason) = known.get(&number) {
                text.clone_from(reason);
            }
        }
    }
}
