//! Finds and repairs damage: the recovery of a log when it is opened, and the checks and repairs
//! of stopped and running logs.

#[doc(hidden)]
pub mod damage;
pub(crate) mod frame_check;
pub(crate) mod recovery;
pub(crate) mod repair;
#[doc(hidden)]
pub mod scrub;
pub(crate) mod survey;
