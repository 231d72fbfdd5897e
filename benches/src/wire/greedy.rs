//! A session that sends bursts, and the head-of-line blocking that it causes for later orders.

use std::time::{Duration, Instant};

use rialto::client::ClientError;
use rialto::types::{Side, TimeInForce, UserRefNum};
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::{self, Packet};
use serde::{Deserialize, Serialize};

use super::client::{ANSWER_MAX, Percentiles, Session, append_order, silence};
use super::ways::Wire;
use crate::error::BenchError;
use crate::harness::nanos_since;

/// Number of orders in a burst, which nearly fills the receive buffer of a connection.
pub(super) const BURST_ORDERS: u32 = 256;

/// Percentiles of the samples of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BesideGreedy {
    /// The order of another session, sent directly after a burst.
    pub(super) order: Percentiles,
    /// From the first byte of a burst to its last answer.
    pub(super) burst: Percentiles,
}

/// The greedy session.
pub(super) struct Greedy<W> {
    pub(super) session: Session<W>,
    last: u32,
    /// The number and the order reference of the last accepted order.
    accepted: (u32, u64),
    /// Bytes that did not fit into the connection's buffer yet.
    unsent: Vec<u8>,
    /// Time of each burst, from its first byte to its last answer.
    times: Vec<u64>,
}

impl<W: Wire> Greedy<W> {
    pub(super) fn new(session: Session<W>) -> Self {
        Self { session, last: 0, accepted: (0, 0), unsent: Vec::new(), times: Vec::new() }
    }

    /// Lets another session enter an order directly after a burst, and returns the time of that
    /// order.
    pub(super) fn beside(
        &mut self,
        order: &mut impl FnMut() -> Result<Duration, BenchError>,
    ) -> Result<Duration, BenchError> {
        let start = Instant::now();
        self.send(BURST_ORDERS)?;
        let order = order()?;
        self.place()?;
        self.times.push(nanos_since(start));
        Ok(order)
    }

    /// Removes and returns the times of the bursts so far.
    pub(super) fn take_times(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.times)
    }

    /// Sends a burst of immediate orders, which do not trade and do not rest.
    pub(super) fn send(&mut self, orders: u32) -> Result<(), BenchError> {
        for _ in 0..orders {
            self.last += 1;
            let number = UserRefNum(self.last);
            append_order(&mut self.unsent, number, Side::Buy, TimeInForce::ImmediateOrCancel);
        }
        self.push()
    }

    fn push(&mut self) -> Result<(), BenchError> {
        if !self.unsent.is_empty() {
            let count = self.session.wire.send_some(&self.unsent)?;
            self.unsent.drain(..count);
        }
        Ok(())
    }

    /// Waits until the last order is accepted, and returns its order reference, which rises along
    /// the log. The acceptance also says that the order does not rest, so no cancel follows.
    pub(super) fn place(&mut self) -> Result<u64, BenchError> {
        let start = Instant::now();
        while self.accepted.0 < self.last {
            self.push()?;
            self.session.fill()?;
            self.take()?;
            if start.elapsed() > ANSWER_MAX {
                return Err(silence("answer to a burst"));
            }
        }
        Ok(self.accepted.1)
    }

    /// Handles all received packets.
    fn take(&mut self) -> Result<(), BenchError> {
        let mut taken = 0;
        let received = &mut self.session.received;
        while let Some((packet, size)) =
            soup::parse(&received[taken..], usize::from(u16::MAX)).map_err(ClientError::from)?
        {
            taken += size;
            let Packet::SequencedData(message) = packet else { continue };
            match Outbound::parse(message) {
                Ok(Outbound::Accepted(accepted, _)) => {
                    self.accepted = (accepted.user_ref_num.get(), accepted.order_ref.get());
                }
                Ok(Outbound::SystemEvent(_)) => {}
                other => return Err(BenchError::Answer(format!("{other:?}"))),
            }
        }
        received.drain(..taken);
        Ok(())
    }
}
