//! Follows who leads the cluster, in the counters of this host's node.

use std::path::PathBuf;
use std::time::Duration;
use std::{io, thread};

use rialto_runtime::counters::CounterReader;
use tokio::sync::watch;
use tokio::time::timeout;

/// The node publishes its counters at this interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Connections wait this long for a leader, and outlive a silence of their leader this long.
pub(super) const ELECTION_WAIT: Duration = Duration::from_secs(1);

/// The leader's host number, if the node hears one.
#[derive(Debug)]
pub(super) struct Leader(watch::Receiver<Option<u32>>);

impl Leader {
    /// Starts a thread that reads the counters in the directory `logs`.
    pub(super) fn follow(logs: PathBuf) -> io::Result<Self> {
        let (changes, leader) = watch::channel(None);
        let mut reader: Option<CounterReader> = None;
        thread::Builder::new().name("leader".to_owned()).spawn(move || {
            loop {
                // A node that starts again writes another file.
                let open = || CounterReader::open(&logs).ok().filter(CounterReader::is_running);
                reader = reader.filter(CounterReader::is_running).or_else(open);
                let mut counters = reader.iter().flat_map(CounterReader::counters);
                let found = counters.find(|(name, _)| name == "replica.leader");
                drop(counters);
                let now = found.and_then(|(_, host)| host.try_into().ok()).filter(|host| *host > 0);
                changes.send_if_modified(|known| std::mem::replace(known, now) != now);
                thread::sleep(POLL_INTERVAL);
            }
        })?;
        Ok(Self(leader))
    }

    /// The leader. Waits for an election to end.
    pub(super) async fn elected(&self) -> Option<u32> {
        let mut leader = self.0.clone();
        let elected = timeout(ELECTION_WAIT, leader.wait_for(Option::is_some)).await;
        *elected.ok()?.ok()?
    }

    /// Returns when another host than `host` leads, or none has led for a while.
    pub(super) async fn replaced(&self, host: u32) {
        let mut leader = self.0.clone();
        while leader.wait_for(|leader| *leader != Some(host)).await.is_ok() {
            if self.elected().await != Some(host) {
                return;
            }
        }
    }
}
