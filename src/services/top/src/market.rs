//! The market and the sessions of the trading day, followed in a node's event log by a thread of
//! its own. What is counted here costs the node nothing.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use rialto_event_store::Reader;
use rialto_market_data::views::{Follower, ViewError};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{
    DownReason, FirmCode, InstrumentId, Nanos, PortId, PortKind, PortName, Price,
};

/// Frames that are applied while others wait for the market.
const FRAMES_MAX: usize = 64;
/// Pause between two looks at a log without news, and at one that cannot be followed.
const IDLE: Duration = Duration::from_millis(50);
const RETRY: Duration = Duration::from_secs(1);

/// Follows the event log until it is dropped.
#[derive(Debug)]
pub struct Market {
    state: Arc<Mutex<State>>,
    stop: Arc<AtomicBool>,
}

/// What is known of the market.
#[derive(Debug, Default)]
pub struct State {
    /// Why the market is not or not yet complete; none if it is.
    pub lacks: Option<String>,
    /// Whether events of earlier hours are still being read.
    pub is_reading: bool,
    /// The instruments and their books; none while the log cannot be read.
    pub follower: Option<Follower>,
    /// What happened since the beginning of the day.
    pub activity: Activity,
}

/// What happened since the beginning of the trading day, by session and by instrument.
#[derive(Debug, Default)]
pub struct Activity {
    /// By the number of the port.
    sessions: Vec<Session>,
    /// By the number of the instrument.
    symbols: Vec<Traffic>,
}

/// The port of a participant.
#[derive(Clone, Debug, Default)]
pub struct Session {
    /// The login name.
    pub port: PortName,
    /// The firm.
    pub firm: FirmCode,
    /// The kind of port.
    pub kind: Option<PortKind>,
    /// Whether it is logged in.
    pub is_up: bool,
    /// Log time of the last login or of the end of the session; zero if there was none.
    pub since: Nanos,
    /// Why the last session ended.
    pub ended: Option<DownReason>,
    /// Logins of the day. More than one means that the participant had to come back.
    pub logins: u64,
    /// Sequence number of the last message for the participant.
    pub messages: u64,
    /// Orders and replaces.
    pub traffic: Traffic,
}

/// What became of orders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Orders and replaces that were accepted.
    pub orders: u64,
    /// Orders and replaces that were refused.
    pub rejected: u64,
    /// Cancels that took effect, those of the exchange included.
    pub canceled: u64,
    /// Executions; for an instrument, trades.
    pub executed: u64,
    /// Executed shares.
    pub shares: u64,
    /// The price of the last one.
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
        let (state, stop) = (Arc::clone(&market.state), Arc::clone(&market.stop));
        let events = logs.join("events");
        thread::Builder::new()
            .name("market".to_owned())
            .spawn(move || run(&events, &state, &stop))?;
        Ok(market)
    }

    /// The market now. New events wait as long as the caller keeps this.
    pub fn now(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

/// The thread ends by itself at its next look.
impl Drop for Market {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn run(events: &Path, state: &Mutex<State>, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let ended = follow(events, state, stop);
        let lacks =
            ended.map_or_else(|error| Some(error.to_string()), |why| why.map(str::to_owned));
        *lock(state) = State { lacks, ..State::default() };
        thread::sleep(RETRY);
    }
}

/// Follows the log until it cannot be read or `stop` is set. Returns why there is nothing to
/// follow.
fn follow(
    events: &Path,
    state: &Mutex<State>,
    stop: &AtomicBool,
) -> Result<Option<&'static str>, ViewError> {
    if !events.is_dir() {
        return Ok(Some("there is no event log"));
    }
    let log = Reader::open(events)?;
    // Such a log must be left alone: a node could not open it as long as a reader has it.
    if !log.is_live() {
        return Ok(Some("the node has not run since this machine was started"));
    }
    lock(state).follower = Some(Follower::new(log)?);
    while !stop.load(Ordering::Relaxed) {
        let mut state = lock(state);
        let State { lacks, is_reading, follower: Some(follower), activity } = &mut *state else {
            break;
        };
        let applied = follower.follow_with(FRAMES_MAX, |event, header, sequence, time| {
            activity.apply(event, header, sequence, time);
        })?;
        let (at, end) = (follower.events().position().0, follower.events().committed().0);
        if applied < FRAMES_MAX {
            *is_reading = false;
            *lacks = follower.view().day().is_none().then(|| "no trading day has begun".to_owned());
        } else if *is_reading {
            *lacks = Some(format!("reading the day's events: {} MiB left", (end - at) >> 20));
        }
        drop(state);
        if applied == 0 {
            thread::sleep(IDLE);
        }
    }
    Ok(None)
}

impl Activity {
    /// All ports, in the order of their numbers.
    pub fn sessions(&self) -> impl Iterator<Item = &Session> {
        self.sessions.iter().filter(|session| session.kind.is_some())
    }

    /// What happened with an instrument.
    #[must_use]
    pub fn of(&self, instrument: InstrumentId) -> Traffic {
        self.symbols.get(usize::from(instrument.0)).copied().unwrap_or_default()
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
                self.each(header, |traffic| traffic.orders += 1);
            }
            Event::Rejected(_) => self.each(header, |traffic| traffic.rejected += 1),
            Event::Canceled(_) | Event::SelfMatchCanceled(_) => {
                self.each(header, |traffic| traffic.canceled += 1);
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
            _ => {}
        }
        if header.port_sequence != 0 {
            self.session(header.port).messages = header.port_sequence.into();
        }
    }

    /// Forgets the day before. Sessions of operators go on.
    fn begin_day(&mut self) {
        self.symbols.clear();
        for session in &mut self.sessions {
            *session = Session { logins: 0, messages: 0, traffic: Traffic::default(), ..*session };
        }
    }

    fn each(&mut self, header: &EventHeader, change: impl Fn(&mut Traffic)) {
        change(&mut self.session(header.port).traffic);
        change(self.symbol(header.instrument));
    }

    fn session(&mut self, port: PortId) -> &mut Session {
        at(&mut self.sessions, port.0 as usize)
    }

    fn symbol(&mut self, instrument: InstrumentId) -> &mut Traffic {
        at(&mut self.symbols, instrument.0.into())
    }
}

/// The row with this number, which the first call makes. Numbers are dense and begin with 1; row 0
/// takes what belongs to none.
fn at<T: Default + Clone>(rows: &mut Vec<T>, number: usize) -> &mut T {
    if rows.len() <= number {
        rows.resize(number + 1, T::default());
    }
    &mut rows[number]
}
