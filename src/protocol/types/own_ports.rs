//! The venue's own administrative ports. The leader defines them, and their names give them their
//! rights. A market file cannot have such a name, because it allows only letters and digits.

use super::{PortName, Table};

/// The user of one of the venue's own ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OwnPort {
    /// Commands on a host.
    Operator,
    /// The desk.
    Desk,
    /// The program that starts and ends trading days.
    Days,
    /// The FIX gateway.
    Fix,
    /// The API server, since version 4.
    Api,
}

impl OwnPort {
    /// The users of version 3.
    pub const ALL: [Self; 4] = [Self::Operator, Self::Desk, Self::Days, Self::Fix];
    /// All users.
    #[doc(hidden)]
    pub const EVERY: &[Self] = &[Self::Operator, Self::Desk, Self::Days, Self::Fix, Self::Api];

    /// The names of the user's ports. A port has one session at a time.
    #[must_use]
    pub const fn names(self) -> &'static [PortName] {
        match self {
            Self::Operator => {
                const {
                    &[
                        PortName(*b"@OP1  "),
                        PortName(*b"@OP2  "),
                        PortName(*b"@OP3  "),
                        PortName(*b"@OP4  "),
                        PortName(*b"@OP5  "),
                        PortName(*b"@OP6  "),
                        PortName(*b"@OP7  "),
                        PortName(*b"@OP8  "),
                    ]
                }
            }
            Self::Desk => const { &[PortName(*b"@DESK "), PortName(*b"@DESK2")] },
            Self::Days => const { &[PortName(*b"@DAYS "), PortName(*b"@DAYS2")] },
            Self::Api => const { &[PortName(*b"@API  ")] },
            Self::Fix => const { &[PortName(*b"@FIX  ")] },
        }
    }

    /// The user of the port with this name.
    #[must_use]
    pub fn named(name: PortName) -> Option<Self> {
        Self::EVERY.iter().copied().find(|user| user.names().contains(&name))
    }

    /// Whether the user may send the commands of an administrative port.
    #[must_use]
    pub const fn administers(self) -> bool {
        !matches!(self, Self::Fix | Self::Api)
    }

    /// Whether the user may write to a table.
    #[must_use]
    pub const fn may_put(self, table: Table) -> bool {
        match self {
            Self::Operator => true,
            // The desk could otherwise lift the block that a restore has put on its transfers.
            Self::Desk => !matches!(table, Table::EXCHANGE | Table::KEY_RING | Table::NEW_KEYS),
            Self::Days => false,
            Self::Api => matches!(table, Table::SESSIONS),
            Self::Fix => matches!(table, Table::FIX_MARKS),
        }
    }
}

/// Whether the name is reserved for the venue's own ports.
#[must_use]
pub const fn is_own_port(name: PortName) -> bool {
    name.0[0] == b'@'
}
