//! Images of simulated nodes: the state of the machine, and its place in the log. Their parts are
//! small, so that even a small image needs several windows of requests.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rialto_consensus::{Images, Members, Offer, StoreFailure};
use rialto_protocol::types::{FrameChain, Nanos};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::machine::MachineState;

/// Number of images that a node keeps: the newest, and the one before in case the log after the
/// newest is damaged.
pub(super) const IMAGES_KEPT: usize = 2;
const PART_BYTES: usize = 128;

/// An image, which replaces the beginning of a log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Image {
    /// State of the frame chain after the last frame in the image.
    pub(super) chain: FrameChain,
    /// State of the machine after that frame.
    pub(super) state: MachineState,
    /// The members after the change at `members_index`.
    pub(super) members: Members,
    pub(super) members_index: u64,
}

/// The images on a node's disk.
#[derive(Clone, Debug, Default)]
pub(super) struct SimImages(Arc<Mutex<Kept>>);

#[derive(Clone, Debug, Default)]
struct Kept {
    /// The stored images, the oldest first.
    images: Vec<Image>,
    /// The offered images with their names.
    offered: Vec<(u64, Vec<u8>)>,
    /// The received parts of an incoming image, whose name is `name`.
    taken: Vec<Option<Vec<u8>>>,
    name: u64,
    /// A complete received image, for the next start.
    installed: Option<Image>,
    /// The first frame after the damage of the node's log.
    after_damage: Option<u64>,
}

impl SimImages {
    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A copy that shares nothing.
    pub(super) fn copy(&self) -> Self {
        Self(Arc::new(Mutex::new(self.lock().clone())))
    }

    /// Stores another image, and returns the last frame that is no longer needed.
    pub(super) fn keep(&self, image: Image) -> u64 {
        let mut kept = self.lock();
        kept.images.push(image);
        if kept.images.len() > IMAGES_KEPT {
            kept.images.remove(0);
        }
        if kept.images.len() < IMAGES_KEPT { 0 } else { kept.images[0].chain.index }
    }

    /// Says that the frames before this one cannot be repaired for now.
    pub(super) fn note_damage(&self, first_after: Option<u64>) {
        self.lock().after_damage = first_after;
    }

    /// The last frame in the newest image; 0 = none.
    pub(super) fn newest_index(&self) -> u64 {
        self.lock().images.last().map_or(0, |image| image.chain.index)
    }

    /// The newest image that belongs to the log, as `is_of` decides. Drops all others.
    pub(super) fn newest(&self, is_of: impl Fn(&FrameChain) -> bool) -> Option<Image> {
        let mut kept = self.lock();
        kept.images.retain(|image| is_of(&image.chain));
        kept.images.last().cloned()
    }

    /// Takes the image received from another node, if there is one.
    pub(super) fn installed(&self) -> Option<Image> {
        let mut kept = self.lock();
        let image = kept.installed.take()?;
        kept.images = vec![image.clone()];
        Some(image)
    }
}

impl Images for SimImages {
    fn offer(&mut self, _: Nanos, index: u64, description: &mut Vec<u8>) -> Option<Offer> {
        let mut kept = self.lock();
        let image = kept.images.last().filter(|image| image.chain.index >= index)?;
        let index = image.chain.index;
        let term = image.chain.term.into();
        let bytes = postcard::to_vec(image).expect("plain data");
        let name = XxHash3_64::oneshot(&bytes);
        let parts = bytes.len().div_ceil(PART_BYTES) as u64;
        description.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
        if kept.offered.iter().all(|(known, _)| *known != name) {
            kept.offered.push((name, bytes));
        }
        if kept.offered.len() > IMAGES_KEPT {
            kept.offered.remove(0);
        }
        Some(Offer { image: name, index, term, parts })
    }

    fn read(&mut self, _: Nanos, image: u64, part: u64, bytes: &mut Vec<u8>) -> bool {
        let kept = self.lock();
        let offered = kept.offered.iter().find(|(name, _)| *name == image);
        let part =
            offered.and_then(|(_, all)| all.chunks(PART_BYTES).nth(usize::try_from(part).ok()?));
        part.is_some_and(|part| {
            bytes.extend_from_slice(part);
            true
        })
    }

    fn first_after_damage(&self) -> Option<u64> {
        self.lock().after_damage
    }

    fn rest(&mut self, _: Nanos) {}

    fn begin(&mut self, offer: &Offer, _: &[u8]) -> Result<bool, StoreFailure> {
        let mut kept = self.lock();
        kept.name = offer.image;
        kept.taken = vec![None; usize::try_from(offer.parts).expect("small")];
        Ok(true)
    }

    fn take(&mut self, part: u64, bytes: &[u8]) -> Result<(), StoreFailure> {
        self.lock().taken[usize::try_from(part).expect("small")] = Some(bytes.to_vec());
        Ok(())
    }

    fn finish(&mut self) -> Result<bool, StoreFailure> {
        let mut kept = self.lock();
        let parts: Option<Vec<_>> = std::mem::take(&mut kept.taken).into_iter().collect();
        let bytes = parts.expect("all have come").concat();
        assert_eq!(XxHash3_64::oneshot(&bytes), kept.name, "the parts of an image make it up");
        kept.installed = postcard::from_bytes(&bytes).ok();
        Ok(kept.installed.is_some())
    }
}
