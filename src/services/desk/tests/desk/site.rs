//! An exchange with its desk: a node and `rialto-desk` as processes of their own, which are gone
//! when it is dropped.

use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use rialto::cli::market::Administration;
use rialto::types::PortName;
use rialto::types::command::Command as Logged;
use rialto_event_store::{Cursor, Reader};
use rialto_reporter::{Filter, Location, OpenKey, Question, Reporter, Reports};
use rialto_site::{Exchange, Plan, Running, must_say, prints, wait_for};
use serde_json::Value;

/// The staff, with their scopes.
const STAFF: [(&str, &[&str]); 3] = [
    ("Ann", &["compliance", "treasury", "supervision"]),
    ("Bob", &["treasury", "supervision"]),
    ("Cy", &["operations"]),
];
pub(crate) struct Site {
    desk: Option<Running>,
    secrets: HashMap<&'static str, String>,
    pub(crate) key: OpenKey,
    pub(crate) exchange: Exchange,
}

impl Site {
    pub(crate) fn new() -> Self {
        let mut plan = Plan::of_test(env!("CARGO_TARGET_TMPDIR"));
        "access_file = \"DIRECTORY/access.toml\"\n".clone_into(&mut plan.more);
        let mut exchange = Exchange::prepare(&plan).unwrap();
        fs::write(exchange.path("access.toml"), "# Ours.\nblock = []\n").unwrap();
        let key = OpenKey::generate();
        fs::write(exchange.path("people.key"), key.reveal()).unwrap();
        exchange.open().unwrap();
        let mut site = Self { desk: None, secrets: HashMap::new(), key, exchange };
        for (name, scopes) in STAFF {
            site.hire(name, scopes);
        }
        site.start_desk();
        site
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.exchange.path(name)
    }

    fn desk_command(&self) -> Command {
        let mut command = program();
        command.args(["serve", "--listen", "127.0.0.1:0", "--port", "OPER01"]);
        for (option, file) in [
            ("--config", "node-1.toml"),
            ("--secrets", "secrets"),
            ("--staff", "staff.toml"),
            ("--journal", "desk.db"),
            ("--applications", "applications.db"),
            ("--applications-key", "people.key"),
            ("--api-keys", "keys.toml"),
        ] {
            command.args([option, &self.path(file)]);
        }
        command
    }

    pub(crate) fn start_desk(&mut self) {
        self.desk = Some(self.exchange.start_beside("desk", &mut self.desk_command()));
    }

    /// Starts the desk again with more options.
    pub(crate) fn restart_desk_with(&mut self, options: &[&str]) {
        self.kill_desk();
        self.desk = Some(self.exchange.start_beside("desk", self.desk_command().args(options)));
    }

    pub(crate) fn desk(&self) -> &Running {
        self.desk.as_ref().unwrap()
    }

    /// Adds a person to the staff, or replaces the person's scopes and secret.
    pub(crate) fn hire(&mut self, name: &'static str, scopes: &[&str]) {
        let mut command = program();
        command.args(["person", name, "--staff", &self.path("staff.toml")]);
        let secret = prints(command.args(scopes.iter().flat_map(|scope| ["--scope", scope])));
        self.secrets.insert(name, secret.trim_start_matches("secret ").trim().to_owned());
    }

    /// Checks that the desk refuses a command with these words.
    #[track_caller]
    pub(crate) fn refuses(&self, name: &str, arguments: &[&str], why: &str) {
        let is_stall = why.contains("node on this host");
        let told = if is_stall { self.say(name, arguments) } else { self.insist(name, arguments) };
        let told = told.unwrap_err();
        assert!(told.contains(why), "{name} {arguments:?}: {told}");
    }

    pub(crate) fn kill_desk(&mut self) {
        self.desk = None;
    }

    /// What another desk with the same files says.
    pub(crate) fn second_desk(&self) -> String {
        String::from_utf8(self.desk_command().output().unwrap().stderr).unwrap()
    }

    /// A command of somebody on the staff.
    pub(crate) fn command(&self, name: &str, arguments: &[&str]) -> Command {
        let mut command = program();
        let address = self.desk().address().unwrap().to_string();
        let secret = self.secrets.get(name).map_or("none", |secret| secret);
        command.env("RIALTO_DESK_SECRET", secret).args(arguments).args(["--desk", &address]);
        command
    }

    /// What the desk answers to somebody, as JSON, or its error.
    pub(crate) fn say(&self, name: &str, arguments: &[&str]) -> Result<Value, String> {
        let mut command = self.command(name, arguments);
        let Output { status, stdout, stderr } =
            command.args(["--json", "--reason", "a test"]).output().unwrap();
        if status.success() {
            return Ok(serde_json::from_slice(&stdout).unwrap());
        }
        Err(String::from_utf8(stderr).unwrap())
    }

    /// As `say`, repeated while the desk finds that the logs lag, as they may on a busy host.
    fn insist(&self, name: &str, arguments: &[&str]) -> Result<Value, String> {
        let is_stall = |error: &String| error.contains("nothing was done, because");
        wait_for("the logs are current", || {
            Some(self.say(name, arguments)).filter(|told| !told.as_ref().is_err_and(is_stall))
        })
    }

    /// Waits until an approved action is done or has failed.
    #[track_caller]
    pub(crate) fn ended(&self, number: &str) -> Value {
        wait_for("the action ends", || {
            let told = self.say("Bob", &["action", number]).unwrap();
            Some(told).filter(|told| told["state"] != "approved")
        })
    }

    /// Approves an action that must fail, at once or at a retry. Returns the action.
    #[track_caller]
    pub(crate) fn fails(&self, name: &str, number: &str) -> Value {
        match self.insist(name, &["approve", number]) {
            Ok(told) => assert_eq!(told["state"], "approved", "{told:#}"),
            Err(error) => must_say(&error, &[&format!("action {number} failed")]),
        }
        let told = self.ended(number);
        assert_eq!(told["state"], "failed", "{told:#}");
        told
    }

    /// The number of halts in the command log.
    pub(crate) fn halts(&self) -> usize {
        count_commands(&self.exchange.logs(1), |command| matches!(command, Logged::Halt(_)))
    }

    /// The sequence of the newest event.
    pub(crate) fn last_event(&self) -> u64 {
        let mut events = Reader::open(&self.exchange.logs(1).join("events")).unwrap();
        while events.next_frame().unwrap().is_some() {}
        Cursor::of(&events).unwrap().unwrap().sequence
    }

    /// As `say`, for an action that must succeed without a second person, or for an approval.
    #[track_caller]
    pub(crate) fn done(&self, name: &str, arguments: &[&str]) -> Value {
        let mut told = self.insist(name, arguments).unwrap();
        if told["state"] == "approved" {
            told = self.ended(&told["number"].to_string());
        }
        assert_eq!(told["state"], "done", "{told:#}");
        told
    }

    /// As `say`, for an action that must wait for a second person; returns its number.
    #[track_caller]
    pub(crate) fn proposed(&self, name: &str, arguments: &[&str]) -> String {
        let told = self.insist(name, arguments).unwrap();
        assert_eq!(told["state"], "proposed", "{told:#}");
        told["number"].to_string()
    }

    /// The desk's port, used by another program.
    pub(crate) fn operator(&self) -> Administration {
        let port = PortName::new("OPER01").unwrap();
        let secrets = self.exchange.directory.join("secrets");
        Administration::new(&self.exchange.config(1), port, &secrets).unwrap()
    }

    /// The rows of the reporter's database that answer a question, about an account or all of them.
    pub(crate) fn report(&self, question: Question, account: Option<u32>) -> Vec<Value> {
        let database = Location::File(self.exchange.directory.join("report.db"));
        let mut reporter = Reporter::open(&self.exchange.logs(1), &database).unwrap();
        while !reporter.step().unwrap().is_current() {}
        let mut rows = Vec::new();
        let filter = Filter { account, ..Filter::default() };
        let see = &mut |row: &rialto_reporter::Record<'_>| {
            rows.push(row.json());
            Ok(())
        };
        Reports::open(&database).unwrap().ask(question, &filter, see).unwrap();
        rows
    }

    /// The cash of an account.
    pub(crate) fn cash(&self, account: u32) -> String {
        let rows = self.report(Question::Cash, Some(account));
        let [row] = &rows[..] else { panic!("{rows:#?}") };
        row["closing"].as_str().unwrap().to_owned()
    }
}

/// The number of commands of a kind in a node's logs.
pub(crate) fn count_commands(logs: &Path, counts: impl Fn(&Logged<'_>) -> bool) -> usize {
    let (mut commands, mut count) = (Reader::open(&logs.join("commands")).unwrap(), 0);
    while let Some(frame) = commands.next_frame().unwrap() {
        let all = frame.records().map(|record| Logged::parse(record.unwrap().lines).unwrap());
        count += all.filter(&counts).count();
    }
    count
}

fn program() -> Command {
    Command::new(env!("CARGO_BIN_EXE_rialto-desk"))
}

/// No test: it is the process of a node where the environment says so.
#[test]
fn a_node() {
    rialto_site::be_a_node();
}
