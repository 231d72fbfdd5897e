//! The rules of engagement: every supported message and tag, in both directions. Inbound messages
//! are validated against them, and `docs/reference/fix-messages.md` is generated from them.

mod inbound;
mod outbound;
mod quickfix;
mod table;

use std::fmt::Write as _;
use std::sync::LazyLock;

use ironfix_core::message::RawMessage;
use ironfix_core::validation::{InboundDefect, InboundRejection, InboundValidator as _};
use ironfix_dictionary::{
    Dictionary, DictionaryError, FieldDef, FieldRef, FieldType, Member, SessionDictionary,
};

pub(crate) use self::quickfix::dictionary_file;
pub(crate) use self::table::FIX42_TAG_MAX;
use self::table::Presence::{
    Fix42, Fix44, Fix50Sp2, InGroup, InOptionalGroup, Optional, Required, SinceFix44,
};
use self::table::{Rule, Tag};
use crate::fields::number_of;
use crate::settings::Version;
use crate::tag::SELF_MATCH;
use crate::wire::RejectReason;

/// Standard header tags allowed in every inbound message. The FIX engine handles them, or they are
/// ignored.
const HEADER: [u32; 22] = [
    8, 9, 34, 35, 43, 49, 50, 52, 56, 57, 97, 115, 116, 122, 128, 129, 142, 143, 144, 347, 369,
    1128,
];

/// Limit on a value other than `Text`. Answers echo values, and must fit a message.
const VALUE_BYTES_MAX: usize = 256;

fn rules(version: Version) -> impl Iterator<Item = &'static Rule> {
    inbound::RULES.iter().chain(outbound::RULES).filter(move |rule| rule.is_in(version))
}

/// The FIX Orchestra data dictionaries, extended with the user-defined self-match tag.
#[derive(Debug)]
pub(crate) struct Dictionaries {
    pub(crate) fix42: Dictionary,
    pub(crate) fix44: Dictionary,
    pub(crate) fixt11: Dictionary,
    pub(crate) fix50sp2: Dictionary,
}

/// Parsed once, on first use, because parsing is slow.
static DICTIONARIES: LazyLock<Dictionaries> =
    LazyLock::new(|| Dictionaries::new().expect("the engine's own dictionaries are valid"));

pub(crate) fn dictionaries() -> &'static Dictionaries {
    &DICTIONARIES
}

impl Dictionaries {
    fn new() -> Result<Self, DictionaryError> {
        Ok(Self {
            fix42: with_self_match_tag(Dictionary::fix42()?.clone()),
            fix44: with_self_match_tag(Dictionary::fix44()?.clone()),
            fixt11: Dictionary::fixt11()?.clone(),
            fix50sp2: with_self_match_tag(Dictionary::fix50sp2()?.clone()),
        })
    }

    pub(crate) const fn of(&self, version: Version) -> &Dictionary {
        match version {
            Version::Fix42 => &self.fix42,
            Version::Fix44 => &self.fix44,
            Version::Fix50Sp2 => &self.fix50sp2,
        }
    }

    fn validate(&self, message: &RawMessage<'_>, version: Version) -> Result<(), InboundRejection> {
        match version {
            Version::Fix42 | Version::Fix44 => self.of(version).validate(message),
            Version::Fix50Sp2 => {
                // Both dictionaries ship with the FIX engine, so they are compatible.
                SessionDictionary::new(&self.fixt11, &self.fix50sp2)
                    .map_or(Ok(()), |dictionary| dictionary.validate(message))
            }
        }
    }
}

const SELF_MATCH_NAME: &str = "SelfMatchPreventionInstruction";

fn with_self_match_tag(mut dictionary: Dictionary) -> Dictionary {
    dictionary.add_field(FieldDef::new(SELF_MATCH, SELF_MATCH_NAME, FieldType::Char));
    for kind in ["D", "G"] {
        if let Some(mut message) = dictionary.get_message(kind).cloned() {
            message.push(Member::Field(FieldRef {
                tag: SELF_MATCH,
                name: SELF_MATCH_NAME.to_owned(),
                required: false,
            }));
            dictionary.add_message(message);
        }
    }
    dictionary
}

/// Why an inbound message is rejected.
#[derive(Debug)]
pub(crate) enum Fault {
    /// A session-level violation: the FIX engine answers with a Reject.
    Session(RejectReason),
    /// Valid FIX that the exchange does not support.
    Business { reason: u32, text: String },
}

/// Validates an inbound message. Fast path: a message that conforms to its rule and has no required
/// repeating groups skips dictionary validation.
pub(crate) fn check(message: &RawMessage<'_>, version: Version) -> Result<(), Fault> {
    let kind = message.msg_type().as_str();
    let rule = inbound::RULES.iter().find(|rule| rule.kind == kind && rule.is_in(version));
    let violation = match rule {
        Some(rule) => {
            let has_groups = rule.tags.iter().any(|tag| tag.presence == InGroup);
            match first_violation(message, rule, version, dictionaries) {
                None if !has_groups => return Ok(()),
                Some((tag, Violation::Value(code, text))) => return Err(session(tag, code, text)),
                violation => violation,
            }
        }
        None => None,
    };
    let dictionaries = dictionaries();
    if let Err(fault) = dictionaries.validate(message, version) {
        return Err(Fault::Session(session_reject(&fault)));
    }
    let Some(rule) = rule else {
        let text = "unsupported MsgType(35)".to_owned();
        return Err(Fault::Business { reason: 3, text });
    };
    let Some((number, violation)) = violation else { return Ok(()) };
    // An `ExecutionReport` without a symbol would be invalid itself.
    if matches!(kind, "D" | "H") && message.get_field(55).is_none() {
        return Err(session(55, 1, "Symbol(55) is required"));
    }
    let field = dictionaries.of(version).get_field(number);
    let name = field.map_or("tag", |field| &field.name);
    let fault = if violation == Violation::Missing { "is required" } else { "is not supported" };
    Err(Fault::Business { reason: 0, text: format!("{name}({number}) {fault} in {}", rule.name) })
}

fn session(tag: u32, code: u32, text: &'static str) -> Fault {
    Fault::Session(RejectReason::new(code, text).with_ref_tag(tag))
}

/// How a tag violates its rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Violation {
    /// An invalid value, with its `SessionRejectReason`.
    Value(u32, &'static str),
    /// The tag is unsupported or repeated, or it miscounts its group.
    Presence,
    Missing,
}

/// The first invalid value of a message; or else the first tag that violates its rule.
fn first_violation(
    message: &RawMessage<'_>,
    rule: &Rule,
    version: Version,
    dictionaries: fn() -> &'static Dictionaries,
) -> Option<(u32, Violation)> {
    // A cancel lowers risk, so it is carried out whatever it has besides what selects its orders.
    let counts = |tag| match rule.kind {
        "F" => matches!(tag, 11 | 41),
        "q" => matches!(tag, 1 | 11 | 54 | 55 | 530 | 1461),
        _ => true,
    };
    // Order management systems repeat an order's tags in their questions.
    let is_of_order = |number| {
        matches!(rule.kind, "H" | "AF" | "V" | "x" | "e")
            && inbound::ORDER.tags.iter().any(|tag| tag.number == number)
    };
    let (mut seen, mut parties, mut misplaced) = (0_u64, 0, None);
    for field in message.fields().filter(|field| counts(field.tag)) {
        let (number, value) = (field.tag, field.as_bytes());
        let index = rule.tags.iter().position(|tag| tag.number == number && tag.is_in(version));
        let fault = form_fault(number, value)
            .or_else(|| index.and_then(|_| value_fault(number, value, version, dictionaries)));
        if let Some(fault) = fault {
            return Some((number, fault));
        }
        parties += u64::from(number == 448);
        let is_allowed = match index {
            None => HEADER.contains(&number) || is_of_order(number),
            Some(index) => {
                let is_first = seen & (1 << index) == 0;
                seen |= 1 << index;
                is_first || matches!(rule.tags[index].presence, InGroup | InOptionalGroup)
            }
        };
        misplaced = misplaced.or((!is_allowed).then_some(number));
    }
    let declared = message.get_field(453).filter(|_| counts(453));
    let is_miscounted =
        declared.map_or(Some(0), |count| number_of(count.as_bytes())) != Some(parties);
    let misplaced = misplaced.or(is_miscounted.then_some(453));
    let is_missing =
        |(index, tag): &(usize, &Tag)| tag.presence == Required && seen & (1 << index) == 0;
    let missing = rule.tags.iter().enumerate().find(is_missing);
    let missing = missing.map(|(_, tag)| (tag.number, Violation::Missing));
    misplaced.map(|number| (number, Violation::Presence)).or(missing)
}

/// The fault of a value that is wrong for any tag.
fn form_fault(tag: u32, value: &[u8]) -> Option<Violation> {
    if value.is_empty() {
        Some(Violation::Value(4, "the tag has no value"))
    } else if !value.iter().all(|byte| (b' '..=b'~').contains(byte)) {
        Some(Violation::Value(6, "the value is not printable ASCII"))
    } else if value.len() > VALUE_BYTES_MAX && tag != 58 {
        Some(Violation::Value(5, "the value is longer than 256 characters"))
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
) -> Option<Violation> {
    const FORMAT: Violation = Violation::Value(6, "the value has the wrong format for the tag");
    const RANGE: Violation = Violation::Value(5, "the tag has no such value in this FIX version");
    let value = str::from_utf8(value).unwrap_or_default();
    match (tag, value.as_bytes()) {
        (54, [b'A'..=b'G']) if version == Version::Fix42 => Some(RANGE),
        // Free text; `TransactTime` is not used; `TradingSessionID` may be a symbol.
        (1 | 11 | 37 | 41 | 55 | 58 | 60 | 336, _)
        | (54, [b'1'..=b'9' | b'A'..=b'G'])
        | (21 | 40 | 59, [b'1'..=b'3'])
        | (59, [b'0'..=b'7'])
        | (530, [b'1' | b'7']) => None,
        // The dictionary of FIX 5.0 SP2 has later sides too, which a reject could not echo.
        (54, _) => Some(RANGE),
        (38 | 44, _) => (!FieldType::Float.is_valid_value(value)).then_some(FORMAT),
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
        InboundDefect::InvalidTagNumber => 0,
        InboundDefect::RequiredTagMissing => 1,
        InboundDefect::TagNotDefinedForMessageType => 2,
        InboundDefect::ValueIncorrect => 5,
        InboundDefect::IncorrectDataFormat => 6,
        InboundDefect::InvalidMsgType => 11,
        InboundDefect::TagAppearsMoreThanOnce => 13,
        InboundDefect::RepeatingGroupFieldsOutOfOrder => 15,
        InboundDefect::IncorrectNumInGroupCount => 16,
        _ => 99,
    };
    let reason = RejectReason::new(code, fault.text());
    fault.ref_tag().into_iter().fold(reason, RejectReason::with_ref_tag)
}

/// The messages and their tags as Markdown tables.
pub(crate) fn page() -> String {
    let names = dictionaries();
    let mut page = String::new();
    for (rules, title) in
        [(inbound::RULES, "Messages from the broker"), (outbound::RULES, "Messages to the broker")]
    {
        // Writing to a String cannot fail.
        let _ = writeln!(page, "## {title}\n");
        for rule in rules {
            let _ = writeln!(
                page,
                "### {} ({})\n\n| tag | | | |\n|---:|---|---|---|",
                rule.name, rule.kind
            );
            for Tag { number, presence, description } in rule.tags {
                let field = names.fix50sp2.get_field(*number);
                let field = field.or_else(|| names.fix44.get_field(*number));
                let field = field.or_else(|| names.fix42.get_field(*number));
                let name = field.map_or("", |field| field.name.as_str());
                let presence = match presence {
                    Required => "always",
                    InGroup => "in each entry",
                    Optional | InOptionalGroup => "",
                    Fix42 => "FIX 4.2",
                    SinceFix44 => "since FIX 4.4",
                    Fix44 => "up to FIX 4.4",
                    Fix50Sp2 => "FIX 5.0 SP2",
                };
                let _ = writeln!(page, "| {number} | {name} | {presence} | {description} |");
            }
            page.push('\n');
        }
    }
    page.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use ironfix_dictionary::MemberRef;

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

    #[test]
    fn the_dictionary_defines_every_tag_for_its_message() {
        let dictionaries = dictionaries();
        for version in [Version::Fix42, Version::Fix44, Version::Fix50Sp2] {
            let dictionary = dictionaries.of(version);
            for rule in rules(version) {
                assert!(rule.tags.len() <= 64, "`first_violation` has a bit for each tag");
                let message = dictionary.get_message(rule.kind).unwrap();
                // FIX 4.2 had another name for it.
                let name =
                    if message.name == "OrderSingle" { "NewOrderSingle" } else { &message.name };
                assert_eq!(name, rule.name);
                let known = tags_of(dictionary, message.members());
                let is_missing = |tag: &&Tag| tag.is_in(version) && !known.contains(&tag.number);
                let mut missing: Vec<_> =
                    rule.tags.iter().filter(is_missing).map(|tag| tag.number).collect();
                // FIX 5.0 SP2 requires this tag, but the dictionary follows FIX Latest, which
                // dropped it.
                missing.retain(|tag| (rule.kind, *tag) != ("r", 37));
                assert!(missing.is_empty(), "{version:?} {}: {missing:?}", rule.name);
            }
        }
    }

    /// The tags of a message, those of its components and groups included.
    fn tags_of<'a>(
        dictionary: &'a Dictionary,
        members: impl Iterator<Item = MemberRef<'a>>,
    ) -> Vec<u32> {
        let mut tags = Vec::new();
        for member in members {
            match member {
                MemberRef::Field(field) => {
                    tags.extend(dictionary.get_field_by_name(&field.name).map(|field| field.tag));
                }
                MemberRef::Group(group) => {
                    tags.push(group.count_tag);
                    tags.extend(tags_of(
                        dictionary,
                        Box::new(group.members()) as Box<dyn Iterator<Item = _>>,
                    ));
                }
                MemberRef::Component(component) => {
                    if let Some(component) = dictionary.get_component(&component.name) {
                        let members = Box::new(component.members());
                        tags.extend(tags_of(dictionary, members as Box<dyn Iterator<Item = _>>));
                    }
                }
            }
        }
        tags
    }
}
