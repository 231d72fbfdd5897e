//! Restores an engine from snapshots and the command log: for the start of a node, for its shadow
//! engine, and for commands that need the present state. It is a crate of its own, because
//! those commands and the desk do not link the node.

mod current_state;
mod error;
mod limits;
mod resume;

pub use current_state::{Nowhere, current_state, index_seed};
pub use error::{RestartError, Useless};
pub use limits::{known_limits, lacks_beginning};
pub use resume::{Restart, Resumed, resume, resume_shadow};
