//! The rules for a message that may have arrived before.
//!
//! A broker resends a message to fill a gap (`PossDupFlag`), or because it is unsure of the outcome
//! (`PossResend`). Order entry is idempotent: a known order is never entered again, and a rejected
//! request stays rejected.

use ironfix_core::message::MsgType;
use rialto_broker::ledger::{Order, Status};
use rialto_protocol::types::{ClientOrderId, Nanos};

use super::Handler;
use crate::fields::{flag, text, time_of};
use crate::order_entry::refusals::REJECTED_BEFORE;
use crate::order_entry::rejection::{Rejection, reject, rejected};
use crate::order_entry::requests::{Deferred, Request, RequestIds};
use crate::protocol::CLOCK_SKEW_MAX;
use crate::report::Report;
use crate::session::now;
use crate::tag;

impl Handler<'_, '_> {
    /// Whether the message is a resend whose outcome may be in the unread part of the log, and
    /// which cannot be checked without that part. Later resent orders wait too, so that they keep
    /// their order; cancels overtake them.
    pub(super) fn must_defer(&self) -> bool {
        if !self.is_resend || !self.market.defers_resends {
            return false;
        }
        match self.message.msg_type() {
            MsgType::OrderCancelReplaceRequest | MsgType::OrderMassCancelRequest => true,
            MsgType::NewOrderSingle => !self.session.lock_state().requests.deferred.is_empty(),
            _ => false,
        }
    }

    /// Sets the message aside until the replay has ended.
    pub(super) fn defer(&self) {
        let mut state = self.session.lock_state();
        let placeholder = self.add(&mut state, self.pending(Request::Local, RequestIds::default()));
        let frame = self.message.buffer().to_vec();
        state.requests.deferred.push(Deferred { placeholder, frame });
    }

    /// Handles the resend of an order or replace that the exchange has. Its reports are queued or
    /// sent; `PossResend` also gets the order's status.
    pub(super) fn answer_known_order(&self, order: &Order) {
        self.session.lock_state().requests.mass_cancels.forget_before(order.reference.0);
        if flag(self.message, tag::POSS_RESEND) {
            self.answer(Report::Execution(Box::new(self.responder().status(order, Vec::new()))));
        }
    }

    /// Returns whether the resent cancel is dealt with. If not, it counts as a new one.
    pub(super) fn answer_resent_cancel(&self, ids: RequestIds) -> Result<bool, Rejection> {
        if self.is_in_flight(ids.cl_ord_id) {
            return Ok(true);
        }
        if self.session.lock_state().requests.refusals.contains(ids.cl_ord_id) {
            return Err(REJECTED_BEFORE);
        }
        let Some(order) = self.orders().find(ids.orig_cl_ord_id) else { return Ok(false) };
        let end = self.market.reports.saved.orders.latest(&order).end;
        if !matches!(end, Some(Status::Canceled | Status::Expired)) {
            return Ok(false);
        }
        self.session.lock_state().requests.refusals.note_cancel(ids);
        let mut status = self.responder().status(&order, Vec::new());
        status.ids = ids;
        self.answer(Report::Execution(Box::new(status)));
        Ok(true)
    }

    /// Returns whether the resent mass cancel is dealt with. If not, it counts as a new one.
    pub(super) fn answer_resent_mass_cancel(
        &self,
        cl_ord_id: ClientOrderId,
        request: &Request,
    ) -> Result<bool, Rejection> {
        if self.is_in_flight(cl_ord_id) {
            return Ok(true);
        }
        let outcome = self.session.lock_state().requests.mass_cancels.outcome(cl_ord_id, request);
        if let Some(outcome) = outcome {
            self.answer(Report::MassCancel(Box::new(outcome)));
            return Ok(true);
        }
        if self.may_run_twice(request) {
            let text = "this resend is not executed, because it may have run before, and orders \
                        were entered since; send a new mass cancel if needed";
            return rejected(reject::OTHER, text);
        }
        // A resend that fills a gap is still in sequence, because the later messages are yet to
        // come. The exception is one that a lost gateway may have answered between two days.
        let is_out_of_sequence = flag(self.message, tag::POSS_RESEND) && self.has_later_orders();
        if is_out_of_sequence || self.has_orders_of_later_day() {
            let text = "this resend is not executed, because orders may have been entered since \
                        its TransactTime(60); send a new mass cancel if needed";
            return rejected(reject::OTHER, text);
        }
        Ok(false)
    }

    /// Whether the log has a mass cancel that may be this one, and open orders after it.
    fn may_run_twice(&self, request: &Request) -> bool {
        let since = self.earliest_first_sent();
        let ran = self.session.lock_state().requests.mass_cancels.may_have_run(request, since);
        ran.is_some_and(|event| self.orders().has_open_order(|order| order.reference.0 > event))
    }

    /// Whether the session may have entered orders since the message's `TransactTime`.
    fn has_later_orders(&self) -> bool {
        let transact_time = self.by_exchange_clock(self.time_in(tag::TRANSACT_TIME));
        self.session.lock_state().requests.awaits_orders()
            || self.orders().has_open_order(|order| order.time > transact_time)
    }

    /// Whether a day has begun since the message was first sent, and has open orders of its own.
    fn has_orders_of_later_day(&self) -> bool {
        let Some(day_start) = self.market.day_start_time() else { return false };
        self.by_exchange_clock(self.first_sent()) < day_start
            && self.orders().has_open_order(|order| order.time > day_start)
    }

    pub(super) fn was_first_sent_before_today(&self) -> bool {
        let Some(day_start) = self.market.day_start_time() else { return false };
        self.first_sent().is_some_and(|sent| sent < day_start)
    }

    /// Whether the message fills a gap with a request for an order of the previous day.
    pub(super) fn is_of_previous_day(&self, orig_cl_ord_id: ClientOrderId) -> bool {
        self.may_be_of_previous_day(orig_cl_ord_id)
            && self.orders().find(orig_cl_ord_id).is_none()
            && !self.is_in_flight(orig_cl_ord_id)
    }

    /// Whether the message fills a gap, and may mean the previous day's order with this id. Many
    /// brokers use the same ids each day.
    pub(super) fn may_be_of_previous_day(&self, id: ClientOrderId) -> bool {
        flag(self.message, tag::POSS_DUP_FLAG)
            && self.orders().was_used_on_previous_day(id)
            && self.market.day_start_time().is_none_or(|start| self.earliest_first_sent() <= start)
    }

    /// When the message was first sent, by the broker's clock.
    fn first_sent(&self) -> Option<Nanos> {
        let orig_sending_time = text(self.message, tag::ORIG_SENDING_TIME);
        orig_sending_time.or_else(|| text(self.message, tag::TRANSACT_TIME)).and_then(time_of)
    }

    /// The earliest time by the exchange's clock at which the message can have been first sent.
    pub(super) fn earliest_first_sent(&self) -> Nanos {
        let skew = Nanos::from_secs(CLOCK_SKEW_MAX.as_secs());
        Nanos(self.first_sent().map_or(0, |sent| sent.0.saturating_sub(skew.0)))
    }

    /// Converts a time of the broker's clock by its distance from `SendingTime`, which is free of
    /// skew. An unknown time becomes 0.
    fn by_exchange_clock(&self, time: Option<Nanos>) -> Nanos {
        let (Some(sent), Some(time)) = (self.time_in(tag::SENDING_TIME), time) else {
            return Nanos::ZERO;
        };
        let age = sent.0.saturating_sub(time.0);
        Nanos(now().0.saturating_sub(age))
    }

    fn time_in(&self, tag: u32) -> Option<Nanos> {
        text(self.message, tag).and_then(time_of)
    }
}
