//! The journal of a session: the numbers of both sides, every message that was sent, and how far
//! the broker and the event log agree. All three are in one record, so they agree after any
//! restart.
//!
//! It keeps the messages of the trading day, and older ones until the broker has shown that he has
//! them: so a session that is never reset takes no more room than a day.

mod records;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use async_trait::async_trait;
use ironfix_core::error::StoreError;
use ironfix_core::message::MsgType;
use ironfix_store::{MessageStore, StoredMessage};

use self::records::{Day, Found, Kind, Numbers, Records};
use crate::Failure;
use crate::counters::COUNTS;
use crate::session_state::{Dealings, Progress};

/// The store of a session for the FIX engine.
pub(crate) struct Journal {
    state: Mutex<State>,
    dealings: Arc<Mutex<Dealings>>,
    /// A session whose messages of earlier days take more than this ends with the day, so that the
    /// next logon shows that the broker has them.
    long_bytes: u64,
}

struct State {
    records: Records,
    next_sender: u64,
    next_target: u64,
    is_reset_owed: bool,
    day: Day,
    /// The number and the time of the answer to the broker's logon, until he has asked for older
    /// messages.
    logon: Option<(u64, Instant)>,
    /// The broker has all messages before this one.
    has: u64,
}

/// A broker who misses messages when he logs on asks for them at once. One who has asked for none
/// so long after his logon misses none.
const SETTLED: Duration = Duration::from_secs(10);

impl Journal {
    /// Opens the journal at `path`, or creates it. Returns whether it was there.
    pub(crate) fn open(
        path: &Path,
        dealings: Arc<Mutex<Dealings>>,
        long_bytes: u64,
    ) -> Result<(Self, bool), Failure> {
        let is_known = path.exists();
        let (records, found) = Records::open(path)
            .map_err(|error| Failure::File { path: path.to_owned(), why: error.to_string() })?;
        let Found { numbers: Numbers { next, progress }, is_reset_owed, day } = found;
        lock(&dealings).resume(progress);
        let state = State {
            records,
            next_sender: next,
            next_target: progress.done + 1,
            is_reset_owed,
            day,
            logon: None,
            has: 0,
        };
        Ok((Self { state: Mutex::new(state), dealings, long_bytes }, is_known))
    }

    /// Notes the numbers as they are, so that after a restart neither side asks for what it has.
    pub(crate) fn note(&self) -> io::Result<()> {
        let progress = lock(&self.dealings).progress();
        self.state().note(progress)
    }

    /// Notes that an event has begun a trading day. Returns whether the broker should log on again,
    /// to show that he has the messages of the days before.
    pub(crate) fn begin_day(&self, event: u64) -> io::Result<bool> {
        let progress = lock(&self.dealings).progress();
        let mut state = self.state();
        if event <= state.day.event {
            return Ok(false);
        }
        state.day = Day { event, first: state.next_sender };
        let numbers = Numbers { next: state.next_sender, progress };
        state.records.begin_day(event, numbers)?;
        state.trim(progress)?;
        let first = state.day.first;
        Ok(state.records.bytes_before(first) > self.long_bytes)
    }

    /// The broker has sent a message of this type, which may show what he has.
    pub(crate) fn hear(&self, kind: &MsgType) -> io::Result<()> {
        {
            let mut state = self.state();
            if matches!(kind, MsgType::Logon | MsgType::ResendRequest) {
                state.logon = None;
            }
            let settled = state.logon.take_if(|(_, since)| since.elapsed() > SETTLED);
            let Some((first, _)) = settled else { return Ok(()) };
            state.has = first;
        }
        let progress = lock(&self.dealings).progress();
        self.state().trim(progress)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

/// Takes a lock. Its data are whole even if a thread has panicked while it had it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl State {
    fn found(&self, progress: Progress) -> Found {
        let numbers = Numbers { next: self.next_sender, progress };
        Found { numbers, is_reset_owed: self.is_reset_owed, day: self.day }
    }

    fn note(&mut self, progress: Progress) -> io::Result<()> {
        let kind = if self.is_reset_owed { Kind::ResetOwed } else { Kind::Numbers };
        self.records.note(kind, Numbers { next: self.next_sender, progress })
    }

    /// Removes what the broker has of earlier days.
    fn trim(&mut self, progress: Progress) -> io::Result<()> {
        let found = self.found(progress);
        self.records.trim(self.has.min(self.day.first), found)
    }
}

fn failed(number: u64) -> impl Fn(io::Error) -> StoreError {
    move |error| StoreError::StoreFailed { seq_num: number, reason: error.to_string() }
}

#[async_trait]
impl MessageStore for Journal {
    /// The engine files with [`Journal::file_outbound`].
    async fn store(&self, number: u64, kind: &MsgType, frame: &[u8]) -> Result<(), StoreError> {
        self.file_outbound(number, kind, frame, number + 1).await
    }

    async fn file_outbound(
        &self,
        number: u64,
        kind: &MsgType,
        frame: &[u8],
        next_sender: u64,
    ) -> Result<(), StoreError> {
        // The log is followed by whoever has the dealings, so they are free while this writes. Only
        // this session files its reports.
        let (tells, progress) = lock(&self.dealings).filing(kind.as_str(), frame);
        let mut state = self.state();
        let numbers = Numbers { next: next_sender, progress };
        state.records.file(kind, frame, numbers).map_err(failed(number))?;
        state.next_sender = next_sender;
        if *kind == MsgType::Logon {
            state.logon = Some((number, Instant::now()));
        }
        drop(state);
        COUNTS.send(kind.as_str());
        if tells {
            lock(&self.dealings).filed(progress.told);
        }
        Ok(())
    }

    async fn get_range(&self, begin: u64, end: u64) -> Result<Vec<StoredMessage>, StoreError> {
        let last = if end == 0 { u64::MAX } else { end };
        if begin == 0 || begin > last {
            return Err(StoreError::InvalidRange { begin, end });
        }
        let found = self.get_page(begin, last, usize::MAX).await?;
        if found.is_empty() {
            return Err(StoreError::RangeNotAvailable { begin, end });
        }
        Ok(found)
    }

    async fn get_page(
        &self,
        begin: u64,
        end: u64,
        limit: usize,
    ) -> Result<Vec<StoredMessage>, StoreError> {
        let found = self.state().records.messages(begin, end, limit).map_err(|error| {
            StoreError::RetrieveFailed { seq_num: begin, reason: error.to_string() }
        })?;
        // The engine reads only what a broker has asked for. It leaves out what is of the session.
        COUNTS.repeated.add(found.iter().filter(|found| !found.msg_type().is_admin()).count());
        Ok(found)
    }

    fn next_sender_seq(&self) -> u64 {
        self.state().next_sender
    }

    fn next_target_seq(&self) -> u64 {
        self.state().next_target
    }

    async fn set_next_sender_seq(&self, number: u64) -> Result<(), StoreError> {
        let progress = lock(&self.dealings).progress();
        let mut state = self.state();
        state.next_sender = number;
        state.note(progress).map_err(failed(number))
    }

    /// Is not written: the next message to the broker has how far his own are answered, and after a
    /// restart he is asked for all behind that.
    async fn set_next_target_seq(&self, number: u64) -> Result<(), StoreError> {
        self.state().next_target = number;
        Ok(())
    }

    async fn reset(&self) -> Result<(), StoreError> {
        self.reset_to(1, 1).await
    }

    async fn reset_to(&self, next_sender: u64, next_target: u64) -> Result<(), StoreError> {
        let mut dealings = lock(&self.dealings);
        dealings.renumber();
        dealings.hear(next_target - 1);
        let progress = dealings.progress();
        let mut state = self.state();
        (state.next_sender, state.next_target) = (next_sender, next_target);
        state.day.first = next_sender;
        (state.logon, state.has) = (None, 0);
        let found = state.found(progress);
        state.records.reset(found).map_err(failed(next_sender))
    }

    fn reset_owed(&self) -> bool {
        self.state().is_reset_owed
    }

    async fn set_reset_owed(&self, owed: bool) -> Result<(), StoreError> {
        let progress = lock(&self.dealings).progress();
        let mut state = self.state();
        state.is_reset_owed = owed;
        let number = state.next_sender;
        state.note(progress).map_err(failed(number))
    }

    /// Nothing is ever lost on the way to the gateway: see [`Journal::refresh`].
    fn app_watermark(&self) -> u64 {
        self.state().next_target - 1
    }

    async fn set_app_watermark(&self, number: u64) -> Result<(), StoreError> {
        lock(&self.dealings).hear(number);
        Ok(())
    }

    fn creation_time(&self) -> SystemTime {
        self.state().records.created().unwrap_or(SystemTime::UNIX_EPOCH)
    }

    /// Before each logon: has the engine ask for the messages that it had received and not yet
    /// given to the gateway when the last connection ended.
    async fn refresh(&self) -> Result<(), StoreError> {
        let heard = lock(&self.dealings).heard();
        let mut state = self.state();
        state.next_target = state.next_target.min(heard + 1);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const LONG: u64 = 5_000_000;

    fn open(directory: &TempDir) -> (Journal, bool, Arc<Mutex<Dealings>>) {
        let dealings = Arc::default();
        let path = directory.path().join("ALFA.journal");
        let (journal, is_known) = Journal::open(&path, Arc::clone(&dealings), LONG).unwrap();
        (journal, is_known, dealings)
    }

    async fn file(journal: &Journal, number: u64) {
        let frame = format!("frame {number}");
        let kind = MsgType::Heartbeat;
        journal.file_outbound(number, &kind, frame.as_bytes(), number + 1).await.unwrap();
    }

    async fn numbers(journal: &Journal) -> Vec<u64> {
        let messages = journal.get_page(1, 100, 100).await.unwrap();
        let is_whole = |message: &StoredMessage| {
            message.payload()[..] == *format!("frame {}", message.seq_num()).as_bytes()
        };
        assert!(messages.iter().all(is_whole));
        messages.iter().map(StoredMessage::seq_num).collect()
    }

    #[tokio::test]
    async fn a_journal_continues_where_it_ended() {
        let directory = TempDir::new().unwrap();
        let (journal, is_known, _) = open(&directory);
        assert!(!is_known);
        file(&journal, 1).await;
        journal.set_next_target_seq(9).await.unwrap();
        journal.set_app_watermark(7).await.unwrap();
        file(&journal, 2).await;
        // Another program cannot have it at the same time.
        let path = directory.path().join("ALFA.journal");
        assert!(Journal::open(&path, Arc::default(), LONG).is_err());
        drop(journal);

        let (journal, is_known, dealings) = open(&directory);
        assert!(is_known);
        assert_eq!((journal.next_sender_seq(), journal.next_target_seq()), (3, 8));
        assert_eq!(lock(&dealings).progress(), Progress { done: 7, told: 0 });
        assert_eq!(numbers(&journal).await, [1, 2]);
        journal.set_reset_owed(true).await.unwrap();
        journal.reset_to(1, 1).await.unwrap();
        assert!(numbers(&journal).await.is_empty());
        file(&journal, 1).await;
        drop(journal);
        let (journal, _, _) = open(&directory);
        assert_eq!((journal.next_sender_seq(), journal.next_target_seq()), (2, 1));
        assert_eq!(numbers(&journal).await, [1]);
    }

    #[tokio::test]
    async fn half_a_record_is_cut_off() {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.journal");
        let (journal, ..) = open(&directory);
        for number in 1..=3 {
            file(&journal, number).await;
        }
        drop(journal);
        let whole = std::fs::read(&path).unwrap();
        for cut in 1..whole.len() / 3 {
            std::fs::write(&path, &whole[..whole.len() - cut]).unwrap();
            let (journal, ..) = open(&directory);
            assert_eq!((journal.next_sender_seq(), numbers(&journal).await), (3, vec![1, 2]));
            file(&journal, 3).await;
            assert_eq!(numbers(&journal).await, [1, 2, 3]);
        }
    }

    #[tokio::test]
    async fn messages_of_earlier_days_go_once_the_broker_has_them() {
        const MESSAGES: u64 = 3_000;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.journal");
        let size = || std::fs::metadata(&path).unwrap().len();
        let (journal, ..) = open(&directory);
        let long = "x".repeat(1_000);
        let fill = async |first: u64| {
            for number in first..first + MESSAGES {
                let kind = MsgType::ExecutionReport;
                let frame = format!("{number} {long}");
                journal.file_outbound(number, &kind, frame.as_bytes(), number + 1).await.unwrap();
            }
        };
        assert!(!journal.begin_day(7).unwrap());
        fill(1).await;
        let next = MESSAGES + 1;
        assert!(!journal.begin_day(8).unwrap() && !journal.begin_day(8).unwrap());
        fill(next).await;
        let numbers = async |journal: &Journal, begin| {
            let page = journal.get_page(begin, u64::MAX, 3).await.unwrap();
            page.iter().map(StoredMessage::seq_num).collect::<Vec<_>>()
        };
        assert_eq!(numbers(&journal, next - 1).await, [next - 1, next, next + 1]);
        // He does not have the last ones yet, and asks for them.
        let (had, first) = (size(), next + 100);
        assert!(had > LONG && journal.begin_day(9).unwrap());
        journal.state().has = first;
        assert!(!journal.begin_day(10).unwrap());
        assert!(size() < had * 6 / 10);
        assert_eq!(numbers(&journal, 1).await, [first, first + 1, first + 2]);
        assert_eq!(numbers(&journal, 2 * MESSAGES).await, [2 * MESSAGES]);
        assert_eq!(journal.next_sender_seq(), 2 * MESSAGES + 1);
        drop(journal);
        let (journal, ..) = open(&directory);
        assert_eq!(numbers(&journal, 1).await, [first, first + 1, first + 2]);
        assert_eq!(journal.next_sender_seq(), 2 * MESSAGES + 1);
        assert!(!journal.begin_day(10).unwrap());
        assert_eq!(journal.state().day.first, 2 * MESSAGES + 1);
    }
}
