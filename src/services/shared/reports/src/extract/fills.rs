//! Builds the rows of trades, busts, corrections and transfers, and records how they change
//! balances.

use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::{Amended, Flow, Settlement, Trade};
use rialto_protocol::types::AssetKind;
use rialto_protocol::types::event::{BalanceChanged, Executed};

use super::{Extractor, Origin};
use crate::batch::columns_of;
use crate::cell::Letter;
use crate::rows::{AmendedRow, AmendmentRow, ExecutionRow, TradeRow, TransferRow};

impl Extractor {
    pub(super) fn executed(&mut self, event: &Executed, origin: Origin<'_>) -> Result<(), String> {
        let is_kept = !self.omits_firm(origin);
        self.batch.executions.extend(is_kept.then_some(ExecutionRow {
            sequence: origin.sequence,
            day: self.day,
            time: origin.time,
            command: origin.cause.sequence,
            match_number: event.match_number,
            order_number: event.order,
            contra_order: event.contra,
            firm: event.header.firm,
            account: event.account,
            instrument: event.header.instrument,
            side: Letter(event.side),
            liquidity: Letter(event.liquidity),
            price: event.price,
            quantity: event.quantity,
            shown: event.shown,
            leaves: event.leaves,
            currency: event.currency,
            notional: event.notional,
            fee: event.fee,
        }));
        let (settlement, trade) = self.trades.executed(event)?;
        if let Some(trade) = trade {
            self.trade(&trade, origin);
        }
        self.settle(&settlement)
    }

    /// Books the cash, fee and shares of one side of a trade.
    fn settle(&mut self, side: &Settlement) -> Result<(), String> {
        let &Settlement { party, shares, .. } = side;
        for (account, flow, amount) in side.cash_flows() {
            self.batch.flow((account, Asset::Cash(party.currency), self.day), flow, amount)?;
        }
        let asset = Asset::Shares(party.instrument);
        self.batch.flow((party.account, asset, self.day), Flow::Trade, shares)
    }

    fn trade(&mut self, trade: &Trade, origin: Origin<'_>) {
        let Trade { buyer, seller } = trade;
        let instrument = buyer.header.instrument;
        let &Executed { match_number, price, quantity, currency, notional, .. } = buyer;
        let day = self.day;
        self.batch.add_to_candle((instrument, origin.time, day), price, quantity, notional);
        self.batch.trades.push(TradeRow {
            match_number,
            day,
            time: origin.time,
            instrument,
            price,
            quantity,
            currency,
            notional,
            aggressor: Letter(trade.aggressor()),
            auction: Letter(trade.cross()),
            buy_order: buyer.order,
            buy_firm: buyer.header.firm,
            buy_account: buyer.account,
            buy_fee: buyer.fee,
            sell_order: seller.order,
            sell_firm: seller.header.firm,
            sell_account: seller.account,
            sell_fee: seller.fee,
        });
    }

    /// Books one side of a bust or correction. After the second side it adds the rows.
    pub(super) fn amended(
        &mut self,
        side: &Settlement,
        amended: Option<&Amended>,
    ) -> Result<(), String> {
        self.settle(side)?;
        let Some((amendment, buyer, seller)) = amended else { return Ok(()) };
        let action = if amendment.is_bust { "busted" } else { "corrected" };
        let match_number = amendment.terms.match_number;
        let price = buyer.new.price;
        let notional = buyer.new.notional;
        let buy_fee = buyer.new.fee;
        let sell_fee = seller.new.fee;
        let row = AmendedRow { match_number, action, price, notional, buy_fee, sell_fee };
        self.batch.amended.insert(match_number, row);
        self.batch.amendments.push(AmendmentRow {
            sequence: amendment.sequence,
            day: self.day,
            time: amendment.time,
            command: amendment.command,
            port: amendment.port,
            request: amendment.request,
            action,
            reason: Letter(amendment.reason),
            match_number,
            instrument: amendment.header.instrument,
            quantity: amendment.terms.quantity,
            currency: buyer.party.currency,
            old_price: buyer.old.price,
            price,
            old_notional: buyer.old.notional,
            notional,
            buy_order: buyer.party.order,
            buy_firm: buyer.party.firm,
            buy_account: buyer.party.account,
            buy_old_fee: buyer.old.fee,
            buy_fee,
            sell_order: seller.party.order,
            sell_firm: seller.party.firm,
            sell_account: seller.party.account,
            sell_old_fee: seller.old.fee,
            sell_fee,
        });
        Ok(())
    }

    pub(super) fn balance_changed(
        &mut self,
        event: &BalanceChanged,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        let &BalanceChanged { account, change, balance, reference, request, .. } = event;
        let asset = match AssetKind::from_byte(event.asset_kind) {
            Some(AssetKind::Cash) => Asset::Cash(event.currency),
            Some(AssetKind::Shares) => Asset::Shares(event.header.instrument),
            None => return Err("a balance of neither cash nor shares".to_owned()),
        };
        let currency = columns_of(asset).0;
        let instrument = event.header.instrument;
        self.batch.state((account, asset, self.day), change, balance);
        if change != 0 {
            self.batch.transfers.push(TransferRow {
                sequence: origin.sequence,
                day: self.day,
                time: origin.time,
                command: origin.cause.sequence,
                port: origin.cause.header.port,
                request,
                kind: event.movement(),
                account,
                currency,
                instrument,
                amount: change,
                balance,
                reference,
            });
        }
        Ok(())
    }
}
