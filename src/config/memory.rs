//! Estimates whether a capacity fits into this host's memory.

use std::{fmt, fs};

use crate::Capacity;

/// Full tables would need more memory than this host has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryShortage {
    needed_mib: u64,
    host_mib: u64,
}

impl fmt::Display for MemoryShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { needed_mib, host_mib } = self;
        write!(f, "full tables need about {needed_mib} MiB of memory, and this host has {host_mib}")
    }
}

impl Capacity {
    /// The shortage that this many engines would have with full tables. `None` if they fit, or if
    /// the size of the host's memory is unknown.
    #[must_use]
    pub fn memory_shortage(&self, engines: u64) -> Option<MemoryShortage> {
        self.shortage_on(&fs::read_to_string("/proc/meminfo").ok()?, engines)
    }

    fn shortage_on(&self, meminfo: &str, engines: u64) -> Option<MemoryShortage> {
        let total = meminfo.strip_prefix("MemTotal:")?.split_whitespace().next()?;
        let host_mib = total.parse::<u64>().ok()? >> 10;
        let tables = self.tables();
        let engine_bytes = u64::from(tables.orders) * 1_000
            + u64::from(tables.balances) * 200
            + u64::from(tables.ports) * 2_000
            + u64::from(tables.accounts) * 1_000;
        let needed_mib = (engines * engine_bytes) >> 20;
        (needed_mib > host_mib).then_some(MemoryShortage { needed_mib, host_mib })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO_GIB: &str = "MemTotal:        2097152 kB\nMemFree:          100000 kB\n";
    const NEW_VENUE: Capacity =
        Capacity { orders: 1 << 20, ports: 1_024, accounts: 32_768, instruments: 1_024 };

    #[test]
    fn a_small_host_holds_the_engine_of_a_new_venue_but_no_full_shadow() {
        assert_eq!(NEW_VENUE.shortage_on(TWO_GIB, 1), None);
        assert!(NEW_VENUE.shortage_on(TWO_GIB, 2).is_some());
    }

    #[test]
    fn a_shortage_names_the_need_and_the_memory_of_the_host() {
        let huge = Capacity { orders: 50_000_000, ..NEW_VENUE };
        assert_eq!(
            huge.shortage_on(TWO_GIB, 1).unwrap().to_string(),
            "full tables need about 48116 MiB of memory, and this host has 2048"
        );
    }
}
