//! Authorisation, four-eyes approval, and exactly-once execution of approved actions across
//! crashes.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rialto_admin::CliError;
use rialto_admin::market::{Administration, Outcome};
use rialto_reporter::{Decision, Location, OpenKey, People};
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};

use crate::action::{Action, Scope};
use crate::audit_log::AuditLog;
use crate::case::{Case, Event, Proposal};
use crate::error::DeskError;
use crate::staff::Person;
use crate::{api_keys, blocklist};

/// The state of the desk's server.
#[derive(Debug)]
pub(crate) struct Desk {
    pub(crate) node: Administration,
    pub(crate) staff: PathBuf,
    pub(crate) audit_log: Mutex<AuditLog>,
    /// Held while a command is sent, so that request numbers reach the node in order.
    pub(crate) sending: Mutex<()>,
    pub(crate) applicants: Option<(Location, OpenKey)>,
    pub(crate) api_keys: Option<PathBuf>,
}

/// The body of a request that proposes an action.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ActionRequest {
    pub(crate) action: Action,
    pub(crate) reason: String,
}

/// A secret that is shown once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Credential {
    /// The id of a key, or the name of a port.
    pub(crate) id: String,
    /// The secret.
    pub(crate) secret: String,
}

/// The response to a proposal, an approval or a refusal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ActionResponse {
    /// The action's current state.
    #[serde(flatten)]
    pub(crate) case: Case,
    /// The credential that the action created, if any. The desk does not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shown: Option<Credential>,
}

/// How far the request number skips ahead of the clock after another client used a higher number,
/// in microseconds. Each attempt doubles the distance.
const SKIP_US: u64 = 1 << 20;
const ATTEMPTS_MAX: u32 = 32;
const REASON_MAX: usize = 1_000;
/// How long an action can be approved, in milliseconds. After that its prepared commands are too
/// stale.
const PROPOSAL_TTL_MS: u64 = 24 * 3_600_000;
/// The name of the desk in the audit log.
const DESK: &str = "desk";

impl Desk {
    pub(crate) fn audit_log(&self) -> MutexGuard<'_, AuditLog> {
        self.audit_log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn people(&self) -> Result<(People, &OpenKey), DeskError> {
        let (database, key) =
            self.applicants.as_ref().ok_or(DeskError::Without("--applications"))?;
        Ok((People::open(database)?, key))
    }

    pub(crate) fn api_keys(&self) -> Result<&PathBuf, DeskError> {
        self.api_keys.as_ref().ok_or(DeskError::Without("--api-keys"))
    }

    /// Records an action, and executes it unless it needs four-eyes approval.
    pub(crate) fn propose(
        &self,
        person: &Person,
        request: ActionRequest,
    ) -> Result<ActionResponse, DeskError> {
        let ActionRequest { action, reason } = request;
        person.check(action.scope())?;
        let reason = checked_reason(&reason)?;
        let needs_approval = action.needs_approval();
        self.audit_log().check_unique(&action.subject())?;
        let (steps, secret) = self.prepare(&action)?;
        let proposal = Proposal { action, steps };
        let number = self.audit_log().propose(&proposal, &person.name, reason)?;
        if needs_approval {
            return Ok(ActionResponse { case: self.audit_log().case(number)?, shown: None });
        }
        let case = self.execute(number)?;
        let shown = match (&case.action, &*case.state) {
            (_, "failed") => None,
            (&Action::Admit { account, .. }, "done") if self.api_keys.is_some() => {
                Some(self.new_key(account, true)?)
            }
            (&Action::Key { account, read_only }, "done") => {
                Some(self.new_key(account, !read_only)?)
            }
            // Even without the node's response: the new secret may already be in force.
            _ => secret,
        };
        Ok(ActionResponse { case, shown })
    }

    fn new_key(&self, account: u32, may_trade: bool) -> Result<Credential, DeskError> {
        let api_keys::Key { id, secret } = api_keys::rotate(self.api_keys()?, account, may_trade)?;
        Ok(Credential { id, secret })
    }

    /// Approves or declines a proposed action. The proposer cannot approve it.
    pub(crate) fn decide(
        &self,
        person: &Person,
        number: u64,
        (is_approved, reason): (bool, &str),
    ) -> Result<ActionResponse, DeskError> {
        let case = self.audit_log().case(number)?;
        person.check(case.action.scope())?;
        if case.state != "proposed" {
            let message = format!("action {number} is not pending approval: {}", case.state);
            return Err(DeskError::Conflict(message));
        }
        if is_approved && case.proposed_by.to_lowercase() == person.name.to_lowercase() {
            let name = &person.name;
            let message = format!(
                "four-eyes approval: {name} is the proposer; another person must approve it"
            );
            return Err(DeskError::Forbidden(message));
        }
        if is_approved && real_time().0 / 1_000_000 > case.time + PROPOSAL_TTL_MS {
            let message = format!("action {number} is too old: decline it, and propose it again");
            return Err(DeskError::Conflict(message));
        }
        if reason.len() > REASON_MAX {
            return Err(DeskError::Invalid(format!("a reason has at most {REASON_MAX} bytes")));
        }
        let event = if is_approved { Event::Approved } else { Event::Declined };
        self.audit_log().append((number, event, &person.name), (0, 0), reason)?;
        let case =
            if is_approved { self.execute(number)? } else { self.audit_log().case(number)? };
        Ok(ActionResponse { case, shown: None })
    }

    /// Executes the remaining commands of an approved action. If the node does not respond, the
    /// action stays approved and is retried later.
    pub(crate) fn execute(&self, number: u64) -> Result<Case, DeskError> {
        let _sending = self.sending.lock().unwrap_or_else(PoisonError::into_inner);
        let case = self.audit_log().case(number)?;
        if case.state != "approved" {
            return Ok(case);
        }
        for position in 1..=case.steps.len() {
            if let Err(error) = self.send(number, position) {
                tracing::warn!("action {number}: {error}");
                let note = format!("not executed yet, the desk will retry: {error}");
                return Ok(Case { note, ..self.audit_log().case(number)? });
            }
        }
        let case = self.audit_log().case(number)?;
        let refused = case.steps.iter().filter(|step| step.state != "carried out").count();
        let (event, text) = if refused == 0 {
            if let Err(error) = self.follow_up(&case) {
                tracing::error!("action {number}: {error}");
                let note =
                    format!("executed by the node; the desk will retry its follow-up: {error}");
                return Ok(Case { note, ..case });
            }
            (Event::Done, String::new())
        } else {
            let count = case.steps.len();
            (Event::Failed, format!("the node refused {refused} of {count} commands"))
        };
        let mut audit_log = self.audit_log();
        audit_log.append((number, event, DESK), (0, 0), &text)?;
        audit_log.case(number)
    }

    /// Sends a command until its result is known.
    fn send(&self, number: u64, position: usize) -> Result<(), DeskError> {
        let mut ahead = 0;
        for _ in 0..ATTEMPTS_MAX {
            let case = self.audit_log().case(number)?;
            let step = &case.steps[position - 1];
            if step.is_answered() {
                return Ok(());
            }
            let damaged = || DeskError::Invalid(format!("command {position} is damaged"));
            let command = step.command().ok_or_else(damaged)?;
            let request = if step.request == 0 || ahead > 0 {
                let mut audit_log = self.audit_log();
                let clock = real_time().0 / 1_000 + ahead;
                let request = clock.max(audit_log.last_request()? + 1);
                audit_log.append((number, Event::Sent, DESK), (position, request), "")?;
                request
            } else {
                step.request
            };
            let (event, text) = match self.node.send(&command, request)? {
                Outcome::Done => (Event::CarriedOut, String::new()),
                Outcome::Refused(why) => (Event::Refused, CliError::Refused(why).to_string()),
                // Another client of this port used a higher request number: the command was not
                // executed and gets a new number.
                Outcome::Overtaken => {
                    ahead = if ahead == 0 { SKIP_US } else { ahead * 2 };
                    continue;
                }
            };
            return self.audit_log().append((number, event, DESK), (position, request), &text);
        }
        let message = "every request number was stale: stop other clients of the desk's port";
        Err(DeskError::Invalid(message.to_owned()))
    }

    /// Updates the desk's own files and databases after the node has executed an action.
    /// Idempotent.
    fn follow_up(&self, case: &Case) -> Result<(), DeskError> {
        let decide = |application, decision, account| {
            let (mut people, _) = self.people()?;
            // The table keeps all decisions, so the same one is not added again.
            if people.decided(application)?.decision != decision {
                let by = &*case.proposed_by;
                let decision = Decision { decision, account, decided_by: by, reason: &case.reason };
                people.decide(application, &decision, real_time())?;
            }
            Ok(())
        };
        match &case.action {
            &Action::Admit { application, account, .. } => decide(application, "approved", account),
            &Action::Reject { application } => decide(application, "refused", 0),
            &Action::Suspend { account } | &Action::Reinstate { account } => {
                let is_suspended = matches!(case.action, Action::Suspend { .. });
                if let Some(path) = &self.api_keys {
                    api_keys::suspend(path, account, is_suspended)?;
                }
                let application = self.audit_log().admitted(account)?;
                let application = application.filter(|_| self.applicants.is_some());
                let decision = if is_suspended { "suspended" } else { "approved" };
                application.map_or(Ok(()), |application| decide(application, decision, account))
            }
            Action::Block { network } => blocklist::change(&self.node, network, true),
            Action::Unblock { network } => blocklist::change(&self.node, network, false),
            _ => Ok(()),
        }
    }

    /// Retries the actions that are approved but unfinished.
    pub(crate) fn retry_unfinished(&self) -> Result<(), DeskError> {
        let unfinished = self.audit_log().unfinished()?;
        for number in unfinished {
            self.execute(number)?;
        }
        Ok(())
    }

    pub(crate) fn applications(&self, person: &Person) -> Result<People, DeskError> {
        person.check(Scope::Compliance)?;
        self.people().map(|(people, _)| people)
    }
}

fn checked_reason(reason: &str) -> Result<&str, DeskError> {
    let reason = reason.trim();
    if reason.is_empty() || reason.len() > REASON_MAX {
        let message = format!("give a reason of up to {REASON_MAX} bytes, with --reason");
        return Err(DeskError::Invalid(message));
    }
    Ok(reason)
}
