//! Runs `rialto replay` as a user does, on small records that the tests write.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::thread;

use rialto::client::{Credentials, read_snapshot};
use rialto::types::{SessionId, Side};
use rialto_harness::{
    Broker, Node, Port, Scratch, eventually, fails, must_say, order, prints, rialto, run,
};
use serde_json::{Value, json};

#[path = "../../examples/queue.rs"]
#[allow(dead_code, reason = "its main is not run")]
mod queue;

pub(crate) const MESSAGES: &str = "ACME_2026-11-23_message_1.csv";
const BOOKS: &str = "ACME_2026-11-23_orderbook_1.csv";
/// Two bids at 25.00 that both trade, with an offer, a hidden trade, and a bid that stays.
const RECORD: &str = "34200.1,1,1,100,250000,1\n34200.2,1,2,100,250200,-1\n\
    34201.1,1,3,100,250000,1\n34201.2,4,1,100,250000,1\n34201.3,4,3,100,250000,1\n\
    34201.4,5,0,10,250100,-1\n34201.5,1,4,70,249900,1\n34201.6,2,2,40,250200,-1\n";
const QUOTES: &str = "9999999999,0,250000,100\n250200,100,250000,100\n250200,100,250000,200\n\
    250200,100,250000,100\n250200,100,-9999999999,0\n250200,100,-9999999999,0\n\
    250200,100,249900,70\n250200,60,249900,70\n";

/// A directory with the record, and a loopback address for an exchange with the usual ports.
pub(crate) struct Place {
    pub(crate) directory: Scratch,
    pub(crate) host: Ipv4Addr,
    pub(crate) feed: String,
    _claim: Port,
}

impl Place {
    pub(crate) fn new() -> Self {
        let (directory, claim) = (Scratch::on_disk(), Port::claim());
        fs::write(directory.join(MESSAGES), RECORD).unwrap();
        fs::write(directory.join(BOOKS), QUOTES).unwrap();
        let [high, low] = claim.address.port().to_be_bytes();
        let feed = format!("239.9.9.9:{}", claim.address.port());
        Self { directory, host: Ipv4Addr::new(127, high, low, 1), feed, _claim: claim }
    }

    /// A subcommand that starts an exchange here.
    pub(crate) fn command(&self, subcommand: &str, arguments: &[&str]) -> Command {
        let mut command = rialto();
        command.current_dir(&*self.directory).arg(subcommand).args(arguments);
        command.args(["--no-page", "--listen", &self.host.to_string(), "--feed", &self.feed]);
        command
    }

    /// The orders that rested when the exchange with `--dir exchange` ended.
    pub(crate) fn books(&self) -> Vec<String> {
        orders(&self.directory.join("exchange/node.books"))
    }
}

/// The orders of a dump of books, without their references.
pub(crate) fn orders(dump: &Path) -> Vec<String> {
    let order = |line: &str| {
        let words: Vec<_> = line.split(' ').collect();
        [words[0], words[1], words[2], words[4]].join(" ")
    };
    fs::read_to_string(dump).unwrap().lines().skip(3).map(order).collect()
}

pub(crate) fn summary(output: &str) -> Value {
    serde_json::from_str(output.lines().last().unwrap()).unwrap()
}

/// A command that has started its exchange, and is killed when this is dropped.
pub(crate) struct Started {
    pub(crate) process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The lines that the program printed before `ready`.
    said: Vec<String>,
}

impl Started {
    pub(crate) fn new(command: &mut Command) -> Self {
        let mut started = Self::spawn(command);
        let lines = started.lines.by_ref().map(Result::unwrap);
        started.said = lines.take_while(|line| !line.starts_with("ready")).collect();
        started
    }

    pub(crate) fn spawn(command: &mut Command) -> Self {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        Self { said: Vec::new(), process, lines }
    }

    /// The secret in the first line with these words.
    pub(crate) fn secret(&self, protocol: &str) -> String {
        let line = self.said.iter().find(|line| line.contains(protocol));
        line.unwrap_or_else(|| panic!("{:?}", self.said)).rsplit(' ').next().unwrap().to_owned()
    }

    pub(crate) fn next_line(&mut self) -> String {
        self.lines.next().unwrap().unwrap()
    }

    /// Waits for its successful end, and returns its last line.
    pub(crate) fn finish(&mut self) -> String {
        self.process.stdin = None;
        let last = self.lines.by_ref().last().map(Result::unwrap);
        assert!(self.process.wait().unwrap().success(), "{last:?}");
        last.unwrap_or_default()
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        let _ended = rialto::sys::process::terminate(&mut self.process);
        let _ended = self.process.wait();
    }
}

#[test]
fn the_node_repeats_the_record_and_the_vendors_books() {
    let place = Place::new();
    let arguments = [MESSAGES, BOOKS, "--speed", "10", "--verify", "--json"];
    let result = summary(&prints(&mut place.command("replay", &arguments)));
    let all = |count: u64| json!({"equal": count, "all": count});
    let expected = json!({
        "visible_executions": all(2),
        "hidden_executions": all(1),
        "quotes": all(7),
        "resting_orders": all(2),
        "books": [{"file": BOOKS, "levels": 1, "equal": 7, "all": 7, "extra": 0}],
        "first_difference": null,
        "passed": true,
    });
    assert_eq!(result["verified"], expected);
    assert_eq!(
        [&result["trades"], &result["mended"], &result["rejected"]],
        [&json!(3), &json!({}), &json!({})]
    );
    assert!(result["milliseconds"]["play"].as_u64().unwrap() >= 150, "a tenth of 1.5 s: {result}");

    fs::write(place.directory.join(BOOKS), QUOTES.replace("250000,200", "250000,201")).unwrap();
    let (is_equal, said) = run(&mut place.command("replay", &arguments[..5]));
    assert!(!is_equal, "{said}");
    must_say(&said, &["6  of 7 changes of 1-level books equal", "1  changes at the node are not"]);
}

#[test]
fn a_strategy_that_is_ahead_in_the_queue_gets_the_fill_and_the_record_goes_on() {
    let place = Place::new();
    let arguments =
        [MESSAGES, "--from", "09:30:01", "--wait", "--speed", "max", "--json", "--dir", "exchange"];
    let mut replay = Started::new(place.command("replay", &arguments).arg("--stay"));
    let resting = || {
        let mut adds = 0;
        read_snapshot((place.host, 9_102).into(), |message| adds += u32::from(message[0] == b'A'))
            .map(|_| adds)
            .ok()
    };
    eventually("the snapshot has the record's orders", || resting() == Some(2));
    let arguments = [place.host.to_string(), replay.secret("OUCH"), "ACME".to_owned()];
    let strategy = thread::spawn(move || queue::join(&arguments).unwrap());
    eventually("the strategy's order rests", || resting() == Some(3));
    replay.process.stdin = None;
    assert_eq!(strategy.join().unwrap(), "bought 100 ACME at 250000");

    let result = summary(&replay.next_line());
    let counts = ["trades", "trades_with_others", "shares_with_others"].map(|key| &result[key]);
    assert_eq!(counts, [2, 1, 100], "{result}");
    rialto::sys::process::terminate(&mut replay.process).unwrap();
    replay.finish();
    assert_eq!(place.books(), ["ACME B 249900 70", "ACME S 250200 60"]);
}

#[test]
fn no_part_of_a_gzip_file_with_a_wrong_checksum_is_played() {
    let (place, name) = (Place::new(), format!("{MESSAGES}.gz"));
    prints(Command::new("gzip").arg(place.directory.join(MESSAGES)));
    let mut packed = fs::read(place.directory.join(&name)).unwrap();
    let checksum = packed.len() - 8;
    packed[checksum] ^= 1;
    fs::write(place.directory.join(&name), packed).unwrap();
    for arguments in [&[&*name][..], &[&name, "--to", "09:30:01"]] {
        let said = fails(&mut place.command("replay", arguments));
        must_say(&said, &["is damaged", "get the file again"]);
        assert!(!said.contains("--to"), "{said}");
    }
}

#[test]
fn any_node_can_be_driven_and_what_it_lacks_is_named() {
    let (place, node) = (Place::new(), Node::start());
    let replay = |name: &str, record: &str| {
        fs::write(place.directory.join(name), record).unwrap();
        let mut command = rialto();
        command.arg("replay").arg(place.directory.join(name)).args(["--speed", "max", "--verify"]);
        command.args(["--connect", &node.site.order_entry.to_string(), "--user", "BETA01"]);
        command.arg("--secrets").arg(node.site.secrets());
        command
    };
    must_say(
        &fails(&mut replay("BOLT.csv", RECORD)),
        &["does not list 1 of the record's symbols: BOLT"],
    );
    must_say(&fails(&mut replay(MESSAGES, &RECORD[..60])), &[", line 3: the row ends before"]);
    must_say(&prints(&mut replay(MESSAGES, RECORD)), &["2  of 2 visible executions hit"]);
    // The port has used numbers now, and the market's tick is a cent.
    let (is_equal, said) = run(&mut replay("GLOBX.csv", "1,1,1,5,1125000,1\n2,1,2,5,1125050,1\n"));
    assert!(!is_equal, "{said}");
    must_say(
        &said,
        &["1  orders rejected with 0x1D: the instrument needs a finer tick", "GLOBX.csv, line 2"],
    );
}

#[test]
fn a_user_gains_nothing_by_a_skipped_order_or_a_midpoint_trade() {
    let place = Place::new();
    let rows = "34200,1,1,100,250000,1\n34200,1,2,100,250000,1\n34200,1,3,5000,250000,1\n\
        34202,5,0,10,250050,1\n34202,4,2,100,250000,1\n34202,3,1,100,250000,1\n\
        34203,4,3,200,250000,1\n";
    fs::write(place.directory.join(MESSAGES), rows).unwrap();
    let arguments = [MESSAGES, "--from", "09:30:01", "--wait", "--speed", "max", "--json"];
    let mut replay = Started::new(&mut place.command("replay", &arguments));
    let login = Credentials::new("USER", &replay.secret("OUCH")).unwrap();
    let mut user =
        Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0).unwrap();
    user.bids(100, "ACME", "25.00");
    let mut between_ticks = order(Side::Buy, 100, "ACME", "25.00");
    between_ticks.price = 250_050.into();
    user.enters(between_ticks);
    assert!(user.hears().starts_with("rejected #2"));
    let result = summary(&replay.finish());
    assert_eq!([&result["trades"], &result["trades_with_others"]], [3, 0], "{result}");
    assert_eq!(result["mended"]["executions_shifted"]["count"], 1);
}

#[test]
fn quotes_that_never_existed_and_foreign_books_fail() {
    let place = Place::new();
    let fails_with = |files: &[&str], words: &str| {
        let (passed, said) =
            run(place.command("replay", files).args(["--speed", "max", "--verify"]));
        assert!(!passed && said.contains(words), "{said}");
    };
    for (name, words) in [
        ("BOLT_2026-11-23_orderbook_1.csv", "\"BOLT\""),
        ("ACME_2026-11-24_orderbook_1.csv", "books of 2026-11-24"),
    ] {
        fs::write(place.directory.join(name), QUOTES).unwrap();
        fails_with(&[MESSAGES, name], words);
    }
    fs::write(place.directory.join(BOOKS), "990000,5,10000,5\n".repeat(8)).unwrap();
    fails_with(&[MESSAGES, BOOKS], "of another day or symbol");
    fails_with(&[MESSAGES, BOOKS, "--to", "09:30:01"], "of another day or symbol");
    fs::write(place.directory.join(MESSAGES), "1,1,1,5,250000,1\n2,1,2,5,240000,-1\n").unwrap();
    fails_with(&[MESSAGES], "1  orders at the node are not in the record");
    fs::write(place.directory.join(MESSAGES), "1,5,0,5,250000,1\n2,1,2,5,0,-1\n").unwrap();
    fails_with(&[MESSAGES], "no order that can be entered");
}
