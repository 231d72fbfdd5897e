//! The feed and its subscribers.

#[cfg(feature = "aeron")]
mod aeron_feed;
mod late_subscribers;
pub(crate) mod multicast;
mod other_subscribers;
