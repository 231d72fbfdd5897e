//! Writes the market file of an import, and a node's configuration that fits it.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Country;
use super::companies::{Company, Import, ONE, show};

/// Shares of each instrument that the two accounts begin with. Their cash buys as many of the most
/// expensive one.
const SHARES: u64 = 1_000_000;

/// Room for the instruments that are listed later.
fn capacity(import: &Import) -> usize {
    let count = import.companies.len();
    (count + count / 4).next_multiple_of(1_024).min(u16::MAX.into())
}

/// The settings that the market needs of a node, in words.
pub(super) fn needs(import: &Import) -> String {
    let instruments = capacity(import);
    let decimals = import.price_decimals;
    format!("capacity.instruments = {instruments} and feed.price_decimals = {decimals}")
}

/// The configuration of a node on loopback, for the file `name`. Its logs are named after that
/// file: a node that found the logs of another import would serve that market.
pub(super) fn node(import: &Import, name: &str) -> String {
    let name = name.replace(|c: char| c.is_control() || matches!(c, '"' | '\\'), "_");
    let instruments = capacity(import);
    let decimals = import.price_decimals;
    format!(
        r#"# A node on the loopback interface, sized by `rialto market import`.

[node]
id = 1
name = "imported"

[logs]
directory = "{name}.data/logs"

[control]
directory = "{name}.data/control"

[capacity]
instruments = {instruments}

[order_entry]
backend = "kernel"
listen = "127.0.0.1:9001"
allow = ["127.0.0.0/8"]

[feed]
group = "239.9.9.9:9100"
source = "127.0.0.1"
price_decimals = {decimals}

[admin]
listen = "127.0.0.1:9002"
"#
    )
}

/// The market file: the instruments, two firms that can trade them, and an operator.
pub(super) fn market(import: &Import) -> String {
    let mut text = String::new();
    write_market(import, &mut text).expect("writing to a string cannot fail");
    text
}

fn write_market(import: &Import, out: &mut String) -> fmt::Result {
    writeln!(out, "# Made by `rialto market import`. The node needs\n# {}.", needs(import))?;
    let (zone, table) = match import.country {
        Some(Country::Us) => ("America/New_York", "us"),
        Some(Country::Kr) => ("Asia/Seoul", "kr"),
        None => ("UTC", ""),
    };
    writeln!(out, "\ntime_zone = \"{zone}\"")?;
    let mut highest = BTreeMap::new();
    for company in &import.companies {
        let price: &mut u64 = highest.entry(&company.currency).or_default();
        *price = company.price.max(*price);
    }
    for code in highest.keys() {
        writeln!(
            out,
            "\n[[currency]]\ncode = \"{code}\"\ncash_decimals = {}",
            import.price_decimals
        )?;
    }
    let ticks = if let [(_, tick)] = import.ticks[..] {
        format!("tick_size = \"{}\"", show(tick))
    } else {
        writeln!(out, "\n[[tick_table]]\nname = \"{table}\"\nsteps = [")?;
        for &(from, tick) in &import.ticks {
            writeln!(out, "  {{ from = \"{}\", tick = \"{}\" }},", show(from), show(tick))?;
        }
        writeln!(out, "]")?;
        format!("tick_table = \"{table}\"")
    };
    for (firm, account) in [("ALFA", 1001), ("BETA", 2001)] {
        writeln!(out, "\n[[firm]]\ncode = \"{firm}\"")?;
        writeln!(out, "\n[[port]]\nname = \"{firm}01\"\nfirm = \"{firm}\"")?;
        writeln!(out, "kind = \"order_entry\"\ndefault_account = {account}")?;
    }
    writeln!(out, "\n[[firm]]\ncode = \"XRLT\"")?;
    writeln!(out, "\n[[port]]\nname = \"OPER01\"\nfirm = \"XRLT\"\nkind = \"admin\"")?;
    for company in &import.companies {
        write_instrument(company, import, &ticks, out)?;
    }
    for (firm, account) in [("ALFA", 1001), ("BETA", 2001)] {
        writeln!(
            out,
            "\n[[account]]\nnumber = {account}\nfirm = \"{firm}\"\nstatus = \"approved\""
        )?;
        for (code, price) in &highest {
            writeln!(out, "cash.{code} = \"{}\"", price.div_ceil(ONE) * SHARES)?;
        }
        writeln!(out, "\n[account.shares]")?;
        for company in &import.companies {
            writeln!(out, "\"{}\" = {SHARES}", company.symbol)?;
        }
    }
    Ok(())
}

fn write_instrument(
    company: &Company,
    import: &Import,
    ticks: &str,
    out: &mut String,
) -> fmt::Result {
    let Company { symbol, name, currency, price, lot_size, round_lot, category, is_test } = company;
    writeln!(out, "\n[[instrument]]\nsymbol = \"{symbol}\"")?;
    if !name.is_empty() {
        // A name has no control characters, so these two are all that TOML escapes.
        writeln!(out, "display_symbol = \"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))?;
    }
    writeln!(out, "currency = \"{currency}\"\nprice_decimals = {}", import.price_decimals)?;
    writeln!(out, "{ticks}\nreference_price = \"{}\"", show(*price))?;
    writeln!(out, "reference = \"previous_close\"")?;
    if import.country == Some(Country::Kr) {
        writeln!(out, "daily_limit_bps = 3000\ncut_limit_width = true")?;
    }
    if *lot_size != 1 {
        writeln!(out, "lot_size = {lot_size}")?;
    }
    if round_lot != lot_size {
        writeln!(out, "round_lot = {round_lot}")?;
    }
    if let Some(category) = category {
        writeln!(out, "market_category = \"{category}\"")?;
    }
    if *is_test {
        writeln!(out, "test = true")?;
    }
    Ok(())
}
