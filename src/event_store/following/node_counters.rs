//! Reads the counters that a node publishes beside its logs.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use rialto_runtime::counters::CounterReader;
use rialto_runtime::sync::lock;

/// The counters of a host's node, across its restarts.
#[derive(Debug)]
pub struct NodeCounters {
    logs: PathBuf,
    reader: Mutex<Option<CounterReader>>,
}

impl NodeCounters {
    /// The counters in this directory of logs.
    #[must_use]
    pub fn new(logs: &Path) -> Self {
        Self { logs: logs.to_owned(), reader: Mutex::default() }
    }

    /// The present values, unless the node does not run.
    pub fn read<const N: usize>(&self, names: [&str; N]) -> Option<[Option<u64>; N]> {
        let mut reader = lock(&self.reader);
        // A node that starts again writes another file.
        let open = || CounterReader::open(&self.logs).ok().filter(CounterReader::is_running);
        *reader = reader.take().filter(CounterReader::is_running).or_else(open);
        let mut values = [None; N];
        for (name, value) in reader.as_ref()?.counters() {
            if let Some(at) = names.iter().position(|wanted| *wanted == name) {
                values[at] = Some(value);
            }
        }
        Some(values)
    }
}
