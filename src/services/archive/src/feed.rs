//! `rialto archive feed`: writes the feed of an archived day into a file.

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::Path;

use rialto_day_archive::{ArchiveError, Verified, verify};
use rialto_event_store::{FrameStream, LogWalk, WalkStart};
use rialto_market_data::DayExport;
use rialto_protocol::types::SessionId;

/// Verifies the archive in `day` and writes its feed. Returns the number of messages.
pub(crate) fn export(day: &Path, file: &Path, decimals: u8) -> Result<u64, ArchiveError> {
    let verified = verify(day)?;
    let failed = |source| ArchiveError::Io { action: "export", path: day.to_owned(), source };
    let session = SessionId::new(&verified.manifest.session).unwrap_or_default();
    let export = DayExport::create(file, session, decimals).map_err(failed)?;
    // A part of a day would pass for the whole.
    write(&verified, export).inspect_err(|_| drop(fs::remove_file(file))).map_err(failed)
}

fn write(Verified { path, manifest }: &Verified, mut export: DayExport) -> io::Result<u64> {
    let names = manifest.files.iter().map(|file| &file.name);
    for name in names.filter(|name| name.starts_with("events-") && name.ends_with(".frames.zst")) {
        let path = path.join(name);
        let bytes = BufReader::with_capacity(1 << 17, zstd::Decoder::new(File::open(&path)?)?);
        let mut walk = LogWalk::over(&path, FrameStream::new(&path, bytes), WalkStart::BEGINNING);
        while let Some(frame) = walk.next_frame().map_err(io::Error::other)? {
            export.take(&frame)?;
        }
    }
    if !export.has_ended() {
        let why =
            "an earlier version wrote it, without a copy of the event log; use rialto log feed";
        return Err(io::Error::other(why));
    }
    export.finish()
}
