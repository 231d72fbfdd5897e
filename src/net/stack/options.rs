//! The optional parts of a stack. All are given at once, when the stack is created.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use rialto_runtime::agent::Watch;
use rialto_runtime::counters::CounterBlock;

use crate::steering::Steering;
use crate::{AccessList, Marking, Probes, Tap};

/// The optional parts of a [`Stack`](super::Stack). By default it has none of them.
pub struct StackOptions<D> {
    /// Delivers the allowed addresses and their changes, in place of `StackConfig::allow`.
    pub access: Option<Watch<AccessList>>,
    /// Makes the stack one of several shards of a device, each with its own queues. The first shard
    /// announces the address that they share.
    pub steering: Option<Steering>,
    /// The stack's VLAN, and the marks on the frames that it sends.
    pub marking: Marking,
    /// The longest TCP segment that the stack sends and asks for, if less than the MTU allows.
    pub mss: Option<u16>,
    /// Gets a copy of every frame of the device.
    pub tap: Option<Tap>,
    /// The probes to send and to receive, also while the stack is shut.
    pub probes: Option<Arc<Probes>>,
    /// The route of multicast datagrams, if it differs from that of other frames.
    pub feed: Option<FeedOptions<D>>,
    /// The feed's multicast group, in which the datagrams of other hosts are counted.
    pub feed_group: Option<FeedGroupOptions>,
}

/// The source address, the VLAN and the port of multicast datagrams.
pub struct FeedOptions<D> {
    /// Their source address.
    pub source: Ipv4Addr,
    /// Their VLAN and marks.
    pub marking: Marking,
    /// The feed's own port; `None` = the stack's device.
    pub port: Option<D>,
    /// Gets a copy of every frame of `port`.
    pub tap: Option<Tap>,
}

/// The multicast group whose datagrams are counted at the feed's port and in its VLAN.
#[derive(Debug)]
pub struct FeedGroupOptions {
    /// The group and its UDP port.
    pub group: SocketAddrV4,
    /// The block for [`FeedGroupCounters`](super::FeedGroupCounters).
    pub published: CounterBlock,
}

// Not derived, because that would require `D: Default`.
impl<D> Default for StackOptions<D> {
    fn default() -> Self {
        Self {
            access: None,
            steering: None,
            marking: Marking::default(),
            mss: None,
            tap: None,
            probes: None,
            feed: None,
            feed_group: None,
        }
    }
}

impl<D> std::fmt::Debug for StackOptions<D> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StackOptions")
            .field("marking", &self.marking)
            .field("mss", &self.mss)
            .field("feed", &self.feed)
            .finish_non_exhaustive()
    }
}

impl<D> std::fmt::Debug for FeedOptions<D> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FeedOptions")
            .field("source", &self.source)
            .field("marking", &self.marking)
            .finish_non_exhaustive()
    }
}
