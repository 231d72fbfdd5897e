//! Tests that the reporter reads from the archive what the node has removed from its logs, and goes
//! on with the logs, each event once.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rialto_day_archive::eod::archive;
use rialto_day_archive::{Cut, Manifest};
use rialto_harness::history::{Exchange, day_end, eventful_day};
use rialto_harness::{Scratch, exit_of, must_end};
use rialto_reports::{Location, Record, Reporter, reconcile};
use rusqlite::Connection;

use crate::answers::told;
use crate::databases::InFile as _;
use crate::process::{address, kill_repeatedly, run};
use crate::{catch_up, rows};

/// Some thousand records in a file, so that a day has several.
const CUT: Cut = Cut { group_rows: 1_000, file_groups: 5 };

/// An exchange whose logs begin in its third day or later, because the days before are archived.
/// Passes the exchange to `see` in the middle of the first day and at the end of each.
fn traded(scratch: &Scratch, mut see: impl FnMut(usize)) -> Exchange {
    let mut exchange = Exchange::new(&scratch.logs());
    eventful_day(&mut exchange, 6_000);
    see(0);
    for amount in 1..3_000 {
        exchange.transfer(1, "USD", amount);
    }
    for day in 1..=4 {
        if day > 1 {
            eventful_day(&mut exchange, 8_000);
        }
        // The frame that ends the day has a transfer of the next day.
        exchange.push(&day_end());
        let transfer = exchange.transfer_of(1, "USD", 42);
        exchange.push(&transfer);
        exchange.seal();
        exchange.next_date();
        see(day);
        if day < 3 {
            archive(&scratch.logs(), &scratch.archives(), CUT, |_| ()).unwrap();
            let newest = fs::read_dir(scratch.archives()).unwrap().map(Result::unwrap);
            let newest = newest.map(|entry| entry.path()).max().unwrap();
            let Manifest { commands, events, .. } = Manifest::read(&newest).unwrap().unwrap();
            exchange.release(commands.sealed_below, events.sealed_below);
        }
    }
    exchange
}

/// Compares all tables of two files.
fn assert_equal(one: &Location, other: &Location) {
    let connection = Connection::open(address(one)).unwrap();
    connection.execute("ATTACH $1 AS other", [address(other)]).unwrap();
    let sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite_%'";
    let mut names = connection.prepare(sql).unwrap();
    let names = names.query_map([], |row| row.get::<_, String>(0)).unwrap();
    let (mut tables, mut rows) = (0, 0);
    for table in names.map(Result::unwrap) {
        let count = |sql: String| connection.query_row(&sql, [], |row| row.get::<_, i64>(0));
        let [ours, theirs] = ["main", "other"]
            .map(|name| count(format!("SELECT COUNT(*) FROM {name}.{table}")).unwrap());
        let different = count(format!(
            "SELECT COUNT(*) FROM (SELECT * FROM main.{table} EXCEPT SELECT * FROM other.{table})"
        ));
        assert_eq!((ours, different.unwrap()), (theirs, 0), "{table}");
        (tables, rows) = (tables + 1, rows + ours);
    }
    assert!(tables > 20 && rows > 50_000, "{tables} tables, {rows} rows");
}

fn catch_up_with(archive: Option<&Path>, scratch: &Scratch, database: &Location) {
    let mut reporter = Reporter::open(&scratch.logs(), archive, database).unwrap();
    while !reporter.step().unwrap().is_current() {}
}

#[test]
fn what_the_node_has_removed_comes_from_the_archive() {
    let scratch = Scratch::in_memory();
    let [whole, behind, new, killed] = ["whole", "behind", "new", "killed"]
        .map(|name| Location::File(scratch.join(format!("{name}.db"))));
    let exchange = traded(&scratch, |day| {
        // This database is never late.
        catch_up(&scratch, &whole);
        if day == 0 {
            catch_up(&scratch, &behind);
        }
    });
    let begins = exchange.event_reader().beginning().next_sequence;
    assert!(begins > 20_000, "the logs begin with event {begins}");

    // Without the archive there is a hole, and the error names the remedy.
    for database in [&behind, &new] {
        let ended = exit_of(run(&scratch, &address(database)).arg("--once"));
        must_end(&ended, 1, "Name the archive of rialto archive eod with --archive");
    }
    // A database that is behind, and a new one.
    for database in [&behind, &new] {
        catch_up_with(Some(&scratch.archives()), &scratch, database);
        assert_equal(database, &whole);
    }
    // Killed at random moments, on both sides of the border.
    let mut command = run(&scratch, &address(&killed));
    command.arg("--archive").arg(scratch.archives());
    kill_repeatedly(&mut command, 15, Duration::from_millis(4));
    catch_up_with(Some(&scratch.archives()), &scratch, &killed);
    assert_equal(&killed, &whole);
}

#[test]
fn days_reconcile_when_the_first_commands_are_gone_and_all_snapshots_are_later() {
    let scratch = Scratch::in_memory();
    let mut exchange = traded(&scratch, |_| ());
    let (logs, archives, database) = (scratch.logs(), scratch.archives(), scratch.sqlite());
    catch_up_with(Some(&archives), &scratch, &database);
    let ignore = &mut |_: &Record<'_>| Ok(());
    let refused = reconcile(&logs, None, &database, None, ignore).unwrap_err().to_string();
    assert!(refused.contains("with --archive"), "{refused}");
    // No day has begun after the last one, so only a snapshot has its balances.
    let last = "2026-11-26".parse().ok();
    let refused = reconcile(&logs, None, &database, last, ignore).unwrap_err().to_string();
    assert!(refused.contains("reconcile again when the next day has begun"), "{refused}");
    for amount in [5, 7] {
        exchange.transfer(2, "ACME", amount);
        exchange.snapshot(&logs);
    }
    let differences = || {
        let mut done = None;
        let found = rows(|see| {
            done = Some(reconcile(&logs, Some(&archives), &database, None, see)?.0);
            Ok(())
        });
        assert!(done.is_some_and(|done| done.days == 4 && done.balances > 40), "{done:?}");
        told(&found, "date key column")
    };
    assert_eq!(differences(), "");

    let plant = "UPDATE balances SET traded = traded + 1 WHERE instrument = 1 AND (day, account) \
                 IN (VALUES (2, 1), (4, 1), (4, 2))";
    Connection::open(address(&database)).unwrap().execute_batch(plant).unwrap();
    let found = differences();
    for planted in ["2026-11-24 1", "2026-11-26 1", "2026-11-26 2"] {
        assert!(found.contains(&format!("{planted} 0 1 closing (engine)")), "{found}");
    }
}

#[test]
fn a_day_that_is_missing_or_damaged_in_the_archive_is_named() {
    let scratch = Scratch::in_memory();
    drop(traded(&scratch, |_| ()));
    let database = address(&scratch.sqlite());
    let once = || {
        let mut command = run(&scratch, &database);
        exit_of(command.arg("--once").arg("--archive").arg(scratch.archives()))
    };
    let first = scratch.archives().join("2611230001");
    let path = first.join("events-0001.frames.zst");
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..whole.len() / 2]).unwrap();
    let (status, text) = once();
    assert_eq!(status, Some(1));
    assert!(text.contains("2611230001") && text.contains("rialto archive verify"), "{text}");
    fs::write(&path, whole).unwrap();
    let away = scratch.join("away");
    fs::rename(&first, &away).unwrap();
    must_end(&once(), 1, "begins with record");
    fs::rename(&away, &first).unwrap();
    let (status, text) = once();
    assert_eq!(status, Some(0), "{text}");
    fs::rename(&first, &away).unwrap();
    let mut reconcile = crate::process::program();
    reconcile.args(["reconcile", "--database", &database, "--logs"]).arg(scratch.logs());
    must_end(&exit_of(&mut reconcile), 1, "with --archive");
    must_end(&exit_of(reconcile.arg("--archive").arg(scratch.archives())), 1, "lacks the day with");
}
