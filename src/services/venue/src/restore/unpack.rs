//! Puts the files of a backup where a configuration wants them, and removes them again if the
//! restore fails.

use std::fs;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::venue::{Program, Venue};
use rialto_event_store::{LogCopy, LogRange, check_space};

use crate::Failure;
use crate::backup::manifest::{Keys, Manifest, name, open, write_new};
use crate::backup::sqlite_file;

const BUFFER_BYTES: usize = 1 << 20;

/// A backup that was verified, with its keys.
pub(super) struct Backup<'a> {
    pub(super) directory: &'a Path,
    pub(super) manifest: Manifest,
    pub(super) keys: Keys,
}

/// The files and directories that a restore has made. They are removed unless it is kept.
#[derive(Debug, Default)]
pub(super) struct Made(Vec<PathBuf>);

impl Made {
    /// Records the highest part of `path` that does not exist yet.
    pub(super) fn record_if_missing(&mut self, path: &Path) {
        let missing = path.ancestors().take_while(|path| path.symlink_metadata().is_err());
        self.0.extend(missing.last().map(Path::to_owned));
    }

    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for Made {
    fn drop(&mut self) {
        for path in self.0.iter().rev() {
            drop(fs::remove_file(path).or_else(|_| fs::remove_dir_all(path)));
        }
    }
}

impl Backup<'_> {
    /// The text of a file of the configuration, if the backup has it.
    pub(super) fn text(&self, name: &str) -> Result<Option<String>, Failure> {
        let read = || {
            let mut bytes = Vec::new();
            std::io::copy(&mut open(&self.directory.join(name))?, &mut bytes)?;
            Ok(rialto_text::file::decode(&bytes).map_err(|why| format!("{name}: {why}"))?)
        };
        self.manifest.has(name).then(read).transpose()
    }

    /// Fails if the host has data of its own, or too little space.
    pub(super) fn check_room(&self, config: &Config) -> Result<(), Failure> {
        let is_empty = |path: &Path| fs::read_dir(path).is_ok_and(|mut all| all.next().is_none());
        let logs = config.logs();
        let control = config.control().directory.join("control");
        let folders =
            [logs.commands(), logs.events(), config.snapshots().directory.clone(), control];
        let archive = config.archive().map(Path::to_owned);
        let databases = self.databases(config).map(|(_, file)| file.to_owned());
        let mut places = folders.into_iter().chain(archive).chain(databases);
        if let Some(path) = places.find(|path| path.exists() && !is_empty(path)) {
            let what = "has data already, and a restore replaces nothing: move this host's data \
                        away first. Unless an interrupted restore has left it, you can instead \
                        continue with its log by `rialto restore --from-log`";
            return Err(format!("{} {what}", path.display()).into());
        }
        let key_file = &config.control().cluster_key_file;
        if key_file.exists() && fs::read_to_string(key_file)? != self.keys.cluster_key {
            let what = "has other keys than the backup: move it away";
            return Err(format!("{} {what}", key_file.display()).into());
        }
        let Manifest { commands, events, .. } = &self.manifest;
        let need = |range: &LogRange| range.bytes() + 2 * range.beginning.segment_bytes;
        Ok(check_space(&logs.directory, need(commands) + need(events))?)
    }

    /// Writes all but the configuration and the keys. Without a control file, which comes later,
    /// the node refuses these logs.
    pub(super) fn unpack(&self, config: &Config, made: &mut Made) -> Result<(), Failure> {
        let logs = config.logs();
        self.unpack_log(name::COMMANDS, self.manifest.commands, &logs.commands(), made)?;
        self.unpack_log(name::EVENTS, self.manifest.events, &logs.events(), made)?;
        let api = config.venue().map(|venue| venue.state(Program::Api));
        let folders = [
            (name::SNAPSHOTS, Some(config.snapshots().directory.as_path())),
            (name::ARCHIVE, config.archive()),
            (name::CANDLES, api.as_deref()),
        ];
        let mut files: Vec<(PathBuf, PathBuf)> = Vec::new();
        for (folder, to) in folders {
            let Some(to) = to else { continue };
            let within = self.manifest.within(folder);
            files.extend(within.map(|name| (Path::new(folder).join(name), to.join(name))));
        }
        files.extend(self.databases(config).map(|(name, to)| (name.into(), to.to_owned())));
        let access = config.service().and_then(|it| it.order_entry.access_file.as_deref());
        if let Some(to) = access.filter(|_| self.manifest.has(name::ACCESS)) {
            // A new host gets an empty one.
            if to.metadata().is_ok_and(|file| file.len() == 0) {
                fs::remove_file(to)?;
            }
            files.push((name::ACCESS.into(), to.to_owned()));
        }
        for (name, to) in files.iter().filter(|(_, to)| !to.exists()) {
            made.record_if_missing(to);
            write_new(to, open(&self.directory.join(name))?)?;
        }
        Ok(())
    }

    /// Writes the cluster key, and the missing certificates that this configuration names.
    pub(super) fn unpack_keys(&self, config: &Config, made: &mut Made) -> Result<(), Failure> {
        let roots: Vec<_> = config.venue().into_iter().flat_map(Venue::root_certificates).collect();
        let mut named = config.venue().map_or_default(Venue::files);
        named.extend(roots.iter().map(PathBuf::as_path));
        let secrets = named.into_iter().filter_map(|path| Some((path, self.keys.files.get(path)?)));
        let key = (config.control().cluster_key_file.as_path(), &self.keys.cluster_key);
        for (path, text) in secrets.chain([key]).filter(|(path, _)| !path.exists()) {
            made.record_if_missing(path);
            write_new(path, text.as_bytes())?;
        }
        Ok(())
    }

    /// The parts of the backup that have no place in this configuration, each with the reason.
    pub(super) fn unplaced(&self, config: &Config) -> Vec<(&'static str, &'static str)> {
        let is_placed = |name| self.databases(config).any(|(placed, _)| placed == name);
        let databases = [name::APPLICATIONS, name::REPORTS].into_iter();
        let databases = databases.filter(|name| self.manifest.has(name) && !is_placed(*name));
        let has_days = self.manifest.within(name::ARCHIVE).next().is_some();
        let archive = (has_days && config.archive().is_none())
            .then_some((name::ARCHIVE, "the configuration names no archive"));
        let why = "the configuration names no SQLite file for it";
        databases.map(|name| (name, why)).chain(archive).collect()
    }

    /// The databases of the backup for which the configuration has a file.
    pub(super) fn databases<'c>(
        &self,
        config: &'c Config,
    ) -> impl Iterator<Item = (&'static str, &'c Path)> {
        let venue = config.venue();
        let applications = venue.and_then(|venue| venue.applications.as_deref());
        let reports = venue.map(|venue| venue.reporter.database.as_str());
        let all = [(name::APPLICATIONS, applications), (name::REPORTS, reports)].into_iter();
        all.filter(|(name, _)| self.manifest.has(name))
            .filter_map(|(name, database)| Some((name, sqlite_file(database?)?)))
    }

    fn unpack_log(
        &self,
        name: &str,
        range: LogRange,
        to: &Path,
        made: &mut Made,
    ) -> Result<(), Failure> {
        // An empty directory may be there.
        drop(fs::remove_dir(to));
        made.record_if_missing(to);
        let mut log = LogCopy::create(to, range)?;
        let mut offset = 0;
        let mut buffer = vec![0; BUFFER_BYTES];
        for (part, skipped) in self.manifest.parts(name, &range).expect("it was verified") {
            let mut file = open(&self.directory.join(part))?;
            file.seek(SeekFrom::Start(skipped))?;
            while let length @ 1.. = file.read(&mut buffer)? {
                log.write_at(offset, &buffer[..length])?;
                offset += length as u64;
            }
        }
        Ok(log.finish()?)
    }
}
