//! A broker that trades over UFO, with the client of the library, which follows the leader.
//!
//! The exchange ignores an order that a later one has overtaken. So the broker has one datagram of
//! requests under way, and repeats it until its orders have their answers.

use std::collections::VecDeque;
use std::thread;
use std::time::Duration;

use rialto_client::{Addresses, ClientError, Incoming, Protocol, SessionClient};
use rialto_protocol::types::SessionId;

use super::ouch::{OuchClient, credentials, decode};
use super::{PAUSE, SILENCE_MS, Shared};
use crate::hosts::{leader_candidates, trading};
use crate::market::{OUCH_PORT, SERVICE, UFO};
use crate::records::{Time, now};
use crate::script::{Action, Step};

/// So many of the longest requests fit into one of the client's datagrams.
const REQUESTS_PER_DATAGRAM: usize = 12;
/// Time after which a datagram without answers is repeated.
const REPEAT_MS: Time = 250;

pub(super) fn run(shared: &Shared) -> ! {
    let mut broker = OuchClient::new(shared, UFO, None);
    loop {
        let secret = shared.secret(UFO.port);
        let client = broker.connect(|session, sequence| log_in(&secret, session, sequence));
        if let Err(error) = client.and_then(|client| trade(shared, &mut broker, client)) {
            shared.log(UFO.name, error);
        }
        thread::sleep(PAUSE);
    }
}

fn log_in(
    secret: &str,
    session: SessionId,
    sequence: u64,
) -> Result<(SessionClient, SessionId), ClientError> {
    let addresses = Addresses::new(leader_candidates(trading(SERVICE), OUCH_PORT));
    let client = SessionClient::login_at_leader(
        Protocol::Ufo,
        &addresses.expect("a venue has an address"),
        credentials(UFO.port, secret)?,
        session,
        sequence,
        Duration::from_millis(SILENCE_MS),
    )?;
    let accepted = client.session();
    Ok((client, accepted))
}

/// Trades until the session ends.
fn trade(
    shared: &Shared,
    broker: &mut OuchClient<'_>,
    mut client: SessionClient,
) -> Result<(), ClientError> {
    let mut waiting = VecDeque::<Step>::new();
    let mut sent_at: Time = 0;
    let mut resumptions = 0;
    loop {
        // Only a new order is sure to get an answer.
        let is_order = |step: &Step| matches!(step.action, Action::Enter { .. });
        let mut is_due = now() >= sent_at + REPEAT_MS;
        if !broker.pending.values().any(|pending| is_order(&pending.step)) {
            broker.pending.clear();
            if waiting.is_empty() {
                waiting.extend(broker.due());
            }
            for step in waiting.drain(..waiting.len().min(REQUESTS_PER_DATAGRAM)) {
                broker.add(step);
            }
            is_due = true;
        }
        if is_due && !broker.pending.is_empty() {
            broker.pending.values().try_for_each(|pending| client.queue(&pending.message))?;
            sent_at = now();
        }
        match client.receive(PAUSE)? {
            Some(Incoming::Message { message, .. }) => broker.record(Some(decode(message))),
            Some(Incoming::EndOfSession) => {
                broker.record(None);
                return client.logout();
            }
            None => {}
        }
        if client.resumptions() != resumptions {
            resumptions = client.resumptions();
            shared.log(UFO.name, format_args!("resumed at {}", client.next_sequence()));
            sent_at = 0;
        }
    }
}
