//! Finds and repairs damage: the recovery of a log when it is opened, and the checks and repairs
//! of stopped and running logs.

pub mod damage;
pub(crate) mod frame_check;
pub(crate) mod recovery;
pub(crate) mod repair;
pub mod scrub;
pub(crate) mod survey;
