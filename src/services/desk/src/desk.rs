//! The desk itself: who may do what, and how an approved action is carried out once, whatever is
//! interrupted in between.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rialto_admin::CliError;
use rialto_admin::market::{Administration, Outcome};
use rialto_reporter::{Decision, Location, OpenKey, People};
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};

use crate::action::{Action, Scope};
use crate::audit_log::Journal;
use crate::case::{Case, Event, Proposal};
use crate::error::DeskError;
use crate::staff::Person;
use crate::{api_keys, blocklist};

/// What the desk works with.
#[derive(Debug)]
pub(crate) struct Desk {
    pub(crate) node: Administration,
    pub(crate) staff: PathBuf,
    pub(crate) journal: Mutex<Journal>,
    /// Held while a command is sent, so that request numbers reach the node in their order.
    pub(crate) sending: Mutex<()>,
    pub(crate) applicants: Option<(Location, OpenKey)>,
    pub(crate) api_keys: Option<PathBuf>,
}

/// What a person asks for.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Wish {
    pub(crate) action: Action,
    pub(crate) reason: String,
}

/// A secret that is shown once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shown {
    /// The id of a key, or the name of a port.
    pub(crate) id: String,
    /// The secret.
    pub(crate) secret: String,
}

/// The answer to a person who proposed or decided something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Told {
    /// The action as it is now.
    #[serde(flatten)]
    pub(crate) case: Case,
    /// The secret that the action made, if any. The desk does not keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shown: Option<Shown>,
}

/// How far ahead of the clock the first request number is after one that was overtaken, in
/// microseconds. Each attempt doubles the distance.
const AHEAD: u64 = 1 << 20;
const ATTEMPTS: u32 = 32;
const REASON_MAX: usize = 1_000;
/// How long an action can be approved, in milliseconds. The exchange has changed since it was
/// prepared.
const VALID_MS: u64 = 24 * 3_600_000;
/// The name of the desk in the audit table.
const DESK: &str = "desk";

impl Desk {
    pub(crate) fn journal(&self) -> MutexGuard<'_, Journal> {
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn people(&self) -> Result<(People, &OpenKey), DeskError> {
        let (database, key) =
            self.applicants.as_ref().ok_or(DeskError::Without("--applications"))?;
        Ok((People::open(database)?, key))
    }

    pub(crate) fn api_keys(&self) -> Result<&PathBuf, DeskError> {
        self.api_keys.as_ref().ok_or(DeskError::Without("--api-keys"))
    }

    /// Records an action, and carries it out unless a second person must approve it.
    pub(crate) fn propose(&self, person: &Person, wish: Wish) -> Result<Told, DeskError> {
        let Wish { action, reason } = wish;
        person.check(action.scope())?;
        let reason = checked_reason(&reason)?;
        let needs_approval = action.needs_approval();
        self.journal().check_free(&action.subject())?;
        let (steps, secret) = self.prepare(&action)?;
        let proposal = Proposal { action, steps };
        let number = self.journal().propose(&proposal, &person.name, reason)?;
        if needs_approval {
            return Ok(Told { case: self.journal().case(number)?, shown: None });
        }
        let case = self.carry_out(number)?;
        let shown = match (&case.action, &*case.state) {
            (_, "failed") => None,
            (&Action::Admit { account, .. }, "done") if self.api_keys.is_some() => {
                Some(self.new_key(account, true)?)
            }
            (&Action::Key { account, read_only }, "done") => {
                Some(self.new_key(account, !read_only)?)
            }
            // Also if the answer of the node is still missing: the port may have it.
            _ => secret,
        };
        Ok(Told { case, shown })
    }

    fn new_key(&self, account: u32, may_trade: bool) -> Result<Shown, DeskError> {
        let api_keys::Key { id, secret } = keys::renew(self.api_keys()?, account, may_trade)?;
        Ok(Shown { id, secret })
    }

    /// Approves or declines what somebody else proposed.
    pub(crate) fn decide(
        &self,
        person: &Person,
        number: u64,
        (is_approved, reason): (bool, &str),
    ) -> Result<Told, DeskError> {
        let case = self.journal().case(number)?;
        person.check(case.action.scope())?;
        if case.state != "proposed" {
            let message = format!("action {number} does not wait for a decision: {}", case.state);
            return Err(DeskError::Conflict(message));
        }
        if is_approved && case.proposed_by.to_lowercase() == person.name.to_lowercase() {
            let message = format!("{} proposed this: another person must approve it", person.name);
            return Err(DeskError::Forbidden(message));
        }
        if is_approved && real_time().0 / 1_000_000 > case.time + VALID_MS {
            let message = format!("action {number} is too old: decline it, and propose it again");
            return Err(DeskError::Conflict(message));
        }
        if reason.len() > REASON_MAX {
            return Err(DeskError::Invalid(format!("a reason has at most {REASON_MAX} bytes")));
        }
        let event = if is_approved { Event::Approved } else { Event::Declined };
        self.journal().note((number, event, &person.name), (0, 0), reason)?;
        let case =
            if is_approved { self.carry_out(number)? } else { self.journal().case(number)? };
        Ok(Told { case, shown: None })
    }

    /// Carries out what is left of an approved action. If the node does not answer, the action
    /// stays approved, and this is repeated later.
    pub(crate) fn carry_out(&self, number: u64) -> Result<Case, DeskError> {
        let _alone = self.sending.lock().unwrap_or_else(PoisonError::into_inner);
        let case = self.journal().case(number)?;
        if case.state != "approved" {
            return Ok(case);
        }
        for place in 1..=case.steps.len() {
            if let Err(error) = self.send(number, place) {
                tracing::warn!("action {number}: {error}");
                let note = format!("not carried out yet, the desk tries again: {error}");
                return Ok(Case { note, ..self.journal().case(number)? });
            }
        }
        let case = self.journal().case(number)?;
        let refused = case.steps.iter().filter(|step| step.state != "carried out").count();
        let (event, text) = if refused == 0 {
            if let Err(error) = self.follow_up(&case) {
                tracing::error!("action {number}: {error}");
                let note = format!("the node has done its part, the desk tries the rest: {error}");
                return Ok(Case { note, ..case });
            }
            (Event::Done, String::new())
        } else {
            let count = case.steps.len();
            (Event::Failed, format!("the node refused {refused} of {count} commands"))
        };
        let mut journal = self.journal();
        journal.note((number, event, DESK), (0, 0), &text)?;
        journal.case(number)
    }

    /// Sends a command until its result is known.
    fn send(&self, number: u64, place: usize) -> Result<(), DeskError> {
        let mut ahead = 0;
        for _ in 0..ATTEMPTS {
            let case = self.journal().case(number)?;
            let step = &case.steps[place - 1];
            if step.is_answered() {
                return Ok(());
            }
            let damaged = || DeskError::Invalid(format!("command {place} is damaged"));
            let command = step.command().ok_or_else(damaged)?;
            let request = if step.request == 0 || ahead > 0 {
                let mut journal = self.journal();
                let clock = real_time().0 / 1_000 + ahead;
                let request = clock.max(journal.last_request()? + 1);
                journal.note((number, Event::Sent, DESK), (place, request), "")?;
                request
            } else {
                step.request
            };
            let (event, text) = match self.node.send(&command, request)? {
                Outcome::Done => (Event::CarriedOut, String::new()),
                Outcome::Refused(why) => (Event::Refused, CliError::Refused(why).to_string()),
                // Another program used a higher number of this port: the command was not carried
                // out and gets a new number.
                Outcome::Overtaken => {
                    ahead = if ahead == 0 { AHEAD } else { ahead * 2 };
                    continue;
                }
            };
            return self.journal().note((number, event, DESK), (place, request), &text);
        }
        Err(DeskError::Invalid("the node takes no request number of this port".to_owned()))
    }

    /// What the desk itself does after the node has carried out an action. It may be repeated.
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
                let application = self.journal().admitted(account)?;
                let application = application.filter(|_| self.applicants.is_some());
                let decision = if is_suspended { "suspended" } else { "approved" };
                application.map_or(Ok(()), |application| decide(application, decision, account))
            }
            Action::Block { network } => blocklist::change(&self.node, network, true),
            Action::Unblock { network } => blocklist::change(&self.node, network, false),
            _ => Ok(()),
        }
    }

    /// Continues what was interrupted.
    pub(crate) fn settle(&self) -> Result<(), DeskError> {
        let unfinished = self.journal().unfinished()?;
        for number in unfinished {
            self.carry_out(number)?;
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
