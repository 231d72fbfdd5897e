//! Builds execution reports and cancel rejects from the events of the log.
//!
//! The events of one command belong together: an order's `ClOrdID` follows its acceptance, and a
//! mass cancel is followed by its cancels. So reports stay drafts until the command's last event.

mod backfill;
mod details;
mod orders;
mod ports;
mod queries;
mod rejects;
mod stops;

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use foldhash::{HashMap, HashSet};
use rialto_broker::ledger::{self, Answer, Ledger};
use rialto_broker::number::Scale;
use rialto_broker::session::is_barrier;
use rialto_event_store::checkpoint::Raw;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::OrderSide;
use rialto_protocol::events;
use rialto_protocol::types::event::{
    CancelRejected, Canceled, Event, EventHeader, Executed, MassCanceled, OrderIdentified,
    PortDefined, Replaced,
};
use rialto_protocol::types::{
    CancelReason, ClientOrderId, FirmCode, FirmId, InstrumentId, Lei, Nanos, OrderRef, PortId,
    PortKind, PortName, Symbol,
};
use serde::{Deserialize, Serialize};

use self::backfill::Attendance;
pub(crate) use self::backfill::backfill;
use self::details::{CancelAnswer, Copied, Detail, Details};
pub(crate) use self::ports::Role;
pub(crate) use self::queries::stamp;
pub(crate) use self::rejects::{DAY_OVER, DUPLICATE, Named, UNKNOWN};
pub(crate) use self::stops::Age;
use self::stops::Stops;
use crate::command_ids::CommandIds;
use crate::encode::order_status;
use crate::mass_cancels::{MassCancels, Scope};
use crate::orders::{Rejection, reject};
use crate::refusals::Refusals;
use crate::report::{EventId, ExecId, ExecType, Execution, MassCancelReport, Report};
use crate::requests::{Closed, Request, RequestKey, Target};
use crate::session::Session;
use crate::session_state::Entry;
use crate::takeover::{Rows, Seat};

/// The resend of an order of an earlier day is ignored if it is among this many most recent orders,
/// and otherwise rejected as stale.
const LAST_IDS_MAX: usize = 16_384;

/// The port of one of this gateway's sessions.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Port {
    pub(crate) id: PortId,
    pub(crate) firm: FirmId,
    pub(crate) kind: Option<PortKind>,
}

/// The order and port state from which reports are built.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ReportBuilder {
    pub(crate) role: Role,
    /// Whether the events are older than this process, and so answer none of its requests.
    #[serde(skip)]
    pub(crate) is_replaying: bool,
    #[serde(skip)]
    pub(crate) details: Arc<Mutex<Details>>,
    #[serde(skip)]
    pub(crate) sessions: Vec<Arc<Session>>,
    pub(crate) ledger: Ledger,
    /// Where ledgers spill.
    directory: PathBuf,
    attendance: Attendance,
    #[serde(skip)]
    rows: Rows,
    /// Set when events were retired before they were read.
    #[serde(skip)]
    pub(crate) has_gap: bool,
    #[serde(skip)]
    command_ids: Option<CommandIds>,
    /// By session index.
    ports: HashMap<usize, Port>,
    definitions: HashMap<usize, Raw<PortDefined>>,
    port_names: HashMap<PortId, (PortName, FirmCode)>,
    leis: HashMap<FirmCode, Option<Lei>>,
    firms: HashMap<PortId, FirmId>,
    stops: Stops,
    /// The index of the order entry session of each port.
    order_entry: HashMap<PortId, usize>,
    /// The index of each drop copy session that has logged on, with its firm.
    drop_copies: Vec<(FirmId, usize)>,
    #[serde(skip)]
    pub(crate) copied: Copied,
    scales: HashMap<InstrumentId, Scale>,
    scales_by_symbol: HashMap<Symbol, Scale>,
    /// The last accepted order of an own request: see [`ReportBuilder::take_id`].
    newest: Option<((PortId, ClientOrderId), OrderRef)>,
    /// The last `ClOrdID`s of each port's orders that may have come over FIX today.
    last_ids: HashMap<PortId, VecDeque<ClientOrderId>>,
    /// The ids of each port's last earlier day with orders: they may be resent to fill a gap.
    previous_day_ids: HashMap<PortId, HashSet<ClientOrderId>>,
    /// The orders whose cancel waits for the end of their auction.
    cancel_pending: HashSet<OrderRef>,
    /// The shares that were busted after their order had ended.
    late_busts: HashMap<OrderRef, u32>,
    /// The `ExecID` of the last correction, by match number and side.
    corrections: HashMap<(u64, u8), u64>,
    date: u32,
    #[serde(skip)]
    drafts: Vec<(usize, Entry)>,
    /// Whether further events of the current command follow.
    pub(crate) is_within_command: bool,
    /// Set while the current command is a mass cancel.
    mass_cancel: Option<Scope>,
    /// The indexes of the sessions whose queries wait for earlier requests.
    #[serde(skip)]
    querying: BTreeSet<usize>,
    /// The sequence and log time of the last event applied.
    pub(crate) sequence: u64,
    pub(crate) time: Nanos,
    /// The generation at that event.
    pub(crate) generation: u64,
    /// Earlier generations, each behind the sequence at which it ended.
    ended_generations: Vec<(u64, u64)>,
    /// The node that leads, if a term has begun in the events applied.
    pub(crate) leader: Option<u32>,
}

impl ReportBuilder {
    pub(crate) fn new(
        role: Role,
        sessions: Vec<Arc<Session>>,
        commands: Reader,
        directory: PathBuf,
    ) -> Self {
        let command_ids = Some(CommandIds::new(commands));
        let ledger = Ledger::new(None, true).spilling(directory.clone(), ledger::Scope::Port);
        Self { role, sessions, ledger, directory, command_ids, ..Self::default() }
    }

    /// Completes the builder of a checkpoint.
    pub(crate) fn restored(self, sessions: Vec<Arc<Session>>, commands: Reader) -> Self {
        for (index, Raw(port)) in self.definitions.iter().filter(|_| self.role == Role::Orders) {
            sessions[*index].access.on_port_defined(port);
        }
        let mut restored = Self { sessions, command_ids: Some(CommandIds::new(commands)), ..self };
        restored.review_attendance();
        restored
    }

    /// The lowest last reported event among the sessions that had a journal at startup.
    pub(crate) fn oldest_reported(&self) -> Option<u64> {
        self.served().filter_map(|session| session.last_reported()).min()
    }

    /// A session's port, if the market defines it.
    pub(crate) fn port(&self, session: &Session) -> Option<&Port> {
        self.ports.get(&session.index)
    }

    /// Whether a session's port is for order entry.
    pub(crate) fn is_order_entry(&self, session: &Session) -> bool {
        self.port(session).is_some_and(|port| port.kind == Some(PortKind::OrderEntry))
    }

    /// A bust may name a fill of an earlier generation.
    fn event_id(&self, event: u64) -> EventId {
        let ended = self.ended_generations.iter().find(|(end, _)| event < *end);
        EventId { event, generation: ended.map_or(self.generation, |it| it.1) }
    }

    fn scale(&self, instrument: InstrumentId) -> Scale {
        self.scales.get(&instrument).copied().unwrap_or(Scale { decimals: 0, shown: 0 })
    }

    /// Drafts the reports of the current event.
    fn report(&mut self, event: &Event<'_>, header: &EventHeader) {
        let at @ (sequence, time) = (self.sequence, self.time);
        let answered = self.reach(event, header, time);
        self.ledger.apply(event, header, sequence, time);
        match event {
            Event::TermStarted(e) => {
                self.leader = Some(e.node);
                let seats = self.served().filter(|_| !self.is_replaying).flat_map(|it| &it.seat);
                seats.for_each(|seat| seat.on_term(e.node));
            }
            Event::DayStarted(e) => self.begin_day(e.date, sequence),
            Event::DayEnded(_) => self.end_day(time),
            Event::FirmDefined(e) => self.define_firm(e),
            Event::PortDefined(e) => self.define_port(e),
            Event::InstrumentDefined(e) => {
                let scale = Scale::new(e.tick_size, e.price_decimals);
                self.scales.insert(header.instrument, scale);
                self.scales_by_symbol.insert(e.symbol, scale);
            }
            Event::Accepted(_) => self.accept(header, at, answered.as_ref()),
            Event::OrderIdentified(e) => self.identify(e, header),
            Event::Replaced(e) if e.is_carried() => {
                self.draft(OrderRef(sequence), header, at, ExecType::Renewed, "", None);
            }
            // A triggered order has moved, which changes none of its fields in FIX.
            Event::Replaced(e) if e.continues().is_some() && !e.original_shown_as.is_none() => {}
            Event::Replaced(e) if e.continues().is_some() => {
                self.reduce(OrderRef(sequence), header, at, "stop order triggered");
            }
            Event::Replaced(e) => self.replace(e, header, at, answered.as_ref()),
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
            Event::Rejected(e) => self.reject(e, header, at, answered),
            Event::CancelRejected(e) => self.reject_cancel(e, header, at),
            Event::MassCanceled(e) => self.mass_cancel(e, header, at, answered.as_ref()),
            Event::AccountAnswered(e) if e.user_ref_idx == 0 => {
                if let Some(session) = self.requester(header.port) {
                    session.on_ouch_ready(Answer::Ready { next: e.next_user_ref_num.0 });
                }
            }
            Event::RowPut(e) => self.leis.extend(e.lei()),
            Event::FillBusted(e) => self.bust(e, header, at),
            Event::FillCorrected(e) => self.correct(e, header, at),
            events! {
                TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed VersionActivated
                CurrencyDefined AccountDefined BalanceChanged TradingAction FeeSet
                RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered Rested Reduced
                CrossTraded Indication TradeBusted TradeCorrected Reprinted TickTableDefined
                InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    /// Closes the request that this event answers by its `UserRefNum`. First answers the earlier
    /// requests that the exchange has ignored, from the view as it was before the event.
    fn reach(&mut self, event: &Event<'_>, header: &EventHeader, time: Nanos) -> Option<Closed> {
        let (channel, number) = match event {
            Event::Accepted(e) => (e.user_ref_idx, Some(e.user_ref_num.0)),
            Event::Replaced(e) if e.continues().is_none() => {
                (e.user_ref_idx, Some(e.user_ref_num.0))
            }
            Event::Rejected(e) => (e.user_ref_idx, Some(e.user_ref_num.0)),
            Event::MassCanceled(e) => (e.user_ref_idx, Some(e.user_ref_num.0)),
            _ if is_barrier(event) => (0, None),
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Rested Executed Canceled
                Replaced Reduced Restated SelfMatchCanceled CrossTraded Indication TradeBusted
                TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
                RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => return None,
        };
        let session = self.requester(header.port).filter(|_| channel == 0)?;
        let mut state = session.session_state();
        let (ignored, answered) = state.requests.reached(number);
        if ignored.is_empty() {
            return state.requests.close(answered?);
        }
        drop(state);
        let session = Arc::clone(session);
        for key in ignored {
            self.settle(&session, key, time);
        }
        self.answer_queries();
        session.session_state().requests.close(answered?)
    }

    fn begin_day(&mut self, date: u32, sequence: u64) {
        self.awaiting_backfill().flat_map(|session| &session.seat).for_each(Seat::read_again);
        for session in self.served() {
            if !matches!(self.role, Role::Backfill(_)) {
                session.begin_day(sequence);
            }
            let requests = &mut session.session_state().requests;
            (requests.refusals, requests.mass_cancels) =
                (Refusals::default(), MassCancels::default());
        }
        // A broker that was away for days may still resend requests of its last one.
        let traded = self.last_ids.drain().map(|(port, ids)| (port, ids.into_iter().collect()));
        self.previous_day_ids.extend(traded);
        self.ports.retain(|index, _| self.role == Role::Backfill(*index));
        self.order_entry.clear();
        self.cancel_pending.clear();
        if std::mem::replace(&mut self.date, date) != date {
            self.attendance = Attendance::default();
            self.forget_details();
            self.late_busts.clear();
            self.corrections.clear();
        }
    }

    /// Moves the drafts to their sessions' outboxes.
    fn flush_drafts(&mut self) {
        for (index, entry) in self.drafts.drain(..) {
            self.copied.note_report(self.ports.get(&index));
            let session = &self.sessions[index];
            match (entry, self.mass_cancel) {
                (Entry { report: Report::MassCancel(report), answers: None }, Some(scope)) => {
                    let mut state = session.session_state();
                    if report.event > state.progress().reported_event {
                        state.requests.mass_cancels.add_unclaimed(scope, *report);
                    } else {
                        state.requests.mass_cancels.skip(scope, &report);
                    }
                }
                (Entry { report: report @ Report::MassCancel(_), answers: Some(key) }, _) => {
                    session.answer(key, report);
                }
                (entry, _) => session.enqueue(entry),
            }
        }
    }

    fn accept(&mut self, header: &EventHeader, at: (u64, Nanos), answered: Option<&Closed>) {
        let Some(order) = self.ledger.order(OrderRef(at.0)) else { return };
        let (exec_type, text) = match order.end {
            Some(_) => (ExecType::Canceled, "no matching liquidity"),
            None => (ExecType::New, ""),
        };
        let key = self.take_id(header, at, answered);
        self.draft(OrderRef(at.0), header, at, exec_type, text, key);
        self.tell_display(OrderRef(at.0), answered);
    }

    /// Says so if the exchange has raised a display. Brokers' dictionaries lack a field for it.
    fn tell_display(&mut self, order: OrderRef, answered: Option<&Closed>) {
        let request = answered.map(|(_, pending)| &pending.request);
        if let Some(Request::Enter(_, _, asked) | Request::Replace(_, _, asked, _)) = request
            && let Some(shown) = self.ledger.details(order).map(|it| it.max_floor)
            && shown > asked.max_floor
            && let Some(answer) = self.drafts_from(0).next_back()
        {
            answer.text = format!("MaxFloor(111) is raised to {shown}").into();
        }
    }

    /// An order's id follows its acceptance, perhaps in the next frame. The id of an own request
    /// must not be unknown meanwhile.
    fn take_id(
        &mut self,
        header: &EventHeader,
        at: (u64, Nanos),
        answered: Option<&Closed>,
    ) -> Option<RequestKey> {
        let (key, pending) = answered?;
        self.newest = Some(((header.port, pending.id), OrderRef(at.0)));
        Some(*key)
    }

    fn identify(&mut self, event: &OrderIdentified, header: &EventHeader) {
        self.newest = None;
        let session = self.order_entry_session(header.port).filter(|_| event.user_ref_idx == 0);
        if session.is_some_and(|session| !session.is_unmarked()) && !event.client_order_id.is_none()
        {
            let ids = self.last_ids.entry(header.port).or_default();
            if ids.len() == LAST_IDS_MAX {
                ids.pop_front();
            }
            ids.push_back(event.client_order_id);
        }
        let Some(order) = self.ledger.order(event.order).map(|it| self.reported(it)) else {
            return;
        };
        let id = ExecId::Event(self.event_id(event.order.0));
        let protection = self.ledger.details(order.reference).and_then(|it| it.protection);
        for execution in self.drafts_from(0).rev().take_while(|it| it.id == id) {
            (execution.order, execution.status) = (order.clone(), order_status(&order));
            execution.protection = protection;
        }
    }

    fn replace(
        &mut self,
        event: &Replaced,
        header: &EventHeader,
        at: (u64, Nanos),
        answered: Option<&Closed>,
    ) {
        let Some(original) = self.ledger.order(event.original) else { return };
        let (original, latest) = (original.client_id, OrderRef(at.0));
        let (first, key) = (self.drafts.len(), self.take_id(header, at, answered));
        self.draft(latest, header, at, ExecType::Replaced, "", key);
        self.drafts_from(first).for_each(|execution| execution.original = original);
        self.tell_display(latest, answered);
    }

    fn execute(&mut self, event: &Executed, header: &EventHeader, at: (u64, Nanos)) {
        let exec_type = ExecType::Trade {
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
            liquidity: event.liquidity,
        };
        self.draft(event.order, header, at, exec_type, "", None);
    }

    fn cancel(&mut self, event: &Canceled, header: &EventHeader, at: (u64, Nanos)) {
        if let Some((_, Entry { report: Report::MassCancel(report), .. })) = self.drafts.first_mut()
            && let Some(count) = &mut report.affected
            && event.reason == CancelReason::User.byte()
        {
            *count += 1;
        }
        let reason = CancelReason::from_byte(event.reason);
        let text = rejects::cancel_text(event);
        if !event.leaves.is_zero() {
            return self.draft(event.order, header, at, ExecType::Restated, text, None);
        }
        // Of the requests for this order the oldest was carried out; the exchange ignores the rest.
        let target = Target { channel: event.user_ref_idx, number: event.user_ref_num.0 };
        let is_requested = reason == Some(CancelReason::User) && self.mass_cancel.is_none();
        let session = self.requester(header.port).filter(|_| is_requested);
        let closed = session.and_then(|session| session.session_state().requests.close_for(target));
        let Some(closed) = closed else {
            if let Some(session) = session
                && let Some(order) = self.ledger.order(event.order)
            {
                session.session_state().requests.sweeps.count(order);
            }
            if !self.copy_answer(header, at) {
                self.draft(event.order, header, at, ExecType::Canceled, text, None);
            }
            return;
        };
        let text = match closed.1.request {
            Request::Replace(..) => {
                "the exchange rejected the replacement and canceled the original order"
            }
            _ => "",
        };
        self.draft_answer(event.order, header, at, (ExecType::Canceled, text), &closed);
    }

    /// Drafts the answer to a cancel or replace of this order.
    fn draft_answer(
        &mut self,
        order: OrderRef,
        header: &EventHeader,
        at: (u64, Nanos),
        (exec_type, text): (ExecType, &'static str),
        (key, pending): &Closed,
    ) {
        if let Some(session) = self.order_entry_session(header.port) {
            session.session_state().requests.refusals.note_cancel(pending.id, pending.original);
        }
        let answer = CancelAnswer { order, exec_type, text, id: pending.id };
        self.keep_detail(header.firm, || Detail::Cancel(answer));
        self.draft_cancel(answer, header, at, Some(*key));
    }

    fn drafts_from(&mut self, first: usize) -> impl DoubleEndedIterator<Item = &mut Execution> {
        self.drafts[first..].iter_mut().filter_map(|(_, entry)| match &mut entry.report {
            Report::Execution(execution) => Some(&mut **execution),
            _ => None,
        })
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
    }

    fn reject_cancel(&mut self, event: &CancelRejected, header: &EventHeader, at: (u64, Nanos)) {
        self.copy_answer(header, at);
        let Some(session) = self.requester(header.port).cloned() else { return };
        let target = Target { channel: event.user_ref_idx, number: event.user_ref_num.0 };
        let mut state = session.session_state();
        let Some(closed) = state.requests.close_for(target) else { return };
        let named = self.to_cancel(&session, &state.requests, closed.1.original, closed.0);
        let order = if let Ok(Named::Open(order)) = named { Some(order.reference) } else { None };
        drop(state);
        if let Some(order) = order.filter(|_| event.is_pending()) {
            let text = "the order takes part in its auction; any remainder is canceled afterwards";
            self.draft_answer(order, header, at, (ExecType::PendingCancel, text), &closed);
        } else {
            let text = "the order cannot be canceled or replaced until its auction ends";
            self.refuse_all(&session, [closed], at.1, &Rejection::new(reject::EXCHANGE, text));
        }
    }

    /// Drafts the report also without a request, which its broker may yet resend.
    fn mass_cancel(
        &mut self,
        event: &MassCanceled,
        header: &EventHeader,
        at: (u64, Nanos),
        answered: Option<&Closed>,
    ) {
        self.mass_cancel = Some((event.symbol, event.side));
        let index = self.order_entry.get(&header.port).filter(|_| event.user_ref_idx == 0);
        let Some(index) = index.filter(|it| !self.lacks_orders(&self.sessions[**it])) else {
            return;
        };
        let mass_cancel = MassCancelReport {
            event: at.0,
            time: at.1,
            request: answered.map(|(_, pending)| pending.id).unwrap_or_default(),
            kind: if event.symbol == Symbol::BLANK { b'7' } else { b'1' },
            affected: Some(answered.map_or(0, |(_, pending)| pending.swept)),
            is_repeated: false,
            text: "".into(),
        };
        let report = Report::MassCancel(Box::new(mass_cancel));
        self.drafts.push((*index, Entry { report, answers: answered.map(|(key, _)| *key) }));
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
        let Some(order) = self.ledger.order(order) else { return };
        if order.end.is_some() {
            self.cancel_pending.remove(&order.reference);
        }
        let mut drafts = std::mem::take(&mut self.drafts);
        // Until a session's first logon, its port may be in use over OUCH.
        let mut session = self.order_entry_session(header.port);
        if let Some(unmarked) = session.take_if(|session| session.is_unmarked()) {
            unmarked.session_state().leave_out(sequence);
        }
        let order_entry_session = session.map(|session| (session.index, None, answers));
        let drop_copies = self.drop_copies_of(header.firm);
        let copy_of = self.owner(header.port);
        let recipients =
            order_entry_session.into_iter().chain(drop_copies.map(|index| (index, copy_of, None)));
        let execution = |copy_of| Execution {
            copy_of,
            text: text.into(),
            ..self.execution(order, (ExecId::Event(self.event_id(sequence)), time), exec_type)
        };
        drafts.extend(recipients.map(|(index, copy_of, answers)| {
            let report = Report::Execution(Box::new(execution(copy_of)));
            (index, Entry { report, answers })
        }));
        self.drafts = drafts;
    }
}

impl ReportBuilder {
    /// Returns whether the event is new. Events can repeat: the follower restarts at the last day
    /// if its next segment was retired.
    fn begin_event(&mut self, record: &LogRecord<'_>) -> bool {
        let is_new = record.sequence > self.sequence;
        if is_new {
            self.has_gap |= (1..record.sequence - 1).contains(&self.sequence);
            (self.sequence, self.time) = (record.sequence, record.header.time);
        }
        is_new
    }

    fn end_event(&mut self, header: &EventHeader) {
        self.is_within_command = header.flags & EventHeader::LAST == 0;
        if self.is_within_command {
            return;
        }
        if !self.drafts.is_empty() || !self.querying.is_empty() {
            self.flush_drafts();
            self.answer_queries();
        }
        self.mass_cancel = None;
    }
}

/// Takes the events of the log in their order, and ends each command.
impl OrderSide for ReportBuilder {
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        // A mass cancel's report counts the orders of the firm's other ports too.
        let is_counted = self.mass_cancel.is_some() && !self.drafts.is_empty();
        let is_skipped = self.is_skipped(header.port) && !is_counted;
        if is_skipped && self.begin_event(record) {
            self.ledger.end_event(header);
            self.end_event(header);
        }
        is_skipped
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        if !self.begin_event(record) {
            return;
        }
        let (role, sessions) = (self.role, self.sessions.iter());
        let generation = match role {
            Role::Backfill(_) => None,
            _ => self.rows.learn(record.lines, sessions.filter(|it| role.serves(it))),
        };
        if let Some(new) = generation.filter(|it| *it != self.generation) {
            self.ended_generations.push((self.sequence, self.generation));
            self.generation = new;
        }
        self.report(event, header);
        if let Event::DayStarted(_) | Event::PortDefined(_) | Event::RowPut(_) = event {
            self.review_attendance();
        }
        self.end_event(header);
    }
}
