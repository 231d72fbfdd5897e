//! Validates FIX order messages and translates them to OUCH.

use std::borrow::Cow;

use ironfix_core::message::RawMessage;
use rialto_broker::ledger::{Details, Order};
use rialto_broker::number::{Scale, parse};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Nanos, Price, Quantity, Side, Symbol, TimeInForce,
    UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};
use serde::{Deserialize, Serialize};

use crate::fields::{number, text, time_of};
use crate::log_follower::State;
use crate::report::Echo;
use crate::requests::{QueryKind, Request};

/// Why the gateway rejects a request instead of forwarding it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rejection {
    /// An `OrdRejReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
}

impl Rejection {
    pub(crate) const fn new(reason: u32, text: &'static str) -> Self {
        Self { reason, text: Cow::Borrowed(text) }
    }
}

/// Values of `OrdRejReason`.
pub(crate) mod reject {
    pub(crate) const EXCHANGE: u32 = 0;
    pub(crate) const SYMBOL: u32 = 1;
    pub(crate) const CLOSED: u32 = 2;
    pub(crate) const LIMIT: u32 = 3;
    pub(crate) const TOO_LATE: u32 = 4;
    pub(crate) const UNKNOWN_ORDER: u32 = 5;
    pub(crate) const DUPLICATE: u32 = 6;
    pub(crate) const UNSUPPORTED: u32 = 11;
    pub(crate) const QUANTITY: u32 = 13;
    pub(crate) const ACCOUNT: u32 = 15;
    pub(crate) const OTHER: u32 = 99;
    /// Only for a cancel, whose reject has reasons of its own.
    pub(crate) const CANCEL_PENDING: u32 = 100;
}

pub(crate) fn rejected<T>(reason: u32, text: impl Into<Cow<'static, str>>) -> Result<T, Rejection> {
    Err(Rejection { reason, text: text.into() })
}

/// The OUCH cross type of an order that is not for an auction.
const CONTINUOUS: u8 = b'N';
const SECOND: u64 = 1_000_000_000;
/// OUCH counts an order's life in seconds, up to this number.
const LIFE_S_MAX: u32 = 86_399;

/// The terms of an order that a replace keeps unless it names others, in OUCH form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    symbol: Symbol,
    side: u8,
    cross: u8,
    time_in_force: u8,
    pub(crate) expires: Option<Nanos>,
    display: u8,
    max_floor: u32,
    is_post_only: bool,
    /// As much of `Text` as the event log keeps with an order.
    note: ClOrdId,
    /// The executed shares, less the busted ones.
    executed: u32,
    /// OUCH counts busted shares as executed, FIX does not.
    busted: u32,
}

impl Terms {
    /// The terms of an order that the exchange has accepted.
    pub(crate) fn of_order(order: &Order, details: &Details) -> Self {
        Self {
            symbol: order.symbol,
            side: order.side,
            cross: order.cross,
            time_in_force: order.time_in_force,
            expires: expiry(order.time, details.expire_time_s),
            display: details.display,
            max_floor: details.max_floor,
            is_post_only: details.is_post_only,
            note: details.text,
            executed: order.net_executed(),
            busted: order.busted,
        }
    }

    /// The terms of an order that is under way.
    pub(crate) fn of_enter(order: &Enter, options: &Options, now: Nanos) -> Self {
        Self {
            symbol: order.symbol,
            side: order.side,
            cross: order.cross_type,
            time_in_force: order.time_in_force,
            expires: expiry(now, options.expire_time_s),
            display: order.display,
            max_floor: options.max_floor,
            is_post_only: options.post_only == b'P',
            note: order.cl_ord_id,
            executed: 0,
            busted: 0,
        }
    }

    const fn is_immediate(&self) -> bool {
        self.time_in_force == TimeInForce::ImmediateOrCancel.byte()
    }

    /// Applies the instructions of a new order or a replace, which has `open` shares to trade.
    /// Returns its OUCH options.
    fn apply(
        &mut self,
        message: &RawMessage<'_>,
        instrument: &Instrument,
        (open, now): (u32, Nanos),
    ) -> Result<Options, Rejection> {
        self.apply_time_in_force(message, now)?;
        let tag = if text(message, 1138).is_some() { 1138 } else { 111 };
        match text(message, tag).map(|text| number(text, 0)) {
            None => {}
            Some(Some(0)) => (self.display, self.max_floor) = (b'N', 0),
            Some(_) => (self.display, self.max_floor) = (b'Y', quantity(message, tag)?.0),
        }
        self.is_post_only = match text(message, 18) {
            // An immediate order is meant to take liquidity.
            None => self.is_post_only && !self.is_immediate(),
            // Not held, held, OK to cross, do not increase, do not reduce: these change nothing.
            Some(all) if all.chars().all(|it| " 156BEF".contains(it)) => all.contains('6'),
            Some(_) => {
                return rejected(reject::UNSUPPORTED, "ExecInst(18) may have 1, 5, 6, B, E and F");
            }
        };
        let note = text(message, 58).map(|note| note.get(..size_of::<ClOrdId>()).unwrap_or(note));
        self.note = note.and_then(ClOrdId::new).unwrap_or(self.note);
        let mut options = Options {
            client_order_id: id(message, 11)?,
            max_floor: self.max_floor,
            post_only: if self.is_post_only { b'P' } else { 0 },
            self_match: self_match(message)?,
            ..Options::default()
        };
        if let Some(expires) = self.expires {
            let seconds = expires.0.saturating_sub(now.0).div_ceil(SECOND);
            options.expire_time_s = u32::try_from(seconds).unwrap_or(u32::MAX).clamp(1, LIFE_S_MAX);
        }
        if text(message, 110).is_some() {
            options.min_quantity = quantity(message, 110)?.0;
        }
        if text(message, 59) == Some("4") {
            options.min_quantity = options.min_quantity.max(open);
        }
        if !matches!(text(message, 63), None | Some("0")) {
            return rejected(reject::UNSUPPORTED, "SettlType(63) must be 0 or absent");
        }
        let currency = instrument.defined.event.currency.text();
        if text(message, 15).is_some_and(|named| named != currency) {
            return rejected(reject::OTHER, format!("the instrument trades in {currency}"));
        }
        Ok(options)
    }

    fn apply_time_in_force(
        &mut self,
        message: &RawMessage<'_>,
        now: Nanos,
    ) -> Result<(), Rejection> {
        let named = match (text(message, 40), text(message, 59)) {
            (Some("5" | "B"), None | Some("0" | "7")) => Some("7"),
            (Some("5" | "B"), _) => {
                return rejected(reject::UNSUPPORTED, "an order on close needs TimeInForce(59) 0");
            }
            (_, named) => named,
        };
        let (time, cross) = match named {
            None => (self.time_in_force, self.cross),
            Some("0") => (TimeInForce::Day.byte(), CONTINUOUS),
            Some("3" | "4") => (TimeInForce::ImmediateOrCancel.byte(), CONTINUOUS),
            Some("6") => (TimeInForce::GoodTillTime.byte(), CONTINUOUS),
            Some("2") => (TimeInForce::Day.byte(), b'O'),
            Some("7") => (TimeInForce::Day.byte(), b'C'),
            Some(_) => {
                return rejected(reject::UNSUPPORTED, "TimeInForce(59) must be 0, 2, 3, 4, 6 or 7");
            }
        };
        (self.time_in_force, self.cross) = (time, cross);
        let named = text(message, 126);
        if time != TimeInForce::GoodTillTime.byte() {
            self.expires = None;
            if named.is_some() {
                return rejected(reject::UNSUPPORTED, "ExpireTime(126) needs TimeInForce(59) 6");
            }
        } else if named.is_some() || self.expires.is_none() {
            let life = now.0 + 1..=now.0 + u64::from(LIFE_S_MAX) * SECOND;
            let text = "ExpireTime(126) must be a time within the next 24 hours, in UTC";
            let expires = named.and_then(time_of).filter(|expires| life.contains(&expires.0));
            self.expires = Some(expires.ok_or(Rejection::new(reject::OTHER, text))?);
        }
        Ok(())
    }
}

fn expiry(start: Nanos, seconds: u32) -> Option<Nanos> {
    (seconds > 0).then(|| Nanos(start.0 + u64::from(seconds) * SECOND))
}

/// Translates a `NewOrderSingle`.
pub(crate) fn enter(
    message: &RawMessage<'_>,
    state: &State,
    now: Nanos,
) -> Result<(Enter, Options), Rejection> {
    let instrument = instrument(message, state)?;
    let (side, quantity) = (side(message)?, quantity(message, 38)?);
    let (symbol, price) = (instrument.symbol(), price(message, instrument)?);
    let mut order = Enter::new(UserRefNum::NONE, side, quantity, symbol, price, TimeInForce::Day);
    let mut terms = Terms::of_enter(&order, &Options::default(), now);
    let mut options = terms.apply(message, instrument, (quantity.0, now))?;
    options.account = account(message)?;
    (order.time_in_force, order.cross_type) = (terms.time_in_force, terms.cross);
    let is_for_the_day =
        (terms.time_in_force, terms.cross) == (TimeInForce::Day.byte(), CONTINUOUS);
    if price == Price::MARKET && is_for_the_day {
        // A market order never rests, and OUCH wants to be told so.
        order.time_in_force = TimeInForce::ImmediateOrCancel.byte();
    }
    order.display = terms.display;
    order.capacity = match text(message, 528).or_else(|| text(message, 47)) {
        None | Some("A" | "I") => b'A',
        Some("P") => b'P',
        Some("R") => b'R',
        Some(_) => {
            return rejected(
                reject::UNSUPPORTED,
                "OrderCapacity(528) or Rule80A(47) must be A, P or R",
            );
        }
    };
    order.cl_ord_id = terms.note;
    Ok((order, options))
}

/// Translates an `OrderCancelReplaceRequest` for an order with these terms. Before version 3 of the
/// rules an invalid OUCH replace cancels the original order, so everything that can be validated is
/// validated here.
pub(crate) fn replace(
    message: &RawMessage<'_>,
    state: &State,
    original: Terms,
    now: Nanos,
) -> Result<Request, Rejection> {
    let instrument = instrument(message, state)?;
    if instrument.symbol() != original.symbol {
        return rejected(reject::OTHER, "Symbol(55) does not match the original order");
    }
    if side(message)?.byte() != original.side {
        return rejected(reject::OTHER, "Side(54) does not match the original order");
    }
    let defined = &instrument.defined.event;
    let is_in_lots = |shares: u32| shares.is_multiple_of(defined.lot_size.max(1));
    let asked = quantity(message, 38)?.0;
    let (open, total) = (asked.saturating_sub(original.executed), asked + original.busted);
    if !is_in_lots(open) || open == 0 || total > Quantity::MAX.0 {
        let text = "OrderQty(38) must be in whole lots, above the executed quantity, and with the \
                    order's busted shares at most 999999";
        return rejected(reject::QUANTITY, text);
    }
    let price = price(message, instrument)?;
    if price == Price::MARKET || !state.view().ticks(instrument).allows(price) {
        let text = "a replace needs a Price(44) that is a multiple of the tick size";
        return rejected(reject::OTHER, text);
    }
    let mut terms = original;
    let options = terms.apply(message, instrument, (open, now))?;
    let is_concealed = terms.display == b'N' || terms.max_floor > 0;
    let fault = if terms.cross != original.cross {
        "a replace cannot move an order into or out of an auction"
    } else if terms.cross != CONTINUOUS && is_concealed {
        "an order for an auction cannot be hidden or an iceberg order"
    } else if !is_in_lots(terms.max_floor) {
        "the displayed quantity must be in whole lots"
    } else if options.min_quantity > if terms.is_immediate() { open } else { 0 } {
        "MinQty(110) needs TimeInForce(59) 3 or 4, and must not exceed the open quantity"
    } else if terms.is_post_only && terms.is_immediate() {
        "an immediate order cannot be post-only"
    } else {
        let mut by = Replace::new(UserRefNum::NONE, UserRefNum::NONE, Quantity(total), price);
        (by.time_in_force, by.display) = (terms.time_in_force, terms.display);
        by.cl_ord_id = terms.note;
        return Ok(Request::Replace(by, options, terms));
    };
    rejected(reject::UNSUPPORTED, fault)
}

/// The filters of an `OrderMassStatusRequest`.
pub(crate) fn mass_status(message: &RawMessage<'_>, state: &State) -> Result<QueryKind, Rejection> {
    let symbol = match text(message, 585) {
        Some("1") => Some(instrument(message, state)?.symbol()),
        Some("7") if matches!(text(message, 55), None | Some("[N/A]")) => None,
        _ => {
            let text = "MassStatusReqType(585) must be 1 with a Symbol(55), or 7 without one";
            return rejected(reject::UNSUPPORTED, text);
        }
    };
    let side = text(message, 54).map(|_| side(message)).transpose()?.map(Side::byte);
    let account = Some(account(message)?).filter(|account| !account.is_none());
    Ok(QueryKind::MassStatus { symbol, side, account })
}

/// Translates an `OrderMassCancelRequest`.
pub(crate) fn mass_cancel(message: &RawMessage<'_>, state: &State) -> Result<Request, Rejection> {
    let (symbol, kind) = match text(message, 530) {
        Some("1") => (instrument(message, state)?.symbol(), b'1'),
        Some("7") if matches!(text(message, 55), None | Some("[N/A]")) => (Symbol::BLANK, b'7'),
        _ => {
            let text = "MassCancelRequestType(530) must be 1 with a Symbol(55), or 7 without one";
            return rejected(reject::UNSUPPORTED, text);
        }
    };
    let mut options = Options::default();
    if text(message, 54).is_some() {
        options.side = side(message)?.byte();
    }
    Ok(Request::MassCancel { message: MassCancel::new(UserRefNum::NONE, symbol), options, kind })
}

/// Parses the `ClOrdID` or `OrigClOrdID` in this tag.
pub(crate) fn id(message: &RawMessage<'_>, tag: u32) -> Result<ClientOrderId, Rejection> {
    text(message, tag).and_then(ClientOrderId::new).ok_or_else(|| Rejection {
        reason: reject::OTHER,
        text: format!(
            "the id in tag {tag} must have 1 to 36 letters, digits, dots, underscores and hyphens"
        )
        .into(),
    })
}

fn instrument<'a>(message: &RawMessage<'_>, state: &'a State) -> Result<&'a Instrument, Rejection> {
    let symbol = text(message, 55).and_then(Symbol::new);
    let known = symbol.and_then(|symbol| state.view().find(symbol));
    let unknown = "unknown Symbol(55); a SecurityListRequest lists the instruments";
    known.ok_or(Rejection { reason: reject::SYMBOL, text: unknown.into() })
}

fn side(message: &RawMessage<'_>) -> Result<Side, Rejection> {
    Ok(match text(message, 54) {
        Some("1") => Side::Buy,
        Some("2") => Side::Sell,
        Some("5") => Side::SellShort,
        Some("6") => Side::SellShortExempt,
        _ => return rejected(reject::UNSUPPORTED, "Side(54) must be 1, 2, 5 or 6"),
    })
}

/// The `Side` value of an OUCH side.
pub(crate) const fn side_char(side: u8) -> char {
    match Side::from_byte(side) {
        Some(Side::Sell) => '2',
        Some(Side::SellShort) => '5',
        Some(Side::SellShortExempt) => '6',
        _ => '1',
    }
}

fn quantity(message: &RawMessage<'_>, tag: u32) -> Result<Quantity, Rejection> {
    let quantity = text(message, tag).and_then(|text| number(text, 0));
    let quantity = quantity.and_then(|quantity| u32::try_from(quantity).ok());
    let quantity = quantity.filter(|quantity| (1..=Quantity::MAX.0).contains(quantity));
    quantity.map(Quantity).ok_or_else(|| Rejection {
        reason: reject::QUANTITY,
        text: format!("the quantity in tag {tag} must be a whole number from 1 to 999999").into(),
    })
}

fn price(message: &RawMessage<'_>, instrument: &Instrument) -> Result<Price, Rejection> {
    match (text(message, 40), text(message, 44)) {
        (Some("1" | "5"), None) => Ok(Price::MARKET),
        (Some("1" | "5"), Some(_)) => rejected(reject::OTHER, "a market order has no Price(44)"),
        (Some("2" | "B"), Some(text)) => {
            let price = number(text, instrument.price_decimals()).map(Price);
            let price = price.filter(|price| (1..=Price::MAX.0).contains(&price.0));
            price.ok_or_else(|| Rejection {
                reason: reject::OTHER,
                text: "Price(44) must be a decimal such as 25.00 with no more places than the \
                       instrument has"
                    .into(),
            })
        }
        (Some("2" | "B"), None) => rejected(reject::OTHER, "a limit order needs a Price(44)"),
        _ => rejected(reject::UNSUPPORTED, "OrdType(40) must be 1 (market) or 2 (limit)"),
    }
}

/// Parses `Account`. Without the tag, account 0 selects the port's default account.
fn account(message: &RawMessage<'_>) -> Result<AccountId, Rejection> {
    let Some(text) = text(message, 1) else { return Ok(AccountId::NONE) };
    let number = parse(text, 0).and_then(|number| u32::try_from(number).ok());
    let number = number.filter(|number| *number > 0);
    number.map(AccountId).ok_or(Rejection {
        reason: reject::ACCOUNT,
        text: "Account(1) must be an account number".into(),
    })
}

fn self_match(message: &RawMessage<'_>) -> Result<u8, Rejection> {
    Ok(match text(message, SELF_MATCH) {
        None => 0,
        Some("O") => b'O',
        Some("N") => b'W',
        Some("D") => b'D',
        Some(_) => return rejected(reject::UNSUPPORTED, "tag 8000 must be O, N or D"),
    })
}

/// The user-defined tag of the self-match prevention strategy.
pub(crate) const SELF_MATCH: u32 = 8000;

/// The fields of a message with these tags.
pub(crate) fn fields_of(message: &RawMessage<'_>, tags: &[u32]) -> Echo {
    tags.iter().filter_map(|tag| Some((*tag, text(message, *tag)?.to_owned()))).collect()
}

/// The fields that the reject of a `NewOrderSingle` echoes. The rules have checked their form. Of
/// the enumerations only supported values are echoed, which every FIX version has.
pub(crate) fn echo_of(message: &RawMessage<'_>) -> Echo {
    let mut echo = fields_of(message, &[11, 1, 55, 54, 38, 40, 44, 59]);
    echo.retain(|(tag, value)| match tag {
        // A valid id is a field of the report itself.
        11 => ClientOrderId::new(value).is_none(),
        40 => matches!(&value[..], "1" | "2"),
        59 => matches!(&value[..], "0" | "2" | "3" | "4" | "6" | "7"),
        _ => true,
    });
    echo
}

/// The fields that a reject echoes, rebuilt from the OUCH order.
pub(crate) fn echo(order: &Enter, options: &Options, scale: Scale) -> Echo {
    let mut echo = vec![
        (55, order.symbol.text()),
        (54, side_char(order.side).to_string()),
        (38, order.quantity.to_string()),
    ];
    let price = Price(order.price.get());
    if price == Price::MARKET {
        echo.push((40, "1".to_owned()));
    } else {
        echo.extend([(40, "2".to_owned()), (44, scale.price(price))]);
    }
    if !options.account.is_none() {
        echo.push((1, options.account.to_string()));
    }
    echo
}
