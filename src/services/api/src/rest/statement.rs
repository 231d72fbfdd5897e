//! The endpoint for an account's daily statement.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rialto_protocol::types::{Date, Nanos};
use rialto_reporter::{Filter, Record};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::admission::Owner;
use crate::app::App;
use crate::error::{ApiError, Problem};
use crate::number::{decimal, millis};
use crate::params::Params;

/// Maximum number of movements in a response.
const MOVEMENTS_MAX: usize = 10_000;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatementQuery {
    /// The trading day.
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
    /// Per currency and instrument: the opening balance, every movement, and the closing balance.
    movements: Vec<Movement>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Movement {
    /// A currency or a symbol.
    #[schema(example = "USD")]
    asset: String,
    /// Unix time in milliseconds; 0 while the day is still open.
    time: u64,
    /// opening, transfer, trade, fee, busted, corrected, split, fees received or closing.
    #[schema(example = "trade")]
    kind: String,
    /// A credit if positive, a debit if negative.
    #[schema(example = "-2500.00")]
    amount: String,
    /// The running balance.
    #[schema(example = "7500.00")]
    balance: String,
    /// The trade id, if a trade caused the movement.
    execution_id: Option<String>,
}

/// Returns the account's statement for a trading day: balances and all movements. Needs a server
/// with history.
#[utoipa::path(get, path = "/v1/account/statement", operation_id = "statement", tag = "trading",
    params(StatementQuery),
    security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Statement),
    (status = 404, description = "No such account, or this server has no history.",
        body = Problem),
    (status = 422, description = "The day has more than 10,000 movements.", body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
    Params(StatementQuery { date }): Params<StatementQuery>,
) -> Result<Json<Statement>, ApiError> {
    let day: Date = date
        .parse()
        .map_err(|_| ApiError::invalid("INVALID_DATE", "date must be a day such as 2026-11-23"))?;
    if app.market.read().ledger.account(account).is_none() {
        let message = "no such account in the firm that this server trades for";
        return Err(ApiError::new(StatusCode::NOT_FOUND, "UNKNOWN_ACCOUNT", message));
    }
    let query = move |reports: &mut rialto_reporter::Reports| {
        let (_, up_to) = reports.reached()?;
        let filter = Filter { from: Some(day), to: Some(day), ..Filter::default() };
        let mut movements = Vec::new();
        reports.statement(account.0, &filter, &mut |row| {
            if movements.len() <= MOVEMENTS_MAX {
                movements.push(movement(row));
            }
            Ok(())
        })?;
        Ok((millis(up_to), movements))
    };
    let (up_to, movements) = app.history()?.query(query).await?;
    if movements.len() > MOVEMENTS_MAX {
        let message =
            "the day has more than 10000 movements; page through GET /v1/execution instead";
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "TOO_MANY_MOVEMENTS", message));
    }
    Ok(Json(Statement { account: account.to_string(), date, up_to, movements }))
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
        execution_id: (trade != 0).then(|| trade.to_string()),
    }
}
