//! The throttle of firms that the desk has stopped. Such a firm has no order to cancel, and each
//! of its rejects takes some 400 bytes of log. All its ports and logins share one token bucket.

use std::collections::BTreeMap;

use rialto_net::RateLimit;
use rialto_protocol::types::{FirmId, Nanos, PortId, PortKind};

use super::ports::Ports;

#[derive(Debug, Default)]
pub(super) struct StoppedFirms(BTreeMap<FirmId, RateLimit>);

impl StoppedFirms {
    pub(super) fn set(&mut self, firm: FirmId, is_stopped: bool) {
        if is_stopped {
            self.0.entry(firm).or_insert(RateLimit::STOPPED_FIRM);
        } else {
            self.0.remove(&firm);
        }
    }

    /// Whether the port's next command may enter the log.
    #[inline]
    pub(super) fn has_room(&mut self, port: PortId, ports: &Ports, now: Nanos) -> bool {
        self.bucket(port, ports).is_none_or(|bucket| bucket.has_room(now))
    }

    /// Counts a command of the port.
    #[inline]
    pub(super) fn spend(&mut self, port: PortId, ports: &Ports, now: Nanos) {
        if let Some(bucket) = self.bucket(port, ports) {
            bucket.take(now);
        }
    }

    #[inline]
    fn bucket(&mut self, port: PortId, ports: &Ports) -> Option<&mut RateLimit> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get_mut(&ports.get(port).filter(|port| port.kind == PortKind::OrderEntry)?.firm)
    }
}
