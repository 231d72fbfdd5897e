//! Counters of a running node, which other processes read from a memory-mapped file.
//!
//! Each stage counts in a structure of its own, and regularly copies the values into its
//! [`CounterBlock`]. Counters never affect decisions or block a stage.
//!
//! See `docs/reference/formats/counters.md`.

pub mod connections;
mod errors;
mod file;
mod reader;
mod rejects;
mod verdict;

pub use errors::{ERRORS_FILE, ErrorLayer, ErrorsFile, LoggedError, logged_errors};
pub use file::{CounterBlock, CounterFile, PUBLISH_INTERVAL};
pub use reader::{CounterReader, CountersError};
pub use rejects::Rejects;
pub use verdict::Verdict;

/// The name of the counters file in a node's logs directory.
pub const COUNTERS_FILE: &str = "counters";

/// A set of named counters.
pub trait CounterSet {
    /// The counters' names, in the order of their values.
    const NAMES: &'static [&'static str];

    /// Copies the values to `block`, in the order of the names.
    fn publish(&self, block: &mut CounterBlock);
}

/// Defines a structure of counters together with their names, so that both always match.
#[macro_export]
macro_rules! counter_set {
    (
        $(#[$doc:meta])*
        $vis:vis struct $set:ident { $( $(#[$field_doc:meta])* $field:ident, )* }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        $vis struct $set {
            $( $(#[$field_doc])* $vis $field: u64, )*
        }

        impl $crate::counters::CounterSet for $set {
            const NAMES: &'static [&'static str] = &[$( stringify!($field), )*];

            fn publish(&self, block: &mut $crate::counters::CounterBlock) {
                $( block.put(self.$field); )*
            }
        }
    };
}
pub use counter_set;

/// Sums of the counters of a stage's shards: `order_entry.logins` is the sum of
/// `order_entry.0.logins` and `order_entry.1.logins`. Ordered by first appearance.
#[must_use]
pub fn sums(counters: &[(String, u64)]) -> Vec<(String, u64)> {
    let mut sums: Vec<(String, u64)> = Vec::new();
    for (name, value) in counters {
        let Some(name) = without_shard(name) else { continue };
        match sums.iter_mut().find(|(known, _)| *known == name) {
            Some((_, sum)) => *sum = sum.saturating_add(*value),
            None => sums.push((name, *value)),
        }
    }
    sums
}

/// The name of a shard's counter without the shard's number; `None` for other counters.
fn without_shard(name: &str) -> Option<String> {
    let (stage, rest) = name.split_once('.')?;
    let (shard, rest) = rest.split_once('.')?;
    let is_number = shard.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| format!("{stage}.{rest}"))
}

const MAGIC: u64 = u64::from_le_bytes(*b"RLCOUNT1");
const VERSION: u64 = 2;
/// Most counters in a file.
const COUNTERS_MAX: usize = 4_095;
/// Words in a line of 64 bytes.
const LINE: usize = 8;
const WORDS: usize = LINE * (1 + COUNTERS_MAX);
/// Words of the shortest file, which earlier releases write.
const WORDS_LEAST: usize = LINE * 1_024;
/// Most bytes in a name.
const NAME_BYTES_MAX: usize = 56;

const MAGIC_WORD: usize = 0;
const VERSION_WORD: usize = 1;
const NODE_WORD: usize = 2;
const PROCESS_WORD: usize = 3;
const START_WORD: usize = 4;
const COUNT_WORD: usize = 5;

/// Index of the word with the value of counter `number`. The name follows it.
const fn value_word(number: usize) -> usize {
    LINE * (1 + number)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Nanos;

    use super::*;

    counter_set! {
        /// Two counters.
        struct Pair {
            /// One.
            left,
            /// The other.
            right,
        }
    }

    struct Scratch(tempfile::TempDir);

    impl Scratch {
        fn new() -> Self {
            Self(tempfile::tempdir().unwrap())
        }

        fn create(&self) -> CounterFile {
            CounterFile::create(&self.0.path().join(COUNTERS_FILE), 7, Nanos(99)).unwrap()
        }

        fn values(&self) -> Vec<(String, u64)> {
            CounterReader::open(self.0.path()).unwrap().counters().collect()
        }
    }

    fn named(values: [(&str, u64); 3]) -> Vec<(String, u64)> {
        values.map(|(name, value)| (name.to_owned(), value)).to_vec()
    }

    #[test]
    fn readers_see_the_last_published_values() {
        let scratch = Scratch::new();
        let mut file = scratch.create();
        let mut pair = file.block("stage", Pair::NAMES);
        let mut ring = file.block("ring", &["fill"]);
        let reader = CounterReader::open(scratch.0.path()).unwrap();
        assert_eq!((reader.node(), reader.started()), (7, Nanos(99)));
        assert_eq!(reader.process(), u64::from(std::process::id()));

        assert!(pair.is_due(Nanos(1)));
        Pair { left: 3, right: 4 }.publish(&mut pair);
        assert!(ring.is_due(Nanos(1)));
        ring.put(5);
        let values = named([("stage.left", 3), ("stage.right", 4), ("ring.fill", 5)]);
        assert_eq!(scratch.values(), values);

        assert!(pair.is_due(Nanos(1).after(PUBLISH_INTERVAL)));
        Pair { left: 6, right: 7 }.publish(&mut pair);
        let values = named([("stage.left", 6), ("stage.right", 7), ("ring.fill", 5)]);
        assert_eq!(reader.counters().collect::<Vec<_>>(), values);
    }

    #[test]
    fn counters_of_shards_are_summed_under_their_stages_name() {
        let counters = [
            ("engine.orders", 9),
            ("order_entry.0.logins", 3),
            ("order_entry.0.stack.opened", 4),
            ("order_entry.1.logins", 2),
            ("order_entry.1.stack.opened", 1),
            ("order_entry.port.rx_packets", 7),
        ];
        let counters = counters.map(|(name, value)| (name.to_owned(), value));
        let expected = [("order_entry.logins", 5), ("order_entry.stack.opened", 5)];
        assert_eq!(sums(&counters), expected.map(|(name, value)| (name.to_owned(), value)));
    }

    #[test]
    fn a_block_is_due_once_per_interval() {
        let scratch = Scratch::new();
        let mut block = scratch.create().block("stage", &["count"]).every(Nanos::SECOND);
        let due = [5, 5, 1_000_000_004, 1_000_000_005, 1_000_000_006, u64::MAX];
        let due = due.map(|now| block.is_due(Nanos(now)));
        assert_eq!(due, [true, false, false, true, false, true]);
        assert!(!CounterBlock::none().is_due(Nanos::MAX));
    }

    #[test]
    fn the_file_of_a_stopped_node_can_be_read() {
        let scratch = Scratch::new();
        let mut file = scratch.create();
        let mut block = file.block("stage", &["count"]);
        assert!(block.is_due(Nanos(1)));
        block.put(8);
        drop(file);
        assert!(CounterReader::open(scratch.0.path()).unwrap().is_running());
        drop(block);
        let reader = CounterReader::open(scratch.0.path()).unwrap();
        assert!(!reader.is_running());
        assert_eq!(reader.counters().next(), Some(("stage.count".to_owned(), 8)));
    }

    #[test]
    fn a_restart_does_not_disturb_readers_of_the_old_file() {
        let scratch = Scratch::new();
        let mut first = scratch.create().block("stage", &["count"]);
        assert!(first.is_due(Nanos(1)));
        first.put(8);
        let old = CounterReader::open(scratch.0.path()).unwrap();
        let _second = scratch.create().block("other", &["count"]);
        assert_eq!(scratch.values(), [("other.count".to_owned(), 0)]);
        assert_eq!(old.counters().next(), Some(("stage.count".to_owned(), 8)));
    }

    #[test]
    fn the_shorter_file_of_an_earlier_release_can_be_read() {
        let scratch = Scratch::new();
        let mut block = scratch.create().block("stage", &["count"]);
        assert!(block.is_due(Nanos(1)));
        block.put(8);
        drop(block);
        let path = scratch.0.path().join(COUNTERS_FILE);
        let bytes = std::fs::read(&path).unwrap();
        std::fs::write(&path, &bytes[..65_536]).unwrap();
        assert_eq!(scratch.values(), [("stage.count".to_owned(), 8)]);
    }

    #[test]
    fn errors_name_a_missing_or_foreign_file() {
        let scratch = Scratch::new();
        let path = scratch.0.path().join(COUNTERS_FILE);
        let error = CounterReader::open(scratch.0.path()).unwrap_err().to_string();
        assert!(error.contains("no counters here"), "{error}");
        for bytes in [9, 65_536] {
            std::fs::write(&path, vec![b'x'; bytes]).unwrap();
            let error = CounterReader::open(scratch.0.path()).unwrap_err().to_string();
            assert!(error.ends_with("counters: not a file of counters"), "{error}");
        }
        drop(scratch.create());
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[8] = 1;
        std::fs::write(&path, bytes).unwrap();
        let error = CounterReader::open(scratch.0.path()).unwrap_err().to_string();
        assert!(error.ends_with("format version 1, this program reads 2"), "{error}");
    }

    #[test]
    #[should_panic(expected = "more values than counter names")]
    fn more_values_than_names_panic() {
        let scratch = Scratch::new();
        let mut block = scratch.create().block("stage", &["count"]);
        block.put(1);
        block.put(2);
    }

    #[test]
    fn a_file_that_a_power_cut_has_left_blank_or_torn_is_of_a_node_that_does_not_run() {
        let scratch = Scratch::new();
        drop(scratch.create().block("stage", &["count"]));
        let path = scratch.0.path().join(COUNTERS_FILE);
        let whole = std::fs::read(&path).unwrap();
        for bytes in [&[][..], &vec![0; whole.len()], &whole[..4_096]] {
            std::fs::write(&path, bytes).unwrap();
            let error = CounterReader::open(scratch.0.path()).unwrap_err().to_string();
            assert!(error.contains("the node does not run"), "{error}");
        }
        // Only the header has reached the disk.
        let mut torn = whole;
        torn[64..].fill(0);
        std::fs::write(&path, torn).unwrap();
        assert_eq!(scratch.values(), []);
    }
}
