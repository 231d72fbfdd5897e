//! The files that each companion of a venue may read and write.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{Sender, channel};
use std::{env, fs, io};

use rialto_config::Config;
use rialto_config::venue::{Program, Venue};
use rialto_runtime::sys::disk::file::create_directory;
use rialto_runtime::sys::log_positions::HOT_LINK;
use tracing::warn;

use super::mounts::{answers, watch_copies};
use crate::copies::is_url;

/// Libraries, name resolution and trusted certificates. The rest of `/etc` can have private keys.
const SYSTEM: [&str; 22] = [
    "/usr",
    "/bin",
    "/sbin",
    "/lib",
    "/lib64",
    "/nix/store",
    "/proc",
    "/sys",
    "/dev/urandom",
    "/etc/ld.so.cache",
    "/etc/localtime",
    "/etc/passwd",
    "/etc/group",
    "/etc/hosts",
    "/etc/host.conf",
    "/etc/gai.conf",
    "/etc/nsswitch.conf",
    "/etc/resolv.conf",
    "/run/systemd/resolve",
    "/etc/ssl/certs",
    "/etc/pki/tls/certs",
    "/etc/pki/ca-trust",
];
/// Variables of the environment that name more such paths.
const SYSTEM_VARIABLES: [&str; 3] = ["LD_LIBRARY_PATH", "SSL_CERT_FILE", "SSL_CERT_DIR"];

/// The paths of one companion.
#[derive(Debug, Default)]
pub(super) struct Rights {
    pub(super) read: Vec<PathBuf>,
    pub(super) write: Vec<PathBuf>,
    /// The directory of the copies is watched until this is dropped.
    pub(super) watch: Option<Sender<()>>,
    /// No rule may cover a directory that contains one of these.
    private: Vec<PathBuf>,
}

/// The path without symbolic links, as far as it exists.
fn real(path: &Path) -> PathBuf {
    path.canonicalize().or_else(|_| std::path::absolute(path)).unwrap_or_else(|_| path.to_owned())
}

/// The file of a database, unless it is on a server.
fn file_of(database: &str) -> Option<&Path> {
    (!database.contains("://")).then(|| Path::new(database))
}

/// The single files by which a companion finds and trusts a database server.
pub(super) fn database_files(program: Program, venue: &Venue) -> Vec<PathBuf> {
    let connects = matches!(program, Program::Api | Program::Desk | Program::Reporter);
    if !connects || venue.servers().next().is_none() {
        return Vec::new();
    }
    let names = ["/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf"].map(PathBuf::from);
    // The files of systemd's resolver are covered with their directory.
    let names = names.into_iter().filter(|file| !real(file).starts_with("/run/systemd/resolve"));
    names.chain(venue.root_certificates()).collect()
}

impl Rights {
    /// Also makes the directories that get a rule: Landlock needs them to exist. `path` is the
    /// node's file, and `programs` the directory of the companions. Storage that hangs gets no
    /// rule, and sets `is_back` when it answers.
    pub(super) fn of(
        program: Program,
        config: &Config,
        venue: &Venue,
        path: &Path,
        programs: &Path,
        is_back: &Arc<AtomicBool>,
    ) -> io::Result<Self> {
        let control = config.control();
        let logs = &config.logs().directory;
        let private = [path, &control.directory, &control.cluster_key_file, &venue.directory, logs];
        let private = private.into_iter().chain(venue.files()).map(real).collect();
        let mut rights = Self { private, ..Self::default() };
        let named = SYSTEM_VARIABLES.into_iter().filter_map(env::var_os);
        let named = named.flat_map(|paths| env::split_paths(&paths).collect::<Vec<_>>());
        for path in SYSTEM.map(PathBuf::from).into_iter().chain(named).chain([programs.into()]) {
            rights.read_around_private(&path);
        }
        rights.write.push("/dev/null".into());
        rights.read.push(super::copies::folder(config, program));
        rights.folder(&control.hosts_file().with_file_name(""), false)?;
        rights.folder(logs, false)?;
        // The node has made these directories, and keeps them while it runs.
        let links =
            [config.logs().commands(), config.logs().events()].map(|log| log.join(HOT_LINK));
        rights.read.extend(links.iter().flat_map(|link| link.read_link()));
        // The FIX gateway and the metrics server never read the archive.
        if !matches!(program, Program::Fix | Program::Metrics) && answers(&venue.archive, is_back)?
        {
            rights.folder(&venue.archive, matches!(program, Program::Days | Program::Link))?;
        }
        rights.folder(&venue.state(program), true)?;
        rights.read.extend(venue.root_certificates());
        if matches!(program, Program::Days | Program::Reporter)
            && let Some(closings) = venue.closings()
        {
            rights.folder(&closings, false)?;
        }
        if matches!(program, Program::Days | Program::Reporter | Program::Desk)
            && let Some((_, copies)) = venue.kept_days.as_ref().filter(|kept| !is_url(&kept.1))
        {
            let (watch, ended) = channel();
            rights.watch = Some(watch);
            if watch_copies(copies, is_back, ended)? {
                rights.read_around_private(copies);
            }
        }
        let reports = file_of(&venue.reporter.database);
        let applications = venue.applications.as_deref().and_then(file_of);
        match program {
            Program::Reporter => rights.file(reports, true)?,
            Program::Metrics => rights.folder(&venue.state(Program::Fix), false)?,
            Program::Desk => {
                rights.file(applications, true)?;
                let entry = config.service().map(|service| &service.order_entry);
                rights.file(entry.and_then(|entry| entry.access_file.as_deref()), true)?;
            }
            Program::Api => {
                rights.file(reports, false)?;
                rights.file(applications, true)?;
                rights.arguments(&venue.api.arguments)?;
            }
            _ => {}
        }
        Ok(rights)
    }

    fn has_private(&self, folder: &Path) -> bool {
        let folder = real(folder);
        self.private.iter().any(|private| private.starts_with(&folder))
    }

    /// Allows to read `path`. If it contains private files, allows all that lies beside them.
    fn read_around_private(&mut self, path: &Path) {
        if !self.has_private(path) {
            self.read.push(path.to_owned());
        } else if !self.private.contains(&real(path)) {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            // A link could lead back to the private files.
            for entry in entries.filter(|entry| !entry.path().is_symlink()) {
                self.read_around_private(&entry.path());
            }
        }
    }

    fn folder(&mut self, folder: &Path, writes: bool) -> io::Result<()> {
        create_directory(folder).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot make {}: {error}", folder.display()))
        })?;
        if writes { &mut self.write } else { &mut self.read }.push(folder.to_owned());
        Ok(())
    }

    /// A file that is replaced by renaming, or has journals beside it, needs its whole directory.
    /// If that has private files, the companion gets only the file as it is now.
    fn file(&mut self, file: Option<&Path>, writes: bool) -> io::Result<()> {
        let Some(file) = file.map(real) else { return Ok(()) };
        if let Some(folder) = file.parent().filter(|folder| !self.has_private(folder)) {
            return self.folder(folder, writes);
        }
        warn!(
            file = %file.display(),
            "a companion cannot replace this file, follow its replacement, or keep a journal \
             beside it: move it to a directory without the node's own files"
        );
        if writes { &mut self.write } else { &mut self.read }.push(file);
        Ok(())
    }

    /// The files in `api.arguments`.
    fn arguments(&mut self, arguments: &[String]) -> io::Result<()> {
        let words = arguments.iter().flat_map(|argument| match argument.split_once('=') {
            Some((flag, value)) if flag.starts_with("--") => vec![flag, value],
            _ => vec![argument.as_str()],
        });
        for &[option, value] in words.collect::<Vec<_>>().array_windows() {
            match option {
                "--state" => self.folder(Path::new(value), true)?,
                "--applications" => self.file(file_of(value), true)?,
                "--history" | "--notice" | "--keys" | "--secrets" | "--tls-certificate"
                | "--tls-key" => {
                    self.file(file_of(value), false)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
