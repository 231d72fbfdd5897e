//! Auctions: their fills, all at one price, and the indications before them.
//!
//! Orders trade by price and time: orders without a limit first, hidden ones after all others of
//! their price, reserve orders with their full quantity. Each fill settles like one in continuous
//! trading. The feed reports fills of shares that it had shown; the Cross Trade message covers the
//! others. An auction is one step: each fill completes an order or the auction, so there are at
//! most as many fills as resting orders in the instrument, whose number the firms' limits bound.
//!
//! Both sides of a fill were resting, so both pay or receive the maker's rate, which the hold of a
//! resting order covers. Orders of one owner do trade with each other, because all orders together
//! make the price, not these two.
//!
//! Orders without a limit are canceled first if the price would be too far for them, and the
//! auction takes place without them. At an opening or close that no band or daily limit bounds,
//! each has the bound that it would have in continuous trading. In other auctions the price may
//! have to move far, so all have the instrument's wide collars.

use rialto_protocol::types::event::{CrossTraded, Executed, Indication};
use rialto_protocol::types::{
    CancelReason, Cross, InstrumentId, MatchNumber, OrderHandle, Price, Quantity,
};

use crate::events::{EventSink, Route};
use crate::matching::{BookSide, Clearing, Section};
use crate::order_manager::{OpenOrder, Settlement};
use crate::orders::display::Reduction;
use crate::orders::trading::value;
use crate::{Engine, header_of};

impl Engine {
    /// Holds the auction, then cancels the orders for it that did not trade.
    /// The close trades within the auction collar only.
    pub(crate) fn uncross(
        &mut self,
        id: InstrumentId,
        cross: Cross,
        is_close: bool,
        out: &mut dyn EventSink,
    ) {
        let section = section_of(cross);
        let mut clearing = self.final_clearing(id, section, is_close);
        // A price without some market orders can be too far for others.
        while let Some(found) = clearing
            && self.cancel_collared(id, cross, found.price, out)
        {
            clearing = self.final_clearing(id, section, is_close);
        }
        let (price, shares) = clearing.map_or((Price(0), 0), |found| (found.price, found.volume));
        let mut left = shares;
        while left > 0 {
            let number = MatchNumber(self.events.next_sequence());
            left -= u64::from(self.fill_in_cross(id, cross, price, left, out).0);
            let row = self.instrument_mut(id);
            row.add_print(number, price, is_close || shares >= row.rules.round_lot.into());
        }
        if shares > 0 {
            self.instrument_mut(id).controls.anchor = price;
            self.instrument_mut(id).trade_at(price);
        }
        let crossed = CrossTraded {
            header: header_of::<CrossTraded>(id),
            shares,
            price,
            cross: cross.byte(),
            reserved: [0; 7],
        };
        self.emit(Route::FEED, &crossed, out);
        self.cancel_section(id, section, CancelReason::Cross, out);
    }

    /// Cancels the market orders that must not trade at `price`. Returns whether there were any.
    fn cancel_collared(
        &mut self,
        id: InstrumentId,
        cross: Cross,
        price: Price,
        out: &mut dyn EventSink,
    ) -> bool {
        let row = self.instrument_row(id);
        let have_own_bounds = self.manager.rules.auctions_bound_market_orders()
            && cross != Cross::Halt
            && !(cross == Cross::Opening && row.controls.is_new_listing)
            && row.trading.band_bps == 0
            && row.day.limits.is_none()
            // A bust of the only trade leaves no price to measure from.
            && row.reference() != Price(0);
        if !have_own_bounds && row.trading.is_within_collars(price) {
            return false;
        }
        let mut collared = std::mem::take(&mut self.to_cancel);
        collared.clear();
        for side in [BookSide::Bids, BookSide::Asks] {
            let orders = self.books.orders_in(id, section_of(cross), side);
            let market_orders = orders.take_while(|order| order.price == side.no_limit());
            collared.extend(market_orders.map(|order| (order.order, order.handle)));
        }
        if have_own_bounds {
            collared.retain(|&(_, handle)| self.manager.is_beyond_market_bound(handle, price));
        }
        for &(_, handle) in &collared {
            self.cancel_remainder(handle, CancelReason::Collars, out);
        }
        let has_canceled = !collared.is_empty();
        self.to_cancel = collared;
        has_canceled
    }

    /// Publishes the price and the volume that the auction would have now.
    pub(crate) fn indicate(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        if let Some(indication) = self.indication(id) {
            self.emit(Route::FEED, &indication, out);
        }
    }

    pub(crate) fn indication(&mut self, id: InstrumentId) -> Option<Indication> {
        let row = self.manager.instruments.get(id.0.into()).expect("it exists");
        let symbol = row.symbol;
        let reference = row.trading.last_price;
        let cross = row.trading.phase.cross()?;
        let near = self.clearing(id, section_of(cross), true);
        let far = self.clearing(id, section_of(cross), false);
        let price = |found: Option<Clearing>| found.map_or(Price(0), |found| found.price);
        let indication = Indication {
            header: header_of::<Indication>(id),
            symbol,
            paired: near.map_or(0, |found| found.volume),
            imbalance: near.map_or(0, |found| found.imbalance.unsigned_abs()),
            far: price(far),
            near: price(near),
            reference,
            direction: near.map_or(b'O', |found| direction(found.imbalance)),
            cross: cross.byte(),
            variation: variation(price(near), reference),
            reserved: [0; 37],
        };
        Some(indication.ending_at(self.announced_end(id)))
    }

    /// The edge of the auction collar beyond which the price would be.
    pub(crate) fn breached_edge(&mut self, id: InstrumentId, section: Section) -> Option<Price> {
        let collar = self.instrument_row(id).auction_collar();
        let (lowest, highest) = collar.filter(|_| self.manager.rules.has_safeguards())?;
        let price = self.clearing(id, section, true)?.price;
        Some(price.max(lowest).min(highest)).filter(|edge| *edge != price)
    }

    fn final_clearing(
        &mut self,
        id: InstrumentId,
        section: Section,
        is_close: bool,
    ) -> Option<Clearing> {
        if is_close && let Some(edge) = self.breached_edge(id, section) {
            return self.phases.auction.clear_at(edge);
        }
        self.clearing(id, section, true)
    }

    fn clearing(
        &mut self,
        id: InstrumentId,
        section: Section,
        with_continuous: bool,
    ) -> Option<Clearing> {
        let row = self.manager.instruments.get(id.0.into()).expect("it exists");
        let auction = &mut self.phases.auction;
        self.books.collect_auction(id, section, with_continuous, auction);
        auction.clear_by(row.trading.last_price, row.ticks(), self.manager.rules)
    }

    /// Executes the next fill, between the first buyer and the first seller, of at most `most`
    /// shares. Returns its quantity.
    fn fill_in_cross(
        &mut self,
        id: InstrumentId,
        cross: Cross,
        price: Price,
        most: u64,
        out: &mut dyn EventSink,
    ) -> Quantity {
        let first = |side| self.books.first_of_auction(id, section_of(cross), side);
        let buyer = first(BookSide::Bids);
        let seller = first(BookSide::Asks);
        let (buyer, seller) = buyer.zip(seller).expect("as many shares as were cleared");
        let bid = self.books.order(buyer);
        let ask = self.books.order(seller);
        let quantity = bid.open.min(ask.open);
        let quantity =
            Quantity(u32::try_from(most).map_or(quantity.0, |most| quantity.0.min(most)));
        assert!(ask.price <= price && price <= bid.price, "a fill at {price} of {bid:?} {ask:?}");

        let row = self.manager.instruments.get(id.0.into()).expect("it exists");
        let currency = row.currency;
        let scale = row.scale;
        let fee_cash = self.manager.fee_cash(currency);
        let of_buyer = *self.manager.orders.get(buyer);
        let of_seller = *self.manager.orders.get(seller);
        let bid_worth = of_buyer.worth();
        let ask_worth = of_seller.worth();
        let paid = value(price, quantity, scale);
        let buyer_hold = value(bid_worth, quantity, scale);
        let mut buyer_meter = of_buyer.fee;
        let mut seller_meter = of_seller.fee;
        let buyer_fee = buyer_meter.charge(paid);
        let seller_fee = seller_meter.charge(paid);
        let left = value(bid_worth, Quantity(bid.open.0 - quantity.0), scale);
        self.manager.settle(&Settlement {
            buyer_firm: of_buyer.firm,
            seller_firm: of_seller.firm,
            buyer_cash: of_buyer.cash,
            buyer_shares: of_buyer.shares,
            seller_cash: of_seller.cash,
            seller_shares: of_seller.shares,
            notional: paid,
            buyer_hold,
            seller_value: value(ask_worth, quantity, scale),
            quantity,
            buyer_fee,
            buyer_fee_hold: of_buyer.fee.hold(buyer_hold + left) - buyer_meter.hold(left),
            seller_fee,
            fee_cash,
        });
        let bid_cut = Reduction::of(&bid, quantity);
        let ask_cut = Reduction::of(&ask, quantity);
        self.manager.orders.get_mut(buyer).fee = buyer_meter;
        self.manager.orders.get_mut(seller).fee = seller_meter;
        let bought = Executed {
            header: header_of::<Executed>(id),
            order: of_buyer.order,
            contra: of_seller.order,
            match_number: MatchNumber(self.events.next_sequence()),
            price,
            notional: paid,
            fee: buyer_fee,
            shown_as: bid_cut.shown_as,
            user_ref_num: of_buyer.user_ref_num,
            quantity,
            shown: bid_cut.shown,
            leaves: self.execute(buyer, quantity),
            account: of_buyer.account,
            group_id: of_buyer.group_id,
            currency,
            user_ref_idx: of_buyer.user_ref_idx,
            side: of_buyer.side.byte(),
            liquidity: cross.liquidity().byte(),
            reserved: [0; 5],
        };
        let sold = Executed {
            order: of_seller.order,
            contra: of_buyer.order,
            fee: seller_fee,
            shown_as: ask_cut.shown_as,
            shown: ask_cut.shown,
            user_ref_num: of_seller.user_ref_num,
            leaves: self.execute(seller, quantity),
            account: of_seller.account,
            group_id: of_seller.group_id,
            user_ref_idx: of_seller.user_ref_idx,
            side: of_seller.side.byte(),
            ..bought
        };
        self.emit(route_of(&of_buyer, &bid_cut), &bought, out);
        self.emit(route_of(&of_seller, &ask_cut), &sold, out);
        if self.instrument_row(id).controls.conditional != 0 {
            self.note_fill(id, [of_buyer.order, of_seller.order], price, quantity);
        }
        quantity
    }

    /// Removes executed shares from a resting order and returns the number of remaining ones.
    fn execute(&mut self, handle: OrderHandle, quantity: Quantity) -> Quantity {
        self.manager.orders.get_mut(handle).executed.0 += quantity.0;
        let leaves = self.books.reduce(handle, quantity);
        if leaves.is_zero() {
            self.close_order(handle);
        }
        leaves
    }
}

/// The section of the book where the orders for an auction wait.
pub(crate) const fn section_of(cross: Cross) -> Section {
    match cross {
        // Opening and reopening auctions never overlap, so an order that waits for one may trade in
        // the other.
        Cross::Opening | Cross::Halt => Section::Opening,
        Cross::Closing => Section::Closing,
    }
}

fn route_of(order: &OpenOrder, cut: &Reduction) -> Route {
    Route::order_entry(order.port, order.firm).and_feed(!cut.shown.is_zero())
}

const fn direction(imbalance: i64) -> u8 {
    match imbalance {
        1.. => b'B',
        0 => b'N',
        _ => b'S',
    }
}

/// ITCH's code for the deviation of a price from the reference: whole percents up to 9, then tens.
fn variation(price: Price, reference: Price) -> u8 {
    if price.0 == 0 || reference.0 == 0 {
        return b' ';
    }
    match price.0.abs_diff(reference.0) * 100 / reference.0 {
        0 => b'L',
        percent @ 1..=9 => b'0' + u8::try_from(percent).expect("one digit"),
        10..=19 => b'A',
        20..=29 => b'B',
        _ => b'C',
    }
}
