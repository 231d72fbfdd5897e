//! Makes the logs for the benchmark: on one day, ten thousand accounts trade a hundred instruments
//! through a real engine.

use std::path::Path;

use rialto_engine::{Capacity, CommandFrames, Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto_event_store::{LogKind, Options, Writer};
use rialto_protocol::types::command::{
    AccountOpen, Cancel, CommandHeader, CurrencyDefine, DayEnd, DayStart, Fee, FirmDefine,
    InstrumentDefine, NewOrder, PortDefine, PortUp, Transfer,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, CurrencyCode, Date, DisconnectPolicy, Epoch,
    FRAME_COMMANDS_MAX, FirmCode, Nanos, PortId, PortKind, PortName, Price, Quantity, Record,
    RiskScope, Side, Symbol, TimeInForce, UserRefNum,
};
use zerocopy::FromZeros as _;

use crate::ReportError;

/// 2026-11-23 14:30 UTC.
const OPENING: Nanos = Nanos(1_795_444_200_000_000_000);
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
    random: u64,
    reference: u64,
    /// Orders entered.
    pub(super) orders: u64,
}

impl Market {
    /// An exchange on its first day, with logs below `logs`.
    pub(super) fn open(logs: &Path) -> Result<Self, ReportError> {
        let capacity = Capacity { accounts: ACCOUNTS + 1, ..Capacity::default() };
        let limits = capacity.limits(MEMORY_SEGMENT_BYTES);
        let log = |name, kind| {
            let options = Options::new(kind, MEMORY_SEGMENT_BYTES);
            Ok::<_, ReportError>(Writer::open(&logs.join(name), options)?.0)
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
            random: 0x9E37_79B9_7F4A_7C15,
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
    pub(super) fn trade(&mut self) -> Result<(), ReportError> {
        let port = self.below(PORTS);
        let account = self.below(ACCOUNTS) + 1;
        let instrument = self.instrument_of(account);
        let side = if self.below(2) == 0 { Side::Buy } else { Side::Sell };
        // Half of the orders wait in the book, and the others take what waits: so the books stay
        // small, however long the day is.
        let (steps, time_in_force) = match self.below(20) {
            waiting @ 1..=10 => (-i64::from(waiting), TimeInForce::Day),
            _ => (10, TimeInForce::ImmediateOrCancel),
        };
        let better = if side == Side::Buy { steps } else { -steps };
        let price = MIDDLE.strict_add_signed(better * 100);
        let number = self.numbers[port as usize];
        self.numbers[port as usize] += 1;
        let order = NewOrder {
            header: self.header::<NewOrder>(port),
            price: Price(price),
            symbol: symbol(instrument),
            user_ref_num: UserRefNum(number),
            quantity: Quantity(100 * (1 + self.below(9))),
            account: AccountId(account),
            side: side.byte(),
            time_in_force: time_in_force.byte(),
            display: b'Y',
            capacity: b'A',
            intermarket_sweep: b'N',
            cross_type: b'N',
            ..NewOrder::new_zeroed()
        };
        self.push(&order)?;
        self.orders += 1;
        if self.below(ORDERS_PER_CANCEL) == 0 {
            let earlier = number.saturating_sub(1 + self.below(1_000)).max(1);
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
    pub(super) fn finish(mut self) -> Result<(), ReportError> {
        self.push(&DayEnd { header: internal::<DayEnd>(), ..DayEnd::new_zeroed() })?;
        self.seal()
    }

    /// Adds a command to the next frame, and applies the frame if it is full.
    fn push<C: Record>(&mut self, command: &C) -> Result<u64, ReportError> {
        let sequence = self.frames.push(command);
        self.pending += 1;
        if self.pending == FRAME_COMMANDS_MAX {
            self.seal()?;
        }
        Ok(sequence)
    }

    fn seal(&mut self) -> Result<(), ReportError> {
        if self.pending == 0 {
            return Ok(());
        }
        self.pending = 0;
        self.now = self.now.after(Nanos::from_micros(200));
        let (header, payload) = self.frames.seal(self.now);
        self.commands.append(&header, &payload)?;
        self.commands.commit(self.commands.chain().end);
        let applied = self.engine.apply(&header, &payload, &mut self.events);
        applied.map_err(|error| ReportError::Bench { what: error.to_string() })?;
        self.events.commit(self.events.chain().end);
        Ok(())
    }

    fn define(&mut self) -> Result<(), ReportError> {
        let (currency, firm) = (CurrencyCode::new("USD"), FirmCode::new("FIRM"));
        let (currency, firm) = (currency.unwrap_or_default(), firm.unwrap_or_default());
        let header = internal::<CurrencyDefine>();
        let cash_decimals = 6;
        let defined = CurrencyDefine {
            header,
            code: currency,
            cash_decimals,
            ..CurrencyDefine::new_zeroed()
        };
        self.push(&defined)?;
        let header = internal::<FirmDefine>();
        let open_orders_max = 1 << 19;
        let defined =
            FirmDefine { header, code: firm, open_orders_max, ..FirmDefine::new_zeroed() };
        self.push(&defined)?;
        for port in 0..PORTS {
            self.push(&PortDefine {
                header: internal::<PortDefine>(),
                name: PortName::new(&format!("PORT{port:02}")).unwrap_or_default(),
                firm,
                kind: PortKind::OrderEntry.byte(),
                disconnect: DisconnectPolicy::Keep.byte(),
                ..PortDefine::new_zeroed()
            })?;
        }
        for account in 1..=ACCOUNTS + 1 {
            self.push(&AccountOpen {
                header: internal::<AccountOpen>(),
                account: AccountId(account),
                firm,
                status: AccountStatus::Approved.byte(),
                ..AccountOpen::new_zeroed()
            })?;
        }
        for instrument in 0..INSTRUMENTS {
            self.push(&InstrumentDefine {
                header: internal::<InstrumentDefine>(),
                symbol: symbol(instrument),
                currency,
                price_decimals: 4,
                lot_size: 1,
                tick_size: 1,
                ..InstrumentDefine::new_zeroed()
            })?;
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
            self.deposit(account, "USD", AssetKind::Cash, CASH)?;
            for nth in 0..TRADED {
                let asset = symbol((account + nth * STRIDE) % INSTRUMENTS).text();
                self.deposit(account, &asset, AssetKind::Shares, SHARES)?;
            }
        }
        self.seal()
    }

    fn deposit(
        &mut self,
        account: u32,
        asset: &str,
        kind: AssetKind,
        amount: i64,
    ) -> Result<(), ReportError> {
        self.reference += 1;
        self.push(&Transfer {
            header: internal::<Transfer>(),
            reference: self.reference,
            amount,
            asset: Symbol::new(asset).unwrap_or_default(),
            account: AccountId(account),
            asset_kind: kind.byte(),
            ..Transfer::new_zeroed()
        })?;
        Ok(())
    }

    fn start_day(&mut self) -> Result<(), ReportError> {
        let date = Date::of(self.now);
        self.push(&DayStart {
            header: internal::<DayStart>(),
            midnight: date.midnight(),
            date: date.number(),
            session: date.session(1),
            ..DayStart::new_zeroed()
        })?;
        for port in 0..PORTS {
            let header = CommandHeader::new::<PortUp>(PortId(port + 1), Epoch::NONE, self.now);
            let epoch = self.push(&PortUp { header, ..PortUp::new_zeroed() })?;
            self.epochs.push(Epoch(epoch));
        }
        self.seal()
    }

    /// Draws one of the instruments that an account trades.
    fn instrument_of(&mut self, account: u32) -> u32 {
        (account + self.below(TRADED) * STRIDE) % INSTRUMENTS
    }

    fn header<C: Record>(&self, port: u32) -> CommandHeader {
        CommandHeader::new::<C>(PortId(port + 1), self.epochs[port as usize], self.now)
    }

    /// Draws a number below `bound`. Every run has the same numbers.
    fn below(&mut self, bound: u32) -> u32 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        u32::try_from((self.random >> 33) % u64::from(bound)).unwrap_or_default()
    }
}

/// The number of instruments that an account trades, and the step from one to the next.
const TRADED: u32 = 5;
const STRIDE: u32 = 17;

fn symbol(instrument: u32) -> Symbol {
    Symbol::new(&format!("SYM{instrument:02}")).unwrap_or_default()
}

fn internal<C: Record>() -> CommandHeader {
    CommandHeader::internal::<C>(Nanos::ZERO)
}
