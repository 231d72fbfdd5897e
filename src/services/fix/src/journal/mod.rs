//! A session's message store: both sequence numbers, the messages that can be resent, and the last
//! reported event. All three are written in one record, so they are consistent after any restart.
//!
//! It keeps the current trading day's messages, and older ones until the broker has implicitly
//! acknowledged them. So the journal of a session that is never reset stays about one day long.

mod loss;
mod records;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, io};

use ironfix_core::message::MsgType;
use jiff::Timestamp;
use rialto_event_store::checkpoint::FileId;
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use self::loss::Loss;
pub(crate) use self::records::OWNER_ONLY;
use self::records::{Condition, Day, Numbers, Records, Recovered};
use crate::Failure;
use crate::counters::COUNTS;
use crate::protocol::{Numbered, Store, StoredMessage, is_resent};
use crate::session_state::{Progress, SessionState};
use crate::takeover::Point;

pub(crate) struct Journal {
    path: PathBuf,
    /// Whether the file had any record when it was opened.
    existed: bool,
    /// `None` once the session is removed, so that another can open the file.
    ///
    /// It is locked before `session_state`, so that the numbers in successive records never fall:
    /// see the [lock order](crate::session).
    state: Mutex<Option<OpenJournal>>,
    session_state: Arc<Mutex<SessionState>>,
    /// If messages of earlier days exceed this size, the session is logged out when a day begins,
    /// so that the next logon acknowledges them.
    earlier_days_bytes_max: u64,
}

struct OpenJournal {
    records: Records,
    /// The next outbound `MsgSeqNum`.
    next: u64,
    is_reset_owed: bool,
    day: Day,
    loss: Loss,
    /// Cleared by a resend.
    logon: Option<SentLogon>,
    /// The broker has received all messages below this `MsgSeqNum`.
    acknowledged: u64,
    /// How far the gateway's checkpoint knows the rejects and mass cancels in this file.
    recalled: Option<Recalled>,
    /// Whether the session knows all of them, and so notes each further one itself.
    is_recalled: bool,
}

/// A journal's file, and the `MsgSeqNum` before which the session knows its answers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Recalled {
    file: FileId,
    next: u64,
}

/// The gateway's answer to a Logon.
struct SentLogon {
    seq_num: u64,
    sent: Instant,
}

/// Where the outbound sequence continues.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NextOut {
    pub(crate) seq_num: u64,
    /// Whether the next logon must reset both sequences.
    pub(crate) is_reset_owed: bool,
}

/// A broker that finds a gap at logon sends a `ResendRequest` at once. If none arrives within this
/// time, all messages before the Logon count as acknowledged.
const RESEND_GRACE: Duration = Duration::from_secs(10);

impl Journal {
    /// Opens or creates the journal at `path`. [`Journal::recover`] must follow.
    pub(crate) fn open(
        path: &Path,
        session_state: Arc<Mutex<SessionState>>,
        earlier_days_bytes_max: u64,
    ) -> Result<Self, Failure> {
        let existed = fs::metadata(path).is_ok_and(|file| file.len() > 0);
        let (records, recovered) = Records::open(path).map_err(failure(path))?;
        let Recovered { numbers: Numbers { next, progress }, is_reset_owed, day } = recovered;
        lock(&session_state).resume(progress);
        let loss = Loss::read(path)?;
        let state = OpenJournal {
            records,
            next,
            is_reset_owed,
            day,
            loss,
            logon: None,
            acknowledged: 0,
            recalled: None,
            is_recalled: false,
        };
        let state = Mutex::new(Some(state));
        Ok(Self { path: path.to_owned(), existed, state, session_state, earlier_days_bytes_max })
    }

    pub(crate) const fn existed(&self) -> bool {
        self.existed
    }

    /// Deals with what a crash or a faulty disk has left. `last_event` is the end of the log.
    /// `is_cache_lost` says that the journal may lack its last records without any sign.
    pub(crate) fn recover(&self, last_event: u64, is_cache_lost: bool) -> Result<(), Failure> {
        let condition = self.with(|state| Ok(state.records.condition))?;
        if let Condition::Damaged(offset) = condition {
            let reported_event = self.progress().reported_event;
            let notice = "The gateway's journal of this session was damaged, and reports that were \
                          under way may be missing. Request the status of your orders.";
            let kept = self.set_aside("damaged", reported_event, last_event, notice)?;
            tracing::error!(
                "{}: the record at byte {offset} is damaged; the file is kept as {}, and the \
                 broker must log on with ResetSeqNumFlag(141)",
                self.path.display(),
                kept.display()
            );
        } else if condition == Condition::Torn || is_cache_lost {
            self.change_loss(|loss| loss.poss_resend_through = last_event)?;
        }
        if condition == Condition::Torn {
            tracing::warn!("{}: the last record is incomplete, and is cut", self.path.display());
        }
        Ok(())
    }

    /// Keeps the file under a name with `cause`, which it returns, and begins a new one that
    /// demands a reset. The reports after `reported_event` follow the `notice`; those up to
    /// `last_event` are marked as possible resends.
    pub(crate) fn set_aside(
        &self,
        cause: &str,
        reported_event: u64,
        last_event: u64,
        notice: &str,
    ) -> Result<PathBuf, Failure> {
        self.change_loss(|loss| *loss = Loss::new(last_event, notice))?;
        let time = Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ");
        let kept = self.path.with_extension(format!("journal.{cause}-{time}"));
        // A link, so that a crash at any moment leaves a journal under the usual name.
        fs::hard_link(&self.path, &kept).map_err(failure(&kept))?;
        let progress = Progress { answered_seq_num: 0, reported_event };
        self.with(|state| state.reset(Day::default().event, progress, true))?;
        lock(&self.session_state).resume(progress);
        Ok(kept)
    }

    /// Prepares a new journal for a broker that may have had another: it cannot continue its
    /// numbers, and may have the reports up to `last_event`. An empty `notice` is not sent.
    pub(crate) fn begin_after_loss(&self, last_event: u64, notice: &str) -> Result<(), Failure> {
        self.change_loss(|loss| *loss = Loss::new(last_event, notice))?;
        Ok(self.with(|state| state.reset(state.day.event, self.progress(), true))?)
    }

    /// Begins an empty journal for a session that a venue's mark continues at `next_out`.
    /// `day` is the first event of the trading day. The broker may have the reports up to
    /// `poss_resend_through`.
    pub(crate) fn begin_anew(
        &self,
        next_out: NextOut,
        day: u64,
        poss_resend_through: u64,
    ) -> io::Result<()> {
        self.with(|state| {
            state.loss = Loss::new(poss_resend_through, "");
            state.loss.write(&self.path)?;
            let day = Day { event: day, first: next_out.seq_num };
            state.begin(day, self.progress(), next_out.is_reset_owed)
        })
    }

    /// Whether the file has only valid records.
    pub(crate) fn is_intact(&self) -> bool {
        self.with(|state| Ok(state.records.condition == Condition::Intact)).unwrap_or(false)
    }

    /// The point after the first stored message of today with at least this `MsgSeqNum`.
    pub(crate) fn point_from(&self, number: u64) -> io::Result<Option<Point>> {
        let numbers = self.with(|state| state.records.numbers_from(number.max(state.day.first)))?;
        Ok(numbers.map(|Numbers { next, progress }| Point::new(next, progress)))
    }

    /// Stores a text that the broker gets after its next logon.
    pub(crate) fn add_notice(&self, notice: &str) -> Result<(), Failure> {
        self.change_loss(|loss| notice.clone_into(&mut loss.notice))
    }

    /// The text of the `News` that the broker has yet to get, if any.
    pub(crate) fn notice(&self) -> Option<String> {
        self.with(|state| Ok(state.loss.notice.clone())).ok().filter(|notice| !notice.is_empty())
    }

    /// The last event whose report the broker may already have, although this journal lacks it.
    pub(crate) fn poss_resend_through(&self) -> u64 {
        self.with(|state| Ok(state.loss.poss_resend_through)).unwrap_or(0)
    }

    fn change_loss(&self, change: impl FnOnce(&mut Loss)) -> Result<(), Failure> {
        let changed = self.with(|state| {
            change(&mut state.loss);
            state.loss.write(&self.path)
        });
        changed.map_err(failure(&self.path))
    }

    pub(crate) fn next_out(&self) -> io::Result<NextOut> {
        self.with(|state| Ok(NextOut { seq_num: state.next, is_reset_owed: state.is_reset_owed }))
    }

    /// Persists the current sequence numbers, so that a restart causes no needless resends.
    pub(crate) fn save_numbers(&self) -> io::Result<()> {
        self.with(|state| {
            let numbers = Numbers { next: state.next, progress: self.progress() };
            state.records.add_numbers(numbers, state.is_reset_owed);
            state.records.commit()
        })
    }

    /// Records the start of a trading day. Returns whether the broker should log on again, to
    /// acknowledge the messages of earlier days.
    pub(crate) fn begin_day(&self, event: u64) -> io::Result<bool> {
        self.with(|state| {
            if event <= state.day.event {
                return Ok(false);
            }
            state.day = Day { event, first: state.next };
            let numbers = Numbers { next: state.next, progress: self.progress() };
            state.records.add_day(event, numbers);
            state.records.add_numbers(numbers, state.is_reset_owed);
            state.records.commit()?;
            state.trim(numbers.progress)?;
            Ok(state.records.bytes_before(state.day.first) > self.earlier_days_bytes_max)
        })
    }

    /// Call it after inbound messages were handled: they may acknowledge earlier messages.
    pub(crate) fn on_inbound(&self, now: Instant) -> io::Result<()> {
        self.with(|state| {
            let expired = state.logon.take_if(|logon| logon.sent + RESEND_GRACE < now);
            let Some(logon) = expired else { return Ok(()) };
            state.acknowledged = logon.seq_num;
            state.trim(self.progress())
        })
    }

    /// Calls `each` with the stored messages of the current trading day that no checkpoint covers.
    pub(crate) fn recall(&self, mut each: impl FnMut(&[u8])) -> io::Result<()> {
        self.with(|state| {
            let known = state.recalled.filter(|recalled| recalled.file == state.records.id());
            state.is_recalled = true;
            let first = known.map_or(0, |recalled| recalled.next).max(state.day.first);
            state.records.for_each(first..u64::MAX, |_, _, message| {
                each(message);
                true
            })
        })
    }

    /// Saves the journal's index, and returns what a checkpoint must store of the journal.
    pub(crate) fn save_recall_position(&self) -> Option<Recalled> {
        let mut state = lock(&self.state);
        let OpenJournal { records, next, day, recalled, is_recalled, .. } = state.as_mut()?;
        records.save_index(*day);
        if *is_recalled { Some(Recalled { file: records.id(), next: *next }) } else { *recalled }
    }

    pub(crate) fn set_recalled(&self, recalled: Option<Recalled>) {
        if let Some(state) = &mut *lock(&self.state) {
            state.recalled = recalled;
        }
    }

    /// Releases the file. Every later operation fails.
    pub(crate) fn close(&self) {
        *lock(&self.state) = None;
    }

    pub(crate) fn progress(&self) -> Progress {
        lock(&self.session_state).progress()
    }

    /// Runs `action` under the lock of the journal.
    fn with<T>(&self, action: impl FnOnce(&mut OpenJournal) -> io::Result<T>) -> io::Result<T> {
        action(lock(&self.state).as_mut().ok_or_else(|| io::Error::other("the journal is closed"))?)
    }

    fn log_error(&self, action: &str) -> impl FnOnce(&io::Error) {
        move |error| {
            tracing::error!("{}: cannot {action} the journal: {error}", self.path.display());
        }
    }
}

fn failure(path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |error| Failure::File { path: path.to_owned(), why: error.to_string() }
}

impl OpenJournal {
    /// Removes the acknowledged messages of earlier days.
    fn trim(&mut self, progress: Progress) -> io::Result<()> {
        let numbers = Numbers { next: self.next, progress };
        let recovered = Recovered { numbers, is_reset_owed: self.is_reset_owed, day: self.day };
        self.records.trim(self.acknowledged.min(self.day.first), recovered)
    }

    /// Begins an empty file, in the trading day of this first event.
    fn reset(&mut self, event: u64, progress: Progress, is_reset_owed: bool) -> io::Result<()> {
        self.begin(Day { event, first: 1 }, progress, is_reset_owed)
    }

    /// Begins an empty file at the first number of `day`.
    fn begin(&mut self, day: Day, progress: Progress, is_reset_owed: bool) -> io::Result<()> {
        let numbers = Numbers { next: day.first, progress };
        self.records.reset(Recovered { numbers, is_reset_owed, day })?;
        self.next = day.first;
        self.day = day;
        self.is_reset_owed = is_reset_owed;
        self.logon = None;
        self.acknowledged = 0;
        self.is_recalled = true;
        Ok(())
    }

    /// Writes the records of these messages at once. The recovery point moves from `before` to
    /// `after`; a record before the last claims only the reports up to its own.
    fn write_messages(
        &mut self,
        bytes: &[u8],
        messages: &[Numbered],
        before: Progress,
        after: Progress,
    ) -> io::Result<()> {
        let mut progress = before;
        let mut next = self.next;
        for (index, message) in messages.iter().enumerate() {
            assert!(message.number >= next, "no outbound number is used twice");
            next = message.number + 1;
            let is_last = index + 1 == messages.len();
            if is_last {
                progress = after;
            } else {
                progress.reported_event = progress.reported_event.max(message.event);
            }
            let numbers = Numbers { next, progress };
            let msg_type = message.msg_type.as_str();
            if is_resent(msg_type) {
                self.records.add_message(msg_type, &bytes[message.range.clone()], numbers);
            } else if is_last {
                self.records.add_numbers(numbers, self.is_reset_owed);
            }
        }
        self.records.commit()?;
        self.next = next;
        Ok(())
    }
}

impl Store for Journal {
    /// `messages` include all reports that the session state has handed out.
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()> {
        if messages.is_empty() {
            return Ok(());
        }
        let appended = self.with(|state| {
            let session_state = lock(&self.session_state);
            let before = session_state.progress();
            let after = session_state.progress_after_write();
            // The session state is unlocked during the write, because the log follower needs it.
            drop(session_state);
            state.write_messages(bytes, messages, before, after)?;
            lock(&self.session_state).mark_journaled(after.reported_event);
            for Numbered { number, msg_type, .. } in messages {
                COUNTS.send(msg_type.as_str());
                if *msg_type == MsgType::Logon {
                    state.logon = Some(SentLogon { seq_num: *number, sent: Instant::now() });
                } else if *msg_type == MsgType::News {
                    state.loss.notice.clear();
                    let _sent_again_after_a_restart = state.loss.write(&self.path);
                }
            }
            Ok(())
        });
        appended.inspect_err(self.log_error("write"))
    }

    fn read(&self, numbers: Range<u64>, bytes_max: usize) -> io::Result<Vec<StoredMessage>> {
        let mut page = Vec::new();
        let mut bytes = 0;
        let read = self.with(|state| {
            state.logon = None;
            // Journals of earlier releases also have the messages that are not resent.
            state.records.for_each(numbers, |number, msg_type, message| {
                if is_resent(msg_type) {
                    page.push(StoredMessage { number, frame: message.to_vec() });
                    bytes += message.len();
                }
                bytes < bytes_max
            })
        });
        read.inspect_err(self.log_error("read"))?;
        COUNTS.repeated.add(page.len());
        Ok(page)
    }

    fn reset(&self) -> io::Result<()> {
        let reset = self.with(|state| {
            let progress = Progress { answered_seq_num: 0, ..self.progress() };
            state.reset(state.day.event, progress, false)?;
            lock(&self.session_state).reset_seq_nums();
            Ok(())
        });
        reset.inspect_err(self.log_error("reset"))
    }
}
