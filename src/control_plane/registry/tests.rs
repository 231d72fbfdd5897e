//! Writes go through a real engine, and are read back from its events.

use std::assert_matches;

use proptest::prelude::*;
use rialto_engine::{Capacity, CommandFrames, Engine, FrameList, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto_protocol::types::command::{ActivateVersion, CommandHeader};
use rialto_protocol::types::event::RowPut;
use rialto_protocol::types::{ClusterKey, Line, Nanos, OwnPort, Record as _};
use zerocopy::FromZeros as _;

use super::*;

const KEY: ClusterKey = ClusterKey::new([1; 32]);

struct Log {
    engine: Engine,
    commands: CommandFrames,
    events: FrameList,
}

impl Log {
    fn new() -> Self {
        let limits = Capacity::SMALL.limits(MEMORY_SEGMENT_BYTES);
        let engine = Engine::new(&limits, IndexSeed::new([0; 16]));
        let mut log = Self { engine, commands: CommandFrames::new(), events: FrameList::default() };
        log.apply(limits.lines());
        let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
        log.apply(ActivateVersion { header, version: 3, ..ActivateVersion::new_zeroed() }.lines());
        log
    }

    fn apply(&mut self, command: &[Line]) {
        self.commands.push_lines(command);
        let (header, payload) = self.commands.seal(Nanos(self.engine.next_command()));
        self.engine.apply(&header, &payload, &mut self.events).unwrap();
    }

    fn write(&mut self, grant: &Grant, write: &Write) {
        write.parts(grant).unwrap().iter().for_each(|part| self.apply(part.lines()));
    }

    fn read(&self, grant: Grant) -> (Registry, Vec<Change>) {
        let mut registry = Registry::new(grant);
        let changes =
            self.events.records().filter_map(|(_, event)| registry.learn(event)).collect();
        (registry, changes)
    }
}

#[test]
fn a_sealed_row_is_read_only_with_the_key_of_its_table_and_only_in_its_place() {
    let (mut log, desk) = (Log::new(), Grant::of(&KEY, Role::Desk));
    log.write(&desk, &Write::store(Table::STAFF, "ann", Expect::Absent, &"open sesame"));
    log.write(&desk, &Write::store(Table::FACTS, "motto", Expect::Absent, &"public"));
    let (_, sealed) = log.engine.row(Table::STAFF, b"ann").unwrap();
    assert!(!sealed.windows(6).any(|bytes| bytes == b"sesame"));

    let get = |log: &Log, grant, table, key| log.read(grant).0.get::<String>(table, key);
    assert_eq!(get(&log, desk.clone(), Table::STAFF, "ann").unwrap().unwrap().value, "open sesame");
    assert_eq!(get(&log, Grant::none(), Table::FACTS, "motto").unwrap().unwrap().value, "public");
    let no_key = Err(RegistryError::NoKey { table: Table::STAFF, key: Some(KEY.id()) });
    let of_another_cluster = Grant::of(&ClusterKey::new([2; 32]), Role::Desk);
    for grant in [Grant::none(), Grant::of(&KEY, Role::Api), of_another_cluster] {
        assert_eq!(get(&log, grant, Table::STAFF, "ann"), no_key);
    }

    let store = rialto_protocol::types::PutAction::Store;
    let moved = rialto_protocol::types::command::Put::parts(Table::STAFF, b"bob", store, 0, sealed);
    log.apply(moved[0].lines());
    let moved = get(&log, desk, Table::STAFF, "bob");
    assert_matches!(moved, Err(RegistryError::Unreadable { .. }));
}

#[test]
fn each_role_has_only_its_own_secrets() {
    let has = |role| {
        let grant = Grant::of(&KEY, role);
        let ports = OwnPort::ALL.map(|user| grant.port_secret(user.names()[0]).is_some());
        let (api, link) = (grant.order_secret().is_some(), !grant.link_keys().is_empty());
        (ports.map(u8::from), api, link, grant.table_key(Table::NEW_KEYS, None).is_some())
    };
    assert_eq!(has(Role::Operator), ([1, 1, 1, 1], true, true, true));
    assert_eq!(has(Role::Desk), ([0, 1, 0, 0], false, false, false));
    assert_eq!(has(Role::Days), ([0, 0, 1, 0], false, false, false));
    assert_eq!(has(Role::Fix), ([0, 0, 0, 1], false, false, false));
    assert_eq!(has(Role::Api), ([0; 4], true, false, false));
    assert_eq!(has(Role::Link), ([0; 4], false, true, false));
}

#[test]
fn a_write_past_a_limit_is_refused_before_it_is_sent() {
    let grant = Grant::of(&KEY, Role::Api);
    let write = |key: usize, value: usize| {
        Write::store_bytes(Table::API_KEYS, &"k".repeat(key), Expect::Any, &vec![0; value])
    };
    assert!(write(KEY_BYTES_MAX, VALUE_BYTES_MAX).commands(&grant).is_ok());
    for write in [write(KEY_BYTES_MAX + 1, 0), write(0, VALUE_BYTES_MAX + 1)] {
        assert_eq!(write.commands(&grant), Err(RegistryError::TooLong { table: Table::API_KEYS }));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn the_events_give_each_write_once_and_the_rows_of_the_engine(
        writes in prop::collection::vec((0..3_u8, "[a-c]?", 0..400_usize), 1..20),
    ) {
        let (mut log, grant) = (Log::new(), Grant::of(&KEY, Role::Desk));
        let (mut rows, mut expected) = (std::collections::BTreeMap::new(), Vec::new());
        for (action, key, length) in writes {
            let (table, value) = (Table::PROPOSALS, "x".repeat(length));
            let write = match action {
                0 => Write::delete(table, &key, Expect::Any),
                1 => Write::note(table, &key, &value),
                _ => Write::store(table, &key, Expect::Any, &value),
            };
            log.write(&grant, &write);
            if action == 2 {
                rows.insert(key.clone(), value.clone());
            }
            if action != 0 || rows.remove(&key).is_some() {
                expected.push((key, (action != 0).then_some(value)));
            }
        }
        let (mut registry, changes) = log.read(grant.clone());
        let value = |change: &Change| (change.key.clone(), registry.value(change).unwrap());
        prop_assert_eq!(changes.iter().map(value).collect::<Vec<_>>(), expected);
        log.engine.show_rows(&mut |repeated| assert_eq!(registry.learn(repeated), None));
        for registry in [registry, Registry::of_engine(&log.engine, grant)] {
            let read = registry.rows::<String>(Table::PROPOSALS).unwrap().into_iter();
            prop_assert!(read.map(|(key, row)| (key, row.value)).eq(rows.clone()));
        }
    }

    #[test]
    fn no_event_makes_a_reader_panic(
        events in prop::collection::vec((0..3_u16, 0..400_u16, any::<[u8; 32]>()), 1..40),
    ) {
        let mut registry = Registry::new(Grant::of(&KEY, Role::Operator));
        for (part, length, bytes) in events {
            let mut event = RowPut { offset: part * 120, length, ..RowPut::new_zeroed() };
            (event.header.kind, event.table) = (RowPut::KIND, bytes[0] % 32);
            (event.action, event.key_bytes) = (b"SDNR"[usize::from(bytes[1] % 4)], bytes[2] % 40);
            event.data[..32].copy_from_slice(&bytes);
            if let Some(change) = registry.learn(event.lines()) {
                let _any = registry.value::<u8>(&change);
            }
        }
    }
}
