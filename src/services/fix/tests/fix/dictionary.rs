//! Checks each message that a test receives against the dictionaries of its FIX version: the
//! standard one of `QuickFIX`, and the one that is generated from the gateway's rules.

use std::sync::LazyLock;

use ironfix_core::FieldRef;
use ironfix_core::message::{MsgType, RawMessage};
use ironfix_dictionary::{Dictionary, SessionDictionary, Validator};
use rialto_harness::fix::{Check, Message};

pub(crate) const STANDARD: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.python/share/quickfix");
/// The directory of the gateway's dictionaries.
pub(crate) const OURS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/connecting/quickfix");

static FIX42: LazyLock<[Dictionary; 2]> = LazyLock::new(|| both("FIX42"));
static FIX44: LazyLock<[Dictionary; 2]> = LazyLock::new(|| both("FIX44"));
static FIX50SP2: LazyLock<[Dictionary; 2]> = LazyLock::new(|| both("FIX50SP2"));
static FIXT11: LazyLock<Dictionary> = LazyLock::new(|| read(&format!("{STANDARD}/FIXT11.xml")));

fn both(name: &str) -> [Dictionary; 2] {
    [read(&format!("{STANDARD}/{name}.xml")), read(&format!("{OURS}/{name}-Rialto.xml"))]
}

fn read(path: &str) -> Dictionary {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"));
    Dictionary::from_quickfix_xml(&text).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The faults that the two dictionaries find in a whole message.
fn faults(message: &Message) -> Vec<String> {
    let fields = message.0.iter().filter(|(tag, _)| *tag != 10);
    let fields: Vec<_> = fields.map(|(tag, value)| FieldRef::new(*tag, value.as_bytes())).collect();
    let (version, kind) = (message.get(8), MsgType::new(message.get(35)).unwrap());
    let raw =
        RawMessage::with_field_slice(version.as_bytes(), 0..version.len(), 0..0, kind, &fields);
    let raw = raw.unwrap();
    let check = |dictionary| {
        if version.starts_with("FIX.4") {
            Validator::new(dictionary).validate(&raw)
        } else {
            let session = SessionDictionary::new(&FIXT11, dictionary).unwrap();
            Validator::for_session(&session).validate(&raw)
        }
    };
    let dictionaries = match version {
        "FIX.4.2" => &*FIX42,
        "FIX.4.4" => &*FIX44,
        _ => &*FIX50SP2,
    };
    let faults = dictionaries.iter().filter_map(|dictionary| check(dictionary).err());
    faults.flatten().map(|fault| fault.to_string()).collect()
}

pub(crate) struct Dictionaries;

impl Check for Dictionaries {
    fn check(message: &Message) {
        let faults = faults(message);
        assert!(faults.is_empty(), "{faults:?} in {message:?}");
    }
}

#[test]
fn the_check_finds_a_foreign_value_a_missing_tag_and_an_undocumented_one() {
    let faults = |version: &str, body: &str| {
        let text = format!("8={version}|9=1|35=9|49=A|56=B|34=1|52=20260101-00:00:00|37=1|{body}");
        let fields = text.split('|').filter_map(|field| field.split_once('='));
        let fields = fields.map(|(tag, value)| (tag.parse().unwrap(), value.to_owned()));
        faults(&Message(fields.collect())).len()
    };
    for version in ["FIX.4.4", "FIXT.1.1"] {
        assert_eq!(faults(version, "11=b|41=a|39=0|434=1"), 0);
        assert_eq!(faults(version, "11=b|41=a|39=0|434=7"), 2);
        assert_eq!(faults(version, "11=b|41=a|434=1"), 2);
        assert_eq!(faults(version, "11=b|41=a|39=0|434=1|66=list"), 1);
    }
}
