//! An exchange with its own directory, at the points of a day where most tests begin.

use super::{Exchange, eventful_day};
use crate::Scratch;

/// An exchange before its first day, and the directory of its logs.
pub fn new_exchange() -> (Scratch, Exchange) {
    let scratch = Scratch::in_memory();
    let exchange = Exchange::new(&scratch.logs());
    (scratch, exchange)
}

/// An exchange within an [`eventful_day`] with `more` random orders.
pub fn open_day(more: u32) -> (Scratch, Exchange) {
    let (scratch, mut exchange) = new_exchange();
    eventful_day(&mut exchange, more);
    (scratch, exchange)
}

/// An exchange after such a day.
pub fn ended_day(more: u32) -> (Scratch, Exchange) {
    let (scratch, mut exchange) = open_day(more);
    exchange.end_day();
    (scratch, exchange)
}
