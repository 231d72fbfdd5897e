//! The measured venue, founded and run by the commands that an operator uses.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::Path;
use std::{fs, thread};

use rialto::config::venue::Program;
use rialto_harness::process::thread_named;
use rialto_harness::{Running, Venue, VenuePlan, output, signal};
use serde_json::Value;

use super::market::{self, OuchPorts, REST_FIRM, code};
use super::options::VenueOptions;
use super::{Failure, POLL_INTERVAL};
use crate::harness::programs::exe;

/// The brokers' address in the network of the DPDK port.
pub(super) const BROKERS: Ipv4Addr = Ipv4Addr::new(10, 9, 5, 2);
/// The node echoes connections from these ports, which the kernel never chooses by itself.
pub(super) const ECHO_PORTS: Range<u16> = 18_200..18_300;

/// The days that a large venue keeps.
pub(super) const KEPT_DAYS: usize = 2;
/// `--drop-segments` keeps this many GiB of each log.
const KEPT_GIB: u64 = 2;
/// Disk space for an order in logs, database and archive, with a margin.
const ORDER_BYTES: u64 = 1_200;

/// A lone venue, and a process that subscribes to its feed.
pub(super) struct SubscribedVenue {
    pub(super) subscriber: Running,
    pub(super) venue: Venue,
    /// Where backups put the archived days.
    pub(super) copies: String,
}

pub(super) fn start_node(venue: &mut Venue) -> Result<(), Failure> {
    Ok(venue.open(1, &["--books-out", &venue.path("node.books")])?)
}

pub(super) fn plan(
    options: &VenueOptions,
    ouch: OuchPorts,
    folder: &Path,
) -> Result<VenuePlan, Failure> {
    let program = match &options.programs {
        Some(directory) => std::path::absolute(directory.join("rialto"))?,
        None => exe().map_err(|error| error.to_string())?.with_file_name("rialto"),
    };
    let mut plan = VenuePlan::of_bench(program, std::path::absolute(folder)?)
        .market(market::text(options.open_orders, ouch)?)
        .init_arguments(&["--api-firm", &code(REST_FIRM)])
        .settings("order_entry.messages_per_second_max = 1000000\napi.rate = 0")
        .settings(&options.durability().setting());
    if options.drop_segments {
        let kept = format!("retention = {{ keep = 'needed', gib = {KEPT_GIB}, load_test = true }}");
        plan = plan.only(&[Program::Api, Program::Fix, Program::Metrics]).settings(&kept);
    }
    if options.large {
        let copies = copies(folder)?;
        let firm = code(REST_FIRM);
        plan = plan.settings(&format!(
            "archive = {{ keep_days = {KEPT_DAYS}, copies = {copies:?} }}\n\
             reporter.firms = ['{firm}']\nretention.disk_percent = 0"
        ));
    }
    Ok(plan)
}

fn copies(folder: &Path) -> Result<String, Failure> {
    Ok(std::path::absolute(folder.join("copies"))?.display().to_string())
}

/// The argument of `rialto run` with which it echoes [`ECHO_PORTS`].
pub(super) fn echo_argument() -> String {
    format!("--bench-echo={}-{}", ECHO_PORTS.start, ECHO_PORTS.end - 1)
}

/// The device of one end of the shared memory.
pub(super) fn memif(role: &str) -> String {
    format!("net_memif0,role={role},socket=rialto-bench-{}", std::process::id())
}

pub(super) fn order_thread(node: u32) -> Result<u32, Failure> {
    Ok(thread_named(node, "composite").ok_or("the node has no order thread")?.id)
}

impl VenueOptions {
    /// The disk space that the venue needs for this many orders.
    pub(super) fn bytes_for(&self, orders: u64) -> u64 {
        let most = if self.drop_segments { 4 * (KEPT_GIB << 30) } else { u64::MAX };
        (orders * ORDER_BYTES).min(most)
    }
}

impl SubscribedVenue {
    /// `database` is the URL of a PostgreSQL database for the reporter, instead of its file.
    pub(super) fn start(
        options: &VenueOptions,
        database: Option<&str>,
        folder: &Path,
    ) -> Result<Self, Failure> {
        let mut plan = plan(options, OuchPorts::default(), folder)?;
        if let Some(database) = database {
            plan = plan.settings(&format!("reporter.database = {database:?}"));
        }
        let mut venue = Venue::try_prepare(&plan)?;
        let group = venue.feed().to_string();
        let requests = format!("{}:18101", venue.ip(1));
        venue.configure(1, &format!("feed.source = '127.0.0.1'\nrecovery.requests = '{requests}'"));
        start_node(&mut venue)?;
        let mut feed = venue.command(1, &["feed", "--group", &group, "--recover", &requests]);
        feed.args(["--from-start", "--quiet", "--json", "--books-out", &venue.path("feed.books")]);
        Ok(Self {
            subscriber: Running::spawn(&mut feed, &venue.folder.join("1.log"))?,
            venue,
            copies: copies(folder)?,
        })
    }

    /// Returns the number of the feed's messages, if none is missing.
    pub(super) fn stop_subscriber(&mut self) -> Result<u64, Failure> {
        stop(&mut self.subscriber);
        let heard: Value = serde_json::from_str(&self.subscriber.await_line("\"feed_gaps\""))?;
        match ["feed_gaps", "feed_messages"].map(|key| heard[key].as_u64()) {
            [Some(0), Some(messages @ 1..)] => Ok(messages),
            _ => Err(format!("the subscriber's feed is empty, or has gaps: {heard}").into()),
        }
    }

    pub(super) fn stop_and_compare_books(&mut self) -> Result<(), Failure> {
        stop(self.venue.node(1));
        self.venue.kill(1);
        let books = ["node.books", "feed.books"].map(|name| self.venue.path(name));
        Ok(output(self.venue.command(1, &["books-diff"]).args(books)).map(drop)?)
    }

    pub(super) fn archived(&self) -> usize {
        let days = entries(&self.venue.directory(1).join("archive"));
        days.filter(|day| day.path().join("manifest.json").exists()).count()
    }

    /// The bytes in each directory of the venue that can grow with the day.
    pub(super) fn stored(&self) -> BTreeMap<&'static str, u64> {
        let parts =
            ["logs/commands", "logs/events", "logs/snapshots", "reporter", "archive", "fix", "api"];
        parts.map(|part| (part, bytes_below(&self.venue.directory(1).join(part)))).into()
    }
}

/// Without a time limit, which the end of a long day may exceed.
pub(super) fn stop(program: &mut Running) {
    if program.status().is_none() {
        signal(program.id(), "TERM");
    }
    while program.status().is_none() {
        thread::sleep(POLL_INTERVAL);
    }
}

fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

pub(super) fn bytes_below(directory: &Path) -> u64 {
    let own = |entry: &fs::DirEntry| entry.metadata().map_or(0, |metadata| metadata.len());
    entries(directory).map(|entry| own(&entry) + bytes_below(&entry.path())).sum()
}
