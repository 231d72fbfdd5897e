//! The demo's market: some symbols, a firm with an account and a port for each broker, for
//! whoever trades along and for whoever opens the web page, and an operator. All but the page's
//! visitor are so rich that no order is ever refused for want of money.

use std::fmt::Write as _;
use std::io;
use std::path::Path;

use rialto_config::decimal;
use rialto_protocol::types::{PortName, Symbol};
use rialto_traders::{Instrument, ROUND_LOT, company};

use crate::custom::{listed, number, rows, word};
use crate::market_file::MarketFile;

/// The variable parts of the demo's market.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DemoMarket {
    /// The number of instruments.
    pub symbols: u64,
    /// The number of brokers.
    pub brokers: u64,
}

/// A million million: above 20,000 live orders of 500 shares at the highest price.
const CASH: &str = "1000000000000.00";
const SHARES: u64 = 1_000_000_000_000;
/// A visitor's cash: enough to try everything, and a number that is easy to read.
const VISITOR_CASH: &str = "1000000.00";
const VISITOR_SHARES: u64 = 1_000;
/// Open orders of all brokers, and of the guest, within a node's usual room.
pub const ORDERS: u64 = 1_000_000;
const GUEST_ORDERS: u64 = 1_000;
/// The first broker's account; the others' follow.
const ACCOUNT_FIRST: u64 = 1_001;

impl DemoMarket {
    /// Symbols have up to three digits.
    pub const SYMBOLS_MAX: u64 = 10_000;
    /// Names have two digits.
    pub const BROKERS_MAX: u64 = 99;

    /// The instruments, in the order of definition.
    pub fn instruments(self) -> Vec<Instrument> {
        self.companies().map(|(instrument, _)| instrument).collect()
    }

    fn companies(self) -> impl Iterator<Item = (Instrument, String)> {
        (0..).zip(0..self.symbols).map(|(index, _)| company(index))
    }

    /// The login name of a broker, counted from 0.
    pub fn port(broker: u64) -> PortName {
        PortName::new(&format!("BRK{:02}", broker + 1)).expect("five letters and digits")
    }

    /// The login name of whoever trades by hand while the demo goes on.
    pub const GUEST: &str = "GUEST";
    /// The port through which the web page's visitor trades.
    pub const VISITOR: &str = "VISIT";

    /// The administrative port.
    pub const OPERATOR: &str = "OPER01";

    /// Firms, accounts and order-entry ports, of each as many.
    pub const fn participants(self) -> u64 {
        self.brokers + 2
    }

    /// The visitor's account: the last one.
    pub const fn visitors_account(self) -> u64 {
        ACCOUNT_FIRST + self.participants() - 1
    }

    /// The market file.
    pub fn toml(self) -> String {
        format!("# Made by `rialto demo`.\n{}", self.file(true).0)
    }

    /// The market; guest and visitor are optional.
    pub fn file(self, has_users: bool) -> MarketFile {
        let mut market = MarketFile::default();
        market.firm("XRLT", Some(1));
        let open_orders_max = ORDERS / self.brokers;
        let instruments = self.instruments();
        for (Instrument { symbol, reference_ticks, .. }, name) in self.companies() {
            market.instrument(symbol, &decimal::show(reference_ticks, 2));
            let _infallible = writeln!(market.0, "display_symbol = \"{name}\"");
        }
        let of_each = |shares: u64| -> String {
            let shares = instruments.iter().map(|one| format!("{} = {shares}", one.symbol));
            shares.collect::<Vec<_>>().join(", ")
        };
        let [much, little] = [(CASH, of_each(SHARES)), (VISITOR_CASH, of_each(VISITOR_SHARES))];
        let brokers = (0..self.brokers).map(|broker| {
            (format!("BR{:02}", broker + 1), Self::port(broker).text(), open_orders_max)
        });
        let guest = ("GUES".to_owned(), Self::GUEST.to_owned(), GUEST_ORDERS);
        let visitor = ("VISI".to_owned(), Self::VISITOR.to_owned(), GUEST_ORDERS);
        let participants = brokers.chain([guest, visitor].into_iter().filter(|_| has_users));
        for (account, (firm, port, open_orders_max)) in (ACCOUNT_FIRST..).zip(participants) {
            let is_visitor = account == self.visitors_account();
            let (cash, shares) = if is_visitor { &little } else { &much };
            market.firm(&firm, Some(open_orders_max));
            market.account(account, &firm, cash, shares);
            market.port(&port, &firm, account);
        }
        market.operator("XRLT");
        market
    }
}

/// The instruments of a valid market file, each with the tick at its reference price.
pub fn instruments_in(path: &Path) -> io::Result<Vec<Instrument>> {
    let file =
        rialto_text::toml::parse(&rialto_text::file::read(path)?).map_err(io::Error::other)?;
    let instrument = |table| {
        let unit =
            decimal::DECIMALS_MAX.checked_sub(number(table, "price_decimals").unwrap_or(4))?;
        let price = |table, key| decimal::parse(word(table, key), decimal::DECIMALS_MAX).ok();
        let reference = price(table, "reference_price")?;
        let ticks =
            rows(&file, "tick_table").filter(|it| it.get("name") == table.get("tick_table"));
        let steps = ticks.flat_map(|it| rows(it, "steps"));
        let step = steps.filter(|it| price(it, "from") <= Some(reference)).last();
        let tick = step.map_or_else(|| price(table, "tick_size"), |it| price(it, "tick"))?;
        Some(Instrument {
            symbol: Symbol::new(word(table, "symbol"))?,
            tick_size: tick / 10_u64.pow(unit.into()),
            reference_ticks: reference.checked_div(tick)?,
            lot: ROUND_LOT.checked_next_multiple_of(number(table, "lot_size").unwrap_or(1))?,
        })
    };
    let all: Option<_> = listed(&file).map(instrument).collect();
    all.ok_or_else(|| io::Error::other(format!("{}: an instrument is invalid", path.display())))
}

#[cfg(test)]
mod tests {
    use rialto_config::market::Market;

    use super::*;

    #[test]
    fn no_two_companies_have_one_symbol() {
        let all = DemoMarket { symbols: DemoMarket::SYMBOLS_MAX, brokers: 1 }.instruments();
        let symbols: std::collections::HashSet<_> = all.iter().map(|one| one.symbol).collect();
        assert_eq!(symbols.len(), all.len());
    }

    #[test]
    fn the_market_is_proven_at_both_ends_of_its_range() {
        for (symbols, brokers) in [(1, 1), (100, 8), (1_000, DemoMarket::BROKERS_MAX)] {
            let demo = DemoMarket { symbols, brokers };
            let market = Market::parse(Path::new("demo"), &demo.toml()).unwrap();
            assert_eq!(
                market.summary(),
                format!(
                    "1 currencies, {} firms, {symbols} instruments, {} accounts, {} ports, 0 fees, \
                     0 limits, {} opening balances",
                    brokers + 3,
                    brokers + 2,
                    brokers + 3,
                    (brokers + 2) * (symbols + 1)
                )
            );
            let first = DemoMarket::port(0);
            assert!(market.port_names().any(|name| name == first));
        }
    }
}
