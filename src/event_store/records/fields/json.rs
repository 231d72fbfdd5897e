//! Fields as JSON.

use std::io::Write as _;

use rialto_protocol::types::Line;

use super::{Content, Form, Value};
use crate::LogKind;

/// The name of an event's kind, and its own fields as a JSON object, for programs that record the
/// actions of operators.
///
/// Left out are the fields that every event has, those without information, and the verifier
/// of a port's secret.
///
/// # Panics
/// Never: all fields are shown as ASCII.
#[must_use]
pub fn event_details(event: &[Line]) -> (&'static str, String) {
    let content = Content::new(LogKind::Events, event);
    let mut text = vec![b'{'];
    content.fields(&mut |field| {
        let is_wanted = !field.in_header && !matches!(field.form, Form::Bytes | Form::Reserved);
        let value = field.value();
        if is_wanted && !matches!(value, Value::None | Value::Silent) {
            let comma = if text.len() > 1 { "," } else { "" };
            let _infallible = write!(text, "{comma}\"{}\":", field.name);
            write_value(&value, &mut text);
        }
    });
    text.push(b'}');
    (content.name(), String::from_utf8(text).expect("fields are shown as ASCII"))
}

/// Appends a value to `out`.
pub fn write_value(value: &Value, out: &mut Vec<u8>) {
    let _infallible = match value {
        Value::Unsigned(number) => write!(out, "{number}"),
        Value::Signed(number) => write!(out, "{number}"),
        Value::Bytes(digits) => write!(out, "\"{digits}\""),
        Value::Text(text) => {
            // The text is printable ASCII, in which only two characters must be escaped.
            out.push(b'"');
            for byte in text.bytes() {
                if matches!(byte, b'"' | b'\\') {
                    out.push(b'\\');
                }
                out.push(byte);
            }
            write!(out, "\"")
        }
        Value::None | Value::Silent => write!(out, "null"),
    };
}
