//! Browser sign-in: links that API keys create, and the cookies that they give.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse as _, Response};
use rialto_broker::failure::Failure;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::admission::Owner;
use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::keys::{Caller, Denial};
use crate::params::Params;

/// Lifetime of a sign-in link.
const LINK_LIFETIME: Duration = Duration::from_mins(5);

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SignIn {
    /// A path on this server that signs a browser in. It works once and expires after five minutes.
    #[schema(example = "/sign-in?token=5f0c")]
    path: String,
}

/// Creates a sign-in link for a browser. The session has the rights that the API key has at each
/// request, and ends with the key.
#[utoipa::path(post, path = "/v1/session", tag = "trading", security(("key" = [])), responses(
    (status = 201, body = SignIn),
    (status = 413, body = Problem),
))]
pub(crate) async fn invite(
    State(app): State<Arc<App>>,
    _: Owner,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Result<(StatusCode, Json<SignIn>), ApiError> {
    // Otherwise a session could renew itself forever.
    if !headers.contains_key("x-api-key") {
        let message = "creating a sign-in link needs a request signed with an API key";
        return Err(ApiError::new(StatusCode::UNAUTHORIZED, "KEY_NEEDED", message));
    }
    let token =
        app.sessions.issue_token(caller, LINK_LIFETIME).map_err(|error| cannot_sign_in(&error))?;
    let path = format!("/sign-in?token={token}");
    Ok((StatusCode::CREATED, Json(SignIn { path })))
}

/// Ends the calling browser's session.
#[utoipa::path(delete, path = "/v1/session", tag = "trading", security(("session" = [])), responses(
    (status = 204),
))]
pub(crate) async fn sign_out(
    State(app): State<Arc<App>>,
    _: Owner,
    headers: HeaderMap,
) -> StatusCode {
    app.sessions.sign_out(&headers);
    StatusCode::NO_CONTENT
}

#[derive(Debug, Deserialize)]
pub(crate) struct Token {
    token: String,
}

/// Answers a HEAD without using the link up: mail and chat programs probe links that way.
pub(crate) async fn preview() -> StatusCode {
    StatusCode::NO_CONTENT
}

/// Exchanges a sign-in token for a session cookie and redirects to the page.
pub(crate) async fn sign_in(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    Params(Token { token }): Params<Token>,
) -> Result<Response, ApiError> {
    let issuer = app.sessions.issuer(&token).map(|issuer| app.keys.caller(&issuer, peer.ip()));
    if matches!(issuer, Some(Err(Denial::KeyEnded))) {
        let message = "the API key that made this sign-in link was revoked, suspended or replaced";
        return Err(ApiError::new(StatusCode::UNAUTHORIZED, "UNKNOWN_KEY", message));
    }
    let signed_in = app.sessions.sign_in(&token, app.is_secure);
    let home = (StatusCode::SEE_OTHER, AppendHeaders([(LOCATION, "/")]));
    match signed_in.map_err(|error| cannot_sign_in(&error))? {
        Some(cookie) => Ok((home.0, home.1, [(SET_COOKIE, cookie)]).into_response()),
        // The link was opened again in a browser that is already signed in.
        None if app.sessions.caller(&headers).is_some() => Ok(home.into_response()),
        None => {
            let message = "this sign-in link has been used or has expired; request a new one";
            Err(ApiError::new(StatusCode::UNAUTHORIZED, "LINK_USED", message))
        }
    }
}

fn cannot_sign_in(error: &Failure) -> ApiError {
    tracing::error!("cannot generate a session token: {error}");
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", "sign-in is unavailable")
}
