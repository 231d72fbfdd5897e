//! Reads the definitions in a node's event log.

use std::collections::BTreeSet;

use rialto_config::Config;
use rialto_config::market::Defined;
use rialto_event_store::Reader;
use rialto_protocol::types::AccountId;
use rialto_protocol::types::event::LogEvent;

use crate::CliError;

/// Skips the order flow, so that a command takes no longer in the afternoon.
pub(super) fn read_defined(config: &Config) -> Result<Defined, CliError> {
    Reader::open(&config.logs().events())?.despite_retention(|events| {
        let beginning = events.beginning();
        let is_late = beginning.next_sequence > 1;
        let mut defined = if is_late { Defined::late() } else { Defined::default() };
        events.seek(beginning.end)?;
        events.read_rare(events.committed(), &mut |record| {
            // This version has no definitions to compare with the events of later ones.
            if let Ok(event) = LogEvent::parse(record.lines) {
                defined.learn_logged(&event);
            }
        })?;
        Ok(defined)
    })
}

/// Adds which of these accounts have traded. If one has not, this reads the whole log.
pub(super) fn learn_trades(
    config: &Config,
    mut accounts: BTreeSet<AccountId>,
    defined: &mut Defined,
) -> Result<(), CliError> {
    let mut events = Reader::open(&config.logs().events())?;
    while !accounts.is_empty()
        && let Some(frame) = events.next_frame()?
    {
        for record in frame.records() {
            if let Ok(event @ LogEvent::Executed(fill)) = LogEvent::parse(record?.lines)
                && accounts.remove(&fill.account)
            {
                defined.learn_logged(&event);
            }
        }
    }
    Ok(())
}
