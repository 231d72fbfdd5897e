//! The private folder of each companion of a venue, with its copies of the configuration and of
//! its certificates.
//!
//! Landlock knows a file by its inode, so a companion would lose a file that an editor replaces,
//! and the directory of the originals has the secrets of others. A copy also lacks the passwords
//! that its companion does not need, and changes only when a reload has accepted the original.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::venue::{HOST_FILE, Program};
use toml::{Table, Value};
use tracing::warn;

/// Keys that can hold a password, each with the companions that need it.
const PRIVATE: [(&str, &str, &[Program]); 3] = [
    ("venue", "applications", &[Program::Api, Program::Desk]),
    ("reporter", "database", &[Program::Reporter, Program::Api, Program::Days]),
    ("api", "arguments", &[Program::Api]),
];
/// Keys that name a file of the companion whose table has them.
const FILES: [&str; 2] = ["tls_certificate", "tls_key"];
/// Keys that a reload puts in force.
const RELOADED: [(&str, &str); 8] = [
    ("order_entry", "allow"),
    ("order_entry", "access_file"),
    ("api", "tls_certificate"),
    ("api", "tls_key"),
    ("fix", "tls_certificate"),
    ("fix", "tls_key"),
    ("fix", "session"),
    ("desk", "applications_key"),
];

/// The folder of a companion.
pub(super) fn folder(config: &Config, program: Program) -> PathBuf {
    config.control().directory.join("companions").join(program.name())
}

/// The node's files as they are in force.
#[derive(Clone, Debug)]
pub(super) struct Originals {
    node: Table,
    host: Option<String>,
}

/// The files of one folder, read and not yet written.
pub(super) struct Copies {
    folder: PathBuf,
    files: Vec<(String, Vec<u8>)>,
}

fn named(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn take(table: &mut Table, section: &str, key: &str) -> Option<Value> {
    table.get_mut(section)?.as_table_mut()?.remove(key)
}

impl Originals {
    pub(super) fn read(path: &Path) -> io::Result<Self> {
        let read = |path: &Path| rialto_text::file::read(path).map_err(named(path));
        let host = path.with_file_name(HOST_FILE);
        Ok(Self {
            node: rialto_text::toml::parse(&read(path)?).map_err(io::Error::other)?,
            host: host.exists().then(|| read(&host)).transpose()?,
        })
    }

    /// These files with the keys of `new` that a reload puts in force.
    pub(super) fn reloaded(&self, mut new: Self) -> Self {
        let mut old = self.clone();
        let mut changes = Table::new();
        for (section, key) in RELOADED {
            take(&mut old.node, section, key);
            if let Some(value) = take(&mut new.node, section, key) {
                let keys = changes.entry(section).or_insert_with(|| Table::new().into());
                keys.as_table_mut().expect("just made").insert(key.to_owned(), value);
            }
        }
        // The node renews the certificate of order entry and the capture itself.
        let section = |table: &Table, name: &str| {
            let mut keys = table.get(name).and_then(Value::as_table).cloned().unwrap_or_default();
            for key in ["certificate", "key"] {
                take(&mut keys, "tls", key);
            }
            keys.remove("capture");
            keys
        };
        let mut waiting: Vec<_> = old.node.keys().chain(new.node.keys()).cloned().collect();
        waiting.retain(|name| section(&old.node, name) != section(&new.node, name));
        waiting.sort();
        waiting.dedup();
        if !waiting.is_empty() {
            warn!(tables = waiting.join(", "), "other changes take effect at the next start");
        }
        rialto_config::venue::merge(&mut old.node, changes);
        old
    }

    /// Reads the files that the folder of `program` gets.
    pub(super) fn copies(&self, config: &Config, program: Program) -> io::Result<Copies> {
        let folder = folder(config, program);
        let mut node = self.node.clone();
        for (section, key, _) in PRIVATE.iter().filter(|(_, _, users)| !users.contains(&program)) {
            take(&mut node, section, key);
        }
        let mut files = Vec::new();
        let keys = if program == Program::Desk { &["applications_key"][..] } else { &FILES };
        for &key in keys {
            let value = node.get_mut(program.name()).and_then(|table| table.get_mut(key));
            let Some(Value::String(path)) = value else { continue };
            files.push((key.to_owned(), fs::read(&path).map_err(named(Path::new(path)))?));
            *path = folder.join(key).display().to_string();
        }
        files.extend(self.host.clone().map(|text| (HOST_FILE.to_owned(), text.into_bytes())));
        files.push(("node.toml".to_owned(), node.to_string().into_bytes()));
        Ok(Copies { folder, files })
    }
}

impl Copies {
    /// Writes each file under another name. A full disk shows here, before anything has changed.
    pub(super) fn stage(&self) -> io::Result<()> {
        let staged = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
            self.files.iter().try_for_each(|(name, bytes)| {
                let mut options = OpenOptions::new();
                options.write(true).create(true).truncate(true).mode(0o600);
                options.open(self.folder.join(format!("{name}.new")))?.write_all(bytes)
            })
        };
        staged().map_err(named(&self.folder))
    }

    /// Gives the staged files their names. They need not be durable: each start writes them again.
    pub(super) fn publish(&self) -> io::Result<()> {
        self.files.iter().try_for_each(|(name, _)| {
            let path = self.folder.join(name);
            fs::rename(self.folder.join(format!("{name}.new")), &path).map_err(named(&path))
        })
    }
}
