//! Starts, stops and kills the `rialto` process of a [`Site`].

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::bare::cluster::form;
use crate::{Running, SOON, Setup, Site, counter, fails, rialto, run, signal};

/// A node that runs, or was stopped and can run again.
#[derive(Debug)]
pub struct Node {
    /// Dropped first, so that the process ends before its files are removed.
    process: Option<Running>,
    pub site: Site,
}

impl Drop for Node {
    fn drop(&mut self) {
        // A process prints the log itself.
        if thread::panicking() && self.process.is_none() {
            eprintln!("the node's log:\n{}", self.site.log_text());
        }
    }
}

impl Node {
    pub fn start() -> Self {
        Self::start_with(&Setup::default())
    }

    pub fn start_with(setup: &Setup) -> Self {
        Self::start_at(Site::new(setup))
    }

    pub fn start_at(site: Site) -> Self {
        let node = Self::launch_at(site);
        node.awaits_ready();
        node
    }

    /// Starts the voters of a cluster, and waits until all of them vote. The first one leads.
    pub fn start_cluster(sites: Vec<Site>) -> Vec<Self> {
        let files: Vec<_> = sites.iter().map(Site::config).collect();
        let spawn = |at: usize| Running::spawn(&mut sites[at].command(), &sites[at].log());
        let processes = form(&files, spawn).unwrap_or_else(|error| {
            panic!("{error}\n{}", sites.iter().map(Site::log_text).collect::<String>())
        });
        processes
            .into_iter()
            .map(Some)
            .zip(sites)
            .map(|(process, site)| Self { process, site })
            .collect()
    }

    /// Starts the node, and does not wait until it is ready.
    pub fn launch_at(site: Site) -> Self {
        let mut node = Self { process: None, site };
        node.launch(&[]);
        node
    }

    /// Starts the node again with its existing files, and waits until it is ready.
    pub fn start_again(&mut self) {
        self.start_again_with(&[]);
    }

    /// Starts the node again with more arguments, and waits until it is ready.
    pub fn start_again_with(&mut self, arguments: &[&str]) {
        self.launch(arguments);
        self.awaits_ready();
    }

    /// Starts the node with more arguments, and does not wait until it is ready.
    pub fn launch(&mut self, arguments: &[&str]) {
        assert!(self.process.is_none(), "the node is running");
        let process = Running::spawn(self.site.command().args(arguments), &self.site.log());
        self.process = Some(process.unwrap());
    }

    fn process(&self) -> &Running {
        self.process.as_ref().expect("the node is running")
    }

    /// Waits until the node is ready. A node of a cluster is ready only if the cluster has a
    /// quorum.
    #[track_caller]
    pub fn awaits_ready(&self) {
        assert_eq!(self.process().next_line(SOON).expect("the node starts"), "ready");
    }

    /// Whether there is a line of output that no test has read, such as `ready`.
    pub fn said_something(&self) -> bool {
        self.process().next_line(Duration::ZERO).is_ok()
    }

    /// Starts the node with its existing files, expects it to fail, and returns the error.
    #[track_caller]
    pub fn fails_to_start(&self) -> String {
        assert!(self.process.is_none(), "the node is running");
        fails(&mut self.site.command())
    }

    /// Starts the node with more arguments. Returns whether it gets ready; otherwise it has failed
    /// with an error, which is in its log.
    #[track_caller]
    pub fn tries_to_start(&mut self, arguments: &[&str]) -> bool {
        self.launch(arguments);
        let is_ready = self.process().next_line(SOON).is_ok();
        if !is_ready {
            self.must_fail();
        }
        is_ready
    }

    /// Kills the node with SIGKILL, as the kernel does when memory runs out.
    pub fn kill9(&mut self) {
        self.process.take().expect("the node is running").kill();
    }

    /// Kills the node, starts it again, and waits until it is ready.
    pub fn crash_and_restart(&mut self) {
        self.kill9();
        self.start_again();
    }

    /// The path under which this test reaches a file that the node sees as `path`.
    pub fn sees(&self, path: &Path) -> PathBuf {
        format!("/proc/{}/root{}", self.process().id(), path.display()).into()
    }

    /// The operating system's number of the node's process.
    pub fn process_id(&self) -> u32 {
        self.process().id()
    }

    /// Sends a signal to the node, by name.
    pub fn signal(&self, name: &str) {
        signal(self.process().id(), name);
    }

    /// Sends SIGSTOP, and waits until every thread has stopped.
    pub fn suspend(&self) {
        self.process().suspend();
    }

    /// Stops the node with SIGTERM, and returns the dump of its books.
    pub fn stop_in_order(&mut self) -> String {
        let mut process = self.process.take().expect("the node is running");
        process.stop();
        // A node that took over an image of another node became ready again.
        while let Ok(line) = process.next_line(SOON) {
            assert_eq!(line, "ready");
        }
        fs::read_to_string(self.site.books()).unwrap()
    }

    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| process.status().is_none())
    }

    /// Waits until the node stops by itself with an error.
    pub fn must_fail(&mut self) {
        assert_eq!(self.process.take().expect("the node is running").wait().code(), Some(1));
    }

    /// `rialto market` with these words, as the operator OPER01 of this node.
    pub fn market_command(&self, words: &[&str]) -> Command {
        let mut command = rialto();
        command.arg("market").args(words).arg("--config").arg(self.site.config());
        if !matches!(words[0], "show" | "plan") {
            command.args(["--port", "OPER01", "--secrets"]).arg(self.site.secrets());
        }
        command
    }

    /// Runs [`Node::market_command`]. Returns whether it succeeded, and its output.
    pub fn market(&self, words: &[&str]) -> (bool, String) {
        run(self.market_command(words).env("RUST_LOG", "off"))
    }

    /// A counter as the node last published it.
    #[track_caller]
    pub fn stat(&self, name: &str) -> u64 {
        counter(&self.site.logs, name).unwrap_or_else(|| panic!("no counter {name}"))
    }

    /// A counter from the log line of the last agent of this name that closed.
    pub fn counter(&self, agent: &str, name: &str) -> u64 {
        let log = self.site.log_text();
        let line = log.lines().rfind(|line| line.contains(agent) && line.contains("counters="));
        let line = line.unwrap_or_else(|| panic!("{agent} did not close:\n{log}"));
        let (_, rest) = line.split_once(&format!(" {name}: ")).expect("the line has the counter");
        rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
    }
}
