//! The drill's subscriber over Aeron: `rialto feed --aeron`, to which every node publishes. At the
//! end its books must equal those of every node.

use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use rialto_console::eprintln;
use rialto_event_store::Reader;
use rialto_local::children::{Children, ProcessId};
use rialto_local::{program, quoted};
use rialto_protocol::types::event::EventHeader;
use serde_json::Value;

use crate::LabError;
use crate::network::cluster::{Cluster, SOON, slow};
use crate::network::nodes::{INSIDE, NETWORK, PREFIX, front_address};

/// The group of the line, and the port of every node's re-request server.
const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 11), 9_100);
const REQUESTS_PORT: u16 = 9_101;

/// The tables that make a node publish the line. Its driver's directory is in `memory`.
pub(super) fn tables(memory: &Path) -> String {
    format!(
        "[recovery]\nrequests = \"0.0.0.0:{REQUESTS_PORT}\"\nallow = [\"{NETWORK}/{PREFIX}\"]\n\
         [recovery.aeron]\ngroup = \"{GROUP}\"\nshared_memory = {}\n",
        quoted(memory)
    )
}

/// The running subscriber.
pub(super) struct AeronSubscriber {
    children: Children,
    process: ProcessId,
    books: PathBuf,
}

/// The messages that the subscriber has received, and the books that it has built.
pub(super) struct Subscribed {
    /// The last line of `rialto feed --json`.
    pub(super) summary: Value,
    pub(super) are_books_equal: bool,
}

impl AeronSubscriber {
    pub(super) fn start(cluster: &Cluster, dir: &Path, memory: &Path) -> Result<Self, LabError> {
        let books = dir.join("subscriber.books");
        let mut command = program::rialto()?;
        command.args(["feed", "--quiet", "--json", "--aeron", &GROUP.to_string()]);
        command.args(["--interface", &INSIDE.to_string()]);
        command.arg("--shared-memory").arg(memory).arg("--books-out").arg(&books);
        for site in &cluster.sites {
            command.arg("--recover").arg(format!("{}:{REQUESTS_PORT}", front_address(site.host)));
        }
        let mut children = Children::new(dir);
        let process = children.start("subscriber", command)?;
        children.await_line(process, "session ", SOON)?;
        eprintln!("drill: every node publishes the feed over Aeron to {GROUP}; aeron-rs reads it");
        Ok(Self { children, process, books })
    }

    /// After trading has ended: waits until the subscriber and all nodes have the feed's last
    /// message, stops them, and compares their books.
    pub(super) fn finish(mut self, cluster: &mut Cluster) -> Result<Subscribed, LabError> {
        let leader = cluster.leader().ok_or_else(|| slow("a leader"))?;
        let last = last_message(&cluster.sites[leader].events())?;
        cluster.await_that("every node to have the feed's last message", |cluster| {
            cluster.sites.iter().all(|site| last_message(&site.events()).ok() == Some(last))
        })?;
        self.children.await_line(self.process, &format!("sequence {last} "), SOON)?;
        self.children.terminate(self.process)?;
        let summary = self.children.await_line(self.process, "{", SOON)?;
        self.children.join(self.process, SOON)?;
        cluster.stop()?;
        let books = fs::read(&self.books)?;
        let mut are_books_equal = true;
        for site in &cluster.sites {
            are_books_equal &= fs::read(site.books())? == books;
        }
        let summary = serde_json::from_str(&summary).map_err(std::io::Error::other)?;
        Ok(Subscribed { summary, are_books_equal })
    }
}

/// The sequence number of the feed's last message in an event log.
fn last_message(events: &Path) -> Result<u64, LabError> {
    let mut reader = Reader::open(events)?;
    let mut last = 0;
    while let Some(frame) = reader.next_frame()? {
        for record in frame.records() {
            last =
                last.max(EventHeader::view(record?.lines).map_or(0, |event| event.feed_sequence));
        }
    }
    Ok(last)
}
