//! Converts orders to commands, and events to answers.
//!
//! Values are not checked here: `form` finds the first error in a message's form, and the command
//! carries it.

use zerocopy::FromZeros;
use zerocopy::byteorder::big_endian::U64;

use super::conditions::{append, keeps_place};
use super::options::keeps_original;
use super::{
    Accepted, AiqCanceled, Cancel, CancelRejected, Canceled, Enter, Executed, MalformedAppendage,
    OUT_MAX, Options, Rejected, Replace, Replaced, SystemEvent, answers, form_error,
    replace_form_error, trades,
};
use crate::types::command::{self, CommandHeader};
use crate::types::event::{self, Event};
use crate::types::{
    AccountId, CancelReason, ClientOrderId, Epoch, Nanos, PortId, PortName, Price, Quantity,
    RejectReason, SystemCode, TimeInForce, UserRefNum,
};

impl Enter {
    /// Converts the message to a command. A malformed message becomes one too, with its first form
    /// error, so that its user reference number is used up in order. The
    /// command does not include the client order id, which has a line of its own.
    #[must_use]
    pub fn to_command(
        &self,
        elements: &[u8],
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> command::NewOrder {
        self.with_options(Options::parse(elements), port, epoch, receive_time)
    }

    /// Like [`Enter::to_command`], with the client order id.
    #[doc(hidden)]
    #[must_use]
    pub fn with_identity(
        &self,
        elements: &[u8],
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> (command::NewOrder, ClientOrderId) {
        let parsed = Options::parse(elements);
        let id = parsed.map_or(ClientOrderId::NONE, |options| options.client_order_id);
        (self.with_options(parsed, port, epoch, receive_time), id)
    }

    /// Converts the order, with these options, to a command.
    #[inline(always)]
    pub(in crate::wire) fn with_options(
        &self,
        parsed: Result<Options, MalformedAppendage>,
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> command::NewOrder {
        let error = form_error(self, parsed.as_ref().ok());
        let options = parsed.unwrap_or_else(of_channel).without_neutral();
        let mut header = CommandHeader::new::<command::NewOrder>(port, epoch, receive_time);
        header.form_error = error.map_or(0, RejectReason::code);
        command::NewOrder {
            header,
            price: Price(self.price.get()),
            discretion_price: Price(options.discretion_price),
            symbol: self.symbol,
            user_ref_num: UserRefNum(self.user_ref_num.get()),
            quantity: Quantity(self.quantity.get()),
            min_quantity: Quantity(options.min_quantity),
            max_floor: Quantity(options.max_floor),
            expire_time_s: options.expire_time_s,
            account: options.account,
            user_ref_idx: options.user_ref_idx,
            side: self.side,
            time_in_force: within_the_day(self.time_in_force),
            display: self.display,
            capacity: self.capacity,
            intermarket_sweep: self.intermarket_sweep,
            cross_type: self.cross_type,
            price_type: options.price_type,
            cl_ord_id: self.cl_ord_id,
            group_id: options.group_id,
            firm: options.firm,
            locate_broker: options.locate_broker,
            route: options.route,
            peg_offset: options.peg_offset,
            random_reserves: options.random_reserves,
            discretion_peg_offset: options.discretion_peg_offset,
            discretion_price_type: options.discretion_price_type,
            customer_type: options.customer_type,
            post_only: options.post_only,
            handling: options.handling,
            shares_located: options.shares_located,
            self_match: options.self_match,
            bbo_weight: options.bbo_weight,
            trade_now: options.trade_now,
        }
    }
}

impl Replace {
    /// Converts the message to a command that carries its first form error. Options that a Replace
    /// does not allow are ignored, because their values stay those of the original.
    #[must_use]
    pub fn to_command(
        &self,
        elements: &[u8],
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> command::Replace {
        self.with_identity(elements, port, epoch, receive_time).0
    }

    /// Like [`Replace::to_command`], with the client order id of the successor.
    #[doc(hidden)]
    #[must_use]
    pub fn with_identity(
        &self,
        elements: &[u8],
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> (command::Replace, ClientOrderId) {
        let parsed = Options::parse(elements);
        let id = parsed.map_or(ClientOrderId::NONE, |options| options.client_order_id);
        let mut replace = self.with_options(parsed, port, epoch, receive_time);
        let keeps = keeps_original(elements);
        if keeps.is_none() && replace.header.form_error == 0 {
            replace.header.form_error = RejectReason::Other.code();
        }
        // A sender who got the value wrong most likely wanted to keep the order.
        let replace = replace.keeping_original(keeps.unwrap_or(true));
        (replace.keeping_place(keeps_place(elements)), id)
    }

    /// Converts the replace, with these options, to a command.
    #[inline(always)]
    pub(in crate::wire) fn with_options(
        &self,
        parsed: Result<Options, MalformedAppendage>,
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> command::Replace {
        let error = replace_form_error(self, parsed.as_ref().ok());
        let options = parsed.unwrap_or_else(of_channel).without_neutral();
        let mut header = CommandHeader::new::<command::Replace>(port, epoch, receive_time);
        header.form_error = error.map_or(0, RejectReason::code);
        command::Replace {
            header,
            price: Price(self.price.get()),
            discretion_price: Price(options.discretion_price),
            orig_user_ref_num: UserRefNum(self.orig_user_ref_num.get()),
            user_ref_num: UserRefNum(self.user_ref_num.get()),
            quantity: Quantity(self.quantity.get()),
            min_quantity: Quantity(options.min_quantity),
            max_floor: Quantity(options.max_floor),
            random_reserves: options.random_reserves,
            expire_time_s: options.expire_time_s,
            peg_offset: options.peg_offset,
            discretion_peg_offset: options.discretion_peg_offset,
            locate_broker: options.locate_broker,
            cl_ord_id: self.cl_ord_id,
            user_ref_idx: options.user_ref_idx,
            side: options.side,
            time_in_force: within_the_day(self.time_in_force),
            display: self.display,
            intermarket_sweep: self.intermarket_sweep,
            price_type: options.price_type,
            discretion_price_type: options.discretion_price_type,
            post_only: options.post_only,
            trade_now: options.trade_now,
            handling: options.handling,
            shares_located: options.shares_located,
            reserved: [0; 23],
        }
        .with_self_match(options.self_match)
    }
}

impl Cancel {
    /// Converts the message to a command. A malformed appendage becomes a form error, which the
    /// engine does not answer, because OUCH has no answer for an invalid cancel.
    #[must_use]
    pub fn to_command(
        &self,
        elements: &[u8],
        port: PortId,
        epoch: Epoch,
        receive_time: Nanos,
    ) -> command::Cancel {
        let parsed = Options::parse(elements);
        let mut header = CommandHeader::new::<command::Cancel>(port, epoch, receive_time);
        header.form_error = if parsed.is_ok() { 0 } else { RejectReason::Other.code() };
        command::Cancel {
            header,
            user_ref_num: UserRefNum(self.user_ref_num.get()),
            quantity: Quantity(self.quantity.get()),
            user_ref_idx: parsed.unwrap_or_else(of_channel).user_ref_idx,
            ..command::Cancel::new_zeroed()
        }
    }
}

/// Extended hours (`5`) equal the trading day here, so such an order becomes a day order.
fn within_the_day(time_in_force: u8) -> u8 {
    match TimeInForce::from_byte(time_in_force) {
        Some(TimeInForce::Extended) => TimeInForce::Day.byte(),
        _ => time_in_force,
    }
}

/// The options of a malformed appendage: only the channel, which must be known. Otherwise
/// [`Inbound::parse`](super::Inbound::parse) refuses the message.
pub(super) fn of_channel(malformed: MalformedAppendage) -> Options {
    let user_ref_idx = malformed.user_ref_idx.unwrap_or_default();
    Options { user_ref_idx, ..Options::default() }
}

/// Values of a message that are not fields of its event.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    /// The event's sequence.
    pub sequence: u64,
    /// The event's log time, in nanoseconds since midnight.
    pub timestamp: u64,
    /// In a drop copy: the port whose message is copied.
    pub copy_of: Option<PortName>,
}

impl Stamp {
    pub(super) fn timestamp(&self) -> U64 {
        self.timestamp.into()
    }

    /// The options of every answer. A user reference number is only unique within its channel, so
    /// the answer names the channel, unless it is the first one, number 0. Between ports the
    /// numbers are not unique either, so a drop copy names the port.
    pub(super) fn options(&self, user_ref_idx: u8) -> Options {
        let port = self.copy_of.map_or([0; 6], |PortName(name)| name);
        Options { user_ref_idx, port, ..Options::default() }
    }

    /// The account of an order, only in a drop copy: the participant who entered the order knows
    /// it.
    fn account(&self, account: AccountId) -> AccountId {
        if self.copy_of.is_some() { account } else { AccountId::NONE }
    }
}

/// Writes the OUCH 5.0 message for `event` to the front of `out` and returns its size; `None` if
/// there is no message for it. `event` must be in the stream of an order entry port.
pub fn emit(event: &Event<'_>, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> Option<usize> {
    Some(match event {
        Event::SystemMessage(e) => return system_event(e, stamp, out),
        Event::Accepted(e) => accepted(e, stamp, out),
        Event::Replaced(e) => replaced(e, stamp, out),
        Event::Executed(e) => executed(e, stamp, out),
        Event::Canceled(e) => canceled(e, stamp, out),
        Event::SelfMatchCanceled(e) => aiq_canceled(e, stamp, out),
        Event::CancelRejected(e) => cancel_rejected(e, stamp, out),
        Event::Rejected(e) => rejected(e, stamp, out),
        Event::Restated(e) => answers::restated(e, stamp, out),
        Event::FillBusted(e) => trades::broken(e, stamp, out),
        Event::FillCorrected(e) => trades::corrected(e, stamp, out),
        Event::Modified(e) => answers::modified(e, stamp, out),
        Event::MassCanceled(e) => answers::mass_canceled(e, stamp, out),
        Event::EntrySwitched(e) => answers::entry_switched(e, stamp, out),
        Event::AccountAnswered(e) => answers::account_answered(e, stamp, out),
        crate::events! {
            TermStarted DayStarted DayEnded TimePassed Refused VenueLimitsSet StateConfirmed
            VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined BalanceChanged
            InstrumentDefined TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit
            TimeZoneSet FeeRemoved ShortSalesSet PortWentUp PortWentDown Rested Reduced CrossTraded
            Indication TradeBusted TradeCorrected Reprinted OrderIdentified RowPut TickTableDefined
            InstrumentNamed ActionNoted IssueDefined
        } => return None,
    })
}

/// OUCH has messages only for the start and the end of the day.
fn system_event(
    event: &event::SystemMessage,
    stamp: &Stamp,
    out: &mut [u8; OUT_MAX],
) -> Option<usize> {
    let code = SystemCode::from_byte(event.code)?;
    let known = matches!(code, SystemCode::StartOfSystem | SystemCode::EndOfSystem);
    let message =
        SystemEvent { kind: SystemEvent::KIND, timestamp: stamp.timestamp(), code: code.byte() };
    known.then(|| message.emit(out))
}

/// Echoes the options of the Enter, except two: the side is a field, and the account is only in
/// drop copies, because the event has the account that the port's rule selected.
fn accepted(event: &event::Accepted, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = Accepted {
        kind: Accepted::KIND,
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
        side: event.side,
        quantity: event.quantity.0.into(),
        symbol: event.symbol,
        price: event.price.0.into(),
        time_in_force: event.time_in_force,
        display: event.display,
        order_ref: stamp.sequence.into(),
        capacity: event.capacity,
        intermarket_sweep: event.intermarket_sweep,
        cross_type: event.cross_type,
        order_state: event.order_state,
        cl_ord_id: event.cl_ord_id,
    };
    let options = Options {
        firm: event.firm,
        min_quantity: event.min_quantity.0,
        customer_type: event.customer_type,
        max_floor: event.max_floor.0,
        price_type: event.price_type,
        peg_offset: event.peg_offset,
        discretion_price: event.discretion_price.0,
        discretion_price_type: event.discretion_price_type,
        discretion_peg_offset: event.discretion_peg_offset,
        post_only: event.post_only,
        random_reserves: event.random_reserves,
        route: event.route,
        expire_time_s: event.expire_time_s,
        trade_now: event.trade_now,
        handling: event.handling,
        bbo_weight: event.bbo_weight,
        group_id: event.group_id,
        shares_located: event.shares_located,
        locate_broker: event.locate_broker,
        self_match: event.self_match,
        account: stamp.account(event.account),
        ..stamp.options(event.user_ref_idx)
    };
    let size = message.emit(&options, out);
    append::<Accepted>(event.conditions(), event.waits(), None, out, size)
}

/// Echoes the options of the Replace.
fn replaced(event: &event::Replaced, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = Replaced {
        kind: Replaced::KIND,
        timestamp: stamp.timestamp(),
        orig_user_ref_num: event.orig_user_ref_num.0.into(),
        user_ref_num: event.user_ref_num.0.into(),
        side: event.side,
        quantity: event.quantity.0.into(),
        symbol: event.symbol,
        price: event.price.0.into(),
        time_in_force: event.time_in_force,
        display: event.display,
        order_ref: stamp.sequence.into(),
        capacity: event.capacity,
        intermarket_sweep: event.intermarket_sweep,
        cross_type: event.cross_type,
        order_state: event.order_state,
        cl_ord_id: event.cl_ord_id,
    };
    let options = Options {
        min_quantity: event.min_quantity.0,
        max_floor: event.max_floor.0,
        price_type: event.price_type,
        peg_offset: event.peg_offset,
        discretion_price: event.discretion_price.0,
        discretion_price_type: event.discretion_price_type,
        discretion_peg_offset: event.discretion_peg_offset,
        post_only: event.post_only,
        random_reserves: event.random_reserves,
        expire_time_s: event.expire_time_s,
        trade_now: event.trade_now,
        handling: event.handling,
        shares_located: event.shares_located,
        locate_broker: event.locate_broker,
        self_match: event.self_match(),
        account: stamp.account(event.account),
        ..stamp.options(event.user_ref_idx)
    };
    let size = message.emit(&options, out);
    append::<Replaced>(event.conditions(), event.waits(), event.continues(), out, size)
}

fn executed(event: &event::Executed, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = Executed {
        kind: Executed::KIND,
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
        quantity: event.quantity.0.into(),
        price: event.price.0.into(),
        liquidity: event.liquidity,
        match_number: event.match_number.0.into(),
    };
    message.emit(&stamp.options(event.user_ref_idx), out)
}

fn canceled(event: &event::Canceled, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = Canceled {
        kind: Canceled::KIND,
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
        quantity: event.decrement.0.into(),
        reason: event.reason,
    };
    message.emit(&stamp.options(event.user_ref_idx), out)
}

fn aiq_canceled(event: &event::SelfMatchCanceled, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = AiqCanceled {
        kind: AiqCanceled::KIND,
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
        quantity: event.decrement.0.into(),
        reason: CancelReason::SelfMatch.byte(),
        prevented: event.prevented.0.into(),
        price: event.price.0.into(),
        liquidity: event.liquidity,
        strategy: event.strategy,
    };
    message.emit(&stamp.options(event.user_ref_idx), out)
}

fn cancel_rejected(event: &event::CancelRejected, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = CancelRejected {
        kind: if event.is_pending() { CancelRejected::PENDING } else { CancelRejected::KIND },
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
    };
    message.emit(&stamp.options(event.user_ref_idx), out)
}

fn rejected(event: &event::Rejected, stamp: &Stamp, out: &mut [u8; OUT_MAX]) -> usize {
    let message = Rejected {
        kind: Rejected::KIND,
        timestamp: stamp.timestamp(),
        user_ref_num: event.user_ref_num.0.into(),
        reason: event.reason.into(),
        cl_ord_id: event.cl_ord_id,
    };
    message.emit(&stamp.options(event.user_ref_idx), out)
}

#[cfg(test)]
mod tests;
