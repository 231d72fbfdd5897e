//! Tests which days are archived: each ended day of one log, once.

use std::assert_matches;

use rialto::event_store::Reader;
use rialto::node::{Below, archived};
use rialto::types::Position;
use rialto_day_archive::eod::{PART_EVENTS, archive_next};
use rialto_day_archive::rows::{CashMovementRow, ExecutionRow, OrderRow, TradeRow};
use rialto_day_archive::{ArchiveError, Cut, Manifest, verify};
use rialto_harness::Scratch;
use rialto_harness::history::{
    ALFA, Exchange, day_end, ended_day, eventful_day, new_exchange, open_day,
};

use crate::Archives as _;
use crate::{SMALL, rows_of};

#[test]
fn a_day_that_is_open_is_refused_and_nothing_is_written() {
    let (scratch, mut exchange) = open_day(0);
    let error = scratch.eod(SMALL).unwrap_err().to_string();
    assert!(error.contains("2611230001 is still open") && error.contains("day-end"), "{error}");
    assert!(scratch.names().is_empty());
    exchange.end_day();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    // The next day is open: this is an error, and the last archive stays.
    exchange.start_day();
    let error = scratch.eod(SMALL).unwrap_err().to_string();
    assert!(error.contains("2611240001 is still open"), "{error}");
    assert_eq!(scratch.names(), ["2611230001"]);
}

#[test]
fn an_archive_tells_a_node_which_segments_it_can_delete() {
    let (scratch, _exchange) = ended_day(0);
    let logs = ["commands", "events"].map(|of| Reader::open(&scratch.logs().join(of)).unwrap());
    let [mut commands, mut events] = logs;
    let mut sealed = || archived(&scratch.archives(), &mut commands, &mut events).unwrap();
    assert_eq!(sealed(), None);
    scratch.eod(SMALL).unwrap();
    let manifest = Manifest::read(&scratch.archive_of("2611230001")).unwrap().unwrap();
    let [commands, events] =
        [manifest.commands, manifest.events].map(|part| Position(part.sealed_below));
    assert_eq!(sealed(), Some(Below { commands, events }));
}

#[test]
fn neither_lost_and_found_nor_a_damaged_old_day_stops_archiving_or_retention() {
    let (scratch, mut exchange) = ended_day(0);
    let mut next_day = || {
        exchange.start_day();
        exchange.end_day();
        scratch.eod(SMALL).unwrap()
    };
    next_day();
    // Permissions do not stop root, but nobody can read a directory as a file.
    std::fs::create_dir_all(scratch.archives().join("lost+found/manifest.json")).unwrap();
    std::fs::write(scratch.archive_of("2611230001").join("manifest.json"), "damaged").unwrap();
    assert_eq!(next_day(), ["archived 2611250001"]);
    let [mut commands, mut events] =
        ["commands", "events"].map(|of| Reader::open(&scratch.logs().join(of)).unwrap());
    assert!(archived(&scratch.archives(), &mut commands, &mut events).unwrap().is_some());
    assert!(verify(&scratch.archive_of("2611230001")).is_err());
}

#[test]
fn a_log_without_a_day_has_nothing_to_archive() {
    let scratch = Scratch::in_memory();
    let _exchange = Exchange::new(&scratch.logs());
    assert_matches!(scratch.eod(SMALL), Err(ArchiveError::NoDay { .. }));
    assert!(scratch.names().is_empty());
}

#[test]
fn the_archive_of_a_day_without_orders_has_the_opening_balances() {
    let (scratch, mut exchange) = new_exchange();
    exchange.start_day();
    exchange.end_day();
    assert_eq!(scratch.eod(Cut::USUAL).unwrap(), ["archived 2611230001"]);
    let archive = scratch.archive_of("2611230001");
    assert!(rows_of::<OrderRow>(&archive).is_empty());
    assert!(rows_of::<ExecutionRow>(&archive).is_empty());
    assert!(rows_of::<TradeRow>(&archive).is_empty());
    let kinds: Vec<_> = rows_of::<CashMovementRow>(&archive)
        .iter()
        .map(|row| row.kind.as_str().to_owned())
        .collect();
    assert_eq!(
        kinds,
        ["transfer", "transfer", "transfer", "transfer"]
            .into_iter()
            .chain(["opening"; 4])
            .collect::<Vec<_>>()
    );
    // The next day does not even have these transfers.
    exchange.start_day();
    exchange.end_day();
    assert_eq!(scratch.eod(Cut::USUAL).unwrap(), ["archived 2611240001"]);
    verify(&scratch.archive_of("2611240001")).unwrap();
}

#[test]
fn archiving_again_only_verifies() {
    let (scratch, _exchange) = ended_day(100);
    scratch.eod(SMALL).unwrap();
    let manifest = scratch.archive_of("2611230001").join("manifest.json");
    let before = std::fs::metadata(&manifest).unwrap();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["was archived 2611230001"]);
    // The sizes of row groups and files make no difference.
    assert_eq!(scratch.eod(Cut::USUAL).unwrap(), ["was archived 2611230001"]);
    let after = std::fs::metadata(&manifest).unwrap();
    assert_eq!(before.modified().unwrap(), after.modified().unwrap());
}

#[test]
fn several_days_are_archived_in_order_without_gaps() {
    let (scratch, mut exchange) = new_exchange();
    for _ in 0..3 {
        eventful_day(&mut exchange, 50);
        exchange.end_day();
        exchange.transfer(1, "KRW", 7);
    }
    let archived = ["archived 2611230001", "archived 2611240001", "archived 2611250001"];
    assert_eq!(scratch.eod(SMALL).unwrap(), archived);
    let manifests = ["2611230001", "2611240001", "2611250001"]
        .map(|session| Manifest::read(&scratch.archive_of(session)).unwrap().unwrap());
    assert_eq!(manifests[0].events.first_sequence, 1);
    assert_eq!(manifests[0].commands.first_sequence, 1);
    for [day, next] in manifests.array_windows() {
        for (before, after) in [(&day.events, &next.events), (&day.commands, &next.commands)] {
            assert_eq!(after.first_sequence, before.last_sequence + 1);
            assert_eq!(after.first_frame, before.sealed_below);
        }
    }
}

#[test]
fn a_command_after_the_end_of_a_day_belongs_to_the_next_archive() {
    let (scratch, mut exchange) = new_exchange();
    exchange.start_day();
    exchange.push(&day_end());
    let transfer = exchange.transfer_of(1, "USD", 42);
    exchange.push(&transfer);
    exchange.seal();
    exchange.next_date();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611230001"]);
    let amounts = |session: &str| {
        let rows = rows_of::<CashMovementRow>(&scratch.archive_of(session));
        rows.iter().filter(|row| row.amount == 42).count()
    };
    assert_eq!(amounts("2611230001"), 0);
    exchange.start_day();
    exchange.sell(ALFA, 1, "1 ACME 1");
    exchange.end_day();
    assert_eq!(scratch.eod(SMALL).unwrap(), ["archived 2611240001"]);
    assert_eq!(amounts("2611240001"), 1);
}

#[test]
fn days_of_another_log_are_refused() {
    let (scratch, _exchange) = ended_day(0);
    scratch.eod(SMALL).unwrap();
    // Another log with the same market and the same session id, once longer and once shorter.
    for more in [200, 0] {
        let other = Scratch::in_memory();
        let mut exchange = Exchange::new(&other.logs());
        if more > 0 {
            eventful_day(&mut exchange, more);
        } else {
            exchange.start_day();
        }
        exchange.end_day();
        std::fs::rename(scratch.archives(), other.archives()).unwrap();
        let error = other.eod(SMALL).unwrap_err();
        assert_matches!(error, ArchiveError::OtherLog { .. }, "{error}");
        assert!(error.to_string().contains("nothing was written"), "{error}");
        std::fs::rename(other.archives(), scratch.archives()).unwrap();
    }
    assert_eq!(scratch.eod(SMALL).unwrap(), ["was archived 2611230001"]);
}

#[test]
fn a_command_log_of_another_node_is_refused() {
    let (scratch, other) = (Scratch::in_memory(), Scratch::in_memory());
    let mut exchange = Exchange::new(&scratch.logs());
    eventful_day(&mut exchange, 0);
    exchange.end_day();
    let mut exchange = Exchange::new(&other.logs());
    exchange.wait(3);
    exchange.start_day();
    exchange.end_day();
    drop(exchange);
    std::fs::remove_dir_all(scratch.logs().join("commands")).unwrap();
    std::fs::rename(other.logs().join("commands"), scratch.logs().join("commands")).unwrap();
    let error = scratch.eod(SMALL).unwrap_err();
    assert_matches!(error, ArchiveError::NoCommands { .. }, "{error}");
    assert!(scratch.names().is_empty());
}

#[test]
fn only_one_process_archives_into_a_directory() {
    let (scratch, mut exchange) = new_exchange();
    exchange.start_day();
    exchange.end_day();
    std::fs::create_dir_all(scratch.archives()).unwrap();
    let lock = rialto::sys::disk::file::DirectoryLock::exclusive(&scratch.archives()).unwrap();
    assert_matches!(scratch.eod(SMALL), Err(ArchiveError::Busy { .. }));
    drop(lock);
    scratch.eod(SMALL).unwrap();
}

#[test]
fn a_day_that_is_written_while_it_goes_on_has_the_same_files() {
    let (scratch, mut exchange) = open_day(200);
    let (logs, live) = (scratch.logs(), scratch.logs().with_file_name("live"));
    assert_eq!(archive_next(&logs, &live, PART_EVENTS, None).unwrap(), None);
    assert_eq!(archive_next(&logs, &live, PART_EVENTS, Some(&mut || false)).unwrap(), None);
    assert_eq!(crate::names_in(&live), [".open"]);
    let mut numbers = 10_000..;
    let mut trade = || {
        // Enough for the copies to follow before the end.
        for number in numbers.by_ref().take(17_000) {
            exchange.buy(ALFA, number, "1 BOLT 1000");
            exchange.cancel(ALFA, number);
        }
        if numbers.start > 40_000 {
            assert!(crate::names_in(&live.join(".open")).iter().all(|it| !it.ends_with("parquet")));
            exchange.end_day();
        }
        true
    };
    let day = archive_next(&logs, &live, PART_EVENTS, Some(&mut trade)).unwrap().unwrap();
    assert_eq!(crate::names_in(&live), ["2611230001"]);
    scratch.eod(Cut::USUAL).unwrap();
    let [during, after] =
        [day, scratch.archive_of("2611230001")].map(|it| Manifest::read(&it).unwrap().unwrap());
    assert!(during.events.last_sequence > 1 << 16);
    assert_eq!((during.files, during.events), (after.files, after.events));
}

#[test]
fn a_restart_keeps_the_finished_parts_of_an_open_day_unless_one_is_missing() {
    let (scratch, mut exchange) = open_day(200);
    let (logs, live) = (scratch.logs(), scratch.logs().with_file_name("live"));
    let first_part = live.join(".open/orders-0000.parquet");
    let (mut numbers, mut written) = (10_000.., Vec::new());
    for restart in 0..4 {
        for number in numbers.by_ref().take(2_000) {
            exchange.buy(ALFA, number, "1 BOLT 1000");
            exchange.sell(rialto_harness::history::BETA, number, "1 BOLT 1000");
        }
        if restart == 1 {
            std::fs::remove_file(live.join(".open/trades-0000.parquet")).unwrap();
        }
        assert_eq!(archive_next(&logs, &live, 3_000, Some(&mut || false)).unwrap(), None);
        written.push(first_part.metadata().unwrap().modified().unwrap());
    }
    assert!(written[0] != written[1] && written[1] == written[3], "{written:?}");
    exchange.end_day();
    let parts = verify(&archive_next(&logs, &live, 3_000, None).unwrap().unwrap()).unwrap();
    scratch.eod(Cut::USUAL).unwrap();
    let whole = verify(&scratch.archive_of("2611230001")).unwrap();
    assert_eq!(crate::names_in(&parts.path).len(), parts.manifest.files.len() + 1);
    assert_eq!(rows_of::<OrderRow>(&parts.path), rows_of(&whole.path));
    assert_eq!(rows_of::<CashMovementRow>(&parts.path), rows_of(&whole.path));
    assert_eq!(Manifest { files: whole.manifest.files.clone(), ..parts.manifest }, whole.manifest);
}

#[test]
fn a_part_that_is_damaged_after_it_was_read_back_is_written_again() {
    for is_running in [false, true] {
        let (scratch, mut exchange) = open_day(2_000);
        let (logs, live) = (scratch.logs(), scratch.archives());
        let mut damage = || {
            let part = live.join(".open/orders-0000.parquet");
            let mut bytes = std::fs::read(&part).unwrap();
            bytes[10] ^= 1;
            std::fs::write(&part, &bytes[usize::from(is_running)..]).unwrap();
            exchange.end_day();
            is_running
        };
        assert_eq!(archive_next(&logs, &live, 1_000, Some(&mut damage)).is_err(), is_running);
        verify(&archive_next(&logs, &live, 1_000, None).unwrap().unwrap()).unwrap();
    }
}
