//! Hides a day's start. It clears all accounts, and takes many batches to restate them.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use rialto_runtime::deadlines::READER_LAG;
use rialto_runtime::sync::lock;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::wire::error::{ApiError, not_live};

/// The time after a start for which its lag may last: the backlog, and the readers' hold-down.
const AFTERMATH: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct DayStart {
    /// Odd during a start, as in a seqlock.
    version: AtomicU64,
    has_ended: Notify,
    ended: Mutex<Option<Instant>>,
}

impl DayStart {
    /// The follower calls this after each batch, under the write lock.
    pub(crate) fn note(&self, is_under_way: bool) {
        if is_under_way != self.is_under_way() {
            *lock(&self.ended) = Some(Instant::now());
            self.version.fetch_add(1, Ordering::AcqRel);
            self.has_ended.notify_waiters();
        }
    }

    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    pub(crate) fn is_under_way(&self) -> bool {
        self.version() % 2 == 1
    }

    /// Whether a start may be the cause if the server is behind now.
    pub(crate) fn is_recent(&self) -> bool {
        self.is_under_way() || lock(&self.ended).is_some_and(|at| at.elapsed() < AFTERMATH)
    }

    /// Waits a second at most for the end of a start. Returns the version after it.
    pub(crate) async fn wait(&self) -> Result<u64, ApiError> {
        loop {
            let (has_ended, version) = (self.has_ended.notified(), self.version());
            if version.is_multiple_of(2) {
                return Ok(version);
            }
            timeout(READER_LAG.duration(), has_ended).await.map_err(|_| not_live())?;
        }
    }

    /// Runs a handler, and withholds an answer that it may have made from half a state.
    pub(crate) async fn run(&self, request: Request, next: Next) -> Result<Response, ApiError> {
        let name = request.uri().path().strip_prefix("/v1/");
        let others = ["time", "status", "stream", "session", "application"];
        if name.is_none_or(|name| others.iter().any(|other| name.starts_with(other))) {
            return Ok(next.run(request).await);
        }
        let mut version = self.wait().await?;
        if request.method() != Method::GET {
            let response = next.run(request).await;
            let is_true = response.status() != StatusCode::NOT_FOUND || version == self.version();
            return is_true.then_some(response).ok_or_else(not_live);
        }
        let (parts, _) = request.into_parts();
        loop {
            let response =
                next.clone().run(Request::from_parts(parts.clone(), Body::empty())).await;
            if version == self.version() {
                return Ok(response);
            }
            version = self.wait().await?;
        }
    }
}
