//! Errors of configuration files. Each names the file, the key, its value and the rule that the
//! value breaks, never a position in the source code.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

/// Why a configuration file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{path}: cannot be read: {source}", path = .path.display())]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file cannot be written.
    #[error("{path}: cannot be written: {source}", path = .path.display())]
    Write {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file for secrets already exists.
    #[error(
        "{path}: exists already, and a file with secrets is never overwritten: name another file, \
         or move this one away", path = .path.display()
    )]
    SecretsExist {
        /// Path of the file.
        path: PathBuf,
    },
    /// The file of the cluster key does not exist.
    #[error(
        "{path}: No such file. This is the cluster key, which the first start with --market \
         creates: copy it from the node that was started with --market, or from a backup; all \
         nodes of a cluster need the same key", path = .path.display()
    )]
    NoClusterKey {
        /// The path where it is expected.
        path: PathBuf,
    },
    /// The file is not valid TOML, has an unknown key, lacks a required one, or has a value of the
    /// wrong type.
    #[error("{path}: {message}", path = .path.display())]
    Syntax {
        /// Path of the file.
        path: PathBuf,
        /// Message of the parser with line, key and what it expected.
        message: String,
    },
    /// A value that breaks a rule.
    #[error("{path}: {key} = {value}: {rule}", path = .path.display())]
    Rule {
        /// Path of the file.
        path: PathBuf,
        /// The full key, with all its tables.
        key: String,
        /// The value in the file.
        value: String,
        /// The rule, in words that follow the value.
        rule: String,
    },
}

/// Reads a text file in any encoding that users' files may have.
pub(super) fn read(path: &Path) -> Result<String, ConfigError> {
    rialto_text::file::read(path).map_err(|source| match (source.kind(), path.to_owned()) {
        (io::ErrorKind::InvalidData, path) => {
            ConfigError::Syntax { path, message: source.to_string() }
        }
        (_, path) => ConfigError::Read { path, source },
    })
}

/// The file being checked, which its errors name.
#[derive(Debug)]
pub(super) struct Source<'a> {
    path: &'a Path,
}

impl<'a> Source<'a> {
    pub(super) const fn new(path: &'a Path) -> Self {
        Self { path }
    }

    pub(super) fn parse<T: DeserializeOwned>(&self, text: &str) -> Result<T, ConfigError> {
        rialto_text::toml::parse(text)
            .map_err(|message| ConfigError::Syntax { path: self.path.to_owned(), message })
    }

    /// The error that the `value` of `key` breaks `rule`.
    pub(super) fn broken(
        &self,
        key: impl Display,
        value: impl Display,
        rule: impl Display,
    ) -> ConfigError {
        ConfigError::Rule {
            path: self.path.to_owned(),
            key: key.to_string(),
            value: value.to_string(),
            rule: rule.to_string(),
        }
    }

    /// Returns the error of [`Source::broken`] unless the rule `holds`.
    pub(super) fn rule(
        &self,
        holds: bool,
        key: impl Display,
        value: impl Display,
        rule: impl Display,
    ) -> Result<(), ConfigError> {
        if holds { Ok(()) } else { Err(self.broken(key, value, rule)) }
    }
}
