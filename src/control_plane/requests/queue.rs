//! Passes requests from the handler's threads to the stage that carries them out.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rialto_runtime::sync::lock;

use super::message::Request;
use crate::error::{Cause, Refusal, UNANSWERED};

/// Longer than a hand-over, which is the slowest request.
pub(super) const REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// An operator who asks for the status must soon learn that the node hangs.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(8);

/// A message for the operator, or the refusal.
pub type Reply = Result<String, Refusal>;

/// The requests that wait for a node, in their order of arrival.
#[derive(Clone, Debug, Default)]
pub struct Queue(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Whether a request may wait. A duty cycle reads only this flag.
    has_work: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    waiting: BTreeMap<u64, (Request, Responder)>,
    count: u64,
    is_closed: bool,
}

/// The way back to the sender of one request. If it is dropped, the request fails as unanswered.
#[derive(Debug)]
pub struct Responder(SyncSender<Reply>);

impl Responder {
    /// Answers the request. Never blocks.
    pub fn send(self, reply: Reply) {
        let _sender_may_have_left = self.0.try_send(reply);
    }
}

impl Queue {
    /// Adds a request whose answer nobody waits for.
    pub fn put(&self, request: Request) {
        self.push(request);
    }

    /// Takes the oldest request. Never blocks: while another thread has the queue, there is none.
    #[must_use]
    pub fn take(&self) -> Option<(Request, Responder)> {
        if !self.0.has_work.load(Ordering::Relaxed) {
            return None;
        }
        let mut state = self.0.state.try_lock().ok()?;
        let oldest = state.waiting.pop_first();
        self.0.has_work.store(!state.waiting.is_empty(), Ordering::Relaxed);
        oldest.map(|(_, request)| request)
    }

    /// Adds a request, and waits for its answer. One that is not taken in time is withdrawn, so
    /// that it has no effect after its sender has heard of the failure.
    pub(super) fn ask(&self, request: Request, timeout: Duration) -> Reply {
        let is_question = matches!(request, Request::Peers);
        let timeout = if is_question { timeout.min(QUESTION_TIMEOUT) } else { timeout };
        let (number, reply) = self.push(request);
        reply.recv_timeout(timeout).unwrap_or_else(|_| {
            Err(match lock(&self.0.state).waiting.remove(&number) {
                Some(_) => {
                    Refusal::other("the node hangs, so nothing was done: see `rialto doctor`")
                }
                None => Refusal::new(Cause::Unanswered, UNANSWERED),
            })
        })
    }

    /// Refuses the waiting requests, and all later ones.
    pub(super) fn close(&self) {
        let mut state = lock(&self.0.state);
        state.is_closed = true;
        while let Some((_, (_, responder))) = state.waiting.pop_first() {
            responder.send(Err(stopping()));
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        lock(&self.0.state).is_closed
    }

    fn push(&self, request: Request) -> (u64, Receiver<Reply>) {
        let (sender, reply) = sync_channel(1);
        let mut state = lock(&self.0.state);
        state.count += 1;
        let number = state.count;
        if state.is_closed {
            Responder(sender).send(Err(stopping()));
        } else {
            state.waiting.insert(number, (request, Responder(sender)));
            self.0.has_work.store(true, Ordering::Relaxed);
        }
        (number, reply)
    }
}

fn stopping() -> Refusal {
    Refusal::new(Cause::Stopping, "the node is stopping, so nothing was done: try again later")
}
