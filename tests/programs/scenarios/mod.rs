//! Plays the scenarios of `clients.txt` with both clients, so that they cannot drift apart.
//!
//! Each client has a driver: a program that reads one command from each line, and prints its answer
//! after [`ANSWER`].

mod driver;

use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Instant;
use std::{env, fs};

use rialto_harness::{SOON, rialto, succeeds};
use serde_json::Value;

use crate::replay::{Place, Started};
use crate::strategies::{ROOT, lockstep, within};

const ANSWER: &str = "answer: ";
/// Set when this test program is the driver of the Rust client.
const AS_DRIVER: &str = "RIALTO_SCENARIO_DRIVER";

struct Scenario {
    title: &'static str,
    steps: Vec<Step>,
}

struct Step {
    command: &'static str,
    expected: &'static str,
}

impl Step {
    /// An error need only have the expected words.
    fn is_met_by(&self, answer: &str) -> bool {
        match self.expected.strip_prefix("error") {
            Some(words) => {
                answer.starts_with("error") && answer.contains(words.trim_start_matches(": "))
            }
            None => answer == self.expected,
        }
    }
}

fn scenarios() -> Vec<Scenario> {
    let scenario = |text: &'static str| {
        let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let title = lines.next().unwrap();
        let steps = lines.map(|line| {
            let (command, expected) = line.split_once(" => ").unwrap_or((line, "ok"));
            Step { command, expected }
        });
        Scenario { title, steps: steps.collect() }
    };
    include_str!("clients.txt").split("\n== ").skip(1).map(scenario).collect()
}

/// A program whose standard input and output belong to the test.
struct Piped {
    process: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Piped {
    fn start(command: &mut Command) -> Self {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Self { output: BufReader::new(process.stdout.take().unwrap()).lines(), process }
    }

    /// Sends a line, and returns the rest of the next line that has `words`.
    fn ask(&mut self, line: &str, words: &str) -> String {
        writeln!(self.process.stdin.as_mut().unwrap(), "{line}").unwrap();
        let rest = |line: String| Some(line.split_once(words)?.1.to_owned());
        self.output.find_map(|it| rest(it.unwrap())).unwrap_or_else(|| panic!("ended at {line}"))
    }
}

impl Drop for Piped {
    fn drop(&mut self) {
        let _has_ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// A sandbox, and a driver that trades in it.
struct Play {
    driver: Piped,
    successor: Option<Piped>,
    /// The first order number of the last successor. The port ignores a number that it has seen.
    successor_number: u32,
    credentials: Value,
    _sandbox: Started,
}

impl Play {
    fn start(place: &Place, program: &[&str]) -> Self {
        let market = format!("--market={ROOT}/tests/programs/scenarios/market.toml");
        let mut sandbox = within(place, rialto());
        sandbox.args(["sandbox", "--no-page", "--rate=0", "--port-base=0", &market]);
        let sandbox = Started::new(sandbox.arg("--credentials=venue.json"));
        let file = place.directory.join("venue.json");
        let named = fs::read_to_string(&file).unwrap().replace("127.0.0.1:", "localhost:");
        fs::write(file, &named).unwrap();
        let mut driver = within(place, Command::new(program[0]));
        Self {
            driver: Piped::start(driver.args(&program[1..]).env(AS_DRIVER, "1")),
            successor: None,
            successor_number: 0,
            credentials: serde_json::from_str(&named).unwrap(),
            _sandbox: sandbox,
        }
    }

    fn setting(&self, table: &str, key: &str) -> &str {
        self.credentials[table][key].as_str().unwrap()
    }

    fn fault(&self, words: &str) {
        let mut command = rialto();
        command.args(["sandbox", "fault", "--connect", self.setting("faults", "address")]);
        succeeds(
            command.args(["--secret", self.setting("faults", "secret")]).args(words.split(' ')),
        );
    }

    fn answer(&mut self, step: &Step) -> String {
        match step.command.split_once(' ').unwrap() {
            ("fault", words) => self.fault(words),
            ("bust", client) => {
                let trade = self.driver.ask(&format!("{client} match"), ANSWER);
                self.fault(&format!("bust {trade}"));
            }
            ("successor", "start") => {
                let mut client = rialto();
                client.args([
                    "client",
                    "--user=USER",
                    "--connect",
                    self.setting("ouch", "address"),
                ]);
                client.args(["--sequence=0", "--secret", self.setting("secrets", "USER")]);
                // It sends no Account Query, by which its predecessor could know of it.
                self.successor_number += 1_000;
                client.arg(format!("--first-ref={}", self.successor_number));
                let mut successor = Piped::start(&mut client);
                successor.ask("", "logged in");
                self.successor = Some(successor);
            }
            ("successor", _) => {
                self.successor.take().unwrap().ask("buy 1 ACME 24.00", "accepted");
            }
            _ => return self.await_answer(step),
        }
        "ok".to_owned()
    }

    /// Repeats a command whose answer depends on messages that may be on their way.
    fn await_answer(&mut self, step: &Step) -> String {
        let start = Instant::now();
        let mut answer = self.driver.ask(step.command, ANSWER);
        while !step.is_met_by(&answer) && start.elapsed() < SOON {
            if step.command.contains(" level ") || answer == "nothing" {
                answer = self.driver.ask(step.command, ANSWER);
            } else if step.command.ends_with(" hear") && step.expected.starts_with(&answer) {
                let more = self.driver.ask(step.command, ANSWER);
                if more != "nothing" {
                    answer = format!("{answer}, {more}");
                }
            } else {
                break;
            }
        }
        answer
    }

    /// Closes all clients, and cancels their orders.
    fn clean_up(&mut self) {
        self.driver.ask("all leave", ANSWER);
        for port in ["USER", "USR2"] {
            for command in [&format!("connect no_feed user={port}"), "cancel_all", "close"] {
                assert_eq!(self.driver.ask(&format!("cleaner {command}"), ANSWER), "ok");
            }
        }
    }
}

fn play_live(program: &[&str]) {
    let place = Place::new();
    let mut play = Play::start(&place, program);
    for Scenario { title, steps } in scenarios() {
        for step in steps {
            let answer = play.answer(&step);
            assert!(step.is_met_by(&answer), "{title}: {} => {answer}", step.command);
        }
        play.clean_up();
    }
}

fn play_in_lockstep(program: &[&str]) {
    for Scenario { title, steps } in scenarios() {
        if !title.contains("in lockstep") {
            continue;
        }
        let place = Place::new();
        let commands: Vec<_> = steps.iter().map(|step| step.command).collect();
        fs::write(place.directory.join("commands"), commands.join("\n")).unwrap();
        let shell = ["sh", "-c", "exec \"$@\" <commands >answers", "-"];
        succeeds(lockstep(&place, "", &[&shell, program].concat()).env(AS_DRIVER, "1"));
        let output = fs::read_to_string(place.directory.join("answers")).unwrap();
        let mut answers = output.lines().filter_map(|line| Some(line.split_once(ANSWER)?.1));
        for step in steps {
            let answer = answers.next().unwrap();
            assert!(step.is_met_by(answer), "in lockstep, {title}: {} => {answer}", step.command);
        }
    }
}

#[test]
fn the_rust_client_plays_the_scenarios() {
    if env::var_os(AS_DRIVER).is_some() {
        return driver::run();
    }
    let this = env::current_exe().unwrap();
    let program = [this.to_str().unwrap(), "--nocapture", "the_rust_client_plays_the_scenarios"];
    play_in_lockstep(&program);
    play_live(&program);
}

#[test]
fn the_python_client_plays_the_scenarios() {
    let driver = format!("{ROOT}/tests/programs/scenarios/driver.py");
    play_in_lockstep(&["python3", &driver]);
    play_live(&["python3", &driver]);
}
