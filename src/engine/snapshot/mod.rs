//! Snapshots: the state of the engine, as bytes.
//!
//! A snapshot is taken between two command frames. An engine restored from it continues like the
//! original: the same commands give the same events, byte for byte.
//!
//! The bytes are canonical: they do not depend on where data lies in memory, which handles are free
//! or how an index is keyed. So equal states have equal bytes on every machine, whether they result
//! from commands alone or from an older snapshot and the commands since. The full-state hash is the
//! hash of these bytes.
//!
//! After the format number and the venue's first limits (since format 10 also the raised ones, if
//! any) follow these parts:
//!
//! - Engine: version of the rules, day, log time, sequence, samples of the state hash; since format
//!   8 the time zone.
//! - Definitions: currencies; firms with disabled entry and fees; accounts with their last orders;
//!   instruments with phase and prices, since format 8 also with their retirement and last split;
//!   ports with session, requests, user reference numbers and message rates.
//! - Wallet: balances, with the amounts held and the day's activity of each; supplies.
//! - Firms' activity: the day's activity of all accounts of each firm together.
//! - Limits: the risk limits that are set.
//! - Fees and references: the account that fees go to; the references of transfers, before format
//!   9 those of two days.
//! - Busts: the prints of the day that were busted or replaced by a correction.
//! - Client order ids, since format 8; since format 10 with their places in the windows.
//! - Suspensions, since format 9: the defined status of each account, and whether compliance has
//!   suspended it.
//! - Listings, since format 9: the tick tables; the listing rules, reference price of the day and
//!   long name of each instrument.
//! - Since format 11: the instruments that reopen by auction, the account of a replay, and the
//!   earlier trades that busts have named.
//! - Since format 13: the decimals of the feed, and the numbers that carried orders have taken.
//! - Since format 14: the new listings, and the instruments that keep their phase.
//! - Events: the end of the event log; number and position of the last event of each port's and
//!   firm's stream; the number of the feed's last message.
//! - Timers: calendar, phases, grace periods of ports.
//! - Registry, since format 9: rows, unfinished values, and the latest requests.
//! - Since format 13: the ports whose last login keeps its orders.
//! - Since format 14: the ports whose last login has asked for a longer grace period.
//! - Books: the orders by instrument, section and side, in the order in which they would trade.
//! - Conditions, since format 10: those of open orders, parked orders, and waiting logins. Since
//!   format 12 the limit of a stop-market order is the price at which it rests.
//!
//! Counters for monitoring, such as [`EngineCounters`](super::EngineCounters), are not included.
//!
//! Reading checks everything that other parts rely on, and that the restored engine would write the
//! same bytes. So damaged or forged bytes are an error; they never cause a panic or a state that
//! commands could not have led to.

mod orders;

use rialto_protocol::types::command::VenueLimits;
use rialto_protocol::types::{
    Date, FrameChain, Phase, PortId, PortKind, Rules, STORED_NUMBER_LIMIT, STORED_TIME_LIMIT,
    SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};
use twox_hash::XxHash3_64;

use crate::administration::venue_limits::raises;
use crate::phases::{AUCTION_MS_MAX, BAND_BPS_MAX, Phases, owner};
use crate::state_hash::Samples;
use crate::timers::Deadlines;
use crate::{Capacity, Day, Engine, IndexSeed, VERSION_MAX};

/// The newest format, which an engine writes under the newest version of its rules. A version that
/// changes the content of snapshots raises it: see `Rules::snapshot_format`.
pub const SNAPSHOT_FORMAT: u16 = 14;

/// The oldest format that can be read.
const SNAPSHOT_FORMAT_MIN: u16 = 7;

impl Engine {
    /// The state after the last command frame, as bytes.
    ///
    /// ```
    /// # mod rialto {
    /// #     pub use rialto_engine as engine;
    /// #     pub use rialto_protocol::types;
    /// # }
    /// # use rialto::engine::{Capacity, CommandFrames, Engine, FrameList, IndexSeed};
    /// # use rialto::types::Nanos;
    /// # let limits = Capacity::SMALL.limits(1 << 20);
    /// # let mut commands = CommandFrames::new();
    /// # commands.push(&limits);
    /// let mut engine = Engine::new(&limits, IndexSeed::new([1; 16]));
    /// # let (header, payload) = commands.seal(Nanos::SECOND);
    /// # engine.apply(&header, &payload, &mut FrameList::default()).unwrap();
    /// // ... commands, and then
    /// let bytes = engine.snapshot();
    /// let twin = Engine::from_snapshot(&bytes, &limits, IndexSeed::new([2; 16]))?;
    /// assert_eq!(twin.full_state_hash(), engine.full_state_hash());
    /// # Ok::<(), rialto::types::SnapshotError>(())
    /// ```
    ///
    /// # Panics
    /// If the last call of [`Engine::apply`] failed: such an engine must not be used any more. If
    /// cash or shares are not conserved.
    #[must_use]
    pub fn snapshot(&self) -> Vec<u8> {
        assert!(self.manager.wallet.is_conserved(), "balances are not conserved");
        let mut out = SnapshotWriter::default();
        self.write_all_but_orders(&mut out);
        orders::write(&self.manager, &self.books, &self.deadlines, &mut out);
        if out.format() >= 10 {
            self.conditional.write(&mut out);
        }
        out.finish()
    }

    fn write_all_but_orders(&self, out: &mut SnapshotWriter<'_>) {
        let Self {
            manager,
            // These two contain nothing but orders.
            books: _,
            conditional: _,
            events,
            deadlines,
            phases,
            limits,
            sizing,
            limits_set,
            day,
            time_zone,
            last_day,
            // For monitoring only.
            counters: _,
            fast_path_commands: _,
            searches: _,
            next_command,
            // Belongs to the command being applied.
            sequence: _,
            now,
            registry,
            samples,
            // Working memory.
            to_cancel: _,
            // For tests only.
            #[cfg(any(test, feature = "scenarios"))]
                guesses_wildly: _,
        } = self;
        let version = self.version();
        let format = manager.rules.snapshot_format();
        out.set_format(format);
        out.put(&format);
        out.put(&(sizing.founded, limits.event_segment_bytes));
        if format >= 10 {
            out.put(&Some(Capacity::from(limits)).filter(|raised| *raised != sizing.founded));
        }
        out.put(&(limits_set, version, day, last_day, next_command, now));
        if format >= 8 {
            out.put(time_zone.as_slice());
        }
        out.put(samples);
        manager.write(out);
        events.write(manager, out);
        phases.write(out);
        deadlines.write(out);
        if format >= 9 {
            registry.write(out);
        }
        if format >= 13 {
            let keeping = manager.ports.rows().iter().filter(|port| port.login_keeps_orders);
            out.put(&keeping.map(|port| port.id).collect::<Vec<_>>());
        }
        if format >= 14 {
            let waiting = manager.ports.rows().iter().filter(|port| port.extra_grace_s != 0);
            out.put(&waiting.map(|port| (port.id, port.extra_grace_s)).collect::<Vec<_>>());
        }
    }

    /// Restores an engine from a snapshot. `limits` are the venue's limits from the command log.
    /// `seed` keys the engine's hash indexes; no outcome depends on it.
    ///
    /// # Errors
    /// [`SnapshotError`] if the bytes are no snapshot, or if its format or the venue's limits are
    /// others.
    pub fn from_snapshot(
        bytes: &[u8],
        limits: &VenueLimits,
        seed: IndexSeed,
    ) -> Result<Self, SnapshotError> {
        // A large engine takes long to make, so this is checked first.
        check_venue(&mut SnapshotReader::new(bytes), limits)?;
        Self::new(limits, seed).restored(bytes)
    }

    /// Restores the state of a snapshot into this engine, which is new. The engine can be made
    /// while the snapshot is read from its file.
    ///
    /// # Errors
    /// As [`Engine::from_snapshot`].
    pub fn restored(self, bytes: &[u8]) -> Result<Self, SnapshotError> {
        let mut engine = self;
        let [before, rest] = engine.read_snapshot(bytes)?;
        engine.check_streams()?;
        let mut again = SnapshotWriter::comparing(before);
        engine.write_all_but_orders(&mut again);
        let is_canonical = again.is_as_expected() && rest.is_empty();
        consistent(is_canonical, "it is not in canonical form")?;
        Ok(engine)
    }

    /// Reads a snapshot into this engine, which is new. Returns the bytes before and after the
    /// orders.
    pub(super) fn read_snapshot<'a>(
        &mut self,
        bytes: &'a [u8],
    ) -> Result<[&'a [u8]; 2], SnapshotError> {
        let mut input = SnapshotReader::new(bytes);
        let segment_bytes = self.limits.event_segment_bytes;
        check_venue(&mut input, &self.sizing.founded.limits(segment_bytes))?;
        let raised: Option<Capacity> = if input.format() >= 10 { input.take()? } else { None };
        if let Some(raised) = raised.filter(|raised| *raised != self.capacity()) {
            consistent(raised.is_possible(), "a limit of the venue is out of range")?;
            let raised = raised.limits(segment_bytes);
            consistent(raises(&raised, &self.limits), "the capacity was lowered")?;
            *self = self.sized_for(&raised);
        }
        self.restore_all_but_orders(&mut input)?;
        let (before, _) = bytes.split_at(bytes.len() - input.rest().len());
        orders::read(self, &mut input)?;
        Ok([before, input.rest()])
    }

    /// The limits with which the log of a snapshot's venue begins.
    ///
    /// # Errors
    /// [`SnapshotError`] if the bytes are no snapshot, have an unsupported format, or state limits
    /// that no venue can have.
    pub fn limits_of_snapshot(bytes: &[u8]) -> Result<VenueLimits, SnapshotError> {
        let mut input = SnapshotReader::new(bytes);
        let (capacity, event_segment_bytes) = read_venue(&mut input)?;
        Ok(capacity.limits(event_segment_bytes))
    }

    /// The hash of [`Engine::snapshot`], which covers the whole state. It costs as much as a
    /// snapshot; [`Engine::state_hash`] is the cheap hash for frequent comparisons.
    #[must_use]
    pub fn full_state_hash(&self) -> u64 {
        full_state_hash(&self.snapshot())
    }

    /// Reads everything between the limits and the orders into a new engine.
    fn restore_all_but_orders(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let version: u32;
        (self.limits_set, version, self.day, self.last_day, self.next_command, self.now) =
            input.take()?;
        consistent((1..=VERSION_MAX).contains(&version), "unknown version of the rules")?;
        self.manager.rules = Rules::of(version);
        let format = self.manager.rules.snapshot_format();
        consistent(format == input.format(), "the version of the rules has another format")?;
        if format >= 8 {
            let name = input.take::<&[u8]>()?.try_into().ok();
            let printable = |name: &[u8; _]| name.iter().all(|byte| (b' '..=b'~').contains(byte));
            let name = name.filter(printable);
            self.time_zone =
                name.ok_or(SnapshotError::Contradiction("invalid name of the time zone"))?;
        }
        consistent(
            (1..STORED_NUMBER_LIMIT).contains(&self.next_command),
            "invalid sequence of the next command",
        )?;
        consistent(self.now < STORED_TIME_LIMIT, "the log time is out of range")?;
        self.sequence = self.next_command - 1;
        self.samples = input.take::<Samples>()?;
        consistent(
            self.samples.are_sound(self.sequence),
            "samples of the state hash are out of order",
        )?;
        self.manager.read(input)?;
        self.manager.check_sessions(self.next_command, self.day.is_some())?;
        self.check_day()?;
        for row in self.manager.instruments.rows() {
            self.books.open(row.tick_size);
        }
        self.events.read(&mut self.manager, self.now, input)?;
        self.manager.busts.check_before(self.events.next_sequence())?;
        self.read_timers(input)?;
        if format >= 9 {
            self.registry.read(input, self.next_command)?;
        }
        if format >= 13 {
            for id in input.take::<Vec<PortId>>()? {
                let unknown = SnapshotError::Contradiction("a login of an unknown port");
                self.manager.ports.get_mut(id.0).ok_or(unknown)?.login_keeps_orders = true;
            }
        }
        if format >= 14 {
            for (id, seconds) in input.take::<Vec<(PortId, u8)>>()? {
                let unknown = SnapshotError::Contradiction("a login of an unknown port");
                self.manager.ports.get_mut(id.0).ok_or(unknown)?.extra_grace_s = seconds;
            }
        }
        Ok(())
    }

    /// Checks that the streams of open ports are not full.
    fn check_streams(&self) -> Result<(), SnapshotError> {
        let rows = self.manager.ports.rows();
        let sound = rows.iter().all(|port| {
            let is_closed = !port.is_up() && port.open_orders == 0;
            is_closed || self.has_numbers(port)
        });
        consistent(sound, "a port is open although its stream is full")
    }

    fn check_day(&self) -> Result<(), SnapshotError> {
        let sound = self.day.is_none_or(|Day { date, midnight, session: _ }| {
            Date::from_number(date).is_some() && midnight <= self.now && self.last_day.0 == date
        });
        consistent(sound, "invalid trading day")?;
        let rows = self.manager.instruments.rows();
        let rules = rows.iter().all(|row| {
            let trading = &row.trading;
            let trades = !matches!(trading.phase, Phase::Closed | Phase::Halted);
            trading.band_bps <= BAND_BPS_MAX
                && trading.auction_ms <= AUCTION_MS_MAX
                && !(row.retired && trades && self.day.is_some())
        });
        consistent(rules, "invalid trading rules of an instrument")
    }

    /// Reads the timers and checks that each has a purpose.
    fn read_timers(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.phases.read(input)?;
        for timer in 0..=self.phases.timers.max() {
            let sound = !self.phases.timers.is_armed(timer) || self.may_fire(timer);
            consistent(sound, "a timer without a purpose")?;
        }
        self.deadlines.read(input)?;
        for number in 0..=self.deadlines.grace.max() {
            let port = self.manager.ports.get(number);
            let absent =
                port.is_some_and(|port| port.kind == PortKind::OrderEntry && !port.is_up());
            consistent(
                absent || !self.deadlines.grace.is_armed(number),
                "a grace period without a lost session",
            )?;
        }
        Ok(())
    }

    /// Whether a timer of the phases has a purpose.
    fn may_fire(&self, timer: u32) -> bool {
        let Some((id, ends)) = owner(timer) else {
            return self.day.is_some() && self.phases.calendar.next(timer as usize).is_some();
        };
        let row = self.manager.instruments.get(id.0.into());
        let phase = row.map(|row| row.trading.phase).filter(|_| self.day.is_some());
        if ends && !self.manager.rules.has_safeguards() {
            matches!(phase, Some(Phase::VolatilityAuction | Phase::ReopeningAuction))
        } else if !ends && phase == Some(Phase::Continuous) {
            let has_band = row.is_some_and(|row| row.trading.band_bps != 0);
            has_band && self.manager.rules.band_is_a_limit()
        } else {
            phase.is_some_and(|phase| phase.cross().is_some())
        }
    }
}

/// Reads the beginning of a snapshot, and checks that it belongs to a venue with these limits.
fn check_venue(input: &mut SnapshotReader<'_>, limits: &VenueLimits) -> Result<(), SnapshotError> {
    let is_ours = read_venue(input)? == (Capacity::from(limits), limits.event_segment_bytes);
    if is_ours { Ok(()) } else { Err(SnapshotError::Limits) }
}

/// Reads the format number, and returns the capacity and the event log's segment size after it.
fn read_venue(input: &mut SnapshotReader<'_>) -> Result<(Capacity, u64), SnapshotError> {
    let format = input.take()?;
    if !(SNAPSHOT_FORMAT_MIN..=SNAPSHOT_FORMAT).contains(&format) {
        return Err(SnapshotError::Format(format));
    }
    input.set_format(format);
    let (capacity, segment_bytes): (Capacity, u64) = input.take()?;
    // Once the log lacks its first command, an engine is made for these limits.
    let is_possible = capacity.is_possible() && FrameChain::empty(segment_bytes).is_possible();
    consistent(is_possible, "a limit of the venue is out of range")?;
    Ok((capacity, segment_bytes))
}

/// The hash of a snapshot's bytes.
#[must_use]
pub fn full_state_hash(snapshot: &[u8]) -> u64 {
    XxHash3_64::oneshot(snapshot)
}

impl Phases {
    fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { calendar, timers, auction: _, hours, reopening } = self;
        out.put(calendar);
        out.put(hours);
        if out.format() >= 10 {
            out.put(reopening);
        }
        timers.write(out);
    }

    fn read(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.calendar = input.take()?;
        consistent(self.calendar.is_sound(), "invalid calendar")?;
        self.hours = input.take()?;
        if input.format() >= 10 {
            self.reopening = input.take()?;
        }
        self.timers.read(input)
    }
}

impl Deadlines {
    fn write(&self, out: &mut SnapshotWriter<'_>) {
        // The expiries of orders are written with the orders.
        let Self { grace, expiry: _ } = self;
        grace.write(out);
    }

    fn read(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.grace.read(input)
    }
}
