//! A venue with its API server, which ends with the benchmark.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use rialto::client::SessionClient;
use rialto::config::venue::{Endpoint, Program};
use rialto_harness::process::cpu_ns;
use rialto_harness::{Caller, Venue};
use rialto_local::scratch::Scratch;

use crate::harness::durability::Durability;
use crate::harness::programs::small_venue;

/// The symbol of the book that is requested and subscribed to.
pub(super) const BOOK: &str = "ACME";
/// The symbol in which the broker's latency is measured.
pub(super) const OTHER: &str = "GLOBX";

#[derive(Debug)]
pub(super) struct ApiVenue {
    /// The process of the API server.
    pub(super) api: u32,
    /// A caller whose API key may trade.
    pub(super) caller: Caller,
    /// The broker's next `UserRefNum`.
    number: AtomicU32,
    venue: Venue,
    _folder: Scratch,
}

impl ApiVenue {
    pub(super) fn start(durability: Durability) -> io::Result<Self> {
        let (folder, plan) = small_venue(Program::Api, "", durability)?;
        let limits = "api = { rate = 0, connections_max = 20000, connections_each = 20000 }";
        let mut venue = Venue::try_prepare(&plan.settings(limits))?;
        venue.open(1, &[])?;
        let caller = venue.caller(&["--account=1001", "--scope=trade"])?;
        caller.await_trading()?;
        let api = venue.companion(1, Program::Api);
        Ok(Self { api, caller, number: 1.into(), venue, _folder: folder })
    }

    pub(super) fn log_in(&self) -> io::Result<SessionClient> {
        self.venue.log_in(self.venue.public(Endpoint::OrderEntry), "BETA01", 0)
    }

    pub(super) fn next_number(&self) -> u32 {
        self.number.fetch_add(1, Ordering::Relaxed)
    }

    /// The server's CPU use since it had taken `before_ns`, in percent of a core.
    pub(super) fn cpu_percent_since(&self, before_ns: u64, seconds: u32) -> io::Result<u64> {
        let used = cpu_ns(self.api).checked_sub(before_ns);
        let used = used.ok_or_else(|| io::Error::other("the API server has ended"))?;
        Ok(used / 10_000_000 / u64::from(seconds.max(1)))
    }
}
