//! Finds how much of a market an earlier process has written, by comparing the log with the market
//! command by command.
//!
//! Only a log that has nothing but the beginning of this very market is continued. So no command is
//! applied twice, and the ports in the log have the secrets that this process will hand over.

use rialto_consensus::FrameLog;
use rialto_protocol::types::command::{
    ActivateVersion, CommandHeader, DayStart, Put, StateHash, TermStart, Tick,
};
use rialto_protocol::types::{Line, Nanos, PutAction, Record, split_record};

use crate::startup::first_commands::lowered;

/// How much of a market a log has.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::cluster) enum Logged {
    Nothing,
    /// The log has the beginning, and lacks these commands.
    AllBut(Vec<Line>),
    All,
    /// The log has other commands, or cannot be read.
    Other,
}

impl Logged {
    pub(in crate::cluster) fn of(market: &[Line], log: &impl FrameLog) -> Self {
        let (last_deleted, _) = log.base();
        if last_deleted > 0 {
            // Frames are deleted only after a trading day has started.
            return Self::All;
        }
        // The frames of elections and of changes of members have no commands.
        let has_commands = |index: &u64| log.header(*index).is_none_or(|frame| frame.count > 0);
        let frames = (1..=log.chain().index).filter(has_commands);
        Self::in_payloads(market, frames.map(|index| log.payload(index)))
    }

    /// `payloads` has `None` for a frame that cannot be read.
    fn in_payloads<'a>(
        market: &[Line],
        payloads: impl Iterator<Item = Option<&'a [Line]>> + Clone,
    ) -> Self {
        // The commands that were not found yet, and those that have not taken effect. They differ
        // in the middle of a row.
        let mut unmatched = market;
        let mut missing = market;
        for payload in payloads.clone() {
            let Some(mut payload) = payload else { return Self::Other };
            while let Ok((logged, rest_of_frame)) = split_record(payload) {
                payload = rest_of_frame;
                if view_as::<TermStart>(logged).is_some() {
                    // It drops the parts of an unfinished row.
                    unmatched = missing;
                    continue;
                }
                if view_as::<Tick>(logged).is_some() || view_as::<StateHash>(logged).is_some() {
                    continue;
                }
                let Ok((own, rest_of_market)) = split_record(unmatched) else { return Self::All };
                if let Some(version) = earlier_version(logged, own) {
                    return Self::in_payloads(&lowered(market, version), payloads);
                }
                if !is_same(logged, own) {
                    return Self::Other;
                }
                unmatched = rest_of_market;
                if !continues_in_next(own) {
                    missing = unmatched;
                }
            }
        }
        if missing.is_empty() {
            Self::All
        } else if missing.len() == market.len() {
            Self::Nothing
        } else {
            Self::AllBut(missing.to_vec())
        }
    }
}

/// The command, if it is of the kind `T`.
fn view_as<T: Record>(command: &[Line]) -> Option<&T> {
    let header = CommandHeader::view(command)?;
    if header.kind == T::KIND { T::view(command) } else { None }
}

/// Whether `command` is a part of a row that takes effect only with its last part.
pub(super) fn continues_in_next(command: &[Line]) -> bool {
    view_as::<Put>(command).is_some_and(|put| put.action == PutAction::Part.byte())
}

/// The log's version of the rules, if it was lowered for a host with an earlier release.
fn earlier_version(logged: &[Line], own: &[Line]) -> Option<u32> {
    let version = view_as::<ActivateVersion>(logged)?.version;
    (version < view_as::<ActivateVersion>(own)?.version).then_some(version)
}

/// Whether two commands are the same but for what each start makes anew.
fn is_same(logged: &[Line], own: &[Line]) -> bool {
    if view_as::<DayStart>(logged).is_some() && view_as::<DayStart>(own).is_some() {
        // Each start takes today's date and a new session id.
        return true;
    }
    if let Some(logged) = view_as::<ActivateVersion>(logged)
        && let Some(own) = view_as::<ActivateVersion>(own)
    {
        // Each leader states its own feed.
        return logged.version == own.version;
    }
    if let Some(logged) = view_as::<Put>(logged)
        && let Some(own) = view_as::<Put>(own)
    {
        // Values are sealed with a random nonce, and the identity of the exchange is random.
        return logged.table == own.table
            && logged.offset == own.offset
            && logged.action == own.action
            && key_in(logged) == key_in(own);
    }
    without_time(logged) == without_time(own)
}

/// The bytes of a row's key that are in this part.
fn key_in(part: &Put) -> &[u8] {
    let bytes = usize::from(part.key_bytes).saturating_sub(part.offset.into());
    &part.data[..bytes.min(Put::DATA_BYTES)]
}

fn without_time(command: &[Line]) -> Vec<Line> {
    let mut command = command.to_vec();
    if let Some(header) = CommandHeader::view_mut(&mut command) {
        header.receive_time = Nanos::ZERO;
    }
    command
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_config::market::Market;
    use rialto_config::secrets::PortSecrets;
    use rialto_engine::{Capacity, MEMORY_SEGMENT_BYTES, VERSION_MAX};
    use rialto_protocol::types::{ClusterKey, SessionId, Table};
    use zerocopy::FromZeros as _;

    use super::*;
    use crate::startup::days::first_day;
    use crate::startup::first_commands::first_commands;

    fn market_file() -> Market {
        Market::load(
            &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../hwconfig/market-small.toml"),
        )
        .unwrap()
    }

    fn new_secrets() -> PortSecrets {
        PortSecrets::generate(market_file().port_names()).unwrap()
    }

    /// The first commands of a node that starts on this day. They have a row of three parts, whose
    /// value differs from start to start.
    fn first_commands_on(day: u8, secrets: &PortSecrets) -> Vec<Line> {
        let now = Nanos::from_secs(1_800_000_000 + u64::from(day) * 86_400);
        let key = ClusterKey::new([7; ClusterKey::BYTES]);
        let row = Put::parts(Table::FACTS, b"key", PutAction::Store, Put::ANY, &[day; 300]);
        let mut market: Vec<_> = row.iter().flat_map(Put::lines).copied().collect();
        market.extend(market_file().commands(&key, secrets, now).concat());
        let limits = Capacity::SMALL.limits(MEMORY_SEGMENT_BYTES);
        first_commands(&limits, Some(4), &market, &first_day(&market, now, SessionId::BLANK))
    }

    fn commands(mut lines: &[Line]) -> Vec<&[Line]> {
        let mut commands = Vec::new();
        while let Ok((command, rest)) = split_record(lines) {
            commands.push(command);
            lines = rest;
        }
        commands
    }

    /// How much of `market` is in a log with these terms.
    fn logged(market: &[Line], terms: &[&[&[Line]]]) -> Logged {
        let header = CommandHeader::internal::<TermStart>(Nanos::ZERO);
        let start = TermStart { header, ..TermStart::new_zeroed() };
        let frames: Vec<_> =
            terms.iter().map(|term| [start.lines(), &term.concat()].concat()).collect();
        Logged::in_payloads(market, frames.iter().map(|frame| Some(frame.as_slice())))
    }

    #[test]
    fn a_later_start_continues_after_any_command_and_repeats_only_an_unfinished_row() {
        let secrets = new_secrets();
        let first = first_commands_on(1, &secrets);
        let second = first_commands_on(2, &secrets);
        let written = commands(&first);
        assert_eq!(logged(&second, &[&[]]), Logged::Nothing);
        for count in 1..written.len() {
            // The row follows the limits and the version.
            let next = if (2..5).contains(&count) { 2 } else { count };
            let rest = &commands(&second)[next..];
            assert_eq!(logged(&second, &[&written[..count]]), Logged::AllBut(rest.concat()));
            assert_eq!(logged(&first, &[&written[..count], rest]), Logged::All);
        }
    }

    #[test]
    fn a_log_whose_ports_have_other_secrets_or_that_is_unreadable_is_not_continued() {
        let first = first_commands_on(1, &new_secrets());
        let second = first_commands_on(1, &new_secrets());
        let written = commands(&first);
        assert_eq!(logged(&second, &[&written[..written.len() - 1]]), Logged::Other);
        let damaged = [Some(written[0]), None];
        assert_eq!(Logged::in_payloads(&first, damaged.into_iter()), Logged::Other);
    }

    #[test]
    fn a_log_that_began_with_earlier_rules_is_continued_with_them() {
        let market = first_commands_on(1, &new_secrets());
        let earlier = lowered(&market, VERSION_MAX - 1);
        let earlier = commands(&earlier);
        assert_eq!(earlier.len(), commands(&market).len(), "the registry's rows stay too");
        let (written, rest) = earlier.split_at(2);
        assert_eq!(logged(&market, &[written]), Logged::AllBut(rest.concat()));
    }
}
