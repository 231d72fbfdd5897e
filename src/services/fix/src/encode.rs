//! Writes what brokers are told as messages of FIX.

use std::fmt::Write as _;

use ironfix_engine::{OutboundField, OutboundMessage};
use rialto_broker::ledger::{Order, Status};
use rialto_broker::number::{Scale, decimal};
use rialto_protocol::types::{ClientOrderId, Liquidity, Price, RejectReason, TimeInForce};

use crate::fields;
use crate::orders::{reject, side_char};
use crate::report::{
    BusinessReject, CancelReject, Execution, MassCancelReport, Refusal, Told, What, Written,
};
use crate::settings::Version;

/// Writes the fields of the message that says it.
pub(crate) fn write(told: &Told, version: Version, message: &mut OutboundMessage) {
    match told {
        Told::Execution(execution) => write_execution(execution, version, message),
        Told::Refusal(refusal) => write_refusal(refusal, message),
        Told::CancelReject(reject) => write_cancel_reject(reject, message),
        Told::MassCancel(report) => write_mass_cancel(report, version, message),
        Told::BusinessReject(reject) => write_business_reject(reject, message),
        Told::Written(written) => {
            for field in written.fields.split_terminator(SOH) {
                if let Some((tag, value)) = field.split_once('=')
                    && let Ok(tag) = tag.parse()
                {
                    message.push_str(tag, value);
                }
            }
        }
    }
}

/// The end of each field.
const SOH: char = '\u{1}';

/// The same as text.
pub(crate) fn written(told: &Told, version: Version) -> Written {
    let kind = told.kind();
    let mut message = OutboundMessage::new(kind.clone());
    write(told, version, &mut message);
    let mut fields = String::new();
    for field in message.fields() {
        if let OutboundField::Raw { tag, value } = field {
            // Writing to a String cannot fail.
            let _ = write!(fields, "{tag}={}{SOH}", String::from_utf8_lossy(value));
        }
    }
    Written { kind: kind.as_str().to_owned(), event: told.event(), fields }
}

fn write_execution(execution: &Execution, version: Version, message: &mut OutboundMessage) {
    let Execution { what, order, scale, text, .. } = execution;
    let (leaves, filled) = (order.leaves, filled(order));
    message.push_uint(37, order.reference.0);
    message.push_str(17, &execution.id.text());
    message.push_char(150, exec_type(*what, order));
    let status = if *what == What::PendingCancel { '6' } else { order_status(order) };
    message.push_char(39, status);
    push_id(
        message,
        11,
        if execution.request.is_none() { order.client_id } else { execution.request },
    );
    push_id(message, 41, execution.original);
    if !execution.question.is_empty() {
        message.push_str(790, &execution.question);
    }
    message.push_uint(1, order.account.0.into());
    message.push_str(55, &order.symbol.text());
    message.push_char(54, side_char(order.side));
    // An open order may have lost shares.
    let quantity = if order.end.is_none() { filled + leaves } else { order.quantity };
    message.push_uint(38, quantity.into());
    if order.price == Price::MARKET {
        message.push_char(40, '1');
    } else {
        message.push_char(40, '2');
        message.push_str(44, &scale.price(order.price));
    }
    message.push_char(59, time_in_force(order));
    match *what {
        What::Trade { match_number, price, quantity, liquidity } => {
            push_trade(message, *scale, price, quantity);
            message.push_uint(527, match_number.0);
            if let Some(liquidity) = liquidity_of(liquidity, version) {
                message.push_char(851, liquidity);
            }
        }
        What::Busted { of, match_number, price, quantity }
        | What::Corrected { of, match_number, price, quantity } => {
            push_trade(message, *scale, price, quantity);
            message.push_uint(19, of);
            message.push_uint(527, match_number.0);
        }
        What::Restated => {
            message.push_uint(378, 8);
        }
        _ => {}
    }
    message.push_uint(151, leaves.into());
    message.push_uint(14, filled.into());
    message.push_str(6, &average(order, filled, *scale));
    message.push_str(60, &fields::time(execution.time));
    if let Some(port) = execution.copy_of {
        message.push_bool(797, true);
        // The port as the trader who entered the order.
        message.push_uint(453, 1);
        message.push_str(448, &port.text());
        message.push_char(447, 'D');
        message.push_uint(452, 36);
    }
    push_text(message, text);
}

fn push_trade(message: &mut OutboundMessage, scale: Scale, price: Price, quantity: u32) {
    message.push_uint(32, quantity.into());
    message.push_str(31, &scale.price(price));
}

/// The average price, with at most four places more than prices have.
fn average(order: &Order, filled: u32, scale: Scale) -> String {
    const MORE: u8 = 4;
    let Some(average) = (order.value * 10_u128.pow(MORE.into())).checked_div(filled.into()) else {
        return "0".to_owned();
    };
    decimal(i128::try_from(average).unwrap_or(i128::MAX), scale.decimals + MORE, scale.shown)
}

fn write_refusal(refusal: &Refusal, message: &mut OutboundMessage) {
    message.push_str(37, "NONE");
    message.push_str(17, &refusal.id.text());
    message.push_char(150, if refusal.is_status { 'I' } else { '8' });
    message.push_char(39, '8');
    push_id(message, 11, refusal.order);
    for (tag, value) in &refusal.echo {
        message.push_str(*tag, value);
    }
    message.push_uint(103, refusal.reason.into());
    message.push_uint(151, 0).push_uint(14, 0).push_uint(6, 0);
    message.push_str(60, &fields::time(refusal.time));
    push_text(message, &refusal.text);
}

fn write_cancel_reject(reject: &CancelReject, message: &mut OutboundMessage) {
    if reject.order.is_none() {
        message.push_str(37, "NONE");
    } else {
        message.push_uint(37, reject.order.0);
    }
    push_id(message, 11, reject.request);
    push_id(message, 41, reject.original);
    message.push_char(39, reject.status);
    message.push_char(434, if reject.is_replace { '2' } else { '1' });
    message.push_uint(102, reject.reason.into());
    message.push_str(60, &fields::time(reject.time));
    push_text(message, &reject.text);
}

fn write_mass_cancel(report: &MassCancelReport, version: Version, message: &mut OutboundMessage) {
    let id = if report.event == 0 { "NONE".to_owned() } else { report.event.to_string() };
    push_id(message, 11, report.request);
    message.push_str(37, &id);
    if version == Version::Fix50Sp2 {
        message.push_str(1369, &id);
    }
    message.push_char(530, report.kind.into());
    if let Some(count) = report.affected {
        message.push_char(531, report.kind.into()).push_uint(533, count.into());
    } else {
        message.push_char(531, '0').push_uint(532, 99);
    }
    message.push_str(60, &fields::time(report.time));
    push_text(message, &report.text);
}

fn write_business_reject(reject: &BusinessReject, message: &mut OutboundMessage) {
    message.push_uint(45, reject.number);
    message.push_str(372, &reject.kind);
    if !reject.id.is_empty() {
        message.push_str(379, &reject.id);
    }
    message.push_uint(380, reject.reason.into());
    push_text(message, &reject.text);
}

fn push_id(message: &mut OutboundMessage, tag: u32, id: ClientOrderId) {
    if !id.is_none() {
        message.push_str(tag, &id.to_string());
    }
}

fn push_text(message: &mut OutboundMessage, text: &str) {
    if !text.is_empty() {
        message.push_str(58, text);
    }
}

fn exec_type(what: What, order: &Order) -> char {
    match what {
        What::New => '0',
        What::Replaced => '5',
        What::Trade { .. } => 'F',
        What::Canceled if order.end == Some(Status::Expired) => 'C',
        What::Canceled => '4',
        What::PendingCancel => '6',
        What::Restated => 'D',
        What::Busted { .. } => 'H',
        What::Corrected { .. } => 'G',
        What::Status => 'I',
    }
}

/// The shares that were executed, without those of trades that were undone.
const fn filled(order: &Order) -> u32 {
    order.executed.saturating_sub(order.busted)
}

/// An `OrdStatus`.
pub(crate) fn order_status(order: &Order) -> char {
    match order.status() {
        // What a trade that was undone had taken from an order does not return to it.
        Status::Filled if order.busted > 0 => '4',
        Status::PartiallyFilled if filled(order) == 0 => '0',
        Status::New => '0',
        Status::PartiallyFilled => '1',
        Status::Filled => '2',
        Status::Canceled => '4',
        Status::Expired => 'C',
        Status::Replaced => '5',
    }
}

fn time_in_force(order: &Order) -> char {
    match (order.cross, TimeInForce::from_byte(order.time_in_force)) {
        (b'O' | b'H', _) => '2',
        (b'C', _) => '7',
        (_, Some(TimeInForce::ImmediateOrCancel)) => {
            if order.min_quantity == order.asked_quantity {
                '4'
            } else {
                '3'
            }
        }
        (_, Some(TimeInForce::GoodTillTime)) => '6',
        _ => '0',
    }
}

/// A `LastLiquidityInd`: added, removed, or in an auction, which FIX 4.4 does not have.
fn liquidity_of(liquidity: u8, version: Version) -> Option<char> {
    match Liquidity::from_byte(liquidity) {
        Some(Liquidity::Added | Liquidity::AddedHidden) => Some('1'),
        Some(Liquidity::Removed) => Some('2'),
        _ => (version == Version::Fix50Sp2).then_some('4'),
    }
}

/// The `OrdRejReason` of a reason of OUCH.
pub(crate) fn order_reject_reason(number: u16) -> u32 {
    const REASONS: [(RejectReason, u32); 17] = [
        (RejectReason::InvalidSymbol, reject::SYMBOL),
        (RejectReason::Halted, reject::CLOSED),
        (RejectReason::PreMarket, reject::CLOSED),
        (RejectReason::PostMarket, reject::CLOSED),
        (RejectReason::SharesExceedThreshold, reject::LIMIT),
        (RejectReason::AggregateExposure, reject::LIMIT),
        (RejectReason::OrderNotional, reject::LIMIT),
        (RejectReason::OrderQuantity, reject::LIMIT),
        (RejectReason::ExceedsMaxNotional, reject::LIMIT),
        (RejectReason::SymbolMessageRate, reject::LIMIT),
        (RejectReason::PortMessageRate, reject::LIMIT),
        (RejectReason::DuplicateOrder, reject::DUPLICATE),
        (RejectReason::ClientOrderIdUsed, reject::DUPLICATE),
        (RejectReason::InvalidQuantity, reject::QUANTITY),
        (RejectReason::InvalidMinQuantity, reject::QUANTITY),
        (RejectReason::FirmNotAuthorized, reject::ACCOUNT),
        (RejectReason::MarketOrderNotAllowed, reject::UNSUPPORTED),
    ];
    let known = REASONS.iter().find(|(reason, _)| reason.code() == number);
    known.map_or(reject::OTHER, |(_, reason)| *reason)
}
