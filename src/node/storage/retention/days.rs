//! The trading days that a venue's brokers may still need.

use std::collections::VecDeque;

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::Position;
use rialto_protocol::types::event::Event;

/// A FIX broker that stays away for more trading days is not waited for.
const DAYS_MAX: usize = 10;

/// The start of a trading day.
#[derive(Clone, Copy, Debug)]
pub(super) struct Start {
    pub(super) frame: Position,
    pub(super) sequence: u64,
    pub(super) date: u32,
}

/// The last starts, oldest first.
#[derive(Debug, Default)]
pub(super) struct Days(VecDeque<Start>);

impl Days {
    /// A day that ends without a trade is forgotten: it has no fill to report or to bust.
    pub(super) fn begin(&mut self, start: Start, log: &Reader) -> Result<(), StoreError> {
        if let Some(last) = self.last()
            && !has_trade(log.clone(), last, start.frame)?
        {
            self.0.pop_back();
        }
        self.add_start(start);
        Ok(())
    }

    fn add_start(&mut self, start: Start) {
        if self.0.len() > DAYS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(start);
    }

    pub(super) fn last(&self) -> Option<Position> {
        self.0.back().map(|start| start.frame)
    }

    /// Where the oldest day begins that is the day before, has trades that can be busted, or has
    /// events after `reported`, the last that all FIX brokers know.
    pub(super) fn needed(&self, reported: u64) -> Option<Position> {
        let last = self.0.back()?;
        let (day, _) = self.0.iter().zip(self.0.iter().skip(1)).find(|(day, next)| {
            next.sequence == last.sequence || day.date == last.date || reported < next.sequence
        })?;
        Some(day.frame)
    }
}

fn has_trade(mut log: Reader, from: Position, to: Position) -> Result<bool, StoreError> {
    log.seek(from)?;
    while log.position() <= to
        && let Some(frame) = log.next_frame()?
    {
        if frame
            .records()
            .flatten()
            .any(|it| matches!(Event::parse(it.lines), Ok(Event::Executed(_))))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_day_before_the_whole_date_and_unreported_days_are_needed() {
        let mut days = Days::default();
        let mut needed = |sequence, date, reported| {
            days.add_start(Start { frame: Position(sequence), sequence, date });
            days.needed(reported).map(|frame| frame.0)
        };
        assert_eq!(needed(10, 1, 10), None);
        assert_eq!(needed(20, 2, 20), Some(10));
        assert_eq!(needed(30, 2, 30), Some(20));
        assert_eq!(needed(40, 2, 40), Some(20));
        assert_eq!(needed(50, 3, 35), Some(30));
        let weeks_later = (6..=20).map(|day| needed(u64::from(10 * day), day, 35)).max();
        assert_eq!(weeks_later, Some(Some(100)));
    }
}
