//! The reporter: reads a node's event log, and stores each event exactly once in a database.
//!
//! Each transaction stores rows together with the position up to which the log was read. So a
//! reporter that was killed continues at the right event, also with the log of another node, which
//! is the same byte for byte.

use std::collections::VecDeque;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::thread;

use rialto_event_store::manifest::{REPORTED_FILE, reported_text};
use rialto_event_store::{Cursor, Reader};
use rialto_protocol::types::{Nanos, Position};

use crate::days::Days;
use crate::intake::{EVENTS_MAX, Intake, Transaction};
use crate::rows::{FirmRow, PositionRow};
use crate::source::{Places, Source};
use crate::store::Store;
use crate::{Location, ReportError};

/// Stores the events of a node's log in a database.
#[derive(Debug)]
pub struct Reporter {
    database: Store,
    intake: Intake,
    /// The position that the database has.
    written: Option<PositionRow>,
    /// The position up to which the event log is in the database.
    stored: Position,
    /// Whether the reporter has ever reached the end of the log.
    has_caught_up: bool,
    /// The next transactions: one that is not known to be committed, and one that was prepared
    /// meanwhile, or the reason why it could not be.
    pending: VecDeque<Result<Transaction, ReportError>>,
    logs: PathBuf,
    /// The directory of the file `reported`.
    told_in: PathBuf,
    /// With [`Reporter::hold_days`], the days that were stored and not released yet, each with a
    /// position before the events of the next day.
    held: Option<Vec<(u64, PositionRow)>>,
    /// The last event of the position that the node was told.
    told: Option<u64>,
    is_node_told: bool,
    has_new_day: bool,
}

/// The progress of a reporter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last event in the database.
    pub sequence: u64,
    /// Its log time.
    pub time: Nanos,
    /// Events that the last step stored.
    pub events: u64,
    /// The position up to which the event log is in the database.
    pub position: Position,
    /// The present end of the event log.
    pub committed: Position,
    /// Whether the file `reported` was written, from which the node learns which segments the
    /// reporter still needs.
    pub is_node_told: bool,
    /// The number of the present trading day, from 1.
    pub day: u64,
}

impl Progress {
    /// Whether the database has all events of the log.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.position >= self.committed
    }
}

impl Reporter {
    /// Opens `database`, and the logs of a node at the position that it has. `logs` is the
    /// directory with `events` and `commands`. Creates a missing SQLite file, and updates the
    /// schema to the newest version. Events that the node has removed from its log are read from
    /// the directory `archive`, in which `rialto archive eod` keeps the days that have ended.
    ///
    /// # Errors
    /// [`ReportError`]. No rows were written, and a database of another log keeps its schema.
    pub fn open(
        logs: &Path,
        archive: Option<&Path>,
        database: &Location,
    ) -> Result<Self, ReportError> {
        let places = Places { logs, archive, database };
        let written = Store::peek(database)?;
        let at = written.as_ref();
        // The database of another history must stay as its own reporter left it.
        let checked = at.map(|at| Source::open(places, Some(at))).transpose()?;
        let store = Store::open(database)?;
        let source = checked.map_or_else(|| Source::open(places, None), Ok)?;
        let intake = Intake::new(source, places, at);
        Self::with(store, intake, written, logs)
    }

    pub(crate) fn with(
        mut store: Store,
        mut intake: Intake,
        written: Option<PositionRow>,
        logs: &Path,
    ) -> Result<Self, ReportError> {
        intake.extractor.omit_as(&mut store)?;
        Ok(Self {
            database: store,
            stored: intake.positions().0,
            has_caught_up: false,
            intake,
            written,
            pending: VecDeque::new(),
            logs: logs.to_owned(),
            told_in: logs.to_owned(),
            held: None,
            told: None,
            is_node_told: true,
            has_new_day: true,
        })
    }

    /// Stores orders and executions of only these firms. Call this before the first step.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn choose_firms(&mut self, codes: &[String]) -> Result<(), ReportError> {
        self.intake.extractor.omission.choose(codes, &self.database.rows("")?);
        Ok(())
    }

    /// # Errors
    /// [`ReportError::NoFirm`], and errors of the database.
    pub fn check_firms(&mut self, codes: &[String]) -> Result<(), ReportError> {
        let known: Vec<FirmRow> = self.database.rows("")?;
        let unknown = codes.iter().find(|code| known.iter().all(|it| it.code.text() != **code));
        // A new log has no market yet.
        let unknown = unknown.filter(|_| !known.is_empty());
        unknown.map_or(Ok(()), |code| Err(ReportError::NoFirm(code.clone())))
    }

    /// Whether a day has begun or ended since the last call, and the database has its indexes.
    pub fn has_new_day(&mut self) -> bool {
        self.has_caught_up && std::mem::take(&mut self.has_new_day)
    }

    /// Writes the file `reported` into `directory`, for a reporter that may not write beside the
    /// logs.
    pub fn tell_node_in(&mut self, directory: &Path) {
        directory.clone_into(&mut self.told_in);
    }

    /// Lets the node keep the logs of each day until [`Reporter::release_day`]. Call this before
    /// the first step.
    pub fn hold_days(&mut self) {
        self.held = Some(Vec::new());
    }

    /// The logs of this day and of those before it are not needed any more.
    pub fn release_day(&mut self, day: u64) {
        let Some(held) = &mut self.held else { return };
        let released = held.iter().take_while(|(number, _)| *number <= day).count();
        let border = held.drain(..released).next_back().map(|(_, border)| border);
        if let Some(border) = border.or_else(|| self.find_border(day)) {
            self.tell_node(&border);
        }
    }

    /// The position before the last frames of a day whose end an earlier reporter has stored.
    /// `None` if the logs do not have them; the next day then releases this one too.
    fn find_border(&mut self, day: u64) -> Option<PositionRow> {
        let (event, command) = Days::read(&mut self.database).ok()?.get(day.try_into().ok()?).end;
        let before = |log: &str, sequence: u64| {
            let mut reader = Reader::open(&self.logs.join(log)).ok()?;
            reader.seek_to_sequence(sequence).ok()?;
            Cursor::of(&reader).ok().flatten()
        };
        let events = before("events", event)?;
        let commands = before("commands", command)?;
        (Some(events.sequence) > self.told).then(|| PositionRow {
            event_sequence: events.sequence,
            event_frame: events.frame.0,
            event_hash: events.hash,
            command_sequence: commands.sequence,
            command_frame: commands.frame.0,
            command_hash: commands.hash,
            ..PositionRow::default()
        })
    }

    /// Stores the next events, some 262,000 at most, in one transaction. The events after them are
    /// read while the database writes.
    ///
    /// # Errors
    /// [`ReportError`]. If it is an error of the database, the next step writes the same rows
    /// again, and none of them twice.
    pub fn step(&mut self) -> Result<Progress, ReportError> {
        let before = self.written.as_ref().map_or(0, |written| written.event_sequence);
        if self.pending.is_empty() {
            self.pending.extend(self.intake.next(before).transpose());
        }
        self.write()?;
        if self.held.is_none()
            && let Some(written) = self.written.clone()
        {
            self.tell_node(&written);
        }
        let written = self.written.as_ref();
        let (sequence, time) =
            written.map_or((0, Nanos::ZERO), |written| (written.event_sequence, written.time));
        self.has_caught_up |= sequence - before < EVENTS_MAX;
        if self.has_caught_up {
            self.database.index()?;
        }
        let (read, committed) = self.intake.positions();
        let position = if self.pending.is_empty() { read } else { self.stored };
        let events = sequence - before;
        let is_node_told = self.is_node_told;
        let day = written.map_or(1, |written| written.day);
        Ok(Progress { sequence, time, events, position, committed, is_node_told, day })
    }

    /// Writes the first pending transaction, and prepares the next one meanwhile.
    fn write(&mut self) -> Result<(), ReportError> {
        let Self { database, intake, pending, written, .. } = self;
        if let Some(Ok(first)) = pending.front() {
            let (done, next) = thread::scope(|scope| {
                let from = written.as_ref();
                let writer = scope.spawn(move || database.write(&first.batch, from, &first.to));
                // After a failure of the database the next one is there already.
                // At the end of the log it would have only a few events.
                let events = first.to.event_sequence - from.map_or(0, |it| it.event_sequence);
                let is_next_due = pending.len() == 1 && events >= EVENTS_MAX;
                let next = is_next_due.then(|| intake.next(first.to.event_sequence).transpose());
                (writer.join().expect("writing does not panic"), next.flatten())
            });
            pending.extend(next);
            // A transaction that failed may have been committed, if only the database's answer was
            // lost. So it stays, and is written again.
            done?;
        }
        let Some(first) = pending.pop_front() else { return Ok(()) };
        let Transaction { batch, to, read } = first?;
        self.has_new_day |= !batch.days.is_empty();
        intake.reuse(batch);
        self.stored = read;
        let day = to.day;
        let before = written.replace(to);
        if let (Some(held), Some(before)) = (&mut self.held, before)
            && before.day < day
        {
            held.push((day - 1, before));
        }
        Ok(())
    }

    /// Writes a position into a file beside the logs. A node with `retention.reporter` keeps the
    /// logs from there on, and without the file everything.
    fn tell_node(&mut self, position: &PositionRow) {
        if self.told == Some(position.event_sequence) {
            return;
        }
        let [events, commands] = position.starts();
        // A power cut may empty the file. While days are held, the next one comes only tomorrow.
        let must_last = self.held.is_some();
        let told = write_reported(&self.told_in, &reported_text(events, commands), must_last);
        self.is_node_told = told.is_ok();
        self.told = told.is_ok().then_some(position.event_sequence);
    }
}

/// A reporter may run as another user than the node, also as root: a server may know it by that
/// user. The node must still read its file, and the next reporter replace an unfinished one.
fn write_reported(directory: &Path, text: &str, must_last: bool) -> io::Result<()> {
    let path = directory.join(REPORTED_FILE);
    let unfinished = path.with_extension("new");
    let _usually_absent = fs::remove_file(&unfinished);
    let mut file = File::create_new(&unfinished)?;
    if file.metadata()?.uid() != directory.metadata()?.uid() {
        file.set_permissions(Permissions::from_mode(0o644))?;
    }
    file.write_all(text.as_bytes())?;
    if must_last {
        file.sync_data()?;
    }
    fs::rename(unfinished, path)
}
