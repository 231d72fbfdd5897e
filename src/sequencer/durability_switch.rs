//! Between two trading days a node whose commits count in memory makes them wait for the disk, so
//! that a power cut loses nothing. Each host switches by itself.
//!
//! The control file may say "disk" only while every acknowledged frame is durable. So the log's
//! writer first waits for the disk and syncs its log, and only then is the file changed. In the
//! morning the file is changed first. Another thread writes it, because a disk can hang.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};

use rialto_event_store::Durability;
use rialto_protocol::types::Position;

/// The file says "memory". Only the writer leaves this phase, and the last one.
const DAY: u8 = 0;
/// All acknowledged frames are durable. Only the other thread leaves this phase, and the next.
const SYNCED: u8 = 1;
/// The file says "disk".
const RECORDED: u8 = 2;
/// The file says "memory" again.
const CLEARED: u8 = 3;

/// The switch, shared by the threads of a node.
#[derive(Clone, Debug, Default)]
pub struct DurabilitySwitch(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_wanted: AtomicBool,
    phase: AtomicU8,
    /// The log is known to be durable up to this position.
    durable: AtomicU64,
}

impl DurabilitySwitch {
    /// For a node whose control file and log begin with this durability.
    #[must_use]
    pub fn new(durability: Durability) -> Self {
        let durability_switch = Self::default();
        if durability == Durability::Disk {
            durability_switch.set(true);
            durability_switch.0.phase.store(RECORDED, Release);
        }
        durability_switch
    }

    /// Says whether the market is between two days.
    pub fn set(&self, is_between_days: bool) {
        self.0.is_wanted.store(is_between_days, Release);
    }

    /// For the log's writer, which `is_synced` once it waits for the disk and that has all earlier
    /// frames. If it must wait for the disk, returns the position from which to sync.
    #[doc(hidden)]
    pub fn steer(&self, is_synced: bool) -> Option<Position> {
        let Shared { is_wanted, phase, durable } = &*self.0;
        match phase.load(Acquire) {
            DAY if !is_wanted.load(Acquire) => return None,
            DAY if is_synced => phase.store(SYNCED, Release),
            CLEARED => {
                phase.store(DAY, Release);
                return None;
            }
            _ => {}
        }
        Some(Position(durable.load(Acquire)))
    }

    /// For the thread that knows how far the log is `durable`: has `store` write the control file,
    /// if that is the next step.
    ///
    /// # Errors
    /// That of `store`.
    pub fn record<E>(
        &self,
        durable: Position,
        store: impl FnOnce(Durability) -> Result<(), E>,
    ) -> Result<(), E> {
        let Shared { is_wanted, phase, .. } = &*self.0;
        self.0.durable.store(durable.0, Release);
        let (durability, next) = match (phase.load(Acquire), is_wanted.load(Acquire)) {
            (SYNCED, true) => (Durability::Disk, RECORDED),
            (SYNCED | RECORDED, false) => (Durability::Memory, CLEARED),
            _ => return Ok(()),
        };
        store(durability).map(|()| phase.store(next, Release))
    }
}
