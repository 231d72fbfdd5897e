//! The account: balances, positions and executions, and how a browser is signed in to it.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Extension, State};
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse as _, Response};
use rialto_broker::failure::Failure;
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{AccountStatus, Nanos};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::admission::Owner;
use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::history::{Asked, Subject};
use crate::keys::Caller;
use crate::number::{decimal, nanos};
use crate::params::{Params, limit, whole};
use crate::views::{self, Execution};

/// Executions in an answer, if the caller names no number.
const LIMIT: u16 = 500;
/// How long a link to sign in is valid.
const LINK: Duration = Duration::from_mins(5);

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Account {
    #[schema(example = "1001")]
    account: String,
    /// PENDING, APPROVED or SUSPENDED. Only an approved one trades.
    status: &'static str,
    balances: Vec<Balance>,
    positions: Vec<Position>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Balance {
    #[schema(example = "USD")]
    currency: String,
    /// All cash, with what open orders hold.
    #[schema(example = "10000.00")]
    amount: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Position {
    symbol: String,
    /// All shares, with those that open orders offer; below 0 they were sold short.
    quantity: String,
}

/// What the account has.
#[utoipa::path(get, path = "/v1/account", operation_id = "account", tag = "trading",
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Account),
    (status = 404, description = "The exchange has no such account in this firm.", body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(number): Owner,
) -> Result<Json<Account>, ApiError> {
    let state = app.market.read();
    let account = state.ledger.account(number).ok_or_else(|| {
        let message = "the exchange has no such account in the firm that trades here";
        ApiError::new(StatusCode::NOT_FOUND, "UNKNOWN_ACCOUNT", message)
    })?;
    let balances = account.cash.iter().filter_map(|(currency, amount)| {
        let currency = state.ledger.currency(*currency)?;
        let decimals = currency.decimals;
        let amount = decimal((*amount).into(), decimals, decimals.min(2));
        Some(Balance { currency: currency.code.text(), amount })
    });
    let positions = account.shares.iter().filter(|(_, shares)| **shares != 0);
    let positions = positions.filter_map(|(instrument, shares)| {
        let symbol = state.view().instrument(*instrument)?.symbol().text();
        Some(Position { symbol, quantity: shares.to_string() })
    });
    Ok(Json(Account {
        account: number.to_string(),
        status: match account.status {
            Some(AccountStatus::Approved) => "APPROVED",
            Some(AccountStatus::Suspended) => "SUSPENDED",
            Some(AccountStatus::Pending) | None => "PENDING",
        },
        balances: balances.collect(),
        positions: positions.collect(),
    }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct ExecutionQuery {
    /// Only executions in this instrument.
    #[param(min_length = 1, max_length = 8)]
    symbol: Option<String>,
    /// Only executions of this order.
    #[param(example = "4711")]
    #[serde(default, deserialize_with = "whole")]
    order_id: Option<u64>,
    /// At this time or later, in milliseconds since 1970.
    #[serde(default, deserialize_with = "whole")]
    start_time: Option<u64>,
    /// Before this time.
    #[serde(default, deserialize_with = "whole")]
    end_time: Option<u64>,
    /// The most executions in the answer: 1 to 1000, 500 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
    /// From `nextCursor` of the answer before.
    #[serde(default, deserialize_with = "whole")]
    cursor: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Executions {
    executions: Vec<Execution>,
    /// There are more: ask again with this as `cursor`.
    next_cursor: Option<String>,
}

/// The account's executions, in the order in which they happened: those of today, and of earlier
/// days if `startTime` or `endTime` is before today. Not every server has earlier days.
#[utoipa::path(get, path = "/v1/execution", tag = "trading", params(ExecutionQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Executions),
    (status = 404, body = Problem),
))]
pub(crate) async fn executions(
    State(app): State<Arc<App>>,
    Owner(number): Owner,
    Params(asked): Params<ExecutionQuery>,
) -> Result<Json<Executions>, ApiError> {
    let limit = limit(asked.limit, LIMIT)?;
    let start = asked.start_time.map_or(Nanos::ZERO, nanos);
    let end = asked.end_time.map_or(Nanos::MAX, nanos);
    let symbol = asked.symbol.as_deref();
    let instrument = symbol.map(|symbol| app.market.read().find(symbol).map(Instrument::id));
    let instrument = instrument.transpose()?;
    let earlier = Asked {
        account: number,
        instrument,
        order: asked.order_id,
        start: asked.start_time,
        end: asked.end_time,
        after: asked.cursor.unwrap_or(0),
        limit,
    };
    let earlier = earlier
        .earlier(&app.market, app.history.as_ref(), Subject::Executions, views::past_execution)
        .await?;
    let state = app.market.read();
    let fills = state.ledger.account(number).map(|account| &account.fills[..]);
    let fills = fills.unwrap_or_default();
    let first = fills.partition_point(|fill| fill.sequence <= asked.cursor.unwrap_or(0));
    let fills = fills[first..]
        .iter()
        .filter(|fill| (start..end).contains(&fill.time))
        .filter(|fill| instrument.is_none_or(|wanted| fill.instrument == wanted))
        .filter(|fill| asked.order_id.is_none_or(|wanted| fill.order.0 == wanted))
        .filter_map(|fill| Some((fill.sequence, views::execution(&state, fill)?)));
    let (executions, next_cursor) = earlier.and_today(&state, fills, limit)?;
    Ok(Json(Executions { executions, next_cursor }))
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SignIn {
    /// An address of this server that signs a browser in, once and within five minutes.
    #[schema(example = "/sign-in?token=5f0c")]
    path: String,
}

/// Makes a link that signs a browser in to the account, with the rights of the key that asks.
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
    // A session that could make links would never have to end.
    if !headers.contains_key("x-api-key") {
        let message = "only a request that is signed with a key makes such links";
        return Err(ApiError::new(StatusCode::UNAUTHORIZED, "KEY_NEEDED", message));
    }
    let token = app.sessions.invite(caller, LINK).map_err(|error| cannot_sign_in(&error))?;
    let path = format!("/sign-in?token={token}");
    Ok((StatusCode::CREATED, Json(SignIn { path })))
}

/// Ends the session of the browser that asks.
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

/// Signs a browser in by its link, and shows it the page.
pub(crate) async fn sign_in(
    State(app): State<Arc<App>>,
    headers: HeaderMap,
    Params(Token { token }): Params<Token>,
) -> Result<Response, ApiError> {
    let signed_in = app.sessions.sign_in(&token, app.is_secure);
    let home = (StatusCode::SEE_OTHER, AppendHeaders([(LOCATION, "/")]));
    match signed_in.map_err(|error| cannot_sign_in(&error))? {
        Some(cookie) => Ok((home.0, home.1, [(SET_COOKIE, cookie)]).into_response()),
        // The same link again, in the same browser.
        None if app.sessions.caller(&headers).is_some() => Ok(home.into_response()),
        None => {
            let message = "this link was used already, or is too old; ask for another one";
            Err(ApiError::new(StatusCode::UNAUTHORIZED, "LINK_USED", message))
        }
    }
}

fn cannot_sign_in(error: &Failure) -> ApiError {
    tracing::error!("{error}");
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", "nobody can be signed in now")
}
