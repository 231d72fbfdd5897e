//! Drafts the reports of each event, and queues them when the event's command has ended.

use rialto_broker::ledger::Answer;
use rialto_broker::refusal;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    CancelRejected, Canceled, Event, EventHeader, Executed, FillBusted, FillCorrected,
    MassCanceled, OrderIdentified, Rejected, Replaced,
};
use rialto_protocol::types::{CancelReason, OrderRef, RejectReason};

use super::details::{CancelAnswer, Detail};
use super::orders::{FillKey, UnidentifiedOrder};
use super::{NamedOrder, ReportBuilder};
use crate::encode::{cancel_text, no_instrument, order_reject_reason, party_fields};
use crate::order_entry::mass_cancels::Scope;
use crate::order_entry::rejection::{DUPLICATE, Rejection, reject};
use crate::order_entry::requests::{
    ClosedRequest, OWN_CHANNEL, OuchOrder, PendingRequest, Request, RequestIds, RequestKey,
};
use crate::order_entry::translation;
use crate::report::{
    ExecId, ExecType, Execution, MassCancelReport, OrdStatus, OrderReject, Report,
};
use crate::session_state::QueuedReport;
use crate::tag;

/// The command whose events are being applied.
#[derive(Debug, Default)]
pub(super) struct CurrentCommand {
    pub(super) drafts: Vec<Draft>,
    pub(super) has_more_events: bool,
    /// Set if the command is a mass cancel. Its report, if it has one, is the first draft.
    pub(super) mass_cancel: Option<Scope>,
    /// Whether it has busted or corrected a trade, or carried an order into a new day. The ends of
    /// grace periods come before all that.
    pub(super) checks_cover: bool,
}

/// A report that later events of its command may still complete.
#[derive(Debug)]
pub(super) struct Draft {
    session_index: usize,
    report: Report,
    answers: Option<RequestKey>,
}

/// What an event has done to an order.
#[derive(Clone, Copy, Debug)]
struct Change {
    order: OrderRef,
    exec_type: ExecType,
    text: &'static str,
    /// The request that the report answers.
    answers: Option<RequestKey>,
}

impl Change {
    /// A change that answers no request of the broker.
    const fn unsolicited(order: OrderRef, exec_type: ExecType, text: &'static str) -> Self {
        Self { order, exec_type, text, answers: None }
    }
}

impl CurrentCommand {
    /// The execution reports among the drafts from this index on.
    fn executions_from(&mut self, first: usize) -> impl DoubleEndedIterator<Item = &mut Execution> {
        self.drafts[first..].iter_mut().filter_map(|draft| match &mut draft.report {
            Report::Execution(execution) => Some(&mut **execution),
            _ => None,
        })
    }

    /// Counts a canceled order in the report of the mass cancel, if the command is one.
    fn count_mass_canceled(&mut self) {
        if let Some(Draft { report: Report::MassCancel(report), .. }) = self.drafts.first_mut()
            && let Some(affected) = &mut report.affected
        {
            *affected += 1;
        }
    }
}

impl ReportBuilder {
    /// Handles an event that the ledger has applied. `answered` is the request that it answers by
    /// its `UserRefNum`.
    pub(super) fn report_event(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
    ) {
        match event {
            Event::Accepted(_) => self.on_accepted(header, answered),
            Event::OrderIdentified(e) => self.on_identified(e, header),
            Event::Replaced(e) => self.on_replaced(e, header, answered),
            Event::Executed(e) => self.on_executed(e, header),
            Event::Canceled(e) => self.on_canceled(e, header),
            Event::SelfMatchCanceled(e) => {
                self.draft_reduction(e.order, header, "self-match prevention");
            }
            Event::Modified(e) => self.draft_reduction(e.order, header, "modified over OUCH"),
            Event::Restated(e) => {
                let text = "iceberg order replenished";
                self.draft(Change::unsolicited(e.order, ExecType::Restated, text), header);
            }
            Event::Rejected(e) => self.on_rejected(e, header, answered),
            Event::CancelRejected(e) => self.on_cancel_rejected(e, header),
            Event::MassCanceled(e) => self.on_mass_canceled(e, header, answered),
            Event::FillBusted(e) => self.on_busted(e, header),
            Event::FillCorrected(e) => self.on_corrected(e, header),
            Event::TradeBusted(_) | Event::TradeCorrected(_) => self.command.checks_cover = true,
            Event::AccountAnswered(e) if e.user_ref_idx == OWN_CHANNEL => {
                if let Some(session) = self.requester(header.port) {
                    let answer = Answer::Ready { next: e.next_user_ref_num.0 };
                    session.on_ouch_ready(answer, header.port_sequence);
                }
            }
            Event::PortWentUp(e) => self.note_login(header.port, e),
            Event::PortWentDown(_) => {
                self.saved.logins.entry(header.port).and_modify(|login| login.is_up = false);
            }
            Event::TermStarted(e) => self.begin_term(e.node),
            Event::DayStarted(e) => self.begin_day(e.date),
            Event::DayEnded(_) => self.end_day(),
            Event::FirmDefined(e) => self.define_firm(e),
            Event::PortDefined(e) => self.define_port(e),
            Event::InstrumentDefined(e) => {
                self.saved.reference.define_instrument(header.instrument, e);
            }
            Event::RowPut(e) => self.saved.reference.leis.extend(e.lei()),
            events! {
                TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed VersionActivated
                CurrencyDefined AccountDefined BalanceChanged TradingAction FeeSet
                RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                ShortSalesSet EntrySwitched AccountAnswered Rested Reduced
                CrossTraded Indication Reprinted TickTableDefined
                InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    /// Moves the drafts to their sessions' outboxes.
    pub(super) fn flush_drafts(&mut self) {
        let mass_cancel = self.command.mass_cancel;
        for Draft { session_index, report, answers } in self.command.drafts.drain(..) {
            let session = &self.sessions[session_index];
            self.role.note_report(self.saved.reference.port_of(session));
            match (report, answers) {
                (report @ Report::MassCancel(_), Some(key)) => session.answer(key, report),
                // An earlier process may have sent this mass cancel, and its broker may resend it.
                (Report::MassCancel(report), None) => {
                    let scope = mass_cancel.expect("only a mass cancel drafts this report");
                    session.lock_state().note_unrequested_mass_cancel(scope, *report);
                }
                (report, answers) => session.enqueue(QueuedReport { report, answers }),
            }
        }
    }

    /// The reference of the order that the current event creates, which is the event's sequence.
    const fn new_order_reference(&self) -> OrderRef {
        OrderRef(self.saved.log.sequence)
    }

    fn on_accepted(&mut self, header: &EventHeader, answered: Option<&ClosedRequest>) {
        let order = self.new_order_reference();
        let Some(accepted) = self.saved.orders.ledger.order(order) else { return };
        let change = if accepted.end.is_some() {
            Change::unsolicited(order, ExecType::Canceled, "no matching liquidity")
        } else {
            Change::unsolicited(order, ExecType::New, "")
        };
        self.draft_new_order(change, header, answered);
    }

    fn on_replaced(
        &mut self,
        event: &Replaced,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
    ) {
        let order = self.new_order_reference();
        if event.is_carried() {
            self.command.checks_cover = true;
            return self.draft(Change::unsolicited(order, ExecType::Renewed, ""), header);
        }
        if event.continues().is_some() {
            // If it was in the book before, a triggered order has only moved, which changes none
            // of its fields in FIX.
            if event.original_shown_as.is_none() {
                self.draft_reduction(order, header, "stop order triggered");
            }
            return;
        }
        let Some(original) = self.saved.orders.ledger.order(event.original) else { return };
        let orig_cl_ord_id = original.client_id;
        let first = self.command.drafts.len();
        self.draft_new_order(Change::unsolicited(order, ExecType::Replaced, ""), header, answered);
        for execution in self.command.executions_from(first) {
            execution.ids.orig_cl_ord_id = orig_cl_ord_id;
        }
    }

    /// Drafts the first report of an order or replacement. It answers the request, if there is one.
    fn draft_new_order(
        &mut self,
        change: Change,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
    ) {
        let Some(ClosedRequest { key, pending }) = answered else {
            return self.draft(change, header);
        };
        self.saved.orders.unidentified = Some(UnidentifiedOrder {
            port: header.port,
            cl_ord_id: pending.ids.cl_ord_id,
            order: change.order,
        });
        self.draft(Change { answers: Some(*key), ..change }, header);
        // Brokers' dictionaries have no field for a display that the exchange has raised.
        if let Some(asked) = pending.request.terms()
            && let Some(details) = self.saved.orders.ledger.details(change.order)
            && details.max_floor > asked.max_floor
            && let Some(answer) = self.command.executions_from(0).next_back()
        {
            answer.text = format!("MaxFloor(111) is raised to {}", details.max_floor).into();
        }
    }

    /// Completes the drafts of an order's acceptance, which were made without its `ClOrdID`.
    fn on_identified(&mut self, event: &OrderIdentified, header: &EventHeader) {
        self.saved.orders.unidentified = None;
        let may_be_of_fix = event.user_ref_idx == OWN_CHANNEL
            && !event.client_order_id.is_none()
            && self.order_entry_session(header.port).is_some_and(|it| !it.is_unmarked());
        if may_be_of_fix {
            self.saved.orders.note_recent_id(header.port, event.client_order_id);
        }
        let orders = &self.saved.orders;
        let Some(order) = orders.ledger.order(event.order) else { return };
        let order = orders.as_reported(order);
        let protection = orders.ledger.details(order.reference).and_then(|it| it.protection);
        let acceptance = ExecId::Event(self.saved.log.event_id(event.order.0));
        for execution in self.command.executions_from(0).rev() {
            if execution.stamp.exec_id != acceptance {
                break;
            }
            execution.order = order.clone();
            execution.ord_status = OrdStatus::of(&order);
            execution.protection = protection;
        }
    }

    fn on_executed(&mut self, event: &Executed, header: &EventHeader) {
        let trade = ExecType::Trade {
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
            liquidity: event.liquidity,
        };
        self.draft(Change::unsolicited(event.order, trade, ""), header);
    }

    fn on_canceled(&mut self, event: &Canceled, header: &EventHeader) {
        let is_by_user = event.reason == CancelReason::User.byte();
        if is_by_user {
            self.command.count_mass_canceled();
        }
        let text = cancel_text(event, self.command.checks_cover);
        if !event.leaves.is_zero() {
            return self.draft(Change::unsolicited(event.order, ExecType::Restated, text), header);
        }
        if is_by_user
            && self.command.mass_cancel.is_none()
            && let Some(closed) = self.close_cancel_request(event, header)
        {
            let text = match closed.pending.request {
                Request::Replace { .. } => {
                    "the exchange rejected the replacement and canceled the original order"
                }
                _ => "",
            };
            return self.answer_cancel(&closed, event.order, ExecType::Canceled, text, header);
        }
        if let Some(Detail::Cancel(answer)) = self.stored_detail() {
            self.draft_cancel_answer(answer, None, header);
        } else {
            self.draft(Change::unsolicited(event.order, ExecType::Canceled, text), header);
        }
    }

    /// Closes the oldest request for the canceled order; the exchange ignores the later ones.
    /// Without a request, the cancel may be part of a sweep, and is counted for that.
    fn close_cancel_request(
        &self,
        event: &Canceled,
        header: &EventHeader,
    ) -> Option<ClosedRequest> {
        let mut state = self.requester(header.port)?.lock_state();
        let target =
            OuchOrder { user_ref_idx: event.user_ref_idx, user_ref_num: event.user_ref_num.0 };
        let closed = state.requests.close_for(target);
        if closed.is_none()
            && let Some(order) = self.saved.orders.ledger.order(event.order)
        {
            state.requests.sweeps.count(order);
        }
        closed
    }

    /// An auction has frozen the order. Its cancel is either pending or refused.
    fn on_cancel_rejected(&mut self, event: &CancelRejected, header: &EventHeader) {
        if let Some(Detail::Cancel(answer)) = self.stored_detail() {
            self.draft_cancel_answer(answer, None, header);
        }
        let Some(session) = self.requester(header.port) else { return };
        let target =
            OuchOrder { user_ref_idx: event.user_ref_idx, user_ref_num: event.user_ref_num.0 };
        let mut state = session.lock_state();
        let Some(closed) = state.requests.close_for(target) else { return };
        let original = closed.pending.ids.orig_cl_ord_id;
        let named = self.orders_of(session).for_cancel(&state.requests, original, closed.key);
        let open =
            if let Ok(NamedOrder::Open(order)) = named { Some(order.reference) } else { None };
        drop(state);
        if event.is_pending()
            && let Some(order) = open
        {
            let text = "the order takes part in its auction; any remainder is canceled afterwards";
            self.answer_cancel(&closed, order, ExecType::PendingCancel, text, header);
        } else {
            let text = "the order cannot be canceled or replaced until its auction ends";
            let rejection = Rejection::new(reject::EXCHANGE, text);
            self.responder(session).refuse(&closed, self.saved.log.time, rejection);
        }
    }

    /// Drafts the answer to a cancel or replace of this order, and stores it for the drop copies.
    fn answer_cancel(
        &mut self,
        closed: &ClosedRequest,
        order: OrderRef,
        exec_type: ExecType,
        text: &'static str,
        header: &EventHeader,
    ) {
        let ids = closed.pending.ids;
        if let Some(session) = self.order_entry_session(header.port) {
            session.lock_state().requests.refusals.note_cancel(ids);
        }
        let answer = CancelAnswer { order, exec_type, text, cl_ord_id: ids.cl_ord_id };
        self.store_detail(header.firm, || Detail::Cancel(answer));
        self.draft_cancel_answer(answer, Some(closed.key), header);
    }

    fn draft_cancel_answer(
        &mut self,
        answer: CancelAnswer,
        answers: Option<RequestKey>,
        header: &EventHeader,
    ) {
        let CancelAnswer { order, exec_type, text, cl_ord_id } = answer;
        if exec_type == ExecType::PendingCancel {
            self.saved.orders.pending_cancel.insert(order);
        }
        let first = self.command.drafts.len();
        self.draft(Change { order, exec_type, text, answers }, header);
        for execution in self.command.executions_from(first) {
            execution.ids = RequestIds { cl_ord_id, orig_cl_ord_id: execution.order.client_id };
        }
    }

    /// Drafts the report also without a request, which its broker may yet resend.
    fn on_mass_canceled(
        &mut self,
        event: &MassCanceled,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
    ) {
        self.command.mass_cancel = Some(Scope { symbol: event.symbol, side: event.side });
        let Some(session) = self.order_entry_session(header.port) else { return };
        if event.user_ref_idx != OWN_CHANNEL || self.saved.lacks_orders(session) {
            return;
        }
        let report = Report::MassCancel(Box::new(MassCancelReport {
            event: self.saved.log.sequence,
            time: self.saved.log.time,
            cl_ord_id: answered.map_or_default(|closed| closed.pending.ids.cl_ord_id),
            request_type: MassCancelReport::request_type_of(event.symbol),
            // The cancels that follow add to it.
            affected: Some(answered.map_or(0, |closed| closed.pending.swept)),
            is_repeated: false,
            text: "".into(),
        }));
        let answers = answered.map(|closed| closed.key);
        let draft = Draft { session_index: session.index, report, answers };
        self.command.drafts.push(draft);
    }

    /// Reports a reject by the exchange to the session that sent the request, if it is one of ours,
    /// and to the firm's drop copies.
    fn on_rejected(
        &mut self,
        event: &Rejected,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
    ) {
        let rejection = rejection_of(event);
        self.draft_reject_copies(header, answered, &rejection);
        let Some(index) = self.saved.reference.order_entry.get(&header.port) else { return };
        let session = &self.sessions[*index];
        if event.user_ref_idx != OWN_CHANNEL || session.is_unmarked() {
            return;
        }
        let log = &self.saved.log;
        let event_id = log.event_id(log.sequence);
        if let Some(closed) = answered {
            let cl_ord_id = closed.pending.ids.cl_ord_id;
            let noted = rejection.clone();
            session.lock_state().requests.refusals.note_logged(cl_ord_id, noted, event_id);
            return self.responder(session).queue_reject(closed, log.stamp(), rejection);
        }
        // An earlier process sent the request, and may have died before it told the broker.
        match self.command_ids.find(event, header, log.time) {
            Ok(Some(cl_ord_id)) => {
                session.lock_state().requests.refusals.note_logged(cl_ord_id, rejection, event_id);
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(
                "the request that event {} rejects is unknown, and a resend may enter it: {error}",
                log.sequence
            ),
        }
    }

    /// The builder of order entry knows the request and stores its copy; that of the drop copies
    /// drafts it.
    fn draft_reject_copies(
        &mut self,
        header: &EventHeader,
        answered: Option<&ClosedRequest>,
        rejection: &Rejection,
    ) {
        if let Some(closed) = answered {
            let copy = || self.copy_of_reject(header, Some(&closed.pending), rejection);
            self.store_detail(header.firm, || Detail::Reject(copy()));
        }
        for session_index in self.routing.drop_copies_of(header.firm) {
            let report = match self.stored_detail() {
                Some(Detail::Reject(whole)) => whole,
                _ => self.copy_of_reject(header, None, rejection),
            };
            self.command.drafts.push(Draft { session_index, report, answers: None });
        }
    }

    /// The log has only the reason of a reject. The terms are known for this gateway's own orders.
    fn copy_of_reject(
        &self,
        header: &EventHeader,
        pending: Option<&PendingRequest>,
        rejection: &Rejection,
    ) -> Report {
        let reference = &self.saved.reference;
        let mut echo = match pending.map(|pending| &pending.request) {
            Some(Request::NewOrder { options, terms, .. }) => {
                translation::echo_of_terms(terms, options, reference.scale_of_symbol(terms.symbol))
            }
            _ => no_instrument(),
        };
        let ids = pending.map_or_default(|pending| pending.ids);
        if !ids.orig_cl_ord_id.is_none() {
            echo.push((tag::ORIG_CL_ORD_ID, ids.orig_cl_ord_id.to_string()));
        }
        if let Some(parties) = reference.parties(header.port) {
            echo.extend(party_fields(parties));
        }
        Report::OrderReject(Box::new(OrderReject {
            stamp: self.saved.log.stamp(),
            cl_ord_id: ids.cl_ord_id,
            echo,
            reason: rejection.reason,
            text: rejection.text.clone(),
            is_status: false,
        }))
    }

    /// A bust names the fill that it undoes.
    fn on_busted(&mut self, event: &FillBusted, header: &EventHeader) {
        let FillBusted { account, match_number, price, .. } = *event;
        let orders = &mut self.saved.orders;
        let traded = orders.ledger.order_of_fill(account, match_number, event.order, event.side);
        let latest = orders.ledger.find_last(traded);
        let order = latest.as_ref().map_or(traded, |latest| latest.reference);
        let quantity = event.quantity.0;
        if latest.is_none_or(|latest| latest.end.is_some()) {
            let late = orders.late_busts.entry(order).or_default();
            *late = late.saturating_add(quantity);
        }
        let fill = orders.event_of_fill(account, match_number, traded);
        let exec_ref_id = self.saved.log.event_id(fill);
        let bust = ExecType::Busted { exec_ref_id, match_number, price, quantity };
        self.draft(Change::unsolicited(order, bust, "trade busted by an operator"), header);
    }

    /// A correction names the report that it corrects: the fill, or the previous correction.
    fn on_corrected(&mut self, event: &FillCorrected, header: &EventHeader) {
        let FillCorrected { account, match_number, price, .. } = *event;
        let orders = &mut self.saved.orders;
        let traded = orders.ledger.order_of_fill(account, match_number, event.order, event.side);
        let Some(latest) = orders.ledger.find_last(traded) else { return };
        let fill = orders.event_of_fill(account, match_number, traded);
        let key = FillKey { match_number: match_number.0, side: event.side };
        let previous_correction = orders.corrections.insert(key, self.saved.log.sequence);
        let exec_ref_id = self.saved.log.event_id(previous_correction.unwrap_or(fill));
        let quantity = event.quantity.0;
        let correction = ExecType::Corrected { exec_ref_id, match_number, price, quantity };
        let text = "trade price corrected by an operator";
        self.draft(Change::unsolicited(latest.reference, correction, text), header);
    }

    /// Reports a reduction of `LeavesQty` other than by a cancel or a fill.
    fn draft_reduction(&mut self, order: OrderRef, header: &EventHeader, text: &'static str) {
        let is_closed = self.saved.orders.ledger.order(order).is_some_and(|it| it.end.is_some());
        let exec_type = if is_closed { ExecType::Canceled } else { ExecType::Restated };
        self.draft(Change::unsolicited(order, exec_type, text), header);
    }

    /// Drafts an execution report for the order's session and for its firm's drop copy sessions.
    fn draft(&mut self, change: Change, header: &EventHeader) {
        let Some(order) = self.saved.orders.ledger.order(change.order) else { return };
        if order.end.is_some() {
            self.saved.orders.pending_cancel.remove(&order.reference);
        }
        let saved = &self.saved;
        let report = |copy_of| {
            let mut execution = saved.execution(order, saved.log.stamp(), change.exec_type);
            execution.copy_of = copy_of;
            execution.text = change.text.into();
            Report::Execution(Box::new(execution))
        };
        let drafts = &mut self.command.drafts;
        if let Some(&session_index) = saved.reference.order_entry.get(&header.port) {
            let session = &self.sessions[session_index];
            if session.is_unmarked() {
                // Until a session's first logon, its port may be in use over OUCH.
                session.lock_state().leave_out(saved.log.sequence);
            } else {
                drafts.push(Draft { session_index, report: report(None), answers: change.answers });
            }
        }
        for session_index in self.routing.drop_copies_of(header.firm) {
            let report = report(saved.reference.parties(header.port));
            drafts.push(Draft { session_index, report, answers: None });
        }
    }
}

fn rejection_of(event: &Rejected) -> Rejection {
    if event.reason == RejectReason::ClientOrderIdUsed.code() {
        return DUPLICATE;
    }
    Rejection::new(order_reject_reason(event.reason), refusal::reason(event.reason).description)
}
