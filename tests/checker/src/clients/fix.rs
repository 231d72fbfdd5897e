//! A broker over FIX 4.4, with the session layer that recovery needs. It resets its sequence
//! numbers only when the gateway demands it.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::thread;

use super::{CONNECT, PAUSE, Pace, SILENCE_MS, Shared, flood_of_orders};
use crate::Failure;
use crate::hosts::{connect_to_any, leader_candidates};
use crate::market::{FIX_PORT, FIX_RUNAWAY, Party, SERVICE};
use crate::records::{Message, Time, now};
use crate::script::{Action, Step, id, price, step_of};

const HEARTBEAT_MS: Time = 1_000;

fn timestamp() -> String {
    jiff::Timestamp::now().strftime("%Y%m%d-%H:%M:%S%.3f").to_string()
}

/// The `MsgType` and the fields of a step.
pub(super) fn request(&Step { number, is_buy, action }: &Step) -> (&'static str, String) {
    let (own, side, time) = (id(number), if is_buy { 1 } else { 2 }, timestamp());
    let limit = |shares, cents| format!("38={shares}|40=2|44={}|", price(cents));
    let naming = |of| format!("11={own}|41={}|60={time}|", id(of));
    let (kind, fields) = match action {
        Action::Enter { shares, cents, is_immediate } => {
            let (time_in_force, limit) = (3 * u8::from(is_immediate), limit(shares, cents));
            ("D", format!("11={own}|60={time}|59={time_in_force}|{limit}"))
        }
        Action::Replace { of, shares, cents } => ("G", naming(of) + &limit(shares, cents)),
        Action::Cancel { of } => ("F", naming(of)),
        Action::Status { of } => ("H", format!("11={}|790={own}|", id(of))),
    };
    (kind, format!("{fields}55=ACME|54={side}|"))
}

/// Records a message that the session layer has accepted.
pub(super) fn record(shared: &Shared, party: Party, message: Message) {
    let step = step_of(message.get(11)).filter(|_| message.get(150) == "0");
    let mut records = shared.records();
    let record = records.fix.entry(party.port).or_default();
    let sent = step.and_then(|step| record.sent.get(&step)).map(|(sent, _)| *sent);
    record.heard.push(message);
    drop(records);
    if let Some(sent) = sent {
        shared.traded(party, sent);
    }
}

/// Whether a Logout says that the session can go on only with new numbers.
pub(super) fn demands_reset(logout: &Message) -> bool {
    logout.get(35) == "5" && logout.get(58).contains("ResetSeqNumFlag")
}

struct Connection {
    comp_id: &'static str,
    stream: TcpStream,
    unread: String,
    wrote: Time,
}

impl Connection {
    fn open(comp_id: &'static str) -> io::Result<Self> {
        let candidates = leader_candidates(SERVICE, FIX_PORT);
        let stream = connect_to_any(&candidates, |at| TcpStream::connect_timeout(&at, CONNECT))?;
        stream.set_read_timeout(Some(PAUSE))?;
        stream.set_nodelay(true)?;
        Ok(Self { comp_id, stream, unread: String::new(), wrote: 0 })
    }

    /// `fields` end with `|`.
    fn write(&mut self, kind: &str, number: u64, fields: &str) -> io::Result<()> {
        let (comp_id, time) = (self.comp_id, timestamp());
        let body = format!("35={kind}|49={comp_id}|56=RIALTO|34={number}|52={time}|{fields}");
        let text = format!("8=FIX.4.4|9={}|{body}", body.len()).replace('|', "\x01");
        let sum = text.bytes().fold(0_u8, u8::wrapping_add);
        self.wrote = now();
        self.stream.write_all(format!("{text}10={sum:03}\x01").as_bytes())
    }

    /// The next message, if one comes within a moment.
    fn read(&mut self) -> io::Result<Option<Message>> {
        loop {
            let end = self.unread.find("|10=").map(|trailer| trailer + "|10=000|".len());
            if let Some(end) = end.filter(|end| *end <= self.unread.len()) {
                return Ok(Some(Message { at: now(), text: self.unread.drain(..end).collect() }));
            }
            let mut bytes = [0; 4_096];
            match self.stream.read(&mut bytes) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(size) => {
                    self.unread += &String::from_utf8_lossy(&bytes[..size]).replace('\x01', "|");
                }
                Err(e) if [ErrorKind::WouldBlock, ErrorKind::Interrupted].contains(&e.kind()) => {
                    return Ok(None);
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// A program that has flooded the gateway while its firm was stopped.
pub(crate) struct Runaway {
    /// The fields of its orders, by `MsgSeqNum`.
    orders: BTreeMap<u64, String>,
    first_sent: String,
    next_out: u64,
    /// The `MsgSeqNum` of the first message of the gateway that it has not read.
    next_in: u64,
}

impl Runaway {
    /// Sends the orders, and leaves when it is logged out or three seconds have passed.
    pub(crate) fn flood(shared: &Shared) -> Result<Self, Failure> {
        let flood = flood_of_orders();
        let orders: BTreeMap<_, _> = (2..).zip(flood.iter().map(|step| request(step).1)).collect();
        let next_out = 2 + orders.len() as u64;
        let mut runaway = Self { orders, first_sent: timestamp(), next_out, next_in: 1 };
        let mut connection = runaway.log_on(shared, 1, "141=Y|")?.connection;
        for (number, fields) in &runaway.orders {
            connection.write("D", *number, fields)?;
        }
        runaway.await_message(&mut connection, |message| message.get(35) == "8")?;
        let _leaves_in_any_case = runaway.await_message(&mut connection, |it| it.get(35) == "5");
        Ok(runaway)
    }

    /// Logs on again, resends what the gateway asks for, and waits until it has handled that.
    pub(crate) fn resend(&mut self, shared: &Shared) -> Result<(), Failure> {
        let logon = self.take_number();
        let LoggedOn { mut connection, has_gap } = self.log_on(shared, logon, "")?;
        // A gateway that has taken the session over handles no message before this request.
        if has_gap {
            connection.write("2", self.take_number(), &format!("7={}|16=0|", self.next_in))?;
        }
        // The gateway may now resend the answer to the status request of an earlier attempt.
        let last = format!("last-{logon}");
        connection.write("H", self.take_number(), &format!("11=none|790={last}|55=ACME|54=1|"))?;
        loop {
            let is_awaited = |it: &Message| it.get(35) == "2" || it.get(790) == last;
            let Some(mut next) = self.await_message(&mut connection, is_awaited)?.number(7) else {
                return Ok(());
            };
            let header = format!("43=Y|122={}|", self.first_sent);
            for (number, fields) in self.orders.range(next..) {
                connection.write("D", *number, &format!("{header}{fields}"))?;
                next = number + 1;
            }
            if next < logon {
                connection.write("4", next, &format!("{header}123=Y|36={logon}|"))?;
            }
        }
    }

    const fn take_number(&mut self) -> u64 {
        self.next_out += 1;
        self.next_out - 1
    }

    fn log_on(&mut self, shared: &Shared, number: u64, reset: &str) -> io::Result<LoggedOn> {
        let mut connection = Connection::open(FIX_RUNAWAY.port)?;
        let password = shared.secret(FIX_RUNAWAY.port);
        connection.write("A", number, &format!("98=0|108=30|{reset}554={password}|"))?;
        let answer = self.await_message(&mut connection, |message| message.get(35) == "A")?;
        let has_gap = answer.number(34).is_some_and(|number| number > self.next_in);
        Ok(LoggedOn { connection, has_gap })
    }

    /// Reads messages until one meets the condition, for three seconds at most.
    fn await_message(
        &mut self,
        connection: &mut Connection,
        is_it: impl Fn(&Message) -> bool,
    ) -> io::Result<Message> {
        let limit = now() + SILENCE_MS;
        while now() < limit {
            let Some(message) = connection.read()? else { continue };
            if message.number(34) == Some(self.next_in) {
                self.next_in = message.number(36).unwrap_or(self.next_in + 1);
            }
            if is_it(&message) {
                return Ok(message);
            }
        }
        Err(ErrorKind::TimedOut.into())
    }
}

/// A connection whose Logon the gateway has answered.
struct LoggedOn {
    connection: Connection,
    /// Whether messages of the gateway are missing before its Logon.
    has_gap: bool,
}

/// Whether the gateway accepts a Logon with this password.
pub(crate) fn accepts(party: Party, password: &str) -> bool {
    let attempt = || -> io::Result<bool> {
        let mut connection = Connection::open(party.port)?;
        connection.write("A", 1, &format!("98=0|108=1|141=Y|554={password}|"))?;
        let (limit, mut is_accepted) = (now() + SILENCE_MS, false);
        while now() < limit {
            match connection.read() {
                Ok(Some(message)) if message.get(35) == "A" => {
                    is_accepted = true;
                    let _may_have_ended = connection.write("5", 2, "");
                }
                Ok(_) => {}
                Err(_) => break,
            }
        }
        Ok(is_accepted)
    };
    attempt().unwrap_or(false)
}

struct Session<'a> {
    shared: &'a Shared,
    party: Party,
    pace: Pace,
    next_out: u64,
    next_in: u64,
    must_reset: bool,
    /// Application messages by their numbers: step, type, fields and time of sending.
    sent: BTreeMap<u64, (u32, &'static str, String, String)>,
}

pub(super) fn run(shared: &Shared, party: Party) -> ! {
    let (pace, sent) = (Pace::new(shared, party), BTreeMap::new());
    let mut session =
        Session { shared, party, pace, next_out: 1, next_in: 1, must_reset: true, sent };
    loop {
        if let Err(error) = Connection::open(party.port).and_then(|c| session.trade(c)) {
            shared.log(party.name, error);
        }
        thread::sleep(4 * PAUSE);
    }
}

impl Session<'_> {
    fn send(&mut self, connection: &mut Connection, kind: &str, fields: &str) -> io::Result<()> {
        let shown = fields.split("554=").next().unwrap_or_default();
        self.shared.log(self.party.name, format_args!("> 35={kind}|34={}|{shown}", self.next_out));
        self.next_out += 1;
        connection.write(kind, self.next_out - 1, fields)
    }

    fn trade(&mut self, mut connection: Connection) -> io::Result<()> {
        let Self { shared, party, .. } = *self;
        if self.must_reset {
            (self.next_out, self.next_in) = (1, 1);
            self.sent.clear();
        }
        let password = shared.secret(party.port);
        let reset = if self.must_reset { "141=Y|" } else { "" };
        self.send(&mut connection, "A", &format!("98=0|108=1|{reset}554={password}|"))?;
        // Messages after a gap wait for those before them.
        let mut early = BTreeMap::new();
        let (mut heard, mut is_on) = (now(), false);
        loop {
            if is_on {
                self.send_due(&mut connection)?;
            }
            let Some(message) = connection.read()? else {
                if now() > heard + SILENCE_MS {
                    return Err(ErrorKind::TimedOut.into());
                }
                continue;
            };
            shared.log(party.name, format_args!("< {}", message.text));
            heard = now();
            let number = message.number(34).unwrap_or(0);
            let is_low = number < self.next_in && message.get(43) != "Y";
            if message.get(35) == "5" || is_low {
                self.must_reset |= demands_reset(&message) || message.get(35) == "A";
                self.next_in += u64::from(number == self.next_in);
                record(shared, party, message);
                return self.send(&mut connection, "5", "");
            }
            match message.get(35) {
                "A" => (is_on, self.must_reset) = (true, false),
                "1" => self.send(&mut connection, "0", &format!("112={}|", message.get(112)))?,
                "2" => self.resend(&mut connection, &message)?,
                _ => {}
            }
            if number > self.next_in && early.is_empty() {
                self.send(&mut connection, "2", &format!("7={}|16=0|", self.next_in))?;
            }
            if number >= self.next_in {
                early.insert(number, message);
            }
            while let Some(message) = early.remove(&self.next_in) {
                self.next_in = message.number(36).unwrap_or(self.next_in + 1);
                early = early.split_off(&self.next_in);
                if !["0", "1", "2", "4"].contains(&message.get(35)) {
                    self.pace.is_answered = true;
                    record(shared, party, message);
                }
            }
        }
    }

    fn send_due(&mut self, connection: &mut Connection) -> io::Result<()> {
        let mut steps = Vec::new();
        if self.party.account != 0 {
            steps.append(&mut self.shared.fix_queue());
            steps.extend(self.pace.due(self.shared));
        }
        for step in steps {
            let (kind, fields) = request(&step);
            let mut records = self.shared.records();
            let sent = &mut records.fix.entry(self.party.port).or_default().sent;
            sent.entry(step.number).or_insert((now(), step));
            drop(records);
            self.sent.insert(self.next_out, (step.number, kind, fields.clone(), timestamp()));
            self.send(connection, kind, &fields)?;
        }
        if now() >= connection.wrote + HEARTBEAT_MS {
            self.send(connection, "0", "")?;
        }
        Ok(())
    }

    /// Answers a `ResendRequest`.
    fn resend(&mut self, connection: &mut Connection, request: &Message) -> io::Result<()> {
        let last = request.number(16).filter(|last| *last != 0);
        let end = last.map_or(self.next_out, |last| self.next_out.min(last + 1));
        let mut next = request.number(7).unwrap_or(1).min(end);
        let fill = |to: u64| format!("43=Y|122={}|123=Y|36={to}|", timestamp());
        for (&number, (step, kind, fields, time)) in self.sent.range(next..end) {
            if next < number {
                connection.write("4", next, &fill(number))?;
            }
            self.shared.records().fix.entry(self.party.port).or_default().resent.insert(*step);
            self.shared.log(self.party.name, format_args!("> again 34={number}|{fields}"));
            connection.write(kind, number, &format!("43=Y|122={time}|{fields}"))?;
            next = number + 1;
        }
        if next < end { connection.write("4", next, &fill(end)) } else { Ok(()) }
    }
}
