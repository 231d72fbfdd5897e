//! The rules of engagement: every message and every tag that brokers and the gateway send each
//! other. `docs/connecting/fix.md` has them from here, and messages with other tags are refused by them.

mod messages;

use std::fmt::Write as _;
use std::sync::LazyLock;

use ironfix_core::message::RawMessage;
use ironfix_core::validation::{InboundDefect, InboundRejection, InboundValidator as _};
use ironfix_dictionary::{
    Dictionary, DictionaryError, FieldDef, FieldRef, FieldType, Member, SessionDictionary,
};
use ironfix_engine::RejectReason;

use self::messages::Need::{Always, Fix44, Fix50Sp2, Repeated, Sometimes};
use self::messages::{RULES, Rule, Tag};
use crate::orders::SELF_MATCH;
use crate::settings::Version;

/// Tags that all messages of a broker may have besides their own. The engine uses them, or they
/// say nothing to the exchange.
const HEADER: [u32; 16] = [8, 9, 34, 35, 43, 49, 50, 52, 56, 57, 97, 122, 142, 143, 369, 1128];

/// The dictionaries by which messages are judged: those of FIX Orchestra, with the tag that is
/// ours.
#[derive(Debug)]
pub(crate) struct Dictionaries {
    pub(crate) fix44: Dictionary,
    pub(crate) fixt11: Dictionary,
    pub(crate) fix50sp2: Dictionary,
}

/// Read once, which takes a moment.
static DICTIONARIES: LazyLock<Dictionaries> =
    LazyLock::new(|| Dictionaries::new().expect("the engine's own dictionaries are valid"));

pub(crate) fn dictionaries() -> &'static Dictionaries {
    &DICTIONARIES
}

impl Dictionaries {
    fn new() -> Result<Self, DictionaryError> {
        Ok(Self {
            fix44: with_own_tag(Dictionary::fix44()?.clone()),
            fixt11: Dictionary::fixt11()?.clone(),
            fix50sp2: with_own_tag(Dictionary::fix50sp2()?.clone()),
        })
    }

    pub(crate) const fn of(&self, version: Version) -> &Dictionary {
        match version {
            Version::Fix44 => &self.fix44,
            Version::Fix50Sp2 => &self.fix50sp2,
        }
    }

    fn judge(&self, message: &RawMessage<'_>, version: Version) -> Result<(), InboundRejection> {
        match version {
            Version::Fix44 => self.fix44.validate(message),
            Version::Fix50Sp2 => {
                // The two were read from the engine's own files, which fit each other.
                SessionDictionary::new(&self.fixt11, &self.fix50sp2)
                    .map_or(Ok(()), |dictionary| dictionary.validate(message))
            }
        }
    }
}

const OWN_TAG: &str = "SelfMatchPreventionInstruction";

fn with_own_tag(mut dictionary: Dictionary) -> Dictionary {
    dictionary.add_field(FieldDef::new(SELF_MATCH, OWN_TAG, FieldType::Char));
    for kind in ["D", "G"] {
        if let Some(mut message) = dictionary.get_message(kind).cloned() {
            message.push(Member::Field(FieldRef {
                tag: SELF_MATCH,
                name: OWN_TAG.to_owned(),
                required: false,
            }));
            dictionary.add_message(message);
        }
    }
    dictionary
}

/// What is wrong with a message.
#[derive(Debug)]
pub(crate) enum Fault {
    /// It breaks the rules of the session: the engine answers with a Reject.
    Session(RejectReason),
    /// It is sound, and the exchange has no use for it.
    Business { reason: u32, text: String },
}

/// Checks a message of a broker. A sound one costs little: the dictionary is asked only about
/// others.
pub(crate) fn check(message: &RawMessage<'_>, version: Version) -> Result<(), Fault> {
    let kind = message.msg_type().as_str();
    let rule = RULES.iter().find(|rule| rule.is_from_broker && rule.kind == kind);
    let foreign = match rule {
        Some(rule) => {
            let has_groups = rule.tags.iter().any(|tag| tag.need == Repeated);
            match first_odd(message, rule, version) {
                None if !has_groups => return Ok(()),
                Some((tag, Odd::Value(code, text))) => {
                    let reason = RejectReason::new(code, text).with_ref_tag(tag);
                    return Err(Fault::Session(reason));
                }
                odd => odd.map(|(tag, _)| tag),
            }
        }
        None => None,
    };
    let dictionaries = dictionaries();
    if let Err(fault) = dictionaries.judge(message, version) {
        return Err(Fault::Session(of_session(&fault)));
    }
    let Some(rule) = rule else {
        let text = "the exchange has no use for messages of this type".to_owned();
        return Err(Fault::Business { reason: 3, text });
    };
    let Some(number) = foreign else { return Ok(()) };
    let field = dictionaries.of(version).get_field(number);
    let name = field.map_or_else(|| "tag".to_owned(), |field| field.name.clone());
    let text = format!("{name}({number}) is not supported in {}", rule.name);
    Err(Fault::Business { reason: 0, text })
}

/// What is odd about a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Odd {
    /// Its value, with the `SessionRejectReason` for it.
    Value(u32, &'static str),
    /// That it is there, is there twice, or is not there.
    Place,
}

/// The first odd tag of a message.
fn first_odd(message: &RawMessage<'_>, rule: &Rule, version: Version) -> Option<(u32, Odd)> {
    let is_known = |tag: &Tag| match tag.need {
        Fix44 => version == Version::Fix44,
        Fix50Sp2 => version == Version::Fix50Sp2,
        Always | Sometimes | Repeated => true,
    };
    let mut seen = 0_u64;
    for field in message.fields() {
        let (number, value) = (field.tag, field.as_bytes());
        if value.is_empty() {
            return Some((number, Odd::Value(4, "the tag has no value")));
        }
        if !value.iter().all(|byte| (b' '..=b'~').contains(byte)) {
            return Some((number, Odd::Value(6, "the value is not printable ASCII")));
        }
        if HEADER.contains(&number) {
            continue;
        }
        let place = rule.tags.iter().position(|tag| tag.number == number && is_known(tag));
        let Some(place) = place else { return Some((number, Odd::Place)) };
        let bit = 1 << place;
        if seen & bit != 0 && rule.tags[place].need != Repeated {
            return Some((number, Odd::Place));
        }
        seen |= bit;
    }
    let mut needed = rule.tags.iter().enumerate().filter(|(_, tag)| tag.need == Always);
    let missing = needed.find(|(place, _)| seen & (1 << place) == 0);
    missing.map(|(_, tag)| (tag.number, Odd::Place))
}

fn of_session(fault: &InboundRejection) -> RejectReason {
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

/// The messages with their tags, in Markdown.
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
            for Tag { number, need, what } in rule.tags {
                let field = names.fix50sp2.get_field(*number);
                let field = field.or_else(|| names.fix44.get_field(*number));
                let name = field.map_or("", |field| field.name.as_str());
                let need = match need {
                    Always => "always",
                    Repeated => "in each entry",
                    Sometimes => "",
                    Fix44 => "FIX 4.4",
                    Fix50Sp2 => "FIX 5.0 SP2",
                };
                let _ = writeln!(page, "| {number} | {name} | {need} | {what} |");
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
    fn every_tag_is_one_of_its_message_in_the_dictionary() {
        let dictionaries = dictionaries();
        for version in [Version::Fix44, Version::Fix50Sp2] {
            let dictionary = dictionaries.of(version);
            for rule in RULES {
                let message = dictionary.get_message(rule.kind).unwrap();
                assert_eq!(message.name, rule.name);
                let known = tags_of(dictionary, message.members());
                let is_missing = |tag: &&Tag| {
                    let is_here = match tag.need {
                        Fix44 => version == Version::Fix44,
                        Fix50Sp2 => version == Version::Fix50Sp2,
                        _ => true,
                    };
                    is_here && !known.contains(&tag.number)
                };
                let mut missing: Vec<_> =
                    rule.tags.iter().filter(is_missing).map(|tag| tag.number).collect();
                // FIX Latest has dropped the tag, which FIX 5.0 SP2 requires.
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
