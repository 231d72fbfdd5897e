//! Tests which archives are accepted, and which are refused.

use std::fs;

use rialto_event_store::WalkStart;
use rialto_event_store::manifest::{REPORTED_FILE, reported_text};
use rialto_event_store::{LogKind, Options};
use rialto_protocol::types::command::{CommandHeader, Tick};
use rialto_protocol::types::{Cause, FrameKind, Nanos, Record as _};
use sha2::{Digest as _, Sha256};

use super::*;

/// Two logs of some frames each.
struct FilledLogs {
    directory: tempfile::TempDir,
    readers: [Reader; 2],
    /// Position of each frame, and the chain hash after it; equal in both logs.
    frames: Vec<(u64, u64)>,
}

impl FilledLogs {
    fn new() -> Self {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let mut frames = Vec::new();
        let readers = [(LogKind::Commands, "commands"), (LogKind::Events, "events")];
        let readers = readers.map(|(kind, of)| {
            let options = Options::new(kind, 1 << 20);
            let (mut writer, _) = Writer::open(&directory.path().join(of), options).unwrap();
            let header = CommandHeader::internal::<Tick>(Nanos::ZERO);
            let tick = Tick { header, reserved: [0; 40] };
            let mut chain = *writer.chain();
            frames.clear();
            for index in 1..=4 {
                let cause = Cause { index, term: 1, time: Nanos(index) };
                let header = chain.seal(FrameKind::Normal, cause, 1, tick.lines());
                writer.append(&header, tick.lines()).unwrap();
                frames.push((header.start.0, chain.hash));
            }
            writer.commit(chain.end);
            writer.reader()
        });
        Self { directory, readers, frames }
    }

    /// The manifest of an archive that ends with this frame, formatted as by `rialto archive eod`.
    fn manifest(&self, frame: usize) -> String {
        let (start, hash) = self.frames[frame];
        let part = format!(
            "{{\n    \"first_sequence\": 1,\n    \"last_sequence\": {},\n    \
             \"first_frame\": 64,\n    \
             \"sealed_below\": {start},\n    \"hash_before\": \"00\",\n    \
             \"hash_after\": \"{hash:016x}\"\n  }}",
            frame + 1
        );
        let body = format!(
            "{{\n  \"format\": 1,\n  \"session\": \"2611230001\",\n  \"events\": {part},\n  \
             \"commands\": {part},\n  \"files\": []\n}}"
        );
        let hash = rialto_text::hex::encode(&Sha256::digest(&body));
        format!(
            "{{\n  \"manifest\": {},\n  \"sha256\": \"{hash}\"\n}}\n",
            body.replace('\n', "\n  ")
        )
    }

    fn archives(&self, day: &str, manifest: &str) {
        let directory = self.directory.path().join("archive").join(day);
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("manifest.json"), manifest).unwrap();
    }

    fn sealed(&mut self) -> Result<Option<u64>, String> {
        let [commands, events] = &mut self.readers;
        let found = archived(&self.directory.path().join("archive"), commands, events);
        let below = found.map_err(|error| error.to_string())?;
        assert!(below.is_none_or(|below| below.commands == below.events));
        Ok(below.map(|below| below.events.0))
    }
}

#[test]
fn the_newest_archive_tells_how_far_the_logs_are_archived() {
    let mut site = FilledLogs::new();
    assert_eq!(site.sealed(), Ok(None));
    site.archives("2611230001", &site.manifest(2));
    site.archives("2611220001", &site.manifest(1));
    assert_eq!(site.sealed(), Ok(Some(site.frames[2].0)));
    // An unfinished archive does not count.
    site.archives(".partial-2611240001", &site.manifest(3));
    fs::write(site.directory.path().join("archive/notes"), "of the operators").unwrap();
    assert_eq!(site.sealed(), Ok(Some(site.frames[2].0)));
}

#[test]
fn a_damaged_archive_and_one_of_another_log_are_refused() {
    let mut site = FilledLogs::new();
    let manifest = site.manifest(2);
    site.archives(
        "2611230001",
        &manifest.replacen("\"last_sequence\": 3", "\"last_sequence\": 2", 1),
    );
    let said = site.sealed().unwrap_err();
    assert!(said.contains("its SHA-256") && said.contains("rialto archive verify"), "{said}");
    site.archives("2611230001", &manifest[..manifest.len() / 2]);
    assert!(site.sealed().unwrap_err().contains("manifest.json"));

    let frames = site.frames.clone();
    site.frames[2].1 ^= 1;
    site.archives("2611230001", &site.manifest(2));
    let said = site.sealed().unwrap_err();
    assert!(said.contains("it does not belong to the log in"), "{said}");
    site.frames = frames;
    site.frames[2].0 += 64;
    site.archives("2611230001", &site.manifest(2));
    assert!(site.sealed().unwrap_err().contains("it does not belong to the log in"));
}

#[test]
fn the_reporter_tells_how_far_its_database_has_the_logs() {
    let mut site = FilledLogs::new();
    let (start, hash) = site.frames[2];
    let mut told = |text: &str| {
        let path = site.directory.path().join(REPORTED_FILE);
        if !text.is_empty() {
            fs::write(path, text).unwrap();
        }
        let [commands, events] = &mut site.readers;
        let found = reported(site.directory.path(), commands, events);
        found.map(|below| below.map_or(0, |below| below.events.0)).map_err(|e| e.to_string())
    };
    assert_eq!(told(""), Ok(0));
    let text = |hash| {
        let part = WalkStart { frame: Position(start), after: 3, hash: Some(hash) };
        reported_text(part, part)
    };
    assert_eq!(told(&text(hash)), Ok(start));
    assert!(told(&text(hash ^ 1)).unwrap_err().contains("it does not belong to the log in"));
    assert!(told("{").unwrap_err().contains("rialto report run writes it again"));
}
