//! Parses the lines that a trader types, such as `buy 100 ACME 10.50`, `replace 7 60 10.55` and
//! `cancel 7`.

use std::fmt;

use rialto_config::decimal;
use rialto_config::decimal::DECIMALS_MAX;
use rialto_protocol::types::{
    ClientOrderId, Conditions, Date, Price, Quantity, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::Options;

/// The syntax of a line.
pub(super) const GRAMMAR: &str = "\
    buy QUANTITY SYMBOL PRICE [HOW..]       PRICE may be `market`, SYMBOL \"BRK A\"\n  \
    sell QUANTITY SYMBOL PRICE [HOW..]      HOW is ioc, fok, post, hidden, show=SHARES,\n  \
    short QUANTITY SYMBOL PRICE [HOW..]     for=SECONDS, min=SHARES, id=ID,\n  \
    \x20                                       stop=PRICE, gtc or until=YYYY-MM-DD\n  \
    replace REF QUANTITY [PRICE] [id=ID]    by default the old PRICE; QUANTITY includes\n  \
    \x20                                       executed shares, here and below\n  \
    cancel REF [QUANTITY]                   reduce the order to QUANTITY, by default 0\n  \
    modify REF SIDE QUANTITY                like cancel; SIDE may be another kind of sale\n  \
    cancel-all [SYMBOL]                     all orders of the port\n  \
    cancel-firm [SYMBOL]                    all orders of the firm, from all its ports\n  \
    disable | enable                        the port's order entry\n  \
    disable-firm | enable-firm              the firm's, on all its ports\n  \
    query                                   the next reference\n  \
    quit";

/// The request in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Enter(Order),
    Replace {
        order: UserRefNum,
        quantity: Quantity,
        limit: Option<Limit>,
        client_order_id: ClientOrderId,
    },
    Cancel {
        order: UserRefNum,
        quantity: Quantity,
    },
    Modify {
        order: UserRefNum,
        side: Side,
        quantity: Quantity,
    },
    /// Cancels the orders of the port, or of its whole firm.
    CancelAll {
        symbol: Symbol,
        firm: bool,
    },
    SwitchEntry {
        enables: bool,
        firm: bool,
    },
    Query,
    Quit,
}

/// An order to enter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Order {
    pub(super) side: Side,
    pub(super) quantity: Quantity,
    pub(super) symbol: Symbol,
    /// The limit price; `None` for a market order.
    pub(super) limit: Option<Limit>,
    pub(super) time_in_force: TimeInForce,
    /// Whether the order is not displayed.
    pub(super) hidden: bool,
    pub(super) stop: Option<Limit>,
    /// As in [`Conditions`].
    pub(super) last_date: u32,
    /// Further options of the order.
    pub(super) options: Options,
}

/// A price as it was typed, independent of the instrument's number of decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limit {
    /// In units of 10^-[`DECIMALS_MAX`].
    units: u64,
}

impl Limit {
    /// The price in units of 10^-`decimals`.
    ///
    /// # Errors
    /// The price has more decimals, or its value on the wire means an order without a limit.
    pub(super) fn with(self, decimals: u8) -> Result<Price, LimitError> {
        let unit = 10_u64.pow(u32::from(DECIMALS_MAX.saturating_sub(decimals)));
        let price = Price(self.units / unit);
        if !self.units.is_multiple_of(unit) {
            return Err(LimitError::Decimals(self, decimals));
        }
        if price == Price::MARKET {
            return Err(LimitError::TooHigh(self));
        }
        Ok(price)
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&decimal::trimmed(self.units.into(), DECIMALS_MAX, 0))
    }
}

/// Why an instrument cannot have a typed price.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum LimitError {
    #[error("{0} is not a price with {1} decimals")]
    Decimals(Limit, u8),
    #[error("{0} is above the highest price")]
    TooHigh(Limit),
}

/// Why a line cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ActionError {
    #[error("`{}` is not one of these:\n  {GRAMMAR}", .0.escape_debug())]
    Words(String),
    #[error("`{0}` is not a quantity, which is a whole number of shares")]
    Quantity(String),
    #[error("`{0}` is not a symbol, which has up to eight ASCII characters")]
    Symbol(String),
    #[error("`{0}` is neither `market` nor a price such as 10.50, with up to 8 decimals")]
    Price(String),
    #[error("`{0}` is not a reference, which is the number of an earlier order")]
    Reference(String),
    #[error("`{0}` is not an id, which has up to 36 letters, digits and the signs . _ - / :")]
    Id(String),
    #[error("`{0}` is not a date such as 2027-03-31")]
    Date(String),
}

/// Parses a line. Only the syntax is checked; the exchange checks the values.
pub(super) fn parse(line: &str) -> Result<Action, ActionError> {
    let words = words(line);
    let unknown = || ActionError::Words(line.to_owned());
    let side = match words.as_slice() {
        ["quit"] => return Ok(Action::Quit),
        ["query"] => return Ok(Action::Query),
        ["disable"] => return Ok(Action::SwitchEntry { enables: false, firm: false }),
        ["enable"] => return Ok(Action::SwitchEntry { enables: true, firm: false }),
        ["disable-firm"] => return Ok(Action::SwitchEntry { enables: false, firm: true }),
        ["enable-firm"] => return Ok(Action::SwitchEntry { enables: true, firm: true }),
        [word @ ("cancel-all" | "cancel-firm"), symbols @ ..] if symbols.len() <= 1 => {
            let symbol = symbols.first().map_or(Ok(Symbol::BLANK), |symbol| instrument(symbol))?;
            return Ok(Action::CancelAll { symbol, firm: *word == "cancel-firm" });
        }
        ["modify", order, side, quantity] => {
            let side = side_of(side).ok_or_else(unknown)?;
            let order = reference(order)?;
            let quantity = shares(quantity)?;
            return Ok(Action::Modify { order, side, quantity });
        }
        ["replace", order, quantity, terms @ ..] => {
            let (terms, client_order_id) = match terms {
                [terms @ .., last] if last.starts_with("id=") => (terms, id(&last[3..])?),
                terms => (terms, ClientOrderId::NONE),
            };
            let limit = match terms {
                [] => None,
                [price] => Some(limit(price)?),
                _ => return Err(unknown()),
            };
            let order = reference(order)?;
            let quantity = shares(quantity)?;
            return Ok(Action::Replace { order, quantity, limit, client_order_id });
        }
        ["cancel", order] => return cancel(order, "0"),
        ["cancel", order, quantity] => return cancel(order, quantity),
        [side, ..] => side_of(side).ok_or_else(unknown)?,
        [] => return Err(unknown()),
    };
    let &[quantity, symbol, price, ref hows @ ..] = &words[1..] else { return Err(unknown()) };
    let is_market = price == "market";
    let mut order = Order {
        side,
        quantity: shares(quantity)?,
        symbol: instrument(symbol)?,
        limit: if is_market { None } else { Some(limit(price)?) },
        time_in_force: if is_market { TimeInForce::ImmediateOrCancel } else { TimeInForce::Day },
        hidden: false,
        stop: None,
        last_date: 0,
        options: Options::default(),
    };
    for how in hows {
        wish(&mut order, how)?.ok_or_else(unknown)?;
    }
    let is_brief = |how: &&str| matches!(*how, "ioc" | "fok" | "day") || how.starts_with("for=");
    if order.last_date != 0 && hows.iter().any(is_brief) {
        return Err(unknown());
    }
    Ok(Action::Enter(order))
}

/// Splits a line into words. A word in quotation marks may contain spaces, as in the symbol "BRK
/// A".
fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let quoted = rest.strip_prefix('"').and_then(|quoted| quoted.split_once('"'));
        let (word, behind) = quoted
            .unwrap_or_else(|| rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len())));
        words.push(word);
        rest = behind.trim_start();
    }
    words
}

/// Applies the option `how` to an order. `None` if there is no such option.
fn wish(order: &mut Order, how: &str) -> Result<Option<()>, ActionError> {
    let options = &mut order.options;
    match how.split_once('=').unwrap_or((how, "")) {
        ("day", "") => {}
        ("ioc", "") => order.time_in_force = TimeInForce::ImmediateOrCancel,
        ("fok", "") => {
            order.time_in_force = TimeInForce::ImmediateOrCancel;
            options.min_quantity = order.quantity.0;
        }
        ("stop", price) => {
            order.stop = Some(
                limit(price)
                    .ok()
                    .filter(|it| it.units != 0)
                    .ok_or_else(|| ActionError::Price(price.to_owned()))?,
            );
        }
        ("gtc", "") => order.last_date = Conditions::NO_DATE,
        ("until", date) => {
            let date: Date = date.parse().map_err(|_| ActionError::Date(date.to_owned()))?;
            order.last_date = date.number();
        }
        ("post", "") => options.post_only = b'P',
        ("hidden", "") => order.hidden = true,
        ("show", number) => options.max_floor = shares(number)?.0,
        ("min", number) => options.min_quantity = shares(number)?.0,
        ("for", seconds) => {
            order.time_in_force = TimeInForce::GoodTillTime;
            options.expire_time_s = shares(seconds)?.0;
        }
        ("id", text) => options.client_order_id = id(text)?,
        _ => return Ok(None),
    }
    Ok(Some(()))
}

fn side_of(word: &str) -> Option<Side> {
    Some(match word {
        "buy" => Side::Buy,
        "sell" => Side::Sell,
        "short" => Side::SellShort,
        "exempt" => Side::SellShortExempt,
        _ => return None,
    })
}

fn instrument(text: &str) -> Result<Symbol, ActionError> {
    Symbol::new(&text.to_ascii_uppercase()).ok_or_else(|| ActionError::Symbol(text.to_owned()))
}

fn cancel(order: &str, quantity: &str) -> Result<Action, ActionError> {
    Ok(Action::Cancel { order: reference(order)?, quantity: shares(quantity)? })
}

fn reference(text: &str) -> Result<UserRefNum, ActionError> {
    text.parse().map(UserRefNum).map_err(|_| ActionError::Reference(text.to_owned()))
}

fn id(text: &str) -> Result<ClientOrderId, ActionError> {
    ClientOrderId::new(text).ok_or_else(|| ActionError::Id(text.to_owned()))
}

fn limit(text: &str) -> Result<Limit, ActionError> {
    let limit = decimal::parse(text, DECIMALS_MAX).map(|units| Limit { units });
    limit.map_err(|_| ActionError::Price(text.to_owned()))
}

fn shares(text: &str) -> Result<Quantity, ActionError> {
    text.parse().map(Quantity).map_err(|_| ActionError::Quantity(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn typed(text: &str) -> Limit {
        limit(text).unwrap()
    }

    fn order() -> Order {
        Order {
            side: Side::Buy,
            quantity: Quantity(100),
            symbol: Symbol::new("ACME").unwrap(),
            limit: Some(typed("10.50")),
            time_in_force: TimeInForce::Day,
            hidden: false,
            stop: None,
            last_date: 0,
            options: Options::default(),
        }
    }

    #[test]
    fn orders_are_read() {
        assert_eq!(parse("buy 100 acme 10.50"), Ok(Action::Enter(order())));
        assert_eq!(parse(" buy  100 ACME 10.5 day"), Ok(Action::Enter(order())));
        let short = Order { side: Side::SellShort, ..order() };
        assert_eq!(parse("short 100 ACME 10.5"), Ok(Action::Enter(short)));
        let ioc = Order { time_in_force: TimeInForce::ImmediateOrCancel, ..order() };
        assert_eq!(parse("buy 100 ACME 10.5 ioc"), Ok(Action::Enter(ioc)));
        let options = Options { min_quantity: 100, ..Options::default() };
        let kill = Order { options, ..ioc };
        assert_eq!(parse("buy 100 ACME 10.5 fok"), Ok(Action::Enter(kill)));
        let options = Options { post_only: b'P', max_floor: 30, expire_time_s: 60, ..options };
        let options = Options { min_quantity: 0, ..options };
        let wishes = Order { time_in_force: TimeInForce::GoodTillTime, options, ..order() };
        assert_eq!(parse("buy 100 ACME 10.5 post show=30 for=60"), Ok(Action::Enter(wishes)));
        let client_order_id = ClientOrderId::new("web-7").unwrap();
        let options = Options { client_order_id, ..Options::default() };
        let identified = Order { options, ..order() };
        assert_eq!(parse("buy 100 ACME 10.5 id=web-7"), Ok(Action::Enter(identified)));
        let hidden = Order { hidden: true, ..order() };
        assert_eq!(parse("buy 100 ACME 10.5 hidden"), Ok(Action::Enter(hidden)));
        for symbol in ["BRK A", "BRK.B", "ABC+", "600519"] {
            let other = Order { symbol: Symbol::new(symbol).unwrap(), ..order() };
            assert_eq!(parse(&format!("buy 100 \"{symbol}\" 10.5")), Ok(Action::Enter(other)));
        }
        let market = Order { limit: None, ..ioc };
        assert_eq!(parse("buy 100 ACME market"), Ok(Action::Enter(market)));
    }

    #[test]
    fn replaces_are_read() {
        let (order, quantity) = (UserRefNum(7), Quantity(60));
        let replace =
            |limit, client_order_id| Action::Replace { order, quantity, limit, client_order_id };
        let (none, id) = (ClientOrderId::NONE, ClientOrderId::new("web-7").unwrap());
        let price = Some(typed("10.55"));
        assert_eq!(parse("replace 7 60"), Ok(replace(None, none)));
        assert_eq!(parse("replace 7 60 10.55"), Ok(replace(price, none)));
        assert_eq!(parse("replace 7 60 id=web-7"), Ok(replace(None, id)));
        assert_eq!(parse("replace 7 60 10.55 id=web-7"), Ok(replace(price, id)));
        assert_matches!(parse("replace 7 60 id=web-7 10.55"), Err(ActionError::Words(_)));
        assert_matches!(parse("replace 7"), Err(ActionError::Words(_)));
        assert_matches!(parse("replace me 60"), Err(ActionError::Reference(_)));
        assert_matches!(parse("replace 7 60 market"), Err(ActionError::Price(..)));
    }

    #[test]
    fn a_typed_price_is_converted_to_the_instruments_decimals() {
        for (decimals, price) in [(2, 1_050), (4, 105_000), (8, 1_050_000_000)] {
            assert_eq!(typed("10.50").with(decimals), Ok(Price(price)));
        }
        assert_eq!(typed("71500.00").with(0), Ok(Price(71_500)));
        let wrong = typed("10.505").with(2).unwrap_err();
        assert_eq!(wrong.to_string(), "10.505 is not a price with 2 decimals");
        // The sentinel of an order without a limit.
        assert_eq!(
            typed("214748.3647").with(4).unwrap_err(),
            LimitError::TooHigh(typed("214748.3647"))
        );
    }

    #[test]
    fn cancels_are_read() {
        let all = Action::Cancel { order: UserRefNum(7), quantity: Quantity(0) };
        assert_eq!(parse("cancel 7"), Ok(all));
        let part = Action::Cancel { order: UserRefNum(7), quantity: Quantity(50) };
        assert_eq!(parse("cancel 7 50"), Ok(part));
        assert_eq!(parse("quit"), Ok(Action::Quit));
    }

    #[test]
    fn requests_are_read() {
        let (order, quantity) = (UserRefNum(7), Quantity(50));
        let modify = Action::Modify { order, side: Side::SellShort, quantity };
        assert_eq!(parse("modify 7 short 50"), Ok(modify));
        assert_matches!(parse("modify 7 wave 50"), Err(ActionError::Words(_)));
        let acme = Symbol::new("ACME").unwrap();
        let (symbol, firm) = (Symbol::BLANK, false);
        assert_eq!(parse("cancel-all acme"), Ok(Action::CancelAll { symbol: acme, firm }));
        assert_eq!(parse("cancel-all"), Ok(Action::CancelAll { symbol, firm }));
        assert_eq!(parse("cancel-firm"), Ok(Action::CancelAll { symbol, firm: true }));
        assert_matches!(parse("cancel-all acme globx"), Err(ActionError::Words(_)));
        assert_eq!(parse("disable"), Ok(Action::SwitchEntry { enables: false, firm }));
        let enabled = Action::SwitchEntry { enables: true, firm: true };
        assert_eq!(parse("enable-firm"), Ok(enabled));
        assert_eq!(parse("query"), Ok(Action::Query));
    }

    #[test]
    fn errors_say_what_is_wrong_with_a_line() {
        assert!(parse("hold 100").unwrap_err().to_string().contains("buy QUANTITY"));
        assert_matches!(parse("buy 100 ACME"), Err(ActionError::Words(_)));
        assert_matches!(parse("buy 1 ACME 1 soon"), Err(ActionError::Words(_)));
        assert_matches!(parse("buy 1 ACME 1 until=2027-13-45"), Err(ActionError::Date(_)));
        assert_matches!(parse("buy x ACME 1"), Err(ActionError::Quantity(_)));
        assert_matches!(parse("buy 1 TOOLONGSYM 1"), Err(ActionError::Symbol(_)));
        assert_matches!(parse("buy 1 ACME 1.000000001"), Err(ActionError::Price(_)));
        assert_matches!(parse("cancel me"), Err(ActionError::Reference(_)));
        for line in ["buy 1 ACME 1 id=", "buy 1 ACME 1 id=a,b", "replace 7 60 id=a,b"] {
            assert_matches!(parse(line), Err(ActionError::Id(_)), "{line}");
        }
    }
}
