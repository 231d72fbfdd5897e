//! Writes the gateways' samples of their connections into the file that `stat` and `top` read.

use std::path::PathBuf;
use std::time::Duration;

use rialto_gateway::Samples;
use rialto_runtime::counters::connections::ConnectionRow;

use crate::NodeError;
use crate::ticker::Ticker;

const INTERVAL: Duration = Duration::from_secs(1);

pub(crate) fn publish(logs: PathBuf, gateways: Vec<Samples>) -> Result<Ticker, NodeError> {
    let mut written = None;
    Ticker::start("connections", INTERVAL, move || {
        let rows: Option<Vec<_>> = gateways.iter().map(Samples::rows).collect();
        if let Some(all) = rows.as_ref().filter(|_| rows != written)
            && ConnectionRow::write_all(&logs, &all.concat()).is_ok()
        {
            written = rows;
        }
    })
}
