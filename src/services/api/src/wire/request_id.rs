//! Assigns each request an id, which is returned in the `X-Request-Id` header and in error bodies.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use rialto_runtime::agent::real_time;

tokio::task_local! {
    static REQUEST_ID: String;
}

/// Makes ids unique across restarts.
static START: LazyLock<u64> = LazyLock::new(|| real_time().0 / 1_000);
static COUNT: AtomicU64 = AtomicU64::new(0);

/// Middleware that assigns the id.
pub(crate) async fn assign(request: Request, next: Next) -> Response {
    let id = format!("{:x}-{:x}", *START, COUNT.fetch_add(1, Ordering::Relaxed));
    let header = HeaderValue::from_str(&id).expect("hexadecimal digits and a dash");
    let mut response = REQUEST_ID.scope(id, next.run(request)).await;
    // A forwarded request has the id that the leader's server gave it.
    response.headers_mut().entry("x-request-id").or_insert(header);
    response
}

/// The id of the request that this task handles.
pub(crate) fn current() -> String {
    REQUEST_ID.try_with(Clone::clone).unwrap_or_default()
}
