//! A single broker, with the client library that brokers use.

use std::net::SocketAddrV4;
use std::time::{Duration, Instant};

use rialto::client::{Credentials, Incoming, SessionClient};
use rialto::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{Enter, Options, Outbound};

use crate::error::BenchError;
use crate::harness::nanos_since;

/// Most orders in flight.
const WINDOW: u32 = 1_024;
/// Number of orders that are sent together.
const BURST: u32 = 16;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A broker whose orders do not trade and end at once.
pub(super) struct ImmediateOrderSession {
    client: SessionClient,
    sent: u32,
    accepted: u32,
}

impl ImmediateOrderSession {
    pub(super) fn log_in(address: SocketAddrV4, login: Credentials) -> Result<Self, BenchError> {
        let client =
            SessionClient::login(address.into(), login, SessionId::BLANK, 1, ANSWER_TIMEOUT)?;
        Ok(Self { client, sent: 0, accepted: 0 })
    }

    /// The time of each order until its acceptance, in nanoseconds.
    pub(super) fn one_at_a_time(&mut self, orders: u32) -> Result<Vec<u64>, BenchError> {
        let mut latencies = Vec::new();
        for _ in 0..orders {
            let begin = Instant::now();
            self.enter()?;
            self.client.flush()?;
            while self.accepted < self.sent {
                self.hear()?;
            }
            latencies.push(nanos_since(begin));
        }
        Ok(latencies)
    }

    /// Orders accepted per second, with up to [`WINDOW`] in flight.
    pub(super) fn many(&mut self, orders: u32) -> Result<u64, BenchError> {
        let begin = Instant::now();
        let last = self.sent + orders;
        while self.accepted < last {
            if self.sent < last && self.sent + BURST <= self.accepted + WINDOW {
                for _ in 0..BURST.min(last - self.sent) {
                    self.enter()?;
                }
                self.client.flush()?;
            } else {
                self.hear()?;
            }
        }
        let nanos = begin.elapsed().as_nanos().max(1);
        Ok(u64::try_from(u128::from(orders) * 1_000_000_000 / nanos).unwrap_or(u64::MAX))
    }

    fn enter(&mut self) -> Result<(), BenchError> {
        self.sent += 1;
        let order = Enter::new(
            UserRefNum(self.sent),
            Side::Buy,
            Quantity(100),
            Symbol::new("ACME").expect("four letters"),
            Price(250_000),
            TimeInForce::ImmediateOrCancel,
        );
        Ok(self.client.enter(&order, &Options::default())?)
    }

    fn hear(&mut self) -> Result<(), BenchError> {
        let silence = BenchError::Silence { what: "answer", seconds: ANSWER_TIMEOUT.as_secs() };
        match self.client.receive(ANSWER_TIMEOUT)? {
            None | Some(Incoming::EndOfSession) => Err(silence),
            Some(Incoming::Message { message, .. }) => match Outbound::parse(message) {
                Ok(Outbound::Accepted(..)) => {
                    self.accepted += 1;
                    Ok(())
                }
                Ok(Outbound::Rejected(rejected, _)) => {
                    Err(BenchError::Answer(format!("{rejected:?}")))
                }
                // The cancel of the immediate order, and messages of the exchange.
                _ => Ok(()),
            },
        }
    }
}
