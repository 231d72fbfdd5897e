//! Builds outbound messages.

use ironfix_core::message::MsgType;

use super::{SOH, trailer};
use crate::tag;

/// The type and body of a message. The session layer adds header and trailer.
#[derive(Clone, Debug)]
pub(crate) struct OutboundMessage {
    msg_type: MsgType,
    body: Vec<u8>,
}

impl OutboundMessage {
    pub(crate) fn new(msg_type: MsgType) -> Self {
        // Enough for an execution report.
        Self { msg_type, body: Vec::with_capacity(256) }
    }

    pub(crate) const fn msg_type(&self) -> &MsgType {
        &self.msg_type
    }

    /// The encoded fields.
    pub(crate) fn body(&self) -> &[u8] {
        &self.body
    }

    /// Adds a field, unless its value is empty: FIX has no empty values.
    pub(crate) fn push_str(&mut self, tag: u32, value: &str) -> &mut Self {
        push_field(&mut self.body, tag, value.as_bytes());
        self
    }

    pub(crate) fn push_uint(&mut self, tag: u32, value: u64) -> &mut Self {
        push_field(&mut self.body, tag, digits(value, &mut [0; DIGITS_MAX]));
        self
    }

    pub(crate) fn push_char(&mut self, tag: u32, value: char) -> &mut Self {
        self.push_str(tag, value.encode_utf8(&mut [0; 4]))
    }

    pub(crate) fn push_bool(&mut self, tag: u32, value: bool) -> &mut Self {
        self.push_char(tag, if value { 'Y' } else { 'N' })
    }
}

/// The contents of a session-level `Reject`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RejectReason {
    /// A `SessionRejectReason`.
    pub(crate) code: u32,
    /// The tag at fault. It is signed because a broker may send a negative one.
    pub(crate) ref_tag: Option<i64>,
    pub(crate) text: String,
}

impl RejectReason {
    /// Values of `SessionRejectReason`.
    pub(crate) const INVALID_TAG: u32 = 0;
    pub(crate) const REQUIRED_TAG_MISSING: u32 = 1;
    pub(crate) const TAG_NOT_DEFINED_FOR_MESSAGE: u32 = 2;
    pub(crate) const TAG_WITHOUT_VALUE: u32 = 4;
    pub(crate) const VALUE_INCORRECT: u32 = 5;
    pub(crate) const INCORRECT_FORMAT: u32 = 6;
    pub(crate) const COMP_ID_PROBLEM: u32 = 9;
    pub(crate) const SENDING_TIME_ACCURACY: u32 = 10;
    pub(crate) const INVALID_MSG_TYPE: u32 = 11;
    pub(crate) const TAG_REPEATED: u32 = 13;
    pub(crate) const TAG_OUT_OF_ORDER: u32 = 14;
    pub(crate) const GROUP_FIELDS_OUT_OF_ORDER: u32 = 15;
    pub(crate) const GROUP_COUNT_INCORRECT: u32 = 16;
    pub(crate) const UNSUPPORTED_VERSION: u32 = 18;
    pub(crate) const OTHER: u32 = 99;

    pub(crate) fn new(code: u32, text: impl Into<String>) -> Self {
        Self { code, ref_tag: None, text: text.into() }
    }

    pub(crate) fn with_ref_tag(self, tag: u32) -> Self {
        Self { ref_tag: Some(tag.into()), ..self }
    }
}

/// The digits of the highest `u64`.
const DIGITS_MAX: usize = 20;

fn digits(mut number: u64, buffer: &mut [u8; DIGITS_MAX]) -> &[u8] {
    let mut start = DIGITS_MAX;
    loop {
        start -= 1;
        buffer[start] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return &buffer[start..];
        }
    }
}

/// Appends a field, unless its value is empty. A delimiter in the value becomes `?`, so that no
/// text can add a field.
pub(crate) fn push_field(bytes: &mut Vec<u8>, tag: u32, value: &[u8]) {
    if !value.is_empty() {
        bytes.extend_from_slice(digits(tag.into(), &mut [0; DIGITS_MAX]));
        bytes.push(b'=');
        bytes.extend(value.iter().map(|&byte| if byte == SOH { b'?' } else { byte }));
        bytes.push(SOH);
    }
}

/// Appends a whole message. `parts` are its encoded fields from `MsgType` on.
pub(crate) fn push_frame(bytes: &mut Vec<u8>, begin_string: &str, parts: &[&[u8]]) {
    let start = bytes.len();
    let length: usize = parts.iter().map(|part| part.len()).sum();
    push_field(bytes, tag::BEGIN_STRING, begin_string.as_bytes());
    push_field(bytes, tag::BODY_LENGTH, digits(length as u64, &mut [0; DIGITS_MAX]));
    for part in parts {
        bytes.extend_from_slice(part);
    }
    let trailer = trailer(&bytes[start..]);
    bytes.extend_from_slice(&trailer);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_framed_and_no_value_adds_a_field() {
        let mut message = OutboundMessage::new(MsgType::Heartbeat);
        message.push_uint(34, u64::MAX).push_uint(7, 0).push_str(1, "").push_str(58, "a\u{1}44=1");
        let mut bytes = Vec::new();
        push_frame(&mut bytes, "FIX.4.4", &[b"35=0\x01", message.body()]);
        let fields = "8=FIX.4.4|9=43|35=0|34=18446744073709551615|7=0|58=a?44=1|";
        let fields = fields.replace('|', "\u{1}");
        let sum = fields.bytes().fold(0, u8::wrapping_add);
        assert_eq!(String::from_utf8(bytes).unwrap(), format!("{fields}10={sum:03}\u{1}"));
    }
}
