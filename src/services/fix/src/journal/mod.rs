//! A session's message store: both sequence numbers, every outbound message, and the last reported
//! event. All three are written in one record, so they are consistent after any restart.
//!
//! It keeps the current trading day's messages, and older ones until the broker has implicitly
//! acknowledged them. So the journal of a session that is never reset stays about one day long.

mod records;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use async_trait::async_trait;
use ironfix_core::error::StoreError;
use ironfix_core::message::MsgType;
use ironfix_store::{MessageStore, StoredMessage};

use self::records::{Day, Kind, Numbers, Records, Recovered};
use crate::Failure;
use crate::counters::COUNTS;
use crate::session_state::{Progress, SessionState};

/// The FIX engine's `MessageStore` for one session.
pub(crate) struct Journal {
    state: Mutex<State>,
    session_state: Arc<Mutex<SessionState>>,
    /// If messages of earlier days exceed this size, the session is logged out when a day begins,
    /// so that the next logon acknowledges them.
    earlier_days_bytes_max: u64,
}

struct State {
    records: Records,
    next_sender: u64,
    next_target: u64,
    is_reset_owed: bool,
    day: Day,
    /// The `MsgSeqNum` and time of the Logon response; cleared by a `ResendRequest`.
    logon: Option<(u64, Instant)>,
    /// The broker has received all messages below this `MsgSeqNum`.
    acknowledged: u64,
}

/// A broker that finds a gap at logon sends a `ResendRequest` at once. If none arrives within this
/// time, all messages before the Logon count as acknowledged.
const RESEND_GRACE: Duration = Duration::from_secs(10);

impl Journal {
    /// Opens or creates the journal at `path`. Also returns whether it existed.
    pub(crate) fn open(
        path: &Path,
        session_state: Arc<Mutex<SessionState>>,
        earlier_days_bytes_max: u64,
    ) -> Result<(Self, bool), Failure> {
        let existed = path.exists();
        let (records, recovered) = Records::open(path)
            .map_err(|error| Failure::File { path: path.to_owned(), why: error.to_string() })?;
        let Recovered { numbers: Numbers { next, progress }, is_reset_owed, day } = recovered;
        lock(&session_state).resume(progress);
        let state = State {
            records,
            next_sender: next,
            next_target: progress.answered_seq_num + 1,
            is_reset_owed,
            day,
            logon: None,
            acknowledged: 0,
        };
        Ok((Self { state: Mutex::new(state), session_state, earlier_days_bytes_max }, existed))
    }

    /// Persists the current sequence numbers, so that a restart causes no needless resends.
    pub(crate) fn checkpoint(&self) -> io::Result<()> {
        let progress = lock(&self.session_state).progress();
        self.state().checkpoint(progress)
    }

    /// Records the start of a trading day. Returns whether the broker should log on again, to
    /// acknowledge the messages of earlier days.
    pub(crate) fn begin_day(&self, event: u64) -> io::Result<bool> {
        let progress = lock(&self.session_state).progress();
        let mut state = self.state();
        if event <= state.day.event {
            return Ok(false);
        }
        state.day = Day { event, first: state.next_sender };
        let numbers = Numbers { next: state.next_sender, progress };
        state.records.begin_day(event, numbers)?;
        state.trim(progress)?;
        let first = state.day.first;
        Ok(state.records.bytes_before(first) > self.earlier_days_bytes_max)
    }

    /// Handles an inbound message of this type, which may acknowledge earlier messages.
    pub(crate) fn on_inbound(&self, kind: &MsgType) -> io::Result<()> {
        {
            let mut state = self.state();
            if matches!(kind, MsgType::Logon | MsgType::ResendRequest) {
                state.logon = None;
            }
            let expired = state.logon.take_if(|(_, since)| since.elapsed() > RESEND_GRACE);
            let Some((first, _)) = expired else { return Ok(()) };
            state.acknowledged = first;
        }
        let progress = lock(&self.session_state).progress();
        self.state().trim(progress)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

/// Locks a mutex, ignoring poisoning: the data stay consistent even if a holder panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl State {
    fn recovered(&self, progress: Progress) -> Recovered {
        let numbers = Numbers { next: self.next_sender, progress };
        Recovered { numbers, is_reset_owed: self.is_reset_owed, day: self.day }
    }

    fn checkpoint(&mut self, progress: Progress) -> io::Result<()> {
        let kind = if self.is_reset_owed { Kind::ResetOwed } else { Kind::Numbers };
        self.records.append_checkpoint(kind, Numbers { next: self.next_sender, progress })
    }

    /// Removes the acknowledged messages of earlier days.
    fn trim(&mut self, progress: Progress) -> io::Result<()> {
        let recovered = self.recovered(progress);
        self.records.trim(self.acknowledged.min(self.day.first), recovered)
    }
}

fn failed(seq_num: u64) -> impl Fn(io::Error) -> StoreError {
    move |error| StoreError::StoreFailed { seq_num, reason: error.to_string() }
}

#[async_trait]
impl MessageStore for Journal {
    /// The FIX engine calls [`Journal::file_outbound`] instead.
    async fn store(&self, seq_num: u64, kind: &MsgType, frame: &[u8]) -> Result<(), StoreError> {
        self.file_outbound(seq_num, kind, frame, seq_num + 1).await
    }

    async fn file_outbound(
        &self,
        seq_num: u64,
        kind: &MsgType,
        frame: &[u8],
        next_sender: u64,
    ) -> Result<(), StoreError> {
        // The session state is unlocked during the write, because the log follower needs it. This
        // is safe because only this session journals its reports.
        let (is_report, progress) = lock(&self.session_state).progress_after(kind.as_str(), frame);
        let mut state = self.state();
        let numbers = Numbers { next: next_sender, progress };
        state.records.append_message(kind, frame, numbers).map_err(failed(seq_num))?;
        state.next_sender = next_sender;
        if *kind == MsgType::Logon {
            state.logon = Some((seq_num, Instant::now()));
        }
        drop(state);
        COUNTS.send(kind.as_str());
        if is_report {
            lock(&self.session_state).mark_journaled(progress.reported_event);
        }
        Ok(())
    }

    async fn get_range(&self, begin: u64, end: u64) -> Result<Vec<StoredMessage>, StoreError> {
        let last = if end == 0 { u64::MAX } else { end };
        if begin == 0 || begin > last {
            return Err(StoreError::InvalidRange { begin, end });
        }
        let messages = self.get_page(begin, last, usize::MAX).await?;
        if messages.is_empty() {
            return Err(StoreError::RangeNotAvailable { begin, end });
        }
        Ok(messages)
    }

    async fn get_page(
        &self,
        begin: u64,
        end: u64,
        limit: usize,
    ) -> Result<Vec<StoredMessage>, StoreError> {
        let messages = self.state().records.messages(begin, end, limit).map_err(|error| {
            StoreError::RetrieveFailed { seq_num: begin, reason: error.to_string() }
        })?;
        // The FIX engine reads only for a `ResendRequest`, and gap-fills administrative messages.
        COUNTS
            .repeated
            .add(messages.iter().filter(|message| !message.msg_type().is_admin()).count());
        Ok(messages)
    }

    fn next_sender_seq(&self) -> u64 {
        self.state().next_sender
    }

    fn next_target_seq(&self) -> u64 {
        self.state().next_target
    }

    async fn set_next_sender_seq(&self, seq_num: u64) -> Result<(), StoreError> {
        let progress = lock(&self.session_state).progress();
        let mut state = self.state();
        state.next_sender = seq_num;
        state.checkpoint(progress).map_err(failed(seq_num))
    }

    /// Not persisted: each outbound record has the last inbound message that is answered, and after
    /// a restart the gateway requests a resend of all later ones.
    async fn set_next_target_seq(&self, seq_num: u64) -> Result<(), StoreError> {
        self.state().next_target = seq_num;
        Ok(())
    }

    async fn reset(&self) -> Result<(), StoreError> {
        self.reset_to(1, 1).await
    }

    async fn reset_to(&self, next_sender: u64, next_target: u64) -> Result<(), StoreError> {
        let mut session_state = lock(&self.session_state);
        session_state.reset_seq_nums();
        session_state.mark_processed(next_target - 1);
        let progress = session_state.progress();
        let mut state = self.state();
        (state.next_sender, state.next_target) = (next_sender, next_target);
        state.day.first = next_sender;
        (state.logon, state.acknowledged) = (None, 0);
        let recovered = state.recovered(progress);
        state.records.reset(recovered).map_err(failed(next_sender))
    }

    fn reset_owed(&self) -> bool {
        self.state().is_reset_owed
    }

    async fn set_reset_owed(&self, owed: bool) -> Result<(), StoreError> {
        let progress = lock(&self.session_state).progress();
        let mut state = self.state();
        state.is_reset_owed = owed;
        let seq_num = state.next_sender;
        state.checkpoint(progress).map_err(failed(seq_num))
    }

    /// Never reports a loss between engine and application: [`Journal::refresh`] recovers those.
    fn app_watermark(&self) -> u64 {
        self.state().next_target - 1
    }

    async fn set_app_watermark(&self, seq_num: u64) -> Result<(), StoreError> {
        lock(&self.session_state).mark_processed(seq_num);
        Ok(())
    }

    fn creation_time(&self) -> SystemTime {
        self.state().records.created().unwrap_or(SystemTime::UNIX_EPOCH)
    }

    /// Called before each logon. Rewinds the expected `MsgSeqNum`, so that the engine requests the
    /// messages that it had received but not delivered when the last connection ended.
    async fn refresh(&self) -> Result<(), StoreError> {
        let last_processed = lock(&self.session_state).last_processed();
        let mut state = self.state();
        state.next_target = state.next_target.min(last_processed + 1);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const EARLIER_DAYS_BYTES_MAX: u64 = 5_000_000;

    fn open(directory: &TempDir) -> (Journal, bool, Arc<Mutex<SessionState>>) {
        let session_state = Arc::default();
        let path = directory.path().join("ALFA.journal");
        let (journal, existed) =
            Journal::open(&path, Arc::clone(&session_state), EARLIER_DAYS_BYTES_MAX).unwrap();
        (journal, existed, session_state)
    }

    async fn store(journal: &Journal, seq_num: u64) {
        let frame = format!("frame {seq_num}");
        let kind = MsgType::Heartbeat;
        journal.file_outbound(seq_num, &kind, frame.as_bytes(), seq_num + 1).await.unwrap();
    }

    async fn numbers(journal: &Journal) -> Vec<u64> {
        let messages = journal.get_page(1, 100, 100).await.unwrap();
        let is_intact = |message: &StoredMessage| {
            message.payload()[..] == *format!("frame {}", message.seq_num()).as_bytes()
        };
        assert!(messages.iter().all(is_intact));
        messages.iter().map(StoredMessage::seq_num).collect()
    }

    #[tokio::test]
    async fn a_reopened_journal_resumes_its_sequence_numbers() {
        let directory = TempDir::new().unwrap();
        let (journal, existed, _) = open(&directory);
        assert!(!existed);
        store(&journal, 1).await;
        journal.set_next_target_seq(9).await.unwrap();
        journal.set_app_watermark(7).await.unwrap();
        store(&journal, 2).await;
        // The journal is locked against a second gateway.
        let path = directory.path().join("ALFA.journal");
        assert!(Journal::open(&path, Arc::default(), EARLIER_DAYS_BYTES_MAX).is_err());
        drop(journal);

        let (journal, existed, session_state) = open(&directory);
        assert!(existed);
        assert_eq!((journal.next_sender_seq(), journal.next_target_seq()), (3, 8));
        assert_eq!(
            lock(&session_state).progress(),
            Progress { answered_seq_num: 7, reported_event: 0 }
        );
        assert_eq!(numbers(&journal).await, [1, 2]);
        journal.set_reset_owed(true).await.unwrap();
        journal.reset_to(1, 1).await.unwrap();
        assert!(numbers(&journal).await.is_empty());
        store(&journal, 1).await;
        drop(journal);
        let (journal, _, _) = open(&directory);
        assert_eq!((journal.next_sender_seq(), journal.next_target_seq()), (2, 1));
        assert_eq!(numbers(&journal).await, [1]);
    }

    #[tokio::test]
    async fn a_torn_record_is_truncated() {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.journal");
        let (journal, ..) = open(&directory);
        for seq_num in 1..=3 {
            store(&journal, seq_num).await;
        }
        drop(journal);
        let whole = std::fs::read(&path).unwrap();
        for cut in 1..whole.len() / 3 {
            std::fs::write(&path, &whole[..whole.len() - cut]).unwrap();
            let (journal, ..) = open(&directory);
            assert_eq!((journal.next_sender_seq(), numbers(&journal).await), (3, vec![1, 2]));
            store(&journal, 3).await;
            assert_eq!(numbers(&journal).await, [1, 2, 3]);
        }
    }

    #[tokio::test]
    async fn acknowledged_messages_of_earlier_days_are_removed() {
        const MESSAGES: u64 = 3_000;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("ALFA.journal");
        let size = || std::fs::metadata(&path).unwrap().len();
        let (journal, ..) = open(&directory);
        let long = "x".repeat(1_000);
        let fill_day = async |first: u64| {
            for seq_num in first..first + MESSAGES {
                let kind = MsgType::ExecutionReport;
                let frame = format!("{seq_num} {long}");
                journal.file_outbound(seq_num, &kind, frame.as_bytes(), seq_num + 1).await.unwrap();
            }
        };
        assert!(!journal.begin_day(7).unwrap());
        fill_day(1).await;
        let next = MESSAGES + 1;
        assert!(!journal.begin_day(8).unwrap() && !journal.begin_day(8).unwrap());
        fill_day(next).await;
        let numbers = async |journal: &Journal, begin| {
            let page = journal.get_page(begin, u64::MAX, 3).await.unwrap();
            page.iter().map(StoredMessage::seq_num).collect::<Vec<_>>()
        };
        assert_eq!(numbers(&journal, next - 1).await, [next - 1, next, next + 1]);
        // The broker has acknowledged only a part of the earlier days.
        let (size_before, first) = (size(), next + 100);
        assert!(size_before > EARLIER_DAYS_BYTES_MAX && journal.begin_day(9).unwrap());
        journal.state().acknowledged = first;
        assert!(!journal.begin_day(10).unwrap());
        assert!(size() < size_before * 6 / 10);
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
