//! The parts of a node, each as a table.

mod market;
mod network;
mod pipeline;

pub(super) use market::{books, sessions};
pub(super) use network::{cluster, network};
pub(super) use pipeline::{latency, queues, threads, traffic};

use super::Picture;
use super::table::{Grid, Side};
use crate::format::{clock, count};

/// What the node has logged as errors and warnings, the last ones first.
pub(super) fn errors(picture: &Picture) -> Grid {
    let columns =
        [("last", Side::Left), ("times", Side::Right), ("", Side::Left), ("message", Side::Text)];
    let mut grid =
        Grid::new("Errors and warnings", &columns).or("none since the start of the node");
    for error in &picture.errors {
        let last = clock(rialto_protocol::types::Nanos(error.last_ns));
        let text = format!("{} {}", error.message, error.details);
        grid.row([last, count(error.count), error.level.clone(), text]);
    }
    grid
}
