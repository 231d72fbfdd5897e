//! Makes the segments of a log durable: [`behind`] writes hot segments to their files, [`syncing`]
//! waits for that, [`left_behind`] writes those of a killed process, and [`rewriting`] writes files
//! again after a sync may have failed.

pub(crate) mod behind;
pub(crate) mod left_behind;
pub(crate) mod rewriting;
pub(crate) mod syncing;
