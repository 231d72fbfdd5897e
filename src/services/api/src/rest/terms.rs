//! The terms of new orders and replaces, and their translation to OUCH messages.

use rialto_broker::ledger::{Details, Order};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClientOrderId, Cross, Nanos, Price, Quantity, RejectReason, Side as WireSide, Ticks,
    TimeInForce as WireTime, UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, Options, Replace};
use serde::Deserialize;
use utoipa::ToSchema;

use crate::error::ApiError;
use crate::number::{Scale, parse};
use crate::rejects::rejected;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Side {
    Buy,
    Sell,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Kind {
    /// Trades at its limit price or better.
    #[default]
    Limit,
    /// Trades at the best available prices. Unless it is for an auction, any quantity that does
    /// not trade at once is canceled.
    Market,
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
    /// Idempotency key: 1 to 36 letters, digits, dots, underscores and hyphens, unique per account
    /// and trading day. Resending the same order with the same id returns the original order's
    /// current state instead of entering it again.
    #[schema(
        example = "3f0c2f1e-8d43-4a7e-9d57-0c3d1a5b7e21",
        min_length = 1,
        max_length = 36,
        pattern = "^[A-Za-z0-9._-]+$"
    )]
    client_order_id: Option<String>,
}

#[derive(Clone, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Terms {
    /// The new limit price. Without it the price stays.
    #[schema(example = "25.10", pattern = "^[0-9]+([.][0-9]+)?$")]
    price: Option<String>,
    /// The new total quantity, including `executedQuantity`. Without it the open shares stay.
    #[schema(example = "100", pattern = "^[1-9][0-9]{0,5}$")]
    quantity: Option<String>,
    /// A client id for the replacement order, as in `POST /v1/order`. Resending the same replace
    /// with the same id returns the replacement's current state.
    #[schema(min_length = 1, max_length = 36, pattern = "^[A-Za-z0-9._-]+$")]
    client_order_id: Option<String>,
}

impl NewOrder {
    /// Whether the order can wait in the book or for an auction.
    pub(super) fn may_stay_open(&self) -> bool {
        let rests = self.r#type == Kind::Limit && self.time_in_force == TimeInForce::Day;
        rests || self.auction.is_some()
    }

    /// Builds the OUCH message.
    pub(super) fn message(
        &self,
        instrument: &Instrument,
        account: AccountId,
    ) -> Result<(Enter, Options), ApiError> {
        let quantity = quantity(&self.quantity)?;
        let price = match (self.r#type, &self.price) {
            (Kind::Limit, Some(text)) => price(text, instrument)?,
            (Kind::Market, None) => Price::MARKET,
            (Kind::Limit, None) => {
                return Err(ApiError::invalid("INVALID_PRICE", "a limit order needs a price"));
            }
            (Kind::Market, Some(_)) => {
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
        // A market order can rest only to wait for an auction.
        let may_rest = self.r#type == Kind::Limit || self.auction.is_some();
        let rests = may_rest && self.time_in_force == TimeInForce::Day;
        let time = if rests { WireTime::Day } else { WireTime::ImmediateOrCancel };
        let options = Options {
            account,
            min_quantity: if self.time_in_force == TimeInForce::Fok { quantity.0 } else { 0 },
            post_only: if self.post_only { b'P' } else { 0 },
            max_floor: self.display_quantity.as_deref().map_or(Ok(0), display_quantity)?,
            client_order_id: client_id(self.client_order_id.as_deref())?,
            ..Options::default()
        };
        let plain = Enter::new(UserRefNum::NONE, side, quantity, instrument.symbol(), price, time);
        let display = if self.hidden { b'N' } else { plain.display };
        let cross_type = self.auction.map_or(plain.cross_type, |auction| auction.cross().byte());
        Ok((Enter { display, cross_type, ..plain }, options))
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

/// Whether an existing order was entered with the terms of this message.
pub(super) fn is_same(
    (existing, details): (&Order, &Details),
    message: &Enter,
    options: &Options,
) -> bool {
    existing.symbol == message.symbol
        && existing.side == message.side
        && existing.price.0 == message.price.get()
        && existing.asked_quantity == message.quantity.get()
        && existing.time_in_force == message.time_in_force
        && existing.min_quantity == options.min_quantity
        && existing.cross == message.cross_type
        && details.is_post_only == (options.post_only == b'P')
        && (details.display == b'N') == (message.display == b'N')
        && details.max_floor == options.max_floor
}

/// What a replace asks for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Amendment {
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
        let price = match &self.price {
            Some(text) => price(text, of)?,
            None if quantity.is_some() => order.price,
            None => return Err(ApiError::invalid("INVALID_BODY", "give a price or a quantity")),
        };
        Ok(Amendment { price, quantity, client_order_id })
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
            && existing.price == self.price
            && self
                .quantity
                .is_none_or(|asked| existing.asked_quantity - details.busted_before == asked.0)
    }

    /// Builds the OUCH message, which repeats the order's other terms because the exchange does not
    /// carry them over. It validates in advance, because an invalid replace cancels the order.
    pub(super) fn message(
        &self,
        (order, details): (&Order, &Details),
        (instrument, ticks): (&Instrument, Ticks<'_>),
        now: Nanos,
    ) -> Result<(Replace, Options), ApiError> {
        let defined = &instrument.defined.event;
        // The exchange counts busted shares as executed.
        let quantity =
            self.quantity.map_or(order.executed + order.leaves, |asked| asked.0 + order.busted);
        let quantity = Quantity(quantity);
        let open = quantity.0.saturating_sub(order.executed);
        if !open.is_multiple_of(defined.lot_size.max(1)) || open == 0 {
            let message =
                "quantity must be a multiple of the lot size and above the executed quantity";
            return Err(ApiError::invalid("INVALID_QUANTITY", message));
        }
        if quantity > Quantity::MAX {
            let message = "quantity and the order's busted shares must not exceed 999999 together";
            return Err(ApiError::invalid("INVALID_QUANTITY", message));
        }
        if self.price != Price::MARKET && !ticks.allows(self.price) {
            let tick = Scale::of(instrument).price(Price(ticks.at(self.price)));
            let message = format!("price must be a multiple of the tick size {tick}");
            return Err(ApiError::invalid("INVALID_PRICE", message));
        }
        if self.price != Price::MARKET && !defined.day_prices().allows(self.price) {
            return Err(rejected(RejectReason::FatFinger.code()));
        }
        let age_s = now.0.saturating_sub(order.time.0) / Nanos::SECOND.0;
        let left_s = details.expire_time_s.saturating_sub(age_s.try_into().unwrap_or(u32::MAX));
        let options = Options {
            client_order_id: self.client_order_id,
            post_only: if details.is_post_only { b'P' } else { 0 },
            max_floor: details.max_floor,
            expire_time_s: if details.expire_time_s == 0 { 0 } else { left_s.max(1) },
            ..Options::default()
        };
        let message = Replace {
            time_in_force: order.time_in_force,
            display: details.display,
            cl_ord_id: details.text,
            ..Replace::new(order.number, UserRefNum::NONE, quantity, self.price)
        };
        Ok((message, options))
    }
}

fn client_id(text: Option<&str>) -> Result<ClientOrderId, ApiError> {
    let message = "clientOrderId must have 1 to 36 letters, digits, dots, underscores and hyphens";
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
