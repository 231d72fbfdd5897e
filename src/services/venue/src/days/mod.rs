//! `rialto days`, a companion on every host of a venue. On the leader it ends and starts trading
//! days and breaks by the calendar, and without one at midnight. Everywhere it archives the days
//! that have ended.

mod archiver;
mod breaks;
mod keeper;
mod limit;
pub(crate) mod scrub;
mod step;
mod storage;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::market::calendar::{self, Clerk};
use rialto_config::market::TradingCalendar;
use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{Config, Zone};
use rialto_control_plane::registry::{Change, Grant, Registry, Table};
use rialto_control_plane::{ControlPlane, Projection, signals};
use rialto_event_store::TailState;
use rialto_protocol::events;
use rialto_protocol::types::command::Calendar;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Date, Nanos, Rules, SessionId};
use tracing::{info, warn};

use self::archiver::{Archiver, Seen};
use self::breaks::MarketHalt;
use self::limit::DayLimit;
use self::scrub::DayScrub;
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
    let plane = ControlPlane::companion(&config)?;
    let plane = plane.map_or_else(|| ControlPlane::operator(&config), Ok)?;
    signals::reload()?;
    plane.await_logs(&false.into())?;
    let mut events = plane.events::<Market>(&[Table::CALENDAR]);
    events.poll()?;
    let archiver = Archiver::start(&config.logs().directory, &venue.archive)?;
    let scrubbed: [scrub::Status; 2] = Default::default();
    let scrub = |directory, name, status| {
        let record = venue.state(Program::Days).join(name);
        config.scrub().map(|pace| DayScrub::new(directory, pace, record, Arc::clone(status)))
    };
    scrub(&venue.archive, "scrub-archive", &scrubbed[0]).map(DayScrub::start).transpose()?;
    let of_copies =
        venue.kept_days.as_ref().and_then(|it| scrub(&it.1, "scrub-copies", &scrubbed[1]));
    let copies = keeper::start(&plane, (&config, venue), of_copies)?;
    let mut status = None;
    let mut logged = String::new();
    let mut not_before = Instant::now();
    loop {
        // Schedules run by log time, so the system's clock could end a day before its close.
        let (state, now) = events.poll_with_time()?;
        events.projection.failure.take().map_or(Ok(()), Err)?;
        // A projection begins anew when the log is replaced.
        events.projection.limit.keep_long_days(venue.has_long_days);
        let market = &events.projection;
        let seen = Seen {
            leads: plane.role().leads(),
            openings: events.openings(),
            days_ended: market.days_ended,
            is_day_open: market.last.is_some_and(|day| day.ended.is_none()),
        };
        archiver.tell(seen, events.sequence());
        let step = market.next(now);
        let planned = step.filter(|_| market.calendar.is_some());
        let numbers = [
            // By these two, a node that begins to lead holds logins for an overdue day.
            ("day_session", market.last.map_or(0, |day| day.session.text().parse().unwrap_or(0))),
            ("day_step_s", market.next_of_days(now).map_or(0, |step| step.due().second())),
            ("calendar_due_s", planned.map_or(0, |step| step.due().second())),
            ("calendar_break", step.map_or(0, Step::break_code)),
            ("archive_failing_s", archiver.failing_since()),
            ("copies_state", copies[0].load(Ordering::Relaxed)),
            ("copies_day", copies[1].load(Ordering::Relaxed)),
            ("archive_scrubbed_s", scrubbed[0][0].load(Ordering::Relaxed)),
            ("archive_damage", scrubbed[0][1].load(Ordering::Relaxed)),
            ("copies_scrubbed_s", scrubbed[1][0].load(Ordering::Relaxed)),
            ("copies_damage", scrubbed[1][1].load(Ordering::Relaxed)),
        ];
        // On a full disk the calendar goes on all the same.
        if status != Some(numbers) && venue.write_status(Program::Days, &numbers).is_ok() {
            status = Some(numbers);
        }
        if let Some(step) = step
            && (step.due() <= now || !market.wrong_schedules(step).is_empty())
            && state == TailState::Live
            && Instant::now() >= not_before
            && plane.role().leads()
        {
            let error = market.carry_out(step, now, venue, plane.grant()).err();
            let error = error.map_or_default(|error| error.to_string());
            if !error.is_empty() {
                if error != logged {
                    warn!(error, "the calendar cannot end or start a day or break; trying again");
                }
                not_before = Instant::now() + RETRY;
            }
            logged = error;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// The facts of the event log on which the calendar's steps depend.
#[derive(Debug)]
struct Market {
    calendar: Option<TradingCalendar>,
    zone: Zone,
    rules: Rules,
    last: Option<LastDay>,
    limit: DayLimit,
    halt: MarketHalt,
    /// The times that the engine will give each group at the next start of a day.
    schedules: BTreeMap<u8, [Nanos; 4]>,
    days_ended: u64,
    /// The last day that a calendar had planned when another took its place.
    planned: Option<SessionId>,
    /// Why the calendar cannot be followed.
    failure: Option<Failure>,
}

impl Default for Market {
    fn default() -> Self {
        Self {
            calendar: None,
            zone: Zone::UTC,
            rules: Rules::FIRST,
            last: None,
            limit: DayLimit::default(),
            halt: MarketHalt::default(),
            schedules: BTreeMap::new(),
            days_ended: 0,
            planned: None,
            failure: None,
        }
    }
}

impl Projection for Market {
    fn apply(&mut self, event: &Event<'_>, time: Nanos) {
        match event {
            Event::DayStarted(day) => {
                let date = Date::from_number(day.date).expect("the engine takes no other");
                self.last =
                    Some(LastDay { date, session: day.session, started: time, ended: None });
                self.limit.learn_start(day, date, time);
            }
            Event::DayEnded(ended) => {
                self.limit.learn_end(ended, self.calendar.is_some(), time);
                self.last = self.last.map(|last| LastDay { ended: Some(time), ..last });
                self.days_ended += 1;
            }
            Event::TimeZoneSet(set) => match Zone::of_record(&set.name) {
                Some(zone) => {
                    self.limit.learn_zone(&zone, time);
                    self.zone = zone;
                }
                None => {
                    self.failure = Some("this program does not know the market's time zone".into());
                }
            },
            Event::TradingAction(action) => self.halt.learn(action, time),
            Event::VersionActivated(active) => {
                self.rules = Rules::of(active.version);
                self.limit.learn_rules(self.rules, time);
            }
            Event::PortDefined(defined) => self.limit.learn_port(defined),
            Event::CalendarSet(set) => {
                let times = [set.opening_auction, set.open, set.closing_auction, set.close];
                self.schedules.insert(set.group, times);
                self.limit.learn_close(set.close, time);
            }
            events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                CurrencyDefined FirmDefined AccountDefined
                BalanceChanged InstrumentDefined FeeSet RiskLimitSet PriceBandSet
                SharesSplit FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched
                AccountAnswered Modified Accepted Rested Executed Canceled Rejected Replaced Reduced
                Restated SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted
                TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
                RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    fn change(&mut self, _: Change, _: u64, rows: &Registry) {
        if let Some((calendar, last)) = self.calendar.as_ref().zip(self.last)
            && calendar.trades_on(last.date)
        {
            self.planned = Some(last.session);
        }
        match calendar::stored(rows) {
            Ok(calendar) => self.calendar = calendar,
            Err(error) => self.failure = Some(error.into()),
        }
    }
}

impl Market {
    fn next(&self, now: Nanos) -> Option<Step> {
        // A break also ends when its day has ended, or the calendar has lost it.
        let open = self.last.filter(|day| day.ended.is_none() && self.rules.halts_have_causes());
        let breaks =
            self.calendar.iter().zip(open).flat_map(|(it, day)| it.breaks_of(day.date, &self.zone));
        let steps = self.next_of_days(now).into_iter().chain(self.halt.next(breaks, now));
        steps.min_by_key(|step| step.due())
    }

    /// The next end or start of a day.
    fn next_of_days(&self, now: Nanos) -> Option<Step> {
        let has_schedules = self.schedules.values().any(|[.., close]| *close != Nanos::ZERO);
        let of_limit = self.limit.next(&self.zone, self.calendar.is_some(), has_schedules);
        self.next_of_calendar(now).into_iter().chain(of_limit).min_by_key(|step| step.due())
    }

    fn next_of_calendar(&self, now: Nanos) -> Option<Step> {
        let calendar = self.calendar.as_ref()?;
        let last = self.last?;
        let is_called_off = self.planned == Some(last.session) && !calendar.trades_on(last.date);
        if is_called_off && last.ended.is_none() {
            return Some(Step::End(now));
        }
        step::next(calendar, &self.zone, last, now)
    }

    /// The schedules that the engine must get before the day of `step`. They are set as soon as the
    /// day before has ended, so that a half day is one also if an operator starts it.
    fn wrong_schedules(&self, step: Step) -> Vec<Calendar> {
        let (Step::Start(day), Some(calendar)) = (step, &self.calendar) else { return Vec::new() };
        let mut schedules = calendar.schedules_in(day.date, &self.zone);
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
        let mut clerk = Clerk::login(grant, venue.own_address(Endpoint::Admin).into())?;
        let Some(last) = self.last.filter(|last| last.session == clerk.session()) else {
            // The node has started a day that this program has not read yet.
            return Ok(());
        };
        self.wrong_schedules(step).iter().try_for_each(|schedule| clerk.set(schedule))?;
        match step {
            _ if step.due() > now => {}
            Step::Halt(_) => {
                clerk.begin_break()?;
                info!("the calendar has halted the market for a break");
            }
            Step::Resume(_) => {
                clerk.end_break(self.rules)?;
                info!("the calendar has ended the break");
            }
            Step::End(_) if let Some(calendar) = &self.calendar => {
                let is_break = calendar.days_of(last.date, &self.zone).any(|day| day.end > now);
                clerk.end_day(is_break && self.rules.sessions_continue())?;
                info!(session = %last.session, "the calendar has ended the day");
            }
            Step::End(_) => {
                if self.rules.days_end_at_midnight() {
                    clerk.end_day_keeping_phases()?;
                } else {
                    clerk.end_day(false)?;
                }
                info!(session = %last.session, "the day has ended with its date");
            }
            Step::StartAfterLimit(due) => {
                let session = clerk.start_day(self.zone.today(now), &self.zone, due, now)?;
                info!(%session, "the next day has started");
            }
            Step::Start(day) => {
                let calendar = self.calendar.as_ref().expect("it has planned the day");
                let midnight = calendar.midnight(day.date, &self.zone);
                let due = step::first_missing(calendar, &self.zone, last, day).start;
                let session = clerk.start_day((day.date, midnight), &self.zone, due, now)?;
                info!(%session, "the calendar has started the day");
            }
        }
        Ok(())
    }
}
