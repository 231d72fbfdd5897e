//! Sends an operator's request to the steward of any host.
//!
//! A request is signed for one connection, with a key that is derived from the cluster key and is
//! in no grant. So neither the link that carries it nor another companion can make or repeat one.

use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use hmac::{Hmac, KeyInit as _, Mac as _};
use rialto_config::Config;
use rialto_config::secrets::load_cluster_key;
use rialto_config::venue::Program;
use rialto_node::Request;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::hosts::Hosts;
use super::socket::{Answer, MESSAGE_BYTES_MAX, connect, receive, send};
use super::steward::Call;
use super::{LEADER_WAIT, POLL_INTERVAL, leader};
use crate::CliError;

/// The purpose of the key that signs requests.
pub(super) const PURPOSE: &[u8] = b"rialto steward";
/// Longer than the link takes to give up on a host.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than a node takes to give up on a request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(45);

/// A request to a steward.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Task {
    /// A request to its node.
    Node(Request),
    /// Hand leadership over to this host, and answer when it leads.
    TransferTo(u32),
    /// Keep this list of hosts, if it is newer.
    Hosts(Hosts),
}

/// The socket of this host's steward.
#[must_use]
pub fn steward_socket(config: &Config) -> PathBuf {
    config.control().directory.join("steward.sock")
}

/// The socket of this host's link. A caller sends a host's number and gets an [`Answer`]; after
/// `Ok` it is connected to that host's steward.
#[must_use]
pub fn link_socket(config: &Config) -> Option<PathBuf> {
    Some(config.venue()?.state(Program::Link).join("link.sock"))
}

pub(super) fn mac(key: &[u8; 32], challenge: &[u8; 32], task: &str) -> Hmac<Sha256> {
    let mut mac = Hmac::new_from_slice(key).expect("a key of any length");
    mac.update(challenge);
    mac.update(task.as_bytes());
    mac
}

/// A connection to the steward of `host`, and its challenge.
fn open(config: &Config, host: u32) -> io::Result<(UnixStream, [u8; 32])> {
    let link = link_socket(config).filter(|_| host != config.node().id);
    let mut stream = connect(&link.clone().unwrap_or_else(|| steward_socket(config)))?;
    stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
    if link.is_some() {
        send(&mut stream, &host)?;
        receive::<Answer>(&mut stream, MESSAGE_BYTES_MAX)?.map_err(io::Error::other)?;
    }
    let challenge = receive(&mut stream, MESSAGE_BYTES_MAX)?;
    Ok((stream, challenge))
}

/// Sends `task` to the steward of `host`, and waits for the answer.
///
/// # Errors
/// The refusal, or why there is no answer. [`ErrorKind::NotConnected`] if nothing was sent.
pub fn ask(config: &Config, host: u32, task: &Task) -> io::Result<String> {
    let key = load_cluster_key(&config.control().cluster_key_file).map_err(io::Error::other)?;
    let (mut stream, challenge) = open(config, host).map_err(|error| {
        let why = format!("cannot reach the node of host {host}, so nothing was sent: {error}");
        io::Error::new(ErrorKind::NotConnected, why)
    })?;
    let task = serde_json::to_string(task)?;
    let proof = mac(&key.derive(PURPOSE), &challenge, &task).finalize().into_bytes().into();
    stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    let answer = send(&mut stream, &Call::Task { task, proof })
        .and_then(|()| receive::<Answer>(&mut stream, MESSAGE_BYTES_MAX));
    let answer = answer.map_err(|error| {
        io::Error::other(format!(
            "no answer from host {host} ({error}); the request may have been carried out: see \
             `rialto cluster status`"
        ))
    });
    answer?.map_err(io::Error::other)
}

/// Sends `task` to the leader's steward, and waits for the answer.
///
/// # Errors
/// No leader is known, or [`ask`] fails.
pub fn ask_leader(config: &Config, task: &Task) -> Result<String, CliError> {
    let begun = Instant::now();
    // The counters name a new leader a moment late.
    let missed_leader = |error: &io::Error| {
        error.kind() == ErrorKind::NotConnected
            || error.to_string().starts_with("this node does not lead")
    };
    loop {
        match ask(config, leader(config)?, task) {
            Err(error) if missed_leader(&error) && begun.elapsed() < LEADER_WAIT => {
                thread::sleep(10 * POLL_INTERVAL);
            }
            answered => return Ok(answered?),
        }
    }
}
