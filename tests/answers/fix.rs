//! ALFA's account 1001 trades over FIX 4.4, and the firm has a drop copy.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};

use rialto_site::{Exchange, Port, Running, SOON};

use crate::oracle::{Kind, Log, is_average};
use crate::program;
use crate::script::{Action, Step, price};

const ACCOUNT: u32 = 1001;
const SESSIONS: &str = "session = [
    { comp_id = 'ALFA', port = 'ALFA01', version = 'FIX.4.4', networks = ['127.0.0.1'] },
    { comp_id = 'COPIES', port = 'ALFACC', version = 'FIX.4.4', networks = ['127.0.0.1'] },
]";

#[derive(Debug, Default)]
struct Message(BTreeMap<u32, String>);

impl Message {
    fn get(&self, tag: u32) -> &str {
        self.0.get(&tag).map_or("", String::as_str)
    }

    fn number<T: std::str::FromStr>(&self, tag: u32) -> T {
        self.get(tag).parse().unwrap_or_else(|_| panic!("no number in {tag}: {self:?}"))
    }

    fn answers(&self, step: &Step) -> bool {
        let id = id(step.number);
        let exec_types: &[&str] = match step.action {
            Action::Status { .. } => return self.get(790) == id,
            // An order that is dead on arrival is reported as canceled.
            Action::Enter { .. } if self.get(17) == self.get(37) => &["0", "4"],
            Action::Enter { .. } => &["8"],
            Action::Replace { .. } => &["5"],
            Action::Cancel { .. } => &["4"],
        };
        self.get(11) == id && (self.get(35) == "9" || exec_types.contains(&self.get(150)))
    }
}

fn id(step: usize) -> String {
    format!("f{step}")
}

fn now() -> String {
    jiff::Timestamp::now().strftime("%Y%m%d-%H:%M:%S%.3f").to_string()
}

struct Session {
    comp_id: &'static str,
    stream: BufReader<TcpStream>,
    sent: u64,
    heard: Vec<Message>,
}

impl Session {
    fn log_on(address: SocketAddr, comp_id: &'static str, password: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.set_nodelay(true).unwrap();
        let mut session = Self { comp_id, stream: BufReader::new(stream), sent: 0, heard: vec![] };
        session.send("A", &format!("98=0|108=120|141=Y|554={password}|"));
        session.hear_until("a Logon", |message| message.get(35) == "A");
        session
    }

    /// `fields` end with `|`.
    fn send(&mut self, kind: &str, fields: &str) {
        self.sent += 1;
        let (comp_id, sent) = (self.comp_id, self.sent);
        let body = format!("35={kind}|49={comp_id}|56=RIALTO|34={sent}|52={}|{fields}", now());
        let mut text = format!("8=FIX.4.4|9={}|{body}", body.len()).replace('|', "\x01");
        let sum = text.bytes().fold(0_u8, u8::wrapping_add);
        write!(text, "10={sum:03}\x01").unwrap();
        self.stream.get_mut().write_all(text.as_bytes()).unwrap();
    }

    fn hear_until(&mut self, what: &str, is_it: impl Fn(&Message) -> bool) {
        let mut is_heard = self.heard.iter().any(&is_it);
        while !is_heard {
            let mut message = Message::default();
            while message.get(10).is_empty() {
                let mut field = Vec::new();
                let read = self.stream.read_until(1, &mut field);
                assert!(matches!(read, Ok(1..)), "{what} did not come: {read:?}\n{}", self.story());
                let field = String::from_utf8(field).unwrap();
                let (tag, value) = field.trim_end_matches('\x01').split_once('=').unwrap();
                message.0.insert(tag.parse().unwrap(), value.to_owned());
            }
            assert!(["A", "0", "8", "9"].contains(&message.get(35)), "{message:?}");
            is_heard = is_it(&message);
            self.heard.push(message);
        }
    }

    /// What was heard, for the message of a failure.
    fn story(&self) -> String {
        let tags = [35, 17, 150, 39, 11, 41, 151, 14, 58];
        let lines = self.heard.iter().map(|message| tags.map(|tag| message.get(tag)).join("|"));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Each event of these accounts' orders is reported once and in order, with the state after it.
    fn compare_reports(&mut self, accounts: &[u32], log: &Log) {
        let owed = log.changes.iter();
        let owed: Vec<_> =
            owed.filter(|(_, c)| accounts.contains(&log.orders[&c.order].account)).collect();
        let last = owed[owed.len() - 1].0.to_string();
        self.hear_until("the last report", |message| message.get(17) == last);
        let reports: Vec<_> = self.heard.iter().filter(|m| m.get(35) == "8").collect();
        let reports: Vec<_> = reports.into_iter().filter(|m| !m.get(17).contains('-')).collect();
        // The reports of each fill, by match number and order.
        let mut told = HashMap::new();
        let mut reports = reports.into_iter().filter(|m| !["I", "8"].contains(&m.get(150)));
        for (&sequence, change) in owed {
            let report = reports.next().unwrap_or_else(|| panic!("no report of {change:?}"));
            let exec_type = match change.kind {
                Kind::Accepted if change.leaves == 0 => "4",
                Kind::Accepted => "0",
                Kind::Replaced => "5",
                Kind::Executed => "F",
                Kind::Canceled => "4",
                Kind::Busted => "H",
                Kind::Corrected => "G",
            };
            let found = (report.number(17), report.get(150), report.number(151), report.number(14));
            let logged = (sequence, exec_type, change.leaves, change.executed.0);
            assert_eq!(found, logged, "{report:?}");
            assert!(is_average(report.get(6), change.executed), "{report:?} {change:?}");
            assert_eq!(["0", "1"].contains(&report.get(39)), change.leaves > 0, "{report:?}");
            if !report.get(527).is_empty() {
                let earlier: &mut Vec<_> = told.entry((report.get(527), change.order)).or_default();
                // A bust names the fill, a correction the latest report.
                let named = if exec_type == "H" { earlier.first() } else { earlier.last() };
                assert_eq!(report.get(19), named.copied().unwrap_or_default(), "{report:?}");
                earlier.push(report.get(17));
            }
        }
        assert!(reports.next().is_none());
    }
}

pub(crate) struct Trader {
    orders: Session,
    copies: Session,
    _gateway: (Running, Port),
}

impl Trader {
    pub(crate) fn new(exchange: &Exchange) -> Self {
        fs::write(exchange.path("fix.toml"), SESSIONS).unwrap();
        let (port, mut command) = (Port::claim(), program("rialto-fix"));
        command.current_dir(&exchange.directory).args(["serve", "--config", "node-1.toml"]);
        command.args(["--secrets", "secrets", "--sessions", "fix.toml", "--state", "fix"]);
        command.args(["--listen", &port.address.to_string()]);
        command.args(["--connect", &exchange.order_entry.to_string()]);
        let gateway = exchange.start_beside("fix", &mut command);
        let [orders, copies] = [("ALFA", "ALFA01"), ("COPIES", "ALFACC")]
            .map(|(id, name)| Session::log_on(port.address, id, &exchange.secret(name).unwrap()));
        Self { orders, copies, _gateway: (gateway, port) }
    }

    pub(crate) fn send(&mut self, steps: &[Step]) {
        for &Step { number, is_buy, action } in steps {
            let (own, side) = (id(number), if is_buy { 1 } else { 2 });
            let limit = |shares, cents| format!("38={shares}|40=2|44={}|", price(cents));
            let naming = |of| format!("11={own}|41={}|60={}|", id(of), now());
            let (kind, fields) = match action {
                Action::Enter { shares, cents, is_immediate } => {
                    let (time_in_force, limit) = (3 * u8::from(is_immediate), limit(shares, cents));
                    ("D", format!("11={own}|60={}|59={time_in_force}|{limit}", now()))
                }
                Action::Replace { of, shares, cents } => ("G", naming(of) + &limit(shares, cents)),
                Action::Cancel { of } => ("F", naming(of)),
                Action::Status { of } => ("H", format!("11={}|790={own}|", id(of))),
            };
            self.orders.send(kind, &format!("{fields}55=ACME|54={side}|"));
        }
    }

    pub(crate) fn await_answers(&mut self, script: &[Step]) {
        for step in script {
            self.orders.hear_until(&format!("the answer to {step:?}"), |m| m.answers(step));
        }
    }

    pub(crate) fn compare(&mut self, script: &[Step], log: &Log) {
        self.orders.compare_reports(&[ACCOUNT], log);
        self.copies.compare_reports(&[ACCOUNT, crate::rest::ACCOUNT], log);
        let heard = &self.orders.heard;
        for step in script {
            let answers: Vec<_> = (0..heard.len()).filter(|&at| heard[at].answers(step)).collect();
            let [at] = answers[..] else { panic!("{step:?} has the answers {answers:?}") };
            let (answer, entered) = (&heard[at], log.named(ACCOUNT, &id(step.number)));
            let story = format!("{step:?}: {answer:?}");
            let is_refused = answer.get(35) == "9" || answer.get(39) == "8";
            let named = |of| log.named(ACCOUNT, &id(of));
            // The last that the broker had heard of an order's chain before this answer.
            let known = |order: u64| {
                let events = heard[..at].iter().rev().filter_map(|m| m.get(17).parse().ok());
                let mut changes = events.filter_map(|event: u64| log.changes.get(&event));
                changes.find(|change| change.root == log.orders[&order].root).expect(&story)
            };
            match step.action {
                Action::Enter { .. } => assert!(!is_refused && entered.is_some(), "{story}"),
                Action::Replace { of, .. } => {
                    assert_eq!(answer.get(150) == "5", entered.is_some(), "{story}");
                    if let Some(order) = named(of).filter(|_| answer.get(102) == "0") {
                        assert_eq!(log.orders[&order].leaves, 0, "not too late: {story}");
                    }
                    assert!(answer.get(102) != "1" || named(of).is_none(), "{story}");
                }
                Action::Cancel { of } => {
                    if let Some(order) = named(of) {
                        assert_eq!(log.orders[&log.last_of(order)].leaves, 0, "{story}");
                        assert!(!is_refused || known(order).leaves == 0, "{story}");
                        assert_ne!(answer.get(102), "1", "{story}");
                    }
                }
                Action::Status { of } => {
                    if let Some(order) = named(of) {
                        let state = (known(order).leaves, known(order).executed.0);
                        assert_eq!((answer.number(151), answer.number(14)), state, "{story}");
                        assert!(!is_refused, "{story}");
                    }
                }
            }
        }
    }
}
