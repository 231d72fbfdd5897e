//! An answer's way out: `feed`, `tail`, `outbound` and `socket`. The other modules send the
//! messages that a session has missed.

mod catch_up;
pub(crate) mod feed;
pub(crate) mod history;
pub(crate) mod outbound;
pub(crate) mod replay;
pub(crate) mod socket;
pub(crate) mod tail;
