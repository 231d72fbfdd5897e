//! Copies of a log, on another node or in the archive, and the walk that reads a log or its copy.

pub(crate) mod columns;
pub(crate) mod copy;
pub mod manifest;
pub(crate) mod stream;
pub(crate) mod walk;
