//! The JSON representations that REST and the WebSocket share.
#![expect(clippy::struct_field_names, reason = "structs and fields are named as in JSON")]

mod market;
mod orders;

pub(crate) use market::{Ticker, name, phase, phase_name, phase_since, side_name, ticker_of};
pub(crate) use orders::{Execution, Order, execution, order, past_execution, past_order};
