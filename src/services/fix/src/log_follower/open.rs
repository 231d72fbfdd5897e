//! Opens the followers of some sessions, each at a checkpoint or at the first day that it needs.

use std::fs;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use parking_lot::Mutex;
use rialto_broker::priority::Priority;
use rialto_event_store::{LogRecord, LogTail, Reader};
use rialto_market_data::views::{Follower, OrderSide, ViewError};
use rialto_protocol::types::Nanos;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_runtime::deadlines::READER_LAG;

use super::{LogFollower, State, cursor_of, day_since, time_of_event};
use crate::execution_reports::{ReportBuilder, Role};
use crate::gateway::Options;
use crate::market_data::BookFollower;
use crate::recovery::CursorFile;
use crate::session::Session;
use crate::{Failure, checkpoint};

#[derive(Clone, Debug)]
pub(crate) struct Followers {
    pub(crate) orders: Arc<LogFollower>,
    /// `None` if no session can be a drop copy.
    pub(crate) copies: Option<Arc<LogFollower>>,
}

/// Tells sessions of their ports, whose kind decides their follower.
struct Ports<'a>(&'a [Arc<Session>]);

impl OrderSide for Ports<'_> {
    fn skips(&mut self, _: &EventHeader, _: &LogRecord<'_>) -> bool {
        true
    }

    fn apply(&mut self, event: &Event<'_>, _: &EventHeader, _: &LogRecord<'_>) {
        if let Event::PortDefined(port) = event
            && let Some(session) = self.0.iter().find(|it| it.settings.port == port.name.upper())
        {
            session.access.learn_kind(port);
        }
    }
}

impl Ports<'_> {
    /// Reads the start of the last day. A port that is defined later has no earlier reports, so its
    /// session can change followers then.
    fn read(mut self, log: Reader) -> Result<(), ViewError> {
        let mut follower = Follower::of_orders(day_since(log, Nanos::MAX)?);
        loop {
            let frame = follower.events().position();
            follower.follow_orders(frame.plus(1), &mut self)?;
            if !follower.view().is_starting() || follower.events().position() == frame {
                return Ok(());
            }
        }
    }
}

/// Takes a follower back from the last day to the first one with reports that a broker lacks.
fn go_back(follower: &mut Follower, reports: &ReportBuilder) -> Result<(), ViewError> {
    let log = follower.events().clone();
    // A bust can name an order of any session of the date.
    let before_date = log.last_date().map(|frame| frame.first_sequence - 1);
    let needed = reports.oldest_reported().into_iter().chain(before_date).min();
    let Some(last_reported) = needed else { return Ok(()) };
    let first = log.clone().next_frame()?.map(|frame| frame.header.first_sequence);
    if first.is_none_or(|first| first <= last_reported + 1) {
        return Ok(());
    }
    if last_reported + 1 < log.beginning().next_sequence {
        tracing::warn!(
            "reports are missing: the last reported event is {last_reported}, and the log no \
             longer has the events that follow it"
        );
    }
    let since = time_of_event(log.clone(), last_reported + 1)?;
    follower.begin_at(day_since(log, since)?.position())
}

impl State {
    fn open(
        role: Role,
        tail: &LogTail,
        (Options { state, lags, .. }, is_first): (&Options, bool),
        sessions: &[Arc<Session>],
    ) -> Result<Self, Failure> {
        let (name, directory) = match role {
            Role::Copies => ("fix_copies", state.join("drop-copies")),
            _ => ("fix", state.clone()),
        };
        fs::create_dir_all(&directory)?;
        let (mut follower, saved) = if is_first {
            checkpoint::resume(tail, &directory, sessions)?
        } else {
            (Follower::of_orders(day_since(tail.events(), Nanos::MAX)?), None)
        };
        let new = || ReportBuilder::new(role, sessions.to_vec(), tail.commands(), directory);
        let mut reports = saved.unwrap_or_else(new);
        if is_first {
            reports.ledger.remove_leftovers();
        }
        if reports.sequence == 0 {
            go_back(&mut follower, &reports)?;
        }
        let log = follower.events();
        let (last_day, replay_end) =
            (log.last_day(Nanos::MAX).map_err(ViewError::from)?, log.committed());
        reports.is_replaying = log.position() < replay_end;
        reports.throttle_stopped();
        let freshness = lags.reader(name);
        Ok(Self { follower, reports, freshness, last_day, replay_end, defers_resends: false })
    }

    /// Reads the log to its end. A venue's gateway stops after a second, so that its brokers can
    /// cancel while it reads the rest of the day.
    fn replay(&mut self, books: &BookFollower, is_of_venue: bool) -> Result<(), ViewError> {
        let began = Instant::now();
        while self.follow(books)? {
            let can_serve = self.reports.role == Role::Copies || self.has_last_day();
            if is_of_venue && can_serve && began.elapsed() > READER_LAG.duration() {
                break;
            }
        }
        // Events that were retired before the start are no gap here: `recovery` reports them.
        self.reports.has_gap = false;
        self.defers_resends = self.is_replaying();
        Ok(())
    }
}

/// Only the first followers, those of the start, have checkpoints. Each needs a tail of its own.
pub(crate) fn open(
    mut tails: [LogTail; 2],
    terms @ (options, is_first): (&Options, bool),
    cursor_file: &Arc<CursorFile>,
    sessions: &[Arc<Session>],
) -> Result<Followers, Failure> {
    for tail in &mut tails {
        tail.first_state();
    }
    let ([tail, second], lags) = (tails, &options.lags);
    let candles = is_first.then(|| options.state.join("candles"));
    let books = Arc::new(BookFollower::new(tail.events(), candles, lags.reader("fix_books")));
    let served = || sessions.iter().filter(|session| !session.stands_by());
    let new: Vec<_> = served().filter(|session| session.last_reported().is_none()).collect();
    Ports(sessions).read(tail.events())?;
    // First, because its checkpoint may know more drop copies.
    let has_copies = sessions.iter().any(|session| session.access.may_be_drop_copy());
    let mut copies =
        has_copies.then(|| State::open(Role::Copies, &tail, terms, sessions)).transpose()?;
    let mut orders = State::open(Role::Orders, &tail, terms, sessions)?;
    for session in sessions {
        session.session_state().outbox.remove_unused_file();
    }
    orders.replay(&books, options.host.is_some())?;
    if let Some(copies) = &mut copies {
        copies.reports.details = Arc::clone(&orders.reports.details);
        copies.replay(&books, options.host.is_some())?;
    }
    let (reports, day) = (&orders.reports, orders.day_start());
    cursor_file.cover(reports.sequence, || cursor_of(orders.place()))?;
    for session in new {
        let is_lost = !session.had_journal && reports.has_lost_journal(session);
        session.begin_at((reports.sequence, day), reports.port(session), is_lost)?;
    }
    served().try_for_each(|session| session.recall_answers())?;
    let follower = |state: State, mut tail: LogTail, ahead| {
        state.freshness.note_log(tail.state());
        Arc::new(LogFollower {
            freshness: Arc::clone(&state.freshness),
            state: Mutex::new(state),
            priority: Priority::default(),
            tail: Mutex::new(tail),
            stalled_since: Mutex::new(None),
            cursor_file: Arc::clone(cursor_file),
            sessions: sessions.to_vec(),
            books: Arc::clone(&books),
            lags: lags.clone(),
            access: Arc::clone(&options.access),
            thread: OnceLock::new(),
            ahead,
            trailing: OnceLock::new(),
        })
    };
    let orders = follower(orders, tail, None);
    let copies = copies.map(|state| follower(state, second, Some(Arc::clone(&orders))));
    Ok(Followers { orders, copies })
}
