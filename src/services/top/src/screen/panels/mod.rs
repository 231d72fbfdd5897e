//! The panels of the screen, each a table.

mod market;
mod network;
mod pipeline;

pub(super) use market::{books, sessions};
pub(super) use network::{cluster, connections, network, silent_hosts};
pub(super) use pipeline::{disk, latency, queues, readers, threads, traffic};

use super::Model;
use super::table::{Align, Table};
use crate::format::{clock, count};

/// How a panel names stages and counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Names {
    /// As the web page does: on the screen.
    Page,
    /// As `rialto stat` does: in text, which scripts read.
    Counters,
}

/// The errors and warnings that the node has logged, newest first.
pub(super) fn errors(model: &Model) -> Table {
    let columns = [
        ("last", Align::Left),
        ("count", Align::Right),
        ("", Align::Left),
        ("message", Align::Text),
    ];
    let mut table = Table::new("Errors and warnings", &columns).or("none since the node started");
    for error in &model.errors {
        let last = clock(rialto_protocol::types::Nanos(error.last_ns));
        let text = format!("{} {}", error.message, error.details);
        table.row([last, count(error.count), error.level.clone(), text]);
    }
    table
}
