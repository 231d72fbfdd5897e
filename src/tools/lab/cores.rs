//! Divides a machine between a node that spins, clients that spin, and everything else.

use std::io;
use std::num::NonZero;
use std::thread::available_parallelism;

use rialto_runtime::sys::scheduling::{CoreSet, thread_id};

/// The cores of a demo or a benchmark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpinningCores {
    /// The core of the node's order thread.
    pub node: usize,
    /// The core of the clients' poll loop.
    pub clients: usize,
    /// The cores of the node's other threads and of all other programs. If none is left, they share
    /// that of the clients.
    pub others: Vec<usize>,
}

impl SpinningCores {
    /// Chooses among the cores that this thread may use, within its CPU quota. `claim` says whether
    /// a core is free, and is called until two are. `None` if there are no two.
    pub fn choose(claim: impl FnMut(usize) -> bool) -> Option<Self> {
        let quota = available_parallelism().map_or(1, NonZero::get);
        Self::among(&rialto_node::cores_by_physical_core(), quota, claim)
    }

    fn among(
        physical: &[Vec<usize>],
        quota: usize,
        mut claim: impl FnMut(usize) -> bool,
    ) -> Option<Self> {
        let spare = quota.checked_sub(2)?;
        // The last cores get the fewest interrupts. Hyperthreads slow each other down, so the
        // second of a physical core is used only if nothing else is free.
        let firsts = physical.iter().rev().flat_map(|threads| threads.iter().take(1));
        let seconds = physical.iter().rev().flat_map(|threads| threads.iter().skip(1));
        let mut free = firsts.chain(seconds).copied().filter(|&core| claim(core));
        let node = free.next()?;
        let clients = free.next()?;

        let is_idle =
            |threads: &&Vec<usize>| !threads.contains(&node) && !threads.contains(&clients);
        let mut others: Vec<_> =
            physical.iter().filter(is_idle).flatten().copied().take(spare).collect();
        if others.is_empty() {
            others.push(clients);
        }
        Some(Self { node, clients, others })
    }

    /// Gives the node this core. Whoever had it gets the node's.
    #[must_use]
    pub fn with_node_on(self, core: usize) -> Self {
        let swapped = |own| if own == core { self.node } else { own };
        let others = self.others.iter().copied().map(swapped).collect();
        Self { node: core, clients: swapped(self.clients), others }
    }

    /// Whether other threads run on the core of the clients.
    #[must_use]
    pub fn clients_share_their_core(&self) -> bool {
        self.others.contains(&self.clients)
    }

    /// Moves the calling thread to the other cores. The threads and programs that it starts later
    /// inherit them.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn move_to_others(&self) -> io::Result<()> {
        let all = CoreSet::of(thread_id()).ok_or_else(io::Error::last_os_error)?;
        let left = all.cores().filter(|core| !self.others.contains(core));
        left.fold(all, CoreSet::without).give_to(thread_id())
    }

    /// The keys of `[placement]` with which all stages spin on the node's core.
    #[must_use]
    pub fn placement(&self) -> String {
        let agents = r#"["order_entry", "sequencer", "engine", "market_data", "admin"]"#;
        format!("idle = \"spin\"\nthreads = [{{ core = {}, agents = {agents} }}]\n", self.node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(physical: &[&[usize]], quota: usize, taken: &[usize]) -> Option<SpinningCores> {
        let physical: Vec<_> = physical.iter().map(|threads| threads.to_vec()).collect();
        SpinningCores::among(&physical, quota, |core| !taken.contains(&core))
    }

    fn cores(node: usize, clients: usize, others: &[usize]) -> SpinningCores {
        SpinningCores { node, clients, others: others.to_vec() }
    }

    #[test]
    fn each_spinning_thread_gets_a_physical_core_and_the_rest_keeps_off_both() {
        let machine: [&[usize]; 4] = [&[0, 4], &[1, 5], &[2, 6], &[3, 7]];
        assert_eq!(choose(&machine, 8, &[]), Some(cores(3, 2, &[0, 4, 1, 5])));
        assert_eq!(choose(&machine, 8, &[2, 3]), Some(cores(1, 0, &[2, 6, 3, 7])));
    }

    #[test]
    fn on_two_cores_the_rest_shares_that_of_the_clients() {
        assert_eq!(choose(&[&[0], &[1]], 2, &[]), Some(cores(1, 0, &[0])));
        assert_eq!(choose(&[&[0, 1]], 2, &[]), Some(cores(0, 1, &[1])));
        assert!(cores(1, 0, &[0]).clients_share_their_core());
    }

    #[test]
    fn a_cpu_quota_limits_the_cores_in_use() {
        let machine: [&[usize]; 4] = [&[0], &[1], &[2], &[3]];
        assert_eq!(choose(&machine, 2, &[]), Some(cores(3, 2, &[2])));
        assert_eq!(choose(&machine, 1, &[]), None);
    }

    #[test]
    fn nothing_spins_without_two_free_cores() {
        assert_eq!(choose(&[&[0]], 1, &[]), None);
        assert_eq!(choose(&[&[0], &[1], &[2]], 3, &[1, 2]), None);
    }
}
