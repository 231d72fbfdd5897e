//! The accounts, orders and fills of the firms that a gateway trades for, folded from the event
//! log.
//!
//! The ledger is cleared at the start of each trading day, whose first events restate every account
//! and balance.

mod account;
mod continued;
mod holds;
mod lookups;
mod order;
mod spill;
mod store;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Bound;

pub use account::{Account, Fill};
use continued::Carried;
use foldhash::HashMap;
use holds::{Hold, Tariff};
pub use order::{Details, Order, Status};
use rialto_event_store::LogRecord;
use rialto_market_data::views::OrderSide;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    Accepted, BalanceChanged, Event, EventHeader, Executed, Replaced,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, CancelReason, ClientOrderId, CurrencyCode, CurrencyId,
    FirmId, InstrumentId, Lapse, Liquidity, Nanos, OrderRef, PortId, PortName, Price, Quantity,
    Rules, Side,
};
use serde::{Deserialize, Serialize};
use spill::Spill;
pub use {lookups::Selection, spill::Scope};

/// The accounts and orders of the tracked firms on one trading day.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Ledger {
    /// The port that orders are sent through.
    port: Option<PortName>,
    port_id: PortId,
    /// Whether accounts are tracked at all.
    tracks_accounts: bool,
    /// The firms whose accounts are tracked; empty means all.
    firms: Vec<FirmId>,
    /// The firm of each other port.
    port_firms: HashMap<PortId, FirmId>,
    currencies: HashMap<CurrencyId, Currency>,
    accounts: HashMap<AccountId, Account>,
    tariff: Tariff,
    /// Boxed, so that a new order gets the memory of one that has just closed.
    orders: HashMap<OrderRef, Box<Entry>>,
    /// The open orders, with [`Scope::Port`]. Otherwise their accounts list them.
    open_by_port: BTreeSet<(PortId, OrderRef)>,
    /// The sequence and time of the day's first event.
    day: (u64, Nanos),
    date: u32,
    /// Orders by [`Scope::id_of`].
    by_client_id: HashMap<(u32, ClientOrderId), OrderRef>,
    /// The last order of each replace chain, by its first.
    chains: HashMap<OrderRef, OrderRef>,
    /// The first reference of triggered and carried orders, by their later ones.
    continued: HashMap<OrderRef, OrderRef>,
    carried: Carried,
    rules: Rules,
    /// The busted and corrected fills, by sequence. The engine limits their number.
    amended: HashMap<u64, Fill>,
    spill: Spill,
    /// Whether further events of the current command follow.
    is_within_command: bool,
    /// Responses held back until the last event of their command.
    #[serde(skip)]
    held_back: Vec<Answer>,
    #[serde(skip)]
    answers: Vec<Answer>,
    #[serde(skip)]
    changes: Vec<Change>,
    totals: Totals,
}

/// All that the ledger knows of an order.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    order: Order,
    details: Details,
    hold: Hold,
    /// The first order of its replace chain.
    first: OrderRef,
    /// The reference under which the engine has it.
    latest: OrderRef,
}

/// Market-wide counts since the program started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Orders and replaces, accepted or rejected.
    pub orders: u64,
    /// Trades.
    pub trades: u64,
}

/// Whether a fill's liquidity flag means maker; `None` for an auction fill.
#[must_use]
pub fn is_maker(liquidity: u8) -> Option<bool> {
    let liquidity = Liquidity::from_byte(liquidity);
    let is_auction = liquidity.is_some_and(|liquidity| liquidity.cross().is_some());
    (!is_auction).then_some(liquidity != Some(Liquidity::Removed))
}

/// A currency of the day.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Currency {
    /// Its code, such as `USD`.
    pub code: CurrencyCode,
    /// Decimals of its amounts.
    pub decimals: u8,
}

/// The exchange's response to a request of this program's port. `number` is a `UserRefNum`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// An order or a replace was accepted.
    Accepted { number: u32, order: OrderRef },
    /// An order or a replace was rejected.
    Rejected { number: u32, reason: u16 },
    /// An order is no longer open.
    Closed { order: OrderRef },
    /// A cancel was rejected or deferred: the order is locked in until its auction ends.
    TooLate { number: u32 },
    /// The response to an Account Query, which follows those to all earlier requests. `next` is the
    /// next `UserRefNum`, or 0 if they are exhausted.
    Ready { next: u32 },
}

/// A change notification for an account's subscribers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The account's cash or positions changed.
    Balances(AccountId),
    /// One of the account's orders changed.
    Order(AccountId, OrderRef),
    /// A new fill, at this index of [`Account::fills`].
    Fill(AccountId, usize),
    /// An earlier fill was busted or corrected.
    Amended(AccountId),
    /// A new trading day began, which resets everything.
    Day,
}

/// The notional: price times quantity.
fn value(price: Price, quantity: Quantity) -> u128 {
    u128::from(price.0) * u128::from(quantity.0)
}

/// A fill as the event of its bust or correction tells it, with that event's sequence and time.
macro_rules! told {
    ($event:ident, $order:ident, $sequence:ident, $time:ident) => {
        Fill {
            sequence: $sequence,
            match_number: $event.match_number,
            order: $order,
            instrument: $event.header.instrument,
            time: $time,
            is_buy: $event.side == Side::Buy.byte(),
            price: $event.price,
            quantity: $event.quantity,
            fee: $event.fee,
            currency: $event.currency,
            is_maker: is_maker($event.liquidity),
            is_busted: false,
        }
    };
}

impl Ledger {
    /// A ledger of the port's firm, or of all firms if `port` is `None`. Unless `tracks_accounts`
    /// is set, it keeps only totals and responses.
    #[must_use]
    pub fn new(port: Option<PortName>, tracks_accounts: bool) -> Self {
        Self { port, tracks_accounts, ..Self::default() }
    }

    /// Applies the next event of the log.
    pub fn apply(&mut self, event: &Event<'_>, header: &EventHeader, sequence: u64, time: Nanos) {
        self.tariff.learn(event, header, &self.currencies);
        match event {
            Event::DayStarted(e) => self.begin_day(e.date, sequence, time),
            Event::CurrencyDefined(e) => {
                let currency = Currency { code: e.code, decimals: e.cash_decimals };
                self.currencies.insert(e.currency, currency);
            }
            Event::PortDefined(e) if Some(e.name.upper()) == self.port => {
                self.port_id = e.port;
                self.keep_firms(vec![e.firm_id]);
            }
            Event::PortDefined(e) => drop(self.port_firms.insert(e.port, e.firm_id)),
            Event::AccountDefined(e) if self.tracks_accounts_of(e.firm_id) => {
                let account = self.accounts.entry(e.account).or_default();
                account.firm = e.firm_id;
                account.status = AccountStatus::from_byte(e.status);
                self.changes.push(Change::Balances(e.account));
            }
            Event::BalanceChanged(e) => self.set_balance(e, header.instrument),
            Event::Accepted(e) => self.accept(e, header, sequence, time),
            Event::OrderIdentified(e) => self.identify(e),
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::Replaced(e) => self.replace(e, header, sequence, time),
            Event::Executed(e) => self.execute(e, header.instrument, sequence, time),
            Event::Canceled(e) => self.cancel(e.order, e.leaves, e.reason),
            Event::SelfMatchCanceled(e) => {
                self.cancel(e.order, e.leaves, CancelReason::SelfMatch.byte());
            }
            Event::Modified(e) => self.reduce(e.order, e.quantity, Status::Canceled, |entry| {
                entry.order.quantity = entry.order.executed + e.quantity.0;
            }),
            Event::Rejected(e) => {
                self.totals.orders += 1;
                let (number, reason) = (e.user_ref_num.0, e.reason);
                self.answer(header, e.user_ref_idx, Answer::Rejected { number, reason });
            }
            Event::CancelRejected(e) => {
                let number = e.user_ref_num.0;
                self.answer(header, e.user_ref_idx, Answer::TooLate { number });
            }
            Event::AccountAnswered(e) => {
                let next = e.next_user_ref_num.0;
                self.answer(header, e.user_ref_idx, Answer::Ready { next });
            }
            Event::FillBusted(e) => {
                self.restate(e.account, (e.currency, e.cash), (header.instrument, e.shares));
                let order = self.order_of_fill(e.account, e.match_number, (e.order, e.side));
                self.amend(e.account, told!(e, order, sequence, time), |fill| {
                    fill.is_busted = true;
                });
                self.amend_orders(self.heir_of(e.order).unwrap_or(order), |order| {
                    order.busted += e.quantity.0;
                    order.value = order.value.saturating_sub(value(e.price, e.quantity));
                });
            }
            Event::FillCorrected(e) => {
                self.restate(e.account, (e.currency, e.cash), (header.instrument, e.shares));
                let order = self.order_of_fill(e.account, e.match_number, (e.order, e.side));
                self.amend(e.account, told!(e, order, sequence, time), |fill| {
                    (fill.price, fill.fee) = (e.price, e.fee);
                });
                self.amend_orders(self.heir_of(e.order).unwrap_or(order), |order| {
                    let others = order.value.saturating_sub(value(e.old_price, e.quantity));
                    order.value = others + value(e.price, e.quantity);
                });
            }
            events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                FirmDefined AccountDefined InstrumentDefined TradingAction FeeSet
                RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                ShortSalesSet PortWentUp PortWentDown EntrySwitched Rested Reduced Restated
                MassCanceled CrossTraded Indication TradeBusted TradeCorrected Reprinted RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
        self.end_event(header);
    }

    /// Tracks only the accounts of these firms, until the next day begins.
    pub fn keep_firms(&mut self, firms: Vec<FirmId>) {
        self.accounts.retain(|_, account| firms.contains(&account.firm));
        self.firms = firms;
    }

    /// A tracked account.
    #[must_use]
    pub fn account(&self, account: AccountId) -> Option<&Account> {
        self.accounts.get(&account)
    }

    /// An order of a tracked account.
    #[must_use]
    pub fn order(&self, order: OrderRef) -> Option<&Order> {
        self.orders.get(&self.first_of(order)).map(|entry| &entry.order)
    }

    /// More about an order of a tracked account.
    #[must_use]
    pub fn details(&self, order: OrderRef) -> Option<&Details> {
        self.orders.get(&order).map(|entry| &entry.details)
    }

    /// An order's own fills, oldest first, without those of the orders it replaced.
    pub fn fills_of(&self, order: &Order) -> impl Iterator<Item = &Fill> {
        let account = self.account(order.account);
        account.into_iter().flat_map(|account| account.fills_of(order.reference, 0))
    }

    /// The latest order in this order's replace chain; the order itself if it was not replaced.
    #[must_use]
    pub fn last_of(&self, order: OrderRef) -> Option<&Order> {
        let first = self.orders.get(&order)?.first;
        self.order(*self.chains.get(&first).unwrap_or(&order))
    }

    /// The account's order with this client order id today.
    #[must_use]
    pub fn order_of_client(&self, account: AccountId, id: ClientOrderId) -> Option<&Order> {
        self.order(*self.by_client_id.get(&(account.0, id))?)
    }

    /// The sequence and time of the day's first event; 0 before the first day.
    #[must_use]
    pub const fn day(&self) -> (u64, Nanos) {
        self.day
    }

    /// A currency.
    #[must_use]
    pub fn currency(&self, currency: CurrencyId) -> Option<&Currency> {
        self.currencies.get(&currency)
    }

    /// Whether this is the program's own port, whose orders it can cancel and replace.
    #[must_use]
    pub fn is_own_port(&self, port: PortId) -> bool {
        port == self.port_id
    }

    /// The market-wide counts.
    #[must_use]
    pub const fn totals(&self) -> Totals {
        self.totals
    }

    /// Takes the responses to this program's requests since the last call.
    pub fn take_answers(&mut self) -> Vec<Answer> {
        std::mem::take(&mut self.answers)
    }

    /// Takes the change notifications since the last call.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    fn begin_day(&mut self, date: u32, sequence: u64, time: Nanos) {
        let carried = self.carried_into(date);
        // The report of a bust needs the order, which may be of an earlier session of the date.
        if self.spill.scope == Scope::Port && date == self.date {
            (self.day, self.carried) = ((sequence, time), carried);
            return self.firms.clear();
        }
        let (day, changes, totals) = ((sequence, time), vec![Change::Day], self.totals);
        // Responses of the day before that were not taken yet are still owed.
        let (answers, spill) = (self.take_answers(), self.spill.next_day());
        *self = Self {
            carried,
            day,
            date,
            spill,
            answers,
            changes,
            totals,
            rules: self.rules,
            ..Self::new(self.port, self.tracks_accounts)
        };
    }

    #[inline]
    fn tracks_accounts_of(&self, firm: FirmId) -> bool {
        self.tracks_accounts && (self.firms.is_empty() || self.firms.contains(&firm))
    }

    /// Records the response if it is for channel 0 of this program's port.
    fn answer(&mut self, header: &EventHeader, channel: u8, answer: Answer) {
        if !self.port_id.is_none() && header.port == self.port_id && channel == 0 {
            self.held_back.push(answer);
        }
    }

    fn set_balance(&mut self, event: &BalanceChanged, instrument: InstrumentId) {
        let Some(account) = self.accounts.get_mut(&event.account) else { return };
        if AssetKind::from_byte(event.asset_kind) == Some(AssetKind::Cash) {
            account.cash.insert(event.currency, event.balance);
        } else {
            account.shares.insert(instrument, event.balance);
        }
        self.changes.push(Change::Balances(event.account));
    }

    fn accept(&mut self, event: &Accepted, header: &EventHeader, sequence: u64, time: Nanos) {
        self.totals.orders += 1;
        if self.accounts.contains_key(&event.account) {
            self.enter(Order::accepted(event, header, sequence, time), Details::accepted(event));
        }
        let (number, order) = (event.user_ref_num.0, OrderRef(sequence));
        self.answer(header, event.user_ref_idx, Answer::Accepted { number, order });
    }

    fn replace(&mut self, event: &Replaced, header: &EventHeader, sequence: u64, time: Nanos) {
        if let Some(first) = event.continues() {
            return self.continue_order(event, first, sequence, time);
        }
        self.totals.orders += 1;
        let (number, order) = (event.user_ref_num.0, OrderRef(sequence));
        self.answer(header, event.user_ref_idx, Answer::Accepted { number, order });
        if let Some(original) = self.order(event.original) {
            let details = Details::replacing(original, event);
            let hold = self.orders[&original.reference].hold;
            self.enter(original.replaced_by(event, header, sequence, time), details);
            if event.kept_place() {
                self.reduce(order, event.quantity, Status::Canceled, |entry| entry.hold = hold);
            }
            self.reduce(event.original, Quantity::ZERO, Status::Replaced, |original| {
                original.order.successor = order;
            });
        }
    }

    fn enter(&mut self, order: Order, details: Details) {
        let Some(account) = self.accounts.get_mut(&order.account) else { return };
        let mut hold = Hold::default();
        if self.spill.directory.is_none() {
            account.list_order(&order);
        }
        if order.end.is_some() {
            self.spill.note_closed(order.reference);
        } else if self.spill.scope == Scope::Account {
            hold = self.tariff.hold(account.firm, order.instrument);
            account.open.insert(order.reference);
            account.held.add(&order, &hold);
        } else {
            self.open_by_port.insert((order.port, order.reference));
        }
        self.changes.push(Change::Order(order.account, order.reference));
        let last = order.reference;
        let first = self.orders.get(&details.predecessor).map_or(last, |entry| entry.first);
        if first != last {
            self.chains.insert(first, last);
        }
        self.orders.insert(last, Box::new(Entry { order, details, hold, first, latest: last }));
    }

    fn execute(&mut self, event: &Executed, instrument: InstrumentId, sequence: u64, time: Nanos) {
        self.totals.trades += u64::from(event.match_number.0 == sequence);
        let order = self.first_of(event.order);
        let Some(account) = self.accounts.get_mut(&event.account) else { return };
        let is_buy = event.side == Side::Buy.byte();
        let (sign, shares) = (if is_buy { 1 } else { -1 }, i64::from(event.quantity.0));
        *account.cash.entry(event.currency).or_default() -= sign * event.notional + event.fee;
        *account.shares.entry(instrument).or_default() += sign * shares;
        let index = account.fills.len();
        account.fills.push(Fill {
            sequence,
            match_number: event.match_number,
            order,
            instrument,
            time,
            is_buy,
            price: event.price,
            quantity: event.quantity,
            fee: event.fee,
            currency: event.currency,
            is_maker: is_maker(event.liquidity),
            is_busted: false,
        });
        if self.spill.directory.is_none() {
            account.list_fill(index);
        }
        self.spill.note_fill(event.account);
        self.changes.push(Change::Fill(event.account, index));
        self.changes.push(Change::Balances(event.account));
        self.note_traded(event.order);
        self.reduce(event.order, event.leaves, Status::Filled, |entry| {
            entry.order.executed += event.quantity.0;
            entry.order.value += value(event.price, event.quantity);
            if event.liquidity != Liquidity::Removed.byte() {
                entry.hold.charge(event.notional);
            }
        });
    }

    fn cancel(&mut self, order: OrderRef, leaves: Quantity, reason: u8) {
        self.reduce(order, leaves, Status::after_cancel(reason), |entry| {
            entry.details.cancel_reason =
                CancelReason::from_byte(reason).filter(|_| leaves.is_zero());
            entry.details.lapse = Lapse::from_byte(reason);
            if !leaves.is_zero() {
                entry.order.quantity = entry.order.executed + leaves.0;
            }
        });
    }

    /// Applies `change` to an order, and updates its open quantity and what it holds. At zero, the
    /// order closes with the status `end`.
    fn reduce(
        &mut self,
        reference: OrderRef,
        leaves: Quantity,
        end: Status,
        change: impl FnOnce(&mut Entry),
    ) {
        let reference = self.first_of(reference);
        let Some(entry) = self.orders.get_mut(&reference) else { return };
        let owner = (self.spill.scope == Scope::Account).then_some(entry.order.account);
        let mut account = owner.and_then(|owner| self.accounts.get_mut(&owner));
        if let Some(account) = &mut account {
            account.held.remove(&entry.order, &entry.hold);
        }
        change(entry);
        entry.order.leaves = leaves.0;
        self.changes.push(Change::Order(entry.order.account, reference));
        if leaves.is_zero() {
            entry.order.end = Some(end);
            self.spill.note_closed(reference);
            self.open_by_port.remove(&(entry.order.port, reference));
            if entry.order.port == self.port_id {
                self.held_back.push(Answer::Closed { order: reference });
            }
        }
        match account {
            Some(account) if leaves.is_zero() => drop(account.open.remove(&reference)),
            Some(account) => account.held.add(&entry.order, &entry.hold),
            None => {}
        }
    }

    /// Sets an account's cash and position to the balances that an event states.
    fn restate(
        &mut self,
        account: AccountId,
        (currency, cash): (CurrencyId, i64),
        (instrument, shares): (InstrumentId, i64),
    ) {
        let Some(known) = self.accounts.get_mut(&account) else { return };
        known.cash.insert(currency, cash);
        known.shares.insert(instrument, shares);
        self.changes.push(Change::Balances(account));
    }

    /// Amends an order and its replacements, whose totals include its fills.
    fn amend_orders(&mut self, order: OrderRef, change: impl Fn(&mut Order)) {
        let mut next = order;
        while !next.is_none() {
            if !self.orders.contains_key(&next)
                && let Some(spilled) = self.spill.order(next)
            {
                // The changed order stays in memory, because a checkpoint relies on the stored row
                // as it is.
                self.orders.insert(next, Box::new(spilled));
            }
            let Some(order) = self.orders.get_mut(&next).map(|it| &mut it.order) else { break };
            change(order);
            self.changes.push(Change::Order(order.account, next));
            next = order.successor;
        }
    }

    /// Amends a fill. Of one from an earlier session, only what the event has told is known.
    fn amend(
        &mut self,
        account: AccountId,
        told @ Fill { match_number: number, order, .. }: Fill,
        change: impl FnOnce(&mut Fill),
    ) {
        let mut fill = self.find_fill(account, number, order).unwrap_or(told);
        let Some(known) = self.accounts.get_mut(&account) else { return };
        change(&mut fill);
        if let Some(index) = known.find_fill(number, order) {
            known.fills[index] = fill;
            known.amended.push(index);
        }
        known.amendments.push(fill.sequence);
        self.amended.insert(fill.sequence, fill);
        self.changes.push(Change::Amended(account));
    }
}

// Each list of open orders costs only the orders that it has.
impl Ledger {
    /// An account's open orders, oldest first.
    pub fn open_orders(&self, account: AccountId) -> impl Iterator<Item = &Order> {
        let open = self.account(account).into_iter().flat_map(|account| &account.open);
        open.filter_map(|order| self.order(*order))
    }

    /// A port's open orders with a higher reference than `after`, oldest first. Only a ledger with
    /// [`Scope::Port`] lists them.
    pub fn open_orders_of_port(
        &self,
        port: PortId,
        after: OrderRef,
    ) -> impl Iterator<Item = &Order> {
        let range = (Bound::Excluded((port, after)), Bound::Included((port, OrderRef(u64::MAX))));
        self.open_by_port.range(range).filter_map(|(_, order)| self.open_order(*order))
    }

    /// The open orders of all tracked accounts, in no particular order.
    pub fn all_open_orders(&self) -> impl Iterator<Item = &Order> {
        // The scope decides which of the two lists has them.
        let by_account = self.accounts.keys().flat_map(|account| self.open_orders(*account));
        by_account.chain(self.open_by_port.iter().filter_map(|(_, order)| self.open_order(*order)))
    }

    fn open_order(&self, order: OrderRef) -> Option<&Order> {
        self.order(order).filter(|order| order.end.is_none())
    }
}

impl Ledger {
    /// Ends an event, or passes one that is not applied: it may be the last of its command.
    #[inline]
    pub fn end_event(&mut self, header: &EventHeader) {
        self.is_within_command = header.flags & EventHeader::LAST == 0;
        if !self.is_within_command && !self.held_back.is_empty() {
            self.answers.append(&mut self.held_back);
        }
    }
}

/// Skips the orders of the firms that the ledger does not track. Its totals then lack them.
impl OrderSide for Ledger {
    #[inline]
    fn skips(&mut self, header: &EventHeader, _: &LogRecord<'_>) -> bool {
        let firm = self.port_firms.get(&header.port).filter(|_| !self.is_own_port(header.port));
        let is_foreign = firm.is_some_and(|firm| !self.tracks_accounts_of(*firm));
        if is_foreign {
            self.end_event(header);
        }
        is_foreign
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        self.apply(event, header, record.sequence, record.header.time);
    }
}
