//! The round trips of a lone node at fixed rates, each beside an echo, and its highest rate.

use std::fmt::Write as _;
use std::path::Path;

use rialto::types::Nanos;
use rialto_lab::cores::SpinningCores;
use rialto_manual::format::count;
use rialto_runtime::sys::scheduling::{ThreadTimes, prefer_short_slices, thread_id};
use rialto_site::{Venue, process};
use serde::Serialize;
use serde_json::json;

use super::clients::{Clients, Target};
use super::generator::{self, Load, Pass};
use super::table::{Report, Row};
use super::{SESSIONS, describe, take_clients_core, venue_plan};
use crate::day::held::{order_thread, search};
use crate::day::site::{last_warnings, memif};
use crate::day::{Args, Failure, failure};
use crate::harness::distribution::Distribution;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::wire::ways::open_device;

/// The warm-up fills the books. Its second half shows how many cancels come with an order.
const WARM_UP: Load = Load::Requests(150_000);
/// The longest time at full load, in seconds.
const FULL_LOAD_SECONDS: u64 = 3;
/// A venue keeps up if it answers within this share of the time for which the rate lasts, and half
/// of the orders within the median. A queue that grows soon exceeds that, and a stall does not.
const TIME_PERCENT_MAX: u64 = 102;
const MEDIAN_MAX: Nanos = Nanos::from_millis(50);
/// A smaller share of undisturbed orders would stand for the calm moments only.
const UNDISTURBED_PERCENT_MIN: u64 = 10;
/// An order thread that has lost its core for more of the time has measured the other work.
const PREEMPTED_PERCENT_MAX: u64 = 10;
/// The rings of memif get 2^12 slots, as many as `rialto init` gives the receive ring of a card.
const RING_SIZE: &str = "rsize=12";

/// The venue under load.
struct Market<'a> {
    clients: &'a mut Clients,
    node: u32,
    order_thread: u32,
    /// The last pass, whose mix of orders and cancels the next one will have too.
    requests: u64,
    orders: u64,
}

/// The orders of one rate.
struct Step {
    load: Load,
    pass: Pass,
    keeps_up: bool,
    order_thread: Disturbance,
    generator: Disturbance,
}

/// The interruptions of a thread.
#[derive(Clone, Copy, Debug, Serialize)]
struct Disturbance {
    page_faults: u64,
    /// How often it has given up its core, as to wait for a page.
    sleeps: u64,
    /// While another thread had its core.
    preempted_ms: u64,
    /// By the hypervisor, in steps of 10 ms.
    stolen_ms: u64,
}

/// The kernel's account of a thread at the start of a pass.
struct Account {
    process: u32,
    thread: u32,
    times: ThreadTimes,
    sleeps: u64,
}

pub(super) fn run(
    args: &Args,
    folder: &Path,
    cores: &SpinningCores,
    host: &Host,
) -> Result<Outcome, Failure> {
    let venue = Venue::try_start(&venue_plan(args, folder, cores, &memif("server"))?)?;
    let with_log = |why| format!("{why}\n{}", last_warnings(&venue.log_text(1)));
    let device = open_device(&format!("{},{RING_SIZE}", memif("client"))).map_err(failure)?;
    take_clients_core(cores)?;
    // After another thread has had its turn, the generator then gets its core back sooner.
    prefer_short_slices();
    let mut clients = Clients::connect(device, &venue).map_err(with_log)?;
    let report = measure(args, &mut clients, &venue, cores).map_err(with_log);
    // The node ends while nothing polls here: closing memif unmaps it under the other end.
    drop(venue);
    Ok(report?.into_outcome(host))
}

fn measure(
    args: &Args,
    clients: &mut Clients,
    venue: &Venue,
    cores: &SpinningCores,
) -> Result<Report, Failure> {
    let mut report = Report::default();
    report.text =
        describe(cores) + "Requests come at random times, and count from when they were due.\n";
    report.json = json!({
        "seconds": args.seconds,
        "sessions": SESSIONS,
        "companions": !cores.clients_share_their_core(),
        "generator_shares_its_core": cores.clients_share_their_core(),
    });
    let node = venue.id(1);
    let mut market =
        Market { clients, node, order_thread: order_thread(node)?, requests: 1, orders: 1 };
    eprintln!("bench: warming up");
    market.echo(WARM_UP, 1)?;
    market.trade(WARM_UP, 1)?;
    market.trade(WARM_UP, 1)?;

    for &rate in args.headline.iter().flatten() {
        eprintln!("bench: {} orders a second", count(rate));
        let step = market.trade_at(rate, args.seconds)?;
        let echo = market.echo(step.load, args.seconds)?;
        let verdict = if step.keeps_up { "keeps up" } else { "does not keep up" };
        writeln!(report.text, "\nAt {} orders a second the venue {verdict}.", count(rate))?;
        step.report(&rate.to_string(), Some(echo), &mut report)?;
    }
    find_highest(&mut market, args.seconds, &mut report)?;
    Ok(report)
}

fn find_highest(market: &mut Market<'_>, seconds: u64, report: &mut Report) -> Result<(), Failure> {
    eprintln!("bench: the highest rate");
    let short = seconds.min(FULL_LOAD_SECONDS);
    let echoed = market.echo(Load::Full, short)?.requests_per_second();
    let full = market.trade(Load::Full, short)?.pass;
    let generator = echoed * market.orders / market.requests;
    report.add_rate("full_load_per_s", full.orders_per_second());
    report.add_rate("generator_per_s", generator);
    writeln!(
        report.text,
        "\nAt full load the node takes {} orders a second. To the echo, the generator\n\
         sends the requests of {} orders a second.",
        count(full.orders_per_second()),
        count(generator)
    )?;
    if generator <= full.orders_per_second() {
        report.text += "So the generator may be the limit, and not the node.\n";
    }

    let found = search(full.orders_per_second(), seconds, |rate, seconds| {
        let step = market.trade_at(rate, seconds)?;
        Ok(step.keeps_up.then_some(step))
    })?;
    let Some((rate, step)) = found else {
        return Ok(writeln!(report.text, "\nThe venue has kept up with no rate.")?);
    };
    report.add_rate("highest_per_s", rate);
    let rate = count(rate);
    writeln!(report.text, "\nThe highest rate that it keeps up with is {rate} orders a second.")?;
    step.report("highest", None, report)
}

impl Market<'_> {
    fn echo(&mut self, load: Load, seconds: u64) -> Result<Pass, Failure> {
        generator::run(self.clients, Target::Echo, load, Nanos::from_secs(seconds))
    }

    /// Trades at `rate` orders and replaces a second. Their cancels come on top.
    fn trade_at(&mut self, rate: u64, seconds: u64) -> Result<Step, Failure> {
        self.trade(Load::Requests(rate * self.requests / self.orders), seconds)
    }

    fn trade(&mut self, load: Load, seconds: u64) -> Result<Step, Failure> {
        let length = Nanos::from_secs(seconds);
        let order_thread = Account::open(self.node, self.order_thread)?;
        let generator = Account::open(std::process::id(), thread_id())?;
        let pass = generator::run(self.clients, Target::Exchange, load, length)?;
        let order_thread = order_thread.close()?;
        let generator = generator.close()?;

        // A short pass would give a worse estimate than the one before.
        if pass.from_due.len() >= 1_000 {
            self.requests = pass.requests;
            self.orders = pass.from_due.len();
        }
        let keeps_up = !pass.is_given_up
            && pass.feed_missing == 0
            && pass.took.0 <= length.0 / 100 * TIME_PERCENT_MAX
            && pass.from_due.counted_at(0.5).is_some_and(|median| median < MEDIAN_MAX.0);
        Ok(Step { load, pass, keeps_up, order_thread, generator })
    }
}

impl Step {
    /// Adds its table and its conditions to the report, under the key `name`.
    fn report(self, name: &str, echo: Option<Pass>, report: &mut Report) -> Result<(), Failure> {
        let Self { pass, keeps_up, order_thread, generator, .. } = self;
        let (orders, requests) = (pass.orders_per_second(), pass.requests_per_second());
        let undisturbed = 100 * pass.undisturbed.len() / pass.from_due.len().max(1);
        report.json[name] = json!({
            "undisturbed_percent": undisturbed,
            "keeps_up": keeps_up,
            "orders_per_s": orders,
            "requests_per_s": requests,
            "feed_missing": pass.feed_missing,
            "order_thread": order_thread,
            "generator": generator,
        });
        let mut rows = vec![Row { key: "order", label: "order", times: pass.from_due }];
        rows.extend(echo.map(|echo| Row {
            key: "echo",
            label: "echo at the same rate (floor)",
            times: echo.from_due,
        }));
        rows.push(Row { key: "late", label: "how late the order was sent", times: pass.lateness });
        let times = if undisturbed >= UNDISTURBED_PERCENT_MIN {
            pass.undisturbed
        } else {
            Distribution::default()
        };
        rows.push(Row { key: "undisturbed", label: "order, generator undisturbed", times });
        report.add_table(name, rows);

        let text = &mut report.text;
        writeln!(
            text,
            "  Achieved: {} orders in {} requests a second.",
            count(orders),
            count(requests)
        )?;
        if pass.feed_missing > 0 {
            writeln!(text, "  The subscriber missed {} messages of the feed.", pass.feed_missing)?;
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
            "  Generator: {preempted_ms} ms preempted, {stolen_ms} ms stolen; undisturbed for {undisturbed} % of the orders."
        )?)
    }
}

impl Account {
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
