//! Chooses the election timeout of a drill: the node's default, unless this host stalls so long
//! that nodes would take a healthy leader for dead.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fmt, thread};

use rialto_console::eprintln;

/// The default of `cluster.election_ms`.
const DEFAULT_MS: u32 = 100;
/// Range of the timeouts for a host that stalls, and the step between them.
const SLOW_MIN_MS: u32 = 250;
const SLOW_MAX_MS: u32 = 2_000;
const STEP_MS: u32 = 50;
/// A timeout is at least this many of the longest stalls.
const MARGIN: u32 = 4;
const PROBE: Duration = Duration::from_secs(1);

/// The value of `--election-ms`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Election {
    /// Chosen by a measurement of the host.
    Auto,
    /// Milliseconds.
    Fixed(u32),
}

impl Election {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        match text.parse() {
            Ok(ms @ 60..=10_000) => Ok(Self::Fixed(ms)),
            _ if text == "auto" => Ok(Self::Auto),
            _ => Err("must be auto, or in 60..=10000"),
        }
    }

    /// The timeout in milliseconds, for nodes whose control files are in `dir`.
    pub(super) fn ms(self, dir: &Path) -> io::Result<u32> {
        if let Self::Fixed(ms) = self {
            return Ok(ms);
        }
        let stall = longest_stall(dir)?;
        let ms = timeout_for(stall);
        let which = if ms == DEFAULT_MS { "the" } else { "longer than the" };
        eprintln!(
            "drill: this host stalled for up to {} ms; the election timeout is {ms} ms, {which} \
             node's default",
            stall.as_millis()
        );
        Ok(ms)
    }
}

impl fmt::Display for Election {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Fixed(ms) => ms.fmt(f),
        }
    }
}

/// The longest time that a thread took to sleep a millisecond and sync a file, as a voter does.
fn longest_stall(dir: &Path) -> io::Result<Duration> {
    let mut file = File::create(dir.join("probe"))?;
    let started = Instant::now();
    let mut longest = Duration::ZERO;
    while started.elapsed() < PROBE {
        let since = Instant::now();
        thread::sleep(Duration::from_millis(1));
        file.write_all(b".")?;
        file.sync_data()?;
        longest = longest.max(since.elapsed());
    }
    Ok(longest)
}

fn timeout_for(stall: Duration) -> u32 {
    let needed = u32::try_from((stall * MARGIN).as_millis()).unwrap_or(u32::MAX);
    if needed <= DEFAULT_MS {
        return DEFAULT_MS;
    }
    needed.clamp(SLOW_MIN_MS, SLOW_MAX_MS).next_multiple_of(STEP_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quiet_host_gets_the_default_that_the_reference_states() {
        let timeouts = [1, 25, 26, 110, 60_000].map(|ms| timeout_for(Duration::from_millis(ms)));
        assert_eq!(timeouts, [DEFAULT_MS, DEFAULT_MS, 250, 450, 2_000]);
        let reference = include_str!("../../../../docs/reference/configuration.md");
        let row = reference.lines().find(|row| row.starts_with("| `election_ms` |")).unwrap();
        assert_eq!(row.split(" | ").nth(2), Some(&*DEFAULT_MS.to_string()));
    }
}
