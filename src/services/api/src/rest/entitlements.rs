//! The endpoint for what dividends and splits have done to an account.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use rialto_protocol::types::Nanos;
use rialto_reports::{Record, Reports};
use serde::Serialize;
use utoipa::ToSchema;

use super::account::unknown_account;
use crate::admission::Owner;
use crate::app::App;
use crate::databases::history::behind;
use crate::wire::error::{ApiError, Problem};
use crate::wire::number::{decimal, millis};

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Entitlements {
    entitlements: Vec<Entitlement>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Entitlement {
    id: String,
    /// Unix time in milliseconds.
    time: u64,
    /// As in statements: dividend, split or fraction.
    #[schema(example = "dividend")]
    kind: String,
    /// The share's symbol on that day.
    symbol: String,
    instrument_id: String,
    /// Null for a split, whose amount and balance are shares.
    currency: Option<String>,
    /// A credit if positive, a debit if negative.
    amount: String,
    /// The balance after it.
    balance: String,
}

/// Lists the account's last 200 dividends, splits and payments for fractions, newest first. Needs a
/// server with history.
#[utoipa::path(get, path = "/v1/account/entitlements", operation_id = "entitlements",
    tag = "trading", security(("key" = []), ("session" = [])), responses(
    (status = 200, body = Entitlements),
    (status = 404, description = "No such account, or this server has no history.",
        body = Problem),
))]
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    Owner(account): Owner,
) -> Result<Json<Entitlements>, ApiError> {
    app.market.live()?.ledger.account(account).ok_or_else(unknown_account)?;
    let today = app.market.read().ledger.day_start().sequence;
    let query = move |reports: &mut Reports| {
        // Actions are carried out just before the day's first event.
        if reports.reached()?.0 < today {
            return Ok(None);
        }
        let mut entitlements = Vec::new();
        reports.corporate_movements(account.0, &mut |row| {
            entitlements.push(entitlement(row));
            Ok(())
        })?;
        Ok(Some(Entitlements { entitlements }))
    };
    app.history()?.query(query).await?.map(Json).ok_or_else(behind)
}

fn entitlement(row: &Record<'_>) -> Entitlement {
    let decimals = u8::try_from(row.integer("cash_decimals")).unwrap_or_default();
    let amount = |column| decimal(row.integer(column).into(), decimals, decimals.min(2));
    Entitlement {
        id: row.integer("sequence").to_string(),
        time: millis(Nanos(row.integer("time").cast_unsigned())),
        kind: row.text("kind").to_owned(),
        symbol: row.text("symbol").to_owned(),
        instrument_id: row.integer("instrument").to_string(),
        currency: Some(row.text("code").to_owned()).filter(|code| !code.is_empty()),
        amount: amount("amount"),
        balance: amount("balance"),
    }
}
