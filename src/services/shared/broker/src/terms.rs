//! Validates an order or a replace, and turns it into an OUCH message. FIX and REST only fill in
//! [`Terms`], and put an [`Invalid`] into their own words.

use rialto_protocol::types::{
    ClOrdId, Conditions, Nanos, Price, Quantity, Rules, Side, Symbol, Ticks, TimeInForce,
    UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, Options, Replace};

use crate::ledger::{Details, Order};

/// The OUCH cross type of an order that is not for an auction.
pub const CONTINUOUS: u8 = b'N';

/// OUCH counts an order's life in seconds, up to this number.
pub const LIFE_S_MAX: u32 = 86_399;

/// The terms of an order, in OUCH form. A replace keeps those that it does not name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    pub symbol: Symbol,
    pub side: Side,
    /// Executed and open shares, without busted ones.
    pub quantity: u32,
    pub price: Price,
    pub cross: u8,
    pub time_in_force: u8,
    pub conditions: Conditions,
    pub min_quantity: u32,
    pub is_fill_or_kill: bool,
    pub display: u8,
    pub max_floor: u32,
    pub is_post_only: bool,
    pub note: ClOrdId,
    executed: u32,
    /// OUCH counts busted shares as executed, clients do not.
    busted: u32,
}

/// The units in which an instrument trades.
#[derive(Clone, Copy, Debug)]
pub struct Increments<'a> {
    /// Quantities are multiples of this.
    pub lot: u32,
    /// The valid prices.
    pub ticks: Ticks<'a>,
}

/// Why terms are not sent to the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Invalid {
    Quantity,
    TooManyShares,
    Tick,
    Unsupported(&'static str),
}

impl Invalid {
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Quantity => {
                "quantity must be a multiple of the lot size and above the executed quantity"
            }
            Self::TooManyShares => {
                "quantity and the order's busted shares must not exceed 999999 together"
            }
            Self::Tick => "price must be a multiple of the tick size",
            Self::Unsupported(text) => text,
        }
    }
}

impl Terms {
    /// A displayed order for the day.
    #[must_use]
    pub const fn new(symbol: Symbol, side: Side, quantity: u32, price: Price) -> Self {
        Self {
            symbol,
            side,
            quantity,
            price,
            cross: CONTINUOUS,
            time_in_force: TimeInForce::Day.byte(),
            conditions: Conditions::NONE,
            min_quantity: 0,
            is_fill_or_kill: false,
            display: b'Y',
            max_floor: 0,
            is_post_only: false,
            note: ClOrdId::BLANK,
            executed: 0,
            busted: 0,
        }
    }

    /// The terms of an order that the exchange has accepted.
    #[must_use]
    pub fn of(order: &Order, details: &Details) -> Self {
        let mut conditions = details.conditions;
        if details.expire_time_s != 0 && conditions.expires == Nanos::ZERO {
            conditions.expires = order.time.after(Nanos::from_secs(details.expire_time_s.into()));
        }
        let side = Side::from_byte(order.side).unwrap_or(Side::Buy);
        let is_fill_or_kill = order.min_quantity == order.asked_quantity;
        Self {
            cross: order.cross,
            time_in_force: order.time_in_force,
            conditions,
            is_fill_or_kill,
            min_quantity: if is_fill_or_kill { 0 } else { order.min_quantity },
            display: details.display,
            max_floor: details.max_floor,
            is_post_only: details.is_post_only,
            note: details.text,
            executed: order.net_executed(),
            busted: order.busted,
            ..Self::new(order.symbol, side, order.net_executed() + order.leaves, order.price)
        }
    }

    /// Whether an existing order was entered with these terms. That is also so if a band has moved
    /// its price, or if the exchange has raised its displayed quantity to `display_min`.
    #[must_use]
    pub fn matches_existing(&self, order: &Order, details: &Details, display_min: u32) -> bool {
        let is_raised =
            details.max_floor == display_min && (1..display_min).contains(&self.max_floor);
        let asked = Self {
            quantity: order.asked_quantity,
            price: details.asked_price,
            max_floor: if is_raised { self.max_floor } else { details.max_floor },
            note: self.note,
            executed: 0,
            busted: 0,
            ..Self::of(order, details)
        };
        asked == Self { time_in_force: self.wire_time(), ..*self }
    }

    /// Whether these terms differ from `original` only in a lower quantity.
    #[must_use]
    pub fn reduce(&self, original: &Self) -> bool {
        self.quantity < original.quantity && *self == Self { quantity: self.quantity, ..*original }
    }

    #[must_use]
    pub const fn is_immediate(&self) -> bool {
        self.time_in_force == TimeInForce::ImmediateOrCancel.byte()
    }

    /// Whether the order can wait in the book, for an auction or for its stop price.
    #[must_use]
    pub fn may_stay_open(&self) -> bool {
        self.waits() || self.wire_time() != TimeInForce::ImmediateOrCancel.byte()
    }

    /// Whether the order waits for an auction or for its stop price.
    fn waits(&self) -> bool {
        self.cross != CONTINUOUS || self.conditions.stop().is_some()
    }

    /// The time in force on the wire. A market order never rests, so OUCH requires it to be
    /// immediate.
    fn wire_time(&self) -> u8 {
        let is_for_now = self.price == Price::MARKET
            && !self.waits()
            && self.time_in_force == TimeInForce::Day.byte();
        if is_for_now { TimeInForce::ImmediateOrCancel.byte() } else { self.time_in_force }
    }

    /// The shares that can still trade.
    const fn open(&self) -> u32 {
        self.quantity.saturating_sub(self.executed)
    }

    fn options(&self, rules: Rules, now: Nanos) -> Result<Options, Invalid> {
        let Conditions { stop, expires, last_date } = self.conditions;
        let has_conditions = stop.0 != 0 || last_date != 0;
        if has_conditions && !rules.has_conditions() {
            return Err(Invalid::Unsupported(
                "stop orders and orders that outlive the day need version 4 of the rules",
            ));
        }
        let seconds = u32::try_from(expires.since(now).0.div_ceil(Nanos::SECOND.0));
        Ok(Options {
            max_floor: self.max_floor,
            post_only: if self.is_post_only { b'P' } else { 0 },
            min_quantity: self.min_quantity.max(if self.is_fill_or_kill { self.open() } else { 0 }),
            expire_time_s: if expires == Nanos::ZERO {
                0
            } else {
                seconds.unwrap_or(u32::MAX).clamp(1, LIFE_S_MAX)
            },
            ..Options::default()
        })
    }

    /// The message for a new order. The caller fills in its `UserRefNum`, id and account.
    ///
    /// # Errors
    /// The rules in force have neither stop orders nor orders that outlive the day.
    pub fn enter(&self, rules: Rules, now: Nanos) -> Result<(Enter, Options), Invalid> {
        let plain = Enter::new(
            UserRefNum::NONE,
            self.side,
            Quantity(self.quantity),
            self.symbol,
            self.price,
            TimeInForce::Day,
        );
        let order = Enter {
            time_in_force: self.wire_time(),
            cross_type: self.cross,
            display: self.display,
            cl_ord_id: self.note,
            ..plain
        };
        Ok((order, self.options(rules, now)?))
    }

    /// The message that replaces `original`. The caller fills in both `UserRefNum`s and the id.
    ///
    /// # Errors
    /// The exchange would reject the replace. That is checked in advance, because before
    /// version 3 of the rules an invalid replace cancels its order.
    pub fn replace(
        &self,
        original: &Self,
        increments: Increments<'_>,
        rules: Rules,
        now: Nanos,
    ) -> Result<(Replace, Options), Invalid> {
        let options = self.options(rules, now)?;
        let total = Quantity(self.quantity + self.busted);
        // The exchange decides whether the account still has the odd lot that a split has left.
        let keeps_odd_lot = rules.has_corporate_actions()
            && increments.is_in_lots(self.open().abs_diff(original.open()));
        if self.open() == 0 || !(increments.is_in_lots(self.open()) || keeps_odd_lot) {
            return Err(Invalid::Quantity);
        }
        if total > Quantity::MAX {
            return Err(Invalid::TooManyShares);
        }
        let is_market = self.price == Price::MARKET;
        let is_valid_price =
            if is_market { self.waits() } else { increments.ticks.allows(self.price) };
        if !is_valid_price {
            return Err(Invalid::Tick);
        }
        self.check_combination(original, &options, increments).map_err(Invalid::Unsupported)?;
        let replace = Replace {
            time_in_force: self.time_in_force,
            display: self.display,
            cl_ord_id: self.note,
            ..Replace::new(UserRefNum::NONE, UserRefNum::NONE, total, self.price)
        };
        Ok((replace, options))
    }

    /// Checks that the terms of a replace fit each other and the original.
    fn check_combination(
        &self,
        original: &Self,
        options: &Options,
        increments: Increments<'_>,
    ) -> Result<(), &'static str> {
        if self.cross != original.cross {
            return Err("a replace cannot move an order into or out of an auction");
        }
        let is_concealed = self.display == b'N' || self.max_floor > 0;
        if self.cross != CONTINUOUS && is_concealed {
            return Err("an order for an auction cannot be hidden or an iceberg order");
        }
        if !increments.is_in_lots(self.max_floor) {
            return Err("the displayed quantity must be in whole lots");
        }
        let min_quantity_max = if self.is_immediate() { self.open() } else { 0 };
        if options.min_quantity > min_quantity_max {
            return Err(
                "a minimum quantity needs an immediate order with at least so many open shares",
            );
        }
        if self.is_post_only && self.is_immediate() {
            return Err("an immediate order cannot be post-only");
        }
        Ok(())
    }
}

impl Increments<'_> {
    fn is_in_lots(&self, shares: u32) -> bool {
        shares.is_multiple_of(self.lot.max(1))
    }
}
