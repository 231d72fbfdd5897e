//! Starts a cluster whose leader survives a stall of the host.
//!
//! A leader that stalls for an election timeout steps down, so tests need a long timeout. But a new
//! node waits up to four timeouts before it votes. Therefore the founder is promoted by request,
//! and the other nodes join with a short timeout and then restart with their own configuration.

use std::io;
use std::path::{Path, PathBuf};

use rialto_node::Request;
use rialto_runtime::counters::CounterReader;

use crate::wait::poll;
use crate::{NodeConfig, Running};

/// The election timeout of a cluster in which a test makes the leader fail.
pub const FAILOVER_MS: u32 = 2_000;
/// The election timeout of a cluster that needs no election: the longest allowed.
pub const STEADY_MS: u32 = 60_000;
/// The election timeout of a node that must join, or notice a failure, soon.
pub const QUICK_MS: u32 = 250;

/// A counter of the node with these logs, if it has published one of this name.
pub fn counter(logs: &Path, name: &str) -> Option<u64> {
    let reader = CounterReader::open(logs).ok()?;
    reader.counters().find(|(known, _)| known == name).map(|(_, value)| value)
}

/// Starts the voters with these configuration files; `spawn` starts the one at an index. When this
/// returns, all of them vote and the first one leads.
pub(crate) fn form(
    files: &[PathBuf],
    mut spawn: impl FnMut(usize) -> io::Result<Running>,
) -> io::Result<Vec<Running>> {
    let configs: Vec<_> = files.iter().map(|file| NodeConfig::read(file)).collect();
    let reaches = |at: usize, name: &str, value: usize| {
        let logs = configs[at].directory("logs");
        poll(name, || counter(logs, name).filter(|found| *found == value as u64))
    };
    let joining = format!("cluster = {{ election_ms = {QUICK_MS}, failover = 'manual' }}");
    let mut nodes = vec![spawn(0)?];
    for at in 1..files.len() {
        configs[at].clone().with(&joining).write(&files[at])?;
        nodes.push(spawn(at)?);
    }
    // A request that precedes the start would be lost.
    poll("the founder runs", || {
        counter(configs[0].directory("logs"), "replica.host").filter(|host| *host != 0)
    })?;
    poll("the founder leads", || {
        Request::Promote.ask(configs[0].directory("control")).ok()?;
        counter(configs[0].directory("logs"), "replica.leader").filter(|host| *host != 0)
    })?;
    for (at, node) in nodes.iter_mut().enumerate() {
        node.await_ready()?;
        reaches(at, "replica.voters", files.len())?;
    }
    for at in 1..files.len() {
        nodes[at].stop();
        configs[at].write(&files[at])?;
        nodes[at] = spawn(at)?;
        nodes[at].await_ready()?;
        reaches(at, "replica.voters", files.len())?;
    }
    Ok(nodes)
}
