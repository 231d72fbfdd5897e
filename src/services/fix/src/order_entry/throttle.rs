//! Limits the sessions of a stopped firm, as the node limits its ports. The gateway's own answers
//! never reach the node, and would fill the journal.
//!
//! Only Logons wait. Any other message that waited would hold orders back until after the stop, so
//! its session is ended instead.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ironfix_core::message::MsgType;
use rialto_net::RateLimit;
use rialto_runtime::agent::steady_time;
use rialto_runtime::sync::lock;
use tokio::time::sleep;

/// The text of the Logout for a session that exceeds the limit.
pub(crate) const TOO_MANY_REQUESTS: &str = "the firm is stopped and has sent too many requests; \
    unanswered requests are dropped. Log on again to request the status of orders";

/// How often a waiting Logon asks again.
const POLL: Duration = Duration::from_millis(20);
/// One session's flood must not keep the firm's other sessions from logging on.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The token bucket that a message is charged to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Charge {
    /// Orders, replaces and cancels.
    Request,
    /// All else that the gateway answers. It has its own bucket, so that a flood of orders does not
    /// keep the firm from learning their state.
    Query,
}

/// The token buckets that the sessions of a firm share.
#[derive(Debug)]
pub(crate) struct Buckets {
    requests: RateLimit,
    queries: RateLimit,
}

pub(crate) type SharedBuckets = Arc<Mutex<Buckets>>;

/// A session's buckets; `None` unless its firm is stopped.
#[derive(Debug, Default)]
pub(crate) struct Throttle(Mutex<Option<SharedBuckets>>);

impl Charge {
    /// `None` for the messages that get no answer if they are valid, and for a Logout.
    pub(crate) fn of(kind: &MsgType) -> Option<Self> {
        match kind.as_str() {
            "0" | "3" | "4" | "5" => None,
            "D" | "F" | "G" | "q" => Some(Self::Request),
            _ => Some(Self::Query),
        }
    }
}

impl Buckets {
    pub(crate) fn full() -> SharedBuckets {
        let buckets = Self { requests: RateLimit::STOPPED_FIRM, queries: RateLimit::STOPPED_FIRM };
        Arc::new(Mutex::new(buckets))
    }
}

impl Throttle {
    pub(crate) fn set(&self, buckets: Option<SharedBuckets>) {
        *lock(&self.0) = buckets;
    }

    /// Whether the session's firm is stopped.
    pub(crate) fn is_on(&self) -> bool {
        lock(&self.0).is_some()
    }

    /// Counts a message. Returns whether it is within the limit.
    pub(crate) fn take(&self, charge: Charge) -> bool {
        self.permits(|buckets| match charge {
            Charge::Request => buckets.requests.take(steady_time()),
            Charge::Query => buckets.queries.take(steady_time()),
        })
    }

    /// Waits until a Logon is within the limit, and a query can follow it.
    pub(crate) async fn admit_logon(&self) {
        let began = Instant::now();
        let has_room = |buckets: &mut Buckets| {
            buckets.queries.has_room(steady_time()) && buckets.requests.take(steady_time())
        };
        while !self.permits(has_room) && began.elapsed() < WAIT_MAX {
            sleep(POLL).await;
        }
    }

    fn permits(&self, has_room: impl FnOnce(&mut Buckets) -> bool) -> bool {
        lock(&self.0).as_ref().is_none_or(|buckets| has_room(&mut lock(buckets)))
    }
}
