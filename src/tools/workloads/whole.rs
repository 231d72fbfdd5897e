//! The whole engine in the bench: accounts, wallets, checks, matching and events.
//!
//! There are 1,000 firms with two ports and ten accounts each. The owner of each order is drawn
//! uniformly from them, so that no wallet or port is used more than others. All limits, fees and
//! self-match prevention apply ([`rules`](super::rules)). Commands are divided into frames
//! beforehand. An order is identified by port and user reference number.

use std::convert::Infallible;
use std::iter;

use rialto_engine::{Capacity, CommandFrames, Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto_protocol::types::command::{
    AccountOpen, CommandHeader, CurrencyDefine, DayStart, FirmDefine, InstrumentDefine, PortDefine,
    PortUp, TermStart, Transfer, VenueLimits,
};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, CurrencyCode, Date, DisconnectPolicy, Epoch,
    FRAME_COMMANDS_MAX, FRAME_PAYLOAD_LINES_MAX, FirmCode, FrameChain, FrameHeader, FrameSink,
    LINE_BYTES, Line, Liquidity, Nanos, PortId, PortKind, PortName, Position, Record, SelfMatchKey,
    Symbol, split_record,
};
use zerocopy::{FromZeros, IntoBytes};

use super::orders::Orders;
use super::rules::Rules;
use super::{Flow, TICK, Terms, Trade, TradeHash, Workload};

/// Sealed frames, in order.
pub type Frames = Vec<(FrameHeader, Vec<Line>)>;

/// A command log in three parts: the market with its day and sessions, the prefill, and the timed
/// commands.
#[derive(Debug)]
pub struct Log {
    capacity: Capacity,
    opening: Frames,
    prefill: Frames,
    /// The timed commands.
    pub timed: Frames,
    /// Order numbers of the workload, by port and user reference number.
    numbers: Vec<Vec<u32>>,
}

/// Writes events one after another, as the log does, into memory that is larger than any cache.
#[derive(Debug)]
pub struct Appender {
    memory: Vec<Line>,
    end: usize,
}

/// Reads the fills from the events.
struct FillReader<'a> {
    numbers: &'a [Vec<u32>],
    /// The resting order of a fill, until the event of the incoming order is read.
    resting: Option<u32>,
    hash: TradeHash,
}

/// The number of firms, ports and accounts. The owner of each order is drawn uniformly from them.
#[derive(Clone, Copy, Debug)]
pub struct Crowd {
    /// Firms, at most 1,000.
    pub firms: u32,
    /// Ports, a multiple of the firms.
    pub ports: u32,
    /// Accounts, a multiple of the firms.
    pub accounts: u32,
}

impl Crowd {
    /// The crowd of a full run.
    pub const FULL: Self = Self { firms: 1_000, ports: 2_000, accounts: 10_000 };

    /// The maximum number of open orders of a firm: twice its average share, which random draws do
    /// not reach.
    const fn firm_orders_max(self, workload: &Workload) -> u32 {
        2 * workload.resting_max / self.firms + 100
    }
}

/// The balances of each account, larger than it can ever need.
const CASH: i64 = 10_000_000_000_000;
const SHARES: i64 = 100_000_000;
/// Limits that are checked and never reached.
const OPEN_ORDERS_MAX: u32 = 1_000_000;
const MESSAGE_RATE_MAX: u32 = 1_000_000;
/// Log time at which the market is defined.
pub const OPENING: Nanos = Nanos::from_secs(1_772_461_800);
/// Time in the log between two commands: 1 us, for a million commands per second.
const COMMAND_INTERVAL: Nanos = Nanos::from_micros(1);
const APPENDER_LINES: usize = 1 << 20;

impl Log {
    /// Makes a log with at most `batch` commands in a frame.
    ///
    /// # Panics
    /// If no engine can be made for this crowd.
    #[must_use]
    pub fn new(workload: &Workload, crowd: Crowd, batch: usize) -> Self {
        Self::with_rules(workload, crowd, batch, Rules::All)
    }

    /// Makes a log of a venue that has only some of the rules.
    #[must_use]
    pub fn with_rules(workload: &Workload, crowd: Crowd, batch: usize, rules: Rules) -> Self {
        let market = (MarketWriter::new(crowd, batch), crowd.firm_orders_max(workload));
        let orders = (Orders::without_repeats(crowd), iter::repeat(Terms::default()));
        Self::write(workload, market, orders, |writer| writer.rules(rules, &[]))
    }

    /// Makes the log of a flow, with at most `batch` commands in a frame.
    #[must_use]
    pub fn of_flow(flow: &Flow, crowd: Crowd, batch: usize) -> Self {
        let workload = &flow.workload;
        // A firm may use eight client order ids for each order that it may have open.
        let firm_orders_max =
            crowd.firm_orders_max(workload).max(workload.numbers / crowd.firms / 4);
        let market = (MarketWriter::new(crowd, batch), firm_orders_max);
        let owners = if flow.is_recorded { Orders::new } else { Orders::without_repeats };
        let orders = (owners(crowd), flow.terms.iter().copied());
        Self::write(workload, market, orders, |writer| writer.rules_of(flow))
    }

    fn write(
        workload: &Workload,
        (mut writer, firm_orders_max): (MarketWriter, u32),
        (mut orders, mut terms): (Orders, impl Iterator<Item = Terms>),
        define_rules: impl FnOnce(&mut MarketWriter),
    ) -> Self {
        let crowd = writer.crowd;
        let instruments = workload.instruments;
        let capacity = Capacity {
            orders: crowd.firms * firm_orders_max,
            // Includes the balances of the account that receives the fees.
            balances: crowd.accounts * (u32::from(instruments) + 1) + 1,
            currencies: 1,
            firms: u16::try_from(crowd.firms).expect("a thousand"),
            ports: crowd.ports,
            accounts: crowd.accounts + 1,
            instruments,
        };
        writer.market(&capacity, firm_orders_max);
        define_rules(&mut writer);
        let epochs = writer.sessions();
        let opening = writer.take();
        let (prefill, timed) = workload.operations.split_at(workload.prefilled);
        let [prefill, timed] = [prefill, timed].map(|operations| {
            for (operation, terms) in operations.iter().zip(&mut terms) {
                orders.write((operation, terms), &epochs, &mut writer);
            }
            writer.take()
        });
        Self { capacity, opening, prefill, timed, numbers: orders.numbers }
    }

    /// All frames, for an event store whose segments have [`MEMORY_SEGMENT_BYTES`].
    pub fn frames(&self) -> impl Iterator<Item = &(FrameHeader, Vec<Line>)> {
        self.opening.iter().chain(&self.prefill).chain(&self.timed)
    }

    /// Number of these frames before the timed part.
    #[must_use]
    pub fn filled_frames(&self) -> usize {
        self.opening.len() + self.prefill.len()
    }

    /// The venue's limits.
    #[must_use]
    pub fn limits(&self) -> VenueLimits {
        self.capacity.limits(MEMORY_SEGMENT_BYTES)
    }

    /// An engine that has executed all frames before the timed part.
    pub fn engine<S: FrameSink<Error = Infallible>>(&self, sink: &mut S) -> Engine {
        let mut engine = Engine::new(&self.limits(), IndexSeed::new([7; IndexSeed::BYTES]));
        for frames in [&self.opening, &self.prefill] {
            apply(&mut engine, frames, sink);
        }
        engine
    }

    /// The hash of the fills that the events of an engine report.
    #[must_use]
    pub fn trade_hash(&self) -> TradeHash {
        let hash = TradeHash::default();
        let mut reader = FillReader { numbers: &self.numbers, resting: None, hash };
        let mut engine = self.engine(&mut reader);
        apply(&mut engine, &self.timed, &mut reader);
        reader.hash
    }
}

/// Lets an engine execute frames.
///
/// # Panics
/// If the frames are not the next ones of the engine's log.
pub fn apply<S: FrameSink<Error = Infallible>>(
    engine: &mut Engine,
    frames: &[(FrameHeader, Vec<Line>)],
    sink: &mut S,
) {
    for (header, payload) in frames {
        engine.apply(header, payload, sink).expect("valid commands, and a sink without errors");
    }
}

/// Writes the commands of a market, divided into frames.
#[derive(Debug)]
pub struct MarketWriter {
    pub(super) crowd: Crowd,
    batch: usize,
    pending: usize,
    pub(super) now: Nanos,
    frames: CommandFrames,
    sealed: Frames,
}

impl MarketWriter {
    /// Without commands yet; a frame gets at most `batch` commands.
    #[must_use]
    pub fn new(crowd: Crowd, batch: usize) -> Self {
        let frames = CommandFrames::new();
        Self { crowd, batch, pending: 0, now: OPENING, frames, sealed: Frames::new() }
    }

    /// Adds a command, and returns its sequence.
    pub fn push<C: Record>(&mut self, command: &C) -> u64 {
        self.push_lines(command.lines())
    }

    pub(super) fn push_lines(&mut self, command: &[Line]) -> u64 {
        if self.pending == self.batch.min(FRAME_COMMANDS_MAX) {
            self.seal();
        }
        self.now = self.now.after(COMMAND_INTERVAL);
        self.pending += 1;
        self.frames.push_lines(command)
    }

    fn seal(&mut self) {
        self.sealed.push(self.frames.seal(self.now));
        self.pending = 0;
    }

    /// Removes and returns all frames so far.
    pub fn take(&mut self) -> Frames {
        self.seal();
        std::mem::take(&mut self.sealed)
    }

    /// Defines firms, accounts with balances, ports and instruments.
    pub fn market(&mut self, capacity: &Capacity, firm_orders_max: u32) {
        let Crowd { firms, ports, accounts } = self.crowd;
        let currency = CurrencyCode::new("USD").expect("three letters");
        self.push(&TermStart {
            header: CommandHeader::internal::<TermStart>(OPENING),
            term: 1,
            node: 1,
            ..TermStart::new_zeroed()
        });
        self.push(&capacity.limits(MEMORY_SEGMENT_BYTES));
        self.push(&CurrencyDefine {
            header: CommandHeader::internal::<CurrencyDefine>(OPENING),
            code: currency,
            cash_decimals: 4,
            ..CurrencyDefine::new_zeroed()
        });
        for firm in 0..firms {
            self.push(&FirmDefine {
                header: CommandHeader::internal::<FirmDefine>(OPENING),
                code: firm_code(firm),
                self_match_key: SelfMatchKey::Group.byte(),
                open_orders_max: firm_orders_max,
                ..FirmDefine::new_zeroed()
            });
        }
        for account in 0..accounts {
            self.push(&AccountOpen {
                header: CommandHeader::internal::<AccountOpen>(OPENING),
                account: AccountId(account + 1),
                firm: firm_code(account % firms),
                status: AccountStatus::Approved.byte(),
                ..AccountOpen::new_zeroed()
            });
        }
        for port in 0..ports {
            self.push(&PortDefine {
                header: CommandHeader::internal::<PortDefine>(OPENING),
                name: PortName::new(&format!("P{port:05}")).expect("six characters"),
                firm: firm_code(port % firms),
                kind: PortKind::OrderEntry.byte(),
                disconnect: DisconnectPolicy::Keep.byte(),
                default_account: AccountId(port % firms + 1),
                message_rate_max: MESSAGE_RATE_MAX,
                open_orders_max: OPEN_ORDERS_MAX,
                ..PortDefine::new_zeroed()
            });
        }
        for instrument in 1..=capacity.instruments {
            self.push(&InstrumentDefine {
                header: CommandHeader::internal::<InstrumentDefine>(OPENING),
                symbol: symbol(instrument),
                currency,
                lot_size: 100,
                tick_size: TICK,
                price_decimals: 4,
                ..InstrumentDefine::new_zeroed()
            });
        }
        let cash = (Symbol::new("USD").expect("three letters"), AssetKind::Cash, CASH);
        let shares = |instrument| (symbol(instrument), AssetKind::Shares, SHARES);
        let assets: Vec<_> =
            [cash].into_iter().chain((1..=capacity.instruments).map(shares)).collect();
        let mut reference = 0;
        for account in 1..=accounts {
            for &(asset, kind, amount) in &assets {
                reference += 1;
                self.push(&Transfer {
                    header: CommandHeader::internal::<Transfer>(OPENING),
                    reference,
                    amount,
                    asset,
                    account: AccountId(account),
                    asset_kind: kind.byte(),
                    ..Transfer::new_zeroed()
                });
            }
        }
    }

    /// Begins a day and a session on each port, and returns the epochs of the sessions.
    pub fn sessions(&mut self) -> Vec<Epoch> {
        let date = Date::of(OPENING);
        self.push(&DayStart {
            header: CommandHeader::internal::<DayStart>(OPENING),
            midnight: date.midnight(),
            date: date.number(),
            session: date.session(1),
            ..DayStart::new_zeroed()
        });
        let up = |port| PortUp {
            header: CommandHeader::new::<PortUp>(PortId(port), Epoch::NONE, OPENING),
            ..PortUp::new_zeroed()
        };
        (1..=self.crowd.ports).map(|port| Epoch(self.push(&up(port)))).collect()
    }
}

pub(super) fn firm_code(firm: u32) -> FirmCode {
    FirmCode::new(&format!("F{firm:03}")).expect("four characters")
}

/// The symbol of an instrument.
#[must_use]
pub fn symbol(instrument: u16) -> Symbol {
    Symbol::new(&format!("S{instrument:05}")).expect("six characters")
}

impl Appender {
    /// An appender with empty memory.
    #[must_use]
    pub fn new() -> Self {
        Self { memory: vec![Line([0; 64]); APPENDER_LINES], end: 0 }
    }

    fn end_frame(&mut self, header: &FrameHeader) {
        self.memory[self.end].0.copy_from_slice(header.as_bytes());
        self.end += 1 + header.payload_bytes as usize / LINE_BYTES;
    }
}

impl Default for Appender {
    fn default() -> Self {
        Self::new()
    }
}

impl FrameSink for Appender {
    type Error = Infallible;

    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), Infallible> {
        let room = self.room(header.start).expect("there is always room");
        room[..payload.len()].copy_from_slice(payload);
        self.end_frame(header);
        Ok(())
    }

    fn room(&mut self, _: Position) -> Option<&mut [Line]> {
        if self.end + 1 + FRAME_PAYLOAD_LINES_MAX > self.memory.len() {
            self.end = 0;
        }
        Some(&mut self.memory[self.end + 1..][..FRAME_PAYLOAD_LINES_MAX])
    }

    fn sealed_in_room(&mut self, header: &FrameHeader, _: &FrameChain) -> Result<(), Infallible> {
        self.end_frame(header);
        Ok(())
    }
}

impl FrameSink for FillReader<'_> {
    type Error = Infallible;

    fn frame(&mut self, _header: &FrameHeader, payload: &[Line]) -> Result<(), Infallible> {
        let mut rest = payload;
        while let Ok((record, behind)) = split_record(rest) {
            rest = behind;
            let Ok(Event::Executed(fill)) = Event::parse(record) else { continue };
            let of_port = &self.numbers[fill.header.port.0 as usize];
            let number = of_port[fill.user_ref_num.0 as usize];
            if fill.liquidity != Liquidity::Removed.byte() {
                self.resting = Some(number);
                continue;
            }
            let resting = self.resting.take().expect("the resting side comes first");
            let price = fill.price.0;
            let quantity = fill.quantity.0;
            self.hash.add(&Trade { resting, incoming: number, price, quantity });
        }
        Ok(())
    }
}
