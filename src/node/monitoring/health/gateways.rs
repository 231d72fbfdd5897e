//! Finds out whether the FIX gateway and the API server of a leader can serve their clients.
//!
//! The result is no trouble of the node, and so no reason for a hand-over. Such a fault may show
//! only while a host leads, and the lead would then go round for ever.

use std::path::PathBuf;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_control_plane::lags;
use rialto_event_store::NodeCounters;
use rialto_runtime::counters::{CounterBlock, CounterFile};
use rialto_runtime::deadlines::doctor::GATEWAY_OUTAGE;
use rialto_runtime::sys::clock::since_boot;

use crate::monitoring::graces::FixPorts;

/// The bit of each protocol in the counters and in the health report.
pub(super) const FIX: u64 = 1;
pub(super) const REST: u64 = 2;

/// Publishes which of a venue's gateways take no orders now, as those of a follower never do.
#[derive(Debug)]
pub(crate) struct Gateways {
    /// The state directories of those that run.
    fix: Option<PathBuf>,
    api: Option<PathBuf>,
    fix_ports: FixPorts,
    own_counters: NodeCounters,
    published: CounterBlock,
}

impl Gateways {
    pub(crate) const NAMES: &[&str] = &["closed_gateways"];

    /// `None` unless the node is of a venue, and may serve brokers.
    pub(super) fn new(
        config: &Config,
        fix_ports: FixPorts,
        counters: &mut CounterFile,
    ) -> Option<Self> {
        let venue = config.venue().filter(|_| config.service().is_some())?;
        let state = |program| venue.runs(program).then(|| venue.state(program));
        Some(Self {
            fix: state(Program::Fix),
            api: state(Program::Api),
            fix_ports,
            own_counters: NodeCounters::new(&config.logs().directory),
            published: counters.block("health", Self::NAMES),
        })
    }

    pub(super) fn poll(&mut self) {
        let is_closed = |state: &PathBuf| !lags::serves(state, since_boot());
        let mut closed = 0;
        // A gateway without sessions has nobody to serve. One that is shut out would learn of that
        // only from a broker's logon.
        if !self.fix_ports.is_empty()
            && self.fix.as_ref().is_some_and(|state| self.is_shut_out() || is_closed(state))
        {
            closed |= FIX;
        }
        if self.api.as_ref().is_some_and(is_closed) {
            closed |= REST;
        }
        self.published.rewind();
        self.published.put(closed);
    }

    fn is_shut_out(&self) -> bool {
        self.own_counters.read(["access.shuts_out_host"]) == Some([Some(1)])
    }
}

/// For how long each gateway of a leader has been closed.
#[derive(Debug, Default)]
pub(super) struct Outages {
    fix: Duration,
    rest: Duration,
}

impl Outages {
    /// Notes that the gateways with the bits `closed` have been so for another `interval`. Returns
    /// the bits of those whose outage is too long.
    pub(super) fn advance(&mut self, closed: u64, interval: Duration) -> u64 {
        let mut unserved = 0;
        for (bit, outage) in [(FIX, &mut self.fix), (REST, &mut self.rest)] {
            *outage = if closed & bit == 0 { Duration::ZERO } else { *outage + interval };
            if *outage >= GATEWAY_OUTAGE.duration() {
                unserved |= bit;
            }
        }
        unserved
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gateway_counts_only_after_an_outage_without_a_break() {
        let half = GATEWAY_OUTAGE.duration() / 2;
        let mut outages = Outages::default();
        let rounds = [FIX | REST, FIX, FIX | REST, REST, 0];
        assert_eq!(rounds.map(|closed| outages.advance(closed, half)), [0, FIX, FIX, REST, 0]);
    }
}
