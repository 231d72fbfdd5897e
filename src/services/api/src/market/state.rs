//! The state of the server's firm that is folded from the event log, and its replay at the start.

use std::path::PathBuf;
use std::sync::Arc;

use rialto_broker::ledger::{self, Answer, Ledger, Scope};
use rialto_broker::session::is_barrier;
use rialto_broker::trail::BATCH_BYTES;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::lags::Lags;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::freshness::Freshness;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::{Follower, Instrument, MarketView, OrderSide, ViewError};
use rialto_protocol::types::PortName;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};

use crate::market::books::{BookFollower, find};
use crate::market::fair_shares::PortLimits;
use crate::market::term::Term;
use crate::wire::error::ApiError;

/// Bytes of log that are applied under one write lock. During a backlog a cancel waits for so many.
const LOCKED_BYTES_MAX: u64 = BATCH_BYTES / 4;

/// The inputs of the market.
#[derive(Clone, Debug)]
pub(crate) struct MarketSettings {
    pub(crate) plane: ControlPlane,
    pub(crate) lags: Lags,
    /// The directory of the candles, the checkpoints and the spilled orders.
    pub(crate) directory: PathBuf,
    /// The order-entry port (login) that this server uses.
    pub(crate) port: Option<PortName>,
    /// Whether any client can authenticate, so that accounts must be tracked.
    pub(crate) tracks_accounts: bool,
    /// Whether the servers of other hosts use the same port while their nodes lead.
    pub(crate) shares_port: bool,
}

impl MarketSettings {
    /// The checkpoint of the [`State`].
    pub(super) fn checkpoint(&self) -> Checkpoint {
        let valid_for = format!("{:?}", (self.port, self.tracks_accounts));
        Checkpoint::new(self.directory.join("checkpoint"), valid_for)
    }
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) ledger: Ledger,
    pub(crate) books: Arc<BookFollower>,
    pub(crate) limits: PortLimits,
    /// `None` for a server with a port of its own.
    term: Option<Term>,
    /// The cluster's number of the last term whose start is in the log.
    pub(crate) logged_term: Option<u32>,
}

/// The effects of one batch of events on the pending requests.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// Whether more events were committed than the batch has applied.
    pub(super) has_backlog: bool,
    /// The number of this server's barriers that were answered.
    pub(super) barriers: usize,
    /// If a term began within the batch, the answers before its start.
    pub(super) answers_of_last_term: Option<Vec<Answer>>,
}

/// The contents of a checkpoint. They are borrowed when it is written, and owned when it is read.
#[derive(Serialize, Deserialize)]
struct Saved<L, P> {
    ledger: L,
    limits: P,
    logged_term: Option<u32>,
}

/// Applies the events of a batch to the parts of a [`State`].
struct Applier<'a> {
    ledger: &'a mut Ledger,
    limits: &'a mut PortLimits,
    term: &'a mut Option<Term>,
    logged_term: &'a mut Option<u32>,
    batch: Batch,
}

impl State {
    /// Replays the log to its end, from a checkpoint if there is one.
    pub(super) fn replay(
        settings: &MarketSettings,
        log: Reader,
        freshness: &Freshness,
    ) -> Result<Self, ViewError> {
        let books_freshness = settings.lags.reader("api_books");
        let (books, books_began) =
            BookFollower::replay(&log, &settings.directory, books_freshness)?;
        let objection = |saved: &Saved<Ledger, PortLimits>| saved.ledger.objection();
        let (mut follower, saved) = Follower::resume_orders(log, settings.checkpoint(), objection)?;
        let saved = if let Some(saved) = saved {
            saved
        } else {
            // The days that the server has missed have the former names of carried orders.
            let last_day = follower.events().position();
            follower.begin_at(books_began.map_or(last_day, |began| began.min(last_day)))?;
            let ledger = ledger_before(settings, follower.events(), freshness)?;
            Saved { ledger, limits: PortLimits::of_port(settings.port), logged_term: None }
        };
        saved.ledger.remove_leftovers();
        // The start counts as a new term, because this server's predecessor has used the port too.
        let first_term = Term::default().next(follower.view().time(), real_time());
        let mut state = Self {
            follower,
            ledger: saved.ledger,
            books: Arc::new(books),
            limits: saved.limits,
            term: settings.shares_port.then_some(first_term),
            logged_term: saved.logged_term,
        };
        loop {
            let batch = state.apply_batch(freshness)?;
            // No client is connected yet, and a whole day's notifications would take much memory.
            state.ledger.discard_notifications();
            state.checkpoint()?;
            if !batch.has_backlog {
                return Ok(state);
            }
        }
    }

    /// Applies the next events of the log. The changes of the last batch must be published by now,
    /// because a spill invalidates them.
    pub(super) fn apply_batch(&mut self, freshness: &Freshness) -> Result<Batch, ViewError> {
        let start = self.follower.events().position();
        let committed = self.follower.events().committed();
        if !self.view().is_starting() {
            self.ledger.spill(|_| true);
        }
        let mut applier = Applier {
            ledger: &mut self.ledger,
            limits: &mut self.limits,
            term: &mut self.term,
            logged_term: &mut self.logged_term,
            batch: Batch::default(),
        };
        self.follower.follow_orders(start.plus(LOCKED_BYTES_MAX), &mut applier)?;
        self.books.trail.lead(&self.follower);
        let log = self.follower.events();
        freshness.note_progress(log.position(), log.committed());
        Ok(Batch { has_backlog: log.position() < committed, ..applier.batch })
    }

    /// Writes a checkpoint if one is due. It needs no write lock, so requests go on meanwhile.
    pub(super) fn checkpoint(&self) -> Result<(), ViewError> {
        if self.follower.is_checkpoint_due() { self.save() } else { Ok(()) }
    }

    pub(super) fn save(&self) -> Result<(), ViewError> {
        let logged_term = self.logged_term;
        self.follower.checkpoint(&Saved { ledger: &self.ledger, limits: &self.limits, logged_term })
    }

    pub(crate) fn view(&self) -> &MarketView {
        self.follower.view()
    }

    /// The reader of the event log, after the last event that is applied.
    pub(crate) fn events(&self) -> &Reader {
        self.follower.events()
    }

    pub(crate) fn term(&self) -> Term {
        self.term.unwrap_or_default()
    }

    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_some_and(|day| day.is_over)
    }

    /// Looks up an instrument by the symbol in a request.
    pub(crate) fn find(&self, symbol: &str) -> Result<&Instrument, ApiError> {
        find(self.view(), symbol)
    }

    /// Whether the log lacks the start of the day, so that the state stays empty until the next.
    pub(super) fn lacks_day(&self) -> bool {
        self.view().day().is_none() && self.follower.events().beginning().next_sequence > 1
    }
}

impl OrderSide for Applier<'_> {
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        self.ledger.skips(header, record)
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        let time = record.header.time;
        if let Event::TermStarted(started) = event {
            *self.logged_term = Some(started.term);
            if let Some(term) = self.term {
                *term = term.next(time, real_time());
                self.batch.answers_of_last_term.get_or_insert_with(|| self.ledger.take_answers());
            }
        }
        Ledger::apply(self.ledger, event, header, record.sequence, time);
        self.limits.apply(event);
        if self.ledger.is_own_port(header.port) && is_barrier(event) {
            self.batch.barriers += 1;
        }
    }
}

/// A ledger with the date's sessions before the position of `next`, whose trades can be busted.
fn ledger_before(
    settings: &MarketSettings,
    next: &Reader,
    freshness: &Freshness,
) -> Result<Ledger, ViewError> {
    let mut ledger = Ledger::new(ledger::Settings {
        port: settings.port,
        tracks_accounts: settings.tracks_accounts,
        scope: Scope::Account,
        spill_directory: Some(settings.directory.clone()),
    });
    let end = next.position();
    let mut earlier = Follower::of_orders(next.clone());
    if settings.tracks_accounts
        && let Some(date) = next.last_date()
    {
        earlier.begin_at(date.start)?;
    }
    while earlier.events().position() < end {
        let batch_end = end.min(earlier.events().position().plus(BATCH_BYTES));
        earlier.follow_orders(batch_end, &mut ledger)?;
        ledger.discard_notifications();
        ledger.spill(|_| false);
        freshness.note_progress(earlier.events().position(), next.committed());
    }
    Ok(ledger)
}
