//! The terms on which instruments trade and accounts are admitted.

pub(super) mod actions;
pub(super) mod conditions;
mod feed_decimals;
mod identifiers;
pub(super) mod listing_rules;
pub(super) mod safeguards;
pub(super) mod suspension;
pub(super) mod ticks;
