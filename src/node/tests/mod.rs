//! Tests that need several stages, but no running node.

mod explained;
mod idle;
mod views;
