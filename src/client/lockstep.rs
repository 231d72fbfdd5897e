//! The protocol between `rialto replay --lockstep` and its program. They take turns on a socket. A
//! turn is a length of four bytes and that many bytes of items; `docs/connecting/lockstep.md` has
//! the rules.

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
