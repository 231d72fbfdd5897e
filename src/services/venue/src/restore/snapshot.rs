//! `rialto restore --snapshot`: applies the archived commands, and stores a snapshot at the
//! beginning of the logs. From there a start derives the events that a power cut has destroyed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use rialto_config::Config;
use rialto_console::println;
use rialto_control_plane::files::{about, become_node_user};
use rialto_engine::Engine;
use rialto_event_store::manifest::{Summary, sessions};
use rialto_event_store::{
    ControlFile, Frame, FrameStream, LogWalk, Reader, SnapshotMark, Snapshots, WalkStart,
    beginning_of,
};
use rialto_node::{OnLoss, Progress, recover_log};
use rialto_protocol::types::command::VenueLimits;
use rialto_protocol::types::{FrameChain, FrameHeader, Line, Record as _};
use rialto_restart::{Nowhere, index_seed, lacks_beginning};

use crate::Failure;

pub(super) fn run(config: &Config) -> Result<(), Failure> {
    become_node_user(config);
    recover_log(config, OnLoss::Refuse)?;
    let _keeps_the_node_out = ControlFile::open(&config.control().directory.join("control"))?;
    let mut commands = Reader::open(&config.logs().commands())?;
    if !lacks_beginning(&commands) {
        println!("The command log has its beginning, so the node starts without a snapshot.");
        return Ok(());
    }
    let first = commands.beginning();
    let events = beginning_of(&config.logs().events())?;
    let chain = FrameChain::empty(first.segment_bytes);
    let mut replay = Replay { chain, engine: None, waiting: Vec::new() };
    let mut progress = Progress::new("applying archived commands");
    for path in archived_commands(config, first.next_sequence)? {
        let file = File::open(&path).and_then(zstd::Decoder::new);
        let bytes = BufReader::new(file.map_err(|error| about(&path, &error))?);
        let mut walk = LogWalk::over(&path, FrameStream::new(&path, bytes), WalkStart::BEGINNING);
        while let Some(frame) = walk.next_frame()?.filter(|it| it.header.start < first.end) {
            replay.apply(&frame)?;
            progress.at(frame.end(), first.end);
        }
    }
    drop(progress);
    // Both logs must have the snapshot's last frame, which proves that it is theirs.
    while let Some(frame) = commands.next_frame()? {
        replay.apply(&frame)?;
        if let Some(engine) = replay.engine.as_ref().filter(|it| it.chain().end > events.end) {
            let state = (engine.chain(), engine.state_hash());
            let mark = SnapshotMark::behind(&frame, first.segment_bytes, state);
            let snapshots = Snapshots::new(&config.snapshots().directory);
            println!("Wrote {}.", snapshots.add(&mark, &engine.snapshot())?.display());
            println!("Start the node: it derives the later events again. The trades stay.");
            return Ok(());
        }
    }
    Err("the committed commands end before the event log begins: restore a backup".into())
}

/// The files with the commands before `sequence`, in order, from the archive or else its copies.
fn archived_commands(config: &Config, sequence: u64) -> Result<Vec<PathBuf>, Failure> {
    let copies = config.venue().and_then(|venue| Some(venue.kept_days.as_ref()?.1.as_path()));
    let days = copies.into_iter().chain(config.archive()).flat_map(sessions).flatten();
    let days: BTreeMap<_, _> =
        days.map(|(_, day)| (day.file_name().map(PathBuf::from), day)).collect();
    let mut files = Vec::new();
    for day in days.values() {
        let summary = Summary::read(day).map_err(|why| format!("{}: {why}", day.display()))?;
        let names = summary.files.iter().map(|file| &file.name);
        let names = names.filter(|it| it.starts_with("commands-") && it.ends_with(".frames.zst"));
        files.extend(names.map(|name| day.join(name)));
        if summary.commands.last_sequence >= sequence {
            break;
        }
    }
    Ok(files)
}

/// An engine that follows a command log from its first frame on.
struct Replay {
    chain: FrameChain,
    engine: Option<Engine>,
    /// The frames up to the venue's limits, from which the engine is made.
    waiting: Vec<(FrameHeader, Vec<Line>)>,
}

impl Replay {
    fn apply(&mut self, frame: &Frame<'_>) -> Result<(), Failure> {
        // A day's archive begins with the last frame of the day before.
        if frame.header.start < self.chain.end {
            return Ok(());
        }
        let next = self.chain.next_sequence;
        self.chain.follow(frame.header, frame.payload).map_err(|_| {
            format!(
                "neither the archive nor its copies have this log's command {next}: put all days \
                 back, or copy a snapshot from before the damage from a backup or another host"
            )
        })?;
        if self.engine.is_none()
            && let Some(limits) = frame.records().find_map(|it| VenueLimits::view(it.ok()?.lines))
        {
            self.engine = Some(Engine::new(limits, index_seed()?));
        }
        self.waiting.push((*frame.header, frame.payload.to_vec()));
        if let Some(engine) = &mut self.engine {
            for (header, payload) in self.waiting.drain(..) {
                engine.apply(&header, &payload, &mut Nowhere)?;
            }
        }
        Ok(())
    }
}
