//! A subscriber of the feed, which requests lost messages from all hosts.

use std::net::UdpSocket;

use rialto_client::{FeedItem, FeedRecovery, FeedSocket};
use rialto_protocol::types::Nanos;

use super::{PAUSE, Shared, field};
use crate::Failure;
use crate::hosts::{HOSTS, trading};
use crate::market::{CLIENTS, FEED, RECOVERY_PORT, address};
use crate::records::{Numbered, Wire, now};

/// Decodes a message by the offsets of the specification.
fn decode(message: &[u8]) -> Wire {
    let at = |at, size| field(message, at, size);
    let (kind, values) = match message.first() {
        Some(b'A') => ('A', [at(20, 4), at(32, 4), 0]),
        Some(b'E' | b'C') => ('E', [at(19, 4), 0, at(23, 8)]),
        Some(b'D') => ('D', [0; 3]),
        Some(b'U') => ('U', [at(27, 4), at(31, 4), at(19, 8)]),
        _ => return Wire::OTHER,
    };
    Wire { kind, order: at(11, 8), values }
}

pub(super) fn run(shared: &Shared) -> Result<(), Failure> {
    let (mut group, requests) =
        (FeedSocket::join(FEED, trading(CLIENTS))?, UdpSocket::bind((CLIENTS, 0))?);
    requests.set_nonblocking(true)?;
    let (mut recovery, mut session) = (FeedRecovery::from_start(), String::new());
    let mut record = |item: FeedItem<'_>| match item {
        FeedItem::Message { sequence: number, message } => {
            let (session, message) = (session.clone(), Some(decode(message)));
            shared.records().feed.push(Numbered { at: now(), session, number, message });
        }
        other => {
            shared.log("feed", format_args!("{other:?}"));
            if let FeedItem::SessionBegan(began) = other {
                session = began.text();
            }
        }
    };
    let mut answer = [0; 2_048];
    loop {
        if let Some(datagram) = group.receive(PAUSE)? {
            recovery.take(datagram, &mut record);
        }
        while let Ok(size) = requests.recv(&mut answer) {
            recovery.take(&answer[..size], &mut record);
        }
        if let Some(request) = recovery.request(Nanos::from_millis(now())) {
            for host in HOSTS {
                let _may_be_lost = requests.send_to(&request, address(Some(host), RECOVERY_PORT));
            }
        }
    }
}
