//! The market of a record: its symbols, and an account for the replay.

use std::fmt::Write as _;

use rialto_lab::local::market::{Market, Participant, SPARE};
use rialto_lab::network::files::MarketFile;
use rialto_text::decimal;

use crate::survey::{Listing, Survey};
use crate::units::DECIMALS;

/// Sends the record's orders.
pub(crate) const REPLAY: Participant = Participant { port: "PLAY", account: 1 };

pub(crate) fn of_record(survey: &Survey, users: &[Participant]) -> Market {
    let mut file = MarketFile::default();
    let mut symbols = Vec::new();
    for (_, Listing { symbol, tick, reference }) in survey.listings() {
        let [tick, reference] =
            [tick, reference].map(|price| decimal::show(price.into(), DECIMALS));
        let quoted = toml::Value::from(symbol.text());
        let _infallible = writeln!(
            file.0,
            "[[instrument]]\nsymbol = {quoted}\ncurrency = \"USD\"\ntick_size = \"{tick}\"\n\
             reference_price = \"{reference}\""
        );
        symbols.push(symbol.text());
    }
    let orders = survey.resting_max + SPARE;
    // More than a day of Nasdaq can hold in orders.
    REPLAY.add_to(&mut file, &symbols, "100000000000000.00", 1_000_000_000_000, orders);
    file.operator(REPLAY.port);
    Market::with_users(file, &symbols, 1, orders, users)
}
