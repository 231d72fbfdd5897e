//! Numbers and states of the market as text for people.

use rialto_admin::units::{show_moment, show_price};
use rialto_market_data::views::{Candle, Instrument};
use rialto_protocol::types::{Nanos, Phase, Price};

/// The instrument's trading state, with its reason if there is one.
pub(super) fn state(instrument: &Instrument) -> String {
    let Some(action) = instrument.action.map(|told| told.event) else {
        return "state unknown".to_owned();
    };
    let words = match Phase::from_byte(action.phase) {
        Some(Phase::PreOpen) => "collects orders for the opening",
        Some(Phase::OpeningAuction) => "opening auction",
        Some(Phase::Continuous) => "trading",
        Some(Phase::VolatilityAuction) => "paused, volatility auction",
        Some(Phase::Halted) => "halted",
        Some(Phase::ReopeningAuction) => "reopening auction",
        Some(Phase::ClosingAuction) => "closing auction",
        Some(Phase::Closed) => "closed",
        None => "state unknown",
    };
    let reason = String::from_utf8_lossy(&action.reason).trim_end().to_owned();
    if reason.is_empty() { words.to_owned() } else { format!("{words} ({reason})") }
}

/// The average price of a share, rounded down to the decimals of the price.
pub(super) fn average(candle: &Candle) -> Price {
    let average = candle.value / u128::from(candle.volume.max(1));
    Price(u64::try_from(average).expect("no higher than the highest price"))
}

/// The sum of price times shares, with all decimals of the price.
pub(super) fn value(candle: &Candle, decimals: u8) -> String {
    rialto_text::decimal::signed(candle.value.cast_signed(), decimals)
}

/// A moment in ISO 8601, to the second, or to the nanosecond if it is not a whole second.
pub(super) fn iso(time: Nanos) -> String {
    format!("{}Z", moment(time).replace(' ', "T"))
}

/// A moment for people, to the second, or to the nanosecond if it is not a whole second.
pub(super) fn moment(time: Nanos) -> String {
    show_moment(time).trim_end_matches(".000000000").to_owned()
}

/// A price with the decimals of its instrument.
pub(super) fn price(price: Price, decimals: u8) -> String {
    show_price(price.0, decimals)
}
