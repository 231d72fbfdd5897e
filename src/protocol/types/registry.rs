//! The registry: tables of rows that the programs around the engine keep in the log. The engine
//! stores their bytes and does not interpret them.

use std::fmt;

/// A table of the registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Table(pub u8);

impl Table {
    /// The identity of the exchange, and what a restore has blocked.
    pub const EXCHANGE: Self = Self(1);
    /// Other public facts about the venue.
    pub const FACTS: Self = Self(2);
    /// Weekdays, holidays and times of the trading days.
    pub const CALENDAR: Self = Self(3);
    /// The sequence numbers of FIX sessions.
    pub const FIX_MARKS: Self = Self(4);
    /// The ids of the cluster keys, and which hosts have them.
    pub const KEY_RING: Self = Self(5);
    /// The persons who give administrative commands: notes only.
    pub const SIGNATURES: Self = Self(6);
    /// The LEIs of firms.
    pub const LEIS: Self = Self(7);
    /// The hashes of browsers' sessions, by API key.
    pub const SESSIONS: Self = Self(8);
    /// API keys.
    pub const API_KEYS: Self = Self(16);
    /// The staff of the desk.
    pub const STAFF: Self = Self(17);
    /// Open proposals, and the desk's other state.
    pub const PROPOSALS: Self = Self(18);
    /// The audit trail of the desk: notes only.
    pub const AUDIT: Self = Self(19);
    /// New cluster keys on their way to the hosts.
    pub const NEW_KEYS: Self = Self(20);

    /// Tables have numbers below this one. Those without a name are spare.
    pub const COUNT: usize = 32;

    /// Whether every administrative port may write it, since version 4.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_of_operators(self) -> bool {
        matches!(self, Self::SIGNATURES | Self::LEIS)
    }

    /// Whether the table's values are encrypted, as they are from number 16 on.
    #[must_use]
    pub const fn is_sealed(self) -> bool {
        self.0 >= 16
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match *self {
            Self::EXCHANGE => "exchange",
            Self::FACTS => "facts",
            Self::CALENDAR => "calendar",
            Self::FIX_MARKS => "FIX marks",
            Self::KEY_RING => "key ring",
            Self::SIGNATURES => "signatures",
            Self::LEIS => "LEIs",
            Self::SESSIONS => "sessions",
            Self::API_KEYS => "API keys",
            Self::STAFF => "staff",
            Self::PROPOSALS => "proposals",
            Self::AUDIT => "audit",
            Self::NEW_KEYS => "new keys",
            Self(number) => return write!(f, "number {number}"),
        })
    }
}

/// While [`Table::EXCHANGE`] has a row with this key, only operators on a host can transfer.
pub const TRANSFERS_BLOCKED: &str = "transfers-blocked";

/// The action of a [`Put`](super::command::Put) or a [`RowPut`](super::event::RowPut).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[repr(u8)]
pub enum PutAction {
    /// Stores the row.
    Store = b'S',
    /// Deletes the row.
    Delete = b'D',
    /// Emits the value as an event, and stores no row.
    Note = b'N',
    /// Only in commands: a part of a long value, which a later command completes.
    Part = b'P',
    /// Only in events: the request was carried out before, and this is its answer again.
    Repeated = b'R',
}

impl PutAction {
    /// The action that this byte stands for.
    #[must_use]
    pub fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Store, Self::Delete, Self::Note, Self::Part, Self::Repeated];
        all.into_iter().find(|action| action.byte() == byte)
    }

    /// The byte that stands for this action.
    #[must_use]
    pub const fn byte(self) -> u8 {
        self as u8
    }
}
