//! Batches of the audit as notes in the log.

use std::collections::HashMap;

use rialto_control_plane::Projection;
use rialto_control_plane::registry::{Change, ChangeKind, Registry, Table, Write};
use serde::{Deserialize, Serialize};

use super::rows::PROPOSAL;
use crate::entry::Batch;

/// Bytes of a batch's JSON in one note. Quoting at most doubles them, which a note still holds.
const PART_BYTES: usize = 24_000;

/// A note. Most batches need one; a long batch counts at its last part.
#[derive(Debug, Serialize, Deserialize)]
struct Part {
    /// The time of the batch's first row, and the offset of `json` in the batch's JSON.
    batch: u64,
    offset: usize,
    is_last: bool,
    json: String,
}

/// A batch with the sequence of the event that completed it; `None` if it cannot be read.
pub(super) type Found = (u64, Option<Batch>);

/// The notes of a batch, in order.
pub(super) fn writes(batch: &Batch) -> Vec<Write> {
    parts(batch).iter().map(|part| Write::note(Table::AUDIT, "", part)).collect()
}

fn parts(batch: &Batch) -> Vec<Part> {
    let json = serde_json::to_string(batch).expect("strings and numbers serialise");
    let batch = batch.entries.first().map_or(0, |entry| entry.time);
    let mut parts = Vec::new();
    let mut offset = 0;
    while offset < json.len() {
        let end = json.floor_char_boundary(offset + PART_BYTES);
        let is_last = end == json.len();
        parts.push(Part { batch, offset, is_last, json: json[offset..end].to_owned() });
        offset = end;
    }
    parts
}

/// Collects the batches in the changes of a registry.
#[derive(Debug, Default)]
pub(super) struct Collector {
    unfinished: HashMap<u64, String>,
    pub(super) found: Vec<Found>,
}

impl Projection for Collector {
    const NEEDS_WHOLE_LOG: bool = true;

    fn change(&mut self, change: Change, sequence: u64, registry: &Registry) {
        match (change.table, change.kind) {
            (Table::AUDIT, ChangeKind::Noted) => match registry.value(&change) {
                Ok(Some(part)) => self.join(&part, sequence),
                _ => self.found.push((sequence, None)),
            },
            // The row of an open proposal repeats its note, for hosts that lack that day.
            (Table::PROPOSALS, ChangeKind::Stored) if change.key.starts_with(PROPOSAL) => {
                if let Ok(Some(batch)) = registry.value(&change) {
                    self.found.push((sequence, Some(batch)));
                }
            }
            _ => {}
        }
    }
}

impl Collector {
    fn join(&mut self, part: &Part, sequence: u64) {
        let before = self.unfinished.remove(&part.batch).filter(|_| part.offset > 0);
        let mut json = before.unwrap_or_default();
        // The earlier parts are before the beginning of the log, or their write failed.
        if json.len() != part.offset {
            return;
        }
        json.push_str(&part.json);
        if part.is_last {
            self.found.push((sequence, serde_json::from_str(&json).ok()));
        } else {
            self.unfinished.insert(part.batch, json);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_control_plane::registry::VALUE_BYTES_MAX;

    use super::*;
    use crate::entry::Entry;

    #[test]
    fn a_batch_of_any_length_counts_only_with_all_its_parts() {
        for count in [0, 2_170, 2_171, 2_182, 5_000] {
            let text = "\"\u{1}\u{20ac}".repeat(count);
            let batch = Batch { after: 0, entries: vec![Entry { text, ..Entry::default() }] };
            let total = parts(&batch).len();
            for lost in 0..=total {
                let mut collector = Collector::default();
                for (_, part) in parts(&batch).into_iter().enumerate().filter(|(at, _)| *at != lost)
                {
                    assert!(serde_json::to_string(&part).unwrap().len() <= VALUE_BYTES_MAX);
                    collector.join(&part, 9);
                }
                let whole = (lost == total).then(|| (9, Some(batch.clone())));
                assert_eq!(collector.found, Vec::from_iter(whole));
            }
        }
    }
}
