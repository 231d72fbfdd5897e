//! Reassembles the messages of one stream of one host. Aeron delivers the parts in order or not at
//! all, so one incomplete message at a time is enough.

use crate::MESSAGE_BYTES_MAX;

/// Flags of the first and of the last part of a message.
const BEGIN: u8 = 0x80;
const END: u8 = 0x40;

/// A message being reassembled.
#[derive(Debug)]
pub(super) struct Inlet {
    bytes: Vec<u8>,
    /// The Aeron session of the incomplete message. Parts of another session do not continue it.
    session: Option<i32>,
}

impl Inlet {
    /// Allocates all memory that will ever be needed.
    pub(super) fn new() -> Self {
        Self { bytes: Vec::with_capacity(MESSAGE_BYTES_MAX), session: None }
    }

    /// Adds a part. Returns whether the message is now complete.
    pub(super) fn take(&mut self, session: i32, flags: u8, part: &[u8]) -> bool {
        if flags & BEGIN != 0 {
            self.bytes.clear();
            self.session = Some(session);
        }
        if self.session != Some(session) || self.bytes.len() + part.len() > MESSAGE_BYTES_MAX {
            self.session = None;
            return false;
        }
        self.bytes.extend_from_slice(part);
        if flags & END == 0 {
            return false;
        }
        self.session = None;
        true
    }

    /// The last complete message.
    pub(super) fn message(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_one_or_several_parts_are_reassembled() {
        let mut inlet = Inlet::new();
        assert!(inlet.take(1, BEGIN | END, b"whole"));
        assert_eq!(inlet.message(), b"whole");
        assert!(!inlet.take(1, BEGIN, b"in "));
        assert!(!inlet.take(1, 0, b"three "));
        assert!(inlet.take(1, END, b"parts"));
        assert_eq!(inlet.message(), b"in three parts");
    }

    #[test]
    fn parts_of_another_message_or_session_never_continue_a_message() {
        let mut inlet = Inlet::new();
        assert!(!inlet.take(1, END, b"the end of what was not heard"));
        assert!(!inlet.take(1, BEGIN, b"a host that died"));
        assert!(!inlet.take(2, END, b"and its next life"));
        assert!(!inlet.take(2, BEGIN, b"lost "));
        assert!(!inlet.take(2, BEGIN, b"found "));
        assert!(inlet.take(2, END, b"again"));
        assert_eq!(inlet.message(), b"found again");
    }

    #[test]
    fn a_message_that_is_too_long_takes_no_more_memory() {
        let mut inlet = Inlet::new();
        let memory = inlet.bytes.capacity();
        assert!(!inlet.take(1, BEGIN, &vec![0; MESSAGE_BYTES_MAX]));
        assert!(!inlet.take(1, END, b"x"));
        assert!(!inlet.take(1, END, b"x"));
        assert_eq!(inlet.bytes.capacity(), memory);
    }
}
