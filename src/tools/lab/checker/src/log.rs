//! The oracle: one generation's history, read from the event log in the plainest way.

use std::collections::BTreeMap;

use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{AccountStatus, ActionState, Line, OrderState, Phase, Price};

use crate::records::{Time, Wire};
use crate::script::step_of;

#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// Clients are served from this history from this time on.
    pub(crate) began: Time,
    /// The sequence of the last event.
    pub(crate) end: u64,
    pub(crate) days: Vec<Day>,
    /// By the sequence of the event that accepted them.
    pub(crate) orders: BTreeMap<u64, Order>,
    /// By match number and order.
    pub(crate) fills: BTreeMap<(u64, u64), Fill>,
    /// The events of orders, by sequence.
    pub(crate) changes: BTreeMap<u64, Change>,
    /// The orders that each account's steps have made. More than one is a fault.
    pub(crate) entered: BTreeMap<(u32, u32), Vec<u64>>,
    /// The sequences of the payments of each reference.
    pub(crate) transfers: BTreeMap<u64, Vec<u64>>,
    /// Sequence and account of each definition that suspends an account.
    pub(crate) suspensions: Vec<(u64, u32)>,
    /// The phase of the share, the number of its halts, and its auctions after outages.
    pub(crate) phase: Option<Phase>,
    pub(crate) halts: usize,
    pub(crate) reopenings: usize,
    /// The stop orders that were triggered.
    pub(crate) triggers: usize,
    /// How often the corporate action of each date was carried out.
    pub(crate) actions: BTreeMap<u32, u32>,
    /// Host and sequence of events that differ from those that were read before.
    pub(crate) forks: Vec<(u32, u64)>,
    /// The changes of each chain of replaces, by its first order.
    chains: BTreeMap<u64, Vec<u64>>,
    /// The numbers of the ports, by name.
    pub(crate) ports: BTreeMap<String, u32>,
    /// By the time at which the checker read it. Log time does not tell when an event committed.
    progress: BTreeMap<Time, Progress>,
}

/// The sequence of the last event, and the log time of the feed's last message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) end: u64,
    pub(crate) feed_time: Time,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Day {
    pub(crate) session: String,
    pub(crate) began: Time,
    pub(crate) ended: Option<Time>,
    /// The messages of OUCH by port and number, and those of the feed by number.
    pub(crate) ouch: BTreeMap<(u32, u64), Wire>,
    pub(crate) feed: BTreeMap<u64, (Time, Wire)>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    pub(crate) account: u32,
    /// Index of its trading day.
    pub(crate) day: usize,
    /// The first order of its chain of replaces.
    pub(crate) root: u64,
    pub(crate) successor: Option<u64>,
    pub(crate) leaves: u32,
    pub(crate) is_canceled: bool,
    /// Shares and cents that stand, of this order alone.
    pub(crate) own: (u32, u64),
}

#[derive(Clone, Debug)]
pub(crate) struct Fill {
    pub(crate) sequence: u64,
    pub(crate) shares: u32,
    /// Its price as it was traded, and after each correction.
    pub(crate) cents: Vec<u64>,
    pub(crate) is_busted: bool,
    /// The sequence of its last bust or correction.
    pub(crate) amended: Option<u64>,
}

/// An event of an order, and the state of the order's chain after it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) order: u64,
    pub(crate) root: u64,
    pub(crate) kind: Kind,
    pub(crate) leaves: u32,
    /// Shares and cents, net of busts and corrections.
    pub(crate) executed: (u32, u64),
    pub(crate) time: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Accepted,
    Replaced,
    Executed,
    Canceled,
    Busted,
    Corrected,
}

const fn cents(price: Price) -> u64 {
    price.0 / 100
}

/// A decimal price in hundredths of a cent; 0 if it is none.
pub(crate) fn units_of(text: &str) -> u64 {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    format!("{whole}{fraction:0<4.4}").parse().unwrap_or(0)
}

/// Whether an average price is that of these executed shares and cents, within its last digit.
pub(crate) fn is_average(units: u64, (shares, cents): (u32, u64)) -> bool {
    units.abs_diff((cents * 100).checked_div(shares.into()).unwrap_or(0)) <= 1
}

impl Fill {
    /// The price as it stands.
    pub(crate) fn price(&self) -> u64 {
        self.cents[self.cents.len() - 1]
    }
}

impl Log {
    pub(crate) fn new(began: Time) -> Self {
        Self { began, ..Self::default() }
    }

    /// Adds the next event.
    pub(crate) fn apply(&mut self, time: Time, lines: &[Line]) {
        self.end += 1;
        let (Ok(event), Some(header)) = (Event::parse(lines), EventHeader::view(lines)) else {
            return;
        };
        self.note(&event, time);
        if let Some((order, kind)) = self.trade(&event) {
            let (root, last) = (self.orders[&order].root, self.last_of(order));
            let (leaves, executed) = (self.orders[&last].leaves, self.executed(last));
            self.changes.insert(self.end, Change { order, root, kind, leaves, executed, time });
            self.chains.entry(root).or_default().push(self.end);
        }
        let Some(day) = self.days.last_mut() else { return };
        if header.port_sequence != 0 {
            day.ouch
                .insert((header.port.0, header.port_sequence.into()), as_ouch(&event, self.end));
        }
        if header.feed_sequence != 0 {
            day.feed.insert(header.feed_sequence, (time, as_itch(&event, self.end)));
        }
    }

    /// Notes that all events so far were committed by this time.
    pub(crate) fn mark_committed(&mut self, by: Time) {
        let last = self.days.iter().rev().find_map(|day| day.feed.values().next_back());
        let feed_time = last.map_or(0, |(time, _)| *time);
        self.progress.insert(by, Progress { end: self.end, feed_time });
    }

    /// The part of the log that is known to have been committed by this time.
    pub(crate) fn committed(&self, by: Time) -> Progress {
        self.progress.range(..=by).next_back().map(|(_, progress)| *progress).unwrap_or_default()
    }

    /// The latest order of this order's chain.
    pub(crate) fn last_of(&self, order: u64) -> u64 {
        self.orders[&order].successor.map_or(order, |next| self.last_of(next))
    }

    /// The shares and cents that stand, of this order and those that it replaced.
    pub(crate) fn executed(&self, order: u64) -> (u32, u64) {
        let next = |order: &u64| self.orders[order].successor;
        let chain = std::iter::successors(Some(self.orders[&order].root), next);
        let own = chain.take_while(|at| *at <= order).map(|at| self.orders[&at].own);
        own.fold((0, 0), |sum, own| (sum.0 + own.0, sum.1 + own.1))
    }

    /// The states that this order's chain has had, with their sequences.
    pub(crate) fn history(&self, order: u64) -> impl Iterator<Item = (u64, &Change)> {
        self.chains[&self.orders[&order].root].iter().map(|at| (*at, &self.changes[at]))
    }

    /// Whether the order was filled, canceled or replaced by this time.
    pub(crate) fn has_ended(&self, order: u64, by: Time) -> bool {
        let mut changes = self.history(order).filter(|(at, c)| *at >= order && c.time <= by);
        changes.any(|(_, change)| change.leaves == 0 || change.order > order)
    }

    /// The orders that a step of this account has made.
    pub(crate) fn made(&self, account: u32, step: u32) -> &[u64] {
        self.entered.get(&(account, step)).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn account(&self, order: u64) -> u32 {
        self.orders[&order].account
    }

    pub(crate) fn day(&self, session: &str) -> Option<&Day> {
        self.days.iter().find(|day| day.session == session)
    }

    /// Whether the trading day of this order was still open at a time.
    pub(crate) fn is_of_today(&self, order: u64, at: Time) -> bool {
        self.days[self.orders[&order].day].ended.is_none_or(|ended| at < ended)
    }

    /// Whether one trading day was open during all of this time.
    pub(crate) fn is_open(&self, from: Time, to: Time) -> bool {
        self.days.iter().any(|day| day.began <= from && day.ended.is_none_or(|ended| to < ended))
    }

    /// For how much of this time a trading day was open.
    pub(crate) fn open_ms(&self, from: Time, to: Time) -> Time {
        let open = |day: &Day| day.ended.unwrap_or(to).min(to).saturating_sub(day.began.max(from));
        self.days.iter().map(open).sum()
    }

    fn note(&mut self, event: &Event<'_>, time: Time) {
        match event {
            Event::DayStarted(e) => {
                self.days.push(Day { session: e.session.text(), began: time, ..Day::default() });
            }
            Event::DayEnded(_) => {
                if let Some(day) = self.days.last_mut() {
                    day.ended = Some(time);
                }
            }
            Event::PortDefined(e) => {
                self.ports.insert(e.name.text(), e.port.0);
            }
            Event::TradingAction(e) => {
                (self.phase, self.halts) = (Phase::from_byte(e.phase), e.halt_causes().count());
                self.reopenings += usize::from(e.reason == *b"O1  ");
            }
            Event::Replaced(e) => {
                self.triggers += usize::from(e.continues().is_some() && !e.is_carried());
            }
            Event::ActionNoted(e) => {
                let is_done = e.state == ActionState::Done.byte();
                *self.actions.entry(e.terms.date).or_default() += u32::from(is_done);
            }
            Event::OrderIdentified(e) => {
                if let Some(step) = step_of(&e.client_order_id.to_string()) {
                    self.entered.entry((e.account.0, step)).or_default().push(e.order.0);
                }
            }
            Event::BalanceChanged(e) if e.reference != 0 => {
                self.transfers.entry(e.reference).or_default().push(self.end);
            }
            Event::AccountDefined(e) if e.status == AccountStatus::Suspended.byte() => {
                self.suspensions.push((self.end, e.account.0));
            }
            events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined AccountDefined BalanceChanged
                InstrumentDefined FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit
                TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched
                AccountAnswered Modified Accepted Rested Executed Canceled Rejected Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected FillBusted FillCorrected Reprinted RowPut TickTableDefined
                InstrumentNamed IssueDefined
            } => {}
        }
    }

    /// Applies an event of an order. Returns the order, and what happened to it.
    fn trade(&mut self, event: &Event<'_>) -> Option<(u64, Kind)> {
        let (sequence, day) = (self.end, self.days.len().checked_sub(1)?);
        let entered = |account, root, state: u8, shares| {
            let leaves = if state == OrderState::Dead.byte() { 0 } else { shares };
            Order { account, day, root, leaves, is_canceled: leaves == 0, ..Order::default() }
        };
        match event {
            Event::Accepted(e) => {
                let order = entered(e.account.0, sequence, e.order_state, e.quantity.0);
                self.orders.insert(sequence, order);
                Some((sequence, Kind::Accepted))
            }
            Event::Replaced(e) => {
                let original = self.orders.get_mut(&e.original.0)?;
                (original.successor, original.leaves) = (Some(sequence), 0);
                let order = entered(e.account.0, original.root, e.order_state, e.quantity.0);
                self.orders.insert(sequence, order);
                Some((sequence, Kind::Replaced))
            }
            Event::Executed(e) => {
                let (order, shares) = (self.orders.get_mut(&e.order.0)?, e.quantity.0);
                order.leaves = e.leaves.0;
                order.own =
                    (order.own.0 + shares, order.own.1 + u64::from(shares) * cents(e.price));
                let cents = vec![cents(e.price)];
                let fill = Fill { sequence, shares, cents, is_busted: false, amended: None };
                self.fills.insert((e.match_number.0, e.order.0), fill);
                Some((e.order.0, Kind::Executed))
            }
            Event::Canceled(e) => {
                let order = self.orders.get_mut(&e.order.0)?;
                (order.leaves, order.is_canceled) = (e.leaves.0, true);
                Some((e.order.0, Kind::Canceled))
            }
            Event::FillBusted(e) => {
                self.amend(e.match_number.0, e.order.0, None)?;
                Some((e.order.0, Kind::Busted))
            }
            Event::FillCorrected(e) => {
                self.amend(e.match_number.0, e.order.0, Some(cents(e.price)))?;
                Some((e.order.0, Kind::Corrected))
            }
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Rested Rejected Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
                ActionNoted IssueDefined
            } => None,
        }
    }

    /// Gives a fill another price, or busts it.
    fn amend(&mut self, match_number: u64, order: u64, cents: Option<u64>) -> Option<()> {
        let fill = self.fills.get_mut(&(match_number, order))?;
        let (own, shares) = (&mut self.orders.get_mut(&order)?.own, u64::from(fill.shares));
        own.1 = own.1 - shares * fill.price() + shares * cents.unwrap_or(0);
        own.0 -= if cents.is_none() { fill.shares } else { 0 };
        fill.cents.extend(cents);
        (fill.is_busted, fill.amended) = (cents.is_none(), Some(self.end));
        Some(())
    }
}

/// The message of OUCH that an event must become.
fn as_ouch(event: &Event<'_>, sequence: u64) -> Wire {
    let (kind, number, values) = match event {
        Event::Accepted(e) => ('A', e.user_ref_num, [e.quantity.0.into(), e.price.0, sequence]),
        Event::Replaced(e) => ('U', e.user_ref_num, [e.quantity.0.into(), e.price.0, sequence]),
        Event::Executed(e) => {
            ('E', e.user_ref_num, [e.quantity.0.into(), e.price.0, e.match_number.0])
        }
        Event::Canceled(e) => ('C', e.user_ref_num, [e.decrement.0.into(), 0, 0]),
        Event::Rejected(e) => ('J', e.user_ref_num, [e.reason.into(), 0, 0]),
        Event::FillBusted(e) => ('B', e.user_ref_num, [0, 0, e.match_number.0]),
        Event::FillCorrected(e) => {
            ('F', e.user_ref_num, [e.quantity.0.into(), e.price.0, e.match_number.0])
        }
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Rested Reduced Restated SelfMatchCanceled
            MassCanceled CrossTraded Indication TradeBusted TradeCorrected CancelRejected Reprinted
            OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
        } => return Wire::OTHER,
    };
    Wire { kind, order: number.0.into(), values }
}

/// The message of ITCH that an event must become.
fn as_itch(event: &Event<'_>, sequence: u64) -> Wire {
    let (kind, order, values) = match event {
        Event::Accepted(e) => ('A', sequence, [e.quantity.0.into(), e.price.0, 0]),
        Event::Rested(e) => ('A', e.order.0, [e.quantity.0.into(), e.price.0, 0]),
        Event::Executed(e) => ('E', e.shown_as.0, [e.shown.0.into(), 0, e.match_number.0]),
        Event::Canceled(e) => ('D', e.order.0, [0; 3]),
        Event::Replaced(e) if e.original_shown_as.is_none() => {
            ('A', sequence, [e.quantity.0.into(), e.price.0, 0])
        }
        Event::Reduced(e) if e.leaves.is_zero() => ('D', e.shown_as.0, [0; 3]),
        Event::Replaced(e) if e.rests == 1 => {
            ('U', e.original_shown_as.0, [e.quantity.0.into(), e.price.0, sequence])
        }
        Event::Replaced(e) => ('D', e.original_shown_as.0, [0; 3]),
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Rejected Reduced Restated SelfMatchCanceled
            MassCanceled CrossTraded Indication TradeBusted TradeCorrected CancelRejected FillBusted
            FillCorrected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
            ActionNoted IssueDefined
        } => return Wire::OTHER,
    };
    Wire { kind, order, values }
}
