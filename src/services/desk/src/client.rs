//! The staff's commands: each asks the desk, and prints the answer.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use rialto_protocol::types::{Date, Nanos};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::Request;

use crate::action::Action;
use crate::case::Case;
use crate::desk::{Shown, Told, Wish};
use crate::error::DeskError;
use crate::onboarding::Applicant;
use crate::serve::Opinion;

/// How to reach the desk, and as whom.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Options of the staff's commands")]
pub(crate) struct Caller {
    /// Where the desk listens.
    #[arg(long, global = true, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:8090")]
    desk: SocketAddr,
    /// File with your secret [default: `RIALTO_DESK_SECRET` in the environment is the secret].
    #[arg(long, global = true, value_name = "FILE")]
    secret: Option<PathBuf>,
    /// Why; needed for every action.
    #[arg(long, global = true, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

/// The environment variable with a person's secret.
const SECRET: &str = "RIALTO_DESK_SECRET";
/// Longer than the desk waits for a node.
const PATIENCE: Duration = Duration::from_mins(1);

/// The commands that only read or decide.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Question {
    /// List the applications that wait for a decision.
    Applications {
        /// All applications.
        #[arg(long)]
        all: bool,
    },
    /// Show what an applicant said.
    Application {
        /// The application's number.
        application: u64,
    },
    /// List the actions that wait for a second person, or the last 100.
    Actions {
        /// The last 100 actions, whatever their state.
        #[arg(long)]
        all: bool,
    },
    /// Show an action: its commands, who proposed and who approved it, what the node answered.
    Action {
        /// The action's number.
        number: u64,
    },
    /// Approve what somebody else proposed. The desk carries it out at once.
    Approve {
        /// The action's number.
        number: u64,
    },
    /// Decline what somebody proposed.
    Decline {
        /// The action's number.
        number: u64,
    },
}

impl Caller {
    pub(crate) fn ask(&self, question: &Question) -> Result<(), DeskError> {
        match question {
            Question::Applications { all } => {
                let path = if *all { "applications/all" } else { "applications" };
                let list: Vec<Applicant> = self.get(path)?;
                self.print(&list, |text| list.iter().for_each(|one| applicant(text, one)))
            }
            Question::Application { application } => {
                let one: Applicant = self.get(&format!("applications/{application}"))?;
                self.print(&one, |text| applicant(text, &one))
            }
            Question::Actions { all } => {
                let list: Vec<Case> = self.get(if *all { "actions" } else { "actions/waiting" })?;
                self.print(&list, |text| list.iter().for_each(|one| case(text, one)))
            }
            Question::Action { number } => {
                let one: Case = self.get(&format!("actions/{number}"))?;
                self.print(&one, |text| case(text, &one))
            }
            Question::Approve { number } => self.decide(*number, "approve"),
            Question::Decline { number } => self.decide(*number, "decline"),
        }
    }

    pub(crate) fn propose(&self, action: &Action) -> Result<(), DeskError> {
        let wish = Wish { action: action.clone(), reason: self.reason.clone() };
        self.told(&self.post("actions", &wish)?)
    }

    fn decide(&self, number: u64, decision: &str) -> Result<(), DeskError> {
        let opinion = Opinion { reason: self.reason.clone() };
        self.told(&self.post(&format!("actions/{number}/{decision}"), &opinion)?)
    }

    fn told(&self, told: &Told) -> Result<(), DeskError> {
        self.print(told, |text| {
            case(text, &told.case);
            if let Some(Shown { id, secret }) = &told.shown {
                let _infallible = writeln!(text, "id     {id}\nsecret {secret}");
            }
            if told.case.state == "proposed" {
                let number = told.case.number;
                let next = format!("another person approves it: rialto desk approve {number}");
                let _infallible = writeln!(text, "{next}");
            }
        })?;
        if told.case.state == "failed" {
            return Err(DeskError::Desk(format!("action {} failed", told.case.number)));
        }
        Ok(())
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, DeskError> {
        self.send(Request::get(self.address(path)), String::new())
    }

    fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, DeskError> {
        let body = serde_json::to_string(body).expect("it has only texts and numbers");
        self.send(Request::post(self.address(path)), body)
    }

    fn address(&self, path: &str) -> String {
        format!("http://{}/v1/{path}", self.desk)
    }

    fn send<T: DeserializeOwned>(
        &self,
        request: ureq::http::request::Builder,
        body: String,
    ) -> Result<T, DeskError> {
        let desk = self.desk;
        let failed = |error: &dyn std::fmt::Display| {
            DeskError::Desk(format!("no answer from the desk at {desk}: {error}"))
        };
        let secret = format!("Bearer {}", self.secret()?);
        let request = request.header("Authorization", secret).body(body);
        let request = request.map_err(|error| failed(&error))?;
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .allow_non_standard_methods(true)
            .timeout_global(Some(PATIENCE))
            .proxy(None)
            .build()
            .new_agent();
        let mut answer = agent.run(request).map_err(|error| failed(&error))?;
        let text = answer.body_mut().read_to_string().map_err(|error| failed(&error))?;
        if answer.status().is_success() {
            return serde_json::from_str(&text).map_err(|error| failed(&error));
        }
        let said = serde_json::from_str::<Value>(&text).unwrap_or_default();
        let said = said["message"].as_str().unwrap_or(&text);
        Err(DeskError::Desk(plain(said)))
    }

    fn secret(&self) -> Result<String, DeskError> {
        let secret = match &self.secret {
            Some(path) => fs::read_to_string(path)
                .map_err(|source| DeskError::File { path: path.clone(), source })?,
            None => env::var(SECRET).map_err(|_| {
                DeskError::Desk(format!("who are you? Set {SECRET}, or give --secret FILE"))
            })?,
        };
        Ok(secret.trim().to_owned())
    }

    fn print(
        &self,
        answer: &impl Serialize,
        describe: impl FnOnce(&mut String),
    ) -> Result<(), DeskError> {
        let mut text = String::new();
        if self.json {
            text = serde_json::to_string_pretty(answer).expect("it has only texts and numbers");
            text.push('\n');
        } else {
            describe(&mut text);
        }
        Ok(io::stdout().write_all(text.as_bytes())?)
    }
}

fn applicant(text: &mut String, one: &Applicant) {
    let Applicant { application, time, state, personal } = one;
    let _infallible = writeln!(text, "application {application}  {}  {state}", moment(*time));
    for (name, value) in personal.iter().flatten() {
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let _infallible = writeln!(text, "  {:<20} {}", plain(name), plain(&value));
    }
}

fn case(text: &mut String, one: &Case) {
    let Case { number, time, state, proposed_by, reason, .. } = one;
    let (by, reason) = (plain(proposed_by), plain(reason));
    let _infallible =
        writeln!(text, "action {number}  {}  {state}\n  proposed by {by}: {reason}", moment(*time));
    if let Some(decider) = &one.decided_by {
        let word = if state == "declined" { "declined" } else { "approved" };
        let said = if one.decision.is_empty() { "" } else { ": " };
        let said = format!("{}{said}{}", plain(decider), plain(&one.decision));
        let _infallible = writeln!(text, "  {word} by {said}");
    }
    if one.steps.is_empty() {
        let action = serde_json::to_string(&one.action).unwrap_or_default();
        let _infallible = writeln!(text, "  {}", plain(&action));
    }
    for step in &one.steps {
        let (what, state, request) = (lines(&step.text), plain(&step.state), step.request);
        let request = if request == 0 { String::new() } else { format!(", request {request}") };
        let _infallible = writeln!(text, "  {what}\n    {state}{request}");
    }
    if !one.note.is_empty() {
        let _infallible = writeln!(text, "  {}", plain(&one.note));
    }
}

/// A text of several lines, each of them plain.
fn lines(text: &str) -> String {
    text.lines().map(plain).collect::<Vec<_>>().join("\n  ")
}

/// The text as characters that a terminal shows and does not obey.
fn plain(text: &str) -> String {
    let is_obeyed = |letter: char| {
        letter.is_control()
            || matches!(letter, '\u{200e}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}')
    };
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_obeyed(letter) {
            shown.extend(letter.escape_unicode());
        } else {
            shown.push(letter);
        }
    }
    shown
}

/// A time in milliseconds since 1970, in UTC.
fn moment(time: u64) -> String {
    let second = time / 1_000;
    let date = Date::of(Nanos(time.saturating_mul(1_000_000)));
    let [hour, minute, second] = [second / 3_600 % 24, second / 60 % 60, second % 60];
    format!("{date} {hour:02}:{minute:02}:{second:02}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_shows_texts_and_does_not_obey_them() {
        assert_eq!(plain("Ada \u{1b}[2J\u{202e}x\n"), r"Ada \u{1b}[2J\u{202e}x\u{a}");
        assert_eq!(plain("Zo\u{eb} <b>&"), "Zo\u{eb} <b>&");
        assert_eq!(moment(1_798_025_527_123), "2026-12-23 11:32:07");
    }
}
