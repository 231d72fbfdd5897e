//! A snapshot of a host: files, links and outputs of commands in one text file.
//!
//! ```text
//! === /proc/sys/vm/swappiness
//! 60
//! === /sys/class/net/eth1/device/driver -> ice
//! === /sys/class/net/lo ...
//! === /sys/kernel/debug/x (permission denied)
//! === ethtool -g eth1
//! Ring parameters for eth1:
//! ```
//!
//! A line with `===` starts an entry: a file with its content, a link with the last component of
//! its target, a name without content, a file that only root can read, or a command with its
//! output. Lines before the first entry are comments.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

const OPENS: &str = "=== ";
const NOT_TAKEN: &str = " ...";
const DENIED: &str = " (permission denied)";
const LEADS_TO: &str = " -> ";

/// Entries by path or command.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot(BTreeMap<String, Entry>);

/// Content of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Entry {
    /// Content of a file or output of a command, without trailing newlines.
    Text(String),
    /// The last component of a link's target.
    Link(String),
    /// The path exists. Its content was not read.
    Name,
    /// Permission was denied.
    Denied,
}

/// A file without entries.
#[derive(Debug, thiserror::Error)]
#[error("not a snapshot: no line such as \"=== /proc/cmdline\"")]
pub(crate) struct NoSnapshot;

impl Snapshot {
    pub(crate) fn get(&self, key: &str) -> Option<&Entry> {
        self.0.get(key)
    }

    /// Adds an entry. `Entry::Name` does not replace an existing entry.
    pub(crate) fn insert(&mut self, key: &str, entry: Entry) {
        if entry == Entry::Name {
            self.0.entry(key.to_owned()).or_insert(entry);
        } else {
            self.0.insert(key.to_owned(), entry);
        }
    }

    /// The names directly below a directory.
    pub(crate) fn names_in(&self, directory: &str) -> Vec<String> {
        let below = format!("{}/", directory.trim_end_matches('/'));
        let inside = self.0.range(below.clone()..).map_while(|(key, _)| key.strip_prefix(&below));
        let names: BTreeSet<_> = inside.filter_map(|rest| rest.split('/').next()).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    /// Whether there is an entry with this path or below it.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.0.contains_key(path) || !self.names_in(path).is_empty()
    }

    /// Maps every entry; `None` removes it.
    pub(crate) fn filter_map(
        self,
        change: impl Fn(&str, Entry) -> Option<(String, Entry)>,
    ) -> Self {
        Self(self.0.into_iter().filter_map(|(key, entry)| change(&key, entry)).collect())
    }
}

impl FromStr for Snapshot {
    type Err = NoSnapshot;

    fn from_str(text: &str) -> Result<Self, NoSnapshot> {
        let mut snapshot = Self::default();
        let mut open: Option<(&str, Vec<&str>)> = None;
        for line in text.lines().chain([OPENS]) {
            let Some(header) = line.strip_prefix(OPENS) else {
                if let Some((_, lines)) = &mut open {
                    lines.push(line);
                }
                continue;
            };
            if let Some((key, lines)) = open.replace((header, Vec::new())) {
                snapshot.insert(key, Entry::Text(lines.join("\n")));
            }
            let other = if let Some(path) = header.strip_suffix(NOT_TAKEN) {
                Some((path, Entry::Name))
            } else if let Some(path) = header.strip_suffix(DENIED) {
                Some((path, Entry::Denied))
            } else {
                let link = header.split_once(LEADS_TO);
                link.map(|(path, name)| (path, Entry::Link(name.to_owned())))
            };
            if let Some((path, entry)) = other {
                snapshot.insert(path, entry);
                open = None;
            }
        }
        if snapshot.0.is_empty() { Err(NoSnapshot) } else { Ok(snapshot) }
    }
}

impl Display for Snapshot {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        for (key, entry) in &self.0 {
            match entry {
                // Entries below it imply the directory.
                Entry::Name if !self.names_in(key).is_empty() => {}
                Entry::Name => writeln!(to, "{OPENS}{key}{NOT_TAKEN}")?,
                Entry::Denied => writeln!(to, "{OPENS}{key}{DENIED}")?,
                Entry::Link(name) => writeln!(to, "{OPENS}{key}{LEADS_TO}{name}")?,
                Entry::Text(text) if text.is_empty() => writeln!(to, "{OPENS}{key}")?,
                Entry::Text(text) => writeln!(to, "{OPENS}{key}\n{text}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "=== /proc/cmdline\nquiet\n=== /sys/a/b ...\n=== /sys/a/c/driver -> ice\n\
        === /sys/a/d (permission denied)\n=== /sys/a/e\n=== ethtool -g eth1\nRX:\t1\n\nTX:\t2\n";

    #[test]
    fn a_snapshot_is_formatted_as_it_was_parsed() {
        let snapshot: Snapshot = format!("A remark.\n{TEXT}").parse().unwrap();
        assert_eq!(snapshot.to_string(), TEXT);
        assert_eq!(snapshot.names_in("/sys/a"), ["b", "c", "d", "e"]);
        assert_eq!(snapshot.get("/sys/a/e"), Some(&Entry::Text(String::new())));
        assert_eq!(snapshot.get("ethtool -g eth1"), Some(&Entry::Text("RX:\t1\n\nTX:\t2".into())));
        assert!(snapshot.has("/sys/a/c") && !snapshot.has("/sys/a/f"));
        assert!("nothing".parse::<Snapshot>().is_err());
    }
}
