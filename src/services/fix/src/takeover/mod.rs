//! Continues a venue's sessions on whichever host leads.
//!
//! Reports can be built again from the event log, so no FIX message is replicated. A session has
//! only a [`mark`], a row of the registry, which says how far the broker has got. The gateway of
//! the leader claims the mark at the broker's Logon, and renews it in the background. The others
//! stand by: they keep the reports that the broker has not acknowledged.
//!
//! `tenure` decides and does no I/O. `seat` applies its decisions to a session, `keeper` writes the
//! marks, and `startup` reads them and makes those of a separate gateway's journals.

mod keeper;
mod mark;
mod seat;
mod startup;
mod tenure;
#[cfg(test)]
mod tests;

pub(crate) use self::keeper::Host;
pub(crate) use self::mark::Point;
pub(crate) use self::seat::Seat;
pub(crate) use self::startup::Rows;
