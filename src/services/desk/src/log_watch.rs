//! Watches whether the node's logs are current. The desk prepares commands from them.

use std::path::Path;

use rialto_event_store::{LogTail, Stall, TailState};

/// The logs of the node on this host. The desk keeps no view of them: each proposal opens them
/// anew, so after a replacement only this watch has to start again.
#[derive(Debug, Default)]
pub(crate) struct LogWatch(Option<LogTail>);

impl LogWatch {
    /// Why the logs in `directory` are not current; `None` if they are. Call it several times a
    /// second, because a stall shows only over time.
    pub(crate) fn stall(&mut self, directory: &Path) -> Option<String> {
        if self.0.is_none() {
            match LogTail::open(directory) {
                Ok(tail) => self.0 = tail,
                Err(error) => return Some(error.to_string()),
            }
        }
        match self.0.as_mut().map_or(TailState::Stalled(Stall::NoWriter), LogTail::state_now) {
            TailState::Live => None,
            TailState::Stalled(stall) => Some(stall.to_string()),
            TailState::Replaced => {
                self.0 = None;
                Some("the logs on this host were just replaced".to_owned())
            }
        }
    }
}
