//! Blocks of a member's logs, from which another member repairs its own.
//!
//! They travel as the parts of two images with reserved names. The receiver checks the frames in
//! them.

use rialto_event_store::LogKind;

use crate::codec::Body;
use crate::node::Node;
use crate::storage::{Control, FrameLog};
use crate::{NodeId, Transport};

/// A block of [`IMAGE_PART_BYTES_MAX`](crate::IMAGE_PART_BYTES_MAX) bytes of a log. Only its
/// committed bytes are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBlock {
    /// The log.
    pub kind: LogKind,
    /// Its position, divided by that size.
    pub number: u64,
}

impl LogBlock {
    /// The block that this part of an image stands for, if any.
    #[must_use]
    pub fn of(image: u64, number: u64) -> Option<Self> {
        LogKind::BOTH.into_iter().map(|kind| Self { kind, number }).find(|it| it.image() == image)
    }

    const fn image(self) -> u64 {
        u64::MAX - self.kind as u64
    }

    /// The answer with these `bytes`, or else the request.
    #[must_use]
    pub const fn body(self, bytes: Option<&[u8]>) -> Body<'_> {
        let image = self.image();
        let part = self.number;
        match bytes {
            Some(bytes) => Body::Part { image, part, bytes },
            None => Body::Get { image, part, wanted: 1 },
        }
    }
}

impl<L: FrameLog, C: Control> Node<L, C> {
    pub(crate) fn request_block(&mut self, transport: &mut impl Transport) {
        let Some((host, block)) = self.images().wanted_block() else { return };
        let member = self.saved.members.all().filter(|member| member.host == host).max();
        if let Some(member) = member {
            self.send(member, block.body(None), transport);
        }
    }

    /// Only a member gets bytes, because only its history is known to be the same.
    pub(crate) fn serve_block(
        &mut self,
        to: NodeId,
        block: LogBlock,
        transport: &mut impl Transport,
    ) {
        let is_member = self.saved.members.all().any(|member| member == to);
        let bytes = if is_member { self.images().read_block(block) } else { Vec::new() };
        self.send(to, block.body(Some(&bytes)), transport);
    }
}
