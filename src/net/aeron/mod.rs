//! Aeron: its C media driver inside this process, for replication and for the feed.

mod directory;
mod driver;
mod feed;
#[cfg(feature = "dpdk")]
mod port;

use std::io;
use std::path::PathBuf;

pub use driver::Driver;
pub use driver::{Sending, WINDOW_BYTES, in_a_line};
pub use feed::{FEED_STREAM, FeedChannel};
pub use feed::{FeedPublication, Offer};

/// Why Aeron cannot start, or has stopped.
#[derive(Debug, thiserror::Error)]
pub enum AeronError {
    /// The configuration is invalid.
    #[error("{what}: {rule}")]
    Config {
        /// The invalid setting.
        what: String,
        /// The rule that it breaks.
        rule: &'static str,
    },
    /// The name of the directory is not valid UTF-8, which Aeron needs.
    #[error("directory {}: its name must be valid UTF-8", .0.display())]
    Path(PathBuf),
    /// The file system of the directory cannot be examined.
    #[error("directory {}: {source}", .directory.display())]
    Directory {
        /// Path of the directory.
        directory: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file system has too little room.
    #[error(
        "{}: {free} bytes are free, but the streams need {needed}: enlarge this file system, or \
         free space in it", .directory.display()
    )]
    Room {
        /// Path of the directory.
        directory: PathBuf,
        /// Free bytes.
        free: u64,
        /// Needed bytes.
        needed: u64,
    },
    /// A UDP socket cannot be set up.
    #[error("UDP socket: {source}")]
    Socket {
        /// Error of the operating system.
        source: io::Error,
    },
    /// The media driver does not start.
    #[error("Aeron's media driver in {}: {said}", .directory.display())]
    Driver {
        /// Path of the directory.
        directory: PathBuf,
        /// Message of the driver.
        said: String,
    },
    /// A stream cannot be added.
    #[error(
        "Aeron channel {channel}: {said}; does the address belong to this host, and is it free?"
    )]
    Add {
        /// URI of the channel.
        channel: String,
        /// Message of the driver.
        said: String,
    },
    /// The media driver stopped.
    #[error("Aeron's media driver stopped: {said}")]
    Stopped {
        /// Message of the driver.
        said: String,
    },
}
