//! Finds the order that a broker means: by `ClOrdID`, with a chain of replaces as one order.
//!
//! Nothing here takes a lock, so a caller may hold the session's state.

use rialto_broker::ledger::{Order, Status};
use rialto_broker::terms::Terms;
use rialto_protocol::types::{ClientOrderId, OrderRef};

use super::orders::Orders;
use super::stops::SENT_BEFORE_START;
use super::{LoggedLogin, Port, SavedState, StopExposure};
use crate::fields::number_of;
use crate::order_entry::rejection::{REPLACED, Rejection, TOO_LATE, UNKNOWN};
use crate::order_entry::requests::{
    CHAIN_STEPS_MAX, OuchOrder, PendingRequest, Request, RequestKey, Requests,
};
use crate::session::Session;

/// A request may name its order by `OrderID` alone. If that order has no `ClOrdID` or is unknown,
/// this prefix and the `OrderID` stand in for the `OrigClOrdID`.
const BY_ORDER_ID: &str = "OrderID:";

/// Today's orders as one session sees them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionOrders<'a> {
    saved: &'a SavedState,
    /// `None` if the market does not define the session's port.
    pub(crate) port: Option<Port>,
}

/// The order that a cancel or replace names.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NamedOrder<'a> {
    Open(&'a Order),
    /// An order or replace that the exchange has not answered yet.
    InFlight(&'a PendingRequest),
}

impl<'a> SessionOrders<'a> {
    pub(super) fn new(saved: &'a SavedState, session: &Session) -> Self {
        Self { saved, port: saved.reference.port_of(session) }
    }

    const fn all(self) -> &'a Orders {
        &self.saved.orders
    }

    pub(crate) fn is_order_entry(self) -> bool {
        self.port.is_some_and(Port::is_order_entry)
    }

    /// The last login to the session's port.
    pub(crate) fn last_login(self) -> Option<LoggedLogin> {
        self.saved.logins.get(&self.port?.id).copied()
    }

    /// The order with this `ClOrdID` on the session's port.
    pub(crate) fn find(self, cl_ord_id: ClientOrderId) -> Option<Order> {
        let port = self.port?.id;
        let ledger = &self.all().ledger;
        if let Some(unidentified) = self.all().unidentified
            && unidentified.port == port
            && unidentified.cl_ord_id == cl_ord_id
        {
            return ledger.order(unidentified.order).cloned();
        }
        if let Some(order) = ledger.find_by_id(port.0, cl_ord_id) {
            return Some(order);
        }
        let order_id = number_of(cl_ord_id.text().strip_prefix(BY_ORDER_ID.as_bytes())?)?;
        let order = ledger.find(OrderRef(order_id))?.order;
        (order.port == port).then_some(order)
    }

    /// The id under which [`SessionOrders::find`] finds the order with this `OrderID`.
    pub(crate) fn id_of_order(self, order_id: &str) -> Option<ClientOrderId> {
        let stand_in = ClientOrderId::new(&format!("{BY_ORDER_ID}{order_id}"))?;
        match self.find(stand_in) {
            Some(order) if self.find(order.client_id).as_ref() == Some(&order) => {
                Some(order.client_id)
            }
            _ => Some(stand_in),
        }
    }

    /// As [`SessionOrders::find`], but the id may also be that of a cancel or a refused replace.
    pub(super) fn find_in_chain(self, requests: &Requests, id: ClientOrderId) -> Option<Order> {
        requests.ids_of_chain(id).find_map(|id| self.find(id))
    }

    /// The order that a status request means. For a drop copy it is the firm's latest order with
    /// this `ClOrdID`.
    pub(super) fn for_status(self, requests: &Requests, id: ClientOrderId) -> Option<Order> {
        let own = self.port?;
        if !own.is_drop_copy() {
            return self.find_in_chain(requests, id);
        }
        let ports = self.saved.reference.ports_of_firm(own.firm);
        let orders = ports.filter_map(|port| self.all().ledger.find_by_id(port.0, id));
        orders.max_by_key(|order| order.reference)
    }

    /// The order that a replace names. Of the requests in flight only those before `key` count.
    pub(crate) fn for_replace(
        self,
        requests: &'a Requests,
        orig_cl_ord_id: ClientOrderId,
        key: RequestKey,
    ) -> Result<NamedOrder<'a>, Rejection> {
        let Some(order) = self.find(orig_cl_ord_id) else {
            let pending = requests.order_in_flight_before(key, orig_cl_ord_id);
            return pending.map(NamedOrder::InFlight).ok_or(UNKNOWN);
        };
        match order.end {
            None => self.all().ledger.order(order.reference).map(NamedOrder::Open).ok_or(UNKNOWN),
            Some(Status::Replaced) => Err(REPLACED),
            Some(_) => Err(TOO_LATE),
        }
    }

    /// The order that a cancel means. A chain of replaces is one order to the broker, so each id of
    /// the chain will do, also that of a replace that was refused. Of the requests in flight only
    /// those before `key` count.
    pub(crate) fn for_cancel(
        self,
        requests: &'a Requests,
        orig_cl_ord_id: ClientOrderId,
        key: RequestKey,
    ) -> Result<NamedOrder<'a>, Rejection> {
        for id in requests.ids_of_chain(orig_cl_ord_id) {
            if let Some(order) = self.find(id) {
                return self.still_open(self.all().latest(&order).reference);
            }
            if let Some(pending) = requests.order_in_flight_before(key, id) {
                return Ok(NamedOrder::InFlight(pending));
            }
        }
        // The id may be of an earlier day, and name an order that was carried into this one.
        let port = self.port.ok_or(UNKNOWN)?;
        let carried = self.all().ledger.heir_by_id(port.id.0, orig_cl_ord_id).ok_or(UNKNOWN)?;
        self.still_open(carried.reference)
    }

    fn still_open(self, order: OrderRef) -> Result<NamedOrder<'a>, Rejection> {
        let open = self.all().ledger.order(order).filter(|order| order.end.is_none());
        open.map(NamedOrder::Open).ok_or(TOO_LATE)
    }

    /// The order that a pending cancel or replace must name if it is sent now; `None` for other
    /// requests.
    pub(crate) fn target(
        self,
        requests: &'a Requests,
        key: RequestKey,
    ) -> Result<Option<OuchOrder>, Rejection> {
        let Some(pending) = requests.get(key) else { return Ok(None) };
        let original = pending.ids.orig_cl_ord_id;
        match pending.request {
            Request::Replace { .. } => {
                Ok(Some(self.for_replace(requests, original, key)?.ouch_order()?))
            }
            Request::Cancel => {
                // Replaces in flight reach the exchange first, so the cancel names their result.
                let named = self.for_cancel(requests, original, key)?.ouch_order()?;
                let chain = std::iter::successors(Some(named), |order| requests.successor(*order));
                Ok(chain.take(1 + CHAIN_STEPS_MAX).last())
            }
            _ => Ok(None),
        }
    }

    /// The terms of the order that a replace names.
    pub(crate) fn terms(self, named: NamedOrder<'_>) -> Option<Terms> {
        match named {
            NamedOrder::Open(order) => {
                Some(Terms::of(order, self.all().ledger.details(order.reference)?))
            }
            NamedOrder::InFlight(pending) => pending.request.terms().copied(),
        }
    }

    /// Whether the session's port has an open order that meets the condition.
    pub(crate) fn has_open_order(self, condition: impl Fn(&Order) -> bool) -> bool {
        let Some(port) = self.port else { return false };
        self.all().ledger.open_orders_of_port(port.id, OrderRef::NONE).any(condition)
    }

    /// The open orders of the session's port, or for a drop copy those of its firm; oldest first.
    pub(super) fn open_orders(self) -> Vec<&'a Order> {
        let Some(own) = self.port else { return Vec::new() };
        let ledger = &self.all().ledger;
        let of_port = |port| ledger.open_orders_of_port(port, OrderRef::NONE);
        if !own.is_drop_copy() {
            return of_port(own.id).collect();
        }
        let ports = self.saved.reference.ports_of_firm(own.firm);
        let mut orders: Vec<_> = ports.flat_map(of_port).collect();
        orders.sort_by_key(|order| order.reference);
        orders
    }

    /// Whether an order had this `ClOrdID` on the previous day. All its reports are sent or queued.
    pub(crate) fn was_used_on_previous_day(self, cl_ord_id: ClientOrderId) -> bool {
        let ids = self.port.and_then(|port| self.all().previous_day_ids.get(&port.id));
        ids.is_some_and(|ids| ids.contains(&cl_ord_id))
    }

    pub(crate) fn is_firm_stopped(self) -> bool {
        self.port.is_some_and(|port| self.saved.stops.is_stopped(port.firm))
    }

    /// Refuses an order or replace that a stop of the firm bars.
    pub(crate) fn check_stop(self, exposure: StopExposure) -> Result<(), Rejection> {
        if let Some(port) = self.port {
            self.saved.stops.check(port.firm, exposure.first_sent)?;
        }
        if exposure.overlaps_stop { Err(SENT_BEFORE_START) } else { Ok(()) }
    }
}

impl NamedOrder<'_> {
    /// An order in flight can be named only once it has been sent.
    fn ouch_order(self) -> Result<OuchOrder, Rejection> {
        match self {
            Self::Open(order) => Ok(OuchOrder::of(order)),
            Self::InFlight(pending) => {
                pending.user_ref_num.map(OuchOrder::of_gateway).ok_or(UNKNOWN)
            }
        }
    }
}
