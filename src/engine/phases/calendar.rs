//! The calendar: which phase each group of instruments is in, at which time of the day.
//!
//! Commands set the schedules. A change takes effect the next day. The calendar reads no clock.

use rialto_protocol::types::{Nanos, Phase, Refusal, command};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use crate::DAY_LENGTH_MAX;

/// The schedules as last set, and those that the open day follows.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Calendar {
    set: Vec<Schedule>,
    /// The schedules at the start of the day, each with the time up to which it has been followed.
    today: Vec<(Schedule, Nanos)>,
}

/// The most schedules, that for the rest of the venue included.
pub(crate) const GROUPS_MAX: usize = 16;

/// The schedule of a group: times since local midnight, 0 = the day has no such phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    /// An ITCH market category; 0 = all categories without a schedule of their own.
    pub(crate) group: u8,
    /// When orders for the opening become final.
    pub(crate) opening_auction: Nanos,
    /// When trading begins.
    pub(crate) open: Nanos,
    /// When orders are collected for the close.
    pub(crate) closing_auction: Nanos,
    /// When trading ends.
    pub(crate) close: Nanos,
}

impl Calendar {
    /// Sets or removes a group's schedule.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] for times that do not increase or lack the opening or the close,
    /// [`Refusal::Unknown`] if the group has no schedule to remove, [`Refusal::Capacity`] for too
    /// many groups.
    pub(crate) fn set(&mut self, command: &command::Calendar) -> Result<Schedule, Refusal> {
        let &command::Calendar { group, opening_auction, open, closing_auction, close, .. } =
            command;
        let schedule = Schedule { group, opening_auction, open, closing_auction, close };
        let place = self.set.iter().position(|other| other.group == group);
        if schedule.entries().next().is_none() {
            self.set.remove(place.ok_or(Refusal::Unknown)?);
            return Ok(schedule);
        }
        let times = schedule.entries().map(|(time, _)| time);
        let sound = open > Nanos::ZERO
            && close > Nanos::ZERO
            && close < DAY_LENGTH_MAX
            && times.is_sorted_by(|earlier, later| earlier < later);
        if !sound || !(group == 0 || group.is_ascii_graphic()) {
            return Err(Refusal::Invalid);
        }
        match place {
            Some(place) => self.set[place] = schedule,
            None if self.set.len() == GROUPS_MAX => return Err(Refusal::Capacity),
            None => self.set.push(schedule),
        }
        Ok(schedule)
    }

    /// Whether a calendar from a snapshot is one that commands could have set.
    pub(crate) fn is_sound(&self) -> bool {
        let Self { set, today } = self;
        let can_be_set = |schedules: &[Schedule]| {
            let mut calendar = Self::default();
            schedules.iter().all(|schedule| {
                let news = calendar.set.len() + 1;
                calendar.set(&schedule.command()).is_ok() && calendar.set.len() == news
            })
        };
        let today: Vec<_> = today.iter().map(|&(schedule, _)| schedule).collect();
        can_be_set(set) && can_be_set(&today)
    }

    /// Every schedule that is set, in the order in which the groups first got one.
    pub(crate) fn schedules(&self) -> &[Schedule] {
        &self.set
    }

    /// Starts a day; `time` is counted from its midnight.
    pub(crate) fn start_day(&mut self, time: Nanos) {
        self.today.clear();
        self.today.extend(self.set.iter().map(|&schedule| (schedule, time)));
    }

    /// Whether the day follows no schedule.
    pub(crate) fn is_empty(&self) -> bool {
        self.today.is_empty()
    }

    /// The index of the schedule that an instrument of this category follows today.
    pub(crate) fn slot(&self, category: u8) -> Option<usize> {
        let of = |group| self.today.iter().position(|(schedule, _)| schedule.group == group);
        of(category).or_else(|| of(0))
    }

    /// When instruments of this category close today.
    pub(crate) fn close(&self, category: u8) -> Option<Nanos> {
        Some(self.today[self.slot(category)?].0.close)
    }

    /// The current phase of a schedule.
    pub(crate) fn phase(&self, slot: usize) -> Phase {
        let (schedule, reached) = self.today[slot];
        let passed = schedule.entries().take_while(|&(time, _)| time <= reached);
        passed.last().map_or(Phase::PreOpen, |(_, phase)| phase)
    }

    /// When the next phase of a schedule begins; `None` in its last phase.
    pub(crate) fn next(&self, slot: usize) -> Option<Nanos> {
        let (schedule, reached) = self.today.get(slot)?;
        schedule.entries().map(|(time, _)| time).find(|time| time > reached)
    }

    /// Advances a schedule to its next phase and returns that phase.
    pub(crate) fn advance(&mut self, slot: usize) -> Option<Phase> {
        self.today[slot].1 = self.next(slot)?;
        Some(self.phase(slot))
    }
}

impl Schedule {
    /// The command that sets this schedule.
    fn command(&self) -> command::Calendar {
        let &Self { group, opening_auction, open, closing_auction, close } = self;
        let blank = command::Calendar::new_zeroed();
        command::Calendar { opening_auction, open, closing_auction, close, group, ..blank }
    }

    fn entries(&self) -> impl Iterator<Item = (Nanos, Phase)> + use<> {
        let entries = [
            (self.opening_auction, Phase::OpeningAuction),
            (self.open, Phase::Continuous),
            (self.closing_auction, Phase::ClosingAuction),
            (self.close, Phase::Closed),
        ];
        entries.into_iter().filter(|&(time, _)| time > Nanos::ZERO)
    }
}
