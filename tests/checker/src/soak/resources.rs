//! Watches what processes take: memory, open files, and the disk. What still grows in the second
//! half of a process's life would grow for ever.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use rialto_harness::process::{open_files, own_memory_kib};

/// From the first half of its life to the second, a process may grow by a quarter plus this much.
const MEMORY_KIB_SPARE: u64 = 24 * 1024;
const FILES_SPARE: u64 = 16;
/// Parts with a cache that fills slowly, and what such a process takes once it is full: the pages
/// of the reporter's database, 128 MiB, and the rows of a transaction.
const CACHES_KIB: [(&str, u64); 1] = [("reporter", 224 * 1024)];
/// A process needs this many samples before its growth is judged.
const SAMPLES_MIN: usize = 20;

/// The resource use of the running processes since their start, by the name of their part.
#[derive(Debug, Default)]
pub(super) struct Watch(BTreeMap<String, Life>);

/// The samples of one process.
#[derive(Debug, Default)]
struct Life {
    pid: u32,
    taken: Vec<Taken>,
}

/// A sample of a process's resource use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Taken {
    /// Its own memory, without the logs that it shares.
    pub(super) memory_kib: u64,
    pub(super) files: u64,
}

impl Watch {
    /// Notes what process `pid` takes now. One that has just ended takes nothing.
    pub(super) fn sample(&mut self, name: &str, pid: u32) {
        let Some(taken) = Taken::now(pid) else { return };
        let life = self.0.entry(name.to_owned()).or_default();
        if life.pid != pid {
            *life = Life { pid, taken: Vec::new() };
        }
        life.taken.push(taken);
    }

    /// Describes each resource that grew in the second half of a process's life.
    pub(super) fn findings(&self) -> Vec<String> {
        let mut findings = Vec::new();
        let lives = self.0.iter().filter(|(_, life)| life.taken.len() >= SAMPLES_MIN);
        for (name, life) in lives {
            let [first, second] = halves(&life.taken);
            let cache = CACHES_KIB.iter().find(|(part, _)| part == name).map_or(0, |(_, kib)| *kib);
            if second.memory_kib > cache.max(first.memory_kib * 5 / 4 + MEMORY_KIB_SPARE) {
                let [first, second] = [first, second].map(|half| half.memory_kib / 1024);
                findings.push(format!("{name} grew from {first} to {second} MiB of memory"));
            }
            if second.files > first.files * 5 / 4 + FILES_SPARE {
                let [first, second] = [first.files, second.files];
                findings.push(format!("{name} grew from {first} to {second} open files"));
            }
        }
        findings
    }

    /// The most that each process took in each half of its life, and its number of samples.
    pub(super) fn lives(&self) -> impl Iterator<Item = (&str, [Taken; 2], usize)> {
        self.0.iter().map(|(name, life)| (name.as_str(), halves(&life.taken), life.taken.len()))
    }
}

impl Taken {
    fn now(pid: u32) -> Option<Self> {
        Some(Self { memory_kib: own_memory_kib(pid)?, files: open_files(pid) as u64 })
    }
}

/// The most that was taken in the first and in the second half of the time.
fn halves(taken: &[Taken]) -> [Taken; 2] {
    let (first, second) = taken.split_at(taken.len() / 2);
    [first, second].map(|half| Taken {
        memory_kib: half.iter().map(|taken| taken.memory_kib).max().unwrap_or(0),
        files: half.iter().map(|taken| taken.files).max().unwrap_or(0),
    })
}

/// The bytes of all files below a directory. Files that are removed meanwhile do not count.
pub(super) fn disk_bytes(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => disk_bytes(&entry.path()),
        _ => entry.metadata().map_or(0, |metadata| metadata.len()),
    };
    entries.map_while(Result::ok).map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watched(taken: [(u64, u64); 4]) -> Watch {
        watched_as("node1", taken)
    }

    fn watched_as(name: &str, taken: [(u64, u64); 4]) -> Watch {
        let taken = taken.map(|(mib, files)| Taken { memory_kib: mib * 1024, files });
        let taken = taken.iter().flat_map(|taken| [*taken; SAMPLES_MIN]).collect();
        Watch(BTreeMap::from([(name.to_owned(), Life { pid: 1, taken })]))
    }

    #[test]
    fn growth_in_the_second_half_is_found_and_a_level_that_stays_is_not() {
        let steady = watched([(10, 20), (300, 40), (310, 41), (12, 20)]);
        assert_eq!(steady.findings(), Vec::<String>::new());
        let grows = watched([(100, 40), (200, 60), (300, 90), (400, 120)]);
        let findings =
            ["node1 grew from 200 to 400 MiB of memory", "node1 grew from 60 to 120 open files"];
        assert_eq!(grows.findings(), findings);
    }

    #[test]
    fn a_cache_may_fill_but_not_overflow() {
        let fills = watched_as("reporter", [(20, 9), (50, 9), (100, 9), (200, 9)]);
        assert_eq!(fills.findings(), Vec::<String>::new());
        let overflows = watched_as("reporter", [(20, 9), (50, 9), (200, 9), (230, 9)]);
        assert_eq!(overflows.findings(), ["reporter grew from 50 to 230 MiB of memory"]);
    }

    #[test]
    fn a_process_takes_memory_and_files_and_its_successor_begins_anew() {
        let mut watch = watched([(1, 1); 4]);
        watch.sample("node1", std::process::id());
        watch.sample("none", u32::MAX);
        let [(name, [_, taken], samples)] = watch.lives().collect::<Vec<_>>()[..] else { panic!() };
        assert!(taken.memory_kib > 0 && taken.files > 2, "{taken:?}");
        assert_eq!((name, samples), ("node1", 1));
    }
}
