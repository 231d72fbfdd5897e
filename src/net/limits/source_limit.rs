//! Limits what one sender may send: frames in total, and requests from peers without a connection,
//! which need an answer.
//!
//! A sender is an IPv4 address together with the Ethernet address of its frames. So a host that
//! forges another host's IPv4 address does not use up that host's limit. The transport drops what
//! is over a limit.

use std::net::Ipv4Addr;

use rialto_protocol::types::Nanos;

use super::rate::Rate;
use super::recent::{Lasting, Recent};
use crate::ethernet::MacAddress;

/// The limits of all senders.
#[derive(Debug)]
pub(crate) struct SourceLimit {
    frames: Rate,
    requests: Rate,
    senders: Recent<Buckets>,
}

/// One sender's two token buckets: the time at which each is full again.
#[derive(Clone, Copy, Debug, Default)]
struct Buckets {
    frames: Nanos,
    requests: Nanos,
}

impl Lasting for Buckets {
    fn until(&self) -> Nanos {
        self.frames.max(self.requests)
    }
}

/// Most senders in the table. A sender that is forgotten starts again with full limits.
const SENDERS_MAX: usize = 8_192;
/// The burst is this part of a second's frames: a tenth.
const FRAMES_BURST_DIVISOR: u64 = 10;
/// Requests per second from one sender. A broker that has lost all its sessions opens them again at
/// once, so the burst is the number of connections that one address may have.
const REQUESTS_PER_SECOND_MAX: u64 = 2_000;
const REQUESTS_BURST_MIN: u64 = 64;

impl SourceLimit {
    /// Limits each sender to `frames_per_second` frames. The burst for requests is
    /// `connections_per_source_max`.
    pub(crate) fn new(frames_per_second: u32, connections_per_source_max: usize) -> Self {
        let frames = u64::from(frames_per_second);
        let burst = (frames / FRAMES_BURST_DIVISOR).max(1);
        let requests = REQUESTS_BURST_MIN.max(connections_per_source_max as u64);
        Self {
            frames: Rate::new(frames, burst),
            requests: Rate::new(REQUESTS_PER_SECOND_MAX, requests),
            senders: Recent::new(SENDERS_MAX),
        }
    }

    /// Whether a frame of this sender is processed.
    pub(crate) fn take_frame(&mut self, mac: MacAddress, host: Ipv4Addr, now: Nanos) -> bool {
        let buckets = self.senders.entry(key(mac, host));
        self.frames.take(&mut buckets.frames, now)
    }

    /// Whether a connection request or an ARP request of this sender is answered.
    pub(crate) fn take_request(&mut self, mac: MacAddress, host: Ipv4Addr, now: Nanos) -> bool {
        let buckets = self.senders.entry(key(mac, host));
        self.requests.take(&mut buckets.requests, now)
    }
}

fn key(mac: MacAddress, host: Ipv4Addr) -> u128 {
    let mut bytes = [0; 16];
    bytes[2..8].copy_from_slice(&mac.0);
    bytes[12..].copy_from_slice(&host.octets());
    u128::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Nanos = Nanos::from_secs(5);
    const MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 7]);
    const OTHER_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 8]);

    fn host(last: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 9, 0, last)
    }

    #[test]
    fn senders_with_the_same_ipv4_address_have_separate_limits() {
        let mut limit = SourceLimit::new(1_000, 8);
        let granted = |limit: &mut SourceLimit, mac, host| {
            (0..1_000).filter(|_| limit.take_frame(mac, host, NOW)).count()
        };
        assert_eq!(granted(&mut limit, MAC, host(2)), 100);
        assert_eq!(granted(&mut limit, MAC, host(2)), 0);
        assert_eq!(granted(&mut limit, OTHER_MAC, host(2)), 100);
        assert_eq!(granted(&mut limit, MAC, host(3)), 100);
    }

    #[test]
    fn a_sender_may_open_all_its_connections_at_once() {
        for (share, at_once) in [(8, 64), (500, 500)] {
            let mut limit = SourceLimit::new(1_000_000, share);
            let asked = (0..2_000).filter(|_| limit.take_request(MAC, host(2), NOW));
            assert_eq!(asked.count(), at_once);
        }
    }
}
