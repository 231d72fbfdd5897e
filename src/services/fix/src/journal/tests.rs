//! A journal over restarts, crashes, damage and trading days.

use tempfile::TempDir;

use super::*;

const EARLIER_DAYS_BYTES_MAX: u64 = 5_000_000;
/// The end of the event log.
const LAST_EVENT: u64 = 900;

fn path(directory: &TempDir) -> PathBuf {
    directory.path().join("ALFA.journal")
}

fn open(directory: &TempDir) -> Journal {
    let journal = Journal::open(&path(directory), Arc::default(), EARLIER_DAYS_BYTES_MAX).unwrap();
    journal.recover(LAST_EVENT, false).unwrap();
    journal
}

fn next_out(journal: &Journal) -> (u64, bool) {
    let NextOut { seq_num, is_reset_owed } = journal.next_out().unwrap();
    (seq_num, is_reset_owed)
}

fn loss(journal: &Journal) -> (Option<String>, u64) {
    (journal.notice(), journal.poss_resend_through())
}

/// Appends messages of one type in one batch.
fn append(journal: &Journal, kind: &MsgType, numbers: Range<u64>, text: &str) -> io::Result<()> {
    let (mut bytes, mut messages) = (Vec::new(), Vec::new());
    for number in numbers {
        let start = bytes.len();
        bytes.extend(format!("{number} {text}").bytes());
        let range = start..bytes.len();
        messages.push(Numbered { number, msg_type: kind.clone(), range, event: 0 });
    }
    journal.append(&bytes, &messages)
}

fn report(journal: &Journal, numbers: Range<u64>) {
    append(journal, &MsgType::ExecutionReport, numbers, "").unwrap();
}

fn numbers(journal: &Journal, first: u64) -> Vec<u64> {
    let page = journal.read(first..u64::MAX, 3_000).unwrap();
    assert!(page.iter().all(|it| it.frame.starts_with(format!("{} ", it.number).as_bytes())));
    page.into_iter().map(|it| it.number).collect()
}

fn files(directory: &TempDir, part: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory.path()).unwrap().map(|file| file.unwrap().path());
    paths.filter(|path| path.file_name().unwrap().to_str().unwrap().contains(part)).collect()
}

#[test]
fn a_reopened_journal_resumes_its_sequence_numbers() {
    let directory = TempDir::new().unwrap();
    let journal = open(&directory);
    report(&journal, 1..3);
    lock(&journal.session_state).mark_processed(7);
    append(&journal, &MsgType::MarketDataIncrementalRefresh, 3..6, "").unwrap();
    // The journal is locked against a second gateway.
    assert!(Journal::open(&path(&directory), Arc::default(), EARLIER_DAYS_BYTES_MAX).is_err());
    journal.close();

    let journal = open(&directory);
    assert_eq!(next_out(&journal), (6, false));
    assert_eq!(journal.progress(), Progress { answered_seq_num: 7, reported_event: 0 });
    assert_eq!((numbers(&journal, 1), loss(&journal)), (vec![1, 2], (None, 0)));
    journal.reset().unwrap();
    assert!(numbers(&journal, 1).is_empty());
    report(&journal, 1..2);
    drop(journal);
    let journal = open(&directory);
    assert_eq!((next_out(&journal).0, journal.progress().answered_seq_num), (2, 0));
    assert_eq!(numbers(&journal, 1), [1]);
}

/// Release 0.1.1 wrote the file: a Logon, a report, market data, a report and a Logout.
#[test]
fn the_journal_of_a_release_is_continued() {
    let directory = TempDir::new().unwrap();
    let released = include_bytes!("../../tests/released/ALFA.journal");
    fs::write(path(&directory), released).unwrap();
    let journal = open(&directory);
    assert_eq!((next_out(&journal), loss(&journal)), ((6, false), (None, 0)));
    assert_eq!(journal.progress(), Progress { answered_seq_num: 5, reported_event: 61 });
    let page = journal.read(1..6, usize::MAX).unwrap();
    let ids = page.iter().map(|it| (it.number, crate::fields::value_of(&it.frame, 11)));
    assert_eq!(ids.collect::<Vec<_>>(), [(2, Some(&b"rests"[..])), (4, Some(b"stop"))]);
    report(&journal, 6..7);
    assert!(fs::read(path(&directory)).unwrap().starts_with(released));
}

#[test]
fn a_torn_record_is_cut_and_what_it_may_have_reported_is_marked() {
    let directory = TempDir::new().unwrap();
    report(&open(&directory), 1..4);
    let whole = fs::read(path(&directory)).unwrap();
    for cut in 1..whole.len() / 3 {
        // A crash of the host leaves the end out, or leaves zeros.
        let zeros = vec![0; cut % 2 * 100];
        fs::write(path(&directory), [&whole[..whole.len() - cut], &zeros].concat()).unwrap();
        let journal = open(&directory);
        assert_eq!((next_out(&journal), numbers(&journal, 1)), ((3, false), vec![1, 2]));
        assert_eq!(loss(&journal), (None, LAST_EVENT));
        report(&journal, 3..4);
        assert_eq!(fs::read(path(&directory)).unwrap(), whole);
    }
}

#[test]
fn a_damaged_journal_is_kept_and_the_broker_must_reset() {
    let directory = TempDir::new().unwrap();
    let journal = open(&directory);
    report(&journal, 1..3);
    let damageable = fs::read(path(&directory)).unwrap().len();
    lock(&journal.session_state).mark_journaled(77);
    report(&journal, 3..4);
    drop(journal);
    let whole = fs::read(path(&directory)).unwrap();
    // Every field of a record, its length too.
    for offset in damageable / 2..damageable {
        let mut damaged = whole.clone();
        damaged[offset] ^= 0x10;
        fs::write(path(&directory), &damaged).unwrap();
        drop(open(&directory));
        let [kept] = &files(&directory, "damaged")[..] else { panic!("{offset}") };
        assert_eq!(fs::read(kept).unwrap(), damaged);
        fs::remove_file(kept).unwrap();
    }
    // All of it survives restarts and new days, until the broker has reset and has the notice.
    open(&directory).begin_day(800).unwrap();
    let journal = open(&directory);
    assert_eq!(next_out(&journal), (1, true));
    assert_eq!(journal.progress(), Progress { answered_seq_num: 0, reported_event: 77 });
    assert!(matches!(loss(&journal), (Some(notice), LAST_EVENT) if notice.contains("damaged")));
    journal.reset().unwrap();
    append(&journal, &MsgType::News, 1..2, "").unwrap();
    drop(journal);
    let journal = open(&directory);
    assert_eq!((next_out(&journal), loss(&journal)), ((2, false), (None, LAST_EVENT)));
}

/// A journal with two reports, in whose first record `change` has been made under a valid checksum.
fn forged(change: impl FnOnce(&mut [u8])) -> TempDir {
    let directory = TempDir::new().unwrap();
    report(&open(&directory), 1..3);
    let mut bytes = fs::read(path(&directory)).unwrap();
    let length = bytes.len() / 2;
    let (prefix, record) = bytes[..length].split_at_mut(8);
    change(record);
    prefix[4..].copy_from_slice(&crc32c::crc32c(record).to_le_bytes());
    fs::write(path(&directory), bytes).unwrap();
    directory
}

#[test]
fn a_number_out_of_range_is_damage_although_the_checksum_is_valid() {
    // The next outbound number, the last answered one, and the last reported event.
    for (offset, number) in [(2, 0), (2, u64::MAX), (10, u64::MAX), (18, u64::MAX)] {
        let directory = forged(|it| it[offset..][..8].copy_from_slice(&number.to_le_bytes()));
        assert_eq!(next_out(&open(&directory)), (1, true), "{number} at {offset}");
        assert_eq!(files(&directory, "damaged").len(), 1);
    }
}

#[test]
fn the_highest_number_of_a_broker_and_a_day_without_a_first_number_are_no_damage() {
    let directory = forged(|it| it[10..18].copy_from_slice(&(u64::MAX / 2).to_le_bytes()));
    assert_eq!(next_out(&open(&directory)), (3, false));
    let directory = forged(|it| {
        it[0] = 4;
        it[2..10].fill(0);
    });
    assert_eq!(next_out(&open(&directory)), (3, false));
}

#[test]
fn damage_that_is_found_by_a_resend_is_an_error() {
    let directory = TempDir::new().unwrap();
    let journal = open(&directory);
    report(&journal, 1..4);
    let mut bytes = fs::read(path(&directory)).unwrap();
    bytes[50] ^= 1;
    fs::write(path(&directory), bytes).unwrap();
    assert!(journal.read(1..4, usize::MAX).unwrap_err().to_string().contains("damaged"));
}

#[test]
fn a_reset_on_a_full_disk_changes_nothing() {
    let directory = TempDir::new().unwrap();
    let journal = open(&directory);
    lock(&journal.session_state).mark_processed(7);
    report(&journal, 1..4);
    let new = directory.path().join("ALFA.new");
    std::os::unix::fs::symlink("/dev/full", &new).unwrap();
    assert!(journal.reset().is_err());
    assert_eq!((next_out(&journal), numbers(&journal, 1)), ((4, false), vec![1, 2, 3]));
    assert_eq!(journal.progress().answered_seq_num, 7);
}

#[test]
fn acknowledged_messages_of_earlier_days_are_removed() {
    const MESSAGES: u64 = 3_000;
    let directory = TempDir::new().unwrap();
    let size = || fs::metadata(path(&directory)).unwrap().len();
    let (journal, long) = (open(&directory), "x".repeat(1_000));
    let fill_day =
        |first| append(&journal, &MsgType::ExecutionReport, first..first + MESSAGES, &long);
    assert!(!journal.begin_day(7).unwrap());
    fill_day(1).unwrap();
    let next = MESSAGES + 1;
    assert!(!journal.begin_day(8).unwrap() && !journal.begin_day(8).unwrap());
    fill_day(next).unwrap();
    assert_eq!(numbers(&journal, next - 1), [next - 1, next, next + 1]);
    let mut today = 0;
    journal.recall(|_| today += 1).unwrap();
    assert_eq!(today, MESSAGES);
    // The broker has acknowledged only a part of the earlier days.
    let (size_before, first) = (size(), next + 100);
    assert!(size_before > EARLIER_DAYS_BYTES_MAX && journal.begin_day(9).unwrap());
    lock(&journal.state).as_mut().unwrap().acknowledged = first;
    assert!(!journal.begin_day(10).unwrap());
    assert!(size() < size_before * 6 / 10);
    assert_eq!(numbers(&journal, 1), [first, first + 1, first + 2]);
    assert_eq!(numbers(&journal, 2 * MESSAGES), [2 * MESSAGES]);
    drop(journal);
    let journal = open(&directory);
    assert_eq!(numbers(&journal, 1), [first, first + 1, first + 2]);
    assert_eq!(next_out(&journal).0, 2 * MESSAGES + 1);
    assert!(!journal.begin_day(10).unwrap());
    assert_eq!(journal.with(|state| Ok(state.day.first)).unwrap(), 2 * MESSAGES + 1);
}

#[test]
fn after_a_checkpoint_only_the_end_is_read_until_a_resend_meets_damage() {
    let directory = TempDir::new().unwrap();
    let journal = open(&directory);
    journal.reset().unwrap();
    report(&journal, 1..50_000);
    let recalled = journal.save_recall_position();
    report(&journal, 50_000..50_010);
    drop(journal);
    let mut bytes = fs::read(path(&directory)).unwrap();
    bytes[200] ^= 1;
    fs::write(path(&directory), bytes).unwrap();

    let (journal, mut count) = (open(&directory), 0);
    journal.set_recalled(recalled);
    journal.recall(|_| count += 1).unwrap();
    assert_eq!((next_out(&journal), count), ((50_010, false), 10));
    for first in (25_000..50_010).step_by(997) {
        assert_eq!(numbers(&journal, first)[0], first);
    }
    assert!(journal.read(1..9, 3_000).is_err());
    drop(journal);
    assert_eq!(next_out(&open(&directory)), (1, true));
}
