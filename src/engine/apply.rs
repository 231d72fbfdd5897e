//! Applies a frame of commands: the engine's main loop, and the dispatch to each command's handler.
//!
//! Orders, replaces and most cancels take the shortcut in [`fast_path`](crate::fast_path). Every
//! other command, and any command before which a timer is due, takes the general path here.

use std::mem;

use rialto_protocol::types::command::{Command, CommandKind, Identity};
use rialto_protocol::types::event::{EventHeader, TimePassed};
use rialto_protocol::types::{
    Cause, FrameHeader, FrameKind, FrameSink, Line, Nanos, RecordError, split_record,
};

use crate::events::{EventSink, FirstError, Route};
use crate::look_ahead::LookAhead;
use crate::order_manager::Guess;
use crate::{ApplyError, CommandError, Engine};

/// The first command of some lines.
struct ParsedCommand<'a> {
    command: Command<'a>,
    /// The command's client order id, if it has one.
    identity: Option<&'a Identity>,
    /// The lines after the command.
    after: &'a [Line],
}

impl Engine {
    /// Applies the next command frame and passes its event frames to `out`: none if the commands
    /// caused no events, several if the events do not fit into one frame.
    ///
    /// # Errors
    /// The sink's error, or [`CommandError`] for a command that cannot be applied. Later events are
    /// lost, so the engine must not be used again: a node stops, and its next start replays the
    /// command log.
    ///
    /// # Panics
    /// If the frame is not the next one, because applying a command twice would move money twice.
    /// If the log's first limits exceed those that the engine was created for. If cash or shares
    /// are not conserved.
    pub fn apply<S: FrameSink>(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        out: &mut S,
    ) -> Result<(), ApplyError<S::Error>> {
        assert_eq!(header.first_sequence, self.next_command, "not the next command frame");
        if header.kind != FrameKind::Normal as u8 {
            // Frames of other kinds serve consensus alone and hold no commands.
            return Ok(());
        }
        self.next_command += u64::from(header.count);

        // The sink borrows the writer's spare buffer until the frame ends.
        let mut out = FirstError::new(out, mem::take(&mut self.events.buffer));
        let cause = Cause { index: header.index, term: header.term, time: header.time };
        self.events.begin_frame(cause);
        let mut look_ahead = (header.count > 1).then(|| LookAhead::new(header.count, payload));
        let mut rest = payload;
        for ordinal in 0..header.count {
            self.sequence = header.first_sequence + u64::from(ordinal);
            self.manager.guess = self.guess(look_ahead.as_mut(), ordinal.into());
            self.events.begin_command(ordinal);
            rest = self.apply_command(rest, header.time, &mut out)?;
        }
        self.counters.commands += u64::from(header.count);
        if !rest.is_empty() {
            return Err(CommandError::Surplus { sequence: self.sequence }.into());
        }
        self.events.end_frame(&mut out);
        self.events.buffer = mem::take(&mut out.buffer);

        // The state hash includes that of the last event frame, so the frame is sealed first.
        self.sample_state(header.first_sequence);
        self.manager.wallet.audit_after(header.count.into());
        // Raised venue limits take effect between two frames.
        if self.sizing.is_due && out.result.is_ok() {
            self.resize();
        }
        out.result.map_err(ApplyError::Sink)
    }

    /// Prefetches data for later commands and returns the guess about the command `ordinal`.
    #[inline(always)]
    fn guess(&self, look_ahead: Option<&mut LookAhead<'_>>, ordinal: usize) -> Guess {
        let guess = look_ahead.map_or_else(Guess::default, |ahead| ahead.guess_for(self, ordinal));
        #[cfg(any(test, feature = "scenarios"))]
        if self.guesses_wildly {
            return Guess::wild(self.sequence);
        }
        guess
    }

    /// Applies the first command of `lines` at the log time `time`, with all that follows from it.
    /// Returns the lines after the command.
    #[inline(always)]
    fn apply_command<'a>(
        &mut self,
        lines: &'a [Line],
        time: Nanos,
        out: &mut dyn EventSink,
    ) -> Result<&'a [Line], CommandError> {
        if time != self.now {
            self.advance_clock(time, out);
        }
        // Timers fire before the command, and only the general path fires them.
        let is_timer_due = self.next_due() <= self.now;
        let fast = if is_timer_due { None } else { self.apply_fast(lines, out) };
        let after = match fast {
            Some(after) => after,
            None => self.apply_general(lines, out)?,
        };
        // Stop orders that the command's trades have triggered enter before the next command.
        if self.conditional.is_busy {
            self.process_conditional_orders(out);
        }
        if self.events.has_full() {
            self.close_full_streams(out);
        }
        Ok(after)
    }

    /// Sets log time to that of a later frame, and emits an event if a new second has begun.
    fn advance_clock(&mut self, time: Nanos, out: &mut dyn EventSink) {
        let is_first = self.now == Nanos::ZERO;
        let second = time.second();
        if second != self.now.second() && !is_first {
            let passed =
                TimePassed { header: EventHeader::new::<TimePassed>(), second, reserved: [0; 16] };
            self.emit(Route::NONE, &passed, out);
        }
        self.now = time;
    }

    /// Applies the first command of `lines`, of whatever kind, after the timers that are due.
    /// Returns the lines after the command.
    fn apply_general<'a>(
        &mut self,
        lines: &'a [Line],
        out: &mut dyn EventSink,
    ) -> Result<&'a [Line], CommandError> {
        let ParsedCommand { command, identity, after } = self.parse_command(lines)?;
        // A new term first postpones the timers that ran out during the outage before it.
        if let Command::TermStart(start) = command
            && start.header.port.is_none()
        {
            self.postpone_graces(start);
            self.end_outage(start.reopening_ms(), out);
        }
        // The extension covers the time before this command, so it precedes the timers too.
        if let Command::Tick(tick) = command {
            self.extend_graces(tick);
        }
        self.fire_due_timers(out);
        self.dispatch(command, identity, out)?;
        Ok(after)
    }

    /// Parses the first command of `lines`. A command of unknown kind or size is an error: skipping
    /// it would give another state than that of the node that wrote the log.
    fn parse_command<'a>(&self, lines: &'a [Line]) -> Result<ParsedCommand<'a>, CommandError> {
        let sequence = self.sequence;
        let unreadable = |why| CommandError::Unreadable { sequence, why };
        let (record, after) = split_record(lines).map_err(unreadable)?;
        let command = Command::parse(record).map_err(unreadable)?;
        let [kind, size, ..] = record[0].0;
        let mut identity = None;
        if CommandKind::from_number(kind).is_none_or(|kind| kind.lines() != size) {
            // The only permitted extra line is a client order id.
            identity = Identity::view(record).filter(|_| self.manager.rules.orders_have_ids());
            if identity.is_none() {
                return Err(unreadable(RecordError::Lines { kind, lines: size }));
            }
        }
        let may_be_first = matches!(command, Command::TermStart(_) | Command::VenueLimits(_));
        if !self.limits_set && !may_be_first {
            return Err(CommandError::BeforeLimits { sequence });
        }
        Ok(ParsedCommand { command, identity, after })
    }

    /// Passes a command to its handler. `identity` is its client order id, if it has one.
    ///
    /// The match has no wildcard, so a new kind of command does not compile without a handler.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn dispatch(
        &mut self,
        command: Command<'_>,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) -> Result<(), CommandError> {
        match command {
            // From brokers.
            Command::NewOrder(c) => self.new_order(c, identity, out),
            Command::Cancel(c) => self.cancel(c, out),
            Command::Replace(c) => self.replace(c, identity, out),
            Command::Modify(c) => self.modify(c, out),
            Command::MassCancel(c) => self.mass_cancel(c, out),
            Command::DisableEntry(c) => self.disable_entry(c, out),
            Command::EnableEntry(c) => self.enable_entry(c, out),
            Command::AccountQuery(c) => self.answer_query(c, out),

            // From gateways, about their sessions.
            Command::PortUp(c) => self.port_up(c, out),
            Command::PortDown(c) => self.port_down(c, out),

            // From the node itself.
            Command::VenueLimits(c) => self.set_limits(c, out),
            Command::TermStart(c) => self.term_start(c, out),
            Command::StateHash(c) => self.compare_state(c, out)?,
            Command::ActivateVersion(c) => self.activate_version(c, out)?,
            // A tick has advanced log time and extended the grace periods already.
            Command::Tick(_) => {}

            // From the programs around the engine, which keep their state in the registry.
            Command::Put(c) => self.put(c, out),

            // From operators, or from the node on their behalf.
            Command::DayStart(c) => self.administer(c, Self::start_day, out),
            Command::DayEnd(c) => self.administer(c, Self::end_day, out),
            Command::CurrencyDefine(c) => self.administer(c, Self::define_currency, out),
            Command::FirmDefine(c) => self.administer(c, Self::define_firm, out),
            Command::PortDefine(c) => self.administer(c, Self::define_port, out),
            Command::AccountOpen(c) => self.administer(c, Self::open_account, out),
            Command::AccountUpdate(c) => self.administer(c, Self::update_account, out),
            Command::Transfer(c) => self.administer(c, Self::transfer, out),
            Command::InstrumentDefine(c) => self.administer(c, Self::define_instrument, out),
            Command::Fee(c) => self.administer(c, Self::set_fee, out),
            Command::RiskLimit(c) => self.administer(c, Self::set_limit, out),
            Command::Calendar(c) => self.administer(c, Self::set_calendar, out),
            Command::PriceBand(c) => self.administer(c, Self::set_price_band, out),
            Command::InstrumentUpdate(c) => self.administer(c, Self::update_instrument, out),
            Command::InstrumentSplit(c) => self.administer(c, Self::split_instrument, out),
            Command::SecretReplace(c) => self.administer(c, Self::replace_secret, out),
            Command::TimeZone(c) => self.administer(c, Self::set_time_zone, out),
            Command::FeeRemove(c) => self.administer(c, Self::remove_fee, out),
            Command::Halt(c) => self.administer(c, Self::halt, out),
            Command::Resume(c) => self.administer(c, Self::resume, out),
            Command::SetPhase(c) => self.administer(c, Self::override_phase, out),
            Command::BustTrade(c) => self.administer(c, Self::bust_trade, out),
            Command::TradeCorrection(c) => self.administer(c, Self::correct_trade, out),
            Command::TickTableDefine(c) => self.administer(c, Self::define_tick_table, out),
            Command::InstrumentName(c) => self.administer(c, Self::name_instrument, out),
            Command::CorporateAction(c) => self.administer(c, Self::announce, out),
            Command::IssueDefine(c) => self.administer(c, Self::define_issue, out),
        }
        Ok(())
    }
}
