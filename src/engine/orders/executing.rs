//! Executing: an incoming order (the taker) trades with resting ones (the makers), fill by fill.
//!
//! Orders of one price trade in the order of their commands, at the resting order's price. An order
//! trades with at most [`FILLS_MAX`] others, so that it does not delay other commands for long.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::event::Executed;
use rialto_protocol::types::{Liquidity, MatchNumber, Quantity};

use crate::events::{EventSink, Route};
use crate::matching::{BookSide, Fill, Incoming};
use crate::order_manager::{AdmittedOrder, FILLS_MAX, FeeMeter, OpenOrder, Settlement};
use crate::orders::display::liquidity_of;
use crate::orders::trading::value;
use crate::{Engine, header_of};

/// The running totals of an incoming order.
#[derive(Debug)]
pub(crate) struct TakerTotals {
    /// Shares executed, those of the orders it replaced included.
    pub(crate) executed: Quantity,
    /// The fees that it owes.
    pub(crate) fee: FeeMeter,
    /// The cash that it holds for fees.
    pub(crate) fee_hold: i64,
}

/// The cash amounts of one fill.
struct FillAmounts {
    /// Price times quantity, in cash units.
    notional: i64,
    maker_fee: i64,
    taker_fee: i64,
    /// The resting order's fee meter after the fill.
    maker_meter: FeeMeter,
}

/// Why an incoming order stopped trading.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MatchEnd {
    /// It is filled, or no more resting orders match.
    Done,
    /// It has matched as many orders as it may.
    FillLimit,
    /// The next fill would be outside the band around the last price before the order.
    OutOfBand,
}

impl Engine {
    /// Trades an incoming order with the resting orders that match.
    pub(crate) fn match_order(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        incoming: &mut Incoming,
        totals: &mut TakerTotals,
        out: &mut dyn EventSink,
    ) -> MatchEnd {
        let instrument = admitted.instrument;
        // The prices of this order's own fills move the band for the next order, not for itself.
        let band = self.pausing_band(instrument);
        let prevents_self_match = self.manager.self_match_of(order, admitted.firm).is_some();
        for _ in 0..FILLS_MAX {
            if prevents_self_match && self.prevent_self_match(order, admitted, incoming, out) {
                continue;
            }
            if band.is_some_and(|band| self.leaves_band(instrument, incoming, band)) {
                return MatchEnd::OutOfBand;
            }
            let Some(fill) = self.books.next_fill(instrument, incoming) else {
                return MatchEnd::Done;
            };
            // Taken now, because the events of the fill advance the sequence.
            let number = MatchNumber(self.events.next_sequence());
            self.execute_fill(order, admitted, incoming, &fill, totals, out);
            if !fill.refresh.is_zero() {
                // An iceberg shows its next part before the next fill, which may take that part.
                let resting = *self.manager.orders.get(fill.handle);
                self.restate(&fill, &resting, out);
            }
            let row = self.instrument_mut(instrument);
            let is_round_lot = fill.quantity.0 >= row.rules.round_lot;
            row.add_print(number, fill.price, is_round_lot);
            row.trade_at(fill.price);
            if row.controls.conditional != 0 {
                // The fill may trigger stop orders. They enter at the end of the command.
                self.note_fill(instrument, [fill.order, incoming.order], fill.price, fill.quantity);
            }
        }
        if self.books.crosses(instrument, incoming.side, incoming.price) {
            MatchEnd::FillLimit
        } else {
            MatchEnd::Done
        }
    }

    /// Settles a fill and emits the events of both sides, the resting one first.
    fn execute_fill(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        incoming: &Incoming,
        fill: &Fill,
        totals: &mut TakerTotals,
        out: &mut dyn EventSink,
    ) {
        // A copy, because a filled order is closed before its event is emitted.
        let resting = *self.manager.orders.get(fill.handle);
        let notional = value(fill.price, fill.quantity, admitted.scale);
        let mut maker_meter = resting.fee;
        let maker_fee = maker_meter.charge(notional);
        let taker_fee = totals.fee.charge(notional);
        let amounts = FillAmounts { notional, maker_fee, taker_fee, maker_meter };

        let settlement = self.settlement(admitted, incoming.side, &resting, fill, &amounts);
        self.manager.settle(&settlement);

        totals.executed.0 += fill.quantity.0;
        if admitted.side.is_buy() {
            totals.fee_hold -= taker_fee;
        }
        let maker = self.manager.orders.get_mut(fill.handle);
        maker.executed.0 += fill.quantity.0;
        maker.fee = maker_meter;
        if fill.leaves.is_zero() {
            self.close_order(fill.handle);
        }

        // The match number is the sequence of the first of the two events.
        let match_number = MatchNumber(self.events.next_sequence());
        let resting_event = || Executed {
            header: header_of::<Executed>(admitted.instrument),
            order: fill.order,
            contra: incoming.order,
            match_number,
            price: fill.price,
            notional: amounts.notional,
            fee: amounts.maker_fee,
            shown_as: fill.shown_as,
            user_ref_num: resting.user_ref_num,
            quantity: fill.quantity,
            shown: if fill.shown_as.is_none() { Quantity::ZERO } else { fill.quantity },
            leaves: fill.leaves,
            account: resting.account,
            group_id: resting.group_id,
            currency: admitted.currency,
            user_ref_idx: resting.user_ref_idx,
            side: resting.side.byte(),
            liquidity: liquidity_of(fill.shown_as).byte(),
            reserved: [0; 5],
        };
        let incoming_event = || Executed {
            order: incoming.order,
            contra: fill.order,
            fee: amounts.taker_fee,
            user_ref_num: order.user_ref_num,
            leaves: incoming.open,
            account: admitted.account,
            group_id: order.group_id,
            user_ref_idx: order.user_ref_idx,
            side: order.side,
            liquidity: Liquidity::Removed.byte(),
            ..resting_event()
        };
        let route = Route::order_entry(resting.port, resting.firm).and_feed(true);
        self.emit_with(route, resting_event, out);
        let route = Route::order_entry(order.header.port, admitted.firm);
        self.emit_with(route, incoming_event, out);
    }

    /// Restates a fill between taker and maker as one between buyer and seller.
    #[inline(always)]
    fn settlement(
        &self,
        taker: &AdmittedOrder,
        taker_side: BookSide,
        maker: &OpenOrder,
        fill: &Fill,
        amounts: &FillAmounts,
    ) -> Settlement {
        let &FillAmounts { notional, maker_fee, taker_fee, maker_meter } = amounts;
        let fee_cash = self.manager.fee_cash(taker.currency);
        // The value at which the taker has held or counted these shares.
        let taker_value = value(taker.worth, fill.quantity, taker.scale);
        match taker_side {
            BookSide::Bids => Settlement {
                buyer_firm: taker.firm,
                seller_firm: maker.firm,
                buyer_cash: taker.cash,
                buyer_shares: taker.shares,
                seller_cash: maker.cash,
                seller_shares: maker.shares,
                notional,
                buyer_hold: taker_value,
                seller_value: value(maker.worth(), fill.quantity, taker.scale),
                quantity: fill.quantity,
                buyer_fee: taker_fee,
                buyer_fee_hold: taker_fee,
                seller_fee: maker_fee,
                fee_cash,
            },
            BookSide::Asks => {
                // The resting buy releases its fee hold, except for that of its remaining shares.
                let left = value(fill.price, fill.leaves, taker.scale);
                let maker_fee_hold = maker.fee.hold(notional + left) - maker_meter.hold(left);
                Settlement {
                    buyer_firm: maker.firm,
                    seller_firm: taker.firm,
                    buyer_cash: maker.cash,
                    buyer_shares: maker.shares,
                    seller_cash: taker.cash,
                    seller_shares: taker.shares,
                    notional,
                    buyer_hold: notional,
                    seller_value: taker_value,
                    quantity: fill.quantity,
                    buyer_fee: maker_fee,
                    buyer_fee_hold: maker_fee_hold,
                    seller_fee: taker_fee,
                    fee_cash,
                }
            }
        }
    }
}
