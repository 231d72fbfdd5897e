//! What operators see of a real node: in a terminal, over HTTP, and in Prometheus.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod dashboard;
mod metrics;
mod screen;
mod site;
