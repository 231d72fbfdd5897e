//! Decides when the calendar halts and resumes the market for a break. It goes by the log alone, so
//! a new leader ends the break that the old one began. It never ends an operator's halt.

use std::ops::Range;

use rialto_config::market::TradingCalendar;
use rialto_protocol::types::event::TradingAction;
use rialto_protocol::types::{HaltCause, Nanos};

use super::step::Step;

/// The halt of the whole market.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MarketHalt {
    by: Option<Author>,
    /// When the log last showed the halt of a break.
    last_break: Nanos,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Author {
    Calendar,
    Operator,
}

impl MarketHalt {
    pub(super) fn learn(&mut self, action: &TradingAction, time: Nanos) {
        let has = |cause| action.halt_causes().any(|it| it == cause);
        if !has(HaltCause::Market) {
            self.by = None;
        } else if has(HaltCause::Instrument) {
            // The event has the instrument's own reason. The market's shows when that halt ends.
            self.by.get_or_insert(Author::Operator);
        } else if action.reason == TradingCalendar::BREAK {
            (self.by, self.last_break) = (Some(Author::Calendar), time);
        } else if self.by.replace(Author::Operator) == Some(Author::Calendar) {
            // The halt has replaced the break, which goes on if the halt ends first.
            self.last_break = Nanos::ZERO;
        }
    }

    /// The next step for these breaks of the open day.
    pub(super) fn next(
        self,
        mut breaks: impl Iterator<Item = Range<Nanos>>,
        now: Nanos,
    ) -> Option<Step> {
        match self.by {
            Some(Author::Operator) => None,
            Some(Author::Calendar) => {
                Some(Step::Resume(breaks.find(|it| it.contains(&now)).map_or(now, |it| it.end)))
            }
            // A break that an operator has ended early does not begin again.
            None => breaks
                .find(|it| now < it.end && self.last_break < it.start)
                .map(|it| Step::Halt(it.start)),
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Symbol;
    use rialto_protocol::types::event::EventHeader;

    use super::*;

    #[test]
    fn the_calendar_ends_only_its_own_halt_and_catches_up_after_an_outage() {
        let (own, market) = (1 << HaltCause::Instrument as u8, 1 << HaltCause::Market as u8);
        let (lunch, news) = ((120, market, TradingCalendar::BREAK), *b"T1  ");
        let (halt, resume) = (Some(Step::Halt(Nanos(120))), |at| Some(Step::Resume(Nanos(at))));
        for (case, actions, now, step) in [
            ("the morning", vec![], 100, halt),
            ("down over its start", vec![], 125, halt),
            ("down over all of it", vec![], 130, None),
            ("the break", vec![lunch], 125, resume(130)),
            ("down over its end", vec![lunch], 150, resume(150)),
            ("one share has news", vec![lunch, (120, own | market, news)], 125, resume(130)),
            ("ended by hand", vec![lunch, (122, 0, news)], 125, None),
            ("and halted again", vec![lunch, (122, 0, news), (123, market, news)], 135, None),
            ("halted in it", vec![lunch, (122, market, news)], 135, None),
            ("for a moment", vec![lunch, (122, market, news), (124, 0, news)], 125, halt),
            ("halted before", vec![(110, market, news)], 125, None),
            ("and resumed in it", vec![(110, market, news), (124, 0, news)], 125, halt),
        ] {
            let mut state = MarketHalt::default();
            for (time, causes, reason) in actions {
                let action = TradingAction {
                    header: EventHeader::new::<TradingAction>(),
                    symbol: Symbol::BLANK,
                    request: 0,
                    reason,
                    state: 0,
                    phase: 0,
                    reserved: [0; 2],
                };
                state.learn(&action.with_halts(causes), Nanos(time));
            }
            let breaks = std::iter::once(Nanos(120)..Nanos(130));
            assert_eq!(state.next(breaks, Nanos(now)), step, "{case}");
        }
    }
}
