//! `--heavy-member`: one firm tries each kind of request at its most expensive, on a venue with the
//! settings of `rialto init`. An election, or a bystander's lost session or refused order, is a
//! finding.

mod member;

use std::fs::{self, File};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_protocol::types::{Side, Symbol};
use rialto_runtime::sys::disk::file::drop_cached;

pub(crate) use self::member::market;
use self::member::{COPY, ORDERS, QUIET, Request, SHARES, log_in, next_kind, symbol};
use crate::Failure;
use crate::clients::{Shared, ouch};
use crate::hosts::{HOSTS, Hosts, tool};
use crate::market::{FIX, OUCH};
use crate::records::{Message, Records, Time, now};
use crate::run::{Run, Venue};
use crate::script::{Action, Step};

/// Mapped pages cannot be evicted, so segments are small. One still takes the events of any
/// request, or the engine would wait for the next. All clients have one address.
pub(crate) const SETTINGS: &str =
    "logs.command_segment_mib = 4\nlogs.event_segment_mib = 16\napi.rate = 0\n";
/// The most fills of one order.
const FILLS: u32 = 10_000;
/// The bystander on OUCH pauses this long after each answer.
const PAUSE: Duration = Duration::from_millis(2);
/// Gateways and followers do their part of a trial after the member has its answers.
const AFTERMATH: Duration = Duration::from_secs(2);

/// The member's steps: a name, the requests, and the number of messages to wait for.
fn requests() -> Vec<(&'static str, Vec<Request>, u32)> {
    let times = |count: u32, request| vec![request; count as usize];
    let quotes = || (0..ORDERS).map(Request::Quote).collect();
    let amendments = [Request::Replace(5_000), Request::Modify(5_000), Request::Cancel(10_000)];
    let misses = [(b'S', 0, 0), (0, 7, 0), (0, 0, 7)]
        .map(|(side, group, channel)| Request::MassCancel(Symbol::BLANK, side, group, channel));
    let by_symbol = (0..SHARES).map(|share| Request::MassCancel(symbol(share), 0, 0, 0));
    let dip = [Side::Sell, Side::Buy].map(Request::Dip).to_vec();
    let too_large = Request::Take(FILLS + 1, FILLS + 1);
    vec![
        ("100,000 orders in 1,000 shares", quotes(), ORDERS),
        (
            "15,000 replaces, modifies, cancels",
            amendments.map(|it| times(5_000, it)).concat(),
            15_000,
        ),
        ("600 mass cancels that match nothing", misses.repeat(200), 600),
        ("1,000 mass cancels by symbol", by_symbol.collect(), ORDERS - 5_000),
        ("100,000 stop orders", [dip, times(ORDERS, Request::Stop)].concat(), ORDERS),
        ("one trade that triggers them", vec![Request::Offer(100, 0), Request::Take(100, 0)], 4),
        ("one mass cancel of them all", vec![Request::CANCEL_ALL], ORDERS),
        ("10,001 orders of one share", times(FILLS + 1, Request::Offer(1, 0)), FILLS),
        ("200 fill-or-kills that need them all", times(200, too_large), 200),
        ("one order with 10,000 fills", vec![Request::Take(FILLS, FILLS)], 2 * FILLS),
        ("99 icebergs that ask to show one share", times(99, Request::Offer(FILLS, 1)), 99),
        ("one order that takes them", vec![Request::Take(99 * FILLS + 1, 0)], FILLS),
    ]
}

struct Trials<'a> {
    shared: &'a Shared,
    /// The number of the bystander's last order on OUCH.
    number: u32,
    /// The number of the heavy member's last request.
    member: u32,
    findings: usize,
}

impl Run {
    /// Runs rounds of all trials, until the time is over.
    pub(crate) fn check_heavy_member(&mut self, time: Duration) -> Result<(), Failure> {
        let (shared, began) = (&*self.shared, Instant::now());
        // One host is stopped during the trials.
        shared.avoids_hosts.store(true, Ordering::Relaxed);
        self.venue.until("the bystanders trade", |_| {
            let has_traded = |client| shared.records().traded.contains_key(client);
            (has_traded("FIX") && has_traded("REST")).then_some(()).ok_or_else(|| "not both".into())
        })?;
        let mut trials = Trials { shared, number: 0, member: 0, findings: 0 };
        loop {
            trials.round(&mut self.venue)?;
            for crash in self.venue.hosts.restart_ended()? {
                println!("FOUND {crash}");
                trials.findings += 1;
            }
            match trials.findings {
                _ if began.elapsed() < time => {}
                0 => return Ok(()),
                count => return Err(format!("{count} findings").into()),
            }
        }
    }
}

impl Trials<'_> {
    fn round(&mut self, venue: &mut Venue) -> Result<(), Failure> {
        let (shared, mut number) = (self.shared, self.member);
        prefer_order_threads(&venue.hosts)?;
        println!(
            "{:40}{:>8}{:>8}{:>8}",
            "longest wait of a bystander, in ms", "OUCH", "FIX", "REST"
        );
        self.run("a calm market", || Ok(()));
        let follower = venue.hosts.leader().ok_or("no host leads")? % 3 + 1;
        venue.hosts.stop(follower, "TERM")?;
        for (name, requests, least) in requests() {
            self.run(name, || match member::send(shared, &mut number, &requests)? {
                heard if heard < least => Err(format!("only {heard} messages").into()),
                _ => Ok(()),
            });
        }
        for (name, port, count) in
            [("a cold replay", QUIET.port, 200), ("a cold drop copy", COPY, 4 * ORDERS)]
        {
            evict(&venue.hosts)?;
            self.run(name, || member::replay(shared, port, count).map(drop));
        }
        evict(&venue.hosts)?;
        let committed = |host| shared.site.counter(host, "replica.committed_index");
        let (end, began) =
            (committed(venue.hosts.leader().ok_or("no host leads")?), Instant::now());
        self.run("a host catches up from a cold log", || {
            venue.hosts.start(follower)?;
            while committed(follower) < end {
                if began.elapsed() > venue.timeout {
                    return Err("it stays behind".into());
                }
                thread::sleep(50 * PAUSE);
            }
            Ok(())
        });
        self.member = number;
        Ok(())
    }

    fn run(&mut self, name: &str, trial: impl FnOnce() -> Result<(), Failure>) {
        let term =
            || HOSTS.map(|it| self.shared.site.counter(it, "replica.term")).into_iter().max();
        let (before, since, is_over) = (term(), now(), AtomicBool::new(false));
        let (tried, waited) = thread::scope(|scope| {
            let bystander = scope.spawn(|| stand_by(self.shared, &mut self.number, &is_over));
            // A login may wait for the end of the port's last session.
            thread::sleep(AFTERMATH / 4);
            let tried = trial();
            thread::sleep(AFTERMATH);
            is_over.store(true, Ordering::Relaxed);
            (tried, bystander.join().unwrap_or_else(|_| Err("it has panicked".into())))
        });
        let records = self.shared.records();
        let [fix, rest] = ["FIX", "REST"].map(|client| {
            let answers = records.traded.get(client).into_iter().flatten();
            answers.filter(|(_, at)| *at >= since).map(|(sent, at)| at - sent).max()
        });
        let ouch = waited.as_ref().ok().and_then(|it| it.as_millis().try_into().ok());
        let waits = [ouch, fix, rest].map(|ms| ms.map_or("-".to_owned(), |ms| ms.to_string()));
        println!("{name:40}{:>8}{:>8}{:>8}", waits[0], waits[1], waits[2]);
        let findings = [
            (term() != before).then(|| "an election".to_owned()),
            tried.err().map(|error| format!("the trial has failed: {error}")),
            waited.err().map(|error| format!("OUCH: {error}")),
            fix.and(rest).is_none().then(|| "a bystander has not traded".to_owned()),
        ];
        for finding in findings.into_iter().chain(refusals(&records, since)).flatten() {
            println!("FOUND {finding}");
            self.findings += 1;
        }
    }
}

/// Sends immediate orders that find nothing, one at a time, and returns the longest wait.
fn stand_by(shared: &Shared, number: &mut u32, is_over: &AtomicBool) -> Result<Duration, Failure> {
    let (mut session, mut longest) = (log_in(shared, OUCH.port, 0)?, Duration::ZERO);
    while !is_over.load(Ordering::Relaxed) {
        *number += 1;
        let action = Action::Enter { shares: 10, cents: 2_400, is_immediate: true };
        let order = ouch::message(&Step { number: *number, is_buy: true, action });
        let sent = Instant::now();
        session.queue(&order.ok_or("no message")?)?;
        next_kind(&mut session)?;
        longest = longest.max(sent.elapsed());
        thread::sleep(PAUSE);
    }
    Ok(longest)
}

/// The first lost session or refused order over FIX, and the first refusal over REST.
fn refusals(records: &Records, since: Time) -> [Option<String>; 2] {
    let is_bad = |it: &&Message| ["5", "A", "j"].contains(&it.get(35)) || it.get(150) == "8";
    let fix = records.fix[FIX.port].heard.iter().filter(|it| it.at > since).find(is_bad);
    let mut answers = records.rest.iter().flat_map(|call| &call.answers);
    let rest = answers.find(|it| it.at > since && !(1..500).contains(&it.status));
    [fix.map(|it| format!("FIX: {}", it.text)), rest.map(|it| format!("REST: {it:?}"))]
}

/// On a real host the order thread has a core of its own, and takes none from the log's readers in
/// FIX and API. Here they all get priority instead.
fn prefer_order_threads(hosts: &Hosts) -> Result<(), Failure> {
    let processes = HOSTS.into_iter().flat_map(|host| hosts.processes(host));
    for thread in processes.flat_map(rialto_harness::process::threads) {
        if matches!(thread.name.as_str(), "composite" | "follower") {
            tool(&format!("renice -n -10 -p {}", thread.id), &[])?;
        }
    }
    Ok(())
}

/// Takes the logs out of the page cache, as a day that is larger than memory does.
fn evict(hosts: &Hosts) -> Result<(), Failure> {
    for (host, log) in HOSTS.into_iter().flat_map(|it| [(it, "commands"), (it, "events")]) {
        let files = fs::read_dir(hosts.site.logs(host).join(log))?.flatten();
        for file in files.filter_map(|entry| File::open(entry.path()).ok()) {
            file.sync_data().and_then(|()| drop_cached(&file))?;
        }
    }
    Ok(())
}
