//! Extends the grace periods of the ports that a venue's FIX gateway or API server logs in, while
//! that companion takes no logins. Stalls of the node itself are the sequencer's to measure.
//!
//! The node speaks for the companion, because one that has ended or still reads the log cannot. It
//! does so for a limited time, so that cancel on disconnect works even if the companion never
//! returns.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_control_plane::lags::{self, Availability};
use rialto_protocol::types::command::{CommandHeader, Tick};
use rialto_protocol::types::{Nanos, PortName, Record as _};
use rialto_runtime::agent::steady_time;
use rialto_runtime::deadlines::{GATEWAY_ABSENCE, GATEWAY_START};
use rialto_runtime::ring::Producer;
use rialto_runtime::sync::lock;
use rialto_runtime::sys::clock::since_boot;
use tracing::warn;

use crate::NodeError;
use crate::cluster::Role;
use crate::ticker::Ticker;

/// During an outage, each port of the companion gets one tick in this interval.
const ROUND: Duration = Duration::from_millis(250);
/// Lines of the ring for those ticks, of one line each.
pub(crate) const RING_LINES: usize = 4_096;

/// The ports of the venue's FIX sessions, which a reload can change.
#[derive(Clone, Debug, Default)]
pub(crate) struct FixPorts(Arc<Mutex<Vec<PortName>>>);

impl FixPorts {
    pub(crate) fn update(&self, config: &Config) {
        let sessions = config.venue().into_iter().flat_map(|venue| &venue.fix.sessions);
        let names = sessions.filter_map(|session| PortName::new(&session.port));
        *lock(&self.0) = names.map(PortName::upper).collect();
    }

    pub(crate) fn is_empty(&self) -> bool {
        lock(&self.0).is_empty()
    }
}

/// A companion that logs ports in.
struct Watched {
    program: Program,
    directory: PathBuf,
    outage: Outage,
}

/// Starts the thread, if the node has such a companion. `ticks` leads to the sequencer.
pub(crate) fn start(
    config: &Config,
    role: Option<Role>,
    fix_ports: FixPorts,
    ticks: Option<Producer>,
) -> Result<Option<Ticker>, NodeError> {
    let (Some(venue), Some(mut ticks)) = (config.venue(), ticks) else { return Ok(None) };
    let api_ports = Vec::from_iter(venue.api.port.map(PortName::upper));
    let programs = [Program::Fix, Program::Api].into_iter().filter(|it| venue.runs(*it));
    let watch = |program| Watched {
        program,
        directory: venue.state(program),
        outage: Outage::new(since_boot()),
    };
    let mut companions: Vec<_> = programs.map(watch).collect();
    if companions.is_empty() {
        return Ok(None);
    }
    let round = move || {
        let leads = role.as_ref().is_none_or(|role| role.term() != 0);
        for companion in &mut companions {
            let ports = match companion.program {
                Program::Fix => lock(&fix_ports.0).clone(),
                _ => api_ports.clone(),
            };
            if leads && !ports.is_empty() {
                companion.extend_graces(&ports, &mut ticks);
            } else {
                // The start of a term restarts the grace periods.
                companion.outage = Outage::new(since_boot());
            }
        }
    };
    Ticker::start("graces", ROUND, round).map(Some)
}

impl Watched {
    fn extend_graces(&mut self, ports: &[PortName], ticks: &mut Producer) {
        let now = since_boot();
        let was_overdue = self.outage.is_overdue;
        let extension = self.outage.advance(now, lags::availability(&self.directory, now));
        if self.outage.is_overdue && !was_overdue {
            warn!(
                companion = self.program.name(),
                "a gateway has taken no logins for too long: the grace periods of its ports run \
                 again, and cancel on disconnect applies"
            );
        }
        if extension == Nanos::ZERO {
            return;
        }
        let header = CommandHeader::internal::<Tick>(steady_time());
        let tick = Tick { header, reserved: [0; 40] }.with_grace_extension(extension);
        for port in ports {
            // The ring fills only during a stall, which extends the grace periods of all ports.
            let _stalled = ticks.push(tick.with_grace_port(*port).lines());
        }
    }
}

/// The time for which a companion has taken no logins. All points in time are uptimes.
#[derive(Debug)]
struct Outage {
    /// Up to here the companion has taken logins, or its outage is accounted for.
    settled_until: Nanos,
    /// The extensions so far. Only time in which it takes logins pays them off, so that a companion
    /// that ends again and again reaches its limit too.
    granted: Nanos,
    /// Whether the last round was refused its extension.
    is_overdue: bool,
}

impl Outage {
    const fn new(now: Nanos) -> Self {
        Self { settled_until: now, granted: Nanos::ZERO, is_overdue: false }
    }

    /// Returns the extension that is due. An outage is noticed up to a second late, and counts from
    /// the companion's last sign of life.
    fn advance(&mut self, now: Nanos, availability: Availability) -> Nanos {
        let limit = match availability {
            Availability::TakesLogins(at) => {
                self.granted = self.granted.since(at.since(self.settled_until));
                self.settled_until = self.settled_until.max(at);
                self.is_overdue = false;
                return Nanos::ZERO;
            }
            Availability::Starting => GATEWAY_START,
            Availability::Absent => GATEWAY_ABSENCE,
        };
        let allowance = Nanos::from_secs(limit.seconds()).since(self.granted);
        let extension = now.since(self.settled_until).min(allowance);
        self.settled_until = now;
        self.granted = self.granted.after(extension);
        self.is_overdue = allowance == Nanos::ZERO;
        extension
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The extensions in seconds, for a companion whose state at each second is given.
    fn extended_s(seconds: u64, state: impl Fn(u64) -> Availability) -> u64 {
        let mut outage = Outage::new(Nanos::ZERO);
        let extend = |second| outage.advance(Nanos::from_secs(second), state(second)).second();
        (1..=seconds).map(extend).sum()
    }

    const fn serves(second: u64) -> Availability {
        Availability::TakesLogins(Nanos::from_secs(second))
    }

    #[test]
    fn an_outage_counts_from_the_last_sign_of_life_until_logins_are_taken_again() {
        let state = |second| match second {
            11 => serves(10),
            12..15 => Availability::Absent,
            15..=40 => Availability::Starting,
            _ => serves(second),
        };
        assert_eq!(extended_s(100, state), 30);
    }

    #[test]
    fn a_gateway_that_never_returns_is_not_waited_for_for_ever() {
        let long = 2 * GATEWAY_START.seconds();
        assert_eq!(extended_s(long, |_| Availability::Absent), GATEWAY_ABSENCE.seconds());
        assert_eq!(extended_s(long, |_| Availability::Starting), GATEWAY_START.seconds());
    }

    #[test]
    fn a_gateway_that_ends_again_and_again_earns_only_the_time_that_it_has_served() {
        let state = |second| if second % 60 == 0 { serves(second) } else { Availability::Absent };
        let minutes = GATEWAY_START.seconds();
        assert!(extended_s(60 * minutes, state) <= GATEWAY_ABSENCE.seconds() + minutes);
    }
}
