//! Makes the logs for the benchmark: on one day, ten thousand accounts trade a hundred instruments
//! through a real engine.

use std::path::Path;

use rialto::engine::{Capacity, CommandFrames, Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::event_store::{LogKind, Options, Writer};
use rialto_harness::commands::At;
use rialto_protocol::types::command::{
    Cancel, CommandHeader, DayEnd, Fee, FirmDefine, NewOrder, PortUp,
};
use rialto_protocol::types::{
    AccountId, Date, Epoch, FRAME_COMMANDS_MAX, Nanos, PortId, Record, RiskScope, Side,
    TimeInForce, UserRefNum,
};
use zerocopy::FromZeros as _;

use crate::error::BenchError;

/// 2026-11-23 14:30 UTC.
const OPENING: Nanos = Nanos(1_795_444_200_000_000_000);
/// The operators' commands have no receive time.
const OPERATOR: At = At(Nanos::ZERO);
const ACCOUNTS: u32 = 10_000;
const INSTRUMENTS: u32 = 100;
const PORTS: u32 = 8;
/// The number of orders for each cancel.
const ORDERS_PER_CANCEL: u32 = 4;
/// The first balances of every account, in the currency and in each instrument that it trades.
const CASH: i64 = 1_000_000_000_000_000;
const SHARES: i64 = 1_000_000_000;
const MIDDLE: u64 = 250_000;

/// Writes both logs of an exchange as it trades.
pub(super) struct Market {
    engine: Engine,
    commands: Writer,
    events: Writer,
    frames: CommandFrames,
    /// Commands in the next frame.
    pending: usize,
    now: Nanos,
    epochs: Vec<Epoch>,
    /// The next number of each port's orders.
    numbers: Vec<u32>,
    random: fastrand::Rng,
    reference: u64,
    /// Orders entered.
    pub(super) orders: u64,
}

impl Market {
    /// An exchange on its first day, with logs below `logs`.
    pub(super) fn open(logs: &Path) -> Result<Self, BenchError> {
        let capacity = Capacity { accounts: ACCOUNTS + 1, ..Capacity::default() };
        let limits = capacity.limits(MEMORY_SEGMENT_BYTES);
        let log = |name, kind| {
            let options = Options::new(kind, MEMORY_SEGMENT_BYTES);
            Ok::<_, BenchError>(Writer::open(&logs.join(name), options)?.0)
        };
        let mut market = Self {
            engine: Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES])),
            commands: log("commands", LogKind::Commands)?,
            events: log("events", LogKind::Events)?,
            frames: CommandFrames::new(),
            pending: 0,
            now: OPENING,
            epochs: Vec::new(),
            numbers: vec![1; PORTS as usize],
            random: fastrand::Rng::with_seed(1),
            reference: 0,
            orders: 0,
        };
        market.push(&limits)?;
        market.define()?;
        market.start_day()?;
        Ok(market)
    }

    /// Events in the log.
    pub(super) fn events(&self) -> u64 {
        self.events.chain().next_sequence - 1
    }

    /// Bytes of both logs.
    pub(super) fn log_bytes(&self) -> u64 {
        self.events.chain().end.0 + self.commands.chain().end.0
    }

    /// Enters an order, and sometimes cancels an earlier one.
    pub(super) fn trade(&mut self) -> Result<(), BenchError> {
        let port = self.random.u32(..PORTS);
        let account = self.random.u32(..ACCOUNTS) + 1;
        let instrument = self.instrument_of(account);
        let side = if self.random.u32(..2) == 0 { Side::Buy } else { Side::Sell };
        // Half of the orders wait in the book, and the others take what waits: so the books stay
        // small, however long the day is.
        let (steps, time_in_force) = match self.random.u32(..20) {
            waiting @ 1..=10 => (-i64::from(waiting), TimeInForce::Day),
            _ => (10, TimeInForce::ImmediateOrCancel),
        };
        let better = if side == Side::Buy { steps } else { -steps };
        let price = MIDDLE.strict_add_signed(better * 100);
        let number = self.numbers[port as usize];
        self.numbers[port as usize] += 1;
        let session = (PortId(port + 1), self.epochs[port as usize]);
        let terms = (100 * (1 + self.random.u32(..9)), &*symbol(instrument), price);
        let order = At(self.now).order(session, number, side, terms);
        let account = AccountId(account);
        let time_in_force = time_in_force.byte();
        self.push(&NewOrder { account, time_in_force, ..order })?;
        self.orders += 1;
        if self.random.u32(..ORDERS_PER_CANCEL) == 0 {
            let earlier = number.saturating_sub(1 + self.random.u32(..1_000)).max(1);
            let cancel = Cancel {
                header: self.header::<Cancel>(port),
                user_ref_num: UserRefNum(earlier),
                ..Cancel::new_zeroed()
            };
            self.push(&cancel)?;
        }
        Ok(())
    }

    /// Ends the day, and closes the logs.
    pub(super) fn finish(mut self) -> Result<(), BenchError> {
        self.push(&DayEnd { header: internal::<DayEnd>(), ..DayEnd::new_zeroed() })?;
        self.seal()
    }

    /// Adds a command to the next frame, and applies the frame if it is full.
    fn push<C: Record>(&mut self, command: &C) -> Result<u64, BenchError> {
        let sequence = self.frames.push(command);
        self.pending += 1;
        if self.pending == FRAME_COMMANDS_MAX {
            self.seal()?;
        }
        Ok(sequence)
    }

    fn seal(&mut self) -> Result<(), BenchError> {
        if self.pending == 0 {
            return Ok(());
        }
        self.pending = 0;
        self.now = self.now.after(Nanos::from_micros(200));
        let (header, payload) = self.frames.seal(self.now);
        self.commands.append(&header, &payload)?;
        self.commands.commit(self.commands.chain().end);
        self.engine.apply(&header, &payload, &mut self.events)?;
        self.events.commit(self.events.chain().end);
        Ok(())
    }

    fn define(&mut self) -> Result<(), BenchError> {
        self.push(&OPERATOR.currency("USD", 6))?;
        self.push(&FirmDefine { open_orders_max: 1 << 19, ..OPERATOR.firm("FIRM") })?;
        for port in 0..PORTS {
            self.push(&OPERATOR.port(&format!("PORT{port:02}"), "FIRM", 0))?;
        }
        for account in 1..=ACCOUNTS + 1 {
            self.push(&OPERATOR.account(account, "FIRM"))?;
        }
        for instrument in 0..INSTRUMENTS {
            self.push(&OPERATOR.instrument(&symbol(instrument), "USD", 1))?;
        }
        self.push(&Fee {
            header: internal::<Fee>(),
            account: AccountId(ACCOUNTS + 1),
            maker_rate: -200,
            taker_rate: 300,
            scope: RiskScope::Venue.byte(),
            ..Fee::new_zeroed()
        })?;
        for account in 1..=ACCOUNTS {
            self.deposit(account, "USD", CASH)?;
            for nth in 0..TRADED {
                let asset = symbol((account + nth * STRIDE) % INSTRUMENTS);
                self.deposit(account, &asset, SHARES)?;
            }
        }
        self.seal()
    }

    fn deposit(&mut self, account: u32, asset: &str, amount: i64) -> Result<(), BenchError> {
        self.reference += 1;
        self.push(&OPERATOR.transfer(self.reference, account, asset, amount))?;
        Ok(())
    }

    fn start_day(&mut self) -> Result<(), BenchError> {
        self.push(&OPERATOR.day(Date::of(self.now)))?;
        for port in 0..PORTS {
            let header = CommandHeader::new::<PortUp>(PortId(port + 1), Epoch::NONE, self.now);
            let epoch = self.push(&PortUp { header, ..PortUp::new_zeroed() })?;
            self.epochs.push(Epoch(epoch));
        }
        self.seal()
    }

    /// Draws one of the instruments that an account trades.
    fn instrument_of(&mut self, account: u32) -> u32 {
        (account + self.random.u32(..TRADED) * STRIDE) % INSTRUMENTS
    }

    fn header<C: Record>(&self, port: u32) -> CommandHeader {
        CommandHeader::new::<C>(PortId(port + 1), self.epochs[port as usize], self.now)
    }
}

/// The number of instruments that an account trades, and the step from one to the next.
const TRADED: u32 = 5;
const STRIDE: u32 = 17;

fn symbol(instrument: u32) -> String {
    format!("SYM{instrument:02}")
}

fn internal<C: Record>() -> CommandHeader {
    CommandHeader::internal::<C>(Nanos::ZERO)
}
