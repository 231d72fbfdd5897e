//! The commands with which a log begins, and whether a log has them all.

use rialto_config::Config;
use rialto_config::venue::Venue;
use rialto_engine::VERSION_MAX;
use rialto_event_store::{Reader, StoreError, is_blank_log};
use rialto_protocol::types::command::{
    ActivateVersion, Command, CommandHeader, DayStart, VenueLimits,
};
use rialto_protocol::types::{Line, Nanos, Record as _, split_record};
use rialto_restart::lacks_beginning;
use zerocopy::FromZeros as _;

use crate::NodeError;

/// The first commands of a log: its limits, the newest version of the rules, the market and the
/// first day.
pub(crate) fn first_commands(
    limits: &VenueLimits,
    feed_decimals: Option<u8>,
    market: &[Line],
    day: &DayStart,
) -> Vec<Line> {
    let activate = activation(VERSION_MAX).with_feed(feed_decimals);
    [limits.lines(), activate.lines(), market, day.lines()].concat()
}

/// The commands of [`first_commands`] for nodes that know only an earlier `version`. Every
/// release that can be in a cluster with this one has all kinds of command.
pub(crate) fn lowered(mut first: &[Line], version: u32) -> Vec<Line> {
    let mut commands = Vec::new();
    while let Ok((command, rest)) = split_record(first) {
        if let Ok(Command::ActivateVersion(_)) = Command::parse(command) {
            commands.extend_from_slice(activation(version).lines());
        } else {
            commands.extend_from_slice(command);
        }
        first = rest;
    }
    commands
}

/// The decimals of the node's feed, which it states in the log when it leads.
pub(crate) fn feed_decimals(config: &Config) -> Option<u8> {
    config.service().map(|service| service.feed.price_decimals)
}

/// The least time that every port has to log in again after an election or a restart.
///
/// Without a service address nobody resets the connections of a host that has died in silence. A
/// usual SoupBinTCP client then gives up only after 15 s.
pub(crate) fn term_grace_ms(config: &Config) -> u32 {
    if config.venue().is_some_and(Venue::needs_list_of_hosts) { 20_000 } else { 10_000 }
}

/// The command that activates a version of the rules.
pub(crate) fn activation(version: u32) -> ActivateVersion {
    let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
    ActivateVersion { header, version, ..ActivateVersion::new_zeroed() }
}

/// Whether the command log of a stopped node has the start of a trading day, and therefore its
/// whole market.
///
/// # Errors
/// The command log cannot be read.
pub fn has_begun(config: &Config) -> Result<bool, NodeError> {
    let commands = config.logs().commands();
    if is_blank_log(&commands)? {
        return Ok(false);
    }
    match Reader::open(&commands) {
        // The start repairs it, or names the remedy.
        Err(StoreError::Damaged { .. }) => Ok(true),
        log => holds_a_day(&mut log?),
    }
}

/// Whether the log has the start of a trading day. The market's commands come before it, so they
/// are complete.
pub(crate) fn holds_a_day(commands: &mut Reader) -> Result<bool, NodeError> {
    if lacks_beginning(commands) {
        // Segments are retired only after a trading day has started.
        return Ok(true);
    }
    loop {
        let frame = match commands.next_frame() {
            // A damaged log must never pass for one that can be discarded.
            Err(StoreError::Unreadable { .. }) => return Ok(true),
            frame => frame?,
        };
        let Some(frame) = frame else { return Ok(false) };
        let mut records = frame.records().map_while(Result::ok);
        if records.any(|record| matches!(Command::parse(record.lines), Ok(Command::DayStart(_)))) {
            return Ok(true);
        }
    }
}
