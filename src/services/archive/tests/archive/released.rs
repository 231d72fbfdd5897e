//! Tests that this program verifies archives of released programs.

use std::fs;
use std::path::Path;
use std::process::Command;

use rialto::client::BookBuilder;
use rialto_day_archive::{archives, verify};

#[test]
fn archives_of_all_releases_are_valid() {
    for (format, days, last) in [
        ("format-1", 1, "2612180001"),
        ("format-2", 3, "2612260003"),
        ("format-3", 3, "2612270003"),
        ("format-4", 3, "2612290003"),
        ("format-5", 3, "2612310003"),
        ("format-6", 3, "2701020003"),
        ("format-7", 3, "2701040003"),
        ("format-8", 3, "2701090003"),
    ] {
        let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released");
        let found = archives(&released.join(format).join("archive")).unwrap();
        let mut verified: Vec<_> = found.iter().map(|day| verify(day).unwrap().manifest).collect();
        assert_eq!(verified.len(), days);
        let manifest = verified.pop().unwrap();
        assert_eq!(manifest.session, last);
        let rows = |table| manifest.files_of(table).map(|file| file.rows).sum::<u64>();
        assert!(rows("executions") > 100 && rows("orders") > 100, "{manifest:?}");
        assert_eq!(rows("order_conditions") > 0, format >= "format-4");
    }
}

#[test]
fn the_feed_of_a_released_archive_is_exported_if_it_has_the_log() {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("day.itch");
    let export = |day: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-archive"));
        command.arg("feed").arg(released.join(day)).arg(&file).output().unwrap()
    };
    let refused = export("format-1/archive/2612180001");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("without a copy"), "{refused:?}");
    assert!(!file.exists());

    for day in ["format-2/archive/2612260003", "format-5/archive/2612310003"] {
        assert!(export(day).status.success());
        assert_is_whole_day(&file);
        fs::remove_file(&file).unwrap();
    }
}

fn assert_is_whole_day(file: &Path) {
    let (bytes, mut books) = (fs::read(file).unwrap(), BookBuilder::new());
    let (mut rest, mut messages) = (&bytes[..], Vec::new());
    while let Some((length, after)) = rest.split_first_chunk() {
        let message;
        (message, rest) = after.split_at(u16::from_be_bytes(*length).into());
        books.apply(message);
        messages.push((message[0], message[11]));
    }
    assert_eq!([messages[0], messages[messages.len() - 1]], [(b'S', b'O'), (b'S', b'C')]);
    assert!(messages.iter().filter(|(kind, _)| *kind == b'E').count() > 10);
    assert_eq!((books.anomalies(), books.orders()), (0, 0));
}
