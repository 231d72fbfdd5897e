//! Orders, auctions and trading days, as brokers and operators see them.

mod auction;
mod busts;
mod client_order_ids;
mod day;
mod firm_requests;
mod market;
pub(crate) mod operator;
mod orders;
mod rates;
