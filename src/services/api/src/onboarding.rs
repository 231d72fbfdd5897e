//! The store of KYC onboarding applications, and their rate limits.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use axum::http::StatusCode;
use rialto_broker::failure::Failure;
use rialto_reporter::{Location, People, ReportError, SealKey};

use crate::error::ApiError;
use crate::rate_limit::RateLimiter;

/// Rate limit per client address, in applications per hour, with a burst of twice that.
const RATE_PER_ADDRESS: u32 = 5;
/// Global rate limit, so that applications cannot fill the disk.
const RATE_TOTAL: u32 = 500;
/// [`RateLimiter`] counts per second, so its clock is slowed by this factor.
const HOUR: u32 = 3_600;
/// Log lines of the store have the target of its endpoints.
const LOG_TARGET: &str = "rialto_api::rest::applications";

/// The database of applications, and the public key that encrypts them.
#[derive(Debug)]
pub(crate) struct ApplicationStore {
    people: Arc<Mutex<People>>,
    pub(crate) key: SealKey,
    started: Instant,
    per_address: RateLimiter,
    total: RateLimiter,
}

impl ApplicationStore {
    pub(crate) fn open(database: &Location, key: &SealKey) -> Result<Self, Failure> {
        let failed =
            |error| Failure::Other(format!("cannot open the applications database: {error}"));
        let people = Arc::new(Mutex::new(People::open(database).map_err(failed)?));
        let (per_address, total) =
            (RateLimiter::new(RATE_PER_ADDRESS), RateLimiter::new(RATE_TOTAL));
        Ok(Self { people, key: key.clone(), started: Instant::now(), per_address, total })
    }

    /// Applies both rate limits to an application from this address.
    pub(crate) fn admit(&self, address: IpAddr) -> Result<(), ApiError> {
        let now = self.started + self.started.elapsed() / HOUR;
        let global = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        for (limiter, bucket) in [(&self.per_address, address), (&self.total, global)] {
            if let Some(quota) = limiter.take(bucket, now)
                && !quota.is_granted
            {
                let message = "too many applications; try again in an hour";
                let status = StatusCode::TOO_MANY_REQUESTS;
                return Err(
                    ApiError::new(status, "TOO_MANY_APPLICATIONS", message).with_retry_after(HOUR)
                );
            }
        }
        Ok(())
    }

    /// Runs `work` on a blocking thread.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut People) -> Result<T, ReportError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let people = Arc::clone(&self.people);
        let work = move || work(&mut people.lock().unwrap_or_else(PoisonError::into_inner));
        let done = tokio::task::spawn_blocking(work).await;
        let why = match done {
            Ok(Ok(done)) => return Ok(done),
            Ok(Err(error)) => error.to_string(),
            Err(panicked) => panicked.to_string(),
        };
        tracing::error!(target: LOG_TARGET, "the applications database failed: {why}");
        let message = "onboarding is unavailable; nothing was stored";
        Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message))
    }
}
