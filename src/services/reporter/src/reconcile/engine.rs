//! All balances at the end of a day, from an engine that replays the commands.

use std::convert::Infallible;
use std::path::Path;

use rialto_engine::{ApplyError, Engine, IndexSeed};
use rialto_event_store::venue_limits;
use rialto_event_store::{Frame, Reader, Snapshots};
use rialto_protocol::types::{FrameHeader, FrameSink, Line, split_record};

use crate::ReportError;
use crate::batch::columns_of;

/// The balance of a currency or an instrument of an account.
#[derive(Clone, Copy, Debug)]
pub(super) struct EngineBalance {
    pub(super) account: i64,
    pub(super) currency: i64,
    pub(super) instrument: i64,
    pub(super) total: i64,
}

/// All balances after the command `last` that are not zero, sorted by account, currency and
/// instrument.
///
/// Replays from the newest snapshot before `last` that the node keeps beside its logs, or from the
/// first command.
pub(super) fn balances(logs: &Path, last: u64) -> Result<Vec<EngineBalance>, ReportError> {
    let path = logs.join("commands");
    let mut commands = Reader::open(&path)?;
    let wrong = |what: String| ReportError::Engine { path: path.clone(), what };
    let mut engine = match from_snapshot(logs, &mut commands, last) {
        Some(engine) => engine,
        None if commands.beginning().next_sequence > 1 => {
            return Err(wrong(
                "its first commands were removed, and no snapshot is old enough".to_owned(),
            ));
        }
        None => {
            let limits = venue_limits(&mut commands.clone())?;
            let limits = limits.ok_or_else(|| wrong("it has no limits of the venue".to_owned()))?;
            Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES]))
        }
    };
    while let Some(frame) = commands.next_frame()? {
        let Some((header, payload)) = up_to(&frame, last) else { break };
        engine.apply(&header, payload, &mut Nowhere).map_err(|error| match error {
            ApplyError::Command(error) => wrong(error.to_string()),
            ApplyError::Sink(never) => match never {},
        })?;
    }
    let manager = engine.order_manager();
    let balances = manager.wallet.balances().iter().filter(|balance| balance.total != 0);
    let mut balances: Vec<_> = balances
        .map(|balance| {
            let account = manager.accounts.get(balance.account).map_or(0, |account| account.id.0);
            let (currency, instrument) = columns_of(balance.asset);
            EngineBalance {
                account: account.into(),
                currency: currency.0.into(),
                instrument: instrument.0.into(),
                total: balance.total,
            }
        })
        .collect();
    balances.sort_by_key(|balance| (balance.account, balance.currency, balance.instrument));
    Ok(balances)
}

/// The engine of the newest snapshot that has no command after `last`. Moves `commands` to the
/// position of the snapshot.
fn from_snapshot(logs: &Path, commands: &mut Reader, last: u64) -> Option<Engine> {
    let files = Snapshots::new(&logs.join("snapshots")).newest_first().ok()?;
    files.iter().find_map(|file| {
        let end = Snapshots::mark(file).ok()?.commands;
        if end.next_sequence > last + 1 {
            return None;
        }
        // If a snapshot is damaged or of another log, an older one serves as well.
        commands.has_passed(&end).ok()?;
        let (_, content) = Snapshots::load(file).ok()?;
        let limits = Engine::limits_of_snapshot(&content).ok()?;
        let seed = IndexSeed::new([0; IndexSeed::BYTES]);
        let engine = Engine::from_snapshot(&content, &limits, seed).ok()?;
        commands.seek(end.end).ok()?;
        Some(engine)
    })
}

/// The part of a frame up to the command `last`; `None` if the frame begins after it.
fn up_to<'a>(frame: &Frame<'a>, last: u64) -> Option<(FrameHeader, &'a [Line])> {
    let Frame { header, payload } = *frame;
    let wanted = (last + 1).saturating_sub(header.first_sequence);
    let count = u16::try_from(wanted).unwrap_or(u16::MAX);
    if count >= header.count {
        return Some((*header, payload));
    }
    let mut rest = payload;
    for _ in 0..count {
        (_, rest) = split_record(rest).ok()?;
    }
    (count > 0)
        .then_some((FrameHeader { count, ..*header }, &payload[..payload.len() - rest.len()]))
}

/// Discards the events of the engine.
struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
