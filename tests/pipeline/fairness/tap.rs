//! A tap at the exchange's port. From the frames alone it tells in which order the orders were
//! complete, and whether a trade was reported before the feed had it.

use std::collections::{BTreeMap, BTreeSet};

use rialto::types::Nanos;

pub(super) const TCP: u8 = 6;
pub(super) const UDP: u8 = 17;

/// A big-endian number in a frame or a message.
pub(super) fn number(bytes: &[u8], at: usize, size: usize) -> u32 {
    bytes[at..at + size].iter().fold(0, |all, &byte| all << 8 | u32::from(byte))
}

/// The protocol and the payload of a frame with TCP or UDP.
pub(super) fn payload(frame: &[u8]) -> Option<(u8, &[u8])> {
    let header = match (number(frame, 12, 2), frame[23]) {
        (0x0800, TCP) => usize::from(frame[46] / 16 * 4),
        (0x0800, UDP) => 8,
        _ => return None,
    };
    Some((frame[23], &frame[34 + header..14 + number(frame, 16, 2) as usize]))
}

/// Removes the whole packets, each after two bytes with its length, from the start of `bytes`.
pub(super) fn packets(bytes: &mut Vec<u8>) -> Vec<Vec<u8>> {
    let (mut all, mut at) = (Vec::new(), 0);
    while at + 2 <= bytes.len()
        && let Some(packet) = bytes[at + 2..].get(..number(bytes, at, 2) as usize)
    {
        at += 2 + packet.len();
        all.push(packet.to_vec());
    }
    bytes.drain(..at);
    all
}

/// One direction of a TCP connection.
#[derive(Default)]
struct Stream {
    /// The sequence number of the first byte. The other numbers count from there.
    first: u32,
    next: u32,
    /// Segments after a gap.
    early: BTreeMap<u32, Vec<u8>>,
    partial: Vec<u8>,
    /// The receiver's last acknowledgment, and the end of its window.
    acknowledged: u32,
    window_end: u32,
}

impl Stream {
    fn offset(&self, frame: &[u8], at: usize) -> u32 {
        number(frame, at, 4).wrapping_sub(self.first)
    }

    /// Returns the packets that a segment completes.
    fn take(&mut self, opposite: &mut Self, frame: &[u8], bytes: &[u8]) -> Vec<Vec<u8>> {
        if frame[47] & 2 != 0 {
            self.first = number(frame, 38, 4).wrapping_add(1);
        }
        if frame[47] & 16 != 0 {
            opposite.acknowledged = opposite.offset(frame, 42);
            opposite.window_end = opposite.acknowledged + number(frame, 48, 2);
        }
        let start = self.offset(frame, 38);
        if bytes.len() > self.early.get(&start).map_or(0, Vec::len) {
            self.early.insert(start, bytes.to_vec());
        }
        while let Some(first) = self.early.first_entry().filter(|it| *it.key() <= self.next) {
            let (start, bytes) = first.remove_entry();
            let new = bytes.get((self.next - start) as usize..).unwrap_or_default();
            self.next += u32::try_from(new.len()).unwrap();
            self.partial.extend(new);
        }
        packets(&mut self.partial)
    }
}

#[derive(Default)]
pub(super) struct Tap {
    /// To and from the exchange, by the last byte of the broker's address.
    streams: BTreeMap<u8, [Stream; 2]>,
    /// The number of each order, and when its last byte arrived.
    pub(super) orders: Vec<(u32, Nanos)>,
    /// Match numbers in the feed.
    public: BTreeSet<u32>,
    pub(super) fills: usize,
    pub(super) after_gap: usize,
}

impl Tap {
    /// Notes a frame for the exchange. Returns `false` for a segment that TCP is free to discard,
    /// which the wire must then lose: beyond the window or many gaps, or with an old ACK.
    pub(super) fn inbound(&mut self, frame: &[u8], now: Nanos) -> bool {
        let complete = match payload(frame) {
            None => return true,
            Some((UDP, bytes)) => packets(&mut bytes.to_vec()),
            Some((_, bytes)) => {
                let [up, down] = self.streams.entry(frame[29]).or_default();
                let start = up.offset(frame, 38);
                let is_early = !bytes.is_empty() && start > up.next;
                if frame[47] & 2 == 0
                    && (start as usize + bytes.len() > up.window_end as usize
                        || is_early && up.early.len() == 3
                        || down.offset(frame, 42) < down.acknowledged)
                {
                    return false;
                }
                self.after_gap += usize::from(is_early);
                up.take(down, frame, bytes)
            }
        };
        let orders = complete.iter().filter(|packet| packet.starts_with(b"UO"));
        self.orders.extend(orders.map(|order| (number(order, 2, 4), now)));
        true
    }

    /// Notes a frame of the exchange.
    pub(super) fn outbound(&mut self, frame: &[u8]) {
        let (messages, header) = match payload(frame) {
            Some((UDP, bytes)) if frame[0] & 1 == 1 => {
                let trades = packets(&mut bytes[20..].to_vec());
                let trades = trades.iter().filter(|message| message.starts_with(b"E"));
                return self.public.extend(trades.map(|trade| number(trade, 27, 4)));
            }
            Some((UDP, bytes)) if bytes[0] == b'S' => (packets(&mut bytes[7..].to_vec()), 0),
            Some((TCP, bytes)) => {
                let [up, down] = self.streams.entry(frame[33]).or_default();
                (down.take(up, frame, bytes), 1)
            }
            _ => return,
        };
        for fill in messages.iter().filter(|message| message.get(header) == Some(&b'E')) {
            let trade = number(fill, header + 30, 4);
            assert!(self.public.contains(&trade), "an owner heard of trade {trade} first");
            self.fills += 1;
        }
    }
}
