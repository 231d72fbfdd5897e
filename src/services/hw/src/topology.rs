//! Processors, cores, caches and NUMA nodes of a host, and the choice of cores for the node.

use std::collections::BTreeMap;

use crate::cpus::Cpus;
use crate::host::{Host, Unread};

const CPU: &str = "/sys/devices/system/cpu";
const NODE: &str = "/sys/devices/system/node";

/// The topology of a host.
#[derive(Debug)]
pub(crate) struct Topology {
    /// Online processors.
    pub(crate) online: Cpus,
    /// Processors by NUMA node.
    pub(crate) nodes: BTreeMap<u32, Cpus>,
    /// Processors (hyperthreads) by core. The key of a core is its lowest processor.
    pub(crate) cores: BTreeMap<u32, Cpus>,
    /// Processors that share the last-level cache, by core.
    caches: BTreeMap<u32, Cpus>,
}

/// Unknown processors.
#[derive(Debug, thiserror::Error)]
#[error("processor {missing} not found; this host has {online}")]
pub(crate) struct NoCore {
    missing: Cpus,
    online: Cpus,
}

impl Topology {
    pub(crate) fn read(host: &Host) -> Result<Self, Unread> {
        let list = |path: &str| -> Result<Cpus, Unread> {
            let text = host.read(path)?;
            text.parse().map_err(|error| Unread::Failed(path.to_owned(), format!("{error}")))
        };
        let online = list(&format!("{CPU}/online"))?;
        let mut nodes = BTreeMap::new();
        for name in host.names(NODE) {
            if let Some(Ok(number)) = name.strip_prefix("node").map(str::parse) {
                let cpus = list(&format!("{NODE}/{name}/cpulist"))?;
                nodes.insert(number, cpus.common(&online));
            }
        }
        if nodes.is_empty() {
            nodes.insert(0, online.clone());
        }
        let mut cores = BTreeMap::new();
        let mut caches = BTreeMap::new();
        for cpu in online.iter() {
            let alone = || Cpus::from_iter([cpu]);
            let siblings = list(&format!("{CPU}/cpu{cpu}/topology/thread_siblings_list"));
            let siblings = siblings.map_or_else(|_| alone(), |siblings| siblings.common(&online));
            if siblings.first() != Some(cpu) {
                continue;
            }
            let cache = list(&format!("{CPU}/cpu{cpu}/cache/index3/shared_cpu_list"));
            let node = || nodes.values().find(|cpus| cpus.contains(cpu)).cloned();
            caches.insert(cpu, cache.ok().or_else(node).unwrap_or_else(alone));
            cores.insert(cpu, siblings);
        }
        Ok(Self { online, nodes, cores, caches })
    }

    /// Checks that the named processors exist. Without names, returns all.
    pub(crate) fn known(&self, named: Option<&Cpus>) -> Result<Cpus, NoCore> {
        let cpus = named.unwrap_or(&self.online);
        let missing = cpus.without(&self.online);
        if missing.is_empty() {
            return Ok(cpus.clone());
        }
        Err(NoCore { missing, online: self.online.clone() })
    }

    pub(crate) fn node_of(&self, cpu: u32) -> Option<u32> {
        let mut nodes = self.nodes.iter();
        nodes.find(|(_, cpus)| cpus.contains(cpu)).map(|(node, _)| *node)
    }

    /// Hyperthread siblings of `cpus` that are not in `cpus`.
    pub(crate) fn siblings(&self, cpus: &Cpus) -> Cpus {
        let cores = self.cores.values().filter(|core| !core.common(cpus).is_empty());
        cores.flat_map(Cpus::iter).collect::<Cpus>().without(cpus)
    }

    /// The first processor in `cpus` of each core, optionally only of cores on NUMA node `node`.
    pub(crate) fn first_of_cores(&self, cpus: &Cpus, node: Option<u32>) -> Cpus {
        let is_here = |cpu: &u32| node.is_none() || self.node_of(*cpu) == node;
        let firsts = self.cores.values().filter_map(|core| core.common(cpus).first());
        firsts.filter(is_here).collect()
    }

    /// The last-level caches of `cpus`, each as the processors that share it.
    pub(crate) fn caches(&self, cpus: &Cpus) -> Vec<Cpus> {
        let mut caches: Vec<Cpus> = Vec::new();
        for (_, cache) in self.caches.iter().filter(|(cpu, _)| cpus.contains(**cpu)) {
            if !caches.contains(cache) {
                caches.push(cache.clone());
            }
        }
        caches
    }

    /// Proposes up to `count` cores for a node whose network card is on NUMA node `node`. Prefers
    /// cores that share a cache. Leaves the first core, which runs most of the kernel's work, and
    /// half of all cores to other processes. Empty on a host with one core.
    pub(crate) fn proposal(&self, node: Option<u32>, count: usize) -> Cpus {
        let first = self.cores.keys().next().copied();
        let here = |cpu: &u32| node.is_none() || self.node_of(*cpu) == node;
        let free: Vec<u32> = self.cores.keys().copied().filter(|cpu| Some(*cpu) != first).collect();
        let near: Vec<u32> = free.iter().copied().filter(here).collect();
        let near = if near.is_empty() { free } else { near };
        let wanted = count.min(near.len()).min((self.cores.len() / 2).max(1));
        // Takes the first cache with enough cores, else the one with the most.
        let mut best: Vec<u32> = Vec::new();
        for cpu in &near {
            let cache = &self.caches[cpu];
            let together: Vec<u32> =
                near.iter().copied().filter(|cpu| cache.contains(*cpu)).collect();
            if together.len() > best.len() && best.len() < wanted {
                best = together;
            }
        }
        let others = near.iter().copied().filter(|cpu| !best.contains(cpu));
        best.iter().copied().chain(others).take(wanted).collect()
    }
}
