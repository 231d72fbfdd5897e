//! The form in which messages and their tags are listed.

use crate::settings::Version;
use crate::tag::SELF_MATCH;

/// The highest tag of FIX 4.2.
pub(crate) const FIX42_TAG_MAX: u32 = 446;

/// The tags of one `MsgType`.
pub(crate) struct Rule {
    pub(crate) kind: &'static str,
    pub(crate) name: &'static str,
    pub(crate) tags: &'static [Tag],
}

/// A tag of a message.
pub(crate) struct Tag {
    pub(crate) number: u32,
    pub(super) presence: Presence,
    pub(super) description: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Required,
    Optional,
    /// In each entry of a required repeating group.
    InGroup,
    /// In any entry of an optional repeating group.
    InOptionalGroup,
    /// Only in FIX 4.2.
    Fix42,
    /// Not in FIX 4.2.
    SinceFix44,
    /// Not in FIX 5.0 SP2.
    Fix44,
    /// Only in FIX 5.0 SP2.
    Fix50Sp2,
}

impl Rule {
    pub(super) fn is_in(&self, version: Version) -> bool {
        version != Version::Fix42 || !matches!(self.kind, "q" | "r" | "AF" | "x" | "y")
    }
}

impl Tag {
    pub(super) fn is_in(&self, version: Version) -> bool {
        match self.presence {
            _ if version == Version::Fix42
                && (FIX42_TAG_MAX + 1..SELF_MATCH).contains(&self.number) =>
            {
                false
            }
            Presence::Fix42 => version == Version::Fix42,
            Presence::SinceFix44 => version != Version::Fix42,
            Presence::Fix44 => version != Version::Fix50Sp2,
            Presence::Fix50Sp2 => version == Version::Fix50Sp2,
            _ => true,
        }
    }
}

pub(super) const fn tag(number: u32, presence: Presence, description: &'static str) -> Tag {
    Tag { number, presence, description }
}
