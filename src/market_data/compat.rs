//! Constructors and builders that released programs call. The node uses none of them.

use std::net::{SocketAddrV4, TcpListener, UdpSocket};
use std::sync::Arc;

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::Standing;
use rialto_protocol::wire::itch;
use rialto_runtime::agent::Progress;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::Producer;

use crate::recovery::{SecondLine, SecondLineParts, Snapshots, SnapshotsConfig, SnapshotsParts};
use crate::views::ViewError;
use crate::{FeedStart, MarketData, MarketDataConfig, MarketDataParts, Messages, Publishes};

impl MarketData {
    /// Creates a publisher of `events` that sends through `out` and writes its counters to
    /// `published`.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "a start at the reader reads nothing")]
    pub fn new(
        config: MarketDataConfig,
        events: Reader,
        out: Producer,
        published: CounterBlock,
    ) -> Self {
        let opened = Self::open(MarketDataParts {
            group: config.group,
            price_decimals: itch::PRICE_DECIMALS,
            events,
            start: FeedStart::AtReader,
            publishes: Publishes::InTerm(config.term),
            ready: config.ready,
            datagrams: out,
            progress: Arc::default(),
            published,
            published_caps: CounterBlock::none(),
        });
        opened.expect("a start at the reader reads nothing")
    }

    /// Sets the number of decimals of prices, in place of the [`itch::PRICE_DECIMALS`] that readers
    /// of ITCH assume.
    #[must_use]
    pub fn with_price_decimals(mut self, decimals: u8) -> Self {
        self.encoder.messages = Messages::new(decimals);
        self
    }

    /// Starts near the place that `standing` describes, in place of the beginning of the log.
    /// Reading begins [`CHECKED_AGAIN_BYTES`](rialto_event_store::CHECKED_AGAIN_BYTES) before that
    /// place, so that the messages in between can be repeated.
    ///
    /// # Errors
    /// If the log cannot be read at that place.
    pub fn resume(mut self, standing: &Standing) -> Result<Self, StoreError> {
        self.seek(FeedStart::NearSnapshot(standing))?;
        Ok(self)
    }

    /// Tells the gateways which events have their datagrams.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(mut self, progress: Arc<Progress>) -> Self {
        self.progress = progress;
        self
    }
}

impl SecondLine {
    /// Creates a sender of the feed of `events` to `group`.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn new(
        socket: UdpSocket,
        group: SocketAddrV4,
        price_decimals: u8,
        events: Reader,
        published: CounterBlock,
    ) -> Result<Self, StoreError> {
        Self::open(SecondLineParts {
            socket,
            group,
            price_decimals,
            events,
            caught_up: None,
            published,
        })
    }
}

impl Snapshots {
    /// Creates a server that sends the market of the log of `events` to subscribers on `listener`.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn new(
        listener: TcpListener,
        config: SnapshotsConfig,
        events: Reader,
        published: CounterBlock,
    ) -> Result<Self, ViewError> {
        Self::open(SnapshotsParts {
            listener,
            config,
            events,
            checkpoint: None,
            caught_up: None,
            published,
            published_lag: None,
        })
    }
}
