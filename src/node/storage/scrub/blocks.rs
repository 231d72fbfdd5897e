//! Fetches blocks of other hosts' logs, through whichever thread has the transport.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use rialto_consensus::{IMAGE_PART_BYTES_MAX, LogBlock};
use rialto_event_store::{LogKind, Reader};
use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::sectors;
use rialto_runtime::sys::log_memory::segment_path;

use super::sound_parts::SoundParts;

const BLOCK_BYTES: u64 = IMAGE_PART_BYTES_MAX as u64;
const TIMEOUT: Duration = Duration::from_millis(300);
const ATTEMPTS: usize = 4;

/// The end of the thread that repairs.
#[derive(Debug)]
pub(crate) struct BlockClient {
    requests: SyncSender<(u32, LogBlock)>,
    answers: Receiver<(LogBlock, Vec<u8>)>,
    pub(super) sound: SoundParts,
}

/// The end of the thread with the transport, which never waits.
#[derive(Debug)]
pub(crate) struct BlockRelay {
    requests: Receiver<(u32, LogBlock)>,
    answers: SyncSender<(LogBlock, Vec<u8>)>,
    pub(crate) sound: SoundParts,
}

pub(crate) fn block_channel() -> (BlockClient, BlockRelay) {
    let requests = sync_channel(1);
    let answers = sync_channel(ATTEMPTS);
    let sound = SoundParts::default();
    (
        BlockClient { requests: requests.0, answers: answers.1, sound: sound.clone() },
        BlockRelay { requests: requests.1, answers: answers.0, sound },
    )
}

/// The committed bytes of a block of this host's `log`.
pub(crate) fn read_block(log: &Reader, block: LogBlock) -> Option<Vec<u8>> {
    read_with(|number| log.open_segment_file(number), log.segment_bytes(), log.committed(), block)
}

/// The bytes before `end` of a block of the stopped log in `directory`, whose segments have this
/// `size`.
pub(super) fn read_stored_block(
    directory: &Path,
    size: u64,
    end: Position,
    block: LogBlock,
) -> Option<Vec<u8>> {
    read_with(|number| File::open(segment_path(directory, number)), size, end, block)
}

fn read_with(
    open_segment: impl FnOnce(u64) -> io::Result<File>,
    size: u64,
    end: Position,
    block: LogBlock,
) -> Option<Vec<u8>> {
    let start = block.number.checked_mul(BLOCK_BYTES)?;
    let length = end.0.checked_sub(start)?.min(BLOCK_BYTES);
    let mut bytes = vec![0; usize::try_from(length).ok()?];
    let file = open_segment(start / size).ok()?;
    sectors::read_exact_at(&file, &mut bytes, start % size).ok().map(|()| bytes)
}

impl BlockRelay {
    pub(crate) fn wanted(&self) -> Option<(u32, LogBlock)> {
        self.requests.try_recv().ok()
    }

    pub(crate) fn answer(&self, block: LogBlock, bytes: &[u8]) {
        let _asked_again = self.answers.try_send((block, bytes.to_vec()));
    }
}

impl BlockClient {
    /// A log of `host`, from a position on.
    pub(super) fn log_of(&self, host: u32, kind: LogKind, from: Position) -> impl Read {
        let log = RemoteLog { client: self, host, kind, at: from.0 };
        io::BufReader::with_capacity(IMAGE_PART_BYTES_MAX, log)
    }

    fn fetch(&self, host: u32, block: LogBlock) -> Option<Vec<u8>> {
        self.answers.try_iter().for_each(drop);
        (0..ATTEMPTS).find_map(|_| {
            let _one_is_waiting = self.requests.try_send((host, block));
            let mut answers = std::iter::from_fn(|| self.answers.recv_timeout(TIMEOUT).ok());
            answers.find(|answer| answer.0 == block).map(|answer| answer.1)
        })
    }
}

struct RemoteLog<'a> {
    client: &'a BlockClient,
    host: u32,
    kind: LogKind,
    at: u64,
}

impl Read for RemoteLog<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let block = LogBlock { kind: self.kind, number: self.at / BLOCK_BYTES };
        let bytes = self.client.fetch(self.host, block).ok_or(ErrorKind::TimedOut)?;
        let skipped = usize::try_from(self.at % BLOCK_BYTES).map_err(io::Error::other)?;
        let count = bytes.get(skipped..).unwrap_or_default().read(to)?;
        self.at += count as u64;
        Ok(count)
    }
}
