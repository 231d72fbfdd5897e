//! Converts the messages of sessions to commands.

use std::collections::HashMap;

use rialto_protocol::types::command::{Command, CommandHeader, CommandKind, Identity, TimeZone};
use rialto_protocol::types::event::EarlierTrades;
use rialto_protocol::types::{
    ClientOrderId, Conditions, Epoch, LINE_BYTES, Line, Nanos, PortId, PortKind, Quantity,
    RECORD_LINES_MAX, Record, RejectReason, Rules, Safeguards, Side, Symbol, TradeTerms,
    split_record,
};
use rialto_protocol::wire::ouch::{AccountQuery, Inbound, conditions_in, taken_price_decimals};
use rialto_protocol::wire::ouch42;

use crate::sessions::ports::Port;
use crate::sessions::session::Violation;
use crate::sessions::tokens::Tokens;

/// The part of the market definition that the gateway needs to read an order.
#[derive(Debug, Default)]
pub struct Market {
    /// Number of decimals of each instrument's prices.
    pub price_decimals: HashMap<Symbol, u8>,
    /// The active rules.
    pub rules: Rules,
}

/// The session that sent a message, and when the message arrived. A command's header holds these.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// The session's port.
    pub port: PortId,
    /// The session's epoch.
    pub epoch: Epoch,
    /// The time of arrival.
    pub arrived: Nanos,
}

/// The outcome of a well-formed message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Written {
    /// A command of this many lines.
    Lines(usize),
    /// No command: the message is ignored without an answer.
    Ignored,
}

/// Writes the command for a port's `message` into `lines`.
///
/// # Errors
/// [`Violation::Message`] for a malformed message, [`Violation::ReadOnly`] for any message on a
/// drop copy.
pub(crate) fn write_command(
    port: &mut Port,
    message: &[u8],
    origin: Origin,
    market: &Market,
    lines: &mut [Line; RECORD_LINES_MAX],
) -> Result<Written, Violation> {
    debug_assert_eq!(port.id, origin.port, "a message is read with its own port's state");
    match (port.kind, &mut port.tokens) {
        (PortKind::Admin, _) => {
            from_operator(message, origin, market.rules, lines).map(Written::Lines)
        }
        (PortKind::OrderEntry, None) => {
            from_ouch(message, origin, market, lines).map(Written::Lines)
        }
        (PortKind::OrderEntry, Some(tokens)) => from_ouch42(message, tokens, origin, lines),
        (PortKind::DropCopy, _) => Err(Violation::ReadOnly),
    }
}

/// Converts a message of OUCH 4.2.
///
/// A new order with a token that was used before is a repetition and ignored, and so is a message
/// for an unknown token. Once the port has used all tokens of the day, new orders are refused. A
/// Replace is then refused as if it were a new order, and the original order stays as it is.
fn from_ouch42(
    message: &[u8],
    tokens: &mut Tokens,
    origin: Origin,
    lines: &mut [Line; RECORD_LINES_MAX],
) -> Result<Written, Violation> {
    let Origin { port, epoch, arrived } = origin;
    let refused = |tokens: &mut Tokens, enter: &ouch42::Enter| {
        let mut order = enter.to_command(tokens.refuse(), port, epoch, arrived);
        order.header.form_error = RejectReason::Other.code();
        order
    };
    match ouch42::Inbound::parse(message).map_err(|_| Violation::Message)? {
        ouch42::Inbound::Enter(enter) => {
            if tokens.number_of(enter.token).is_some() {
                return Ok(Written::Ignored);
            }
            if tokens.are_used_up() {
                return Ok(Written::Lines(put(&refused(tokens, enter), lines)));
            }
            let number = tokens.give(enter.token);
            Ok(Written::Lines(put(&enter.to_command(number, port, epoch, arrived), lines)))
        }
        ouch42::Inbound::Replace(replace) => {
            let Some(existing) = tokens.number_of(replace.existing) else {
                return Ok(Written::Ignored);
            };
            if tokens.number_of(replace.token).is_some() {
                return Ok(Written::Ignored);
            }
            if tokens.are_used_up() {
                let quantity = Quantity(replace.quantity.get());
                let price = replace.price.get();
                let enter =
                    ouch42::Enter::new(replace.token, Side::Buy, quantity, Symbol::BLANK, price);
                return Ok(Written::Lines(put(&refused(tokens, &enter), lines)));
            }
            let number = tokens.give(replace.token);
            Ok(Written::Lines(put(
                &replace.to_command(existing, number, port, epoch, arrived),
                lines,
            )))
        }
        ouch42::Inbound::Cancel(cancel) => {
            let Some(number) = tokens.number_of(cancel.token) else { return Ok(Written::Ignored) };
            Ok(Written::Lines(put(&cancel.to_command(number, port, epoch, arrived), lines)))
        }
        ouch42::Inbound::Modify(modify) => {
            let Some(number) = tokens.number_of(modify.token) else { return Ok(Written::Ignored) };
            Ok(Written::Lines(put(&modify.to_command(number, port, epoch, arrived), lines)))
        }
        ouch42::Inbound::TradeNow(_) => Ok(Written::Ignored),
    }
}

/// The command for a message of OUCH 5.0, as a gateway makes it. `None` if it is malformed.
pub fn command_of<'a>(
    message: &[u8],
    origin: Origin,
    market: &Market,
    lines: &'a mut [Line; RECORD_LINES_MAX],
) -> Option<&'a [Line]> {
    let size = from_ouch(message, origin, market, lines).ok()?;
    Some(&lines[..size])
}

/// Converts a message of OUCH 5.0.
#[inline(always)]
fn from_ouch(
    message: &[u8],
    origin: Origin,
    market: &Market,
    lines: &mut [Line; RECORD_LINES_MAX],
) -> Result<usize, Violation> {
    let Origin { port, epoch, arrived } = origin;
    Ok(match Inbound::parse(message).map_err(|_| Violation::Message)? {
        Inbound::Enter(enter, options) => {
            let (mut command, client_order_id) = enter.with_identity(options, port, epoch, arrived);
            // The participant meant other price decimals than the instrument has. The engine
            // rejects unknown instruments.
            if let Some(taken) = taken_price_decimals(options)
                && market.price_decimals.get(&enter.symbol).is_some_and(|&known| known != taken)
                && command.header.form_error == 0
            {
                command.header.form_error = RejectReason::InvalidPrice.code();
            }
            put(&command, lines);
            let conditions = conditions_in(enter.time_in_force, options);
            add_identity(client_order_id, conditions, market.rules, lines)
        }
        Inbound::Replace(replace, options) => {
            let (command, client_order_id) = replace.with_identity(options, port, epoch, arrived);
            // Under earlier rules, a replaced order always loses its priority.
            let keeps_place = command.keeps_place() && market.rules.has_conditions();
            put(&command.keeping_place(keeps_place), lines);
            let conditions = conditions_in(replace.time_in_force, options);
            add_identity(client_order_id, conditions, market.rules, lines)
        }
        Inbound::Cancel(cancel, options) => {
            put(&cancel.to_command(options, port, epoch, arrived), lines)
        }
        Inbound::Modify(modify, options) => {
            put(&modify.to_command(options, port, epoch, arrived), lines)
        }
        Inbound::MassCancel(mass, options) => {
            put(&mass.to_command(options, port, epoch, arrived), lines)
        }
        Inbound::DisableEntry(switch, options) => {
            put(&switch.to_disable(options, port, epoch, arrived), lines)
        }
        Inbound::EnableEntry(switch, options) => {
            put(&switch.to_enable(options, port, epoch, arrived), lines)
        }
        Inbound::AccountQuery(options) => {
            put(&AccountQuery::to_command(options, port, epoch, arrived), lines)
        }
    })
}

/// Copies a command to the start of `lines`, and returns its size.
#[inline(always)]
fn put(command: &impl Record, lines: &mut [Line; RECORD_LINES_MAX]) -> usize {
    let record = command.lines();
    lines[..record.len()].copy_from_slice(record);
    record.len()
}

/// Adds the client order id and the conditions to the command in `lines`, and returns the command's
/// size. `conditions` is `None` if they are malformed.
///
/// A command with a form error needs its id only for the rejection. Under version 1 of the rules an
/// order with an id gets a form error: without its id it would be accepted as often as it is sent.
fn add_identity(
    mut id: ClientOrderId,
    conditions: Option<Conditions>,
    rules: Rules,
    lines: &mut [Line; RECORD_LINES_MAX],
) -> usize {
    let header = CommandHeader::view_mut(lines).expect("it was just written");
    // These two characters are allowed only under the rules that brought conditions.
    if !rules.has_conditions() && id.text().iter().any(|byte| b"/:".contains(byte)) {
        id = ClientOrderId::MALFORMED;
    }

    if header.form_error == 0 {
        match conditions {
            Some(Conditions::NONE) if rules.has_conditions() => {}
            // Conditions share the line of the id, so that line is added even without an id.
            Some(conditions) if rules.has_conditions() => {
                let size = Identity::add(id, lines);
                lines[size - 1] = Identity::line(id, conditions);
                return size;
            }
            // Earlier rules know no stop price and no last date. They go by the lifetime in
            // seconds, which an order with an expiry also has.
            Some(Conditions { stop, last_date, .. })
                if stop.0 == 0 && last_date == 0 && id != ClientOrderId::MALFORMED => {}
            _ => header.form_error = RejectReason::Other.code(),
        }
    }

    let needs_id =
        !id.is_none() && (header.form_error == 0 || (rules.rejections_have_ids() && id.is_sound()));
    if needs_id {
        if rules.orders_have_ids() {
            return Identity::add(id, lines);
        }
        header.form_error = RejectReason::Other.code();
    }
    header.lines.into()
}

/// Takes a command record from an operator and fills in port, session and time of receipt.
fn from_operator(
    message: &[u8],
    origin: Origin,
    rules: Rules,
    lines: &mut [Line; RECORD_LINES_MAX],
) -> Result<usize, Violation> {
    let bytes = Line::bytes_mut(lines).get_mut(..message.len()).ok_or(Violation::Message)?;
    bytes.copy_from_slice(message);
    let count = message.len() / LINE_BYTES;
    let is_one_record = message.len().is_multiple_of(LINE_BYTES)
        && split_record(&lines[..count]).is_ok_and(|(_, rest)| rest.is_empty());
    let command = Command::parse(&lines[..count]).map_err(|_| Violation::Message)?;
    let kind = CommandKind::from_number(lines[0].0[0]).ok_or(Violation::Message)?;
    if !is_one_record || !is_sound(&command) || usize::from(kind.lines()) != count {
        return Err(Violation::Message);
    }
    if !rules.have_command(&command) {
        return Err(Violation::Version);
    }
    let header = CommandHeader::view_mut(lines).expect("at least a line");
    let Origin { port, epoch, arrived } = origin;
    *header = CommandHeader { form_error: 0, port, epoch, receive_time: arrived, ..*header };
    Ok(count)
}

/// Whether an operator may send this command, and its reserved bytes are zero. The log keeps every
/// byte, and a later version may give them a meaning. All other kinds are sent only by the node
/// itself or by brokers.
fn is_sound(command: &Command<'_>) -> bool {
    let zero = |reserved: &[u8]| reserved.iter().all(|&byte| byte == 0);
    match command {
        // The first reserved bytes hold the name of a time zone.
        Command::DayStart(c) => zero(&c.reserved[TimeZone::NAME_BYTES..]),
        Command::DayEnd(c) => zero(&c.for_break(false).keeping_phases(false).reserved),
        Command::CurrencyDefine(c) => zero(&c.reserved),
        Command::FirmDefine(c) => zero(&c.reserved) && zero(&c.reserved2),
        Command::PortDefine(c) => zero(&c.reserved) && zero(&c.reserved2),
        Command::AccountOpen(c) => zero(&c.reserved),
        Command::AccountUpdate(c) => zero(&c.reserved) || c.suspension().is_some(),
        Command::Transfer(c) => zero(&c.reserved),
        Command::InstrumentDefine(c) => c.rules().is_some(),
        Command::Fee(c) => zero(&c.reserved),
        Command::RiskLimit(c) => zero(&c.reserved),
        Command::Calendar(c) => zero(&c.reserved),
        Command::PriceBand(c) => zero(&c.with_safeguards(Safeguards::NONE).reserved),
        Command::InstrumentUpdate(c) => c.rules().is_some(),
        Command::InstrumentSplit(c) => zero(&c.reserved),
        Command::SecretReplace(c) => zero(&c.reserved),
        Command::TimeZone(c) => zero(&c.reserved),
        Command::FeeRemove(c) => zero(&c.reserved),
        Command::Halt(c) => zero(&c.reserved),
        Command::Resume(c) => zero(&c.reserved[usize::from(c.ends_recovery())..8]),
        Command::SetPhase(c) => zero(&c.reserved),
        Command::BustTrade(c) => {
            zero(&EarlierTrades::default().added_to(c).reserved) && is_sound_trade(&c.terms)
        }
        Command::TradeCorrection(c) => zero(&c.reserved) && is_sound_trade(&c.terms),
        Command::Put(put) => put.is_sound(),
        Command::TickTableDefine(c) => zero(&c.reserved),
        Command::InstrumentName(c) => zero(&c.reserved),
        Command::CorporateAction(c) => zero(&c.reserved) && zero(&c.terms.reserved2),
        Command::IssueDefine(_) => true,
        Command::TermStart(_)
        | Command::VenueLimits(_)
        | Command::Tick(_)
        | Command::StateHash(_)
        | Command::ActivateVersion(_)
        | Command::PortUp(_)
        | Command::PortDown(_)
        | Command::NewOrder(_)
        | Command::Cancel(_)
        | Command::Replace(_)
        | Command::Modify(_)
        | Command::MassCancel(_)
        | Command::DisableEntry(_)
        | Command::EnableEntry(_)
        | Command::AccountQuery(_) => false,
    }
}

/// Whether the reserved bytes of a trade's terms are zero.
fn is_sound_trade(terms: &TradeTerms) -> bool {
    terms.buyer.reserved == [0; 2] && terms.seller.reserved == [0; 2]
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::command::{
        AccountUpdate, Command, DayEnd, FirmDefine, InstrumentDefine, InstrumentName, Tick,
        Transfer,
    };
    use rialto_protocol::types::{
        AccountId, ListingRules, Price, Quantity, Side, Suspension, TimeInForce, UserRefNum,
    };
    use rialto_protocol::wire::ouch;
    use rialto_protocol::wire::ouch::{
        ENTER_BYTES_MAX, Enter, Options, PRICE_DECIMALS_BYTES, REPLACE_BYTES_MAX, emit_enter_of,
    };
    use rialto_protocol::wire::ouch42::Token;
    use zerocopy::{FromZeros, IntoBytes as _};

    use super::*;
    use crate::sessions::tokens::TOKENS_MAX;

    const ORIGIN: Origin = Origin { port: PortId(3), epoch: Epoch(7), arrived: Nanos(9) };

    fn given(message: &[u8]) -> Result<usize, Violation> {
        let mut lines = [Line::ZERO; RECORD_LINES_MAX];
        from_operator(message, ORIGIN, Rules::of(2), &mut lines)
    }

    fn header<C: Record>() -> CommandHeader {
        CommandHeader::internal::<C>(Nanos::ZERO)
    }

    #[test]
    fn an_operators_command_must_have_the_size_of_its_kind() {
        let end = DayEnd { header: header::<DayEnd>(), ..DayEnd::new_zeroed() };
        let one = Line::bytes(end.lines()).to_vec();
        assert_eq!(given(&one), Ok(1));
        let mut two = [one.clone(), vec![0; LINE_BYTES]].concat();
        assert_eq!(given(&two), Err(Violation::Message));
        two[1] = 2;
        assert_eq!(given(&two), Err(Violation::Message));
        assert_eq!(given(&one[..63]), Err(Violation::Message));
        assert_eq!(given(&[]), Err(Violation::Message));
    }

    #[test]
    fn an_operators_command_with_nonzero_reserved_bytes_is_a_violation() {
        let transfer = Transfer { header: header::<Transfer>(), ..Transfer::new_zeroed() };
        assert_eq!(given(Line::bytes(transfer.lines())), Ok(1));
        let odd = Transfer { reserved: [0, 0, 1], ..transfer };
        assert_eq!(given(Line::bytes(odd.lines())), Err(Violation::Message));
        let mut firm = FirmDefine { header: header::<FirmDefine>(), ..FirmDefine::new_zeroed() };
        firm.reserved2[19] = 1;
        assert_eq!(given(Line::bytes(firm.lines())), Err(Violation::Message));
    }

    #[test]
    fn a_port_without_tokens_left_keeps_its_orders_but_gets_no_new_ones() {
        let mut tokens = Tokens::default();
        let token = |number: u32| Token::new(&format!("T{number}")).unwrap();
        for number in 1..=TOKENS_MAX {
            tokens.give(token(number));
        }
        // The size of the command and, for an order, its number, token and form error.
        let mut given = |message: &[u8]| {
            let mut lines = [Line::ZERO; RECORD_LINES_MAX];
            let size = match from_ouch42(message, &mut tokens, ORIGIN, &mut lines).unwrap() {
                Written::Lines(size) => size,
                Written::Ignored => 0,
            };
            let order = match Command::parse(&lines[..size]) {
                Ok(Command::NewOrder(order)) => {
                    Some((order.user_ref_num.0, order.cl_ord_id, order.header.form_error))
                }
                _ => None,
            };
            (size, order)
        };
        let refused = |number, text| Some((number, token(text), RejectReason::Other.code()));
        let mut enters = |number| {
            let symbol = Symbol::new("ACME").unwrap();
            let enter = ouch42::Enter::new(token(number), Side::Buy, Quantity(1), symbol, 10_000);
            given(enter.as_bytes())
        };
        assert_eq!(enters(1).0, 0);
        assert_eq!(enters(TOKENS_MAX + 1).1, refused(TOKENS_MAX + 1, TOKENS_MAX + 1));
        let mut replaces = |number| {
            let replace = ouch42::Replace::new(token(1), token(number), Quantity(1), 10_000);
            given(replace.as_bytes())
        };
        assert_eq!(replaces(2).0, 0);
        assert_eq!(replaces(TOKENS_MAX + 5).1, refused(TOKENS_MAX + 2, TOKENS_MAX + 5));
        let cancel = ouch42::Cancel::new(token(1), Quantity::ZERO);
        assert_ne!(given(cancel.as_bytes()).0, 0);
    }

    #[test]
    fn an_order_with_other_price_decimals_than_its_instrument_has_a_form_error() {
        let [symbol, unknown] = ["ACME", "NONE"].map(|name| Symbol::new(name).unwrap());
        let market = Market { price_decimals: [(symbol, 2)].into(), rules: Rules::of(2) };
        let form_error = |symbol, taken: Option<u8>| {
            let (number, day) = (UserRefNum(1), TimeInForce::Day);
            let enter = Enter::new(number, Side::Buy, Quantity(1), symbol, Price(1_050), day);
            let options = Options { min_quantity: 1, ..Options::default() };
            let mut message = [0; ENTER_BYTES_MAX + PRICE_DECIMALS_BYTES];
            let size = match taken {
                None => enter.emit(&options, message.first_chunk_mut().unwrap()),
                Some(taken) => emit_enter_of(&enter, &options, taken, &mut message),
            };
            let mut lines = [Line::ZERO; RECORD_LINES_MAX];
            from_ouch(&message[..size], ORIGIN, &market, &mut lines).unwrap();
            CommandHeader::view(&lines).unwrap().form_error
        };
        assert_eq!(form_error(symbol, Some(4)), RejectReason::InvalidPrice.code());
        assert_eq!([None, Some(2)].map(|taken| form_error(symbol, taken)), [0, 0]);
        assert_eq!(form_error(unknown, Some(4)), 0);
    }

    #[test]
    fn order_with_an_id_has_a_third_line_or_a_form_error_under_version_1() {
        let id = ClientOrderId::new("3f0c2f1e-8d43-4a7e-9d57-0c3d1a5b7e21").unwrap();
        let given = |client_order_id, orders_have_ids| {
            let (symbol, day) = (Symbol::new("ACME").unwrap(), TimeInForce::Day);
            let enter =
                Enter::new(UserRefNum(1), Side::Buy, Quantity(1), symbol, Price(1_050), day);
            let replace = ouch::Replace::new(UserRefNum(1), UserRefNum(2), Quantity(1), Price(1));
            let options = Options { client_order_id, ..Options::default() };
            let rules = Rules::of(if orders_have_ids { 2 } else { 1 });
            let market = Market { rules, ..Market::default() };
            let (mut enters, mut replaces) = ([0; ENTER_BYTES_MAX], [0; REPLACE_BYTES_MAX]);
            let sizes = (enter.emit(&options, &mut enters), replace.emit(&options, &mut replaces));
            [&enters[..sizes.0], &replaces[..sizes.1]].map(|message| {
                let mut lines = [Line([7; LINE_BYTES]); RECORD_LINES_MAX];
                let size = from_ouch(message, ORIGIN, &market, &mut lines).unwrap();
                let header = CommandHeader::view(&lines).unwrap();
                assert_eq!(usize::from(header.lines), size);
                let identity = Identity::view(&lines[..size]);
                (identity.map(|line| (line.id, line.reserved)), header.form_error)
            })
        };
        let other = RejectReason::Other.code();
        assert_eq!(given(id, true), [(Some((id, [0; 28])), 0); 2]);
        assert_eq!(given(id, false), [(None, other); 2]);
        assert_eq!(given(ClientOrderId::NONE, false), [(None, 0); 2]);
        assert_eq!(given(ClientOrderId::MALFORMED, true), [(None, other); 2]);
    }

    #[test]
    fn malformed_order_keeps_a_valid_id_from_version_3_on() {
        let id = ClientOrderId::new("web-7").unwrap();
        let given = |client_order_id, version| {
            let (symbol, day) = (Symbol::new("ACME").unwrap(), TimeInForce::Day);
            let enter = Enter::new(UserRefNum(1), Side::Buy, Quantity(0), symbol, Price(1), day);
            let mut message = [0; ENTER_BYTES_MAX];
            let size = enter.emit(&Options { client_order_id, ..Options::default() }, &mut message);
            let market = Market { rules: Rules::of(version), ..Market::default() };
            let mut lines = [Line::ZERO; RECORD_LINES_MAX];
            let size = from_ouch(&message[..size], ORIGIN, &market, &mut lines).unwrap();
            let form_error = CommandHeader::view(&lines).unwrap().form_error;
            assert_eq!(form_error, RejectReason::InvalidQuantity.code());
            Identity::view(&lines[..size]).map(|line| line.id)
        };
        assert_eq!([1, 2, 3].map(|version| given(id, version)), [None, None, Some(id)]);
        assert_eq!(given(ClientOrderId::MALFORMED, 3), None);
    }

    /// A node that knows only version 2 would take it for a change of the account's definition.
    #[test]
    fn suspension_reaches_the_log_only_from_version_3_on() {
        let given = |update: &AccountUpdate, version| {
            let mut lines = [Line::ZERO; RECORD_LINES_MAX];
            let message = Line::bytes(update.lines());
            from_operator(message, ORIGIN, Rules::of(version), &mut lines)
        };
        let mut update = AccountUpdate::of_suspension(Suspension::Compliance(AccountId(7)), true);
        assert_eq!([given(&update, 2), given(&update, 3)], [Err(Violation::Version), Ok(1)]);
        update.reserved[0] = b'?';
        assert_eq!(given(&update, 3), Err(Violation::Message));
    }

    /// A node that knows only version 2 would ignore the rules, and stop at the new kinds.
    #[test]
    fn listing_rules_reach_the_log_only_from_version_3_on() {
        let rules = ListingRules { is_test: true, ..ListingRules::default() };
        let define =
            InstrumentDefine { header: header::<InstrumentDefine>(), ..FromZeros::new_zeroed() };
        let name = InstrumentName { header: header::<InstrumentName>(), ..FromZeros::new_zeroed() };
        assert_eq!(given(define.as_bytes()), Ok(2));
        for command in [define.with_rules(rules).as_bytes(), name.as_bytes()] {
            assert_eq!(given(command), Err(Violation::Version));
            let mut lines = [Line::ZERO; RECORD_LINES_MAX];
            assert!(from_operator(command, ORIGIN, Rules::of(3), &mut lines).is_ok());
        }
    }

    #[test]
    fn operators_cannot_send_the_nodes_own_commands() {
        let tick = Tick { header: header::<Tick>(), ..Tick::new_zeroed() };
        assert_eq!(given(Line::bytes(tick.lines())), Err(Violation::Message));
    }
}
