//! Constructors that are kept for released programs.

use crate::{
    Control, FrameLog, Images, MessageVersions, Moment, Node, NodeFailure, NodeParts, Settings,
};

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Creates a node from its stored state. All of `log` counts as persisted; if commits must be
    /// durable, the caller has synced it. `images` serves nodes that lack deleted frames.
    ///
    /// # Errors
    /// If raft refuses the settings, or an observer is a voter.
    pub fn new(
        settings: Settings,
        log: L,
        images: Box<dyn Images>,
        control: C,
        now: Moment,
    ) -> Result<Self, NodeFailure> {
        Self::open(NodeParts {
            settings,
            log,
            images,
            control,
            message_versions: MessageVersions::Both,
            probed_mtu: None,
            first_image_source: 0,
            now,
        })
    }
}
