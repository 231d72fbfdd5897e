//! Exactly-once execution of approved actions across crashes and failovers.

use std::time::Duration;

use rialto_admin::AdminError;
use rialto_admin::market::Outcome;
use rialto_client::{Credentials, SessionClient};
use rialto_config::venue::Endpoint;
use rialto_event_store::Reader;
use rialto_protocol::types::{Line, Refusal, SessionId};
use rialto_reports::Decision;
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;

use crate::action::Action;
use crate::blocklist;
use crate::case::{Case, Event, Step};
use crate::desk::{Credential, Desk};
use crate::error::DeskError;
use crate::venue::gaps::BEFORE_GAP;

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
pub(crate) const RESULT_RETIRED: &str = "not sent again: the log on this host begins after the \
    first attempt, which may have been executed; look its request up in the archive";
const KEY_UNSEEN: &str = "completed at a retry; if no key was shown, create another one";
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
const SESSION_OVER: &str = "refused: the trade's session is over, by the end of the day or by a \
    restore of the node's log; only trades of the current session can be busted or corrected";

/// Who executes an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// The request that approved it.
    First,
    /// The thread that retries commands. It never waits for the database of applications.
    Retry,
    /// The thread that retries changes of that database.
    FollowUp,
}

impl Desk {
    /// Executes the remaining commands of an approved action. If the node does not respond, the
    /// action stays approved and is retried later. Returns the action, and the key if it is `key`.
    pub(crate) fn execute(
        &self,
        number: u64,
        attempt: Attempt,
    ) -> Result<(Case, Option<Credential>), DeskError> {
        let is_retry = attempt != Attempt::First;
        let waits = |note, case| Ok((Case { note, ..case }, None));
        let sending = lock(&self.sending);
        // First, because the rows may arrive at any moment.
        let may_lack_rows = self.audit_log().may_lack_rows(number)?;
        let case = self.audit_log().case(number)?;
        if case.state != "approved" {
            return Ok((case, None));
        }
        if may_lack_rows {
            return waits(BEFORE_GAP.to_owned(), case);
        }
        self.audit_log().close_proposal(number)?;
        let may_be_outdated = case.action.names_trade() || (is_retry && case.action.expires());
        let is_open = !case.steps.iter().all(Step::is_answered);
        // Only current logs show a restore, or the end of the day.
        if is_open
            && may_be_outdated
            && let Some(why) = self.stall()
        {
            return waits(format!("not executed yet, the desk will retry: {why}"), case);
        }
        let case = self.audit_log().case(number)?;
        if is_open && let Some(why) = self.obstacle(&case, is_retry)? {
            return Ok((
                self.audit_log().append(&case, (Event::Failed, DESK), (0, 0), &why)?,
                None,
            ));
        }
        for position in 1..=case.steps.len() {
            if let Err(error) = self.send(number, position) {
                tracing::warn!("action {number}: {error}");
                let note = format!("not executed yet, the desk will retry: {error}");
                return waits(note, self.audit_log().case(number)?);
            }
        }
        let case = self.audit_log().case(number)?;
        let refused = case.steps.iter().filter(|step| step.state != "carried out").count();
        if refused > 0 {
            let text = format!("the node refused {refused} of {} commands", case.steps.len());
            return Ok((self.end(number, Event::Failed, &text)?, None));
        }
        let mut followed = self.update_rights(&case);
        if let Some((application, account)) = self.application_of(&case)? {
            // A locked or unreachable database of applications must not hold up the kill switch.
            drop(sending);
            if attempt == Attempt::Retry {
                return followed.map(|key| (case, key));
            }
            let update = |key| self.update_application(&case, application, account).map(|()| key);
            followed = followed.and_then(update);
        }
        match followed {
            Ok(key) => {
                let note = if is_retry && key.is_some() { KEY_UNSEEN } else { "" };
                Ok((self.end(number, Event::Done, note)?, key))
            }
            Err(error) => {
                tracing::error!("action {number}: {error}");
                waits(
                    format!("executed by the node; the desk will retry its follow-up: {error}"),
                    case,
                )
            }
        }
    }

    fn end(&self, number: u64, event: Event, text: &str) -> Result<Case, DeskError> {
        let mut audit_log = self.audit_log();
        let case = audit_log.case(number)?;
        // A request and a retry may both get here.
        if case.state == "approved" {
            return audit_log.append(&case, (event, DESK), (0, 0), text);
        }
        Ok(case)
    }

    /// Why an approved action must no longer be sent; `None` if it may be.
    fn obstacle(&self, case: &Case, is_retry: bool) -> Result<Option<String>, DeskError> {
        let why = match &case.action {
            action if action.names_trade() && !case.doubt.is_empty() => TRADE_IN_DOUBT.to_owned(),
            action if action.expires() && is_retry && self.is_of_earlier_day(case)? => {
                EXPIRED.to_owned()
            }
            Action::Withdraw(transfer) => match self.suspension_by_status(transfer.account)? {
                Some(why) => format!("not sent: {why}"),
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        // The node answers a command that it has already, and does not execute it again.
        Ok((case.action.names_trade() || !self.has_reached_node(case)?).then_some(why))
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
        self.audit_log().append(&case, (Event::Failed, name), (0, 0), &note)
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
            if case.state != "approved" {
                return Err(DeskError::Conflict(format!("the action is {}", case.state)));
            }
            let damaged = || DeskError::Invalid(format!("command {position} is damaged"));
            let command = step.command().ok_or_else(damaged)?;
            let is_repeated = step.request != 0 && ahead == 0;
            let request = if is_repeated {
                step.request
            } else {
                let mut audit_log = self.audit_log();
                let clock = real_time().0 / 1_000 + ahead;
                let request = clock.max(audit_log.last_request()? + 1);
                audit_log.append(&case, (Event::Sent, DESK), (position, request), "")?;
                request
            };
            let (event, text) = match self.request(&case, &command, request)? {
                Outcome::Done => (Event::CarriedOut, String::new()),
                Outcome::Refused(Some(Refusal::Day)) if case.action.names_trade() => {
                    (Event::Refused, SESSION_OVER.to_owned())
                }
                Outcome::Refused(why) => (Event::Refused, AdminError::Refused(why).to_string()),
                Outcome::Overtaken if is_repeated && self.log_begins_after(request)? => {
                    (Event::Refused, RESULT_RETIRED.to_owned())
                }
                // Another client of this port used a higher request number: the command was not
                // executed and gets a new number.
                Outcome::Overtaken => {
                    ahead = if ahead == 0 { SKIP_US } else { ahead * 2 };
                    continue;
                }
            };
            let mut audit_log = self.audit_log();
            let case = audit_log.case(number)?;
            return audit_log.append(&case, (event, DESK), (position, request), &text).map(drop);
        }
        let message = "every request number was stale: stop other clients of the desk's port";
        Err(DeskError::Invalid(message.to_owned()))
    }

    /// Sends a command to this host's node, through the desk's port.
    fn request(&self, case: &Case, command: &[Line], request: u64) -> Result<Outcome, AdminError> {
        let persons = match case.decided_by.as_ref().filter(|name| **name != case.proposed_by) {
            Some(second) => format!("{}, approved by {second}", case.proposed_by),
            None => case.proposed_by.clone(),
        };
        let settings = self.settings();
        let (port, secret) = self.grant.command_login().ok_or(AdminError::Credentials)?;
        let credentials =
            Credentials::new(&port.text(), &secret.reveal()).ok_or(AdminError::Credentials)?;
        let admin = settings.venue().own_address(Endpoint::Admin).into();
        let mut session =
            SessionClient::login(admin, credentials, SessionId::BLANK, 0, LOGIN_TIMEOUT)?;
        settings.node.send_for(&persons, &mut session, command, request)
    }

    /// Whether the result of a request may be in a part of the event log that this host lacks. A
    /// request number is about the time of its first attempt, in microseconds.
    fn log_begins_after(&self, request: u64) -> Result<bool, AdminError> {
        let events = Reader::open(&self.settings().node.config().logs().events())?;
        Ok(events.beginning().time.0 / 1_000 > request)
    }

    /// Updates API keys or the blocklist after the node has executed an action. It can be repeated.
    fn update_rights(&self, case: &Case) -> Result<Option<Credential>, DeskError> {
        match &case.action {
            // The retry of an older action must not undo a later one.
            &(Action::Suspend { account } | Action::Reinstate { account }) => {
                let is_suspended = self.audit_log().is_suspended(account)?;
                self.suspend_keys(account, is_suspended)?;
            }
            &Action::Key { account, read_only } => {
                let is_outdated = self.audit_log().has_later_key(account, case.number)?;
                return (!is_outdated).then(|| self.rotate_key(account, !read_only)).transpose();
            }
            Action::Block { network } | Action::Unblock { network } => {
                let is_blocked = matches!(case.action, Action::Block { .. });
                self.audit_log().ledger().block(network, is_blocked)?;
                blocklist::change(&self.settings().node, &[(network.clone(), is_blocked)])?;
            }
            _ => {}
        }
        Ok(None)
    }

    /// The application whose state an action changes, and its account; 0 = none.
    fn application_of(&self, case: &Case) -> Result<Option<(u64, u32)>, DeskError> {
        Ok(match case.action {
            Action::Admit { application, account, .. } => Some((application, account)),
            Action::Reject { application } => Some((application, 0)),
            Action::Suspend { account } | Action::Reinstate { account }
                if self.settings().applications.is_some() =>
            {
                self.audit_log().admitted(account)?.map(|application| (application, account))
            }
            _ => None,
        })
    }

    /// Updates the state that an applicant sees after the node has executed an action. Idempotent.
    fn update_application(
        &self,
        case: &Case,
        application: u64,
        account: u32,
    ) -> Result<(), DeskError> {
        let _deciding = lock(&self.deciding);
        let decision = match account {
            0 => "refused",
            _ if self.audit_log().is_suspended(account)? => "suspended",
            _ => "approved",
        };
        // The table keeps all decisions, so the same one is not added again.
        if self.with_people(move |people| people.decided(application))?.decision == decision {
            return Ok(());
        }
        let mut case = [case.clone()];
        self.show_reasons(&mut case);
        self.with_people(move |people| {
            let decided_by = &*case[0].proposed_by;
            let reason = &*case[0].reason;
            let decision = Decision { decision, account, decided_by, reason };
            people.decide(application, &decision, real_time())
        })
    }

    /// Retries the actions that are approved but unfinished.
    pub(crate) fn retry_unfinished(&self, attempt: Attempt) -> Result<(), DeskError> {
        let unfinished = self.audit_log().unfinished()?;
        for number in unfinished {
            let case = self.audit_log().case(number)?;
            let awaits_database =
                case.steps.iter().all(Step::is_answered) && self.application_of(&case)?.is_some();
            if attempt == Attempt::Retry || awaits_database {
                self.execute(number, attempt)?;
            }
        }
        Ok(())
    }
}
