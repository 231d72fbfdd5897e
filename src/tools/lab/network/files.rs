//! Writes the node files of the demo, the drill and the benchmarks.

use std::path::Path;

use rialto_local::quoted;

use super::NODE_PREFIX;
use super::site::{BackendArg, FEED};

/// The settings that every node of the lab has. A field `more_` has further lines of its table.
#[derive(Debug)]
pub struct NodeFile<'a> {
    pub id: u32,
    pub name: &'a str,
    pub logs: &'a Path,
    pub more_logs: &'a str,
    pub control: &'a Path,
    pub more_control: &'a str,
    pub backend: BackendArg,
    pub listen: &'a str,
    pub allow: &'a str,
    pub more_order_entry: &'a str,
    pub feed_source: &'a str,
}

impl NodeFile<'_> {
    /// The text of the file, followed by `tables`.
    pub fn with(&self, tables: &str) -> String {
        let Self { id, name, listen, allow, feed_source, .. } = self;
        let Self { more_logs, more_control, more_order_entry, .. } = self;
        let (logs, control) = (quoted(self.logs), quoted(self.control));
        let backend = self.backend.name();
        format!(
            "[node]\nid = {id}\nname = \"{name}\"\n\
             [logs]\ndirectory = {logs}\n{more_logs}\
             [control]\ndirectory = {control}\n{more_control}\
             [order_entry]\nbackend = \"{backend}\"\nlisten = \"{listen}\"\n\
             prefix = {NODE_PREFIX}\nallow = [\"{allow}\"]\n{more_order_entry}\
             [feed]\ngroup = \"{FEED}\"\nsource = \"{feed_source}\"\n{tables}"
        )
    }
}
