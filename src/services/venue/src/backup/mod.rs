//! `rialto backup`: copies everything that a venue cannot rebuild, on any host, while it trades.

mod days;
mod logs;
pub(crate) mod manifest;
pub(crate) mod passwords;
mod shared;
mod storage;

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{self, Path, PathBuf};
use std::time::Duration;

use rialto_admin::units::show_moment;
use rialto_config::secrets::load_cluster_key;
use rialto_config::venue::{Program, Venue};
use rialto_config::{Config, locate};
use rialto_console::{eprintln, println};
use rialto_control_plane::ControlPlane;
use rialto_control_plane::copies::is_url;
use rialto_control_plane::files::{about, become_node_user};
use rialto_control_plane::market::current_file;
use rialto_control_plane::registry::{Expect, Table, Write};
use rialto_event_store::manifest::{CLOSING, Part, Sealed, Summary, manifests};
use rialto_event_store::{Control, Identity, LogRange, Reader};
use rialto_node::{LAST_BACKUP, OnLoss, has_begun, recover_log};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::atomic_file::rewrite;
use rialto_runtime::sys::disk::file::{create_directory_with, sync_directory};
use rialto_runtime::sys::owner::{as_root, is_root};
use rusqlite::{Connection, OpenFlags};

use self::logs::Image;
use self::manifest::{FORMAT, Keys, Manifest, Sum, copy, keys_path, name, open, write_new};
use self::passwords::{Passwords, Separated};
use self::shared::Shared;
use crate::Failure;
use crate::copies::Copies;

/// A host whose last command is older than this has lost its leader, or does not run.
const AGE_MAX: Nanos = Nanos::from_secs(10);
const MISSING_DAYS: &str = "days before the logs that this host's archive still lacks";
/// How long the leader has to record the backup.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments of `rialto backup`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto backup /mnt/backups/monday --keys /mnt/safe/monday.keys\n  \
    rialto backup /mnt/backups/monday --verify\n\n\
    Keep the keys apart from the backup: together they open every secret of the venue.")]
pub(crate) struct Args {
    /// The directory of the backup, which must be new or empty.
    #[arg(value_name = "DIR")]
    backup: PathBuf,
    /// The node's configuration.
    #[arg(long, value_name = "FILE", conflicts_with = "verify")]
    config: Option<PathBuf>,
    /// The file of the keys; by default DIR.keys.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// Copy each archived day and each part of the logs only once, into this directory, and link it
    /// from there. It should be on the file system of the backup.
    #[arg(long, value_name = "DIR", conflicts_with = "verify")]
    days: Option<PathBuf>,
    /// Take the directory of --days for the storage of archive.copies from now on, although it
    /// lacks days that were recorded.
    #[arg(long, requires = "days")]
    anew: bool,
    /// Check an existing backup against its checksums, and with --keys that file too.
    #[arg(long)]
    verify: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if args.verify {
        let manifest = Manifest::verified(&args.backup)?;
        logs::verify(&args.backup, &manifest)?;
        if let Some(path) = &args.keys {
            manifest.keys(path)?;
        }
        describe(&args.backup, &manifest);
        check_archive(&args.backup, &manifest)?;
        println!("every file matches its checksum");
        return Ok(());
    }
    let file = locate(args.config.as_deref())?;
    let config = Config::load(&file)?;
    let keys_file = keys_path(&args.backup, args.keys.as_deref());
    if let Some(url) = [&args.backup, &keys_file].into_iter().find(|path| is_url(path)) {
        let url = url.display();
        return Err(format!("{url} is a URL: mount that storage, and name a path in it").into());
    }
    let was_root = is_root();
    become_node_user(&config);
    recover_log(&config, OnLoss::Refuse)?;
    let mut places = [&args.backup, &keys_file].into_iter().chain(&args.days);
    let make = || make(args, (&config, &file), &keys_file);
    let is_refused = was_root && !is_root() && !places.all(|it| storage::admits_node_user(it));
    if is_refused { as_root(make) } else { make() }
}

fn make(args: &Args, (config, file): (&Config, &Path), keys_file: &Path) -> Result<(), Failure> {
    if !has_begun(config)? {
        return Err("this host has no market yet: start its node, or use another host".into());
    }
    if path::absolute(keys_file)?.starts_with(path::absolute(&args.backup)?) {
        return Err("the keys must not be in the backup: give --keys a file elsewhere".into());
    }
    let Separated { node_toml, passwords } = passwords::separate(&node_toml_in(file)?)?;
    let keys = Keys { passwords, ..keys_of(config)? };
    let keys_sha256 = keys.sha256()?;
    let stored = stored_keys(keys_file, &keys_sha256)?;
    let places = args.days.as_deref().zip(config.archive());
    let copies =
        places.map(|(directory, archive)| Copies { directory, archive, host: config.node().id });
    copies.map_or(Ok(()), |copies| storage::check(config, copies, args.anew))?;
    let existed = make_empty(&args.backup)?;
    let made = || {
        if let Some(copies) = copies {
            days::prepare(copies).map_err(|error| about(copies.directory, &error))?;
        }
        let places = (args.backup.as_path(), args.days.as_deref());
        let manifest = fill(places, (config, file), &node_toml, keys_sha256.clone())?;
        if keys_of(config)?.sha256()? != keys_sha256 {
            return Err("the keys were changed during the backup: repeat the command".into());
        }
        match stored {
            Some(stored) => add_passwords(keys_file, stored, keys.passwords)?,
            None => drop(write_new(keys_file, keys.bytes()?.as_slice())?),
        }
        manifest.write(&args.backup).map(|()| manifest)
    };
    let manifest = made().inspect_err(|_: &Failure| discard(&args.backup, existed))?;
    describe(&args.backup, &manifest);
    println!("keys: {}; keep them apart from the backup", keys_file.display());
    let age = real_time().since(Nanos(manifest.last_command_ns));
    if age > AGE_MAX {
        let seconds = age.second();
        eprintln!(
            "warning: this host's last command is {seconds} s old; others may have later ones"
        );
    }
    // If this check fails, the backup is still kept, because it is better than none.
    check_archive(&args.backup, &manifest)?;
    if let Some(Err(error)) = config.venue().map(|_| record(config, &manifest)) {
        eprintln!("warning: the backup is complete, but `rialto doctor` does not know it: {error}");
    }
    if let Some(Err(error)) = copies.map(|copies| storage::record(config, copies, args.anew)) {
        eprintln!("warning: the backup is complete, but its days are not recorded: {error}");
    }
    Ok(())
}

/// Prints what a backup has, and what it lacks.
pub(crate) fn describe(backup: &Path, manifest: &Manifest) {
    let of = manifest.identity.map_or_default(|identity| format!(" of {identity}"));
    let files = manifest.files.len();
    let bytes = manifest.bytes();
    println!("{}: backup{of}; {files} files, {bytes} bytes", backup.display());
    let time = show_moment(Nanos(manifest.last_command_ns));
    println!("last command: number {}, at {time} UTC", manifest.last_sequence);
    for what in &manifest.left_out {
        println!("not in the backup: {what}");
    }
}

fn node_toml_in(file: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    open(file)?.read_to_end(&mut bytes)?;
    Ok(rialto_text::file::decode(&bytes).map_err(|why| format!("{}: {why}", file.display()))?)
}

/// The contents of an existing file of keys. The keys seldom change, so all backups may name one.
fn stored_keys(file: &Path, sha256: &str) -> Result<Option<Keys>, Failure> {
    if !file.exists() {
        return Ok(None);
    }
    let text = open(file).ok().and_then(|file| io::read_to_string(file).ok());
    match text.and_then(|text| Keys::parse(text.as_bytes())) {
        Some(keys) if keys.sha256()? == sha256 => Ok(Some(keys)),
        _ => {
            let what = "exists and does not have today's keys. Earlier backups may need it: name a \
                        new file with --keys";
            Err(format!("{} {what}", file.display()).into())
        }
    }
}

/// Adds new and changed passwords to an existing file of keys. A file that cannot be written does
/// not fail the backup, because an operator can set a database's password anew.
fn add_passwords(file: &Path, mut stored: Keys, passwords: Passwords) -> Result<(), Failure> {
    let before = stored.passwords.clone();
    stored.passwords.extend(passwords);
    if stored.passwords == before {
        return Ok(());
    }
    let bytes = stored.bytes()?;
    if let Err(error) = rewrite(file, &bytes).or_else(|_| as_root(|| rewrite(file, &bytes))) {
        eprintln!(
            "warning: {} lacks today's password of a database, and cannot be written ({error}): \
             name a new file with --keys",
            file.display()
        );
    }
    Ok(())
}

/// The keys of this host, without the passwords.
fn keys_of(config: &Config) -> Result<Keys, Failure> {
    let text = |path: &Path| -> Result<String, Failure> {
        io::read_to_string(open(path)?).map_err(|why| format!("{}: {why}", path.display()).into())
    };
    let key_file = &config.control().cluster_key_file;
    load_cluster_key(key_file)?;
    let files = config.venue().map_or_default(Venue::files).into_iter();
    let roots: Vec<_> = config.venue().into_iter().flat_map(Venue::root_certificates).collect();
    let files = files.chain(roots.iter().filter(|path| path.exists()).map(AsRef::as_ref));
    let files = files.map(|path| Ok((path.to_owned(), text(path)?)));
    let files = files.collect::<Result<_, Failure>>()?;
    Ok(Keys { cluster_key: text(key_file)?, files, passwords: Passwords::new() })
}

/// Makes a directory that only its owner can enter. Returns whether it existed, empty.
fn make_empty(backup: &Path) -> Result<bool, Failure> {
    let shown = backup.display();
    if let Ok(mut entries) = fs::read_dir(backup) {
        if entries.next().is_some() {
            return Err(format!("{shown} is not empty: name a new directory").into());
        }
        return Ok(true);
    }
    let made = create_directory_with(backup, 0o700);
    made.map(|()| false).map_err(|error| format!("cannot create {shown}: {error}").into())
}

/// Removes a backup that has failed. What is left has no manifest, so it does not pass for one.
fn discard(backup: &Path, existed: bool) {
    for path in fs::read_dir(backup).into_iter().flatten().flatten().map(|entry| entry.path()) {
        drop(fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)));
    }
    if !existed {
        drop(fs::remove_dir(backup));
    }
}

/// The file of a database, unless it is on a PostgreSQL server.
pub(crate) fn sqlite_file(database: &str) -> Option<&Path> {
    let is_server = ["postgres://", "postgresql://"].iter().any(|url| database.starts_with(url));
    (!is_server).then(|| Path::new(database))
}

/// A backup that is being written.
struct Filling<'a> {
    backup: &'a Path,
    files: BTreeMap<PathBuf, Sum>,
    left_out: Vec<String>,
    shared: Shared,
}

fn fill(
    (backup, shared): (&Path, Option<&Path>),
    (config, file): (&Config, &Path),
    node_toml: &str,
    keys_sha256: String,
) -> Result<Manifest, Failure> {
    let mut filling = Filling {
        backup,
        files: BTreeMap::new(),
        left_out: Vec::new(),
        shared: shared.map_or_default(Shared::open),
    };
    // Before the logs, so that the database has no event that they lack.
    if let Some(venue) = config.venue().filter(|venue| lacks_history(config, &venue.archive)) {
        filling.add_database(name::REPORTS, &venue.reporter.database, "the reporter's database")?;
    }
    let image = Image::take(config)?;
    let commands = *image.commands.range();
    let events = *image.events.range();
    let last = filling.add_logs(&image, shared.is_some())?;
    let last_sequence = last.first_sequence + u64::from(last.count) - 1;
    if let Some((snapshot, file)) = &image.snapshot {
        filling.add(Path::new(name::SNAPSHOTS).join(snapshot), file)?;
    }
    // After the logs, so that it has every day that was retired from them.
    let days = config.archive().map(days_of).transpose()?.unwrap_or_default();
    if let Some((directory, archive)) = shared.zip(config.archive()) {
        // A day may have been archived since the backup began.
        Copies { directory, archive, host: config.node().id }.check_history()?;
    }
    for (day, summary) in days.iter().filter(|day| day.1.commands.last_sequence <= last_sequence) {
        let name = Path::new(name::ARCHIVE).join(day.file_name().unwrap_or_default());
        match shared {
            Some(shared) => filling.add_shared(&name, (day, summary), shared)?,
            None => filling.add_folder(&name, day, &|_| true)?,
        }
    }
    filling.sync_shared(name::ARCHIVE)?;
    let lacks = |part: fn(&Summary) -> &Part, retained| {
        let parts = days.iter().map(|day| part(&day.1));
        has_gap(parts.map(|part| (part.first_sequence, part.last_sequence)), retained)
    };
    let lacks_days = lacks(|day| &day.commands, &commands) || lacks(|day| &day.events, &events);
    if config.archive().is_some() && lacks_days {
        filling.left_out.push(MISSING_DAYS.to_owned());
    }
    filling.add(name::NODE, node_toml.as_bytes())?;
    filling.add(name::MARKET, current_file(config, file)?.as_bytes())?;
    if let Some(path) = config.service().and_then(|it| it.order_entry.access_file.as_deref()) {
        filling.add_if_any(name::ACCESS, path)?;
    }
    match config.venue() {
        Some(venue) => filling.add_services(config, venue)?,
        None => filling.left_out.push("the files of separate services and of TLS".to_owned()),
    }
    let control = Control::read(&config.control().directory.join("control"))?;
    let members = control.members.iter().map(|member| member.incarnation);
    filling.shared.remove_unused();
    Ok(Manifest {
        format: if shared.is_some() { FORMAT } else { 1 },
        identity: Identity::read(&config.logs().directory)?,
        is_venue: config.venue().is_some(),
        host: config.node().id,
        incarnation: members.fold(control.incarnation, u32::max),
        last_sequence,
        last_command_ns: last.time.0,
        commands,
        events,
        keys_sha256,
        left_out: filling.left_out,
        files: filling.files,
    })
}

/// Fails if the backup's archive lacks a day, or has a file that differs from its day's manifest.
pub(crate) fn check_archive(backup: &Path, manifest: &Manifest) -> Result<(), Failure> {
    if manifest.left_out.iter().any(|what| what == MISSING_DAYS) {
        return Err(
            "a venue that is restored from this backup trades, but cannot archive the days \
                    that it lacks: make another one on another host, or when this host has \
                    fetched the archive"
                .into(),
        );
    }
    for (day, _) in days_of(&backup.join(name::ARCHIVE))? {
        rialto_day_archive::verify_closing(&day)?;
        for file in rialto_day_archive::Manifest::read(&day)?.into_iter().flat_map(|it| it.files) {
            let name = day.strip_prefix(backup)?.join(file.name);
            if manifest.files.get(&name).is_none_or(|sum| sum.sha256 != file.sha256) {
                let what = "was damaged or missing on the host; the rest of the backup is sound. \
                            Replace that day by a sound copy, and make another backup";
                return Err(format!("{} {what}", name.display()).into());
            }
        }
    }
    Ok(())
}

/// The finished days of an archive, each with its directory. The oldest comes first, so that
/// copying stops before the days that follow a refused one.
fn days_of(archive: &Path) -> Result<Vec<(PathBuf, Summary)>, Failure> {
    if !archive.exists() {
        return Ok(Vec::new());
    }
    let found = manifests(archive).map_err(|(path, why)| format!("{}: {why}", path.display()))?;
    let day = |(path, text): (PathBuf, Vec<u8>)| {
        let summary = Sealed::parse(&text).and_then(|sealed| sealed.checked(&text));
        let summary = summary.map_err(|why| {
            format!("{}: {why}; check it with `rialto archive verify`", path.display())
        })?;
        Ok((path.parent().unwrap_or(archive).to_owned(), summary))
    };
    found.into_iter().rev().map(day).collect()
}

/// Whether records are missing between the parts of a log, each with its first and last sequence,
/// or before `retained`, as on a host that has just joined. The oldest days may have been moved.
fn has_gap(parts: impl Iterator<Item = (u64, u64)>, retained: &LogRange) -> bool {
    let mut parts: Vec<_> = parts.collect();
    parts.sort_unstable();
    let last = parts.last().map_or(0, |part| part.1);
    retained.beginning.next_sequence > last + 1
        || parts.array_windows().any(|&[(_, end), (next, _)]| next > end + 1)
}

/// Whether some events are neither in the log nor in the archive, but only in the reporter's
/// database.
fn lacks_history(config: &Config, archive: &Path) -> bool {
    let first = |log: PathBuf| Reader::open(&log).map_or(1, |log| log.beginning().next_sequence);
    let days = days_of(archive).unwrap_or_default();
    let has_copies = config.venue().is_some_and(|venue| venue.kept_days.is_some());
    if has_copies && days.iter().any(|day| day.0.join(CLOSING).exists()) {
        return false;
    }
    let archived = |part: fn(&Summary) -> (u64, u64)| -> u64 {
        let parts = days.iter().map(|day| part(&day.1));
        parts.map(|(from, to)| (to + 1).saturating_sub(from)).fold(0, u64::saturating_add)
    };
    let events = archived(|day| (day.events.first_sequence, day.events.last_sequence));
    let commands = archived(|day| (day.commands.first_sequence, day.commands.last_sequence));
    events.saturating_add(1) < first(config.logs().events())
        || commands.saturating_add(1) < first(config.logs().commands())
}

impl Filling<'_> {
    fn add(&mut self, name: impl Into<PathBuf>, from: impl Read) -> Result<(), Failure> {
        let name = name.into();
        let sum = write_new(&self.backup.join(&name), from)?;
        self.files.insert(name, sum);
        Ok(())
    }

    /// Adds a file that the last backup has copied, if there is a sound one with this key.
    fn link(
        &mut self,
        name: &Path,
        key: &str,
        check: impl FnOnce(&mut dyn Read) -> io::Result<()>,
    ) -> bool {
        let sum = self.shared.link(key, &self.backup.join(name), check);
        sum.map(|sum| self.files.insert(name.to_owned(), sum)).is_some()
    }

    /// Lets the next backup link a file that was added.
    fn offer(&self, name: &Path, key: &str) {
        if let Some(sum) = self.files.get(name) {
            self.shared.offer(key, &self.backup.join(name), sum);
        }
    }

    fn add_if_any(&mut self, name: impl Into<PathBuf>, path: &Path) -> Result<(), Failure> {
        match fs::File::open(path) {
            Ok(file) => self.add(name, file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(format!("cannot read {}: {error}", path.display()).into()),
        }
    }

    /// Adds the wanted files in and below `folder`. Links are not followed: a companion can write
    /// here, but must not get other files of the host into a backup.
    fn add_folder(
        &mut self,
        name: &Path,
        folder: &Path,
        is_wanted: &dyn Fn(&Path) -> bool,
    ) -> Result<(), Failure> {
        let unreadable = |error| format!("cannot read {}: {error}", folder.display());
        for entry in fs::read_dir(folder).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            let name = name.join(entry.file_name());
            let path = entry.path();
            let kind = entry.file_type();
            if kind.as_ref().is_ok_and(fs::FileType::is_dir) {
                self.add_folder(&name, &path, is_wanted)?;
            } else if kind.is_ok_and(|kind| kind.is_file()) && is_wanted(&path) {
                self.add_finished(&name, &entry)?;
            }
        }
        let made = self.backup.join(name);
        if made.exists() { Ok(sync_directory(&made)?) } else { Ok(()) }
    }

    /// Adds a file that never changes, so that its name and time identify it.
    fn add_finished(&mut self, name: &Path, file: &fs::DirEntry) -> Result<(), Failure> {
        let (seconds, nanos) = file.metadata().map_or((0, 0), |it| (it.mtime(), it.mtime_nsec()));
        let key = format!("{}.{seconds}.{nanos}", file.file_name().display());
        if !self.link(name, &key, |_| Ok(())) {
            self.add_if_any(name, &file.path())?;
            self.offer(name, &key);
        }
        Ok(())
    }

    fn add_services(&mut self, config: &Config, venue: &Venue) -> Result<(), Failure> {
        self.add_if_any(name::HOSTS, &config.control().hosts_file())?;
        if let Some(database) = &venue.applications {
            self.add_database(name::APPLICATIONS, database, "the database of applications")?;
        }
        // The candles of retired days cannot be computed from the log again.
        let api = venue.state(Program::Api);
        if api.exists() {
            let is_candles = |path: &Path| path.extension().is_some_and(|end| end == "candles");
            self.add_folder(Path::new(name::CANDLES), &api, &is_candles)?;
        }
        Ok(())
    }

    /// Adds a SQLite database as of one transaction, without the traces of erased rows.
    fn add_database(&mut self, name: &str, database: &str, what: &str) -> Result<(), Failure> {
        let Some(file) = sqlite_file(database) else {
            self.left_out.push(format!("{what}, which is in PostgreSQL: back it up with pg_dump"));
            return Ok(());
        };
        if !file.exists() {
            return Ok(());
        }
        let to = path::absolute(self.backup.join(name))?;
        let target = to.to_str().ok_or("SQLite needs a path in UTF-8: name another directory")?;
        let copied = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)
            .and_then(|connection| connection.execute("VACUUM INTO ?1", [target]));
        copied.map_err(|error| format!("cannot copy {what} in {database}: {error}"))?;
        fs::set_permissions(&to, Permissions::from_mode(0o600))?;
        let copy_of_it = open(&to)?;
        copy_of_it.sync_all()?;
        self.files.insert(name.into(), copy(copy_of_it, io::sink())?);
        Ok(())
    }
}

/// Tells all hosts how far the newest backup reaches.
fn record(config: &Config, manifest: &Manifest) -> Result<(), Failure> {
    let row = Write::store(Table::FACTS, LAST_BACKUP, Expect::Any, &manifest.last_command_ns);
    ControlPlane::operator(config)?.writer().timeout(RECORD_TIMEOUT).write(&row)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{FrameChain, Position};

    use super::*;

    #[test]
    fn days_may_be_missing_at_the_beginning_of_the_archive_and_nowhere_else() {
        let gap = |days: &[(u64, u64)], next_sequence| {
            let mut beginning = FrameChain::empty(1 << 20);
            beginning.next_sequence = next_sequence;
            has_gap(days.iter().copied(), &LogRange { beginning, end: Position(1 << 30) })
        };
        assert!(!gap(&[], 1) && !gap(&[(11, 20), (1, 10)], 21) && !gap(&[(11, 20)], 15));
        assert!(gap(&[], 2) && gap(&[(1, 10)], 12) && gap(&[(1, 10), (21, 30)], 25));
    }
}
