//! The clients. Each runs in a thread, reconnects as the pages tell a client to, and records all
//! that it sends and hears. None judges an answer.

mod desk;
mod feed;
pub(crate) mod fix;
pub(crate) mod ouch;
mod quickfix;
pub(crate) mod rest;
mod stream;
mod ufo;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::steady_time;
use rialto_traders::generator::{self, Load, Schedule};

use self::rest::Key;
use crate::hosts::{HOSTS, HostFiles};
use crate::market::{self, COPY, FIX, OUCH, Party};
use crate::records::{Records, Time, now};
use crate::script::{RESTING, Script, Step};
use crate::{Arguments, Failure};

/// A lost host answers no connection, so a client soon tries again.
pub(crate) const CONNECT: Duration = Duration::from_millis(250);
/// Pause between two attempts, and the longest wait for a message.
const PAUSE: Duration = Duration::from_millis(25);
/// Time between two bursts of a client.
const BURST_MS: Time = 100;
/// A connection that is silent for this long counts as lost.
pub(crate) const SILENCE_MS: Time = 3_000;

/// The state that the clients share with the thread that causes faults.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) site: HostFiles,
    pub(crate) seed: u64,
    /// The secrets of the ports.
    secrets: Mutex<BTreeMap<String, String>>,
    /// The key of the REST client.
    pub(crate) key: Key,
    records: Mutex<Records>,
    fix_queue: Mutex<Vec<Step>>,
    sends: AtomicBool,
    /// After this time the clients slow down, so that a long day does not overload the archivers.
    pub(crate) full_load_until: AtomicU64,
    /// Whether the command log of hosts with block devices is filled with cancels.
    pub(crate) fills_log: AtomicBool,
    /// Whether the REST client keeps to the service address.
    pub(crate) avoids_hosts: AtomicBool,
    transcript: File,
}

impl Shared {
    pub(crate) fn new(site: HostFiles, seed: u64, key: Key) -> Result<Self, Failure> {
        let path = site.directory.join("clients.log");
        let transcript = File::options().create(true).append(true).open(path)?;
        let (records, sends) = (Mutex::default(), AtomicBool::new(false));
        Ok(Self {
            site,
            seed,
            secrets: Mutex::default(),
            key,
            records,
            fix_queue: Mutex::default(),
            sends,
            full_load_until: Time::MAX.into(),
            avoids_hosts: AtomicBool::new(false),
            fills_log: true.into(),
            transcript,
        })
    }

    pub(crate) fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has the FIX broker send a request besides its own. It counts as sent at once, because a
    /// gateway that keeps the broker logged out delays it too.
    pub(crate) fn send_fix(&self, step: Step) {
        self.records().fix.entry(FIX.port).or_default().sent.insert(step.number, (now(), step));
        self.fix_queue().push(step);
    }

    fn fix_queue(&self) -> MutexGuard<'_, Vec<Step>> {
        self.fix_queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The present secret of a port.
    pub(crate) fn secret(&self, port: &str) -> String {
        let secrets = self.secrets.lock().unwrap_or_else(PoisonError::into_inner);
        secrets.get(port).cloned().unwrap_or_default()
    }

    /// Takes the secrets of ports from a file's text or a command's output.
    pub(crate) fn learn_secrets(&self, text: &str) {
        let new = text.lines().filter_map(|line| match line.split(' ').collect::<Vec<_>>()[..] {
            [port, secret] | ["port", port, "secret", secret] => Some((port.into(), secret.into())),
            _ => None,
        });
        self.secrets.lock().unwrap_or_else(PoisonError::into_inner).extend(new);
    }

    /// Lets the clients send requests, or only listen.
    pub(crate) fn let_send(&self, sends: bool) {
        self.sends.store(sends, Ordering::Relaxed);
    }

    pub(crate) fn sends(&self) -> bool {
        self.sends.load(Ordering::Relaxed)
    }

    /// The factor by which clients slow down.
    fn throttle(&self) -> u32 {
        if now() > self.full_load_until.load(Ordering::Relaxed) { 8 } else { 1 }
    }

    /// Adds a line to `clients.log`, which people read to find the cause of a finding.
    fn log(&self, client: &str, line: impl Display) {
        let line = format!("{} {client}: {line}\n", now());
        let _only_for_people = (&self.transcript).write_all(line.as_bytes());
    }

    /// An order that was sent at this time has just been accepted.
    fn traded(&self, party: Party, sent: Time) {
        self.records().traded.entry(party.name).or_default().push((sent, now()));
    }
}

/// Starts all clients. They end with the process.
pub(crate) fn start(shared: &Arc<Shared>, arguments: &Arguments) {
    type Client = Box<dyn FnOnce(&Shared) -> Result<(), Failure> + Send>;
    let mut clients: Vec<Client> = vec![
        Box::new(|shared| fix::run(shared, FIX)),
        Box::new(|shared| fix::run(shared, COPY)),
        Box::new(|shared| rest::run(shared)),
    ];
    if !arguments.heavy_member {
        clients.extend::<[Client; 6]>([
            Box::new(|shared| ouch::run(shared, OUCH, None)),
            Box::new(|shared| ufo::run(shared)),
            Box::new(feed::run),
            Box::new(|shared| stream::run(shared)),
            Box::new(|shared| desk::run(shared)),
            Box::new(desk::ask_doctors),
        ]);
    }
    if arguments.timed {
        for host in HOSTS {
            clients.push(Box::new(move |shared| rest::poll_market(shared, host)));
        }
    }
    let rate = arguments.rate;
    for party in market::load(arguments) {
        clients.push(Box::new(move |shared| ouch::run(shared, party, Some(rate))));
    }
    if let Some(python) = arguments.python.clone() {
        clients.push(Box::new(move |shared| quickfix::run(shared, &python)));
    }
    for client in clients {
        let shared = Arc::clone(shared);
        thread::spawn(move || {
            if let Err(error) = client(&shared) {
                shared.records().crashes.push(format!("a client has ended: {error}"));
            }
        });
    }
}

/// Gives a client its bursts. The next one waits for an answer to the last, or for a second, so
/// that a slow machine gets less load.
#[derive(Debug)]
struct Pace {
    script: Script,
    sent: Time,
    is_answered: bool,
    /// The rate of steady orders, and their schedule.
    steady: Option<(u64, Schedule)>,
}

impl Pace {
    fn new(shared: &Shared, party: Party) -> Self {
        Self {
            script: Script::new(shared.seed, party.name),
            sent: 0,
            is_answered: true,
            steady: None,
        }
    }

    fn due(&mut self, shared: &Shared) -> Vec<Step> {
        let pause = if self.is_answered { BURST_MS * Time::from(shared.throttle()) } else { 1_000 };
        if !shared.sends() || now() < self.sent + pause {
            return Vec::new();
        }
        (self.sent, self.is_answered) = (now(), false);
        self.script.burst()
    }

    /// Instead of bursts: the orders that are due at `rate` a second. Those that fall into an
    /// outage, or exceed two seconds of `unanswered` orders, are skipped.
    fn due_at(&mut self, shared: &Shared, rate: u64, unanswered: usize) -> Vec<Step> {
        let window = usize::try_from(2 * rate).unwrap_or(usize::MAX);
        let rate = rate.div_ceil(shared.throttle().into());
        let now = steady_time();
        self.steady.take_if(|(scheduled, _)| *scheduled != rate);
        let (_, schedule) = self.steady.get_or_insert_with(|| {
            let lateness_max = Nanos::from_millis(BURST_MS);
            (
                rate,
                Schedule::new(Load { lateness_max, ..Load::of(generator::Pace::even(rate)) }, now),
            )
        });
        schedule.skip_late(now);
        let mut orders = Vec::new();
        while schedule.due_at(now).is_some() {
            schedule.advance(now);
            if shared.sends() && unanswered < window {
                orders.push(self.script.matching_order());
            }
        }
        orders
    }
}

/// Twice as many orders as a gateway answers for a stopped firm at once, with new numbers.
fn flood_of_orders() -> Vec<Step> {
    const ORDERS: u32 = 2_000;
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let first = NEXT.fetch_add(ORDERS, Ordering::Relaxed);
    (first..first + ORDERS).map(|number| Step { number, is_buy: true, action: RESTING }).collect()
}

/// The big-endian number in these bytes of a message; 0 if the message is too short.
fn field(message: &[u8], at: usize, size: usize) -> u64 {
    let bytes = message.get(at..at + size).unwrap_or_default();
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}
