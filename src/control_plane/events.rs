//! Follows a host's event log, and keeps the registry's rows and a program's own state current.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_event_store::{LogTail, Reader, StoreError, TailState};
use rialto_protocol::types::Nanos;
use rialto_protocol::types::event::Event;
use rialto_runtime::deadlines::READER_LAG;

use crate::registry::{Change, Registry, RegistryError, Write, Writer, seek_last_day};
use crate::wait::within;

/// State that a program derives from the events. It is made anew whenever the log is opened.
pub trait Projection: Default {
    /// Whether the projection needs all events that the log has. Otherwise it begins with the last
    /// start of a day, which repeats all definitions and rows.
    const NEEDS_WHOLE_LOG: bool = false;

    /// Applies the next event, which has this log time. The order flow is left out.
    fn apply(&mut self, _event: &Event<'_>, _time: Nanos) {}

    /// Applies the write that the event with `sequence` completes. `rows` has it already.
    fn change(&mut self, _change: Change, _sequence: u64, _rows: &Registry) {}
}

/// For a program that needs only the rows.
impl Projection for () {}

/// A reader of a host's events.
#[derive(Debug)]
pub struct Events<P = ()> {
    /// The program's state, as of the last poll.
    pub projection: P,
    logs: PathBuf,
    rows: Registry,
    /// `None` until the first poll, and after an error.
    open: Option<(LogTail, Reader)>,
    openings: u64,
    sequence: u64,
}

impl<P: Projection> Events<P> {
    pub(crate) fn new(logs: PathBuf, rows: Registry) -> Self {
        Self { projection: P::default(), logs, rows, open: None, openings: 0, sequence: 0 }
    }

    /// Reads to the present end of the log, and returns whether that shows the present. It begins
    /// again if the logs were replaced or retention has overtaken it, and after an error;
    /// [`Events::openings`] then rises.
    ///
    /// # Errors
    /// [`RegistryError::NoLog`], or the log cannot be read.
    pub fn poll(&mut self) -> Result<TailState, RegistryError> {
        loop {
            let is_new = self.open.is_none();
            let began = Instant::now();
            let (mut tail, mut events) = self.open.take().map_or_else(|| self.open(), Ok)?;
            let first = events.beginning().end;
            let is_sought = is_new && !P::NEEDS_WHOLE_LOG;
            let sought = if is_sought { seek_last_day(&mut events) } else { Ok(()) };
            let read = sought.and_then(|()| self.read(&mut events));
            match (tail.state_after(&read), read) {
                (TailState::Replaced, _) => {}
                (_, Err(StoreError::Retired { first: now, .. })) if !is_new || now > first => {}
                (state, read) => {
                    read?;
                    self.open = Some((tail, events));
                    // Otherwise the end that it has reached is out of date already.
                    if began.elapsed() <= READER_LAG.duration() {
                        return Ok(state);
                    }
                }
            }
        }
    }

    fn open(&mut self) -> Result<(LogTail, Reader), RegistryError> {
        let no_log = || RegistryError::NoLog(self.logs.clone());
        let tail = LogTail::open(&self.logs)?.ok_or_else(no_log)?;
        self.rows.clear();
        (self.projection, self.sequence, self.openings) = (P::default(), 0, self.openings + 1);
        let events = tail.events();
        Ok((tail, events))
    }

    fn read(&mut self, events: &mut Reader) -> Result<(), StoreError> {
        let last = events.read_rare(events.committed(), &mut |record| {
            if let Some(change) = self.rows.learn(record.lines) {
                self.projection.change(change, record.sequence, &self.rows);
            }
            // A kind of a later release is skipped: a node starts companions of its own release.
            if let Ok(event) = Event::parse(record.lines) {
                self.projection.apply(&event, record.header.time);
            }
        })?;
        self.sequence = last.unwrap_or(self.sequence);
        Ok(())
    }

    /// Commits writes at the leader, and waits until the rows of this host have them.
    ///
    /// # Errors
    /// That of the first write that has failed; others may have been made. Or as
    /// [`Events::wait_for`].
    pub fn write_and_wait(
        &mut self,
        writer: &mut Writer,
        batch: &[Write],
    ) -> Result<(), RegistryError> {
        let mut versions = writer.write_all(batch).into_iter();
        let last = versions.try_fold(0, |last, version| version.map(|it| it.max(last)))?;
        self.wait_for(last, writer.timeout)
    }

    /// Reads until the write with this version.
    ///
    /// # Errors
    /// [`RegistryError::Behind`] after the timeout, or as [`Events::poll`].
    pub fn wait_for(&mut self, version: u64, timeout: Duration) -> Result<(), RegistryError> {
        let has_it = || self.poll().map(|_| (self.rows.newest >= version).then_some(()));
        within(timeout, has_it)?.ok_or(RegistryError::Behind)
    }

    /// The rows, as of the last poll.
    pub const fn rows(&self) -> &Registry {
        &self.rows
    }

    /// The sequence of the last event that was read.
    pub const fn sequence(&self) -> u64 {
        self.sequence
    }

    /// How often the log was opened. What a program has derived from an earlier opening may be of
    /// another history.
    pub const fn openings(&self) -> u64 {
        self.openings
    }

    /// A reader after the last event that was read, if the last poll has succeeded.
    pub fn reader(&self) -> Option<Reader> {
        self.open.as_ref().map(|(_, events)| events.clone())
    }

    /// Polls, and returns a log time up to which the events have been read: that of the newest
    /// command at the poll before, so it also advances while the market is closed. It is 0 for logs
    /// that were just opened, which may be of another history with an earlier time.
    ///
    /// # Errors
    /// As [`Events::poll`].
    pub fn poll_with_time(&mut self) -> Result<(TailState, Nanos), RegistryError> {
        let time = self.open.as_ref().and_then(|it| it.0.log_time());
        let opening = self.openings;
        Ok((self.poll()?, time.filter(|_| opening == self.openings).unwrap_or(Nanos::ZERO)))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use rialto_event_store::{LogKind, Options, Stall, Writer};
    use rialto_protocol::types::command::{CommandHeader, Tick};
    use rialto_protocol::types::event::{DayStarted, EventHeader, TimePassed};
    use rialto_protocol::types::{Cause, FrameKind, Position, Record};
    use zerocopy::FromZeros as _;

    use super::*;
    use crate::registry::Grant;

    const SEGMENT_BYTES: u64 = 1 << 20;

    #[derive(Default)]
    struct Dates(Vec<u32>);

    impl Projection for Dates {
        fn apply(&mut self, event: &Event<'_>, _: Nanos) {
            if let Event::DayStarted(day) = event {
                self.0.push(day.date);
            }
        }
    }

    /// The event log of a node, beside a command log without a writer.
    fn open(logs: &Path) -> Writer {
        let open = |name, kind| Writer::open(&logs.join(name), Options::new(kind, SEGMENT_BYTES));
        open("commands", LogKind::Commands).unwrap();
        open("events", LogKind::Events).unwrap().0
    }

    fn commit(log: &mut Writer, record: &impl Record, count: u16) {
        let (mut chain, payload) = (*log.chain(), record.lines().repeat(count.into()));
        let cause = Cause { index: chain.index + 1, term: 1, time: Nanos(chain.index + 1) };
        log.append(&chain.seal(FrameKind::Normal, cause, count, &payload), &payload).unwrap();
        log.commit(chain.end);
    }

    fn start_day(log: &mut Writer, date: u32) {
        let header = EventHeader::new::<DayStarted>();
        commit(log, &DayStarted { header, date, ..DayStarted::new_zeroed() }, 1);
    }

    #[test]
    fn the_time_of_replaced_logs_is_never_that_of_the_new_ones() {
        let scratch = tempfile::tempdir().unwrap();
        let logs = scratch.path().join("logs");
        let mut events = Events::<Dates>::new(logs.clone(), Registry::new(Grant::none()));
        for (opening, last) in [(1, 9), (2, 2)] {
            start_day(&mut open(&logs), 1);
            let options = Options::new(LogKind::Commands, SEGMENT_BYTES);
            let mut commands = Writer::open(&logs.join("commands"), options).unwrap().0;
            let tick =
                Tick { header: CommandHeader::internal::<Tick>(Nanos::ZERO), ..Tick::new_zeroed() };
            (0..last).for_each(|_| commit(&mut commands, &tick, 1));
            let first_time = || {
                let (_, time) = events.poll_with_time()?;
                Ok::<_, RegistryError>(
                    (events.openings() == opening && time != Nanos::ZERO).then_some(time),
                )
            };
            assert_eq!(within(Duration::from_mins(1), first_time), Ok(Some(Nanos(last))));
            drop(commands);
            fs::remove_dir_all(&logs).unwrap();
        }
    }

    #[test]
    fn a_reader_begins_again_after_retention_and_after_a_replacement() {
        let scratch = tempfile::tempdir().unwrap();
        let logs = scratch.path().join("logs");
        let mut events = Events::<Dates>::new(logs.clone(), Registry::new(Grant::none()));
        assert_eq!(events.poll(), Err(RegistryError::NoLog(logs.clone())));
        let mut seen = || {
            assert_eq!(events.poll(), Ok(TailState::Stalled(Stall::NoWriter)));
            (events.openings(), events.projection.0.clone())
        };
        let mut log = open(&logs);
        start_day(&mut log, 1);
        start_day(&mut log, 2);
        assert_eq!(seen(), (1, vec![2]));
        start_day(&mut log, 3);
        assert_eq!(seen(), (1, vec![2, 3]));

        let time =
            TimePassed { header: EventHeader::new::<TimePassed>(), ..TimePassed::new_zeroed() };
        log.retirement().below(Position(2 * SEGMENT_BYTES));
        while log.chain().end.0 < 2 * SEGMENT_BYTES || logs.join("events/00000001.seg").exists() {
            assert!(log.chain().end.0 < 1_000 * SEGMENT_BYTES, "no segment was removed");
            commit(&mut log, &time, 1_000);
        }
        start_day(&mut log, 4);
        assert_eq!(seen(), (2, vec![4]));

        drop(log);
        fs::remove_dir_all(&logs).unwrap();
        start_day(&mut open(&logs), 5);
        let replaced = || Ok::<_, ()>(Some(seen()).filter(|(openings, _)| *openings > 2));
        assert_eq!(within(Duration::from_mins(1), replaced), Ok(Some((3, vec![5]))));
    }
}
