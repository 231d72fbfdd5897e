//! Consensus: Raft orders the frames of the command log. This module does not interpret their
//! contents, and reads no clock, file or socket: time, log, control file and transport are
//! arguments. The node provides one of the transports in this module.
//!
//! The Raft log is the command log. A frame is an entry; in messages an entry is the frame's
//! header. A new frame travels in one message with its append. Otherwise payloads travel
//! separately, and a follower holds an entry back until it has the payload. To Raft this looks like
//! a slow network, so Raft's guarantees hold. What remains is to fetch lost payloads.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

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
mod catch_up;
mod channel;
mod clocks;
mod codec;
mod command_log;
#[cfg(test)]
mod commit_tests;
mod elections;
mod failure;
mod fitness;
mod flow;
mod health;
mod hold_back;
mod id;
mod image_transfer;
mod images;
mod lag;
mod leading;
mod log;
mod log_blocks;
mod members;
mod node;
mod operating;
mod pacer;
mod path_mtu;
mod raft_ext;
mod read_ahead;
mod ready;
mod receiving;
mod repair;
#[cfg(feature = "sabotage")]
#[doc(hidden)]
pub mod sabotage;
mod samples;
mod sending;
mod settings;
mod staging;
mod status;
mod storage;
mod strangers;
mod transport;
pub mod udp;
mod window;

#[doc(hidden)]
pub use channel::Dropped;
#[doc(hidden)]
pub use clocks::JumpLimit;
#[doc(hidden)]
pub use codec::is_periodic;
pub use codec::{Body, Codec, CodecError, Fetch, Packet};
pub use command_log::{CommandLog, UNSYNCED_BYTES_MAX};
pub use failure::NodeFailure;
#[doc(hidden)]
pub use fitness::{Fitness, SettingHashes, Troubles, host_bit};
#[doc(hidden)]
pub use health::{NotHandedOver, Overview};
pub use id::NodeId;
pub use images::{IMAGE_DESCRIPTION_BYTES_MAX, IMAGE_PART_BYTES_MAX, Images, Offer};
pub use leading::{NotProposed, UNCOMMITTED_FRAMES_MAX};
pub use log::{Control, ControlState, FrameLog, StoreFailure};
#[doc(hidden)]
pub use log_blocks::LogBlock;
pub use members::{Change, Members, Place};
pub use node::{Node, NodeCounters};
#[doc(hidden)]
pub use operating::PeerState;
pub use operating::Refused;
pub use repair::Patience;
pub use samples::Sample;
pub use settings::{Moment, STAGING_BYTES_MAX, Settings, Timing};
pub use status::{NotGivenUp, Stand};
#[doc(hidden)]
pub use strangers::Stranger;
pub use transport::{MESSAGE_BYTES_MAX, PayloadMode, Transport};
