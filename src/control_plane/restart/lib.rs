//! Restores an engine from snapshots and the command log: for the start of a node, for its shadow
//! engine, and for commands that need the present state. Those commands and the desk do not link
//! the node, so its error, which released functions of this crate return, is here too.

mod current_state;
mod error;
mod limits;
mod resume;

pub use current_state::{Nowhere, current_state, index_seed};
pub use error::{NodeError, Useless};
pub use limits::{known_limits, lacks_beginning};
pub use resume::{Restart, Resumed, resume, resume_shadow};
