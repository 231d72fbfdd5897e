//! The commands that begin and end the session of a port. Gateways create them; participants cannot
//! send them.

use super::CommandHeader;
use crate::types::Connection;
use crate::types::layout::record;

record! {
    /// A participant logged in: the session of its port begins. The session's epoch is the sequence
    /// of this command.
    pub struct PortUp {
        /// Common fields. The epoch is none, because it is only known once the command has a
        /// sequence.
        pub header: CommandHeader,
        /// The gateway's number for the connection, repeated in the resulting event.
        pub connection: Connection,
        /// The participant's IPv4 address.
        pub source_address: [u8; 4],
        /// The participant's TCP or UDP port.
        pub source_port: u16,
        /// Transport: `T` TCP, `U` UDP.
        pub transport: u8 as Text,
        /// Zero.
        pub reserved: [u8; 25],
    }

    /// A session of a port ended.
    pub struct PortDown {
        /// Common fields; the epoch identifies the session.
        pub header: CommandHeader,
        /// A [`DownReason`](crate::types::DownReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 39],
    }
}
