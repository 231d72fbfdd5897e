//! Encodes reports as FIX messages.

use rialto_broker::ledger::{Order, Status};
use rialto_broker::number::Scale;
use rialto_protocol::types::{
    ClientOrderId, Conditions, Lei, Liquidity, PortName, Price, RejectReason, TimeInForce,
};

use crate::fields;
use crate::orders::{order_type, reject, side_char};
use crate::report::{
    BusinessReject, CancelReject, Echo, ExecType, Execution, MassCancelReport, OrderReject, Report,
};
use crate::settings::Version;
use crate::wire::OutboundMessage;

/// The `Symbol` and `Side` of a report without an order, which FIX requires all the same.
pub(crate) const NO_SYMBOL: &str = "[N/A]";
pub(crate) const UNDISCLOSED_SIDE: &str = "7";

/// Writes the report's body fields into `message`.
pub(crate) fn write(report: &Report, version: Version, message: &mut OutboundMessage) {
    match report {
        Report::Execution(execution) => write_execution(execution, version, message),
        Report::OrderReject(reject) => write_order_reject(reject, message),
        Report::CancelReject(reject) => write_cancel_reject(reject, message),
        Report::MassCancel(report) => write_mass_cancel(report, version, message),
        Report::BusinessReject(reject) => write_business_reject(reject, message),
    }
}

fn write_execution(execution: &Execution, version: Version, message: &mut OutboundMessage) {
    let Execution { exec_type, order, scale, text, .. } = execution;
    let (leaves, cum_qty) = (order.leaves, order.net_executed());
    push_echo(message, &execution.echo);
    message.push_uint(37, order.reference.0);
    message.push_str(17, &execution.id.text());
    message.push_char(150, exec_type_char(*exec_type, order));
    message.push_char(39, execution.status);
    push_id(
        message,
        11,
        if execution.request.is_none() { order.client_id } else { execution.request },
    );
    push_id(message, 41, execution.original);
    message.push_uint(1, order.account.0.into());
    message.push_str(55, &order.symbol.text());
    message.push_char(54, side_char(order.side));
    // An open order's quantity may have been reduced.
    let quantity = if order.end.is_none() { cum_qty + leaves } else { order.quantity };
    message.push_uint(38, quantity.into());
    push_terms(message, execution);
    match *exec_type {
        ExecType::Trade { match_number, price, quantity, liquidity } => {
            push_trade(message, *scale, price, quantity);
            message.push_uint(527, match_number.0);
            if let Some(liquidity) = liquidity_of(liquidity, version) {
                message.push_char(851, liquidity);
            }
        }
        ExecType::Busted { exec_ref_id, match_number, price, quantity }
        | ExecType::Corrected { exec_ref_id, match_number, price, quantity } => {
            push_trade(message, *scale, price, quantity);
            message.push_str(19, &exec_ref_id.text());
            message.push_uint(527, match_number.0);
        }
        ExecType::Restated => {
            message.push_uint(378, 8);
        }
        ExecType::Renewed => {
            message.push_uint(378, 1);
        }
        ExecType::Duplicate => {
            message.push_uint(103, reject::DUPLICATE.into());
        }
        _ => {}
    }
    message.push_uint(151, leaves.into());
    message.push_uint(14, cum_qty.into());
    message.push_str(6, scale.average(order.value, cum_qty).as_deref().unwrap_or("0"));
    message.push_str(60, &fields::time(execution.time));
    if let Some(owner) = execution.copy_of {
        push_echo(message, &parties(owner));
    }
    push_text(message, text);
}

/// A drop copy's parties: the port as the entering trader, and the LEI as the executing firm.
/// Neither version's standard dictionary has a source for LEIs.
pub(crate) fn parties((port, lei): (PortName, Option<Lei>)) -> Echo {
    let mut fields = vec![(797, "Y".into()), (453, if lei.is_some() { "2" } else { "1" }.into())];
    for (id, role) in [(port.text(), "36")].into_iter().chain(lei.map(|lei| (lei.text(), "1"))) {
        fields.extend([(448, id), (447, "D".into()), (452, role.into())]);
    }
    fields
}

fn push_terms(
    message: &mut OutboundMessage,
    Execution { order, conditions, protection, scale, .. }: &Execution,
) {
    message.push_char(40, order_type(order.price, *conditions));
    if let Some(limit) = Some(order.price).filter(|it| *it != Price::MARKET).or(*protection) {
        message.push_str(44, &scale.price(limit));
    }
    if let Some(stop) = conditions.stop() {
        message.push_str(99, &scale.price(stop));
    }
    match conditions.last_date {
        0 => message.push_char(59, time_in_force(order)),
        Conditions::NO_DATE => message.push_char(59, '1'),
        date => message.push_char(59, '6').push_uint(432, date.into()),
    };
}

fn push_trade(message: &mut OutboundMessage, scale: Scale, price: Price, quantity: u32) {
    message.push_uint(32, quantity.into());
    message.push_str(31, &scale.price(price));
}

fn write_order_reject(reject: &OrderReject, message: &mut OutboundMessage) {
    push_echo(message, &reject.echo);
    message.push_str(37, "NONE");
    message.push_str(17, &reject.id.text());
    message.push_char(150, if reject.is_status { 'I' } else { '8' });
    message.push_char(39, '8');
    push_id(message, 11, reject.order);
    message.push_uint(103, reject.reason.into());
    message.push_uint(151, 0).push_uint(14, 0).push_uint(6, 0);
    message.push_str(60, &fields::time(reject.time));
    push_text(message, &reject.text);
}

fn write_cancel_reject(reject: &CancelReject, message: &mut OutboundMessage) {
    if reject.is_repeated {
        message.push_bool(97, true);
    }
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
    if report.is_repeated {
        message.push_bool(97, true);
    }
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
    message.push_uint(45, reject.ref_seq_num);
    message.push_str(372, &reject.kind);
    if !reject.id.is_empty() {
        message.push_str(379, &reject.id);
    }
    message.push_uint(380, reject.reason.into());
    push_text(message, &reject.text);
}

fn push_echo(message: &mut OutboundMessage, echo: &Echo) {
    for (tag, value) in echo {
        message.push_str(*tag, value);
    }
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

fn exec_type_char(exec_type: ExecType, order: &Order) -> char {
    match exec_type {
        ExecType::New => '0',
        ExecType::Replaced => '5',
        ExecType::Trade { .. } => 'F',
        ExecType::Canceled if order.end == Some(Status::Expired) => 'C',
        ExecType::Canceled => '4',
        ExecType::PendingCancel => '6',
        ExecType::Restated | ExecType::Renewed => 'D',
        ExecType::Busted { .. } => 'H',
        ExecType::Corrected { .. } => 'G',
        ExecType::Status => 'I',
        ExecType::Duplicate => '8',
    }
}

/// An `OrdStatus`.
pub(crate) fn order_status(order: &Order) -> char {
    match order.status() {
        // Busted shares do not return to the order, so it counts as canceled.
        Status::Filled if order.busted > 0 => '4',
        Status::PartiallyFilled if order.net_executed() == 0 => '0',
        Status::New => '0',
        Status::PartiallyFilled => '1',
        Status::Filled => '2',
        // Reports show the last order of a chain, never one that was replaced.
        Status::Canceled | Status::Replaced => '4',
        Status::Expired => 'C',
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

/// `LastLiquidityInd`: added, removed or auction. FIX 4.4 has no value for auctions.
fn liquidity_of(liquidity: u8, version: Version) -> Option<char> {
    match Liquidity::from_byte(liquidity) {
        Some(Liquidity::Added | Liquidity::AddedHidden) => Some('1'),
        Some(Liquidity::Removed) => Some('2'),
        _ => (version == Version::Fix50Sp2).then_some('4'),
    }
}

/// Maps an OUCH reject reason to an `OrdRejReason`.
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
