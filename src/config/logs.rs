//! The `[logs]` section: where the logs are, the size of their segments, and what happens when the
//! disk fills up.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use rialto_event_store::HotPlace;
use serde::Deserialize;

use super::error::{ConfigError, Source};
use super::values::{in_range, non_empty_path, quoted};
use super::{Durability, Logs};

/// Size of a segment in MiB. The lower limit holds many frames; the upper one is what a file system
/// can allocate at once.
const SEGMENT_MIB: RangeInclusive<u64> = 1..=4096;
/// The default of `hot_directory`.
pub(super) const HOT_DIRECTORY: &str = "/dev/shm";
/// Memory for the hot segments of both logs, in MiB.
const HOT_MIB: RangeInclusive<u64> = 8..=65_536;
/// Percentage of the disk in use. 101 is never reached and turns the measure off.
const PERCENT: RangeInclusive<u8> = 50..=101;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LogsTable {
    directory: PathBuf,
    command_segment_mib: u64,
    event_segment_mib: u64,
    durability: String,
    hot_directory: PathBuf,
    hot_limit_mib: u64,
    refuse_orders_percent: u8,
    hand_over_percent: u8,
    scrub_mib_per_second: u32,
    scrub_pause_s: u32,
}

impl Default for LogsTable {
    fn default() -> Self {
        Self {
            directory: PathBuf::new(),
            command_segment_mib: 64,
            event_segment_mib: 64,
            durability: "disk".to_owned(),
            hot_directory: PathBuf::from(HOT_DIRECTORY),
            hot_limit_mib: 512,
            refuse_orders_percent: 90,
            hand_over_percent: 95,
            scrub_mib_per_second: 16,
            scrub_pause_s: 3_600,
        }
    }
}

/// How fast and how often stored data is read again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScrubPace {
    bytes_per_second: u64,
    /// Between two passes.
    pub pause: Duration,
}

impl ScrubPace {
    /// The time to spend on this many bytes.
    #[must_use]
    pub const fn time_for(self, bytes: u64) -> Duration {
        Duration::from_micros(bytes * 1_000_000 / self.bytes_per_second)
    }

    /// From a start to its first pass, which leaves the disk to the programs that catch up.
    #[must_use]
    pub fn delay(self) -> Duration {
        self.pause.min(Duration::from_mins(1))
    }
}

impl LogsTable {
    pub(super) fn scrub(&self) -> Option<ScrubPace> {
        (self.scrub_mib_per_second > 0).then(|| ScrubPace {
            bytes_per_second: u64::from(self.scrub_mib_per_second) << 20,
            pause: Duration::from_secs(self.scrub_pause_s.into()),
        })
    }

    pub(super) fn validate(self, source: &Source) -> Result<Logs, ConfigError> {
        let Self { directory, command_segment_mib, event_segment_mib, durability, .. } = self;
        let Self { refuse_orders_percent, hand_over_percent, .. } = self;
        in_range(source, "logs.scrub_pause_s", self.scrub_pause_s, &(1..=86_400))?;
        let segments = [
            ("logs.command_segment_mib", command_segment_mib),
            ("logs.event_segment_mib", event_segment_mib),
        ];
        for (key, mib) in segments {
            let is_valid = mib.is_power_of_two() && SEGMENT_MIB.contains(&mib);
            source.rule(
                is_valid,
                key,
                mib,
                format_args!("must be a power of two in {SEGMENT_MIB:?}"),
            )?;
        }
        let durability = match durability.as_str() {
            "memory" => Durability::Memory,
            "disk" => Durability::Disk,
            other => {
                let rule = "must be \"memory\" or \"disk\"";
                return Err(source.broken("logs.durability", quoted(other), rule));
            }
        };
        let key = "logs.refuse_orders_percent";
        in_range(source, key, refuse_orders_percent, &PERCENT)?;
        let key = "logs.hand_over_percent";
        in_range(source, key, hand_over_percent, &(refuse_orders_percent..=*PERCENT.end()))?;
        in_range(source, "logs.hot_limit_mib", self.hot_limit_mib, &HOT_MIB)?;
        let hot = HotPlace {
            directory: non_empty_path(source, "logs.hot_directory", self.hot_directory)?,
            limit_bytes: (self.hot_limit_mib << 20) / 2,
        };
        Ok(Logs {
            directory: non_empty_path(source, "logs.directory", directory)?,
            command_segment_bytes: command_segment_mib << 20,
            event_segment_bytes: event_segment_mib << 20,
            durability,
            hot,
            refuse_orders_percent,
            hand_over_percent,
        })
    }
}
