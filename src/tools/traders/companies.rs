//! The demo's invented companies.

use rialto_protocol::types::Symbol;

use super::trader::{Instrument, ROUND_LOT};

/// A cent, with four decimals.
const TICK_SIZE: u64 = 100;

/// The most traded ones: symbol, name, and the previous close in cents.
pub const LEADERS: [(&str, &str, u64); 18] = [
    ("GLAS", "Murano Glass", 8_420),
    ("SALT", "Lagoon Salt", 2_135),
    ("SILK", "Eastern Silk", 13_260),
    ("GOND", "Gondola Works", 4_790),
    ("ARSN", "Arsenal Yards", 6_315),
    ("PEPR", "Pepper and Clove", 1_870),
    ("FISH", "Rialto Fisheries", 2_940),
    ("DUCT", "Ducat Bank", 20_510),
    ("MASK", "Carnival Masks", 1_285),
    ("TIDE", "High Water Pumps", 7_455),
    ("BELL", "Campanile Bells", 3_820),
    ("WOOL", "Mainland Wool", 1_630),
    ("LACE", "Burano Lace", 9_175),
    ("OARS", "Oar and Rudder", 2_560),
    ("WINE", "Terraferma Wines", 5_440),
    ("MAPS", "Cartographers", 11_890),
    ("ROPE", "Long Rope Walk", 945),
    ("LAMP", "Harbour Lights", 3_380),
];
/// The others are named after a place and a trade. No two of either begin with the same letters.
const PLACES: [&str; 10] = [
    "Adria", "Brenta", "Chioggia", "Istria", "Lido", "Mestre", "Padua", "Torcello", "Udine",
    "Verona",
];
const TRADES: [&str; 9] =
    ["Amber", "Boats", "Coffee", "Dyes", "Ferries", "Grain", "Marble", "Paper", "Timber"];
/// Their prices are between 4 and 64 dollars.
const LOWEST_TICKS: u64 = 400;
const RANGE_TICKS: u64 = 6_000;

/// The company with this index, and its name.
pub fn company(index: usize) -> (Instrument, String) {
    let (symbol, name, reference_ticks) = if let Some(&(symbol, name, cents)) = LEADERS.get(index) {
        (symbol.to_owned(), name.to_owned(), cents)
    } else {
        let other = index - LEADERS.len();
        let place = PLACES[other % PLACES.len()];
        let trade = TRADES[other / PLACES.len() % TRADES.len()];
        let series = other / (PLACES.len() * TRADES.len());
        let series = if series == 0 { String::new() } else { (series + 1).to_string() };
        let symbol = format!("{}{}{series}", &place[..2], &trade[..2]).to_uppercase();
        // Spread over the range without a pattern: 7,919 is prime.
        (symbol, format!("{place} {trade}"), LOWEST_TICKS + index as u64 * 7_919 % RANGE_TICKS)
    };
    let symbol = Symbol::new(&symbol).expect("four letters and up to three digits");
    (Instrument { symbol, tick_size: TICK_SIZE, reference_ticks, lot: ROUND_LOT }, name)
}
