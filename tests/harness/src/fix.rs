//! The FIX client, which writes its messages itself, also wrong ones.
//!
//! A request has a short form: the `MsgType`, then `tag=value` words. Orders are for ACME.

use std::fmt::{Debug, Write as _};
use std::io::{self, Read, Write};
use std::marker::PhantomData;
use std::net::SocketAddr;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;

use crate::{connect, wait_for};

/// A message as tags and values, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message(pub Vec<(u32, String)>);

impl Message {
    /// The first value of a tag, or nothing.
    pub fn get(&self, tag: u32) -> &str {
        self.0.iter().find(|(other, _)| *other == tag).map_or("", |(_, value)| value)
    }

    /// The values of some tags.
    pub fn all<const N: usize>(&self, tags: [u32; N]) -> [&str; N] {
        tags.map(|tag| self.get(tag))
    }

    pub fn parse(text: &str) -> Self {
        let fields = text.split('\u{1}').filter_map(|field| field.split_once('='));
        Self(fields.map(|(tag, value)| (tag.parse().unwrap(), value.to_owned())).collect())
    }
}

/// A connection, over TLS or not.
pub trait Stream: Read + Write + Debug + Send {}
impl<T: Read + Write + Debug + Send> Stream for T {}

/// A check of every message that a session hears.
pub trait Check {
    fn check(_: &Message) {}
}
impl Check for () {}

/// The initiator's side of a session.
#[derive(Debug)]
pub struct Session<C = ()> {
    stream: Box<dyn Stream>,
    version: &'static str,
    pub comp_id: String,
    /// The number of the next message to the exchange.
    pub next: u64,
    /// The number of the next message from it.
    pub expected: u64,
    read: Vec<u8>,
    check: PhantomData<C>,
}

/// A time as FIX writes it.
pub fn time(time: Nanos) -> String {
    let time = jiff::Timestamp::from_nanosecond(time.0.into()).unwrap();
    time.strftime("%Y%m%d-%H:%M:%S%.3f").to_string()
}

pub fn now() -> String {
    time(real_time())
}

/// A limit order to buy.
pub fn buy(id: &str, quantity: u32, price: &str) -> String {
    format!("D 11={id} 54=1 38={quantity} 40=2 44={price}")
}

pub fn replace(id: &str, original: &str, quantity: u32, price: &str) -> String {
    format!("G 11={id} 41={original} 54=1 38={quantity} 40=2 44={price}")
}

pub fn cancel(id: &str, original: &str) -> String {
    format!("F 11={id} 41={original} 54=1")
}

/// A status request, which has the id of its order with a question mark.
pub fn status(id: &str) -> String {
    format!("H 11={id} 54=1 790={id}?")
}

impl<C: Check> Session<C> {
    pub fn connect(address: SocketAddr, version: &'static str, comp_id: &str) -> Self {
        Self::over(Box::new(connect(address).unwrap()), version, comp_id)
    }

    pub fn over(stream: Box<dyn Stream>, version: &'static str, comp_id: &str) -> Self {
        let comp_id = comp_id.to_owned();
        Self {
            stream,
            version,
            comp_id,
            next: 1,
            expected: 1,
            read: Vec::new(),
            check: PhantomData,
        }
    }

    /// Logs on, and has both sides begin with number 1.
    pub fn log_on(
        address: SocketAddr,
        version: &'static str,
        comp_id: &str,
        password: &str,
    ) -> Self {
        let mut broker = Self::connect(address, version, comp_id);
        broker.send_logon(password, &[(141, "Y")]);
        let logon = broker.receive();
        assert_eq!(logon.all([35, 141]), ["A", "Y"], "{logon:?}");
        broker
    }

    /// As [`Session::log_on`], to a gateway that may not serve yet.
    pub fn log_on_soon(
        address: SocketAddr,
        version: &'static str,
        comp_id: &str,
        password: &str,
    ) -> Self {
        wait_for("a gateway serves", || {
            let mut broker = Self::over(Box::new(connect(address).ok()?), version, comp_id);
            broker.send_logon(password, &[(141, "Y")]);
            (broker.hear()?.get(35) == "A").then_some(broker)
        })
    }

    /// Logs on again after a lost connection, and continues both numberings.
    #[must_use]
    pub fn come_back(mut self, address: SocketAddr, password: &str) -> Self {
        assert_eq!(self.hear(), None);
        let mut broker = Self::connect(address, self.version, &self.comp_id);
        (broker.next, broker.expected) = (self.next, self.expected);
        broker.send_logon(password, &[]);
        assert_eq!(broker.receive().get(35), "A");
        broker
    }

    pub fn send_logon(&mut self, password: &str, more: &[(u32, &str)]) {
        let mut fields = vec![(98, "0"), (108, "300"), (554, password)];
        if self.version == "FIXT.1.1" {
            fields.push((1137, "9"));
        }
        fields.extend(more);
        self.send("A", &fields);
    }

    /// Sends a message with the next number.
    pub fn send(&mut self, kind: &str, fields: &[(u32, &str)]) {
        let number = self.next;
        self.next += 1;
        let message = self.write(kind, number, &now(), fields);
        self.send_bytes(message.as_bytes());
    }

    /// A whole message, with header and trailer.
    pub fn write(&self, kind: &str, number: u64, time: &str, fields: &[(u32, &str)]) -> String {
        let mut body = format!(
            "35={kind}\u{1}49={}\u{1}56=RIALTO\u{1}34={number}\u{1}52={time}\u{1}",
            self.comp_id
        );
        for (tag, value) in fields {
            write!(body, "{tag}={value}\u{1}").unwrap();
        }
        let message = format!("8={}\u{1}9={}\u{1}{body}", self.version, body.len());
        let sum = message.bytes().fold(0_u8, u8::wrapping_add);
        format!("{message}10={sum:03}\u{1}")
    }

    pub fn send_bytes(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Sends to an exchange that may have closed the connection.
    pub fn try_send(&mut self, bytes: &[u8]) {
        let _closed = self.stream.write_all(bytes);
    }

    /// The next message, `None` if the exchange closes the connection. It must have the number
    /// after that of the last one. A `TestRequest`, which a venue's gateway may send at any time,
    /// is skipped.
    pub fn hear(&mut self) -> Option<Message> {
        let message = self.hear_any()?;
        if message.get(43) != "Y" {
            assert_eq!(message.get(34), self.expected.to_string(), "{message:?}");
            self.expected += 1;
        }
        if message.get(35) == "1" { self.hear() } else { Some(message) }
    }

    /// The next message, whatever number it has.
    pub fn hear_any(&mut self) -> Option<Message> {
        self.read_text().unwrap().map(|text| Message::parse(&text)).inspect(C::check)
    }

    /// The next message, neither parsed nor checked.
    pub fn read_text(&mut self) -> io::Result<Option<String>> {
        const TRAILER: usize = "|10=000|".len();
        loop {
            if let Some(at) =
                self.read.windows(TRAILER).position(|it| it[0] == 1 && it[1..4] == *b"10=")
            {
                let message = self.read.drain(..at + TRAILER);
                return Ok(Some(String::from_utf8_lossy(message.as_slice()).into_owned()));
            }
            let mut bytes = [0; 4_096];
            match self.stream.read(&mut bytes) {
                Ok(0) => return Ok(None),
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(None),
                size => self.read.extend(&bytes[..size?]),
            }
        }
    }

    pub fn receive(&mut self) -> Message {
        self.hear().expect("the exchange closed the connection")
    }

    /// Takes a Logout with these words, and waits for the end of the connection. It sends no reply,
    /// whose number would count only if it came in time.
    #[track_caller]
    pub fn is_logged_out(&mut self, words: &str) {
        let logout = self.receive();
        assert!(logout.get(35) == "5" && logout.get(58).contains(words), "{logout:?}");
        assert_eq!(self.hear(), None);
    }

    /// Checks that nothing comes before the answer to a `TestRequest`.
    #[track_caller]
    pub fn is_alive(&mut self) {
        self.send("1", &[(112, "alive")]);
        assert_eq!(self.receive().all([35, 112]), ["0", "alive"]);
    }

    /// Enters an order for ACME.
    pub fn enter(&mut self, id: &str, side: &str, quantity: &str, price: &str) {
        self.order(id, &[(54, side), (38, quantity), (40, "2"), (44, price)]);
    }

    pub fn order(&mut self, id: &str, terms: &[(u32, &str)]) {
        let now = now();
        let fields = [(11, id), (55, "ACME"), (60, &now)];
        self.send("D", &[&fields, terms].concat());
    }

    /// A request as a whole message. One for an order gets its `Symbol` and `TransactTime`.
    pub fn encode(&self, number: u64, request: &str) -> String {
        let (now, mut words) = (now(), request.split(' '));
        let kind = words.next().unwrap();
        let fields = words.map(|word| word.split_once('=').unwrap());
        let mut fields: Vec<_> = fields.map(|(tag, value)| (tag.parse().unwrap(), value)).collect();
        fields.extend(matches!(kind, "D" | "F" | "G" | "H").then_some((55, "ACME")));
        fields.extend(matches!(kind, "D" | "F" | "G" | "q").then_some((60, &now[..])));
        if fields.contains(&(43, "Y")) {
            fields.push((122, &now));
        }
        fields.sort_by_key(|(tag, _)| !matches!(tag, 43 | 50 | 97 | 115 | 116 | 122 | 128));
        self.write(kind, number, &now, &fields)
    }

    /// Sends requests in one TCP segment.
    pub fn together(&mut self, requests: &[impl AsRef<str>]) {
        self.try_together(requests).unwrap();
    }

    pub fn try_together(&mut self, requests: &[impl AsRef<str>]) -> io::Result<()> {
        let mut bytes = String::new();
        for request in requests {
            bytes += &self.encode(self.next, request.as_ref());
            self.next += 1;
        }
        self.write_all(bytes.as_bytes())
    }

    /// Sends messages that already have their numbers.
    pub fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }

    /// Sends a request, and returns the next message.
    pub fn ask(&mut self, request: impl AsRef<str>) -> Message {
        self.together(&[request]);
        self.receive()
    }

    /// Sends requests together, and returns their answers in the order of the requests. Each must
    /// have one answer, and nothing else may come.
    #[track_caller]
    pub fn answers<const N: usize>(&mut self, requests: [String; N]) -> [Message; N] {
        self.together(&requests);
        let mut heard: Vec<_> = (0..N).map(|_| self.receive()).collect();
        assert_eq!(self.ask(status("the-end")).get(790), "the-end?", "after {heard:?}");
        requests.map(|request| {
            let tag = if request.starts_with('H') { 790 } else { 11 };
            let is_answer = |answer: &Message| {
                let id = format!("{tag}={}", answer.get(tag));
                answer.get(790).is_empty() == (tag == 11)
                    && request.split(' ').any(|word| word == id)
            };
            let place = heard.iter().position(is_answer);
            heard.remove(place.unwrap_or_else(|| panic!("no answer to {request} in {heard:?}")))
        })
    }
}
