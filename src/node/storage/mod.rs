//! The threads and checks that maintain the logs: durability, free space, retention and the
//! scrub. None of them is on the order path.

pub(crate) mod disk;
pub(crate) mod durable;
pub(crate) mod retention;
pub(crate) mod scrub;
