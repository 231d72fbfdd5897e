//! `rialto book`, `rialto candles` and `rialto trades`: market data from the event log of a running
//! or a stopped node. They do not connect to the node.

mod book;
mod candles;
mod error;
mod show;
#[cfg(test)]
mod tests;
mod trades;

use std::path::PathBuf;

pub use book::{Args as BookArgs, run as run_book};
pub use candles::{Args as CandlesArgs, run as run_candles};
use rialto_config::Config;
use rialto_event_store::Reader;
use rialto_market_data::views::{Follower, Instrument, MarketView, TradeSettings};
use rialto_node::Progress;
use rialto_protocol::types::{Nanos, Symbol};
pub use trades::{Args as TradesArgs, run as run_trades};

pub use self::error::ViewsError;
use crate::CliError;

/// The node whose event log is read.
#[derive(Clone, Debug, clap::Args)]
#[group(multiple = false)]
struct NodeArgs {
    /// The node's configuration [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The node's logs directory, as in its configuration.
    #[arg(long, value_name = "DIRECTORY")]
    logs: Option<PathBuf>,
}

/// Number of symbols that an error names.
const NAMED_MAX: usize = 8;

pub(crate) fn symbol(text: &str) -> Result<Symbol, String> {
    let symbol = Symbol::new(text).filter(|symbol| *symbol != Symbol::BLANK);
    symbol.ok_or_else(|| "a symbol has 1 to 8 printable characters".to_owned())
}

impl NodeArgs {
    /// Opens the node's event log.
    fn events(&self) -> Result<Reader, CliError> {
        let path = match &self.logs {
            Some(logs) => logs.join("events"),
            None => Config::load(&rialto_config::locate(self.config.as_deref())?)?.logs().events(),
        };
        // A directory that this user may not read fails below, with that reason.
        if !path.is_dir() && path.try_exists().is_ok() {
            return Err(ViewsError::NoLog(path).into());
        }
        let mut progress = Progress::new("checking");
        let events = Reader::open_watched(&path, &mut |done, all| progress.at(done, all))?;
        events.check_has_its_end()?;
        Ok(events)
    }
}

/// Reads the events up to the current end of the log. `orders` adds the order books to the trades.
fn follow(node: &NodeArgs, settings: TradeSettings, orders: bool) -> Result<Follower, CliError> {
    let mut follower = begin(node, settings, orders)?;
    catch_up(&mut follower)?;
    Ok(follower)
}

/// A follower that has read no event yet.
fn begin(node: &NodeArgs, mut settings: TradeSettings, orders: bool) -> Result<Follower, CliError> {
    let events = node.events()?;
    // A date can have several sessions, and today's trades are those of all of them.
    if settings.since == Nanos::MAX
        && let Some(first_session) = events.last_date()
    {
        settings.since = first_session.time;
    }
    let begin = if orders { Follower::with_trades } else { Follower::of_trades };
    Ok(begin(events, settings)?)
}

fn catch_up(follower: &mut Follower) -> Result<(), CliError> {
    let end = follower.events().committed();
    let mut progress = Progress::new("reading events");
    while follower.events().position() < end && follower.follow(1)? > 0 {
        progress.at(follower.events().position(), end);
    }
    Ok(())
}

/// Settings that keep the trades of one instrument in memory, from the trading day that was open at
/// `since`. [`Nanos::MAX`] stands for the log's last date.
fn only(symbol: Symbol, tape_max: usize, since: Nanos) -> TradeSettings {
    let days_max = usize::MAX;
    TradeSettings { directory: None, days_max, tape_max, symbol: Some(symbol), since }
}

/// Finds the instrument with this symbol.
fn find(follower: &Follower, symbol: Symbol) -> Result<&Instrument, ViewsError> {
    let view = follower.view();
    let events = follower.events();
    if view.day().is_none() {
        let path = events.directory();
        let first = events.beginning().next_sequence;
        let began = first == 1;
        return Err(if began {
            ViewsError::NoDay(path)
        } else {
            ViewsError::BeginsLate { path, first }
        });
    }
    view.find(symbol).ok_or_else(|| unknown(view, symbol))
}

fn unknown(view: &MarketView, symbol: Symbol) -> ViewsError {
    let mut near: Vec<_> = view.instruments().iter().map(Instrument::symbol).collect();
    let count = near.len();
    let same = |known: &Symbol| {
        let pairs = known.0.iter().zip(symbol.0);
        pairs.take_while(|(one, other)| one.eq_ignore_ascii_case(other)).count()
    };
    near.sort_by_key(|known| (std::cmp::Reverse(same(known)), *known));
    near.truncate(NAMED_MAX);
    ViewsError::Symbol { symbol, near, count }
}
