//! Times orders over OUCH, one at a time (closed loop).

use std::io;
use std::time::Instant;

use rialto::client::{Incoming, SessionClient};
use rialto::types::{Quantity, Side, UserRefNum};
use rialto::wire::ouch::{Cancel, Enter, Options};
use rialto_harness::order;

use super::{TIMEOUT, nanos_since};

/// Enters an order with this number. Returns the nanoseconds until its acceptance.
pub(crate) fn enter(session: &mut SessionClient, number: u32, order: Enter) -> io::Result<u64> {
    let order = Enter { user_ref_num: number.into(), ..order };
    let start = Instant::now();
    session.enter(&order, &Options::default()).map_err(io::Error::other)?;
    await_message(session, b'A').map(|()| nanos_since(start))
}

/// As [`enter`], for a bid of one share, which it then cancels.
pub(crate) fn bid(
    session: &mut SessionClient,
    number: u32,
    symbol: &str,
    at: &str,
) -> io::Result<u64> {
    let took = enter(session, number, order(Side::Buy, 1, symbol, at))?;
    let cancel = Cancel::new(UserRefNum(number), Quantity::ZERO);
    session.cancel(&cancel, &Options::default()).map_err(io::Error::other)?;
    await_message(session, b'C').map(|()| took)
}

/// Sends the queued request, and waits for a message of this type. A reject is an error.
pub(crate) fn await_message(session: &mut SessionClient, kind: u8) -> io::Result<()> {
    session.flush().map_err(io::Error::other)?;
    loop {
        match session.receive(TIMEOUT).map_err(io::Error::other)? {
            Some(Incoming::Message { message, .. }) if message[0] == kind => return Ok(()),
            Some(Incoming::Message { message, .. }) if message[0] != b'J' => {}
            other => return Err(io::Error::other(format!("unexpected answer {other:?}"))),
        }
    }
}
