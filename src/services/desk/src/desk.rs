//! Authorisation and four-eyes approval of actions.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::AdminError;
use rialto_config::venue::Program;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::registry::Grant;
use rialto_protocol::types::{AccountId, AccountStatus};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use crate::action::Action;
use crate::audit_log::AuditLog;
use crate::case::{Case, Event, Proposal};
use crate::error::DeskError;
use crate::execute::Attempt;
use crate::log_watch::LogWatch;
use crate::screening::Screening;
use crate::settings::Settings;
use crate::staff::{self, Person};
use crate::venue::gaps::BEFORE_GAP;
use crate::venue::{self, Ledger, Reasons};

/// The state of the desk's server.
#[derive(Debug)]
pub(crate) struct Desk {
    /// The node's configuration, which a reload reads again.
    config_file: PathBuf,
    /// The keys that the node has given to its desk.
    pub(crate) grant: Grant,
    settings: Mutex<Arc<Settings>>,
    audit_log: Mutex<AuditLog>,
    log_watch: Mutex<LogWatch>,
    /// Held while a command is sent, so that request numbers reach the node in order, and while the
    /// API keys or the blocklist are changed.
    pub(crate) sending: Mutex<()>,
    /// Held while the state of an application is changed.
    pub(crate) deciding: Mutex<()>,
    pub(crate) reasons: Mutex<Reasons>,
    /// Each thread that waits for PostgreSQL has a clone.
    pub(crate) database_calls: Arc<()>,
    pub(crate) screening: Mutex<Screening>,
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
    /// The networks that a key is limited to; empty = any address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) networks: Vec<String>,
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

const REASON_MAX: usize = 1_000;
/// How long an action can be approved, in milliseconds. After that its prepared commands are too
/// stale.
const PROPOSAL_TTL_MS: u64 = 24 * 3_600_000;
/// How long a proposal waits for stalled logs before it is refused.
const STALL_WAIT: Duration = Duration::from_secs(2);
/// Interval between two polls of the logs.
pub(crate) const WATCH_INTERVAL: Duration = Duration::from_millis(100);

impl Desk {
    pub(crate) fn open(config_file: &Path) -> Result<Self, DeskError> {
        let config = venue::load(Some(config_file))?;
        let database = venue::of(&config)?.state(Program::Desk).join("desk.db");
        let plane = ControlPlane::companion(&config)?
            .ok_or(DeskError::Without("its grant: the node starts the desk, with `rialto run`"))?;
        let grant = plane.grant().clone();
        let settings = Settings::load(config_file, &grant)?;
        let audit_log = AuditLog::open(&database, Ledger::new(&plane, plane.local_writer()))?;
        Ok(Self {
            config_file: config_file.to_owned(),
            grant,
            settings: Mutex::new(Arc::new(settings)),
            audit_log: Mutex::new(audit_log),
            reasons: Mutex::default(),
            database_calls: Arc::default(),
            screening: Mutex::default(),
            log_watch: Mutex::default(),
            sending: Mutex::default(),
            deciding: Mutex::default(),
        })
    }

    /// Reads the settings again. After an error the previous ones stay.
    pub(crate) fn reload(&self) -> Result<(), DeskError> {
        let settings = Settings::load(&self.config_file, &self.grant)?;
        let mut log_watch = lock(&self.log_watch);
        let directory = &settings.node.config().logs().directory;
        if *directory != self.settings().node.config().logs().directory {
            *log_watch = LogWatch::default();
        }
        *lock(&self.settings) = Arc::new(settings);
        Ok(())
    }

    pub(crate) fn settings(&self) -> Arc<Settings> {
        Arc::clone(&lock(&self.settings))
    }

    pub(crate) fn audit_log(&self) -> MutexGuard<'_, AuditLog> {
        lock(&self.audit_log)
    }

    /// The staff at this moment.
    pub(crate) fn staff(&self) -> Result<Vec<Person>, DeskError> {
        let mut audit_log = self.audit_log();
        audit_log.lead()?;
        audit_log.ledger().staff()
    }

    /// Why the node's logs are not current; `None` if they are.
    pub(crate) fn stall(&self) -> Option<String> {
        lock(&self.log_watch).stall(&self.settings().node.config().logs().directory)
    }

    /// Whether a trading day has started or ended since an action was proposed.
    pub(crate) fn is_of_earlier_day(&self, case: &Case) -> Result<bool, DeskError> {
        let events = self.settings().node.config().logs().events();
        let changed = lock(&self.log_watch).day_changed(&events).map_err(AdminError::from)?;
        Ok(changed.0 / 1_000_000 > case.time)
    }

    /// Checks that the logs from which `action` is prepared are current. An urgent action goes
    /// ahead if they are not; then the cause is returned.
    fn check_logs(&self, action: &Action) -> Result<Option<String>, DeskError> {
        let deadline = Instant::now() + STALL_WAIT;
        loop {
            match self.stall().filter(|_| action.reads_logs()) {
                Some(why) if !action.is_urgent() => {
                    if Instant::now() > deadline {
                        return Err(DeskError::Stalled(why));
                    }
                    thread::sleep(WATCH_INTERVAL);
                }
                stall => return Ok(stall),
            }
        }
    }

    /// Whether the action needs four-eyes approval at this desk.
    fn needs_approval(&self, action: &Action) -> bool {
        let makes_trading_key =
            matches!(action, Action::Admit { .. } | Action::Key { read_only: false, .. });
        let lets_trade = makes_trading_key || matches!(action, Action::Secret { .. });
        action.needs_approval() || (self.settings().venue().desk.four_eyes_keys && lets_trade)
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
        let needs_approval = self.needs_approval(&action);
        let stall = self.check_logs(&action)?;
        self.audit_log().check_unique(&action.subject())?;
        let (steps, secret) = self.prepare(&action).map_err(|error| match (error, &stall) {
            (DeskError::Unknown(_), Some(why)) => DeskError::Stalled(why.clone()),
            (error, _) => error,
        })?;
        let summary = match action {
            Action::Key { account, read_only } => self.describe_key(account, !read_only)?,
            _ => String::new(),
        };
        let reason = &self.text_for_audit(&action, reason)?;
        let proposal = Proposal { action, steps, summary };
        let number = self.audit_log().propose(&proposal, &person.name, reason, needs_approval)?;
        if needs_approval {
            // A port's secret is stored nowhere, so it is shown now. It works once it is approved.
            return Ok(ActionResponse { case: self.audit_log().case(number)?, shown: secret });
        }
        let mut response = self.execute_and_show(number, secret)?;
        if let (Some(why), Action::StopFirm { .. }) = (stall, &proposal.action)
            && response.case.changes_only_definitions()
        {
            let note = format!(
                "accounts may be missing, because {why}: repeat stop-firm when the node is back. {}",
                response.case.note
            );
            note.trim_end().clone_into(&mut response.case.note);
        }
        Ok(response)
    }

    /// Executes an approved action. The response has its API key, or else `secret`.
    fn execute_and_show(
        &self,
        number: u64,
        secret: Option<Credential>,
    ) -> Result<ActionResponse, DeskError> {
        let (mut case, key) = self.execute(number, Attempt::First)?;
        let shown = match (&case.action, &*case.state) {
            (_, "failed") => None,
            (Action::Key { .. }, _) if key.is_some() => key,
            (&Action::Admit { account, .. }, "done") => {
                let defined = self.settings().node.definitions()?;
                let known = defined.account(AccountId(account));
                if known.is_some_and(|known| known.status == AccountStatus::Approved.byte()) {
                    Some(self.new_key(account, true)?)
                } else {
                    case.note = format!(
                        "account {account} is suspended, as the accounts of a stopped firm are, \
                         and gets no API key; create one with `rialto desk key` after `start-firm`"
                    );
                    None
                }
            }
            // A retry was quicker, and its key was shown to nobody.
            (&Action::Key { account, read_only }, "done") => {
                Some(self.new_key(account, !read_only)?)
            }
            // Even without the node's response: the new secret may already be in force.
            _ => secret,
        };
        Ok(ActionResponse { case, shown })
    }

    fn new_key(&self, account: u32, may_trade: bool) -> Result<Credential, DeskError> {
        let _sending = lock(&self.sending);
        self.rotate_key(account, may_trade)
    }

    /// Approves or declines a proposed action. The proposer cannot approve it, and must still have
    /// the right to propose it.
    pub(crate) fn decide(
        &self,
        person: &Person,
        number: u64,
        (is_approved, reason): (bool, &str),
    ) -> Result<ActionResponse, DeskError> {
        let case = self.audit_log().case(number)?;
        person.check(case.action.scope())?;
        if reason.len() > REASON_MAX {
            return Err(DeskError::Invalid(format!("a reason has at most {REASON_MAX} bytes")));
        }
        if !is_approved && case.state == "approved" && case.action.expires() {
            let case = self.withdraw(number, &person.name, reason)?;
            return Ok(ActionResponse { case, shown: None });
        }
        if case.state != "proposed" {
            let message = format!("action {number} is not pending approval: {}", case.state);
            return Err(DeskError::Conflict(message));
        }
        if is_approved && case.proposed_by.to_lowercase() == person.name.to_lowercase() {
            let name = &person.name;
            // Other actions need an approver whatever the settings say.
            let key = if case.action.needs_approval() {
                ""
            } else {
                ", or set desk.four_eyes_keys = false in node.toml"
            };
            let message = format!(
                "four-eyes approval: {name} is the proposer; another person must approve it. If \
                 there is none, add one with `rialto desk person`{key}"
            );
            return Err(DeskError::Forbidden(message));
        }
        if is_approved && real_time().0 / 1_000_000 > case.time + PROPOSAL_TTL_MS {
            let message = format!("action {number} is too old: decline it, and propose it again");
            return Err(DeskError::Conflict(message));
        }
        if !is_approved {
            let case = self.record_decision(&case, (Event::Declined, &person.name), reason)?;
            return Ok(ActionResponse { case, shown: None });
        }
        if self.audit_log().may_lack_rows(number)? {
            return Err(DeskError::Conflict(format!("action {number}: {BEFORE_GAP}")));
        }
        self.check_transfers(&case.action)?;
        // The node judges the other actions. It knows nothing of keys and of erased applications.
        if let Action::Admit { .. } | Action::Key { .. } = case.action {
            self.check_logs(&case.action)?;
            self.prepare(&case.action)?;
        }
        let scope = case.action.scope();
        let staff = self.staff()?;
        for name in [&person.name, &case.proposed_by] {
            if !staff::has_scope(&staff, name, scope) {
                return Err(DeskError::Forbidden(format!(
                    "four-eyes approval: {name} no longer has the scope {}; decline action \
                     {number}, and propose it again",
                    scope.name()
                )));
            }
        }
        self.record_decision(&case, (Event::Approved, &person.name), reason)?;
        self.execute_and_show(number, None)
    }

    /// The table refuses a second decision.
    fn record_decision(
        &self,
        case: &Case,
        decision: (Event, &str),
        reason: &str,
    ) -> Result<Case, DeskError> {
        let reason = self.text_for_audit(&case.action, reason)?;
        let mut audit_log = self.audit_log();
        let case = audit_log.case(case.number)?;
        audit_log.append(&case, decision, (0, 0), &reason)
    }

    /// Checks that the action is no transfer that a restore of the venue blocks.
    pub(crate) fn check_transfers(&self, action: &Action) -> Result<(), DeskError> {
        match action {
            Action::Deposit(_) | Action::Withdraw(_) => self.audit_log().ledger().check_transfers(),
            _ => Ok(()),
        }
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
