//! Checks that the tables cover every byte of every kind, and that different values give different
//! texts.

use std::collections::BTreeSet;

use rialto_protocol::types::Record as _;
use rialto_protocol::types::command::{CommandKind, Identity};
use rialto_protocol::types::event::{EventHeader, Rejected};

use super::*;

#[test]
fn fields_cover_all_bytes_of_every_kind_in_order() {
    for kind in [LogKind::Commands, LogKind::Events] {
        for lines in one_of_each(kind) {
            let content = Content::new(kind, &lines);
            let (mut end, mut names) = (Line::bytes(&lines).as_ptr(), BTreeSet::new());
            content.fields(&mut |field| {
                assert_eq!(field.bytes.as_ptr(), end, "{} {}", content.name(), field.path());
                end = field.bytes.as_ptr_range().end;
                assert!(names.insert(field.path()), "{} twice", field.path());
            });
            assert_eq!(end, Line::bytes(&lines).as_ptr_range().end, "{}", content.name());
            assert!(kind_names(kind).iter().any(|name| name == content.name()));
        }
    }
}

#[test]
fn a_record_of_unknown_kind_or_too_short_is_shown_as_bytes() {
    let mut unknown = [Line::ZERO; 2];
    unknown[0].0[..2].copy_from_slice(&[250, 2]);
    let mut short = [Line::ZERO];
    short[0].0[..2].copy_from_slice(&[CommandKind::NewOrder as u8, 1]);
    for lines in [&unknown[..], &short] {
        let content = Content::new(LogKind::Commands, lines);
        assert_eq!(content.name(), UNKNOWN);
        let mut bytes = Vec::new();
        content.fields(&mut |field| bytes.extend_from_slice(field.bytes));
        assert_eq!(bytes, Line::bytes(lines));
    }
}

#[test]
fn lines_after_the_known_fields_are_surplus() {
    let mut lines = [Line::ZERO, Line([7; 64])];
    lines[0].0[..2].copy_from_slice(&[CommandKind::Tick as u8, 2]);
    let content = Content::new(LogKind::Commands, &lines);
    let mut last = None;
    content.fields(&mut |field| last = Some((field.name, field.value())));
    assert_eq!(content.name(), "Tick");
    assert_eq!(last, Some(("surplus", Value::Bytes("07".repeat(64)))));
}

#[test]
fn order_has_a_field_for_the_client_order_id_with_or_without_one() {
    let mut record = [Line::ZERO; 2];
    record[0].0[..2].copy_from_slice(&[CommandKind::Replace as u8, 2]);
    let behind = |lines: &[Line]| {
        let mut fields = Vec::new();
        Content::new(LogKind::Commands, lines)
            .fields(&mut |field| fields.push((field.name, field.value())));
        fields.split_off(fields.len() - 2)
    };
    let surplus = ("surplus", Value::Silent);
    assert_eq!(behind(&record), [("client_order_id", Value::None), surplus.clone()]);
    let identified = Identity::added_to(&record, ClientOrderId::new("web-7").unwrap());
    let id = ("client_order_id", Value::Text("web-7".to_owned()));
    assert_eq!(behind(&identified), [id, surplus]);
}

#[test]
fn rejection_has_the_same_field() {
    let id_of = |lines: &[Line]| {
        let mut id = None;
        Content::new(LogKind::Events, lines).fields(&mut |field| {
            id = id.take().or_else(|| (field.name == "client_order_id").then(|| field.value()));
        });
        id
    };
    let header = EventHeader::new::<Rejected>();
    let rejected = Rejected { header, ..*Rejected::view(&[Line::ZERO]).unwrap() };
    assert_eq!(id_of(rejected.lines()), Some(Value::None));
    let identified = rejected.with_id(ClientOrderId::new("web-7").unwrap());
    assert_eq!(id_of(identified.lines()), Some(Value::Text("web-7".to_owned())));
}

#[test]
fn different_bytes_give_different_texts_except_for_padding() {
    let texts: [(&[u8], &str); 6] = [
        (b"A B   ", "A B"),
        (b" A\0   ", " A\\x00"),
        (b"A\\x00 ", "A\\\\x00"),
        (b"\x7f\xff\n\t ", "\\x7f\\xff\\x0a\\x09"),
        (b"\"',\r  ", "\"',\\x0d"),
        (b"      ", ""),
    ];
    for (bytes, expected) in texts {
        assert_eq!(text(bytes), expected);
    }
}

#[test]
fn numbers_keep_their_sign_whatever_their_size() {
    let value = |form, bytes: &[u8]| Field { in_header: false, name: "x", form, bytes }.value();
    assert_eq!(value(Form::Signed, &(-5_i32).to_le_bytes()), Value::Signed(-5));
    assert_eq!(value(Form::Signed, &i64::MIN.to_le_bytes()), Value::Signed(i64::MIN));
    assert_eq!(value(Form::Unsigned, &u64::MAX.to_le_bytes()), Value::Unsigned(u64::MAX));
    assert_eq!(value(Form::Unsigned, &[255]), Value::Unsigned(255));
}

#[test]
fn subfields_have_reserved_bytes_and_names_of_their_own() {
    let mut count = 0;
    for kind in [LogKind::Commands, LogKind::Events] {
        for lines in one_of_each(kind) {
            let content = Content::new(kind, &lines);
            let (mut free, mut names) = (BTreeSet::new(), BTreeSet::new());
            content.fields(&mut |field| {
                names.insert(field.path());
                let reserved = field.bytes.iter().filter(|_| field.name == "reserved");
                free.extend(reserved.map(std::ptr::from_ref));
            });
            for field in content.subfields() {
                let is_free = field.bytes.iter().all(|it| free.remove(&std::ptr::from_ref(it)));
                assert!(is_free && names.insert(field.path()), "{} {}", content.name(), field.name);
                count += 1;
            }
        }
    }
    assert!(count > 60, "{count}");
}
