//! Scenarios of the session protocol in both versions, with a simulated journal and clock.

mod lossy;
mod scenarios;

use std::cell::{Cell, RefCell};

use super::*;
use crate::fields::{time, value_of};
use crate::wire::{Framed, next_frame, push_frame};

#[derive(Default)]
struct Memory {
    messages: RefCell<BTreeMap<u64, Vec<u8>>>,
    /// The `MsgSeqNum` of the last outbound message.
    last: Cell<u64>,
    is_broken: Cell<bool>,
}

impl Memory {
    fn check(&self) -> io::Result<()> {
        if self.is_broken.get() { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }
}

impl Store for Memory {
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()> {
        self.check()?;
        for Numbered { number, msg_type: kind, range, .. } in messages {
            assert_eq!(self.last.replace(*number) + 1, *number);
            if is_resent(kind.as_str()) {
                self.messages.borrow_mut().insert(*number, bytes[range.clone()].to_vec());
            }
        }
        Ok(())
    }

    fn read(&self, numbers: Range<u64>, _bytes_max: usize) -> io::Result<Vec<StoredMessage>> {
        self.check()?;
        let messages = self.messages.borrow();
        Ok(messages
            .range(numbers)
            .take(2)
            .map(|(at, bytes)| StoredMessage { number: *at, frame: bytes.clone() })
            .collect())
    }

    fn reset(&self) -> io::Result<()> {
        self.check()?;
        self.messages.take();
        self.last.set(0);
        Ok(())
    }
}

/// A session whose application answers each message with a report that has its `ClOrdID`.
struct Scenario {
    version: Version,
    store: Memory,
    protocol: Option<Protocol>,
    next_in: u64,
    now: Now,
}

/// 2026-01-01, 00:00 UTC.
const BEGINNING: Nanos = Nanos::from_secs(1_767_225_600);

fn in_both_versions(scenario: impl Fn(&mut Scenario)) {
    for version in [Version::Fix44, Version::Fix50Sp2] {
        scenario(&mut Scenario::new(version));
    }
}

impl Scenario {
    fn new(version: Version) -> Self {
        let now = Now { instant: Instant::now(), time: BEGINNING };
        Self { version, store: Memory::default(), protocol: None, next_in: 1, now }
    }

    fn identity(&self) -> SessionIdentity {
        SessionIdentity {
            version: self.version,
            milliseconds: false,
            exchange: "RIALTO".into(),
            broker: "ALFA".into(),
        }
    }

    /// A message from `MsgType` and `MsgSeqNum` on. The rest of the header is added unless `fields`
    /// begins with `!`. `NOW` stands for the time.
    fn frame(&self, fields: &str) -> Vec<u8> {
        let fields = fields.strip_prefix('!').map_or_else(
            || format!("{fields}|").replacen('|', "|49=ALFA|56=RIALTO|52=NOW|", 1),
            |fields| format!("{fields}|"),
        );
        let mut fields = fields.replace("NOW", &time(self.now.time));
        if self.version == Version::Fix50Sp2 && fields.starts_with("35=A") {
            fields += "1137=9|";
        }
        let (mut frame, fields) = (Vec::new(), fields.replace('|', "\u{1}"));
        push_frame(&mut frame, self.version.begin_string(), &[fields.as_bytes()]);
        frame
    }

    /// Begins a connection with this Logon.
    fn connect(&mut self, fields: &str) -> &mut Self {
        if let Some(old) = self.protocol.take() {
            self.next_in = old.last_in() + 1;
        }
        let frame = self.frame(fields);
        let logon = Inbound::parse(&frame).unwrap();
        self.identity().check_logon(&logon, self.now).unwrap();
        let (next_out, next_in) = (self.store.last.get() + 1, self.next_in);
        let start = Start { next_out, next_in, is_reset_owed: false, refusal: None };
        self.protocol =
            Some(Protocol::accept(self.identity(), &logon.message, start, &self.store, self.now));
        self
    }

    /// Begins both sequences anew.
    fn log_on(&mut self) -> &mut Self {
        self.connect("35=A|34=1|98=0|108=30|141=Y").gets(&["35=A|34=1|108=30|141=Y"])
    }

    fn protocol(&mut self) -> &mut Protocol {
        self.protocol.as_mut().unwrap()
    }

    fn send(&mut self, fields: &str) -> &mut Self {
        self.send_frame(&self.frame(fields))
    }

    fn send_frame(&mut self, frame: &[u8]) -> &mut Self {
        let Self { protocol: Some(protocol), store, now, .. } = self else { panic!("no logon") };
        let mut receive: fn(&mut Protocol, &Inbound<'_>, &Memory, Now) -> Received =
            Protocol::receive;
        let mut next = Some(frame.to_vec());
        while let Some(frame) = next {
            let inbound = Inbound::parse(&frame).unwrap();
            if receive(protocol, &inbound, store, *now) == Received::ForApplication {
                let mut report = OutboundMessage::new(MsgType::ExecutionReport);
                protocol.send(report.push_str(11, text(&inbound.message, 11).unwrap()), *now);
            }
            (next, receive) = (protocol.next_held(), Protocol::receive_next);
        }
        self
    }

    fn wait(&mut self, seconds: u64, is_reading: bool) -> &mut Self {
        for _ in 0..seconds {
            self.now.instant += Duration::from_secs(1);
            self.now.time = self.now.time.after(Nanos::SECOND);
            let now = self.now;
            self.protocol().tick(is_reading, now);
        }
        self
    }

    fn output(&mut self) -> Vec<Vec<u8>> {
        let (mut frames, protocol) = (Vec::new(), self.protocol.as_mut().unwrap());
        loop {
            let mut bytes = Vec::new();
            protocol.flush(&self.store, &mut bytes, self.now);
            if bytes.is_empty() {
                return frames;
            }
            let mut rest = &bytes[..];
            while !rest.is_empty() {
                let Framed::Message(size) = next_frame(rest) else { panic!("{rest:?}") };
                frames.push(rest.split_off(..size).unwrap().to_vec());
            }
        }
    }

    /// The output is exactly these messages, each with at least these fields. An empty value means
    /// that the tag is absent.
    #[track_caller]
    fn gets(&mut self, expected: &[&str]) -> &mut Self {
        let output = self.output();
        let shown: Vec<_> = output
            .iter()
            .map(|frame| String::from_utf8_lossy(frame).replace('\u{1}', "|"))
            .collect();
        assert_eq!(output.len(), expected.len(), "{shown:#?}");
        for (frame, fields) in output.iter().zip(expected) {
            assert_eq!(value_of(frame, 8), Some(self.version.begin_string().as_bytes()));
            for (tag, value) in fields.split('|').map(|field| field.split_once('=').unwrap()) {
                let given = value_of(frame, tag.parse().unwrap()).unwrap_or_default();
                assert_eq!(given, value.as_bytes(), "tag {tag} of {fields} in {shown:#?}");
            }
        }
        self
    }

    #[track_caller]
    fn ends_because(&mut self, words: &str) -> &mut Self {
        let reason = self.protocol().reason().unwrap().to_owned();
        assert!(reason.contains(words), "{reason}");
        self.wait(1, true).gets(&[]);
        assert!(self.protocol().is_closed());
        self
    }
}
