//! Limits the requests of each address: to a number a second, and twice as many at once.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How many requests a caller has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota {
    /// The most requests at once.
    pub(crate) limit: u32,
    pub(crate) remaining: u32,
    /// Seconds until all of them are there again.
    pub(crate) reset: u32,
    /// Whether this request is within the limit.
    pub(crate) is_granted: bool,
}

/// Counts requests by address.
#[derive(Debug)]
pub(crate) struct Limits {
    /// Requests a second, 0 = any number.
    rate: u32,
    /// When each caller will have all requests again. Each request adds its share of a second.
    spent: Mutex<HashMap<IpAddr, Instant>>,
}

/// With so many callers, those who have all requests again are forgotten.
const KNOWN_MAX: usize = 65_536;

impl Limits {
    pub(crate) fn new(rate: u32) -> Self {
        Self { rate, spent: Mutex::default() }
    }

    /// Counts a request; `None` if there is no limit.
    pub(crate) fn take(&self, address: IpAddr, now: Instant) -> Option<Quota> {
        let share = Duration::from_secs(1).checked_div(self.rate)?;
        let limit = self.rate.saturating_mul(2);
        let who = match address {
            // Who has one address of an IPv6 network can use all of them.
            IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
            IpAddr::V4(_) => address,
        };
        let mut spent = self.spent.lock().unwrap_or_else(PoisonError::into_inner);
        if spent.len() >= KNOWN_MAX {
            spent.retain(|_, until| *until > now);
        }
        let until = spent.get(&who).map_or(now, |until| now.max(*until));
        let is_granted = until.duration_since(now) + share <= share * limit;
        let until = if is_granted { until + share } else { until };
        spent.insert(who, until);
        let owed = until.duration_since(now);
        let used = u32::try_from(owed.as_nanos().div_ceil(share.as_nanos())).unwrap_or(limit);
        let reset = u32::try_from(owed.as_millis().div_ceil(1_000)).unwrap_or(u32::MAX);
        Some(Quota { limit, remaining: limit.saturating_sub(used), reset, is_granted })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_caller_has_a_second_s_requests_twice_and_then_as_many_a_second() {
        let limits = Limits::new(10);
        let (me, other) = (address("192.0.2.1"), address("192.0.2.2"));
        let start = Instant::now();
        for left in (0..20).rev() {
            let quota = limits.take(me, start).unwrap();
            assert_eq!((quota.is_granted, quota.remaining), (true, left));
        }
        let refused = Quota { limit: 20, remaining: 0, reset: 2, is_granted: false };
        assert_eq!(limits.take(me, start), Some(refused));
        assert!(limits.take(other, start).unwrap().is_granted);
        let later = start + Duration::from_millis(250);
        let granted = [0; 3].map(|_| limits.take(me, later).unwrap().is_granted);
        assert_eq!(granted, [true, true, false]);
        assert_eq!(Limits::new(0).take(me, start), None);
    }

    #[test]
    fn neighbours_of_ipv6_share_their_requests() {
        let limits = Limits::new(1);
        let now = Instant::now();
        let granted = ["2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:0:1::1"]
            .map(|text| limits.take(address(text), now).unwrap().is_granted);
        assert_eq!(granted, [true, true, false, true]);
    }
}
