//! Copies of old frames, for hosts that catch up. A thread reads them, so that the thread of
//! consensus neither waits for the disk nor maps old segments.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use rialto_event_store::{IndexedWriter, Reader, StoreError};
use rialto_protocol::types::{FrameHeader, Line, Nanos, Position};
use rialto_runtime::agent::Worker;

/// This many of the last committed frames are taken to be in memory. They have 48 MiB at most, so
/// with segments of the default size they are hot.
const RECENT_FRAMES: u64 = 4_096;
/// Frames of a chunk, which has 3 MiB at most. Chunk `n` begins at the index `n * CHUNK_FRAMES`.
pub(crate) const CHUNK_FRAMES: u64 = 256;
/// Chunks that are read beyond the wanted one: more frames than Raft has in flight.
const CHUNKS_AHEAD: u64 = 16;
/// Enough for two hosts. The oldest chunk gives way.
const CHUNKS_MAX: usize = 80;
/// All chunks are dropped if none is wanted for this long.
const IDLE: Nanos = Nanos::from_secs(5);
/// A damaged chunk is read again and again, until it is repaired or no longer wanted.
const DAMAGE_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct ReadAhead {
    requests: RefCell<Requests>,
    /// The chunks that were read, newest first.
    chunks: VecDeque<Chunk>,
    /// Whether an old frame was wanted since the last call of [`ReadAhead::collect`].
    is_wanted: Cell<bool>,
    wanted_at: Nanos,
}

/// The thread, and the numbers of the chunks that it has yet to return.
#[derive(Debug)]
struct Requests {
    worker: Worker<Chunk>,
    pending: Vec<u64>,
}

#[derive(Debug, Default)]
struct Chunk {
    number: u64,
    /// The index and the start of a frame that is not after the first one.
    mark: (u64, Position),
    /// Each with the offset of its payload in `lines`. Retired frames are missing.
    headers: Vec<(FrameHeader, usize)>,
    lines: Vec<Line>,
    is_damaged: bool,
}

impl ReadAhead {
    pub(crate) fn start(mut log: Reader) -> io::Result<Self> {
        // After a restart the nearest mark may be the start of a segment.
        let mut ends = VecDeque::new();
        let worker = Worker::start("read_ahead", move |chunk: &mut Chunk| {
            let first = chunk.number * CHUNK_FRAMES;
            let known = ends.iter().copied().filter(|(index, _)| *index <= first);
            match chunk.read(&mut log, known.fold(chunk.mark, Ord::max).1) {
                Ok(()) => {
                    ends.truncate(CHUNKS_MAX);
                    ends.push_front((first + CHUNK_FRAMES, log.position()));
                }
                Err(StoreError::Retired { .. }) => {}
                Err(_) => {
                    chunk.is_damaged = true;
                    std::thread::sleep(DAMAGE_PAUSE);
                }
            }
            log.release_segments();
        })?;
        Ok(Self {
            requests: RefCell::new(Requests { worker, pending: Vec::new() }),
            chunks: VecDeque::new(),
            is_wanted: Cell::new(false),
            wanted_at: Nanos::ZERO,
        })
    }

    /// Whether these frames of `log` are recent or copied. Starts to read the others, and some
    /// frames after them.
    pub(crate) fn want(
        &self,
        frames: RangeInclusive<u64>,
        log: &IndexedWriter,
        committed: u64,
    ) -> bool {
        let first = frames.start() / CHUNK_FRAMES;
        let last = frames.end() / CHUNK_FRAMES;
        let recent = committed.saturating_sub(RECENT_FRAMES) / CHUNK_FRAMES;
        let mut has_all = true;
        for number in first..recent.min(last + 1 + CHUNKS_AHEAD) {
            self.is_wanted.set(true);
            if self.chunk(number).is_some() {
                continue;
            }
            let index = (number * CHUNK_FRAMES).max(log.beginning().index + 1);
            let is_kept = index / CHUNK_FRAMES == number;
            let Some(mark) = log.mark_before(index).filter(|_| is_kept) else { continue };
            has_all &= number > last;
            let Requests { worker, pending } = &mut *self.requests.borrow_mut();
            if !pending.contains(&number) && pending.len() < CHUNKS_MAX / 2 {
                pending.push(number);
                worker.give(Chunk { number, mark, ..Chunk::default() });
            }
        }
        has_all
    }

    /// Takes the chunks that the thread has read.
    #[inline]
    pub(crate) fn collect(&mut self, now: Nanos) {
        let Requests { worker, pending } = self.requests.get_mut();
        while !pending.is_empty()
            && let Some(chunk) = worker.take()
        {
            pending.retain(|number| *number != chunk.number);
            if !chunk.is_damaged {
                self.chunks.truncate(CHUNKS_MAX - 1);
                self.chunks.push_front(chunk);
            }
        }
        if self.is_wanted.take() {
            self.wanted_at = now;
        } else if now.since(self.wanted_at) > IDLE {
            self.chunks.pop_back();
        }
    }

    /// The copy of a frame.
    #[inline]
    pub(crate) fn frame(&self, index: u64, committed: u64) -> Option<(&FrameHeader, &[Line])> {
        if index >= committed.saturating_sub(RECENT_FRAMES) {
            return None;
        }
        let Chunk { headers, lines, .. } = self.chunk(index / CHUNK_FRAMES)?;
        let (header, at) = &headers[headers.binary_search_by_key(&index, |it| it.0.index).ok()?];
        Some((header, &lines[*at..][..header.payload_bytes as usize / size_of::<Line>()]))
    }

    fn chunk(&self, number: u64) -> Option<&Chunk> {
        self.chunks.iter().find(|chunk| chunk.number == number)
    }
}

impl Chunk {
    fn read(&mut self, log: &mut Reader, from: Position) -> Result<(), StoreError> {
        log.seek(from)?;
        let number = self.number;
        while let Some(frame) = log.next_frame_if(|it| it.header.index / CHUNK_FRAMES <= number)? {
            if frame.header.index / CHUNK_FRAMES == number {
                self.headers.push((*frame.header, self.lines.len()));
                self.lines.extend_from_slice(frame.payload);
            }
        }
        Ok(())
    }
}
