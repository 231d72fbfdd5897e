//! `rialto bench day`: a venue trades for a day, restarts each program, and closes.

pub(crate) mod history;
mod processes;
mod report;
mod trading;

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use self::processes::Processes;
use self::report::Day;
use self::trading::{OrderFlow, trade};
use super::options::VenueOptions;
use super::site::SubscribedVenue;
use super::{Failure, check_disk, failed, gateways, with_warnings};
use crate::error::BenchError;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{Common, report_file, scratch};

/// Arguments of `rialto bench day`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench day --orders 20000000 --plot day.svg\n  \
    rialto bench day --orders 1000000000 --rate 200000 --drop-segments")]
pub(crate) struct Args {
    #[command(flatten)]
    flow: OrderFlow,
    /// Write a plot of each program's memory over the day to this SVG file.
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    plot: Option<PathBuf>,
    #[command(flatten)]
    venue: VenueOptions,
    #[command(flatten)]
    pub(crate) options: Common,
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let bench = OneDay { venue: &args.venue, flow: args.flow.within(&args.options) };
    check_disk(&args.venue.disk, args.venue.bytes_for(bench.flow.orders))?;
    let host = Host::probe(&[])?;
    let folder = scratch(&args.venue.disk, "venue")?;
    let mut subscribed =
        SubscribedVenue::start(&args.venue, None, folder.path()).map_err(failed)?;
    let day = bench.measure(&mut subscribed);
    let day = day.map_err(|why| failed(with_warnings(&why, &subscribed.venue.log_text(1))))?;
    if let Some(path) = &args.plot {
        fs::write(path, day.plot(&host)).map_err(BenchError::file(path))?;
    }
    let mut outcome = day.outcome(bench.venue, bench.flow, &host);
    outcome.json["host"]["durability"] = json!(args.venue.durability());
    Ok(outcome)
}

/// The benchmark of one trading day.
struct OneDay<'a> {
    venue: &'a VenueOptions,
    flow: OrderFlow,
}

impl OneDay<'_> {
    fn measure(&self, subscribed: &mut SubscribedVenue) -> Result<Day, Failure> {
        let caller = gateways::caller(&subscribed.venue)?;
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
