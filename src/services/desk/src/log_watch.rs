//! Watches whether the node's logs are current. The desk prepares commands from them.

use std::path::Path;

use rialto_event_store::{LogTail, Reader, Stall, TailState};

use crate::error::DeskError;

/// The logs of the node on this host. The desk keeps no view of them: each proposal opens them
/// anew, so after a replacement only this watch has to start again.
#[derive(Debug, Default)]
pub(crate) struct LogWatch {
    tail: Option<LogTail>,
    is_compared: bool,
}

impl LogWatch {
    /// Why the logs in `directory` are not current; `None` if they are. Call it several times a
    /// second, because a stall shows only over time. Newly opened logs are current only after
    /// `compare` has accepted their command log.
    pub(crate) fn stall(
        &mut self,
        directory: &Path,
        compare: impl FnOnce(&Reader) -> Result<bool, DeskError>,
    ) -> Option<String> {
        if self.tail.is_none() {
            match LogTail::open(directory) {
                Ok(tail) => self.tail = tail,
                Err(error) => return Some(error.to_string()),
            }
        }
        let Some(tail) = &mut self.tail else { return Some(Stall::NoWriter.to_string()) };
        match tail.state_now() {
            TailState::Live if self.is_compared => None,
            TailState::Live => match compare(&tail.commands()) {
                Ok(true) => {
                    self.is_compared = true;
                    None
                }
                Ok(false) => Some("the log on this host ends before the last action".to_owned()),
                Err(error) => Some(error.to_string()),
            },
            TailState::Stalled(stall) => Some(stall.to_string()),
            TailState::Replaced => {
                *self = Self::default();
                Some("the logs on this host were just replaced".to_owned())
            }
        }
    }
}
