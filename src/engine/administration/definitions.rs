//! Definitions and transfers: carries them out and answers the sender. The start of each day emits
//! all definitions again.
//!
//! The order manager decides whether a definition is permitted; this module makes the events.

use rialto_protocol::types::command::{
    AccountOpen, AccountUpdate, CurrencyDefine, FirmDefine, InstrumentDefine, PortDefine, TimeZone,
    Transfer, VenueLimits,
};
use rialto_protocol::types::event::{
    AccountDefined, BalanceChanged, CurrencyDefined, EventHeader, FirmDefined, InstrumentDefined,
    PortDefined, ShortSalesSet, SystemMessage, TradingAction, VenueLimitsSet,
};
use rialto_protocol::types::{
    AccountStatus, AssetKind, CancelReason, CurrencyId, FirmCode, InstrumentId, Line, Nanos,
    OwnPort, Phase, PortKind, Record, Refusal, Rules, Side, SystemCode, TradingState,
};

use crate::administration::Requester;
use crate::administration::actions::list_actions;
use crate::administration::changes::time_zone_set;
use crate::administration::listing::{instrument_named, tick_table_defined};
use crate::administration::risk::{list_fees, list_limits};
use crate::events::{EventSink, EventWriter, Route};
use crate::order_manager::{
    Account, Asset, Balance, Currency, Firm, Instrument, OrderManager, Port,
};
use crate::phases::calendar::Schedule;
use crate::phases::{calendar_set, price_band_set};
use crate::version::version_activated;
use crate::{Engine, header_of};

impl Engine {
    pub(crate) fn define_currency(
        &mut self,
        define: &CurrencyDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let id = self.manager.define_currency(define)?;
        let currency = self.manager.currencies.get(id.0.into()).expect("just defined");
        let event = currency_defined(*currency, requester.request);
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    pub(crate) fn define_firm(
        &mut self,
        define: &FirmDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let changed = if self.day.is_none() { self.manager.change_firm(define) } else { None };
        let id = changed.map_or_else(|| self.manager.define_firm(define), Ok)?;
        let firm = self.manager.firms.get(id.0.into()).expect("just defined");
        self.emit(Route::port(requester.port), &firm_defined(firm, requester.request), out);
        if self.day.is_some() {
            let message = system_message(SystemCode::StartOfSystem);
            self.emit(Route::firm(id), &message, out);
        }
        Ok(())
    }

    pub(crate) fn define_port(
        &mut self,
        define: &PortDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_define(define.name, requester)?;
        let id = self.manager.define_port(define)?;
        let port = self.manager.ports.get(id.0).expect("just defined");
        let takes_orders = port.kind == PortKind::OrderEntry;
        self.emit(Route::port(requester.port), &port_defined(port, requester.request), out);
        if self.day.is_some() && takes_orders {
            let message = system_message(SystemCode::StartOfSystem);
            self.emit(Route::port(id), &message, out);
        }
        Ok(())
    }

    pub(crate) fn open_account(
        &mut self,
        open: &AccountOpen,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let account = self.manager.open_account(open)?;
        self.emit_account(account, requester, out);
        Ok(())
    }

    pub(crate) fn update_account(
        &mut self,
        update: &AccountUpdate,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        if update.names_cause() && self.manager.rules.suspensions_have_causes() {
            return self.suspend(update, requester, out);
        }
        let account = self.manager.update_account(update)?;
        self.emit_account(account, requester, out);
        let row = self.manager.accounts.get(account).expect("changed");
        let trades = row.status == AccountStatus::Approved;
        if !trades {
            self.cancel_orders_of_account(account, |_| true, out);
        } else if !row.short_allowed {
            self.cancel_short_sales(account, out);
        }
        Ok(())
    }

    /// Cancels the short-sale orders of an account, then sell orders that its shares no longer
    /// cover.
    fn cancel_short_sales(&mut self, account: u32, out: &mut dyn EventSink) {
        self.cancel_orders_of_account(account, Side::is_short, out);
        let firm = self.manager.accounts.get(account).expect("it exists").firm;
        for number in 1..=self.manager.instruments.len() {
            let id = InstrumentId(u16::try_from(number).expect("ids are u16"));
            if let Some(shares) = self.manager.wallet.find(account, Asset::Shares(id)) {
                let sells = (shares, Side::Sell);
                self.cancel_until_covered(firm, sells, CancelReason::Regulatory, out);
            }
        }
    }

    pub(crate) fn emit_account(
        &mut self,
        account: u32,
        requester: Requester,
        out: &mut dyn EventSink,
    ) {
        let row = self.manager.accounts.get(account).expect("just defined or changed");
        let event = account_defined(&self.manager, row, requester.request);
        self.emit(Route::port(requester.port), &event, out);
    }

    pub(crate) fn define_instrument(
        &mut self,
        define: &InstrumentDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        let id = self.manager.define_instrument(define)?;
        self.books.open(define.tick_size);
        let in_feed = self.day.is_some();
        self.emit_instrument(
            id,
            Route::port(requester.port).and_feed(in_feed),
            requester.request,
            out,
        );
        if in_feed {
            self.start_instrument(id);
            let instrument = self.manager.instruments.get(id.0.into()).expect("just defined");
            let rules = self.manager.rules;
            let event = trading_action(instrument, rules, [b' '; 4], 0);
            self.emit(Route::FEED, &event, out);
            self.emit_collecting(id, out);
            self.emit_short_sales(id, out);
        }
        Ok(())
    }

    pub(crate) fn transfer(
        &mut self,
        transfer: &Transfer,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_transfer(requester)?;
        let is_empty = transfer.account.is_none() && transfer.amount == 0;
        if is_empty && self.own_port(requester.port) == Some(OwnPort::Operator) {
            return Err(self.manager.remember_reference(transfer.reference));
        }
        let id = self.manager.transfer(transfer)?;
        let balance = self.manager.wallet.get(id);
        let event = BalanceChanged {
            request: requester.request,
            reference: transfer.reference,
            change: transfer.amount,
            ..balance_of(&self.manager, balance)
        };
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    /// Emits every definition and every balance again, so that a day's event log is complete by
    /// itself.
    pub(crate) fn emit_everything(&mut self, out: &mut dyn EventSink) {
        let Self { manager, limits, phases, time_zone, events, now, .. } = self;
        let told = (&*manager, &*limits, phases.calendar.schedules());
        list_definitions(told, time_zone, *now, &mut Streams { events, out });
        for number in 1..=self.manager.instruments.len() {
            let id = InstrumentId(u16::try_from(number).expect("ids are u16"));
            self.emit_collecting(id, out);
            self.emit_short_sales(id, out);
        }
    }

    /// Publishes an indication if the instrument collects orders for an auction, because no trading
    /// state tells the feed so.
    fn emit_collecting(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        if self.manager.rules.only_halts_are_told() {
            self.indicate(id, out);
        }
    }

    /// Tells the feed whether an instrument may be sold short.
    pub(crate) fn emit_short_sales(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        let row = self.manager.instruments.get(id.0.into()).expect("it is defined");
        if row.retired || !self.manager.rules.feed_names_firms_and_bans() {
            return;
        }
        let event = ShortSalesSet {
            header: header_of::<ShortSalesSet>(id),
            symbol: row.symbol,
            allowed: u8::from(row.short_allowed),
            reserved: [0; 15],
        };
        self.emit(Route::FEED, &event, out);
    }

    /// Passes every definition and every balance to `see`, as the records that the start of a day
    /// emits.
    pub fn show_definitions(&self, see: &mut dyn FnMut(&[Line])) {
        let told = (&self.manager, &self.limits, self.phases.calendar.schedules());
        list_definitions(told, &self.time_zone, self.now, &mut Shown(see));
    }
}

/// Receives events, one after another.
pub(crate) trait Listener {
    /// Receives an event for the streams of `route`.
    fn hear<R: Record + Copy>(&mut self, route: Route, event: &R);
}

/// Writes events into the event log.
struct Streams<'a> {
    events: &'a mut EventWriter,
    out: &'a mut dyn EventSink,
}

impl Listener for Streams<'_> {
    fn hear<R: Record + Copy>(&mut self, route: Route, event: &R) {
        self.events.emit(route, event, self.out);
    }
}

/// Passes the records of events to a function.
struct Shown<'a>(&'a mut dyn FnMut(&[Line]));

impl Listener for Shown<'_> {
    fn hear<R: Record + Copy>(&mut self, _: Route, event: &R) {
        (self.0)(event.lines());
    }
}

fn list_definitions(
    (manager, limits, schedules): (&OrderManager, &VenueLimits, &[Schedule]),
    time_zone: &[u8; TimeZone::NAME_BYTES],
    now: Nanos,
    listener: &mut impl Listener,
) {
    listener.hear(Route::NONE, &limits_set(limits));
    if manager.rules != Rules::FIRST {
        listener.hear(Route::NONE, &version_activated(manager.rules.version()));
    }
    if !TimeZone::is_utc(time_zone) {
        listener.hear(Route::NONE, &time_zone_set(time_zone, 0));
    }
    for currency in manager.currencies.rows() {
        listener.hear(Route::NONE, &currency_defined(*currency, 0));
    }
    for firm in manager.firms.rows() {
        listener.hear(Route::NONE, &firm_defined(firm, 0));
    }
    for port in manager.ports.rows() {
        listener.hear(Route::NONE, &port_defined(port, 0));
    }
    for table in (1..=u8::MAX).zip(&manager.listings.tables) {
        listener.hear(Route::NONE, &tick_table_defined(table, 0, now));
    }
    for instrument in manager.instruments.rows() {
        listener.hear(listed(instrument), &instrument_defined(manager, instrument, 0));
        if let Some(named) = instrument_named(manager, instrument.id, now) {
            listener.hear(Route::NONE, &named);
        }
    }
    for instrument in manager.instruments.rows().iter().filter(|row| row.has_band_rules()) {
        listener.hear(Route::NONE, &price_band_set(instrument, 0));
    }
    for schedule in schedules {
        listener.hear(Route::NONE, &calendar_set(schedule, 0));
    }
    for account in manager.accounts.rows() {
        listener.hear(Route::NONE, &account_defined(manager, account, 0));
    }
    list_fees(manager, listener);
    list_limits(manager, listener);
    list_actions(manager, now, listener);
    for balance in manager.wallet.balances().iter().filter(|balance| balance.total != 0) {
        listener.hear(Route::NONE, &balance_of(manager, balance));
    }
    for instrument in manager.instruments.rows() {
        listener.hear(listed(instrument), &trading_action(instrument, manager.rules, [b' '; 4], 0));
    }
}

/// The feed does not list retired instruments.
fn listed(instrument: &Instrument) -> Route {
    Route::NONE.and_feed(!instrument.retired)
}

pub(crate) fn system_message(code: SystemCode) -> SystemMessage {
    SystemMessage {
        header: EventHeader::new::<SystemMessage>(),
        code: code.byte(),
        reserved: [0; 23],
    }
}

pub(crate) fn limits_set(limits: &VenueLimits) -> VenueLimitsSet {
    let &VenueLimits { event_segment_bytes, orders, balances, .. } = limits;
    let &VenueLimits { ports, accounts, currencies, firms, instruments, .. } = limits;
    VenueLimitsSet {
        header: EventHeader::new::<VenueLimitsSet>(),
        event_segment_bytes,
        orders,
        balances,
        ports,
        accounts,
        currencies,
        firms,
        instruments,
        reserved: [0; 58],
    }
}

fn currency_defined(currency: Currency, request: u64) -> CurrencyDefined {
    let Currency { id, code, cash_decimals } = currency;
    CurrencyDefined {
        header: EventHeader::new::<CurrencyDefined>(),
        request,
        code,
        currency: id,
        cash_decimals,
        reserved: [0; 9],
    }
}

pub(crate) fn firm_defined(firm: &Firm, request: u64) -> FirmDefined {
    FirmDefined {
        header: EventHeader::new::<FirmDefined>(),
        request,
        code: firm.code,
        open_orders_max: firm.open_orders_max,
        firm: firm.id,
        self_match_key: firm.self_match_key.byte(),
        reserved: [0; 5],
    }
    .stopped(firm.is_stopped())
}

pub(crate) fn port_defined(port: &Port, request: u64) -> PortDefined {
    PortDefined {
        header: EventHeader::new::<PortDefined>(),
        request,
        verifier: port.verifier,
        port: port.id,
        default_account: port.default_account,
        grace_ms: port.grace_ms,
        message_rate_max: port.message_rate_max,
        open_orders_max: port.open_orders_max,
        firm: port.firm_code,
        name: port.name,
        firm_id: port.firm,
        kind: port.kind.byte(),
        disconnect: port.disconnect.byte(),
        account_by_group: u8::from(port.account_by_group),
        ouch_version: port.ouch_version.byte(),
        reserved: [0; 12],
    }
}

fn account_defined(manager: &OrderManager, account: &Account, request: u64) -> AccountDefined {
    let firm = manager.firms.get(account.firm.0.into());
    AccountDefined {
        header: EventHeader::new::<AccountDefined>(),
        request,
        account: account.id,
        firm: firm.map_or(FirmCode::BLANK, |firm| firm.code),
        firm_id: account.firm,
        group_id: account.group_id,
        status: account.status.byte(),
        short_allowed: u8::from(account.short_allowed),
        reserved: AccountDefined::reserve(account.causes(), account.defined_status()),
    }
}

pub(crate) fn balance_of(manager: &OrderManager, balance: &Balance) -> BalanceChanged {
    let account = manager.accounts.get(balance.account).expect("balances belong to accounts");
    let (asset_kind, currency, instrument) = match balance.asset {
        Asset::Cash(currency) => (AssetKind::Cash, currency, InstrumentId::NONE),
        Asset::Shares(instrument) => (AssetKind::Shares, CurrencyId::NONE, instrument),
    };
    BalanceChanged {
        header: header_of::<BalanceChanged>(instrument),
        request: 0,
        reference: 0,
        change: 0,
        balance: balance.total,
        held: balance.held,
        account: account.id,
        currency,
        asset_kind: asset_kind.byte(),
        reserved: [0; 41],
    }
}

pub(crate) fn instrument_defined(
    manager: &OrderManager,
    instrument: &Instrument,
    request: u64,
) -> InstrumentDefined {
    let currency = manager.currencies.get(instrument.currency.0.into());
    InstrumentDefined {
        header: header_of::<InstrumentDefined>(instrument.id),
        request,
        symbol: instrument.symbol,
        display_symbol: instrument.display_symbol,
        tick_size: instrument.tick_size,
        reference_price: instrument.reference_price,
        currency: currency.expect("instruments settle in a defined currency").code,
        lot_size: instrument.lot_size,
        currency_id: instrument.currency,
        price_decimals: instrument.price_decimals,
        market_category: instrument.market_category,
        product: instrument.product,
        short_allowed: u8::from(instrument.short_allowed),
        reserved: [0; 26],
    }
    .retired(instrument.retired)
    .split_last(instrument.last_split)
    .with_rules(instrument.rules, instrument.day)
    .cutting_limit_width(instrument.controls.cuts_limit_width)
}

/// The trading state that the feed reports for a phase. ITCH has states for halts and pauses only;
/// all other phases count as ordinary trading.
pub(crate) const fn feed_state(phase: Phase, rules: Rules) -> TradingState {
    match phase {
        Phase::PreOpen | Phase::OpeningAuction | Phase::ClosingAuction | Phase::Closed
            if rules.only_halts_are_told() =>
        {
            TradingState::Trading
        }
        _ => phase.trading_state(),
    }
}

pub(crate) fn trading_action(
    instrument: &Instrument,
    rules: Rules,
    reason: [u8; 4],
    request: u64,
) -> TradingAction {
    TradingAction {
        header: header_of::<TradingAction>(instrument.id),
        symbol: instrument.symbol,
        request,
        reason: instrument.controls.halt_reason().unwrap_or(reason),
        state: feed_state(instrument.trading.phase, rules).byte(),
        phase: instrument.trading.phase.byte(),
        reserved: [0; 2],
    }
    .with_halts(instrument.halt_causes().map(|cause| 1 << cause as u8).sum())
}
