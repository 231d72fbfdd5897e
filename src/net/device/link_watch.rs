//! Follows the link of a port: logs its changes, counts them, and makes the stack announce itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use rialto_runtime::counters::counter_set;
use tracing::{info, warn};

counter_set! {
    /// The link of a port.
    pub struct LinkState {
        /// Whether the port has a link, through its device or its standby.
        up,
        /// The speed of the link that is in use; 0 if it is not known.
        speed_mbps,
        /// How often the link of the device or of its standby went down or came up.
        changes,
        /// How many of these two have no link.
        devices_down,
        /// Whether the standby carries the traffic.
        on_standby,
    }
}

/// The bit of the epoch that is set while no device has a link.
pub(super) const DOWN: u32 = 1 << 31;

/// The links of a port's device and of its standby.
#[derive(Debug)]
pub(super) struct LinkWatch {
    /// For each device, its name and the speed of its link; `None` while that is down.
    links: Vec<(String, Option<u32>)>,
    changes: u64,
    /// See [`Device::link_epoch`](super::Device::link_epoch).
    pub(super) epoch: Arc<AtomicU32>,
}

impl LinkWatch {
    pub(super) fn new(links: Vec<(String, Option<u32>)>) -> Self {
        for (device, link) in &links {
            if let Some(mbps) = link {
                info!(device, mbps, "the link is up");
            } else {
                // A card needs some seconds after its start.
                info!(device, "the link is not up yet");
            }
        }
        Self { links, changes: 0, epoch: Arc::default() }
    }

    /// Takes the present link of each device.
    pub(super) fn see(&mut self, now: impl Iterator<Item = Option<u32>>) {
        let before = self.active();
        for ((device, known), link) in self.links.iter_mut().zip(now) {
            self.changes += u64::from(known.is_some() != link.is_some());
            match link {
                _ if *known == link => {}
                Some(mbps) => info!(device, mbps, "the link is up"),
                None => warn!(device, "the link is down: check the cable and the switch's port"),
            }
            *known = link;
        }
        let Some(active) = self.active() else {
            self.epoch.fetch_or(DOWN, Ordering::Relaxed);
            return;
        };
        if before == Some(active) {
            return;
        }
        let next = self.epoch.load(Ordering::Relaxed).wrapping_add(1);
        self.epoch.store(next & !DOWN, Ordering::Relaxed);
        match (&self.links[active].0, active) {
            (device, 0) if before.is_some() => info!(device, "the primary link is in use again"),
            (_, 0) => {}
            (device, _) => warn!(device, "the standby link has taken over"),
        }
    }

    /// The device that carries the traffic. A bond uses its primary whenever that has a link.
    fn active(&self) -> Option<usize> {
        self.links.iter().position(|(_, link)| link.is_some())
    }

    pub(super) fn state(&self) -> LinkState {
        let active = self.active();
        LinkState {
            up: active.is_some().into(),
            speed_mbps: active.and_then(|active| self.links[active].1).unwrap_or(0).into(),
            changes: self.changes,
            devices_down: self.links.iter().filter(|(_, link)| link.is_none()).count() as u64,
            on_standby: (active > Some(0)).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_is_announced_whenever_another_cable_carries_the_traffic() {
        let (fast, slow) = (Some(25_000), Some(10_000));
        let mut watch = LinkWatch::new(vec![("a".to_owned(), None), ("b".to_owned(), None)]);
        for (links, epoch, expected) in [
            ([None, None], DOWN, [0, 0, 0, 2, 0]),
            ([fast, slow], 1, [1, 25_000, 2, 0, 0]),
            ([fast, None], 1, [1, 25_000, 3, 1, 0]),
            ([fast, slow], 1, [1, 25_000, 4, 0, 0]),
            ([None, slow], 2, [1, 10_000, 5, 1, 1]),
            ([fast, slow], 3, [1, 25_000, 6, 0, 0]),
            ([None, None], DOWN + 3, [0, 0, 8, 2, 0]),
            ([fast, None], 4, [1, 25_000, 9, 1, 0]),
        ] {
            watch.see(links.into_iter());
            let LinkState { up, speed_mbps, changes, devices_down, on_standby } = watch.state();
            assert_eq!([up, speed_mbps, changes, devices_down, on_standby], expected, "{links:?}");
            assert_eq!(watch.epoch.load(Ordering::Relaxed), epoch, "{links:?}");
        }
    }
}
