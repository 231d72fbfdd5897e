//! Gets frames from the leader's log into the followers' logs.
//!
//! The leader keeps a [`flow`] to each follower, limited by a congestion [`window`]. A follower
//! keeps payloads in [`staging`] and entries in [`hold_back`] until it has both parts of a frame,
//! and requests lost payloads through [`repair`].

pub(crate) mod flow;
pub(crate) mod hold_back;
pub(crate) mod lag;
pub(crate) mod pacer;
pub(crate) mod repair;
pub(crate) mod staging;
pub(crate) mod window;
