//! Public trades as clients see them.

use rialto_market_data::views::{self, Amended};
use rialto_protocol::types::InstrumentId;
use rialto_reports::Record;
use serde::Serialize;
use utoipa::ToSchema;

use super::orders::{past_price, past_time};
use super::side_name;
use crate::wire::number::{Scale, millis};

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Trade {
    /// The trade id, which is the `executionId` of both sides.
    id: String,
    /// The instrument's id, which stays when its symbol changes.
    instrument_id: String,
    /// Unix time in milliseconds.
    time: u64,
    #[schema(example = "85.05")]
    price: String,
    #[schema(example = "100")]
    quantity: String,
    /// The taker's (aggressor's) side: BUY or SELL. Null for an auction trade.
    side: Option<&'static str>,
    /// BUSTED or CORRECTED, if the exchange amended the trade. A corrected trade shows its new
    /// price.
    amended: Option<&'static str>,
}

pub(crate) fn trade(trade: &views::Trade, instrument: InstrumentId, scale: Scale) -> Trade {
    Trade {
        id: trade.match_number.to_string(),
        instrument_id: instrument.0.to_string(),
        time: millis(trade.time),
        price: scale.price(trade.price),
        quantity: trade.quantity.to_string(),
        side: trade.taker.map(side_name),
        amended: trade.amended.map(|amended| match amended {
            Amended::Busted => "BUSTED",
            Amended::Corrected => "CORRECTED",
        }),
    }
}

/// A trade from a reporter's database.
pub(crate) fn past_trade(row: &Record<'_>) -> Trade {
    Trade {
        id: row.integer("match_number").to_string(),
        instrument_id: row.integer("instrument").to_string(),
        time: past_time(row),
        price: past_price(row, "last_price").unwrap_or_default(),
        quantity: row.integer("quantity").to_string(),
        side: match row.text("aggressor") {
            "B" => Some("BUY"),
            "S" => Some("SELL"),
            _ => None,
        },
        amended: match row.text("amended") {
            "busted" => Some("BUSTED"),
            "corrected" => Some("CORRECTED"),
            _ => None,
        },
    }
}
