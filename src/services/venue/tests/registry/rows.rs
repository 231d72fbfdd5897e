//! Writers and readers of the registry.

use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, thread};

use rialto_config::venue::Endpoint;
use rialto_control_plane::registry::{
    ChangeKind, Expect, Grant, Registry, RegistryError, Role, Table, VALUE_BYTES_MAX, Write,
    write_grant,
};
use rialto_harness::{SOON, eventually};

use super::{done, follower, operator, start, writer};

#[test]
fn rows_outlast_days_and_restarts_and_the_log_has_no_secret() {
    let mut venue = start(1);
    let (config, secret) = (venue.config(1), "open sesame ".repeat(VALUE_BYTES_MAX / 13));
    let mut writer = writer(&venue, 1, operator(&venue, 1));
    let store = |key: &str, expect| Write::store(Table::STAFF, key, expect, &secret);
    let first = writer.write(&store("ann", Expect::Absent)).unwrap();
    let conflict = RegistryError::Conflict { table: Table::STAFF, key: "ann".to_owned() };
    assert_eq!(writer.write(&store("ann", Expect::Absent)), Err(conflict));

    done(&venue, 1, &["market", "day-end"]);
    let keys =
        (0..1_000).map(|key| Write::store(Table::API_KEYS, &key.to_string(), Expect::Absent, &key));
    assert!(writer.write_all(&keys.collect::<Vec<_>>()).iter().all(Result::is_ok));
    // The start of a day ends the writer's session.
    done(&venue, 1, &["market", "day-start"]);
    let second = writer.write(&store("ann", Expect::Version(first))).unwrap();
    assert!(!done(&venue, 1, &["market", "show"]).contains('@'));
    venue.stop(1);

    let read = Registry::read(&config.logs().directory, operator(&venue, 1)).unwrap();
    let ann = read.get::<String>(Table::STAFF, "ann").unwrap().unwrap();
    assert_eq!((ann.version, ann.value), (second, secret.clone()));
    assert_eq!(read.get::<u32>(Table::API_KEYS, "999").unwrap().unwrap().value, 999);
    for log in [config.logs().commands(), config.logs().events()] {
        let segment = fs::read(log.join("00000000.seg")).unwrap();
        let text = String::from_utf8_lossy(&segment[..1 << 20]);
        assert!(text.contains("ann") && !text.contains("sesame"));
    }
    venue.start_host(1);
    assert!(writer.write(&store("ann", Expect::Version(second))).unwrap() > second);
}

#[test]
fn a_companion_writes_only_its_tables_and_operators_do_not_end_each_others_sessions() {
    let venue = start(1);
    let grant = Grant::from_file(&write_grant(&venue.config(1), Role::Fix).unwrap()).unwrap();
    let mut fix = writer(&venue, 1, grant);
    let mut store = |table| fix.write(&Write::store(table, "BROKER", Expect::Any, &1));
    store(Table::FIX_MARKS).unwrap();
    assert_eq!(store(Table::FACTS), Err(RegistryError::NotAllowed { table: Table::FACTS }));
    assert_eq!(store(Table::STAFF), Err(RegistryError::NoKey { table: Table::STAFF, key: None }));

    let (grant, admin) = (operator(&venue, 1), venue.address(1, Endpoint::Admin));
    let together = Barrier::new(8);
    let mut sessions: Vec<_> = thread::scope(|scope| {
        let login = || {
            together.wait();
            grant.login(admin, SOON).unwrap()
        };
        let logins: Vec<_> = (0..8).map(|_| scope.spawn(login)).collect();
        logins.into_iter().map(|login| login.join().unwrap()).collect()
    });
    let ninth = || grant.login(admin, Duration::from_millis(300)).unwrap_err();
    eventually("a ninth is refused", || ninth() == RegistryError::Busy);
    for session in &mut sessions {
        assert_eq!(session.receive(Duration::ZERO).unwrap(), None);
    }
    sessions.pop().unwrap().logout().unwrap();
    grant.login(admin, SOON).unwrap();
}

#[test]
fn each_note_is_in_the_log_once_although_the_leader_dies_under_the_writer() {
    let mut venue = start(3);
    let (leader, host) = (venue.leader(), venue.followers()[0]);
    let mut writer = writer(&venue, host, operator(&venue, host));
    let mut follower = follower(&venue, host, operator(&venue, host));
    let (is_dead, mut changes) = (AtomicBool::new(false), Vec::new());
    let (count, last) = thread::scope(|scope| {
        let writing = scope.spawn(|| {
            let mut count = 0_u32;
            loop {
                let is_last = is_dead.load(Ordering::Relaxed) || count >= 100_000;
                let notes =
                    (count..count + 20).map(|number| Write::note(Table::AUDIT, "", &number));
                let versions = writer.write_all(&notes.collect::<Vec<_>>());
                let versions: Vec<_> = versions.into_iter().map(Result::unwrap).collect();
                count += 20;
                if is_last {
                    return (count, versions[19]);
                }
            }
        });
        eventually("the first notes are in the log", || {
            changes.extend(follower.poll().unwrap());
            changes.len() > 40
        });
        venue.kill(leader);
        is_dead.store(true, Ordering::Relaxed);
        writing.join().unwrap()
    });
    changes.extend(follower.wait_for(last, SOON).unwrap());
    let notes = changes.iter().filter(|change| change.kind == ChangeKind::Noted);
    let numbers = notes.map(|note| follower.registry().value::<u32>(note).unwrap().unwrap());
    assert!(numbers.eq(0..count));
}
