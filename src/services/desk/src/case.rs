//! A case: an action with its state, derived from its rows in the audit log.

use rialto_admin::market::Prepared;
use rialto_protocol::types::Line;
use rialto_protocol::types::command::{AccountUpdate, Command};
use rialto_text::hex;
use rusqlite::Row;
use serde::{Deserialize, Serialize};

use crate::action::Action;

/// The event that a row of the audit log records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A staff member proposed an action.
    Proposed,
    /// The action was approved. From then on the desk executes it.
    Approved,
    /// The action was declined.
    Declined,
    /// The desk is about to send a command with this request number.
    Sent,
    /// The node executed the command.
    CarriedOut,
    /// The node refused the command.
    Refused,
    /// All commands and follow-ups of the action are complete.
    Done,
    /// As `Done`, but the node refused at least one command.
    Failed,
    /// A staff member read an applicant's personal data. The row belongs to no action.
    Read,
    /// The desk refused a request. The row belongs to no action.
    Denied,
    /// The node's log was restored, and lacks the history that the action depends on. Only the
    /// migrated audit of a separate desk has such rows.
    InDoubt,
    /// An operator added, changed or removed a staff member. The row belongs to no action.
    Staff,
}

impl Event {
    const ALL: [(Self, &str); 12] = [
        (Self::Proposed, "proposed"),
        (Self::Approved, "approved"),
        (Self::Declined, "declined"),
        (Self::Sent, "sent"),
        (Self::CarriedOut, "carried out"),
        (Self::Refused, "refused"),
        (Self::Done, "done"),
        (Self::Failed, "failed"),
        (Self::Read, "read"),
        (Self::Denied, "denied"),
        (Self::InDoubt, "in doubt"),
        (Self::Staff, "staff"),
    ];

    pub(crate) fn name(self) -> &'static str {
        let found = Self::ALL.iter().find(|(event, _)| *event == self);
        found.map(|(_, name)| *name).expect("the list has all events")
    }

    fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(event, _)| *event)
    }
}

/// A command of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Step {
    /// Description for the approver.
    pub(crate) text: String,
    /// The request number, which is its idempotency key in the node's logs; 0 = not sent yet.
    #[serde(default)]
    pub(crate) request: u64,
    /// `waiting`, `sent`, `carried out`, or `refused` with the reason.
    #[serde(default)]
    pub(crate) state: String,
    /// The command, in hexadecimal digits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lines: Vec<String>,
}

impl From<Prepared> for Step {
    fn from(prepared: Prepared) -> Self {
        let lines = prepared.command.iter().map(|line| hex::encode(&line.0)).collect();
        Self { text: prepared.text, request: 0, state: String::new(), lines }
    }
}

impl Step {
    /// The command; `None` if the table is damaged.
    pub(crate) fn command(&self) -> Option<Vec<Line>> {
        self.lines.iter().map(|line| hex::decode_array(line).map(Line)).collect()
    }

    /// The command, if it changes the definition of an account.
    pub(crate) fn definition(&self) -> Option<AccountUpdate> {
        match Command::parse(&self.command()?) {
            Ok(Command::AccountUpdate(update)) if !update.names_cause() => Some(*update),
            _ => None,
        }
    }

    pub(crate) fn is_answered(&self) -> bool {
        self.state != WAITING && self.state != Event::Sent.name()
    }
}

const WAITING: &str = "waiting";

/// The column `data` of an action's first row.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) action: Action,
    pub(crate) steps: Vec<Step>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) summary: String,
}

/// An action with its history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Case {
    /// The action's number.
    pub(crate) number: u64,
    /// When the action was proposed, in milliseconds since 1970.
    pub(crate) time: u64,
    /// `proposed`, `approved`, `declined`, `done` or `failed`.
    pub(crate) state: String,
    /// The action.
    pub(crate) action: Action,
    /// The proposer's name.
    pub(crate) proposed_by: String,
    /// The proposer's reason.
    pub(crate) reason: String,
    /// The name of the staff member who approved or declined it.
    pub(crate) decided_by: Option<String>,
    /// The reason given with the approval or the refusal.
    pub(crate) decision: String,
    /// The commands that it consists of.
    pub(crate) steps: Vec<Step>,
    /// The desk's note on a failure or a retry.
    #[serde(default)]
    pub(crate) note: String,
    /// The effect of an action without commands, for the approver.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) summary: String,
    /// The desk's warning, if a restore of the node's log may have lost the action or its trade.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) doubt: String,
    /// The number of rows from which this state was derived.
    #[serde(skip)]
    pub(crate) rows: usize,
}

impl Case {
    /// Whether a suspension or a firm stop was made without a cause of its own, as all were before
    /// version 3 of the rules.
    pub(crate) fn changes_only_definitions(&self) -> bool {
        self.steps.iter().all(|step| step.definition().is_some())
    }
}

/// Applies a row to the state of its action.
pub(crate) fn apply_row(
    case: &mut Option<Case>,
    number: u64,
    row: &Row<'_>,
) -> Result<(), rusqlite::Error> {
    let name: String = row.get("event")?;
    let (person, text): (String, String) = (row.get("person")?, row.get("text")?);
    let Some(event) = Event::from_name(&name) else { return Ok(()) };
    if event == Event::Proposed {
        let data: String = row.get("data")?;
        // An action written by a later version is skipped.
        let Ok(Proposal { action, mut steps, summary }) = serde_json::from_str(&data) else {
            return Ok(());
        };
        for step in &mut steps {
            WAITING.clone_into(&mut step.state);
        }
        let time = row.get::<_, i64>("time")?.cast_unsigned() / 1_000_000;
        *case = Some(Case {
            number,
            time,
            state: name,
            action,
            proposed_by: person,
            reason: text,
            decided_by: None,
            decision: String::new(),
            steps,
            note: String::new(),
            summary,
            doubt: String::new(),
            rows: 0,
        });
        return Ok(());
    }
    let Some(case) = case else { return Ok(()) };
    let position = usize::try_from(row.get::<_, i64>("step")?).unwrap_or_default();
    let step = position.checked_sub(1).and_then(|position| case.steps.get_mut(position));
    match (event, step) {
        (Event::Approved | Event::Declined, _) => {
            (case.state, case.decided_by, case.decision) = (name, Some(person), text);
        }
        (Event::Done | Event::Failed, _) => (case.state, case.note) = (name, text),
        (Event::InDoubt, _) => case.doubt = text,
        (Event::Sent, Some(step)) => {
            (step.state, step.request) = (name, row.get::<_, i64>("request")?.cast_unsigned());
        }
        (Event::Refused, Some(step)) => step.state = text,
        (_, Some(step)) => step.state = name,
        (_, None) => {}
    }
    Ok(())
}
