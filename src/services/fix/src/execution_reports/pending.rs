//! Matches events with the sessions' pending requests, and answers the requests that get no event:
//! those that the exchange ignores, and queries.
//!
//! A query waits until the exchange has answered the session's earlier requests, so that its answer
//! includes their effects.

use std::assert_matches;
use std::sync::Arc;

use rialto_broker::session::is_barrier;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, EventHeader};

use super::{NamedOrder, ReportBuilder};
use crate::order_entry::rejection::{DAY_OVER, Rejection, reject};
use crate::order_entry::requests::{
    Answered, ClosedRequest, OWN_CHANNEL, PendingRequest, Request, RequestKey,
};
use crate::session::Session;

const CANCEL_PENDING: Rejection = Rejection::new(
    reject::CANCEL_PENDING,
    "a cancel is already pending: the order takes part in its auction, and any remainder is \
     canceled afterwards",
);
const IGNORED: Rejection =
    Rejection::new(reject::EXCHANGE, "the exchange did not carry out the request");

impl ReportBuilder {
    /// Closes the request that this event answers by its `UserRefNum`. First answers the earlier
    /// requests, which the exchange has evidently ignored.
    pub(super) fn close_answered_request(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
    ) -> Option<ClosedRequest> {
        let answered = answered_by(event)?;
        let session = self.requester(header.port)?;
        let mut state = session.lock_state();
        // A later login may be another program's, which reuses the numbers of lost requests.
        let login = self.saved.logins.get(&header.port);
        if login.is_some_and(|login| login.first_sequence > state.requests.first_sequence) {
            return None;
        }
        let reached = state.requests.advance_to(answered);
        if reached.ignored.is_empty() {
            return state.requests.close(reached.answered?);
        }
        drop(state);
        let session = Arc::clone(session);
        for key in reached.ignored {
            self.answer_ignored(&session, key);
        }
        self.answer_due_queries();
        session.lock_state().requests.close(reached.answered?)
    }

    /// Rejects a request that the exchange has ignored. A cancel that missed its order, because a
    /// replace before it failed, is sent again instead.
    fn answer_ignored(&mut self, session: &Session, key: RequestKey) {
        let mut state = session.lock_state();
        let requests = &mut state.requests;
        let Some(pending) = requests.get(key) else { return };
        let orders = self.orders_of(session);
        let is_cancel = matches!(pending.request, Request::Cancel);
        let rejection = match orders.target(requests, key) {
            Err(rejection) => rejection,
            Ok(_) if !is_cancel => IGNORED,
            Ok(target) if target != pending.target => {
                requests.send_again(key);
                return session.wake_sender(key);
            }
            // The exchange ignores the cancel of an open order only if an earlier one is pending.
            Ok(_) => {
                let named = orders.for_cancel(requests, pending.ids.orig_cl_ord_id, key);
                if let Ok(NamedOrder::Open(order)) = named {
                    let reference = order.reference;
                    self.saved.orders.pending_cancel.insert(reference);
                }
                CANCEL_PENDING
            }
        };
        let closed = requests.close(key);
        drop(state);
        if let Some(closed) = closed {
            self.responder(session).refuse(&closed, self.saved.log.time, rejection);
        }
    }

    /// Rejects all pending requests: the next day has other `UserRefNum`s.
    pub(super) fn end_day(&mut self) {
        self.flush_drafts();
        if self.is_replaying {
            return;
        }
        for session in self.served() {
            let unanswered = session.lock_state().requests.close_all();
            for closed in &unanswered {
                self.responder(session).refuse(closed, self.saved.log.time, DAY_OVER);
            }
        }
    }

    /// Answers a query now, or as soon as it is due.
    pub(crate) fn add_query(&mut self, session: &Session, query: PendingRequest) {
        assert_matches!(query.request, Request::Query(_), "other requests go to the exchange");
        session.lock_state().add_request(query);
        self.querying.insert(session.index);
        self.answer_due_queries();
    }

    /// Answers the queries that no unanswered request precedes.
    pub(crate) fn answer_due_queries(&mut self) {
        // A status must not overtake the drafts that lead to it.
        if self.is_within_command() || self.querying.is_empty() {
            return;
        }
        let mut querying = std::mem::take(&mut self.querying);
        querying.retain(|index| {
            let session = &self.sessions[*index];
            loop {
                let Some(closed) = session.lock_state().requests.take_due_query() else { break };
                self.responder(session).answer_query(&closed);
            }
            session.lock_state().requests.has_queries()
        });
        self.querying = querying;
    }
}

/// The message of the gateway's OUCH session that this event answers by its number, if any.
fn answered_by(event: &Event<'_>) -> Option<Answered> {
    let own = |user_ref_idx, user_ref_num| {
        (user_ref_idx == OWN_CHANNEL).then_some(Answered::Request { user_ref_num })
    };
    match event {
        Event::Accepted(e) => own(e.user_ref_idx, e.user_ref_num.0),
        // An order that continues another was carried or triggered, and answers no request.
        Event::Replaced(e) if e.continues().is_none() => own(e.user_ref_idx, e.user_ref_num.0),
        Event::Rejected(e) => own(e.user_ref_idx, e.user_ref_num.0),
        Event::MassCanceled(e) => own(e.user_ref_idx, e.user_ref_num.0),
        Event::AccountAnswered(_) if is_barrier(event) => Some(Answered::Barrier),
        events! {
            TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
            StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
            AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
            CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
            PortWentDown EntrySwitched AccountAnswered Modified Rested Executed Canceled
            Replaced Reduced Restated SelfMatchCanceled CrossTraded Indication TradeBusted
            TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
            RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
        } => None,
    }
}
