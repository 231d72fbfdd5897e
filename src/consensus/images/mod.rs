//! The interface to images. A node receives an image when it lacks frames that the leader no longer
//! has. The image contains the newest snapshot, the command log after it, and the events of the
//! day. The implementation stores and checks these contents.

pub(crate) mod catch_up;
pub(crate) mod log_blocks;
mod none;
pub(crate) mod transfer;

use std::fmt::Debug;

use rialto_protocol::types::Nanos;

pub use self::none::NoImages;
use crate::{LogBlock, StoreFailure};

/// Maximum size of one part of an image.
pub const IMAGE_PART_BYTES_MAX: usize = 32 << 10;
/// Maximum size of the description of an image.
pub const IMAGE_DESCRIPTION_BYTES_MAX: usize = 4 << 10;

/// An image that a node can send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offer {
    /// Name of the image. Different images of a node have different names.
    pub image: u64,
    /// Index of the last frame in the image. The frame is committed.
    pub index: u64,
    /// The term of that frame.
    pub term: u64,
    /// Number of parts.
    pub parts: u64,
}

/// The images of a node: those that it can send, and the one that it receives.
pub trait Images: Debug + Send {
    /// Offers the newest image if it includes the frame with this index, and writes its description
    /// into `description`. Its parts can be read from then on, as long as a node reads them.
    fn offer(&mut self, now: Nanos, index: u64, description: &mut Vec<u8>) -> Option<Offer>;

    /// Writes a part of an offered image into `bytes`. Returns `false` if the part is not
    /// available.
    fn read(&mut self, now: Nanos, image: u64, part: u64, bytes: &mut Vec<u8>) -> bool;

    /// Closes offered images that nobody reads any more.
    fn rest(&mut self, now: Nanos);

    /// Begins to receive an image, and drops an incomplete earlier one. Returns `false` if the
    /// description is invalid.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn begin(&mut self, offer: &Offer, description: &[u8]) -> Result<bool, StoreFailure>;

    /// Stores a part of the image being received.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn take(&mut self, part: u64, bytes: &[u8]) -> Result<(), StoreFailure>;

    /// Checks and installs the image after its last part. With `true` the image is durable, and the
    /// next start of the node continues from it. With `false` the image is invalid.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn finish(&mut self) -> Result<bool, StoreFailure>;

    /// The bytes of a block of this node's logs; none if it lacks them.
    fn read_block(&mut self, _block: LogBlock) -> Vec<u8> {
        Vec::new()
    }

    /// The index of a frame after all damage of this node's log that could not be repaired.
    fn first_after_damage(&self) -> Option<u64> {
        None
    }

    /// A block to request, with the host to ask.
    fn wanted_block(&mut self) -> Option<(u32, LogBlock)> {
        None
    }

    /// Takes the answer to such a request.
    fn take_block(&mut self, _block: LogBlock, _bytes: &[u8]) {}
}
