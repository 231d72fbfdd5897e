//! The JSON bodies of new orders and replaces, and their validation.

use rialto_broker::ledger::Order;
use rialto_broker::terms::{Invalid, Terms as OrderTerms};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    ClientOrderId, Conditions, Cross, Date, Price, Quantity, Side as WireSide,
    TimeInForce as WireTime,
};
use serde::Deserialize;
use utoipa::ToSchema;

use crate::market::State;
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
    pub(super) client_order_id: Option<String>,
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
    /// Validates all fields but the symbol and the client order id.
    pub(super) fn terms(&self, instrument: &Instrument) -> Result<OrderTerms, ApiError> {
        let stop = self.stop_price(instrument)?;
        let quantity = quantity(&self.quantity)?;
        let price = self.limit_price(instrument)?;
        let mut terms = OrderTerms::new(instrument.symbol(), self.side()?, quantity.0, price);
        terms.conditions.stop = stop;
        terms.conditions.last_date = self.last_date()?;
        terms.time_in_force = self.time_in_force.byte();
        terms.is_fill_or_kill = self.time_in_force == TimeInForce::Fok;
        terms.is_post_only = self.post_only;
        if let Some(text) = &self.display_quantity {
            terms.max_floor = display_quantity(text)?;
        }
        if self.hidden {
            terms.display = b'N';
        }
        if let Some(auction) = self.auction {
            terms.cross = auction.cross().byte();
        }
        Ok(terms)
    }

    /// 0 unless this is a stop order.
    fn stop_price(&self, instrument: &Instrument) -> Result<Price, ApiError> {
        match (self.r#type, &self.stop_price) {
            (Kind::Stop | Kind::StopLimit, Some(text)) => price(text, instrument),
            (Kind::Limit | Kind::Market, None) => Ok(Price(0)),
            _ => {
                let message = "STOP and STOP_LIMIT need a stopPrice, and no other type has one";
                Err(ApiError::invalid("INVALID_PRICE", message))
            }
        }
    }

    fn limit_price(&self, instrument: &Instrument) -> Result<Price, ApiError> {
        match (self.r#type, &self.price) {
            (Kind::Limit | Kind::StopLimit, Some(text)) => price(text, instrument),
            (Kind::Market | Kind::Stop, None) => Ok(Price::MARKET),
            (Kind::Limit | Kind::StopLimit, None) => {
                Err(ApiError::invalid("INVALID_PRICE", "a limit order needs a price"))
            }
            (Kind::Market | Kind::Stop, Some(_)) => {
                Err(ApiError::invalid("INVALID_PRICE", "a market order must not have a price"))
            }
        }
    }

    fn side(&self) -> Result<WireSide, ApiError> {
        match self.side {
            Side::Buy if self.short => {
                Err(ApiError::invalid("INVALID_BODY", "only a sale can be short"))
            }
            Side::Buy => Ok(WireSide::Buy),
            Side::Sell if self.short => Ok(WireSide::SellShort),
            Side::Sell => Ok(WireSide::Sell),
        }
    }

    /// The last date of an order that outlives the day, and 0 for any other.
    fn last_date(&self) -> Result<u32, ApiError> {
        let date = self.expire_date.as_deref().map(str::parse::<Date>);
        match (self.time_in_force, date) {
            (TimeInForce::Day | TimeInForce::Ioc | TimeInForce::Fok, None) => Ok(0),
            (TimeInForce::Gtc, None) => Ok(Conditions::NO_DATE),
            (TimeInForce::Gtd, Some(Ok(date))) => Ok(date.number()),
            _ => {
                let message = "GTD, and no other timeInForce, needs an expireDate as YYYY-MM-DD";
                Err(ApiError::invalid("INVALID_BODY", message))
            }
        }
    }
}

impl TimeInForce {
    /// Its value in OUCH, where FOK is an immediate order with a minimum quantity.
    const fn byte(self) -> u8 {
        match self {
            Self::Day => WireTime::Day.byte(),
            Self::Ioc | Self::Fok => WireTime::ImmediateOrCancel.byte(),
            Self::Gtc | Self::Gtd => Conditions::GOOD_TILL_CANCELED,
        }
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

/// The error for terms that cannot be sent. `price` selects the tick size that it names.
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
        Invalid::Unsupported(text) => ApiError::invalid("INVALID_BODY", text),
    }
}

/// The terms that a replace asks for. A term that is `None` stays as it is.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewTerms {
    pub(super) price: Price,
    pub(super) stop: Option<Price>,
    /// The executed shares without busted ones, plus the shares that are to be open.
    pub(super) quantity: Option<Quantity>,
    pub(super) client_order_id: ClientOrderId,
}

impl Terms {
    /// Validates the fields of a replace of `order`.
    pub(super) fn parse(
        &self,
        order: &Order,
        instrument: &Instrument,
    ) -> Result<NewTerms, ApiError> {
        let client_order_id = client_id(self.client_order_id.as_deref())?;
        let quantity = self.quantity.as_deref().map(quantity).transpose()?;
        let stop = self.stop_price.as_deref().map(|text| price(text, instrument)).transpose()?;
        let price = match &self.price {
            Some(text) => price(text, instrument)?,
            None if quantity.is_some() || stop.is_some() => order.price,
            None => return Err(ApiError::invalid("INVALID_BODY", "give a price or a quantity")),
        };
        Ok(NewTerms { price, stop, quantity, client_order_id })
    }
}

pub(super) fn client_id(text: Option<&str>) -> Result<ClientOrderId, ApiError> {
    let message = "clientOrderId must have 1 to 36 letters, digits and the signs `._-/:`";
    let error = || ApiError::invalid("INVALID_CLIENT_ORDER_ID", message);
    text.map_or(Ok(ClientOrderId::NONE), |text| ClientOrderId::new(text).ok_or_else(error))
}

fn price(text: &str, instrument: &Instrument) -> Result<Price, ApiError> {
    let scale = Scale::of(instrument);
    let price = scale.parse(text).filter(|price| (1..=Price::MAX.0).contains(&price.0));
    price.ok_or_else(|| {
        let tick = scale.price(Price(instrument.defined.event.tick_size));
        let message = format!("price must be a decimal such as \"25.00\", a multiple of {tick}");
        ApiError::invalid("INVALID_PRICE", message)
    })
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
