//! The form in which messages and their tags are listed.

use crate::settings::Version;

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
    /// Only in FIX 4.4.
    Fix44,
    /// Only in FIX 5.0 SP2.
    Fix50Sp2,
}

impl Tag {
    pub(super) fn is_in(&self, version: Version) -> bool {
        match self.presence {
            Presence::Fix44 => version == Version::Fix44,
            Presence::Fix50Sp2 => version == Version::Fix50Sp2,
            _ => true,
        }
    }
}

pub(super) const fn tag(number: u32, presence: Presence, description: &'static str) -> Tag {
    Tag { number, presence, description }
}
