//! The protocol between `rialto replay --lockstep` and its program.
//!
//! [`SOCKET`] has the descriptor of an inherited Unix stream socket. Replay and program take turns
//! on it, and the replay begins. A turn is a length of 4 bytes and that many bytes of items. An
//! item is a kind (1 byte), a time (8), a length (2) and a message. Integers are big-endian.
//!
//! | kind | from the replay | from the program |
//! |---|---|---|
//! | `F` | an ITCH message and its arrival time | |
//! | `O` | an OUCH message and its arrival time | an OUCH message and its sending time |
//! | `T` | the horizon: the turn's last item and last nanosecond | the time of its next timer |
//! | `Z` | the end of the run, which needs no answer | |
//!
//! - Answer each turn with exactly one turn, which may be empty. `T` and `Z` have no message.
//! - The items with the time of the very first one have the books at the start.
//! - A turn spans the order latency, so no answer to its orders falls within it.
//! - Handle items in order, and stamp an order with the time of the item or timer that caused it.
//!   An earlier stamp would be look-ahead, which the replay cannot detect within a turn.
//! - A stamp after the horizon is an error. One before the turn or the previous order is raised to
//!   that time. At most 64 MiB of messages may be in flight.
//! - Fire timers up to the horizon yourself, and repeat the next one in every answer.

/// The environment variable with the number of the program's socket.
pub const SOCKET: &str = "RIALTO_LOCKSTEP";
/// The kinds of items: an ITCH message, an OUCH message, a time, and the end of the record.
pub const FEED: u8 = b'F';
pub const OUCH: u8 = b'O';
pub const TIME: u8 = b'T';
pub const END: u8 = b'Z';
/// Kind, time and length.
pub const HEADER_BYTES: usize = 11;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Item<'a> {
    pub kind: u8,
    /// Nanoseconds since the record's midnight.
    pub time: u64,
    pub message: &'a [u8],
}

impl<'a> Item<'a> {
    /// The first item of some bytes; `None` if there is no whole one.
    #[must_use]
    #[inline]
    pub fn first_of(bytes: &'a [u8]) -> Option<Self> {
        let (&[kind, ref time @ .., high, low], rest) =
            bytes.split_first_chunk::<HEADER_BYTES>()?;
        let message = rest.get(..u16::from_be_bytes([high, low]).into())?;
        Some(Self { kind, time: u64::from_be_bytes(*time), message })
    }

    /// The whole items of some bytes.
    pub(super) fn all_of(mut bytes: &'a [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            let item = Self::first_of(bytes)?;
            bytes = &bytes[item.size()..];
            Some(item)
        })
    }

    #[must_use]
    pub const fn size(&self) -> usize {
        HEADER_BYTES + self.message.len()
    }

    /// # Panics
    /// If the message has 64 KiB or more.
    #[inline]
    pub fn append_to(&self, items: &mut Vec<u8>) {
        items.push(self.kind);
        items.extend(self.time.to_be_bytes());
        items.extend(u16::try_from(self.message.len()).expect("a short message").to_be_bytes());
        items.extend(self.message);
    }
}

/// Puts its length before the items of a turn.
pub fn seal(items: &mut Vec<u8>) {
    let length = u32::try_from(items.len()).unwrap_or(u32::MAX);
    items.splice(..0, length.to_be_bytes());
}
