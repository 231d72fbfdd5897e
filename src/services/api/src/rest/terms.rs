//! The terms of new orders and replaces, and their translation to OUCH messages.

use rialto_broker::ledger::{Details, Order};
use rialto_broker::terms::{Invalid, Terms as OrderTerms};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    ClientOrderId, Conditions, Cross, Date, Price, Quantity, Side as WireSide,
    TimeInForce as WireTime,
};
use rialto_runtime::agent::real_time;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::market::State;
use crate::order_entry::OrderRequest;
use crate::wire::error::ApiError;
use crate::wire::number::{Scale, parse};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Side {
    Buy,
    Sell,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Kind {
    /// Trades at its limit price or better.
    #[default]
    Limit,
    /// Trades at the best available prices. Unless it is for an auction, any quantity that does
    /// not trade at once is canceled.
    Market,
    /// Becomes a market order at a trade at or beyond `stopPrice`.
    Stop,
    /// Becomes a limit order then.
    StopLimit,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum TimeInForce {
    /// Valid until the end of the trading day.
    #[default]
    Day,
    /// Immediate or cancel: any quantity that does not trade at once is canceled.
    Ioc,
    /// Fill or kill: trades in full at once, or is canceled.
    Fok,
    /// Good till canceled, for at most 90 days.
    Gtc,
    /// Good till the end of `expireDate`.
    Gtd,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Auction {
    Opening,
    Closing,
    /// The auction that ends a halt or a volatility pause.
    Reopening,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewOrder {
    #[schema(example = "ACME", min_length = 1, max_length = 8)]
    pub(super) symbol: String,
    side: Side,
    #[serde(default)]
    r#type: Kind,
    #[serde(default)]
    time_in_force: TimeInForce,
    /// The limit price, a multiple of the tick size; omit it for a market order.
    #[schema(example = "25.00", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: Option<String>,
    /// The price that triggers a stop order.
    #[schema(pattern = "^[0-9]+([.][0-9]+)?$")]
    stop_price: Option<String>,
    /// With `GTD`: the last date, as YYYY-MM-DD.
    #[schema(format = Date)]
    expire_date: Option<String>,
    /// A multiple of the lot size, at most 999999.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: String,
    /// Marks a sale as short. Account and instrument must allow it.
    #[serde(default)]
    short: bool,
    /// Cancel the order if it would take liquidity.
    #[serde(default)]
    post_only: bool,
    /// Do not display the order in the book. It trades after the displayed orders at its price.
    #[serde(default)]
    hidden: bool,
    /// Makes it an iceberg order that displays this many shares at a time, in whole lots.
    #[schema(pattern = "^[1-9][0-9]{0,5}$")]
    display_quantity: Option<String>,
    /// Trade only in this auction, which cancels any quantity that it does not fill.
    auction: Option<Auction>,
    /// Idempotency key: 1 to 36 letters, digits and the signs `._-/:`, unique per account
    /// and trading day. Resending the same order with the same id returns the original order's
    /// current state instead of entering it again.
    #[schema(
        example = "3f0c2f1e-8d43-4a7e-9d57-0c3d1a5b7e21",
        min_length = 1,
        max_length = 36,
        pattern = "^[A-Za-z0-9._/:-]+$"
    )]
    client_order_id: Option<String>,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Terms {
    /// The new limit price. Without it the price stays.
    #[schema(example = "25.10", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: Option<String>,
    /// The new stop price of a stop order. With another than its own, a triggered order waits
    /// again.
    #[schema(pattern = "^[0-9]+([.][0-9]+)?$")]
    stop_price: Option<String>,
    /// The new total quantity, including `executedQuantity`. Without it the open shares stay.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: Option<String>,
    /// A client id for the replacement order, as in `POST /v1/order`. Resending the same replace
    /// with the same id returns the replacement's current state.
    #[schema(min_length = 1, max_length = 36, pattern = "^[A-Za-z0-9._/:-]+$")]
    client_order_id: Option<String>,
}

impl NewOrder {
    pub(super) fn terms(
        &self,
        instrument: &Instrument,
    ) -> Result<(OrderTerms, ClientOrderId), ApiError> {
        let stop = match (matches!(self.r#type, Kind::Stop | Kind::StopLimit), &self.stop_price) {
            (true, Some(text)) => price(text, instrument)?,
            (false, None) => Price(0),
            _ => {
                return Err(ApiError::invalid(
                    "INVALID_PRICE",
                    "STOP and STOP_LIMIT need a stopPrice, and no other type has one",
                ));
            }
        };
        let quantity = quantity(&self.quantity)?;
        let price = match (self.r#type, &self.price) {
            (Kind::Limit | Kind::StopLimit, Some(text)) => price(text, instrument)?,
            (Kind::Market | Kind::Stop, None) => Price::MARKET,
            (Kind::Limit | Kind::StopLimit, None) => {
                return Err(ApiError::invalid("INVALID_PRICE", "a limit order needs a price"));
            }
            (Kind::Market | Kind::Stop, Some(_)) => {
                let message = "a market order must not have a price";
                return Err(ApiError::invalid("INVALID_PRICE", message));
            }
        };
        let side = match (self.side, self.short) {
            (Side::Buy, false) => WireSide::Buy,
            (Side::Sell, false) => WireSide::Sell,
            (Side::Sell, true) => WireSide::SellShort,
            (Side::Buy, true) => {
                return Err(ApiError::invalid("INVALID_BODY", "only a sale can be short"));
            }
        };
        let mut terms = OrderTerms::new(instrument.symbol(), side, quantity.0, price);
        let date = self.expire_date.as_deref().map(str::parse::<Date>);
        (terms.time_in_force, terms.conditions.last_date) = match (self.time_in_force, date) {
            (TimeInForce::Day, None) => (WireTime::Day.byte(), 0),
            (TimeInForce::Ioc | TimeInForce::Fok, None) => (WireTime::ImmediateOrCancel.byte(), 0),
            (TimeInForce::Gtc, None) => (Conditions::GOOD_TILL_CANCELED, Conditions::NO_DATE),
            (TimeInForce::Gtd, Some(Ok(date))) => (Conditions::GOOD_TILL_CANCELED, date.number()),
            _ => {
                return Err(ApiError::invalid(
                    "INVALID_BODY",
                    "GTD, and no other timeInForce, needs an expireDate as YYYY-MM-DD",
                ));
            }
        };
        (terms.conditions.stop, terms.is_post_only) = (stop, self.post_only);
        terms.is_fill_or_kill = self.time_in_force == TimeInForce::Fok;
        terms.max_floor = self.display_quantity.as_deref().map_or(Ok(0), display_quantity)?;
        terms.display = if self.hidden { b'N' } else { terms.display };
        terms.cross = self.auction.map_or(terms.cross, |auction| auction.cross().byte());
        Ok((terms, client_id(self.client_order_id.as_deref())?))
    }
}

impl Auction {
    const fn cross(self) -> Cross {
        match self {
            Self::Opening => Cross::Opening,
            Self::Closing => Cross::Closing,
            Self::Reopening => Cross::Halt,
        }
    }
}

pub(super) fn refusal(
    invalid: Invalid,
    price: Price,
    instrument: &Instrument,
    state: &State,
) -> ApiError {
    match invalid {
        Invalid::Quantity | Invalid::TooManyShares => {
            ApiError::invalid("INVALID_QUANTITY", invalid.text())
        }
        Invalid::Tick => {
            let tick = Scale::of(instrument).price(Price(state.view().ticks(instrument).at(price)));
            ApiError::invalid("INVALID_PRICE", format!("{} {tick}", invalid.text()))
        }
        _ => ApiError::invalid("INVALID_BODY", invalid.text()),
    }
}

/// The new terms that a replace asks for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Amendment {
    stop: Option<Price>,
    price: Price,
    /// The executed shares without busted ones, and the shares that are to be open. `None` keeps
    /// them.
    quantity: Option<Quantity>,
    pub(super) client_order_id: ClientOrderId,
}

impl Terms {
    pub(super) fn parse(&self, order: &Order, of: &Instrument) -> Result<Amendment, ApiError> {
        let client_order_id = client_id(self.client_order_id.as_deref())?;
        let quantity = self.quantity.as_deref().map(quantity).transpose()?;
        let stop = self.stop_price.as_deref().map(|text| price(text, of)).transpose()?;
        let price = match &self.price {
            Some(text) => price(text, of)?,
            None if quantity.is_some() || stop.is_some() => order.price,
            None => return Err(ApiError::invalid("INVALID_BODY", "give a price or a quantity")),
        };
        Ok(Amendment { stop, price, quantity, client_order_id })
    }
}

impl Amendment {
    /// Whether an existing order is the result of this replace of `original`.
    pub(super) fn has_made(
        &self,
        (existing, details): (&Order, &Details),
        original: &Order,
    ) -> bool {
        details.predecessor == original.reference
            && details.asked_price == self.price
            && self.stop.is_none_or(|stop| details.conditions.stop == stop)
            && self
                .quantity
                .is_none_or(|asked| existing.asked_quantity - details.busted_before == asked.0)
    }

    pub(super) fn request(
        &self,
        (order, details): (&Order, &Details),
        instrument: &Instrument,
        state: &State,
    ) -> Result<OrderRequest, ApiError> {
        if self.stop.is_some() && details.conditions.stop().is_none() {
            return Err(ApiError::invalid("INVALID_BODY", "only a stop order takes a stopPrice"));
        }
        let original @ mut terms = OrderTerms::of(order, details);
        (terms.price, terms.quantity) =
            (self.price, self.quantity.map_or(terms.quantity, |it| it.0));
        terms.conditions.stop = self.stop.unwrap_or(terms.conditions.stop);
        let listing = (instrument.defined.event.lot_size, state.view().ticks(instrument));
        let made = terms.replace(&original, listing, state.ledger.rules(), real_time());
        let (message, mut options) =
            made.map_err(|why| refusal(why, self.price, instrument, state))?;
        options.client_order_id = self.client_order_id;
        Ok(OrderRequest::Replace {
            order: order.reference,
            message,
            options,
            conditions: terms.conditions,
        })
    }
}

fn client_id(text: Option<&str>) -> Result<ClientOrderId, ApiError> {
    let message = "clientOrderId must have 1 to 36 letters, digits and the signs `._-/:`";
    let error = || ApiError::invalid("INVALID_CLIENT_ORDER_ID", message);
    text.map_or(Ok(ClientOrderId::NONE), |text| ClientOrderId::new(text).ok_or_else(error))
}

fn price(text: &str, instrument: &Instrument) -> Result<Price, ApiError> {
    let tick = decimal_tick(instrument);
    let price = Scale::of(instrument).parse(text);
    let price = price.filter(|price| (1..=Price::MAX.0).contains(&price.0));
    price.ok_or_else(|| {
        let message = format!("price must be a decimal such as \"25.00\", a multiple of {tick}");
        ApiError::invalid("INVALID_PRICE", message)
    })
}

fn decimal_tick(instrument: &Instrument) -> String {
    Scale::of(instrument).price(Price(instrument.defined.event.tick_size))
}

fn quantity(text: &str) -> Result<Quantity, ApiError> {
    let quantity = parse(text, 0).and_then(|quantity| u32::try_from(quantity).ok());
    let quantity = quantity.filter(|quantity| (1..=Quantity::MAX.0).contains(quantity));
    quantity.map(Quantity).ok_or_else(|| {
        let message = "quantity must be a string with an integer from 1 to 999999";
        ApiError::invalid("INVALID_QUANTITY", message)
    })
}

fn display_quantity(text: &str) -> Result<u32, ApiError> {
    quantity(text).map(|quantity| quantity.0).map_err(|_| {
        let message = "displayQuantity must be a string with an integer from 1 to 999999";
        ApiError::invalid("INVALID_DISPLAY_QUANTITY", message)
    })
}
