//! The kinds of events in the export, with their fields. `docs/reference/reports.md` says where
//! each comes from.

use std::collections::VecDeque;
use std::rc::Rc;

use rialto_protocol::types::{Nanos, Price, Quantity};

use super::chain::{Chains, Order};
use super::line::{Kind, Lines};
use crate::batch::Batch;
use crate::cell::Letter;
use crate::rows::{AmendmentRow, ExecutionRow, OrderEventRow, TradeRow};

enum Event<'a> {
    Entered(Rc<Order>),
    Changed(&'a OrderEventRow),
    Executed(&'a ExecutionRow),
}

/// Follows the orders through the rows of a day.
#[derive(Debug, Default)]
pub(super) struct Events {
    pub(super) chains: Chains,
    /// The trades whose second execution has not come yet, and the last execution before it.
    trades: VecDeque<TradeRow>,
    first: Option<(Rc<Order>, Letter)>,
}

impl Events {
    /// Without `lines` it only follows the orders.
    pub(super) fn take(&mut self, batch: &Batch, mut lines: Option<&mut Lines>) {
        self.trades.extend(batch.trades.iter().filter(|_| lines.is_some()).cloned());
        for (sequence, event) in in_order(batch) {
            match event {
                Event::Entered(order) => {
                    let prior = self.chains.enter(&order);
                    let Some(lines) = &mut lines else { continue };
                    lines.entered(&order, prior.as_deref());
                }
                Event::Changed(row) => {
                    let event = (sequence, row.action);
                    let shares = [row.quantity, row.leaves];
                    let found = self.chains.follow(event, row.order_number, shares);
                    let Some(((order, executed), lines)) = found.zip(lines.as_mut()) else {
                        continue;
                    };
                    lines.changed(&order, executed, row);
                }
                Event::Executed(row) => {
                    let event = (sequence, "executed");
                    let shares = [row.quantity, row.leaves];
                    let found = self.chains.follow(event, row.order_number, shares);
                    let Some(((order, _), lines)) = found.zip(lines.as_mut()) else { continue };
                    lines.filled(&order, row);
                    if sequence == row.match_number.0 {
                        self.first = Some((order, row.side));
                    } else if let Some(first) = self.first.take()
                        && let Some(trade) =
                            self.trades.pop_front_if(|it| it.match_number == row.match_number)
                    {
                        lines.trade(&trade, [first, (order, row.side)]);
                    }
                }
            }
        }
    }
}

fn in_order(batch: &Batch) -> Vec<(u64, Event<'_>)> {
    let Batch { orders, conditions, identifiers, order_events, executions, .. } = batch;
    let orders = orders.iter().map(|row| {
        let number = row.order_number;
        let terms = conditions.binary_search_by_key(&number, |it| it.order_number);
        let name = identifiers.binary_search_by_key(&number, |it| it.order_number.0);
        let order = Order {
            row: row.clone(),
            conditions: terms.map_or_default(|at| conditions[at].clone()),
            identifier: name.map(|at| identifiers[at].identifier.clone()).ok(),
        };
        (number, Event::Entered(Rc::new(order)))
    });
    let changes = order_events.iter().filter(|row| {
        matches!(row.action, "canceled" | "self_match_canceled" | "modified" | "restated")
    });
    let mut events: Vec<_> = orders.collect();
    events.extend(changes.map(|row| (row.sequence, Event::Changed(row))));
    events.extend(executions.iter().map(|row| (row.sequence, Event::Executed(row))));
    events.sort_by_key(|event| event.0);
    events
}

impl Lines {
    fn of_order(&mut self, kind: Kind, time: Nanos, order: &Order) -> &mut Self {
        self.begin(kind, time).time("orderKeyDate", order.row.time);
        self.id("orderID", order.row.order_number)
    }

    fn instrument_and_firm(&mut self, order: &Order) -> &mut Self {
        self.instrument(order.row.instrument).firm(order.row.firm)
    }

    fn entered(&mut self, order: &Order, prior: Option<&Order>) {
        let row = &order.row;
        let shares = [row.quantity.0, row.executed_before.0, row.shown.0];
        self.terms(row.time, (order, prior), row.side, shares);
        // An immediate order that is dead on arrival has no such event in the log.
        if order.is_dead() {
            self.canceled(row.time, order, [row.quantity, Quantity(0)], Letter(b'I'));
        }
    }

    fn terms(
        &mut self,
        time: Nanos,
        (order, prior): (&Order, Option<&Order>),
        side: Letter,
        [leaves, executed, shown]: [u32; 3],
    ) {
        let Order { row, conditions, identifier } = order;
        self.of_order(prior.map_or(Kind::OrderAccepted, |_| Kind::OrderModified), time, order);
        if let Some(Order { row: prior, .. }) = prior {
            self.time("priorOrderKeyDate", prior.time).id("priorOrderID", prior.order_number);
        }
        self.instrument_and_firm(order).port(row.port);
        match identifier {
            Some(identifier) => self.cell("routedOrderID", identifier),
            None => self.cell("routedOrderID", &row.client_order_id),
        };
        self.side(side).price("price", row.price);
        self.cell("quantity", &(u64::from(leaves) + u64::from(executed)));
        if prior.is_some() {
            self.cell("leavesQty", &leaves);
        }
        for (name, shares) in [("minQty", row.min_quantity.0), ("displayQty", shown)] {
            if shares != 0 {
                self.cell(name, &shares);
            }
        }
        self.cell("orderType", &if row.price == Price::MARKET { "MKT" } else { "LMT" });
        if conditions.waits == 1 {
            self.price("stopPrice", conditions.stop_price);
        }
        self.time_in_force(row.time_in_force, conditions.last_date).cell("capacity", &row.capacity);
        self.cell("isoInd", &row.intermarket_sweep).cell("crossType", &row.cross_type).end();
    }

    fn changed(&mut self, order: &Order, executed: u32, row: &OrderEventRow) {
        let &OrderEventRow { time, quantity, leaves, reason, .. } = row;
        match row.action {
            "modified" => self.terms(time, (order, Some(order)), reason, [leaves.0, executed, 0]),
            "restated" => {
                self.of_order(Kind::OrderRestated, time, order)
                    .instrument_and_firm(order)
                    .side(order.row.side);
                self.price("price", row.price).cell("displayQty", &quantity);
                self.cell("restatementReason", &reason).end();
            }
            "canceled" => self.canceled(time, order, [quantity, leaves], reason),
            _ => self.canceled(time, order, [quantity, leaves], Letter(b'Q')),
        }
    }

    fn canceled(&mut self, time: Nanos, order: &Order, [lost, leaves]: [Quantity; 2], why: Letter) {
        self.of_order(Kind::OrderCanceled, time, order)
            .instrument_and_firm(order)
            .side(order.row.side);
        self.cell("cancelQty", &lost).cell("leavesQty", &leaves).cell("cancelReason", &why).end();
    }

    fn filled(&mut self, order: &Order, row: &ExecutionRow) {
        self.of_order(Kind::OrderFilled, row.time, order).id("tradeID", row.match_number.0);
        self.instrument_and_firm(order)
            .side(row.side)
            .price("price", row.price)
            .cell("quantity", &row.quantity);
        self.cell("leavesQty", &row.leaves).cell("capacity", &order.row.capacity);
        self.cell("liquidityCode", &row.liquidity).end();
    }

    /// Each side is that of the execution: a Modify may have changed the kind of sale.
    fn trade(&mut self, trade: &TradeRow, mut sides: [(Rc<Order>, Letter); 2]) {
        self.begin(Kind::Trade, trade.time).id("tradeID", trade.match_number.0);
        self.instrument(trade.instrument).price("price", trade.price);
        self.cell("quantity", &trade.quantity).cell("crossType", &trade.auction);
        sides.sort_by_key(|(_, side)| side.0 != b'B');
        for (name, (order, side)) in ["buyDetails", "sellDetails"].into_iter().zip(sides) {
            let row = &order.row;
            self.key(name).raw("{").id("orderID", row.order_number).time("orderKeyDate", row.time);
            self.firm(row.firm).side(side).cell("capacity", &row.capacity).raw("}");
        }
        self.end();
    }

    pub(super) fn amended(&mut self, row: &AmendmentRow, traded: Nanos) {
        let is_bust = row.action == "busted";
        self.begin(if is_bust { Kind::TradeBreak } else { Kind::TradeCorrection }, row.time);
        self.id("tradeID", row.match_number.0)
            .time("tradeKeyDate", traded)
            .instrument(row.instrument);
        if is_bust {
            self.price("price", row.old_price);
        } else {
            self.price("price", row.price).price("priorPrice", row.old_price);
        }
        self.cell("quantity", &row.quantity).cell("reason", &row.reason).end();
    }
}
