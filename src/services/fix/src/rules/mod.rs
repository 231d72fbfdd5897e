//! The rules of engagement: every supported message and tag, in both directions. Inbound messages
//! are validated against them, and the tables of `docs/connecting/fix.md` are generated from them.

mod messages;

use std::fmt::Write as _;
use std::sync::LazyLock;

use ironfix_core::message::RawMessage;
use ironfix_core::validation::{InboundDefect, InboundRejection, InboundValidator as _};
use ironfix_dictionary::{
    Dictionary, DictionaryError, FieldDef, FieldRef, FieldType, Member, SessionDictionary,
};
use ironfix_engine::RejectReason;

use self::messages::Presence::{Fix44, Fix50Sp2, InGroup, Optional, Required};
use self::messages::{RULES, Rule, Tag};
use crate::orders::SELF_MATCH;
use crate::settings::Version;

/// Standard header tags allowed in every inbound message. The FIX engine handles them, or they are
/// ignored.
const HEADER: [u32; 16] = [8, 9, 34, 35, 43, 49, 50, 52, 56, 57, 97, 122, 142, 143, 369, 1128];

/// The FIX Orchestra data dictionaries, extended with the user-defined self-match tag.
#[derive(Debug)]
pub(crate) struct Dictionaries {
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
            fix44: with_self_match_tag(Dictionary::fix44()?.clone()),
            fixt11: Dictionary::fixt11()?.clone(),
            fix50sp2: with_self_match_tag(Dictionary::fix50sp2()?.clone()),
        })
    }

    pub(crate) const fn of(&self, version: Version) -> &Dictionary {
        match version {
            Version::Fix44 => &self.fix44,
            Version::Fix50Sp2 => &self.fix50sp2,
        }
    }

    pub(crate) fn validate(
        &self,
        message: &RawMessage<'_>,
        version: Version,
    ) -> Result<(), InboundRejection> {
        match version {
            Version::Fix44 => self.fix44.validate(message),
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

/// Validates an inbound message. Fast path: a message that conforms to its rule and has no
/// repeating groups skips dictionary validation.
pub(crate) fn check(message: &RawMessage<'_>, version: Version) -> Result<(), Fault> {
    let kind = message.msg_type().as_str();
    let rule = RULES.iter().find(|rule| rule.is_from_broker && rule.kind == kind);
    let unsupported = match rule {
        Some(rule) => {
            let has_groups = rule.tags.iter().any(|tag| tag.presence == InGroup);
            match first_violation(message, rule, version) {
                None if !has_groups => return Ok(()),
                Some((tag, Violation::Value(code, text))) => {
                    let reason = RejectReason::new(code, text).with_ref_tag(tag);
                    return Err(Fault::Session(reason));
                }
                violation => violation.map(|(tag, _)| tag),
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
    let Some(number) = unsupported else { return Ok(()) };
    let field = dictionaries.of(version).get_field(number);
    let name = field.map_or_else(|| "tag".to_owned(), |field| field.name.clone());
    let text = format!("{name}({number}) is not supported in {}", rule.name);
    Err(Fault::Business { reason: 0, text })
}

/// How a tag violates its rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Violation {
    /// An invalid value, with its `SessionRejectReason`.
    Value(u32, &'static str),
    /// The tag is unsupported, repeated or missing.
    Presence,
}

/// The first tag of a message that violates its rule.
fn first_violation(
    message: &RawMessage<'_>,
    rule: &Rule,
    version: Version,
) -> Option<(u32, Violation)> {
    let is_known = |tag: &Tag| match tag.presence {
        Fix44 => version == Version::Fix44,
        Fix50Sp2 => version == Version::Fix50Sp2,
        Required | Optional | InGroup => true,
    };
    let mut seen = 0_u64;
    for field in message.fields() {
        let (number, value) = (field.tag, field.as_bytes());
        if value.is_empty() {
            return Some((number, Violation::Value(4, "the tag has no value")));
        }
        if !value.iter().all(|byte| (b' '..=b'~').contains(byte)) {
            return Some((number, Violation::Value(6, "the value is not printable ASCII")));
        }
        if HEADER.contains(&number) {
            continue;
        }
        let index = rule.tags.iter().position(|tag| tag.number == number && is_known(tag));
        let Some(index) = index else { return Some((number, Violation::Presence)) };
        let bit = 1 << index;
        if seen & bit != 0 && rule.tags[index].presence != InGroup {
            return Some((number, Violation::Presence));
        }
        seen |= bit;
    }
    let mut required = rule.tags.iter().enumerate().filter(|(_, tag)| tag.presence == Required);
    let missing = required.find(|(index, _)| seen & (1 << index) == 0);
    missing.map(|(_, tag)| (tag.number, Violation::Presence))
}

pub(crate) fn session_reject(fault: &InboundRejection) -> RejectReason {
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
    for (is_from_broker, title) in
        [(true, "Messages from the broker"), (false, "Messages to the broker")]
    {
        // Writing to a String cannot fail.
        let _ = writeln!(page, "## {title}\n");
        for rule in RULES.iter().filter(|rule| rule.is_from_broker == is_from_broker) {
            let _ = writeln!(
                page,
                "### {} ({})\n\n| tag | | | |\n|---:|---|---|---|",
                rule.name, rule.kind
            );
            for Tag { number, presence, description } in rule.tags {
                let field = names.fix50sp2.get_field(*number);
                let field = field.or_else(|| names.fix44.get_field(*number));
                let name = field.map_or("", |field| field.name.as_str());
                let presence = match presence {
                    Required => "always",
                    InGroup => "in each entry",
                    Optional => "",
                    Fix44 => "FIX 4.4",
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

    #[test]
    fn the_dictionary_defines_every_tag_for_its_message() {
        let dictionaries = dictionaries();
        for version in [Version::Fix44, Version::Fix50Sp2] {
            let dictionary = dictionaries.of(version);
            for rule in RULES {
                let message = dictionary.get_message(rule.kind).unwrap();
                assert_eq!(message.name, rule.name);
                let known = tags_of(dictionary, message.members());
                let is_missing = |tag: &&Tag| {
                    let is_in_version = match tag.presence {
                        Fix44 => version == Version::Fix44,
                        Fix50Sp2 => version == Version::Fix50Sp2,
                        _ => true,
                    };
                    is_in_version && !known.contains(&tag.number)
                };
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
