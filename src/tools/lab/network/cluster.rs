//! A cluster in its lab: each node is a process in a network namespace of its own.

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use rialto_config::secrets::load_or_create_cluster_key;
use rialto_local::children::{Children, ProcessId};
use rialto_local::program::rialto_path;

use super::nodes::program_on;
use super::site::{self, Directories, NodeDirectories, Setup};
use crate::LabError;

/// Time limit for every event that a command waits for.
pub(crate) const SOON: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The nodes of the lab, with their processes.
#[derive(Debug)]
pub(crate) struct Cluster {
    dir: PathBuf,
    /// The program `rialto` that the nodes run.
    program: PathBuf,
    pub(crate) children: Children,
    /// The directories of each node.
    pub(crate) sites: Vec<NodeDirectories>,
    /// The process of each node, and the number of its starts.
    pub(crate) running: Vec<(ProcessId, u32)>,
}

impl Cluster {
    /// Starts all nodes, with the keys of `settings` added to their configurations. The first node
    /// gets the market file.
    pub(crate) fn begin(
        setup: &Setup,
        directories: Directories<'_>,
        settings: &str,
    ) -> Result<Self, LabError> {
        let program = rialto_path()?;
        let dir = directories.files;
        load_or_create_cluster_key(&site::cluster_key(dir))?;
        let sites: Vec<_> =
            (1..=setup.nodes).map(|host| NodeDirectories::new(directories, host)).collect();
        for site in &sites {
            site.settings(setup).with(settings).write(&site.config())?;
        }
        fs::write(site::market(dir), site::market_text(setup.brokers))?;
        let children = Children::new(dir);
        let mut cluster =
            Self { dir: dir.to_owned(), program, children, running: Vec::new(), sites };
        for at in 0..cluster.sites.len() {
            let process = cluster.launch(at, 1)?;
            cluster.running.push((process, 1));
        }
        // A node becomes ready only when most nodes run, so all are started first.
        let all = cluster.running.iter().map(|(process, _)| *process).collect();
        cluster.children.await_lines(all, "ready", SOON)?;
        let voters = u64::from(setup.nodes);
        cluster.await_that("the nodes to be one cluster", |cluster| {
            cluster.leader().is_some_and(|at| cluster.sites[at].counter("voters") == voters)
        })?;
        Ok(cluster)
    }

    /// Starts node `at` for the `time`-th time, and waits until it is ready.
    pub(crate) fn start(&mut self, at: usize, time: u32) -> Result<ProcessId, LabError> {
        let process = self.launch(at, time)?;
        self.children.await_line(process, "ready", SOON)?;
        Ok(process)
    }

    fn launch(&mut self, at: usize, time: u32) -> Result<ProcessId, LabError> {
        let site = &self.sites[at];
        let mut command = program_on(site.host, &self.program);
        command.arg("run").arg("--config").arg(site.config());
        command.arg("--books-out").arg(site.books());
        if at == 0 && time == 1 {
            command.arg("--market").arg(site::market(&self.dir));
            command.arg("--secrets").arg(site::secrets(&self.dir));
        }
        Ok(self.children.start(&format!("node{}-{time}", site.host), command)?)
    }

    /// The leader, according to the counters of the nodes: the one that leads in the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |at: &usize| self.sites[*at].counter("leads");
        (0..self.sites.len()).filter(|at| leads(at) > 0).max_by_key(leads)
    }

    /// Waits until `is_so` holds; `what` names it in the error.
    pub(crate) fn await_that(
        &self,
        what: &str,
        is_so: impl Fn(&Self) -> bool,
    ) -> Result<(), LabError> {
        let given_up = Instant::now() + SOON;
        while !is_so(self) {
            if Instant::now() > given_up {
                return Err(slow(what));
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Stops all nodes in order.
    pub(crate) fn stop(&mut self) -> Result<(), LabError> {
        for (process, _) in self.running.clone() {
            self.children.terminate(process)?;
            self.children.join(process, SOON)?;
        }
        Ok(())
    }
}

/// The error for something that did not happen within [`SOON`].
pub(crate) fn slow(what: &str) -> LabError {
    let text = format!("gave up after waiting {} s for {what}", SOON.as_secs());
    io::Error::new(io::ErrorKind::TimedOut, text).into()
}
