//! Asks a node of an earlier release, which polls a file in its control directory and takes one
//! request at a time.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;
use std::{io, process};

use serde_json::json;

use super::message::Task;
use super::queue::REPLY_TIMEOUT;
use super::socket::{Answer, decode};
use crate::error::{Cause, Error, Refusal};
use crate::files::about;
use crate::wait::within;

/// How long a request waits for a node that is starting.
const TAKEN_WITHIN: Duration = Duration::from_secs(5);

/// Writes the request, and waits for its answer. Meanwhile it tries `by_socket`, which has the
/// answer if a node of this release starts instead.
pub(super) fn ask(
    control: &Path,
    task: &Task,
    by_socket: impl Fn() -> Result<Option<String>, Error>,
) -> Result<String, Error> {
    let _turn = await_turn(&control.join("request.lock"))?;
    let token = process::id().to_string();
    let request = match task {
        Task::Node(request) => json!(request),
        Task::TransferTo(host) => json!({ "TransferTo": { "host": host } }),
        Task::Limits(..) => json!(task),
    };
    let (path, answer) = (control.join("request"), control.join(format!("answer.{token}")));
    let _ = fs::remove_file(&answer);
    let unfinished = control.join(format!("request.{token}"));
    let text = json!({ "token": token, "request": request }).to_string();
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
