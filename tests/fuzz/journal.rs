//! The journal of a command log, as a start finds it after a power cut.
//!
//! An input is a list of changes to a sound journal, each of eleven bytes: a sector, whether its
//! checksum is made right again, an offset in it, and the eight new bytes.

use std::fs;

use rialto::event_store::{
    Durability, JOURNAL_FILE, Journal, JournalOptions, JournaledEnd, LogKind, Options, Writer,
};
use rialto::types::{Cause, FrameKind, Line, Nanos, Position};

const SECTOR_BYTES: usize = 512;
const CRC_AT: usize = 508;

/// A journal that is read without a fault gives a log that opens and reaches the journal's end.
/// Unless checksums were forged, that log has every frame that was journaled.
pub(crate) fn target(changes: &[u8]) {
    let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
    let directory = scratch.path();
    let options = Options::new(LogKind::Commands, 1 << 20);
    let (mut log, _) = Writer::open(directory, options).unwrap();
    let durable = Position::FIRST;
    let on =
        JournalOptions { durability: Durability::Disk, durable, previous_id: None, core: None };
    let mut journal = Journal::open(&mut log, on).unwrap();
    let segment = directory.join("00000000.seg");
    let blank = fs::read(&segment).unwrap();
    for (index, count) in (1..).zip([1, 70, 2]) {
        let cause = Cause { index, term: 1, time: Nanos(index) };
        log.seal(FrameKind::Normal, cause, count, &vec![Line([1; 64]); count.into()]).unwrap();
        journal.drain().unwrap();
    }
    let confirmed = log.chain().end;
    drop((journal, log));
    fs::write(&segment, blank).unwrap();
    fs::remove_file(directory.join("positions")).unwrap();

    let mut file = fs::read(directory.join(JOURNAL_FILE)).unwrap();
    let mut is_forged = false;
    for change in changes.as_chunks::<11>().0 {
        let place = usize::from(change[0] % 64);
        let sector = &mut file[place * SECTOR_BYTES..][..SECTOR_BYTES];
        sector[usize::from(change[2]) % 64 * 8..][..8].copy_from_slice(&change[3..]);
        if change[1] % 2 == 1 {
            let crc = crc32c::crc32c_append(u32::try_from(place).unwrap(), &sector[..CRC_AT]);
            sector[CRC_AT..].copy_from_slice(&crc.to_le_bytes());
            is_forged = true;
        }
    }
    fs::write(directory.join(JOURNAL_FILE), file).unwrap();

    let Ok(journaled) = JournaledEnd::read(directory, durable) else { return };
    if journaled.fault().is_some() {
        return;
    }
    journaled.copy_to_segments().unwrap();
    let options = Options { durable: journaled.end(), unsynced: u64::MAX, ..options };
    let opened = Writer::open(directory, options);
    if !is_forged {
        assert_eq!(opened.unwrap().1.chain.end, confirmed);
    }
}
