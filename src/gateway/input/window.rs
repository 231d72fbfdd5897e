//! Ties a gateway's input to its output: it admits commands only while few of them are unanswered.
//!
//! The logs take any amount, so the ring alone would not push back on brokers when the engine or
//! the gateway itself is the slowest stage. Answers cannot be counted, because some commands have
//! none. So the commands are counted in batches of [`BATCH_COMMANDS`], and the last command of each
//! is followed through the stages. These batches are unrelated to those of the sequencer.

use std::collections::VecDeque;

use rialto_event_store::Durability;
use rialto_protocol::types::{Line, Position, RECORD_LINES_MAX};
use rialto_runtime::agent::Progress;
use rialto_runtime::ring::Producer;

/// Commands that a gateway has admitted and not answered, besides one frame that the sequencer may
/// be writing. At 215,000 a second this covers a commit that takes 9 ms.
const UNANSWERED_MAX: usize = 2_048;
/// The same if commits wait for a disk. A command then waits for two writes, and for a core for the
/// journal's thread. This covers 24 ms of the 345,000 requests a second that the peak brings.
const UNANSWERED_ON_DISK_MAX: usize = 8_192;
const BATCH_COMMANDS: usize = 128;

/// The gateway's end of the command ring.
#[derive(Debug)]
pub(crate) struct Window {
    ring: Producer,
    /// All lines and commands that were pushed.
    lines: usize,
    commands: usize,
    /// The unanswered batches, oldest first.
    batches: VecDeque<Awaits>,
    batches_max: usize,
}

/// The stage that a batch waits for.
#[derive(Clone, Copy, Debug)]
enum Awaits {
    /// The sequencer, to take this many lines in all.
    Sequencer(usize),
    /// The engine, to apply the frame with this index.
    Engine(u64),
    /// The gateway, to read the event log up to here.
    Gateway(Position),
}

impl Window {
    pub(crate) fn new(ring: Producer, durability: Durability) -> Self {
        let unanswered_max = match durability {
            Durability::Memory => UNANSWERED_MAX,
            Durability::Disk => UNANSWERED_ON_DISK_MAX,
        };
        let batches_max = unanswered_max / BATCH_COMMANDS;
        let batches = VecDeque::with_capacity(batches_max);
        Self { ring, lines: 0, commands: 0, batches, batches_max }
    }

    /// Whether any command may be pushed now.
    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        self.batches.len() < self.batches_max && self.ring.room() >= RECORD_LINES_MAX
    }

    /// Hands a command to the sequencer. The window must be open.
    #[inline]
    pub(crate) fn push(&mut self, command: &[Line]) {
        debug_assert!(self.batches.len() < self.batches_max, "the window is open");
        self.ring.push(command).expect("the window is open");
        self.lines += command.len();
        self.commands += 1;
        if self.commands.is_multiple_of(BATCH_COMMANDS) {
            self.batches.push_back(Awaits::Sequencer(self.lines));
        }
    }

    /// Forgets the batches that are answered. The gateway has read the event log up to `read`, and
    /// `committed` returns that log's commit position.
    #[inline]
    pub(crate) fn advance(
        &mut self,
        progress: &Progress,
        read: Position,
        committed: impl Fn() -> Position,
    ) {
        // A batch may pass several stages in one call.
        for batch in &mut self.batches {
            // The sequencer has taken all lines that were pushed and no longer wait in the ring.
            if let Awaits::Sequencer(lines) = *batch
                && lines + self.ring.waiting() <= self.lines
            {
                *batch = Awaits::Engine(progress.sequenced.get());
            }
            if let Awaits::Engine(index) = *batch
                && index <= progress.applied.get()
            {
                // Read after `applied`, so that the position includes the events of that frame.
                *batch = Awaits::Gateway(committed());
            }
        }
        while matches!(self.batches.front(), Some(&Awaits::Gateway(end)) if end <= read) {
            self.batches.pop_front();
        }
    }

    /// Forgets all batches: a node that no longer leads may never apply them.
    pub(crate) fn clear(&mut self) {
        self.batches.clear();
    }

    /// Lines that the sequencer has not taken yet.
    pub(crate) fn ring_lines(&self) -> usize {
        self.ring.waiting()
    }
}

#[cfg(test)]
mod tests {
    use rialto_runtime::ring::ring;

    use super::*;

    #[test]
    fn more_commands_may_be_unanswered_if_commits_wait_for_a_disk() {
        let mut command = Line::ZERO;
        command.0[1] = 1;
        for (durability, expected) in [(Durability::Memory, 2_048), (Durability::Disk, 8_192)] {
            let (producer, _sequencer) = ring(16_384, RECORD_LINES_MAX);
            let mut window = Window::new(producer, durability);
            while window.is_open() {
                window.push(&[command]);
            }
            assert_eq!(window.commands, expected);
        }
    }
}
