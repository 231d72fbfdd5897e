//! Writes the market files of local venues, the demo, the drill and the benchmarks.

use std::fmt::{Display, Write as _};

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
