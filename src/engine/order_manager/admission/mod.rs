//! Whether a new order is admitted. `checks` has the steps in their order.

pub(super) mod checks;
pub(super) mod conditions;
mod risk;
pub(super) mod short_sales;
mod terms;
