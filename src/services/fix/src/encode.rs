//! Encodes reports as FIX messages.

use rialto_broker::ledger::{Order, Status};
use rialto_broker::number::Scale;
use rialto_broker::refusal;
use rialto_protocol::types::event::Canceled;
use rialto_protocol::types::{
    CancelReason, ClientOrderId, Conditions, Lapse, Liquidity, Price, RejectReason, TimeInForce,
};

use crate::fields;
use crate::order_entry::rejection::reject;
use crate::order_entry::requests::RequestIds;
use crate::order_entry::translation::{order_type, side_char};
use crate::report::{
    BusinessReject, CancelReject, Echo, ExecType, Execution, MassCancelReport, OrdStatus,
    OrderReject, Parties, Report,
};
use crate::settings::Version;
use crate::tag;
use crate::wire::OutboundMessage;

/// Values of `ExecRestatementReason`.
const GT_RENEWAL: u64 = 1;
const EXCHANGE_OPTION: u64 = 8;
/// The `MassCancelRejectReason` "other".
const OTHER_REASON: u64 = 99;

/// The `Symbol` and `Side` of a report without an order, which FIX requires all the same. Side 7 is
/// "undisclosed".
pub(crate) fn no_instrument() -> Echo {
    vec![(tag::SYMBOL, "[N/A]".to_owned()), (tag::SIDE, "7".to_owned())]
}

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
    let cum_qty = order.net_executed();
    let RequestIds { cl_ord_id, orig_cl_ord_id } = execution.ids;
    push_echo(message, &execution.echo);
    message.push_uint(tag::ORDER_ID, order.reference.0);
    message.push_str(tag::EXEC_ID, &execution.stamp.exec_id.text());
    message.push_char(tag::EXEC_TYPE, exec_type_char(*exec_type, order));
    message.push_char(tag::ORD_STATUS, ord_status_char(execution.ord_status));
    push_id(message, tag::CL_ORD_ID, if cl_ord_id.is_none() { order.client_id } else { cl_ord_id });
    push_id(message, tag::ORIG_CL_ORD_ID, orig_cl_ord_id);
    message.push_uint(tag::ACCOUNT, order.account.0.into());
    message.push_str(tag::SYMBOL, &order.symbol.text());
    message.push_char(tag::SIDE, side_char(order.side));
    // An open order's quantity may have been reduced.
    let quantity = if order.end.is_none() { cum_qty + order.leaves } else { order.quantity };
    message.push_uint(tag::ORDER_QTY, quantity.into());
    push_terms(message, execution);
    match *exec_type {
        ExecType::Trade { match_number, price, quantity, liquidity } => {
            push_trade(message, *scale, price, quantity);
            message.push_uint(tag::SECONDARY_EXEC_ID, match_number.0);
            if let Some(liquidity) = liquidity_of(liquidity, version) {
                message.push_char(tag::LAST_LIQUIDITY_IND, liquidity);
            }
        }
        ExecType::Busted { exec_ref_id, match_number, price, quantity }
        | ExecType::Corrected { exec_ref_id, match_number, price, quantity } => {
            push_trade(message, *scale, price, quantity);
            message.push_str(tag::EXEC_REF_ID, &exec_ref_id.text());
            message.push_uint(tag::SECONDARY_EXEC_ID, match_number.0);
        }
        ExecType::Restated => {
            message.push_uint(tag::EXEC_RESTATEMENT_REASON, EXCHANGE_OPTION);
        }
        ExecType::Renewed => {
            message.push_uint(tag::EXEC_RESTATEMENT_REASON, GT_RENEWAL);
        }
        ExecType::Duplicate => {
            message.push_uint(tag::ORD_REJ_REASON, reject::DUPLICATE.into());
        }
        _ => {}
    }
    message.push_uint(tag::LEAVES_QTY, order.leaves.into());
    message.push_uint(tag::CUM_QTY, cum_qty.into());
    message.push_str(tag::AVG_PX, scale.average(order.value, cum_qty).as_deref().unwrap_or("0"));
    message.push_str(tag::TRANSACT_TIME, &fields::time(execution.stamp.time));
    if let Some(parties) = execution.copy_of {
        push_echo(message, &party_fields(parties));
    }
    message.push_str(tag::TEXT, text);
}

/// A drop copy's parties: the port as the entering trader, and the LEI as the executing firm.
/// Neither version's standard dictionary has a source for LEIs.
pub(crate) fn party_fields(Parties { port, lei }: Parties) -> Echo {
    const ENTERING_TRADER: &str = "36";
    const EXECUTING_FIRM: &str = "1";
    const PROPRIETARY_CODE: &str = "D";
    let party = |id: String, role: &str| {
        [
            (tag::PARTY_ID, id),
            (tag::PARTY_ID_SOURCE, PROPRIETARY_CODE.to_owned()),
            (tag::PARTY_ROLE, role.to_owned()),
        ]
    };
    let count = if lei.is_some() { "2" } else { "1" };
    let mut fields =
        vec![(tag::COPY_MSG_INDICATOR, "Y".to_owned()), (tag::NO_PARTY_IDS, count.to_owned())];
    fields.extend(party(port.text(), ENTERING_TRADER));
    if let Some(lei) = lei {
        fields.extend(party(lei.text(), EXECUTING_FIRM));
    }
    fields
}

fn push_terms(message: &mut OutboundMessage, execution: &Execution) {
    let Execution { order, conditions, protection, scale, .. } = execution;
    message.push_char(tag::ORD_TYPE, order_type(order.price, *conditions));
    let limit = if order.price == Price::MARKET { *protection } else { Some(order.price) };
    if let Some(limit) = limit {
        message.push_str(tag::PRICE, &scale.price(limit));
    }
    if let Some(stop) = conditions.stop() {
        message.push_str(tag::STOP_PX, &scale.price(stop));
    }
    match conditions.last_date {
        0 => message.push_char(tag::TIME_IN_FORCE, time_in_force(order)),
        Conditions::NO_DATE => message.push_char(tag::TIME_IN_FORCE, '1'),
        date => message.push_char(tag::TIME_IN_FORCE, '6').push_uint(tag::EXPIRE_DATE, date.into()),
    };
}

fn push_trade(message: &mut OutboundMessage, scale: Scale, price: Price, quantity: u32) {
    message.push_uint(tag::LAST_QTY, quantity.into());
    message.push_str(tag::LAST_PX, &scale.price(price));
}

fn write_order_reject(reject: &OrderReject, message: &mut OutboundMessage) {
    push_echo(message, &reject.echo);
    message.push_str(tag::ORDER_ID, "NONE");
    message.push_str(tag::EXEC_ID, &reject.stamp.exec_id.text());
    message.push_char(tag::EXEC_TYPE, if reject.is_status { 'I' } else { '8' });
    message.push_char(tag::ORD_STATUS, ord_status_char(OrdStatus::Rejected));
    push_id(message, tag::CL_ORD_ID, reject.cl_ord_id);
    message.push_uint(tag::ORD_REJ_REASON, reject.reason.into());
    message.push_uint(tag::LEAVES_QTY, 0).push_uint(tag::CUM_QTY, 0).push_uint(tag::AVG_PX, 0);
    message.push_str(tag::TRANSACT_TIME, &fields::time(reject.stamp.time));
    message.push_str(tag::TEXT, &reject.text);
}

fn write_cancel_reject(reject: &CancelReject, message: &mut OutboundMessage) {
    if reject.is_repeated {
        message.push_bool(tag::POSS_RESEND, true);
    }
    if reject.order.is_none() {
        message.push_str(tag::ORDER_ID, "NONE");
    } else {
        message.push_uint(tag::ORDER_ID, reject.order.0);
    }
    push_id(message, tag::CL_ORD_ID, reject.ids.cl_ord_id);
    push_id(message, tag::ORIG_CL_ORD_ID, reject.ids.orig_cl_ord_id);
    message.push_char(tag::ORD_STATUS, ord_status_char(reject.ord_status));
    message.push_char(tag::CXL_REJ_RESPONSE_TO, if reject.is_replace { '2' } else { '1' });
    message.push_uint(tag::CXL_REJ_REASON, reject.reason.into());
    message.push_str(tag::TRANSACT_TIME, &fields::time(reject.time));
    message.push_str(tag::TEXT, &reject.text);
}

fn write_mass_cancel(report: &MassCancelReport, version: Version, message: &mut OutboundMessage) {
    let id = if report.event == 0 { "NONE".to_owned() } else { report.event.to_string() };
    if report.is_repeated {
        message.push_bool(tag::POSS_RESEND, true);
    }
    push_id(message, tag::CL_ORD_ID, report.cl_ord_id);
    message.push_str(tag::ORDER_ID, &id);
    if version == Version::Fix50Sp2 {
        message.push_str(tag::MASS_ACTION_REPORT_ID, &id);
    }
    message.push_char(tag::MASS_CANCEL_REQUEST_TYPE, report.request_type.into());
    if let Some(count) = report.affected {
        message
            .push_char(tag::MASS_CANCEL_RESPONSE, report.request_type.into())
            .push_uint(tag::TOTAL_AFFECTED_ORDERS, count.into());
    } else {
        message
            .push_char(tag::MASS_CANCEL_RESPONSE, '0')
            .push_uint(tag::MASS_CANCEL_REJECT_REASON, OTHER_REASON);
    }
    message.push_str(tag::TRANSACT_TIME, &fields::time(report.time));
    message.push_str(tag::TEXT, &report.text);
}

fn write_business_reject(reject: &BusinessReject, message: &mut OutboundMessage) {
    message.push_uint(tag::REF_SEQ_NUM, reject.ref_seq_num);
    message.push_str(tag::REF_MSG_TYPE, &reject.ref_msg_type);
    message.push_str(tag::BUSINESS_REJECT_REF_ID, &reject.ref_id);
    message.push_uint(tag::BUSINESS_REJECT_REASON, reject.reason.into());
    message.push_str(tag::TEXT, &reject.text);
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

const fn ord_status_char(status: OrdStatus) -> char {
    match status {
        OrdStatus::New => '0',
        OrdStatus::PartiallyFilled => '1',
        OrdStatus::Filled => '2',
        OrdStatus::Canceled => '4',
        OrdStatus::PendingCancel => '6',
        OrdStatus::Rejected => '8',
        OrdStatus::PendingNew => 'A',
        OrdStatus::Expired => 'C',
    }
}

/// The `TimeInForce` of an order that does not outlast its day.
fn time_in_force(order: &Order) -> char {
    match (order.cross, TimeInForce::from_byte(order.time_in_force)) {
        // At the opening, also of the auction that ends a halt.
        (b'O' | b'H', _) => '2',
        // At the close.
        (b'C', _) => '7',
        (_, Some(TimeInForce::ImmediateOrCancel)) => {
            // Fill or kill is an immediate order whose minimum is all of it.
            if order.min_quantity == order.asked_quantity { '4' } else { '3' }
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
    const REASONS: [(RejectReason, u32); 18] = [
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
        (RejectReason::DiskFull, reject::EXCHANGE),
    ];
    let known = REASONS.iter().find(|(reason, _)| reason.code() == number);
    known.map_or(reject::OTHER, |(_, reason)| *reason)
}

/// The `Text` of the report of a cancel. One reason has two causes, which only the command tells
/// apart: whether it `checks_cover` of open orders.
pub(crate) fn cancel_text(event: &Canceled, checks_cover: bool) -> &'static str {
    match CancelReason::from_byte(event.reason) {
        Some(CancelReason::User) => "canceled on request",
        Some(CancelReason::ImmediateOrCancel) => "there was no more to trade with at once",
        Some(CancelReason::Timeout) => "ExpireTime(126) reached",
        Some(CancelReason::Supervisory) if checks_cover => {
            "supervisory cancel: the account no longer covers the order"
        }
        Some(CancelReason::Supervisory) => {
            "cancel on disconnect: the port was not logged on again within its grace period"
        }
        Some(CancelReason::Regulatory) => {
            "regulatory cancel: the account may no longer enter this order"
        }
        Some(CancelReason::SelfMatch) => "self-match prevention",
        Some(CancelReason::Closed) => "the market closed",
        Some(CancelReason::Halted) => "the instrument was halted",
        Some(CancelReason::PostOnly) => "post-only order would have taken liquidity",
        Some(CancelReason::Cross) => "not filled in its auction",
        Some(CancelReason::Collars) => "the price would have been outside the collar",
        None if event.reject_code() != 0 => refusal::reason(event.reject_code()).description,
        Some(CancelReason::System) | None => {
            Lapse::from_byte(event.reason).map_or("canceled by the exchange", Lapse::text)
        }
    }
}
