//! The run behind `rialto cluster soak`: faults from which a venue recovers without an operator,
//! under a steady load. It adds readers of market data and a search for leaks to the rules.

mod readers;
mod report;
mod resources;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use self::readers::Readers;
use self::report::Report;
use self::resources::disk_bytes;
use crate::faults::Fault;
use crate::hosts::{HOSTS, HostFiles};
use crate::market::DAY_SECONDS_MAX;
use crate::records::Time;
use crate::rules::Rule;
use crate::run::Run;
use crate::script::random_for;
use crate::{Arguments, Failure};

/// The faults, each as often as it is listed, and for those of the leader the name in the report.
const FAULTS: [(Fault, Option<&str>); 9] = [
    (Fault::PauseLeader, Some("pause")),
    (Fault::CutHosts, Some("partition")),
    (Fault::UnplugLeader, Some("unplug")),
    (Fault::KillLeader, Some("kill")),
    (Fault::KillLeader, Some("kill")),
    (Fault::KillFollower, None),
    (Fault::KillCompanion, None),
    (Fault::KillCompanion, None),
    (Fault::KillCompanion, None),
];
/// The first faults of the list, this many, end no process. The second half of a run has only
/// these, so that leaks show.
const SURVIVED: usize = 3;
/// Findings of the rules in the report; the file `findings.log` has all.
const FINDINGS_MAX: usize = 50;
/// Time for archivers and reporters, which have the lowest priority, to catch up with the load.
const CATCH_UP_MAX: Duration = Duration::from_mins(30);

/// Runs the soak for `seconds`, or until a signal or the end of standard input, and prints the
/// report. A second signal ends it at once.
pub(crate) fn run(arguments: &mut Arguments, seconds: u64) -> Result<ExitCode, Failure> {
    let [stop, was_signaled] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
    for signal in [SIGINT, SIGTERM] {
        flag::register_conditional_shutdown(signal, 1, Arc::clone(&was_signaled))?;
        flag::register(signal, Arc::clone(&was_signaled))?;
        flag::register(signal, Arc::clone(&stop))?;
    }
    let closed = Arc::clone(&stop);
    thread::spawn(move || {
        let _an_error_is_an_end = io::copy(&mut io::stdin(), &mut io::sink());
        closed.store(true, Ordering::Relaxed);
    });
    // The calendar's days last longer than the run.
    arguments.day_seconds = (seconds / 60).clamp(15, DAY_SECONDS_MAX);
    let programs = env::current_exe()?.with_file_name("");
    let site = HostFiles { directory: arguments.directory.clone(), programs, has_short_days: true };
    let seed = arguments.seed.unwrap_or_default();
    let mut soak = Soak {
        run: Run::begin(arguments, &site, seed)?,
        readers: Readers::start(),
        report: Report { seed, ..Report::default() },
        stop,
    };
    let ended = soak.disturb(Duration::from_secs(seconds)).and_then(|()| soak.end());
    let Soak { mut run, readers, mut report, stop } = soak;
    report.reads = readers.reads().clone();
    let (evidence, mut findings) = run.judge(ended.is_ok(), true)?;
    findings.retain(|found| found.rule != Rule::Coverage || !stop.load(Ordering::Relaxed));
    report.broken.extend(ended.err().map(|error| error.to_string()));
    report.broken.extend(findings.iter().take(FINDINGS_MAX).map(ToString::to_string));
    if arguments.json {
        println!("{}", report.json(&evidence.records));
    } else {
        report.print(&evidence.records);
    }
    let has_passed = report.findings(&evidence.records).is_empty();
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

struct Soak {
    run: Run,
    readers: Readers,
    report: Report,
    stop: Arc<AtomicBool>,
}

impl Soak {
    /// Causes a fault every 2 to 12 seconds until the time is over.
    fn disturb(&mut self, whole: Duration) -> Result<(), Failure> {
        self.run.await_trading()?;
        let (began, mut random) = (Instant::now(), random_for(self.report.seed, "soak"));
        loop {
            let mut running = BTreeMap::new();
            for _ in 0..2 + random.index(11) {
                self.run.venue.pass(1_000)?;
                self.measure(&mut running);
                self.report.seconds = began.elapsed().as_secs();
                if began.elapsed() >= whole || self.stop.load(Ordering::Relaxed) {
                    return Ok(());
                }
            }
            let choices = if began.elapsed() < whole / 2 { FAULTS.len() } else { SURVIVED };
            let (fault, name) = random.pick(&FAULTS[..choices]);
            eprintln!("soak: {} s: {}", self.report.seconds, fault.name());
            self.run.cause(fault).map_err(|error| format!("{}: {error}", fault.name()))?;
            if let Some(name) = name {
                let outage = self.outage_ms();
                self.report.outages.entry(name).or_default().extend(outage);
            } else {
                self.report.kills += 1;
            }
        }
    }

    /// Trading time from the last loss of a leader until every broker had a new order accepted.
    fn outage_ms(&self) -> Option<Time> {
        let records = self.run.shared.records();
        let lost = records.losses.last()?.at;
        let traded = records.load.keys().filter_map(|party| records.traded.get(party.name));
        let first = traded.filter_map(|orders| orders.iter().find(|(sent, _)| *sent > lost));
        let resumed = first.map(|(_, answered)| *answered).max()?;
        Some(self.run.venue.witness.log().open_ms(lost, resumed))
    }

    /// Notes the use of memory, files and disk. `running` has the processes since the last fault.
    fn measure(&mut self, running: &mut BTreeMap<String, u32>) {
        let (venue, report) = (&self.run.venue, &mut self.report);
        let hosts = &venue.hosts;
        let nodes = HOSTS.map(|host| (format!("node{host}"), hosts.node(host).pop()));
        let companions =
            [("shadow", 1, "log"), ("web server", 2, "api"), ("reporter", 3, "reporter")];
        let companions =
            companions.map(|(name, host, word)| (name.to_owned(), hosts.companion(host, word)));
        for (name, process) in nodes.into_iter().chain(companions) {
            let Some(process) = process else { continue };
            report.watch.sample(&name, process);
            if running.insert(name.clone(), process).is_some_and(|before| before != process) {
                report.broken.push(format!("{name} has ended by itself"));
            }
        }
        report.disk.push((venue.witness.log().end, disk_bytes(&hosts.site.directory)));
    }

    fn end(&mut self) -> Result<(), Failure> {
        eprintln!("soak: trading ends; everything is compared");
        if self.stop.load(Ordering::Relaxed) {
            self.run.shared.let_send(false);
        } else {
            self.run.stop_trading()?;
        }
        // Only for a few seconds, because the end of the day would also empty a wrong book.
        for _ in 0..10 {
            self.run.venue.pass(500)?;
            self.report.wrong_books =
                self.run.venue.until("the book is read", |_| self.readers.wrong_books())?;
            if self.report.wrong_books == 0 {
                break;
            }
        }
        self.run.venue.timeout = CATCH_UP_MAX;
        self.run.end()
    }
}
