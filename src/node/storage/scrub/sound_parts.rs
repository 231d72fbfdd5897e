//! The parts of both logs after the damage that could not be repaired. An image begins with them,
//! so that a host with the only copy of the log can still admit others.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rialto_event_store::{LogKind, Reader};
use rialto_protocol::types::{FrameChain, Position};

/// Where those parts begin; all zero without such damage. The scrub writes it, and the thread of
/// consensus reads it. Each value stands by itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct SoundParts(Arc<Beginnings>);

#[derive(Debug, Default)]
struct Beginnings {
    commands: AtomicU64,
    /// The index of the first frame of commands.
    index: AtomicU64,
    events: AtomicU64,
}

impl SoundParts {
    /// Notes the last segment of `log` in which damage stays, if there is one.
    pub(super) fn record_damage(&self, log: &Reader, damaged: Option<u64>) {
        let after = damaged.and_then(|damaged| beginning_after(log, damaged));
        let position = after.map_or(0, |chain| chain.end.0);
        if log.kind() == LogKind::Commands {
            self.0.commands.store(position, Relaxed);
            self.0.index.store(after.map_or(0, |chain| chain.index + 1), Relaxed);
        } else {
            // Sessions and companions need all events of the last day.
            let has_day = || log.days_back().next().is_some_and(|(day, _)| day.start.0 >= position);
            self.0.events.store(if position > 0 && has_day() { position } else { 0 }, Relaxed);
        }
    }

    /// Where an image that ends at `end` begins, if it would begin at `from` without damage.
    pub(crate) fn first_position(&self, kind: LogKind, from: Position, end: Position) -> Position {
        let sound = if kind == LogKind::Commands { &self.0.commands } else { &self.0.events };
        let sound = Position(sound.load(Relaxed));
        if sound < end { from.max(sound) } else { from }
    }

    /// The index of the first frame after the damage of the command log.
    pub(crate) fn first_index(&self) -> Option<u64> {
        Some(self.0.index.load(Relaxed)).filter(|index| *index > 0)
    }
}

/// The chain at the start of the first segment after the `damaged` one with which a log can begin.
fn beginning_after(log: &Reader, damaged: u64) -> Option<FrameChain> {
    let mut later = damaged + 1..log.committed().0.div_ceil(log.segment_bytes());
    later.find_map(|number| log.chain_before_segment(number).ok())
}
