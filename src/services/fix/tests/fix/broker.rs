//! A broker who writes his messages himself, also wrong ones.

use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use ironfix_core::types::Timestamp;
use rialto::agent::real_time;
use rialto::types::Nanos;
use rialto_site::SOON;

/// A message as tags and values, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message(pub(crate) Vec<(u32, String)>);

impl Message {
    /// The first value of a tag, or nothing.
    pub(crate) fn get(&self, tag: u32) -> &str {
        self.0.iter().find(|(other, _)| *other == tag).map_or("", |(_, value)| value)
    }

    /// The values of some tags.
    pub(crate) fn all<const N: usize>(&self, tags: [u32; N]) -> [&str; N] {
        tags.map(|tag| self.get(tag))
    }

    fn parse(text: &str) -> Self {
        let fields = text.split('\u{1}').filter_map(|field| field.split_once('='));
        Self(fields.map(|(tag, value)| (tag.parse().unwrap(), value.to_owned())).collect())
    }
}

/// A connection, over TLS or not.
pub(crate) trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

pub(crate) struct Broker {
    stream: Box<dyn Stream>,
    version: &'static str,
    comp_id: String,
    /// The number of the next message to the exchange.
    pub(crate) next: u64,
    /// The number of the next message from it.
    pub(crate) expected: u64,
    read: Vec<u8>,
}

/// A time as FIX writes it.
pub(crate) fn time(time: Nanos) -> String {
    Timestamp::from_nanos(time.0).unwrap().format_millis().to_string()
}

pub(crate) fn now() -> String {
    time(real_time())
}

impl Broker {
    pub(crate) fn connect(address: SocketAddr, version: &'static str, comp_id: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.set_nodelay(true).unwrap();
        Self::over(Box::new(stream), version, comp_id)
    }

    pub(crate) fn over(stream: Box<dyn Stream>, version: &'static str, comp_id: &str) -> Self {
        let comp_id = comp_id.to_owned();
        Self { stream, version, comp_id, next: 1, expected: 1, read: Vec::new() }
    }

    /// Logs on, and has both sides begin with number 1.
    pub(crate) fn log_on(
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

    /// As [`Broker::log_on`], to a gateway that may not serve yet.
    pub(crate) fn log_on_soon(
        address: SocketAddr,
        version: &'static str,
        comp_id: &str,
        password: &str,
    ) -> Self {
        rialto_site::wait_for("a gateway serves", || {
            TcpStream::connect(address).ok()?;
            let mut broker = Self::connect(address, version, comp_id);
            broker.send_logon(password, &[(141, "Y")]);
            (broker.hear()?.get(35) == "A").then_some(broker)
        })
    }

    /// Logs on again after a lost connection, and continues both numberings.
    pub(crate) fn come_back(self, address: SocketAddr, password: &str) -> Self {
        let mut broker = Self::connect(address, self.version, &self.comp_id);
        (broker.next, broker.expected) = (self.next, self.expected);
        broker.send_logon(password, &[]);
        assert_eq!(broker.receive().get(35), "A");
        broker
    }

    pub(crate) fn send_logon(&mut self, password: &str, more: &[(u32, &str)]) {
        let mut fields = vec![(98, "0"), (108, "300"), (554, password)];
        if self.version == "FIXT.1.1" {
            fields.push((1137, "9"));
        }
        fields.extend(more);
        self.send("A", &fields);
    }

    /// Sends a message with the next number.
    pub(crate) fn send(&mut self, kind: &str, fields: &[(u32, &str)]) {
        let number = self.next;
        self.next += 1;
        let message = self.write(kind, number, &now(), fields);
        self.send_bytes(message.as_bytes());
    }

    /// A whole message, with header and trailer.
    pub(crate) fn write(
        &self,
        kind: &str,
        number: u64,
        time: &str,
        fields: &[(u32, &str)],
    ) -> String {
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

    pub(crate) fn send_bytes(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Sends to an exchange that may have closed the connection.
    pub(crate) fn try_send(&mut self, bytes: &[u8]) {
        let _closed = self.stream.write_all(bytes);
    }

    /// The next message, `None` if the exchange closes the connection. It must have the number
    /// behind that of the last one.
    pub(crate) fn hear(&mut self) -> Option<Message> {
        let message = self.hear_any()?;
        if message.get(43) != "Y" {
            assert_eq!(message.get(34), self.expected.to_string(), "{message:?}");
            self.expected += 1;
        }
        Some(message)
    }

    /// The next message, whatever number it has.
    pub(crate) fn hear_any(&mut self) -> Option<Message> {
        loop {
            let text = String::from_utf8_lossy(&self.read).into_owned();
            if let Some(trailer) = text.find("\u{1}10=")
                && let Some(end) = text[trailer + 4..].find('\u{1}')
            {
                let size = trailer + 4 + end + 1;
                self.read.drain(..size);
                return Some(Message::parse(&text[..size])).inspect(crate::dictionary::check);
            }
            let mut bytes = [0; 4_096];
            match self.stream.read(&mut bytes) {
                Ok(0) => return None,
                Ok(size) => self.read.extend(&bytes[..size]),
                Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => return None,
                Err(error) => panic!("{error}"),
            }
        }
    }

    pub(crate) fn receive(&mut self) -> Message {
        self.hear().expect("the exchange closed the connection")
    }

    /// Takes a Logout with these words, and waits for the end of the connection. It sends no reply,
    /// whose number would count only if it came in time.
    #[track_caller]
    pub(crate) fn is_logged_out(&mut self, words: &str) {
        let logout = self.receive();
        assert!(logout.get(35) == "5" && logout.get(58).contains(words), "{logout:?}");
        assert_eq!(self.hear(), None);
    }

    /// Checks that nothing comes before the answer to a `TestRequest`.
    #[track_caller]
    pub(crate) fn is_alive(&mut self) {
        self.send("1", &[(112, "alive")]);
        assert_eq!(self.receive().all([35, 112]), ["0", "alive"]);
    }

    /// Enters an order for ACME.
    pub(crate) fn enter(&mut self, id: &str, side: &str, quantity: &str, price: &str) {
        self.order(id, &[(54, side), (38, quantity), (40, "2"), (44, price)]);
    }

    pub(crate) fn order(&mut self, id: &str, terms: &[(u32, &str)]) {
        let now = now();
        let fields = [(11, id), (55, "ACME"), (60, &now)];
        self.send("D", &[&fields, terms].concat());
    }
}
