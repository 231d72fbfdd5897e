//! Exactly-once execution of approved actions across crashes.

use rialto_admin::CliError;
use rialto_admin::market::Outcome;
use rialto_protocol::types::Refusal;
use rialto_reporter::Decision;
use rialto_runtime::agent::real_time;

use crate::action::Action;
use crate::case::{Case, Event, Step};
use crate::desk::{Desk, LOG_TARGET, lock};
use crate::error::DeskError;
use crate::{api_keys, blocklist};

/// How far the request number skips ahead of the clock after another client used a higher number,
/// in microseconds. Each attempt doubles the distance.
const SKIP_US: u64 = 1 << 20;
const ATTEMPTS_MAX: u32 = 32;
/// The name of the desk in the audit log.
pub(crate) const DESK: &str = "desk";
const TRADE_IN_DOUBT: &str = "not sent: the node's log was restored since the proposal, so the \
    number may now be another trade's; look the trade up, and propose the action again";
const EXPIRED: &str = "expired: it did not reach the node during its trading day";
const UNSEEN: &str = "; the desk sends it no more, but the logs on this host are not current: check \
    with `rialto market show` that no earlier attempt arrived";
const SESSION_OVER: &str = "refused: the trade's session is over, by the end of the day or by a \
    restore of the node's log; only trades of the current session can be busted or corrected";

impl Desk {
    /// Executes the remaining commands of an approved action. If the node does not respond, the
    /// action stays approved and is retried later.
    pub(crate) fn execute(&self, number: u64, is_retry: bool) -> Result<Case, DeskError> {
        let sending = lock(&self.sending);
        let case = self.audit_log().case(number)?;
        if case.state != "approved" {
            return Ok(case);
        }
        let may_be_outdated = case.action.names_trade() || (is_retry && case.action.expires());
        let is_open = !case.steps.iter().all(Step::is_answered);
        // Only current logs show a restore, or the end of the day.
        if is_open
            && may_be_outdated
            && let Some(why) = self.stall()
        {
            let note = format!("not executed yet, the desk will retry: {why}");
            return Ok(Case { note, ..case });
        }
        if is_open && let Some(why) = self.obstacle(number, is_retry)? {
            let mut audit_log = self.audit_log();
            audit_log.append((number, Event::Failed, DESK), (0, 0), &why)?;
            return audit_log.case(number);
        }
        for position in 1..=case.steps.len() {
            if let Err(error) = self.send(number, position) {
                tracing::warn!(target: LOG_TARGET, "action {number}: {error}");
                let note = format!("not executed yet, the desk will retry: {error}");
                return Ok(Case { note, ..self.audit_log().case(number)? });
            }
        }
        let case = self.audit_log().case(number)?;
        let refused = case.steps.iter().filter(|step| step.state != "carried out").count();
        let (event, text) = if refused == 0 {
            let updated = self.update_files(&case);
            // A locked or unreachable database of applications must not hold up the kill switch.
            drop(sending);
            if let Err(error) = updated.and_then(|()| self.update_application(&case)) {
                tracing::error!(target: LOG_TARGET, "action {number}: {error}");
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
        // A request and a retry may both get here.
        if audit_log.case(number)?.state == "approved" {
            audit_log.append((number, event, DESK), (0, 0), &text)?;
        }
        audit_log.case(number)
    }

    /// Why an approved action must no longer be sent; `None` if it may be.
    fn obstacle(&self, number: u64, is_retry: bool) -> Result<Option<String>, DeskError> {
        let case = self.audit_log().case(number)?;
        let why = match &case.action {
            action if action.names_trade() && !case.doubt.is_empty() => TRADE_IN_DOUBT.to_owned(),
            action if action.expires() && is_retry && self.is_of_earlier_day(&case)? => {
                EXPIRED.to_owned()
            }
            Action::Withdraw(transfer) => match self.suspension_by_status(transfer.account)? {
                Some(why) => format!("not sent: {why}"),
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        // The node answers a command that it has already, and does not execute it again.
        Ok((case.action.names_trade() || !self.has_reached_node(&case)?).then_some(why))
    }

    /// Whether the event log has the result of a command of the action.
    fn has_reached_node(&self, case: &Case) -> Result<bool, DeskError> {
        for step in case.steps.iter().filter(|step| step.request != 0) {
            if self.settings().node.result_of(step.request)? != Outcome::Overtaken {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Ends an approved action that has not reached the node.
    pub(crate) fn withdraw(&self, number: u64, name: &str, why: &str) -> Result<Case, DeskError> {
        let _sending = lock(&self.sending);
        let case = self.audit_log().case(number)?;
        let is_current = self.stall().is_none();
        let is_answered = case.steps.iter().any(Step::is_answered);
        if case.state != "approved"
            || is_answered
            || (is_current && self.has_reached_node(&case)?)
        {
            let message = format!("action {number} cannot be withdrawn: it has reached the node");
            return Err(DeskError::Conflict(message));
        }
        let mut note =
            format!("withdrawn by {name}{}{why}", if why.is_empty() { "" } else { ": " });
        if !is_current {
            note.push_str(UNSEEN);
        }
        let mut audit_log = self.audit_log();
        audit_log.append((number, Event::Failed, name), (0, 0), &note)?;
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
            let (event, text) = match self.settings().node.send(&command, request)? {
                Outcome::Done => {
                    let log_end = self.log_end()?;
                    self.audit_log().keep_log_end(number, log_end)?;
                    (Event::CarriedOut, String::new())
                }
                Outcome::Refused(Some(Refusal::Day)) if case.action.names_trade() => {
                    (Event::Refused, SESSION_OVER.to_owned())
                }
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

    /// Updates the keys file or the blocklist after the node has executed an action. Idempotent.
    fn update_files(&self, case: &Case) -> Result<(), DeskError> {
        let node = &self.settings().node;
        match (&case.action, &self.args.api_keys) {
            (&(Action::Suspend { account } | Action::Reinstate { account }), Some(path)) => {
                // The retry of an older action must not undo a later one.
                let is_suspended = self.audit_log().is_suspended(account)?;
                api_keys::suspend(path, account, is_suspended)
            }
            (Action::Block { network }, _) => blocklist::change(node, network, true),
            (Action::Unblock { network }, _) => blocklist::change(node, network, false),
            _ => Ok(()),
        }
    }

    /// Updates the state that an applicant sees after the node has executed an action. Idempotent.
    fn update_application(&self, case: &Case) -> Result<(), DeskError> {
        let (application, account) = match case.action {
            Action::Admit { application, account, .. } => (application, account),
            Action::Reject { application } => (application, 0),
            Action::Suspend { account } | Action::Reinstate { account } => {
                let application = self.audit_log().admitted(account)?;
                let application = application.filter(|_| self.args.applications.is_some());
                let Some(application) = application else { return Ok(()) };
                (application, account)
            }
            _ => return Ok(()),
        };
        let _deciding = lock(&self.deciding);
        let decision = match account {
            0 => "refused",
            _ if self.audit_log().is_suspended(account)? => "suspended",
            _ => "approved",
        };
        let mut people = self.people()?;
        // The table keeps all decisions, so the same one is not added again.
        if people.decided(application)?.decision != decision {
            let (decided_by, reason) = (&*case.proposed_by, &*case.reason);
            let decision = Decision { decision, account, decided_by, reason };
            people.decide(application, &decision, real_time())?;
        }
        Ok(())
    }

    /// Retries the actions that are approved but unfinished.
    pub(crate) fn retry_unfinished(&self) -> Result<(), DeskError> {
        let unfinished = self.audit_log().unfinished()?;
        for number in unfinished {
            self.execute(number, true)?;
        }
        Ok(())
    }
}
