//! A line with a delay, a speed, a queue and losses, and at its end a broker that acknowledges as
//! Linux does: every second full segment or after 40 ms, gaps and duplicates at once and by SACK.

use rialto_runtime::rng::Rng;
use smoltcp::wire::{TcpControl, TcpRepr, TcpSeqNumber};

use super::by_hand::{Bench, bench, parsed, peer, syn};
use super::*;

pub(super) const MSS: usize = 1_460;
const ACK_DELAY: Nanos = Nanos::from_millis(40);
const ORDER: &[u8] = &[b'O'; 50];
pub(super) const ANSWER_BYTES: usize = 70;

pub(super) struct Line {
    pub(super) bench: Bench,
    pub(super) id: ConnectionId,
    pub(super) round_trip: Nanos,
    /// The time that a byte takes, and the most bytes that wait for their turn.
    pub(super) byte_nanos: u64,
    pub(super) queue_bytes: u64,
    /// Decides whether the next segment with data is lost, and the next bare ACK.
    pub(super) loses: Box<dyn FnMut() -> bool>,
    pub(super) loses_ack: Box<dyn FnMut() -> bool>,
    pub(super) lost: u64,
    pub(super) has_sack: bool,
    /// Segments on their way: their time of arrival, and their place in the stream.
    pub(super) under_way: VecDeque<(Nanos, usize, usize)>,
    busy_until: Nanos,
    /// Sequence numbers of the stack's first byte and of the broker's next one.
    first: TcpSeqNumber,
    next: TcpSeqNumber,
    /// Bytes of the stream that are to be sent, were queued, received in order, and acknowledged.
    wanted: usize,
    queued: usize,
    pub(super) received: usize,
    acknowledged: usize,
    ack_at: Nanos,
    /// The bytes that have arrived after a gap, in order.
    held: Vec<(usize, usize)>,
}

fn stream(start: usize, end: usize) -> Vec<u8> {
    (start..end).map(|at| u8::try_from(at % 251).unwrap()).collect()
}

/// Loses the segments with these numbers, counted from 0.
pub(super) fn these(numbers: impl IntoIterator<Item = usize>) -> Box<dyn FnMut() -> bool> {
    let (numbers, mut count) = (Vec::from_iter(numbers), 0..);
    Box::new(move || numbers.contains(&count.next().unwrap()))
}

/// Loses `percent` of the segments at random.
pub(super) fn randomly(percent: u64, seed: u64) -> Box<dyn FnMut() -> bool> {
    let mut random = Rng::new(seed);
    Box::new(move || random.below(100) < percent)
}

impl Line {
    pub(super) fn new(round_trip: Nanos) -> Self {
        let mut bench = bench(config());
        let request = TcpRepr { sack_permitted: true, window_scale: Some(7), ..syn() };
        bench.put_segment(peer(2, 5000), &request);
        let first = parsed(&bench.answers(round_trip)[0]).1.seq_number() + 1;
        let mut line = Self {
            bench,
            id: ConnectionId { slot: 0, generation: 0 },
            round_trip,
            byte_nanos: 0,
            queue_bytes: 0,
            loses: these([]),
            loses_ack: these([]),
            lost: 0,
            has_sack: true,
            under_way: VecDeque::new(),
            busy_until: Nanos::ZERO,
            first,
            next: request.seq_number + 1,
            wanted: 0,
            queued: 0,
            received: 0,
            acknowledged: 0,
            ack_at: Nanos::MAX,
            held: Vec::new(),
        };
        line.put(b"", None);
        line.step();
        assert_eq!(line.bench.stack.counters.opened, 1);
        line
    }

    pub(super) fn repeated(&self) -> u64 {
        self.bench.stack.counters.repeated
    }

    /// The broker sends an order, and the stack its answer.
    pub(super) fn order(&mut self) {
        self.put(ORDER, None);
        self.wanted += ANSWER_BYTES;
        self.step();
        assert_eq!(self.bench.stack.received(self.id), ORDER);
        self.bench.stack.consume(self.id, ORDER.len());
    }

    /// The stack sends `bytes` more. Returns the time until the broker has everything.
    pub(super) fn deliver(&mut self, bytes: usize) -> Nanos {
        let start = self.bench.now;
        self.wanted += bytes;
        while self.received < self.wanted {
            self.step();
            let is_late = self.bench.now.since(start) > Nanos::from_secs(30);
            assert!(!is_late, "{:?}", self.bench.stack.connections[0].recovery);
        }
        self.bench.now.since(start)
    }

    pub(super) fn wait(&mut self, span: Nanos) {
        (0..span.0 / STEP.0).for_each(|_| self.step());
    }

    fn step(&mut self) {
        let stack = &mut self.bench.stack;
        while stack.next_event().is_some() {}
        let end = self.wanted.min(self.queued + stack.send_room(self.id));
        assert!(end == self.queued || stack.send(self.id, &stream(self.queued, end)));
        self.queued = end;
        for frame in self.bench.cycle() {
            self.carry(&frame);
        }
        let now = self.bench.now;
        while let Some((_, start, end)) = self.under_way.pop_front_if(|(at, ..)| *at <= now) {
            self.arrive(start, end);
        }
        if self.ack_at <= now {
            self.put(b"", None);
        }
    }

    fn carry(&mut self, frame: &[u8]) {
        let ((_, segment), now) = (parsed(frame), self.bench.now);
        let start = segment.seq_number() - self.first;
        let end = start + segment.payload().len();
        assert_eq!(segment.payload(), stream(start, end));
        if start == end {
            return;
        }
        if (self.loses)() || self.busy_until.since(now).0 > self.queue_bytes * self.byte_nanos {
            self.lost += 1;
            return;
        }
        self.busy_until =
            self.busy_until.max(now).after(Nanos(frame.len() as u64 * self.byte_nanos));
        // The way back takes one step.
        self.under_way.push_back((self.busy_until.after(self.round_trip).since(STEP), start, end));
    }

    fn arrive(&mut self, start: usize, end: usize) {
        let twice = (start < self.received).then_some((start, end.min(self.received)));
        let is_urgent = start != self.received || !self.held.is_empty();
        self.held.extend([(0, self.received), (start, end)]);
        self.held.sort_unstable();
        self.held.dedup_by(|later, earlier| {
            let touches = later.0 <= earlier.1;
            if touches {
                earlier.1 = earlier.1.max(later.1);
            }
            touches
        });
        self.received = self.held.remove(0).1;
        self.ack_at = self.ack_at.min(self.bench.now.after(ACK_DELAY));
        if is_urgent || self.received - self.acknowledged > MSS {
            self.put(b"", twice);
        }
    }

    fn put(&mut self, payload: &[u8], twice: Option<(usize, usize)>) {
        let number = |at: usize| (self.first + at).0.cast_unsigned();
        let blocks = twice.iter().chain(self.held.iter().rev()).filter(|_| self.has_sack);
        let mut blocks = blocks.map(|&(start, end)| (number(start), number(end)));
        let segment = TcpRepr {
            control: TcpControl::None,
            seq_number: self.next,
            ack_number: Some(self.first + self.received),
            max_seg_size: None,
            sack_ranges: std::array::from_fn(|_| blocks.next()),
            payload,
            ..syn()
        };
        if !payload.is_empty() || !(self.loses_ack)() {
            self.bench.put_segment(peer(2, 5000), &segment);
        }
        self.next += payload.len();
        (self.acknowledged, self.ack_at) = (self.received, Nanos::MAX);
    }
}
