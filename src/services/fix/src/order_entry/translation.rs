//! Validates FIX order messages and translates them to OUCH.

use ironfix_core::message::RawMessage;
use rialto_broker::number::{Scale, parse};
use rialto_broker::terms::{CONTINUOUS, Increments, LIFE_S_MAX, Terms};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Conditions, Date, Nanos, Price, Quantity, Side, Symbol,
    TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{MassCancel, Options};

use crate::fields::{number, text, time_of};
use crate::log_follower::MarketState;
use crate::order_entry::rejection::{Rejection, reject, rejected};
use crate::order_entry::requests::{MassStatusFilter, Request};
use crate::report::{Echo, MassCancelReport};
use crate::tag;

/// The `CrossType`s of the opening and the closing auction.
const OPENING_CROSS: u8 = b'O';
const CLOSING_CROSS: u8 = b'C';

/// Translates a `NewOrderSingle`.
pub(crate) fn new_order(
    message: &RawMessage<'_>,
    market: &MarketState,
    now: Nanos,
) -> Result<Request, Rejection> {
    let instrument = instrument(message, market)?;
    let mut terms = Terms::new(instrument.symbol(), side(message)?, 0, Price::MARKET);
    apply(&mut terms, message, instrument, now)?;
    let (mut enter, mut options) = terms.enter(market.reports.rules(), now)?;
    options.account = account(message)?;
    enter.capacity = capacity(message)?;
    identify(&mut options, message)?;
    Ok(Request::NewOrder { message: enter, options, terms })
}

/// Translates an `OrderCancelReplaceRequest` for an order with these terms.
pub(crate) fn replace(
    message: &RawMessage<'_>,
    market: &MarketState,
    original: Terms,
    now: Nanos,
) -> Result<Request, Rejection> {
    let instrument = instrument(message, market)?;
    if instrument.symbol() != original.symbol {
        return rejected(reject::OTHER, "Symbol(55) does not match the original order");
    }
    if side(message)? != original.side {
        return rejected(reject::OTHER, "Side(54) does not match the original order");
    }
    let mut terms = original;
    apply(&mut terms, message, instrument, now)?;
    let lot = instrument.defined.event.lot_size;
    let increments = Increments { lot, ticks: market.view().ticks(instrument) };
    let rules = market.reports.rules();
    let (replace, mut options) = terms.replace(&original, increments, rules, now)?;
    identify(&mut options, message)?;
    Ok(Request::Replace { message: replace, options, terms, is_reduction: terms.reduce(&original) })
}

/// Applies the instructions of a new order or a replace. An instruction that a replace leaves out
/// keeps its value, unless FIX has a default for it.
fn apply(
    terms: &mut Terms,
    message: &RawMessage<'_>,
    instrument: &Instrument,
    now: Nanos,
) -> Result<(), Rejection> {
    terms.quantity = quantity(message, tag::ORDER_QTY)?.0;
    // The limit first, because it depends on the stop price that the order has had.
    terms.price = limit_price(message, instrument, terms)?;
    terms.conditions.stop = stop_price(message, instrument)?;
    apply_time_in_force(terms, message)?;
    apply_expire_date(terms, message)?;
    apply_expire_time(terms, message, now)?;
    apply_display(terms, message)?;
    terms.is_post_only = match text(message, tag::EXEC_INST) {
        // An immediate order is meant to take liquidity.
        None => terms.is_post_only && !terms.is_immediate(),
        // 6 is post-only. Not held, held, OK to cross, do not increase and do not reduce change
        // nothing.
        Some(all) if all.chars().all(|it| " 156BEF".contains(it)) => all.contains('6'),
        Some(_) => {
            return rejected(reject::UNSUPPORTED, "ExecInst(18) may have 1, 5, 6, B, E and F");
        }
    };
    let note =
        text(message, tag::TEXT).map(|note| note.get(..size_of::<ClOrdId>()).unwrap_or(note));
    terms.note = note.and_then(ClOrdId::new).unwrap_or(terms.note);
    terms.min_quantity =
        if text(message, tag::MIN_QTY).is_some() { quantity(message, tag::MIN_QTY)?.0 } else { 0 };
    if !matches!(text(message, tag::SETTL_TYPE), None | Some("0")) {
        return rejected(reject::UNSUPPORTED, "SettlType(63) must be 0 or absent");
    }
    let currency = instrument.defined.event.currency.text();
    if text(message, tag::CURRENCY).is_some_and(|named| named != currency) {
        return rejected(reject::OTHER, format!("the instrument trades in {currency}"));
    }
    Ok(())
}

/// `DisplayQty` or `MaxFloor` makes an iceberg order, and with the value 0 a hidden one.
fn apply_display(terms: &mut Terms, message: &RawMessage<'_>) -> Result<(), Rejection> {
    let tag =
        if text(message, tag::DISPLAY_QTY).is_some() { tag::DISPLAY_QTY } else { tag::MAX_FLOOR };
    let Some(value) = text(message, tag) else { return Ok(()) };
    if number(value, 0) == Some(0) {
        terms.display = b'N';
        terms.max_floor = 0;
    } else {
        terms.display = b'Y';
        terms.max_floor = quantity(message, tag)?.0;
    }
    Ok(())
}

/// The values of `TimeInForce` that the gateway supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FixTimeInForce {
    Day,
    GoodTillCancel,
    AtTheOpening,
    ImmediateOrCancel,
    FillOrKill,
    GoodTillDate,
    AtTheClose,
}

fn time_in_force(message: &RawMessage<'_>) -> Result<Option<FixTimeInForce>, Rejection> {
    let value = text(message, tag::TIME_IN_FORCE);
    // FIX 4.2 has market on close and limit on close as order types.
    if matches!(text(message, tag::ORD_TYPE), Some("5" | "B")) {
        if !matches!(value, None | Some("0" | "7")) {
            return rejected(reject::UNSUPPORTED, "an order on close needs TimeInForce(59) 0");
        }
        return Ok(Some(FixTimeInForce::AtTheClose));
    }
    Ok(Some(match value {
        None => return Ok(None),
        Some("0") => FixTimeInForce::Day,
        Some("1") => FixTimeInForce::GoodTillCancel,
        Some("2") => FixTimeInForce::AtTheOpening,
        Some("3") => FixTimeInForce::ImmediateOrCancel,
        Some("4") => FixTimeInForce::FillOrKill,
        Some("6") => FixTimeInForce::GoodTillDate,
        Some("7") => FixTimeInForce::AtTheClose,
        Some(_) => {
            return rejected(reject::UNSUPPORTED, "TimeInForce(59) must be 0, 1, 2, 3, 4, 6 or 7");
        }
    }))
}

fn apply_time_in_force(terms: &mut Terms, message: &RawMessage<'_>) -> Result<(), Rejection> {
    use FixTimeInForce as Fix;
    let Some(named) = time_in_force(message)? else { return Ok(()) };
    // The replace of an order with an `ExpireDate` need not repeat it.
    let keeps_date = named == Fix::GoodTillDate
        && text(message, tag::EXPIRE_TIME).is_none()
        && terms.conditions.date().is_some();
    terms.time_in_force = match named {
        Fix::Day | Fix::AtTheOpening | Fix::AtTheClose => TimeInForce::Day.byte(),
        Fix::ImmediateOrCancel | Fix::FillOrKill => TimeInForce::ImmediateOrCancel.byte(),
        Fix::GoodTillDate if !keeps_date && text(message, tag::EXPIRE_DATE).is_none() => {
            TimeInForce::GoodTillTime.byte()
        }
        Fix::GoodTillCancel | Fix::GoodTillDate => Conditions::GOOD_TILL_CANCELED,
    };
    terms.cross = match named {
        Fix::AtTheOpening => OPENING_CROSS,
        Fix::AtTheClose => CLOSING_CROSS,
        _ => CONTINUOUS,
    };
    terms.is_fill_or_kill = named == Fix::FillOrKill;
    if named == Fix::GoodTillCancel {
        terms.conditions.last_date = Conditions::NO_DATE;
    } else if !keeps_date {
        terms.conditions.last_date = 0;
    }
    Ok(())
}

fn apply_expire_date(terms: &mut Terms, message: &RawMessage<'_>) -> Result<(), Rejection> {
    let Some(value) = text(message, tag::EXPIRE_DATE) else { return Ok(()) };
    let is_good_till_date = terms.time_in_force == Conditions::GOOD_TILL_CANCELED
        && terms.conditions.last_date != Conditions::NO_DATE
        && text(message, tag::EXPIRE_TIME).is_none();
    let date = value.parse().ok().and_then(Date::from_number);
    let Some(date) = date.filter(|_| is_good_till_date) else {
        let text = "ExpireDate(432) must be YYYYMMDD, with TimeInForce(59) 6 and no ExpireTime";
        return rejected(reject::UNSUPPORTED, text);
    };
    terms.conditions.last_date = date.number();
    Ok(())
}

fn apply_expire_time(
    terms: &mut Terms,
    message: &RawMessage<'_>,
    now: Nanos,
) -> Result<(), Rejection> {
    let value = text(message, tag::EXPIRE_TIME);
    if terms.time_in_force != TimeInForce::GoodTillTime.byte() {
        terms.conditions.expires = Nanos::ZERO;
        if value.is_some() {
            return rejected(reject::UNSUPPORTED, "ExpireTime(126) needs TimeInForce(59) 6");
        }
    } else if value.is_some() || terms.conditions.expires == Nanos::ZERO {
        let life = Nanos(now.0 + 1)..=now.after(Nanos::from_secs(LIFE_S_MAX.into()));
        let text = "ExpireTime(126) must be a time within the next 24 hours, in UTC";
        let expires = value.and_then(time_of).filter(|expires| life.contains(expires));
        terms.conditions.expires = expires.ok_or(Rejection::new(reject::OTHER, text))?;
    }
    Ok(())
}

/// Adds the `ClOrdID` and the self-match prevention of a new order or a replace.
fn identify(options: &mut Options, message: &RawMessage<'_>) -> Result<(), Rejection> {
    options.client_order_id = id(message, tag::CL_ORD_ID)?;
    options.self_match = self_match(message)?;
    Ok(())
}

/// Agency, principal or riskless principal.
fn capacity(message: &RawMessage<'_>) -> Result<u8, Rejection> {
    match text(message, tag::ORDER_CAPACITY).or_else(|| text(message, tag::RULE80A)) {
        None | Some("A" | "I") => Ok(b'A'),
        Some("P") => Ok(b'P'),
        Some("R") => Ok(b'R'),
        Some(_) => {
            rejected(reject::UNSUPPORTED, "OrderCapacity(528) or Rule80A(47) must be A, P or R")
        }
    }
}

/// The filters of an `OrderMassStatusRequest`.
pub(crate) fn mass_status(
    message: &RawMessage<'_>,
    market: &MarketState,
) -> Result<MassStatusFilter, Rejection> {
    let symbol = match text(message, tag::MASS_STATUS_REQ_TYPE) {
        Some("1") => Some(instrument(message, market)?.symbol()),
        Some("7") if matches!(text(message, tag::SYMBOL), None | Some("[N/A]")) => None,
        _ => {
            let text = "MassStatusReqType(585) must be 1 with a Symbol(55), or 7 without one";
            return rejected(reject::UNSUPPORTED, text);
        }
    };
    let side = text(message, tag::SIDE).map(|_| side(message)).transpose()?.map(Side::byte);
    let account = Some(account(message)?).filter(|account| !account.is_none());
    Ok(MassStatusFilter { symbol, side, account })
}

/// Translates an `OrderMassCancelRequest`.
pub(crate) fn mass_cancel(
    message: &RawMessage<'_>,
    market: &MarketState,
) -> Result<Request, Rejection> {
    let symbol = match text(message, tag::MASS_CANCEL_REQUEST_TYPE) {
        Some("1") => instrument(message, market)?.symbol(),
        Some("7") if matches!(text(message, tag::SYMBOL), None | Some("[N/A]")) => Symbol::BLANK,
        _ => {
            let text = "MassCancelRequestType(530) must be 1 with a Symbol(55), or 7 without one";
            return rejected(reject::UNSUPPORTED, text);
        }
    };
    let mut options = Options::default();
    if text(message, tag::SIDE).is_some() {
        options.side = side(message)?.byte();
    }
    let request_type = MassCancelReport::request_type_of(symbol);
    let message = MassCancel::new(UserRefNum::NONE, symbol);
    Ok(Request::MassCancel { message, options, request_type })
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

fn instrument<'a>(
    message: &RawMessage<'_>,
    market: &'a MarketState,
) -> Result<&'a Instrument, Rejection> {
    let symbol = text(message, tag::SYMBOL).and_then(Symbol::new);
    let known = symbol.and_then(|symbol| market.view().find(symbol));
    let unknown = "unknown Symbol(55); a SecurityListRequest lists the instruments";
    known.ok_or(Rejection { reason: reject::SYMBOL, text: unknown.into() })
}

fn side(message: &RawMessage<'_>) -> Result<Side, Rejection> {
    Ok(match text(message, tag::SIDE) {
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

/// The limit of an order that has had the terms `before`.
fn limit_price(
    message: &RawMessage<'_>,
    instrument: &Instrument,
    before: &Terms,
) -> Result<Price, Rejection> {
    let was_stop_market = before.price == Price::MARKET && before.conditions.stop().is_some();
    // The order types are 1 market, 2 limit, 3 stop, 4 stop limit, 5 market on close and B limit
    // on close.
    match (text(message, tag::ORD_TYPE), text(message, tag::PRICE)) {
        (Some("1" | "3" | "5"), None) => Ok(Price::MARKET),
        // Some engines send the tag with every order.
        (Some("1" | "3" | "5"), Some(value)) if number(value, 0) == Some(0) => Ok(Price::MARKET),
        // A broker's replace may repeat the limit that the reports of its stop order have.
        (Some("3"), Some(_)) if was_stop_market => Ok(Price::MARKET),
        (Some("1" | "3" | "5"), Some(_)) => {
            rejected(reject::OTHER, "the Price(44) of a market order must be 0 or absent")
        }
        (Some("2" | "4" | "B"), Some(value)) => price("Price(44)", value, instrument),
        (Some("2" | "4" | "B"), None) => rejected(reject::OTHER, "a limit order needs a Price(44)"),
        _ => rejected(
            reject::UNSUPPORTED,
            "OrdType(40) must be 1 (market), 2 (limit), 3 (stop) or 4 (stop limit)",
        ),
    }
}

/// The stop price; 0 for an order without one.
fn stop_price(message: &RawMessage<'_>, instrument: &Instrument) -> Result<Price, Rejection> {
    let is_stop_order = matches!(text(message, tag::ORD_TYPE), Some("3" | "4"));
    match text(message, tag::STOP_PX) {
        Some(value) if is_stop_order => price("StopPx(99)", value, instrument),
        None if !is_stop_order => Ok(Price(0)),
        _ => rejected(
            reject::UNSUPPORTED,
            "OrdType(40) 3 and 4 need a StopPx(99), and no other has one",
        ),
    }
}

fn price(field_name: &str, value: &str, instrument: &Instrument) -> Result<Price, Rejection> {
    match number(value, instrument.price_decimals()).map(Price) {
        Some(price) if (Price(1)..=Price::MAX).contains(&price) => Ok(price),
        _ => {
            let rule =
                "must be a decimal such as 25.00, above 0 and within the instrument's places";
            rejected(reject::OTHER, format!("{field_name} {rule}"))
        }
    }
}

/// Parses `Account`. Without the tag, account 0 selects the port's default account.
fn account(message: &RawMessage<'_>) -> Result<AccountId, Rejection> {
    let Some(text) = text(message, tag::ACCOUNT) else { return Ok(AccountId::NONE) };
    let number = parse(text, 0).and_then(|number| u32::try_from(number).ok());
    let number = number.filter(|number| *number > 0);
    number.map(AccountId).ok_or(Rejection {
        reason: reject::ACCOUNT,
        text: "Account(1) must be an account number".into(),
    })
}

fn self_match(message: &RawMessage<'_>) -> Result<u8, Rejection> {
    Ok(match text(message, tag::SELF_MATCH) {
        None => 0,
        Some("O") => b'O',
        Some("N") => b'W',
        Some("D") => b'D',
        Some(_) => return rejected(reject::UNSUPPORTED, "tag 8000 must be O, N or D"),
    })
}

/// The fields of a message with these tags.
pub(crate) fn fields_of(message: &RawMessage<'_>, tags: &[u32]) -> Echo {
    tags.iter().filter_map(|tag| Some((*tag, text(message, *tag)?.to_owned()))).collect()
}

/// The fields that the reject of a `NewOrderSingle` echoes. The rules have checked their form. Of
/// the enumerations only supported values are echoed, which every FIX version has.
pub(crate) fn echo_of(message: &RawMessage<'_>) -> Echo {
    const ECHOED: [u32; 9] = [
        tag::CL_ORD_ID,
        tag::ACCOUNT,
        tag::SYMBOL,
        tag::SIDE,
        tag::ORDER_QTY,
        tag::ORD_TYPE,
        tag::PRICE,
        tag::STOP_PX,
        tag::TIME_IN_FORCE,
    ];
    let mut echo = fields_of(message, &ECHOED);
    echo.retain(|(tag, value)| match *tag {
        // A valid id is a field of the report itself.
        tag::CL_ORD_ID => ClientOrderId::new(value).is_none(),
        tag::ORD_TYPE => matches!(&value[..], "1" | "2" | "3" | "4"),
        tag::TIME_IN_FORCE => matches!(&value[..], "0" | "1" | "2" | "3" | "4" | "6" | "7"),
        _ => true,
    });
    echo
}

/// The fields that a reject echoes, rebuilt from the terms.
pub(crate) fn echo_of_terms(terms: &Terms, options: &Options, scale: Scale) -> Echo {
    let mut echo = vec![
        (tag::SYMBOL, terms.symbol.text()),
        (tag::SIDE, side_char(terms.side.byte()).to_string()),
        (tag::ORDER_QTY, terms.quantity.to_string()),
        (tag::ORD_TYPE, order_type(terms.price, terms.conditions).to_string()),
    ];
    if terms.price != Price::MARKET {
        echo.push((tag::PRICE, scale.price(terms.price)));
    }
    if let Some(stop) = terms.conditions.stop() {
        echo.push((tag::STOP_PX, scale.price(stop)));
    }
    if !options.account.is_none() {
        echo.push((tag::ACCOUNT, options.account.to_string()));
    }
    echo
}
