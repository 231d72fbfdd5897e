//! Gives each request a number, which is in the header `X-Request-Id` of its answer and in the body
//! of an error.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use rialto_runtime::agent::real_time;

tokio::task_local! {
    static NUMBER: String;
}

/// Differs between two starts of the program.
static START: LazyLock<u64> = LazyLock::new(|| real_time().0 / 1_000);
static COUNT: AtomicU64 = AtomicU64::new(0);

/// Numbers a request and its answer.
pub(crate) async fn assign(request: Request, next: Next) -> Response {
    let number = format!("{:x}-{:x}", *START, COUNT.fetch_add(1, Ordering::Relaxed));
    let header = HeaderValue::from_str(&number).expect("hexadecimal digits and a dash");
    let mut response = NUMBER.scope(number, next.run(request)).await;
    response.headers_mut().insert("x-request-id", header);
    response
}

/// The number of the request that this task answers.
pub(crate) fn current() -> String {
    NUMBER.try_with(Clone::clone).unwrap_or_default()
}
