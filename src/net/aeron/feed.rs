//! Both ends of the feed over Aeron: its channels, the publication, and a driver for subscribers.
//! One Aeron message is one MoldUDP64 packet.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::time::Duration;

use rusteron_media_driver::{AeronExclusivePublication, AeronOfferError};

use super::{AeronError, Driver, Sending, directory};

/// The feed's stream id, unless the node's file names another.
pub const FEED_STREAM: i32 = 1001;
/// Length of a term. A publisher can retransmit about the last half term.
const TERM_BYTES: u64 = 4 << 20;
/// Shared memory of a publication, and of each image of one at a subscriber.
const STREAM_BYTES: u64 = 3 * TERM_BYTES + 4096;
/// The UDP payload of an Ethernet frame. Aeron's default would split a full packet in two.
const MTU: usize = 1_472;
/// A message takes up a header, and a multiple of this length.
const FRAME_BYTES: usize = 32;
/// A subscriber that is silent for this time has gone. Its default is a status message in 200 ms.
const SUBSCRIBER_SILENCE: Duration = Duration::from_secs(5);
/// An image ends after this time without a usable packet: its publisher is dead, or so far ahead
/// that it cannot retransmit. The driver then joins the stream again at its current position.
const PUBLISHER_SILENCE: Duration = Duration::from_secs(2);

/// Where the feed is published: a multicast group, or else the control address of a node, which
/// sends a copy to each subscriber (multi-destination-cast).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedChannel {
    address: SocketAddrV4,
    interface: Ipv4Addr,
}

impl FeedChannel {
    /// The channel at `address`, for a host whose own address on that network is `interface`.
    #[must_use]
    pub const fn new(address: SocketAddrV4, interface: Ipv4Addr) -> Self {
        // Aeron looks the address up among those of the interfaces, and loopback lists only one.
        let interface = if interface.is_loopback() { Ipv4Addr::LOCALHOST } else { interface };
        Self { address, interface }
    }

    /// The URI of a subscription.
    #[must_use]
    pub fn uri(&self) -> String {
        let Self { address, interface } = self;
        if address.ip().is_multicast() {
            format!("aeron:udp?endpoint={address}|interface={interface}")
        } else {
            format!("aeron:udp?endpoint={interface}:0|control={address}|control-mode=dynamic")
        }
    }

    /// The URI of the publication. With `fc=max` the fastest subscriber sets the pace.
    fn publication_uri(self, ttl: u8) -> String {
        let place = if self.address.ip().is_multicast() {
            format!("{}|ttl={ttl}", self.uri())
        } else {
            format!("aeron:udp?control={}|control-mode=dynamic", self.address)
        };
        format!("{place}|fc=max|term-length={TERM_BYTES}|mtu={MTU}|linger=0")
    }
}

impl Driver {
    /// Starts a driver for one subscriber of the feed, in a new directory in `shared_memory`, such
    /// as `/dev/shm`. Its clients never time out.
    ///
    /// # Errors
    /// [`AeronError`]; among them a lack of room for the images of three publishers.
    pub fn for_subscriber(shared_memory: &Path) -> Result<Self, AeronError> {
        Self::start(&directory::of_subscriber(shared_memory), 3 * STREAM_BYTES, PUBLISHER_SILENCE)
    }
}

/// The result of [`FeedPublication::offer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offer {
    /// The driver sends the packet in its next steps.
    Taken,
    /// There is no subscriber.
    NotConnected,
    /// No subscriber has room for the packet.
    BackPressured,
}

/// The publication of the feed, with a driver of its own: status messages and NAKs of subscribers
/// are not authenticated, and must not reach the driver that replicates.
#[derive(Debug)]
pub struct FeedPublication {
    publication: AeronExclusivePublication,
    sending: Sending,
    /// End position of the last packet that was taken.
    position: i64,
    /// Dropped last, because the publication belongs to it.
    pub driver: Driver,
}

impl FeedPublication {
    /// Starts the driver in `directory`, and adds the publication.
    ///
    /// # Errors
    /// [`AeronError`].
    pub fn open(
        directory: &Path,
        channel: FeedChannel,
        stream: i32,
        ttl: u8,
    ) -> Result<Self, AeronError> {
        let driver = Driver::start(directory, STREAM_BYTES, SUBSCRIBER_SILENCE)?;
        let uri = channel.publication_uri(ttl);
        let publication = driver.publication(&uri, stream)?;
        let sending = driver.sending(&uri, &publication)?;
        Ok(Self { publication, position: sending.position(), sending, driver })
    }

    /// Takes a packet if flow control lets it leave at once. Packets that waited in the publication
    /// for a subscriber that never returns would reach the next subscriber, however much later.
    pub fn offer(&mut self, packet: &[u8]) -> Offer {
        let frame = FRAME_BYTES + packet.len().next_multiple_of(FRAME_BYTES);
        if self.position.saturating_add_unsigned(frame as u64) > self.sending.limit() {
            return if self.is_connected() { Offer::BackPressured } else { Offer::NotConnected };
        }
        let mut offered = self.publication.offer(packet);
        if matches!(offered, Err(AeronOfferError::AdminAction)) {
            // The next term has begun.
            offered = self.publication.offer(packet);
        }
        match offered {
            Ok(position) => {
                self.position = position;
                Offer::Taken
            }
            Err(AeronOfferError::NotConnected) => Offer::NotConnected,
            Err(_) => Offer::BackPressured,
        }
    }

    /// Whether there is a subscriber.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.publication.is_connected()
    }

    /// Whether the driver has sent every packet that was taken.
    #[must_use]
    pub fn is_sent(&self) -> bool {
        self.sending.position() >= self.position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_joined_and_any_other_address_is_asked_for_a_copy() {
        let at = |address: &str| FeedChannel::new(address.parse().unwrap(), [10, 9, 0, 2].into());
        let (group, node) = (at("239.9.9.11:9100"), at("10.9.0.3:9103"));
        assert_eq!(group.uri(), "aeron:udp?endpoint=239.9.9.11:9100|interface=10.9.0.2");
        assert_eq!(
            node.uri(),
            "aeron:udp?endpoint=10.9.0.2:0|control=10.9.0.3:9103|control-mode=dynamic"
        );
        let rest = "fc=max|term-length=4194304|mtu=1472|linger=0";
        assert_eq!(group.publication_uri(3), format!("{}|ttl=3|{rest}", group.uri()));
        assert_eq!(
            node.publication_uri(3),
            format!("aeron:udp?control=10.9.0.3:9103|control-mode=dynamic|{rest}")
        );
    }
}
