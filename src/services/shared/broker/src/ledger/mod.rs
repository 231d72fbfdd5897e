//! The accounts, orders and fills of the firms that a gateway trades for, folded from the event
//! log.
//!
//! The ledger is cleared at the start of each trading day, whose first events restate every account
//! and balance.
//!
//! Invariants, which `holds` and `account` assert where they change the state:
//!
//! - An order holds cash or shares exactly while it is open, and releases no more than it held.
//! - An account without open orders holds nothing.
//! - A fill moves shares one way and cash the other.
//!
//! Balances themselves have no bound. A short sale, a bust or a correction can leave one negative,
//! or below its holds. Nor is an event asserted against the state before it, because a reader that
//! retention has overtaken misses events.

mod account;
mod amendments;
mod consistency;
mod continued;
mod events;
mod fees;
mod holds;
mod lookups;
mod notifications;
mod order;
mod spill;
mod store;
mod tariff;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::PathBuf;

pub use account::{Account, Fill, is_maker};
use continued::Carried;
use fees::FeeAccount;
use foldhash::HashMap;
use holds::Hold;
pub use lookups::{OrderRecord, Selection};
pub use notifications::{Answer, Change};
pub use order::{Details, Order, Status};
use rialto_protocol::types::{
    AccountId, ClientOrderId, CurrencyCode, CurrencyId, FirmId, Nanos, OrderRef, PortId, PortName,
    Rules, stored,
};
use serde::{Deserialize, Serialize};
use spill::Spill;
pub use tariff::FeeRates;
use tariff::Tariff;

/// The accounts and orders of the tracked firms on one trading day.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ledger {
    settings: Settings,
    /// The id of [`Settings::port`]; none until the log has defined that port.
    port_id: PortId,
    /// The firms whose accounts are tracked; empty means all.
    firms: Vec<FirmId>,
    /// The firm of each other port.
    port_firms: HashMap<PortId, FirmId>,
    currencies: HashMap<CurrencyId, Currency>,
    tariff: Tariff,
    fee_account: FeeAccount,
    rules: Rules,
    date: u32,
    day_start: Stamp,
    totals: Totals,

    accounts: HashMap<AccountId, Account>,
    /// Boxed, so that a new order gets the memory of one that has just closed.
    orders: HashMap<OrderRef, Box<Entry>>,
    /// The open orders, with [`Scope::Port`]. Otherwise their accounts list them.
    open_by_port: BTreeSet<(PortId, OrderRef)>,
    by_client_id: HashMap<ScopedId, OrderRef>,
    /// The last order of each replace chain, by its first.
    chains: HashMap<OrderRef, OrderRef>,
    /// The first reference of triggered and carried orders, by their later ones.
    continued: HashMap<OrderRef, OrderRef>,
    carried: Carried,
    /// The busted and corrected fills, by sequence. The engine limits their number.
    amended: HashMap<u64, Fill>,
    spill: Spill,

    /// Whether further events of the current command follow.
    is_within_command: bool,
    /// Answers wait here until the last event of their command, so that the response to an order
    /// includes its immediate fills.
    #[serde(skip)]
    held_back: Vec<Answer>,
    #[serde(skip)]
    answers: Vec<Answer>,
    #[serde(skip)]
    changes: Vec<Change>,
}

/// Says which orders a [`Ledger`] keeps, and where.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The port that the gateway sends its orders through. The ledger tracks that port's firm, or
    /// all firms if this is `None`.
    pub port: Option<PortName>,
    /// If false, the ledger keeps only currencies, totals and answers.
    pub tracks_accounts: bool,
    /// The owner by which orders are looked up.
    pub scope: Scope,
    /// Where [`Ledger::spill`] stores closed orders and fills. `None` keeps them in memory.
    pub spill_directory: Option<PathBuf>,
}

/// The owner by which a gateway looks up orders, and within which a client order id is unique.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// Orders are found and listed by account, and their holds are computed.
    Account,
    /// Orders are found by port, only the open ones are listed, and holds are not computed.
    Port,
}

/// The place of an event in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The event's sequence.
    pub sequence: u64,
    /// The event's log time.
    pub time: Nanos,
}

/// Market-wide counts since the program started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Orders and replaces, accepted or rejected.
    #[serde(deserialize_with = "stored::number")]
    pub orders: u64,
    /// Trades.
    #[serde(deserialize_with = "stored::number")]
    pub trades: u64,
}

/// A currency of the day.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Currency {
    /// Its code, such as `USD`.
    pub code: CurrencyCode,
    /// Decimals of its amounts.
    #[serde(deserialize_with = "stored::decimals")]
    pub decimals: u8,
}

/// All that the ledger knows of an order.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    order: Order,
    details: Details,
    hold: Hold,
    /// The first order of its replace chain.
    first: OrderRef,
    /// The engine's reference for the order, which changes when it is triggered or carried.
    latest: OrderRef,
}

/// A client order id with its owner, which is an account or a port according to the [`Scope`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct ScopedId {
    owner: u32,
    id: ClientOrderId,
}

impl Ledger {
    /// An empty ledger.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            spill: Spill::new(&settings),
            settings,
            port_id: PortId::NONE,
            firms: Vec::new(),
            port_firms: HashMap::default(),
            currencies: HashMap::default(),
            tariff: Tariff::default(),
            fee_account: FeeAccount::default(),
            rules: Rules::default(),
            date: 0,
            day_start: Stamp::default(),
            totals: Totals::default(),
            accounts: HashMap::default(),
            orders: HashMap::default(),
            open_by_port: BTreeSet::new(),
            by_client_id: HashMap::default(),
            chains: HashMap::default(),
            continued: HashMap::default(),
            carried: Carried::default(),
            amended: HashMap::default(),
            is_within_command: false,
            held_back: Vec::new(),
            answers: Vec::new(),
            changes: Vec::new(),
        }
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

    /// An order that is in memory, as all open orders are. [`Ledger::find`] also has the others.
    #[must_use]
    pub fn order(&self, order: OrderRef) -> Option<&Order> {
        self.orders.get(&self.first_of(order)).map(|entry| &entry.order)
    }

    /// The details of an order that is in memory.
    #[must_use]
    pub fn details(&self, order: OrderRef) -> Option<&Details> {
        self.orders.get(&order).map(|entry| &entry.details)
    }

    /// An account's open orders, oldest first. Only a ledger with [`Scope::Account`] lists them.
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

    /// The day's first event; zero before the first day.
    #[must_use]
    pub const fn day_start(&self) -> Stamp {
        self.day_start
    }

    /// The rules in force.
    #[must_use]
    pub const fn rules(&self) -> Rules {
        self.rules
    }

    /// A currency.
    #[must_use]
    pub fn currency(&self, currency: CurrencyId) -> Option<&Currency> {
        self.currencies.get(&currency)
    }

    /// Whether this is the gateway's own port, whose orders it can cancel and replace.
    #[must_use]
    pub fn is_own_port(&self, port: PortId) -> bool {
        port == self.port_id
    }

    /// The market-wide counts.
    #[must_use]
    pub const fn totals(&self) -> Totals {
        self.totals
    }

    fn open_order(&self, order: OrderRef) -> Option<&Order> {
        self.order(order).filter(|order| order.is_open())
    }

    #[inline]
    fn tracks_accounts_of(&self, firm: FirmId) -> bool {
        self.settings.tracks_accounts && (self.firms.is_empty() || self.firms.contains(&firm))
    }
}

impl Scope {
    /// The key under which an order is found by its client order id.
    const fn id_of(self, order: &Order) -> ScopedId {
        let owner = match self {
            Self::Account => order.account.0,
            Self::Port => order.port.0,
        };
        ScopedId { owner, id: order.client_id }
    }
}
