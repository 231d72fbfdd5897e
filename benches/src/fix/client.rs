//! A broker who speaks FIX 4.4 and does nothing else in between.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Instant;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::site::{self, Site};
use super::{ANSWER_MAX, wrong};
use crate::member::now;
use crate::{Failure, fields};

pub(super) struct Client<S = TcpStream> {
    stream: S,
    comp_id: String,
    /// The number of the next message.
    next: u64,
    read: Vec<u8>,
}

impl Client {
    /// Logs on with the session at this place.
    pub(super) fn log_on(site: &Site, place: u16) -> Result<Self, Failure> {
        let stream = TcpStream::connect(site.fix)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(ANSWER_MAX))?;
        let comp_id = site::comp_id(place);
        let password = site.exchange.secret(&site::port(place))?;
        let mut client = Self { stream, comp_id, next: 1, read: Vec::new() };
        let logon = client.write("A", &format!("98=0|108=30|141=Y|554={password}|"));
        client.stream.write_all(logon.as_bytes())?;
        client.await_message(b"\x0135=A\x01")?;
        Ok(client)
    }

    /// Enters an order to buy a share; `time` is its time in force.
    pub(super) fn enter(&mut self, time: &str) -> Result<(), Failure> {
        let order = self.order(time);
        Ok(self.stream.write_all(order.as_bytes())?)
    }

    /// Cancels the last order.
    pub(super) fn cancel(&mut self) -> Result<(), Failure> {
        let (id, order, now) = (self.next, self.next - 1, fields::time(now()));
        let comp_id = &self.comp_id;
        let ids = format!("11={comp_id}-{id}|41={comp_id}-{order}");
        let cancel = self.write("F", &format!("{ids}|55=ACME|54=1|60={now}|"));
        Ok(self.stream.write_all(cancel.as_bytes())?)
    }

    pub(super) fn await_reports(&mut self, count: usize) -> Result<(), Failure> {
        for _ in 0..count {
            self.await_message(b"\x0135=8\x01")?;
        }
        Ok(())
    }

    /// Reads up to a message of this type, and forgets it. A refused order is an error.
    fn await_message(&mut self, kind: &[u8]) -> Result<(), Failure> {
        loop {
            while let Some(message) = take(&mut self.read) {
                if contains(&message, b"\x0139=8\x01") {
                    return Err(wrong(String::from_utf8_lossy(&message)));
                }
                if contains(&message, kind) {
                    return Ok(());
                }
            }
            let mut bytes = [0; 4_096];
            match self.stream.read(&mut bytes)? {
                0 => return Err(wrong("the gateway closed the connection")),
                size => self.read.extend(&bytes[..size]),
            }
        }
    }

    pub(super) fn into_async(self) -> Result<Client<tokio::net::TcpStream>, Failure> {
        let Self { stream, comp_id, next, read } = self;
        stream.set_nonblocking(true)?;
        let stream = tokio::net::TcpStream::from_std(stream)?;
        Ok(Client { stream, comp_id, next, read })
    }
}

impl<S> Client<S> {
    fn order(&mut self, time: &str) -> String {
        let (id, now, comp_id) = (self.next, fields::time(now()), &self.comp_id);
        let order =
            format!("11={comp_id}-{id}|55=ACME|54=1|60={now}|38=1|40=2|44=24.00|59={time}|");
        self.write("D", &order)
    }

    /// A message with these fields, which end with bars.
    fn write(&mut self, kind: &str, fields: &str) -> String {
        let (number, now, comp_id) = (self.next, fields::time(now()), &self.comp_id);
        self.next += 1;
        let body = format!("35={kind}|49={comp_id}|56=RIALTO|34={number}|52={now}|{fields}");
        let mut message = format!("8=FIX.4.4|9={}|{body}", body.len()).replace('|', "\x01");
        let sum = message.bytes().fold(0_u8, u8::wrapping_add);
        // Writing to a String cannot fail.
        let _ = write!(message, "10={sum:03}\x01");
        message
    }
}

impl Client<tokio::net::TcpStream> {
    /// Enters orders that can trade with nothing, `window` at a time, until `end`. Returns how many
    /// were answered.
    pub(super) async fn trade(&mut self, end: Instant, window: u32) -> Result<u64, Failure> {
        let (mut answered, mut orders) = (0, String::new());
        while Instant::now() < end {
            orders.clear();
            for _ in 0..window {
                orders += &self.order("3");
            }
            self.stream.write_all(orders.as_bytes()).await?;
            let mut open = window;
            while open > 0 {
                while let Some(message) = take(&mut self.read) {
                    if contains(&message, b"\x0139=8\x01") {
                        return Err(wrong(String::from_utf8_lossy(&message)));
                    }
                    open -= u32::from(contains(&message, b"\x0135=8\x01"));
                }
                if open > 0 && self.stream.read_buf(&mut self.read).await? == 0 {
                    return Err(wrong("the gateway closed the connection"));
                }
            }
            answered += u64::from(window);
        }
        Ok(answered)
    }
}

/// Takes the first whole message.
fn take(read: &mut Vec<u8>) -> Option<Vec<u8>> {
    const TRAILER: &[u8] = b"\x0110=";
    let trailer = read.windows(TRAILER.len()).position(|bytes| bytes == TRAILER)?;
    let end = trailer + TRAILER.len() + 4;
    (read.len() >= end).then(|| read.drain(..end).collect())
}

fn contains(message: &[u8], part: &[u8]) -> bool {
    message.windows(part.len()).any(|bytes| bytes == part)
}
