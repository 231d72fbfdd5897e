//! All balances at the end of a day as an engine has them, independent of the reporter's sums.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::path::Path;

use rialto_engine::{ApplyError, Engine, IndexSeed};
use rialto_event_store::venue_limits;
use rialto_event_store::{Frame, Reader, Snapshots};
use rialto_protocol::types::{AccountId, FrameHeader, FrameSink, Line, split_record};

use crate::ReportError;
use crate::batch::columns_of;
use crate::days::Day;
use crate::extract::Extractor;
use crate::source::{Places, Source};

/// Balances by account, currency and instrument.
pub(super) type Balances = BTreeMap<[i64; 3], i64>;

/// All balances at the end of a day that are not zero.
///
/// Replays from the newest snapshot before the day's end that the node keeps beside its logs, or
/// from the first command. A node keeps only two snapshots, so there may be neither. If that
/// would replay earlier days too, the balances that the next day's start states are preferred.
pub(super) fn balances(places: Places<'_>, day: &Day) -> Result<Balances, ReportError> {
    let path = places.logs.join("commands");
    let mut commands = Reader::open(&path)?;
    let wrong = |what: String| ReportError::Engine { path: path.clone(), what };
    let of_the_day = from_snapshot(places.logs, &mut commands, day.before.1..=day.end.1);
    if of_the_day.is_none()
        && day.number > 1
        && let Ok(Some((balances, true))) = stated_after(places, day, None)
    {
        return Ok(balances);
    }
    let snapshot =
        of_the_day.or_else(|| from_snapshot(places.logs, &mut commands, 0..=day.before.1));
    let mut engine = match snapshot {
        Some(engine) => engine,
        None if commands.beginning().next_sequence > 1 => {
            let later = from_snapshot(places.logs, &mut commands, 0..=u64::MAX);
            let what = "its first commands were removed, and snapshots/ beside it has no snapshot; \
                        reconcile again when the next day has begun";
            return Ok(stated_after(places, day, later)?.ok_or_else(|| wrong(what.to_owned()))?.0);
        }
        None => {
            let limits = venue_limits(&mut commands.clone())?;
            let limits = limits.ok_or_else(|| wrong("it has no limits of the venue".to_owned()))?;
            Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES]))
        }
    };
    while let Some(frame) = commands.next_frame()? {
        let Some((header, payload)) = up_to(&frame, day.end.1) else { break };
        engine.apply(&header, payload, &mut Nowhere).map_err(|error| match error {
            ApplyError::Command(error) => wrong(error.to_string()),
            ApplyError::Sink(never) => match never {},
        })?;
    }
    Ok(balances_of(&engine))
}

/// The balances at the end of a day, from what the node's engine stated afterwards: each balance
/// that a transfer or a split changed, and at the start of the next day all of them. Until that day
/// begins, the others are those of the `later` engine. `None` if there is neither. Also says
/// whether the log goes on after that start, which is then certainly whole.
fn stated_after(
    places: Places<'_>,
    day: &Day,
    later: Option<Engine>,
) -> Result<Option<(Balances, bool)>, ReportError> {
    let next = day.number.cast_unsigned() + 1;
    let mut source = Source::after(places, day.end)?;
    let mut extractor = Extractor::new(next, AccountId::NONE);
    let mut is_whole = false;
    while !is_whole && extractor.day == next {
        extractor.batch.clear_events();
        if !source.take(&mut extractor, places)? {
            break;
        }
        // All events of a command have one time.
        is_whole = extractor.batch.days.get(&next).is_some_and(|it| it.start_time < source.taken.1);
    }
    let mut balances = match later {
        _ if extractor.batch.days.contains_key(&next) => Balances::new(),
        Some(engine) => balances_of(&engine),
        None => return Ok(None),
    };
    for row in extractor.batch.balances().filter(|row| row.day == next) {
        let key = [row.account.0.into(), row.currency.0.into(), row.instrument.0.into()];
        balances.insert(key, row.opening);
    }
    balances.retain(|_, total| *total != 0);
    Ok(Some((balances, is_whole)))
}

fn balances_of(engine: &Engine) -> Balances {
    let manager = engine.order_manager();
    let balances = manager.wallet.balances().iter().filter(|balance| balance.total != 0);
    let balances = balances.map(|balance| {
        let account = manager.accounts.get(balance.account).map_or(0, |account| account.id.0);
        let (currency, instrument) = columns_of(balance.asset);
        ([account.into(), currency.0.into(), instrument.0.into()], balance.total)
    });
    balances.collect()
}

/// The engine of the newest snapshot whose last command is in `last`. Moves `commands` to the
/// position of the snapshot.
fn from_snapshot(logs: &Path, commands: &mut Reader, last: RangeInclusive<u64>) -> Option<Engine> {
    let files = Snapshots::new(&logs.join("snapshots")).newest_first().ok()?;
    files.iter().find_map(|file| {
        let end = Snapshots::mark(file).ok()?.commands;
        if !last.contains(&end.next_sequence.saturating_sub(1)) {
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
    // Frames of consensus hold no commands, and one may follow the frame that was cut.
    let wanted = last.checked_sub(header.first_sequence)? + 1;
    let count = u16::try_from(wanted).unwrap_or(u16::MAX);
    if count >= header.count {
        return Some((*header, payload));
    }
    let mut rest = payload;
    for _ in 0..count {
        (_, rest) = split_record(rest).ok()?;
    }
    Some((FrameHeader { count, ..*header }, &payload[..payload.len() - rest.len()]))
}

/// Discards the events of the engine.
struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
