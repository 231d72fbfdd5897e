//! Consensus: Raft orders the frames of the command log. This crate does not interpret their
//! contents, and reads no clock, file or socket: time, log, control file and transport are
//! arguments. The node provides one of the transports in this crate.
//!
//! The Raft log is the command log. A frame is an entry; in messages an entry is the frame's
//! header. A new frame travels in one message with its append. Otherwise payloads travel
//! separately, and a follower holds an entry back until it has the payload. To Raft this looks like
//! a slow network, so Raft's guarantees hold. What remains is to fetch lost payloads.
//!
//! | Folder | Subject |
//! |---|---|
//! | `node` | the duty cycle, and a frame's path from its proposal to its commit |
//! | `replication` | flow control at the leader; hold-back and repair at a follower |
//! | `storage` | the command log and the control file, as Raft's storage |
//! | `codec` | messages: their layout, authentication and replay protection |
//! | `udp`, `aeron` | the transports |
//! | `membership` | incarnations, joining and leaving, and the commands of operators |
//! | `images` | catching up from another node's snapshot |
//! | `health` | fitness to lead, clocks, and the comparison of state hashes |

/// Returns `$value` if a test has switched this flaw on.
macro_rules! sabotage {
    ($flaw:ident $(, $value:expr)?) => {
        #[cfg(feature = "sabotage")]
        if crate::sabotage::FLAW.get() == Some(crate::sabotage::Flaw::$flaw) {
            return $($value)?;
        }
    };
}

#[cfg(feature = "aeron")]
pub mod aeron;
mod codec;
#[cfg(test)]
mod commit_tests;
mod failure;
mod health;
mod images;
mod membership;
mod node;
mod replication;
#[cfg(feature = "sabotage")]
pub mod sabotage;
mod settings;
mod storage;
mod transport;
pub mod udp;

pub use codec::channel::{Dropped, Serials};
pub use codec::is_periodic;
pub use codec::{Body, Codec, CodecError, Fetch, Packet};
pub use failure::NodeFailure;
pub use health::clocks::JumpLimit;
pub use health::fitness::{Fitness, Reception, SettingHashes, Troubles, host_bit};
pub use health::samples::Sample;
pub use health::{NotHandedOver, Overview};
pub use images::log_blocks::LogBlock;
pub use images::{IMAGE_DESCRIPTION_BYTES_MAX, IMAGE_PART_BYTES_MAX, Images, NoImages, Offer};
pub use membership::history::Mismatch;
pub use membership::id::NodeId;
pub use membership::members::{Change, Members, Place};
pub use membership::operating::PeerState;
pub use membership::operating::Refused;
pub use membership::status::{NotGivenUp, Status};
pub use node::NodeParts;
pub use node::proposing::{Proposed, UNCOMMITTED_FRAMES_MAX};
pub use node::{Node, NodeCounters};
pub use replication::flow::Follower;
pub use replication::repair::Patience;
pub use settings::{Moment, STAGING_BYTES_MAX, Settings, Timing};
pub use storage::command_log::CommandLog;
pub use storage::{Control, ControlState, FrameLog, StoreFailure};
pub use transport::{Delivery, MESSAGE_BYTES_MAX, PayloadMode, Transport};
