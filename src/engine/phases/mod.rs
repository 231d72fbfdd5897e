//! Trading phases: what moves an instrument from one phase to the next, and what follows from that.
//!
//! - The start of the day moves an instrument to the calendar's current phase, or to continuous
//!   trading if no calendar applies. A halted instrument stays halted. After a day that has ended
//!   with its date, an instrument also keeps every other phase that only an operator ends.
//! - The calendar moves it from pre-open to the opening auction, from both to continuous trading,
//!   from any phase to the closing auction, and from any phase to closed. Halted and closed
//!   instruments stay as they are.
//! - A corridor moves it from continuous trading to the volatility auction, and so does a price
//!   band under version 1 of the rules.
//! - The end of an auction's time moves it from a volatility or reopening auction to continuous
//!   trading.
//! - An operator moves it from any phase to any other. The end of a halt leads to the calendar's
//!   current phase; if that is continuous trading, or if no calendar applies, to the reopening
//!   auction.
//!
//! An auction of the collected orders takes place when continuous trading begins and when the
//! closing auction ends. The start of the closing auction cancels the orders for the opening. With
//! any other change of phase, collected orders stay for the next auction. Closed instruments have
//! no day orders. Timers fire in the order of (deadline, id), those of the calendar before those of
//! instruments. A timer fires with the first command at or after its deadline.

pub(crate) mod calendar;
pub(crate) mod crossing;
pub(crate) mod day;
pub(crate) mod halts;
pub(crate) mod safeguards;

use rialto_protocol::types::command::{DayEnd, PriceBand};
use rialto_protocol::types::event::{CalendarSet, EventHeader, PriceBandSet};
use rialto_protocol::types::{
    CancelReason, Cross, InstrumentId, Nanos, Phase, Refusal, SystemCode, command,
};
use serde::{Deserialize, Serialize};

use crate::administration::Requester;
use crate::administration::definitions::{feed_state, system_message, trading_action};
use crate::events::{EventSink, Route};
use crate::matching::{Auction, BookSide, Section, ladders};
use crate::order_manager::{AUCTION_MS_DEFAULT, Instrument, Trading};
use crate::phases::calendar::{Calendar, GROUPS_MAX, Schedule};
use crate::timers::queue::TimerQueue;
use crate::{Engine, header_of};

/// Calendar, timers and working memory for the phases of all instruments.
#[derive(Debug)]
pub(crate) struct Phases {
    pub(crate) calendar: Calendar,
    /// One timer for each slot of the calendar, then two for each instrument. The first is for its
    /// next indication or, in continuous trading, the next measurement of its price band. The
    /// second is for the end of its auction.
    pub(crate) timers: TimerQueue,
    /// Working memory, reused by every auction.
    pub(crate) auction: Auction,
    /// Whether the feed was told that the day's trading has begun or ended.
    pub(crate) hours: Hours,
    /// After an outage, no timer makes resting orders trade before this time.
    pub(crate) reopening: Nanos,
}

/// Progress of the day's trading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Hours {
    Ahead,
    Open,
    Over,
}

/// Why a book closes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Closing {
    Instrument,
    Break,
    Night,
}

/// The first timer of instruments. Those before it are the calendar's.
const FIRST_OF_INSTRUMENTS: u32 = 16;
const _: () = assert!(FIRST_OF_INSTRUMENTS as usize == GROUPS_MAX);

/// The time between two indications of an auction.
pub(crate) const INDICATION_INTERVAL: Nanos = Nanos::SECOND;

/// The longest auction with a fixed end: one hour.
pub(crate) const AUCTION_MS_MAX: u32 = 3_600_000;

/// The widest price band: 100 % of its middle.
pub(crate) const BAND_BPS_MAX: u16 = 10_000;

/// ITCH's reason code for a pause by a price band.
const PAUSED: [u8; 4] = *b"LUDP";
pub(crate) const NO_REASON: [u8; 4] = [b' '; 4];

impl Phases {
    /// Creates the state for up to this many instruments and resting orders.
    pub(crate) fn new(instruments: u16, orders: u32) -> Self {
        let instruments = u32::from(instruments) + 1;
        Self {
            calendar: Calendar::default(),
            timers: TimerQueue::new(indication(InstrumentId(0)) + 2 * instruments),
            auction: Auction::with_room(orders),
            hours: Hours::Ahead,
            reopening: Nanos::ZERO,
        }
    }
}

/// A move of an instrument to a phase, and who requested it.
#[derive(Clone, Copy)]
pub(crate) struct Move {
    pub(crate) phase: Phase,
    pub(crate) reason: [u8; 4],
    /// Duration of a volatility or reopening auction; 0 = the instrument's default.
    pub(crate) auction_ms: u32,
    pub(crate) requester: Requester,
    /// Whether the closing auction takes place, if the move ends it.
    pub(crate) trades: bool,
    /// The number of the extension that the move begins; 0 = none.
    pub(crate) extensions: u32,
}

impl Move {
    pub(crate) const fn to(phase: Phase, reason: [u8; 4]) -> Self {
        Self {
            phase,
            reason,
            auction_ms: 0,
            requester: Requester::NONE,
            trades: true,
            extensions: 0,
        }
    }
}

impl Engine {
    /// Sets how far from the middle of its price band an instrument may trade, and how long its
    /// auctions last.
    pub(crate) fn set_price_band(
        &mut self,
        band: &PriceBand,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        if band.band_bps > BAND_BPS_MAX || band.auction_ms > AUCTION_MS_MAX {
            return Err(Refusal::Invalid);
        }
        let id = self.manager.instrument(band.symbol).ok_or(Refusal::Unknown)?;
        let trading = self.trading_mut(id);
        trading.band_bps = band.band_bps;
        trading.auction_ms =
            if band.auction_ms == 0 { AUCTION_MS_DEFAULT } else { band.auction_ms };
        if self.manager.rules.has_safeguards() {
            self.instrument_mut(id).set_safeguards(band.safeguards());
        }
        let event = price_band_set(self.instrument_row(id), requester.request);
        self.emit(Route::port(requester.port), &event, out);
        self.start_band(id);
        Ok(())
    }

    /// Sets a group's schedule, which takes effect the next day.
    pub(crate) fn set_calendar(
        &mut self,
        calendar: &command::Calendar,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let schedule = self.phases.calendar.set(calendar)?;
        self.emit(Route::port(requester.port), &calendar_set(&schedule, requester.request), out);
        Ok(())
    }

    /// Handles a timer that is due: the calendar's, an auction's or a price band's.
    pub(crate) fn fire_phase_timer(&mut self, timer: u32, out: &mut dyn EventSink) {
        let Some((id, ends)) = owner(timer) else {
            self.follow_calendar(timer as usize, out);
            return;
        };
        if ends {
            let closes = self.trading_of(id).phase == Phase::ClosingAuction;
            let next = if closes { Phase::Closed } else { Phase::Continuous };
            self.move_to(id, Move::to(next, NO_REASON), out);
        } else if self.trading_of(id).phase == Phase::Continuous {
            self.measure_band(id);
        } else {
            self.indicate(id, out);
            self.phases.timers.arm(timer, self.now.after(INDICATION_INTERVAL));
        }
    }

    /// Starts the day's phases, before the definitions are emitted.
    pub(crate) fn start_phases(&mut self, midnight: Nanos) {
        let now = self.now.since(midnight);
        self.phases.calendar.start_day(now);
        self.phases.hours = Hours::Ahead;
        if self.manager.rules.sessions_continue() {
            self.protect_parked();
        } else {
            self.phases.reopening = Nanos::ZERO;
        }
        for id in self.instrument_ids() {
            self.start_instrument(id);
        }
        for slot in 0..GROUPS_MAX {
            self.arm_calendar(slot, midnight);
        }
    }

    /// Puts an instrument into the current phase of its schedule.
    pub(crate) fn start_instrument(&mut self, id: InstrumentId) {
        let scheduled = self.scheduled(id);
        let row = self.manager.instruments.get_mut(id.0.into()).expect("numbers are dense");
        let before = row.trading.phase;
        let phase =
            if row.retired { Phase::Closed } else { scheduled.unwrap_or(Phase::Continuous) };
        row.start_day(phase, self.manager.rules);
        if std::mem::take(&mut row.controls.keeps_phase) && scheduled.is_none() && !row.retired {
            row.trading.phase = before;
        }
        if std::mem::take(&mut row.controls.reopens) && row.trading.phase == Phase::Continuous {
            row.trading.phase = Phase::ReopeningAuction;
            let end = self.now.after(Nanos::from_millis(row.trading.auction_ms.into()));
            self.end_auction_after(id, end.max(self.phases.reopening));
        }
        if self.trading_of(id).phase.cross().is_some() {
            self.phases.timers.arm(indication(id), self.now.after(INDICATION_INTERVAL));
        }
        self.start_band(id);
    }

    /// Ends the day's phases: cancels or parks all orders, and stops all timers.
    pub(crate) fn end_phases(&mut self, end: &DayEnd, out: &mut dyn EventSink) {
        for id in self.instrument_ids() {
            self.hurry_close(id, out);
            if end.keeps_phases() && self.manager.rules.days_end_at_midnight() {
                self.instrument_mut(id).controls.keeps_phase = self.waits_for_operator(id);
            }
            if self.manager.rules.prices_follow_busts() {
                let row = self.instrument_mut(id);
                row.trade_at(row.controls.prints.close());
            }
            let is_break = self.manager.rules.sessions_continue()
                && (end.is_break() || self.closing_time(id) > Some(self.now));
            self.close_book(id, if is_break { Closing::Break } else { Closing::Night }, out);
            self.phases.timers.disarm(indication(id));
            self.phases.timers.disarm(indication(id) + 1);
        }
        for slot in 0..GROUPS_MAX {
            self.phases.timers.disarm(u32::try_from(slot).expect("a few"));
        }
        self.emit_end_of_market(out);
    }

    /// Whether an operator has stopped continuous trading by other means than a halt, and neither a
    /// schedule nor a timer would resume it.
    fn waits_for_operator(&self, id: InstrumentId) -> bool {
        !matches!(self.trading_of(id).phase, Phase::Continuous | Phase::Halted)
            && self.scheduled(id).is_none()
            && !self.phases.timers.is_armed(indication(id) + 1)
    }

    /// Tells the feed that trading begins, once a day.
    pub(crate) fn emit_start_of_market(&mut self, out: &mut dyn EventSink) {
        if self.phases.hours == Hours::Ahead {
            self.phases.hours = Hours::Open;
            self.emit(Route::FEED, &system_message(SystemCode::StartOfMarket), out);
        }
    }

    /// Tells the feed that trading has ended, once a day and only if it had begun.
    fn emit_end_of_market(&mut self, out: &mut dyn EventSink) {
        if self.phases.hours == Hours::Open {
            self.phases.hours = Hours::Over;
            self.emit(Route::FEED, &system_message(SystemCode::EndOfMarket), out);
        }
    }

    /// Pauses trading because the next fill would be too far from the last price.
    pub(crate) fn pause(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        self.move_to(id, Move::to(Phase::VolatilityAuction, PAUSED), out);
    }

    /// The calendar's current phase for an instrument; `None` if no calendar applies.
    pub(crate) fn scheduled(&self, id: InstrumentId) -> Option<Phase> {
        let row = self.manager.instruments.get(id.0.into()).expect("it exists");
        let slot = self.phases.calendar.slot(row.market_category)?;
        Some(self.phases.calendar.phase(slot))
    }

    /// When the calendar closes an instrument on the open day.
    pub(crate) fn closing_time(&self, id: InstrumentId) -> Option<Nanos> {
        let close = self.phases.calendar.close(self.instrument_row(id).market_category)?;
        Some(self.day?.midnight.after(close))
    }

    fn arm_calendar(&mut self, slot: usize, midnight: Nanos) {
        if let Some(time) = self.phases.calendar.next(slot) {
            let id = u32::try_from(slot).expect("a few");
            self.phases.timers.arm(id, midnight.after(time));
        }
    }

    /// Moves the instruments of a schedule to its next phase.
    fn follow_calendar(&mut self, slot: usize, out: &mut dyn EventSink) {
        let Some(phase) = self.phases.calendar.advance(slot) else { return };
        for number in 1..=self.manager.instruments.len() {
            let row = self.manager.instruments.get(number).expect("numbers are dense");
            let id = row.id;
            let from = row.trading.phase;
            if self.phases.calendar.slot(row.market_category) == Some(slot) && follows(from, phase)
            {
                self.move_by_calendar(id, phase, out);
            }
        }
        let midnight = self.day.as_ref().expect("the calendar moves a day").midnight;
        self.arm_calendar(slot, midnight);
    }

    /// Moves an instrument to another phase, unless its auction must be extended.
    pub(crate) fn move_to(&mut self, id: InstrumentId, mut to: Move, out: &mut dyn EventSink) {
        let is_crossed = || {
            self.books.best_bid(id).is_some_and(|bid| self.books.crosses(id, BookSide::Bids, bid))
        };
        if (self.trading_of(id).phase, to.phase) == (Phase::Closed, Phase::Continuous)
            && is_crossed()
        {
            to.phase = Phase::ReopeningAuction;
        }
        if let Some(phase) = self.extension(id, to.phase) {
            let extensions = self.instrument_row(id).controls.extensions.saturating_add(1);
            to = Move { phase, extensions, auction_ms: 0, ..to };
        }
        self.enter_phase(id, to, out);
    }

    /// Moves an instrument to another phase, with the auction, cancels and messages that follow
    /// from that.
    pub(crate) fn enter_phase(&mut self, id: InstrumentId, to: Move, out: &mut dyn EventSink) {
        let from = self.trading_of(id).phase;
        self.phases.timers.disarm(indication(id));
        self.phases.timers.disarm(indication(id) + 1);
        match (from, to.phase) {
            (Phase::Closed, Phase::Continuous) => self.emit_start_of_market(out),
            (_, Phase::Continuous) => {
                self.emit_start_of_market(out);
                self.uncross(id, from.cross().unwrap_or(Cross::Halt), false, out);
            }
            (Phase::ClosingAuction, Phase::Closed) if to.trades => {
                self.uncross(id, Cross::Closing, true, out);
            }
            // No opening auction follows, so the orders for it are canceled.
            (_, Phase::ClosingAuction) => {
                self.cancel_section(id, Section::Opening, CancelReason::Cross, out);
            }
            _ => {}
        }
        if to.phase == Phase::Closed {
            self.close_book(id, Closing::Instrument, out);
        }
        self.instrument_mut(id).controls.extensions = to.extensions;
        let trading = self.trading_mut(id);
        trading.phase = to.phase;
        let usual = trading.auction_ms;
        let rules = self.manager.rules;
        let row = self.manager.instruments.get(id.0.into()).expect("it exists");
        let event = trading_action(row, rules, to.reason, to.requester.request);
        let is_news = !rules.only_halts_are_told() || event.state != feed_state(from, rules).byte();
        self.emit(Route::port(to.requester.port).and_feed(is_news), &event, out);
        self.cancel_what_waited(id, out);
        self.resume_stops(id);
        self.start_band(id);
        if to.phase.cross().is_some() {
            if rules.only_halts_are_told() {
                self.emit_collar(id, out);
                self.indicate(id, out);
            }
            self.phases.timers.arm(indication(id), self.now.after(INDICATION_INTERVAL));
        }
        if to.extensions > 0
            || matches!(to.phase, Phase::VolatilityAuction | Phase::ReopeningAuction)
        {
            let length = if to.auction_ms == 0 { usual } else { to.auction_ms };
            let end = self.now.after(Nanos::from_millis(length.into()));
            self.end_auction_after(id, end);
        }
        let is_over = |phase| matches!(phase, Phase::Closed | Phase::Halted);
        let rows = self.manager.instruments.rows();
        if to.phase == Phase::Closed && rows.iter().all(|row| is_over(row.trading.phase)) {
            self.emit_end_of_market(out);
        }
    }

    /// Cancels the orders of an instrument. Those that outlive the date stay, or are parked.
    fn close_book(&mut self, id: InstrumentId, closing: Closing, out: &mut dyn EventSink) {
        let mut all = std::mem::take(&mut self.to_cancel);
        all.clear();
        for (section, side) in ladders() {
            let first = all.len();
            all.extend(self.books.orders_of(id, section, side).map(|it| (it.order, it.handle)));
            if section.is_none() {
                all[first..].sort_unstable();
            }
        }
        for &(_, handle) in &all {
            if !self.outlives(handle, closing == Closing::Break) {
                self.cancel_remainder(handle, CancelReason::Closed, out);
            } else if closing != Closing::Instrument {
                self.park(handle, out);
            }
        }
        self.to_cancel = all;
    }

    /// Cancels the resting orders of one section, in the order in which they would trade.
    pub(crate) fn cancel_section(
        &mut self,
        id: InstrumentId,
        section: Section,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        for side in [BookSide::Bids, BookSide::Asks] {
            while let Some(first) = self.books.first_in(id, section, side) {
                self.cancel_remainder(first, reason, out);
            }
        }
    }

    /// Carries out the cancels that were noted while orders were final, if the orders are no longer
    /// final.
    fn cancel_what_waited(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        let mut waited = std::mem::take(&mut self.to_cancel);
        waited.clear();
        for section in [Section::Opening, Section::Closing] {
            for side in [BookSide::Bids, BookSide::Asks] {
                let orders = self.books.orders_in(id, section, side);
                let pending = |handle| self.manager.orders.get(handle).is_cancel_pending();
                let orders = orders.filter(|order| pending(order.handle));
                waited.extend(orders.map(|order| (order.order, order.handle)));
            }
        }
        for &(_, handle) in &waited {
            if !self.is_final(handle) {
                self.cancel_remainder(handle, CancelReason::User, out);
            }
        }
        self.to_cancel = waited;
    }

    pub(crate) fn instrument_ids(&self) -> impl Iterator<Item = InstrumentId> + use<> {
        (1..=u16::try_from(self.manager.instruments.len()).expect("ids are u16")).map(InstrumentId)
    }

    pub(crate) fn instrument_row(&self, id: InstrumentId) -> &Instrument {
        self.manager.instruments.get(id.0.into()).expect("it exists")
    }

    pub(crate) fn instrument_mut(&mut self, id: InstrumentId) -> &mut Instrument {
        self.manager.instruments.get_mut(id.0.into()).expect("it exists")
    }

    pub(crate) fn trading_of(&self, id: InstrumentId) -> &Trading {
        &self.instrument_row(id).trading
    }

    pub(crate) fn trading_mut(&mut self, id: InstrumentId) -> &mut Trading {
        &mut self.instrument_mut(id).trading
    }
}

/// Whether the calendar moves an instrument from one phase to another.
const fn follows(from: Phase, to: Phase) -> bool {
    match to {
        Phase::OpeningAuction => matches!(from, Phase::PreOpen),
        Phase::Continuous => matches!(from, Phase::PreOpen | Phase::OpeningAuction),
        Phase::ClosingAuction => {
            !matches!(from, Phase::Halted | Phase::Closed | Phase::ClosingAuction)
        }
        _ => !matches!(from, Phase::Halted | Phase::Closed),
    }
}

/// The timer of an instrument's next indication. The timer after it is for the end of the auction.
pub(crate) const fn indication(id: InstrumentId) -> u32 {
    FIRST_OF_INSTRUMENTS + 2 * id.0 as u32
}

/// The instrument of a timer, and whether the timer ends an auction; `None` for the calendar's
/// timers.
pub(crate) fn owner(timer: u32) -> Option<(InstrumentId, bool)> {
    let number = timer.checked_sub(indication(InstrumentId(0)))?;
    Some((InstrumentId(u16::try_from(number / 2).expect("ids are u16")), number % 2 == 1))
}

pub(crate) fn price_band_set(row: &Instrument, request: u64) -> PriceBandSet {
    PriceBandSet {
        header: header_of::<PriceBandSet>(row.id),
        request,
        auction_ms: row.trading.auction_ms,
        band_bps: row.trading.band_bps,
        reserved: [0; 10],
    }
    .with_safeguards(row.controls.safeguards)
}

pub(crate) fn calendar_set(schedule: &Schedule, request: u64) -> CalendarSet {
    let &Schedule { group, opening_auction, open, closing_auction, close } = schedule;
    CalendarSet {
        header: EventHeader::new::<CalendarSet>(),
        request,
        opening_auction,
        open,
        closing_auction,
        close,
        group,
        reserved: [0; 47],
    }
}
