//! Fetches the days of the archive that this host lacks or has damaged, and serves its own.
//!
//! A day is copied into a hidden folder. It gets its name only after it was checked against this
//! host's log and `rialto archive verify` has read all of it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rialto_config::venue::Program;
use rialto_control_plane::files::write_private;
use rialto_control_plane::membership::hosts::Hosts;
use rialto_control_plane::programs::ARCHIVE;
use rialto_day_archive::eod::next_session;
use rialto_event_store::manifest::{CLOSING, MANIFEST, Part, Sealed, Summary, newest_first};
use rialto_event_store::{Cursor, Identity, Place, Reader};
use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::file::{
    DirectoryLock, create_directory, free_bytes, sync_directory,
};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::block_in_place;
use tokio::time::sleep;
use tracing::{info, warn};

use super::message::{Service, Stream, answer, receive, send};
use super::outbound::dial;
use super::{Link, within};
use crate::days::scrub::DAMAGED;

/// The interval at which the other hosts are asked for their days.
const ROUND: Duration = Duration::from_secs(3);
/// A host's copy that was refused is not fetched again for this long.
const REFUSED_FOR: Duration = Duration::from_mins(10);
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The folder of the archive in which a day is assembled.
const STAGING: &str = ".fetching";
const LIST_BYTES_MAX: u32 = 4 << 20;
const MANIFEST_BYTES_MAX: u64 = 16 << 20;
const CHUNK_BYTES: usize = 64 << 10;

/// A question about a host's archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Query {
    /// Answered by [`Days`].
    Days,
    /// Answered by the size of the file, and its bytes.
    File { day: Name, file: Name },
}

#[derive(Debug, Serialize, Deserialize)]
struct Days {
    identity: Option<Identity>,
    names: BTreeSet<Name>,
}

/// The name of a day or of one of its files. It cannot lead out of the archive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Name(String);

impl TryFrom<String> for Name {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        let is_plain =
            name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        let is_valid = is_plain && (1..=100).contains(&name.len()) && !name.starts_with('.');
        if is_valid { Ok(Self(name)) } else { Err("a name in the archive is invalid") }
    }
}

fn own_days(link: &Link) -> io::Result<Days> {
    let mut names = BTreeSet::new();
    if link.venue.archive.exists() {
        for entry in fs::read_dir(&link.venue.archive)? {
            let entry = entry?;
            let name = entry.file_name().into_string().ok().and_then(|name| name.try_into().ok());
            names.extend(name.filter(|_| entry.path().join(MANIFEST).exists()));
        }
    }
    Ok(Days { identity: Identity::read(&link.config.logs().directory)?, names })
}

pub(super) async fn answer_query(
    link: &Link,
    query: &Query,
    caller: &mut Stream,
) -> io::Result<()> {
    let Query::File { day, file } = query else {
        let days = answer(caller, block_in_place(|| own_days(link))).await?;
        return send(caller, &days).await;
    };
    let mut file =
        answer(caller, File::open(link.venue.archive.join(&day.0).join(&file.0))).await?;
    send(caller, &file.metadata()?.len()).await?;
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        match block_in_place(|| file.read(&mut chunk))? {
            0 => return caller.shutdown().await,
            count => within(SILENCE_MAX, caller.write_all(&chunk[..count])).await?,
        }
    }
}

/// Fetches missing days, oldest first, for as long as the link runs.
pub(super) async fn keep_complete(link: Arc<Link>) {
    // When a host's copy of a day is checked next.
    let mut due: BTreeMap<(u32, Name), Instant> = BTreeMap::new();
    loop {
        sleep(ROUND).await;
        let Ok(hosts) = Hosts::current(&link.config) else { continue };
        let others: Vec<_> = hosts.all().filter(|(host, ..)| *host != link.host()).collect();
        for (host, ..) in others {
            // `rialto cluster status` reports a host that does not answer.
            let Ok(missing) = missing_days(&link, host).await else { continue };
            due.retain(|(other, day), _| *other != host || missing.contains(day));
            for day in missing {
                let key = (host, day);
                if due.get(&key).is_some_and(|due| Instant::now() < *due) {
                    continue;
                }
                let day = &key.1;
                let fetched = fetch(&link, host, day).await;
                let _ = block_in_place(|| fs::remove_dir_all(link.venue.archive.join(STAGING)));
                let pause = match fetched {
                    Ok(Fetched::Stored) => {
                        info!(host, day = day.0, "fetched and verified a day of the archive");
                        continue;
                    }
                    Ok(Fetched::TooEarly) => break,
                    Err(error) => {
                        warn!(%error, host, day = day.0, "cannot fetch a day of the archive");
                        if error.kind() == ErrorKind::InvalidData {
                            REFUSED_FOR
                        } else {
                            SILENCE_MAX
                        }
                    }
                };
                due.insert(key, Instant::now() + pause);
            }
        }
    }
}

/// The days that `host` has and this one lacks, if both have the same history.
async fn missing_days(link: &Link, host: u32) -> io::Result<BTreeSet<Name>> {
    let mut stream = dial(link, host, &Service::Archive(Query::Days)).await?;
    let theirs: Days = within(SILENCE_MAX, receive(&mut stream, LIST_BYTES_MAX)).await?;
    let ours = block_in_place(|| own_days(link))?;
    if theirs.identity != ours.identity {
        return Ok(BTreeSet::new());
    }
    let state = link.venue.state(Program::Link);
    block_in_place(|| {
        let mut days = wanted(&state, &ours.names, &theirs.names)?;
        days.extend(theirs.names.into_iter().filter(|day| is_damaged(link, day)));
        Ok(days)
    })
}

fn is_damaged(link: &Link, day: &Name) -> bool {
    link.venue.archive.join(DAMAGED).join(&day.0).exists()
}

/// The days of `theirs` that `ours` lacks, except the oldest ones that an operator has moved out of
/// this archive. To tell those, a file in the directory `state` names the oldest day it ever had.
fn wanted(
    state: &Path,
    ours: &BTreeSet<Name>,
    theirs: &BTreeSet<Name>,
) -> io::Result<BTreeSet<Name>> {
    let path = state.join("oldest-day");
    let mut missing = theirs - ours;
    let had = fs::read_to_string(&path).ok().and_then(|name| Name::try_from(name).ok());
    match (had, ours.first()) {
        (Some(had), Some(has)) if had <= *has => missing.retain(|day| !(&had..has).contains(&day)),
        (_, Some(has)) => write_private(&path, has.0.as_bytes())?,
        // The archive's disk may have been replaced.
        (Some(_), None) => fs::remove_file(&path)?,
        (None, None) => {}
    }
    Ok(missing)
}

enum Fetched {
    Stored,
    /// This host's log has not reached the day's end, or its archiver has earlier days to write.
    TooEarly,
}

fn refused(why: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why.into())
}

fn summary(manifest: &[u8]) -> io::Result<Summary> {
    let summary = Sealed::parse(manifest).and_then(|sealed| sealed.checked(manifest));
    summary.map_err(|why| refused(format!("its manifest is damaged: {why}")))
}

async fn fetch(link: &Link, host: u32, day: &Name) -> io::Result<Fetched> {
    let archive = &link.venue.archive;
    let mut manifest = Vec::new();
    let file = Name(MANIFEST.to_owned());
    download(link, host, (day, file), MANIFEST_BYTES_MAX, &mut manifest).await?;
    let summary = summary(&manifest)?;
    if !block_in_place(|| has_reached(link, day, &summary))? || block_in_place(|| skips(link, day))
    {
        return Ok(Fetched::TooEarly);
    }
    let staged = archive.join(STAGING).join(&day.0);
    let _ = fs::remove_dir_all(&staged);
    create_directory(&staged)?;
    for entry in summary.files {
        let name = Name::try_from(entry.name).map_err(refused)?;
        let mut file = File::create_new(staged.join(&name.0))?;
        // Half of the free space stays, because the logs may be on the same disk.
        download(link, host, (day, name), free_bytes(&staged)? / 2, &mut file).await?;
        block_in_place(|| file.sync_all())?;
    }
    // Whatever today's settings: earlier ones may have removed the days before this one.
    let path = staged.join(CLOSING);
    let name = Name(CLOSING.to_owned());
    let mut file = File::create_new(&path)?;
    match download(link, host, (day, name), free_bytes(&staged)? / 2, &mut file).await {
        Ok(()) => block_in_place(|| file.sync_all())?,
        // The newest date has none yet, nor has a venue that keeps every row.
        Err(error) if error.to_string().contains("(os error 2)") => fs::remove_file(path)?,
        Err(error) => return Err(error),
    }
    block_in_place(|| {
        let mut file = File::create_new(staged.join(MANIFEST))?;
        file.write_all(&manifest)?;
        file.sync_all()?;
        sync_directory(&staged)?;
        verify(&staged)?;
        let _lock = lock(archive)?;
        let own = archive.join(&day.0);
        let replaces = is_damaged(link, day);
        if replaces && own.exists() {
            if rialto_day_archive::verify_closing(&own).is_ok() {
                let _one_has_none = fs::hard_link(own.join(CLOSING), staged.join(CLOSING));
            }
            exchange(&staged, &own)?;
        } else if !own.join(MANIFEST).exists() {
            // Otherwise the archiver has written the day meanwhile.
            fs::rename(&staged, own)?;
        }
        if replaces {
            fs::remove_file(archive.join(DAMAGED).join(&day.0))?;
        }
        sync_directory(archive).map(|()| Fetched::Stored)
    })
}

/// Puts the `staged` day in the place of a damaged one, which leaves with the staging folder. After
/// a crash in between, the day is missing, and is fetched again.
fn exchange(staged: &Path, damaged: &Path) -> io::Result<()> {
    fs::rename(damaged, staged.with_extension("damaged"))?;
    fs::rename(staged, damaged)
}

/// Waits for the archiver. Giving up at once would let later days in first, and leave a gap.
fn lock(archive: &Path) -> io::Result<DirectoryLock> {
    let began = Instant::now();
    while began.elapsed() < SILENCE_MAX {
        if let Some(lock) = DirectoryLock::exclusive(archive)? {
            return Ok(lock);
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Err(io::Error::other("the archiver is writing"))
}

/// Checks that a day belongs to this host's history, and whether its log has reached the end.
fn has_reached(link: &Link, name: &Name, day: &Summary) -> io::Result<bool> {
    let events = &day.events;
    let hash = u64::from_str_radix(&events.hash_after, 16).map_err(|_| refused("no chain hash"))?;
    let end = Cursor { frame: Position(events.sealed_below), sequence: events.last_sequence, hash };
    let log = Reader::open(&link.config.logs().events()).map_err(io::Error::other)?;
    match end.find(&log).map_err(io::Error::other)? {
        Place::Shorter => return Ok(false),
        Place::Diverged => return Err(refused("it is not of this host's log")),
        Place::Found(_) | Place::Retired { .. } => {}
    }
    create_directory(&link.venue.archive)?;
    if has_archived(&link.venue.archive, events, is_damaged(link, name).then_some(name))? {
        return Err(refused("this host has archived its events as another day"));
    }
    Ok(true)
}

/// Whether a day of `archive` other than the `replaced` one has some of these `events`. A day whose
/// manifest is damaged or unreadable does not count: the scrub has it fetched again.
fn has_archived(archive: &Path, events: &Part, replaced: Option<&Name>) -> io::Result<bool> {
    let replaced = replaced.map(|day| archive.join(&day.0).join(MANIFEST));
    let readable = newest_first(archive).map_err(|(_, error)| error)?.flatten();
    let others = readable.filter(|(path, _)| Some(path) != replaced.as_ref());
    Ok(others.flat_map(|(_, manifest)| summary(&manifest)).any(
        |Summary { events: own, .. }| {
            own.first_sequence <= events.last_sequence && events.first_sequence <= own.last_sequence
        },
    ))
}

/// Whether a host that keeps every day would skip some that only its log has. The archiver goes on
/// after the newest day, so it would never write them.
fn skips(link: &Link, day: &Name) -> bool {
    let Link { venue, config, .. } = link;
    venue.kept_days.is_none()
        && venue.runs(Program::Days)
        && next_session(&config.logs().directory, &venue.archive).is_some_and(|next| next < day.0)
}

async fn download(
    link: &Link,
    host: u32,
    (day, file): (&Name, Name),
    bytes_max: u64,
    to: &mut (impl io::Write + Send),
) -> io::Result<()> {
    let mut stream =
        dial(link, host, &Service::Archive(Query::File { day: day.clone(), file })).await?;
    let mut left: u64 = within(SILENCE_MAX, receive(&mut stream, 32)).await?;
    if left > bytes_max {
        return Err(refused(format!("a file has {left} bytes, and there is room for {bytes_max}")));
    }
    let mut stream = stream.take(left);
    let mut chunk = vec![0; CHUNK_BYTES];
    while left > 0 {
        let count = within(SILENCE_MAX, stream.read(&mut chunk)).await?;
        if count == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        block_in_place(|| to.write_all(&chunk[..count]))?;
        left -= count as u64;
    }
    Ok(())
}

/// Runs `rialto archive verify`. In a process of its own it does not slow the relays down.
fn verify(day: &Path) -> io::Result<()> {
    let mut archiver = Command::new(std::env::current_exe()?.with_file_name(ARCHIVE));
    let output = archiver.arg("verify").arg(day).stdin(Stdio::inherit()).output();
    let output = output.map_err(|error| refused(format!("cannot run {ARCHIVE}: {error}")))?;
    let why = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(refused(why.trim())) }
}

#[cfg(test)]
mod tests {
    use std::path::Component;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_oldest_days_stay_away_once_they_were_moved_out() {
        let state = rialto_harness::Scratch::on_disk();
        let days = |days: &str| days.chars().map(|day| Name(day.into())).collect();
        let wanted = |ours| wanted(&state, &days(ours), &days("12345")).unwrap();
        assert_eq!(wanted("4"), days("1235"));
        assert_eq!(wanted("14"), days("235"));
        assert_eq!(wanted("35"), days("4"));
        assert_eq!(wanted(""), days("12345"));
        assert_eq!(wanted("5"), days("1234"));
    }

    #[test]
    fn an_unreadable_manifest_does_not_keep_a_day_from_being_fetched() {
        let archive = rialto_harness::Scratch::on_disk();
        let manifest = |first: u64, last: u64| {
            let part = serde_json::json!({
                "first_sequence": first, "last_sequence": last, "sealed_below": 0, "hash_after": ""
            });
            rialto_event_store::manifest::seal(
                &serde_json::json!({"events": part, "commands": part}),
            )
        };
        // A directory opens, and fails the read.
        fs::create_dir_all(archive.join("2").join(MANIFEST)).unwrap();
        fs::create_dir(archive.join("1")).unwrap();
        fs::write(archive.join("1").join(MANIFEST), manifest(1, 10)).unwrap();
        let has = |first, last, replaced: &str| {
            let events = summary(&manifest(first, last)).unwrap().events;
            has_archived(&archive, &events, Some(&Name(replaced.to_owned()))).unwrap()
        };
        assert!(!has(11, 20, "2"));
        assert!(has(10, 20, "2"));
        assert!(!has(1, 10, "1"));
    }

    proptest! {
        #[test]
        fn a_name_from_another_host_stays_in_its_folder(text in "[./a\\\\\0-]{0,6}|.*") {
            if let Ok(Name(name)) = serde_json::from_value(text.clone().into()) {
                let parts: Vec<_> = Path::new(&name).components().collect();
                prop_assert_eq!(parts, [Component::Normal(text.as_ref())]);
                prop_assert!(!name.starts_with('.'));
            }
        }
    }
}
