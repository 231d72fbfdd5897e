//! The JSON representations that REST and the WebSocket share.
#![expect(clippy::struct_field_names, reason = "structs and fields are named as in JSON")]

mod account;
mod market;
mod orders;
mod trades;

pub(crate) use account::{Balance, Position, balances, positions, status};
pub(crate) use market::{
    Indicative, Ticker, indicative, name, phase, phase_name, phase_since, previous, side_name,
    ticker_of,
};
pub(crate) use orders::{Execution, Order, execution, order, past_execution, past_order};
pub(crate) use trades::{Trade, past_trade, trade};
