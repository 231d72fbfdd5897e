//! How fit a node is to serve brokers, and the report in which it tells the other nodes.

use std::cmp::Reverse;
use std::fmt;

use rialto_protocol::types::Nanos;
use serde::{Deserialize, Serialize};

use crate::membership::history::History;

/// A set of troubles of a node. Each bit is worse than all lower ones together, so the lower of two
/// sets belongs to the node that is better off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Troubles(pub u32);

impl Troubles {
    /// The node is fit.
    pub const NONE: Self = Self(0);
    /// A program that the node runs beside itself ends again and again.
    pub const COMPANION: Self = Self(1);
    /// A certificate that brokers would see has expired.
    pub const CERTIFICATE: Self = Self(2);
    /// The node is far behind the log, or one of its threads hangs.
    pub const LAG: Self = Self(4);
    /// The disk is so full that the node refuses new orders if it leads.
    pub const DISK_LOW: Self = Self(8);
    /// The disk is so full that the node should not lead.
    pub const DISK_FULL: Self = Self(16);
    /// The interface of order entry or a DPDK port has no link.
    pub const NO_LINK: Self = Self(32);
    /// The host's clock is far from those of the other voters.
    pub const CLOCK: Self = Self(64);
    /// It cannot repair frames that a client or follower requests. Despite its bit, it ranks last.
    pub const DAMAGE: Self = Self(128);
    /// The troubles with which a leader takes no order, or must not.
    pub(crate) const SERVES_NOBODY: Self =
        Self(Self::DISK_LOW.0 | Self::DISK_FULL.0 | Self::NO_LINK.0 | Self::CLOCK.0);

    /// These troubles, and `other` if it `applies`.
    #[must_use]
    pub const fn with(self, other: Self, applies: bool) -> Self {
        if applies { Self(self.0 | other.0) } else { self }
    }

    /// Whether any of `other` is among these troubles.
    #[must_use]
    pub const fn has(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// How long a leader tolerates these troubles before it hands over; `None` if they are no
    /// reason. A hand-over disconnects all brokers, so it waits longer for troubles with which they
    /// can trade.
    pub(crate) const fn grace_period(self) -> Option<Nanos> {
        if self.has(Self::SERVES_NOBODY) {
            Some(Nanos::from_secs(2))
        } else if self.has(Self::LAG) || self.has(Self::COMPANION) || self.has(Self::DAMAGE) {
            Some(Nanos::from_secs(10))
        } else {
            None
        }
    }
}

impl fmt::Display for Troubles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let disk = if self.has(Self::DISK_FULL) { "disk full" } else { "disk nearly full" };
        let names = [
            (Self(u32::MAX << 8), "a trouble that only a later release knows"),
            (Self::CLOCK, "its clock is wrong"),
            (Self::NO_LINK, "no link at one of its ports"),
            (Self::DISK_FULL.with(Self::DISK_LOW, true), disk),
            (Self::LAG, "lags or hangs"),
            (Self::CERTIFICATE, "certificate expired"),
            (Self::COMPANION, "a companion keeps failing"),
            (Self::DAMAGE, "its log is damaged"),
        ];
        let names = names.into_iter().filter(|(trouble, _)| self.has(*trouble));
        let names: Vec<_> = names.map(|(_, name)| name).collect();
        f.write_str(&if names.is_empty() { "fit".to_owned() } else { names.join(", ") })
    }
}

/// How fit a node is to lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fitness {
    /// The conditions that make it unfit.
    pub troubles: Troubles,
    /// Number of its companions that work.
    pub companions: u32,
    /// Whether [`Troubles::NO_LINK`] is only the verdict of the probes: all its ports have a link.
    pub is_isolated: bool,
}

impl Fitness {
    /// This fitness without the verdict of the probes.
    pub(crate) const fn overruled(self) -> Self {
        let verdict = Troubles::NONE.with(Troubles::NO_LINK, self.is_isolated);
        Self { troubles: Troubles(self.troubles.0 & !verdict.0), is_isolated: false, ..self }
    }

    /// The lower rank is better off. Working companions count instead of failing ones, because a
    /// node that does not run a companion at all is no remedy for its failure.
    pub(crate) const fn rank(self) -> (u32, Reverse<u32>, bool) {
        let grave = self.troubles.0 & !(Troubles::COMPANION.0 | Troubles::DAMAGE.0);
        (grave, Reverse(self.companions), self.troubles.has(Troubles::DAMAGE))
    }
}

/// Hashes of the settings that must be equal on all nodes, each setting at its fixed index. 0 = the
/// node does not have the setting. Index 0 belongs to consensus, for the lists of hosts.
pub type SettingHashes = [u32; 32];

/// The health report that a node sends to its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) fitness: Fitness,
    /// Time until the next hand-over is allowed, if this node made the last one.
    pub(crate) pause: Nanos,
    pub(crate) settings: SettingHashes,
    pub(crate) history: History,
    /// The sender's time of day.
    pub(crate) clock: Nanos,
    /// The time that an operator has last confirmed on its host.
    pub(crate) confirmed: Nanos,
    /// The flags of [`Paths`](crate::health::path_mtu::Paths).
    pub(crate) path: u64,
    /// The last event of the newest day that its host knows to be reconciled.
    pub(crate) reconciled: u64,
    /// From a leader: the bits of the protocols that it does not serve.
    pub(crate) unserved: u64,
    /// The tag of its trading network, or 0, and the [`host_bit`]s of the hosts heard there.
    pub(crate) probes: [u64; 2],
    pub(crate) reception: Reception,
}

/// What a node reports about the reception of payloads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reception {
    /// From a leader: the [`host_bit`]s of the hosts that have lost its multicast.
    pub lost_hosts: u64,
    /// NAKs that the node's transport has sent.
    pub naks: u64,
}

/// A host's place in a set of hosts.
#[must_use]
pub const fn host_bit(host: u32) -> u64 {
    1_u64.rotate_left(host.wrapping_sub(1))
}

impl Report {
    /// Bit `i` is set if both nodes have setting `i`, and it differs.
    pub(crate) fn differences(&self, other: &Self) -> u32 {
        let pairs = self.settings.iter().zip(&other.settings).enumerate();
        let differing = pairs.filter(|(_, (a, b))| a != b && **a != 0 && **b != 0);
        differing.map(|(index, _)| 1 << index).sum()
    }
}
