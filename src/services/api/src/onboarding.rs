//! The store of KYC onboarding applications, and their rate limits.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use axum::http::StatusCode;
use rialto_broker::failure::Failure;
use rialto_reporter::{Location, People, ReportError, SealKey};

use crate::error::ApiError;
use crate::rate_limit::Limits;

/// Applications an hour from one address, and twice as many at once.
const EACH: u32 = 5;
/// The same for all addresses together, so that nobody can fill the disk.
const ALL: u32 = 500;
/// [`Limits`] counts by the second. Here a second stands for an hour.
const HOUR: u32 = 3_600;

/// The database of applications, with the key that seals them.
#[derive(Debug)]
pub(crate) struct Applications {
    people: Arc<Mutex<People>>,
    pub(crate) key: SealKey,
    started: Instant,
    each: Limits,
    all: Limits,
}

impl Applications {
    pub(crate) fn open(database: &Location, key: &SealKey) -> Result<Self, Failure> {
        let failed = |error| Failure::Other(format!("applications cannot be taken: {error}"));
        let people = Arc::new(Mutex::new(People::open(database).map_err(failed)?));
        let (each, all) = (Limits::new(EACH), Limits::new(ALL));
        Ok(Self { people, key: key.clone(), started: Instant::now(), each, all })
    }

    /// Counts an application of this address.
    pub(crate) fn admit(&self, address: IpAddr) -> Result<(), ApiError> {
        let now = self.started + self.started.elapsed() / HOUR;
        let everybody = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        for (limits, who) in [(&self.each, address), (&self.all, everybody)] {
            if let Some(quota) = limits.take(who, now)
                && !quota.is_granted
            {
                let message = "too many applications; try again in an hour";
                let status = StatusCode::TOO_MANY_REQUESTS;
                return Err(ApiError::new(status, "TOO_MANY_APPLICATIONS", message).after(HOUR));
            }
        }
        Ok(())
    }

    /// Uses the database on a thread that may wait for a disk.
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
        tracing::error!(target: "rialto_api::rest::applications", "applications: {why}");
        let message = "applications cannot be taken now; nothing was stored";
        Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message))
    }
}
