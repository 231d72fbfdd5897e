//! The durability switch. Between two trading days, a node whose commits count in memory makes them
//! wait for the disk, so that a power cut loses nothing. Each host switches by itself.
//!
//! The control file may say "disk" only while every acknowledged frame is durable. So the log's
//! writer first turns the journal on, which syncs the log, and only then is the file changed. In
//! the morning the file is changed first. Another thread, the recorder, writes the file, because a
//! disk can hang. The two take turns:
//!
//! ```text
//! Memory --writer--> Synced --recorder--> Disk --recorder--> Released --writer--> Memory
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicU8};

use rialto_event_store::Durability;

/// Whose turn it is, and what the control file says meanwhile.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
enum Phase {
    /// The file says "memory". The writer leaves this phase.
    Memory,
    /// All acknowledged frames are durable. The recorder leaves this phase: for `Released` if the
    /// next day has begun meanwhile.
    Synced,
    /// The file says "disk". The recorder leaves this phase.
    Disk,
    /// The file says "memory" again, and commits still wait for the disk. The writer leaves this
    /// phase.
    Released,
}

/// A [`Phase`] that two threads share. It begins as [`Phase::Memory`].
#[derive(Debug, Default)]
struct AtomicPhase(AtomicU8);

impl AtomicPhase {
    #[inline]
    fn get(&self) -> Phase {
        const PHASES: [Phase; 4] = [Phase::Memory, Phase::Synced, Phase::Disk, Phase::Released];
        PHASES[usize::from(self.0.load(Acquire))]
    }

    #[inline]
    fn set(&self, phase: Phase) {
        self.0.store(phase as u8, Release);
    }
}

/// The switch, shared by the threads of a node.
#[derive(Clone, Debug, Default)]
pub struct DurabilitySwitch(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_between_days: AtomicBool,
    phase: AtomicPhase,
}

impl DurabilitySwitch {
    /// For a node whose control file and log begin with this durability.
    #[must_use]
    pub fn new(durability: Durability) -> Self {
        let switch = Self::default();
        if durability == Durability::Disk {
            switch.set(true);
            switch.0.phase.set(Phase::Disk);
        }
        switch
    }

    /// Says whether the market is between two days.
    pub fn set(&self, is_between_days: bool) {
        self.0.is_between_days.store(is_between_days, Release);
    }

    /// Takes the writer's next step. `is_synced` says that its commits wait for the disk, and that
    /// all earlier frames are durable.
    ///
    /// Returns the durability of the commits from now on.
    #[inline]
    #[must_use]
    pub fn poll_as_writer(&self, is_synced: bool) -> Durability {
        let Shared { is_between_days, phase } = &*self.0;
        match phase.get() {
            Phase::Memory if !is_between_days.load(Acquire) => return Durability::Memory,
            Phase::Memory if is_synced => phase.set(Phase::Synced),
            Phase::Released => {
                phase.set(Phase::Memory);
                return Durability::Memory;
            }
            _ => {}
        }
        Durability::Disk
    }

    /// Takes the recorder's next step: calls `store` if the control file must change.
    ///
    /// # Errors
    /// That of `store`.
    pub fn record<E>(&self, store: impl FnOnce(Durability) -> Result<(), E>) -> Result<(), E> {
        let Shared { is_between_days, phase } = &*self.0;
        let (durability, next) = match (phase.get(), is_between_days.load(Acquire)) {
            (Phase::Synced, true) => (Durability::Disk, Phase::Disk),
            (Phase::Synced | Phase::Disk, false) => (Durability::Memory, Phase::Released),
            _ => return Ok(()),
        };
        // The phase changes only once the file has.
        store(durability)?;
        phase.set(next);
        Ok(())
    }
}
