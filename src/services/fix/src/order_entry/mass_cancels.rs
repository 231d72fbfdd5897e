//! The outcomes of a session's mass cancels of today.
//!
//! A mass cancel that runs twice would cancel the orders entered in between, and the log has no id
//! of one. So a resend gets the answer that the journal has for its id. Failing that, it claims the
//! oldest mass cancel of the same scope in the log that a killed gateway sent and never answered.
//! If later reports were sent meanwhile, the log cannot tell whose that one is: the resend is then
//! refused where it could do harm.

use std::collections::{HashMap, VecDeque};

use rialto_broker::ledger::Order;
use rialto_protocol::types::{ClientOrderId, Nanos, Symbol};
use serde::{Deserialize, Serialize};

use crate::fields::{number_of, time_of, value_of};
use crate::order_entry::requests::Request;
use crate::report::MassCancelReport;
use crate::tag;

/// At this size the answers are forgotten.
const ANSWERS_MAX: usize = 65_536;

/// The symbol and side of a mass cancel, as OUCH has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Scope {
    /// Blank for all instruments.
    pub(crate) symbol: Symbol,
    /// 0 for both sides.
    pub(crate) side: u8,
}

impl Scope {
    pub(crate) fn covers(self, order: &Order) -> bool {
        (self.symbol == Symbol::BLANK || self.symbol == order.symbol)
            && (self.side == 0 || self.side == order.side)
    }
}

/// A mass cancel of the log that no request of this process has caused.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Unclaimed {
    scope: Scope,
    report: MassCancelReport,
}

/// A mass cancel of the log that lies before the last report, and has no known answer.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Skipped {
    event: u64,
    time: Nanos,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct MassCancels {
    answers: HashMap<ClientOrderId, MassCancelReport>,
    /// In the order of the log, which is that of the broker's messages.
    unclaimed: VecDeque<Unclaimed>,
    /// The last one of each scope.
    skipped: HashMap<Scope, Skipped>,
}

impl MassCancels {
    pub(crate) fn remember(&mut self, report: &MassCancelReport) {
        self.skipped.retain(|_, skipped| skipped.event != report.event);
        if self.answers.len() >= ANSWERS_MAX {
            self.answers.clear();
        }
        self.answers
            .insert(report.cl_ord_id, MassCancelReport { is_repeated: true, ..report.clone() });
    }

    /// As [`MassCancels::remember`], for a message from the journal.
    pub(crate) fn note_message(&mut self, message: &[u8]) {
        if value_of(message, tag::MSG_TYPE) != Some(b"r") {
            return;
        }
        let field = |tag| value_of(message, tag).unwrap_or_default();
        let text = |tag| str::from_utf8(field(tag)).unwrap_or_default();
        self.remember(&MassCancelReport {
            event: number_of(field(tag::ORDER_ID)).unwrap_or(0),
            time: time_of(text(tag::TRANSACT_TIME)).unwrap_or_default(),
            cl_ord_id: ClientOrderId::new(text(tag::CL_ORD_ID)).unwrap_or_default(),
            request_type: field(tag::MASS_CANCEL_REQUEST_TYPE)
                .first()
                .copied()
                .unwrap_or(MassCancelReport::ALL_ORDERS),
            affected: text(tag::TOTAL_AFFECTED_ORDERS).parse().ok(),
            is_repeated: true,
            text: text(tag::TEXT).to_owned().into(),
        });
    }

    /// Records a mass cancel of the log whose request this process has not sent.
    pub(crate) fn add_unclaimed(&mut self, scope: Scope, report: MassCancelReport) {
        if self.unclaimed.len() < ANSWERS_MAX {
            self.unclaimed.push_back(Unclaimed { scope, report });
        }
    }

    /// Records a mass cancel of the log that can no longer be claimed.
    pub(crate) fn skip(&mut self, scope: Scope, report: &MassCancelReport) {
        self.skipped.insert(scope, Skipped { event: report.event, time: report.time });
    }

    /// The broker has the reports up to this event.
    pub(crate) fn skip_through(&mut self, event: u64) {
        while let Some(first) = self.unclaimed.pop_front_if(|first| first.report.event <= event) {
            self.skip(first.scope, &first.report);
        }
    }

    /// The event of a skipped mass cancel that may be this request, first sent at `since` or later.
    pub(crate) fn may_have_run(&self, request: &Request, since: Nanos) -> Option<u64> {
        let skipped = self.skipped.get(&request.scope()?)?;
        (skipped.time >= since).then_some(skipped.event)
    }

    /// The broker has resent a request of this event, so it will not resend those before it.
    pub(crate) fn forget_before(&mut self, event: u64) {
        while self.unclaimed.pop_front_if(|first| first.report.event < event).is_some() {}
    }

    /// The broker will resend no request that the log has.
    pub(crate) fn forget_unclaimed(&mut self) {
        self.unclaimed.clear();
    }

    /// The answer to a resent request, if it is a mass cancel that was carried out or refused.
    pub(crate) fn outcome(
        &mut self,
        cl_ord_id: ClientOrderId,
        request: &Request,
    ) -> Option<MassCancelReport> {
        let Request::MassCancel { request_type, .. } = *request else { return None };
        if let Some(answer) = self.answers.get(&cl_ord_id) {
            return Some(answer.clone());
        }
        let scope = request.scope()?;
        let index = self.unclaimed.iter().position(|unclaimed| unclaimed.scope == scope)?;
        // Resends come in order, so the earlier ones will not be claimed any more.
        let claimed = self.unclaimed.drain(..=index).next_back()?;
        Some(MassCancelReport { cl_ord_id, request_type, is_repeated: true, ..claimed.report })
    }
}
