//! `rialto days`, a companion on every host of a venue. On the leader it ends and starts trading
//! days by the calendar; everywhere it archives those that have ended.

mod archiver;
mod step;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::market::calendar::{self, Clerk};
use rialto_config::market::TradingCalendar;
use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{Config, Zone};
use rialto_control_plane::NodeCounters;
use rialto_control_plane::registry::{Grant, Registry, Table, at_last_day};
use rialto_event_store::{LogTail, Reader, TailState};
use rialto_protocol::events_of_version_3;
use rialto_protocol::types::command::Calendar;
use rialto_protocol::types::event::LogEvent;
use rialto_protocol::types::{Date, LINE_BYTES, Nanos, Position};
use rialto_runtime::log::{info, warn};
use rialto_runtime::sys::process::execute_again;

use self::archiver::Archiver;
use self::step::{LastDay, Step};
use crate::Failure;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The wait after a step that has failed.
const RETRY: Duration = Duration::from_secs(1);

/// Arguments of `rialto days`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let config = Config::load(&args.config)?;
    let venue = config.venue().ok_or("the calendar needs a venue: see `rialto init`")?;
    let grant = Grant::from_environment()?.map_or_else(|| Grant::operator(&config), Ok)?;
    // The node passes SIGHUP on to all companions. This one has no file to read again.
    signal_hook::flag::register(signal_hook::consts::SIGHUP, Arc::default())?;
    let mut tail = loop {
        match LogTail::open(&config.logs().directory)? {
            Some(tail) => break tail,
            None => thread::sleep(POLL_INTERVAL),
        }
    };
    let followed = follow(&config, venue, &grant, &mut tail);
    // A log that was replaced can look damaged.
    if tail.state_now() == TailState::Replaced { Err(execute_again().into()) } else { followed }
}

/// Runs until the logs are replaced.
fn follow(
    config: &Config,
    venue: &Venue,
    grant: &Grant,
    tail: &mut LogTail,
) -> Result<(), Failure> {
    let (mut events, mut commands) = (at_last_day(tail.events())?, tail.commands());
    let mut market = Market::new();
    market.read(&mut events)?;
    let archiver = Archiver::start(&config.logs().directory, &venue.archive)?;
    let (mut status, mut logged, mut not_before) = (None, String::new(), Instant::now());
    loop {
        let state = tail.state();
        if state == TailState::Replaced {
            return Ok(());
        }
        // Schedules run by log time, so the system's clock could end a day before its close.
        let last = Position(commands.committed().0.saturating_sub(LINE_BYTES as u64));
        let now = commands.frame_containing(last).map_or(Nanos::ZERO, |frame| frame.header.time);
        if market.read(&mut events)? {
            archiver.wake();
        }
        let step = market.next(now);
        let numbers = [
            ("calendar_due_s", step.map_or(0, |step| step.due().second())),
            ("archive_failing_s", archiver.failing_since()),
        ];
        // On a full disk the calendar goes on all the same.
        if status != Some(numbers) && venue.write_status(Program::Days, &numbers).is_ok() {
            status = Some(numbers);
        }
        if let Some(step) = step
            && (step.due() <= now || !market.wrong_schedules(step).is_empty())
            && state == TailState::Live
            && Instant::now() >= not_before
            && leads(config)
        {
            let error = market.carry_out(step, now, venue, grant).err();
            let error = error.map(|error| error.to_string()).unwrap_or_default();
            if !error.is_empty() {
                if error != logged {
                    warn!(error, "the calendar cannot end or start the day; trying again");
                }
                not_before = Instant::now() + RETRY;
            }
            logged = error;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn leads(config: &Config) -> bool {
    config.cluster().is_none()
        || NodeCounters::new(&config.logs().directory).role_in_cluster().leads()
}

/// The facts of the event log on which the calendar's steps depend.
#[derive(Debug)]
struct Market {
    registry: Registry,
    calendar: Option<TradingCalendar>,
    zone: Zone,
    last: Option<LastDay>,
    /// The times that the engine will give each group at the next start of a day.
    schedules: BTreeMap<u8, [Nanos; 4]>,
}

impl Market {
    fn new() -> Self {
        Self {
            registry: Registry::of_tables(Grant::none(), &[Table::CALENDAR]),
            calendar: None,
            zone: Zone::UTC,
            last: None,
            schedules: BTreeMap::new(),
        }
    }

    /// Reads to the present end of the log, and returns whether a day has ended on the way.
    fn read(&mut self, events: &mut Reader) -> Result<bool, Failure> {
        let (end, mut has_ended) = (events.committed(), false);
        while events.position() < end
            && let Some(frame) = events.next_frame()?
        {
            for record in frame.records() {
                let (lines, time) = (record?.lines, frame.header.time);
                if self.registry.learn(lines).is_some() {
                    self.calendar = calendar::stored(&self.registry)?;
                }
                match LogEvent::parse(lines)? {
                    LogEvent::DayStarted(day) => {
                        let date = Date::from_number(day.date).expect("the engine takes no other");
                        let session = day.session;
                        self.last = Some(LastDay { date, session, started: time, ended: None });
                    }
                    LogEvent::DayEnded(_) => {
                        self.last = self.last.map(|last| LastDay { ended: Some(time), ..last });
                        has_ended = true;
                    }
                    LogEvent::TimeZoneSet(set) => {
                        let unknown = "this program does not know the market's time zone";
                        self.zone = Zone::of_record(&set.name).ok_or(unknown)?;
                    }
                    LogEvent::CalendarSet(set) => {
                        let times = [set.opening_auction, set.open, set.closing_auction, set.close];
                        self.schedules.insert(set.group, times);
                    }
                    events_of_version_3!() => {}
                }
            }
        }
        Ok(has_ended)
    }

    fn next(&self, now: Nanos) -> Option<Step> {
        step::next(self.calendar.as_ref()?, &self.zone, self.last?, now)
    }

    /// The schedules that the engine must get before the day of `step`. They are set as soon as the
    /// day before has ended, so that a half day is one also if an operator starts it.
    fn wrong_schedules(&self, step: Step) -> Vec<Calendar> {
        let (Step::Start(day), Some(calendar)) = (step, &self.calendar) else { return Vec::new() };
        let mut schedules = calendar.schedules(Some(day.date));
        schedules.retain(|row| {
            let times = [row.opening_auction, row.open, row.closing_auction, row.close];
            self.schedules.get(&row.group) != Some(&times)
        });
        schedules
    }

    fn carry_out(
        &self,
        step: Step,
        now: Nanos,
        venue: &Venue,
        grant: &Grant,
    ) -> Result<(), Failure> {
        let mut clerk = Clerk::login(grant, venue.own(Endpoint::Admin).into())?;
        let Some(last) = self.last.filter(|last| last.session == clerk.session()) else {
            // The node has started a day that this program has not read yet.
            return Ok(());
        };
        self.wrong_schedules(step).iter().try_for_each(|schedule| clerk.set(schedule))?;
        match step {
            _ if step.due() > now => {}
            Step::End(_) => {
                clerk.end_day()?;
                info!(session = %last.session, "the calendar has ended the day");
            }
            Step::Start(day) => {
                let session = clerk.start_day(day.date, &self.zone, now)?;
                info!(%session, "the calendar has started the day");
            }
        }
        Ok(())
    }
}
