//! Operators' halts, resumptions and changes of phase.
//!
//! Since version 4 a halt has a [`HaltCause`], and an instrument trades again when none is left.

use rialto_protocol::types::command::{Halt, Resume, SetPhase};
use rialto_protocol::types::{HaltCause, InstrumentId, Phase, Price, Refusal, Rules, Symbol};

use crate::Engine;
use crate::administration::Requester;
use crate::administration::definitions::trading_action;
use crate::events::{EventSink, Route};
use crate::phases::{AUCTION_MS_MAX, Move, NO_REASON};

impl Engine {
    /// Halts one instrument, or the market.
    pub(crate) fn halt(
        &mut self,
        halt: &Halt,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let to = Move { requester, ..Move::to(Phase::Halted, reason(halt.reason)?) };
        if self.manager.rules.halts_have_causes() {
            return self.switch_halt(halt.symbol, HaltCause::of(halt.symbol, 0), to, out);
        }
        let may_halt = |phase| !matches!(phase, Phase::Halted | Phase::Closed);
        self.move_each(halt.symbol, |_, _, phase| may_halt(phase).then_some(to), out)
    }

    /// Ends the halt of one instrument, or of the market.
    pub(crate) fn resume(
        &mut self,
        resume: &Resume,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let &Resume { symbol, auction_ms, .. } = resume;
        if auction_ms > AUCTION_MS_MAX {
            return Err(Refusal::Invalid);
        }
        let to = Move {
            auction_ms,
            requester,
            ..Move::to(Phase::ReopeningAuction, reason(resume.reason)?)
        };
        self.check_no_overdue_action(symbol)?;
        self.carry_all(out);
        if self.manager.rules.halts_have_causes() {
            resume.price().map_or(Ok(()), |price| self.recentre(symbol, price))?;
            return self.switch_halt(symbol, HaltCause::of(symbol, resume.cause()), to, out);
        }
        let resumed = |engine: &mut Self, id, phase| {
            (phase == Phase::Halted).then(|| Move { phase: engine.phase_after_halt(id), ..to })
        };
        self.move_each(symbol, resumed, out)
    }

    /// A trade would take a pending dividend or split from the holders of the day before. Between
    /// two days a halt may end, because the next start imposes it again if the action fails again.
    fn check_no_overdue_action(&self, symbol: Symbol) -> Result<(), Refusal> {
        let Some((day, id)) = self.day.zip(self.manager.instrument(symbol)) else { return Ok(()) };
        let is_overdue = self.manager.rules.actions_conserve()
            && self.instrument_row(id).controls.halts[HaltCause::Instrument as usize].is_some()
            && self.manager.actions().any(|(of, terms)| of == id && terms.date <= day.date);
        if is_overdue { Err(Refusal::Exists) } else { Ok(()) }
    }

    /// Replaces the last price of an instrument whose own halt is about to end.
    fn recentre(&mut self, symbol: Symbol, price: Price) -> Result<(), Refusal> {
        self.day.ok_or(Refusal::Day)?;
        let row = self.instrument_mut(self.manager.instrument(symbol).ok_or(Refusal::Unknown)?);
        if row.retired || row.controls.halts[HaltCause::Instrument as usize].is_none() {
            return Err(Refusal::Phase);
        }
        if price > Price::MAX || !row.ticks().allows(price) || !row.day.allows(price) {
            return Err(Refusal::Invalid);
        }
        row.trade_at(price);
        row.controls.anchor = price;
        Ok(())
    }

    /// Moves one instrument to a phase, which ends its own halt; or all that are not halted.
    pub(crate) fn override_phase(
        &mut self,
        set: &SetPhase,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let phase = Phase::from_byte(set.phase).ok_or(Refusal::Invalid)?;
        if set.auction_ms > AUCTION_MS_MAX {
            return Err(Refusal::Invalid);
        }
        let to =
            Move { auction_ms: set.auction_ms, requester, ..Move::to(phase, reason(set.reason)?) };
        self.carry_all(out);
        let cause = HaltCause::of(set.symbol, set.cause());
        if phase == Phase::Halted && self.manager.rules.halts_have_causes() {
            return self.switch_halt(set.symbol, cause, to, out);
        }
        self.check_no_overdue_action(set.symbol)?;
        let moved = |engine: &mut Self, id, from| {
            let row = engine.instrument_mut(id);
            let is_held = row.halt_causes().any(|it| [it, cause] != [HaltCause::Instrument; 2]);
            (from != phase && !is_held).then(|| {
                row.controls.halts.fill(None);
                to
            })
        };
        self.move_each(set.symbol, moved, out)
    }

    /// Imposes a halt if `to` is one, and otherwise lifts it.
    fn switch_halt(
        &mut self,
        symbol: Symbol,
        cause: HaltCause,
        to: Move,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let halt = (to.phase == Phase::Halted).then_some(to.reason);
        let knows_breaks = cause == HaltCause::Market && self.manager.rules.halts_replace_breaks();
        // The calendar may not have seen yet that a halt has replaced its break.
        let ends_break = knows_breaks && halt.is_none() && to.reason == Rules::BREAK;
        let to = Move { reason: if ends_break { NO_REASON } else { to.reason }, ..to };
        let changes = |id| {
            let row = self.instrument_row(id);
            !row.retired
                && match row.controls.halts[cause as usize] {
                    Some(Rules::BREAK) if knows_breaks => halt != Some(Rules::BREAK),
                    before => before.is_some() != halt.is_some() && !ends_break,
                }
        };
        if !self.named(symbol)?.any(changes) {
            return Err(Refusal::Phase);
        }
        for id in self.named(symbol)? {
            let is_open = self.day.is_some();
            let resumed = self.phase_after_halt(id);
            let reopens = !is_open && self.manager.rules.sessions_continue();
            let row = self.instrument_mut(id);
            let from = row.trading.phase;
            let shown = row.controls.halt_reason();
            row.controls.reopens |= reopens && shown.is_some();
            row.controls.halts[cause as usize] = halt;
            let phase = match (from, row.controls.halt_reason()) {
                _ if row.retired => Phase::Closed,
                // The end of the market's halt must not open it.
                (Phase::Closed, _) if is_open && cause == HaltCause::Market => from,
                (_, Some(_)) => Phase::Halted,
                (_, None) if is_open => resumed,
                (_, None) => Phase::Closed,
            };
            if row.retired {
                row.trading.phase = phase;
            } else if is_open && phase != from {
                self.move_to(id, Move { phase, ..to }, out);
            } else {
                row.trading.phase = phase;
                let is_news =
                    is_open && phase == Phase::Halted && shown != row.controls.halt_reason();
                let row = self.instrument_row(id);
                let rules = self.manager.rules;
                let event = trading_action(row, rules, to.reason, to.requester.request);
                self.emit(Route::port(to.requester.port).and_feed(is_news), &event, out);
            }
        }
        Ok(())
    }

    fn phase_after_halt(&self, id: InstrumentId) -> Phase {
        let scheduled = self.scheduled(id).filter(|&phase| phase != Phase::Continuous);
        scheduled.unwrap_or(Phase::ReopeningAuction)
    }

    /// The instrument of a symbol, or all for a blank one.
    fn named(&self, symbol: Symbol) -> Result<impl Iterator<Item = InstrumentId> + use<>, Refusal> {
        let is_one = HaltCause::of(symbol, 0) == HaltCause::Instrument;
        let one = is_one.then(|| self.manager.instrument(symbol).ok_or(Refusal::Unknown));
        let (before, count) = one.transpose()?.map_or((0, usize::MAX), |id| (id.0 - 1, 1));
        Ok(self.instrument_ids().skip(before.into()).take(count))
    }

    /// `to` returns the move of a named instrument, or `None` if it stays.
    fn move_each(
        &mut self,
        symbol: Symbol,
        to: impl Fn(&mut Self, InstrumentId, Phase) -> Option<Move>,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.day.ok_or(Refusal::Day)?;
        let mut moved = Err(Refusal::Phase);
        for id in self.named(symbol)? {
            if !self.instrument_row(id).retired
                && let Some(to) = to(self, id, self.trading_of(id).phase)
            {
                self.move_to(id, to, out);
                moved = Ok(());
            }
        }
        moved
    }
}

/// Checks a reason code for the feed: printable characters, blank if none is given.
fn reason(given: [u8; 4]) -> Result<[u8; 4], Refusal> {
    if given == [0; 4] {
        return Ok(NO_REASON);
    }
    let printable = given.iter().all(|byte| (b' '..=b'~').contains(byte));
    if printable { Ok(given) } else { Err(Refusal::Invalid) }
}
