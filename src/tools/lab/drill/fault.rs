//! The faults that the drill causes for the leader, and how it ends them.

use rialto_local::children::{Children, ProcessId};

use crate::LabError;
use crate::network::nodes::{Network, cut};

/// A fault of the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The node's process is killed; its kernel closes the connections to brokers.
    Kill,
    /// The node's process is paused; its kernel continues to acknowledge what brokers send.
    Pause,
    /// The node is cut off from the other nodes, but not from brokers.
    Partition,
    /// The node is cut off from brokers and nodes; nobody gets a notification.
    Unplug,
}

impl Fault {
    /// Description for a sentence after "was".
    pub(crate) const fn verb(self) -> &'static str {
        match self {
            Self::Kill => "killed (SIGKILL)",
            Self::Pause => "paused (SIGSTOP)",
            Self::Partition => "cut off from the other nodes",
            Self::Unplug => "cut off from all other hosts",
        }
    }

    /// Name in a report.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Unplug => "unplug",
        }
    }

    const fn networks(self) -> &'static [Network] {
        match self {
            Self::Kill | Self::Pause => &[],
            Self::Partition => &[Network::Back],
            Self::Unplug => &[Network::Back, Network::Front],
        }
    }

    /// Starts the fault on node `host`.
    pub(crate) fn begin(
        self,
        host: u32,
        process: ProcessId,
        children: &mut Children,
    ) -> Result<(), LabError> {
        match self {
            Self::Kill => children.kill(process)?,
            Self::Pause => children.pause(process, true)?,
            Self::Partition | Self::Unplug => {}
        }
        self.networks().iter().try_for_each(|network| cut(*network, host, true))
    }

    /// Ends the fault. A killed process is not restarted here.
    pub(crate) fn end(
        self,
        host: u32,
        process: ProcessId,
        children: &mut Children,
    ) -> Result<(), LabError> {
        if self == Self::Pause {
            children.pause(process, false)?;
        }
        self.networks().iter().try_for_each(|network| cut(*network, host, false))
    }
}
