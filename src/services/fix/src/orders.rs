//! Validates FIX order messages and translates them to OUCH.

use std::borrow::Cow;

use ironfix_core::message::RawMessage;
use rialto_broker::number::{Scale, parse};
use rialto_broker::terms::{CONTINUOUS, Invalid, LIFE_S_MAX, Terms};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Conditions, Date, Nanos, Price, Quantity, Side, Symbol,
    TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{MassCancel, Options};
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

impl From<Invalid> for Rejection {
    fn from(invalid: Invalid) -> Self {
        match invalid {
            Invalid::Quantity | Invalid::TooManyShares => Self::new(
                reject::QUANTITY,
                "OrderQty(38) must be in whole lots, above the executed quantity, and with the \
                 order's busted shares at most 999999",
            ),
            Invalid::Tick => Self::new(
                reject::OTHER,
                "a replace needs a Price(44) that is a multiple of the tick size",
            ),
            _ => Self::new(reject::UNSUPPORTED, invalid.text()),
        }
    }
}

/// Applies the instructions of a new order or a replace.
fn apply(
    terms: &mut Terms,
    message: &RawMessage<'_>,
    instrument: &Instrument,
    now: Nanos,
) -> Result<(), Rejection> {
    terms.quantity = quantity(message, 38)?.0;
    let was_stop = order_type(terms.price, terms.conditions) == '3';
    (terms.price, terms.conditions.stop) = prices(message, instrument, was_stop)?;
    apply_time_in_force(terms, message)?;
    apply_expiry(terms, message, now)?;
    let tag = if text(message, 1138).is_some() { 1138 } else { 111 };
    match text(message, tag).map(|text| number(text, 0)) {
        None => {}
        Some(Some(0)) => (terms.display, terms.max_floor) = (b'N', 0),
        Some(_) => (terms.display, terms.max_floor) = (b'Y', quantity(message, tag)?.0),
    }
    terms.is_post_only = match text(message, 18) {
        // An immediate order is meant to take liquidity.
        None => terms.is_post_only && !terms.is_immediate(),
        // Not held, held, OK to cross, do not increase, do not reduce: these change nothing.
        Some(all) if all.chars().all(|it| " 156BEF".contains(it)) => all.contains('6'),
        Some(_) => {
            return rejected(reject::UNSUPPORTED, "ExecInst(18) may have 1, 5, 6, B, E and F");
        }
    };
    let note = text(message, 58).map(|note| note.get(..size_of::<ClOrdId>()).unwrap_or(note));
    terms.note = note.and_then(ClOrdId::new).unwrap_or(terms.note);
    terms.min_quantity = if text(message, 110).is_some() { quantity(message, 110)?.0 } else { 0 };
    if !matches!(text(message, 63), None | Some("0")) {
        return rejected(reject::UNSUPPORTED, "SettlType(63) must be 0 or absent");
    }
    let currency = instrument.defined.event.currency.text();
    if text(message, 15).is_some_and(|named| named != currency) {
        return rejected(reject::OTHER, format!("the instrument trades in {currency}"));
    }
    Ok(())
}

fn apply_time_in_force(terms: &mut Terms, message: &RawMessage<'_>) -> Result<(), Rejection> {
    let named = match (text(message, 40), text(message, 59)) {
        (Some("5" | "B"), None | Some("0" | "7")) => "7",
        (Some("5" | "B"), _) => {
            return rejected(reject::UNSUPPORTED, "an order on close needs TimeInForce(59) 0");
        }
        (_, Some(named)) => named,
        (_, None) => return Ok(()),
    };
    let keeps_date =
        named == "6" && text(message, 126).is_none() && terms.conditions.date().is_some();
    (terms.time_in_force, terms.cross) = match named {
        "0" => (TimeInForce::Day.byte(), CONTINUOUS),
        "3" | "4" => (TimeInForce::ImmediateOrCancel.byte(), CONTINUOUS),
        "6" if !keeps_date && text(message, 432).is_none() => {
            (TimeInForce::GoodTillTime.byte(), CONTINUOUS)
        }
        "1" | "6" => (Conditions::GOOD_TILL_CANCELED, CONTINUOUS),
        "2" => (TimeInForce::Day.byte(), b'O'),
        "7" => (TimeInForce::Day.byte(), b'C'),
        _ => return rejected(reject::UNSUPPORTED, "TimeInForce(59) must be 0, 1, 2, 3, 4, 6 or 7"),
    };
    terms.is_fill_or_kill = named == "4";
    if !keeps_date {
        terms.conditions.last_date = if named == "1" { Conditions::NO_DATE } else { 0 };
    }
    Ok(())
}

fn apply_expiry(
    Terms { time_in_force, conditions, .. }: &mut Terms,
    message: &RawMessage<'_>,
    now: Nanos,
) -> Result<(), Rejection> {
    if let Some(date) = text(message, 432) {
        let may = *time_in_force == Conditions::GOOD_TILL_CANCELED
            && conditions.last_date != Conditions::NO_DATE
            && text(message, 126).is_none();
        let date = date.parse().ok().and_then(Date::from_number).filter(|_| may);
        let text = "ExpireDate(432) must be YYYYMMDD, with TimeInForce(59) 6 and no ExpireTime";
        conditions.last_date = date.ok_or(Rejection::new(reject::UNSUPPORTED, text))?.number();
    }
    let named = text(message, 126);
    if *time_in_force != TimeInForce::GoodTillTime.byte() {
        conditions.expires = Nanos::ZERO;
        if named.is_some() {
            return rejected(reject::UNSUPPORTED, "ExpireTime(126) needs TimeInForce(59) 6");
        }
    } else if named.is_some() || conditions.expires == Nanos::ZERO {
        let life = Nanos(now.0 + 1)..=now.after(Nanos::from_secs(LIFE_S_MAX.into()));
        let text = "ExpireTime(126) must be a time within the next 24 hours, in UTC";
        let expires = named.and_then(time_of).filter(|expires| life.contains(expires));
        conditions.expires = expires.ok_or(Rejection::new(reject::OTHER, text))?;
    }
    Ok(())
}

fn identified(options: &Options, message: &RawMessage<'_>) -> Result<Options, Rejection> {
    Ok(Options { client_order_id: id(message, 11)?, self_match: self_match(message)?, ..*options })
}

/// Translates a `NewOrderSingle`.
pub(crate) fn enter(
    message: &RawMessage<'_>,
    state: &State,
    now: Nanos,
) -> Result<Request, Rejection> {
    let instrument = instrument(message, state)?;
    let mut terms = Terms::new(instrument.symbol(), side(message)?, 0, Price::MARKET);
    apply(&mut terms, message, instrument, now)?;
    let (mut order, mut options) = terms.enter(state.reports.ledger.rules(), now)?;
    options.account = account(message)?;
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
    Ok(Request::Enter(order, identified(&options, message)?, terms))
}

/// Translates an `OrderCancelReplaceRequest` for an order with these terms.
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
    if side(message)? != original.side {
        return rejected(reject::OTHER, "Side(54) does not match the original order");
    }
    let mut terms = original;
    apply(&mut terms, message, instrument, now)?;
    let listing = (instrument.defined.event.lot_size, state.view().ticks(instrument));
    let (by, options) = terms.replace(&original, listing, state.reports.ledger.rules(), now)?;
    Ok(Request::Replace(by, identified(&options, message)?, terms, terms.reduce(&original)))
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
            "the id in tag {tag} must have 1 to 36 letters, digits and the signs . _ - / :"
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

/// The `OrdType`.
pub(crate) fn order_type(price: Price, conditions: Conditions) -> char {
    match (conditions.stop(), price) {
        (None, Price::MARKET) => '1',
        (None, _) => '2',
        (_, Price::MARKET) => '3',
        _ => '4',
    }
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

/// The limit, and the stop price or 0.
fn prices(
    message: &RawMessage<'_>,
    instrument: &Instrument,
    was_stop: bool,
) -> Result<(Price, Price), Rejection> {
    let parse = |name: &str, text| {
        let price = number(text, instrument.price_decimals()).map(Price);
        let rule = "must be a decimal such as 25.00 with no more places than the instrument has";
        price
            .filter(|price| (Price(1)..=Price::MAX).contains(price))
            .map_or_else(|| rejected(reject::OTHER, format!("{name} {rule}")), Ok)
    };
    let limit = match (text(message, 40), text(message, 44)) {
        (Some("1" | "3" | "5"), None) => Ok(Price::MARKET),
        // A broker's replace may repeat the limit that the reports of its stop order have.
        (Some("3"), Some(_)) if was_stop => Ok(Price::MARKET),
        (Some("1" | "3" | "5"), Some(_)) => {
            rejected(reject::OTHER, "a market order has no Price(44)")
        }
        (Some("2" | "4" | "B"), Some(text)) => parse("Price(44)", text),
        (Some("2" | "4" | "B"), None) => rejected(reject::OTHER, "a limit order needs a Price(44)"),
        _ => rejected(
            reject::UNSUPPORTED,
            "OrdType(40) must be 1 (market), 2 (limit), 3 (stop) or 4 (stop limit)",
        ),
    };
    match (limit?, matches!(text(message, 40), Some("3" | "4")), text(message, 99)) {
        (limit, true, Some(text)) => Ok((limit, parse("StopPx(99)", text)?)),
        (limit, false, None) => Ok((limit, Price(0))),
        _ => rejected(
            reject::UNSUPPORTED,
            "OrdType(40) 3 and 4 need a StopPx(99), and no other has one",
        ),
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
    let mut echo = fields_of(message, &[11, 1, 55, 54, 38, 40, 44, 99, 59]);
    echo.retain(|(tag, value)| match tag {
        // A valid id is a field of the report itself.
        11 => ClientOrderId::new(value).is_none(),
        40 => matches!(&value[..], "1" | "2" | "3" | "4"),
        59 => matches!(&value[..], "0" | "1" | "2" | "3" | "4" | "6" | "7"),
        _ => true,
    });
    echo
}

/// The fields that a reject echoes, rebuilt from the terms.
pub(crate) fn echo(terms: &Terms, options: &Options, scale: Scale) -> Echo {
    let mut echo = vec![
        (55, terms.symbol.text()),
        (54, side_char(terms.side.byte()).to_string()),
        (38, terms.quantity.to_string()),
        (40, order_type(terms.price, terms.conditions).to_string()),
    ];
    echo.extend((terms.price != Price::MARKET).then(|| (44, scale.price(terms.price))));
    echo.extend(terms.conditions.stop().map(|stop| (99, scale.price(stop))));
    if !options.account.is_none() {
        echo.push((1, options.account.to_string()));
    }
    echo
}
