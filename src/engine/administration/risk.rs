//! Risk limits and fees: sets them and answers the sender. The start of each day emits them again.
//!
//! The order manager applies them.

use rialto_protocol::types::command::{Fee, RiskLimit};
use rialto_protocol::types::event::{FeeSet, RiskLimitSet};
use rialto_protocol::types::{
    AccountId, FirmCode, InstrumentId, Refusal, RiskKey, RiskScope, Symbol,
};

use crate::administration::Requester;
use crate::administration::definitions::Listener;
use crate::events::{EventSink, Route};
use crate::order_manager::{FeePayer, OrderManager, Subject};
use crate::{Engine, header_of};

impl Engine {
    pub(crate) fn set_limit(
        &mut self,
        limit: &RiskLimit,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let manager = &mut self.manager;
        let event =
            if limit.key == RiskLimit::SHORT_SHARES && manager.rules.limits_short_positions() {
                let subject = manager.set_short_limit(limit)?;
                short_limit_set(manager, (subject, limit.value), requester.request)
            } else {
                let (subject, key) = manager.set_limit(limit)?;
                limit_set(manager, (subject, key, limit.value), requester.request)
            };
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    pub(crate) fn set_fee(
        &mut self,
        fee: &Fee,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let payer = self.manager.set_fee(fee)?;
        let event = fee_set(&self.manager, payer, requester.request).expect("just set");
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }
}

/// Passes every fee that is set to `listener`.
pub(crate) fn list_fees(manager: &OrderManager, listener: &mut impl Listener) {
    let firms = manager.firms.rows().iter().map(|firm| FeePayer::Firm(firm.id));
    let symbols = manager.instruments.rows().iter().map(|row| FeePayer::Symbol(row.id));
    for payer in std::iter::once(FeePayer::Venue).chain(firms).chain(symbols) {
        if let Some(event) = fee_set(manager, payer, 0) {
            listener.hear(Route::NONE, &event);
        }
    }
}

/// Passes every limit that is set to `listener`.
pub(crate) fn list_limits(manager: &OrderManager, listener: &mut impl Listener) {
    for limit in manager.limits.all() {
        listener.hear(Route::NONE, &limit_set(manager, limit, 0));
    }
    for limit in manager.short_limits.all() {
        listener.hear(Route::NONE, &short_limit_set(manager, limit, 0));
    }
}

pub(crate) fn short_limit_set(
    manager: &OrderManager,
    (subject, value): (Subject, u64),
    request: u64,
) -> RiskLimitSet {
    let in_shares = limit_set(manager, (subject, RiskKey::SharesPerDay, value), request);
    RiskLimitSet { key: RiskLimit::SHORT_SHARES, ..in_shares }
}

pub(crate) fn limit_set(
    manager: &OrderManager,
    (subject, key, value): (Subject, RiskKey, u64),
    request: u64,
) -> RiskLimitSet {
    let names = manager.name_subject(subject, key);
    RiskLimitSet {
        header: header_of::<RiskLimitSet>(names.instrument),
        request,
        value,
        symbol: names.symbol,
        account: names.account,
        firm: names.firm,
        currency: names.currency,
        port: names.port,
        scope: subject.scope.byte(),
        key: key.byte(),
        reserved: [0; 44],
    }
}

/// The event with a payer's fees, if any are set.
fn fee_set(manager: &OrderManager, payer: FeePayer, request: u64) -> Option<FeeSet> {
    let mut account = AccountId::NONE;
    let mut firm = FirmCode::BLANK;
    let mut symbol = Symbol::BLANK;
    let mut instrument = InstrumentId::NONE;
    let (scope, rates) = match payer {
        FeePayer::Venue => {
            let (to, rates) = manager.venue_fees()?;
            account = to;
            (RiskScope::Venue, rates)
        }
        FeePayer::Firm(id) => {
            let row = manager.firms.get(id.0.into())?;
            firm = row.code;
            (RiskScope::Firm, row.rates?)
        }
        FeePayer::Symbol(id) => {
            let row = manager.instruments.get(id.0.into())?;
            symbol = row.symbol;
            instrument = id;
            (RiskScope::Symbol, row.rates?)
        }
    };
    Some(FeeSet {
        header: header_of::<FeeSet>(instrument),
        request,
        symbol,
        account,
        firm,
        maker_rate: rates.maker,
        taker_rate: rates.taker,
        scope: scope.byte(),
        reserved: [0; 55],
    })
}
