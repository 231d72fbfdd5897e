//! Corporate actions and issues: carries out their commands and makes their events.

use rialto_protocol::types::command::{CorporateAction, InstrumentSplit, IssueDefine};
use rialto_protocol::types::event::{ActionNoted, BalanceChanged, IssueDefined, SharesSplit};
use rialto_protocol::types::{
    ActionKind, ActionState, ActionTerms, InstrumentId, Nanos, Refusal, Symbol,
};

use crate::administration::Requester;
use crate::administration::definitions::{Listener, balance_of};
use crate::administration::risk::{limit_set, short_limit_set};
use crate::events::{EventSink, Route};
use crate::order_manager::{Effects, Instrument, Issue, OrderManager};
use crate::{Engine, header_of};

impl Engine {
    fn may_act(&self) -> Result<(), Refusal> {
        if self.manager.rules.has_corporate_actions() { Ok(()) } else { Err(Refusal::Version) }
    }

    pub(crate) fn define_issue(
        &mut self,
        define: &IssueDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_act()?;
        let id = self.manager.define_issue(define)?;
        let event = issue_defined(self.instrument_row(id), requester.request, self.now);
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    pub(crate) fn announce(
        &mut self,
        action: &CorporateAction,
        Requester { port, request }: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_act()?;
        let state = if action.revokes == 1 { ActionState::Revoked } else { ActionState::Waiting };
        let noted = action_noted(self.manager.announce(action, self.last_day.0)?, state, self.now);
        self.emit(Route::port(port), &ActionNoted { request, ..noted }, out);
        Ok(())
    }

    /// Carries out the actions up to `date`, whose day is about to start.
    pub(crate) fn take_due_actions(&mut self, date: u32, out: &mut dyn EventSink) {
        let due: Vec<_> = self.manager.actions().filter(|(_, terms)| terms.date <= date).collect();
        let mut failed = None;
        for &(id, terms) in &due {
            // An instrument's actions keep their order: a dividend and a split must not swap.
            if failed == Some(id) {
                continue;
            }
            let done = self.manager.take_action(id, &terms);
            let state = if done.is_ok() { ActionState::Done } else { ActionState::Failed };
            let reason = done.as_ref().map_or_else(|why| why.byte(), |_| 0);
            let noted = ActionNoted { reason, ..action_noted((id, terms), state, self.now) };
            self.emit(Route::NONE, &noted, out);
            match done {
                Ok(effects) if terms.kind() == Some(ActionKind::Split) => {
                    let split = CorporateAction::new(Symbol::BLANK, terms).split();
                    self.finish_split((id, effects), &split, Requester::NONE, out);
                }
                Ok(effects) => self.emit_effects(id, effects, terms.action, out),
                Err(_) => failed = Some(id),
            }
        }
        if !due.is_empty() {
            // Readers begin at the frame of a day's start, without any definition.
            self.events.break_frame(out);
        }
    }

    /// Splits at once, whatever the date. It pays no fractions, so from version 8 on it refuses a
    /// ratio that can leave any.
    pub(crate) fn split_instrument(
        &mut self,
        split: &InstrumentSplit,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_change()?;
        if self.day.is_some() {
            return Err(Refusal::Day);
        }
        let leaves_fractions = !split.new_shares.is_multiple_of(split.old_shares);
        if leaves_fractions && self.manager.rules.fractions_need_a_payer() {
            return Err(Refusal::Invalid);
        }
        let done = self.manager.split(split, None)?;
        self.finish_split(done, split, requester, out);
        Ok(())
    }

    fn finish_split(
        &mut self,
        (id, effects): (InstrumentId, Effects),
        &InstrumentSplit { new_shares, old_shares, date, .. }: &InstrumentSplit,
        Requester { port, request }: Requester,
        out: &mut dyn EventSink,
    ) {
        // Earlier trades were of shares before the split and can no longer be busted.
        let first = self.events.next_sequence();
        if self.manager.rules.limits_are_of_the_date() {
            self.instrument_mut(id).controls.final_before = first;
        } else {
            self.manager.busts.start_day(first);
        }
        let header = header_of::<SharesSplit>(id);
        let event = SharesSplit { header, request, new_shares, old_shares, date, reserved: [0; 4] };
        self.emit(Route::port(port), &event, out);
        let row = *self.instrument_row(id);
        self.books.set_tick(id, row.tick_size);
        self.emit_effects(id, effects, ActionKind::Split.byte(), out);
        if row.controls.issue.shares != 0 {
            self.emit(Route::NONE, &issue_defined(&row, 0, self.now), out);
        }
    }

    fn emit_effects(
        &mut self,
        id: InstrumentId,
        effects: Effects,
        kind: u8,
        out: &mut dyn EventSink,
    ) {
        self.lapse_parked(id);
        self.emit_instrument(id, Route::NONE, 0, out);
        for limit in effects.limits {
            self.emit(Route::NONE, &limit_set(&self.manager, limit, 0), out);
        }
        for limit in effects.short_limits {
            self.emit(Route::NONE, &short_limit_set(&self.manager, limit, 0), out);
        }
        for (balance, change) in effects.balances {
            let mut event = balance_of(&self.manager, self.manager.wallet.get(balance));
            if !event.currency.is_none() {
                event = event.with_action(kind);
                event.header.instrument = id;
            }
            self.emit(Route::NONE, &BalanceChanged { change, ..event }, out);
        }
    }
}

/// Passes every issue and every waiting action to `listener`.
pub(crate) fn list_actions(manager: &OrderManager, now: Nanos, listener: &mut impl Listener) {
    for row in manager.instruments.rows().iter().filter(|row| row.controls.issue != Issue::NONE) {
        listener.hear(Route::NONE, &issue_defined(row, 0, now));
    }
    for action in manager.actions() {
        listener.hear(Route::NONE, &action_noted(action, ActionState::Waiting, now));
    }
}

fn issue_defined(row: &Instrument, request: u64, now: Nanos) -> IssueDefined {
    let header = header_of::<IssueDefined>(row.id);
    let Issue { shares, account, isin } = row.controls.issue;
    IssueDefined { header, second: now.second(), request, shares, account, isin, reserved: [0; 48] }
}

fn action_noted(
    (id, terms): (InstrumentId, ActionTerms),
    state: ActionState,
    now: Nanos,
) -> ActionNoted {
    let header = header_of::<ActionNoted>(id);
    let second = now.second();
    let state = state.byte();
    ActionNoted { header, second, request: 0, terms, state, reason: 0, reserved: [0; 14] }
}
