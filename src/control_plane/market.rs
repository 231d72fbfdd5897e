//! The market as a host knows it: in its log, in its file, and as it was last applied or exported.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::market::{Defined, Market, Outline, TradingCalendar};
use rialto_config::venue::Program;
use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, Nanos, PortName, Position};
use sha2::{Digest as _, Sha256};

use crate::files::{about, write_private};
use crate::registry::{Grant, Registry, Table};

/// In the control directory: the base of the next three-way merge.
const BASE: &str = "market.base";

/// The definitions. It skips the order flow, so that a command takes no longer in the afternoon.
pub fn read_defined(config: &Config) -> Result<Defined, StoreError> {
    Ok(read_since(config, |_| Ok(None))?.0)
}

/// Finds the position from which a log is read; `None` is its beginning.
type Start = fn(&Reader) -> Result<Option<Position>, StoreError>;

fn read_since(config: &Config, start: Start) -> Result<(Defined, Registry), StoreError> {
    Reader::open(&config.logs().events())?.despite_retention(|events| {
        let start = start(events)?;
        let beginning = events.beginning();
        let lacks_beginning = start.is_some() || beginning.next_sequence > 1;
        let mut defined = if lacks_beginning { Defined::late() } else { Defined::default() };
        let mut rows = Registry::new(Grant::none());
        events.seek(start.unwrap_or(beginning.end))?;
        events.read_rare(events.committed(), &mut |record| {
            rows.learn(record.lines);
            // This version has no definitions to compare with the events of later ones.
            if let Ok(event) = Event::parse(record.lines) {
                defined.learn(&event);
            }
        })?;
        Ok((defined, rows))
    })
}

/// Adds which of these accounts have traded. If one has not, this reads the whole log.
pub fn learn_trades(
    config: &Config,
    mut accounts: BTreeSet<AccountId>,
    defined: &mut Defined,
) -> Result<(), StoreError> {
    let mut events = Reader::open(&config.logs().events())?;
    while !accounts.is_empty()
        && let Some(frame) = events.next_frame()?
    {
        for record in frame.records().map_while(Result::ok) {
            if let Ok(event @ Event::Executed(fill)) = Event::parse(record.lines)
                && accounts.remove(&fill.account)
            {
                defined.learn(&event);
            }
        }
    }
    Ok(())
}

/// The port through which the venue's API trades for its customers, if the venue runs one.
#[must_use]
pub fn api_port(config: &Config) -> Option<PortName> {
    let venue = config.venue().filter(|venue| venue.runs(Program::Api))?;
    venue.api.port.map(PortName::upper)
}

/// The calendar in force, if there is one.
pub fn calendar(config: &Config) -> io::Result<Option<TradingCalendar>> {
    if config.venue().is_none() {
        return Ok(None);
    }
    calendar_in(&Registry::read(&config.logs().directory, Grant::none()).map_err(io::Error::other)?)
}

fn calendar_in(rows: &Registry) -> io::Result<Option<TradingCalendar>> {
    let row = rows.get(Table::CALENDAR, TradingCalendar::ROW);
    Ok(row.map_err(io::Error::other)?.map(|row| row.value))
}

/// The market in the log; `None` if it has none.
pub fn logged(config: &Config) -> io::Result<Option<Outline>> {
    let events = Reader::open(&config.logs().events());
    events.and_then(|events| events.check_has_its_end()).map_err(io::Error::other)?;
    outline(config, |_| Ok(None))
}

fn outline(config: &Config, start: Start) -> io::Result<Option<Outline>> {
    let (defined, rows) = read_since(config, start).map_err(io::Error::other)?;
    let calendar = if config.venue().is_some() { calendar_in(&rows)? } else { None };
    Ok(defined.has_ports().then(|| Outline::of(&defined, calendar)))
}

/// A market file for another host or a backup: the one beside `node_file`, with its comments,
/// unless the log differs from it.
pub fn current_file(config: &Config, node_file: &Path) -> io::Result<String> {
    let path = node_file.with_file_name("market.toml");
    let text = rialto_text::file::read(&path).unwrap_or_default();
    let is_current = |log: &Outline| {
        let market = Market::parse(&path, &text).ok().filter(|_| !text.is_empty());
        market.is_some_and(|market| market.outline().differences(log).is_empty())
    };
    // The start of a day repeats all definitions. The last one may not be whole yet.
    let logged = outline(config, |events| events.day_back(Nanos::MAX, 1))?;
    Ok(logged.filter(|log| !is_current(log)).map_or(text, |log| log.to_string()))
}

/// An exported file has a base of its own, so that it does not make other files look current.
fn own_base(config: &Config, file: &Path) -> PathBuf {
    let file = fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let hash = Sha256::digest(file.as_os_str().as_encoded_bytes());
    config.control().directory.join(format!("{BASE}.{}", rialto_text::hex::encode(&hash[..8])))
}

fn base_path(config: &Config, file: &Path) -> PathBuf {
    let own = own_base(config, file);
    if own.exists() { own } else { config.control().directory.join(BASE) }
}

/// The market from which `file` was derived: as it was exported, or as this host last applied one.
pub fn base(config: &Config, file: &Path) -> io::Result<Option<Outline>> {
    let path = base_path(config, file);
    let damaged = || io::Error::other("is damaged: run `rialto market export --output FILE`");
    match fs::read_to_string(&path).and_then(|text| Outline::read(&text).ok_or_else(damaged)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        base => base.map(Some).map_err(|error| about(&path, &error)),
    }
}

/// Replaces the [`base`].
pub fn set_base(config: &Config, file: &Path, base: &Outline) -> io::Result<()> {
    write_private(&base_path(config, file), base.stored().as_bytes())
}

/// Gives a file that was just exported its [`base`].
pub fn set_exported(config: &Config, file: &Path, base: &Outline) -> io::Result<()> {
    write_private(&own_base(config, file), base.stored().as_bytes())
}
