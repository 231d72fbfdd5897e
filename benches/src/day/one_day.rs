//! `rialto bench day`: a venue trades for a day, restarts each program, and closes.

use std::fs;
use std::path::Path;

use super::args::{OrderFlow, VenueOptions};
use super::processes::Processes;
use super::report::Day;
use super::trading::trade;
use super::venue::SubscribedVenue;
use super::{Failure, brokers, check_disk, day_failed};
use crate::error::BenchError;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::scratch;

/// The benchmark of one trading day.
pub(super) struct OneDay<'a> {
    pub(super) venue: &'a VenueOptions,
    pub(super) flow: OrderFlow,
    /// The file for a plot of each program's memory.
    pub(super) plot: Option<&'a Path>,
}

impl OneDay<'_> {
    pub(super) fn run(&self) -> Result<Outcome, BenchError> {
        check_disk(&self.venue.disk, self.venue.bytes_for(self.flow.orders))?;
        let host = Host::probe(&[])?;
        let folder = scratch(&self.venue.disk, "day")?;
        let mut subscribed = SubscribedVenue::start(self.venue, None, folder.path())
            .map_err(|why| day_failed(&why, ""))?;
        let day = self
            .measure(&mut subscribed)
            .map_err(|why| day_failed(&why, &subscribed.venue.log_text(1)))?;
        if let Some(path) = self.plot {
            fs::write(path, day.plot(&host)).map_err(BenchError::file(path))?;
        }
        Ok(day.outcome(self, &host))
    }

    fn measure(&self, subscribed: &mut SubscribedVenue) -> Result<Day, Failure> {
        let caller = brokers::caller(&subscribed.venue)?;
        let mut processes = Processes::of(subscribed)?;
        let traded = trade(&subscribed.venue, self.venue, self.flow, &caller, &mut processes)?;
        processes.end_trading()?;
        let feed_messages = subscribed.stop_subscriber()?;
        // Restarts and the close need the whole log.
        let has_whole_log = !self.venue.drop_segments;
        if has_whole_log {
            processes.restart_companions()?;
        }
        subscribed.stop_and_compare_books()?;
        if has_whole_log {
            processes.restart_node(subscribed)?;
            processes.close(subscribed)?;
        }
        Ok(Day {
            orders: traded.orders,
            cancels: traded.cancels,
            feed_messages,
            trading: traded.took,
            brokers: traded.latencies,
            stored: subscribed.stored(),
            programs: processes.measured(),
        })
    }
}
