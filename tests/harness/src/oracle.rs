//! The oracle of all tests and of the checker: a plain fold of an event log into orders, fills and
//! movements. It keeps everything, and shares no code with the programs that are compared with it.

use std::collections::{BTreeMap, BTreeSet};

use rialto_event_store::Reader;
use rialto_protocol::events;
use rialto_protocol::types::event::{DayStarted, Event, EventHeader, Executed, InstrumentDefined};
use rialto_protocol::types::{AccountId, Conditions, Date, Line, OrderRef, PortId, Quantity};

/// Everything that a log says. A `day` is an index of `sessions`; a night belongs to the next one.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    pub sessions: Vec<Session>,
    /// The present session, or at night the next one.
    pub day: usize,
    pub orders: BTreeMap<u64, Order>,
    /// The orders with shares left, also parked ones.
    pub open: BTreeSet<u64>,
    /// The two sides of a trade follow each other.
    pub fills: Vec<Fill>,
    pub movements: Vec<Movement>,
    events: Vec<(usize, Vec<Line>)>,
    currencies: BTreeMap<u16, String>,
    fee_account: AccountId,
}

#[derive(Clone, Debug)]
pub struct Session {
    pub date: Date,
    pub started: DayStarted,
    pub instruments: BTreeMap<u16, InstrumentDefined>,
    pub feed_messages: u64,
}

/// An order under one number. A Replace, a trigger and a carry each give it another.
#[derive(Clone, Debug, Default)]
pub struct Order {
    pub number: u64,
    /// The number before all triggers and carries, by which clients know it.
    pub first: u64,
    /// The first order of its chain, before all Replaces too.
    pub root: u64,
    pub replaces: u64,
    pub successor: Option<u64>,
    pub day: usize,
    pub time: u64,
    pub port: PortId,
    pub user_ref_num: u32,
    pub id: Option<String>,
    pub account: u32,
    pub instrument: u16,
    pub symbol: String,
    pub side: char,
    pub price: u64,
    pub quantity: u32,
    pub conditions: Conditions,
    pub waits: bool,
    pub leaves: u32,
    pub shown: u32,
    /// The reason of the order's last cancel.
    pub reason: u8,
    /// Sequence, day, action and the shares left, of its entry and of every later change.
    pub steps: Vec<(u64, usize, &'static str, u32)>,
    /// Indexes of its own fills.
    pub fills: Vec<usize>,
}

/// One side of a trade, with its terms after any correction.
#[derive(Clone, Debug)]
pub struct Fill {
    pub made: Executed,
    pub sequence: u64,
    pub trade: u64,
    pub day: usize,
    pub date: Date,
    pub time: u64,
    pub account: u32,
    pub instrument: u16,
    pub symbol: String,
    pub side: char,
    pub quantity: u64,
    pub price: u64,
    pub notional: i64,
    pub fee: i64,
    /// `busted`, `corrected` or empty.
    pub amended: &'static str,
    /// The sequence of its last bust or correction.
    pub amended_at: Option<u64>,
    /// Its price as it was traded, and after each correction.
    pub prices: Vec<u64>,
}

/// A change of a balance.
#[derive(Clone, Copy, Debug)]
pub struct Movement {
    pub day: usize,
    pub account: u32,
    /// A currency and 0, or 0 and an instrument.
    pub asset: (u16, u16),
    /// As in statements.
    pub kind: &'static str,
    pub amount: i64,
}

impl Order {
    /// Whether any of its shares were canceled, also at its entry.
    pub fn is_canceled(&self) -> bool {
        self.steps.iter().any(|&(_, _, action, _)| action == "canceled")
    }
}

impl Fill {
    pub fn stands(&self) -> bool {
        self.amended != "busted"
    }
}

impl Facts {
    /// Folds the further events of a log.
    pub fn follow(&mut self, log: &mut Reader) {
        while let Some(frame) = log.next_frame().unwrap() {
            for record in frame.records().map(Result::unwrap) {
                assert_eq!(record.sequence, self.last_sequence() + 1, "the log has no gap");
                self.apply(frame.header.time.0, record.lines);
            }
        }
    }

    /// The sequence of the last event.
    pub const fn last_sequence(&self) -> u64 {
        self.events.len() as u64
    }

    /// Folds the next event, whose log time is `time` in nanoseconds.
    pub fn apply(&mut self, time: u64, lines: &[Line]) {
        self.events.push((self.day, lines.to_vec()));
        let sequence = self.last_sequence();
        let header = EventHeader::view(lines).unwrap();
        let (day, instrument) = (self.day, header.instrument.0);
        macro_rules! enter {
            ($e:ident, $first:expr, $replaces:expr, $shown:expr) => {{
                let order = Order {
                    number: sequence,
                    first: $first,
                    root: self.orders.get(&$replaces).map_or(sequence, |old| old.root),
                    replaces: $replaces,
                    day,
                    time,
                    port: header.port,
                    user_ref_num: $e.user_ref_num.0,
                    account: $e.account.0,
                    instrument,
                    symbol: $e.symbol.text(),
                    side: $e.side.into(),
                    price: $e.price.0,
                    quantity: $e.quantity.0,
                    conditions: $e.conditions(),
                    waits: $e.waits(),
                    shown: $shown,
                    ..Order::default()
                };
                self.orders.insert(sequence, order);
                self.open.insert(sequence);
                self.step(OrderRef(sequence), "entered", $e.quantity);
                if $e.order_state == b'D' {
                    self.step(OrderRef(sequence), "canceled", Quantity::ZERO);
                }
            }};
        }
        match Event::parse(lines).unwrap() {
            Event::DayStarted(&started) => {
                let date = Date::from_number(started.date).unwrap();
                let instruments = BTreeMap::new();
                // After a loss of orders a new session begins without the end of the last one.
                self.day = self.sessions.len();
                self.sessions.push(Session { date, started, instruments, feed_messages: 0 });
            }
            Event::DayEnded(_) => self.day += 1,
            Event::CurrencyDefined(e) => _ = self.currencies.insert(e.currency.0, e.code.text()),
            Event::InstrumentDefined(e) if day < self.sessions.len() => {
                self.sessions[day].instruments.insert(instrument, *e);
            }
            Event::FeeSet(e) if e.scope == b'V' => self.fee_account = e.account,
            Event::Accepted(e) => enter!(e, sequence, 0, e.shown.0),
            Event::Replaced(e) => {
                let old = self.order(e.original);
                old.successor = Some(sequence);
                let first = if e.continues().is_some() { old.first } else { sequence };
                let shown = if e.kept_place() { old.shown } else { e.shown.0 };
                self.step(e.original, "replaced", Quantity::ZERO);
                enter!(e, first, e.original.0, shown);
            }
            Event::OrderIdentified(e) if !e.client_order_id.is_none() => {
                self.order(e.order).id = Some(e.client_order_id.to_string());
            }
            Event::Rested(e) => self.order(e.order).shown = e.quantity.0,
            Event::Restated(e) => self.order(e.order).shown = e.quantity.0,
            Event::Canceled(e) => {
                self.order(e.order).reason = e.reason;
                self.step(e.order, "canceled", e.leaves);
            }
            Event::SelfMatchCanceled(e) => self.step(e.order, "canceled", e.leaves),
            Event::Modified(e) => self.step(e.order, "modified", e.quantity),
            Event::Executed(e) => self.execute(e, sequence, time),
            Event::FillBusted(e) => {
                let fill = self.amend(e.order, e.match_number.0, "busted");
                let (made, notional, fee) = (fill.made, fill.notional, fill.fee);
                self.settle(&made, "busted", [-i64::from(made.quantity.0), -notional, -fee]);
            }
            Event::FillCorrected(e) => {
                let fill = self.amend(e.order, e.match_number.0, "corrected");
                let (made, more) = (fill.made, [0, e.notional - fill.notional, e.fee - fill.fee]);
                (fill.price, fill.notional, fill.fee) = (e.price.0, e.notional, e.fee);
                fill.prices.push(e.price.0);
                self.settle(&made, "corrected", more);
            }
            Event::BalanceChanged(e) => {
                let asset = if e.asset_kind == b'C' { (e.currency.0, 0) } else { (0, instrument) };
                self.book(e.account, asset, e.movement(), e.change);
            }
            events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated FirmDefined PortDefined AccountDefined InstrumentDefined
                TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet
                FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered
                Rejected Reduced MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
                ActionNoted IssueDefined
            } => {}
        }
        if header.feed_sequence != 0 {
            self.sessions[day].feed_messages += 1;
        }
    }

    fn order(&mut self, order: OrderRef) -> &mut Order {
        self.orders.get_mut(&order.0).unwrap()
    }

    fn step(&mut self, number: OrderRef, action: &'static str, Quantity(leaves): Quantity) {
        let step = (self.last_sequence(), self.day, action, leaves);
        let order = self.order(number);
        (order.leaves, order.shown) = (leaves, order.shown.min(leaves));
        order.steps.push(step);
        if leaves == 0 {
            self.open.remove(&number.0);
        }
    }

    fn execute(&mut self, made: &Executed, sequence: u64, time: u64) {
        let (index, order) = (self.fills.len(), self.order(made.order));
        order.fills.push(index);
        order.shown = order.shown.saturating_sub(made.shown.0);
        let (account, instrument, symbol) = (order.account, order.instrument, order.symbol.clone());
        self.fills.push(Fill {
            made: *made,
            sequence,
            trade: made.match_number.0,
            day: self.day,
            date: self.sessions[self.day].date,
            time,
            account,
            instrument,
            symbol,
            side: made.side.into(),
            quantity: made.quantity.0.into(),
            price: made.price.0,
            notional: made.notional,
            fee: made.fee,
            amended: "",
            amended_at: None,
            prices: vec![made.price.0],
        });
        self.step(made.order, "executed", made.leaves);
        self.settle(made, "trade", [made.quantity.0.into(), made.notional, made.fee]);
    }

    fn amend(&mut self, order: OrderRef, trade: u64, how: &'static str) -> &mut Fill {
        let sequence = self.last_sequence();
        let mut own = self.orders[&order.0].fills.iter().copied();
        let index = own.rfind(|&index| self.fills[index].trade == trade).unwrap();
        let fill = &mut self.fills[index];
        fill.amended = how;
        fill.amended_at = Some(sequence);
        fill
    }

    fn settle(&mut self, side: &Executed, kind: &'static str, [shares, notional, fee]: [i64; 3]) {
        let (sign, cash) = (if side.side == b'B' { 1 } else { -1 }, (side.currency.0, 0));
        self.book(side.account, (0, side.header.instrument.0), kind, sign * shares);
        self.book(side.account, cash, kind, -sign * notional);
        self.book(side.account, cash, "fee", -fee);
        self.book(self.fee_account, cash, "fees received", fee);
    }

    fn book(
        &mut self,
        AccountId(account): AccountId,
        asset: (u16, u16),
        kind: &'static str,
        amount: i64,
    ) {
        let movement = Movement { day: self.day, account, asset, kind, amount };
        self.movements.extend((amount != 0).then_some(movement));
    }

    /// All events, with sequence and day.
    pub fn events(&self) -> impl Iterator<Item = (u64, usize, Event<'_>)> {
        (1..).zip(&self.events).map(|(at, (day, lines))| (at, *day, Event::parse(lines).unwrap()))
    }

    /// All trades, each as the buyer's and the seller's side.
    pub fn trades(&self) -> impl Iterator<Item = [&Fill; 2]> {
        self.fills
            .chunks(2)
            .map(|it| if it[0].side == 'B' { [&it[0], &it[1]] } else { [&it[1], &it[0]] })
    }

    /// An order and those that it has replaced, the newest first.
    pub fn chain<'a>(&'a self, order: &'a Order) -> impl Iterator<Item = &'a Order> {
        std::iter::successors(Some(order), |it| self.orders.get(&it.replaces))
    }

    /// The shares that these orders have traded, and their value, without busted trades.
    pub fn executed<'a>(&self, orders: impl IntoIterator<Item = &'a Order>) -> (u64, u64) {
        let fills = orders.into_iter().flat_map(|it| &it.fills).map(|&at| &self.fills[at]);
        fills
            .filter(|it| it.stands())
            .fold((0, 0), |sum, it| (sum.0 + it.quantity, sum.1 + it.quantity * it.price))
    }

    /// The orders of an account as its client knows them: as entered, and under the last number.
    pub fn client_orders(&self, account: u32) -> impl Iterator<Item = [&Order; 2]> {
        let own = self.orders.values().filter(|it| it.account == account);
        let last: BTreeMap<_, _> = own.map(|it| (it.first, it)).collect();
        last.into_iter().map(|(first, last)| [&self.orders[&first], last])
    }

    /// The code of a currency, or the symbol of an instrument on a day.
    pub fn name(&self, (currency, instrument): (u16, u16), day: usize) -> String {
        let symbol = || self.sessions[day].instruments[&instrument].symbol.text();
        self.currencies.get(&currency).cloned().unwrap_or_else(symbol)
    }

    /// Opening balance, transfers, trades, fees and closing balance of a day, by account and name
    /// of the asset. Rows of zeroes are left out.
    pub fn balances(&self, day: usize) -> BTreeMap<(u32, String), [i64; 5]> {
        let mut sums = BTreeMap::<_, [i64; 5]>::new();
        for it in self.movements.iter().filter(|it| it.day <= day) {
            let column = match it.kind {
                _ if it.day < day => 0,
                "trade" | "busted" | "corrected" => 2,
                "fee" | "fees received" => 3,
                _ => 1,
            };
            let row = sums.entry((it.account, it.asset)).or_default();
            row[column] += it.amount;
            row[4] += it.amount;
        }
        let rows = sums.into_iter().filter(|(_, row)| *row != [0; 5]);
        rows.map(|((account, asset), row)| ((account, self.name(asset, day)), row)).collect()
    }

    /// The sums of an account's statements by date, asset and kind of movement, without zeroes. The
    /// kinds `opening` and `closing` add up those balances of the date's sessions.
    pub fn statement(&self, account: u32) -> BTreeMap<[String; 3], i64> {
        let mut sums = BTreeMap::new();
        for (day, session) in self.sessions.iter().enumerate() {
            let mut add = |name: &str, kind: &str, amount| {
                *sums.entry([session.date.to_string(), name.into(), kind.into()]).or_default() +=
                    amount;
            };
            for ((_, name), row) in self.balances(day).iter().filter(|(key, _)| key.0 == account) {
                add(name, "opening", row[0]);
                add(name, "closing", row[4]);
            }
            for it in self.movements.iter().filter(|it| (it.account, it.day) == (account, day)) {
                add(&self.name(it.asset, day), it.kind, it.amount);
            }
        }
        sums.retain(|_, sum| *sum != 0);
        sums
    }

    /// The visible prices and shares of a side, the best first. Parked orders are not visible.
    pub fn levels(&self, instrument: u16, is_buy: bool) -> Vec<(u64, u64)> {
        let mut levels = BTreeMap::new();
        for it in self.orders.values().filter(|it| it.shown > 0 && it.day == self.day) {
            if (it.instrument, it.side == 'B') == (instrument, is_buy) {
                *levels.entry(it.price).or_default() += u64::from(it.shown);
            }
        }
        if is_buy { levels.into_iter().rev().collect() } else { levels.into_iter().collect() }
    }

    /// An instrument's [`candles`] by their start: of this many nanoseconds, or else of dates.
    pub fn candles(&self, instrument: u16, span: Option<u64>) -> BTreeMap<u64, [u64; 6]> {
        let midnight = |it: &Fill| self.sessions[it.day].started.midnight.0;
        let start = |it: &Fill| span.map_or(midnight(it), |span| it.time / span * span);
        candles(self, |it| (it.instrument == instrument).then(|| start(it)))
    }
}

/// Open, high, low, close, volume and number of the standing trades with each key.
pub fn candles<K: Ord>(facts: &Facts, key: impl Fn(&Fill) -> Option<K>) -> BTreeMap<K, [u64; 6]> {
    let mut candles = BTreeMap::new();
    for [it, _] in facts.trades().filter(|[it, _]| it.stands()) {
        let Some(key) = key(it) else { continue };
        let candle = candles.entry(key).or_insert([it.price, 0, u64::MAX, 0, 0, 0]);
        let [open, high, low, _, volume, trades] = *candle;
        *candle = [
            open,
            high.max(it.price),
            low.min(it.price),
            it.price,
            volume + it.quantity,
            trades + 1,
        ];
    }
    candles
}
