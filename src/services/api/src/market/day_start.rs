//! Keeps clients from seeing the start of a trading day half applied. That start clears all
//! accounts, and takes many batches of events to restate them.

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

/// After a day's start the server may count as behind for this long: it works off the backlog, and
/// must then stay current for a moment.
const RECOVERY_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct DayStart {
    /// Odd during a start, as in a seqlock.
    version: AtomicU64,
    has_ended: Notify,
    /// When `version` last changed.
    changed_at: Mutex<Option<Instant>>,
}

impl DayStart {
    /// The follower calls this after each batch, under the write lock.
    pub(crate) fn set_under_way(&self, is_under_way: bool) {
        if is_under_way != self.is_under_way() {
            *lock(&self.changed_at) = Some(Instant::now());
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
        self.is_under_way() || lock(&self.changed_at).is_some_and(|at| at.elapsed() < RECOVERY_MAX)
    }

    /// Waits a second at most for the end of a start. Returns the version after it.
    pub(crate) async fn wait(&self) -> Result<u64, ApiError> {
        loop {
            // The order matters: a start that ends between these two lines must end the wait.
            let has_ended = self.has_ended.notified();
            let version = self.version();
            if version.is_multiple_of(2) {
                return Ok(version);
            }
            timeout(READER_LAG.duration(), has_ended).await.map_err(|_| not_live())?;
        }
    }

    /// Runs a handler, and withholds a response that it may have made from half a state.
    pub(crate) async fn run(&self, request: Request, next: Next) -> Result<Response, ApiError> {
        if !reads_day(request.uri().path()) {
            return Ok(next.run(request).await);
        }
        let mut version = self.wait().await?;
        if request.method() != Method::GET {
            // Such a request cannot be repeated. Half a state lacks orders and symbols, so only the
            // response "not found" can be false.
            let response = next.run(request).await;
            let may_be_false =
                response.status() == StatusCode::NOT_FOUND && version != self.version();
            return if may_be_false { Err(not_live()) } else { Ok(response) };
        }
        let (parts, _) = request.into_parts();
        loop {
            let request = Request::from_parts(parts.clone(), Body::empty());
            let response = next.clone().run(request).await;
            if version == self.version() {
                return Ok(response);
            }
            version = self.wait().await?;
        }
    }
}

/// Whether the response for a path is made from the state of the trading day.
fn reads_day(path: &str) -> bool {
    const EXEMPT: [&str; 5] = ["time", "status", "stream", "session", "application"];
    let Some(name) = path.strip_prefix("/v1/") else { return false };
    !EXEMPT.iter().any(|exempt| name.starts_with(exempt))
}
