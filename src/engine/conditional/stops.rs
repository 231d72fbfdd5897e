//! Triggering: trades mark the stop orders that they reach, which enter at the end of the command.

use rialto_protocol::types::event::Canceled;
use rialto_protocol::types::{
    CancelReason, InstrumentId, Lapse, OrderHandle, OrderRef, Phase, Price, Quantity, RejectReason,
    Side,
};
use serde::{Deserialize, Serialize};

use super::{Conditional, Ticket};
use crate::Engine;
use crate::events::{EventSink, Route};
use crate::order_manager::{OpenOrder, StopState, as_triggered, successor};
use crate::orders::canceling::canceled;

/// Stop orders that one command enters.
const CASCADE_MAX: usize = 64;

/// The stop orders of one side of an instrument: the triggered ones, and then the waiting ones in
/// the order in which the price reaches them. So triggering moves none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Queue {
    instrument: InstrumentId,
    /// Immediate orders queue apart, because they cannot join an auction.
    is_immediate: bool,
    sells: bool,
}

/// Stop orders enter in the order of these fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Trigger {
    /// The next event's sequence at the trade that triggered it, or [`Trigger::WAITING`].
    trade: u64,
    sells: bool,
    /// The stop price, inverted for a sale: a moving price reaches the lowest first.
    distance: u64,
    pub(super) rank: OrderRef,
}

impl Trigger {
    const WAITING: u64 = u64::MAX;

    pub(super) const fn new(side: Side, stop: Price, rank: OrderRef) -> Self {
        let sells = !side.is_buy();
        Self { trade: Self::WAITING, sells, distance: if sells { !stop.0 } else { stop.0 }, rank }
    }

    pub(super) const fn fired_by(self, trade: u64) -> Self {
        Self { trade, ..self }
    }

    /// Its key in the index of stop orders.
    pub(super) const fn key(self, instrument: InstrumentId, ticket: &Ticket) -> (Queue, Self) {
        (Queue { instrument, is_immediate: ticket.is_immediate(), sells: self.sells }, self)
    }
}

impl Engine {
    pub(super) fn trigger(&mut self, id: InstrumentId, price: Price) {
        let trade = self.events.next_sequence();
        let Conditional { stops, open, .. } = &mut self.conditional;
        for side in [Side::Buy, Side::Sell] {
            let last = Trigger::new(side, price, OrderRef(u64::MAX));
            for is_immediate in [false, true] {
                let queue = Queue { instrument: id, is_immediate, sells: last.sells };
                let first = (queue, Trigger { distance: 0, ..last });
                while let Some((key, &handle)) = stops.first_from(first)
                    && key <= (queue, last)
                {
                    let order = self.manager.orders.get(handle).order;
                    let ticket = open.get_mut(order).expect("a stop order has one");
                    stops.lower(key, (queue, *ticket.trigger.insert(key.1.fired_by(trade))));
                }
            }
        }
        self.resume_stops(id);
    }

    /// Schedules the instrument's triggered stop orders, if its phase lets any of them enter.
    pub(crate) fn resume_stops(&mut self, id: InstrumentId) {
        if self.next_stop(id).is_some() {
            self.conditional.ready.insert(id, ());
            self.conditional.is_busy = true;
        }
    }

    fn next_stop(&self, id: InstrumentId) -> Option<(Trigger, OrderHandle)> {
        let queues: &[bool] = match self.trading_of(id).phase {
            Phase::Continuous => &[false, true],
            phase if phase.cross().is_some() && self.manager.rules.stops_persist() => &[false],
            _ => &[],
        };
        let first = |is_immediate, sells| {
            let queue = Queue { instrument: id, is_immediate, sells };
            let ((of, it), &handle) =
                self.conditional.stops.first_from((queue, Trigger::default()))?;
            (of == queue && it.trade != Trigger::WAITING).then_some((it, handle))
        };
        queues.iter().flat_map(|&it| [first(it, false), first(it, true)]).flatten().min()
    }

    pub(super) fn enter_triggered(&mut self, out: &mut dyn EventSink) {
        for _ in 0..CASCADE_MAX {
            // A stream has numbers in reserve for one order only.
            self.close_full_streams(out);
            let next =
                self.conditional.ready.iter().filter_map(|(id, ())| self.next_stop(id)).min();
            let Some((_, handle)) = next else {
                while let Some((id, ())) = { self.conditional.ready.iter().next() } {
                    self.conditional.ready.remove(id);
                }
                return;
            };
            self.enter_stop(handle, out);
        }
    }

    fn enter_stop(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        let row = *self.manager.orders.get(handle);
        let open = self.books.order(handle).open;
        let ticket = Ticket { trigger: None, ..self.forget(&row).expect("a stop order is kept") };
        let replace = ticket.as_replace(&row, open);
        self.manager.release_resting(&row, open);
        let checked = if self.manager.rules.stops_persist() {
            let price = self.stop_price_now(&row, &ticket, open);
            self.admit_stop(&row, &replace, price).map_err(RejectReason::code)
        } else {
            let symbol = self.instrument_row(row.instrument).symbol;
            let order = as_triggered(&successor(&replace, &row, symbol, self.manager.rules));
            let named = self.manager.named_by_successor(&row);
            let bid = |id| self.books.best_bid(id);
            let checked = self.manager.admit_conditional(
                &order,
                named,
                StopState { waits_for: None, was_triggered: true },
                Some(&row),
                self.now,
                &bid,
            );
            checked.map(|admitted| (order, admitted))
        };
        match checked {
            Ok((order, admitted)) => {
                self.book_ticket(&order, &admitted, ticket, Some((&replace, handle)), out);
            }
            Err(code) => {
                self.conditional.forget_fills(ticket.chain);
                self.close_order(handle);
                self.books.remove(handle);
                self.emit_lapsed(&row, open, Lapse::StopRejected.byte(), code, out);
            }
        }
    }

    /// Emits the cancel of an order that the feed does not show.
    pub(super) fn emit_lapsed(
        &mut self,
        row: &OpenOrder,
        open: Quantity,
        reason: u8,
        code: u16,
        out: &mut dyn EventSink,
    ) {
        let event = canceled(row, open, Quantity::ZERO, CancelReason::System);
        let event = Canceled { reason, ..event }.with_reject_code(code);
        self.emit(Route::order_entry(row.port, row.firm), &event, out);
    }
}
