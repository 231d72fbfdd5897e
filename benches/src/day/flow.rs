//! An OUCH broker's endless flow over its connection: it sends the requests of [`Orders`], and
//! times their answers.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use rialto::wire::soup;

use super::orders::{Answer, Orders, Request};
use super::venue::{OUCH_FIRMS, TIMEOUT};
use super::{Failure, failure};
use crate::harness::nanos;
use crate::wire::ways::Wire;

const READ_BYTES: usize = 1 << 16;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Flow<W: ?Sized> {
    wire: Box<W>,
    orders: Orders,
    received: Vec<u8>,
    unsent: Vec<u8>,
    chunk: Vec<u8>,
    beat_at: Instant,
    heard_at: Instant,
    /// The unanswered orders, with the times at which they were due.
    pub(super) pending: VecDeque<(u32, Instant)>,
    pub(super) cancels: u64,
}

impl<W: Wire + ?Sized> Flow<W> {
    /// Continues a session, of which `received` has arrived after the login.
    pub(super) fn new(wire: Box<W>, received: Vec<u8>, firm: u32) -> Self {
        Self {
            wire,
            orders: Orders::new(firm, OUCH_FIRMS),
            received,
            unsent: Vec::new(),
            chunk: vec![0; READ_BYTES],
            beat_at: Instant::now(),
            heard_at: Instant::now(),
            pending: VecDeque::new(),
            cancels: 0,
        }
    }

    /// Queues an order or a replace, and the cancels before it. Returns their number.
    pub(super) fn send(&mut self, due: Instant) -> u64 {
        let mut requests = 1;
        while self.send_one(due) == Request::Cancel {
            requests += 1;
        }
        requests
    }

    /// Queues one request, which may be a cancel.
    pub(super) fn send_one(&mut self, due: Instant) -> Request {
        let request = self.orders.next(&mut self.unsent);
        self.note(request, due);
        request
    }

    /// Queues an immediate order. Its answer shows that all requests before it are carried out.
    pub(super) fn send_last(&mut self, due: Instant) {
        let request = self.orders.immediate(&mut self.unsent);
        self.note(request, due);
    }

    fn note(&mut self, request: Request, due: Instant) {
        match request.number() {
            Some(number) => self.pending.push_back((number, due)),
            None => self.cancels += 1,
        }
    }

    /// Sends as much of what is queued as the connection takes.
    pub(super) fn flush(&mut self) -> Result<(), Failure> {
        if !self.unsent.is_empty() {
            let sent = self.wire.send_some(&self.unsent).map_err(failure)?;
            self.unsent.drain(..sent);
        }
        Ok(())
    }

    pub(super) fn log_out(&mut self) -> Result<(), Failure> {
        self.unsent.extend(soup::LOGOUT_REQUEST);
        self.flush()
    }

    /// Sends a plain order for the first symbol, below all prices of the flow. It is due now.
    pub(super) fn bid(&mut self) -> Result<(), Failure> {
        let number = self.orders.bid(&mut self.unsent);
        self.pending.push_back((number, Instant::now()));
        self.flush()
    }

    /// Cancels that order, which is pending again until the answer. The cancel is not timed.
    pub(super) fn cancel_bid(&mut self) -> Result<(), Failure> {
        let number = self.orders.cancel_bid(&mut self.unsent);
        self.cancels += 1;
        self.pending.push_back((number, Instant::now()));
        self.flush()
    }

    /// Sends what is queued, and takes what has arrived. Returns the number of accepted orders.
    /// `note` gets the time at which each was due, the nanoseconds since, and the reference number
    /// of a new one.
    pub(super) fn poll(
        &mut self,
        mut note: impl FnMut(Instant, u64, Option<u64>),
    ) -> Result<u64, Failure> {
        self.flush()?;
        let mut count = READ_BYTES;
        while count == READ_BYTES {
            count = self.wire.receive(&mut self.chunk).map_err(failure)?;
            self.received.extend_from_slice(&self.chunk[..count]);
        }
        // The clock is read once, after the last answer has arrived, so no time is too short.
        let (now, mut accepted, mut taken) = (Instant::now(), 0, 0);
        while let Some((packet, size)) = soup::parse(&self.received[taken..], u16::MAX.into())? {
            (taken, self.heard_at) = (taken + size, now);
            match self.orders.hear(&packet)? {
                Some(Answer::Accepted { number, reference }) => {
                    // The replace of an order that was filled meanwhile gets no answer.
                    while let Some((sent, due)) = self.pending.pop_front_if(|it| it.0 <= number) {
                        if sent == number {
                            note(due, nanos(now - due), reference);
                        }
                    }
                    accepted += 1;
                }
                Some(Answer::Reduced { number }) => {
                    self.pending.pop_front_if(|it| it.0 == number);
                }
                None => {}
            }
        }
        self.received.drain(..taken);
        if now > self.beat_at {
            if now - self.heard_at > TIMEOUT {
                return Err("the venue has sent nothing for a minute".into());
            }
            self.beat_at = now + HEARTBEAT_INTERVAL;
            self.unsent.extend(soup::CLIENT_HEARTBEAT);
            self.flush()?;
        }
        Ok(accepted)
    }
}
