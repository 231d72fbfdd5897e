//! The requests of a strategy that the venue may not have processed yet.
//!
//! The venue answers in order, so an answer settles all earlier requests too. A cancel may get no
//! answer; a [`MARK`] always gets one.

use std::collections::VecDeque;
use std::io;

use rialto_protocol::types::RejectReason;
use rialto_protocol::wire::ouch::{CONDITIONAL_BYTES_MAX, Enter, Inbound, Outbound, Replace};

use super::port::warn;
use crate::ClientError;

/// An Account Query in channel 255, which tells it from the one with which a program begins.
pub(crate) const MARK: [u8; 6] = [b'Q', 0, 3, 2, 28, 255];
/// The room in a request's buffer, which any request without unknown options fits.
const MESSAGE_BYTES: usize = CONDITIONAL_BYTES_MAX;

#[derive(Debug, Default)]
pub(crate) struct Unanswered {
    requests: VecDeque<Sent>,
    /// The buffers of answered requests, so that new ones need no allocation.
    spare: Vec<Vec<u8>>,
    marks_sent: u64,
    marks_heard: u64,
}

#[derive(Debug)]
struct Sent {
    request: Request,
    /// Kept to be sent again after a failover.
    message: Vec<u8>,
}

/// With its user reference number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    /// One that uses up its number: an order, a replace, a mass cancel or a switch of order entry.
    Numbered(u32),
    Cancel(u32),
    Modify(u32),
    /// An Account Query of the strategy.
    Query,
    Mark,
}

impl Unanswered {
    pub(crate) fn sent(&mut self, message: &[u8]) {
        let request = match Inbound::parse(message) {
            Ok(Inbound::Enter(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Inbound::Replace(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Inbound::Cancel(it, _)) => Request::Cancel(it.user_ref_num.get()),
            Ok(Inbound::Modify(it, _)) => Request::Modify(it.user_ref_num.get()),
            Ok(Inbound::MassCancel(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Inbound::DisableEntry(it, _) | Inbound::EnableEntry(it, _)) => {
                Request::Numbered(it.user_ref_num.get())
            }
            Ok(Inbound::AccountQuery(_)) => Request::Query,
            Err(_) => return,
        };
        self.push(request, message);
    }

    /// Notes a mark, and returns its number. The first is 1.
    pub(crate) fn marked(&mut self) -> u64 {
        self.push(Request::Mark, &MARK);
        self.marks_sent += 1;
        self.marks_sent
    }

    fn push(&mut self, request: Request, bytes: &[u8]) {
        let mut message = self.spare.pop().unwrap_or_else(|| Vec::with_capacity(MESSAGE_BYTES));
        message.clear();
        message.extend_from_slice(bytes);
        self.requests.push_back(Sent { request, message });
    }

    /// Returns whether the message answers a mark, and so is not for the strategy.
    pub(crate) fn heard(&mut self, message: &[u8]) -> bool {
        // A number that no order has after this answer.
        let mut lost = None;
        let request = match Outbound::parse(message) {
            Ok(Outbound::Accepted(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Outbound::Replaced(it, _)) => {
                lost = Some(it.orig_user_ref_num).filter(|original| *original != it.user_ref_num);
                Request::Numbered(it.user_ref_num.get())
            }
            Ok(Outbound::Rejected(it, _)) => {
                // Otherwise the number stays the name of the carried order that has taken it.
                if it.reason.get() != RejectReason::NumberTakenByCarriedOrder.code() {
                    lost = Some(it.user_ref_num);
                }
                Request::Numbered(it.user_ref_num.get())
            }
            Ok(Outbound::Canceled(it, _)) if it.reason == b'U' => {
                Request::Cancel(it.user_ref_num.get())
            }
            Ok(Outbound::Modified(it, _)) => Request::Modify(it.user_ref_num.get()),
            Ok(Outbound::MassCanceled(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Outbound::EntryAnswer(it, _)) => Request::Numbered(it.user_ref_num.get()),
            Ok(Outbound::AccountAnswer(_, options))
                if options == &MARK[3..] && !self.has_heard(self.marks_sent) =>
            {
                self.marks_heard += 1;
                Request::Mark
            }
            Ok(Outbound::AccountAnswer(..)) => Request::Query,
            _ => return false,
        };
        if let Some(at) = self.requests.iter().position(|it| it.request == request) {
            self.spare.extend(self.requests.drain(..=at).map(|sent| sent.message));
        }
        // The cancel of a number that no order has gets no answer.
        while let Some(cancel) = lost.map(|number| Request::Cancel(number.get()))
            && let Some(at) = self.requests.iter().position(|it| it.request == cancel)
        {
            self.spare.extend(self.requests.remove(at).map(|sent| sent.message));
        }
        request == Request::Mark
    }

    /// The messages of the requests, oldest first.
    pub(crate) fn messages(&self) -> impl Iterator<Item = &[u8]> {
        self.requests.iter().map(|sent| sent.message.as_slice())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Whether the mark with this number is answered.
    pub(crate) const fn has_heard(&self, mark: u64) -> bool {
        self.marks_heard >= mark
    }

    /// Names the remaining requests, once. If the last answers were `heard`, they have had no
    /// effect, which is a warning. Otherwise they are in doubt.
    pub(crate) fn give_up(&mut self, heard: Result<(), ClientError>) -> Result<(), ClientError> {
        let names = self.names().join(", ");
        self.requests.clear();
        let warning = match (heard, names.is_empty()) {
            (Ok(()), true) => return Ok(()),
            (Ok(()), false) => format!("the session has ended. Without effect: {names}"),
            (Err(why), true) => format!("{why}. The last fills may be missing"),
            (Err(why), false) => {
                let text = format!("{why}. In doubt: {names}. The port's stream has their fate");
                let source = io::Error::other(text);
                return Err(ClientError::Io { action: "hear the last answers", source });
            }
        };
        warn(&warning);
        Ok(())
    }

    /// The strategy's requests in words, oldest first.
    fn names(&self) -> Vec<String> {
        let name = |sent: &Sent| match sent.request {
            Request::Numbered(number) if matches!(sent.message[0], Enter::KIND | Replace::KIND) => {
                Some(format!("order {number}"))
            }
            Request::Cancel(number) => Some(format!("cancel of order {number}")),
            Request::Modify(number) => Some(format!("modify of order {number}")),
            Request::Numbered(number) => Some(format!("request {number}")),
            Request::Query | Request::Mark => None,
        };
        self.requests.iter().filter_map(name).collect()
    }
}
