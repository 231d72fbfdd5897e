//! Watches whether the node's logs are current. The desk prepares commands from them.

use std::path::Path;

use rialto_control_plane::ControlPlane;
use rialto_event_store::{LogTail, Reader, Stall, StoreError, TailState};
use rialto_protocol::types::Nanos;
use rialto_protocol::types::event::Event;

/// The logs of the node on this host. The desk keeps no view of them: each proposal opens them
/// anew, so after a replacement only this watch has to start again.
#[derive(Debug, Default)]
pub(crate) struct LogWatch {
    tail: Option<LogTail>,
    /// How far the events were searched for the starts and ends of days, and the last one's time.
    days: Option<(Reader, Nanos)>,
}

impl LogWatch {
    /// The log time at which a trading day last started or ended, as far as the event log in
    /// `events` shows. A log that begins late counts as a new day.
    pub(crate) fn day_changed(&mut self, events: &Path) -> Result<Nanos, StoreError> {
        let (mut log, mut changed) = match self.days.take() {
            Some((log, changed)) if log.position() >= log.beginning().end => (log, changed),
            _ => Reader::open(events).map(|log| (log.clone(), log.beginning().time))?,
        };
        log.read_rare(log.committed(), &mut |record| {
            let event = Event::parse(record.lines);
            if matches!(event, Ok(Event::DayStarted(_) | Event::DayEnded(_))) {
                changed = record.header.time;
            }
        })?;
        self.days = Some((log, changed));
        Ok(changed)
    }

    /// Why the logs in `directory` are not current; `None` if they are. Call it several times a
    /// second, because a stall shows only over time.
    pub(crate) fn stall(&mut self, directory: &Path) -> Option<String> {
        if self.tail.is_none() {
            match ControlPlane::of_logs(directory).logs() {
                Ok(tail) => self.tail = tail,
                Err(error) => return Some(error.to_string()),
            }
        }
        let Some(tail) = &mut self.tail else { return Some(Stall::NoWriter.to_string()) };
        match if tail.log_time().is_none() { tail.first_state() } else { tail.state_now() } {
            TailState::Live => None,
            TailState::Stalled(stall) => Some(stall.to_string()),
            TailState::Replaced => {
                *self = Self::default();
                Some("the logs on this host were just replaced".to_owned())
            }
        }
    }
}
