//! The store of KYC onboarding applications, and their rate limits.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use rialto_broker::failure::Failure;
use rialto_reports::{Location, People, ReportError, SealKey};
use rialto_runtime::sync::lock;
use tokio::time::timeout;

use crate::network::rate_limit::RateLimiter;
use crate::wire::error::ApiError;

/// Rate limit per client address, in applications per hour, with a burst of twice that.
const RATE_PER_ADDRESS: u32 = 5;
/// Global rate limit, so that applications cannot fill the disk.
const RATE_TOTAL: u32 = 500;
/// [`RateLimiter`] counts per second, so its clock is slowed by this factor.
const HOUR: u32 = 3_600;
/// How long a request waits for the requests before it.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// The database of applications, and the public key that encrypts them.
#[derive(Debug)]
pub(crate) struct ApplicationStore {
    database: Location,
    /// `None` while there is no connection.
    people: Arc<tokio::sync::Mutex<Option<People>>>,
    /// The key of the settings, which goes before the one that a venue's desk publishes.
    own_key: Option<SealKey>,
    venues_key: Mutex<Option<SealKey>>,
    started: Instant,
    per_address: RateLimiter,
    total: RateLimiter,
}

/// The error for an application that cannot be stored or read now.
pub(crate) fn unavailable(why: &str) -> ApiError {
    let message = format!("onboarding is unavailable, because {why}; trading is not affected");
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message)
}

impl ApplicationStore {
    /// Opens a SQLite file at once. PostgreSQL may be away, so it is connected when it is needed.
    pub(crate) fn open(database: &Location, key: Option<SealKey>) -> Result<Self, Failure> {
        let failed =
            |error| Failure::Other(format!("cannot open the applications database: {error}"));
        let is_file = matches!(database, Location::File(_));
        let people = is_file.then(|| People::open(database)).transpose().map_err(failed)?;
        Ok(Self {
            database: database.clone(),
            people: Arc::new(tokio::sync::Mutex::new(people)),
            own_key: key,
            venues_key: Mutex::default(),
            started: Instant::now(),
            per_address: RateLimiter::new(RATE_PER_ADDRESS),
            total: RateLimiter::new(RATE_TOTAL),
        })
    }

    /// The public key that encrypts applications.
    pub(crate) fn key(&self) -> Result<SealKey, ApiError> {
        let venues = || lock(&self.venues_key).clone();
        let key = self.own_key.clone().or_else(venues);
        key.ok_or_else(|| unavailable("the desk has not made the key for applications yet"))
    }

    pub(crate) fn set_venues_key(&self, key: Option<SealKey>) {
        *lock(&self.venues_key) = key;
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

    /// Runs `work` on a blocking thread. Requests queue for the database without a thread, so that
    /// one that hangs takes no threads from trading.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut People) -> Result<T, ReportError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let turn = timeout(QUEUE_TIMEOUT, Arc::clone(&self.people).lock_owned()).await;
        let mut kept = turn.map_err(|_| unavailable("its database does not answer"))?;
        let database = self.database.clone();
        // After an error the connection is dropped, and the next request makes a new one.
        let work = move || {
            let mut people = kept.take().map_or_else(|| People::open(&database), Ok)?;
            let done = work(&mut people)?;
            *kept = Some(people);
            Ok::<_, ReportError>(done)
        };
        let why = match tokio::task::spawn_blocking(work).await {
            Ok(Ok(done)) => return Ok(done),
            Ok(Err(error)) => error.to_string(),
            Err(panicked) => panicked.to_string(),
        };
        tracing::error!("the applications database failed: {why}");
        Err(unavailable("its database has failed or cannot be reached"))
    }
}
