//! The agent that publishes the feed: it turns the event log into datagrams.
//!
//! After a restart it is unknown which of the last messages left before the crash. Therefore the
//! publisher repeats the last [`REPEAT_MAX`] messages; subscribers that have them already drop them
//! by their sequence numbers.

use std::collections::VecDeque;
use std::net::SocketAddrV4;
use std::sync::Arc;

use rialto_event_store::{CHECKED_AGAIN_BYTES, Frame, Reader, StoreError};
use rialto_net::{Datagram, TailProbe};
use rialto_protocol::types::event::{DayStarted, EventHeader, LogEvent};
use rialto_protocol::types::{Nanos, Position, Record as _, Standing};
use rialto_protocol::wire::{itch, mold};
use rialto_runtime::agent::{Agent, AgentError, Leads, Progress, ReadyFlag, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::log::info;
use rialto_runtime::ring::Producer;

use super::capped::CapAlarm;
use super::messages::Messages;

/// Number of feed messages repeated after a start: more than the ring and the device can hold
/// together.
pub const REPEAT_MAX: u64 = 32 * 1024;
/// A heartbeat, or the end of the session, is sent after this much silence at the latest.
pub const HEARTBEAT_INTERVAL: Nanos = Nanos::SECOND;
/// How often the end of a session is announced.
const END_OF_SESSION_TIMES: u32 = 30;
/// Maximum number of event frames read in a duty cycle while publishing.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// Maximum number of event frames read in a duty cycle before publishing, when no output has to be
/// sent in time.
const PAST_FRAMES_PER_CYCLE_MAX: usize = 1_024;
/// Room in the ring, in lines, that the messages of the longest event frame can need: 1,024 records
/// of at most 50 bytes in datagrams of at most 23 lines.
const FRAME_ROOM: usize = 1024;

/// Settings of the feed's publisher.
#[derive(Clone, Debug)]
pub struct MarketDataConfig {
    /// The multicast group and port.
    pub group: SocketAddrV4,
    /// Publishing begins when the start of this term is in the event log.
    pub term: u32,
    /// Set when publishing begins.
    pub ready: ReadyFlag,
}

counter_set! {
    /// Counters of the feed.
    pub struct FeedCounters {
        /// Messages sent, including repeated ones.
        messages,
        /// Datagrams sent, including heartbeats.
        datagrams,
        /// Duty cycles that ended early because the ring was full.
        ring_full,
        /// Lines in the ring of datagrams now.
        ring_lines,
    }
}

/// The stage that publishes the feed.
#[derive(Debug)]
pub struct MarketData {
    /// The term in which this node publishes; 0 = none.
    term: u32,
    /// The latest term whose start was read from the log.
    begun: u32,
    /// Whether this node may lose its leadership and have to catch up again.
    may_follow: bool,
    /// Whether to publish in every term, beginning when the end of the log is reached.
    always: bool,
    /// That end counts only once this is set: the host may still lack days of its cluster's log.
    pub(crate) caught_up: Option<ReadyFlag>,
    /// Position and first feed sequence number of the last frames.
    recent: VecDeque<(Position, u64)>,
    /// The same after the frames that are being repeated.
    repeats_until: (Position, u64),
    ready: ReadyFlag,
    events: Reader,
    stage: Stage,
    feed: Feed,
    published: CounterBlock,
    alarm: CapAlarm,
    progress: Arc<Progress>,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Reading events from before this term.
    CatchingUp,
    /// Publishing messages with at least this sequence number, and all of later days.
    Publishing { from: u64 },
}

/// The output of the publisher, and the state needed to write messages.
#[derive(Debug)]
struct Feed {
    group: SocketAddrV4,
    out: Producer,
    messages: Messages,
    /// How often the end of the session still has to be announced.
    ending: u32,
    /// Messages not sent yet; `None` until the first message of a day.
    packet: Option<mold::PacketBuilder>,
    datagram: Datagram,
    sent_at: Nanos,
    probe: TailProbe,
    counters: FeedCounters,
}

impl MarketData {
    /// Creates a publisher of `events` that sends through `out` and writes its counters to
    /// `published`.
    #[must_use]
    pub fn new(
        config: MarketDataConfig,
        events: Reader,
        out: Producer,
        published: CounterBlock,
    ) -> Self {
        let feed = Feed {
            group: config.group,
            out,
            messages: Messages::new(itch::PRICE_DECIMALS),
            ending: 0,
            packet: None,
            datagram: Datagram::new(),
            sent_at: Nanos::ZERO,
            probe: TailProbe::NONE,
            counters: FeedCounters::default(),
        };
        Self {
            term: config.term,
            begun: 0,
            may_follow: false,
            always: false,
            caught_up: None,
            recent: VecDeque::new(),
            repeats_until: (Position(0), 0),
            ready: config.ready,
            events,
            stage: Stage::CatchingUp,
            feed,
            published,
            alarm: CapAlarm::new(CounterBlock::none()),
            progress: Arc::default(),
        }
    }

    /// Sets the number of decimals of prices, in place of the [`itch::PRICE_DECIMALS`] that readers
    /// of ITCH assume.
    #[must_use]
    pub fn with_price_decimals(mut self, decimals: u8) -> Self {
        self.feed.messages = Messages::new(decimals);
        self
    }

    /// Sets the block for [`CapCounters`](crate::CapCounters).
    #[doc(hidden)]
    #[must_use]
    pub fn with_cap_counters(mut self, published: CounterBlock) -> Self {
        self.alarm = CapAlarm::new(published);
        self
    }

    /// Tells the gateways which events have their datagrams.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(self, progress: Arc<Progress>) -> Self {
        Self { progress, ..self }
    }

    /// Makes it publish the last day in every term, as the second line of the feed does.
    pub(super) fn whoever_leads(mut self) -> Result<Self, StoreError> {
        self.always = true;
        self.near_the_end()
    }

    /// Starts with the last messages of the log's last day, in place of the beginning of the log.
    ///
    /// # Errors
    /// If the log cannot be read.
    #[doc(hidden)]
    pub fn near_the_end(mut self) -> Result<Self, StoreError> {
        self.feed.messages.skip_ahead(&mut self.events)?;
        Ok(self)
    }

    /// Whether the latest term in the log is the one in which this node publishes.
    const fn may_publish(&self) -> bool {
        self.term != 0 && self.begun == self.term
    }

    /// Begins to publish, with the last messages repeated.
    fn begin_to_publish(&mut self) {
        let next = self.feed.messages.day().map_or(1, |day| day.next);
        if let Some(&(position, first)) = self.recent.front() {
            self.repeats_until = (self.events.position(), next);
            if self.events.seek(position).is_ok() {
                self.feed.go_back(first);
            }
        }
        self.recent = VecDeque::new();
        self.stage = Stage::Publishing { from: next.saturating_sub(REPEAT_MAX) };
        self.ready.set();
    }

    /// Damage among the repeated messages must not stop a new leader: subscribers can request them.
    #[cold]
    fn skip_repetition(&mut self, error: StoreError, now: Nanos) -> Result<(), AgentError> {
        let (end, next) = self.repeats_until;
        if self.events.position() >= end {
            return Err(error.into());
        }
        self.feed.send_packet(now);
        self.feed.packet = None;
        self.feed.go_back(next);
        self.recent.clear();
        Ok(self.events.seek(end)?)
    }

    /// Starts near the place that `standing` describes, in place of the beginning of the log.
    /// Reading begins [`CHECKED_AGAIN_BYTES`] before that place, so that the messages in between
    /// can be repeated.
    ///
    /// # Errors
    /// If the log cannot be read at that place.
    pub fn resume(mut self, standing: &Standing) -> Result<Self, StoreError> {
        let back = Position(standing.position.0.saturating_sub(CHECKED_AGAIN_BYTES));
        self.events.seek(back.max(self.events.beginning().end))?;
        self.feed.messages.stand(standing);
        Ok(self)
    }

    fn publish(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.feed.counters.ring_lines = self.feed.out.waiting() as u64;
            self.feed.counters.publish(&mut self.published);
            self.alarm.check(self.feed.messages.capped.get(), now);
        }
    }

    /// The counters so far.
    #[must_use]
    pub fn counters(&self) -> FeedCounters {
        self.feed.counters
    }
}

impl Agent for MarketData {
    fn name(&self) -> &'static str {
        "market_data"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let mut work = 0;
        let ends_now = self.always && self.caught_up.as_ref().is_none_or(ReadyFlag::is_set);
        if matches!(self.stage, Stage::CatchingUp) && self.may_publish() {
            self.begin_to_publish();
        }
        let frames_max = match self.stage {
            Stage::Publishing { .. } => FRAMES_PER_CYCLE_MAX,
            Stage::CatchingUp => PAST_FRAMES_PER_CYCLE_MAX,
        };
        for _ in 0..frames_max {
            if self.feed.out.room() < FRAME_ROOM {
                self.feed.counters.ring_full += 1;
                break;
            }
            let frame = match self.events.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => break,
                Err(error) => return self.skip_repetition(error, now).map(|()| 1),
            };
            work += 1;
            match &mut self.stage {
                Stage::Publishing { from } => {
                    self.feed.publish(&frame, from, now);
                    if self.may_follow {
                        self.feed.note(&frame, &mut self.recent);
                    }
                }
                Stage::CatchingUp => {
                    self.begun = self.feed.catch_up(&frame).unwrap_or(self.begun);
                    self.feed.note(&frame, &mut self.recent);
                    if self.may_publish() {
                        self.begin_to_publish();
                    }
                }
            }
        }
        if ends_now && work == 0 && matches!(self.stage, Stage::CatchingUp) {
            self.begin_to_publish();
        }
        if let Stage::Publishing { .. } = self.stage {
            self.feed.send_packet(now);
            self.feed.keep_alive(now);
            if self.progress.encoded.get() != self.events.position().0 {
                self.progress.encoded.set(self.events.position().0);
            }
        }
        self.publish(now);
        Ok(work)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.publish(Nanos::MAX);
        info!(counters = ?self.feed.counters, "feed closed");
        Ok(())
    }
}

impl Leads for MarketData {
    fn lead(&mut self, term: u32) {
        self.term = term;
        self.may_follow = true;
    }

    fn follow(&mut self) {
        self.term = 0;
        self.stage = Stage::CatchingUp;
        self.feed.packet = None;
    }
}

impl Feed {
    /// Updates the state from a frame that is not published. Returns the term that begins in it, if
    /// any.
    fn catch_up(&mut self, frame: &Frame<'_>) -> Option<u32> {
        let mut begun = None;
        for record in frame.records().map_while(Result::ok) {
            let (event, header) = (LogEvent::parse(record.lines), EventHeader::view(record.lines));
            let (Ok(event), Some(header)) = (event, header) else {
                continue;
            };
            if let LogEvent::TermStarted(started) = event {
                begun = Some(started.term);
            }
            self.learn(&event, header);
        }
        begun
    }

    /// Notes the position of a frame whose messages may have to be repeated.
    fn note(&self, frame: &Frame<'_>, recent: &mut VecDeque<(Position, u64)>) {
        let mut first = 0;
        for record in frame.records().map_while(Result::ok) {
            let Some(header) = EventHeader::view(record.lines) else { continue };
            if header.kind == DayStarted::KIND {
                recent.clear();
                first = 0;
            }
            if first == 0 {
                first = header.feed_sequence;
            }
        }
        if first > 0 {
            recent.push_back((frame.header.start, first));
            let next = self.messages.day().map_or(1, |day| day.next);
            while recent.get(1).is_some_and(|&(_, second)| second + REPEAT_MAX <= next) {
                recent.pop_front();
            }
        }
    }

    /// Resets the state to before message `next`, because the events from there on are read again.
    /// Otherwise heartbeats would announce messages, or the end of the session, before they are
    /// repeated.
    fn go_back(&mut self, next: u64) {
        self.messages.go_back(next);
        self.ending = 0;
    }

    fn publish(&mut self, frame: &Frame<'_>, from: &mut u64, now: Nanos) {
        for record in frame.records().map_while(Result::ok) {
            let (event, header) = (LogEvent::parse(record.lines), EventHeader::view(record.lines));
            let (Ok(event), Some(header)) = (event, header) else {
                continue;
            };
            if let LogEvent::DayStarted(_) | LogEvent::DayEnded(_) = event {
                self.send_packet(now);
                (self.packet, *from) = (None, 0);
            }
            self.learn(&event, header);
            if header.feed_sequence == 0 || header.feed_sequence < *from {
                continue;
            }
            let Some(day) = self.messages.day().copied() else { continue };
            let first = header.feed_sequence;
            let packet =
                self.packet.get_or_insert_with(|| mold::PacketBuilder::new(day.session, first));
            assert_eq!(packet.next_sequence(), first, "the engine numbers the feed without gaps");
            let at = (record.sequence, frame.header.time);
            if packet.push(self.messages.message(&event, header, at)).is_err() {
                self.send_packet(now);
                // The message is written a second time, but its prices count once.
                let capped = self.messages.capped.get();
                let packet = self.packet.as_mut().expect("made above");
                let pushed = packet.push(self.messages.message(&event, header, at));
                pushed.expect("an empty packet takes any message");
                self.messages.capped.set(capped);
            }
            self.counters.messages += 1;
        }
    }

    fn learn(&mut self, event: &LogEvent<'_>, header: &EventHeader) {
        self.messages.learn(event, header);
        if let LogEvent::DayEnded(_) = event {
            self.ending = END_OF_SESSION_TIMES;
        }
    }

    fn send_packet(&mut self, now: Nanos) {
        let Some(packet) = self.packet.as_mut().filter(|packet| !packet.is_empty()) else { return };
        let message = self.datagram.fill(self.group, packet.packet());
        self.out.push(message).expect("FRAME_ROOM was free before the frame");
        packet.clear();
        self.counters.datagrams += 1;
        (self.sent_at, self.probe) = (now, TailProbe::after(now));
    }

    fn keep_alive(&mut self, now: Nanos) {
        if !self.probe.take(now) && now.since(self.sent_at) < HEARTBEAT_INTERVAL {
            return;
        }
        let Some(day) = self.messages.day() else { return };
        let packet = match (day.has_ended, self.ending) {
            (false, _) => mold::heartbeat(day.session, day.next),
            (true, 0) => return,
            (true, _) => {
                self.ending -= 1;
                mold::end_of_session(day.session, day.next)
            }
        };
        if self.out.push(self.datagram.fill(self.group, &packet)).is_ok() {
            self.counters.datagrams += 1;
            self.sent_at = now;
        }
    }
}
