//! The notation of the registry, and tests of its limits. Its rules are in `tests/golden`.

use rialto_protocol::types::command::Put;
use rialto_protocol::types::event::RowPut;
use rialto_protocol::types::{PutAction, Table};

use super::script::{Speaker, option};

impl Speaker<'_> {
    /// `store TABLE KEY`, with `bytes=` of the value, the expected `version=` or `absent`, and the
    /// index of a part that is `lost=`. `as PORT #N` gives the request.
    pub(crate) fn put(
        &mut self,
        action: &str,
        table: &str,
        key: &str,
        options: &[&str],
    ) -> Vec<String> {
        let (action, bytes) = match action {
            "store" => (PutAction::Store, 1),
            "note" => (PutAction::Note, 1),
            _ => (PutAction::Delete, 0),
        };
        let value = vec![b'x'; option(options, "bytes").unwrap_or(bytes)];
        let absent = options.contains(&"absent").then_some(Put::ABSENT);
        let expected = option(options, "version").or(absent).unwrap_or(Put::ANY);
        let table = Table(table.parse().unwrap());
        let parts = Put::parts(table, key.as_bytes(), action, expected, &value).into_iter();
        let (header, request) = (self.header::<Put>(), self.request);
        let sent = parts.enumerate().filter(|(index, _)| option(options, "lost") != Some(*index));
        sent.flat_map(|(_, part)| self.world.apply(&Put { header, request, ..part })).collect()
    }
}

pub(crate) fn render(row: &RowPut) -> String {
    if row.offset != 0 {
        return format!("row continues at byte {}", row.offset);
    }
    let key = String::from_utf8_lossy(&row.data[..row.part().len().min(row.key_bytes.into())]);
    let (action, bytes) = (row.action().unwrap(), row.length - u16::from(row.key_bytes));
    format!("{action:?} {key:?} of {}, {bytes} bytes, version {}", row.table(), row.version)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{OwnPort, Record as _};

    use super::super::script::{lines, run};
    use super::*;
    use crate::tests::world::{SEED, SEGMENT_BYTES, World};
    use crate::{Capacity, Engine};

    /// Stores rows with values of this size until one is refused, and returns their number.
    fn fill(world: &mut World, table: Table, bytes: usize) -> usize {
        let mut stores = |number: &usize| {
            let (key, value) = (format!("{number:05}"), vec![0; bytes]);
            for part in Put::parts(table, key.as_bytes(), PutAction::Store, Put::ABSENT, &value) {
                world.commands.push(&part);
            }
            world.seal().last().unwrap() != "refused Put, Capacity"
        };
        (0..100_000).take_while(&mut stores).count()
    }

    #[test]
    fn a_full_table_takes_notes_and_rows_that_do_not_grow_and_blocks_no_other() {
        let mut world = World::open();
        let rows = 16_384 + 2 * Capacity::SMALL.ports as usize;
        assert_eq!(fill(&mut world, Table::STAFF, 1), rows);
        assert_eq!(fill(&mut world, Table::PROPOSALS, 8_187), rows * 512 / 8_192);
        let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
        world.engine = Engine::from_snapshot(&world.engine.snapshot(), &limits, SEED).unwrap();
        for (line, is_done) in [
            ("store 17 another", false),
            ("store 18 00000 bytes=8188", false),
            ("store 18 00000 bytes=8187", true),
            ("note 17 another", true),
            ("store 16 another", true),
            ("delete 17 00000", true),
            ("store 17 another", true),
        ] {
            assert_eq!(!run(&mut world, line)[0].starts_with("refused"), is_done, "{line}");
        }
    }

    #[test]
    fn a_snapshot_between_the_parts_of_a_value_loses_none() {
        let (mut world, value) = (World::open(), [7; 400]);
        let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
        for part in Put::parts(Table::FACTS, b"long", PutAction::Store, Put::ABSENT, &value) {
            assert_eq!(world.engine.row(Table::FACTS, b"long"), None);
            world.apply_lines(part.lines());
            world.engine = Engine::from_snapshot(&world.engine.snapshot(), &limits, SEED).unwrap();
        }
        assert_eq!(world.engine.row(Table::FACTS, b"long").unwrap().1, value);
    }

    #[test]
    fn the_own_ports_neither_need_nor_take_the_capacity_for_ports() {
        let capacity = Capacity { ports: 6, ..Capacity::SMALL };
        let mut world = World::with(capacity);
        let market = lines(include_str!("../../../../tests/golden/market.txt")).map(str::to_owned);
        let own = OwnPort::ALL.iter().flat_map(|user| user.names());
        let own = own.map(|name| format!("port {name} - admin"));
        // The last port has a number above the capacity, and still trades and loses its orders.
        let last = ["port A3 ALFA orders account=1 grace=1s", "up A3", "A3 buy 1 10 ACME @10.00"];
        for line in market.chain(own).chain(last.map(str::to_owned)) {
            assert!(!run(&mut world, &line).concat().contains("refused"), "{line}");
        }
        for line in ["port A4 ALFA orders", "port @MORE - admin"] {
            assert_eq!(run(&mut world, line), ["refused PortDefine, Capacity"]);
        }
        run(&mut world, "down A3");
        let limits = capacity.limits(SEGMENT_BYTES);
        world.engine = Engine::from_snapshot(&world.engine.snapshot(), &limits, SEED).unwrap();
        assert!(run(&mut world, "wait 2s").concat().contains("canceled A3.1"));
    }

    #[test]
    fn the_state_hash_covers_the_rows() {
        let hash = |value: &[u8]| {
            let mut world = World::open();
            world.apply(&Put::parts(Table::FACTS, b"key", PutAction::Store, Put::ANY, value)[0]);
            world.engine.state_hash()
        };
        assert_ne!(hash(b"one"), hash(b"two"));
    }

    #[test]
    fn version_2_has_no_registry_and_no_reserved_names() {
        let mut world = World::open_of(2);
        assert_eq!(run(&mut world, "store 2 key"), ["refused Put, Version"]);
        run(&mut world, "up OPS");
        assert!(!run(&mut world, "as OPS #1 port @FIX ALFA admin")[0].starts_with("refused"));
    }
}
