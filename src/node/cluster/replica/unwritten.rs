//! The first commands that only this process knows, such as a founder's market. They take many
//! frames, so a leader that loses its lead among them writes the rest in its next term.

use rialto_consensus::FrameLog;
use rialto_protocol::types::command::Put;
use rialto_protocol::types::{Line, PutAction, Record as _, split_record};

#[derive(Debug)]
pub(super) struct Unwritten {
    /// They follow the start of `term`, from the frame `index` on.
    pub(super) commands: Vec<Line>,
    pub(super) term: u32,
    pub(super) index: u64,
}

impl Unwritten {
    /// The commands that `log` lacks up to the frame `last`. A row of which it has only some parts
    /// is among them as a whole, because the start of a term drops those parts.
    pub(super) fn rest(&self, log: &impl FrameLog, last: u64) -> &[Line] {
        if self.index <= log.base().0 {
            return &[];
        }
        let frames = (self.index..=last).map_while(|at| log.header(at));
        let written = frames.take_while(|it| it.term == self.term).flat_map(|it| 0..it.count);
        let (mut rest, mut unfinished) = (&self.commands[..], &self.commands[..]);
        for _ in written.skip(1) {
            let Ok((command, after)) = split_record(rest) else { break };
            rest = after;
            if Put::view(command).is_none_or(|put| put.action != PutAction::Part.byte()) {
                unfinished = rest;
            }
        }
        unfinished
    }
}
