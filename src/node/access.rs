//! The access file, which lists the networks that may use order entry. It is read again whenever it
//! changes. A reload also renews `order_entry.allow` and the certificate of order entry.
//!
//! An invalid file changes nothing: the previous lists stay in force, and the log says what is
//! wrong.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_config::{Access, OrderEntry};
use rialto_net::ipv4::Ipv4Network;
#[cfg(feature = "tls")]
use rialto_net::tls::{Identity, identity};
use rialto_net::{AccessList, PortNetworks};
use rialto_runtime::agent::{Publisher, Watch, steady_time};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::log::{info, warn};

use super::NodeError;

/// Passes the access lists to transports and gateways.
#[derive(Debug)]
pub(super) struct AccessFile {
    /// None if the configuration names no access file. Then nothing ever changes.
    path: Option<PathBuf>,
    /// The networks that the node's configuration allows.
    allow: Vec<Ipv4Network>,
    list: Publisher<AccessList>,
    ports: Publisher<PortNetworks>,
    /// The certificate of order entry over TLS.
    #[cfg(feature = "tls")]
    identity: Option<Publisher<Identity>>,
    /// Stamp of the file that was read last, and of the file at the last check.
    read: Option<Stamp>,
    seen: Option<Stamp>,
    look_at: Instant,
    counters: AccessCounters,
    published: CounterBlock,
}

/// What changes when a file is written: inode, size, and modification time in seconds and
/// nanoseconds.
type Stamp = [i128; 4];

counter_set! {
    /// Counts the changes of the access file.
    pub(super) struct AccessCounters {
        /// Changes that were applied.
        changes,
        /// Changes that were refused, because the file was invalid.
        refused,
    }
}

/// Interval between two checks of the file. A change is applied once the file has not changed
/// between two checks, because an editor may write it in parts.
const INTERVAL: Duration = Duration::from_millis(500);

impl AccessFile {
    /// Reads the access file, if `entry` names one.
    ///
    /// # Errors
    /// The file is invalid. A node does not start with other lists than configured.
    pub(super) fn open(entry: &OrderEntry, published: CounterBlock) -> Result<Self, NodeError> {
        let path = entry.access_file.clone();
        let read = path.as_ref().and_then(stamp);
        let access = lists(entry)?;
        Ok(Self {
            #[cfg(feature = "tls")]
            identity: certificate(entry)?.map(Publisher::new),
            path,
            allow: entry.allow.clone(),
            list: Publisher::new(access.list),
            ports: Publisher::new(access.ports),
            read,
            seen: read,
            look_at: Instant::now() + INTERVAL,
            counters: AccessCounters::default(),
            published,
        })
    }

    /// The networks that may connect, for a transport.
    pub(super) fn list(&self) -> Watch<AccessList> {
        self.list.watch()
    }

    /// The networks from which each port may log in, for a gateway.
    pub(super) fn ports(&self) -> Watch<PortNetworks> {
        self.ports.watch()
    }

    /// The certificate, for the gateway of order entry over TLS.
    #[cfg(feature = "tls")]
    pub(super) fn identity(&self) -> Option<Watch<Identity>> {
        self.identity.as_ref().map(Publisher::watch)
    }

    /// Puts the files of a reload in force.
    pub(super) fn renew(&mut self, renewal: Renewal) {
        (self.path, self.allow) = (renewal.path, renewal.allow);
        self.list.publish(renewal.access.list);
        self.ports.publish(renewal.access.ports);
        #[cfg(feature = "tls")]
        if let (Some(publisher), Some(identity)) = (&self.identity, renewal.identity) {
            publisher.publish(identity);
        }
    }

    /// Applies a change of the file, if there is one. Called in each cycle; checks the file once
    /// per [`INTERVAL`].
    pub(super) fn look(&mut self) {
        let now = Instant::now();
        let Some(path) = self.path.as_ref().filter(|_| now >= self.look_at) else { return };
        self.look_at = now + INTERVAL;
        let stamp = stamp(path);
        let settled = stamp == self.seen;
        self.seen = stamp;
        if settled && stamp != self.read {
            self.read = stamp;
            match Access::load(path, &self.allow) {
                Ok(access) => {
                    info!(path = %path.display(), "access lists updated");
                    self.list.publish(access.list);
                    self.ports.publish(access.ports);
                    self.counters.changes += 1;
                }
                Err(error) => {
                    warn!(%error, "access file is invalid; the previous access lists stay in \
                                   force");
                    self.counters.refused += 1;
                }
            }
        }
        if self.published.is_due(steady_time()) {
            self.counters.publish(&mut self.published);
        }
    }
}

/// The access lists and the certificate of a reload, read and not yet in force.
pub(super) struct Renewal {
    path: Option<PathBuf>,
    allow: Vec<Ipv4Network>,
    access: Access,
    #[cfg(feature = "tls")]
    identity: Option<Identity>,
}

impl Renewal {
    pub(super) fn read(entry: &OrderEntry) -> Result<Self, NodeError> {
        Ok(Self {
            path: entry.access_file.clone(),
            allow: entry.allow.clone(),
            access: lists(entry)?,
            #[cfg(feature = "tls")]
            identity: certificate(entry)?,
        })
    }
}

fn lists(entry: &OrderEntry) -> Result<Access, NodeError> {
    Ok(match &entry.access_file {
        None => Access::of(&entry.allow),
        Some(path) => Access::load(path, &entry.allow)?,
    })
}

#[cfg(feature = "tls")]
fn certificate(entry: &OrderEntry) -> Result<Option<Identity>, NodeError> {
    let read = entry.tls.as_ref().map(|tls| identity(&tls.certificate, &tls.key));
    read.transpose().map_err(NodeError::front)
}

fn stamp(path: &PathBuf) -> Option<Stamp> {
    let about = fs::metadata(path).ok()?;
    let (inode, size) = (about.ino().into(), about.size().into());
    Some([inode, size, about.mtime().into(), about.mtime_nsec().into()])
}
