//! Writes a record as a line of JSON.

use std::io::Write as _;

use rialto_event_store::LogRecord;
use rialto_event_store::fields::{Content, Field, Value, write_value};

/// Appends the line of a record to `out`.
pub(super) fn write(record: &LogRecord<'_>, content: &Content<'_>, out: &mut Vec<u8>) {
    let LogRecord { header, sequence, position, .. } = record;
    let time = header.time.0;
    let index = header.index;
    let term = header.term;
    let name = content.name();
    // Writing to memory does not fail.
    let _infallible = write!(
        out,
        "{{\"sequence\":{sequence},\"time\":{time},\"position\":{position},\"index\":{index},\
         \"term\":{term},\"record\":\"{name}\",\"header\":{{"
    );
    let mut in_header = true;
    let mut is_first = true;
    let mut show = |field: Field<'_>| {
        if in_header && !field.in_header {
            out.extend_from_slice(b"},\"fields\":{");
            (in_header, is_first) = (false, true);
        }
        let value = field.value();
        if value != Value::Silent {
            let comma = if is_first { "" } else { "," };
            let _infallible = write!(out, "{comma}\"{}\":", field.name);
            write_value(&value, out);
            is_first = false;
        }
    };
    content.fields(&mut show);
    content.subfields().filter(|field| field.number() != 0).for_each(show);
    out.extend_from_slice(b"}}\n");
}
