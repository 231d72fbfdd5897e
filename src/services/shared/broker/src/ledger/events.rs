//! Applies the events of the log to the ledger.
//!
//! An order enters through [`Ledger::insert_order`]. Its open quantity, price and hold change only
//! through [`Ledger::update_order`], which keeps the sums of its account's holds in step.

use rialto_event_store::LogRecord;
use rialto_market_data::views::OrderSide;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    Accepted, AccountDefined, BalanceChanged, Event, EventHeader, Executed, Modified, PortDefined,
    Replaced,
};
use rialto_protocol::types::{
    AccountStatus, AssetKind, CancelReason, InstrumentId, Lapse, Liquidity, Nanos, OrderRef,
    Quantity, Rules,
};

use super::amendments::Amendment;
use super::holds::Hold;
use super::order::value;
use super::{Answer, Change, Currency, Details, Entry, Fill, Ledger, Order, Scope, Stamp, Status};

impl Ledger {
    /// Applies the next event of the log.
    pub fn apply(&mut self, event: &Event<'_>, header: &EventHeader, sequence: u64, time: Nanos) {
        let stamp = Stamp { sequence, time };
        self.tariff.apply(event, header, &self.currencies);
        self.collect_fee(event, sequence);
        match event {
            Event::DayStarted(e) => self.begin_day(e.date, stamp),
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::CurrencyDefined(e) => {
                let currency = Currency { code: e.code, decimals: e.cash_decimals };
                self.currencies.insert(e.currency, currency);
            }
            Event::PortDefined(e) => self.define_port(e),
            Event::AccountDefined(e) => self.define_account(e),
            Event::BalanceChanged(e) => self.set_balance(e, header.instrument, stamp),
            Event::Accepted(e) => self.accept(e, header, stamp),
            Event::OrderIdentified(e) => self.identify(e),
            Event::Replaced(e) => match e.continues() {
                Some(first) => self.continue_order(e, first, stamp),
                None => self.replace(e, header, stamp),
            },
            Event::Executed(e) => self.execute(e, header.instrument, stamp),
            Event::Canceled(e) => self.cancel(e.order, e.leaves, e.reason),
            Event::SelfMatchCanceled(e) => {
                self.cancel(e.order, e.leaves, CancelReason::SelfMatch.byte());
            }
            Event::Modified(e) => self.modify(e),
            Event::Rejected(e) => {
                self.totals.orders += 1;
                let answer = Answer::Rejected { number: e.user_ref_num.0, reason: e.reason };
                self.answer(header, e.user_ref_idx, answer);
            }
            Event::CancelRejected(e) => {
                self.answer(header, e.user_ref_idx, Answer::TooLate { number: e.user_ref_num.0 });
            }
            Event::AccountAnswered(e) => {
                self.answer(header, e.user_ref_idx, Answer::Ready { next: e.next_user_ref_num.0 });
            }
            Event::FillBusted(e) => self.amend(&Amendment::bust(e, stamp)),
            Event::FillCorrected(e) => self.amend(&Amendment::correction(e, stamp)),
            events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                FirmDefined InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet
                PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched Rested Reduced Restated MassCanceled CrossTraded
                Indication TradeBusted TradeCorrected Reprinted RowPut TickTableDefined
                InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
        self.end_event(header);
    }

    fn begin_day(&mut self, date: u32, stamp: Stamp) {
        let carried = self.carried_into(date);
        // The report of a bust needs the order, which may be of an earlier session of the date.
        let keeps_orders = self.settings.scope == Scope::Port && date == self.date;
        if keeps_orders {
            self.firms.clear();
        } else {
            self.spill.discard();
            *self = Self {
                date,
                rules: self.rules,
                totals: self.totals,
                // Requests of the day before still wait for the answers that were not taken yet.
                answers: self.take_answers(),
                changes: vec![Change::Day],
                ..Self::new(self.settings.clone())
            };
        }
        self.day_start = stamp;
        self.carried = carried;
    }

    fn define_port(&mut self, event: &PortDefined) {
        if Some(event.name.upper()) == self.settings.port {
            self.port_id = event.port;
            self.keep_firms(vec![event.firm_id]);
        } else {
            self.port_firms.insert(event.port, event.firm_id);
        }
    }

    fn define_account(&mut self, event: &AccountDefined) {
        if !self.tracks_accounts_of(event.firm_id) {
            return;
        }
        let account = self.accounts.entry(event.account).or_default();
        account.firm = event.firm_id;
        account.status = AccountStatus::from_byte(event.status);
        self.changes.push(Change::Balances { account: event.account });
    }

    fn set_balance(&mut self, event: &BalanceChanged, instrument: InstrumentId, stamp: Stamp) {
        let Some(account) = self.accounts.get_mut(&event.account) else { return };
        account.last_movement = stamp.sequence;
        if AssetKind::from_byte(event.asset_kind) == Some(AssetKind::Cash) {
            account.cash.insert(event.currency, event.balance);
        } else {
            account.shares.insert(instrument, event.balance);
        }
        self.changes.push(Change::Balances { account: event.account });
    }

    fn accept(&mut self, event: &Accepted, header: &EventHeader, stamp: Stamp) {
        self.totals.orders += 1;
        if self.accounts.contains_key(&event.account) {
            self.insert_order(Order::accepted(event, header, stamp), Details::accepted(event));
        }
        let order = OrderRef(stamp.sequence);
        let answer = Answer::Accepted { number: event.user_ref_num.0, order };
        self.answer(header, event.user_ref_idx, answer);
    }

    fn replace(&mut self, event: &Replaced, header: &EventHeader, stamp: Stamp) {
        self.totals.orders += 1;
        let successor = OrderRef(stamp.sequence);
        // The acceptance must precede the original's `Answer::Closed`, which would also answer the
        // replace.
        let answer = Answer::Accepted { number: event.user_ref_num.0, order: successor };
        self.answer(header, event.user_ref_idx, answer);

        let Some(original) = self.orders.get(&self.first_of(event.original)) else { return };
        let hold = original.hold;
        let order = original.order.replaced_by(event, header, stamp);
        let details = Details::replacing(&original.order, event);
        self.insert_order(order, details);
        if event.kept_place() {
            // An order that only gets smaller keeps the fee rate with which it was entered.
            self.update_order(successor, |entry| entry.hold = hold);
        }
        self.update_order(event.original, |entry| {
            entry.order.successor = successor;
            entry.order.set_leaves(Quantity::ZERO, Status::Replaced);
        });
    }

    fn execute(&mut self, event: &Executed, instrument: InstrumentId, stamp: Stamp) {
        // A trade has one event for each side, and its match number is the sequence of the first.
        if event.match_number.0 == stamp.sequence {
            self.totals.trades += 1;
        }
        let order = self.first_of(event.order);
        let Some(account) = self.accounts.get_mut(&event.account) else { return };
        let index = account.fills.len();
        account.settle(Fill::of(event, order, instrument, stamp), event.notional);
        self.spill.note_fill(event.account);
        self.changes.push(Change::Fill { account: event.account, index });
        self.changes.push(Change::Balances { account: event.account });

        self.note_traded(event.order);
        self.update_order(event.order, |entry| {
            entry.order.executed += event.quantity.0;
            entry.order.value += value(event.price, event.quantity);
            entry.order.set_leaves(event.leaves, Status::Filled);
            if event.liquidity != Liquidity::Removed.byte() {
                entry.hold.charge(event.notional);
            }
        });
    }

    /// Cancels all of an order's open shares but `leaves`.
    pub(super) fn cancel(&mut self, order: OrderRef, leaves: Quantity, reason: u8) {
        self.update_order(order, |entry| {
            entry.order.set_leaves(leaves, Status::after_cancel(reason));
            entry.details.lapse = Lapse::from_byte(reason);
            if leaves.is_zero() {
                entry.details.cancel_reason = CancelReason::from_byte(reason);
            } else {
                entry.order.quantity = entry.order.executed + leaves.0;
            }
        });
    }

    fn modify(&mut self, event: &Modified) {
        self.update_order(event.order, |entry| {
            entry.order.quantity = entry.order.executed + event.quantity.0;
            entry.order.set_leaves(event.quantity, Status::Canceled);
        });
    }

    /// Adds an order of a tracked account. An immediate order that cannot trade is closed already.
    pub(super) fn insert_order(&mut self, order: Order, details: Details) {
        let Some(account) = self.accounts.get_mut(&order.account) else { return };
        let reference = order.reference;
        let mut hold = Hold::default();
        if !order.is_open() {
            self.spill.note_closed(reference);
        } else if self.settings.scope == Scope::Account {
            hold = self.tariff.hold(account.firm, order.instrument);
            account.open_order(&order, &hold);
        } else {
            self.open_by_port.insert((order.port, reference));
        }
        self.changes.push(Change::Order { account: order.account, order: reference });

        let first = self.orders.get(&details.predecessor).map_or(reference, |entry| entry.first);
        if first != reference {
            self.chains.insert(first, reference);
        }
        let entry = Entry { order, details, hold, first, latest: reference };
        self.orders.insert(reference, Box::new(entry));
    }

    /// Applies `change` to an order, and recomputes its hold. If the order has ended, it leaves the
    /// lists of open orders.
    pub(super) fn update_order(&mut self, reference: OrderRef, change: impl FnOnce(&mut Entry)) {
        let reference = self.first_of(reference);
        let Some(entry) = self.orders.get_mut(&reference) else { return };
        let account = match self.settings.scope {
            Scope::Account => self.accounts.get_mut(&entry.order.account),
            Scope::Port => None,
        };
        match account {
            Some(account) => account.update_order(entry, change),
            None => change(entry),
        }
        let order = &entry.order;
        self.changes.push(Change::Order { account: order.account, order: reference });
        if !order.is_open() {
            self.spill.note_closed(reference);
            self.open_by_port.remove(&(order.port, reference));
            if order.port == self.port_id {
                self.held_back.push(Answer::Closed { order: reference });
            }
        }
    }
}

/// Skips the orders of the firms that the ledger does not track. Its totals then lack them.
impl OrderSide for Ledger {
    #[inline]
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        let firm = self.port_firms.get(&header.port).filter(|_| !self.is_own_port(header.port));
        let is_foreign = firm.is_some_and(|firm| !self.tracks_accounts_of(*firm));
        if is_foreign {
            self.collect_skipped_fee(record);
            self.end_event(header);
        }
        is_foreign
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        Self::apply(self, event, header, record.sequence, record.header.time);
    }
}
