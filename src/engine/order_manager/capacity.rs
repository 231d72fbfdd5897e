//! The capacity of the engine: how many orders, balances, definitions and so on it has room for.
//!
//! A command that exceeds the capacity is refused, and a refusal is an event. So the capacity is
//! set in the command log, by [`VenueLimits`], and not in a node's own configuration.
//!
//! Room is checked before a command changes anything, so that no command fails half way:
//!
//! - Resting orders: when a firm is defined. The limits of all firms together are at most the
//!   venue's orders; otherwise the definition is refused.
//! - Open orders of a firm or a port: when an order is checked. Beyond the limit it is rejected
//!   with 0F, unless it is immediate and so never rests.
//! - Price levels: never. There are as many as resting orders, but only the memory for one level
//!   per 32 orders is touched at the start.
//! - Balances: when an order or a transfer is checked; the balances that it needs are opened then.
//!   Without room the order is rejected with 0F, or the transfer is refused.
//! - References of transfers: when a transfer is carried out. There is room for twice as many as
//!   the venue has balances. Then the lowest is dropped, and references up to it are refused.
//! - Client order ids: a firm has a window of eight per order that it may have open, and older ids
//!   are forgotten. Before version 4 further orders with an id are rejected with 0F.
//! - Busts and corrections: when one is carried out. After 16,384 in a day further ones are
//!   refused.
//! - Definitions: when one is added. It is refused if its table is full.
//! - Rows of the registry: when one is stored. A write that takes its table past the quota is
//!   refused. Their memory is allocated then, and not at the start.
//! - Subjects of risk limits: when a limit is set. Beyond
//!   [`SUBJECTS_MAX`](super::limits::SUBJECTS_MAX) it is refused.
//! - Symbols counted separately for a port's message rate: when a message arrives. Those beyond 256
//!   in a second share one count.
//! - Recent orders of an account, for detecting duplicates: when an order is accepted. The oldest
//!   of 16 is forgotten.
//! - Fills of one order: while it trades. After [`FILLS_MAX`] the rest is canceled by the same
//!   command, with reason `Z`.
//! - Events of one command: never. Frames end before a record that does not fit.
//! - Sequences of a stream: after each command, with a reserve for the largest next command. If
//!   they run out, the port or firm is closed until the next day.

use rialto_protocol::types::Nanos;
use rialto_protocol::types::command::{CommandHeader, VenueLimits};
use serde::{Deserialize, Serialize};

use super::OrderManager;

/// The capacity of the engine. All memory is reserved at the start, and nearly all of it is touched
/// then. Exceptions are touched when they are first used: the rows of definitions, price levels
/// beyond one per 32 orders, and the deadlines of expiring orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Resting orders in all books together, at most [`Capacity::ORDERS_MAX`]. The firms' limits of
    /// open orders share them.
    pub orders: u32,
    /// Balances, each of one account in one currency or instrument. The exchange remembers twice
    /// as many references of transfers.
    pub balances: u32,
    /// Currencies.
    pub currencies: u16,
    /// Firms.
    pub firms: u16,
    /// Ports, at most [`Capacity::PORTS_MAX`].
    pub ports: u32,
    /// Accounts.
    pub accounts: u32,
    /// Instruments.
    pub instruments: u16,
}

/// The most resting orders that one order can trade with. It bounds the time for which other orders
/// wait, and the size of the command's events: two records for each fill, some 2.5 MB.
pub(crate) const FILLS_MAX: usize = 10_000;

/// The size of a firm's window of client order ids, for each order that it may have open. The
/// memory suffices for all firms. An id takes about 80 bytes.
pub(super) const CLIENT_ORDER_IDS_PER_ORDER: u32 = 8;

/// The most open orders of a firm whose definition sets no limit, if the venue has room for several
/// such firms.
const OPEN_ORDERS_DEFAULT: u32 = 100_000;

/// The number of firms without a limit that a venue has room for.
const FIRMS_BY_DEFAULT: u32 = 8;

/// Room for the venue's own ports, which do not count against the capacity.
const OWN_PORTS_MAX: u32 = 16;

/// The most that a node's configuration can ask for.
const ACCOUNTS_MAX: u32 = 1 << 24;
const BALANCES_MAX: u32 = 1 << 30;

impl Capacity {
    /// The most ports, with the venue's own.
    pub(crate) fn all_ports(&self) -> u32 {
        self.ports.saturating_add(OWN_PORTS_MAX).min(Self::PORTS_MAX)
    }

    /// The most open orders of a firm whose definition sets no limit: 100,000, or an eighth of the
    /// venue's `orders` if that is less.
    #[must_use]
    pub fn open_orders_default(orders: u32) -> u32 {
        OPEN_ORDERS_DEFAULT.min(orders / FIRMS_BY_DEFAULT).max(1)
    }

    /// The most ports: the index key of an open order has 24 bits for the port.
    pub const PORTS_MAX: u32 = (1 << 24) - 1;

    /// The most resting orders. It keeps the events of all orders for one port well below the
    /// largest sequence of the port's stream.
    pub const ORDERS_MAX: u32 = 1 << 28;

    /// Whether a venue can have this capacity. Stored ones are checked before their memory is
    /// reserved.
    pub(crate) fn is_possible(&self) -> bool {
        (1..=Self::ORDERS_MAX).contains(&self.orders)
            && (1..=Self::PORTS_MAX).contains(&self.ports)
            && (1..=ACCOUNTS_MAX).contains(&self.accounts)
            && (1..=BALANCES_MAX).contains(&self.balances)
            && self.instruments > 0
    }

    /// Orders that one command carries into a new day.
    pub const CARRIED_MAX: usize = 4_096;

    /// A small venue for examples and tests, created quickly.
    pub const SMALL: Self = Self {
        orders: 4_096,
        balances: 4_096,
        currencies: 8,
        firms: 64,
        ports: 256,
        accounts: 1_024,
        instruments: 64,
    };

    /// The command that sets this capacity, and the size of the event log's segments.
    #[must_use]
    pub const fn limits(&self, event_segment_bytes: u64) -> VenueLimits {
        let &Self { orders, balances, currencies, firms, .. } = self;
        let &Self { ports, accounts, instruments, .. } = self;
        VenueLimits {
            header: CommandHeader::internal::<VenueLimits>(Nanos::ZERO),
            event_segment_bytes,
            orders,
            balances,
            ports,
            accounts,
            currencies,
            firms,
            instruments,
            reserved: [0; 74],
        }
    }
}

impl OrderManager {
    /// Maps the pages of the large tables that are otherwise mapped as they are used.
    pub(crate) fn prefault(&mut self) {
        self.client_order_ids.prefault();
        self.orders.prefault();
    }
}

impl From<&VenueLimits> for Capacity {
    fn from(limits: &VenueLimits) -> Self {
        let &VenueLimits { orders, balances, currencies, firms, .. } = limits;
        let &VenueLimits { ports, accounts, instruments, .. } = limits;
        Self { orders, balances, currencies, firms, ports, accounts, instruments }
    }
}

impl Default for Capacity {
    /// A million resting orders and 16,384 ports. Takes about 350 MB with a hundred instruments.
    fn default() -> Self {
        Self {
            orders: 1 << 20,
            balances: 1 << 20,
            currencies: 64,
            firms: 4_096,
            ports: 16_384,
            accounts: 1 << 17,
            instruments: 4_096,
        }
    }
}
