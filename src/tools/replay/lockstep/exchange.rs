//! The engine of a node, with its gateway's and its feed's encoders, but no sockets, logs or clock.

use std::convert::Infallible;
use std::io;
use std::path::Path;

use rialto_client::lockstep::{FEED, OUCH};
use rialto_config::Capacity;
use rialto_config::secrets::PortSecrets;
use rialto_engine::{Engine, IndexSeed, MEMORY_SEGMENT_BYTES, VERSION_MAX};
use rialto_local::market::{Market, USER};
use rialto_market_data::Messages;
use rialto_protocol::types::command::{
    ActivateVersion, CommandHeader, DayStart, PortUp, TermStart, Tick,
};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{
    Cause, ClusterKey, Date, Epoch, FrameChain, FrameHeader, FrameKind, FrameSink, Line, Nanos,
    PortId, Price, Quantity, RECORD_LINES_MAX, Record as _, Rules, UserRefNum, split_record,
};
use rialto_protocol::wire::ouch::{
    self, CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Options, Stamp,
};
use zerocopy::FromZeros as _;

use super::account::Account;
use super::wire::Wire;
use crate::convert::Request;
use crate::cursor::Cursor;
use crate::error::Result;
use crate::market::REPLAY;
use crate::session::{Answers, order_of};
use crate::units::{DAY, DECIMALS};

/// The date of a record that has none: Monday, 2000-01-03.
const UNDATED: Nanos = Nanos::from_secs(946_857_600);
/// Indexes of [`Exchange::sessions`].
const RECORD: usize = 0;
const PROGRAM: usize = 1;

pub(super) struct Exchange {
    engine: Engine,
    commands: FrameChain,
    events: Events,
    gateway: rialto_gateway::Market,
    feed: Messages,
    sessions: [(PortId, Epoch); 2],
    midnight: Nanos,
    /// The record's time.
    now: u64,
    /// The feed and OUCH, to the program.
    pub(super) wires: [Wire; 2],
    pub(super) answers: Answers,
    pub(super) account: Account,
}

impl Exchange {
    /// Defines the market, starts its day and both sessions, and enters the orders of `--from`.
    pub(super) fn open(
        market: &Market,
        wires: [Wire; 2],
        account: Account,
        cursor: &mut Cursor<'_>,
    ) -> Result<Self> {
        let limits = Capacity::tables(&market.capacity).limits(MEMORY_SEGMENT_BYTES);
        let market =
            rialto_config::market::Market::parse(Path::new("the replay's market"), &market.text)
                .map_err(io::Error::other)?;
        let secrets = PortSecrets::generate(market.port_names()).map_err(io::Error::other)?;
        let date = cursor.record.date.unwrap_or(Date::of(UNDATED));
        let price_decimals = cursor.survey.symbols.names.iter().map(|it| (*it, DECIMALS)).collect();
        let mut exchange = Self {
            engine: Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES])),
            commands: FrameChain::empty(MEMORY_SEGMENT_BYTES),
            events: Events::default(),
            gateway: rialto_gateway::Market { price_decimals, rules: Rules::of(VERSION_MAX) },
            feed: Messages::new(DECIMALS),
            sessions: [(PortId::NONE, Epoch::NONE); 2],
            midnight: date.midnight(),
            // The engine starts no day long after its midnight.
            now: cursor.span.0.min(2 * DAY - 1),
            wires,
            answers: Answers::default(),
            account,
        };
        let now = exchange.log_time();
        let term = TermStart {
            header: CommandHeader::internal::<TermStart>(now),
            term: 1,
            node: 1,
            ..TermStart::new_zeroed()
        };
        let version = ActivateVersion {
            header: CommandHeader::internal::<ActivateVersion>(now),
            version: VERSION_MAX,
            ..ActivateVersion::new_zeroed()
        };
        let day = DayStart {
            header: CommandHeader::internal::<DayStart>(now),
            midnight: date.midnight(),
            date: date.number(),
            session: date.session(1),
            ..DayStart::new_zeroed()
        };
        let definitions = market.commands(&ClusterKey::new([0; ClusterKey::BYTES]), &secrets, now);
        let first = [term.lines(), limits.lines(), version.lines()].into_iter();
        for command in first.chain(definitions.iter().map(Vec::as_slice)).chain([day.lines()]) {
            exchange.apply(command, cursor)?;
        }
        for session in [RECORD, PROGRAM] {
            let header =
                CommandHeader::new::<PortUp>(exchange.sessions[session].0, Epoch::NONE, now);
            exchange.sessions[session].1 = Epoch(exchange.engine.next_command());
            exchange.apply(PortUp { header, ..PortUp::new_zeroed() }.lines(), cursor)?;
        }
        exchange.now = cursor.span.0;
        exchange.send_requests(cursor)?;
        Ok(exchange)
    }

    const fn log_time(&self) -> Nanos {
        self.midnight.after(Nanos(self.now))
    }

    /// When the engine next needs a command, as for an order that expires.
    pub(super) fn timer(&self) -> u64 {
        self.engine.next_wake().since(self.midnight).0
    }

    fn advance_to(&mut self, time: u64, cursor: &Cursor<'_>) {
        self.now = self.now.max(time);
        self.account.sample(self.now, cursor);
    }

    /// Plays the record's next message.
    pub(super) fn play(&mut self, time: u64, cursor: &mut Cursor<'_>) -> Result<()> {
        self.advance_to(time, cursor);
        cursor.advance();
        self.send_requests(cursor)
    }

    /// Takes a message of the program, or only lets the time pass.
    pub(super) fn take(
        &mut self,
        time: u64,
        message: Option<&[u8]>,
        cursor: &mut Cursor<'_>,
    ) -> Result<()> {
        self.advance_to(time, cursor);
        let header = CommandHeader::internal::<Tick>(self.log_time());
        match message {
            Some(message) => self.receive(PROGRAM, message, cursor),
            None => self.apply(Tick { header, ..Tick::new_zeroed() }.lines(), cursor),
        }
    }

    fn send_requests(&mut self, cursor: &mut Cursor<'_>) -> Result<()> {
        let mut enter = [0; ENTER_BYTES_MAX];
        let mut cancel = [0; CANCEL_BYTES_MAX];
        for at in 0..cursor.converter.out.requests.len() {
            let message = match cursor.converter.out.requests[at] {
                Request::Enter { number, book, terms, kind } => {
                    let symbol = cursor.survey.symbols.names[book];
                    let price = Price(terms.price.into());
                    let size = order_of(UserRefNum(number), symbol, price, terms, kind)
                        .emit(&Options::default(), &mut enter);
                    &enter[..size]
                }
                Request::Cancel { number, total } => {
                    let size = Cancel::new(UserRefNum(number), Quantity(total))
                        .emit(&Options::default(), &mut cancel);
                    &cancel[..size]
                }
            };
            self.receive(RECORD, message, cursor)?;
        }
        cursor.converter.out.requests.clear();
        Ok(())
    }

    fn receive(&mut self, session: usize, message: &[u8], cursor: &mut Cursor<'_>) -> Result<()> {
        let ((port, epoch), mut lines) =
            (self.sessions[session], [Line::new_zeroed(); RECORD_LINES_MAX]);
        let command = rialto_gateway::command_of(
            message,
            rialto_gateway::Origin { port, epoch, arrived: self.log_time() },
            &self.gateway,
            &mut lines,
        );
        self.apply(command.ok_or_else(|| "the gateway refuses a message".to_owned())?, cursor)
    }

    fn apply(&mut self, command: &[Line], cursor: &mut Cursor<'_>) -> Result<()> {
        let cause = Cause { index: self.commands.index + 1, term: 1, time: self.log_time() };
        let frame = self.commands.seal(FrameKind::Normal, cause, 1, command);
        self.events.lines.clear();
        self.engine.apply(&frame, command, &mut self.events).map_err(|why| why.to_string())?;
        let mut rest = self.events.lines.as_slice();
        for sequence in self.events.first.. {
            let Ok((record, later)) = split_record(rest) else { break };
            rest = later;
            let (Ok(event), Some(header)) = (Event::parse(record), EventHeader::view(record))
            else {
                continue;
            };
            if let Event::PortDefined(it) = event
                && let Some(session) =
                    [REPLAY, USER].iter().position(|own| own.port == it.name.text())
            {
                self.sessions[session].0 = it.port;
            }
            self.feed.learn(&event, header);
            if header.feed_sequence > 0 {
                self.wires[0].push(
                    FEED,
                    self.now,
                    self.feed.message(&event, header, sequence, frame.time),
                );
            }
            if header.port_sequence > 0 && header.port == self.sessions[PROGRAM].0 {
                let stamp = Stamp { sequence, timestamp: self.now, copy_of: None };
                let mut message = [0; ouch::OUT_MAX];
                let size = ouch::emit(&event, &stamp, &mut message).unwrap_or(0);
                self.wires[1].push(OUCH, self.now, &message[..size]);
                cursor.converter.users.learn(sequence, &event);
                self.account.learn(self.now, &event, cursor)?;
            } else if let Event::Executed(it) = event {
                cursor.converter.users.learn(sequence, &event);
                self.answers.executed(it.match_number.0, it.quantity.0);
            } else if let Event::Rejected(it) = event {
                *self.answers.rejected.entry(it.reason).or_default() += 1;
            }
        }
        Ok(())
    }
}

/// The events of one command, in a buffer that is reused.
#[derive(Default)]
struct Events {
    /// The sequence of the first.
    first: u64,
    lines: Vec<Line>,
}

impl FrameSink for Events {
    type Error = Infallible;

    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), Infallible> {
        if self.lines.is_empty() {
            self.first = header.first_sequence;
        }
        self.lines.extend_from_slice(payload);
        Ok(())
    }
}
