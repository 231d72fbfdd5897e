//! An exchange for tests: a real engine with both logs in the event store, and a market with two
//! currencies and three numbers of price decimals. The test decides the time.

use std::collections::BTreeMap;
use std::path::Path;

use rialto::engine::{Capacity, Engine, IndexSeed};
use rialto::event_store::{Landmark, LogKind, Options, Reader, SnapshotMark, Snapshots, Writer};
use rialto::order_manager::Asset;
use rialto::types::command::{
    ActivateVersion, BustTrade, Cancel, CommandHeader, DayEnd, DayStart, Fee, FirmDefine, Halt,
    Identity, InstrumentDefine, NewOrder, PortDefine, PortUp, Replace, Resume, SetPhase, Tick,
    TradeCorrection, Transfer,
};
use rialto::types::event::{Event, TradeSearch};
use rialto::types::{
    AccountId, BustReason, Cause, ClOrdId, ClientOrderId, Date, Epoch, FrameKind, Line,
    MatchNumber, Nanos, Phase, PortId, Position, Price, Quantity, Record, RiskScope, SelfMatchKey,
    SessionId, Side, Symbol, TimeInForce, TradeTerms, UserRefNum,
};
use rialto_archive::Manifest;
use zerocopy::FromZeros;

use crate::commands::At;

const SEGMENT_BYTES: u64 = 1 << 20;
/// 2026-11-23 14:30 UTC.
const OPENING: Nanos = Nanos(1_795_444_200_000_000_000);
/// The operators' commands have no receive time.
const OPERATOR: At = At(Nanos::ZERO);

/// Port of the firm ALFA.
pub(crate) const ALFA: PortId = PortId(1);
pub(crate) const BETA: PortId = PortId(2);
/// Port that may send two messages per second.
pub(crate) const SLOW: PortId = PortId(3);

/// A command of no session, with these fields and zero in all others.
macro_rules! internal {
    ($type:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let header = CommandHeader::internal::<$type>(Nanos::ZERO);
        $type { header, $($field $(: $value)?,)* ..$type::new_zeroed() }
    }};
}

pub(crate) struct Exchange {
    engine: Engine,
    commands: Writer,
    events: Writer,
    payload: Vec<Line>,
    count: u16,
    pub(crate) now: Nanos,
    epochs: BTreeMap<PortId, Epoch>,
    reference: u64,
    date: Date,
    /// The days that have begun on this date.
    sessions: u16,
}

impl Exchange {
    /// Creates an exchange with logs below `logs` and a defined market, before the first day.
    pub(crate) fn new(logs: &Path) -> Self {
        let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
        let log = |name, kind| {
            Writer::open(&logs.join(name), Options::new(kind, SEGMENT_BYTES)).unwrap().0
        };
        let mut exchange = Self {
            engine: Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES])),
            commands: log("commands", LogKind::Commands),
            events: log("events", LogKind::Events),
            payload: Vec::new(),
            count: 0,
            now: OPENING,
            epochs: BTreeMap::new(),
            reference: 0,
            date: Date::of(OPENING),
            sessions: 0,
        };
        exchange.give(&limits);
        exchange.define();
        exchange
    }

    /// Adds a command to the current frame, and returns its sequence.
    pub(crate) fn push<C: Record>(&mut self, command: &C) -> u64 {
        self.payload.extend_from_slice(command.lines());
        self.count += 1;
        self.commands.chain().next_sequence + u64::from(self.count) - 1
    }

    /// Activates a version of the engine's rules.
    pub(crate) fn activate(&mut self, version: u32) {
        self.give(&internal!(ActivateVersion { version }));
    }

    /// Enters an order with a client order id.
    pub(crate) fn give_identified(&mut self, order: &NewOrder, id: &str) {
        let id = ClientOrderId::new(id).unwrap();
        self.payload.extend(Identity::added_to(order.lines(), id));
        self.count += 1;
        self.seal();
    }

    /// Number of commands in the current frame.
    pub(crate) const fn pending(&self) -> u16 {
        self.count
    }

    /// Ends the frame: appends it to the command log, applies it, and appends its events to the
    /// event log.
    pub(crate) fn seal(&mut self) {
        self.now = self.now.after(Nanos::from_micros(3));
        let mut chain = *self.commands.chain();
        let cause = Cause { index: chain.index + 1, term: 1, time: self.now };
        let payload = std::mem::take(&mut self.payload);
        let header = chain.seal(FrameKind::Normal, cause, self.count, &payload);
        self.count = 0;
        self.commands.append(&header, &payload).unwrap();
        self.commands.commit(chain.end);
        self.engine.apply(&header, &payload, &mut self.events).unwrap();
        let end = self.events.chain().end;
        self.events.commit(end);
    }

    /// Applies a command in a separate frame.
    pub(crate) fn give<C: Record>(&mut self, command: &C) {
        self.push(command);
        self.seal();
    }

    pub(crate) fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Nanos::from_secs(seconds));
        self.give(&internal!(Tick {}));
    }

    /// Starts the next day, with sessions of all ports.
    pub(crate) fn start_day(&mut self) -> SessionId {
        self.sessions += 1;
        let session = self.date.session(self.sessions);
        self.give(&DayStart { session, ..OPERATOR.day(self.date) });
        self.log_in();
        session
    }

    pub(crate) fn log_in(&mut self) {
        for port in [ALFA, BETA, SLOW] {
            let header = CommandHeader::new::<PortUp>(port, Epoch::NONE, self.now);
            let epoch = Epoch(self.push(&PortUp { header, ..PortUp::new_zeroed() }));
            self.epochs.insert(port, epoch);
            self.seal();
        }
    }

    /// Ends the day, and continues at the same time of the next one.
    pub(crate) fn end_day(&mut self) {
        self.give(&day_end());
        self.next_date();
    }

    pub(crate) fn next_date(&mut self) {
        self.now = self.now.after(Nanos::from_secs(86_400));
        (self.date, self.sessions) = (Date::of(self.now), 0);
    }

    pub(crate) fn order(&self, port: PortId, number: u32, side: Side, what: &str) -> NewOrder {
        let mut words = what.split(' ');
        let mut word = || words.next().unwrap();
        let terms = (word().parse().unwrap(), word(), word().parse().unwrap());
        let order = At(self.now).order((port, self.epochs[&port]), number, side, terms);
        NewOrder { cl_ord_id: ClOrdId::new(&format!("id {number}")).unwrap(), ..order }
    }

    pub(crate) fn buy(&mut self, port: PortId, number: u32, what: &str) {
        self.give(&self.order(port, number, Side::Buy, what));
    }

    pub(crate) fn sell(&mut self, port: PortId, number: u32, what: &str) {
        self.give(&self.order(port, number, Side::Sell, what));
    }

    pub(crate) fn cancel(&mut self, port: PortId, number: u32) {
        self.give(&Cancel {
            header: self.header::<Cancel>(port),
            user_ref_num: UserRefNum(number),
            ..Cancel::new_zeroed()
        });
    }

    pub(crate) fn replace(&mut self, port: PortId, numbers: (u32, u32), quantity: u32, to: u64) {
        self.give(&self.replace_of(port, numbers, (quantity, to)));
    }

    pub(crate) fn replace_of(
        &self,
        port: PortId,
        (old, new): (u32, u32),
        (quantity, to): (u32, u64),
    ) -> Replace {
        Replace {
            header: self.header::<Replace>(port),
            price: Price(to),
            orig_user_ref_num: UserRefNum(old),
            user_ref_num: UserRefNum(new),
            quantity: Quantity(quantity),
            time_in_force: TimeInForce::Day.byte(),
            display: b'Y',
            intermarket_sweep: b'N',
            cl_ord_id: ClOrdId::new(&format!("id {new}")).unwrap(),
            ..Replace::new_zeroed()
        }
    }

    /// Halts and resumes an instrument, which begins an auction of one second.
    pub(crate) fn begin_auction(&mut self, symbol: &str) {
        let symbol = Symbol::new(symbol).unwrap();
        self.give(&internal!(Halt { symbol }));
        self.give(&internal!(Resume { symbol, auction_ms: 1_000 }));
    }

    pub(crate) fn set_phase(&mut self, symbol: &str, phase: Phase) {
        self.give(&internal!(SetPhase {
            symbol: Symbol::new(symbol).unwrap(),
            phase: phase.byte(),
        }));
    }

    pub(crate) fn transfer(&mut self, account: u32, asset: &str, amount: i64) {
        let transfer = self.transfer_of(account, asset, amount);
        self.give(&transfer);
    }

    pub(crate) fn transfer_of(&mut self, account: u32, asset: &str, amount: i64) -> Transfer {
        self.reference += 1;
        OPERATOR.transfer(self.reference, account, asset, amount)
    }

    /// Busts a trade.
    pub(crate) fn bust(&mut self, trade: u64) {
        self.give(&internal!(BustTrade {
            terms: self.terms_of(trade),
            reason: BustReason::Erroneous.byte(),
        }));
    }

    /// Corrects the price of a trade.
    pub(crate) fn correct(&mut self, trade: u64, price: u64) {
        self.give(&internal!(TradeCorrection {
            terms: self.terms_of(trade),
            price: Price(price),
            reason: BustReason::Consent.byte(),
        }));
    }

    /// The current terms of a trade.
    pub(crate) fn terms_of(&self, trade: u64) -> TradeTerms {
        let mut search = TradeSearch::new(MatchNumber(trade));
        for _ in 0..2 {
            self.each_event(|sequence, event| search.learn(sequence, event));
        }
        search.terms().unwrap()
    }

    /// The match numbers of all trades, in order.
    pub(crate) fn trades(&self) -> Vec<u64> {
        let mut trades = Vec::new();
        self.each_event(|_, event| {
            if let Event::Executed(executed) = event {
                trades.push(executed.match_number.0);
            }
        });
        trades.dedup();
        trades
    }

    fn each_event(&self, mut see: impl FnMut(u64, &Event<'_>)) {
        let mut reader = self.event_reader();
        while let Some(frame) = reader.next_frame().unwrap() {
            for record in frame.records().map(Result::unwrap) {
                see(record.sequence, &Event::parse(record.lines).unwrap());
            }
        }
    }

    /// All balances of the engine, by account and name of the asset.
    pub(crate) fn balances(&self) -> BTreeMap<(i64, String), i64> {
        let manager = self.engine.order_manager();
        let balances = manager.wallet.balances().iter().map(|balance| {
            let account = manager.accounts.get(balance.account).unwrap().id;
            let name = match balance.asset {
                Asset::Cash(id) => manager.currencies.get(id.0.into()).unwrap().code.text(),
                Asset::Shares(id) => manager.instruments.get(id.0.into()).unwrap().symbol.text(),
            };
            ((i64::from(account.0), name), balance.total)
        });
        balances.filter(|(_, total)| *total != 0).collect()
    }

    /// Lets the logs drop what is archived. Each does so when it next needs a segment.
    pub(crate) fn release(&self, manifest: &Manifest) {
        for (log, part) in [(&self.commands, &manifest.commands), (&self.events, &manifest.events)]
        {
            log.retirement().below(Position(part.sealed_below));
        }
    }

    /// Stores a snapshot of the engine beside the logs, as a node does.
    #[allow(dead_code, reason = "only the reporter reads snapshots")]
    pub(crate) fn snapshot(&self, logs: &Path) {
        let mark = SnapshotMark {
            commands: *self.commands.chain(),
            events: Landmark::of(self.events.chain()),
            state_hash: self.engine.state_hash(),
        };
        Snapshots::new(&logs.join("snapshots")).store(&mark, &self.engine.snapshot()).unwrap();
    }

    pub(crate) fn event_reader(&self) -> Reader {
        self.events.reader()
    }

    pub(crate) fn header<C: Record>(&self, port: PortId) -> CommandHeader {
        CommandHeader::new::<C>(port, self.epochs[&port], self.now)
    }

    fn define(&mut self) {
        self.give(&OPERATOR.currency("USD", 6));
        self.give(&OPERATOR.currency("KRW", 0));
        for (code, key) in [("ALFA", SelfMatchKey::None), ("BETA", SelfMatchKey::Firm)] {
            self.give(&FirmDefine { self_match_key: key.byte(), ..OPERATOR.firm(code) });
        }
        self.give(&OPERATOR.port("ALFA01", "ALFA", 1));
        self.give(&OPERATOR.port("BETA01", "BETA", 2));
        self.give(&PortDefine { message_rate_max: 2, ..OPERATOR.port("BETA02", "BETA", 2) });
        for (account, firm) in [(1, "ALFA"), (2, "BETA"), (9, "ALFA")] {
            self.give(&OPERATOR.account(account, firm));
        }
        for (symbol, currency, price_decimals) in
            [("ACME", "USD", 4), ("BOLT", "USD", 2), ("DOTS", "KRW", 0)]
        {
            let instrument = OPERATOR.instrument(symbol, currency, 1);
            self.give(&InstrumentDefine { price_decimals, ..instrument });
        }
        self.give(&internal!(Fee {
            account: AccountId(9),
            maker_rate: -200,
            taker_rate: 300,
            scope: RiskScope::Venue.byte(),
        }));
        for account in [1, 2] {
            for asset in ["USD", "KRW", "ACME", "BOLT", "DOTS"] {
                self.transfer(account, asset, 1_000_000_000_000);
            }
        }
    }
}

pub(crate) fn day_end() -> DayEnd {
    internal!(DayEnd {})
}
