//! The options that the benchmarks of a venue share.

use std::path::PathBuf;

use rialto_local::scratch::temp_dir_on_disk;
use serde::Serialize;

use crate::harness::durability::Durability;

/// How a leader reaches its followers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
pub(super) enum Transport {
    /// UDP, a copy for each follower.
    Udp,
    /// UDP with a multicast group.
    Multicast,
    /// Aeron with a multicast group.
    Aeron,
}

impl From<Transport> for rialto_harness::Transport {
    fn from(transport: Transport) -> Self {
        match transport {
            Transport::Udp => Self::Udp,
            Transport::Multicast => Self::Multicast,
            Transport::Aeron => Self::Aeron,
        }
    }
}

/// The settings of the venue that is measured.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "The venue")]
pub(super) struct VenueOptions {
    /// The settings of a large venue: two days on the host, and rows of only the API's orders.
    #[arg(long, conflicts_with = "drop_segments")]
    pub(super) large: bool,
    /// Open orders that each of the ten firms may have. Its window of client order ids has eight
    /// times as many.
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(6_000..=100_000))]
    pub(super) open_orders: u32,
    /// When the venue confirms an order [default: disk; for `headline`, both].
    #[arg(long, value_enum)]
    pub(super) durability: Option<Durability>,
    /// A directory on the disk for the venue's files.
    #[arg(long, value_name = "DIR", default_value_os_t = temp_dir_on_disk())]
    pub(super) disk: PathBuf,
    /// For a day that the disk cannot hold: drop old segments, and leave out reporter, archive,
    /// desk and restarts.
    #[arg(long)]
    pub(super) drop_segments: bool,
    /// Measure the programs in this directory, such as those of an earlier release.
    #[arg(long, value_name = "DIR")]
    pub(super) programs: Option<PathBuf>,
}

impl VenueOptions {
    /// The durability of a single venue.
    pub(super) fn durability(&self) -> Durability {
        self.durability.unwrap_or_default()
    }
}
