//! The endpoint for an account's daily statement.

use std::io::{self, BufWriter, Read as _, Seek as _, Write};
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use futures_util::stream::try_unfold;
use rialto_protocol::types::{AccountId, Date, Nanos};
use rialto_reports::ReportError::Output;
use rialto_reports::{Filter, Record, ReportError, Reports};
use serde::{Deserialize, Serialize};
use tempfile::{SpooledTempFile, spooled_tempfile_in};
use tokio::sync::{Semaphore, SemaphorePermit};
use utoipa::{IntoParams, ToSchema};

use super::account::unknown_account;
use crate::admission::Owner;
use crate::app::App;
use crate::databases::history::unavailable;
use crate::wire::error::{ApiError, Problem};
use crate::wire::number::{decimal, millis};
use crate::wire::params::{Params, trading_day};

/// A longer statement goes through a temporary file, so that it takes no more memory than this and
/// a slow client does not keep the database open.
const MEMORY_BYTES_MAX: usize = 1 << 20;
const CHUNK_BYTES: u64 = 64 << 10;
/// Bounds the temporary files that wait for their clients.
static FILES: Semaphore = Semaphore::const_new(8);

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatementQuery {
    /// The trading day: all sessions that began under this date, also if one ran past midnight.
    #[param(example = "2026-11-23", pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}$")]
    date: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Statement {
    #[schema(example = "1001")]
    account: String,
    #[schema(example = "2026-11-23")]
    date: String,
    /// The statement is complete up to this time, in Unix milliseconds.
    up_to: u64,
    /// Whether a later date has begun. Until then this one can have another session.
    is_final: bool,
    /// Per session, currency and instrument: the opening balance, every movement, and the closing
    /// balance.
    movements: Vec<Movement>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Movement {
    /// A currency or a symbol.
    #[schema(example = "USD")]
    asset: String,
    /// Unix time in milliseconds. While the day is open, it is 0 for `fees received` and `closing`,
    /// which are then as of `upTo`.
    time: u64,
    /// opening, transfer, trade, fee, busted, corrected, split, dividend, fraction, fees received
    /// or closing.
    #[schema(example = "trade")]
    kind: String,
    /// A credit if positive, a debit if negative.
    #[schema(example = "-2500.00")]
    amount: String,
    /// The running balance.
    #[schema(example = "7500.00")]
    balance: String,
    /// The share for which a dividend or a fraction was paid.
    #[serde(skip_serializing_if = "Option::is_none")]
    symbol: Option<String>,
    /// The trade id, if a trade caused the movement.
    execution_id: Option<String>,
}

/// Returns the account's statement for a trading day: balances and all movements. Needs a server
/// with history. It is refused with 503 while the history lacks a movement of the account.
#[utoipa::path(get, path = "/v1/account/statement", operation_id = "statement", tag = "trading",
    params(StatementQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Statement),
    (status = 404, description = "No such account, or this server has no history.",
        body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    Params(StatementQuery { date }): Params<StatementQuery>,
) -> Result<Response, ApiError> {
    let day = trading_day(&date)?;
    let (is_final, needed) = {
        let state = app.market.live()?;
        let account = state.ledger.account(account).ok_or_else(unknown_account)?;
        let today = state.ledger.day_start().sequence;
        let is_past = state.view().day().is_some_and(|current| day.number() < current.date);
        (is_past, if is_past { today.saturating_sub(1) } else { today.max(account.last_movement) })
    };
    let history = app.history()?;
    history.await_date(day, needed).await?;
    let spool = spooled_tempfile_in(MEMORY_BYTES_MAX, app.market.directory());
    let query = move |reports: &mut Reports| {
        let mut spool = BufWriter::new(spool);
        write(reports, account, day, is_final, &mut spool)?;
        let mut spool = spool.into_inner().map_err(|error| Output(error.into_error()))?;
        let length = spool.stream_position().map_err(Output)?;
        spool.rewind().map_err(Output)?;
        Ok((spool, length))
    };
    let (spool, length) = history.query(query).await?;
    let permit = spool.is_rolled().then(|| FILES.try_acquire()).transpose();
    let permit = permit.map_err(|_| unavailable("too many large statements are being sent"))?;
    let headers =
        [(CONTENT_TYPE, "application/json".to_owned()), (CONTENT_LENGTH, length.to_string())];
    Ok((headers, body(spool, permit)).into_response())
}

/// Writes a [`Statement`] as JSON, one movement at a time.
fn write(
    reports: &mut Reports,
    account: AccountId,
    day: Date,
    is_final: bool,
    out: &mut impl Write,
) -> Result<(), ReportError> {
    let up_to = millis(reports.reached()?.1);
    let date = day.to_string();
    let empty =
        Statement { account: account.to_string(), date, up_to, is_final, movements: Vec::new() };
    let empty = serde_json::to_string(&empty).map_err(|error| Output(error.into()))?;
    let (head, end) = empty.split_at(empty.len() - "]}".len());
    out.write_all(head.as_bytes()).map_err(Output)?;
    let filter = Filter { from: Some(day), to: Some(day), ..Filter::default() };
    let mut separator = "";
    reports.statement(account.0, &filter, &mut |row| {
        out.write_all(std::mem::replace(&mut separator, ",").as_bytes()).map_err(Output)?;
        serde_json::to_writer(&mut *out, &movement(row)).map_err(|error| Output(error.into()))
    })?;
    out.write_all(end.as_bytes()).map_err(Output)
}

/// Sends the spool as fast as the client reads.
fn body(spool: SpooledTempFile, permit: Option<SemaphorePermit<'static>>) -> Body {
    Body::from_stream(try_unfold((spool, permit), |(mut spool, permit)| async move {
        let read = move || {
            let mut chunk = Vec::new();
            (&mut spool).take(CHUNK_BYTES).read_to_end(&mut chunk)?;
            io::Result::Ok((!chunk.is_empty()).then(|| (Bytes::from(chunk), (spool, permit))))
        };
        tokio::task::spawn_blocking(read).await?
    }))
}

fn movement(row: &Record<'_>) -> Movement {
    let decimals = u8::try_from(row.integer("cash_decimals")).unwrap_or_default();
    let amount = |column| decimal(row.integer(column).into(), decimals, decimals.min(2));
    let trade = row.integer("match_number");
    Movement {
        asset: row.text("asset").to_owned(),
        time: millis(Nanos(row.integer("time").cast_unsigned())),
        kind: row.text("movement").to_owned(),
        amount: amount("amount"),
        balance: amount("balance"),
        symbol: Some(row.text("symbol").to_owned()).filter(|it| !it.is_empty()),
        execution_id: (trade != 0).then(|| trade.to_string()),
    }
}
