//! Builds the rows of busts and corrections, with the movements of cash and shares.
//!
//! The events of both sides state the balances after the whole change, and the sums of the
//! movements must be equal to them.

use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::{Amended, AmendedSide};
use rialto_protocol::types::event::{FillBusted, FillCorrected};

use super::{Extractor, Origin, Refused, moment, signed};
use crate::rows::TradeAmendmentRow;

impl Extractor {
    pub(super) fn fill_busted(
        &mut self,
        event: &FillBusted,
        origin: Origin<'_>,
    ) -> Result<(), Refused> {
        let (settlement, amended) = self.trades.busted(event)?;
        self.settle(&self.actions.bust.clone(), &settlement, origin)?;
        amended.map_or(Ok(()), |amended| self.amended(&amended))
    }

    pub(super) fn fill_corrected(
        &mut self,
        event: &FillCorrected,
        origin: Origin<'_>,
    ) -> Result<(), Refused> {
        let (settlement, amended) = self.trades.corrected(event)?;
        self.settle(&self.actions.correction.clone(), &settlement, origin)?;
        amended.map_or(Ok(()), |amended| self.amended(&amended))
    }

    fn amended(&mut self, (amendment, buyer, seller): &Amended) -> Result<(), Refused> {
        for &AmendedSide { party, cash, shares, .. } in [buyer, seller] {
            self.ledger.state(party.account, Asset::Cash(party.currency), 0, cash)?;
            self.ledger.state(party.account, Asset::Shares(party.instrument), 0, shares)?;
        }
        let header = &amendment.header;
        let terms = &amendment.terms;
        let is_bust = amendment.is_bust;
        let instrument = self.names.instrument(header.instrument)?;
        let currency = self.names.currency(buyer.party.currency)?;
        Ok(self.tables.trade_amendments.push(TradeAmendmentRow {
            sequence: signed(amendment.sequence),
            time: moment(amendment.time),
            command: signed(amendment.command),
            action: if is_bust { &self.actions.busted } else { &self.actions.corrected }.clone(),
            reason: self.names.character(amendment.reason),
            port: self.names.port(header.port)?,
            request: signed(amendment.request),
            match_number: signed(terms.match_number.0),
            broken_print: if header.feed_sequence == 0 { 0 } else { signed(terms.print_number.0) },
            new_print: if !is_bust && terms.in_feed() { signed(amendment.sequence) } else { 0 },
            symbol: instrument.name.clone(),
            quantity: terms.quantity.0.into(),
            old_price: signed(buyer.old.price.0),
            price: signed(buyer.new.price.0),
            price_decimals: instrument.decimals,
            currency: currency.name.clone(),
            old_notional: buyer.old.notional,
            notional: buyer.new.notional,
            cash_decimals: currency.decimals,
            buy_order: signed(buyer.party.order.0),
            buy_firm: self.names.firm(buyer.party.firm)?,
            buy_account: buyer.party.account.0.into(),
            buy_old_fee: buyer.old.fee,
            buy_fee: buyer.new.fee,
            sell_order: signed(seller.party.order.0),
            sell_firm: self.names.firm(seller.party.firm)?,
            sell_account: seller.party.account.0.into(),
            sell_old_fee: seller.old.fee,
            sell_fee: seller.new.fee,
            below_zero: amendment.below_zero.into(),
        })?)
    }
}
