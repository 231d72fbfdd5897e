//! Browser sign-in: links that API keys create, and the cookies that they give.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::header::SET_COOKIE;
use axum::http::{Extensions, HeaderMap, Method, StatusCode, Uri};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use rialto_broker::failure::Failure;
use rialto_control_plane::sign_in::Token;
use rialto_runtime::agent::real_time;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::admission::{Owner, caller, denied, link_page};
use crate::app::App;
use crate::app::rows;
use crate::auth::keys::Denial;
use crate::auth::sessions::{
    Sessions, cookie, is_operators, is_signed_out, set_cookie, unset_signed_out,
};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::Params;

const LINK_MINUTES: u16 = 5;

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
    headers: HeaderMap,
) -> Result<(StatusCode, Json<SignIn>), ApiError> {
    // Otherwise a session could renew itself forever.
    let Some(key) = headers.get("x-api-key").and_then(|id| app.keys.get(id.to_str().ok()?)) else {
        let message = "creating a sign-in link needs a request signed with an API key";
        return Err(ApiError::new(StatusCode::UNAUTHORIZED, "KEY_NEEDED", message));
    };
    let path = key.link(LINK_MINUTES);
    Ok((StatusCode::CREATED, Json(SignIn { path })))
}

/// Ends the calling browser's session, also while its key is suspended or blocked. Every
/// response removes the cookie, whatever its status. With the page's cookie `rialto-signed-out`
/// only a success does.
#[utoipa::path(delete, path = "/v1/session", tag = "trading", security(("session" = [])), responses(
    (status = 204),
))]
pub(crate) async fn sign_out(
    State(app): State<Arc<App>>,
    request: Extensions,
    headers: HeaderMap,
) -> Result<StatusCode, ApiError> {
    // A session needs no rights to end: it would get them back with its key.
    let has_ended_it = match valid_session(&app, &headers) {
        // A new sign-in may end it first, while this request waits for its turn.
        Some(session) => store(&app, move |sessions| sessions.sign_out(&session)).await?,
        None => false,
    };
    if !has_ended_it {
        caller(&request)?;
    }
    Ok(StatusCode::NO_CONTENT)
}

fn valid_session(app: &App, headers: &HeaderMap) -> Option<String> {
    cookie(headers).filter(|it| app.sessions.grantor(it).is_some()).map(str::to_owned)
}

#[derive(Debug, Deserialize)]
pub(crate) struct Link {
    token: String,
}

/// Answers a HEAD without using the link up: mail and chat programs probe links that way.
pub(crate) async fn preview() -> StatusCode {
    StatusCode::NO_CONTENT
}

/// Exchanges a sign-in token for a session cookie and redirects to the page. A GET for HTML, as of
/// a mail scanner, only gets a page whose script posts the token.
pub(crate) async fn sign_in(
    State(app): State<Arc<App>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    Params(Link { token }): Params<Link>,
) -> Result<Response, ApiError> {
    if method == Method::GET && link_page::is_for(&uri, &headers) {
        return Ok(link_page::form());
    }
    let session = redeem(&app, &token, &headers).await?;
    let cookie = session.map(|it| set_cookie(Some(&it)));
    let cookies = unset_signed_out(&headers).into_iter().chain(cookie);
    let cookies = AppendHeaders(cookies.map(|cookie| (SET_COOKIE, cookie)));
    Ok((cookies, Redirect::to("/")).into_response())
}

/// The new session, which ends the browser's old one. `None` if the link is used, but the browser
/// has a session from its key.
async fn redeem(
    app: &Arc<App>,
    token: &str,
    headers: &HeaderMap,
) -> Result<Option<String>, ApiError> {
    let refused = |code, message| ApiError::new(StatusCode::UNAUTHORIZED, code, message);
    let used = || {
        let message = "this sign-in link is used, expired or incomplete; request a new one";
        refused("LINK_USED", message)
    };
    let token = Token::parse(token, real_time()).ok_or_else(used)?;
    if app.sessions.issuer(&token, &app.keys).is_none() {
        // The API key that issued the link may be so new that this server has not read it from the
        // log yet.
        rows::catch_up().await;
    }
    let Some(issuer) = app.sessions.issuer(&token, &app.keys) else {
        if app
            .keys
            .get_even_suspended(&token.key)
            .is_some_and(|key| key.issuer_of(&token).is_some())
        {
            return Err(denied(Denial::Suspended));
        }
        let message = "this sign-in link is incomplete, or its API key was revoked or replaced";
        return Err(if is_operators(&token) { used() } else { refused("UNKNOWN_KEY", message) });
    };
    // The new cookie replaces the only means to complete a pending sign-out, so that comes first.
    if is_signed_out(headers)
        && let Some(old) = valid_session(app, headers)
    {
        store(app, move |sessions| sessions.sign_out(&old)).await?;
    }
    let is_own = app.sessions.caller(headers).as_ref() == Some(&issuer);
    let session =
        store(app, move |sessions| sessions.sign_in(&token, &issuer, real_time())).await?;
    if session.is_some()
        && let Some(old) = valid_session(app, headers)
    {
        // The link is used by now, so this must not fail the sign-in. The old cookie is replaced.
        let _logged = store(app, move |sessions| sessions.supersede(&old)).await;
    }
    if session.is_some() || is_own { Ok(session) } else { Err(used()) }
}

async fn store<T: Send + 'static>(
    app: &Arc<App>,
    change: impl FnOnce(&Sessions) -> Result<T, Failure> + Send + 'static,
) -> Result<T, ApiError> {
    /// Changes wait here, not each on a thread of its own.
    static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let app = Arc::clone(app);
    let _turn = TURN.lock().await;
    let changed = tokio::task::spawn_blocking(move || change(&app.sessions)).await;
    changed.unwrap_or_else(|panic| Err(Failure::Other(panic.to_string()))).map_err(|error| {
        tracing::warn!("cannot store a browser's session: {error}");
        let message = "sessions cannot be changed now; try again";
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).with_retry_after(1)
    })
}
