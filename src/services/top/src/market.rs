//! Statistics of the trading day by instrument and session. A background thread tails the node's
//! event log, so the node does no work for them.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use rialto_control_plane::ControlPlane;
use rialto_event_store::TailState;
use rialto_event_store::freshness::Freshness;
use rialto_market_data::views::{Follower, ViewError};
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{
    DownReason, FirmCode, InstrumentId, Nanos, PortId, PortKind, PortName, Price,
};
use rialto_runtime::sync::lock;

/// Frames applied per acquisition of the lock.
const FRAMES_MAX: usize = 64;
/// Poll interval of an idle log, and retry interval of an unreadable log.
const IDLE: Duration = Duration::from_millis(50);
const RETRY: Duration = Duration::from_secs(1);

/// Follows the event log until it is dropped.
#[derive(Debug)]
pub struct Market {
    state: Arc<Mutex<State>>,
    stop: Arc<AtomicBool>,
}

/// The market state derived from the event log.
#[derive(Debug, Default)]
pub struct State {
    /// Why the state is unavailable or incomplete; `None` if it is complete.
    pub lacks: Option<String>,
    /// Whether the thread is still catching up with the log.
    pub is_reading: bool,
    /// The instruments and their books; `None` while the log cannot be read.
    pub follower: Option<Follower>,
    /// Statistics since the start of the trading day.
    pub activity: Activity,
}

/// Statistics since the start of the trading day, by session and by instrument.
#[derive(Debug, Default)]
pub struct Activity {
    /// Indexed by port id.
    sessions: Vec<Session>,
    /// Indexed by instrument id.
    symbols: Vec<Traffic>,
}

/// Session state and statistics of a port (a login).
#[derive(Clone, Debug, Default)]
pub struct Session {
    /// The login name.
    pub port: PortName,
    /// The firm.
    pub firm: FirmCode,
    /// The kind of port.
    pub kind: Option<PortKind>,
    /// Whether the session is logged in.
    pub is_up: bool,
    /// Log time of the last login or of the end of the session; zero if there was none.
    pub since: Nanos,
    /// Why the last session ended.
    pub ended: Option<DownReason>,
    /// Logins of the day. More than one means that the participant reconnected.
    pub logins: u64,
    /// Sequence number of the last message for the participant.
    pub messages: u64,
    /// Orders and replaces.
    pub traffic: Traffic,
}

/// Order flow statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Orders and replaces that were accepted.
    pub orders: u64,
    /// Orders and replaces that were rejected.
    pub rejected: u64,
    /// Cancels that took effect, those of the exchange included.
    pub canceled: u64,
    /// Executions; for an instrument, trades.
    pub executed: u64,
    /// Executed shares.
    pub shares: u64,
    /// The price of the last execution.
    pub last: Option<Price>,
}

impl Market {
    /// Begins to follow the event log in a node's logs directory.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn follow(logs: &Path) -> std::io::Result<Self> {
        let lacks = Some("reading the event log".to_owned());
        let state = State { lacks, is_reading: true, ..State::default() };
        let market = Self { state: Arc::new(Mutex::new(state)), stop: Arc::default() };
        let state = Arc::clone(&market.state);
        let stop = Arc::clone(&market.stop);
        let logs = logs.to_owned();
        thread::Builder::new()
            .name("market".to_owned())
            .spawn(move || run(&logs, &state, &stop))?;
        Ok(market)
    }

    /// Locks the current state. No events are applied while the caller holds the guard.
    pub fn now(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

/// The thread exits at its next poll.
impl Drop for Market {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn run(logs: &Path, state: &Mutex<State>, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let ended = follow(logs, state, stop);
        let lacks =
            ended.map_or_else(|error| Some(error.to_string()), |why| why.map(str::to_owned));
        *lock(state) = State { lacks, ..State::default() };
        thread::sleep(RETRY);
    }
}

/// Follows the log until it cannot be read or `stop` is set. Returns why there is nothing to
/// follow.
fn follow(
    logs: &Path,
    state: &Mutex<State>,
    stop: &AtomicBool,
) -> Result<Option<&'static str>, ViewError> {
    if !logs.join("events").is_dir() {
        return Ok(Some("there is no event log"));
    }
    let Some(mut tail) = ControlPlane::of_logs(logs).logs()? else {
        return Ok(Some("the node has not run since the last boot"));
    };
    lock(state).follower = Some(Follower::new(tail.events())?);
    let freshness = Freshness::default();
    while !stop.load(Ordering::Relaxed) {
        let stall = match tail.state() {
            TailState::Live => None,
            TailState::Stalled(stall) => Some(format!("not current: {stall}")),
            // Nothing here outlives the log, so it is simply opened again.
            TailState::Replaced => return Ok(Some("the logs were replaced; reading the new ones")),
        };
        let mut state = lock(state);
        let State { lacks, is_reading, follower: Some(follower), activity } = &mut *state else {
            break;
        };
        let applied = follower.follow_records(FRAMES_MAX, |event, header, record, time| {
            activity.apply(event, header, record.sequence, time);
        })?;
        let at = follower.events().position();
        let end = follower.events().committed();
        freshness.note_progress(at, end);
        if applied < FRAMES_MAX {
            *is_reading = false;
            let has_no_day = follower.view().day().is_none();
            *lacks = stall.or_else(|| has_no_day.then(|| "no trading day has begun".to_owned()));
        } else if *is_reading || freshness.is_behind() {
            *lacks =
                Some(format!("catching up with the event log: {} MiB left", (end.0 - at.0) >> 20));
        }
        drop(state);
        if applied == 0 {
            thread::sleep(IDLE);
        }
    }
    Ok(None)
}

impl Activity {
    /// All ports, in the order of their ids.
    pub fn sessions(&self) -> impl Iterator<Item = &Session> {
        self.sessions.iter().filter(|session| session.kind.is_some())
    }

    /// The statistics of an instrument.
    #[must_use]
    pub fn of(&self, instrument: InstrumentId) -> Traffic {
        self.symbols.get(usize::from(instrument.0)).copied().unwrap_or_default()
    }

    /// The orders and the trades of all instruments.
    pub(crate) fn totals(&self) -> [u64; 2] {
        let sum = |figure: fn(&Traffic) -> u64| self.symbols.iter().map(figure).sum();
        [sum(|traffic| traffic.orders), sum(|traffic| traffic.executed)]
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, sequence: u64, time: Nanos) {
        match event {
            Event::DayStarted(_) => self.begin_day(),
            Event::PortDefined(e) => {
                let session = self.session(e.port);
                (session.port, session.firm) = (e.name, e.firm);
                session.kind = PortKind::from_byte(e.kind);
            }
            Event::PortWentUp(_) => {
                let session = self.session(header.port);
                (session.is_up, session.since) = (true, time);
                session.logins += 1;
            }
            Event::PortWentDown(e) => {
                let session = self.session(header.port);
                (session.is_up, session.since) = (false, time);
                session.ended = DownReason::from_byte(e.reason);
            }
            Event::Accepted(_) | Event::Replaced(_) => {
                self.count(header, |traffic| traffic.orders += 1);
            }
            Event::Rejected(_) => self.count(header, |traffic| traffic.rejected += 1),
            Event::Canceled(_) | Event::SelfMatchCanceled(_) => {
                self.count(header, |traffic| traffic.canceled += 1);
            }
            Event::Executed(e) => {
                let fill = |traffic: &mut Traffic| {
                    traffic.executed += 1;
                    traffic.shares += u64::from(e.quantity.0);
                    traffic.last = Some(e.price);
                };
                fill(&mut self.session(header.port).traffic);
                // Both sides of a trade have an event; the first one has the trade's number.
                if e.match_number.0 == sequence {
                    fill(self.symbol(header.instrument));
                }
            }
            events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined AccountDefined BalanceChanged
                InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet
                SharesSplit TimeZoneSet FeeRemoved ShortSalesSet EntrySwitched AccountAnswered
                Modified Rested Reduced Restated MassCanceled CrossTraded Indication TradeBusted
                TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
                RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
        if header.port_sequence != 0 {
            self.session(header.port).messages = header.port_sequence.into();
        }
    }

    /// Resets the statistics. Operators' sessions stay logged in.
    fn begin_day(&mut self) {
        self.symbols.clear();
        for session in &mut self.sessions {
            *session = Session { logins: 0, messages: 0, traffic: Traffic::default(), ..*session };
        }
    }

    fn count(&mut self, header: &EventHeader, change: impl Fn(&mut Traffic)) {
        change(&mut self.session(header.port).traffic);
        change(self.symbol(header.instrument));
    }

    fn session(&mut self, port: PortId) -> &mut Session {
        row(&mut self.sessions, port.0 as usize)
    }

    fn symbol(&mut self, instrument: InstrumentId) -> &mut Traffic {
        row(&mut self.symbols, instrument.0.into())
    }
}

/// The row with this id, created on first use. Ids are dense and start at 1; row 0 collects events
/// without a port or an instrument.
fn row<T: Default + Clone>(rows: &mut Vec<T>, id: usize) -> &mut T {
    if rows.len() <= id {
        rows.resize(id + 1, T::default());
    }
    &mut rows[id]
}
