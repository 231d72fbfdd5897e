//! Keeps snapshots, retention, archiving, pruning and backups busy on hosts with block devices.
//!
//! Retention and pruning count dates. So these venues have no calendar: an operator starts each
//! trading day with the next date.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{env, fs, thread};

use rialto_client::{Credentials, SoupClient};
use rialto_protocol::types::command::{CommandHeader, DayEnd, DayStart};
use rialto_protocol::types::{Date, Line, Nanos, Record as _, SessionId};
use rialto_protocol::wire::soup::{LoginRequest, Packet};

use crate::Failure;
use crate::clients::{CONNECT, Shared, ouch};
use crate::hosts::{HOSTS, HostFiles, output};
use crate::log::Log;
use crate::market::{NIGHT, OPERATOR};
use crate::records::now;
use crate::run::Run;
use crate::script::random_for;

/// The venue's `archive.keep_days`, and its `archive.copies` in the checker's directory.
pub(crate) const KEPT_DATES: usize = 2;
pub(crate) const COPIES: &str = "backups/days";
const ADMIN_PORT: u16 = 9_002;
const SECRET: &str = "RIALTO_CHECKER_SECRET";
const PAUSE: Duration = Duration::from_secs(1);
/// Companions have the lowest priority, at which a busy machine would not run them during faults.
/// The archivers get a high one, because all other upkeep waits for them.
const RENICE: &str = "for id in $(for host in 1 2 3; do ip netns pids node$host; done); do
        for task in /proc/$id/task/*; do
            read -r name <$task/comm && case $name in
                archiver) high=\"$high ${task##*/}\" ;;
                *) usual=\"$usual ${task##*/}\" ;;
            esac
        done
    done
    renice --priority 0 -p $usual; renice --priority -10 -p $high";

/// Starts the operators. They work while the clients send.
pub(crate) fn start(shared: &Arc<Shared>, day_seconds: u64) {
    let [days, backups, filler] = [(); 3].map(|()| Arc::clone(shared));
    thread::spawn(move || roll_dates(&days, day_seconds * 1_000));
    thread::spawn(move || {
        let mut random = random_for(backups.seed, "backups");
        while backups.sends() {
            let _noted_in_commands_log = back_up(&backups.site, random.pick(&HOSTS));
            thread::sleep(2 * PAUSE);
        }
    });
    thread::spawn(move || {
        while filler.sends() {
            if filler.fills_log.load(Ordering::Relaxed) {
                let _no_leader = ouch::fill_log(&filler, 200);
            }
            thread::sleep(PAUSE / 4);
        }
    });
    thread::spawn(|| {
        loop {
            let _some_have_ended = output(Command::new("sh").args(["-c", RENICE]));
            thread::sleep(2 * PAUSE);
        }
    });
}

/// A day lasts until the day before is archived and copied, so that a slow machine keeps up.
fn roll_dates(shared: &Shared, day_ms: u64) {
    let (mut began, mut ended) = (now(), String::new());
    while shared.sends() {
        let copied = numbered(&shared.site.directory.join(COPIES)).pop_last().unwrap_or_default();
        if now() > began + day_ms
            && copied >= ended
            && let Some(said) = HOSTS.into_iter().find_map(|host| roll_on(shared, host).ok())
        {
            (began, ended) = (now(), said.lines().take(1).collect());
            shared.full_load_until.store(began + 3 * day_ms, Ordering::Relaxed);
        }
        thread::sleep(PAUSE / 2);
    }
}

/// Runs [`roll_date`] in a host's network namespace.
fn roll_on(shared: &Shared, host: u32) -> Result<String, Failure> {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &format!("node{host}")]).arg(env::current_exe()?);
    output(command.args([".", "--roll-date"]).env(SECRET, shared.secret(OPERATOR)))
}

/// Ends the day on this host's node and starts the next date, which `rialto market` would refuse.
/// Prints the session id of the day that it ends.
pub(crate) fn roll_date() -> Result<(), Failure> {
    let Credentials { name, secret } =
        Credentials::new(OPERATOR, &env::var(SECRET)?).ok_or("the secret is invalid")?;
    let mut node = SoupClient::connect((Ipv4Addr::LOCALHOST, ADMIN_PORT).into(), CONNECT)?;
    let session = SessionId::BLANK;
    let login = LoginRequest { name, secret, session, sequence: 0, heartbeat_timeout_ms: None };
    let last = node.login(&login, 3 * PAUSE)?.session.text();
    println!("{last}");
    let last = date_of(&last).ok_or("no date")?;
    let date = Date::of(last.midnight().after(Nanos::from_secs(86_400)));
    let header = CommandHeader::internal::<DayEnd>(Nanos::ZERO);
    let end = DayEnd { header, request: now(), reserved: [0; 32] };
    let start = DayStart {
        header: CommandHeader::internal::<DayStart>(Nanos::ZERO),
        request: end.request + 1,
        midnight: Date::of(Nanos::from_millis(now())).midnight(),
        date: date.number(),
        session: date.session(1),
        reserved: [0; 74],
    };
    let bytes = |lines: &[Line]| lines.iter().flat_map(|line| line.0).collect::<Vec<_>>();
    node.send(&bytes(end.lines()))?;
    thread::sleep(Duration::from_secs(NIGHT));
    node.send(&bytes(start.lines()))?;
    while !matches!(node.receive(5 * PAUSE)?.ok_or("no answer")?, Packet::EndOfSession) {}
    Ok(())
}

/// A session id begins with YYMMDD.
pub(crate) fn date_of(session: &str) -> Option<Date> {
    Date::from_number(20_000_000 + session.get(..6)?.parse::<u32>().ok()?)
}

/// Index of the first day that pruning must leave on every host.
pub(crate) fn first_kept(log: &Log) -> usize {
    let ended = &log.days[..log.days.partition_point(|day| day.ended.is_some())];
    let dates = ended.chunk_by(|a, b| date_of(&a.session) == date_of(&b.session));
    dates.rev().skip(KEPT_DATES).map(<[_]>::len).sum()
}

/// Makes a backup, which is named after the time once it is complete.
fn back_up(site: &HostFiles, host: u32) -> Result<(), Failure> {
    // The manual's steps after a backup that was killed.
    let clean = format!("rm -rf backups/new {COPIES}/.copying*");
    output(Command::new("sh").args(["-c", &clean]).current_dir(&site.directory))?;
    site.rialto(host, &format!("backup backups/new --days {COPIES} --keys backup.keys"))?;
    let backups = site.directory.join("backups");
    Ok(fs::rename(backups.join("new"), backups.join(now().to_string()))?)
}

/// The names of the segments, snapshots, days or backups in a directory, oldest first.
pub(crate) fn numbered(directory: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| name.starts_with(|first: char| first.is_ascii_digit())).collect()
}

/// Each task, with a file name that rises when the task is done.
pub(crate) type Progress = Vec<(String, Option<String>)>;

fn progress(site: &HostFiles) -> Progress {
    let mut all = vec![("backup".into(), numbered(&site.directory.join("backups")).pop_last())];
    for host in HOSTS {
        let names = |directory| numbered(&site.data(host).join(directory));
        let tasks = [
            ("snapshot", names("logs/snapshots").pop_last()),
            ("archiving", names("archive").pop_last()),
            ("pruning", names("archive").pop_first()),
            ("retention of commands", names("logs/commands").pop_first()),
            ("retention of events", names("logs/events").pop_first()),
        ];
        all.extend(tasks.map(|(task, name)| (format!("{task} on host {host}"), name)));
    }
    all
}

impl Run {
    /// Waits until every task was done again after `since`, which is empty at first.
    pub(crate) fn await_upkeep(&mut self, mut since: Progress) -> Result<Progress, Failure> {
        self.venue.until("all upkeep was done", |venue| {
            let present = progress(&venue.hosts.site);
            since.resize(present.len(), (String::new(), None));
            let mut idle = Vec::new();
            for ((task, name), (_, before)) in present.iter().zip(&mut since) {
                if before.is_none() {
                    before.clone_from(name);
                }
                if *name <= *before {
                    idle.push(task.clone());
                }
            }
            if idle.is_empty() {
                Ok(present)
            } else {
                Err(format!("no {}", idle.join(", ")).into())
            }
        })
    }

    /// Verifies the last backup, and the copies of the days.
    pub(crate) fn verify_backup(&self) -> Result<(), Failure> {
        let site = &self.shared.site;
        let last = numbered(&site.directory.join("backups")).pop_last().ok_or("no backup")?;
        site.rialto(1, &format!("backup backups/{last} --verify --keys backup.keys"))?;
        if numbered(&site.directory.join(COPIES)).is_empty() {
            return Ok(());
        }
        site.rialto(1, &format!("archive verify {COPIES}")).map(drop)
    }
}
