//! Rate limiting: a token bucket per account or client address, with a burst of twice the rate.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use rialto_net::Rate;
use rialto_protocol::types::{AccountId, Nanos};
use rialto_runtime::sync::lock;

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

/// The owner of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payer {
    Account(AccountId),
    /// A client that is not authenticated.
    Address(IpAddr),
}

impl From<IpAddr> for Payer {
    fn from(address: IpAddr) -> Self {
        Self::Address(address)
    }
}

/// The token buckets of all clients.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    /// `None` if there is no limit.
    rate: Option<Rate>,
    burst: u32,
    epoch: Instant,
    buckets: Mutex<Buckets>,
}

#[derive(Debug, Default)]
struct Buckets {
    /// The time at which each bucket is full again, since `epoch`.
    full_at: HashMap<IpAddr, Nanos>,
    /// The buckets of accounts, whose number the API keys bound.
    of_accounts: HashMap<AccountId, Nanos>,
    /// Requests of new clients that found no room.
    misses: usize,
}

/// At this many buckets (4 MiB), the full ones are evicted. If that makes no room, further clients
/// share the bucket [`OVERFLOW`].
const BUCKETS_MAX: usize = 65_536;
const OVERFLOW: IpAddr = IpAddr::V6(Ipv6Addr::from_bits(u128::MAX));
/// An eviction visits every bucket, so only one in this many misses causes one.
const MISSES_PER_EVICTION: usize = 1_024;

/// The address under which limits count a client. An IPv6 client can use every address of its /64
/// prefix.
pub(crate) fn client_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

impl Buckets {
    fn of(&mut self, payer: Payer, now: Nanos) -> &mut Nanos {
        let mut client = match payer {
            Payer::Account(account) => return self.of_accounts.entry(account).or_insert(now),
            Payer::Address(address) => client_of(address),
        };
        if self.full_at.len() >= BUCKETS_MAX && !self.full_at.contains_key(&client) {
            if self.misses.is_multiple_of(MISSES_PER_EVICTION) {
                self.full_at.retain(|_, until| *until > now);
            }
            self.misses += 1;
            if self.full_at.len() >= BUCKETS_MAX {
                client = OVERFLOW;
            } else {
                self.misses = 0;
            }
        }
        self.full_at.entry(client).or_insert(now)
    }
}

impl RateLimiter {
    /// Allows each client `per_second` requests per second; 0 = unlimited.
    pub(crate) fn new(per_second: u32) -> Self {
        let burst = per_second.saturating_mul(2);
        let rate = (per_second > 0).then(|| Rate::new(per_second.into(), burst.into()));
        Self { rate, burst, epoch: Instant::now(), buckets: Mutex::default() }
    }

    /// Takes a token for a request; `None` if there is no limit.
    pub(crate) fn take(&self, payer: impl Into<Payer>, now: Instant) -> Option<Quota> {
        let rate = self.rate?;
        let limit = self.burst;
        let now = self.clock(now);
        let mut buckets = lock(&self.buckets);
        let bucket = buckets.of(payer.into(), now);
        let is_granted = rate.take(bucket, now);
        let used = u32::try_from(rate.used(*bucket, now)).unwrap_or(limit);
        let millis = bucket.since(now).0 / 1_000_000;
        let reset = u32::try_from(millis.div_ceil(1_000)).unwrap_or(u32::MAX);
        Some(Quota { limit, remaining: limit.saturating_sub(used), reset, is_granted })
    }

    /// Takes `count` tokens, on credit if the bucket has fewer. Returns how long the client must
    /// wait until the debt is paid.
    pub(crate) fn charge(&self, payer: impl Into<Payer>, count: u64, now: Instant) -> Duration {
        if self.rate.is_none() {
            return Duration::ZERO;
        }
        let now = self.clock(now);
        let burst = u64::from(self.burst);
        // The time in which one token is refilled. The burst is the rate of two seconds.
        let interval = 2 * Nanos::SECOND.0 / burst;
        let mut buckets = lock(&self.buckets);
        let bucket = buckets.of(payer.into(), now);
        *bucket = (*bucket).max(now).after(Nanos(interval * count));
        Duration::from_nanos(bucket.since(now).0.saturating_sub(interval * burst))
    }

    fn clock(&self, now: Instant) -> Nanos {
        Nanos(now.duration_since(self.epoch).as_nanos().try_into().unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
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
    fn a_client_in_debt_waits_until_the_rate_has_paid_it() {
        let (limiter, me, now) = (RateLimiter::new(10), address("192.0.2.1"), Instant::now());
        let waits = [20, 1, 9].map(|count| limiter.charge(me, count, now).as_millis());
        assert_eq!(waits, [0, 100, 1_000]);
        assert_eq!(RateLimiter::new(0).charge(me, 1_000, now), Duration::ZERO);
    }

    #[test]
    fn clients_beyond_the_table_share_a_bucket_until_there_is_room() {
        let (limiter, now) = (RateLimiter::new(1), Instant::now());
        let granted = |clients: std::ops::Range<u32>, now| {
            let take = |client: u32| limiter.take(IpAddr::V4(client.into()), now).unwrap();
            clients.filter(|client| take(*client).is_granted).count()
        };
        assert_eq!(granted(0..70_000, now), BUCKETS_MAX + 2);
        assert_eq!(limiter.buckets.lock().unwrap().full_at.len(), BUCKETS_MAX + 1);
        let later = now + Duration::from_secs(5);
        assert!(granted(70_000..80_000, later) >= 10_000 - MISSES_PER_EVICTION);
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
