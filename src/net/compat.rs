//! Constructors and builders that released programs call. The node uses none of them.

#[cfg(feature = "tls")]
use std::sync::Arc;

use rialto_runtime::agent::Watch;
use rialto_runtime::counters::CounterBlock;

use crate::steering::Steering;
#[cfg(feature = "tls")]
use crate::tls::{Tls, TlsParts};
use crate::{AccessList, Device, Stack, StackConfig, StackError, StackOptions};

impl<D: Device> Stack<D> {
    /// Creates a stack over `device`. Its counters go to `published`.
    ///
    /// # Errors
    /// [`StackError`] for the first setting that cannot be used.
    pub fn new(
        config: StackConfig,
        device: D,
        published: CounterBlock,
    ) -> Result<Self, StackError> {
        Self::with_options(config, device, published, StackOptions::default())
    }

    /// Takes the allowed addresses, and their changes, from `watch`.
    #[must_use]
    pub fn watching(mut self, watch: Option<Watch<AccessList>>) -> Self {
        self.access_changes = watch;
        self
    }

    /// Makes the stack one of several shards of a device, each with its own queues. The first shard
    /// announces the address that they share.
    #[must_use]
    pub fn steered(mut self, steering: Steering) -> Self {
        self.become_shard(steering);
        self
    }
}

#[cfg(feature = "tls")]
impl<T: crate::Transport> Tls<T> {
    /// Creates TLS over `transport`, which has at most `slots` connections.
    #[must_use]
    pub fn new(
        transport: T,
        slots: usize,
        config: Arc<rustls::ServerConfig>,
        published: CounterBlock,
    ) -> Self {
        Self::from_parts(TlsParts { transport, slots, identity: config, renewals: None, published })
    }
}
