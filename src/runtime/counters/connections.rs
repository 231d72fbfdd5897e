//! The brokers' connections, in a file beside the counters: a line of JSON for each.

use std::cmp::Reverse;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::SocketAddrV4;
use std::path::Path;

use serde::{Deserialize, Serialize};

const FILE: &str = "connections";

/// A connection of order entry. Its counts are since it was opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionRow {
    /// `None` before its login.
    pub port: Option<String>,
    pub peer: SocketAddrV4,
    /// `None` over UDP.
    pub round_trip_us: Option<u32>,
    /// Segments of TCP in both directions, or messages that a peer over UDP has requested.
    pub retransmissions: u32,
    /// Times that it was left unread for its rate, or datagrams that were dropped for it.
    pub throttled: u32,
    pub unread_bytes: usize,
    pub unsent_bytes: usize,
}

impl ConnectionRow {
    /// The headings of [`ConnectionRow::cells`].
    pub const COLUMNS: [&str; 7] =
        ["port", "peer", "rtt us", "retransmits", "throttled", "unread", "unsent"];

    #[must_use]
    pub fn cells(&self) -> [String; 7] {
        [
            self.port.clone().unwrap_or_else(|| "-".to_owned()),
            self.peer.to_string(),
            self.round_trip_us.map_or_else(|| "UDP".to_owned(), |time| time.to_string()),
            self.retransmissions.to_string(),
            self.throttled.to_string(),
            self.unread_bytes.to_string(),
            self.unsent_bytes.to_string(),
        ]
    }

    /// The rows of the node with this logs directory, those with the most trouble first.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read_all(logs: &Path) -> io::Result<Vec<Self>> {
        let file = File::open(logs.join(FILE))?;
        // A node that hangs may hold the lock. Without it, a row may be missing or appear twice.
        let _best_effort = file.try_lock_shared();
        let text = io::read_to_string(file)?;
        let mut rows: Vec<Self> = text.lines().flat_map(serde_json::from_str).collect();
        rows.sort_by_cached_key(|row| (Reverse(row.trouble()), row.port.clone()));
        Ok(rows)
    }

    /// A waiting KiB weighs as much as a retransmission.
    fn trouble(&self) -> u64 {
        let waiting = self.unread_bytes.saturating_add(self.unsent_bytes) as u64 >> 10;
        waiting + u64::from(self.retransmissions) + u64::from(self.throttled)
    }

    /// Overwrites the file: a rename or a truncation would make ext4 write it to the disk at once.
    ///
    /// # Errors
    /// It cannot be written, or is being read.
    pub fn write_all(logs: &Path, rows: &[Self]) -> io::Result<()> {
        let mut text = Vec::new();
        for row in rows {
            serde_json::to_writer(&mut text, row)?;
            text.push(b'\n');
        }
        let mut file =
            File::options().write(true).create(true).truncate(false).open(logs.join(FILE))?;
        file.try_lock()?;
        file.write_all(&text)?;
        file.set_len(text.len() as u64)
    }
}
