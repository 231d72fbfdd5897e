//! `--crowd`: the hardest moments of a day for a server with thousands of customers.

mod customers;
mod site;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto::config::venue::Program;
use rialto::sys::process::raise_file_limit;
use rialto::types::Side;
use rialto_harness::http::now;
use rialto_harness::{Caller, order, process};
use rialto_runtime::sync::lock;
use serde::Serialize;
use tokio::runtime::Builder;

use self::customers::Seen;
use self::site::{BUSY, CrowdVenue};
use super::error::Error;
use super::report::Latency;
use crate::harness::durability::Durability;
use crate::harness::nanos_since;

/// Between two orders of the trading customer, and two trades in the busy share.
const PAUSE: Duration = Duration::from_millis(50);
/// Between two phases, so that one does not pay for the other.
const REST: Duration = Duration::from_secs(3);
/// A phase ends then, even if not all were served.
const PHASE_MAX: Duration = Duration::from_mins(1);

#[derive(Debug, Serialize)]
pub(super) struct Report {
    customers: u32,
    phases: Vec<Phase>,
}

#[derive(Debug, Serialize)]
struct Phase {
    name: &'static str,
    /// Until all customers were served.
    took_ms: u64,
    /// The server's, by the name of the thread.
    cpu_ms: BTreeMap<String, u64>,
    /// The most that the server had, without mapped files.
    memory_mb: u64,
    /// At an update's arrival, and at that of the next.
    book_age: Option<Latency>,
    shown_age: Option<Latency>,
    cancels: Option<Latency>,
    troubles: BTreeMap<String, u32>,
}

struct Crowd {
    count: u32,
    site: CrowdVenue,
    trader: Caller,
    seen: Arc<Mutex<Seen>>,
    phases: Vec<Phase>,
}

pub(super) fn measure(count: u32, seconds: u32, durability: Durability) -> Result<Report, Error> {
    // The server keeps a sixteenth for requests.
    let files = raise_file_limit()?;
    let needed = u64::from(count + count / 16 + 256);
    if files < needed {
        let why = format!("a process may open {files} files, and this crowd needs {needed}");
        return Err(io::Error::other(why + "; raise ulimit -Hn, or lower --crowd").into());
    }
    let site = CrowdVenue::start(count, durability)?;
    let trader = site.venue.caller(&["--account=1001", "--scope=trade"])?;
    trader.await_trading()?;
    let threads = thread::available_parallelism()?.get().div_ceil(2);
    let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
    let seen = Arc::default();
    let mut crowd = Crowd { count, site, trader, seen: Arc::clone(&seen), phases: Vec::new() };
    let snapshots = |seen: &Seen| seen.snapshots;
    crowd.run("all connect", snapshots, |site| {
        for (index, caller) in (0..).zip(&site.customers) {
            runtime.spawn(customers::watch(caller.clone(), index, Arc::clone(&seen)));
        }
        Ok(())
    })?;
    crowd.site.operate(&["day-end"])?;
    crowd.run("a day starts", snapshots, |site| site.operate(&["day-start"]))?;
    let _sessions = crowd.site.call_auction()?;
    crowd.run("an auction", |seen| seen.fills, |site| site.operate(&["phase", "continuous"]))?;
    crowd.run(
        "trading",
        |_| count,
        |site| {
            let mut broker = site.log_in("BETA01")?;
            let began = Instant::now();
            while began.elapsed().as_secs() < seconds.into() {
                site.enter(&mut broker, order(Side::Buy, 2, BUSY, "25.00"))?;
                site.enter(&mut broker, order(Side::Sell, 1, BUSY, "25.00"))?;
                thread::sleep(PAUSE);
            }
            Ok(())
        },
    )?;
    crowd.run("the server is killed", snapshots, |site| {
        site.venue.restart(1, Program::Api);
        Ok(())
    })?;
    Ok(Report { customers: count, phases: crowd.phases })
}

/// Milliseconds by the name of the thread, and for all together with those that have ended.
fn cpu_ms(server: u32) -> BTreeMap<String, u64> {
    let mut used = BTreeMap::from([("all".to_owned(), process::cpu_ns(server) / 1_000_000)]);
    for thread in process::threads(server) {
        *used.entry(thread.name).or_default() += thread.cpu_ns / 1_000_000;
    }
    used
}

impl Crowd {
    /// Measures from the start of `cause` until all customers are `served`.
    fn run(
        &mut self,
        name: &'static str,
        served: impl Fn(&Seen) -> u32,
        cause: impl FnOnce(&mut CrowdVenue) -> io::Result<()> + Send,
    ) -> io::Result<()> {
        let Self { count, site, trader, seen, phases } = self;
        thread::sleep(REST);
        let node = site.venue.id(1);
        let first = site.venue.companion(1, Program::Api);
        let mut before = cpu_ms(first);
        let began = Instant::now();
        let mut memory_kib = 0;
        let mut api = first;
        {
            let seen = &mut *lock(seen);
            (seen.began_ms, seen.book_ages) = (now(), Default::default());
        }
        thread::scope(|scope| {
            let cause = scope.spawn(|| cause(site));
            while !cause.is_finished()
                || served(&lock(seen)) < *count && began.elapsed() < PHASE_MAX
            {
                customers::trade(trader, seen);
                match process::own_memory_kib(api) {
                    Some(kib) => memory_kib = kib.max(memory_kib),
                    None => api = process::companions(node).remove("api").unwrap_or(api),
                }
                thread::sleep(PAUSE);
            }
            cause.join().map_err(|_| io::Error::other("the server has not started again"))?
        })?;
        let mut seen = std::mem::take(&mut *lock(seen));
        let lacking = count.saturating_sub(served(&seen));
        seen.troubles.extend((lacking > 0).then(|| ("not served".to_owned(), lacking)));
        before.retain(|_, _| api == first);
        let mut cpu_ms = cpu_ms(api);
        cpu_ms.retain(|name, used| {
            *used = used.saturating_sub(before.remove(name).unwrap_or(0));
            *used > 0
        });
        let Seen { book_ages: [arrived, shown], cancels, troubles, .. } = seen;
        let [book_age, shown_age, cancels] =
            [arrived, shown, cancels].map(|it| (!it.is_empty()).then(|| Latency::of(&it)));
        let took_ms = nanos_since(began) / 1_000_000;
        let memory_mb = memory_kib * 1_024 / 1_000_000;
        phases.push(Phase {
            name,
            took_ms,
            cpu_ms,
            memory_mb,
            book_age,
            shown_age,
            cancels,
            troubles,
        });
        Ok(())
    }
}

impl Report {
    pub(super) fn text(&self) -> String {
        let mut lines = vec![format!("{} customers", self.customers)];
        for phase @ Phase { name, took_ms, memory_mb, .. } in &self.phases {
            lines.push(format!("\n{name}: {took_ms} ms, {memory_mb} MB"));
            let cpu: Vec<_> =
                phase.cpu_ms.iter().map(|(name, ms)| format!("{name} {ms}")).collect();
            lines.push(format!("  CPU in ms: {}", cpu.join(", ")));
            for (what, times) in [
                ("age of a book on arrival", phase.book_age),
                ("age when the next arrives", phase.shown_age),
                ("a cancel", phase.cancels),
            ] {
                lines.extend(times.map(|times| format!("  {what}: {}", times.in_ms())));
            }
            lines.extend(phase.troubles.iter().map(|(what, count)| format!("  {count} x {what}")));
        }
        lines.join("\n")
    }
}
