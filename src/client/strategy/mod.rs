//! The parts of a [`Venue`](crate::Venue): what a strategy knows of its orders and the books, and
//! its links to a live venue and to a replay.

mod backlog;
pub(crate) mod books;
mod clock;
pub(crate) mod event;
pub(crate) mod live;
pub(crate) mod orders;
pub(crate) mod port;
pub(crate) mod requests;
pub(crate) mod scale;
pub(crate) mod settings;
mod subscription;
pub(crate) mod terms;
pub(crate) mod turns;
mod unanswered;
