//! The round trips of a lone node at fixed rates, and its highest rate. Each round trip is compared
//! with floors: an echo, and writes to the disk without an exchange.

use std::fmt::Write as _;
use std::path::Path;

use rialto::types::Nanos;
use rialto_console::eprintln;
use rialto_console::format::count;
use rialto_harness::Venue;
use rialto_lab::cores::SpinningCores;
use rialto_runtime::sys::log_memory::remove_with_hot_segments;
use rialto_runtime::sys::scheduling::prefer_short_slices;
use rialto_traders::generator::{Pace, Port};
use serde_json::json;

use super::bare_write::{BareWrites, Placement};
use super::disturbance::{Disturbance, Watch};
use super::highest::{self, Highest};
use super::limit::Limit;
use super::pass::{Brokers, Clients, Pass, Plan, Target};
use super::remote::{Link, RemoteBrokers};
use super::table::{Report, Row};
use super::{Headline, take_core};
use crate::harness::distribution::Distribution;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::venue::ouch::Access;
use crate::venue::search::Carried;
use crate::venue::site::{BROKERS, memif, order_thread};
use crate::venue::{Failure, with_warnings};

/// The load of the warm-up. Its first pass fills the books, and its second measures the ratio of
/// cancels to orders.
const WARM_UP: Pace = Pace::Poisson { rate: 150_000 };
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
    brokers: &'a mut dyn Brokers,
    /// Whether orders wait for the journal's thread on the generator's core.
    yields: bool,
    node: u32,
    order_thread: u32,
    /// The requests of the last pass, cancels included.
    requests: u64,
    /// The orders and replaces among them. The next pass is assumed to have the same ratio.
    orders: u64,
}

/// One pass of orders, and how both threads were interrupted during it.
struct Step {
    pace: Pace,
    pass: Pass,
    order_thread: Disturbance,
}

/// Measures the node over shared memory.
pub(super) fn run(bench: &Headline<'_>, host: &Host) -> Result<Outcome, Failure> {
    let venue = Venue::try_start(&bench.memif_plan(&memif("server"))?)?;
    let access = Access::of(&venue, bench.sessions)?;
    let device = Port::open_device(&format!("{},{RING_SIZE}", memif("client")))?;
    let mut port = Port::new(device, BROKERS, access.order_entry);
    port.subscribe(access.feed);
    take_core(bench.cores.clients)?;
    // With short time slices, a preempted generator gets its core back sooner.
    prefer_short_slices();
    let mut clients =
        Clients::connect(&access, port).map_err(|why| with_warnings(&why, &venue.log_text(1)))?;
    measure_with_floors(bench, &mut clients, venue, host)
}

/// Measures the node from another host.
pub(super) fn run_remote(
    bench: &Headline<'_>,
    link: &Link<'_>,
    host: &Host,
) -> Result<Outcome, Failure> {
    let mut brokers = RemoteBrokers::start(link, bench.folder)?;
    let venue = Venue::try_start(&link.serve(bench.plan()?))?;
    let connected = brokers.connect(&Access::of(&venue, bench.sessions)?);
    connected.map_err(|why| with_warnings(&why, &venue.log_text(1)))?;
    let mut outcome = measure_with_floors(bench, &mut brokers, venue, host)?;
    brokers.describe_hosts(&mut outcome);
    Ok(outcome)
}

fn measure_with_floors(
    bench: &Headline<'_>,
    brokers: &mut dyn Brokers,
    mut venue: Venue,
    host: &Host,
) -> Result<Outcome, Failure> {
    let measured = measure(bench, brokers, venue.id(1));
    let measured = measured.map_err(|why| with_warnings(&why, &venue.log_text(1)));
    // Nothing may poll the port while the node ends, because DPDK then unmaps the shared memory.
    venue.kill(1);
    let mut measured = measured?;
    if bench.venue.durability() == Durability::Disk {
        add_bare_writes(&mut measured.rates, bench.seconds, &venue.logs(1), bench.cores)?;
    }
    Ok(measured.report(bench)?.into_outcome(host))
}

fn measure(
    bench: &Headline<'_>,
    brokers: &mut dyn Brokers,
    node: u32,
) -> Result<Measured, Failure> {
    let mut market = Market {
        brokers,
        yields: bench.venue.durability() == Durability::Disk && bench.generator_shares_its_core(),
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
        let times = market.echo(step.pace, bench.seconds)?.from_due;
        let echo = Row { key: "echo", label: "echo at the same rate (floor)", times };
        rates.push(Rate { orders_per_s: rate, step, floors: vec![echo] });
    }

    eprintln!("bench: the highest rate");
    let short = bench.seconds.min(FULL_LOAD_SECONDS);
    let echoed = market.echo(Pace::Full, short)?.requests_per_second();
    let full_load_per_s = market.trade(Pace::Full, short)?.pass.orders_per_second();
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
        remove_with_hot_segments(&logs.join(log))?;
    }
    let mut writes = BareWrites::prepare(logs, cores)?;
    for rate in rates {
        eprintln!("bench: bare writes for {} orders a second", count(rate.orders_per_s));
        for BareWrite { placement, key, label, .. } in BARE_WRITES {
            let times = writes.measure(placement, rate.step.pace, Nanos::from_secs(seconds))?;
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
    fn report(self, bench: &Headline<'_>) -> Result<Report, Failure> {
        let Self { rates, full_load_per_s, generator_per_s, highest } = self;
        let mut report = Report::default();
        report.text = bench.describe()
            + "Requests come at random times, and count from when they were due.\n";
        report.json = json!({
            "seconds": bench.seconds,
            "sessions": bench.sessions,
            "companions": !bench.cores.clients_share_their_core(),
            "generator_shares_its_core": bench.generator_shares_its_core(),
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
    fn echo(&mut self, pace: Pace, seconds: u64) -> Result<Pass, Failure> {
        self.brokers.run(Plan { target: Target::Echo, pace, seconds, yields: false })
    }

    /// Trades at `rate` orders and replaces a second. Their cancels come on top.
    fn trade_at(&mut self, rate: u64, seconds: u64) -> Result<Step, Failure> {
        self.trade(Pace::Poisson { rate: rate * self.requests / self.orders }, seconds)
    }

    fn trade(&mut self, pace: Pace, seconds: u64) -> Result<Step, Failure> {
        let watch = Watch::start(self.node, self.order_thread)?;
        let plan = Plan { target: Target::Exchange, pace, seconds, yields: self.yields };
        let pass = self.brokers.run(plan)?;
        let order_thread = watch.finish()?;

        // A pass with few orders would give an imprecise ratio, so the previous ratio stays.
        if pass.from_due.len() >= 1_000 {
            self.requests = pass.requests;
            self.orders = pass.from_due.len();
        }
        Ok(Step { pace, pass, order_thread })
    }
}

impl Step {
    /// Adds its table and its conditions to the report, under the key `name`.
    fn report(self, name: &str, floors: Vec<Row>, report: &mut Report) -> Result<(), Failure> {
        let Self { pass, order_thread, .. } = self;
        let generator = pass.generator;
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
