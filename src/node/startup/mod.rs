//! The start of a node: recovers both logs and the engine. [`boot`] has the steps, which are the
//! same with and without a cluster. `alone` and `crate::cluster` add what only one kind of node
//! does.

pub(crate) mod alone;
pub(crate) mod boot;
pub(crate) mod booted;
pub(crate) mod command_log;
pub(crate) mod days;
pub(crate) mod derived;
pub(crate) mod first_commands;
pub(crate) mod locks;
pub(crate) mod logs;
pub(crate) mod overdue_day;
pub(crate) mod progress;
pub(crate) mod rehearsal;
pub(crate) mod restoring;
pub(crate) mod time_jump;
pub(crate) mod unsynced;
