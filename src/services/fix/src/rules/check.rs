//! Checks an inbound application message against its rule, and if need be against the dictionary.

use ironfix_core::message::RawMessage;
use ironfix_core::validation::{InboundDefect, InboundRejection};
use ironfix_dictionary::FieldType;

use super::table::Presence::{InGroup, InOptionalGroup, Required};
use super::table::Rule;
use super::{Dictionaries, dictionaries, inbound};
use crate::fields::number_of;
use crate::report::BusinessReject;
use crate::settings::Version;
use crate::tag;
use crate::wire::RejectReason;

/// Standard header tags allowed in every inbound message. The session layer handles them, or they
/// are ignored.
const HEADER: [u32; 22] = [
    8, 9, 34, 35, 43, 49, 50, 52, 56, 57, 97, 115, 116, 122, 128, 129, 142, 143, 144, 347, 369,
    1128,
];

/// The tags that may have any value: they are free text, `TransactTime` is not used, and
/// `TradingSessionID` may be a symbol.
const FREE_FORM: [u32; 8] = [
    tag::ACCOUNT,
    tag::CL_ORD_ID,
    tag::ORDER_ID,
    tag::ORIG_CL_ORD_ID,
    tag::SYMBOL,
    tag::TEXT,
    tag::TRANSACT_TIME,
    tag::TRADING_SESSION_ID,
];

/// Limit on a value other than `Text`. Answers echo values, and must fit a message.
const VALUE_BYTES_MAX: usize = 256;

/// Why an inbound message is rejected.
#[derive(Debug)]
pub(crate) enum Fault {
    /// A session-level violation: it is answered with a `Reject`.
    Session(RejectReason),
    /// Valid FIX that the exchange does not support. `reason` is a `BusinessRejectReason`.
    Business { reason: u32, text: String },
}

/// Validates an inbound message. Fast path: a message that conforms to its rule and has no required
/// repeating groups skips dictionary validation.
pub(crate) fn check(message: &RawMessage<'_>, version: Version) -> Result<(), Fault> {
    let kind = message.msg_type().as_str();
    let rule = inbound::RULES.iter().find(|rule| rule.kind == kind && rule.is_in(version));
    let mut violation = None;
    if let Some(rule) = rule {
        violation = first_violation(message, rule, version, dictionaries);
        let has_groups = rule.tags.iter().any(|tag| tag.presence == InGroup);
        match violation {
            None if !has_groups => return Ok(()),
            Some(Violation::Value { tag, fault }) => return Err(fault.in_tag(tag)),
            _ => {}
        }
    }
    // What the standard forbids gets a session-level reject, whatever the rule says.
    let dictionaries = dictionaries();
    if let Err(fault) = dictionaries.validate(message, version) {
        return Err(Fault::Session(session_reject(&fault)));
    }
    let Some(rule) = rule else {
        let text = "unsupported MsgType(35)".to_owned();
        return Err(Fault::Business { reason: BusinessReject::UNSUPPORTED_MESSAGE_TYPE, text });
    };
    let Some(violation) = violation else { return Ok(()) };
    // An `ExecutionReport` without a symbol would be invalid itself.
    if matches!(kind, "D" | "H") && message.get_field(tag::SYMBOL).is_none() {
        return Err(NO_SYMBOL.in_tag(tag::SYMBOL));
    }
    let (Violation::Value { tag, .. } | Violation::Presence { tag } | Violation::Missing { tag }) =
        violation;
    let name = dictionaries.of(version).get_field(tag).map_or("tag", |field| &field.name);
    let is_missing = matches!(violation, Violation::Missing { .. });
    let fault = if is_missing { "is required" } else { "is not supported" };
    let text = format!("{name}({tag}) {fault} in {}", rule.name);
    Err(Fault::Business { reason: BusinessReject::OTHER, text })
}

/// How a tag violates its rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Violation {
    Value {
        tag: u32,
        fault: FieldFault,
    },
    /// The tag is unsupported or repeated, or it miscounts its group.
    Presence {
        tag: u32,
    },
    Missing {
        tag: u32,
    },
}

/// The `SessionRejectReason` and `Text` for a faulty field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FieldFault {
    code: u32,
    text: &'static str,
}

const NO_SYMBOL: FieldFault =
    FieldFault { code: RejectReason::REQUIRED_TAG_MISSING, text: "Symbol(55) is required" };

impl FieldFault {
    fn in_tag(self, tag: u32) -> Fault {
        Fault::Session(RejectReason::new(self.code, self.text).with_ref_tag(tag))
    }
}

/// Whether a tag is checked. A cancel lowers risk, so it is carried out whatever it has besides the
/// tags that select its orders.
fn is_checked(rule: &Rule, tag: u32) -> bool {
    match rule.kind {
        "F" => matches!(tag, tag::CL_ORD_ID | tag::ORIG_CL_ORD_ID),
        "q" => matches!(
            tag,
            tag::ACCOUNT
                | tag::CL_ORD_ID
                | tag::SIDE
                | tag::SYMBOL
                | tag::MASS_CANCEL_REQUEST_TYPE
                | tag::NO_TARGET_PARTY_IDS
        ),
        _ => true,
    }
}

/// Whether a tag that the rule lacks is ignored. Order management systems repeat an order's tags in
/// their requests for its status or for market data.
fn is_tolerated(rule: &Rule, number: u32) -> bool {
    let is_query = matches!(rule.kind, "H" | "AF" | "V" | "x" | "e");
    HEADER.contains(&number)
        || (is_query && inbound::ORDER.tags.iter().any(|tag| tag.number == number))
}

/// The first invalid value of a message; or else the first tag that violates its rule.
fn first_violation(
    message: &RawMessage<'_>,
    rule: &Rule,
    version: Version,
    dictionaries: fn() -> &'static Dictionaries,
) -> Option<Violation> {
    // A bit for each tag of the rule, by its index.
    let mut seen = 0_u64;
    let mut parties = 0;
    let mut first_misplaced = None;
    for field in message.fields().filter(|field| is_checked(rule, field.tag)) {
        let tag = field.tag;
        let value = field.as_bytes();
        let index = rule.tags.iter().position(|it| it.number == tag && it.is_in(version));
        let fault = form_fault(tag, value)
            .or_else(|| index.and_then(|_| value_fault(tag, value, version, dictionaries)));
        if let Some(fault) = fault {
            return Some(Violation::Value { tag, fault });
        }
        parties += u64::from(tag == tag::PARTY_ID);
        let is_allowed = match index {
            None => is_tolerated(rule, tag),
            Some(index) => {
                let is_first = seen & (1 << index) == 0;
                seen |= 1 << index;
                is_first || matches!(rule.tags[index].presence, InGroup | InOptionalGroup)
            }
        };
        if !is_allowed && first_misplaced.is_none() {
            first_misplaced = Some(tag);
        }
    }
    if let Some(tag) = first_misplaced {
        return Some(Violation::Presence { tag });
    }
    let declared = message.get_field(tag::NO_PARTY_IDS).filter(|it| is_checked(rule, it.tag));
    if declared.map_or(Some(0), |count| number_of(count.as_bytes())) != Some(parties) {
        return Some(Violation::Presence { tag: tag::NO_PARTY_IDS });
    }
    for (index, tag) in rule.tags.iter().enumerate() {
        if tag.presence == Required && seen & (1 << index) == 0 {
            return Some(Violation::Missing { tag: tag.number });
        }
    }
    None
}

/// The fault of a value that is wrong for any tag.
fn form_fault(tag: u32, value: &[u8]) -> Option<FieldFault> {
    if value.is_empty() {
        Some(FieldFault { code: RejectReason::TAG_WITHOUT_VALUE, text: "the tag has no value" })
    } else if !value.iter().all(|byte| (b' '..=b'~').contains(byte)) {
        Some(FieldFault {
            code: RejectReason::INCORRECT_FORMAT,
            text: "the value is not printable ASCII",
        })
    } else if value.len() > VALUE_BYTES_MAX && tag != tag::TEXT {
        Some(FieldFault {
            code: RejectReason::VALUE_INCORRECT,
            text: "the value is longer than 256 characters",
        })
    } else {
        None
    }
}

/// The fault of a value that the FIX version does not allow for this tag. Usual values need no
/// dictionary, which is slow to load. Those of a cancel or mass cancel must need none, because a
/// gateway that has just started would hold the request back until the load has ended.
fn value_fault(
    tag: u32,
    value: &[u8],
    version: Version,
    dictionaries: fn() -> &'static Dictionaries,
) -> Option<FieldFault> {
    const FORMAT: FieldFault = FieldFault {
        code: RejectReason::INCORRECT_FORMAT,
        text: "the value has the wrong format for the tag",
    };
    const RANGE: FieldFault = FieldFault {
        code: RejectReason::VALUE_INCORRECT,
        text: "the tag has no such value in this FIX version",
    };
    let value = str::from_utf8(value).unwrap_or_default();
    match (tag, value.as_bytes()) {
        (tag::SIDE, [b'A'..=b'G']) if version == Version::Fix42 => Some(RANGE),

        _ if FREE_FORM.contains(&tag) => None,
        (tag::SIDE, [b'1'..=b'9' | b'A'..=b'G'])
        | (tag::HANDL_INST | tag::ORD_TYPE | tag::TIME_IN_FORCE, [b'1'..=b'3'])
        | (tag::TIME_IN_FORCE, [b'0'..=b'7'])
        | (tag::MASS_CANCEL_REQUEST_TYPE, [b'1' | b'7']) => None,
        // The dictionary of FIX 5.0 SP2 has later sides too, which a reject could not echo.
        (tag::SIDE, _) => Some(RANGE),
        (tag::ORDER_QTY | tag::PRICE, _) => {
            (!FieldType::Float.is_valid_value(value)).then_some(FORMAT)
        }
        _ => {
            let field = dictionaries().of(version).get_field(tag)?;
            let is_known =
                |value: &str| field.values.as_ref().is_none_or(|all| all.contains_key(value));
            let is_listed = if field.field_type.is_multi_value() {
                value.split(' ').all(is_known)
            } else {
                is_known(value)
            };
            if field.field_type.is_valid_value(value) {
                (!is_listed).then_some(RANGE)
            } else {
                Some(FORMAT)
            }
        }
    }
}

fn session_reject(fault: &InboundRejection) -> RejectReason {
    let code = match fault.defect() {
        InboundDefect::InvalidTagNumber => RejectReason::INVALID_TAG,
        InboundDefect::RequiredTagMissing => RejectReason::REQUIRED_TAG_MISSING,
        InboundDefect::TagNotDefinedForMessageType => RejectReason::TAG_NOT_DEFINED_FOR_MESSAGE,
        InboundDefect::ValueIncorrect => RejectReason::VALUE_INCORRECT,
        InboundDefect::IncorrectDataFormat => RejectReason::INCORRECT_FORMAT,
        InboundDefect::InvalidMsgType => RejectReason::INVALID_MSG_TYPE,
        InboundDefect::TagAppearsMoreThanOnce => RejectReason::TAG_REPEATED,
        InboundDefect::RepeatingGroupFieldsOutOfOrder => RejectReason::GROUP_FIELDS_OUT_OF_ORDER,
        InboundDefect::IncorrectNumInGroupCount => RejectReason::GROUP_COUNT_INCORRECT,
        _ => RejectReason::OTHER,
    };
    let reason = RejectReason::new(code, fault.text());
    fault.ref_tag().into_iter().fold(reason, RejectReason::with_ref_tag)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Inbound, push_frame};

    #[test]
    fn cancels_and_mass_cancels_do_not_wait_for_the_dictionaries() {
        let unloaded = || panic!("the request has asked for the dictionaries");
        for fields in [
            "35=F|11=off|41=bid|55=ACME|54=1|38=100|60=20270301-12:00:00|",
            "35=q|11=all|530=7|60=20270301-12:00:00|",
            "35=q|11=bids|530=1|55=ACME|54=1|60=20270301-12:00:00|",
        ] {
            let mut frame = Vec::new();
            push_frame(&mut frame, "FIX.4.4", &[fields.replace('|', "\u{1}").as_bytes()]);
            let message = Inbound::parse(&frame).unwrap().message;
            let kind = message.msg_type().as_str();
            let rule = inbound::RULES.iter().find(|rule| rule.kind == kind).unwrap();
            // A required group would make `check` use the dictionaries too.
            assert!(rule.tags.iter().all(|tag| tag.presence != InGroup));
            for version in [Version::Fix44, Version::Fix50Sp2] {
                assert_eq!(first_violation(&message, rule, version, unloaded), None, "{fields}");
            }
        }
    }
}
