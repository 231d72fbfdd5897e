//! Sends writes to the leader and waits for their commit.
//!
//! Each write has a random request number, which the engine remembers. So a write whose answer was
//! lost with its session is sent again, and is still carried out only once.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Incoming, SessionClient};
use rialto_protocol::events;
use rialto_protocol::types::command::Put;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Line, RECORD_LINES_MAX, Refusal};
use zerocopy::IntoBytes as _;

use super::grant::random;
use super::{Grant, RegistryError, Write};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Writes that are under way at once; far fewer than the engine remembers.
const WINDOW: usize = 128;
/// An idle session sends no heartbeats. One that is older than this is replaced, long before the
/// node would end it.
const IDLE_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

/// A connection to the leader for writes. It connects when it is first used, and again as needed.
#[derive(Debug)]
pub struct Writer {
    admin: SocketAddr,
    grant: Grant,
    pub(crate) timeout: Duration,
    /// The session, and when it was last used.
    session: Option<(SessionClient, Instant)>,
}

struct Pending<'a> {
    write: &'a Write,
    request: u64,
    parts: Vec<Put>,
    outcome: Option<Result<u64, RegistryError>>,
}

impl Writer {
    /// A writer to this administrative address.
    #[must_use]
    pub const fn new(admin: SocketAddr, grant: Grant) -> Self {
        Self { admin, grant, timeout: DEFAULT_TIMEOUT, session: None }
    }

    /// Sets how long a write waits for a leader and its answer; by default 10 s.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Makes a write, and returns the row's new version once it is committed.
    ///
    /// # Errors
    /// After [`RegistryError::Unknown`] the write may have been carried out, after any other not.
    pub fn write(&mut self, write: &Write) -> Result<u64, RegistryError> {
        self.write_all(std::slice::from_ref(write)).remove(0)
    }

    /// Makes many writes without waiting for each, and returns their results in order. They are no
    /// transaction. Once the leader is lost, the rest is not sent.
    pub fn write_all(&mut self, writes: &[Write]) -> Vec<Result<u64, RegistryError>> {
        let mut results = Vec::with_capacity(writes.len());
        let mut failure = None;
        for window in writes.chunks(WINDOW) {
            let mut pending: Vec<_> =
                window.iter().map(|write| Pending::new(write, &self.grant)).collect();
            if failure.is_none() {
                failure = self.deliver(&mut pending).err();
            }
            let outcomes = pending.into_iter().map(|pending| pending.outcome);
            results.extend(outcomes.filter_map(|outcome| outcome.or(failure.clone().map(Err))));
        }
        results
    }

    /// Gets every write its outcome. After an error, those without one were not sent.
    fn deliver(&mut self, pending: &mut [Pending<'_>]) -> Result<(), RegistryError> {
        let deadline = Instant::now() + self.timeout;
        let mut was_sent = false;
        while pending.iter().any(Pending::is_open) {
            let error = match self.connect(deadline) {
                Err(error) => error,
                Ok(mut session) => {
                    was_sent = true;
                    let Err(error) = exchange(&mut session, pending, deadline) else {
                        self.session = Some((session, Instant::now()));
                        break;
                    };
                    RegistryError::NotLeader { address: self.admin, why: error.to_string() }
                }
            };
            if Instant::now() + PAUSE >= deadline {
                for open in pending.iter_mut().filter(|pending| was_sent && pending.is_open()) {
                    let table = open.write.table;
                    let why = error.to_string();
                    open.outcome = Some(Err(RegistryError::Unknown { table, why }));
                }
                return Err(error);
            }
            thread::sleep(PAUSE);
        }
        Ok(())
    }

    /// Takes the session if it is still open, and logs in otherwise.
    fn connect(&mut self, deadline: Instant) -> Result<SessionClient, RegistryError> {
        if let Some((mut session, used)) = self.session.take() {
            if used.elapsed() < IDLE_MAX && matches!(session.receive(Duration::ZERO), Ok(None)) {
                return Ok(session);
            }
            let _may_be_closed = session.logout();
        }
        // A login that is cut short would hide why the ones before it were refused.
        let left = deadline.saturating_duration_since(Instant::now());
        self.grant.login(self.admin, left.max(self.timeout / 4))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        if let Some((session, _)) = self.session.take() {
            let _may_be_closed = session.logout();
        }
    }
}

/// Sends the open writes and waits for all their answers.
fn exchange(
    session: &mut SessionClient,
    pending: &mut [Pending<'_>],
    deadline: Instant,
) -> Result<(), ClientError> {
    let sent = Instant::now();
    for open in pending.iter().filter(|pending| pending.is_open()) {
        for part in &open.parts {
            session.send(Put { request: open.request, ..*part }.as_bytes())?;
        }
    }
    while pending.iter().any(Pending::is_open) {
        match session.receive(PAUSE)? {
            Some(Incoming::Message { message, .. }) => {
                let Some((request, answer)) = answer_in(message) else { continue };
                if let Some(asked) = pending.iter_mut().find(|asked| asked.request == request) {
                    asked.outcome = Some(answer.map_err(|why| refused(asked.write, why)));
                }
            }
            // A new trading day has started.
            Some(Incoming::EndOfSession) => return Err(ClientError::Closed),
            None if Instant::now() >= deadline => {
                let after = Duration::from_secs(sent.elapsed().as_secs().max(1));
                return Err(ClientError::Timeout { what: "answer", after });
            }
            None => {}
        }
    }
    Ok(())
}

/// The request that an event answers, with the new version or the reason of the refusal.
fn answer_in(message: &[u8]) -> Option<(u64, Result<u64, Option<Refusal>>)> {
    let mut lines = [Line::ZERO; RECORD_LINES_MAX];
    Line::bytes_mut(&mut lines).get_mut(..message.len())?.copy_from_slice(message);
    match Event::parse(&lines).ok()? {
        Event::RowPut(put) => Some((put.request, Ok(put.version))),
        Event::Refused(refused) => Some((refused.request, Err(Refusal::from_byte(refused.reason)))),
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage VenueLimitsSet StateConfirmed
            VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined BalanceChanged
            InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit
            TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched
            AccountAnswered Modified Accepted Rested Executed Canceled Rejected Replaced Reduced
            Restated SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted
            TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
            TickTableDefined InstrumentNamed ActionNoted IssueDefined
        } => None,
    }
}

fn refused(write: &Write, why: Option<Refusal>) -> RegistryError {
    let table = write.table;
    let key = write.key.clone();
    match why {
        Some(Refusal::Exists) => RegistryError::Conflict { table, key },
        Some(Refusal::Capacity) => RegistryError::Full { table },
        Some(Refusal::NotAllowed) => RegistryError::NotAllowed { table },
        Some(Refusal::Version) => RegistryError::NotActive,
        why => RegistryError::Unreadable { table, key, why: why.map_or("refused", Refusal::why) },
    }
}

impl<'a> Pending<'a> {
    fn new(write: &'a Write, grant: &Grant) -> Self {
        let (parts, outcome) = match write.parts(grant) {
            Ok(parts) => (parts, None),
            Err(error) => (Vec::new(), Some(Err(error))),
        };
        Self { write, request: u64::from_le_bytes(random()).max(1), parts, outcome }
    }

    const fn is_open(&self) -> bool {
        self.outcome.is_none()
    }
}
