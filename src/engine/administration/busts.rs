//! Busts and corrections: an operator undoes a trade of the day or changes its price.
//!
//! Both sides get a message in their streams, whether they are connected or not. The feed breaks
//! the trade's print, and a broken print never returns: a corrected trade is printed again under a
//! new match number, as a trade of hidden shares, which changes no book. The fills of an auction
//! belong to its single print, which stands. The feed is told of a busted auction fill only if it
//! had reported that fill by itself, and gets no new print of it. Since version 4 the last
//! price, and with it the price band, is that of the last trade that stands.
//!
//! The cash or shares that a side loses may be held for its open orders. Orders that the balance no
//! longer covers are canceled, the youngest first, so that none trades what its owner does not
//! have.

use rialto_protocol::types::command::{BustTrade, TradeCorrection};
use rialto_protocol::types::event::{
    FillBusted, FillCorrected, Reprinted, TradeBusted, TradeCorrected, below_zero,
};
use rialto_protocol::types::{
    CancelReason, MatchNumber, Price, Refusal, Side, TradeSide, TradeTerms, UserRefNum,
};

use crate::administration::Requester;
use crate::events::{EventSink, Route};
use crate::order_manager::{Party, StandingTrade, TradeValue};
use crate::{Engine, header_of};

impl Engine {
    /// Undoes a trade.
    pub(crate) fn bust_trade(
        &mut self,
        bust: &BustTrade,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let &BustTrade { terms, reason, .. } = bust;
        self.carry_all(out);
        let trade = self.standing_trade(&terms, reason)?;
        let was = self.totals_of(&trade);
        self.manager.bust(&trade)?;
        if self.manager.rules.busts_name_prices() {
            self.recall_earlier_trades(&trade, bust);
        }
        self.amend_prices(&trade, &terms, Price(0));
        let busted = TradeBusted {
            header: header_of::<TradeBusted>(trade.instrument),
            request: requester.request,
            terms,
            reason,
            below_zero: self.below_zero(&trade),
            reserved: [0; 6],
        };
        self.emit(Route::port(requester.port).and_feed(terms.in_feed()), &busted, out);
        let sides = [(&terms.buyer, &trade.buyer), (&terms.seller, &trade.seller)];
        for (side, party) in sides {
            let (cash, shares) = self.totals(party);
            let busted = FillBusted {
                header: header_of::<FillBusted>(trade.instrument),
                match_number: terms.match_number,
                order: side.order,
                price: terms.price,
                notional: trade.value.notional,
                fee: side.fee,
                cash,
                shares,
                user_ref_num: self.number_in_session(&trade, side),
                quantity: terms.quantity,
                account: side.account,
                currency: trade.currency,
                cl_ord_id: side.cl_ord_id,
                user_ref_idx: side.user_ref_idx,
                side: side.side,
                liquidity: side.liquidity,
                reason,
            };
            self.emit(Route::order_entry(party.port, party.firm), &busted, out);
        }
        self.cancel_uncovered(&trade, was, out);
        Ok(())
    }

    /// Changes the price of a trade.
    pub(crate) fn correct_trade(
        &mut self,
        correction: &TradeCorrection,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let &TradeCorrection { terms, price, reason, .. } = correction;
        self.carry_all(out);
        let trade = self.standing_trade(&terms, reason)?;
        let print_number = MatchNumber(self.events.next_sequence());
        let was = self.totals_of(&trade);
        let value = self.manager.correct(&trade, (price, print_number))?;
        self.amend_prices(&trade, &terms, price);
        let was_in_feed = terms.in_feed();
        let printed = terms.in_feed() && !terms.in_auction();
        let corrected = TradeCorrected {
            header: header_of::<TradeCorrected>(trade.instrument),
            request: requester.request,
            terms: terms_at(&terms, price, &value, printed),
            reason,
            below_zero: self.below_zero(&trade),
            reserved: [0; 6],
        };
        let route = Route::port(requester.port).and_feed(was_in_feed);
        self.emit(route, &corrected, out);
        for (side, party, fee) in [
            (&terms.buyer, &trade.buyer, value.buyer_fee),
            (&terms.seller, &trade.seller, value.seller_fee),
        ] {
            let (cash, shares) = self.totals(party);
            let corrected = FillCorrected {
                header: header_of::<FillCorrected>(trade.instrument),
                match_number: terms.match_number,
                order: side.order,
                old_price: terms.price,
                old_notional: trade.value.notional,
                old_fee: side.fee,
                price,
                notional: value.notional,
                fee,
                cash,
                shares,
                user_ref_num: self.number_in_session(&trade, side),
                quantity: terms.quantity,
                account: side.account,
                currency: trade.currency,
                cl_ord_id: side.cl_ord_id,
                user_ref_idx: side.user_ref_idx,
                side: side.side,
                liquidity: side.liquidity,
                reason,
                reserved: [0; 40],
            };
            self.emit(Route::order_entry(party.port, party.firm), &corrected, out);
        }
        if printed {
            let reprinted = Reprinted {
                header: header_of::<Reprinted>(trade.instrument),
                print_number,
                price,
                quantity: terms.quantity,
                reserved: [0; 4],
            };
            self.emit(Route::FEED, &reprinted, out);
        }
        self.cancel_uncovered(&trade, was, out);
        Ok(())
    }

    /// None for an order of an earlier session, whose number may name another order now.
    fn number_in_session(&self, trade: &StandingTrade, side: &TradeSide) -> UserRefNum {
        let row = self.manager.instruments.get(trade.instrument.0.into()).expect("it traded");
        if side.order.0 < row.controls.session_start { UserRefNum::NONE } else { side.user_ref_num }
    }

    /// Another operator may have busted one of them since the sender has read the log.
    fn recall_earlier_trades(&mut self, trade: &StandingTrade, bust: &BustTrade) {
        let row = self.instrument_row(trade.instrument);
        let busted = bust.terms.match_number;
        let stands = |&(number, price): &(MatchNumber, Price)| {
            number < busted
                && self.manager.busts.may_stand(number.0)
                && (Price(1)..=Price::MAX).contains(&price)
                && row.day.allows(price)
        };
        let earlier = bust.earlier_trades().map(|it| Some(it).filter(stands));
        for (earlier, may_close) in earlier.into_iter().zip([false, true]) {
            if let Some(earlier) = earlier {
                self.manager.busts.recalled.add(trade.instrument, earlier, may_close);
            }
        }
    }

    /// `price` is the trade's new one; 0 for a bust.
    fn amend_prices(&mut self, trade: &StandingTrade, terms: &TradeTerms, price: Price) {
        if !self.manager.rules.prices_follow_busts() {
            return;
        }
        self.note_amendment(terms, price);
        let row = self.manager.instruments.get_mut(trade.instrument.0.into()).expect("it traded");
        self.manager.busts.recalled.amend(row, terms.match_number, price);
        let last_price = row.controls.prints.last_price();
        if last_price != row.trading.last_price {
            if terms.in_auction() {
                row.controls.anchor = last_price;
            }
            row.trade_at(last_price);
            self.start_band(trade.instrument);
        }
    }

    /// Checks that a trade can be busted or corrected now, and that the streams of both sides have
    /// numbers left for the message.
    fn standing_trade(&self, terms: &TradeTerms, reason: u8) -> Result<StandingTrade, Refusal> {
        let day = self.day.ok_or(Refusal::Day)?;
        let now = (day.date, self.events.next_sequence());
        let trade = self.manager.standing_trade(terms, reason, now)?;
        let tells = |party: &Party| {
            let port = self.manager.ports.get(party.port.0).expect("it traded");
            self.has_numbers(port)
        };
        if tells(&trade.buyer) && tells(&trade.seller) { Ok(trade) } else { Err(Refusal::Capacity) }
    }

    /// Cancels the open orders that either side can no longer cover. Only balances that have become
    /// smaller are looked at.
    fn cancel_uncovered(
        &mut self,
        trade: &StandingTrade,
        was: [(i64, i64); 2],
        out: &mut dyn EventSink,
    ) {
        let why = CancelReason::Supervisory;
        for (party, (cash_was, shares_was)) in [&trade.buyer, &trade.seller].into_iter().zip(was) {
            let (cash, shares) = self.totals(party);
            if cash < cash_was {
                self.cancel_until_covered(party.firm, (party.cash, Side::Buy), why, out);
            }
            if shares < shares_was {
                self.cancel_until_covered(party.firm, (party.shares, Side::Sell), why, out);
            }
        }
    }

    /// Cash and shares of both sides, the buyer's first.
    fn totals_of(&self, trade: &StandingTrade) -> [(i64, i64); 2] {
        [self.totals(&trade.buyer), self.totals(&trade.seller)]
    }

    /// A party's cash and shares.
    fn totals(&self, party: &Party) -> (i64, i64) {
        let total = |balance| self.manager.wallet.get(balance).total;
        (total(party.cash), total(party.shares))
    }

    fn below_zero(&self, trade: &StandingTrade) -> u8 {
        let (buyer_cash, buyer_shares) = self.totals(&trade.buyer);
        let (seller_cash, seller_shares) = self.totals(&trade.seller);
        let bit = |total: i64, bit| if total < 0 { bit } else { 0 };
        bit(buyer_cash, below_zero::BUYER_CASH)
            | bit(buyer_shares, below_zero::BUYER_SHARES)
            | bit(seller_cash, below_zero::SELLER_CASH)
            | bit(seller_shares, below_zero::SELLER_SHARES)
    }
}

/// The terms of a trade at its new price. If the feed prints it again, only the buyer's side counts
/// as reported there.
fn terms_at(terms: &TradeTerms, price: Price, value: &TradeValue, printed: bool) -> TradeTerms {
    let side =
        |side: TradeSide, fee, in_feed: bool| TradeSide { fee, in_feed: u8::from(in_feed), ..side };
    TradeTerms {
        price,
        buyer: side(terms.buyer, value.buyer_fee, printed),
        seller: side(terms.seller, value.seller_fee, false),
        ..*terms
    }
}
