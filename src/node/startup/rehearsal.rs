//! Rehearsal of a new log's first commands: checks on a temporary engine that none is refused,
//! before the log exists.
//!
//! Otherwise the exchange could start with only a part of the market file's definitions.

use std::fmt::Write as _;

use rialto_engine::{ApplyError, CommandFrames, Engine, FrameList, IndexSeed};
use rialto_protocol::types::command::{Command, VenueLimits};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{FRAME_COMMANDS_MAX, Line, Nanos, Refusal, split_record};

use crate::NodeError;

/// Number of refusals that the error names. Further ones usually have the same cause.
const NAMED_MAX: usize = 5;

/// Checks that an engine with these limits accepts all `commands`, which follow one another without
/// gaps.
///
/// # Errors
/// [`NodeError::MarketRefused`] with the refused commands.
pub(crate) fn rehearse(
    limits: &VenueLimits,
    seed: IndexSeed,
    commands: &[Line],
    now: Nanos,
) -> Result<(), NodeError> {
    let mut engine = Engine::new(limits, seed);
    let mut frames = CommandFrames::new();
    let mut refused = Vec::new();
    let mut rest = commands;
    while !rest.is_empty() {
        let mut batch = Vec::new();
        while let Ok((command, remainder)) = split_record(rest)
            && batch.len() < FRAME_COMMANDS_MAX
        {
            frames.push_lines(command);
            batch.push(command);
            rest = remainder;
        }
        let (header, payload) = frames.seal(now);
        let mut events = FrameList::default();
        match engine.apply(&header, &payload, &mut events) {
            Ok(()) => {}
            Err(ApplyError::Command(error)) => return Err(error.into()),
            Err(ApplyError::Sink(never)) => match never {},
        }
        for (_, event) in events.records() {
            if let Ok(Event::Refused(event)) = Event::parse(event) {
                let command = batch[usize::from(event.header.cause)];
                refused.push((name(command), Refusal::from_byte(event.reason)));
            }
        }
    }
    if refused.is_empty() {
        return Ok(());
    }
    let mut text = String::new();
    for (command, reason) in refused.iter().take(NAMED_MAX) {
        let reason = reason.map_or("refused", Refusal::why);
        let separator = if text.is_empty() { "" } else { "; " };
        write!(text, "{separator}{command}: {reason}").expect("writing to a string cannot fail");
    }
    if refused.len() > NAMED_MAX {
        write!(text, "; and {} more", refused.len() - NAMED_MAX).expect("as above");
    }
    Err(NodeError::MarketRefused { refused: text })
}

/// The definition that a command makes, as the market file names it.
fn name(command: &[Line]) -> String {
    Command::parse(command).map_or_else(|error| error.to_string(), |command| command.subject())
}

#[cfg(test)]
mod tests {
    use rialto_engine::{Capacity, MEMORY_SEGMENT_BYTES};
    use rialto_protocol::types::command::{AccountOpen, CommandHeader, FirmDefine};
    use rialto_protocol::types::{AccountId, AccountStatus, FirmCode, Record};
    use zerocopy::FromZeros as _;

    use super::*;

    #[test]
    fn a_partly_refused_market_is_refused_with_the_definitions() {
        let limits = Capacity { accounts: 99, ..Capacity::SMALL }.limits(MEMORY_SEGMENT_BYTES);
        let firm = FirmCode::new("ALFA").unwrap();
        let define = FirmDefine {
            header: CommandHeader::internal::<FirmDefine>(Nanos::ZERO),
            code: firm,
            ..FirmDefine::new_zeroed()
        };
        let open = |account| AccountOpen {
            header: CommandHeader::internal::<AccountOpen>(Nanos::ZERO),
            account: AccountId(account),
            firm,
            status: AccountStatus::Approved.byte(),
            ..AccountOpen::new_zeroed()
        };
        let market = |accounts: u32| {
            let accounts = (1..=accounts).flat_map(|account| open(account).lines().to_vec());
            let definitions = [limits.lines(), define.lines()].concat();
            definitions.into_iter().chain(accounts).collect::<Vec<_>>()
        };
        let rehearse = |market: &[Line]| {
            rehearse(&limits, IndexSeed::new([0; 16]), market, Nanos::from_secs(1))
        };
        assert!(rehearse(&market(99)).is_ok());
        let error = rehearse(&market(101)).unwrap_err().to_string();
        assert!(error.contains("account 100: no room is left; account 101: no room"), "{error}");
        let twice = [market(1).as_slice(), define.lines()].concat();
        let error = rehearse(&twice).unwrap_err().to_string();
        assert!(error.contains("firm ALFA: already defined"), "{error}");
        let error = rehearse(&market(106)).unwrap_err().to_string();
        assert!(error.contains("; and 2 more"), "{error}");
    }
}
