//! Keeps a physical core free for each busy thread of agents, by moving the node's other threads
//! and its companions off it.
//!
//! The busy thread is not pinned: the kernel finds the free core, and can still move it when
//! a foreign program takes that. Where anything is refused, threads stay as they are.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;

use rialto_runtime::sys::scheduling::{CoreSet, family, thread_id};
use tracing::info;

/// The number of physical cores that this thread may use, within its CPU quota.
#[must_use]
pub fn physical_cores() -> usize {
    Cores::new().physical.len().min(std::thread::available_parallelism().map_or(1, usize::from))
}

/// The cores that this thread may use, grouped into the hyperthreads of each physical core.
#[must_use]
pub fn cores_by_physical_core() -> Vec<Vec<usize>> {
    Cores::new().physical.clone()
}

#[derive(Debug)]
pub(crate) struct Cores {
    /// The cores that the node was started with.
    all: CoreSet,
    /// The same cores, grouped into the hyperthreads of each physical core.
    physical: Vec<Vec<usize>>,
    /// Has a directory for each core. Its lock keeps the other nodes of the machine from that core.
    directory: PathBuf,
    reserved: Vec<(Vec<usize>, File)>,
    /// The affinity masks that this node has set. A thread with another one is left alone.
    given: Vec<CoreSet>,
    /// Whether the last pass has moved a thread, whose newest child it may have missed.
    has_moved: bool,
}

impl Cores {
    pub(crate) fn new() -> Self {
        Self::of(CoreSet::of(thread_id()).unwrap_or_default(), "/sys/devices/system/cpu".into())
    }

    fn of(all: CoreSet, directory: PathBuf) -> Self {
        let physical = by_physical_core(all.cores(), |core| {
            let file = directory.join(format!("cpu{core}/topology/thread_siblings_list"));
            fs::read_to_string(file).ok()
        });
        Self { all, physical, directory, reserved: Vec::new(), given: vec![all], has_moved: false }
    }

    /// Reserves up to `count` cores, and leaves them to the threads with the ids `agents`.
    pub(crate) fn keep_free(&mut self, count: usize, agents: &[u32]) {
        let before = self.reserved.len();
        let rest = self.reserve(count);
        if !std::mem::take(&mut self.has_moved) && self.reserved.len() == before {
            return;
        }
        if self.reserved.len() != before {
            let cores: Vec<_> = self.reserved.iter().flat_map(|(core, _)| core).collect();
            info!(?cores, "cores kept free for busy threads");
        }
        if !self.given.contains(&rest) {
            self.given.push(rest);
        }
        for thread in family().into_iter().filter(|thread| !agents.contains(thread)) {
            if CoreSet::of(thread).is_some_and(|has| has != rest && self.given.contains(&has)) {
                self.has_moved |= rest.give_to(thread).is_ok();
            }
        }
    }

    /// Returns the cores that remain. Only the upper half can be reserved, so some always do.
    fn reserve(&mut self, count: usize) -> CoreSet {
        self.reserved.truncate(count);
        let lock = |core: &Vec<usize>| {
            let file = File::open(self.directory.join(format!("cpu{}", core[0]))).ok()?;
            file.try_lock().ok().map(|()| (core.clone(), file))
        };
        let upper_half = self.physical.iter().rev().take(self.physical.len() / 2);
        self.reserved.extend(upper_half.filter_map(lock).take(count - self.reserved.len()));
        self.reserved.iter().flat_map(|(core, _)| core).copied().fold(self.all, CoreSet::without)
    }
}

/// A node that begins anew replaces its process, which inherits the cores of the main thread. It
/// would take the remaining ones for all that it has.
impl Drop for Cores {
    fn drop(&mut self) {
        self.keep_free(0, &[]);
    }
}

/// Groups cores by the first of their `siblings`, a list such as `0,8` or `0-1`.
fn by_physical_core(
    cores: impl Iterator<Item = usize>,
    siblings: impl Fn(usize) -> Option<String>,
) -> Vec<Vec<usize>> {
    let mut groups = BTreeMap::<usize, Vec<usize>>::new();
    for core in cores {
        let first = siblings(core).and_then(|it| it.trim().split([',', '-']).next()?.parse().ok());
        groups.entry(first.unwrap_or(core)).or_default().push(core);
    }
    groups.into_values().collect()
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    /// Nodes of a machine whose locks no other test takes.
    fn nodes<const N: usize>() -> (tempfile::TempDir, [Cores; N]) {
        let machine = tempfile::tempdir().unwrap();
        for core in Cores::new().all.cores() {
            fs::create_dir(machine.path().join(format!("cpu{core}"))).unwrap();
        }
        let nodes = [(); N].map(|()| Cores::of(Cores::new().all, machine.path().into()));
        (machine, nodes)
    }

    #[test]
    fn hyperthreads_are_reserved_together() {
        let (machine, [mut node]) = nodes();
        fs::create_dir_all(machine.path().join("cpu1")).unwrap();
        node.physical = by_physical_core(0..4, |core| Some(["0,2\n", "1,3\n"][core % 2].into()));
        assert_eq!(node.reserve(2), node.all.without(1).without(3));
        assert!(node.reserved.iter().map(|it| &it.0).eq([&[1, 3]]));
        let adjacent = by_physical_core(0..3, |core| (core < 2).then(|| "0-1\n".into()));
        assert_eq!(adjacent, [vec![0, 1], vec![2]]);
    }

    #[test]
    fn nodes_of_one_machine_reserve_different_cores_and_never_the_last() {
        let (machine, [mut first, mut second]) = nodes();
        let (all, count) = (first.all, first.all.cores().count());
        let one = all.cores().skip(1).fold(all, CoreSet::without);
        let mut small = Cores::of(one, machine.path().into());
        assert_eq!(small.reserve(4), small.all);
        assert_eq!(first.reserve(1_000).cores().count(), count.div_ceil(2));
        assert_eq!(second.reserve(1), all);
        assert_eq!(first.reserve(0), all);
        assert_eq!(second.reserve(1).cores().count(), (count - 1).max(1));
    }

    #[test]
    fn companions_leave_the_core_of_a_busy_thread_and_return_unless_an_operator_has_placed_them() {
        let (_machine, [mut node]) = nodes();
        let (all, last) = (node.all, node.all.cores().next_back().unwrap());
        let rest = if all.cores().count() > 1 { all.without(last) } else { all };
        let chosen = all.without(last).cores().fold(all, CoreSet::without);
        let companions =
            [(); 2].map(|()| Command::new("cat").stdin(Stdio::piped()).spawn().unwrap());
        chosen.give_to(companions[1].id()).unwrap();
        for (busy, expected) in [(1, rest), (0, all)] {
            node.keep_free(busy, &[thread_id()]);
            let sets = companions.each_ref().map(|it| CoreSet::of(it.id()).unwrap());
            assert_eq!(sets, [expected, chosen]);
        }
        for mut companion in companions {
            companion.wait().unwrap();
        }
    }

    #[test]
    fn the_main_thread_has_all_its_cores_again_when_a_busy_node_ends() {
        let (_machine, [mut node]) = nodes();
        let all = node.all;
        node.keep_free(1, &[]);
        assert_eq!(CoreSet::of(thread_id()).unwrap() == all, node.physical.len() == 1);
        drop(node);
        assert_eq!(CoreSet::of(thread_id()).unwrap(), all);
    }
}
