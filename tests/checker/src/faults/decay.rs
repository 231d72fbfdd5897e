//! Stored bytes of a running host go bad. It must get them back without a command, and neither a
//! client nor a backup may get the wrong ones.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use rialto_event_store::Reader;
use rialto_event_store::manifest::{sessions, verify_copy};
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::Packet;
use rialto_runtime::sys::log_memory::segment_path;

use crate::Failure;
use crate::clients::ouch;
use crate::hosts::{Hosts, output};
use crate::market::REPLAYER;
use crate::run::Run;

const BLOCK_BYTES: u64 = 4_096;
/// A host repairs one day of its archive this often. Then it takes its disk for failing.
const DECAYS_OF_DAY_MAX: u32 = 3;

impl Run {
    /// Flips a bit or zeroes a block, in a log or in the archive.
    pub(super) fn decay(&mut self, is_block: bool) -> Result<(), Failure> {
        let (host, site) = (self.victim()?, self.shared.site.clone());
        let mut days = sessions(&site.data(host).join("archive"))?;
        days.retain(|(_, day)| self.decays.get(day).is_none_or(|count| *count < DECAYS_OF_DAY_MAX));
        let place = self.random.pick(&["commands", "commands", "events", "events", "archive"]);
        let day = days.get(self.random.index(days.len().max(1))).filter(|_| place == "archive");
        let (path, used) = if let Some((_, day)) = day {
            *self.decays.entry(day.clone()).or_default() += 1;
            self.await_copies()?;
            let files = verify_copy(day)?.files;
            let file = &files[self.random.index(files.len())];
            (day.join(&file.name), 0..file.bytes)
        } else {
            self.old_frames(host, if place == "commands" { place } else { "events" })?
        };
        let before = (self.replay().ok(), site.counter(host, "replica.incarnation"));
        // One in four is found by the next start.
        let restarts = self.random.index(4) == 0;
        if restarts {
            self.venue.hosts.stop(host, "KILL")?;
        }
        let at = used.start + self.random.index(usize::try_from(used.end - used.start)?) as u64;
        let block = at - at % BLOCK_BYTES;
        let range = if is_block { block..used.end.min(block + BLOCK_BYTES) } else { at..at + 1 };
        eprintln!("    bytes {range:?} of {}; restarts: {restarts}", path.display());
        let read = || {
            let mut bytes = vec![0; usize::try_from(range.end - range.start).ok()?];
            File::open(&path).ok()?.read_exact_at(&mut bytes, range.start).ok().map(|()| bytes)
        };
        // Retention may take the segment at any time.
        let sound = read().unwrap_or_default();
        let bit = 1 << self.random.index(8);
        let bad: Vec<_> = sound.iter().map(|byte| if is_block { 0 } else { byte ^ bit }).collect();
        if let Ok(file) = File::options().write(true).open(&path) {
            file.write_all_at(&bad, range.start)?;
        }
        if restarts {
            self.venue.hosts.start(host)?;
        }
        if let (Some((day, before)), Ok((now, after))) = (before.0, self.replay())
            && day == now
            && before.iter().zip(&after).any(|(before, after)| before != after)
        {
            return Err("a replay has changed".into());
        }
        let _none_yet = fs::remove_dir_all(site.directory.join("decay"));
        let _none_yet = fs::remove_file(site.directory.join("decay.keys"));
        if !restarts && site.rialto(host, "backup decay").is_ok() {
            site.rialto(host, "backup decay --verify")?;
        }
        self.venue.wait("the bytes are back", |_| match day {
            Some((_, day)) => verify_copy(day).is_ok(),
            None => read().is_none_or(|bytes| bytes == sound),
        })?;
        self.venue.await_whole()?;
        let has_kept = site.counter(host, "replica.incarnation") == before.1;
        has_kept.then_some(()).ok_or_else(|| "the damage has cost the host its vote".into())
    }

    /// A segment of a log, and its bytes that are a second old: newer ones come from no disk.
    fn old_frames(&mut self, host: u32, log: &str) -> Result<(PathBuf, Range<u64>), Failure> {
        let mut log = Reader::open(&self.shared.site.logs(host).join(log))?;
        let (size, end) = (log.segment_bytes(), log.in_files().0);
        self.venue.pass(1_000)?;
        let numbers: Vec<_> = (log.beginning().end.0 / size..end.div_ceil(size)).collect();
        let (number, mut used) = (self.random.pick(&numbers), 1);
        let _retired = log.seek(rialto_protocol::types::Position(number * size));
        while let Ok(Some(frame)) = log.next_frame()
            && frame.end().0 <= end.min((number + 1) * size)
        {
            used = frame.end().0.saturating_sub(number * size).max(1);
        }
        Ok((segment_path(&log.directory(), number), 0..used))
    }

    /// The day, and the messages that a drop copy gets of it within a moment.
    fn replay(&self) -> Result<(SessionId, Vec<Vec<u8>>), Failure> {
        let secret = self.shared.secret(REPLAYER);
        let (mut session, day) = ouch::log_in(REPLAYER, &secret, SessionId::BLANK, 1)?;
        let (began, mut messages) = (std::time::Instant::now(), Vec::new());
        while let Some(left) = Duration::from_millis(200).checked_sub(began.elapsed())
            && let Ok(Some(Packet::SequencedData(message))) = session.receive(left)
        {
            messages.push(message.to_vec());
        }
        Ok((day, messages))
    }

    /// Only while the leader and its quorum stay up: nobody else knows what the host has promised.
    pub(super) fn restore_old_image(&mut self) -> Result<(), Failure> {
        let ((_, [host, _]), site) = (self.roles()?, self.shared.site.clone());
        let (root, image) = (site.root(host).join("."), site.directory.join("image/."));
        let processes = self.venue.hosts.processes(host);
        Hosts::signal(&processes, "STOP");
        fs::create_dir(site.directory.join("image"))?;
        output(Command::new("cp").arg("-a").args([&root, &image]))?;
        Hosts::signal(&processes, "CONT");
        if self.random.index(2) == 0 {
            self.venue.hosts.stop(host, "KILL")?;
            self.venue.hosts.adopt(host, site.spawn(host, "run --new-incarnation")?);
        }
        self.venue.pass(2_000)?;
        self.venue.await_whole()?;
        let known = site.counter(host, "replica.incarnation");
        self.venue.hosts.stop(host, "KILL")?;
        self.replace(host)?;
        output(Command::new("cp").arg("-a").args([&image, &root]))?;
        fs::remove_dir_all(site.directory.join("image"))?;
        self.venue.hosts.start(host)?;
        self.venue
            .wait("it has a new incarnation", |_| site.counter(host, "replica.incarnation") > known)
    }
}
