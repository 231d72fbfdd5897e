//! The market of a record: its symbols, and an account for the replay.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use rialto_engine::order_manager::RECORD_ACCOUNT;
use rialto_local::market::{Market, Participant, SPARE};
use rialto_local::market_file::MarketFile;
use rialto_text::decimal;

use crate::survey::{Listing, Survey};
use crate::units::DECIMALS;

/// Sends the record's orders.
pub(crate) const REPLAY: Participant = Participant { port: "PLAY", account: RECORD_ACCOUNT };

pub(crate) fn of_record(survey: &Survey, users: &[Participant]) -> Market {
    let mut file = MarketFile::default();
    let mut symbols = Vec::new();
    let mut tables = BTreeSet::new();
    let show = |price: u32| decimal::show(price.into(), DECIMALS);
    for (_, Listing { symbol, tick, displayed: (step, from), reference }) in survey.listings() {
        let ticks = if tick == step {
            format!("tick_size = '{}'", show(tick))
        } else {
            tables.insert((step, from));
            format!("tick_table = '{step}-{from}'")
        };
        let quoted = toml::Value::from(symbol.text());
        let reference = show(reference);
        let _infallible = writeln!(
            file.0,
            "[[instrument]]\nsymbol = {quoted}\ncurrency = 'USD'\n{ticks}\n\
             reference_price = '{reference}'"
        );
        symbols.push(symbol.text());
    }
    for (step, from) in tables {
        let tick = show(step);
        let edge = show(from);
        let _infallible = writeln!(
            file.0,
            "[[tick_table]]\nname = '{step}-{from}'\nsteps = [{{ from = '0', below = '{edge}', \
             tick = '0.0001' }}, {{ from = '{edge}', tick = '{tick}' }}]"
        );
    }
    let orders = survey.resting_max + SPARE;
    // More than a day of Nasdaq can hold in orders.
    REPLAY.add_to(&mut file, &symbols, "100000000000000.00", 1_000_000_000_000, orders);
    file.0 = file.0.replacen("[[account]]\n", "[[account]]\nreplay = true\n", 1);
    file.operator(REPLAY.port);
    Market::with_users(file, &symbols, 1, orders, users)
}
