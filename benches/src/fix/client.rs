//! A minimal blocking FIX 4.4 initiator.

use std::fmt::Write as _;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use jiff::Timestamp;

use super::site::{self, Site};
use crate::harness::PATIENCE;

pub(crate) struct Client {
    stream: TcpStream,
    comp_id: String,
    /// The next outbound `MsgSeqNum`.
    next: u64,
    /// That of the last order, which is also its id.
    last_order: u64,
    read: Vec<u8>,
}

impl Client {
    /// Logs on to the session with this index.
    pub(super) fn log_on(site: &Site, index: u16) -> io::Result<Self> {
        let password = site.exchange.secret(&site::port(index))?;
        Self::connect(site.fix, site::comp_id(index), &password, PATIENCE)
    }

    pub(crate) fn connect(
        gateway: SocketAddr,
        comp_id: String,
        password: &str,
        timeout: Duration,
    ) -> io::Result<Self> {
        let stream = TcpStream::connect(gateway)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeout))?;
        let mut client = Self { stream, comp_id, next: 1, last_order: 0, read: Vec::new() };
        let logon = client.encode("A", &format!("98=0|108=30|141=Y|554={password}|"));
        client.stream.write_all(logon.as_bytes())?;
        client.await_message(b"\x0135=A\x01")?;
        Ok(client)
    }

    /// Sends `count` orders to buy one share, in a single write.
    pub(crate) fn enter(&mut self, count: u32, time_in_force: &str) -> io::Result<()> {
        let orders: String = (0..count).map(|_| self.order(time_in_force)).collect();
        self.stream.write_all(orders.as_bytes())
    }

    /// Cancels the last order.
    pub(crate) fn cancel(&mut self) -> io::Result<()> {
        let (id, order, now) = (self.next, self.last_order, now());
        let comp_id = &self.comp_id;
        let ids = format!("11={comp_id}-{id}|41={comp_id}-{order}");
        let cancel = self.encode("F", &format!("{ids}|55=ACME|54=1|60={now}|"));
        self.stream.write_all(cancel.as_bytes())
    }

    pub(crate) fn await_reports(&mut self, count: u32) -> io::Result<()> {
        for _ in 0..count {
            self.await_message(b"\x0135=8\x01")?;
        }
        Ok(())
    }

    /// Discards messages up to and including the next of this type. An order reject is an error.
    fn await_message(&mut self, kind: &[u8]) -> io::Result<()> {
        loop {
            while let Some(message) = take(&mut self.read) {
                if contains(&message, b"\x0139=8\x01") {
                    return Err(io::Error::other(String::from_utf8_lossy(&message)));
                }
                if contains(&message, kind) {
                    return Ok(());
                }
                // A venue's gateway learns from the answer to a TestRequest what has arrived.
                let text = String::from_utf8_lossy(&message);
                if let Some(id) = text.split('\x01').find(|field| field.starts_with("112=")) {
                    let heartbeat = self.encode("0", &format!("{id}|"));
                    self.stream.write_all(heartbeat.as_bytes())?;
                }
            }
            let mut bytes = [0; 4_096];
            match self.stream.read(&mut bytes)? {
                0 => return Err(io::Error::other("the gateway closed the connection")),
                size => self.read.extend(&bytes[..size]),
            }
        }
    }

    fn order(&mut self, time_in_force: &str) -> String {
        self.last_order = self.next;
        let (id, now, comp_id) = (self.next, now(), &self.comp_id);
        let order = format!(
            "11={comp_id}-{id}|55=ACME|54=1|60={now}|38=1|40=2|44=24.00|59={time_in_force}|"
        );
        self.encode("D", &order)
    }

    /// Encodes a message. `|` stands for SOH in `fields`.
    fn encode(&mut self, kind: &str, fields: &str) -> String {
        let (number, now, comp_id) = (self.next, now(), &self.comp_id);
        self.next += 1;
        let body = format!("35={kind}|49={comp_id}|56=RIALTO|34={number}|52={now}|{fields}");
        let mut message = format!("8=FIX.4.4|9={}|{body}", body.len()).replace('|', "\x01");
        let sum = message.bytes().fold(0_u8, u8::wrapping_add);
        // Writing to a String cannot fail.
        let _ = write!(message, "10={sum:03}\x01");
        message
    }
}

/// The current time as a `UTCTimestamp` with microseconds.
fn now() -> String {
    Timestamp::now().strftime("%Y%m%d-%H:%M:%S%.6f").to_string()
}

/// Removes the first complete message from the buffer.
fn take(read: &mut Vec<u8>) -> Option<Vec<u8>> {
    const TRAILER: &[u8] = b"\x0110=";
    let trailer = read.windows(TRAILER.len()).position(|bytes| bytes == TRAILER)?;
    let end = trailer + TRAILER.len() + 4;
    (read.len() >= end).then(|| read.drain(..end).collect())
}

fn contains(message: &[u8], part: &[u8]) -> bool {
    message.windows(part.len()).any(|bytes| bytes == part)
}
