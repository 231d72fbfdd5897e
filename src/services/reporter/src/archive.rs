//! Reads days from the archive of `rialto archive eod`, which has a copy of both logs, once the
//! node has removed them.
//!
//! Every frame is checked, and the first must be the one that the database ends with. So a damaged
//! manifest can hide a day, but not change one.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use rialto_event_store::manifest::{Entry, Part, Sealed, Summary, is_session, newest_first};
use rialto_event_store::{FrameStream, LogWalk, WalkError, WalkStart};

use crate::rows::PositionRow;
use crate::{Location, ReportError};

/// A copy of a log, or several files of it.
pub(crate) type Copy = FrameStream<BufReader<Files>>;

/// A day in the archive.
#[derive(Debug)]
pub(crate) struct Day {
    directory: PathBuf,
    manifest: Summary,
}

impl Day {
    /// The day with event `sequence`; `None` if it is not in the archive.
    pub(crate) fn with(archive: &Path, sequence: u64) -> Result<Option<Self>, ReportError> {
        let unreadable = |(path, error): (PathBuf, _)| ReportError::io("read", &path)(error);
        // A damaged manifest matters only if no other has the event.
        let mut damage = Ok(None);
        for file in newest_first(archive).map_err(unreadable)? {
            let (path, file) = file.map_err(unreadable)?;
            let directory = path.parent().unwrap_or(archive).to_owned();
            match Sealed::<Summary>::parse(&file).and_then(|sealed| sealed.checked(&file)) {
                Ok(manifest) if manifest.events.first_sequence > sequence => {}
                Ok(manifest) if manifest.events.last_sequence >= sequence => {
                    return Ok(Some(Self { directory, manifest }));
                }
                Ok(_) if is_session(&directory) => break,
                Ok(_) => {}
                Err(what) => damage = Err(ReportError::Archive { path, what }),
            }
        }
        damage
    }

    /// The last event of the day.
    pub(crate) const fn last_event(&self) -> u64 {
        self.manifest.events.last_sequence
    }

    /// The position of both logs at the end of the day.
    pub(crate) fn end(&self) -> PositionRow {
        let Summary { events, commands, .. } = &self.manifest;
        // A hash that is no number is that of no log.
        let hash = |part: &Part| u64::from_str_radix(&part.hash_after, 16).unwrap_or_default();
        PositionRow {
            event_sequence: events.last_sequence,
            event_frame: events.sealed_below,
            event_hash: hash(events),
            command_sequence: commands.last_sequence,
            command_frame: commands.sealed_below,
            command_hash: hash(commands),
            ..PositionRow::default()
        }
    }

    /// Walks over the events from `start` on.
    pub(crate) fn events(
        &self,
        start: WalkStart,
        database: &Location,
    ) -> Result<LogWalk<Copy>, ReportError> {
        self.walk("events-", &self.manifest.events, start, database)
    }

    /// Walks over the commands from `start` on.
    pub(crate) fn commands(
        &self,
        start: WalkStart,
        database: &Location,
    ) -> Result<LogWalk<Copy>, ReportError> {
        self.walk("commands-", &self.manifest.commands, start, database)
    }

    fn walk(
        &self,
        name: &str,
        part: &Part,
        start: WalkStart,
        database: &Location,
    ) -> Result<LogWalk<Copy>, ReportError> {
        let path = self.directory.clone();
        let copies = self.manifest.files.iter().filter(|file| {
            file.name.strip_prefix(name).is_some_and(|rest| rest.ends_with(".frames.zst"))
        });
        let mut files: Vec<_> = copies.collect();
        // Files that end before the record are not read. A frame may also have records of the next
        // day, so the record can be behind the last file's end.
        let mut end = part.first_sequence;
        let is_before = |file: &&&Entry| {
            end += file.rows;
            end <= start.after
        };
        let before = files.iter().take_while(is_before).count();
        files.drain(..before.min(files.len().saturating_sub(1)));
        let files: Vec<_> = files.iter().map(|file| self.directory.join(&file.name)).collect();
        if files.is_empty() {
            let what = "it has no copy of the logs, because an earlier version wrote it; read the \
                        log of another node, or a copy, that has the day"
                .to_owned();
            return Err(ReportError::Archive { path, what });
        }
        let files = Files { left: files.into_iter(), open: None };
        let mut copy = FrameStream::new(&path, BufReader::with_capacity(1 << 17, files));
        if copy.seek(&start).map_err(damaged)? {
            Ok(LogWalk::over(&path, copy, start))
        } else {
            Err(ReportError::OtherLog { path, database: database.clone() })
        }
    }
}

/// The error of a copy: of a log the same words would name another remedy.
pub(crate) fn damaged(error: WalkError) -> ReportError {
    match error {
        WalkError::Damaged { path, sequence, what } => {
            ReportError::Archive { path, what: format!("record {sequence}: {what}") }
        }
        error => error.into(),
    }
}

/// Decompresses files one after the other.
#[derive(Debug)]
pub(crate) struct Files {
    left: std::vec::IntoIter<PathBuf>,
    open: Option<Decoder>,
}

struct Decoder(zstd::Decoder<'static, BufReader<File>>);

impl std::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Decoder").field(self.0.get_ref()).finish()
    }
}

impl Read for Files {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if let Some(Decoder(open)) = &mut self.open {
                let read = open.read(buffer)?;
                if read > 0 || buffer.is_empty() {
                    return Ok(read);
                }
                self.open = None;
            }
            let Some(path) = self.left.next() else { return Ok(0) };
            self.open = Some(Decoder(zstd::Decoder::new(File::open(path)?)?));
        }
    }
}
