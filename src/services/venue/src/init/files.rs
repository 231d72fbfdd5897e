//! The texts of a new venue's `node.toml` and market file.

use std::env;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;

use rialto_config::market::Market;
use rialto_config::venue::Endpoint;
use rialto_control_plane::host_files::{named, network_of};
use toml_edit::{Array, DocumentMut, Item, TableLike, Value};

use super::Args;
use super::api_firm::ApiFirm;
use crate::Failure;

/// The port of the market through which the API trades.
pub(super) const API_PORT: &str = "API";

/// The user's market file, with the API's port.
pub(super) struct MarketFile {
    pub(super) text: String,
    pub(super) api_firm: ApiFirm,
    /// The local time and the zone at which a day ends; `None` if a calendar decides that.
    pub(super) day_end: Option<String>,
    /// The ports that FIX sessions can use.
    sessions: Vec<String>,
}

/// The tables of a list, however the file writes it.
pub(super) fn tables<'a>(document: &'a DocumentMut, list: &str) -> Vec<&'a dyn TableLike> {
    match document.get(list) {
        Some(Item::ArrayOfTables(tables)) => tables.iter().map(|table| table as _).collect(),
        Some(Item::Value(Value::Array(values))) => {
            values.iter().filter_map(|value| Some(value.as_inline_table()? as _)).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) fn text<'a>(table: &'a dyn TableLike, key: &str) -> &'a str {
    table.get(key).and_then(Item::as_str).unwrap_or_default()
}

impl MarketFile {
    /// Reads and checks the file, and gives it the API's port. `firm` is `--api-firm`.
    pub(super) fn read(path: &Path, firm: Option<&str>) -> Result<Self, Failure> {
        // The file needs no administrative port: a venue has its own.
        let market = Market::load(path)?;
        market.defines_something()?;
        let mut document: DocumentMut =
            rialto_text::file::read(path).map_err(named(path))?.parse()?;
        let takes_fix = |port: &&dyn TableLike| {
            text(*port, "kind") != "admin"
                && text(*port, "protocol") != "ouch42"
                && !text(*port, "name").eq_ignore_ascii_case(API_PORT)
        };
        let ports = tables(&document, "port").into_iter().filter(takes_fix);
        let sessions = ports.map(|port| text(port, "name").to_uppercase()).collect();
        let api_firm = ApiFirm::install(&mut document, firm)
            .map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(Self { text: document.to_string(), api_firm, day_end: day_end(&market), sessions })
    }
}

fn day_end(market: &Market) -> Option<String> {
    const DAY_MINUTES: u64 = 24 * 60;
    let close_minutes = market.last_close().map_or(0, |close| close.second() / 60);
    let minutes = close_minutes.saturating_sub(DAY_MINUTES);
    let zone = market.zone().name();
    market.calendar().is_none().then(|| format!("{:02}:{:02} {zone}", minutes / 60, minutes % 60))
}

/// The text of `node.toml`.
pub(super) fn node(args: &Args, market: &MarketFile) -> Result<String, Failure> {
    let Args { hosts, address, port_base, .. } = args;
    let mut all = hosts.iter().chain(address);
    let is_local = all.clone().next().is_some_and(Ipv4Addr::is_loopback);
    if let Some(other) = all.find(|other| other.is_loopback() != is_local) {
        return Err(format!(
            "{other} does not fit the other addresses: those of --hosts and --address are all \
             127.x.y.z, for hosts on one machine, or none is"
        )
        .into());
    }
    let mut text = "# Equal on all hosts; host.toml has the rest. \
                    docs/reference/configuration.md has every key.\n[venue]\n"
        .to_owned();
    if let Some(address) = address {
        let ouch = if args.dpdk.is_some() { "" } else { "OUCH, " };
        writeln!(text, "address = \"{address}\"    # brokers connect here: {ouch}FIX and API")?;
    }
    if let Some(base) = port_base {
        writeln!(text, "port_base = {base}")?;
    }
    if let Some(url) = &args.applications {
        let url = with_password(url, env::var("PGPASSWORD").ok().as_deref());
        writeln!(text, "applications = {}", Value::from(url))?;
    }
    if !hosts.is_empty() {
        text.push_str("\n[cluster]\n");
        text.push_str("members = [    # the first hosts; `rialto cluster status` has today's\n");
        for (host, address) in (1..).zip(hosts) {
            let port = Endpoint::Cluster.port(*port_base);
            writeln!(text, "    {{ host = {host}, address = \"{address}:{port}\" }},")?;
        }
        text.push_str("]\n");
        text.push_str(
            "election_ms = 500    # a leader that stalls for longer loses all sessions\n",
        );
        args.write_transport(&mut text)?;
    }
    // The key is always written, so that the file shows what a confirmation promises.
    let durability = args.durability.as_deref().unwrap_or("disk");
    writeln!(text, "\n[logs]\ndurability = \"{durability}\"")?;
    let allow = Array::from_iter(allowed(args)?);
    writeln!(text, "\n[order_entry]\nallow = {allow}    # where OUCH and FIX may come from")?;
    if args.ufo {
        let port = Endpoint::OrderEntry.port(*port_base);
        writeln!(text, "ufo_port = {port}    # order entry over UDP")?;
    }
    args.write_card(&mut text)?;
    args.write_recovery(&mut text, &allow)?;
    text.push_str(
        "\n[retention]\nkeep = \"needed\"\n\
         disk_percent = 50    # from then on, days that are archived leave the logs\n\
         \n[capacity]\naccounts = 32768\n",
    );
    writeln!(text, "\n[api]\nport = \"{API_PORT}\"    # of the market file")?;
    text.push_str("connections_max = 60000    # a stream and requests for 30,000 customers\n");
    text.push_str(
        "\n[desk]\nfour_eyes_keys = true    # no clerk alone gets a key that can trade\n",
    );
    for (index, port) in market.sessions.iter().enumerate() {
        let comment = "    # a broker logs on as comp_id, with its port's secret as the password";
        let comment = if index == 0 { comment } else { "" };
        writeln!(text, "\n[[fix.session]]{comment}\ncomp_id = \"{port}\"\nport = \"{port}\"")?;
        text.push_str("cancel_on_disconnect = \"port\"    # the port's rule, as over OUCH\n");
    }
    with_settings(args, text)
}

/// Merges the file of `--settings` into the text of `node.toml`.
fn with_settings(args: &Args, text: String) -> Result<String, Failure> {
    let Some(path) = &args.settings else { return Ok(text) };
    let settings = rialto_text::file::read(path).map_err(named(path))?;
    let settings: toml::Table = rialto_text::toml::parse(&settings)
        .map_err(|error| format!("{}: {error}", path.display()))?;
    let durability = settings.get("logs").and_then(|logs| logs.get("durability")?.as_str());
    if durability.zip(args.durability.as_deref()).is_some_and(|(file, flag)| file != flag) {
        return Err(
            format!("--durability contradicts logs.durability in {}", path.display()).into()
        );
    }
    let mut document: DocumentMut = text.parse()?;
    // Keeping everything has no other keys.
    if settings.get("retention").is_some_and(|table| table.get("keep").is_some()) {
        document.remove("retention");
    }
    merge(document.as_table_mut(), settings.to_string().parse::<DocumentMut>()?.as_table());
    let allows = |table: &str| settings.get(table).is_some_and(|it| it.get("allow").is_some());
    if allows("order_entry") && !allows("recovery") && document["recovery"].is_table() {
        document["recovery"]["allow"] = document["order_entry"]["allow"].clone();
    }
    Ok(document.to_string())
}

/// The networks that may connect. The companions connect to order entry from this host's address.
fn allowed(args: &Args) -> Result<Vec<String>, Failure> {
    let mut networks: Vec<_> = args.allow.iter().map(ToString::to_string).collect();
    let card = args.dpdk.as_ref().filter(|_| args.allow.is_empty());
    networks.extend(card.map(|card| card.network.to_string()));
    let served = args.address.map_or_else(|| args.hosts.clone(), |address| vec![address]);
    for address in served.into_iter().filter(|address| !address.is_loopback()) {
        let around = network_of(address)?.filter(|_| args.allow.is_empty());
        networks.push(around.map_or(address.to_string(), |(_, at)| at.network().to_string()));
    }
    networks.push("127.0.0.0/8".to_owned());
    networks.dedup();
    Ok(networks)
}

/// Adds a password to the URL of a PostgreSQL database.
fn with_password(url: &str, password: Option<&str>) -> String {
    let Some(password) = password.filter(|_| url.contains("://")) else { return url.to_owned() };
    let mut url = format!("{url}{}password=", if url.contains('?') { '&' } else { '?' });
    for byte in password.bytes() {
        write!(url, "%{byte:02X}").expect("a string takes everything");
    }
    url
}

/// Adds or replaces the keys of `changes`. New tables go to the end.
fn merge(table: &mut toml_edit::Table, changes: &toml_edit::Table) {
    for (key, change) in changes {
        match change {
            Item::Table(changes) => {
                let inner = table.entry(key).or_insert_with(toml_edit::table);
                if !inner.is_table() {
                    *inner = toml_edit::table();
                }
                merge(inner.as_table_mut().expect("just made"), changes);
            }
            Item::ArrayOfTables(list) if key != "session" => {
                let inline = |table: &toml_edit::Table| table.clone().into_inline_table();
                table[key] = toml_edit::value(list.iter().map(inline).collect::<Array>());
            }
            Item::ArrayOfTables(list) => {
                // Operators append FIX sessions. A clone would keep its place in the other file.
                let copy = |changes| {
                    let mut table = toml_edit::Table::new();
                    merge(&mut table, changes);
                    table
                };
                table[key] = Item::ArrayOfTables(list.iter().map(copy).collect());
            }
            _ => table[key] = change.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operator_can_append_a_session_to_those_of_the_settings() {
        let session = |name| format!("[[fix.session]]\ncomp_id = '{name}'\n");
        let mut file: DocumentMut = (session("A") + "[api]\nport = 'API'\n").parse().unwrap();
        merge(&mut file, &(session("B") + &session("C")).parse::<DocumentMut>().unwrap());
        let expected = ["B", "C", "D"].map(session).concat() + "[api]\nport = 'API'";
        let read = |text: String| text.parse::<toml::Table>().unwrap();
        assert_eq!(read(file.to_string() + &session("D")), read(expected));
    }
}
