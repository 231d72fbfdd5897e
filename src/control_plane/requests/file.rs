//! Requests as files in the control directory, one at a time. Nodes and clients of the releases up
//! to 0.1.2 use them in place of the socket.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{io, process};

use serde::{Deserialize, Serialize};

use super::message::{Request, Task};
use super::queue::{REPLY_TIMEOUT, Reply};
use super::socket::{Answer, decode};
use crate::error::{Cause, Error, Refusal};
use crate::files::about;
use crate::wait::within;

/// How long a request waits for a node that is starting.
const TAKEN_WITHIN: Duration = Duration::from_secs(5);
const REQUEST_FILE: &str = "request";
/// A client that also tries the socket locks this file while its request file exists.
const LOCK_FILE: &str = "request.lock";

/// The contents of the request file.
#[derive(Serialize, Deserialize)]
struct Contents {
    /// The client's process id, which ends the name of the answer's file.
    token: String,
    request: FiledTask,
}

/// A [`Task`] in the form that the file has.
#[derive(Serialize, Deserialize)]
enum FiledTask {
    TransferTo {
        host: u32,
    },
    #[serde(untagged)]
    Node(Request),
    #[serde(untagged)]
    Other(Task),
}

/// Takes the request of an earlier client. Also returns the file for its [`answer`].
pub(super) fn take(control: &Path) -> Option<(Task, PathBuf)> {
    let (path, taken) = (control.join(REQUEST_FILE), control.join("request.taken"));
    let written = fs::metadata(&path).and_then(|file| file.modified()).ok()?;
    // The holder of the lock sends its request to the socket too, and it must not act twice.
    let turn = File::open(control.join(LOCK_FILE));
    if turn.as_ref().is_ok_and(|file| file.try_lock().is_err()) {
        return None;
    }
    let text = fs::rename(&path, &taken).and_then(|()| fs::read(&taken)).ok()?;
    let _ = fs::remove_file(&taken);
    // A client that was killed has left the file, and nobody expects its effect any more.
    if written.elapsed().is_ok_and(|age| age > REPLY_TIMEOUT) {
        return None;
    }
    let Contents { token, request } = decode(&text).ok()?;
    let task = match request {
        FiledTask::TransferTo { host } => Task::TransferTo(host),
        FiledTask::Node(request) => Task::Node(request),
        FiledTask::Other(task) => task,
    };
    Some((task, control.join(format!("answer.{}", token.parse::<u32>().ok()?))))
}

/// Writes the answer to a request from [`take`].
pub(super) fn answer(path: &Path, reply: Reply) -> io::Result<()> {
    let answer: Answer = reply.map_err(|refusal| refusal.text);
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(".new");
    fs::write(&unfinished, serde_json::to_vec(&answer)?)?;
    fs::rename(unfinished, path)
}

/// Writes the request, and waits for its answer. Meanwhile it tries `by_socket`, which has the
/// answer if a node of this release starts instead.
pub(super) fn ask(
    control: &Path,
    task: &Task,
    by_socket: impl Fn() -> Result<Option<String>, Error>,
) -> Result<String, Error> {
    let _turn = await_turn(&control.join(LOCK_FILE))?;
    let token = process::id().to_string();
    let request = match task.clone() {
        Task::Node(request) => FiledTask::Node(request),
        Task::TransferTo(host) => FiledTask::TransferTo { host },
        task @ Task::Limits(..) => FiledTask::Other(task),
    };
    let (path, answer) = (control.join(REQUEST_FILE), control.join(format!("answer.{token}")));
    let _ = fs::remove_file(&answer);
    let unfinished = control.join(format!("request.{token}"));
    let text = serde_json::to_string(&Contents { token, request }).map_err(io::Error::from)?;
    fs::write(&unfinished, &text)
        .and_then(|()| fs::rename(&unfinished, &path))
        .map_err(|error| about(control, &error))?;
    let by_file = || {
        let Ok(text) = fs::read(&answer) else { return Ok(None) };
        let _ = fs::remove_file(&answer);
        let refused = |text| Error::Refused(Refusal { cause: Cause::Unstated, text });
        decode::<Answer>(&text)?.map(Some).map_err(refused)
    };
    let said = within(TAKEN_WITHIN, || by_file()?.map_or_else(&by_socket, |said| Ok(Some(said))));
    // A node that takes the request removes the file, and an earlier client may have replaced it.
    let is_withdrawn = fs::read_to_string(&path).is_ok_and(|found| found == text)
        && fs::remove_file(&path).is_ok();
    match said? {
        Some(said) => Ok(said),
        None if is_withdrawn => Err(Error::NotTaken),
        None => within(REPLY_TIMEOUT, by_file)?.ok_or(Error::Unanswered),
    }
}

/// Waits until no other client uses the file, and returns the lock.
fn await_turn(path: &Path) -> Result<File, Error> {
    let file =
        File::open(path).or_else(|_| File::create(path)).map_err(|error| about(path, &error))?;
    within(REPLY_TIMEOUT, || io::Result::Ok(file.try_lock().ok()))?.ok_or(Error::NotTaken)?;
    Ok(file)
}
