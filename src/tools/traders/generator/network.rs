//! The generator's interface to a network stack.

use std::io;
use std::time::Duration;

use rialto_client::ClientError;
use rialto_protocol::types::Nanos;

/// TCP connections to the exchange, numbered from 0 as they are opened, and a subscription to its
/// feed. Only [`Network::connect`] and [`Network::wait`] block.
pub trait Network {
    /// Opens a connection within `limit`, from this local port or else from any.
    fn connect(&mut self, from: Option<u16>, limit: Duration) -> Result<usize, ClientError>;

    fn close(&mut self, connection: usize);

    /// Whether the connection can still send.
    fn is_open(&self, connection: usize) -> bool;

    /// Takes as much of `bytes` as fits, and returns their number. They leave by the next flush.
    fn queue(&mut self, connection: usize, bytes: &[u8]) -> usize;

    fn flush(&mut self);

    /// Sleeps until something may have arrived, at most for `limit`. While an answer is awaited,
    /// `since_send` is the time since the last request.
    fn wait(&mut self, limit: Duration, since_send: Option<Nanos>) -> io::Result<()>;

    /// Takes in what has arrived.
    fn poll(&mut self, now: Nanos);

    /// A connection with new bytes, or one that has ended. The caller must read all of them.
    fn next_readable(&mut self) -> Option<usize>;

    /// Copies received bytes, and returns their number: 0 if there are none for now.
    fn receive(&mut self, connection: usize, into: &mut [u8]) -> Result<usize, ClientError>;

    /// The oldest datagram of the feed that has arrived.
    fn next_datagram(&mut self) -> Option<&[u8]>;
}
