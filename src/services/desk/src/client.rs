//! The staff's commands: each sends a request to the desk's server and prints the response.

use std::env;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::sign_in;
use rialto_protocol::types::{Date, Nanos};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::{Method, Request};

use crate::action::Action;
use crate::case::Case;
use crate::desk::{ActionRequest, ActionResponse, Credential};
use crate::error::DeskError;
use crate::onboarding::Applicant;
use crate::serve::{Audit, AuditRow, DecisionRequest};
use crate::venue;

/// The desk's address and the caller's credentials.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Options of the staff's commands")]
pub(crate) struct Client {
    /// Address of the desk's server [default: by --config that of the leader's, else
    /// 127.0.0.1:8090].
    #[arg(long, global = true, value_name = "ADDRESS:PORT")]
    desk: Option<SocketAddr>,
    /// The configuration of the venue on this host.
    #[arg(long, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
    /// File with your secret [default: `RIALTO_DESK_SECRET` in the environment is the secret].
    #[arg(long, global = true, value_name = "FILE")]
    secret: Option<PathBuf>,
    /// The reason, for the audit log; required for every action.
    #[arg(long, global = true, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

/// The address of the desk, for a caller who cannot read the node's configuration.
const DEFAULT_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 8_090);
/// The environment variable with a staff member's secret.
const SECRET: &str = "RIALTO_DESK_SECRET";
/// Longer than the desk's own timeout for the node.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The commands that read, approve or decline, and propose no action.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Query {
    /// List the pending KYC applications.
    Applications {
        /// All applications.
        #[arg(long)]
        all: bool,
    },
    /// Show an applicant's personal data.
    Application {
        /// The application's number.
        application: u64,
    },
    /// List the actions that await four-eyes approval, or the last 100, and warn of splits that
    /// will drop fractions unpaid.
    Actions {
        /// The last 100 actions, whatever their state.
        #[arg(long)]
        all: bool,
    },
    /// Show an action: its commands, proposer, approver, and the node's responses.
    Action {
        /// The action's number.
        number: u64,
    },
    /// Print the rows of the audit log, and name the events whose rows are missing.
    Audit {
        /// Begin after the row with this number.
        #[arg(long, value_name = "ENTRY", default_value_t = 0)]
        after: u64,
    },
    /// Approve another staff member's action. The desk executes it at once.
    Approve {
        /// The action's number.
        number: u64,
    },
    /// Decline a proposed action, or withdraw a halt, resume or phase that the node does not have.
    Decline {
        /// The action's number.
        number: u64,
    },
}

impl Client {
    pub(crate) fn query(&self, query: &Query) -> Result<(), DeskError> {
        match query {
            Query::Applications { all } => {
                let path = if *all { "applications/all" } else { "applications" };
                let list: Vec<Applicant> = self.get(path)?;
                self.print(&list, |text| list.iter().for_each(|item| applicant(text, item)))
            }
            Query::Application { application } => {
                let item: Applicant = self.get(&format!("applications/{application}"))?;
                self.print(&item, |text| applicant(text, &item))
            }
            Query::Actions { all } => {
                let list: Vec<Case> = self.get(if *all { "actions" } else { "actions/waiting" })?;
                let warnings: Vec<String> =
                    if self.json { Vec::new() } else { self.get("warnings")? };
                self.print(&list, |text| {
                    for item in &list {
                        case(text, item);
                    }
                    for warning in &warnings {
                        let _infallible = writeln!(text, "WARNING: {}", escape(warning));
                    }
                })
            }
            Query::Action { number } => {
                let item: Case = self.get(&format!("actions/{number}"))?;
                self.print(&item, |text| case(text, &item))
            }
            Query::Audit { after } => self.audit(*after),
            Query::Approve { number } => succeeded(&self.decide(*number, "approve")?),
            Query::Decline { number } => self.decide(*number, "decline").map(drop),
        }
    }

    pub(crate) fn propose(&self, action: &Action) -> Result<(), DeskError> {
        let request = ActionRequest { action: action.clone(), reason: self.reason.clone() };
        succeeded(&self.print_response(self.post("actions", &request)?)?)
    }

    fn audit(&self, mut after: u64) -> Result<(), DeskError> {
        let mut all = Audit::default();
        loop {
            let Audit { rows, missing } = self.get(&format!("audit/{after}"))?;
            all.missing = missing;
            let Some(last) = rows.last() else { break };
            after = last.entry;
            all.rows.extend(rows);
        }
        self.print(&all, |text| {
            for AuditRow { entry, columns: row } in &all.rows {
                let time = timestamp(row.time / 1_000_000);
                let action =
                    if row.action == 0 { String::new() } else { format!("action {} ", row.action) };
                let line =
                    format!("{entry}  {time}  {action}{}  {}  {}", row.event, row.person, row.text);
                let _infallible = writeln!(text, "{}", escape(line.trim_end()));
            }
            for (first, last) in &all.missing {
                let _infallible = writeln!(text, "missing: the rows in events {first} to {last}");
            }
        })
    }

    fn decide(&self, number: u64, decision: &str) -> Result<Case, DeskError> {
        let body = DecisionRequest { reason: self.reason.clone() };
        self.print_response(self.post(&format!("actions/{number}/{decision}"), &body)?)
    }

    fn print_response(&self, response: ActionResponse) -> Result<Case, DeskError> {
        self.print(&response, |text| {
            case(text, &response.case);
            if let Some(Credential { id, secret, networks }) = &response.shown {
                if let Action::Key { .. } | Action::Admit { .. } = response.case.action {
                    let config = venue::load(self.config.as_deref()).ok();
                    let origin =
                        config.as_ref().and_then(Config::venue).map_or_default(sign_in::origin);
                    let path = sign_in::path(id, secret, sign_in::MINUTES_MAX);
                    let _infallible = writeln!(text, "link   {origin}{path}");
                }
                if !networks.is_empty() {
                    let _infallible = writeln!(text, "from   {}", escape(&networks.join(", ")));
                }
                let _infallible = writeln!(text, "id     {id}\nsecret {secret}");
            }
            if response.case.state == "proposed" {
                let number = response.case.number;
                let next = format!("awaits four-eyes approval: rialto desk approve {number}");
                let _infallible = writeln!(text, "{next}");
            }
        })?;
        Ok(response.case)
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, DeskError> {
        self.send(Request::get(self.address(path)?), String::new())
    }

    fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, DeskError> {
        let body = serde_json::to_string(body).expect("strings and numbers serialise");
        self.send(Request::post(self.address(path)?), body)
    }

    fn address(&self, path: &str) -> Result<String, DeskError> {
        Ok(format!("http://{}/v1/{path}", self.desk()?))
    }

    fn desk(&self) -> Result<SocketAddr, DeskError> {
        let config = match (self.desk, self.config.as_deref()) {
            (Some(desk), _) => return Ok(desk),
            (None, Some(path)) => Some(venue::load(Some(path))?),
            // The staff need not be able to read the node's files.
            (None, None) => venue::load(None).ok(),
        };
        let venue = config.as_ref().and_then(Config::venue);
        let venue = venue.filter(|venue| venue.runs(Program::Desk));
        Ok(venue.map_or(DEFAULT_ADDRESS, |venue| venue.leader(Endpoint::Desk).into()))
    }

    fn send<T: DeserializeOwned>(
        &self,
        request: ureq::http::request::Builder,
        body: String,
    ) -> Result<T, DeskError> {
        let desk = self.desk()?;
        let failed = |error: &dyn std::fmt::Display| {
            DeskError::Desk(format!("no response from the desk at {desk}: {error}"))
        };
        let only_reads = request.method_ref() == Some(&Method::GET);
        let lost = |error: ureq::Error| match error {
            ureq::Error::Io(io) if io.kind() == io::ErrorKind::ConnectionRefused => failed(&io),
            _ if only_reads => failed(&error),
            _ => failed(&format!(
                "{error}; the command may have taken effect: look at `rialto desk actions --all` \
                 before you repeat it"
            )),
        };
        let secret = format!("Bearer {}", self.secret()?);
        let request = request.header("Authorization", secret).body(body);
        let request = request.map_err(|error| failed(&error))?;
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .allow_non_standard_methods(true)
            .timeout_global(Some(TIMEOUT))
            .proxy(None)
            .build()
            .new_agent();
        let mut response = agent.run(request).map_err(lost)?;
        let text = response.body_mut().read_to_string().map_err(lost)?;
        if response.status().is_success() {
            return serde_json::from_str(&text).map_err(|error| failed(&error));
        }
        let message = serde_json::from_str::<Value>(&text).unwrap_or_default();
        let message = message["message"].as_str().unwrap_or(&text);
        Err(DeskError::Desk(escape(message)))
    }

    fn secret(&self) -> Result<String, DeskError> {
        let Some(path) = &self.secret else {
            let text = env::var(SECRET).map_err(|_| {
                DeskError::Desk(format!("no credentials: set {SECRET}, or pass --secret FILE"))
            })?;
            return secret_in(&text).map_err(|why| DeskError::Desk(format!("{SECRET}: {why}")));
        };
        let text = rialto_text::file::read(path);
        let text = text.map_err(|source| DeskError::File { path: path.clone(), source })?;
        secret_in(&text).map_err(|why| DeskError::Content { path: path.clone(), why: why.into() })
    }

    fn print(
        &self,
        response: &impl Serialize,
        describe: impl FnOnce(&mut String),
    ) -> Result<(), DeskError> {
        let mut text = String::new();
        if self.json {
            text = serde_json::to_string_pretty(response).expect("strings and numbers serialise");
            text.push('\n');
        } else {
            describe(&mut text);
        }
        Ok(io::stdout().write_all(text.as_bytes())?)
    }
}

fn succeeded(case: &Case) -> Result<(), DeskError> {
    if case.state == "failed" {
        return Err(DeskError::Desk(format!("action {} failed", case.number)));
    }
    Ok(())
}

/// The secret in a text that has nothing else, or that is the output of `rialto desk person`.
fn secret_in(text: &str) -> Result<String, &'static str> {
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [secret] | ["secret", secret] if secret.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Ok(secret.to_owned())
        }
        _ => Err(
            "must hold only your secret: the line that `rialto desk person` printed, or its 64 \
                  digits",
        ),
    }
}

fn applicant(text: &mut String, item: &Applicant) {
    let Applicant { application, time, state, erased, personal, warnings } = item;
    let time = timestamp(*time);
    let erased = if *erased { ", erased" } else { "" };
    let _infallible = writeln!(text, "application {application}  {time}  {state}{erased}");
    for warning in warnings {
        let _infallible = writeln!(text, "  WARNING: {}", escape(warning));
    }
    for (name, value) in personal.iter().flatten() {
        let value = if value.is_null() { &"(unanswered)".into() } else { value };
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let _infallible = writeln!(text, "  {:<20} {}", escape(name), escape(&value));
    }
}

fn case(text: &mut String, item: &Case) {
    let Case { number, time, state, proposed_by, reason, .. } = item;
    let by = escape(proposed_by);
    let reason = escape(reason);
    let _infallible = writeln!(
        text,
        "action {number}  {}  {state}\n  proposed by {by}: {reason}",
        timestamp(*time)
    );
    // An action that needs no approval is recorded as approved by its proposer.
    let decider = item.decided_by.as_ref().filter(|by| *by != proposed_by || state == "declined");
    if let Some(approver) = decider {
        let verb = if state == "declined" { "declined" } else { "approved" };
        let colon = if item.decision.is_empty() { "" } else { ": " };
        let decision = format!("{}{colon}{}", escape(approver), escape(&item.decision));
        let _infallible = writeln!(text, "  {verb} by {decision}");
    }
    if !item.summary.is_empty() {
        let _infallible = writeln!(text, "  {}", escape_lines(&item.summary));
    } else if item.steps.is_empty() {
        let action = serde_json::to_string(&item.action).unwrap_or_default();
        let _infallible = writeln!(text, "  {}", escape(&action));
    }
    for step in &item.steps {
        let what = escape_lines(&step.text);
        let state = escape(&step.state);
        let request = step.request;
        let request = if request == 0 { String::new() } else { format!(", request {request}") };
        let _infallible = writeln!(text, "  {what}\n    {state}{request}");
    }
    for remark in [&item.note, &item.doubt].into_iter().filter(|remark| !remark.is_empty()) {
        let _infallible = writeln!(text, "  {}", escape(remark));
    }
}

/// Escapes each line of a text, and indents the lines after the first.
fn escape_lines(text: &str) -> String {
    text.lines().map(escape).collect::<Vec<_>>().join("\n  ")
}

/// Escapes control and bidirectional characters, against terminal escape injection.
fn escape(text: &str) -> String {
    let is_control = |character: char| {
        character.is_control()
            || matches!(character, '\u{200e}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}')
    };
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_control(character) {
            escaped.extend(character.escape_unicode());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// A time in milliseconds since 1970, in UTC.
fn timestamp(time: u64) -> String {
    let second = time / 1_000;
    let date = Date::of(Nanos(time.saturating_mul(1_000_000)));
    let [hour, minute, second] = [second / 3_600 % 24, second / 60 % 60, second % 60];
    format!("{date} {hour:02}:{minute:02}:{second:02}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_stands_alone_or_as_it_was_printed() {
        for text in ["c0ffee", " c0ffee\r\n\r\n", "secret c0ffee\n"] {
            assert_eq!(secret_in(text).unwrap(), "c0ffee");
        }
        for text in ["", "DESK01 c0ffee\n", "secret c0ffee\nsecret 0ff1ce\n", "c0ff\u{e9}e"] {
            assert!(secret_in(text).unwrap_err().starts_with("must hold only your secret"));
        }
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape("Ada \u{1b}[2J\u{202e}x\n"), r"Ada \u{1b}[2J\u{202e}x\u{a}");
        assert_eq!(escape("Zo\u{eb} <b>&"), "Zo\u{eb} <b>&");
        assert_eq!(timestamp(1_798_025_527_123), "2026-12-23 11:32:07");
    }
}
