//! A venue whose nodes run the desk, and the commands of its staff and operators.

use std::fs;
use std::net::SocketAddr;
use std::process::{Command, Output};

use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::registry::{Grant, Registry, Writer};
use rialto_event_store::Reader;
use rialto_protocol::types::event::Event;
use rialto_site::{Venue, VenuePlan, wait_for};
use serde_json::Value;

pub(crate) struct Office {
    pub(crate) venue: Venue,
    /// The secrets of `admin1` and `admin2`, who have all scopes.
    pub(crate) ann: String,
    pub(crate) bob: String,
}

pub(crate) fn plan(hosts: u32) -> VenuePlan {
    VenuePlan::new(hosts).only(&[Program::Desk])
}

impl Office {
    pub(crate) fn start(plan: &VenuePlan) -> Self {
        let venue = Venue::start(plan);
        let [ann, bob] =
            ["admin1", "admin2"].map(|name| fs::read_to_string(venue.staff_secret(name)).unwrap());
        Self { venue, ann, bob }
    }

    /// `rialto desk` on a host.
    pub(crate) fn command(&self, host: u32, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-desk"));
        command.env("RIALTO_CONFIG", self.venue.config_file(host)).args(arguments);
        command
    }

    /// Runs an operator's command until a leader has answered it, and returns what it printed.
    #[track_caller]
    pub(crate) fn operate(&self, host: u32, arguments: &[&str]) -> String {
        wait_for("a leader answers", || match outcome(&mut self.command(host, arguments)) {
            Err(error) if error.contains("leader") || error.contains("node on this host") => None,
            told => Some(told.unwrap()),
        })
    }

    /// The desk's answer as JSON, or its error. Repeated while the request has certainly had no
    /// effect, as during an election.
    pub(crate) fn say(&self, host: u32, secret: &str, words: &[&str]) -> Result<Value, String> {
        let reason = if words.contains(&"--reason") { &[][..] } else { &["--reason", "a test"] };
        let only_reads = ["action", "actions", "audit"].contains(&words[0]);
        wait_for("the leader's desk answers", || {
            let mut command = self.command(host, words);
            match outcome(command.env("RIALTO_DESK_SECRET", secret).arg("--json").args(reason)) {
                Err(error) if may_be_repeated(&error, only_reads) => None,
                told => Some(told.map(|text| serde_json::from_str(&text).unwrap())),
            }
        })
    }

    #[track_caller]
    pub(crate) fn refuses(&self, host: u32, secret: &str, words: &[&str], why: &str) {
        let told = self.say(host, secret, words).unwrap_err();
        assert!(told.contains(why), "{words:?}: {told}");
    }

    /// Proposes an action that waits for a second person, and returns its number.
    #[track_caller]
    pub(crate) fn proposed(&self, host: u32, secret: &str, words: &[&str]) -> String {
        let told = self.say(host, secret, words).unwrap();
        assert_eq!(told["state"], "proposed", "{told:#}");
        told["number"].to_string()
    }

    /// A proposal or an approval that must succeed, at once or at a retry.
    #[track_caller]
    pub(crate) fn done(&self, host: u32, secret: &str, words: &[&str]) -> Value {
        let told = self.say(host, secret, words).unwrap();
        if told["state"] == "done" {
            told
        } else {
            self.ends_done(host, &told["number"].to_string())
        }
    }

    #[track_caller]
    pub(crate) fn ends_done(&self, host: u32, number: &str) -> Value {
        let told = wait_for("the action ends", || {
            let told = self.say(host, &self.bob, &["action", number]).unwrap();
            Some(told).filter(|told| told["state"] != "approved")
        });
        assert_eq!(told["state"], "done", "{told:#}");
        told
    }

    pub(crate) fn audit(&self, host: u32) -> Value {
        self.say(host, &self.bob, &["audit"]).unwrap()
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
}

pub(crate) fn deposit(reference: &str) -> [&str; 6] {
    ["deposit", "1001", "100.00", "USD", "--reference", reference]
}

#[test]
fn a_command_whose_answer_is_lost_says_that_it_may_have_taken_effect() {
    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = mute.local_addr().unwrap().to_string();
    std::thread::spawn(move || mute.incoming().for_each(drop));
    let error = |words: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-desk"));
        command.args(words).args(["--desk", &address]).env("RIALTO_DESK_SECRET", "c0ffee");
        let error = outcome(&mut command).unwrap_err();
        assert!(error.contains("no response from the desk"), "{error}");
        error
    };
    assert!(error(&["suspend", "1001", "--reason", "complaint"]).contains("may have taken effect"));
    assert!(!error(&["actions"]).contains("may have taken effect"));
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
