//! Nights, in which hosts commit on their disks. Disks hang and the power fails at both switches.

use std::convert::Infallible;

use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;

use super::Sabotage;
use super::world::{Event, World};

impl World {
    /// Ends the day or the night.
    pub(super) fn turn_day(&mut self) {
        self.is_night = !self.is_night;
        let next = self.rng.millis(100, 2_500);
        self.schedule(next, Event::TurnDay);
        for host in self.numbers() {
            if !self.calm && self.rng.permille(200) {
                self.host_mut(host).stalled_until = self.now.after(self.rng.millis(50, 1_000));
            }
            if self.rng.permille(100) {
                let soon = self.rng.millis(0, 400);
                self.schedule(soon, Event::PowerLoss { host });
            }
        }
    }

    /// A round of each host's threads that follow the days and write the control file.
    pub(super) fn record_nights(&mut self) {
        self.schedule(Nanos::from_millis(30), Event::RecordNights);
        let is_night = self.is_night;
        let sabotage = self.plan.sabotage;
        for host in &mut self.hosts {
            let Some(process) = host.process.as_mut().filter(|_| self.rng.permille(500)) else {
                continue;
            };
            let Some(switch) = &process.durability_switch else { continue };
            switch.set(is_night);
            let file = process.replica.node_mut().control_mut();
            if is_night && sabotage == Some(Sabotage::RecordNightFirst) {
                file.durability = Durability::Disk;
            }
            if host.stalled_until <= self.now {
                let Ok(()) = switch.record(|durability| {
                    if is_night || sabotage != Some(Sabotage::ClearNightLast) {
                        file.durability = durability;
                    }
                    Ok::<_, Infallible>(())
                });
            }
        }
        self.numbers().for_each(|host| self.check_promises(host, &[]));
    }

    /// Whether the host's control file promises that a power cut loses nothing.
    pub(super) fn is_durable(&self, host: u32) -> bool {
        self.host(host).files().1.durability == Durability::Disk
    }
}
