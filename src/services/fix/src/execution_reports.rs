//! Writes the reports of brokers from the events of the log.
//!
//! The events of one command belong together: the id of an order follows its acceptance, and a mass
//! cancel is followed by what it canceled. So reports are drafts until the command's last event.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use rialto_broker::ledger::{Answer, Ledger, Order};
use rialto_broker::number::Scale;
use rialto_broker::refusal;
use rialto_protocol::types::event::{
    Accepted, CancelRejected, Canceled, Event, EventHeader, Executed, FillBusted, FillCorrected,
    MassCanceled, PortDefined, Rejected, Replaced,
};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef,
    PortId, PortKind, PortName, RejectReason, Symbol,
};

use crate::encode::{order_reject_reason, order_status};
use crate::session_state::{Asked, Entry, Key, Request};
use crate::session::{Member, now};
use crate::orders::echo;
use crate::report::{CancelReject, ExecId, Execution, MassCancelReport, Refusal, Told, What};

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::scribe";

/// A port that a broker of this gateway has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Port {
    pub(crate) id: PortId,
    pub(crate) firm: FirmId,
    pub(crate) kind: Option<PortKind>,
}

/// What the reports are written from.
#[derive(Debug)]
pub(crate) struct Scribe {
    members: Vec<Arc<Member>>,
    pub(crate) ledger: Ledger,
    /// By the place of their member.
    ports: HashMap<usize, Port>,
    names: HashMap<PortId, PortName>,
    /// The members who trade, by their port, and those who get drop copies of a firm.
    traders: HashMap<PortId, usize>,
    copies: Vec<(FirmId, usize)>,
    scales: HashMap<InstrumentId, Scale>,
    scales_by_symbol: HashMap<Symbol, Scale>,
    /// The orders of today by the port and the id with which they were entered.
    ids: HashMap<(PortId, ClientOrderId), OrderRef>,
    /// The ids of the day before. Requests about them may come once more, after a gap.
    last_ids: HashSet<(PortId, ClientOrderId)>,
    drafts: Vec<(usize, Entry)>,
    /// The last event.
    pub(crate) sequence: u64,
}

/// Why a request is refused.
struct Why {
    /// The number of the report.
    id: ExecId,
    /// An `OrdRejReason`.
    reason: u32,
    text: &'static str,
}

const TOO_LATE: &str = "the order has ended";
pub(crate) const DAY_OVER: &str = "the trading day has ended";

impl Scribe {
    pub(crate) fn new(members: Vec<Arc<Member>>) -> Self {
        Self {
            members,
            ledger: Ledger::new(None, true),
            ports: HashMap::new(),
            names: HashMap::new(),
            traders: HashMap::new(),
            copies: Vec::new(),
            scales: HashMap::new(),
            scales_by_symbol: HashMap::new(),
            ids: HashMap::new(),
            last_ids: HashSet::new(),
            drafts: Vec::new(),
            sequence: 0,
        }
    }

    /// The last event that all brokers were told of whose journals were there at the start.
    pub(crate) fn least_told(&self) -> Option<u64> {
        self.members.iter().filter_map(|member| member.told()).min()
    }

    /// The port of a member, if the market has it.
    pub(crate) fn port(&self, member: &Member) -> Option<&Port> {
        self.ports.get(&member.place)
    }

    /// Whether a member's port is for order entry.
    pub(crate) fn trades(&self, member: &Member) -> bool {
        self.port(member).is_some_and(|port| port.kind == Some(PortKind::OrderEntry))
    }

    /// The order that was entered through the port with this id today.
    pub(crate) fn order(&self, port: PortId, id: ClientOrderId) -> Option<&Order> {
        self.ledger.order(*self.ids.get(&(port, id))?)
    }

    /// Whether an order was entered with this id on the day before. All that the broker is to be
    /// told of it was told, or is about to be.
    pub(crate) fn is_of_last_day(&self, port: PortId, id: ClientOrderId) -> bool {
        self.last_ids.contains(&(port, id))
    }

    pub(crate) fn scale(&self, instrument: InstrumentId) -> Scale {
        self.scales.get(&instrument).copied().unwrap_or(Scale { decimals: 0, shown: 0 })
    }

    /// Takes the log's next event.
    pub(crate) fn note(
        &mut self,
        event: &Event<'_>,
        header: &EventHeader,
        sequence: u64,
        time: Nanos,
    ) {
        // The views begin again with the last day if the log no longer has what they need next.
        if sequence <= self.sequence {
            return;
        }
        self.sequence = sequence;
        self.ledger.apply(event, header, sequence, time);
        let at = (sequence, time);
        match event {
            Event::DayStarted(_) => {
                self.members.iter().for_each(|member| member.begin_day(sequence));
                self.last_ids = self.ids.drain().map(|(id, _)| id).collect();
                self.ports.clear();
                self.traders.clear();
                self.copies.clear();
            }
            Event::DayEnded(_) => self.end_day(time),
            Event::PortDefined(e) => self.define(e),
            Event::InstrumentDefined(e) => {
                let scale = Scale::new(e.tick_size, e.price_decimals);
                self.scales.insert(header.instrument, scale);
                self.scales_by_symbol.insert(e.symbol, scale);
            }
            Event::Accepted(e) => self.accept(e, header, at),
            Event::OrderIdentified(e) => {
                self.ids.insert((header.port, e.client_order_id), e.order);
                for (_, entry) in &mut self.drafts {
                    if let Told::Execution(execution) = &mut entry.told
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
                let text = "it would have traded with an order of the same owner";
                self.reduce(e.order, header, at, text);
            }
            Event::Modified(e) => {
                self.reduce(e.order, header, at, "changed over OUCH");
            }
            Event::Restated(e) => {
                let text = "the next part of the order is shown";
                self.report(e.order, header, at, What::Restated, text, None);
            }
            Event::Rejected(e) => self.reject(e, header, at),
            Event::CancelRejected(e) => self.reject_cancel(e, header, at),
            Event::MassCanceled(e) => self.mass_cancel(e, header, at),
            Event::AccountAnswered(e) if e.user_ref_idx == 0 => {
                if let Some(member) = self.trader(header.port) {
                    member.begun(Answer::Ready { next: e.next_user_ref_num.0 });
                }
            }
            Event::FillBusted(e) => self.bust(e, header, at),
            Event::FillCorrected(e) => self.correct(e, header, at),
            _ => {}
        }
        if header.flags & EventHeader::LAST != 0 {
            self.finish();
        }
    }

    /// Gives the brokers what is written.
    fn finish(&mut self) {
        for (place, entry) in self.drafts.drain(..) {
            self.members[place].tell(entry);
        }
    }

    fn define(&mut self, event: &PortDefined) {
        self.names.insert(event.port, event.name);
        let name = event.name.upper();
        let Some(member) = self.members.iter().find(|member| member.settings.port == name) else {
            return;
        };
        let port =
            Port { id: event.port, firm: event.firm_id, kind: PortKind::from_byte(event.kind) };
        let place = member.place;
        self.ports.insert(place, port);
        self.copies.retain(|(_, other)| *other != place);
        match port.kind {
            Some(PortKind::OrderEntry) => {
                self.traders.insert(port.id, place);
            }
            Some(PortKind::DropCopy) => self.copies.push((port.firm, place)),
            _ => tracing::error!(target: LOG_TARGET, "{name} is no port of a broker; its FIX session gets no reports"),
        }
        // Once all are known, the accounts of other firms are not kept.
        if self.ports.len() == self.members.len() {
            self.ledger.keep_firms(self.ports.values().map(|port| port.firm).collect());
        }
    }

    /// The member who trades through a port.
    fn trader(&self, port: PortId) -> Option<&Arc<Member>> {
        self.members.get(*self.traders.get(&port)?)
    }

    fn accept(&mut self, event: &Accepted, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let order = OrderRef(at.0);
        let is_dead = self.ledger.order(order).is_some_and(|order| order.end.is_some());
        let (what, text) = if is_dead {
            (What::Canceled, "there was nothing to trade with")
        } else {
            (What::New, "")
        };
        self.report(order, header, at, what, text, answered.map(|(key, _)| key));
    }

    fn replace(&mut self, event: &Replaced, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let key = answered.map(|(key, _)| key);
        let original = self.ledger.order(event.original).map(|order| order.client_id);
        let first = self.drafts.len();
        self.report(OrderRef(at.0), header, at, What::Replaced, "", key);
        for (_, entry) in &mut self.drafts[first..] {
            if let Told::Execution(execution) = &mut entry.told {
                execution.original = original.unwrap_or_default();
            }
        }
        self.refuse_late(event.original, header.port, at.1);
    }

    fn execute(&mut self, event: &Executed, header: &EventHeader, at: (u64, Nanos)) {
        let what = What::Trade {
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
            liquidity: event.liquidity,
        };
        self.report(event.order, header, at, what, "", None);
        if event.leaves.is_zero() {
            self.refuse_late(event.order, header.port, at.1);
        }
    }

    fn cancel(&mut self, event: &Canceled, header: &EventHeader, at: (u64, Nanos)) {
        for (_, entry) in &mut self.drafts {
            if let Told::MassCancel(report) = &mut entry.told
                && let Some(count) = &mut report.affected
            {
                *count += 1;
            }
        }
        let reason = CancelReason::from_byte(event.reason);
        let text = cancel_text(reason);
        if !event.leaves.is_zero() {
            return self.report(event.order, header, at, What::Restated, text, None);
        }
        // The first request about the order is the reason, if a request is.
        let mut asked = self.ended(event.order, header.port).into_iter();
        let by_request = if reason == Some(CancelReason::User) { asked.next() } else { None };
        let text = match &by_request {
            Some((_, Asked { request: Request::Replace { .. }, .. })) => {
                "the exchange refused the new terms, and so canceled the order"
            }
            Some(_) => "",
            None => text,
        };
        let first = self.drafts.len();
        let key = by_request.as_ref().map(|(key, _)| *key);
        self.report(event.order, header, at, What::Canceled, text, key);
        if let Some((_, asked)) = by_request {
            for (_, entry) in &mut self.drafts[first..] {
                if let Told::Execution(execution) = &mut entry.told {
                    (execution.request, execution.original) = (asked.id, asked.original);
                }
            }
        }
        self.refuse(asked.collect(), event.order, header.port, at.1);
    }

    /// Reports that an order has lost shares without a cancel.
    fn reduce(
        &mut self,
        order: OrderRef,
        header: &EventHeader,
        at: (u64, Nanos),
        text: &'static str,
    ) {
        let is_over = self.ledger.order(order).is_some_and(|order| order.end.is_some());
        let what = if is_over { What::Canceled } else { What::Restated };
        self.report(order, header, at, what, text, None);
        if is_over {
            self.refuse_late(order, header.port, at.1);
        }
    }

    fn reject(&mut self, event: &Rejected, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let Some((key, asked)) = answered else { return };
        let Some(place) = self.trader(header.port).map(|member| member.place) else { return };
        let is_used = event.reason == RejectReason::ClientOrderIdUsed.code();
        if is_used && asked.is_repeated {
            // The exchange had it already, and has reported it.
            return self.members[place].forget(key);
        }
        let text = if is_used {
            "another order of the account has this ClOrdID(11) today"
        } else {
            refusal::reason(event.reason).1
        };
        let why = Why { id: ExecId::Event(at.0), reason: order_reject_reason(event.reason), text };
        if let Some(told) = self.refusal(&asked, at.1, why) {
            self.drafts.push((place, Entry { told, answers: Some(key) }));
        }
    }

    /// The refusal of a request.
    fn refusal(&self, asked: &Asked, time: Nanos, Why { id, reason, text }: Why) -> Option<Told> {
        let event = if let ExecId::Event(event) = id { event } else { 0 };
        Some(match &asked.request {
            Request::Enter(order, options) => Told::Refusal(Box::new(Refusal {
                id,
                time,
                order: asked.id,
                echo: echo(order, options, self.scale_of(order.symbol)),
                reason,
                text: text.into(),
                is_status: false,
            })),
            Request::MassCancel { kind, .. } => Told::MassCancel(Box::new(MassCancelReport {
                event,
                time,
                request: asked.id,
                kind: *kind,
                affected: None,
                text: text.into(),
            })),
            Request::Replace { order, .. } | Request::Cancel { order, .. } => {
                self.cancel_reject(asked, *order, time, text)
            }
            Request::Refused => return None,
        })
    }

    /// Refuses requests that were not sent.
    pub(crate) fn refuse_unsent(&self, member: &Member, open: Vec<(Key, Asked)>) {
        let time = now();
        for (key, asked) in open {
            let text = "the exchange cannot be reached; nothing was sent";
            let why = Why { id: ExecId::Gateway(member.unique(time)), reason: 0, text };
            if let Some(told) = self.refusal(&asked, time, why) {
                member.tell(Entry { told, answers: Some(key) });
            }
        }
    }

    fn reject_cancel(&mut self, event: &CancelRejected, header: &EventHeader, at: (u64, Nanos)) {
        let Some(member) = self.trader(header.port).cloned() else { return };
        let answered = member.dealings().cancel_answered(event.user_ref_num.0);
        let Some((key, asked)) = answered else { return };
        let (Request::Cancel { order, .. } | Request::Replace { order, .. }) = asked.request else {
            return;
        };
        if event.is_pending() {
            let text = "the order takes part in its auction, and is canceled then";
            let first = self.drafts.len();
            self.report(order, header, at, What::PendingCancel, text, Some(key));
            for (_, entry) in &mut self.drafts[first..] {
                if let Told::Execution(execution) = &mut entry.told {
                    (execution.request, execution.original) = (asked.id, asked.original);
                }
            }
        } else {
            let text = "the order is final until its auction is over";
            let told = self.cancel_reject(&asked, order, at.1, text);
            self.drafts.push((member.place, Entry { told, answers: Some(key) }));
        }
    }

    fn mass_cancel(&mut self, event: &MassCanceled, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let Some((key, asked)) = answered else { return };
        let Some(place) = self.trader(header.port).map(|member| member.place) else { return };
        let kind = if let Request::MassCancel { kind, .. } = asked.request { kind } else { b'7' };
        let report = MassCancelReport {
            event: at.0,
            time: at.1,
            request: asked.id,
            kind,
            affected: Some(0),
            text: "".into(),
        };
        let told = Told::MassCancel(Box::new(report));
        self.drafts.push((place, Entry { told, answers: Some(key) }));
    }

    fn bust(&mut self, event: &FillBusted, header: &EventHeader, at: (u64, Nanos)) {
        let what = What::Busted {
            of: self.report_of(event.account, event.match_number, event.order),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        let order = self.last_of(event.order);
        self.report(order, header, at, what, "an operator undid the trade", None);
    }

    fn correct(&mut self, event: &FillCorrected, header: &EventHeader, at: (u64, Nanos)) {
        let what = What::Corrected {
            of: self.report_of(event.account, event.match_number, event.order),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        let order = self.last_of(event.order);
        self.report(order, header, at, what, "an operator changed the price", None);
    }

    /// The order that a broker knows by now, if others took the place of the one that traded.
    fn last_of(&self, order: OrderRef) -> OrderRef {
        self.ledger.last_of(order).map_or(order, |last| last.reference)
    }

    /// The event that reported a trade of today.
    fn report_of(&self, account: AccountId, number: MatchNumber, order: OrderRef) -> u64 {
        let fills = self.ledger.account(account).map(|account| &account.fills[..]);
        let mut fills = fills.unwrap_or_default().iter().rev();
        let fill = fills.find(|fill| fill.match_number == number && fill.order == order);
        fill.map_or(number.0, |fill| fill.sequence)
    }

    /// Nobody answers what is still open: no order goes over to the next day.
    fn end_day(&mut self, time: Nanos) {
        for member in self.members.clone() {
            let open = member.dealings().day_ended();
            for (key, asked) in open {
                let why =
                    Why { id: ExecId::Gateway(member.unique(time)), reason: 4, text: DAY_OVER };
                if let Some(told) = self.refusal(&asked, time, why) {
                    self.drafts.push((member.place, Entry { told, answers: Some(key) }));
                }
            }
        }
    }

    /// The request that the exchange answers with this number.
    fn answered(&self, port: PortId, channel: u8, number: u32) -> Option<(Key, Asked)> {
        let member = self.trader(port).filter(|_| channel == 0)?;
        member.dealings().answered(number)
    }

    /// The requests about an order that has ended.
    fn ended(&self, order: OrderRef, port: PortId) -> Vec<(Key, Asked)> {
        let member = self.trader(port);
        member.map(|member| member.dealings().order_ended(order)).unwrap_or_default()
    }

    /// Refuses the requests that came too late for an order.
    fn refuse_late(&mut self, order: OrderRef, port: PortId, time: Nanos) {
        let asked = self.ended(order, port);
        self.refuse(asked, order, port, time);
    }

    fn refuse(&mut self, asked: Vec<(Key, Asked)>, order: OrderRef, port: PortId, time: Nanos) {
        let Some(place) = self.trader(port).map(|member| member.place) else { return };
        for (key, asked) in asked {
            let told = self.cancel_reject(&asked, order, time, TOO_LATE);
            self.drafts.push((place, Entry { told, answers: Some(key) }));
        }
    }

    fn cancel_reject(
        &self,
        asked: &Asked,
        order: OrderRef,
        time: Nanos,
        text: &'static str,
    ) -> Told {
        let status = self.ledger.order(order).map_or('8', order_status);
        Told::CancelReject(Box::new(CancelReject {
            time,
            order,
            status,
            request: asked.id,
            original: asked.original,
            is_replace: matches!(asked.request, Request::Replace { .. }),
            reason: if text == TOO_LATE { 0 } else { 2 },
            text: text.into(),
        }))
    }

    fn scale_of(&self, symbol: Symbol) -> Scale {
        self.scales_by_symbol.get(&symbol).copied().unwrap_or(Scale { decimals: 0, shown: 0 })
    }

    /// Drafts a report about an order, for the broker who entered it and for the drop copies of its
    /// firm.
    fn report(
        &mut self,
        order: OrderRef,
        header: &EventHeader,
        (sequence, time): (u64, Nanos),
        what: What,
        text: &'static str,
        answers: Option<Key>,
    ) {
        let trader = self.traders.get(&header.port).map(|place| (*place, None, answers));
        let copies = self.copies.iter().filter(|(firm, _)| *firm == header.firm);
        let copy_of = self.names.get(&header.port).copied();
        let readers = trader.into_iter().chain(copies.map(|(_, place)| (*place, copy_of, None)));
        let Some(order) = self.ledger.order(order) else { return };
        let scale = self.scale(order.instrument);
        let execution = |copy_of| Execution {
            id: ExecId::Event(sequence),
            time,
            what,
            order: order.clone(),
            scale,
            request: ClientOrderId::NONE,
            original: ClientOrderId::NONE,
            copy_of,
            text: text.into(),
            question: String::new(),
        };
        self.drafts.extend(readers.map(|(place, copy_of, answers)| {
            let told = Told::Execution(Box::new(execution(copy_of)));
            (place, Entry { told, answers })
        }));
    }
}

fn cancel_text(reason: Option<CancelReason>) -> &'static str {
    match reason {
        Some(CancelReason::User) => "canceled by its owner",
        Some(CancelReason::ImmediateOrCancel) => "there was no more to trade with at once",
        Some(CancelReason::Timeout) => "its time was over",
        Some(CancelReason::Supervisory) => {
            "its session was lost, or its account lost what it needed"
        }
        Some(CancelReason::Regulatory) => "the account may not trade so any more",
        Some(CancelReason::SelfMatch) => "it would have traded with an order of the same owner",
        Some(CancelReason::Closed) => "the market closed",
        Some(CancelReason::Halted) => "the instrument was halted",
        Some(CancelReason::PostOnly) => "it would have traded at once",
        Some(CancelReason::Cross) => "its auction is over",
        Some(CancelReason::Collars) => "the price of its auction was too far from the last one",
        Some(CancelReason::System) | None => "canceled by the exchange",
    }
}
