//! Errors as clients see them: an HTTP status, a stable code and a human-readable message.

use axum::Json;
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use crate::wire::request_id;

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) code: &'static str,
    pub(crate) message: String,
    /// The Retry-After header, in seconds.
    pub(crate) retry_after: Option<u32>,
}

/// The code of an error, as an extension of its response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ErrorCode(pub(crate) &'static str);

/// The body of every error response.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Problem {
    /// Machine-readable error code. Codes never change their meaning.
    #[schema(example = "UNKNOWN_SYMBOL")]
    code: &'static str,
    /// Human-readable message. Its wording may change.
    message: String,
    /// The request id, also in the X-Request-Id header.
    request_id: String,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into(), retry_after: None }
    }

    /// A 400 error: a field or parameter is invalid regardless of the market's state.
    pub(crate) fn invalid(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, message)
    }

    pub(crate) const fn with_retry_after(mut self, seconds: u32) -> Self {
        self.retry_after = Some(seconds);
        self
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let Self { status, code, message, retry_after } = self;
        let problem = Problem { code, message, request_id: request_id::current() };
        let mut response = (status, Json(problem)).into_response();
        response.extensions_mut().insert(ErrorCode(code));
        if let Some(seconds) = retry_after {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

/// The error while the state may be out of date.
pub(crate) fn not_live() -> ApiError {
    let message = "this server's view of the exchange is not current; the request was not \
        executed and can be retried, also at another server";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "NOT_LIVE", message).with_retry_after(1)
}
