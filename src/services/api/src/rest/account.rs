//! Account endpoints: balances, positions, executions and browser sign-in.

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
use crate::history::{PageQuery, RowKind};
use crate::keys::Caller;
use crate::number::{decimal, nanos};
use crate::params::{Params, int63, limit};
use crate::views::{self, Execution};

/// Default page size.
const DEFAULT_LIMIT: u16 = 500;
/// Lifetime of a sign-in link.
const LINK_LIFETIME: Duration = Duration::from_mins(5);

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Account {
    #[schema(example = "1001")]
    account: String,
    /// PENDING, APPROVED or SUSPENDED. Only an approved account can trade.
    status: &'static str,
    balances: Vec<Balance>,
    positions: Vec<Position>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Balance {
    #[schema(example = "USD")]
    currency: String,
    /// Total cash, including what is reserved for open orders.
    #[schema(example = "10000.00")]
    amount: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Position {
    symbol: String,
    /// Total position, including shares reserved for open sell orders; negative if short.
    quantity: String,
}

/// Returns the account's status, cash balances and positions.
#[utoipa::path(get, path = "/v1/account", operation_id = "account", tag = "trading",
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Account),
    (status = 404, description = "No such account in this server's firm.", body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(number): Owner,
) -> Result<Json<Account>, ApiError> {
    let state = app.market.read();
    let account = state.ledger.account(number).ok_or_else(|| {
        let message = "no such account in the firm that this server trades for";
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
    #[serde(default, deserialize_with = "int63")]
    order_id: Option<u64>,
    /// Start of the time range, inclusive, in Unix milliseconds.
    #[serde(default, deserialize_with = "int63")]
    start_time: Option<u64>,
    /// End of the time range, exclusive.
    #[serde(default, deserialize_with = "int63")]
    end_time: Option<u64>,
    /// Page size: 1 to 1000, default 500.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u16>,
    /// The `nextCursor` of the previous page.
    #[serde(default, deserialize_with = "int63")]
    cursor: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Executions {
    executions: Vec<Execution>,
    /// If not null, there are more results: pass it as `cursor` to get the next page.
    next_cursor: Option<String>,
}

/// Lists the account's executions, oldest first. Earlier days are included if `startTime` or
/// `endTime` is before today, which needs a server with history.
#[utoipa::path(get, path = "/v1/execution", tag = "trading", params(ExecutionQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Executions),
    (status = 404, body = Problem),
))]
pub(crate) async fn executions(
    State(app): State<Arc<App>>,
    Owner(number): Owner,
    Params(query): Params<ExecutionQuery>,
) -> Result<Json<Executions>, ApiError> {
    let limit = limit(query.limit, DEFAULT_LIMIT)?;
    let start = query.start_time.map_or(Nanos::ZERO, nanos);
    let end = query.end_time.map_or(Nanos::MAX, nanos);
    let symbol = query.symbol.as_deref();
    let instrument = symbol.map(|symbol| app.market.read().find(symbol).map(Instrument::id));
    let instrument = instrument.transpose()?;
    let page = PageQuery {
        account: number,
        instrument,
        order: query.order_id,
        start: query.start_time,
        end: query.end_time,
        after: query.cursor.unwrap_or(0),
        limit,
    };
    let earlier = page
        .fetch_history(
            &app.market,
            app.history.as_ref(),
            RowKind::Executions,
            views::past_execution,
        )
        .await?;
    let state = app.market.read();
    let fills = state.ledger.account(number).map(|account| &account.fills[..]);
    let fills = fills.unwrap_or_default();
    let first = fills.partition_point(|fill| fill.sequence <= query.cursor.unwrap_or(0));
    let fills = fills[first..]
        .iter()
        .filter(|fill| (start..end).contains(&fill.time))
        .filter(|fill| instrument.is_none_or(|wanted| fill.instrument == wanted))
        .filter(|fill| query.order_id.is_none_or(|wanted| fill.order.0 == wanted))
        .filter_map(|fill| Some((fill.sequence, views::execution(&state, fill)?)));
    let (executions, next_cursor) = earlier.append_today(&state, fills, limit)?;
    Ok(Json(Executions { executions, next_cursor }))
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SignIn {
    /// A path on this server that signs a browser in. It works once and expires after five minutes.
    #[schema(example = "/sign-in?token=5f0c")]
    path: String,
}

/// Creates a sign-in link for a browser. The session gets the scopes of the API key that signed
/// this request.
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

/// Exchanges a sign-in token for a session cookie and redirects to the page.
pub(crate) async fn sign_in(
    State(app): State<Arc<App>>,
    headers: HeaderMap,
    Params(Token { token }): Params<Token>,
) -> Result<Response, ApiError> {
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
