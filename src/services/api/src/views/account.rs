//! An account's cash and shares as clients see them.

use rialto_protocol::types::{AccountId, AccountStatus, InstrumentId, Price};
use serde::Serialize;
use utoipa::ToSchema;

use super::previous;
use crate::market::State;
use crate::wire::number::decimal;

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Balance {
    #[schema(example = "USD")]
    currency: String,
    /// Total cash, including what open orders hold.
    #[schema(example = "10000.00")]
    amount: String,
    /// The cash that open buy orders hold for their value and their fees.
    #[schema(example = "2500.00")]
    held: String,
    /// The cash that new orders can use.
    #[schema(example = "7500.00")]
    free: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Position {
    symbol: String,
    /// Total position, including the shares that open orders hold; negative if short.
    quantity: String,
    /// The shares that open sell orders hold.
    held: String,
    /// The shares that new orders can sell.
    free: String,
}

/// The account's cash in each currency.
pub(crate) fn balances(state: &State, number: AccountId) -> Vec<Balance> {
    let cash = state.ledger.account(number).into_iter().flat_map(|account| &account.cash);
    let balances = cash.filter_map(|(&id, &amount)| {
        let currency = state.ledger.currency(id)?;
        let held =
            state.ledger.held_cash(number, id, |instrument| estimated_cap(state, instrument));
        let [amount, held, free] = [amount.into(), held, i128::from(amount) - held]
            .map(|amount| decimal(amount, currency.decimals, currency.decimals.min(2)));
        Some(Balance { currency: currency.code.text(), amount, held, free })
    });
    balances.collect()
}

/// The account's positions other than zero.
pub(crate) fn positions(state: &State, number: AccountId) -> Vec<Position> {
    let shares = state.ledger.account(number).into_iter().flat_map(|account| &account.shares);
    let positions = shares.filter(|(_, shares)| **shares != 0).filter_map(|(&id, &shares)| {
        let symbol = state.view().instrument(id)?.symbol().text();
        let held = state.ledger.held_shares(number, id);
        let [quantity, held, free] = [shares, held, shares - held].map(|shares| shares.to_string());
        Some(Position { symbol, quantity, held, free })
    });
    positions.collect()
}

/// For a market buy that entered an auction before version 6, when no event had the price that it
/// holds: twice the previous close, or else the day's first price; at most the upper daily limit.
fn estimated_cap(state: &State, id: InstrumentId) -> Price {
    let Some(instrument) = state.view().instrument(id) else { return Price(0) };
    let books = state.books.read();
    let price = match previous(&books, instrument) {
        Price(0) => books.trades().day(id).map_or(0, |day| day.open.0),
        Price(previous) => previous,
    };
    let cap = state.view().ticks(instrument).floor(Price(price.saturating_mul(2)).min(Price::MAX));
    instrument.defined.event.day_prices().limits.map_or(cap, |(_, highest)| cap.min(highest))
}

pub(crate) const fn status(status: Option<AccountStatus>) -> &'static str {
    match status {
        Some(AccountStatus::Approved) => "APPROVED",
        Some(AccountStatus::Suspended) => "SUSPENDED",
        Some(AccountStatus::Pending) | None => "PENDING",
    }
}
