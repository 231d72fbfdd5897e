//! The notation of `tests/golden`: `script` reads commands, and `render` writes events. Each other
//! module adds the words of one subject.

mod actions;
pub(super) mod busts;
mod changes;
pub(super) mod conditions;
mod listing;
mod phases;
mod registry;
pub(super) mod render;
mod render_orders;
mod risk;
pub(super) mod script;
