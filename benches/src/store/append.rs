//! Measures appends as the sequencer makes them: it seals a frame, writes it and commits it.

use std::path::Path;

use rialto::event_store::{LogKind, Options, StoreError, Writer};
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::{Cause, FrameChain, FrameHeader, FrameKind, Line, Nanos};
use rialto_workloads::{Frames, Log, Workload};

use super::{Args, FEW, Timed, on_core};
use crate::error::BenchError;

/// Number of commands in a round. Even if each has its own frame header, they fit into one segment.
const COMMANDS: usize = 1_000_000;
/// The size of the one segment of a round, which is made before the clock starts, and its least
/// size for fewer commands: making it takes longer than to fill it.
const SEGMENT_BYTES: u64 = 256 << 20;
const SEGMENT_BYTES_LEAST: u64 = 16 << 20;
/// Number of different commands, which are appended repeatedly. They stay in the cache, as in a
/// node, where they come from a ring.
const POOL: usize = 4_096;

/// Appends frames of `batch` commands to a log in memory, in several rounds.
pub(super) fn measure(directory: &Path, batch: usize, args: &Args) -> Result<Timed, BenchError> {
    let frames = COMMANDS / args.shorten as usize / batch;
    let pool = pool(batch);
    let segment_bytes = (SEGMENT_BYTES / u64::from(args.shorten)).next_power_of_two();
    let segment_bytes = segment_bytes.max(SEGMENT_BYTES_LEAST);
    let mut timed = Timed::default();
    for _ in 0..args.rounds {
        let directory = directory.join("append");
        let options = Options::new(LogKind::Commands, segment_bytes);
        let (mut writer, _) = Writer::open(&directory, options)?;
        let mut chain = *writer.chain();
        let time = on_core(args.cores.writer, || {
            let start = thread_cpu_time();
            for (header, payload) in pool.iter().cycle().take(frames) {
                append(&mut writer, &mut chain, header.count, payload)?;
                writer.commit(chain.end);
            }
            Ok(thread_cpu_time().since(start).0)
        });
        timed.rounds_ns.push(time?);
        (timed.commands, timed.bytes) = (chain.next_sequence - 1, chain.end.0);
        drop(writer);
        std::fs::remove_dir_all(&directory).map_err(BenchError::file(&directory))?;
    }
    Ok(timed)
}

/// Frames with the workload's mix of commands.
pub(crate) fn pool(batch: usize) -> Frames {
    Log::new(&Workload::mixed(0xA, 100, 30, POOL), FEW, batch).timed
}

/// Seals a frame and appends it.
pub(super) fn append(
    writer: &mut Writer,
    chain: &mut FrameChain,
    count: u16,
    payload: &[Line],
) -> Result<FrameHeader, StoreError> {
    let time = chain.time.after(Nanos(1));
    let cause = Cause { index: chain.index + 1, term: 1, time };
    let header = chain.seal(FrameKind::Normal, cause, count, payload);
    writer.append(&header, payload)?;
    Ok(header)
}
