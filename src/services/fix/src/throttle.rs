//! Slows the sessions of a stopped firm, as the node slows its ports. The gateway's own answers
//! never reach the node, and would fill the journal.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rialto_net::RateLimit;
use rialto_runtime::agent::steady_time;
use rialto_runtime::sync::lock;
use tokio::time::sleep;

/// How often a waiting message asks again, and so how soon it notices the end of the stop.
const POLL: Duration = Duration::from_millis(20);
/// One session's flood must not make the firm's other sessions miss their heartbeats.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The token bucket that a firm's sessions share.
pub(crate) type Bucket = Arc<Mutex<RateLimit>>;

/// A session's bucket; `None` unless its firm is stopped.
#[derive(Debug, Default)]
pub(crate) struct Throttle(pub(crate) Mutex<Option<Bucket>>);

impl Throttle {
    /// Waits until the session's next message or Logon may be handled.
    pub(crate) async fn admit(&self) {
        let mut since = None;
        while lock(&self.0).as_ref().is_some_and(|bucket| !lock(bucket).take(steady_time()))
            && since.get_or_insert_with(Instant::now).elapsed() < WAIT_MAX
        {
            sleep(POLL).await;
        }
    }
}
