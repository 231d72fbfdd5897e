//! A broker that trades over OUCH.

use std::collections::BTreeMap;
use std::ops::Range;
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Credentials, SoupClient};
use rialto_protocol::types::{
    ClientOrderId, Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{
    CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options, REPLACE_BYTES_MAX, Replace,
};
use rialto_protocol::wire::soup::{LoginReject, LoginRequest, Packet};

use super::{CONNECT, PAUSE, Pace, SILENCE_MS, Shared, field, flood_of_orders};
use crate::Failure;
use crate::hosts::{connect_to_any, leader_candidates, trading};
use crate::market::{BURSTER, OUCH_PORT, OUCH_RUNAWAY, Party, SERVICE, SPARE};
use crate::records::{Numbered, Time, Wire, now};
use crate::script::{Action, RESTING, Step, id};

pub(super) fn credentials(port: &str, secret: &str) -> Result<Credentials, ClientError> {
    Credentials::new(port, secret).ok_or(ClientError::Refused(LoginReject::NotAuthorized))
}

/// Logs in at the leader. Returns the connection and its session.
pub(crate) fn log_in(
    port: &str,
    secret: &str,
    session: SessionId,
    sequence: u64,
) -> Result<(SoupClient, SessionId), ClientError> {
    let Credentials { name, secret } = credentials(port, secret)?;
    let candidates = leader_candidates(trading(SERVICE), OUCH_PORT);
    let mut connection = connect_to_any(&candidates, |at| SoupClient::connect(at, CONNECT))?;
    let request = LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms: None };
    let accepted = connection.login(&request, Duration::from_millis(SILENCE_MS))?;
    Ok((connection, accepted.session))
}

/// Sends cancels of an unknown order, which fill the command log and cause no events.
pub(crate) fn fill_log(shared: &Shared, count: usize) -> Result<(), Failure> {
    let cancel = Step { number: 1, is_buy: true, action: Action::Cancel { of: 1 } };
    let cancel = message(&cancel).ok_or("no cancel")?;
    let (mut session, _) = log_in(SPARE.port, &shared.secret(SPARE.port), SessionId::BLANK, 0)?;
    (0..count).try_for_each(|_| session.queue(&cancel))?;
    Ok(session.logout()?)
}

/// Enters orders with these numbers, cancels each at once, and waits for the answers.
pub(crate) fn burst(shared: &Shared, numbers: Range<u32>) -> Result<(), Failure> {
    let (mut session, _) = log_in(BURSTER.port, &shared.secret(BURSTER.port), SessionId::BLANK, 0)?;
    for number in numbers.clone() {
        for action in [RESTING, Action::Cancel { of: number }] {
            session.queue(&message(&Step { number, is_buy: true, action }).ok_or("no message")?)?;
        }
    }
    for _ in 0..2 * numbers.len() {
        session.receive(Duration::from_millis(SILENCE_MS))?.ok_or("no answer")?;
    }
    Ok(session.logout()?)
}

/// Sends a flood of orders for a stopped firm, and leaves when the node has ended the session or
/// three seconds have passed.
pub(crate) fn run_away(shared: &Shared) -> Result<(), Failure> {
    let port = OUCH_RUNAWAY.port;
    let (mut session, _) = log_in(port, &shared.secret(port), SessionId::BLANK, 0)?;
    let orders: Vec<_> = flood_of_orders().iter().filter_map(message).collect();
    session.send(&orders[0])?;
    let Some(Packet::SequencedData(_)) = session.receive(Duration::from_millis(SILENCE_MS))? else {
        return Err("the first order has no answer".into());
    };
    orders[1..].iter().try_for_each(|order| session.queue(order))?;
    let end = now() + SILENCE_MS;
    while now() < end && session.receive(PAUSE).is_ok() {}
    Ok(())
}

/// The message of a step. OUCH has no status request.
pub(crate) fn message(&Step { number, is_buy, action }: &Step) -> Option<Vec<u8>> {
    let client_order_id = ClientOrderId::new(&id(number))?;
    let (options, own) = (Options { client_order_id, ..Options::default() }, UserRefNum(number));
    Some(match action {
        Action::Enter { shares, cents, is_immediate } => {
            let side = if is_buy { Side::Buy } else { Side::Sell };
            let duration =
                if is_immediate { TimeInForce::ImmediateOrCancel } else { TimeInForce::Day };
            let (symbol, price) = (Symbol::new("ACME")?, Price(cents * 100));
            let mut bytes = [0; ENTER_BYTES_MAX];
            let order = Enter::new(own, side, Quantity(shares), symbol, price, duration);
            let length = order.emit(&options, &mut bytes);
            bytes[..length].to_vec()
        }
        Action::Replace { of, shares, cents } => {
            let mut bytes = [0; REPLACE_BYTES_MAX];
            let replace = Replace::new(UserRefNum(of), own, Quantity(shares), Price(cents * 100));
            let size = replace.emit(&options, &mut bytes);
            bytes[..size].to_vec()
        }
        Action::Cancel { of } => {
            let mut bytes = [0; CANCEL_BYTES_MAX];
            let cancel = Cancel::new(UserRefNum(of), Quantity(0));
            let size = cancel.emit(&Options::default(), &mut bytes);
            bytes[..size].to_vec()
        }
        Action::Status { .. } => return None,
    })
}

/// Decodes a message by the offsets of the specification.
pub(super) fn decode(message: &[u8]) -> Wire {
    let at = |at, size| field(message, at, size);
    let kind = char::from(message.first().copied().unwrap_or(0));
    let (order, values) = match kind {
        'A' => (at(9, 4), [at(14, 4), at(26, 8), at(36, 8)]),
        'U' => (at(13, 4), [at(18, 4), at(30, 8), at(40, 8)]),
        'E' | 'F' => (at(9, 4), [at(13, 4), at(17, 8), at(26, 8)]),
        'C' => (at(9, 4), [at(13, 4), 0, 0]),
        'J' => (at(9, 4), [at(13, 2), 0, 0]),
        'B' => (at(9, 4), [0, 0, at(13, 8)]),
        _ => return Wire::OTHER,
    };
    Wire { kind, order, values }
}

/// A broker's requests and its position in the stream, over TCP or UDP.
pub(super) struct OuchClient<'a> {
    shared: &'a Shared,
    party: Party,
    /// Orders a second; `None` sends random bursts of all kinds of requests.
    rate: Option<u64>,
    pace: Pace,
    session: SessionId,
    next: u64,
    has_ended: bool,
    /// Requests after the last answered one, by their numbers. They are sent again after a login.
    pub(super) pending: BTreeMap<u64, Pending>,
}

pub(super) struct Pending {
    pub(super) step: Step,
    pub(super) message: Vec<u8>,
    first_sent: Time,
}

pub(super) fn run(shared: &Shared, party: Party, rate: Option<u64>) -> ! {
    let mut broker = OuchClient::new(shared, party, rate);
    loop {
        let secret = shared.secret(party.port);
        let connection =
            broker.connect(|session, sequence| log_in(party.port, &secret, session, sequence));
        if let Err(error) = connection.and_then(|connection| broker.trade(connection)) {
            shared.log(party.name, error);
        }
        thread::sleep(PAUSE);
    }
}

impl<'a> OuchClient<'a> {
    pub(super) fn new(shared: &'a Shared, party: Party, rate: Option<u64>) -> Self {
        Self {
            shared,
            party,
            rate,
            pace: Pace::new(shared, party),
            session: SessionId::BLANK,
            next: 1,
            has_ended: true,
            pending: BTreeMap::new(),
        }
    }

    /// Continues the session, or else begins the one that the exchange has now. `log_in` takes a
    /// session and a sequence, and returns a connection with its session.
    pub(super) fn connect<C>(
        &mut self,
        log_in: impl Fn(SessionId, u64) -> Result<(C, SessionId), ClientError>,
    ) -> Result<C, ClientError> {
        if !self.has_ended {
            match log_in(self.session, self.next) {
                Err(ClientError::Refused(LoginReject::SessionNotAvailable)) => {}
                Err(error) => return Err(error),
                Ok((connection, _)) => {
                    self.note_login();
                    return Ok(connection);
                }
            }
        }
        let (connection, session) = log_in(SessionId::BLANK, 1)?;
        if session == self.session {
            return Err(ClientError::OutOfPlace("that offers a session which it has refused"));
        }
        self.session = session;
        self.next = 1;
        self.has_ended = false;
        self.pending.clear();
        self.note_login();
        Ok(connection)
    }

    fn note_login(&self) {
        let Self { session, next, .. } = self;
        self.shared.log(self.party.name, format_args!("logged in to {session} at {next}"));
    }

    /// The steps that are to be sent now.
    pub(super) fn due(&mut self) -> Vec<Step> {
        match self.rate {
            Some(rate) => self.pace.due_at(self.shared, rate, self.pending.len()),
            None => self.pace.due(self.shared),
        }
    }

    /// Records a step as sent, and returns its message if OUCH has one.
    pub(super) fn add(&mut self, step: Step) -> Option<&[u8]> {
        let pending = Pending { step, message: message(&step)?, first_sent: now() };
        self.shared.log(self.party.name, format_args!("> {step:?}"));
        self.shared.records().ouch_of(self.party).sent.push((self.session.text(), step));
        Some(&self.pending.entry(step.number.into()).or_insert(pending).message)
    }

    /// Records the next message of the stream; `None` is the end of the session.
    pub(super) fn record(&mut self, message: Option<Wire>) {
        let Self { shared, party, next: number, .. } = *self;
        shared.log(party.name, format_args!("< {number} {message:?}"));
        let heard = Numbered { at: now(), session: self.session.text(), number, message };
        shared.records().ouch_of(party).heard.push(heard);
        self.has_ended = message.is_none();
        let Some(Wire { kind, order, .. }) = message else { return };
        self.next += 1;
        self.pace.is_answered = true;
        if let ('A', Some(pending)) = (kind, self.pending.get(&order)) {
            shared.traded(party, pending.first_sent);
        }
        if matches!(kind, 'A' | 'U' | 'J') {
            self.pending = self.pending.split_off(&(order + 1));
        }
    }

    fn trade(&mut self, mut connection: SoupClient) -> Result<(), ClientError> {
        self.pending.values().try_for_each(|pending| connection.queue(&pending.message))?;
        let mut heard = now();
        while !self.has_ended {
            for step in self.due() {
                if let Some(message) = self.add(step) {
                    connection.queue(message)?;
                }
            }
            let message = match connection.receive(PAUSE)? {
                Some(Packet::SequencedData(message)) => Some(decode(message)),
                Some(Packet::EndOfSession) => None,
                Some(_) => return Err(ClientError::OutOfPlace("in a session")),
                None if now() > heard + SILENCE_MS => break,
                None => continue,
            };
            heard = now();
            self.record(message);
        }
        Ok(())
    }
}
