//! Today's orders: the ledger, and the facts about them that only FIX needs.

use std::collections::VecDeque;
use std::path::PathBuf;

use foldhash::{HashMap, HashSet};
use rialto_broker::ledger::{self, Ledger, Order};
use rialto_protocol::types::{AccountId, ClientOrderId, MatchNumber, OrderRef, PortId};
use serde::{Deserialize, Serialize};

use crate::report::OrdStatus;

/// The resend of an order of an earlier day is ignored if it is among this many most recent orders,
/// and otherwise rejected as stale.
const RECENT_IDS_MAX: usize = 16_384;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Orders {
    pub(crate) ledger: Ledger,
    /// The event with an order's `ClOrdID` follows its acceptance, perhaps in the next frame. Until
    /// then the ledger cannot find the order by that id, so it is kept here.
    pub(super) unidentified: Option<UnidentifiedOrder>,
    /// The last `ClOrdID`s of each port's orders that may have come over FIX today.
    pub(super) recent_ids: HashMap<PortId, VecDeque<ClientOrderId>>,
    /// The ids of each port's last earlier day with orders: they may be resent to fill a gap.
    pub(super) previous_day_ids: HashMap<PortId, HashSet<ClientOrderId>>,
    /// The orders whose cancel waits for the end of their auction.
    pub(super) pending_cancel: HashSet<OrderRef>,
    /// The shares that were busted after their order had ended.
    pub(super) late_busts: HashMap<OrderRef, u32>,
    /// The event of the last correction of each fill.
    pub(super) corrections: HashMap<FillKey, u64>,
}

/// An accepted order whose `ClOrdID` is known only from the broker's request.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct UnidentifiedOrder {
    pub(super) port: PortId,
    pub(super) cl_ord_id: ClientOrderId,
    pub(super) order: OrderRef,
}

/// One side of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct FillKey {
    pub(super) match_number: u64,
    pub(super) side: u8,
}

impl Orders {
    pub(super) fn new(spill_directory: PathBuf) -> Self {
        Self {
            ledger: Ledger::new(ledger::Settings {
                port: None,
                tracks_accounts: true,
                scope: ledger::Scope::Port,
                spill_directory: Some(spill_directory),
            }),
            unidentified: None,
            recent_ids: HashMap::default(),
            previous_day_ids: HashMap::default(),
            pending_cancel: HashSet::default(),
            late_busts: HashMap::default(),
            corrections: HashMap::default(),
        }
    }

    pub(super) fn begin_day(&mut self) {
        // A port without orders keeps its older ids: a broker that was away for days may still
        // resend requests of its last one.
        for (port, ids) in self.recent_ids.drain() {
            self.previous_day_ids.insert(port, ids.into_iter().collect());
        }
        self.pending_cancel.clear();
    }

    /// Only the trades of the current date can be busted or corrected.
    pub(super) fn begin_date(&mut self) {
        self.late_busts.clear();
        self.corrections.clear();
    }

    pub(super) fn note_recent_id(&mut self, port: PortId, cl_ord_id: ClientOrderId) {
        let ids = self.recent_ids.entry(port).or_default();
        if ids.len() == RECENT_IDS_MAX {
            ids.pop_front();
        }
        ids.push_back(cl_ord_id);
    }

    /// Takes over the orders that a backfill has read up to the same event.
    pub(super) fn adopt(&mut self, backfilled: Self) {
        self.ledger.adopt(backfilled.ledger);
        self.late_busts.extend(backfilled.late_busts);
        self.corrections.extend(backfilled.corrections);
        self.recent_ids.extend(backfilled.recent_ids);
    }

    /// The last order of this one's chain of replaces.
    pub(crate) fn latest(&self, order: &Order) -> Order {
        self.ledger.find_last(order.reference).unwrap_or_else(|| order.clone())
    }

    /// An order as it is reported. Shares that were busted while it was open have left its
    /// quantity; only those busted later count as `busted`, because they undo a filled order.
    pub(super) fn as_reported(&self, order: &Order) -> Order {
        let mut order = order.clone();
        if order.busted > 0 {
            let late = self.late_busts.get(&order.reference).copied().unwrap_or(0);
            let early = order.busted.saturating_sub(late);
            order.quantity = order.quantity.saturating_sub(early);
            order.executed = order.executed.saturating_sub(early);
            order.busted = late;
        }
        order
    }

    pub(super) fn ord_status(&self, order: &Order) -> OrdStatus {
        if order.end.is_none() && self.pending_cancel.contains(&order.reference) {
            return OrdStatus::PendingCancel;
        }
        OrdStatus::of(&self.as_reported(order))
    }

    /// The sequence of the event that reported one of today's fills, which is its `ExecID`.
    pub(super) fn event_of_fill(
        &self,
        account: AccountId,
        match_number: MatchNumber,
        order: OrderRef,
    ) -> u64 {
        let fill = self.ledger.find_fill(account, match_number, order);
        fill.map_or(match_number.0, |fill| fill.sequence)
    }
}
