//! Rate limiting: a token bucket per client address, with a burst of twice the rate.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use rialto_net::Rate;
use rialto_protocol::types::Nanos;

/// The state of a client's bucket, as the `RateLimit-*` headers report it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota {
    /// The burst size.
    pub(crate) limit: u32,
    pub(crate) remaining: u32,
    /// Seconds until the bucket is full again.
    pub(crate) reset: u32,
    /// Whether this request is within the limit.
    pub(crate) is_granted: bool,
}

/// The token buckets of all clients.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    /// `None` if there is no limit.
    rate: Option<Rate>,
    burst: u32,
    epoch: Instant,
    /// The time at which each bucket is full again, since `epoch`.
    full_at: Mutex<HashMap<IpAddr, Nanos>>,
}

/// At this many buckets, the full ones are evicted.
const BUCKETS_MAX: usize = 65_536;

impl RateLimiter {
    /// Allows each client `per_second` requests per second; 0 = unlimited.
    pub(crate) fn new(per_second: u32) -> Self {
        let burst = per_second.saturating_mul(2);
        let rate = (per_second > 0).then(|| Rate::new(per_second.into(), burst.into()));
        Self { rate, burst, epoch: Instant::now(), full_at: Mutex::default() }
    }

    /// Takes a token for a request; `None` if there is no limit.
    pub(crate) fn take(&self, address: IpAddr, now: Instant) -> Option<Quota> {
        let (rate, limit) = (self.rate?, self.burst);
        let now = Nanos(now.duration_since(self.epoch).as_nanos().try_into().unwrap_or(u64::MAX));
        let client = match address {
            // One bucket per /64, because an IPv6 client can use every address of its prefix.
            IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
            IpAddr::V4(_) => address,
        };
        let mut full_at = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        if full_at.len() >= BUCKETS_MAX {
            full_at.retain(|_, until| *until > now);
        }
        let bucket = full_at.entry(client).or_insert(now);
        let is_granted = rate.take(bucket, now);
        let used = u32::try_from(rate.used(*bucket, now)).unwrap_or(limit);
        let millis = bucket.since(now).0 / 1_000_000;
        let reset = u32::try_from(millis.div_ceil(1_000)).unwrap_or(u32::MAX);
        Some(Quota { limit, remaining: limit.saturating_sub(used), reset, is_granted })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_bucket_allows_a_burst_of_twice_the_rate_and_refills_at_the_rate() {
        let limiter = RateLimiter::new(10);
        let (me, other) = (address("192.0.2.1"), address("192.0.2.2"));
        let start = Instant::now();
        for left in (0..20).rev() {
            let quota = limiter.take(me, start).unwrap();
            assert_eq!((quota.is_granted, quota.remaining), (true, left));
        }
        let refused = Quota { limit: 20, remaining: 0, reset: 2, is_granted: false };
        assert_eq!(limiter.take(me, start), Some(refused));
        assert!(limiter.take(other, start).unwrap().is_granted);
        let later = start + Duration::from_millis(250);
        let granted = [0; 3].map(|_| limiter.take(me, later).unwrap().is_granted);
        assert_eq!(granted, [true, true, false]);
        assert_eq!(RateLimiter::new(0).take(me, start), None);
    }

    #[test]
    fn an_ipv6_prefix_shares_one_bucket() {
        let limiter = RateLimiter::new(1);
        let now = Instant::now();
        let granted = ["2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:0:1::1"]
            .map(|text| limiter.take(address(text), now).unwrap().is_granted);
        assert_eq!(granted, [true, true, false, true]);
    }
}
