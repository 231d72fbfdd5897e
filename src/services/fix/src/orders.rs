//! Validates FIX order messages and translates them to OUCH.

use std::borrow::Cow;

use ironfix_core::message::RawMessage;
use rialto_broker::ledger::Order;
use rialto_broker::number::{Scale, parse};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Nanos, Price, Quantity, Side, Symbol, TimeInForce,
    UserRefNum,
};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};

use crate::fields::{text, time_of};
use crate::log_follower::State;

/// Why the gateway rejects a request instead of forwarding it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rejection {
    /// An `OrdRejReason`.
    pub(crate) reason: u32,
    pub(crate) text: Cow<'static, str>,
}

/// Values of `OrdRejReason`.
pub(crate) mod reject {
    pub(crate) const EXCHANGE: u32 = 0;
    pub(crate) const SYMBOL: u32 = 1;
    pub(crate) const CLOSED: u32 = 2;
    pub(crate) const LIMIT: u32 = 3;
    pub(crate) const UNKNOWN_ORDER: u32 = 5;
    pub(crate) const DUPLICATE: u32 = 6;
    pub(crate) const UNSUPPORTED: u32 = 11;
    pub(crate) const QUANTITY: u32 = 13;
    pub(crate) const ACCOUNT: u32 = 15;
    pub(crate) const OTHER: u32 = 99;
}

pub(crate) fn rejected<T>(reason: u32, text: impl Into<Cow<'static, str>>) -> Result<T, Rejection> {
    Err(Rejection { reason, text: text.into() })
}

/// Translates a `NewOrderSingle`.
pub(crate) fn enter(
    message: &RawMessage<'_>,
    state: &State,
    now: Nanos,
) -> Result<(Enter, Options), Rejection> {
    let client_order_id = id(message, 11)?;
    let instrument = instrument(message, state)?;
    let side = side(message)?;
    let quantity = quantity(message, 38)?;
    let mut order = Enter::new(
        UserRefNum::NONE,
        side,
        quantity,
        instrument.symbol(),
        price(message, instrument)?,
        TimeInForce::Day,
    );
    let mut options = Options { account: account(message)?, client_order_id, ..Options::default() };
    (order.time_in_force, order.cross_type) = time_in_force(message, &mut options, quantity, now)?;
    order.display = display(message, &mut options)?;
    order.capacity = match text(message, 528) {
        None | Some("A") => b'A',
        Some("P") => b'P',
        Some("R") => b'R',
        Some(_) => {
            return rejected(reject::UNSUPPORTED, "OrderCapacity(528) must be A, P or R");
        }
    };
    instructions(message, instrument, &mut options)?;
    if let Some(note) = text(message, 58) {
        let too_long = "Text(58) is limited to 14 characters";
        order.cl_ord_id = ClOrdId::new(note)
            .ok_or(Rejection { reason: reject::UNSUPPORTED, text: too_long.into() })?;
    }
    Ok((order, options))
}

/// Translates an `OrderCancelReplaceRequest`. An invalid OUCH replace cancels the original order,
/// so everything that can be validated is validated here.
pub(crate) fn replace(
    message: &RawMessage<'_>,
    state: &State,
    original: &Order,
    now: Nanos,
) -> Result<(Replace, Options), Rejection> {
    let client_order_id = id(message, 11)?;
    let instrument = instrument(message, state)?;
    if instrument.symbol() != original.symbol {
        return rejected(reject::OTHER, "Symbol(55) does not match the original order");
    }
    if side(message)?.byte() != original.side {
        return rejected(reject::OTHER, "Side(54) does not match the original order");
    }
    let quantity = quantity(message, 38)?;
    let defined = &instrument.defined.event;
    if !quantity.0.is_multiple_of(defined.lot_size.max(1)) || quantity.0 <= original.executed {
        let text = "OrderQty(38) must be in whole lots and above the executed quantity";
        return rejected(reject::QUANTITY, text);
    }
    let price = price(message, instrument)?;
    if price == Price::MARKET || !price.0.is_multiple_of(defined.tick_size.max(1)) {
        return rejected(
            reject::OTHER,
            "a replace needs a Price(44) that is a multiple of the tick size",
        );
    }
    let mut options = Options { client_order_id, ..Options::default() };
    let mut by = Replace::new(original.number, UserRefNum::NONE, quantity, price);
    let cross;
    (by.time_in_force, cross) = time_in_force(message, &mut options, quantity, now)?;
    if cross != original.cross {
        return rejected(
            reject::UNSUPPORTED,
            "a replace cannot move an order into or out of an auction",
        );
    }
    by.display = display(message, &mut options)?;
    instructions(message, instrument, &mut options)?;
    Ok((by, options))
}

/// Translates an `OrderMassCancelRequest`; also returns its `MassCancelRequestType`.
pub(crate) fn mass_cancel(
    message: &RawMessage<'_>,
    state: &State,
) -> Result<(MassCancel, Options, u8), Rejection> {
    id(message, 11)?;
    let (symbol, kind) = match text(message, 530) {
        Some("1") => (instrument(message, state)?.symbol(), b'1'),
        Some("7") if text(message, 55).is_none() => (Symbol::BLANK, b'7'),
        _ => {
            let text = "MassCancelRequestType(530) must be 1 with a Symbol(55), or 7 without one";
            return rejected(reject::UNSUPPORTED, text);
        }
    };
    let mut options = Options::default();
    if text(message, 54).is_some() {
        options.side = side(message)?.byte();
    }
    Ok((MassCancel::new(UserRefNum::NONE, symbol), options, kind))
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
    let quantity = text(message, tag).and_then(|text| parse(text, 0));
    let quantity = quantity.and_then(|quantity| u32::try_from(quantity).ok());
    let quantity = quantity.filter(|quantity| (1..=Quantity::MAX.0).contains(quantity));
    quantity.map(Quantity).ok_or_else(|| Rejection {
        reason: reject::QUANTITY,
        text: format!("the quantity in tag {tag} must be a whole number from 1 to 999999").into(),
    })
}

fn price(message: &RawMessage<'_>, instrument: &Instrument) -> Result<Price, Rejection> {
    match (text(message, 40), text(message, 44)) {
        (Some("1"), None) => Ok(Price::MARKET),
        (Some("1"), Some(_)) => rejected(reject::OTHER, "a market order has no Price(44)"),
        (Some("2"), Some(text)) => {
            let price = Scale::of(instrument).parse(text);
            let price = price.filter(|price| (1..=Price::MAX.0).contains(&price.0));
            price.ok_or_else(|| Rejection {
                reason: reject::OTHER,
                text: "Price(44) must be a decimal such as 25.00 with no more places than the \
                       instrument has"
                    .into(),
            })
        }
        (Some("2"), None) => rejected(reject::OTHER, "a limit order needs a Price(44)"),
        _ => rejected(reject::UNSUPPORTED, "OrdType(40) must be 1 (market) or 2 (limit)"),
    }
}

/// Parses `Account`. Without the tag, account 0 selects the port's default account.
pub(crate) fn account(message: &RawMessage<'_>) -> Result<AccountId, Rejection> {
    let Some(text) = text(message, 1) else { return Ok(AccountId::NONE) };
    let number = parse(text, 0).and_then(|number| u32::try_from(number).ok());
    let number = number.filter(|number| *number > 0);
    number.map(AccountId).ok_or(Rejection {
        reason: reject::ACCOUNT,
        text: "Account(1) must be an account number".into(),
    })
}

/// The OUCH time in force and cross type.
fn time_in_force(
    message: &RawMessage<'_>,
    options: &mut Options,
    quantity: Quantity,
    now: Nanos,
) -> Result<(u8, u8), Rejection> {
    const CONTINUOUS: u8 = b'N';
    let expires = text(message, 126);
    let time = text(message, 59).unwrap_or("0");
    if expires.is_some() && time != "6" {
        return rejected(reject::UNSUPPORTED, "ExpireTime(126) needs TimeInForce(59) 6");
    }
    let (time, cross) = match time {
        "0" => (TimeInForce::Day, CONTINUOUS),
        "3" => (TimeInForce::ImmediateOrCancel, CONTINUOUS),
        "4" => {
            options.min_quantity = quantity.0;
            (TimeInForce::ImmediateOrCancel, CONTINUOUS)
        }
        "6" => {
            let remaining = expires.and_then(time_of).map(|end| end.0.saturating_sub(now.0));
            let seconds = remaining.map(|remaining| remaining.div_ceil(1_000_000_000));
            let seconds = seconds.and_then(|seconds| u32::try_from(seconds).ok());
            options.expire_time_s =
                seconds.filter(|seconds| (1..86_400).contains(seconds)).ok_or(Rejection {
                    reason: reject::OTHER,
                    text: "ExpireTime(126) must be a time within the next 24 hours, in UTC".into(),
                })?;
            (TimeInForce::GoodTillTime, CONTINUOUS)
        }
        "2" => (TimeInForce::Day, b'O'),
        "7" => (TimeInForce::Day, b'C'),
        _ => {
            return rejected(reject::UNSUPPORTED, "TimeInForce(59) must be 0, 2, 3, 4, 6 or 7");
        }
    };
    Ok((time.byte(), cross))
}

/// The OUCH display flag. `MaxFloor` or `DisplayQty` makes an iceberg order, or with 0 a hidden
/// one.
fn display(message: &RawMessage<'_>, options: &mut Options) -> Result<u8, Rejection> {
    let tag = if text(message, 1138).is_some() { 1138 } else { 111 };
    match text(message, tag).map(|text| parse(text, 0)) {
        None => Ok(b'Y'),
        Some(Some(0)) => Ok(b'N'),
        Some(_) => {
            options.max_floor = quantity(message, tag)?.0;
            Ok(b'Y')
        }
    }
}

/// The optional instructions that new orders and replaces share.
fn instructions(
    message: &RawMessage<'_>,
    instrument: &Instrument,
    options: &mut Options,
) -> Result<(), Rejection> {
    if text(message, 110).is_some() {
        options.min_quantity = quantity(message, 110)?.0;
    }
    options.post_only = match text(message, 18) {
        None => 0,
        Some("6") => b'P',
        Some(_) => return rejected(reject::UNSUPPORTED, "ExecInst(18) must be 6 or absent"),
    };
    options.self_match = match text(message, SELF_MATCH) {
        None => 0,
        Some("O") => b'O',
        Some("N") => b'W',
        Some("D") => b'D',
        Some(_) => return rejected(reject::UNSUPPORTED, "tag 8000 must be O, N or D"),
    };
    if !matches!(text(message, 21), None | Some("1")) {
        return rejected(reject::UNSUPPORTED, "HandlInst(21) must be 1 or absent");
    }
    let currency = instrument.defined.event.currency.text();
    if text(message, 15).is_some_and(|named| named != currency) {
        return rejected(reject::OTHER, format!("the instrument trades in {currency}"));
    }
    Ok(())
}

/// The user-defined tag of the self-match prevention strategy.
pub(crate) const SELF_MATCH: u32 = 8000;

/// The tags that an order reject echoes.
pub(crate) const ECHOED: [u32; 7] = [1, 55, 54, 38, 40, 44, 59];

/// The fields that a reject echoes, rebuilt from the OUCH order.
pub(crate) fn echo(order: &Enter, options: &Options, scale: Scale) -> Vec<(u32, String)> {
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
