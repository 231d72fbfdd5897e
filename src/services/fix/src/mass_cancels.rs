//! The outcomes of a session's mass cancels of today.
//!
//! A mass cancel that runs twice would cancel the orders entered in between, and the log has no id
//! of one. So a resend gets the answer that the journal has for its id. Failing that, it claims the
//! oldest like mass cancel in the log that a killed gateway sent and never answered. If later
//! reports were sent meanwhile, the log cannot tell whose that one is: the resend is then refused
//! where it could do harm.

use std::collections::{HashMap, VecDeque};

use rialto_protocol::types::{ClientOrderId, Nanos, Symbol};
use serde::{Deserialize, Serialize};

use crate::fields::{number_of, time_of, value_of};
use crate::report::MassCancelReport;
use crate::requests::Request;

/// At this size the answers are forgotten.
const ANSWERS_MAX: usize = 65_536;

/// The symbol and side of a mass cancel, as OUCH has them.
pub(crate) type Scope = (Symbol, u8);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct MassCancels {
    answers: HashMap<ClientOrderId, MassCancelReport>,
    /// In the order of the log, which is that of the broker's messages.
    unclaimed: VecDeque<(Scope, MassCancelReport)>,
    /// The event and time of the last mass cancel of each scope that lies before the last report,
    /// and has no known answer.
    skipped: HashMap<Scope, (u64, Nanos)>,
}

impl MassCancels {
    pub(crate) fn note(&mut self, report: &MassCancelReport) {
        self.skipped.retain(|_, (event, _)| *event != report.event);
        if self.answers.len() >= ANSWERS_MAX {
            self.answers.clear();
        }
        self.answers
            .insert(report.request, MassCancelReport { is_repeated: true, ..report.clone() });
    }

    /// As [`MassCancels::note`], for a message from the journal.
    pub(crate) fn note_message(&mut self, message: &[u8]) {
        if value_of(message, 35) != Some(b"r") {
            return;
        }
        let field = |tag| value_of(message, tag).unwrap_or_default();
        let text = |tag| str::from_utf8(field(tag)).unwrap_or_default();
        self.note(&MassCancelReport {
            event: number_of(field(37)).unwrap_or(0),
            time: time_of(text(60)).unwrap_or_default(),
            request: ClientOrderId::new(text(11)).unwrap_or_default(),
            kind: field(530).first().copied().unwrap_or(b'7'),
            affected: text(533).parse().ok(),
            is_repeated: true,
            text: text(58).to_owned().into(),
        });
    }

    /// Records a mass cancel of the log whose request this process has not sent.
    pub(crate) fn add_unclaimed(&mut self, scope: Scope, report: MassCancelReport) {
        if self.unclaimed.len() < ANSWERS_MAX {
            self.unclaimed.push_back((scope, report));
        }
    }

    /// Records a mass cancel of the log that can no longer be claimed.
    pub(crate) fn skip(&mut self, scope: Scope, report: &MassCancelReport) {
        self.skipped.insert(scope, (report.event, report.time));
    }

    /// The broker has the reports up to this event.
    pub(crate) fn skip_through(&mut self, event: u64) {
        let is_told = |(_, report): &mut (Scope, MassCancelReport)| report.event <= event;
        while let Some((scope, report)) = self.unclaimed.pop_front_if(is_told) {
            self.skip(scope, &report);
        }
    }

    /// The event of a skipped mass cancel that may be this request, first sent at `since` or later.
    pub(crate) fn may_have_run(&self, request: &Request, since: Nanos) -> Option<u64> {
        let Request::MassCancel { message, options, .. } = request else { return None };
        let (event, time) = self.skipped.get(&(message.symbol, options.side))?;
        (*time >= since).then_some(*event)
    }

    /// The broker's messages are past this event, so it will not resend the requests before it.
    pub(crate) fn pass(&mut self, event: u64) {
        while self.unclaimed.pop_front_if(|(_, report)| report.event < event).is_some() {}
    }

    /// The answer to a resent request, if it is a mass cancel that was carried out or refused.
    pub(crate) fn outcome(
        &mut self,
        id: ClientOrderId,
        request: &Request,
    ) -> Option<MassCancelReport> {
        let Request::MassCancel { message, options, kind } = request else { return None };
        if let Some(answer) = self.answers.get(&id) {
            return Some(answer.clone());
        }
        let scope = (message.symbol, options.side);
        let place = self.unclaimed.iter().position(|(other, _)| *other == scope)?;
        let (_, report) = self.unclaimed.drain(..=place).next_back()?;
        Some(MassCancelReport { request: id, kind: *kind, is_repeated: true, ..report })
    }
}
