//! A strategy's requests by name, and their OUCH messages. Prices are in the feed's unit.

use std::time::Duration;

use rialto_protocol::types::{
    AccountId, ClientOrderId, Conditions, Cross, Price, Quantity, Side, Symbol, TimeInForce,
    UserRefNum,
};
use rialto_protocol::wire::ouch::{
    CONDITIONAL_BYTES_MAX, Enter, MassCancel, Options, REQUEST_BYTES_MAX, emit_enter_with,
};

use super::scale::Scale;
use crate::ClientError;

/// An order for [`Venue::place`](crate::Venue::place).
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct NewOrder {
    side: Side,
    shares: Quantity,
    pub(crate) symbol: Symbol,
    price: Price,
    lifetime: Lifetime,
    is_hidden: bool,
    stop_price: Option<Price>,
    auction: Option<Cross>,
    options: Options,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lifetime {
    Day,
    Immediate,
    UntilCanceled,
    For(Duration),
}

/// The lifetimes in seconds that the venue takes.
const LIFETIME_SECONDS: std::ops::Range<u32> = 1..86_400;

impl NewOrder {
    /// A displayed order for the day. With [`Price::MARKET`] it is a market order.
    pub fn new(side: Side, shares: Quantity, symbol: Symbol, price: Price) -> Self {
        Self {
            side,
            shares,
            symbol,
            price,
            lifetime: Lifetime::Day,
            is_hidden: false,
            stop_price: None,
            auction: None,
            options: Options::default(),
        }
    }

    /// Shares that cannot trade at once are canceled.
    pub const fn immediate_or_cancel(self) -> Self {
        Self { lifetime: Lifetime::Immediate, ..self }
    }

    /// The order outlives the day.
    pub const fn good_till_canceled(self) -> Self {
        Self { lifetime: Lifetime::UntilCanceled, ..self }
    }

    /// Good till time: it expires after `lifetime`, 1 to 86,399 whole seconds. A replace keeps
    /// that end.
    pub const fn good_for(self, lifetime: Duration) -> Self {
        Self { lifetime: Lifetime::For(lifetime), ..self }
    }

    /// The order is not displayed.
    pub const fn hidden(self) -> Self {
        Self { is_hidden: true, ..self }
    }

    /// The order is canceled if it would take liquidity.
    pub const fn post_only(mut self) -> Self {
        self.options.post_only = b'P';
        self
    }

    /// A stop order, which waits for a trade at or beyond this price.
    pub const fn stop_price(self, price: Price) -> Self {
        Self { stop_price: Some(price), ..self }
    }

    /// An iceberg, which displays `shares` at a time.
    pub const fn display_shares(mut self, shares: Quantity) -> Self {
        self.options.max_floor = shares.0;
        self
    }

    /// The order trades only in this auction.
    pub const fn auction(self, auction: Cross) -> Self {
        Self { auction: Some(auction), ..self }
    }

    /// An account of the firm, in place of the port's default.
    pub const fn account(mut self, account: AccountId) -> Self {
        self.options.account = account;
        self
    }

    /// An id of your choice. The venue rejects a second order of the account with the same id.
    pub const fn client_order_id(mut self, id: ClientOrderId) -> Self {
        self.options.client_order_id = id;
        self
    }

    /// Writes the Enter Order, and returns its size.
    pub(crate) fn emit(
        &self,
        number: UserRefNum,
        scale: Scale,
        out: &mut [u8; CONDITIONAL_BYTES_MAX],
    ) -> Result<usize, ClientError> {
        let Self { side, shares, symbol, mut options, .. } = *self;
        let price = scale.to_ouch(self.price)?;
        let mut enter = Enter::new(number, side, shares, symbol, price, TimeInForce::Day);
        let waits = self.stop_price.is_some() || self.auction.is_some();
        let never_rests = price == Price::MARKET && !waits;
        enter.time_in_force = match self.lifetime {
            Lifetime::Day if !never_rests => TimeInForce::Day.byte(),
            Lifetime::Day | Lifetime::Immediate => TimeInForce::ImmediateOrCancel.byte(),
            _ if never_rests => {
                let why = "a market order never rests: a lifetime needs a price or a stop price";
                return Err(ClientError::invalid(why.to_owned()));
            }
            Lifetime::UntilCanceled => Conditions::GOOD_TILL_CANCELED,
            Lifetime::For(lifetime) => {
                options.expire_time_s = whole_seconds(lifetime)?;
                TimeInForce::GoodTillTime.byte()
            }
        };
        if self.is_hidden {
            enter.display = b'N';
        }
        if let Some(auction) = self.auction {
            enter.cross_type = auction.byte();
        }
        let mut conditions = Conditions::NONE;
        if let Some(stop) = self.stop_price {
            conditions.stop = scale.to_ouch(stop)?;
        }
        Ok(emit_enter_with(&enter, &options, conditions, out))
    }
}

fn whole_seconds(lifetime: Duration) -> Result<u32, ClientError> {
    match u32::try_from(lifetime.as_secs()) {
        Ok(seconds) if LIFETIME_SECONDS.contains(&seconds) && lifetime.subsec_nanos() == 0 => {
            Ok(seconds)
        }
        _ => Err(ClientError::invalid(format!(
            "good_for takes 1 to 86,399 whole seconds, not {lifetime:?}"
        ))),
    }
}

/// New terms for [`Venue::replace`](crate::Venue::replace). All others stay.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Replacement {
    pub(crate) shares: Quantity,
    pub(crate) price: Price,
    pub(crate) stop_price: Option<Price>,
    pub(crate) client_order_id: ClientOrderId,
}

impl Replacement {
    /// `shares` includes those that are filled, and `price` is the limit.
    pub const fn new(shares: Quantity, price: Price) -> Self {
        Self { shares, price, stop_price: None, client_order_id: ClientOrderId::NONE }
    }

    /// Moves the trigger of a waiting stop order. Any other order has none, and ignores this.
    pub const fn stop_price(self, price: Price) -> Self {
        Self { stop_price: Some(price), ..self }
    }

    /// A new id for the order. A replace does not inherit one.
    pub const fn client_order_id(self, id: ClientOrderId) -> Self {
        Self { client_order_id: id, ..self }
    }
}

/// The orders for [`Venue::cancel_all`](crate::Venue::cancel_all). By default: all of the port.
#[derive(Clone, Copy, Debug, Default)]
#[must_use]
pub struct Selection {
    symbol: Symbol,
    side: Option<Side>,
    is_whole_firm: bool,
}

impl Selection {
    /// Only those of this symbol.
    pub const fn symbol(self, symbol: Symbol) -> Self {
        Self { symbol, ..self }
    }

    /// Only those of exactly this side. A sale and a short sale are different sides.
    pub const fn side(self, side: Side) -> Self {
        Self { side: Some(side), ..self }
    }

    /// Also those of the firm's other ports.
    pub const fn whole_firm(self) -> Self {
        Self { is_whole_firm: true, ..self }
    }

    /// Writes the Mass Cancel, and returns its size.
    pub(crate) fn emit(self, number: UserRefNum, out: &mut [u8; REQUEST_BYTES_MAX]) -> usize {
        let request = if self.is_whole_firm {
            MassCancel::of_all_ports(number, self.symbol)
        } else {
            MassCancel::new(number, self.symbol)
        };
        request.emit(&Options { side: self.side.map_or(0, Side::byte), ..Options::default() }, out)
    }
}
