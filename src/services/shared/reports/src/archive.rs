//! Reads days from the archive of `rialto archive eod`, which has a copy of both logs, once the
//! node has removed them.
//!
//! Every frame is checked, and the first must be the one that the database ends with. So a damaged
//! manifest can hide a day, but not change one.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use rialto_event_store::manifest::{
    Entry, MANIFEST, Part, Sealed, Summary, is_session, newest_first, sessions,
};
use rialto_event_store::{FrameStream, LogWalk, WalkError, WalkStart};
use rialto_protocol::types::{Date, Position};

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
    pub(crate) fn sessions(archive: &Path) -> Result<Vec<(Date, PathBuf)>, ReportError> {
        sessions(archive).map_err(ReportError::io("read", archive))
    }

    pub(crate) fn at(directory: &Path) -> Result<Self, ReportError> {
        let manifest = Summary::read(directory)
            .map_err(|what| ReportError::Archive { path: directory.join(MANIFEST), what })?;
        Ok(Self { directory: directory.to_owned(), manifest })
    }

    /// The day with event `sequence`, or an error that says which is missing.
    pub(crate) fn needed(archive: &Path, sequence: u64) -> Result<Self, ReportError> {
        if let Some(day) = Self::with(archive, sequence)? {
            return Ok(day);
        }
        let before = Self::with(archive, sequence - 1)?.map(|day| day.directory);
        let what = before.map_or(format!("the day with event {sequence}"), |day| {
            format!("the day after {}", day.file_name().unwrap_or_default().display())
        });
        Err(ReportError::NotArchived { path: archive.to_owned(), what })
    }

    /// Where the day begins in both logs.
    pub(crate) fn starts(&self) -> [WalkStart; 2] {
        [&self.manifest.events, &self.manifest.commands].map(|part| WalkStart {
            frame: Position(part.first_frame),
            after: part.first_sequence.saturating_sub(1),
            hash: None,
        })
    }

    /// The day with event `sequence`; `None` if it is not in the archive.
    pub(crate) fn with(archive: &Path, sequence: u64) -> Result<Option<Self>, ReportError> {
        // A binary search finds it, unless a day was renamed or is damaged.
        let days = Self::sessions(archive)?;
        let is_before = |path| Self::at(path).is_ok_and(|day| day.last_event() < sequence);
        let paths: Vec<_> = days.iter().map(|day| day.1.as_path()).collect();
        let found = paths.get(paths.partition_point(|path| is_before(*path)));
        if let Some(day) = found.and_then(|path| Self::at(path).ok())
            && (day.manifest.events.first_sequence..=day.last_event()).contains(&sequence)
        {
            return Ok(Some(day));
        }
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
            end = end.saturating_add(file.rows);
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
