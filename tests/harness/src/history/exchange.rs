//! An exchange for tests: a real engine with both logs in the event store, and a market with two
//! currencies and three numbers of price decimals. The test decides the time.

use std::collections::BTreeMap;
use std::path::Path;

use rialto_engine::order_manager::Asset;
use rialto_engine::{Capacity, Engine, IndexSeed};
use rialto_event_store::{Landmark, LogKind, Options, Reader, SnapshotMark, Snapshots, Writer};
use rialto_protocol::types::command::{
    ActivateVersion, BustTrade, Cancel, CommandHeader, DayEnd, DayStart, Fee, FirmDefine, Halt,
    Identity, InstrumentDefine, InstrumentSplit, InstrumentUpdate, NewOrder, PortDefine, PortUp,
    Replace, Resume, SetPhase, Tick, TimeZone, TradeCorrection, Transfer,
};
use rialto_protocol::types::event::{Event, TradeSearch};
use rialto_protocol::types::{
    AccountId, BustReason, Cause, ClOrdId, ClientOrderId, Conditions, Date, Epoch, FrameKind, Line,
    MatchNumber, Nanos, Phase, PortId, Position, Price, Quantity, Record, RiskScope, SelfMatchKey,
    SessionId, Side, Symbol, TimeInForce, TradeTerms, UserRefNum,
};

use zerocopy::FromZeros;

use crate::commands::At;
use crate::oracle::Facts;

const SEGMENT_BYTES: u64 = 1 << 20;
/// 2026-11-23 14:30 UTC.
const OPENING: Nanos = Nanos(1_795_444_200_000_000_000);
/// The operators' commands have no receive time.
pub(super) const OPERATOR: At = At(Nanos::ZERO);

/// Port of the firm ALFA.
pub const ALFA: PortId = PortId(1);
pub const BETA: PortId = PortId(2);
/// Port that may send two messages per second.
pub const SLOW: PortId = PortId(3);

#[derive(Debug)]
pub struct Exchange {
    pub(super) engine: Engine,
    commands: Writer,
    events: Writer,
    payload: Vec<Line>,
    count: u16,
    pub now: Nanos,
    epochs: BTreeMap<PortId, Epoch>,
    reference: u64,
    pub(super) date: Date,
    /// The days that have begun on this date.
    sessions: u16,
    /// The last number that [`Exchange::number`] gave.
    number: u32,
    /// The time zone, and the seconds by which it is ahead of UTC.
    zone: ([u8; TimeZone::NAME_BYTES], u64),
    facts: Facts,
    /// At the first event that `facts` lacks.
    unfolded: Reader,
}

impl Exchange {
    /// Creates an exchange with logs below `logs` and a defined market, before the first day.
    pub fn new(logs: &Path) -> Self {
        Self::at(logs, OPENING)
    }

    pub(super) fn at(logs: &Path, now: Nanos) -> Self {
        let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
        let log = |name, kind| {
            Writer::open(&logs.join(name), Options::new(kind, SEGMENT_BYTES)).unwrap().0
        };
        // In the order of a node: a program that has found the events expects the commands.
        let commands = log("commands", LogKind::Commands);
        let events = log("events", LogKind::Events);
        let mut exchange = Self {
            engine: Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES])),
            commands,
            unfolded: events.reader(),
            events,
            facts: Facts::default(),
            number: 1_000,
            zone: ([0; TimeZone::NAME_BYTES], 0),
            payload: Vec::new(),
            count: 0,
            now,
            epochs: BTreeMap::new(),
            reference: 0,
            date: Date::of(now),
            sessions: 0,
        };
        exchange.give(&limits);
        exchange.define();
        exchange
    }

    /// Adds a command to the current frame, and returns its sequence.
    pub fn push<C: Record>(&mut self, command: &C) -> u64 {
        self.payload.extend_from_slice(command.lines());
        self.count += 1;
        self.commands.chain().next_sequence + u64::from(self.count) - 1
    }

    /// Activates a version of the engine's rules.
    pub fn activate(&mut self, version: u32) {
        self.give(&internal!(ActivateVersion { version }));
    }

    /// Enters an order with a client order id.
    pub fn give_identified(&mut self, order: &NewOrder, id: &str) {
        self.push_with(order, ClientOrderId::new(id).unwrap(), Conditions::NONE);
        self.seal();
    }

    /// Adds an order or a Replace to the current frame, with its id and conditions if it has any.
    pub(super) fn push_with<C: Record>(&mut self, order: &C, id: ClientOrderId, of: Conditions) {
        if (id, of) == Default::default() {
            self.push(order);
            return;
        }
        let [first, second, _] = Identity::added_to(order.lines(), id);
        self.payload.extend([first, second, Identity::line(id, of)]);
        self.count += 1;
    }

    /// A new user reference number, above those of carried orders and of scripted days.
    pub(super) const fn number(&mut self) -> u32 {
        self.number += 1;
        self.number
    }

    /// Ends the frame: appends it to the command log, applies it, and appends its events to the
    /// event log.
    pub fn seal(&mut self) {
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
    pub fn give<C: Record>(&mut self, command: &C) {
        self.push(command);
        self.seal();
    }

    pub fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Nanos::from_secs(seconds));
        self.give(&internal!(Tick {}));
    }

    /// Starts the next day, with sessions of all ports.
    pub fn start_day(&mut self) -> SessionId {
        self.sessions += 1;
        let session = self.date.session(self.sessions);
        let midnight = self.date.midnight().since(Nanos::from_secs(self.zone.1));
        self.give(&DayStart { session, midnight, ..OPERATOR.day(self.date) }.in_zone(&self.zone.0));
        self.log_in();
        session
    }

    pub(super) fn set_zone(&mut self, name: &str, ahead_s: u64) {
        self.zone = (format!("{name:40}").as_bytes().try_into().unwrap(), ahead_s);
        self.give(&internal!(TimeZone { name: self.zone.0 }));
    }

    /// Logs all ports in; between two days to cancel parked orders.
    pub fn log_in(&mut self) {
        for port in [ALFA, BETA, SLOW] {
            let header = CommandHeader::new::<PortUp>(port, Epoch::NONE, self.now);
            let epoch =
                Epoch(self.push(&PortUp { header, ..PortUp::new_zeroed() }.for_parked(true)));
            self.epochs.insert(port, epoch);
            self.seal();
        }
    }

    /// Ends the day, and continues at the same time of the next one.
    pub fn end_day(&mut self) {
        self.give(&day_end());
        self.next_date();
    }

    pub fn next_date(&mut self) {
        self.now = self.now.after(Nanos::from_secs(86_400));
        (self.date, self.sessions) =
            (Date::of(self.date.midnight().after(Nanos::from_secs(86_400))), 0);
    }

    pub fn order(&self, port: PortId, number: u32, side: Side, what: &str) -> NewOrder {
        let mut words = what.split(' ');
        let mut word = || words.next().unwrap();
        let terms = (word().parse().unwrap(), word(), word().parse().unwrap());
        let order = At(self.now).order((port, self.epochs[&port]), number, side, terms);
        NewOrder { cl_ord_id: ClOrdId::new(&format!("id {number}")).unwrap(), ..order }
    }

    pub fn buy(&mut self, port: PortId, number: u32, what: &str) {
        self.give(&self.order(port, number, Side::Buy, what));
    }

    pub fn sell(&mut self, port: PortId, number: u32, what: &str) {
        self.give(&self.order(port, number, Side::Sell, what));
    }

    pub fn cancel(&mut self, port: PortId, number: u32) {
        self.give(&Cancel {
            header: self.header::<Cancel>(port),
            user_ref_num: UserRefNum(number),
            ..Cancel::new_zeroed()
        });
    }

    pub fn replace(&mut self, port: PortId, numbers: (u32, u32), quantity: u32, to: u64) {
        self.give(&self.replace_of(port, numbers, (quantity, to)));
    }

    pub fn replace_of(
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
    pub fn begin_auction(&mut self, symbol: &str) {
        let symbol = Symbol::new(symbol).unwrap();
        self.give(&internal!(Halt { symbol }));
        self.give(&internal!(Resume { symbol, auction_ms: 1_000 }));
    }

    pub fn set_phase(&mut self, symbol: &str, phase: Phase) {
        self.give(&internal!(SetPhase {
            symbol: Symbol::new(symbol).unwrap(),
            phase: phase.byte(),
        }));
    }

    pub fn transfer(&mut self, account: u32, asset: &str, amount: i64) {
        let transfer = self.transfer_of(account, asset, amount);
        self.give(&transfer);
    }

    pub fn transfer_of(&mut self, account: u32, asset: &str, amount: i64) -> Transfer {
        self.reference += 1;
        OPERATOR.transfer(self.reference, account, asset, amount)
    }

    pub fn rename(&mut self, old: &str, new: &str) {
        let [symbol, new_symbol] = [old, new].map(|name| Symbol::new(name).unwrap());
        self.give(&internal!(InstrumentUpdate { symbol, new_symbol, tick_size: 1, lot_size: 1 }));
    }

    pub fn split(&mut self, symbol: &str, (new_shares, old_shares): (u32, u32)) {
        let (symbol, date) = (Symbol::new(symbol).unwrap(), self.date.number());
        self.give(&internal!(InstrumentSplit { symbol, new_shares, old_shares, date }));
    }

    /// The fold of all events so far.
    pub fn facts(&mut self) -> &Facts {
        self.facts.follow(&mut self.unfolded);
        &self.facts
    }

    /// Busts a trade.
    pub fn bust(&mut self, trade: u64) {
        self.give(&internal!(BustTrade {
            terms: self.terms_of(trade),
            reason: BustReason::Erroneous.byte(),
        }));
    }

    /// Corrects the price of a trade.
    pub fn correct(&mut self, trade: u64, price: u64) {
        self.give(&internal!(TradeCorrection {
            terms: self.terms_of(trade),
            price: Price(price),
            reason: BustReason::Consent.byte(),
        }));
    }

    /// The current terms of a trade.
    pub fn terms_of(&self, trade: u64) -> TradeTerms {
        let mut search = TradeSearch::new(MatchNumber(trade));
        for _ in 0..2 {
            self.each_event(|sequence, event| search.learn(sequence, event));
        }
        search.terms().unwrap()
    }

    /// The match numbers of all trades, in order.
    pub fn trades(&self) -> Vec<u64> {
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
    pub fn balances(&self) -> BTreeMap<(i64, String), i64> {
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

    /// Lets the logs drop what is below these positions. Each does so when it next needs a segment.
    pub fn release(&self, commands: u64, events: u64) {
        self.commands.retirement().below(Position(commands));
        self.events.retirement().below(Position(events));
    }

    /// Stores a snapshot of the engine beside the logs, as a node does.
    pub fn snapshot(&self, logs: &Path) {
        let mark = SnapshotMark {
            commands: *self.commands.chain(),
            events: Landmark::of(self.events.chain()),
            state_hash: self.engine.state_hash(),
        };
        Snapshots::new(&logs.join("snapshots")).store(&mark, &self.engine.snapshot()).unwrap();
    }

    pub fn event_reader(&self) -> Reader {
        self.events.reader()
    }

    pub fn header<C: Record>(&self, port: PortId) -> CommandHeader {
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

pub fn day_end() -> DayEnd {
    internal!(DayEnd {})
}
