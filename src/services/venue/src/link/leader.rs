//! Follows who leads the cluster, as this host's node knows.

use std::time::Duration;
use std::{io, thread};

use rialto_control_plane::ControlPlane;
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
    /// Starts a thread that polls the role.
    pub(super) fn follow(plane: ControlPlane) -> io::Result<Self> {
        let (changes, leader) = watch::channel(None);
        thread::Builder::new().name("leader".to_owned()).spawn(move || {
            loop {
                let now = plane.role().leader();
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
