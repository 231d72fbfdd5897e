//! The messages on a node's socket: a random challenge of the node, a [`Call`], and an
//! [`Answer`](super::socket::Answer). A refusal is followed by its [`Cause`](crate::Cause).

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use crate::membership::hosts::Hosts;
use crate::membership::joining::Application;

/// The purpose of the key that signs requests between hosts.
pub(super) const PURPOSE: &[u8] = b"rialto steward";
/// The file in the control directory with the key for requests from this host. Each start makes
/// a new one.
pub(super) const COOKIE_FILE: &str = "requests.cookie";

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Call an election now, because the leader has failed and the cluster leaves elections to
    /// operators.
    Promote,
    /// Hand leadership over to a node that has the whole log.
    Transfer,
    /// Hand leadership over to this host, and answer when it leads.
    TransferTo(u32),
    /// Add a host to the cluster.
    Add {
        /// The host's number.
        host: u32,
        /// The address where it receives messages of the cluster.
        address: SocketAddrV4,
        /// Whether the host will vote.
        votes: bool,
    },
    /// Remove a host permanently.
    Remove {
        /// The host's number.
        host: u32,
    },
    /// Switch all nodes to a version of the rules.
    Activate {
        /// The version.
        version: u32,
    },
    /// Propose these limits, with this size of the event log's segments. The event log has the
    /// outcome.
    Limits(rialto_engine::Capacity, u64),
    /// Report the state of the other hosts as a JSON list.
    Peers,
    /// Continue without a quorum that is permanently lost.
    RecoverQuorum {
        /// Hosts that are lost with their logs.
        lost: BTreeSet<u32>,
    },
}

/// The text of a [`Call::Task`]. Hosts of two releases exchange it during an upgrade, so its JSON
/// is fixed: most requests are under the key `Node`, and two have no such key.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Signed {
    /// From another node: keep this list of hosts, if it is newer.
    Hosts(Hosts),
    Node(Request),
    #[serde(untagged)]
    Bare(Request),
}

impl From<Request> for Signed {
    fn from(request: Request) -> Self {
        match request {
            Request::TransferTo(_) | Request::Limits(..) => Self::Bare(request),
            _ => Self::Node(request),
        }
    }
}

/// The one message of a client.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Call {
    /// A new host asks for its files.
    Join(Application),
    /// A request of an operator or of another node.
    Task {
        /// The request in JSON.
        task: String,
        /// The HMAC of the challenge and that text.
        proof: [u8; 32],
    },
}

/// The socket of the node with this control directory. Programs of other releases look for this
/// name too.
#[must_use]
pub fn socket_path(control: &Path) -> PathBuf {
    control.join("steward.sock")
}

pub(super) fn mac(key: &[u8], challenge: &[u8; 32], task: &str) -> Hmac<Sha256> {
    let mac = Hmac::new_from_slice(key).expect("a key of any length");
    mac.chain_update(challenge).chain_update(task)
}
