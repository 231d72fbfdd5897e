//! FIX messages as bytes: framing and parsing of inbound messages, and building of outbound ones.

mod inbound;
mod outbound;

pub(crate) use self::inbound::{Framed, Inbound, next_frame};
pub(crate) use self::outbound::{OutboundMessage, RejectReason, push_field, push_frame};

/// The field delimiter.
pub(crate) const SOH: u8 = 1;
/// The size of the `CheckSum` field: `10=123` and its delimiter.
pub(crate) const TRAILER_BYTES: usize = 7;

/// The offset of the first occurrence of `part`.
pub(crate) fn find(bytes: &[u8], part: &[u8]) -> Option<usize> {
    bytes.windows(part.len()).position(|window| window == part)
}

/// The `CheckSum` field of a message that consists of these bytes so far.
fn trailer(bytes: &[u8]) -> [u8; TRAILER_BYTES] {
    let sum = ironfix_tagvalue::calculate_checksum(bytes);
    [b'1', b'0', b'=', b'0' + sum / 100, b'0' + sum / 10 % 10, b'0' + sum % 10, SOH]
}
