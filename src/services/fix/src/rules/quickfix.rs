//! Writes the rules as a data dictionary in the XML format of `QuickFIX`.
//!
//! Application messages are the standard's, reduced to the tags of their rules. For FIX 5.0 SP2 the
//! session messages are in the engine's own `FIXT11.xml`.

use std::collections::{BTreeMap, BTreeSet};

use ironfix_dictionary::{
    ComponentDef, Dictionary, FieldRef, FieldType, GroupDef, MemberRef, MessageCategory, MessageDef,
};

use super::table::{Presence, Rule};
use super::{dictionaries, rules};
use crate::settings::Version;

struct Writer<'a> {
    standard: &'a Dictionary,
    version: Version,
    lines: Vec<String>,
    /// The tags that need a definition.
    used: BTreeSet<u32>,
}

/// The dictionary for this FIX version.
pub(crate) fn dictionary_file(version: Version) -> String {
    let standard = dictionaries().of(version);
    let mut writer = Writer { standard, version, lines: Vec::new(), used: BTreeSet::new() };
    let (major, minor, pack) = match version {
        Version::Fix42 => (4, 2, 0),
        Version::Fix44 => (4, 4, 0),
        Version::Fix50Sp2 => (5, 0, 2),
    };
    writer
        .line(0, &format!("<fix type='FIX' major='{major}' minor='{minor}' servicepack='{pack}'>"));
    writer.envelope("header", &standard.header, &standard.header_groups);
    writer.line(1, "<messages>");
    if version != Version::Fix50Sp2 {
        for kind in ["0", "1", "2", "3", "4", "5", "A"] {
            standard.get_message(kind).into_iter().for_each(|admin| writer.message(admin, None));
        }
    }
    for rule in rules(version) {
        if let Some(message) = standard.get_message(rule.kind) {
            writer.message(message, Some(rule));
        }
    }
    writer.line(1, "</messages>");
    writer.envelope("trailer", &standard.trailer, &standard.trailer_groups);
    writer.line(1, "<components />");
    writer.definitions();
    writer.line(0, "</fix>\n");
    writer.lines.join("\n")
}

impl Writer<'_> {
    fn line(&mut self, depth: usize, text: &str) {
        self.lines.push(format!("{:depth$}{text}", ""));
    }

    /// The header or the trailer.
    fn envelope(&mut self, name: &str, fields: &[FieldRef], groups: &[GroupDef]) {
        if self.version == Version::Fix50Sp2 {
            return self.line(1, &format!("<{name} />"));
        }
        self.line(1, &format!("<{name}>"));
        let members =
            fields.iter().map(MemberRef::Field).chain(groups.iter().map(MemberRef::Group));
        self.members(members.collect(), None, 2, &mut BTreeSet::new());
        self.line(1, &format!("</{name}>"));
    }

    /// A message with the tags of its rule, or without one with all its tags.
    fn message(&mut self, message: &MessageDef, rule: Option<&Rule>) {
        let MessageDef { name, msg_type, category, .. } = message;
        let category = if *category == MessageCategory::Admin { "admin" } else { "app" };
        self.line(2, &format!("<message name='{name}' msgtype='{msg_type}' msgcat='{category}'>"));
        let mut written = BTreeSet::new();
        self.members(message.members().collect(), rule, 3, &mut written);
        // The standard dictionary follows FIX Latest, which has dropped a tag of FIX 5.0 SP2.
        for tag in rule.iter().flat_map(|rule| rule.tags) {
            if let Some(tag) = self.element("field", (tag.number, false), rule, &mut written) {
                self.line(3, &format!("<{tag} />"));
            }
        }
        self.line(2, "</message>");
    }

    fn members(
        &mut self,
        members: Vec<MemberRef<'_>>,
        rule: Option<&Rule>,
        depth: usize,
        written: &mut BTreeSet<u32>,
    ) {
        for member in members {
            match member {
                MemberRef::Field(field) => {
                    let field = (field.tag, field.required);
                    if let Some(tag) = self.element("field", field, rule, written) {
                        self.line(depth, &format!("<{tag} />"));
                    }
                }
                MemberRef::Group(group) => {
                    let count = (group.count_tag, group.required);
                    if let Some(tag) = self.element("group", count, rule, written) {
                        self.line(depth, &format!("<{tag}>"));
                        self.members(group.members().collect(), rule, depth + 1, written);
                        self.line(depth, "</group>");
                    }
                }
                MemberRef::Component(component) => {
                    let component = self.standard.get_component(&component.name);
                    let members = component.into_iter().flat_map(ComponentDef::members);
                    self.members(members.collect(), rule, depth, written);
                }
            }
        }
    }

    /// The name and attributes of a member; `None` if the rule lacks it or it is written already.
    fn element(
        &mut self,
        kind: &str,
        (number, is_required): (u32, bool),
        rule: Option<&Rule>,
        written: &mut BTreeSet<u32>,
    ) -> Option<String> {
        let is_required = match rule {
            None => is_required,
            Some(rule) => {
                let mut tags = rule.tags.iter().filter(|tag| tag.is_in(self.version));
                let presence = tags.find(|tag| tag.number == number)?.presence;
                matches!(presence, Presence::Required | Presence::InGroup)
            }
        };
        let name = &self.standard.get_field(number)?.name;
        self.used.insert(number);
        let required = if is_required { 'Y' } else { 'N' };
        written.insert(number).then(|| format!("{kind} name='{name}' required='{required}'"))
    }

    fn definitions(&mut self) {
        self.line(1, "<fields>");
        let standard = self.standard;
        for field in self.used.clone().into_iter().filter_map(|tag| standard.get_field(tag)) {
            let tag = field.tag;
            let name = &field.name;
            let kind = type_name(field.field_type);
            let start = format!("<field number='{tag}' name='{name}' type='{kind}'");
            // A request may have a symbol as its `TradingSessionID`.
            let values: BTreeMap<_, _> =
                field.values.iter().flatten().filter(|_| tag != 336).collect();
            if values.is_empty() {
                self.line(2, &format!("{start} />"));
                continue;
            }
            self.line(2, &format!("{start}>"));
            for (value, description) in values {
                self.line(3, &format!("<value enum='{value}' description='{description}' />"));
            }
            self.line(2, "</field>");
        }
        self.line(1, "</fields>");
    }
}

fn type_name(kind: FieldType) -> String {
    match kind {
        FieldType::MultipleStringValue => "MULTIPLEVALUESTRING".to_owned(),
        FieldType::TagNum => "INT".to_owned(),
        _ => format!("{kind:?}").to_uppercase(),
    }
}
