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

use super::{LogFollower, MarketState, day_since, time_of_event};
use crate::Failure;
use crate::checkpoint::{self, Resumed};
use crate::execution_reports::{Parts, Port, ReportBuilder, Role, SavedState};
use crate::gateway::Options;
use crate::market_data::BookFollower;
use crate::recovery::CursorFile;
use crate::session::{FirstReports, Session};

#[derive(Clone, Debug)]
pub(crate) struct Followers {
    pub(crate) order_entry: Arc<LogFollower>,
    /// `None` if no session can be a drop copy.
    pub(crate) drop_copy: Option<Arc<LogFollower>>,
}

/// What the followers of some sessions are opened with.
#[derive(Clone, Copy)]
pub(crate) struct Opening<'a> {
    pub(crate) options: &'a Options,
    pub(crate) cursor_file: &'a Arc<CursorFile>,
    pub(crate) sessions: &'a [Arc<Session>],
    /// Whether the gateway is starting. The followers of a reload have no checkpoints.
    pub(crate) is_startup: bool,
}

/// Tells sessions of their ports, whose kind decides their follower.
struct PortKinds<'a>(&'a [Arc<Session>]);

impl OrderSide for PortKinds<'_> {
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

impl PortKinds<'_> {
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

impl MarketState {
    fn open(role: Role, tail: &LogTail, opening: Opening<'_>) -> Result<Self, Failure> {
        let Opening { options, sessions, is_startup, .. } = opening;
        let mut directory = options.state.clone();
        let mut reader_name = "fix";
        if role.is_drop_copy() {
            directory.push("drop-copies");
            reader_name = "fix_copies";
        }
        fs::create_dir_all(&directory)?;
        let Resumed { mut follower, saved } = if is_startup {
            checkpoint::resume(tail.events(), &directory, &role, sessions)?
        } else {
            let follower = Follower::of_orders(day_since(tail.events(), Nanos::MAX)?);
            Resumed { follower, saved: None }
        };
        let mut reports = ReportBuilder::new(Parts {
            saved: saved.unwrap_or_else(|| SavedState::new(directory.clone())),
            role,
            sessions: sessions.to_vec(),
            commands: tail.commands(),
            spill_directory: directory,
        });
        if is_startup {
            reports.saved.orders.ledger.remove_leftovers();
        }
        if reports.saved.log.sequence == 0 {
            go_back(&mut follower, &reports)?;
        }
        let log = follower.events();
        let last_day = log.last_day(Nanos::MAX).map_err(ViewError::from)?;
        let replay_end = log.committed();
        reports.set_replaying(log.position() < replay_end);
        let freshness = options.lags.reader(reader_name);
        Ok(Self { follower, reports, freshness, last_day, replay_end, defers_resends: false })
    }

    /// Reads the log to its end. A venue's gateway stops after a second, so that its brokers can
    /// cancel while it reads the rest of the day.
    fn replay(&mut self, books: &BookFollower, options: &Options) -> Result<(), ViewError> {
        let is_of_venue = options.host.is_some();
        let began = Instant::now();
        while self.apply_batch(books)? {
            let can_serve = self.reports.role.is_drop_copy() || self.has_last_day();
            if is_of_venue && can_serve && began.elapsed() > READER_LAG.duration() {
                break;
            }
        }
        // Events that were retired before the start are no gap here: `recovery` reports them.
        self.reports.take_gap();
        self.defers_resends = self.is_replaying();
        Ok(())
    }
}

/// Opens the followers and replays the log. Each follower needs a tail of its own.
pub(crate) fn open(mut tails: [LogTail; 2], opening: Opening<'_>) -> Result<Followers, Failure> {
    let Opening { options, cursor_file, sessions, is_startup } = opening;
    for tail in &mut tails {
        tail.first_state();
    }
    let [tail, drop_copy_tail] = tails;
    let candles = is_startup.then(|| options.state.join("candles"));
    let books = BookFollower::new(tail.events(), candles, options.lags.reader("fix_books"));
    let books = Arc::new(books);
    let served = || sessions.iter().filter(|session| !session.stands_by());
    // Before the replay, which moves the last reported event.
    let new: Vec<_> = served().filter(|session| session.last_reported().is_none()).collect();
    PortKinds(sessions).read(tail.events())?;

    // The drop copies are opened first, because their checkpoint may know the kinds of more ports.
    let mut drop_copy = None;
    if sessions.iter().any(|session| session.access.may_be_drop_copy()) {
        drop_copy = Some(MarketState::open(Role::drop_copy(), &tail, opening)?);
    }
    let mut order_entry = MarketState::open(Role::order_entry(), &tail, opening)?;
    for session in sessions {
        session.lock_state().outbox.remove_unused_file();
    }

    order_entry.replay(&books, options)?;
    if let Some(drop_copy) = &mut drop_copy {
        drop_copy.reports.share_details_of(&order_entry.reports);
        drop_copy.replay(&books, options)?;
    }
    let last_event = order_entry.reports.saved.log.sequence;
    cursor_file.cover(last_event, || order_entry.read_position().cursor())?;
    for session in new {
        let reports = &order_entry.reports;
        session.begin_reports(FirstReports {
            last_event,
            day_start: order_entry.day_start(),
            is_drop_copy: reports.orders_of(session).port.is_some_and(Port::is_drop_copy),
            is_journal_lost: !session.had_journal && reports.has_lost_journal(session),
        })?;
    }
    served().try_for_each(|session| session.recall_answers())?;

    let follower = |market: MarketState, mut tail: LogTail, order_entry| {
        market.freshness.note_log(tail.state());
        Arc::new(LogFollower {
            freshness: Arc::clone(&market.freshness),
            market: Mutex::new(market),
            priority: Priority::default(),
            tail: Mutex::new(tail),
            stalled_since: Mutex::new(None),
            cursor_file: Arc::clone(cursor_file),
            sessions: sessions.to_vec(),
            books: Arc::clone(&books),
            lags: options.lags.clone(),
            access: Arc::clone(&options.access),
            thread: OnceLock::new(),
            order_entry,
            drop_copy_thread: OnceLock::new(),
        })
    };
    let order_entry = follower(order_entry, tail, None);
    let drop_copy =
        drop_copy.map(|market| follower(market, drop_copy_tail, Some(Arc::clone(&order_entry))));
    Ok(Followers { order_entry, drop_copy })
}
