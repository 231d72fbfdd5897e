//! Reads the event logs of all hosts while they grow, because hosts lose them and retire them.

use std::collections::BTreeMap;
use std::mem;
use std::path::Path;

use rialto_event_store::{LogTail, StoreError};
use rialto_protocol::types::Line;

use crate::Failure;
use crate::log::{Fork, Log};
use crate::records::{Time, now};

/// An event with its log time.
type Stored = (Time, Box<[Line]>);

#[derive(Debug)]
pub(crate) struct Witness {
    /// One for each generation.
    pub(crate) logs: Vec<Log>,
    /// The events of the present generation.
    events: Vec<Stored>,
    /// Events that the present generation may have lost.
    doubtful: Vec<Stored>,
    /// The last event that was read on each host.
    read: BTreeMap<u32, u64>,
}

impl Witness {
    pub(crate) fn new() -> Self {
        let (events, doubtful) = (Vec::new(), Vec::new());
        Self { logs: vec![Log::new(0)], events, doubtful, read: BTreeMap::new() }
    }

    /// The present generation.
    pub(crate) fn log(&self) -> &Log {
        &self.logs[self.logs.len() - 1]
    }

    /// Reads the new events in a host's directory of logs.
    pub(crate) fn read(&mut self, host: u32, logs: &Path) -> Result<(), Failure> {
        let mut new = Vec::new();
        // A node may be replacing or retiring its files. The next call reads on, and a host whose
        // log stays unreadable never counts as having caught up.
        let _read_again = read_after(logs, self.end_of(host), &mut new);
        new.into_iter().try_for_each(|(sequence, event)| self.take(host, sequence, event))?;
        self.logs.last_mut().expect("never empty").mark_committed(now());
        Ok(())
    }

    /// The last event that was read on a host.
    pub(crate) fn end_of(&self, host: u32) -> u64 {
        self.read.get(&host).copied().unwrap_or(0)
    }

    /// The host has lost its disk, so its next log is compared from its beginning.
    pub(crate) fn forget(&mut self, host: u32) {
        self.read.remove(&host);
    }

    /// Begins a generation that must have the first `kept` events, and may have lost the others.
    pub(crate) fn begin_generation(&mut self, kept: u64) {
        self.logs.push(Log::new(now()));
        self.read.clear();
        self.doubtful = mem::take(&mut self.events);
        self.adopt(kept);
    }

    /// Takes the events up to `last` from the previous generation.
    fn adopt(&mut self, last: u64) {
        while self.log().end < last
            && let Some(event) = self.doubtful.get(self.events.len())
        {
            self.append(event.clone());
        }
    }

    fn take(&mut self, host: u32, sequence: u64, event: Stored) -> Result<(), Failure> {
        // A restored log may begin later than the first event.
        self.adopt(sequence - 1);
        self.doubtful.clear();
        self.read.insert(host, sequence);
        let known = self.log().end;
        match self.events.get(usize::try_from(sequence - 1)?) {
            Some(earlier) if *earlier == event => {}
            Some(_) => {
                self.logs.last_mut().expect("never empty").forks.push(Fork { host, sequence });
            }
            None if sequence == known + 1 => self.append(event),
            None => return Err(format!("events after {known} were retired unread").into()),
        }
        Ok(())
    }

    fn append(&mut self, event: Stored) {
        self.logs.last_mut().expect("never empty").apply(event.0, &event.1);
        self.events.push(event);
    }
}

fn read_after(logs: &Path, last: u64, new: &mut Vec<(u64, Stored)>) -> Result<(), StoreError> {
    let Some(tail) = LogTail::open(logs)? else { return Ok(()) };
    let mut reader = tail.events();
    reader.seek_to_sequence(last.max(reader.beginning().next_sequence))?;
    while let Some(frame) = reader.next_frame()? {
        for record in frame.records().map_while(Result::ok).filter(|r| r.sequence > last) {
            new.push((record.sequence, (record.header.time.0 / 1_000_000, record.lines.into())));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(byte: u8) -> Stored {
        (0, Box::new([Line([byte; 64])]))
    }

    #[test]
    fn only_a_new_generation_may_replace_events_and_not_those_of_its_backup() {
        let mut witness = Witness::new();
        for (host, sequence, byte) in [(1, 1, 7), (1, 2, 8), (2, 1, 7), (2, 2, 9)] {
            witness.take(host, sequence, event(byte)).unwrap();
        }
        assert_eq!(witness.log().forks, [Fork { host: 2, sequence: 2 }]);
        assert!(witness.take(3, 4, event(0)).is_err());

        witness.begin_generation(1);
        for (host, sequence, byte) in [(1, 1, 7), (1, 2, 9), (3, 1, 6)] {
            witness.take(host, sequence, event(byte)).unwrap();
        }
        assert_eq!(witness.log().forks, [Fork { host: 3, sequence: 1 }]);
    }
}
