//! Merges the commands that wait to be sequenced by receive time, and cuts them into batches. It
//! only reads and converts the commands' receive time.

use std::sync::Arc;

use rialto_protocol::types::command::{CommandHeader, MassCancel, Tick};
use rialto_protocol::types::{
    FRAME_COMMANDS_MAX, Line, Nanos, RECORD_LINES_MAX, Record, split_record,
};
use rialto_runtime::agent::{Hold, Progress, Step, Tracer};
use rialto_runtime::ring::Consumer;

/// The engine applies a frame without a pause, and a mass cancel can take milliseconds.
const MASS_CANCELS_PER_FRAME_MAX: usize = 8;

/// Commands to be sequenced: records that come first, then those in the rings.
#[derive(Debug)]
pub struct Intake {
    first: Vec<Line>,
    first_taken: usize,
    inputs: Vec<Consumer>,
    batch: Vec<Line>,
    /// Difference between log time and the steady time in which stages record receive times.
    ahead: i64,
    now: Nanos,
    progress: Arc<Progress>,
    /// For each of the brokers' gateways: the wait for it.
    holds: Vec<Hold>,
    /// For each: the time before which no other had anything unread, as far as this batch knows.
    limits: Vec<Nanos>,
    /// Whether the next duty cycle sets `cutoff`.
    is_closing: bool,
    /// Commands with a later receive time stay in their rings.
    cutoff: Nanos,
}

impl Intake {
    /// Merges `inputs`. With equal receive times, the earlier ring in the list goes first. The first
    /// rings are those of the gateways in `progress`, whose commands wait for each other's older
    /// arrivals.
    #[doc(hidden)]
    #[must_use]
    pub fn open(inputs: Vec<Consumer>, progress: Arc<Progress>) -> Self {
        let gateways = progress.gateways.len();
        assert!(gateways <= inputs.len(), "each gateway has a ring");
        Self {
            first: Vec::new(),
            first_taken: 0,
            inputs,
            batch: Vec::with_capacity(FRAME_COMMANDS_MAX * RECORD_LINES_MAX),
            ahead: 0,
            now: Nanos::ZERO,
            progress,
            holds: vec![Hold::default(); gateways],
            limits: vec![Nanos::ZERO; gateways],
            is_closing: false,
            cutoff: Nanos::MAX,
        }
    }

    /// Takes only the commands that are received by the next duty cycle. A thread stops when it has
    /// no work, and a gateway on the same thread goes on reading as long as brokers send.
    #[doc(hidden)]
    pub const fn close(&mut self) {
        self.is_closing = true;
    }

    /// Sets the records that are taken before those in the rings.
    pub fn put_first(&mut self, records: Vec<Line>) {
        (self.first, self.first_taken) = (records, 0);
    }

    /// Adds a record after those of [`Intake::put_first`], and before those in the rings.
    pub fn put_next(&mut self, record: &[Line]) {
        self.first.drain(..std::mem::take(&mut self.first_taken));
        self.first.extend_from_slice(record);
    }

    /// Whether records wait that precede those in the rings.
    #[doc(hidden)]
    pub const fn has_first(&self) -> bool {
        self.first_taken < self.first.len()
    }

    /// Fills the batch with waiting commands, at most [`FRAME_COMMANDS_MAX`], and returns their
    /// number.
    pub fn gather(&mut self) -> usize {
        self.batch.clear();
        self.limits.fill(Nanos::ZERO);
        let (mut count, mut mass_cancels, mut start) = (0, 0, 0);
        while count < FRAME_COMMANDS_MAX
            && mass_cancels < MASS_CANCELS_PER_FRAME_MAX
            && self.take_next()
        {
            mass_cancels += usize::from(self.batch[start].0[0] == MassCancel::KIND);
            (count, start) = (count + 1, self.batch.len());
        }
        count
    }

    /// Declares that the steady time `now` equals the log time `time`.
    #[doc(hidden)]
    pub const fn set_time(&mut self, now: Nanos, time: Nanos) {
        if self.is_closing {
            (self.is_closing, self.cutoff) = (false, now);
        }
        self.now = now;
        self.ahead = time.0.wrapping_sub(now.0).cast_signed();
    }

    /// Converts a receive time from steady time to log time.
    #[doc(hidden)]
    pub fn log_time(&self, received: Nanos) -> Nanos {
        Nanos(received.0.saturating_add_signed(self.ahead))
    }

    /// Fills the batch with a [`Tick`], which only advances time.
    pub fn gather_tick(&mut self, now: Nanos) {
        self.batch.clear();
        let header = CommandHeader::internal::<Tick>(now);
        self.batch.extend_from_slice(Tick { header, reserved: [0; 40] }.lines());
    }

    /// The batch gathered last.
    #[must_use]
    pub fn batch(&self) -> &[Line] {
        &self.batch
    }

    /// Tells `tracer` if the order that it follows is in the batch.
    #[doc(hidden)]
    pub fn tell(&self, tracer: &Tracer) {
        let Some((port, received)) = tracer.command() else { return };
        let receive_time = self.log_time(received);
        let mut rest = self.batch();
        while let Ok((record, remainder)) = split_record(rest) {
            let header = CommandHeader::view(record);
            if header.is_some_and(|h| h.port == port && h.receive_time == receive_time) {
                return tracer.reach(Step::Taken);
            }
            rest = remainder;
        }
    }

    #[doc(hidden)]
    pub fn has_waiting(&mut self) -> bool {
        self.has_first() || self.oldest(0).is_some()
    }

    /// Drops all waiting records.
    pub fn discard(&mut self) {
        self.put_first(Vec::new());
        for input in &mut self.inputs {
            while input.peek().is_some() {
                input.pop();
            }
        }
    }

    /// The receive time and the ring of the oldest command, from the ring `first` on.
    #[inline]
    fn oldest(&mut self, first: usize) -> Option<(Nanos, usize)> {
        let heads = self.inputs.iter_mut().enumerate().skip(first);
        let times = heads.filter_map(|(ring, input)| Some((receive_time(input.peek()?), ring)));
        times.min().filter(|(time, _)| *time <= self.cutoff)
    }

    /// The ring whose command is next. Operators and the node itself wait for no gateway.
    #[inline]
    fn next_ring(&mut self) -> Option<usize> {
        loop {
            let (time, ring) = self.oldest(0)?;
            if self.limits.get(ring).is_none_or(|limit| time < *limit) {
                return Some(ring);
            }
            // A gateway fills its ring before it raises its mark, so the rings are compared again.
            self.limits[ring] = self.limit(ring, time);
            if time >= self.limits[ring] {
                return self.oldest(self.limits.len()).map(|(_, ring)| ring);
            }
        }
    }

    /// The time before which the commands of `ring` precede all that other gateways have unread.
    fn limit(&mut self, ring: usize, wanted: Nanos) -> Nanos {
        let gateways = self.progress.gateways.iter().zip(&mut self.holds).enumerate();
        let limits =
            gateways.filter(|(other, _)| *other != ring).filter_map(|(other, (marks, hold))| {
                let unread = Some(marks.unread.get()).filter(|time| *time != 0)?;
                let limit = Nanos(unread + u64::from(ring < other));
                (wanted < limit || hold.lasts(marks.heartbeat.get(), self.now)).then_some(limit)
            });
        // A shard that has nothing unread now may get something.
        limits.fold(self.now.max(wanted).after(Nanos(1)), Nanos::min)
    }

    fn take_next(&mut self) -> bool {
        if let Ok((record, _)) = split_record(&self.first[self.first_taken..]) {
            self.batch.extend_from_slice(record);
            self.first_taken += record.len();
            return true;
        }
        let Some(ring) = self.next_ring() else { return false };
        let begins = self.batch.len();
        self.batch.extend_from_slice(self.inputs[ring].peek().expect("seen a line above"));
        self.inputs[ring].pop();
        let received = receive_time(&self.batch[begins..]);
        let time = self.log_time(received);
        if received != Nanos::ZERO
            && let Some(header) = CommandHeader::view_mut(&mut self.batch[begins..])
        {
            header.receive_time = time;
        }
        true
    }
}

fn receive_time(record: &[Line]) -> Nanos {
    CommandHeader::view(record).map_or(Nanos::ZERO, |header| header.receive_time)
}
