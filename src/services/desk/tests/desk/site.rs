//! A venue with its desk, and the commands of its staff and operators.

use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::process::{Command, Output};

use rialto::cli::market::{Administration, Outcome};
use rialto::types::command::Command as Logged;
use rialto_client::{Credentials, SessionClient};
use rialto_config::secrets::load_cluster_key;
use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::registry::{Grant, Registry, Role, Writer};
use rialto_event_store::Reader;
use rialto_harness::{SOON, Venue, VenuePlan, must_say, wait_for};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Line, PortName, SessionId};
use rialto_reports::{Filter, Location, Question, Reporter, Reports};
use serde_json::Value;

/// The first staff of a venue, who have all scopes.
pub(crate) const ADMINS: [&str; 2] = ["admin1", "admin2"];

pub(crate) struct StaffedVenue {
    secrets: HashMap<&'static str, String>,
    pub(crate) venue: Venue,
}

/// A host and the name of the person who types a command there. A name alone is on host 1.
pub(crate) trait Who: Copy {
    fn on_host(self) -> (u32, &'static str);
}

impl Who for &'static str {
    fn on_host(self) -> (u32, Self) {
        (1, self)
    }
}

impl Who for (u32, &'static str) {
    fn on_host(self) -> Self {
        self
    }
}

pub(crate) fn plan(hosts: u32) -> VenuePlan {
    VenuePlan::new(hosts).only(&[Program::Desk])
}

impl StaffedVenue {
    pub(crate) fn new() -> Self {
        Self::start(&plan(1)).with_clerks()
    }

    pub(crate) fn start(plan: &VenuePlan) -> Self {
        let venue = Venue::start(plan);
        let secrets = ADMINS.map(|it| (it, fs::read_to_string(venue.staff_secret(it)).unwrap()));
        Self { secrets: secrets.into(), venue }
    }

    pub(crate) fn with_clerks(mut self) -> Self {
        self.hire("Ann", &["compliance", "treasury", "supervision"]);
        self.hire("Bob", &["treasury", "supervision"]);
        self.hire("Cy", &["operations"]);
        self
    }

    /// Adds a person to the staff, or replaces the person's scopes and secret.
    pub(crate) fn hire(&mut self, who: impl Who, scopes: &[&str]) {
        let (host, name) = who.on_host();
        let mut words = vec!["person", name];
        words.extend(scopes.iter().flat_map(|scope| ["--scope", scope]));
        self.secrets.insert(name, self.operate(host, &words));
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.venue.path(name)
    }

    /// `rialto desk` on a host.
    pub(crate) fn program(&self, host: u32, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-desk"));
        command.env("RIALTO_CONFIG", self.venue.config_file(host)).args(arguments);
        command
    }

    /// Runs an operator's command until a leader has answered it, and returns what it printed.
    #[track_caller]
    pub(crate) fn operate(&self, host: u32, arguments: &[&str]) -> String {
        wait_for("a leader answers", || match outcome(&mut self.program(host, arguments)) {
            Err(error) if error.contains("leader") || error.contains("node on this host") => None,
            told => Some(told.unwrap()),
        })
    }

    /// A command of somebody on the staff.
    pub(crate) fn command(&self, who: impl Who, words: &[&str]) -> Command {
        let (host, name) = who.on_host();
        let mut command = self.program(host, words);
        command.env("RIALTO_DESK_SECRET", self.secrets.get(name).map_or("none", |it| it));
        command
    }

    /// The desk's answer as JSON, or its error.
    pub(crate) fn say_once(&self, who: impl Who, words: &[&str]) -> Result<Value, String> {
        let reason = (!words.contains(&"--reason")).then_some("--reason=a test");
        let told = outcome(self.command(who, words).arg("--json").args(reason))?;
        Ok(serde_json::from_str(&told).unwrap())
    }

    /// Repeats `say_once` while the request has certainly had no effect, as during an election, or
    /// while the logs lag on a busy host.
    pub(crate) fn say(&self, who: impl Who, words: &[&str]) -> Result<Value, String> {
        let only_reads = ["action", "actions", "audit"].contains(&words[0]);
        wait_for("the leader's desk answers", || match self.say_once(who, words) {
            Err(error) if may_be_repeated(&error, only_reads) => None,
            told => Some(told),
        })
    }

    #[track_caller]
    pub(crate) fn refuses(&self, who: impl Who, words: &[&str], why: &str) {
        must_say(&self.say(who, words).unwrap_err(), &[why]);
    }

    /// Proposes an action that waits for a second person, and returns its number.
    #[track_caller]
    pub(crate) fn proposed(&self, who: impl Who, words: &[&str]) -> String {
        let told = self.say(who, words).unwrap();
        assert_eq!(told["state"], "proposed", "{told:#}");
        told["number"].to_string()
    }

    /// A proposal or an approval that must succeed, at once or at a retry.
    #[track_caller]
    pub(crate) fn done(&self, who: impl Who, words: &[&str]) -> Value {
        let told = self.say(who, words).unwrap();
        let number = told["number"].to_string();
        if told["state"] == "done" { told } else { self.ends(who, &number, "done") }
    }

    /// Approves an action that must fail, at once or at a retry. Returns the action.
    #[track_caller]
    pub(crate) fn fails(&self, who: impl Who, number: &str) -> Value {
        match self.say(who, &["approve", number]) {
            Ok(told) => assert_eq!(told["state"], "approved", "{told:#}"),
            Err(error) => must_say(&error, &[&format!("action {number} failed")]),
        }
        self.ends(who, number, "failed")
    }

    /// Waits for the end of an approved action, which must have this state.
    #[track_caller]
    pub(crate) fn ends(&self, who: impl Who, number: &str, state: &str) -> Value {
        let told = wait_for("the action ends", || {
            Some(self.say(who, &["action", number]).unwrap()).filter(|it| it["state"] != "approved")
        });
        assert_eq!(told["state"], state, "{told:#}");
        told
    }

    pub(crate) fn audit(&self, host: u32) -> Value {
        self.say((host, ADMINS[1]), &["audit"]).unwrap()
    }

    pub(crate) fn grant(&self, host: u32) -> Grant {
        Grant::operator(&self.venue.config(host)).unwrap()
    }

    pub(crate) fn registry(&self, host: u32) -> Registry {
        Registry::read(&self.venue.config(host).logs().directory, self.grant(host)).unwrap()
    }

    pub(crate) fn admin(&self, host: u32) -> SocketAddr {
        self.venue.config(host).venue().unwrap().leader(Endpoint::Admin).into()
    }

    pub(crate) fn writer(&self, host: u32) -> Writer {
        Writer::new(self.admin(host), self.grant(host))
    }

    /// How often a host's event log shows the payment with this reference.
    pub(crate) fn payments(&self, host: u32, reference: u64) -> usize {
        let mut events = Reader::open(&self.venue.config(host).logs().events()).unwrap();
        let mut count = 0;
        while let Some(frame) = events.next_frame().unwrap() {
            let all = frame.records().map(|record| Event::parse(record.unwrap().lines).unwrap());
            let pays = |event: &Event<'_>| matches!(event, Event::BalanceChanged(change) if change.reference == reference);
            count += all.filter(pays).count();
        }
        count
    }

    /// The number of halts in the command log.
    pub(crate) fn halts(&self) -> usize {
        let (mut commands, mut count) =
            (Reader::open(&self.venue.logs(1).join("commands")).unwrap(), 0);
        while let Some(frame) = commands.next_frame().unwrap() {
            let all = frame.records().map(|record| Logged::parse(record.unwrap().lines).unwrap());
            count += all.filter(|command| matches!(command, Logged::Halt(_))).count();
        }
        count
    }

    /// Sends a command through the desk's own port, with this request number.
    pub(crate) fn send_as_desk(&self, host: u32, command: &[Line], request: u64) -> Outcome {
        let key = load_cluster_key(&self.venue.config(host).control().cluster_key_file).unwrap();
        let (port, secret) = Grant::of(&key, Role::Desk).command_login().unwrap();
        let credentials = Credentials::new(&port.text(), &secret.reveal()).unwrap();
        let login = SessionClient::login(self.admin(host), credentials, SessionId::BLANK, 0, SOON);
        let node = Administration::new(&self.venue.config_file(host), port).unwrap();
        node.send_in(&mut login.unwrap(), command, request).unwrap()
    }

    /// The operator's port on host 1.
    pub(crate) fn operator(&self) -> Administration {
        let port = PortName::new("OPER01").unwrap();
        Administration::new(&self.venue.config_file(1), port).unwrap()
    }

    /// The rows of the reporter's database that answer a question, about an account or all of them.
    pub(crate) fn report(&self, question: Question, account: Option<u32>) -> Vec<Value> {
        let database = Location::File(self.venue.directory(1).join("report.db"));
        let mut reporter = Reporter::open(&self.venue.logs(1), None, &database).unwrap();
        while !reporter.step().unwrap().is_current() {}
        let mut rows = Vec::new();
        let filter = Filter { account, ..Filter::default() };
        let see = &mut |row: &rialto_reports::Record<'_>| {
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

pub(crate) fn deposit(reference: &str) -> [&str; 6] {
    ["deposit", "1001", "100.00", "USD", "--reference", reference]
}

fn may_be_repeated(error: &str, only_reads: bool) -> bool {
    let unsent = ["nothing was done", "nothing was sent", "no leader", "Connection refused"];
    unsent.iter().any(|words| error.contains(words))
        || (only_reads && error.contains("no response from the desk"))
}

pub(crate) fn outcome(command: &mut Command) -> Result<String, String> {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if status.success() { Ok(text(stdout)) } else { Err(text(stderr)) }
}
