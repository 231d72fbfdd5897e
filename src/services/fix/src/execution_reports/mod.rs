//! Builds execution reports and cancel rejects from the events of the log.
//!
//! The events of one command belong together: an order's `ClOrdID` follows its acceptance, and a
//! mass cancel is followed by its cancels. So reports stay drafts until the command's last event.

mod rejects;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use rialto_broker::ledger::{Answer, Ledger, Order};
use rialto_broker::number::Scale;
use rialto_protocol::types::event::{
    Accepted, CancelRejected, Canceled, Event, EventHeader, Executed, FillBusted, FillCorrected,
    MassCanceled, PortDefined, Replaced,
};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef,
    PortId, PortKind, PortName, Symbol,
};

use crate::report::{ExecId, ExecType, Execution, MassCancelReport, Report};
use crate::session::Session;
use crate::session_state::{Entry, PendingRequest, Request, RequestKey};

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::scribe";

/// The port of one of this gateway's sessions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Port {
    pub(crate) id: PortId,
    pub(crate) firm: FirmId,
    pub(crate) kind: Option<PortKind>,
}

/// The order and port state from which reports are built.
#[derive(Debug)]
pub(crate) struct ReportBuilder {
    sessions: Vec<Arc<Session>>,
    pub(crate) ledger: Ledger,
    /// By session index.
    ports: HashMap<usize, Port>,
    port_names: HashMap<PortId, PortName>,
    /// The index of the order entry session of each port.
    order_entry: HashMap<PortId, usize>,
    /// The index of each drop copy session, with its firm.
    drop_copies: Vec<(FirmId, usize)>,
    scales: HashMap<InstrumentId, Scale>,
    scales_by_symbol: HashMap<Symbol, Scale>,
    /// Today's orders by port and `ClOrdID`.
    ids: HashMap<(PortId, ClientOrderId), OrderRef>,
    /// The previous day's ids: requests for them may be resent to fill a gap.
    previous_day_ids: HashSet<(PortId, ClientOrderId)>,
    drafts: Vec<(usize, Entry)>,
    /// The sequence of the last event applied.
    pub(crate) sequence: u64,
}

pub(crate) const TOO_LATE_TEXT: &str = "too late: the order is no longer open";
pub(crate) const DAY_OVER: &str = "the trading day has ended";

impl ReportBuilder {
    pub(crate) fn new(sessions: Vec<Arc<Session>>) -> Self {
        Self {
            sessions,
            ledger: Ledger::new(None, true),
            ports: HashMap::new(),
            port_names: HashMap::new(),
            order_entry: HashMap::new(),
            drop_copies: Vec::new(),
            scales: HashMap::new(),
            scales_by_symbol: HashMap::new(),
            ids: HashMap::new(),
            previous_day_ids: HashSet::new(),
            drafts: Vec::new(),
            sequence: 0,
        }
    }

    /// The lowest last reported event among the sessions that had a journal at startup.
    pub(crate) fn oldest_reported(&self) -> Option<u64> {
        self.sessions.iter().filter_map(|session| session.last_reported()).min()
    }

    /// A session's port, if the market defines it.
    pub(crate) fn port(&self, session: &Session) -> Option<&Port> {
        self.ports.get(&session.index)
    }

    /// Whether a session's port is for order entry.
    pub(crate) fn is_order_entry(&self, session: &Session) -> bool {
        self.port(session).is_some_and(|port| port.kind == Some(PortKind::OrderEntry))
    }

    /// Today's order with this port and `ClOrdID`.
    pub(crate) fn order(&self, port: PortId, id: ClientOrderId) -> Option<&Order> {
        self.ledger.order(*self.ids.get(&(port, id))?)
    }

    /// Whether an order had this `ClOrdID` on the previous day. All its reports are sent or queued.
    pub(crate) fn is_from_previous_day(&self, port: PortId, id: ClientOrderId) -> bool {
        self.previous_day_ids.contains(&(port, id))
    }

    pub(crate) fn scale(&self, instrument: InstrumentId) -> Scale {
        self.scales.get(&instrument).copied().unwrap_or(Scale { decimals: 0, shown: 0 })
    }

    /// Applies the next event of the log.
    pub(crate) fn apply(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) {
        // Events can repeat: the follower restarts at the last day if its next segment was retired.
        if sequence <= self.sequence {
            return;
        }
        self.sequence = sequence;
        self.ledger.apply(event, header, sequence, time);
        let at = (sequence, time);
        match event {
            Event::DayStarted(_) => {
                self.sessions.iter().for_each(|session| session.begin_day(sequence));
                self.previous_day_ids = self.ids.drain().map(|(id, _)| id).collect();
                self.ports.clear();
                self.order_entry.clear();
                self.drop_copies.clear();
            }
            Event::DayEnded(_) => self.end_day(time),
            Event::PortDefined(e) => self.define_port(e),
            Event::InstrumentDefined(e) => {
                let scale = Scale::new(e.tick_size, e.price_decimals);
                self.scales.insert(header.instrument, scale);
                self.scales_by_symbol.insert(e.symbol, scale);
            }
            Event::Accepted(e) => self.accept(e, header, at),
            Event::OrderIdentified(e) => {
                self.ids.insert((header.port, e.client_order_id), e.order);
                for (_, entry) in &mut self.drafts {
                    if let Report::Execution(execution) = &mut entry.report
                        && execution.order.reference == e.order
                    {
                        execution.order.client_id = e.client_order_id;
                    }
                }
            }
            Event::Replaced(e) => self.replace(e, header, at),
            Event::Executed(e) => self.execute(e, header, at),
            Event::Canceled(e) => self.cancel(e, header, at),
            Event::SelfMatchCanceled(e) => {
                let text = "self-match prevention";
                self.reduce(e.order, header, at, text);
            }
            Event::Modified(e) => {
                self.reduce(e.order, header, at, "modified over OUCH");
            }
            Event::Restated(e) => {
                let text = "iceberg order replenished";
                self.draft(e.order, header, at, ExecType::Restated, text, None);
            }
            Event::Rejected(e) => self.reject(e, header, at),
            Event::CancelRejected(e) => self.reject_cancel(e, header, at),
            Event::MassCanceled(e) => self.mass_cancel(e, header, at),
            Event::AccountAnswered(e) if e.user_ref_idx == 0 => {
                if let Some(session) = self.order_entry_session(header.port) {
                    session.on_ouch_ready(Answer::Ready { next: e.next_user_ref_num.0 });
                }
            }
            Event::FillBusted(e) => self.bust(e, header, at),
            Event::FillCorrected(e) => self.correct(e, header, at),
            // No wildcard: the compiler must name this place when an event is added.
            Event::TermStarted(_)
            | Event::TimePassed(_)
            | Event::SystemMessage(_)
            | Event::Refused(_)
            | Event::VenueLimitsSet(_)
            | Event::StateConfirmed(_)
            | Event::VersionActivated(_)
            | Event::CurrencyDefined(_)
            | Event::FirmDefined(_)
            | Event::AccountDefined(_)
            | Event::BalanceChanged(_)
            | Event::TradingAction(_)
            | Event::FeeSet(_)
            | Event::RiskLimitSet(_)
            | Event::CalendarSet(_)
            | Event::PriceBandSet(_)
            | Event::SharesSplit(_)
            | Event::TimeZoneSet(_)
            | Event::FeeRemoved(_)
            | Event::ShortSalesSet(_)
            | Event::PortWentUp(_)
            | Event::PortWentDown(_)
            | Event::EntrySwitched(_)
            | Event::AccountAnswered(_)
            | Event::Rested(_)
            | Event::Reduced(_)
            | Event::CrossTraded(_)
            | Event::Indication(_)
            | Event::TradeBusted(_)
            | Event::TradeCorrected(_)
            | Event::Reprinted(_) => {}
        }
        if header.flags & EventHeader::LAST != 0 {
            self.flush_drafts();
        }
    }

    /// Moves the drafts to their sessions' outboxes.
    fn flush_drafts(&mut self) {
        for (index, entry) in self.drafts.drain(..) {
            self.sessions[index].enqueue(entry);
        }
    }

    fn define_port(&mut self, event: &PortDefined) {
        self.port_names.insert(event.port, event.name);
        let name = event.name.upper();
        let Some(session) = self.sessions.iter().find(|session| session.settings.port == name)
        else {
            return;
        };
        let port =
            Port { id: event.port, firm: event.firm_id, kind: PortKind::from_byte(event.kind) };
        let index = session.index;
        self.ports.insert(index, port);
        self.drop_copies.retain(|(_, other)| *other != index);
        match port.kind {
            Some(PortKind::OrderEntry) => {
                self.order_entry.insert(port.id, index);
            }
            Some(PortKind::DropCopy) => self.drop_copies.push((port.firm, index)),
            _ => {
                tracing::error!(
                    target: LOG_TARGET,
                    "port {name} is neither order entry nor drop copy; its session gets no reports"
                );
            }
        }
        // Once all ports are known, the ledger can drop the accounts of other firms.
        if self.ports.len() == self.sessions.len() {
            self.ledger.keep_firms(self.ports.values().map(|port| port.firm).collect());
        }
    }

    /// The order entry session of a port.
    fn order_entry_session(&self, port: PortId) -> Option<&Arc<Session>> {
        self.sessions.get(*self.order_entry.get(&port)?)
    }

    fn accept(&mut self, event: &Accepted, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let order = OrderRef(at.0);
        let is_dead = self.ledger.order(order).is_some_and(|order| order.end.is_some());
        let (exec_type, text) = if is_dead {
            (ExecType::Canceled, "no matching liquidity")
        } else {
            (ExecType::New, "")
        };
        self.draft(order, header, at, exec_type, text, answered.map(|(key, _)| key));
    }

    fn replace(&mut self, event: &Replaced, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let key = answered.map(|(key, _)| key);
        let original = self.ledger.order(event.original).map(|order| order.client_id);
        let first = self.drafts.len();
        self.draft(OrderRef(at.0), header, at, ExecType::Replaced, "", key);
        for (_, entry) in &mut self.drafts[first..] {
            if let Report::Execution(execution) = &mut entry.report {
                execution.original = original.unwrap_or_default();
            }
        }
        self.reject_late(event.original, header.port, at.1);
    }

    fn execute(&mut self, event: &Executed, header: &EventHeader, at: (u64, Nanos)) {
        let exec_type = ExecType::Trade {
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
            liquidity: event.liquidity,
        };
        self.draft(event.order, header, at, exec_type, "", None);
        if event.leaves.is_zero() {
            self.reject_late(event.order, header.port, at.1);
        }
    }

    fn cancel(&mut self, event: &Canceled, header: &EventHeader, at: (u64, Nanos)) {
        for (_, entry) in &mut self.drafts {
            if let Report::MassCancel(report) = &mut entry.report
                && let Some(count) = &mut report.affected
            {
                *count += 1;
            }
        }
        let reason = CancelReason::from_byte(event.reason);
        let text = cancel_text(reason);
        if !event.leaves.is_zero() {
            return self.draft(event.order, header, at, ExecType::Restated, text, None);
        }
        // A user cancel answers the oldest pending request for the order; the others are too late.
        let mut pending = self.close_requests(event.order, header.port).into_iter();
        let by_request = if reason == Some(CancelReason::User) { pending.next() } else { None };
        let text = match &by_request {
            Some((_, PendingRequest { request: Request::Replace { .. }, .. })) => {
                "the exchange rejected the replacement and canceled the original order"
            }
            Some(_) => "",
            None => text,
        };
        let first = self.drafts.len();
        let key = by_request.as_ref().map(|(key, _)| *key);
        self.draft(event.order, header, at, ExecType::Canceled, text, key);
        if let Some((_, pending)) = by_request {
            for (_, entry) in &mut self.drafts[first..] {
                if let Report::Execution(execution) = &mut entry.report {
                    (execution.request, execution.original) = (pending.id, pending.original);
                }
            }
        }
        self.reject_all_late(pending.collect(), event.order, header.port, at.1);
    }

    /// Reports a reduction of `LeavesQty` other than by a cancel or a fill.
    fn reduce(
        &mut self,
        order: OrderRef,
        header: &EventHeader,
        at: (u64, Nanos),
        text: &'static str,
    ) {
        let is_closed = self.ledger.order(order).is_some_and(|order| order.end.is_some());
        let exec_type = if is_closed { ExecType::Canceled } else { ExecType::Restated };
        self.draft(order, header, at, exec_type, text, None);
        if is_closed {
            self.reject_late(order, header.port, at.1);
        }
    }

    fn reject_cancel(&mut self, event: &CancelRejected, header: &EventHeader, at: (u64, Nanos)) {
        let Some(session) = self.order_entry_session(header.port).cloned() else { return };
        let answered = session.session_state().cancel_answered(event.user_ref_num.0);
        let Some((key, pending)) = answered else { return };
        let (Request::Cancel { order, .. } | Request::Replace { order, .. }) = pending.request
        else {
            return;
        };
        if event.is_pending() {
            let text = "the order takes part in its auction; any remainder is canceled afterwards";
            let first = self.drafts.len();
            self.draft(order, header, at, ExecType::PendingCancel, text, Some(key));
            for (_, entry) in &mut self.drafts[first..] {
                if let Report::Execution(execution) = &mut entry.report {
                    (execution.request, execution.original) = (pending.id, pending.original);
                }
            }
        } else {
            let text = "the order cannot be canceled or replaced until its auction ends";
            let report = self.cancel_reject(&pending, order, at.1, text);
            self.drafts.push((session.index, Entry { report, answers: Some(key) }));
        }
    }

    fn mass_cancel(&mut self, event: &MassCanceled, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let Some((key, pending)) = answered else { return };
        let Some(index) = self.order_entry_session(header.port).map(|session| session.index) else {
            return;
        };
        let kind = if let Request::MassCancel { kind, .. } = pending.request { kind } else { b'7' };
        let mass_cancel = MassCancelReport {
            event: at.0,
            time: at.1,
            request: pending.id,
            kind,
            affected: Some(0),
            text: "".into(),
        };
        let report = Report::MassCancel(Box::new(mass_cancel));
        self.drafts.push((index, Entry { report, answers: Some(key) }));
    }

    fn bust(&mut self, event: &FillBusted, header: &EventHeader, at: (u64, Nanos)) {
        let exec_type = ExecType::Busted {
            exec_ref_id: self.exec_id_of_fill(event.account, event.match_number, event.order),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        let order = self.last_of(event.order);
        self.draft(order, header, at, exec_type, "trade busted by an operator", None);
    }

    fn correct(&mut self, event: &FillCorrected, header: &EventHeader, at: (u64, Nanos)) {
        let exec_type = ExecType::Corrected {
            exec_ref_id: self.exec_id_of_fill(event.account, event.match_number, event.order),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        let order = self.last_of(event.order);
        self.draft(order, header, at, exec_type, "trade price corrected by an operator", None);
    }

    /// The latest order in the replace chain of the order that traded.
    fn last_of(&self, order: OrderRef) -> OrderRef {
        self.ledger.last_of(order).map_or(order, |last| last.reference)
    }

    /// The `ExecID` of one of today's fills, for `ExecRefID`.
    fn exec_id_of_fill(&self, account: AccountId, number: MatchNumber, order: OrderRef) -> u64 {
        let fills = self.ledger.account(account).map(|account| &account.fills[..]);
        let mut fills = fills.unwrap_or_default().iter().rev();
        let fill = fills.find(|fill| fill.match_number == number && fill.order == order);
        fill.map_or(number.0, |fill| fill.sequence)
    }

    /// Closes the pending request with this `UserRefNum`. The gateway sends only on channel 0.
    fn answered(
        &self,
        port: PortId,
        channel: u8,
        number: u32,
    ) -> Option<(RequestKey, PendingRequest)> {
        let session = self.order_entry_session(port).filter(|_| channel == 0)?;
        session.session_state().answered(number)
    }

    /// Closes the pending cancels and replaces of an order that is no longer open.
    fn close_requests(&self, order: OrderRef, port: PortId) -> Vec<(RequestKey, PendingRequest)> {
        let session = self.order_entry_session(port);
        session.map(|session| session.session_state().order_ended(order)).unwrap_or_default()
    }

    fn scale_of(&self, symbol: Symbol) -> Scale {
        self.scales_by_symbol.get(&symbol).copied().unwrap_or(Scale { decimals: 0, shown: 0 })
    }

    /// Drafts an execution report for the order's session and for its firm's drop copy sessions.
    fn draft(
        &mut self,
        order: OrderRef,
        header: &EventHeader,
        (sequence, time): (u64, Nanos),
        exec_type: ExecType,
        text: &'static str,
        answers: Option<RequestKey>,
    ) {
        let order_entry_session =
            self.order_entry.get(&header.port).map(|index| (*index, None, answers));
        let drop_copies = self.drop_copies.iter().filter(|(firm, _)| *firm == header.firm);
        let copy_of = self.port_names.get(&header.port).copied();
        let recipients = order_entry_session
            .into_iter()
            .chain(drop_copies.map(|(_, index)| (*index, copy_of, None)));
        let Some(order) = self.ledger.order(order) else { return };
        let scale = self.scale(order.instrument);
        let execution = |copy_of| Execution {
            id: ExecId::Event(sequence),
            time,
            exec_type,
            order: order.clone(),
            scale,
            request: ClientOrderId::NONE,
            original: ClientOrderId::NONE,
            copy_of,
            text: text.into(),
            status_request_id: String::new(),
        };
        self.drafts.extend(recipients.map(|(index, copy_of, answers)| {
            let report = Report::Execution(Box::new(execution(copy_of)));
            (index, Entry { report, answers })
        }));
    }
}

fn cancel_text(reason: Option<CancelReason>) -> &'static str {
    match reason {
        Some(CancelReason::User) => "canceled on request",
        Some(CancelReason::ImmediateOrCancel) => "there was no more to trade with at once",
        Some(CancelReason::Timeout) => "ExpireTime(126) reached",
        Some(CancelReason::Supervisory) => {
            "supervisory cancel: the port disconnected, or the account no longer covers the order"
        }
        Some(CancelReason::Regulatory) => {
            "regulatory cancel: the account may no longer enter this order"
        }
        Some(CancelReason::SelfMatch) => "self-match prevention",
        Some(CancelReason::Closed) => "the market closed",
        Some(CancelReason::Halted) => "the instrument was halted",
        Some(CancelReason::PostOnly) => "post-only order would have taken liquidity",
        Some(CancelReason::Cross) => "not filled in its auction",
        Some(CancelReason::Collars) => "the auction price was outside the collar",
        Some(CancelReason::System) | None => "canceled by the exchange",
    }
}
