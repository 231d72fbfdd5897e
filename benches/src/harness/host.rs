//! Describes the machine that a bench runs on, and how much other load disturbs it. Results of
//! different machines cannot be compared. On a busy machine, only results of the same run can be
//! compared.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use procfs::{CpuInfo, Current as _, LoadAverage, Meminfo, ProcError};
use rialto::agent::pin;
use rialto::cli::bench::BUILD;
use serde::Serialize;

use super::figures::Figures;
use super::floors;
use crate::error::BenchError;

/// The machine and the program.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Host {
    /// Equal for runs on the same machine with the same kernel.
    fingerprint: String,
    cpu: String,
    cores: usize,
    /// Whether this is a virtual machine. Its host can interrupt it, which distorts the results.
    hypervisor: bool,
    /// The cores that the scheduler leaves alone, as a list such as `2-5`.
    isolated_cores: String,
    memory_mib: u64,
    kernel: String,
    dpdk: Option<String>,
    rialto: &'static str,
    /// The kind of build, as `--version` names it.
    build: &'static str,
    /// The load average of the last minute.
    load: String,
    /// The source of the timestamps: always the measuring program, because no device here takes
    /// any.
    stamps: &'static str,
    jitter: Vec<Jitter>,
    /// Whether other work took so much time that high percentiles say little.
    noisy: bool,
    floors: Figures,
}

/// How often a core was taken from a thread that only reads the clock.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Jitter {
    core: usize,
    window_ms: u64,
    /// The longest time between two readings.
    longest_us: u64,
    /// Number of times that more than [`GAP_MIN`] passed between two readings.
    gaps: u64,
    /// The share of the window that was lost in these gaps, in millionths.
    lost_ppm: u64,
}

const WINDOW: Duration = Duration::from_millis(500);
/// Two readings without an interruption are about 30 ns apart; an interrupt takes a microsecond or
/// more.
const GAP_MIN: Duration = Duration::from_micros(1);
/// A host is noisy if a core loses more than a hundredth of its time, or this long at once. The
/// timer of an idle kernel takes less than a thousandth, and some microseconds at once.
const LOST_PPM_MAX: u64 = 10_000;
const GAP_MAX_US: u64 = 1_000;

impl Host {
    /// Reads the properties of the machine, and measures the jitter of `cores` and the floors.
    pub(crate) fn probe(cores: &[usize]) -> Result<Self, BenchError> {
        let cpus = CpuInfo::current()?;
        let isolated = fs::read_to_string("/sys/devices/system/cpu/isolated").unwrap_or_default();
        let jitter: Vec<_> = cores.iter().map(|&core| jitter(core)).collect::<Result<_, _>>()?;
        let mut host = Self {
            fingerprint: String::new(),
            cpu: cpus.model_name(0).unwrap_or_default().to_owned(),
            cores: thread::available_parallelism().map_or(1, usize::from),
            hypervisor: cpus.flags(0).is_some_and(|flags| flags.contains(&"hypervisor")),
            isolated_cores: isolated.trim().to_owned(),
            memory_mib: Meminfo::current()?.mem_total >> 20,
            kernel: kernel_release(),
            dpdk: cfg_select! {
                feature = "dpdk" => Some(rialto::sys::dpdk::version()),
                _ => None,
            },
            rialto: BUILD,
            build: rialto_console::version::build_kind(),
            load: load()?,
            stamps: "software",
            noisy: jitter.iter().any(Jitter::is_noisy),
            jitter,
            floors: floors::measure()?,
        };
        let Self { cpu, cores, hypervisor, memory_mib, kernel, .. } = &host;
        let machine = format!("{cpu} {cores} {hypervisor} {memory_mib} {kernel}");
        host.fingerprint = format!("{:016x}", fingerprint(machine.as_bytes()));
        Ok(host)
    }

    /// Formats it as lines of text.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.line()];
        lines.extend(self.jitter.iter().map(Jitter::line));
        let floors = self.floors.iter().map(|(name, floor)| format!("{name} {}", floor.value));
        lines.push(format!("floors: {}", floors.collect::<Vec<_>>().join(", ")));
        lines.extend(self.warning().map(str::to_owned));
        lines
    }

    /// A warning if other work took much time of the cores.
    pub(crate) fn warning(&self) -> Option<&'static str> {
        self.noisy.then_some(NOISY)
    }

    /// Formats the machine as a line of text.
    pub(crate) fn line(&self) -> String {
        let Self { cpu, cores, kernel, load, stamps, .. } = self;
        let virtual_machine = if self.hypervisor { ", virtual" } else { "" };
        format!(
            "{cpu}, {cores} cores{virtual_machine}, Linux {kernel}, load {load}; {stamps} \
             timestamps"
        )
    }
}

/// The warning for people.
const NOISY: &str = "noisy host: other work takes the cores, so only medians and ratios of this \
                     run are reliable";

impl Jitter {
    const fn is_noisy(&self) -> bool {
        self.lost_ppm > LOST_PPM_MAX || self.longest_us > GAP_MAX_US
    }

    /// Formats it as a line of text.
    fn line(&self) -> String {
        let Self { core, window_ms, longest_us, gaps, lost_ppm } = self;
        format!(
            "core {core}: in {window_ms} ms, {gaps} gaps over 1 us, the longest {longest_us} us, \
             {lost_ppm} ppm of the time lost"
        )
    }
}

/// The load average of the last minute.
pub(crate) fn load() -> Result<String, ProcError> {
    Ok(format!("{:.2}", LoadAverage::current()?.one))
}

fn kernel_release() -> String {
    fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_owned()
}

/// The hash FNV-1a, which is the same in every version of this program.
fn fingerprint(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xCBF2_9CE4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3)
    })
}

/// Measures the jitter of `core` by reading the clock repeatedly.
fn jitter(core: usize) -> Result<Jitter, BenchError> {
    let watch = thread::spawn(move || {
        if !pin(core) {
            return Err(BenchError::Core { core });
        }
        let mut longest = Duration::ZERO;
        let mut lost = Duration::ZERO;
        let mut gaps = 0;
        let start = Instant::now();
        let mut seen = start;
        while seen - start < WINDOW {
            let now = Instant::now();
            let gap = now - seen;
            if gap > GAP_MIN {
                (gaps, lost) = (gaps + 1, lost + gap);
                longest = longest.max(gap);
            }
            seen = now;
        }
        let micros = |span: Duration| u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
        Ok(Jitter {
            core,
            window_ms: micros(WINDOW) / 1_000,
            longest_us: micros(longest),
            gaps,
            lost_ppm: micros(lost) * 1_000_000 / micros(WINDOW),
        })
    });
    watch.join().expect("reading the clock does not panic")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_those_that_fnv_publishes() {
        assert_eq!(fingerprint(b""), 0xCBF2_9CE4_8422_2325);
        assert_eq!(fingerprint(b"a"), 0xAF63_DC4C_8601_EC8C);
    }

    #[test]
    fn a_host_is_noisy_if_a_core_is_taken_away_for_long() {
        let quiet = Jitter { core: 0, window_ms: 500, longest_us: 80, gaps: 125, lost_ppm: 700 };
        assert!(!quiet.is_noisy());
        assert!(Jitter { longest_us: 4_000, ..quiet.clone() }.is_noisy());
        assert!(Jitter { lost_ppm: 30_000, ..quiet }.is_noisy());
    }

    #[test]
    fn the_error_names_a_missing_core() {
        let error = jitter(100_000).unwrap_err();
        assert!(error.to_string().contains("core 100000 is not available"), "{error}");
        let here = core_affinity::get_core_ids().unwrap()[0].id;
        assert_eq!(jitter(here).unwrap().window_ms, 500);
    }
}
