//! The event writer: stamps each event with its place in every stream, and cuts the event frames.
//!
//! No other part counts outbound messages. Frames are cut by commands and by the size of their
//! events, never by timing, so every node writes the same frames.
//!
//! Events are written where they will lie, in the memory of the log, and sealed there. Readers see
//! them once the frame is committed. A node that is killed while it trades may leave part of a
//! frame, which its next start removes.

use rialto_protocol::types::command::VenueLimits;
use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{
    Cause, FRAME_HEADER_BYTES, FRAME_PAYLOAD_LINES_MAX, FirmId, FrameChain, FrameHeader, FrameKind,
    FrameSink, LINE_BYTES, Line, Nanos, PortId, Position, Record,
};
use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::{prefaulted, prefaulted_room};

use crate::Engine;
use crate::order_manager::{FILLS_MAX, OrderManager, Stream};

mod snapshot;

/// Distance in lines between an event and the memory that is prefetched with it.
const LINES_AHEAD: usize = 16;

/// The streams that an event belongs to.
#[derive(Clone, Copy, Debug)]
pub(super) struct Route {
    port: PortId,
    in_port_stream: bool,
    /// The firm whose stream it is in, or none.
    firm: FirmId,
    in_feed: bool,
}

impl Route {
    /// In no stream.
    pub(super) const NONE: Self = Self::about(PortId::NONE);
    /// In the feed only.
    pub(super) const FEED: Self = Self::NONE.and_feed(true);

    /// About a port, but not in its stream.
    pub(super) const fn about(port: PortId) -> Self {
        Self { port, in_port_stream: false, firm: FirmId::NONE, in_feed: false }
    }

    /// In the stream of a port only; in no stream if the port is none, which means the node itself.
    pub(super) const fn port(port: PortId) -> Self {
        Self { in_port_stream: !port.is_none(), ..Self::about(port) }
    }

    /// In the stream of a firm only.
    pub(super) const fn firm(firm: FirmId) -> Self {
        Self { firm, ..Self::NONE }
    }

    /// In the streams of an order entry port and of its firm.
    pub(super) const fn order_entry(port: PortId, firm: FirmId) -> Self {
        Self { port, in_port_stream: true, firm, in_feed: false }
    }

    /// This route, with or without the feed.
    pub(super) const fn and_feed(self, in_feed: bool) -> Self {
        Self { in_feed, ..self }
    }
}

/// Receives the event frames. It hides the type of the sink, so that the engine's code is compiled
/// once and not for each sink.
pub(super) trait EventSink {
    /// The memory for the records of the frame that will start at `start`.
    fn payload(&mut self, start: Position) -> &mut [Line];

    /// Receives the next frame, whose records are in that memory, and the chain after it.
    fn frame(&mut self, header: &FrameHeader, chain: &FrameChain);
}

/// Passes frames to a sink until its first error, which it keeps until the command frame is done.
pub(super) struct FirstError<'a, S: FrameSink> {
    pub(super) sink: &'a mut S,
    pub(super) result: Result<(), S::Error>,
    /// The memory for the records if the sink has none.
    pub(super) buffer: Box<[Line]>,
    /// The start of the current frame.
    start: Position,
    /// Whether its records are written into the sink's memory.
    in_sink: bool,
}

impl<'a, S: FrameSink> FirstError<'a, S> {
    pub(super) fn new(sink: &'a mut S, buffer: Box<[Line]>) -> Self {
        Self { sink, result: Ok(()), buffer, start: Position::default(), in_sink: false }
    }
}

impl<S: FrameSink> EventSink for FirstError<'_, S> {
    fn payload(&mut self, start: Position) -> &mut [Line] {
        // Whether the sink lends its memory is decided once for each frame.
        let is_new_frame = self.start != start;
        if is_new_frame {
            self.start = start;
            self.in_sink = self.result.is_ok();
        }
        if self.in_sink {
            if let Some(payload) = self.sink.room(start) {
                return payload;
            }
            assert!(is_new_frame, "the frame's memory is gone");
            self.in_sink = false;
        }
        &mut self.buffer
    }

    fn frame(&mut self, header: &FrameHeader, chain: &FrameChain) {
        if self.result.is_err() {
            return;
        }
        let sealed = if self.in_sink {
            self.sink.sealed_in_room(header, chain)
        } else {
            let payload = &self.buffer[..header.payload_bytes as usize / LINE_BYTES];
            self.sink.sealed(header, payload, chain)
        };
        // Assigned only on an error: returning a whole `Result` would read it before all its bytes
        // are written, and the processor would wait for that write and all earlier ones.
        if let Err(error) = sealed {
            self.result = Err(error);
        }
    }
}

/// The frame that is being filled, and the end of the feed.
#[derive(Debug)]
pub(super) struct EventWriter {
    chain: FrameChain,
    /// Memory for the longest frame, for sinks that have none.
    pub(super) buffer: Box<[Line]>,
    /// The position where the frame will start in the log.
    start: Position,
    /// Lines of the frame's records.
    used: usize,
    /// Records in the frame.
    count: u16,
    cause: Cause,
    /// Index of the current command in its frame.
    ordinal: u16,
    /// The current command's last event: index of its first line among the frame's records.
    last: Option<usize>,
    /// The number of the feed's last message.
    feed: u64,
    /// The number at which a port's or a firm's stream is full until the next day.
    stream_end: u32,
    /// Streams that have become full and whose ports are not closed yet.
    full: Vec<StreamOwner>,
}

/// The streams that an event extends, besides the feed.
#[derive(Default)]
struct RouteStreams<'a> {
    port: Option<&'a mut Stream>,
    firm: Option<&'a mut Stream>,
}

/// The port or the firm that a stream belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamOwner {
    Port(PortId),
    Firm(FirmId),
}

impl EventWriter {
    /// Creates a writer for an empty event log.
    ///
    /// A stream counts as full while it still has numbers for the worst that can follow: a command
    /// that fills every resting order in an auction, on both sides, or moves every instrument to
    /// another phase; an order that trades with as many others as it may, with events for both
    /// sides and for the next shown parts; and the cancels that close the port or the firm.
    pub(super) fn new(limits: &VenueLimits) -> Self {
        let moves = u64::from(limits.ports) + u64::from(limits.instruments);
        let fills = 3 * FILLS_MAX as u64;
        let reserve = 4 * u64::from(limits.orders) + moves + fills + 1_024;
        let reserve = u32::try_from(reserve).expect("OrderManager::new bounds orders and ports");
        let streams = limits.ports as usize + usize::from(limits.firms);
        let chain = FrameChain::empty(limits.event_segment_bytes);
        Self {
            start: chain.next_start(),
            chain,
            buffer: prefaulted(Line::ZERO, FRAME_PAYLOAD_LINES_MAX).into_boxed_slice(),
            used: 0,
            count: 0,
            cause: Cause { index: 0, term: 0, time: Nanos::ZERO },
            ordinal: 0,
            last: None,
            feed: 0,
            stream_end: u32::MAX - reserve,
            full: prefaulted_room(StreamOwner::Port(PortId::NONE), streams),
        }
    }

    /// The end of the log.
    pub(super) const fn chain(&self) -> &FrameChain {
        &self.chain
    }

    /// The sequence that the next event will have.
    pub(super) fn next_sequence(&self) -> u64 {
        self.chain.next_sequence + u64::from(self.count)
    }

    /// The number of the feed's last message.
    pub(super) const fn feed_sequence(&self) -> u64 {
        self.feed
    }

    /// Whether a stream still has numbers.
    pub(super) const fn has_numbers(&self, stream: Stream) -> bool {
        stream.sequence < self.stream_end
    }

    /// Whether a stream has become full and was not taken yet.
    pub(super) const fn has_full(&self) -> bool {
        !self.full.is_empty()
    }

    /// Removes and returns a stream that has become full, for the caller to close.
    pub(super) fn take_full(&mut self) -> Option<StreamOwner> {
        self.full.pop()
    }

    /// Starts the feed anew for a new day.
    pub(super) fn start_day(&mut self) {
        self.feed = 0;
    }

    /// Begins the events of a command frame.
    pub(super) fn begin_frame(&mut self, cause: Cause) {
        self.cause = cause;
    }

    /// Begins the events of a command.
    pub(super) fn begin_command(&mut self, ordinal: u16) {
        self.ordinal = ordinal;
        self.last = None;
    }

    /// Appends an event that is in no port's and no firm's stream, and returns its sequence.
    pub(super) fn emit<R: Record + Copy>(
        &mut self,
        route: Route,
        event: &R,
        out: &mut dyn EventSink,
    ) -> u64 {
        assert!(!route.in_port_stream && route.firm.is_none(), "{route:?} needs a stream");
        self.append(|| *event, route, RouteStreams::default(), out)
    }

    /// Appends an event and returns its sequence. `streams` are those of `route`'s port and firm.
    /// `event` builds the event in its place in the log.
    #[inline(always)]
    fn append<R: Record>(
        &mut self,
        event: impl FnOnce() -> R,
        route: Route,
        streams: RouteStreams<'_>,
        out: &mut dyn EventSink,
    ) -> u64 {
        let at = self.reserve(R::LINES.into(), out);
        let payload = out.payload(self.start);
        for line in 0..R::LINES.into() {
            prefetch_in(payload, at + LINES_AHEAD + line);
        }
        let record = &mut payload[at..self.used];
        *R::mut_from_bytes(Line::bytes_mut(record)).expect("as many lines") = event();
        self.stamp(record, at, route, streams)
    }

    /// Reserves lines for the next event, after sealing the frame if they do not fit. Returns the
    /// index of the first one.
    #[inline]
    fn reserve(&mut self, lines: usize, out: &mut dyn EventSink) -> usize {
        // The command's previous event is no longer its last. This must precede the seal, which
        // hashes that event.
        if let Some(previous_at) = self.last {
            let previous = &mut out.payload(self.start)[previous_at..];
            let header = EventHeader::view_mut(previous).expect("a whole record");
            header.flags &= !EventHeader::LAST;
        }
        if self.used + lines > FRAME_PAYLOAD_LINES_MAX {
            self.seal(out);
        }
        let at = self.used;
        self.used += lines;
        self.last = Some(at);
        at
    }

    /// Numbers the event in `record` for its streams, and marks it as its command's last one so
    /// far. `at` is the index of its first line in the frame. Returns its sequence.
    #[inline(always)]
    fn stamp(
        &mut self,
        record: &mut [Line],
        at: usize,
        route: Route,
        streams: RouteStreams<'_>,
    ) -> u64 {
        let sequence = self.next_sequence();
        self.count += 1;
        let position = self.start.plus((FRAME_HEADER_BYTES + at * LINE_BYTES) as u64);
        let header = EventHeader::view_mut(record).expect("it was just written");
        header.cause = self.ordinal;
        header.flags |= EventHeader::LAST;
        header.port = route.port;
        header.firm = route.firm;
        if let Some(stream) = streams.port {
            let link = stream.extend(position);
            header.port_sequence = link.sequence;
            header.port_distance = link.distance;
            if header.port_sequence == self.stream_end {
                self.full.push(StreamOwner::Port(route.port));
            }
        }
        if let Some(stream) = streams.firm {
            let link = stream.extend(position);
            header.firm_sequence = link.sequence;
            header.firm_distance = link.distance;
            if header.firm_sequence == self.stream_end {
                self.full.push(StreamOwner::Firm(route.firm));
            }
        }
        if route.in_feed {
            self.feed += 1;
            header.feed_sequence = self.feed;
        }
        sequence
    }

    /// Begins a new frame for the further events of the command, which has emitted some.
    pub(super) fn break_frame(&mut self, out: &mut dyn EventSink) {
        // Reserving no lines only clears the `LAST` flag of the event before.
        self.reserve(0, out);
        self.last = None;
        self.seal(out);
    }

    /// Ends the events of a command frame.
    pub(super) fn end_frame(&mut self, out: &mut dyn EventSink) {
        if self.count > 0 {
            self.seal(out);
        }
    }

    /// Moves a stream to this many numbers before it is full.
    #[cfg(any(test, feature = "scenarios"))]
    pub(super) fn leave(&self, stream: &mut Stream, numbers: u32) {
        stream.sequence = self.stream_end - numbers;
    }

    /// Seals the frame, passes it to `out`, and begins the next one.
    fn seal(&mut self, out: &mut dyn EventSink) {
        let payload = &out.payload(self.start)[..self.used];
        let header = self.chain.seal(FrameKind::Normal, self.cause, self.count, payload);
        out.frame(&header, &self.chain);
        self.start = self.chain.next_start();
        self.used = 0;
        self.count = 0;
    }
}

impl Engine {
    /// Appends a copy of an event, in the streams of `route`, and returns its sequence.
    pub(super) fn emit<R: Record + Copy>(
        &mut self,
        route: Route,
        event: &R,
        out: &mut dyn EventSink,
    ) -> u64 {
        self.emit_with(route, || *event, out)
    }

    /// As [`Engine::emit`], for the most frequent events: `event` builds the event in its frame,
    /// without a copy.
    #[inline(always)]
    pub(super) fn emit_with<R: Record>(
        &mut self,
        route: Route,
        event: impl FnOnce() -> R,
        out: &mut dyn EventSink,
    ) -> u64 {
        let OrderManager { ports, firms, .. } = &mut self.manager;
        let port = if route.in_port_stream { ports.get_mut(route.port.0) } else { None };
        // There is no firm with the number 0.
        let firm = firms.get_mut(route.firm.0.into());
        let streams = RouteStreams {
            port: port.map(|port| &mut port.stream),
            firm: firm.map(|firm| &mut firm.stream),
        };
        self.events.append(event, route, streams, out)
    }
}
