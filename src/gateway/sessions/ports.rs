//! A gateway's table of ports: their secrets and sessions, and where the messages of each port's
//! and each firm's stream are in the event log. All of it is learned from events.

use std::collections::HashMap;
use std::mem;

use rialto_event_store::{LogRecord, Reader, StoreError};
use rialto_protocol::types::event::{DayStarted, Event, EventHeader, PortDefined};
use rialto_protocol::types::{
    DisconnectPolicy, Epoch, FirmId, LINE_BYTES, Nanos, OuchVersion, PortId, PortKind, PortName,
    PortState, Position, Record as _, ResumeState, SessionId, StreamEnd,
};

use super::tokens::Tokens;
use crate::output::outbound::Form;
use crate::output::replay::read_all;

/// The position of every message whose number is a multiple of this is remembered. A session that
/// asks for an old message walks back from the next remembered position, by at most this many
/// messages.
pub(crate) const CHECKPOINT_INTERVAL: u32 = 4096;

/// Checkpoints for which memory is reserved when a session starts: 8 KiB, enough for 4 million
/// messages.
pub(crate) const CHECKPOINTS_PREPARED: usize = 1024;

/// Marks an unknown position. No record is at position 0, where the first segment's header is.
const UNKNOWN: Position = Position(0);

/// All ports, by number and by name.
#[derive(Debug, Default)]
pub(crate) struct Ports {
    by_number: Vec<Port>,
    by_name: HashMap<PortName, usize>,
    /// By firm number.
    firms: Vec<Firm>,
    /// Where resumed streams begin in the log, at the earliest.
    pub(crate) day_start: Position,
    day_starter: Option<DayStarter>,
}

/// The operator's port that started the day, while it is not defined yet. The start of the day is
/// its first message, and comes before the definitions of all ports.
#[derive(Clone, Copy, Debug)]
struct DayStarter {
    port: PortId,
    position: Position,
}

/// A message of a stream, and the position of its event in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Located {
    pub(crate) sequence: u32,
    pub(crate) position: Position,
}

/// A firm's stream for drop copies.
#[derive(Debug)]
struct Firm {
    stream: Stream,
    /// The drop-copy ports of the firm.
    copies: Vec<PortId>,
}

/// State of one port.
#[derive(Debug)]
#[repr(align(64))]
pub(crate) struct Port {
    pub(crate) id: PortId,
    pub(crate) name: PortName,
    pub(crate) kind: PortKind,
    pub(crate) firm: FirmId,
    /// The tokens of its orders, if the port speaks OUCH 4.2.
    pub(crate) tokens: Option<Box<Tokens>>,
    /// The keyed hash with which the port's secret is checked.
    pub(crate) verifier: [u8; 32],
    /// What happens to the port's open orders `grace_ms` after its session ended.
    pub(crate) disconnect: DisconnectPolicy,
    pub(crate) grace_ms: u32,
    /// The port's own stream. Drop copies read their firm's stream instead.
    stream: Stream,
    /// The slot of the connection that has the port's session.
    pub(crate) slot: Option<u32>,
    /// The session that is up, on this gateway or another one.
    pub(crate) epoch: Epoch,
    /// The last session that this gateway knows of, even if it has ended.
    pub(crate) last_epoch: Epoch,
    /// When this gateway learned that the session started.
    pub(crate) up_at: Nanos,
    /// Whether another gateway of this node has that session.
    pub(crate) is_elsewhere: bool,
}

/// At most three cache lines, because with many ports none of them is in the cache when an order
/// arrives.
const _: () = assert!(size_of::<Port>() <= 3 * 64);

/// Positions of a stream's messages of this day in the event log.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) links: Links,
    last_sequence: u32,
    last_position: Position,
    /// Positions of every [`CHECKPOINT_INTERVAL`]th message. Those from before the position at
    /// which the gateway started to read are [`UNKNOWN`] until a session walks past them.
    checkpoints: Vec<Position>,
}

/// Leads from a message of a stream to the one before.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    lane: Lane,
    /// Messages whose record does not hold the distance to the previous message because it is too
    /// large.
    jumps: Vec<Jump>,
}

/// A link that is too long for a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Jump {
    /// The number of the message from which it leads back.
    from: u32,
    /// The position of the message before that.
    to: Position,
}

/// Selects the sequence numbers and distances in an event's header that belong to a stream.
#[derive(Clone, Copy, Debug, Default)]
enum Lane {
    #[default]
    Port,
    Firm,
}

/// The fields of an event's header for one [`Lane`].
#[derive(Clone, Copy, Debug)]
struct LaneFields {
    /// The number of the port or the firm.
    owner: u32,
    sequence: u32,
    /// Lines back to the stream's previous message; 0 = too many, or there is none.
    distance: u32,
}

impl Lane {
    fn of(self, header: &EventHeader) -> LaneFields {
        match self {
            Self::Port => LaneFields {
                owner: header.port.0,
                sequence: header.port_sequence,
                distance: header.port_distance,
            },
            Self::Firm => LaneFields {
                owner: header.firm.0.into(),
                sequence: header.firm_sequence,
                distance: header.firm_distance,
            },
        }
    }
}

impl Ports {
    /// Takes over ports and streams from a known state.
    pub(crate) fn resume(state: &ResumeState) -> Self {
        let mut ports = Self::default();
        for PortState { defined, epoch, stream } in &state.ports {
            ports.define(defined);
            if let Some(port) = ports.get_mut(defined.port) {
                port.epoch = *epoch;
                port.last_epoch = *epoch;
                port.stream = Stream::resume(Lane::Port, *stream);
            }
        }
        for (number, end) in (1..).zip(&state.firms) {
            ports.firm_mut(FirmId(number)).stream = Stream::resume(Lane::Firm, *end);
        }
        ports
    }

    /// The ports at the end of a day that began in the frame at `day_start`. Every stream ends with
    /// a system message, so reading the rare events is enough.
    pub(crate) fn of_ended_day(
        mut log: Reader,
        day_start: Position,
        session: SessionId,
    ) -> Result<Self, StoreError> {
        let mut ports = Self { day_start, ..Self::default() };
        let mut is_within = false;
        log.seek(day_start)?;
        log.read_rare(log.committed(), &mut |LogRecord { lines, position, .. }| {
            match Event::parse(lines) {
                Ok(Event::DayStarted(started)) => is_within = started.session == session,
                Ok(Event::PortDefined(defined)) if is_within => ports.define(defined),
                Ok(rialto_protocol::events! {
                    TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                    StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                    AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet
                    RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                    ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered Modified
                    Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                    SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                    CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                    TickTableDefined InstrumentNamed ActionNoted IssueDefined
                }) | Err(_) => {}
            }
            if is_within && let Some(header) = EventHeader::view(lines) {
                ports.end_streams_at(header, position);
            }
        })?;
        ports.recall_tokens(&mut log)?;
        Ok(ports)
    }

    /// Makes an event the last message of its streams, whose earlier messages are not known.
    fn end_streams_at(&mut self, header: &EventHeader, position: Position) {
        if header.port_sequence != 0
            && let Some(port) = self.get_mut(header.port)
        {
            let end = StreamEnd { sequence: header.port_sequence, position };
            port.stream = Stream::resume(Lane::Port, end);
        }
        if header.firm_sequence != 0 {
            let end = StreamEnd { sequence: header.firm_sequence, position };
            self.firm_mut(header.firm).stream = Stream::resume(Lane::Firm, end);
        }
    }

    /// Reads the tokens of resumed ports from their streams.
    pub(crate) fn recall_tokens(&mut self, history: &mut Reader) -> Result<(), StoreError> {
        for Port { tokens, stream, .. } in &mut self.by_number {
            let Some(tokens) = tokens else { continue };
            read_all(stream, self.day_start, history, |message| {
                if let Ok(event) = Event::parse(message.lines()) {
                    tokens.learn(&event);
                }
            })?;
        }
        Ok(())
    }

    /// Adds a port, or updates one that is defined again, as at the start of a day.
    pub(crate) fn define(&mut self, event: &PortDefined) {
        let Some(kind) = PortKind::from_byte(event.kind) else { return };
        let disconnect =
            DisconnectPolicy::from_byte(event.disconnect).unwrap_or(DisconnectPolicy::Keep);
        let index = index(event.port);
        if index < self.by_number.len() {
            let known = &mut self.by_number[index];
            known.verifier = event.verifier;
            known.disconnect = disconnect;
            known.grace_ms = event.grace_ms;
            return;
        }
        debug_assert_eq!(
            index,
            self.by_number.len(),
            "ports are numbered in the order of definition"
        );
        self.by_name.insert(event.name.upper(), index);
        let firm = self.firm_mut(event.firm_id);
        if kind == PortKind::DropCopy {
            firm.copies.push(event.port);
        }
        let mut stream = Stream::of(Lane::Port);
        if let Some(starter) = self.day_starter.take_if(|starter| starter.port == event.port) {
            stream.record_message(1, starter.position, 0);
        }
        self.by_number.push(Port {
            id: event.port,
            name: event.name,
            kind,
            firm: event.firm_id,
            tokens: (event.ouch_version == OuchVersion::V42.byte()).then(Box::default),
            verifier: event.verifier,
            disconnect,
            grace_ms: event.grace_ms,
            stream,
            slot: None,
            epoch: Epoch::NONE,
            last_epoch: Epoch::NONE,
            up_at: Nanos::ZERO,
            is_elsewhere: false,
        });
    }

    pub(crate) fn named(&self, name: PortName) -> Option<&Port> {
        self.by_name.get(&name.upper()).map(|&index| &self.by_number[index])
    }

    pub(crate) fn get_mut(&mut self, id: PortId) -> Option<&mut Port> {
        self.by_number.get_mut(id.0.checked_sub(1)? as usize)
    }

    pub(crate) fn get(&self, id: PortId) -> Option<&Port> {
        self.by_number.get(id.0.checked_sub(1)? as usize)
    }

    /// Resets all streams, whose numbers start at 1 each day, and returns the ports as they were.
    pub(crate) fn start_day(&mut self) -> Self {
        let ports = self.by_number.iter_mut().map(|port| Port {
            stream: mem::replace(&mut port.stream, Stream::of(Lane::Port)),
            tokens: port.tokens.as_mut().map(mem::take),
            ..*port
        });
        let firms = self.firms.iter_mut().map(|firm| Firm {
            stream: mem::replace(&mut firm.stream, Stream::of(Lane::Firm)),
            copies: Vec::new(),
        });
        Self {
            by_number: ports.collect(),
            firms: firms.collect(),
            day_start: self.day_start,
            ..Self::default()
        }
    }

    /// Remembers the event's position in its streams, and what it says about a token.
    #[inline(always)]
    pub(crate) fn record_event(
        &mut self,
        header: &EventHeader,
        event: &Event<'_>,
        position: Position,
    ) {
        if header.port_sequence != 0
            && let Some(port) = self.get_mut(header.port)
        {
            port.stream.record_message(header.port_sequence, position, header.port_distance);
            if let Some(tokens) = &mut port.tokens {
                tokens.learn(event);
            }
        } else if header.port_sequence == 1 {
            self.day_starter = Some(DayStarter { port: header.port, position });
        }
        if header.firm_sequence != 0 {
            let stream = &mut self.firm_mut(header.firm).stream;
            stream.record_message(header.firm_sequence, position, header.firm_distance);
        }
    }

    /// A firm's entry, created if needed: a firm's stream may start before the firm has a port.
    #[inline]
    fn firm_mut(&mut self, firm: FirmId) -> &mut Firm {
        let index = usize::from(firm.0);
        if self.firms.len() <= index {
            let new = || Firm { stream: Stream::of(Lane::Firm), copies: Vec::new() };
            self.firms.resize_with(index + 1, new);
        }
        &mut self.firms[index]
    }

    /// The stream that sessions of a port read.
    pub(crate) fn stream_mut(&mut self, id: PortId) -> Option<&mut Stream> {
        let port = self.by_number.get_mut(id.0.checked_sub(1)? as usize)?;
        Some(match port.kind {
            PortKind::DropCopy => &mut self.firms[usize::from(port.firm.0)].stream,
            PortKind::OrderEntry | PortKind::Admin => &mut port.stream,
        })
    }

    /// The stream that sessions of a port read, for reading only.
    pub(crate) fn stream_of<'a>(&'a self, port: &'a Port) -> &'a Stream {
        match port.kind {
            PortKind::DropCopy => &self.firms[usize::from(port.firm.0)].stream,
            PortKind::OrderEntry | PortKind::Admin => &port.stream,
        }
    }

    /// Reserves memory for a busy day, so that sending a message to the port or its firm does not
    /// have to allocate.
    pub(crate) fn prepare_streams_of(&mut self, id: PortId) {
        let Some(port) = self.get_mut(id) else { return };
        port.stream.prepare();
        if let Some(tokens) = &mut port.tokens {
            tokens.begin_session();
        }
        let firm = port.firm;
        self.firm_mut(firm).stream.prepare();
    }

    /// The form in which the session of port `reader` gets an event of port `owner`.
    #[inline]
    pub(crate) fn form_for(&self, reader: PortId, owner: PortId) -> Form<'_> {
        let Some(port) = self.get(reader) else { return Form::Message };
        match (port.kind, &port.tokens) {
            (PortKind::Admin, _) => Form::Record,
            (PortKind::DropCopy, _) => {
                Form::CopyOf(self.get(owner).map_or(PortName::BLANK, |port| port.name))
            }
            (PortKind::OrderEntry, Some(tokens)) => Form::Message42(tokens),
            (PortKind::OrderEntry, None) => Form::Message,
        }
    }

    /// The drop-copy ports of a firm.
    #[inline]
    pub(crate) fn copies_of(&self, firm: FirmId) -> &[PortId] {
        self.firms.get(usize::from(firm.0)).map_or(&[], |firm| &firm.copies)
    }
}

impl Stream {
    fn of(lane: Lane) -> Self {
        Self {
            links: Links { lane, jumps: Vec::new() },
            last_sequence: 0,
            last_position: Position::default(),
            checkpoints: Vec::new(),
        }
    }

    /// A stream of which only the end is known.
    fn resume(lane: Lane, end: StreamEnd) -> Self {
        Self {
            last_sequence: end.sequence,
            last_position: end.position,
            checkpoints: vec![UNKNOWN; (end.sequence / CHECKPOINT_INTERVAL) as usize],
            ..Self::of(lane)
        }
    }

    fn prepare(&mut self) {
        let missing = CHECKPOINTS_PREPARED.saturating_sub(self.checkpoints.len());
        self.checkpoints.reserve(missing);
    }

    /// Remembers the position of the stream's newest message. `distance` is the distance to the
    /// previous message according to its record, 0 = too large.
    #[inline]
    fn record_message(&mut self, sequence: u32, position: Position, distance: u32) {
        debug_assert_eq!(sequence, self.last_sequence + 1, "the engine numbers without gaps");
        if distance == 0 && sequence > 1 {
            self.links.jumps.push(Jump { from: sequence, to: self.last_position });
        }
        self.last_sequence = sequence;
        self.last_position = position;
        if sequence.is_multiple_of(CHECKPOINT_INTERVAL) {
            self.checkpoints.push(position);
        }
    }

    /// The number of the newest message, 0 = none yet.
    pub(crate) fn last_sequence(&self) -> u32 {
        self.last_sequence
    }

    /// The first message at or after `sequence` whose position is known. A replay walks back from
    /// there. `None` if there is no message `sequence` yet.
    pub(crate) fn anchor(&self, sequence: u32) -> Option<Located> {
        if sequence == 0 || sequence > self.last_sequence {
            return None;
        }
        let first = sequence.div_ceil(CHECKPOINT_INTERVAL);
        let later = self.checkpoints.iter().skip(first as usize - 1);
        for (nth, &position) in (first..).zip(later) {
            if position != UNKNOWN {
                return Some(Located { sequence: nth * CHECKPOINT_INTERVAL, position });
            }
        }
        Some(Located { sequence: self.last_sequence, position: self.last_position })
    }

    /// Remembers the checkpoints and links that a walk has found, so that the next one is shorter.
    pub(crate) fn learn(&mut self, checkpoints: impl IntoIterator<Item = Located>, links: &Links) {
        for Located { sequence, position } in checkpoints {
            self.checkpoints[(sequence / CHECKPOINT_INTERVAL) as usize - 1] = position;
        }
        for jump in &links.jumps {
            if !self.links.jumps.contains(jump) {
                self.links.jumps.push(*jump);
            }
        }
    }
}

impl Links {
    /// The position of the message before the one with this header and position. `None` if they are
    /// more than 256 GiB apart, and both from before the gateway's start.
    pub(crate) fn before(&self, header: &EventHeader, position: Position) -> Option<Position> {
        let LaneFields { sequence, distance, .. } = self.lane.of(header);
        if distance == 0 {
            return self.jumps.iter().find(|jump| jump.from == sequence).map(|jump| jump.to);
        }
        Some(Position(position.0 - u64::from(distance) * LINE_BYTES as u64))
    }

    /// Reads the next frame of `log` in search of the message that [`Links::before`] does not know
    /// for this header and position.
    pub(crate) fn search(
        &mut self,
        header: &EventHeader,
        position: Position,
        log: &mut Reader,
    ) -> Result<(), StoreError> {
        let later = self.lane.of(header);
        let frame = log.next_frame()?.filter(|frame| frame.header.start < position);
        let frame = frame.ok_or(StoreError::NoRecord { position })?;
        let mut found = None;
        for record in frame.records().map_while(Result::ok) {
            // The day's first frame may begin with messages of the day before.
            if record.lines[0].0[0] == DayStarted::KIND {
                found = None;
            }
            let Some(other) = EventHeader::view(record.lines) else { continue };
            let other = self.lane.of(other);
            if other.owner == later.owner && other.sequence == later.sequence - 1 {
                found = Some(record.position);
            }
        }
        if let Some(to) = found {
            self.jumps.push(Jump { from: later.sequence, to });
        }
        Ok(())
    }
}

/// The index of a port in the table; ports are numbered from 1.
fn index(port: PortId) -> usize {
    (port.0 as usize).saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use rialto_event_store::{LogKind, Options, Writer};
    use rialto_protocol::types::event::TimePassed;
    use rialto_protocol::types::{Cause, FrameKind};
    use zerocopy::FromZeros as _;

    use super::*;

    /// A message of a stream in which each takes one line.
    fn located(sequence: u32) -> Located {
        Located { sequence, position: Position(u64::from(sequence) * 64) }
    }

    #[test]
    fn a_resumed_stream_finds_messages_that_are_too_far_apart_for_a_link() {
        let directory = tempfile::tempdir().unwrap();
        let options = Options::new(LogKind::Events, 1 << 20);
        let mut log = Writer::open(directory.path(), options).unwrap().0;
        let mut own = Vec::new();
        // Thirty ports take turns, and no message has a distance.
        for index in 0..120_u32 {
            let (port, port_sequence) = (PortId(index % 30 + 1), index / 30 + 1);
            let header = EventHeader { port, port_sequence, ..EventHeader::new::<TimePassed>() };
            let (event, mut chain) =
                (TimePassed { header, ..TimePassed::new_zeroed() }, *log.chain());
            let cause = Cause { index: chain.index + 1, term: 1, time: Nanos(1) };
            let frame = chain.seal(FrameKind::Normal, cause, 1, event.lines());
            log.append(&frame, event.lines()).unwrap();
            log.commit(chain.end);
            own.extend((port == PortId(20)).then(|| frame.start.plus(64)));
        }
        let mut stream = Stream::resume(Lane::Port, StreamEnd { sequence: 4, position: own[3] });
        let mut found = Vec::new();
        read_all(&mut stream, Position::FIRST, &mut log.reader(), |it| {
            found.push(it.stamp.sequence);
        })
        .unwrap();
        assert_eq!(found, [20, 50, 80, 110]);
    }

    #[test]
    fn a_replay_walks_back_from_the_next_known_position() {
        let mut stream = Stream::of(Lane::Port);
        for sequence in 1..=10_000 {
            stream.record_message(sequence, Position(u64::from(sequence) * 64), 1);
        }
        assert_eq!(stream.anchor(1), Some(located(4096)));
        assert_eq!(stream.anchor(4096), Some(located(4096)));
        assert_eq!(stream.anchor(4097), Some(located(8192)));
        assert_eq!(stream.anchor(8193), Some(located(10_000)));
        assert_eq!(stream.anchor(10_000), Some(located(10_000)));
        assert_eq!(stream.anchor(10_001), None);
        assert_eq!(stream.anchor(0), None);
    }

    #[test]
    fn a_resumed_stream_learns_its_checkpoints_from_replays() {
        let at = |sequence: u32| Position(u64::from(sequence) * 64);
        let end = StreamEnd { sequence: 10_000, position: at(10_000) };
        let mut stream = Stream::resume(Lane::Port, end);
        assert_eq!(stream.anchor(1), Some(located(10_000)));
        for sequence in 10_001..=12_288 {
            stream.record_message(sequence, at(sequence), 1);
        }
        assert_eq!(stream.anchor(1), Some(located(12_288)));
        stream.learn([located(8192)], &Links::default());
        assert_eq!(stream.anchor(1), Some(located(8192)));
        assert_eq!(stream.anchor(8193), Some(located(12_288)));
        stream.learn([located(4096)], &Links::default());
        assert_eq!(stream.anchor(1), Some(located(4096)));
    }
}
