//! A cluster in its lab: each node is a process in a network namespace of its own.

use std::path::{Path, PathBuf};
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

/// The program `rialto` that the nodes run.
#[derive(Clone, Debug)]
pub struct Program {
    /// Its file.
    pub path: PathBuf,
    /// Further options of `rialto run`.
    pub options: Vec<String>,
}

/// The nodes of the lab, with their processes.
#[derive(Debug)]
pub struct Cluster {
    dir: PathBuf,
    program: Program,
    pub(crate) children: Children,
    /// The directories of each node.
    pub sites: Vec<NodeDirectories>,
    /// The process of each node, and the number of its starts.
    pub(crate) running: Vec<(ProcessId, u32)>,
}

impl Cluster {
    /// Starts all nodes, with their files in `dir` and their logs in `logs`. The first node gets
    /// the market file.
    pub fn begin(setup: &Setup, dir: &Path, logs: &Path) -> Result<Self, LabError> {
        Self::begin_with(setup, Directories { files: dir, logs, shared_memory: logs }, |text| text)
    }

    /// Begins a cluster with configurations that `adapt` changes.
    pub(crate) fn begin_with(
        setup: &Setup,
        directories: Directories<'_>,
        adapt: impl Fn(String) -> String,
    ) -> Result<Self, LabError> {
        let program = Program { path: rialto_path()?, options: Vec::new() };
        Self::begin_running(program, setup, directories, adapt)
    }

    /// Begins a cluster whose nodes run `program`.
    pub fn begin_running(
        program: Program,
        setup: &Setup,
        directories: Directories<'_>,
        adapt: impl Fn(String) -> String,
    ) -> Result<Self, LabError> {
        let dir = directories.files;
        load_or_create_cluster_key(&site::cluster_key(dir))?;
        let sites: Vec<_> =
            (1..=setup.nodes).map(|host| NodeDirectories::new(directories, host)).collect();
        for site in &sites {
            fs::write(site.config(), adapt(site.config_text(setup)))?;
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
        if setup.nodes > 1 {
            let voters = u64::from(setup.nodes);
            cluster.await_that("the nodes to be one cluster", |cluster| {
                cluster.leader().is_some_and(|at| cluster.sites[at].counter("voters") == voters)
            })?;
        }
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
        let mut command = program_on(site.host, &self.program.path);
        command.arg("run").arg("--config").arg(site.config()).args(&self.program.options);
        command.arg("--books-out").arg(site.books());
        if at == 0 && time == 1 {
            command.arg("--market").arg(site::market(&self.dir));
            command.arg("--secrets").arg(site::secrets(&self.dir));
        }
        Ok(self.children.start(&format!("node{}-{time}", site.host), command)?)
    }

    /// The leader, according to the counters of the nodes: the one that leads in the highest term.
    pub fn leader(&self) -> Option<usize> {
        let leads = |at: &usize| self.sites[*at].counter("leads");
        (0..self.sites.len()).filter(|at| leads(at) > 0).max_by_key(leads)
    }

    /// The operating system's number of the process of node `at`.
    pub fn pid(&self, at: usize) -> u32 {
        self.children.pid(self.running[at].0)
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
    pub fn stop(&mut self) -> Result<(), LabError> {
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
