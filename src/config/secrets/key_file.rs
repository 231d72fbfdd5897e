//! The file of the cluster key. It is one line of 64 hexadecimal digits until the first rotation,
//! and then a ring with one key a line, the oldest first:
//!
//! ```text
//! retired 1f0c55aa 64 digits   the id of a retired key, and its key for the audit trail
//! key 64 digits                accepted
//! use 64 digits                accepted, and used for all that is new
//! ```

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{fmt, fs, io};

use rialto_protocol::types::{ClusterKey, KeyId};
use rialto_text::hex;

use super::{unreadable, write_private};
use crate::error::{ConfigError, Source, read};

type Bytes = [u8; ClusterKey::BYTES];

/// The contents of the file.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyFile {
    /// The oldest first. One of them is `in_use`.
    keys: Vec<Bytes>,
    in_use: Bytes,
    retired: Vec<(KeyId, Bytes)>,
}

impl KeyFile {
    /// Reads the file.
    ///
    /// # Errors
    /// If the file cannot be read, contains no key, or is readable by other users.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let text = read(path).map_err(|error| match error {
            ConfigError::Read { path, source } if source.kind() == io::ErrorKind::NotFound => {
                ConfigError::NoClusterKey { path }
            }
            error => error,
        })?;
        let file = fs::metadata(path).map_err(|source| unreadable(path, source))?;
        let mode = file.permissions().mode();
        let source = Source::new(path);
        let rule = "other users can read the cluster key; run chmod 600 on this file";
        let others = mode & 0o077;
        source.rule(others == 0, "mode", format_args!("{:o}", mode & 0o777), rule)?;
        let rule = if text.trim().contains(' ') {
            "must be a key ring as `rialto key` writes it; copy the file from another host"
        } else {
            "must be 64 hexadecimal digits"
        };
        Self::parse(&text).ok_or_else(|| source.broken("key", "(not shown)", rule))
    }

    fn parse(text: &str) -> Option<Self> {
        if let Some(only) = hex::decode_array(text.trim()) {
            return Some(Self { keys: vec![only], in_use: only, retired: Vec::new() });
        }
        let mut keys = Vec::new();
        let mut in_use = None;
        let mut retired = Vec::new();
        for line in text.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                ["key", key] => keys.push(hex::decode_array(key)?),
                ["use", key] if in_use.is_none() => {
                    keys.push(*in_use.insert(hex::decode_array(key)?));
                }
                ["retired", id, audit] => {
                    retired.push((KeyId(hex::decode_array(id)?), hex::decode_array(audit)?));
                }
                _ => return None,
            }
        }
        Some(Self { keys, in_use: in_use?, retired })
    }

    /// Replaces the file, completely or not at all.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), ConfigError> {
        write_private(path, &self.text())
    }

    /// Checks that this file, read from `path`, has or had the key that a log uses.
    ///
    /// # Errors
    /// If it is the key of another exchange, or a copy from before a rotation.
    pub fn check(&self, path: &Path, wanted: KeyId) -> Result<(), ConfigError> {
        let rule = format!(
            "the log uses the cluster key {wanted}, which this file does not have; copy the file \
             from another host of this venue, or from its newest backup"
        );
        Source::new(path).rule(self.knows(wanted), "key", self.in_use(), &rule)
    }

    fn text(&self) -> String {
        let retired = self.retired.iter();
        let retired = retired.map(|(id, audit)| format!("retired {id} {}\n", hex::encode(audit)));
        let word = |key| if key == &self.in_use { "use" } else { "key" };
        let keys = self.keys.iter().map(|key| format!("{} {}\n", word(key), hex::encode(key)));
        retired.chain(keys).collect()
    }

    /// The keys, for use.
    #[must_use]
    pub fn ring(&self) -> ClusterKey {
        let others: Vec<_> = self.keys.iter().copied().filter(|key| *key != self.in_use).collect();
        ClusterKey::ring(self.in_use, &others)
    }

    /// The ids of the keys, the oldest first.
    #[must_use]
    pub fn ids(&self) -> Vec<KeyId> {
        self.keys.iter().map(id).collect()
    }

    /// The id of the key in use.
    #[must_use]
    pub fn in_use(&self) -> KeyId {
        id(&self.in_use)
    }

    /// The ids of the retired keys, each with the derived key that was kept of it.
    #[must_use]
    pub fn retired(&self) -> &[(KeyId, Bytes)] {
        &self.retired
    }

    /// Whether the key is in the ring, or was.
    #[must_use]
    pub fn knows(&self, key: KeyId) -> bool {
        self.ids().contains(&key) || self.retired.iter().any(|(id, _)| *id == key)
    }

    /// Adds a key, unless it is in the ring or was retired from it.
    pub fn add(&mut self, key: Bytes) {
        if !self.knows(id(&key)) {
            self.keys.push(key);
        }
    }

    /// Uses this key from now on, if it is in the ring.
    pub fn choose(&mut self, key: KeyId) {
        self.in_use = *self.keys.iter().find(|bytes| id(bytes) == key).unwrap_or(&self.in_use);
    }

    /// Removes a key, unless it is in use, and keeps only its derivation for `purpose`.
    pub fn retire(&mut self, key: KeyId, purpose: &str) {
        let is_it = |bytes: &Bytes| id(bytes) == key && *bytes != self.in_use;
        if let Some(place) = self.keys.iter().position(is_it) {
            let kept = ClusterKey::new(self.keys.remove(place)).derive(purpose.as_bytes());
            self.retired.push((key, kept));
        }
    }
}

fn id(key: &Bytes) -> KeyId {
    ClusterKey::new(*key).id()
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyFile(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_is_read_back_and_no_cut_of_it_gives_other_keys() {
        let mut file = KeyFile::parse(&hex::encode(&[1; 32])).unwrap();
        for key in [[2; 32], [3; 32], [2; 32]] {
            file.add(key);
        }
        file.choose(id(&[3; 32]));
        file.retire(id(&[3; 32]), "audit");
        file.retire(id(&[1; 32]), "audit");
        file.add([1; 32]);
        assert_eq!(file.ids(), [id(&[2; 32]), id(&[3; 32])]);
        assert_eq!(file.retired(), [(id(&[1; 32]), ClusterKey::new([1; 32]).derive(b"audit"))]);

        let text = file.text();
        assert!(!text.contains(&hex::encode(&[1; 32])));
        assert_eq!(KeyFile::parse(&text), Some(file));
        for end in 0..text.len() - 1 {
            assert_eq!(KeyFile::parse(&text[..end]), None, "{end}");
        }
        assert_eq!(KeyFile::parse(&text.replace("key", "use")), None);
    }
}
