//! Tests the copies of both logs in an archive: they have every frame of the day.

use std::io::Read as _;
use std::path::Path;

use rialto::event_store::{FrameStream, Frames as _, Reader};
use rialto::types::{Line, Position};
use rialto_day_archive::{LogPart, Manifest, verify};
use rialto_harness::history::{day_end, ended_day, eventful_day, open_day};
use zerocopy::IntoBytes as _;

use crate::Archives as _;
use crate::SMALL;

/// The frames of a part of a log, one after the other.
fn frames(log: &Path, part: &LogPart) -> Vec<u8> {
    let (mut reader, mut bytes) = (Reader::open(log).unwrap(), Vec::new());
    reader.seek(Position(part.first_frame)).unwrap();
    while let Some(frame) = reader.next_frame().unwrap() {
        bytes.extend_from_slice(frame.header.as_bytes());
        bytes.extend_from_slice(Line::bytes(frame.payload));
        if frame.header.start.0 == part.sealed_below {
            break;
        }
    }
    bytes
}

#[test]
fn an_archive_has_all_frames_of_both_logs() {
    let (scratch, mut exchange) = open_day(100);
    // The frame that ends the first day also has a transfer of the second.
    exchange.push(&day_end());
    let transfer = exchange.transfer_of(1, "USD", 42);
    exchange.push(&transfer);
    exchange.seal();
    exchange.next_date();
    eventful_day(&mut exchange, 50);
    exchange.end_day();
    scratch.eod(SMALL).unwrap();
    for session in ["2611230001", "2611240001"] {
        let archive = scratch.archive_of(session);
        let manifest = Manifest::read(&archive).unwrap().unwrap();
        for (log, part) in [("events", &manifest.events), ("commands", &manifest.commands)] {
            let files: Vec<_> = manifest.files_of(log).collect();
            assert!(files.len() > 3, "{files:?}");
            let rows: u64 = files.iter().map(|file| file.rows).sum();
            assert_eq!(rows, part.last_sequence + 1 - part.first_sequence);
            let mut copied = Vec::new();
            for file in files {
                let file = std::fs::File::open(archive.join(&file.name)).unwrap();
                zstd::Decoder::new(file).unwrap().read_to_end(&mut copied).unwrap();
            }
            assert!(copied == frames(&scratch.logs().join(log), part), "{session} {log}");
        }
    }
}

#[test]
fn from_version_5_on_a_day_has_the_same_frames_in_columns() {
    let (scratch, mut exchange) = ended_day(0);
    (2..=5).for_each(|version| exchange.activate(version));
    exchange.start_day();
    exchange.end_day();
    exchange.start_day();
    // More than a block.
    for number in 1..36_000 {
        exchange.buy(rialto_harness::history::ALFA, number, "1 BOLT 1000");
        exchange.cancel(rialto_harness::history::ALFA, number);
    }
    exchange.end_day();
    scratch.eod(rialto_day_archive::Cut::USUAL).unwrap();
    let days = rialto_day_archive::archives(&scratch.archives()).unwrap();
    let manifests: Vec<_> = days.iter().map(|day| Manifest::read(day).unwrap().unwrap()).collect();
    assert!(manifests.iter().map(|it| it.format).eq([1, 2, 2]));
    let path = days[2].join("events-0000.frames.zst");
    let file = zstd::Decoder::new(std::fs::File::open(&path).unwrap()).unwrap();
    let (mut stream, mut copied) = (FrameStream::new(&path, file), Vec::new());
    while let Some(frame) = stream.next_frame().unwrap() {
        copied.extend_from_slice(frame.header.as_bytes());
        copied.extend_from_slice(Line::bytes(frame.payload));
    }
    assert!(copied.len() > 8 << 20, "{}", copied.len());
    assert!(copied == frames(&scratch.logs().join("events"), &manifests[2].events));
    assert!(
        path.metadata().unwrap().len() < zstd::encode_all(&copied[..], 1).unwrap().len() as u64
    );
}

#[test]
fn archived_days_can_go_from_the_logs() {
    let (scratch, mut exchange) = ended_day(10_000);
    scratch.eod(SMALL_FILES).unwrap();
    let archive = scratch.archive_of("2611230001");
    let Manifest { commands, events, .. } = Manifest::read(&archive).unwrap().unwrap();
    exchange.release(commands.sealed_below, events.sealed_below);
    eventful_day(&mut exchange, 10_000);
    exchange.end_day();
    assert!(exchange.event_reader().beginning().next_sequence > 1);
    assert_eq!(scratch.eod(SMALL_FILES).unwrap(), ["archived 2611240001"]);
    verify(&archive).unwrap();

    // An archive that is begun anew gets the same day.
    let second = || Manifest::read(&scratch.archive_of("2611240001")).unwrap().unwrap();
    let before = second();
    std::fs::remove_dir_all(scratch.archives()).unwrap();
    assert!(scratch.eod(SMALL_FILES).unwrap_err().to_string().contains("--anew"));
    rialto_day_archive::eod::archive_days(
        &scratch.logs(),
        &scratch.archives(),
        SMALL_FILES,
        true,
        |_| (),
    )
    .unwrap();
    assert_eq!(second(), before);
}

/// Some thousand records in a file.
const SMALL_FILES: rialto_day_archive::Cut =
    rialto_day_archive::Cut { group_rows: 1_000, file_groups: 5 };
