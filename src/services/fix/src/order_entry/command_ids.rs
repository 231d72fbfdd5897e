//! Finds the client order id of a rejected request, which only the command log has.

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::command::{Command, Identity};
use rialto_protocol::types::event::{EventHeader, Rejected};
use rialto_protocol::types::{ClientOrderId, Nanos};

#[derive(Debug)]
pub(crate) struct CommandIds {
    /// Before the frames of the last reject. Rejects come in the order of the log, so no earlier
    /// frame is read twice.
    commands: Reader,
    /// Whether `commands` is there. After an error it is not.
    is_placed: bool,
}

impl CommandIds {
    pub(crate) const fn new(commands: Reader) -> Self {
        Self { commands, is_placed: false }
    }

    /// The id of the order or replace that was rejected at this log time, if it had one and its
    /// command is not retired.
    pub(crate) fn find(
        &mut self,
        event: &Rejected,
        header: &EventHeader,
        time: Nanos,
    ) -> Result<Option<ClientOrderId>, StoreError> {
        if !std::mem::take(&mut self.is_placed) {
            self.seek_segment(time)?;
        }
        let mut ahead = self.commands.clone();
        let mut id = None;
        while id.is_none()
            && let Some(frame) = ahead.next_frame()?
            && frame.header.time <= time
        {
            if frame.header.time < time {
                self.commands.next_frame()?;
                continue;
            }
            let Some(Ok(record)) = frame.records().nth(header.cause.into()) else { continue };
            let request = match Command::parse(record.lines) {
                Ok(Command::NewOrder(c)) => (c.header.port, c.user_ref_idx, c.user_ref_num),
                Ok(Command::Replace(c)) => (c.header.port, c.user_ref_idx, c.user_ref_num),
                _ => continue,
            };
            if request == (header.port, event.user_ref_idx, event.user_ref_num) {
                id = Identity::view(record.lines).map(|identity| identity.id);
            }
        }
        self.is_placed = true;
        Ok(id)
    }

    /// Moves to the last segment that begins before this time, or to the beginning of the log.
    fn seek_segment(&mut self, time: Nanos) -> Result<(), StoreError> {
        let mut start = None;
        self.commands.despite_retention(|log| {
            loop {
                let mut last = start.unwrap_or_else(|| log.committed());
                last.0 = last.0.saturating_sub(1);
                let first = log.segment_start(last).max(log.beginning().end);
                log.seek(first)?;
                let is_earlier = log.next_frame()?.is_some_and(|frame| frame.header.time < time);
                if is_earlier || start.is_some_and(|start| first >= start) {
                    return log.seek(first);
                }
                start = Some(first);
            }
        })
    }
}
