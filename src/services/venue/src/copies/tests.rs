//! Only the storage's sound copies are recorded.

use std::fs;
use std::path::PathBuf;

use rialto_harness::Scratch;
use rialto_harness::history::{Exchange, eventful_day};

use super::*;

/// An archive of four days. The number of orders decides its history.
pub(crate) fn archived(scratch: &Scratch, name: &str, orders: u32) -> PathBuf {
    let (logs, archive) = (scratch.join(format!("{name}-logs")), scratch.join(name));
    let mut exchange = Exchange::new(&logs);
    for _ in 0..4 {
        eventful_day(&mut exchange, orders);
        exchange.end_day();
    }
    rialto_day_archive::eod::archive(&logs, &archive, rialto_day_archive::Cut::USUAL, |_| ())
        .unwrap();
    archive
}

#[test]
fn a_directory_is_the_storage_only_with_the_recorded_days_and_on_its_mount() {
    let scratch = Scratch::in_memory();
    let [archive, directory] = &["own", "copies"].map(|name| archived(&scratch, name, 5));
    let (copies, mut record) = (Copies { directory, archive, host: 1 }, None);
    let state = |record| copies.recognize(record).err().map(|trouble| trouble.state);
    let days = Vec::from_iter(day_names(archive).unwrap());
    // As an earlier release left it.
    fs::remove_dir_all(archive.join(&days[0])).unwrap();
    assert_eq!(state(None), None);
    copies.verify(&mut record).unwrap();
    let record = record.unwrap();
    assert_eq!((record.days, record.first_event, &record.last_day), (4, 1, &days[3]));

    let [here, elsewhere] = [1, 2].map(|it| Verified { mounted_on: vec![it], ..record.clone() });
    assert_eq!([Some(&here), Some(&elsewhere)].map(state), [Some(State::Unmounted), None]);
    fs::remove_dir_all(directory.join(&days[2])).unwrap();
    assert_eq!(state(Some(&record)), None, "the host can copy that day again");
    fs::remove_dir_all(directory.join(&days[0])).unwrap();
    assert_eq!([Some(&record), None].map(state), [Some(State::LacksDays); 2]);

    let mut anew = None;
    copies.verify(&mut anew).unwrap();
    assert_eq!(anew.unwrap().last_day, days[1], "no missing day is skipped");
}

#[test]
fn a_lost_day_is_found_under_a_name_that_the_archive_does_not_have() {
    let scratch = Scratch::in_memory();
    let [archive, directory] = &["own", "copies"].map(|name| archived(&scratch, name, 5));
    let copies = Copies { directory, archive, host: 1 };
    let days = day_names(archive).unwrap();
    let last = days.last().unwrap();
    fs::rename(archive.join(last), scratch.join("away")).unwrap();
    copies.check_history().expect("another host may be ahead");
    fs::rename(scratch.join("away"), archive.join("2701040001")).unwrap();
    assert_eq!(
        copies.check_history(),
        Err(Trouble::at(State::OtherHistory, &directory.join(last)))
    );
}
