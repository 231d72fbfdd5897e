//! The round trips of a lone node at fixed rates, and its highest rate. Each round trip is compared
//! with floors: an echo, and writes to the disk without an exchange.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use rialto::types::Nanos;
use rialto_console::eprintln;
use rialto_console::format::count;
use rialto_harness::{Venue, process};
use rialto_lab::cores::SpinningCores;
use rialto_runtime::sys::scheduling::{ThreadTimes, prefer_short_slices, thread_id};
use serde::Serialize;
use serde_json::json;

use super::bare_write::{BareWrites, Placement};
use super::clients::{Clients, Target};
use super::generator::{self, Core, Load, Pass};
use super::highest::{self, Highest};
use super::limit::Limit;
use super::table::{Report, Row};
use super::{Headline, SESSIONS, describe, take_clients_core, venue_plan};
use crate::day::held::order_thread;
use crate::day::search::Carried;
use crate::day::venue::{last_warnings, memif};
use crate::day::{Failure, failure};
use crate::harness::distribution::Distribution;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::wire::ways::open_device;

/// The load of the warm-up. Its first pass fills the books, and its second measures the ratio of
/// cancels to orders.
const WARM_UP: Load = Load::Requests(150_000);
/// The longest time at full load, in seconds.
const FULL_LOAD_SECONDS: u64 = 3;
/// The row `undisturbed` stays empty if it has a smaller share of the orders, because so few would
/// not be representative.
const UNDISTURBED_PERCENT_MIN: u64 = 10;
/// The report warns if the order thread was off its core for a larger share of a pass.
const PREEMPTED_PERCENT_MAX: u64 = 10;
/// The rings of memif get 2^12 slots, as many as `rialto init` gives the receive ring of a card.
const RING_SIZE: &str = "rsize=12";

/// The floors for durability "disk": writes to a file without an exchange.
const BARE_WRITES: [BareWrite; 2] = [
    BareWrite {
        placement: Placement::OwnCore,
        key: "bare_write",
        label: "bare write at that rate (floor)",
        name: "a bare write",
    },
    BareWrite {
        placement: Placement::BesideGenerator,
        key: "bare_write_shared",
        label: "  on the generator's core",
        name: "a bare write on the generator's core",
    },
];

/// A placement of bare writes, with its row in a table and its name in a sentence.
struct BareWrite {
    placement: Placement,
    key: &'static str,
    label: &'static str,
    name: &'static str,
}

/// All results of a venue.
struct Measured {
    rates: Vec<Rate>,
    full_load_per_s: u64,
    generator_per_s: u64,
    highest: Highest<Step>,
}

/// The results of a fixed rate, and of its floors.
struct Rate {
    orders_per_s: u64,
    step: Step,
    floors: Vec<Row>,
}

/// The venue under load.
struct Market<'a> {
    clients: &'a mut Clients,
    core: Core,
    node: u32,
    order_thread: u32,
    /// The requests of the last pass, cancels included.
    requests: u64,
    /// The orders and replaces among them. The next pass is assumed to have the same ratio.
    orders: u64,
}

/// One pass of orders, and how both threads were interrupted during it.
struct Step {
    load: Load,
    pass: Pass,
    order_thread: Disturbance,
    generator: Disturbance,
}

/// The interruptions of a thread.
#[derive(Clone, Copy, Debug, Serialize)]
struct Disturbance {
    page_faults: u64,
    /// Voluntary context switches, such as waits for a page.
    sleeps: u64,
    /// The time for which the thread was runnable while another thread had its core.
    preempted_ms: u64,
    /// The time for which the hypervisor took its core (steal time), in steps of 10 ms.
    stolen_ms: u64,
}

/// The kernel's scheduling statistics of a thread at the start of a pass.
struct ThreadStatistics {
    process: u32,
    thread: u32,
    times: ThreadTimes,
    sleeps: u64,
}

pub(super) fn run(
    bench: &Headline<'_>,
    folder: &Path,
    cores: &SpinningCores,
    host: &Host,
) -> Result<Outcome, Failure> {
    let mut venue = Venue::try_start(&venue_plan(bench.venue, folder, cores, &memif("server"))?)?;
    let with_log = |why| format!("{why}\n{}", last_warnings(&venue.log_text(1)));
    let device = open_device(&format!("{},{RING_SIZE}", memif("client"))).map_err(failure)?;
    take_clients_core(cores)?;
    // With short time slices, a preempted generator gets its core back sooner.
    prefer_short_slices();
    let mut clients = Clients::connect(device, &venue).map_err(with_log)?;
    let measured = measure(bench, &mut clients, &venue, cores).map_err(with_log);
    // Nothing may poll the port while the node ends, because DPDK then unmaps the shared memory.
    venue.kill(1);
    let mut measured = measured?;
    if bench.venue.durability() == Durability::Disk {
        add_bare_writes(&mut measured.rates, bench.seconds, &venue.logs(1), cores)?;
    }
    Ok(measured.report(bench, cores)?.into_outcome(host))
}

fn measure(
    bench: &Headline<'_>,
    clients: &mut Clients,
    venue: &Venue,
    cores: &SpinningCores,
) -> Result<Measured, Failure> {
    let node = venue.id(1);
    let is_beside_journal =
        bench.venue.durability() == Durability::Disk && cores.clients_share_their_core();
    let mut market = Market {
        clients,
        core: if is_beside_journal { Core::Shared } else { Core::Kept },
        node,
        order_thread: order_thread(node)?,
        requests: 1,
        orders: 1,
    };
    eprintln!("bench: warming up");
    market.echo(WARM_UP, 1)?;
    market.trade(WARM_UP, 1)?;
    market.trade(WARM_UP, 1)?;

    let mut rates = Vec::new();
    for &rate in bench.rates {
        eprintln!("bench: {} orders a second", count(rate));
        let step = market.trade_at(rate, bench.seconds)?;
        let times = market.echo(step.load, bench.seconds)?.from_due;
        let echo = Row { key: "echo", label: "echo at the same rate (floor)", times };
        rates.push(Rate { orders_per_s: rate, step, floors: vec![echo] });
    }

    eprintln!("bench: the highest rate");
    let short = bench.seconds.min(FULL_LOAD_SECONDS);
    let echoed = market.echo(Load::Full, short)?.requests_per_second();
    let full_load_per_s = market.trade(Load::Full, short)?.pass.orders_per_second();
    let generator_per_s = echoed * market.orders / market.requests;
    let highest = highest::find(full_load_per_s, bench.seconds, |rate, seconds| {
        let step = market.trade_at(rate, seconds)?;
        let limit = step.pass.delays.limit();
        eprintln!("bench: at {} orders a second for {seconds} s {}", count(rate), verdict(limit));
        Ok(limit.map_or(Ok(step), Err))
    })?;
    Ok(Measured { rates, full_load_per_s, generator_per_s, highest })
}

/// Measures bare writes at each rate in the directory of the logs. The node must have ended,
/// because they need its core.
fn add_bare_writes(
    rates: &mut [Rate],
    seconds: u64,
    logs: &Path,
    cores: &SpinningCores,
) -> Result<(), Failure> {
    // Otherwise the disk would still be busy with the search's logs.
    for log in ["commands", "events"] {
        fs::remove_dir_all(logs.join(log))?;
    }
    let mut writes = BareWrites::prepare(logs, cores)?;
    for rate in rates {
        eprintln!("bench: bare writes for {} orders a second", count(rate.orders_per_s));
        for BareWrite { placement, key, label, .. } in BARE_WRITES {
            let times = writes.measure(placement, rate.step.load, Nanos::from_secs(seconds))?;
            rate.floors.push(Row { key, label, times });
        }
    }
    Ok(())
}

const fn verdict(limit: Option<Limit>) -> &'static str {
    match limit {
        None => "the venue keeps up",
        Some(Limit::Node) => "the venue does not keep up",
        Some(Limit::Generator) => "the load generator is the limit, and not the venue",
    }
}

impl Measured {
    fn report(self, bench: &Headline<'_>, cores: &SpinningCores) -> Result<Report, Failure> {
        let Self { rates, full_load_per_s, generator_per_s, highest } = self;
        let mut report = Report::default();
        report.text = describe(bench.venue.durability(), cores)
            + "Requests come at random times, and count from when they were due.\n";
        report.json = json!({
            "seconds": bench.seconds,
            "sessions": SESSIONS,
            "companions": !cores.clients_share_their_core(),
            "generator_shares_its_core": cores.clients_share_their_core(),
        });
        for Rate { orders_per_s, step, floors } in rates {
            let verdict = verdict(step.pass.delays.limit());
            writeln!(report.text, "\nAt {} orders a second {verdict}.", count(orders_per_s))?;
            step.report(&orders_per_s.to_string(), floors, &mut report)?;
        }

        report.add_rate("full_load_per_s", full_load_per_s);
        report.add_rate("generator_per_s", generator_per_s);
        writeln!(
            report.text,
            "\nAt full load the node takes at least {} orders a second. To the echo, the\n\
             generator sends the requests of {} orders a second.",
            count(full_load_per_s),
            count(generator_per_s)
        )?;
        report_highest(highest, &mut report)?;
        Ok(report)
    }
}

/// Reports the rate that the search has found. It counts as the node's highest rate only if the
/// node, and not the load generator, failed at the next higher rate.
fn report_highest(highest: Highest<Step>, report: &mut Report) -> Result<(), Failure> {
    let Highest { carried, limit } = highest;
    report.json["limit"] = json!(limit);
    let Some(Carried { rate, result: step }) = carried else {
        return Ok(writeln!(report.text, "\nEven at the lowest rate {}.", verdict(Some(limit)))?);
    };
    report.add_rate("carried_per_s", rate);
    match limit {
        Limit::Node => {
            report.add_rate("highest_per_s", rate);
            let rate = count(rate);
            writeln!(
                report.text,
                "\nThe highest rate that it keeps up with is {rate} orders a second."
            )?;
        }
        Limit::Generator => writeln!(
            report.text,
            "\nIt keeps up with at least {} orders a second. Its highest rate is unknown:\n\
             above that, the load generator is the limit. A free third core would help.",
            count(rate)
        )?,
    }
    step.report("highest", Vec::new(), report)
}

impl Market<'_> {
    fn echo(&mut self, load: Load, seconds: u64) -> Result<Pass, Failure> {
        generator::run(self.clients, Target::Echo, load, Nanos::from_secs(seconds), Core::Kept)
    }

    /// Trades at `rate` orders and replaces a second. Their cancels come on top.
    fn trade_at(&mut self, rate: u64, seconds: u64) -> Result<Step, Failure> {
        self.trade(Load::Requests(rate * self.requests / self.orders), seconds)
    }

    fn trade(&mut self, load: Load, seconds: u64) -> Result<Step, Failure> {
        let length = Nanos::from_secs(seconds);
        let order_thread = ThreadStatistics::open(self.node, self.order_thread)?;
        let generator = ThreadStatistics::open(std::process::id(), thread_id())?;
        let pass = generator::run(self.clients, Target::Exchange, load, length, self.core)?;
        let order_thread = order_thread.close()?;
        let generator = generator.close()?;

        // A pass with few orders would give an imprecise ratio, so the previous ratio stays.
        if pass.from_due.len() >= 1_000 {
            self.requests = pass.requests;
            self.orders = pass.from_due.len();
        }
        Ok(Step { load, pass, order_thread, generator })
    }
}

impl Step {
    /// Adds its table and its conditions to the report, under the key `name`.
    fn report(self, name: &str, floors: Vec<Row>, report: &mut Report) -> Result<(), Failure> {
        let Self { pass, order_thread, generator, .. } = self;
        let limit = pass.delays.limit();
        let feed_missing = pass.delays.feed_missing;
        let shortfall_ms = pass.delays.shortfall.0 / Nanos::from_millis(1).0;
        let orders = pass.orders_per_second();
        let requests = pass.requests_per_second();
        let undisturbed = 100 * pass.undisturbed.len() / pass.from_due.len().max(1);
        report.json[name] = json!({
            "undisturbed_percent": undisturbed,
            "keeps_up": limit.is_none(),
            "limit": limit,
            "generator_shortfall_ms": shortfall_ms,
            "orders_per_s": orders,
            "requests_per_s": requests,
            "feed_missing": feed_missing,
            "order_thread": order_thread,
            "generator": generator,
        });
        let mut rows = vec![Row { key: "order", label: "order", times: pass.from_due }];
        rows.extend(floors);
        rows.push(Row { key: "late", label: "how late the order was sent", times: pass.lateness });
        let times = if undisturbed >= UNDISTURBED_PERCENT_MIN {
            pass.undisturbed
        } else {
            Distribution::default()
        };
        rows.push(Row { key: "undisturbed", label: "order, generator undisturbed", times });
        let bare_writes =
            BARE_WRITES.iter().filter(|floor| rows.iter().any(|row| row.key == floor.key));
        let bare_writes: Vec<_> = bare_writes.collect();
        report.add_table(name, rows);
        for floor in bare_writes {
            if let Some(ratio) = report.add_ratio(name, floor.key) {
                writeln!(report.text, "  The median is {ratio:.2} times that of {}.", floor.name)?;
            }
        }

        let text = &mut report.text;
        writeln!(
            text,
            "  Achieved: {} orders in {} requests a second.",
            count(orders),
            count(requests)
        )?;
        if feed_missing > 0 {
            writeln!(text, "  The subscriber missed {feed_missing} messages of the feed.")?;
        }
        let Disturbance { page_faults, sleeps, preempted_ms, stolen_ms } = order_thread;
        writeln!(
            text,
            "  Order thread: {page_faults} page faults, {sleeps} sleeps, {preempted_ms} ms preempted, \
             {stolen_ms} ms stolen."
        )?;
        if Nanos::from_millis(preempted_ms + stolen_ms).0
            > pass.took.0 / 100 * PREEMPTED_PERCENT_MAX
        {
            *text +=
                "  Other work has taken its core, so these figures say little about the node.\n";
        }
        let Disturbance { preempted_ms, stolen_ms, .. } = generator;
        Ok(writeln!(
            text,
            "  Generator: {preempted_ms} ms preempted, {stolen_ms} ms stolen, {shortfall_ms} ms behind \
             by its own fault;\n  undisturbed for {undisturbed} % of the orders."
        )?)
    }
}

impl ThreadStatistics {
    fn open(process: u32, thread: u32) -> Result<Self, Failure> {
        let mut account = Self { process, thread, times: ThreadTimes::default(), sleeps: 0 };
        account.update()?;
        Ok(account)
    }

    fn close(mut self) -> Result<Disturbance, Failure> {
        let before = self.times.clone();
        let sleeps_before = self.sleeps;
        self.update()?;
        let millis = |time: Nanos| time.0 / Nanos::from_millis(1).0;
        Ok(Disturbance {
            page_faults: self.times.page_faults - before.page_faults,
            sleeps: self.sleeps - sleeps_before,
            preempted_ms: millis(self.times.waiting.since(before.waiting)),
            stolen_ms: millis(self.times.stolen),
        })
    }

    fn update(&mut self) -> Result<(), Failure> {
        let status = format!("task/{}/status", self.thread);
        let sleeps = process::field(self.process, &status, "voluntary_ctxt_switches:");
        let updated = self.times.update(self.process, self.thread).and(sleeps);
        self.sleeps = updated.ok_or("the node has ended")?;
        Ok(())
    }
}
