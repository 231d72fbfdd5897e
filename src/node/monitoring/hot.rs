//! Publishes how far the disk is behind the hot segments. The threads that write them cannot,
//! because a write may hang.

use rialto_event_store::Reader;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _, counter_set};

counter_set! {
    /// Counters of the hot segments. All zero with logs in memory.
    pub(crate) struct HotCounters {
        /// Bytes of the command log that are not durable in the files of its segments.
        commands_behind_bytes,
        /// The same for the event log.
        events_behind_bytes,
        /// The size of the hot segments of both logs.
        bytes,
        /// How many of them lie beside the logs, because memory had no room.
        on_disk,
    }
}

/// The counters of the hot segments, on the node's main thread.
#[derive(Debug)]
pub(crate) struct HotReport(CounterBlock);

impl HotReport {
    pub(crate) fn new(counters: &mut CounterFile) -> Self {
        Self(counters.block("hot", HotCounters::NAMES))
    }

    /// Publishes the state of the logs, whose writers these readers belong to.
    pub(crate) fn poll(&mut self, commands: &Reader, events: &Reader) {
        let commands = commands.hot_statistics();
        let events = events.hot_statistics();
        self.0.publish_now(&HotCounters {
            commands_behind_bytes: commands.behind_bytes,
            events_behind_bytes: events.behind_bytes,
            bytes: commands.bytes + events.bytes,
            on_disk: commands.on_disk + events.on_disk,
        });
    }
}
