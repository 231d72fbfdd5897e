//! Input as callers send it: parameters of an address and bodies of JSON, each with one error of
//! its own.

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Path, Query, Request};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use rialto_market_data::views::Resolution;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer};

use crate::error::ApiError;

/// Maximum page size.
const LIMIT_MAX: u16 = 1_000;

/// The parameters after the `?` of an address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Params<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let query = Query::<T>::from_request_parts(parts, state).await;
        let Query(parameters) =
            query.map_err(|error| ApiError::invalid("INVALID_PARAMETER", error.body_text()))?;
        Ok(Self(parameters))
    }
}

/// The parts of an address that are parameters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PathParams<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for PathParams<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let path = Path::<T>::from_request_parts(parts, state).await;
        let Path(parameters) =
            path.map_err(|error| ApiError::invalid("INVALID_PARAMETER", error.body_text()))?;
        Ok(Self(parameters))
    }
}

/// A body of JSON.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Body<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        if !is_json(request.headers()) {
            let message = "the body must be JSON, and the header Content-Type application/json";
            let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return Err(ApiError::new(status, "UNSUPPORTED_MEDIA_TYPE", message));
        }
        let bytes = Bytes::from_request(request, state).await;
        let bytes = bytes.map_err(|error| ApiError::invalid("INVALID_BODY", error.body_text()))?;
        let body = serde_json::from_slice(&bytes);
        body.map(Self).map_err(|error| ApiError::invalid("INVALID_BODY", error.to_string()))
    }
}

/// A number or time that fits 63 bits, as the `OpenAPI` document says of whole numbers.
pub(crate) fn whole<'de, D: Deserializer<'de>>(input: D) -> Result<Option<u64>, D::Error> {
    let number = Option::<u64>::deserialize(input)?;
    let is_too_large = number.is_some_and(|number| i64::try_from(number).is_err());
    if is_too_large { Err(D::Error::custom("number too large")) } else { Ok(number) }
}

/// The number of items that a caller wants, or the `usual` one.
pub(crate) fn limit(asked: Option<u16>, usual: u16) -> Result<usize, ApiError> {
    let limit = asked.unwrap_or(usual);
    let is_valid = (1..=LIMIT_MAX).contains(&limit);
    let wrong = || ApiError::invalid("INVALID_LIMIT", "limit must be from 1 to 1000");
    is_valid.then_some(limit.into()).ok_or_else(wrong)
}

/// The resolution of a name.
pub(crate) fn resolution(name: &str) -> Result<Resolution, ApiError> {
    name.parse().map_err(|_| {
        let message = "resolution must be 1s, 1m, 5m, 15m, 30m, 1h or 1d";
        ApiError::invalid("INVALID_RESOLUTION", message)
    })
}

fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default();
    kind.trim().eq_ignore_ascii_case("application/json")
}
