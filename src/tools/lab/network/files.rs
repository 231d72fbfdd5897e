//! Writes the node files and market files of the demo, the drill and the benchmarks.

use std::fmt::{Display, Write as _};
use std::path::Path;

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

/// A path as a TOML string.
pub(crate) fn quoted(path: &Path) -> toml::Value {
    path.to_string_lossy().as_ref().into()
}

/// The text of a market file in US dollars.
#[derive(Debug)]
pub struct MarketFile(pub String);

impl Default for MarketFile {
    fn default() -> Self {
        Self("[[currency]]\ncode = \"USD\"\ncash_decimals = 4\n".to_owned())
    }
}

impl MarketFile {
    /// Adds an instrument with a tick of one cent.
    pub fn instrument(&mut self, symbol: impl Display, reference_price: &str) {
        let _infallible = writeln!(
            self.0,
            "[[instrument]]\nsymbol = \"{symbol}\"\ncurrency = \"USD\"\ntick_size = \"0.01\"\n\
             reference_price = \"{reference_price}\""
        );
    }

    /// Adds a firm.
    pub fn firm(&mut self, code: &str, open_orders_max: Option<u64>) {
        let limit = open_orders_max.map(|most| format!("open_orders_max = {most}\n"));
        let limit = limit.unwrap_or_default();
        let _infallible = write!(self.0, "[[firm]]\ncode = \"{code}\"\n{limit}");
    }

    /// Adds an approved account. `shares` is a list such as `ACME = 5, BOLT = 7`.
    pub fn account(&mut self, number: impl Display, firm: &str, cash: &str, shares: &str) {
        let _infallible = writeln!(
            self.0,
            "[[account]]\nnumber = {number}\nfirm = \"{firm}\"\nstatus = \"approved\"\n\
             cash = {{ USD = \"{cash}\" }}\nshares = {{ {shares} }}"
        );
    }

    /// Adds an order-entry port whose orders stay after a disconnect.
    pub fn port(&mut self, name: &str, firm: &str, account: impl Display) {
        let _infallible = writeln!(
            self.0,
            "[[port]]\nname = \"{name}\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
             disconnect = \"keep\"\ndefault_account = {account}"
        );
    }

    /// Adds the administrative port `OPER01`.
    pub fn operator(&mut self, firm: &str) {
        let _infallible =
            writeln!(self.0, "[[port]]\nname = \"OPER01\"\nfirm = \"{firm}\"\nkind = \"admin\"");
    }
}
