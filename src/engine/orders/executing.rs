//! Executing: an incoming order trades with resting ones, one fill after another.
//!
//! Orders of one price trade in the order of their commands, at the resting order's price. An order
//! trades with at most [`FILLS_MAX`] others, so that it does not delay other commands for long.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::event::Executed;
use rialto_protocol::types::{Liquidity, MatchNumber, Quantity};

use crate::events::{EventSink, Route};
use crate::matching::{BookSide, Fill, Incoming};
use crate::order_manager::{AdmittedOrder, FILLS_MAX, FeeMeter, Settlement};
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
        let prevents = self.manager.self_match_of(order, admitted.firm).is_some();
        for _ in 0..FILLS_MAX {
            if prevents && self.prevent_self_match(order, admitted, incoming, out) {
                continue;
            }
            if band.is_some_and(|band| self.leaves_band(instrument, incoming, band)) {
                return MatchEnd::OutOfBand;
            }
            let Some(fill) = self.books.next_fill(instrument, incoming) else {
                return MatchEnd::Done;
            };
            let number = MatchNumber(self.events.next_sequence());
            self.execute_fill(order, admitted, incoming, &fill, totals, out);
            if !fill.refresh.is_zero() {
                let resting = *self.manager.orders.get(fill.handle);
                self.restate(&fill, &resting, out);
            }
            let row = self.instrument_mut(instrument);
            row.controls.prints.add(number, fill.price, fill.quantity.0 >= row.rules.round_lot);
            row.trade_at(fill.price);
            if row.controls.conditional != 0 {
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
        let resting = *self.manager.orders.get(fill.handle);
        let paid = value(fill.price, fill.quantity, admitted.scale);
        let mut maker = resting.fee;
        let (maker_fee, taker_fee) = (maker.charge(paid), totals.fee.charge(paid));
        let fee_cash = self.manager.fee_cash(admitted.currency);
        let own_value = value(admitted.worth, fill.quantity, admitted.scale);
        self.manager.settle(&match incoming.side {
            BookSide::Bids => Settlement {
                buyer_firm: admitted.firm,
                seller_firm: resting.firm,
                buyer_cash: admitted.cash,
                buyer_shares: admitted.shares,
                seller_cash: resting.cash,
                seller_shares: resting.shares,
                notional: paid,
                buyer_hold: own_value,
                seller_value: value(resting.worth(), fill.quantity, admitted.scale),
                quantity: fill.quantity,
                buyer_fee: taker_fee,
                buyer_fee_hold: taker_fee,
                seller_fee: maker_fee,
                fee_cash,
            },
            BookSide::Asks => {
                let left = value(fill.price, fill.leaves, admitted.scale);
                let maker_fee_hold = resting.fee.hold(paid + left) - maker.hold(left);
                Settlement {
                    buyer_firm: resting.firm,
                    seller_firm: admitted.firm,
                    buyer_cash: resting.cash,
                    buyer_shares: resting.shares,
                    seller_cash: admitted.cash,
                    seller_shares: admitted.shares,
                    notional: paid,
                    buyer_hold: paid,
                    seller_value: own_value,
                    quantity: fill.quantity,
                    buyer_fee: maker_fee,
                    buyer_fee_hold: maker_fee_hold,
                    seller_fee: taker_fee,
                    fee_cash,
                }
            }
        });
        totals.executed.0 += fill.quantity.0;
        if admitted.side.is_buy() {
            totals.fee_hold -= taker_fee;
        }
        let passive = self.manager.orders.get_mut(fill.handle);
        passive.executed.0 += fill.quantity.0;
        passive.fee = maker;
        if fill.leaves.is_zero() {
            self.close_order(fill.handle);
        }

        let match_number = MatchNumber(self.events.next_sequence());
        let passive = || Executed {
            header: header_of::<Executed>(admitted.instrument),
            order: fill.order,
            contra: incoming.order,
            match_number,
            price: fill.price,
            notional: paid,
            fee: maker_fee,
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
        let aggressive = || Executed {
            order: incoming.order,
            contra: fill.order,
            fee: taker_fee,
            user_ref_num: order.user_ref_num,
            leaves: incoming.open,
            account: admitted.account,
            group_id: order.group_id,
            user_ref_idx: order.user_ref_idx,
            side: order.side,
            liquidity: Liquidity::Removed.byte(),
            ..passive()
        };
        let route = Route::order_entry(resting.port, resting.firm).and_feed(true);
        self.emit_with(route, passive, out);
        let route = Route::order_entry(order.header.port, admitted.firm);
        self.emit_with(route, aggressive, out);
    }
}
