//! The control file: the few facts that a node must not forget, in two slots that are written in
//! turn.
//!
//! The file must be on a file system that survives a reboot, and is durable before
//! [`ControlFile::store`] returns. It is written at starts, elections and stops, and occasionally
//! in between, but never on the order path.

use std::fs::File;
use std::io;
use std::num::NonZeroU32;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{Position, STORED_NUMBER_LIMIT, STORED_TERM_LIMIT, SessionId};
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with};
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::disk::file::{BootId, DirectoryLock};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, transmute};

use crate::error::PUT_BACK_OR_ACCEPT;
use crate::{Durability, JournalId};

/// The facts that a node must not forget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Control {
    /// The current term.
    pub term: u32,
    /// The node that got this node's vote in the term: its host in the lower 32 bits, its
    /// incarnation above; 0 for none.
    pub vote: u64,
    /// The number of this node, from 1.
    pub node: u32,
    /// The node's incarnation, which rises when the node may have lost acknowledged data.
    pub incarnation: u32,
    /// The id of the machine's boot in which this was written.
    pub boot_id: BootId,
    /// The command log is durable below this position.
    pub durable: Position,
    /// The sequence of the command at this position.
    pub durable_sequence: u64,
    /// Whether the node stopped in order, with everything durable.
    pub clean: bool,
    /// Whether commits may be lost, and the trading day does not continue under a new session id
    /// yet.
    pub cut: bool,
    /// The durability with which this was written: [`Durability::Disk`] also between two days.
    pub durability: Durability,
    /// The journal that has the commits after `durable`, with [`Durability::Disk`]. `None` if the
    /// commits were synced in the segments, as releases up to 0.1.7 do.
    pub journal: Option<JournalId>,
    /// Whether that journal always has this id, and reaches `durable` while it counts. Release
    /// 0.2.0 does not promise that.
    pub is_in_step: bool,
    /// The highest session id that was ever proposed here; blank for none. The log may have lost
    /// it.
    pub session: SessionId,
    /// The members of the cluster as of the change at `members_index`; none without a cluster.
    pub members: [MemberRecord; MEMBERS_MAX],
    /// The index of the frame that changed the members last.
    pub members_index: u64,
}

/// The logs with a failed sync. The affected data may be only in memory, even if later syncs
/// succeed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FailedSyncs {
    /// A write or a sync of a running node failed, after the durable position.
    pub commands: bool,
    /// A sync of the event log's files failed, at any position.
    pub events: bool,
}

/// The maximum number of members, including those that are leaving.
pub const MEMBERS_MAX: usize = 32;

/// A member of the cluster in the control file; all zero for an unused entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable,
)]
#[repr(C)]
pub struct MemberRecord {
    /// The host.
    pub host: u32,
    /// The host's incarnation.
    pub incarnation: u32,
    /// The sum of the constants below that apply.
    pub roles: u32,
}

impl MemberRecord {
    /// The member votes.
    pub const VOTER: u32 = 1;
    /// The member receives the log and does not vote.
    pub const LEARNER: u32 = 2;
    /// The member votes until the current change of members is complete.
    pub const OUTGOING: u32 = 4;
    /// The member becomes a learner when the current change of members is complete.
    pub const LEARNER_NEXT: u32 = 8;
}

/// Why the control file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    /// A reboot would delete the control file, and the node might then vote twice in a term.
    #[error(
        "{}: in memory only (tmpfs or ramfs); the control file must survive a reboot, choose a \
         directory on a disk", path.display()
    )]
    Volatile {
        /// The directory.
        path: PathBuf,
    },
    /// Another process uses the directory.
    #[error("{}: another node has its control file here; stop it first", path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// Neither slot is valid.
    #[error(
        "{}: both slots of the control file are damaged. {PUT_BACK_OR_ACCEPT}", path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
    },
    /// The operating system refused.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl Control {
    /// The journal that may have the only durable copy of commits.
    #[must_use]
    pub fn counting_journal(&self) -> Option<JournalId> {
        self.journal.filter(|_| self.durability == Durability::Disk && !self.clean)
    }

    /// Reads the current contents of the file at `path`, even while a node uses it. The contents
    /// may change at any time.
    ///
    /// # Errors
    /// [`ControlError`]; if the file does not exist, it is [`ControlError::Io`].
    pub fn read(path: &Path) -> Result<Self, ControlError> {
        let file = File::open(path).map_err(io_error("open", path))?;
        Ok(newest(&file, path)?.control())
    }
}

/// The control file of a node.
#[derive(Debug)]
pub struct ControlFile {
    path: PathBuf,
    /// `None` until the first [`ControlFile::store`] of a new node.
    file: Option<File>,
    generation: u64,
    state: Option<Control>,
    failed_syncs: FailedSyncs,
    /// Whether the file had [`SNAPSHOTS_SYNCED`] when it was opened.
    syncs_snapshots: bool,
    /// Held from before the first read, because two nodes with the same file could lead the same
    /// term.
    _lock: DirectoryLock,
}

/// Distance between the slots, so that a write to one slot never touches a page of the other.
const SLOT_BYTES: usize = 4096;
const MAGIC: [u8; 8] = *b"RLCNTRL2";

/// The contents at the beginning of a slot.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Slot {
    magic: [u8; 8],
    generation: u64,
    term: u32,
    node: u32,
    vote: u64,
    incarnation: u32,
    /// The sum of [`CLEAN`] and the constants after it, as far as they apply.
    flags: u16,
    /// The upper half of the journal's id. The halves fill two gaps of the layout.
    journal_high: u16,
    boot_id: BootId,
    durable: Position,
    durable_sequence: u64,
    members_index: u64,
    session: SessionId,
    journal_low: u16,
    members: [MemberRecord; MEMBERS_MAX],
    /// CRC-32C of all bytes before this field.
    crc: u32,
}

const _: () = assert!(size_of::<Slot>() == 480);

const CLEAN: u16 = 1;
const CUT: u16 = 2;
/// Commits were synced in the segments.
const DISK: u16 = 4;
const COMMANDS_FAILED: u16 = 8;
const EVENTS_FAILED: u16 = 16;
/// The writer syncs both logs before each snapshot. Files of 0.1.5 and earlier lack this flag.
const SNAPSHOTS_SYNCED: u16 = 32;
/// Commits were synced in the journal. It takes the place of [`DISK`].
const JOURNAL: u16 = 64;
/// See [`Control::is_in_step`].
const IN_STEP: u16 = 128;

impl ControlFile {
    /// Opens the file at `path`. If it does not exist, the first [`ControlFile::store`] creates it.
    /// The contents are made durable before this returns, because an earlier store may have failed
    /// and left them only in memory.
    ///
    /// # Errors
    /// [`ControlError`].
    pub fn open(path: &Path) -> Result<Self, ControlError> {
        let directory = directory_of(path);
        file::create_directory(directory).map_err(io_error("create", directory))?;
        let lock = DirectoryLock::exclusive(directory)
            .map_err(io_error("lock", directory))?
            .ok_or_else(|| ControlError::Locked { path: directory.to_owned() })?;
        if file::is_in_memory(directory).map_err(io_error("examine", directory))? {
            return Err(ControlError::Volatile { path: directory.to_owned() });
        }
        let path = path.to_owned();
        let file = match File::options().read(true).write(true).open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let file = None;
                let failed_syncs = FailedSyncs::default();
                let generation = 0;
                let state = None;
                let syncs_snapshots = false;
                return Ok(Self {
                    path,
                    file,
                    generation,
                    state,
                    failed_syncs,
                    syncs_snapshots,
                    _lock: lock,
                });
            }
            Err(error) => return Err(io_error("open", &path)(error)),
        };
        let newest = newest(&file, &path)?;
        file.write_all_at(&newest.page(), newest.place())
            .and_then(|()| file.sync_all())
            .and_then(|()| file::sync_directory(directory))
            .map_err(io_error("write", &path))?;
        Ok(Self {
            path,
            file: Some(file),
            generation: newest.generation,
            state: Some(newest.control()),
            failed_syncs: newest.failed_syncs(),
            syncs_snapshots: newest.flags & SNAPSHOTS_SYNCED != 0,
            _lock: lock,
        })
    }

    /// The path of the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The state that was stored last; `None` if there is none.
    #[must_use]
    pub const fn state(&self) -> Option<&Control> {
        self.state.as_ref()
    }

    /// The logs with a failed sync, as last recorded.
    #[must_use]
    pub const fn failed_syncs(&self) -> FailedSyncs {
        self.failed_syncs
    }

    /// Whether the last run has left both logs on the disk up to its snapshots.
    #[must_use]
    pub fn has_synced_snapshots(&self) -> bool {
        self.failed_syncs == FailedSyncs::default()
            && (self.syncs_snapshots || self.state.is_some_and(|state| state.clean))
    }

    /// Durably records the logs with a failed sync, next to the state. Without a state, this is
    /// written with the first one.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn note_failed_syncs(&mut self, failed: FailedSyncs) -> Result<(), ControlError> {
        if std::mem::replace(&mut self.failed_syncs, failed) == failed {
            return Ok(());
        }
        self.state.map_or(Ok(()), |state| self.store(state))
    }

    /// Stores the state with which a node starts, as [`ControlFile::store`] does. The node has
    /// written its logs again, so failed syncs no longer matter.
    ///
    /// # Errors
    /// As [`ControlFile::store`].
    pub fn begin(&mut self, state: &Control) -> Result<(), ControlError> {
        self.failed_syncs = FailedSyncs::default();
        self.store(*state)
    }

    /// Stores `state` durably. If this fails, the file has either the old or the new state.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn store(&mut self, state: Control) -> Result<(), ControlError> {
        // A damaged slot brings the state before it back. That state must not call a log whole
        // whose commits are now only in a journal, or only in memory.
        let promise = |it: &Control| (it.clean, it.durability, it.journal);
        let is_new_promise = self.state.is_some_and(|was| promise(&was) != promise(&state));
        self.store_slot(&state)?;
        if is_new_promise && !state.clean { self.store_slot(&state) } else { Ok(()) }
    }

    fn store_slot(&mut self, state: &Control) -> Result<(), ControlError> {
        let generation = self.generation + 1;
        let slot = Slot::new(generation, state, self.failed_syncs);
        match &self.file {
            Some(file) => file
                .write_all_at(&slot.page(), slot.place())
                .and_then(|()| file.sync_data())
                .map_err(io_error("write", &self.path))?,
            None => self.file = Some(create(&self.path, &slot.page())?),
        }
        self.generation = generation;
        self.state = Some(*state);
        Ok(())
    }
}

impl Slot {
    fn new(generation: u64, state: &Control, failed: FailedSyncs) -> Self {
        let flag = |set: bool, flag: u16| if set { flag } else { 0 };
        let is_on_disk = state.durability == Durability::Disk;
        let [journal_low, journal_high]: [u16; 2] =
            transmute!(state.journal.map_or(0, |id| id.0.get()));
        let mut slot = Self {
            magic: MAGIC,
            generation,
            term: state.term,
            node: state.node,
            vote: state.vote,
            incarnation: state.incarnation,
            flags: SNAPSHOTS_SYNCED
                | flag(state.clean, CLEAN)
                | flag(state.cut, CUT)
                | flag(is_on_disk && state.journal.is_none(), DISK)
                | flag(is_on_disk && state.journal.is_some(), JOURNAL)
                | flag(state.is_in_step, IN_STEP)
                | flag(failed.commands, COMMANDS_FAILED)
                | flag(failed.events, EVENTS_FAILED),
            journal_high,
            boot_id: state.boot_id,
            durable: state.durable,
            durable_sequence: state.durable_sequence,
            members_index: state.members_index,
            session: state.session,
            journal_low,
            members: state.members,
            crc: 0,
        };
        slot.crc = slot.crc();
        slot
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let (slot, _) = Self::read_from_prefix(bytes).ok()?;
        (slot.magic == MAGIC && slot.crc == slot.crc() && slot.is_possible()).then_some(slot)
    }

    /// Whether the numbers are in range, which a valid checksum does not prove.
    fn is_possible(&self) -> bool {
        let counts = [self.generation, self.durable_sequence, self.members_index];
        counts.iter().all(|count| *count < STORED_NUMBER_LIMIT)
            && self.term < STORED_TERM_LIMIT
            && self.incarnation < u32::MAX
            && self.durable.is_possible()
    }

    /// The bytes that are written to the file.
    fn page(&self) -> [u8; SLOT_BYTES] {
        let mut page = [0; SLOT_BYTES];
        page[..size_of::<Self>()].copy_from_slice(self.as_bytes());
        page
    }

    /// The slot's offset in the file.
    const fn place(&self) -> u64 {
        self.generation % 2 * SLOT_BYTES as u64
    }

    const fn failed_syncs(&self) -> FailedSyncs {
        let commands = self.flags & COMMANDS_FAILED;
        let events = self.flags & EVENTS_FAILED;
        FailedSyncs { commands: commands != 0, events: events != 0 }
    }

    fn control(&self) -> Control {
        Control {
            term: self.term,
            vote: self.vote,
            node: self.node,
            incarnation: self.incarnation,
            boot_id: self.boot_id,
            durable: self.durable,
            durable_sequence: self.durable_sequence,
            clean: self.flags & CLEAN != 0,
            cut: self.flags & CUT != 0,
            durability: match self.flags & (DISK | JOURNAL) {
                0 => Durability::Memory,
                _ => Durability::Disk,
            },
            journal: NonZeroU32::new(transmute!([self.journal_low, self.journal_high]))
                .map(JournalId),
            is_in_step: self.flags & IN_STEP != 0,
            session: self.session,
            members: self.members,
            members_index: self.members_index,
        }
    }

    fn crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..size_of::<Self>() - size_of::<u32>()])
    }
}

/// The valid slot with the highest generation.
fn newest(file: &File, path: &Path) -> Result<Slot, ControlError> {
    let mut bytes = Vec::new();
    for number in 0..2 {
        bytes.resize(SLOT_BYTES * (number + 1), 0);
        let slot = &mut bytes[SLOT_BYTES * number..];
        match file.read_exact_at(slot, (SLOT_BYTES * number) as u64) {
            Ok(()) => {}
            // The file ends early. A missing slot is invalid.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => slot.fill(0),
            Err(error) => return Err(io_error("read", path)(error)),
        }
    }
    bytes
        .chunks(SLOT_BYTES)
        .filter_map(Slot::parse)
        .max_by_key(|slot| slot.generation)
        .ok_or_else(|| ControlError::Damaged { path: path.to_owned() })
}

/// Creates the file with its first state in both slots, so that it never exists without a valid
/// slot.
fn create(path: &Path, page: &[u8]) -> Result<File, ControlError> {
    let written = replace_with(path, &path.with_extension("new"), UNRESTRICTED, |file| {
        file.write_all_at(page, 0)?;
        file.write_all_at(page, SLOT_BYTES as u64)
    });
    written.map_err(io_error("create", path))?;
    File::options().read(true).write(true).open(path).map_err(io_error("open", path))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> ControlError {
    let path = path.to_owned();
    move |source| ControlError::Io { action, path, source }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::fs;

    use super::*;

    /// A directory on a disk, removed when dropped.
    struct Scratch(tempfile::TempDir);

    impl Scratch {
        fn new() -> Self {
            Self(tempfile::tempdir_in("/var/tmp").unwrap())
        }

        fn file(&self) -> PathBuf {
            self.0.path().join("control")
        }
    }

    fn state(term: u32) -> Control {
        Control {
            term,
            vote: 2 << 32 | 2,
            node: 1,
            durable: Position(640),
            clean: true,
            cut: term.is_multiple_of(2),
            durability: Durability::Disk,
            session: SessionId(*b"2611220007"),
            members: [MemberRecord { host: 3, incarnation: term, roles: 1 }; MEMBERS_MAX],
            members_index: 7,
            ..Control::default()
        }
    }

    fn stored(path: &Path, terms: std::ops::RangeInclusive<u32>) {
        let mut control = ControlFile::open(path).unwrap();
        for term in terms {
            control.store(state(term)).unwrap();
        }
    }

    fn flip_bit(path: &Path, bit: usize) {
        let mut bytes = fs::read(path).unwrap();
        bytes[bit / 8] ^= 1 << (bit % 8);
        fs::write(path, bytes).unwrap();
    }

    #[test]
    fn a_new_file_has_no_state_and_an_old_one_has_the_last() {
        let scratch = Scratch::new();
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), None);
        assert!(!scratch.file().exists());
        stored(&scratch.file(), 1..=5);
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), Some(&state(5)));
        stored(&scratch.file(), 6..=6);
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), Some(&state(6)));
    }

    #[test]
    fn a_failed_sync_is_recorded_apart_from_the_state() {
        let scratch = Scratch::new();
        let mut control = ControlFile::open(&scratch.file()).unwrap();
        let failed = FailedSyncs { commands: true, events: false };
        control.note_failed_syncs(failed).unwrap();
        assert!(!scratch.file().exists(), "without a state no file is written");
        control.store(state(1)).unwrap();
        control.store(state(2)).unwrap();
        drop(control);
        let mut control = ControlFile::open(&scratch.file()).unwrap();
        assert_eq!((control.failed_syncs(), control.state()), (failed, Some(&state(2))));
        control.note_failed_syncs(FailedSyncs { events: true, ..failed }).unwrap();
        control.note_failed_syncs(FailedSyncs { events: true, ..FailedSyncs::default() }).unwrap();
        drop(control);
        let control = ControlFile::open(&scratch.file()).unwrap();
        assert_eq!(control.failed_syncs(), FailedSyncs { commands: false, events: true });
        assert_eq!(control.state(), Some(&state(2)));
    }

    #[test]
    fn a_damaged_slot_leaves_the_previous_state() {
        let scratch = Scratch::new();
        stored(&scratch.file(), 1..=4);
        // Generation 4 is in the first slot.
        for bit in 0..size_of::<Slot>() * 8 {
            flip_bit(&scratch.file(), bit);
            assert_eq!(Control::read(&scratch.file()).unwrap(), state(3), "bit {bit}");
            flip_bit(&scratch.file(), bit);
        }
        flip_bit(&scratch.file(), 200);
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), Some(&state(3)));
        stored(&scratch.file(), 5..=5);
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), Some(&state(5)));
    }

    #[test]
    fn a_damaged_slot_never_brings_back_a_state_that_calls_the_log_whole() {
        let journal = Some(JournalId::random());
        let journaling = Control { clean: false, journal, ..state(2) };
        let in_memory = Control { durability: Durability::Memory, ..journaling };
        for states in [[state(1), journaling], [journaling, in_memory]] {
            for slot in 0..2 {
                let scratch = Scratch::new();
                let mut control = ControlFile::open(&scratch.file()).unwrap();
                for state in states {
                    control.store(state).unwrap();
                }
                flip_bit(&scratch.file(), slot * SLOT_BYTES * 8 + 200);
                assert_eq!(Control::read(&scratch.file()).unwrap(), states[1]);
            }
        }
    }

    #[test]
    fn a_journal_takes_the_place_of_the_flag_that_earlier_releases_trust() {
        let journaling = Control { clean: false, journal: Some(JournalId::random()), ..state(1) };
        let slot = Slot::new(1, &journaling, FailedSyncs::default());
        assert_eq!(slot.flags & (DISK | JOURNAL), JOURNAL);
        assert_eq!(slot.control().counting_journal(), journaling.journal);
        let void = Control { durability: Durability::Memory, ..journaling };
        let slot = Slot::new(1, &void, FailedSyncs::default());
        assert_eq!((slot.flags & (DISK | JOURNAL), slot.control().counting_journal()), (0, None));
    }

    #[test]
    fn a_file_with_two_damaged_slots_is_reported_and_not_changed() {
        let scratch = Scratch::new();
        stored(&scratch.file(), 1..=2);
        flip_bit(&scratch.file(), 0);
        flip_bit(&scratch.file(), SLOT_BYTES * 8);
        let before = fs::read(scratch.file()).unwrap();
        let error = ControlFile::open(&scratch.file()).unwrap_err();
        assert!(matches!(&error, ControlError::Damaged { path } if *path == scratch.file()));
        assert_eq!(fs::read(scratch.file()).unwrap(), before);
        fs::write(scratch.file(), b"").unwrap();
        assert_matches!(ControlFile::open(&scratch.file()), Err(ControlError::Damaged { .. }));
    }

    #[test]
    fn a_partly_written_slot_leaves_the_previous_state() {
        let scratch = Scratch::new();
        stored(&scratch.file(), 1..=3);
        let before = fs::read(scratch.file()).unwrap();
        stored(&scratch.file(), 4..=4);
        let behind = fs::read(scratch.file()).unwrap();
        // Generation 4 goes to the first slot.
        for written in 0..=SLOT_BYTES {
            let torn = [&behind[..written], &before[written..]].concat();
            fs::write(scratch.file(), torn).unwrap();
            let found = Control::read(&scratch.file()).unwrap();
            let term = if written < size_of::<Slot>() { 3 } else { 4 };
            assert_eq!(found, state(term), "{written} bytes written");
        }
    }

    #[test]
    fn a_control_file_in_use_can_be_read() {
        let scratch = Scratch::new();
        assert_matches!(Control::read(&scratch.file()), Err(ControlError::Io { .. }));
        let mut control = ControlFile::open(&scratch.file()).unwrap();
        control.store(state(1)).unwrap();
        control.store(state(2)).unwrap();
        assert_eq!(Control::read(&scratch.file()).unwrap(), state(2));
    }

    #[test]
    fn a_file_without_its_second_slot_still_has_the_first() {
        let scratch = Scratch::new();
        stored(&scratch.file(), 1..=2);
        fs::write(scratch.file(), &fs::read(scratch.file()).unwrap()[..SLOT_BYTES]).unwrap();
        assert_eq!(ControlFile::open(&scratch.file()).unwrap().state(), Some(&state(2)));
    }

    #[test]
    fn a_control_file_in_memory_is_refused() {
        let path = Path::new("/dev/shm/rialto-control-test/control");
        let error = ControlFile::open(path).unwrap_err();
        let _ = fs::remove_dir(path.parent().unwrap());
        assert_matches!(error, ControlError::Volatile { .. });
    }
}
