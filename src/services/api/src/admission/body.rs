//! Reads a request's body whole, within limits of size and time.

use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::header::CONTENT_LENGTH;
use axum::http::{HeaderMap, StatusCode};
use tokio::time::timeout;

use crate::wire::error::ApiError;

/// Maximum size of a request body. An order takes about 200 bytes.
const BODY_MAX: usize = 16 * 1024;
/// Timeout for receiving the body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn read(headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
    let length = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    if length.is_some_and(|length: u64| length > BODY_MAX as u64) {
        return Err(too_large());
    }
    let received = timeout(BODY_TIMEOUT, to_bytes(body, BODY_MAX)).await;
    received.map_err(|_| too_slow())?.map_err(|_| too_large())
}

fn too_large() -> ApiError {
    let message = format!("the request body exceeds {BODY_MAX} bytes");
    ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", message)
}

fn too_slow() -> ApiError {
    let message = format!("the request body did not arrive within {} s", BODY_TIMEOUT.as_secs());
    ApiError::new(StatusCode::REQUEST_TIMEOUT, "BODY_TOO_SLOW", message)
}
