//! One generation's history: what the oracle makes of its events, and the indexes that the rules
//! need.

mod keys;
mod messages;
mod money;

use std::collections::BTreeMap;
use std::ops::Range;

use rialto_harness::oracle::{Facts, Fill};
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{AccountStatus, ActionState, Line, Phase};

pub(crate) use self::keys::{FillKey, OuchKey, StepKey};
use self::messages::{as_itch, as_ouch};
pub(crate) use self::money::{Executions, price_of};
use crate::records::{Time, Wire};
use crate::script::step_of;

const NANOS_PER_MS: u64 = 1_000_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// Clients are served from this history from this time on.
    pub(crate) began: Time,
    /// The sequence of the last event.
    pub(crate) end: u64,
    pub(crate) days: Vec<Day>,
    pub(crate) facts: Facts,
    /// The index of each fill in `facts`.
    fills: BTreeMap<FillKey, usize>,
    /// The events of orders, by sequence.
    pub(crate) changes: BTreeMap<u64, Change>,
    /// The orders that each step has entered. More than one is a fault.
    pub(crate) entered: BTreeMap<StepKey, Vec<u64>>,
    /// The sequences of the payments of each reference.
    pub(crate) transfers: BTreeMap<u64, Vec<u64>>,
    pub(crate) suspensions: Vec<Suspension>,
    /// The phase of the market's share.
    pub(crate) phase: Option<Phase>,
    /// The number of causes for which the share is halted now.
    pub(crate) halts: usize,
    /// The number of its auctions after outages.
    pub(crate) reopenings: usize,
    /// The stop orders that were triggered.
    pub(crate) triggers: usize,
    /// How often the corporate action of each date was carried out.
    pub(crate) actions: BTreeMap<u32, u32>,
    pub(crate) forks: Vec<Fork>,
    /// The changes of each chain of replaces, by its first order.
    chains: BTreeMap<u64, Vec<u64>>,
    /// The numbers of the ports, by name.
    pub(crate) ports: BTreeMap<String, u32>,
    /// By the time at which the checker read it. Log time does not tell when an event committed.
    progress: BTreeMap<Time, Progress>,
}

/// An event that suspends an account.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Suspension {
    pub(crate) sequence: u64,
    pub(crate) account: u32,
}

/// An event in a host's log that differs from the one that was read before at its sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fork {
    pub(crate) host: u32,
    pub(crate) sequence: u64,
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
    pub(crate) ouch: BTreeMap<OuchKey, Wire>,
    /// The messages of the feed, by sequence number.
    pub(crate) feed: BTreeMap<u64, FeedMessage>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct FeedMessage {
    /// The log time of its event.
    pub(crate) time: Time,
    pub(crate) wire: Wire,
}

/// An event of an order, and the state of the order's chain after it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) order: u64,
    pub(crate) root: u64,
    pub(crate) kind: Kind,
    pub(crate) leaves: u32,
    /// The executions of the whole chain.
    pub(crate) executed: Executions,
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
        self.facts.apply(time * NANOS_PER_MS, lines);
        self.index(&event, time);
        if let Some((order, kind)) = change_of(&event, self.end) {
            let root = self.facts.orders[&order].root;
            let last = self.last_of(order);
            let leaves = self.facts.orders[&last].leaves;
            let executed = self.executed(last);
            self.changes.insert(self.end, Change { order, root, kind, leaves, executed, time });
            self.chains.entry(root).or_default().push(self.end);
        }
        let Some(day) = self.days.last_mut() else { return };
        if header.port_sequence != 0 {
            let key = OuchKey { port: header.port.0, number: header.port_sequence.into() };
            day.ouch.insert(key, as_ouch(&event, self.end));
        }
        if header.feed_sequence != 0 {
            let wire = as_itch(&event, self.end);
            day.feed.insert(header.feed_sequence, FeedMessage { time, wire });
        }
    }

    /// Notes that all events so far were committed by this time.
    pub(crate) fn mark_committed(&mut self, by: Time) {
        let last = self.days.iter().rev().find_map(|day| day.feed.values().next_back());
        let feed_time = last.map_or(0, |message| message.time);
        self.progress.insert(by, Progress { end: self.end, feed_time });
    }

    /// The part of the log that is known to have been committed by this time.
    pub(crate) fn committed(&self, by: Time) -> Progress {
        self.progress.range(..=by).next_back().map_or_default(|(_, progress)| *progress)
    }

    /// The latest order of this order's chain.
    pub(crate) fn last_of(&self, order: u64) -> u64 {
        self.facts.orders[&order].successor.map_or(order, |next| self.last_of(next))
    }

    /// The executions of this order, and of the orders that it replaced.
    pub(crate) fn executed(&self, order: u64) -> Executions {
        let (shares, value) = self.facts.executed(self.facts.chain(&self.facts.orders[&order]));
        Executions { shares, value }
    }

    pub(crate) fn fill(&self, key: FillKey) -> Option<&Fill> {
        self.fills.get(&key).map(|&index| &self.facts.fills[index])
    }

    /// The fills of the trades with these match numbers.
    pub(crate) fn fills_of(&self, trades: Range<u64>) -> impl Iterator<Item = (&FillKey, &Fill)> {
        let first_of = |trade| FillKey { trade, order: 0 };
        self.fills
            .range(first_of(trades.start)..first_of(trades.end))
            .map(|(key, &index)| (key, &self.facts.fills[index]))
    }

    /// The fills of the trade with this match number: two if the log has that trade.
    pub(crate) fn sides_of(&self, trade: u64) -> impl Iterator<Item = &Fill> {
        self.fills_of(trade..trade + 1).map(|(_, fill)| fill)
    }

    /// The states that this order's chain has had, with their sequences.
    pub(crate) fn history(&self, order: u64) -> impl Iterator<Item = (u64, &Change)> {
        self.chains[&self.facts.orders[&order].root].iter().map(|at| (*at, &self.changes[at]))
    }

    /// Whether the order was filled, canceled or replaced by this time.
    pub(crate) fn has_ended(&self, order: u64, by: Time) -> bool {
        let mut changes = self.history(order).filter(|(at, c)| *at >= order && c.time <= by);
        changes.any(|(_, change)| change.leaves == 0 || change.order > order)
    }

    /// The orders that a step of this account has made.
    pub(crate) fn made(&self, account: u32, step: u32) -> &[u64] {
        self.entered.get(&StepKey { account, step }).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn account(&self, order: u64) -> u32 {
        self.facts.orders[&order].account
    }

    pub(crate) fn day(&self, session: &str) -> Option<&Day> {
        self.days.iter().find(|day| day.session == session)
    }

    /// Whether the trading day of this order was still open at a time.
    pub(crate) fn is_of_today(&self, order: u64, at: Time) -> bool {
        self.days[self.facts.orders[&order].day].ended.is_none_or(|ended| at < ended)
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

    fn index(&mut self, event: &Event<'_>, time: Time) {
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
                self.phase = Phase::from_byte(e.phase);
                self.halts = e.halt_causes().count();
                self.reopenings += usize::from(e.reason == *b"O1  ");
            }
            Event::Replaced(e) => {
                self.triggers += usize::from(e.continues().is_some() && !e.is_carried());
            }
            Event::Executed(e) => {
                let key = FillKey { trade: e.match_number.0, order: e.order.0 };
                self.fills.insert(key, self.facts.fills.len() - 1);
            }
            Event::ActionNoted(e) => {
                let is_done = e.state == ActionState::Done.byte();
                *self.actions.entry(e.terms.date).or_default() += u32::from(is_done);
            }
            Event::OrderIdentified(e) => {
                if let Some(step) = step_of(&e.client_order_id.to_string()) {
                    let key = StepKey { account: e.account.0, step };
                    self.entered.entry(key).or_default().push(e.order.0);
                }
            }
            Event::BalanceChanged(e) if e.reference != 0 => {
                self.transfers.entry(e.reference).or_default().push(self.end);
            }
            Event::AccountDefined(e) if e.status == AccountStatus::Suspended.byte() => {
                self.suspensions.push(Suspension { sequence: self.end, account: e.account.0 });
            }
            events! {
                TermStarted TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                VersionActivated CurrencyDefined FirmDefined AccountDefined BalanceChanged
                InstrumentDefined FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit
                TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched
                AccountAnswered Modified Accepted Rested Canceled Rejected Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected FillBusted FillCorrected Reprinted RowPut TickTableDefined
                InstrumentNamed IssueDefined
            } => {}
        }
    }
}

/// The order of an event that a client is told of, and what happened to it.
const fn change_of(event: &Event<'_>, sequence: u64) -> Option<(u64, Kind)> {
    match event {
        Event::Accepted(_) => Some((sequence, Kind::Accepted)),
        Event::Replaced(_) => Some((sequence, Kind::Replaced)),
        Event::Executed(e) => Some((e.order.0, Kind::Executed)),
        Event::Canceled(e) => Some((e.order.0, Kind::Canceled)),
        Event::FillBusted(e) => Some((e.order.0, Kind::Busted)),
        Event::FillCorrected(e) => Some((e.order.0, Kind::Corrected)),
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
            PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown
            EntrySwitched AccountAnswered Modified Rested Rejected Reduced Restated
            SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
            CancelRejected Reprinted OrderIdentified RowPut TickTableDefined InstrumentNamed
            ActionNoted IssueDefined
        } => None,
    }
}
