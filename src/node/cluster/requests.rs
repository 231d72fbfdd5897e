//! Operators' requests to a node of a cluster. Followers accept no connections, so a request is a
//! file next to the control file; the node reads it, and writes the answer to another file.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{fs, io, process, thread};

use serde::{Deserialize, Serialize};

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Call an election now, because the leader has failed and the cluster leaves elections to
    /// operators.
    Promote,
    /// Hand leadership over to a node that has the whole log.
    Transfer,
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
    /// Report the state of the other hosts as a JSON list.
    Peers,
    /// Continue without a quorum that is permanently lost.
    RecoverQuorum {
        /// Hosts that are lost with their logs.
        lost: BTreeSet<u32>,
    },
}

/// Everything that a node can be asked. [`Request`] is released, so further requests are here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Task {
    /// Hand leadership over to this host, and answer when it leads.
    TransferTo { host: u32 },
    #[serde(untagged)]
    Request(Request),
}

/// The answer for the operator: what happens now, or why the request is refused.
#[doc(hidden)]
pub(crate) type Answer = Result<String, String>;

const NAME: &str = "request";
/// A node reads requests every few milliseconds; some answers need a survey of the other hosts.
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);
const TAKEN_WITHIN: Duration = Duration::from_secs(5);
const LOOK_INTERVAL: Duration = Duration::from_millis(5);

/// The contents of a request's file.
#[derive(Debug, Serialize, Deserialize)]
struct Asked {
    /// The suffix of the answer's file name.
    token: String,
    request: Task,
}

impl Request {
    /// Sends the request to the node whose control file is in `directory`, and waits for the
    /// answer.
    ///
    /// # Errors
    /// A file error, no running node, or the node's refusal.
    pub fn ask(self, directory: &Path) -> io::Result<String> {
        Task::Request(self).ask(directory)
    }

    /// As [`Request::ask`] for [`Request::Transfer`], but to `host`, and waits until that leads.
    ///
    /// # Errors
    /// As [`Request::ask`].
    #[doc(hidden)]
    pub fn transfer_to(host: u32, directory: &Path) -> io::Result<String> {
        Task::TransferTo { host }.ask(directory)
    }
}

impl Task {
    fn ask(self, directory: &Path) -> io::Result<String> {
        let token = process::id().to_string();
        let (path, answer) = (directory.join(NAME), directory.join(answer_name(&token)));
        let unfinished = directory.join("request.new");
        let asked = Asked { token, request: self };
        fs::write(&unfinished, serde_json::to_vec(&asked)?)?;
        let _ = fs::remove_file(&answer);
        fs::rename(&unfinished, &path)?;
        let begun = Instant::now();
        loop {
            if let Ok(text) = fs::read(&answer) {
                let _ = fs::remove_file(&answer);
                return serde_json::from_slice::<Answer>(&text)?.map_err(io::Error::other);
            }
            let timed_out = |why| Err(io::Error::new(io::ErrorKind::TimedOut, why));
            if path.exists() && begun.elapsed() > TAKEN_WITHIN {
                let _ = fs::remove_file(&path);
                return timed_out("no node is running there");
            }
            if begun.elapsed() > ANSWERED_WITHIN {
                return timed_out("the node has not answered");
            }
            thread::sleep(LOOK_INTERVAL);
        }
    }
}

fn answer_name(token: &str) -> String {
    format!("answer.{token}")
}

/// Passes requests and answers between their files, or the node itself, and the replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct Requests(Arc<Desk>);

#[derive(Debug, Default)]
struct Desk {
    /// Whether there is a new request. A duty cycle checks only this flag.
    is_asked: AtomicBool,
    papers: Mutex<Papers>,
}

#[derive(Debug, Default)]
struct Papers {
    request: Option<Task>,
    /// The suffix of the file name that the answer gets.
    token: Option<String>,
    answer: Option<Answer>,
}

impl Requests {
    /// Makes a request of the node itself. Replaces a request that was not taken yet; the answer is
    /// dropped.
    pub(crate) fn put(&self, request: Request) {
        let mut papers = self.lock();
        (papers.request, papers.token, papers.answer) = (Some(Task::Request(request)), None, None);
        self.0.is_asked.store(true, Ordering::Release);
    }

    /// Writes a pending answer to its file, and reads a new request from its file.
    pub(crate) fn look(&self, directory: &Path) {
        let mut papers = self.lock();
        if let Some(answer) = papers.answer.take()
            && let Some(token) = papers.token.take()
            && let Ok(text) = serde_json::to_vec(&answer)
        {
            let unfinished = directory.join("answer.new");
            let written = fs::write(&unfinished, text);
            drop(
                written.and_then(|()| fs::rename(unfinished, directory.join(answer_name(&token)))),
            );
        }
        let path = directory.join(NAME);
        let Ok(text) = fs::read(&path) else { return };
        let _ = fs::remove_file(&path);
        if let Ok(Asked { token, request }) = serde_json::from_slice(&text) {
            (papers.request, papers.token, papers.answer) = (Some(request), Some(token), None);
            self.0.is_asked.store(true, Ordering::Release);
        }
    }

    /// Returns the new request, if there is one.
    pub(crate) fn take(&self) -> Option<Task> {
        if !self.0.is_asked.swap(false, Ordering::Acquire) {
            return None;
        }
        self.lock().request.take()
    }

    /// Answers the request that was taken last.
    pub(crate) fn answer(&self, answer: Answer) {
        self.lock().answer = Some(answer);
    }

    fn lock(&self) -> MutexGuard<'_, Papers> {
        self.0.papers.lock().expect("a panic ends the process")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_requests_keep_the_text_that_an_earlier_node_reads() {
        for (request, text) in [
            (Request::Transfer, r#""Transfer""#),
            (Request::Remove { host: 3 }, r#"{"Remove":{"host":3}}"#),
            (Request::RecoverQuorum { lost: [2].into() }, r#"{"RecoverQuorum":{"lost":[2]}}"#),
        ] {
            let task = Task::Request(request);
            assert_eq!(serde_json::to_string(&task).unwrap(), text);
            assert_eq!(serde_json::from_str::<Task>(text).unwrap(), task);
        }
    }

    #[test]
    fn a_request_is_taken_once_and_answered() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        let requests = Requests::default();
        let place = directory.to_owned();
        let asked = thread::spawn(move || Request::Remove { host: 3 }.ask(&place));
        let mut answered = false;
        while !asked.is_finished() {
            requests.look(directory);
            if let Some(request) = requests.take() {
                assert_eq!(request, Task::Request(Request::Remove { host: 3 }));
                assert!(!answered && requests.take().is_none());
                requests.answer(Err("host 3 is no member".to_owned()));
                answered = true;
            }
            thread::sleep(Duration::from_millis(1));
        }
        let error = asked.join().unwrap().unwrap_err();
        assert_eq!(error.to_string(), "host 3 is no member");
    }
}
