//! The client order id of a command: a third line after the two lines of a
//! [`NewOrder`](super::NewOrder) or a [`Replace`](super::Replace). Commands without an id have no
//! third line.

use zerocopy::{FromBytes as _, IntoBytes as _};

use super::{CommandHeader, CommandKind};
use crate::types::layout::record;
use crate::types::{ClientOrderId, LINE_BYTES, Line, RECORD_LINES_MAX};

record! {
    /// The third line of a command that enters an order. The command's header counts it.
    pub struct Identity {
        /// The id of the new order; in a Replace, of the successor.
        pub id: ClientOrderId,
        /// Zero.
        pub reserved: [u8; 28],
    }
}

const _: () = assert!(size_of::<Identity>() == LINE_BYTES);

impl Identity {
    /// Returns the third line of a command, if it has one.
    #[must_use]
    #[inline]
    pub fn view(record: &[Line]) -> Option<&Self> {
        let kind = CommandKind::from_number(record.first()?.0[0])?;
        let line = record.get(usize::from(kind.lines()))?;
        if kind.has_identity() { Self::ref_from_bytes(line.as_bytes()).ok() } else { None }
    }

    /// Returns the lines of a command with an id added, for programs that write commands without a
    /// gateway.
    ///
    /// # Panics
    /// If `order` has more lines than a `NewOrder` or a `Replace`.
    #[must_use]
    pub fn added_to(order: &[Line], id: ClientOrderId) -> [Line; RECORD_LINES_MAX] {
        let mut lines = [Line::ZERO; RECORD_LINES_MAX];
        lines[..order.len()].copy_from_slice(order);
        Self::add(id, &mut lines);
        lines
    }

    /// Adds an id to the command at the beginning of `record`, and returns the new size in lines.
    #[doc(hidden)]
    pub fn add(id: ClientOrderId, record: &mut [Line; RECORD_LINES_MAX]) -> usize {
        let header = CommandHeader::view_mut(record).expect("a record begins with its header");
        let lines = usize::from(header.lines);
        header.lines += 1;
        record[lines].0 = [0; LINE_BYTES];
        record[lines].0[..ClientOrderId::SIZE].copy_from_slice(id.as_bytes());
        lines + 1
    }
}

impl CommandKind {
    /// Whether commands of this kind enter an order and may have an [`Identity`].
    #[must_use]
    pub const fn has_identity(self) -> bool {
        matches!(self, Self::NewOrder | Self::Replace)
    }
}
