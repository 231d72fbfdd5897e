//! The rules of engagement: every supported message and tag, in both directions. Inbound messages
//! are validated against them, and `docs/reference/fix-messages.md` is generated from them.

mod check;
mod inbound;
mod outbound;
mod quickfix;
mod table;

use std::fmt::Write as _;
use std::sync::LazyLock;

use ironfix_core::message::RawMessage;
use ironfix_core::validation::{InboundRejection, InboundValidator as _};
use ironfix_dictionary::{
    Dictionary, DictionaryError, FieldDef, FieldRef, FieldType, Member, SessionDictionary,
};

pub(crate) use self::check::{Fault, check};
pub(crate) use self::quickfix::dictionary_file;
pub(crate) use self::table::FIX42_TAG_MAX;
use self::table::Presence::{
    Fix42, Fix44, Fix50Sp2, InGroup, InOptionalGroup, Optional, Required, SinceFix44,
};
use self::table::{Rule, Tag};

use crate::settings::Version;
use crate::tag::SELF_MATCH;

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
