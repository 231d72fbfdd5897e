//! Reads a venue's marks at startup, and follows them in the log afterwards.
//!
//! A journal without a mark is that of a separate gateway. It is adopted: its first mark is made
//! from it, so that the broker's numbers continue on any host.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_control_plane::registry::{Expect, Grant, Registry, Table, Write};
use rialto_event_store::{Identity, LogTail};
use rialto_protocol::types::Line;
use rialto_runtime::sync::lock;

use super::keeper::Host;
use super::mark::{Mark, Notice, Point, Token};
use super::seat::{GenerationRow, MarkRow, Seat};
use super::tenure::{IntactJournal, RESERVE};
use crate::Failure;
use crate::journal::NextOut;
use crate::log_follower::Exit;
use crate::recovery::{self, StoredCursor, before_day};
use crate::session::{Session, now};

/// An adopted session can be taken over if its broker lacks at most this many messages.
const ADOPTED_MESSAGES_MAX: u64 = 1_000;
const ADOPTION_RETRY: Duration = Duration::from_millis(200);

fn failure(error: impl Display) -> Failure {
    Failure::Other(error.to_string())
}

/// The rows that concern the gateway, in the order of the log.
#[derive(Debug)]
pub(crate) struct Rows(Registry);

impl Default for Rows {
    fn default() -> Self {
        Self(Registry::of_tables(Grant::none(), &[Table::EXCHANGE, Table::FIX_MARKS]))
    }
}

impl Rows {
    /// Takes an event's record. Returns the generation if the record has it.
    pub(crate) fn learn<'a>(
        &mut self,
        record: &[Line],
        mut sessions: impl Iterator<Item = &'a Arc<Session>>,
    ) -> Option<u64> {
        let change = self.0.learn(record)?;
        if change.table == Table::EXCHANGE && change.key == Identity::ROW {
            let Identity { generation, .. } = self.0.value(&change).ok()??;
            for seat in sessions.flat_map(|session| &session.seat) {
                seat.on_generation(generation, change.version);
            }
            return Some(generation);
        }
        if change.table == Table::FIX_MARKS
            && let Some(session) = sessions.find(|s| s.settings.comp_id.as_str() == change.key)
            && let Some(seat) = &session.seat
        {
            match self.0.value(&change) {
                Ok(Some(mark)) => session.on_mark(seat, change.version, mark),
                Ok(None) => {}
                Err(error) => seat.host.exit(failure(error).into()),
            }
        }
        None
    }
}

impl Host {
    /// Gives each session its mark, and the event after which it must keep its reports. `stored`
    /// is what the cursor file in `state` said at startup.
    pub(crate) fn prepare(
        &self,
        tail: &mut LogTail,
        state: &Path,
        stored: StoredCursor,
        sessions: &[Arc<Session>],
        stop: &AtomicBool,
    ) -> Result<(), Exit> {
        let read = || self.plane.rows().map_err(failure);
        let mut registry = read()?;
        let seats =
            || sessions.iter().filter_map(|session| Some((session, session.seat.as_ref()?)));
        let is_foreign = |session: &Session| {
            session.had_journal
                && session.seat.as_ref().is_some_and(|seat| !seat.has_token())
                && registry.version(Table::FIX_MARKS, session.settings.comp_id.as_str()).is_none()
        };
        let foreign: Vec<_> = seats().filter(|(session, _)| is_foreign(session)).collect();
        if !foreign.is_empty() {
            recovery::check(tail, state, stored, sessions, is_foreign, stop)?;
            let mut marks = Vec::new();
            for (session, _) in &foreign {
                marks.push(first_mark(session, generation_of(&registry)?.number)?);
            }
            registry = self.adopt(&foreign, &marks, registry, read, stop)?;
            for ((session, seat), mark) in foreign.iter().zip(marks) {
                let is_whole = session.journal.is_intact() && !stored.is_cache_lost;
                seat.write_token(is_whole.then_some(mark.token))?;
            }
        }
        let generation = generation_of(&registry)?;
        for (session, seat) in seats() {
            let key = session.settings.comp_id.as_str();
            let row = registry.get::<Mark>(Table::FIX_MARKS, key).map_err(failure)?;
            let start = match row.as_ref().map(|row| &row.value) {
                None => 0,
                Some(mark) if mark.generation == generation.number => {
                    mark.acknowledged().reported_event
                }
                Some(mark) => before_day(tail.events(), mark.acknowledged().reported_event, None)?,
            };
            let end = Point::new(session.journal.next_out()?.seq_num, session.journal.progress());
            let token = seat.read_token().filter(|_| session.journal.is_intact());
            session.lock_state().stand_by(start);
            seat.is_unmarked.store(row.is_none(), Ordering::Relaxed);
            let mut state = lock(&seat.state);
            state.generation = generation;
            state.start = start;
            state.journal = token.map(|token| IntactJournal { token, end });
            state.retired = row.as_ref().map_or(0, |_| tail.events().beginning().next_sequence);
            state.row = row.map(|row| MarkRow { version: row.version, mark: row.value });
        }
        Ok(())
    }

    /// Writes first marks until the log has one for each of these sessions, and returns its rows.
    fn adopt(
        &self,
        sessions: &[(&Arc<Session>, &Seat)],
        marks: &[Mark],
        mut registry: Registry,
        read: impl Fn() -> Result<Registry, Failure>,
        stop: &AtomicBool,
    ) -> Result<Registry, Exit> {
        let mut writer = self.writer();
        let mut last_error = String::new();
        let keys = sessions.iter().map(|(session, _)| session.settings.comp_id.as_str());
        loop {
            let lacking = keys.clone().zip(marks);
            let lacking =
                lacking.filter(|(key, _)| registry.version(Table::FIX_MARKS, key).is_none());
            let store = |(key, mark)| Write::store(Table::FIX_MARKS, key, Expect::Absent, mark);
            let batch: Vec<_> = lacking.map(store).collect();
            if batch.is_empty() {
                let keys: Vec<_> = keys.collect();
                tracing::info!("the sessions {} have moved into the venue", keys.join(", "));
                return Ok(registry);
            } else if stop.load(Ordering::Relaxed) {
                return Err(Exit::Requested);
            }
            for error in writer.write_all(&batch).into_iter().filter_map(Result::err) {
                if last_error != error.to_string() {
                    last_error = error.to_string();
                    tracing::warn!("cannot adopt a journal yet: {last_error}");
                }
            }
            thread::sleep(ADOPTION_RETRY);
            registry = read()?;
        }
    }
}

fn generation_of(registry: &Registry) -> Result<GenerationRow, Failure> {
    let row = registry.get::<Identity>(Table::EXCHANGE, Identity::ROW).map_err(failure)?;
    let row = row.map(|row| GenerationRow { version: row.version, number: row.value.generation });
    Ok(row.unwrap_or_default())
}

fn first_mark(session: &Session, generation: u64) -> Result<Mark, Failure> {
    let journal = &session.journal;
    let NextOut { seq_num: next, is_reset_owed } = journal.next_out()?;
    let end = Point::new(next, journal.progress());
    let oldest = journal.point_from(next.saturating_sub(ADOPTED_MESSAGES_MAX))?.unwrap_or(end);
    Ok(Mark {
        token: Token { owner: now().0, resets: 0 },
        serial: 1,
        generation,
        // The separate gateway may have sent more than its journal has, if its host has crashed.
        limit: next + RESERVE,
        points: if is_reset_owed {
            [Point::first(end.reported_event); 3]
        } else {
            [oldest, oldest, end]
        },
        is_recovering: false,
        is_reset_owed,
        notice: journal.notice().map(|_| Notice::Missing),
    })
}
