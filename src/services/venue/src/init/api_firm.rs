//! Chooses the firm whose accounts trade through the API, and completes it in the market file.
//!
//! A port reaches all accounts of its firm. So the customers' firm has no port but the API's, and
//! it has self-match prevention, or a customer could set the last price alone.

use std::collections::BTreeSet;

use toml_edit::{DocumentMut, InlineTable, Item, TableLike, Value};

use super::files::{API_PORT, tables, text};
use crate::Failure;

/// The code of the firm that `init` creates, unless a firm with a port has it.
const RETAIL: &str = "RETL";
/// The account of that firm gets the first free number from this one on.
const FIRST_ACCOUNT: i64 = 5_000;

/// The API's firm in a market file.
pub(super) struct ApiFirm {
    pub(super) code: String,
    /// Why the firm's customers are not safe.
    pub(super) flaw: Option<String>,
}

impl ApiFirm {
    /// Gives a valid market file the API's port, of the firm `named` or else of one without ports.
    pub(super) fn install(market: &mut DocumentMut, named: Option<&str>) -> Result<Self, Failure> {
        let own_port = tables(market, "port").into_iter().find(|port| is_api(*port));
        let code = if let Some(port) = own_port {
            check_own_port(port, named)?;
            text(port, "firm").to_owned()
        } else {
            let code = named.map_or_else(|| choose_firm(market), str::to_owned);
            add_port(market, &code)?;
            code
        };
        let flaw = match other_port(market, &code) {
            Some(port) => Some(format!(
                "the API's firm {code} also has the port {port}, which could reach the accounts \
                 of all customers: give the API a firm without other ports"
            )),
            None => prevent_self_matches(market, &code),
        };
        Ok(Self { code, flaw })
    }
}

fn is_api(port: &dyn TableLike) -> bool {
    text(port, "name").eq_ignore_ascii_case(API_PORT)
}

fn check_own_port(port: &dyn TableLike, named: Option<&str>) -> Result<(), Failure> {
    let is_fit = text(port, "kind") == "order_entry"
        && text(port, "disconnect") == "keep"
        && text(port, "protocol") != "ouch42"
        && named.is_none_or(|firm| firm == text(port, "firm"));
    if is_fit {
        return Ok(());
    }
    Err(format!(
        "the API trades through the port {API_PORT}, so that must be an OUCH 5.0 port for order \
         entry with disconnect = \"keep\", of the firm of --api-firm: change it, or give it \
         another name"
    )
    .into())
}

/// The name of a port of this firm, of any kind, that is not the API's.
fn other_port(market: &DocumentMut, code: &str) -> Option<String> {
    let mut ports = tables(market, "port").into_iter();
    let port = ports.find(|port| text(*port, "firm") == code && !is_api(*port))?;
    Some(text(port, "name").to_owned())
}

/// A firm of the file that is meant for customers, or else a new one. Having no port is not enough:
/// that is also true of a broker that has not connected yet, and of the exchange's own firm.
fn choose_firm(market: &mut DocumentMut) -> String {
    let firms = tables(market, "firm");
    let is_for_customers = |firm: &dyn TableLike| {
        let code = text(firm, "code");
        (code == RETAIL || text(firm, "self_match") == "account")
            && other_port(market, code).is_none()
    };
    if let Some(firm) = firms.iter().find(|firm| is_for_customers(**firm)) {
        return text(*firm, "code").to_owned();
    }
    let numbered = (0..10_000).map(|number| format!("{number:04}"));
    let mut codes = [RETAIL.to_owned()].into_iter().chain(numbered);
    let code = codes.find(|code| firms.iter().all(|firm| text(*firm, "code") != code));
    let code = code.expect("a market has room for fewer firms than these codes");
    let firm = [("code", code.as_str()), ("self_match", "account")].into_iter().collect();
    append(market, "firm", firm);
    code
}

fn add_port(market: &mut DocumentMut, code: &str) -> Result<(), Failure> {
    if tables(market, "firm").into_iter().all(|firm| text(firm, "code") != code) {
        return Err(format!("--api-firm {code}: the market has no such firm").into());
    }
    let account = default_account(market, code);
    let keys =
        [("name", API_PORT), ("firm", code), ("kind", "order_entry"), ("disconnect", "keep")];
    let mut port: InlineTable = keys.into_iter().collect();
    port.insert("default_account", account.into());
    append(market, "port", port);
    Ok(())
}

/// A port needs a default account, although every order of the API names its own. A firm without
/// accounts gets one that cannot trade.
fn default_account(market: &mut DocumentMut, code: &str) -> i64 {
    let accounts = tables(market, "account");
    let number = |account: &dyn TableLike| account.get("number")?.as_integer();
    let own = accounts.iter().find(|account| text(**account, "firm") == code);
    if let Some(number) = own.and_then(|account| number(*account)) {
        return number;
    }
    let taken: BTreeSet<_> = accounts.into_iter().filter_map(number).collect();
    let mut free = FIRST_ACCOUNT;
    while taken.contains(&free) {
        free += 1;
    }
    let mut account = InlineTable::new();
    account.insert("number", free.into());
    account.insert("firm", code.into());
    account.insert("status", "pending".into());
    append(market, "account", account);
    free
}

/// Sets the firm's `self_match` unless the file does. Returns the flaw if the file turns it off.
fn prevent_self_matches(market: &mut DocumentMut, code: &str) -> Option<String> {
    let firms: Vec<&mut dyn TableLike> = match market.get_mut("firm") {
        Some(Item::ArrayOfTables(tables)) => tables.iter_mut().map(|table| table as _).collect(),
        Some(Item::Value(Value::Array(values))) => {
            values.iter_mut().filter_map(|value| Some(value.as_inline_table_mut()? as _)).collect()
        }
        _ => Vec::new(),
    };
    let firm = firms.into_iter().find(|firm| text(&**firm, "code") == code);
    let firm = firm.expect("the API's port is of a firm of the file");
    let self_match = firm.entry("self_match").or_insert(toml_edit::value("account"));
    (self_match.as_str() == Some("none")).then(|| {
        format!(
            "the API's firm {code} has self_match = \"none\", so a customer could trade with \
             itself: set it to \"account\""
        )
    })
}

/// Adds a table to a list, in the form in which the file writes that list.
fn append(market: &mut DocumentMut, list: &str, table: InlineTable) {
    if let Some(values) = market.get_mut(list).and_then(Item::as_array_mut) {
        values.push(table);
        return;
    }
    // The text is extended, so that the user's part of the file stays as it is.
    let comment = "# For the customers of the API. Added by `rialto init`.";
    let text = format!("{market}\n{comment}\n[[{list}]]\n{}", table.into_table());
    *market = text.parse().expect("a list of tables can be continued at the end");
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_config::market::Market;

    use super::*;

    const BROKER: &str = "[[firm]]\ncode = 'ALFA'\n\
        [[account]]\nnumber = 5000\nfirm = 'ALFA'\nstatus = 'approved'\n\
        [[port]]\nname = 'ALFA01'\nfirm = 'ALFA'\nkind = 'order_entry'\ndefault_account = 5000\n";

    /// The firm's code, its `self_match` and its flaw.
    fn install(file: &str, named: Option<&str>) -> [String; 3] {
        let mut market: DocumentMut = file.parse().unwrap();
        let ApiFirm { code, flaw } = ApiFirm::install(&mut market, named).unwrap();
        Market::parse(Path::new("market.toml"), &market.to_string()).unwrap();
        let port = tables(&market, "port").into_iter().find(|port| is_api(*port)).unwrap();
        assert_eq!(text(port, "firm"), code);
        let firm = tables(&market, "firm").into_iter().find(|firm| text(*firm, "code") == code);
        let self_match = text(firm.unwrap(), "self_match").to_owned();
        [code, self_match, flaw.unwrap_or_default()]
    }

    #[test]
    fn the_api_gets_a_firm_without_other_ports_and_with_self_match_prevention() {
        let with = |firm: &str| format!("{BROKER}[[firm]]\n{firm}\n");
        for (file, named, code) in [
            (BROKER.to_owned(), None, "RETL"),
            (BROKER.replace("'ALFA'", "'RETL'"), None, "0000"),
            (with("code = 'XRLT'"), None, "RETL"),
            (with("code = 'RETL'"), None, "RETL"),
            (with("code = 'WEB'\nself_match = 'account'"), None, "WEB"),
            (with("code = 'WEB'"), Some("WEB"), "WEB"),
            ("firm = [{ code = 'XRLT' }]\nport = []".to_owned(), None, "RETL"),
            ("firm = [{ code = 'WEB' }]".to_owned(), Some("WEB"), "WEB"),
        ] {
            assert_eq!(install(&file, named), [code, "account", ""], "{file}");
        }
    }

    #[test]
    fn a_port_of_any_kind_and_allowed_self_matches_are_flaws() {
        let firm = "[[firm]]\ncode = 'WEB'\n";
        let port = |kind| format!("{firm}[[port]]\nname = 'OTHER'\nfirm = 'WEB'\nkind = '{kind}'");
        for (file, named, why) in [
            (BROKER.to_owned(), "ALFA", "the port ALFA01"),
            (port("drop_copy"), "WEB", "the port OTHER"),
            (port("admin"), "WEB", "the port OTHER"),
            (format!("{firm}self_match = 'none'"), "WEB", "trade with itself"),
        ] {
            let [_, self_match, flaw] = install(&file, Some(named));
            assert!(flaw.contains(why) && self_match != "account", "{flaw}");
        }
    }
}
