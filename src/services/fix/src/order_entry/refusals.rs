//! The `ClOrdID`s of the requests that a session was refused today.
//!
//! A refusal is final, but the event log has no id of a refused request. Without this set, a
//! request that the broker resends after a crash of the gateway could be carried out after all. At
//! startup the set is rebuilt from a checkpoint, the journal and the command log.

use std::collections::HashMap;

use rialto_protocol::types::ClientOrderId;
use serde::{Deserialize, Serialize};

use crate::fields::{number_of, value_of};
use crate::order_entry::rejection::{Rejection, reject};
use crate::order_entry::requests::RequestIds;
use crate::report::{EventId, Report, cancel_reject};
use crate::tag;

/// At this size the set starts again, and is incomplete for the rest of the day.
const IDS_MAX: usize = 65_536;

pub(crate) const REJECTED_BEFORE: Rejection = Rejection::new(
    reject::OTHER,
    "a request with this ClOrdID(11) was rejected before; send a new one if needed",
);
const MAYBE_REJECTED: Rejection = Rejection::new(
    reject::OTHER,
    "not entered: the session had too many rejects today to tell whether this request is one",
);
const NOT_ENTERED: Rejection = Rejection::new(
    reject::OTHER,
    "not entered: the session has moved to another gateway today; send a new request if needed",
);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Refusals {
    /// For a replace the value is its `OrigClOrdID`.
    ids: HashMap<ClientOrderId, ClientOrderId>,
    /// The exchange's rejects, for a later process.
    logged: HashMap<ClientOrderId, LoggedReject>,
    /// Whether entries were dropped at [`IDS_MAX`].
    is_incomplete: bool,
    /// The `OrigClOrdID` of each cancel or replace that has canceled its order. The log lacks their
    /// ids too.
    cancels: HashMap<ClientOrderId, ClientOrderId>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct LoggedReject {
    rejection: Rejection,
    event: EventId,
}

impl Refusals {
    /// Records the request that this report refuses, if any.
    pub(crate) fn remember(&mut self, report: &Report) {
        match report {
            Report::OrderReject(reject) if !reject.is_status => {
                self.note_order(reject.cl_ord_id, reject.reason);
            }
            Report::CancelReject(reject) => {
                let replaced = reject.is_replace.then_some(reject.ids.orig_cl_ord_id);
                self.note_cancel_reject(reject.ids.cl_ord_id, replaced, reject.reason);
            }
            _ => {}
        }
    }

    /// As [`Refusals::remember`], for a message from the journal.
    pub(crate) fn note_message(&mut self, message: &[u8]) {
        let field = |tag| value_of(message, tag).unwrap_or_default();
        let id = |tag| str::from_utf8(field(tag)).ok().and_then(ClientOrderId::new);
        let reason = |tag| number_of(field(tag)).and_then(|reason| reason.try_into().ok());
        // FIX 4.2 marks a status report in `ExecTransType`.
        let exec_type =
            if field(tag::EXEC_TRANS_TYPE) == b"3" { b"I" } else { field(tag::EXEC_TYPE) };
        match field(tag::MSG_TYPE) {
            // An `ExecutionReport` that says rejected.
            b"8" if exec_type == b"8" => {
                self.note_order(
                    id(tag::CL_ORD_ID).unwrap_or_default(),
                    reason(tag::ORD_REJ_REASON).unwrap_or_default(),
                );
            }
            // One that says canceled, pending cancel or order status.
            b"8" if matches!(exec_type, b"4" | b"6" | b"I") => {
                if let Some((cl_ord_id, orig_cl_ord_id)) =
                    id(tag::CL_ORD_ID).zip(id(tag::ORIG_CL_ORD_ID))
                {
                    self.note_cancel(RequestIds { cl_ord_id, orig_cl_ord_id });
                }
            }
            // An `OrderCancelReject`.
            b"9" => {
                let replaced =
                    id(tag::ORIG_CL_ORD_ID).filter(|_| field(tag::CXL_REJ_RESPONSE_TO) == b"2");
                let reason = reason(tag::CXL_REJ_REASON).unwrap_or(cancel_reject::EXCHANGE);
                self.note_cancel_reject(id(tag::CL_ORD_ID).unwrap_or_default(), replaced, reason);
            }
            _ => {}
        }
    }

    /// Records a reject by the exchange, which the broker may not have been told.
    pub(crate) fn note_logged(&mut self, id: ClientOrderId, rejection: Rejection, event: EventId) {
        if self.logged.len() >= IDS_MAX {
            self.logged.clear();
            self.is_incomplete = true;
        }
        self.logged.insert(id, LoggedReject { rejection, event });
    }

    /// The exchange's rejects after this event may not have been sent: a resend gets their reason.
    pub(crate) fn doubt_after(&mut self, event: u64) {
        self.ids
            .retain(|id, _| self.logged.get(id).is_none_or(|logged| logged.event.event <= event));
    }

    /// The event of the exchange's reject, if `rejection` repeats it.
    pub(crate) fn logged_event(&self, id: ClientOrderId, rejection: &Rejection) -> Option<EventId> {
        let logged = self.logged.get(&id)?;
        (logged.rejection == *rejection).then_some(logged.event)
    }

    /// Records a request that has canceled its order.
    pub(crate) fn note_cancel(&mut self, ids: RequestIds) {
        if self.cancels.len() >= IDS_MAX {
            self.cancels.clear();
        }
        self.cancels.insert(ids.cl_ord_id, ids.orig_cl_ord_id);
    }

    /// The id of a duplicate belongs to another request, whose fate is open.
    fn note_order(&mut self, id: ClientOrderId, reason: u32) {
        if reason != reject::DUPLICATE {
            self.insert(id, ClientOrderId::NONE);
        }
    }

    /// `replaced` is the `OrigClOrdID` if the request was a replace.
    ///
    /// A cancel that came too late will always be too late, and needs no entry.
    fn note_cancel_reject(
        &mut self,
        id: ClientOrderId,
        replaced: Option<ClientOrderId>,
        reason: u32,
    ) {
        if replaced.is_some() || reason != cancel_reject::TOO_LATE {
            let original = replaced.map(|original| self.original_of(original).unwrap_or(original));
            self.insert(id, original.unwrap_or_default());
        }
    }

    fn insert(&mut self, id: ClientOrderId, original: ClientOrderId) {
        if self.ids.len() >= IDS_MAX {
            self.ids.clear();
            self.is_incomplete = true;
        }
        self.ids.insert(id, original);
    }

    /// A new request uses this id again.
    pub(crate) fn forget(&mut self, id: ClientOrderId) {
        self.ids.remove(&id);
        self.logged.remove(&id);
        self.cancels.remove(&id);
    }

    pub(crate) fn contains(&self, id: ClientOrderId) -> bool {
        self.ids.contains_key(&id)
    }

    /// Whether a resent order or replace that the log lacks may be entered. The refusals of another
    /// gateway are unknown, so a request that it may have answered is refused.
    pub(crate) fn check_resend(
        &self,
        id: ClientOrderId,
        may_be_answered_elsewhere: bool,
    ) -> Result<(), Rejection> {
        if self.contains(id) {
            return Err(REJECTED_BEFORE);
        }
        if let Some(logged) = self.logged.get(&id) {
            return Err(logged.rejection.clone());
        }
        if may_be_answered_elsewhere {
            return Err(NOT_ENTERED);
        }
        if self.is_incomplete { Err(MAYBE_REJECTED) } else { Ok(()) }
    }

    /// The order that the refused replace or the successful cancel with this id has named.
    pub(crate) fn original_of(&self, id: ClientOrderId) -> Option<ClientOrderId> {
        let replaced = self.ids.get(&id).filter(|original| !original.is_none());
        replaced.or_else(|| self.cancels.get(&id)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(text: &str) -> ClientOrderId {
        ClientOrderId::new(text).unwrap()
    }

    #[test]
    fn refusals_are_found_among_the_messages_of_a_journal() {
        let mut refusals = Refusals::default();
        for message in [
            "35=8|150=0|11=open|",
            "35=8|150=8|11=open|103=6|",
            "35=8|150=I|11=asked|103=5|",
            "35=9|11=late|41=open|434=1|102=0|",
            "35=8|150=8|11=order|103=0|",
            "35=9|11=cancel|41=open|434=1|102=2|",
            "35=9|11=first|41=open|434=2|102=2|",
            "35=9|11=second|41=first|434=2|102=1|",
        ] {
            refusals.note_message(message.replace('|', "\u{1}").as_bytes());
        }
        assert!(!["open", "asked", "late"].iter().any(|text| refusals.contains(id(text))));
        assert!(refusals.contains(id("order")) && refusals.contains(id("cancel")));
        assert_eq!(refusals.original_of(id("cancel")), None);
        assert_eq!(refusals.original_of(id("second")), Some(id("open")));
    }

    #[test]
    fn a_full_set_starts_again_and_lets_no_resend_pass() {
        let mut refusals = Refusals::default();
        for number in 0..=IDS_MAX {
            assert_eq!(refusals.check_resend(id("new"), false), Ok(()));
            refusals.note_order(id(&number.to_string()), reject::OTHER);
        }
        assert_eq!(
            (refusals.check_resend(id("0"), false), refusals.ids.len()),
            (Err(MAYBE_REJECTED), 1)
        );
    }
}
