//! The task that keeps the server logged in to its order-entry port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rialto_broker::session::ReconnectingSession;
use rialto_client::Credentials;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::Job;
use super::dispatcher::Dispatcher;
use crate::market::Market;

/// Interval at which the task checks whether, and with which secret, it is to be logged in.
const CREDENTIALS_POLL: Duration = Duration::from_millis(100);

/// The OUCH session's end of the request queue.
#[derive(Debug)]
pub(crate) struct Port {
    pub(super) jobs: mpsc::Receiver<Job>,
    pub(super) is_up: Arc<AtomicBool>,
    pub(super) market: Arc<Market>,
}

impl Port {
    /// Stays logged in at `address` whenever `credentials` returns some. It never returns.
    pub(crate) async fn hold(
        self,
        address: SocketAddr,
        credentials: impl Fn() -> Option<Credentials>,
    ) {
        let Self { mut jobs, is_up, market } = self;
        loop {
            let Some(login) = credentials() else {
                // Dropping the queued jobs tells their handlers at once that nothing was sent.
                while jobs.try_recv().is_ok() {}
                sleep(CREDENTIALS_POLL).await;
                continue;
            };
            let dispatcher = Dispatcher { market: Arc::clone(&market) };
            let mut session =
                ReconnectingSession::new(address, login, dispatcher, jobs, Arc::clone(&is_up));
            // A session that is up outlasts a change of the secret, which only a login needs.
            let may_continue = |current: Credentials| {
                current.secret == login.secret || is_up.load(Ordering::Relaxed)
            };
            let must_end = async {
                while credentials().is_some_and(may_continue) {
                    sleep(CREDENTIALS_POLL).await;
                }
            };
            tokio::select! {
                () = session.run(|_login| {}) => {}
                () = must_end => {}
            }
            is_up.store(false, Ordering::Relaxed);
            jobs = session.into_jobs();
        }
    }
}
