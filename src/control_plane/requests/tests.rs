//! Tests the channel over a real socket. The test plays the replica.

use std::path::Path;
use std::time::{Duration, SystemTime};
use std::{fs, io, iter, thread};

use rialto_config::Config;
use serde_json::{Value, json};

use super::message::Signed;
use super::*;
use crate::error::{Cause, Error, Refusal};
use crate::wait::within;

fn config(control: &Path) -> Config {
    let text = format!(
        r#"node = {{ id = 1, name = "a" }}
        logs = {{ directory = "/logs" }}
        control = {{ directory = "{}" }}
        order_entry = {{ backend = "kernel", listen = "127.0.0.1:9001", allow = ["0.0.0.0/0"] }}
        feed = {{ group = "239.9.9.9:9100" }}"#,
        control.display()
    );
    Config::parse(Path::new("node.toml"), &text).unwrap()
}

fn wait_for<T>(found: impl Fn() -> Option<T>) -> T {
    within(Duration::from_mins(1), || io::Result::Ok(found())).unwrap().unwrap()
}

#[test]
fn simultaneous_requests_each_get_their_own_answer_or_fail() {
    let scratch = tempfile::tempdir().unwrap();
    let (config, queue) = (&config(scratch.path()), Queue::default());
    let _handler = Handler::start(config, &queue).unwrap();
    thread::scope(|scope| {
        for host in 0..21 {
            scope.spawn(move || match (host % 3, ask(config, Task::TransferTo(host))) {
                (0, Ok(text))
                | (1, Err(Error::Refused(Refusal { cause: Cause::NotLeader, text }))) => {
                    assert_eq!(text, host.to_string());
                }
                (2, Err(Error::Unanswered)) => {}
                (_, other) => panic!("host {host}: {other:?}"),
            });
        }
        let all: Vec<_> = iter::repeat_with(|| wait_for(|| queue.take())).take(21).collect();
        for (task, responder) in all.into_iter().rev() {
            let Task::TransferTo(host) = task else { panic!("{task:?}") };
            match host % 3 {
                0 => responder.send(Ok(host.to_string())),
                1 => responder.send(Err(Refusal::new(Cause::NotLeader, host))),
                _ => drop(responder),
            }
        }
    });
}

#[test]
fn a_request_that_has_failed_is_not_carried_out_later() {
    let queue = Queue::default();
    let cause = || queue.ask(Task::TransferTo(2), Duration::ZERO).unwrap_err().cause;
    assert_eq!(cause(), Cause::Other);
    assert!(queue.take().is_none());
    queue.put(Task::TransferTo(3));
    queue.close();
    assert_eq!(cause(), Cause::Stopping);
    assert!(queue.take().is_none());
}

#[test]
fn a_request_waits_for_a_node_that_starts_and_is_answered_by_one_that_stops() {
    let scratch = tempfile::tempdir().unwrap();
    let (control, queue) = (scratch.path(), Queue::default());
    thread::scope(|scope| {
        let asked = scope.spawn(|| Request::Promote.ask(control));
        wait_for(|| fs::metadata(control.join("request")).ok());
        let handler = Handler::start(&config(control), &queue);
        wait_for(|| queue.take()).1.send(Ok("done".to_owned()));
        drop(handler);
        assert_eq!(asked.join().unwrap().unwrap(), "done");
    });
    assert!(!control.join("request").exists(), "an earlier release would carry it out again");
}

#[test]
fn a_socket_that_was_removed_comes_back_until_the_node_stops() {
    let scratch = tempfile::tempdir().unwrap();
    let (control, path) = (scratch.path(), socket_path(scratch.path()));
    let handler = Handler::start(&config(control), &Queue::default());
    fs::remove_file(&path).unwrap();
    let mut stream = wait_for(|| socket::connect(&path).ok());
    socket::receive::<[u8; 32]>(&mut stream, socket::MESSAGE_BYTES_MAX).unwrap();
    drop((stream, handler));
    assert!(!path.exists());
}

#[test]
fn a_node_of_an_earlier_release_gets_simultaneous_requests_in_turn_as_files() {
    let scratch = tempfile::tempdir().unwrap();
    let control = scratch.path();
    drop(Handler::start(&config(control), &Queue::default()).unwrap());
    let tasks = [
        (Task::Node(Request::Transfer), r#""Transfer""#),
        (Task::Node(Request::Remove { host: 3 }), r#"{"Remove":{"host":3}}"#),
        (Task::TransferTo(2), r#"{"TransferTo":{"host":2}}"#),
    ];
    thread::scope(|scope| {
        for (task, text) in tasks.clone() {
            scope.spawn(move || {
                assert_eq!(ask(&config(control), task).unwrap_err().to_string(), text);
            });
        }
        // The node refuses each request with its text.
        for _ in &tasks {
            let (path, unfinished) = (control.join("request"), control.join("answer.new"));
            let file: Value = serde_json::from_slice(&wait_for(|| fs::read(&path).ok())).unwrap();
            fs::remove_file(path).unwrap();
            fs::write(&unfinished, json!({ "Err": file["request"].to_string() }).to_string())
                .unwrap();
            let token = file["token"].as_str().unwrap();
            fs::rename(unfinished, control.join(format!("answer.{token}"))).unwrap();
        }
    });
}

/// Writes a request as the clients up to 0.1.2 do.
fn write_request(control: &Path, token: &str, request: &str) {
    let unfinished = control.join("request.new");
    fs::write(&unfinished, format!(r#"{{"token":"{token}","request":{request}}}"#)).unwrap();
    fs::rename(unfinished, control.join("request")).unwrap();
}

#[test]
fn a_client_of_an_earlier_release_is_answered_through_files() {
    let scratch = tempfile::tempdir().unwrap();
    let (control, queue) = (scratch.path(), Queue::default());
    let _handler = Handler::start(&config(control), &queue).unwrap();
    let done = (Ok("done".to_owned()), r#"{"Ok":"done"}"#);
    let refused = (Err(Refusal::other("no")), r#"{"Err":"no"}"#);
    let recover = Task::Node(Request::RecoverQuorum { lost: [2].into() });
    for (token, text, task, (reply, answer)) in [
        ("71", r#""Promote""#, Task::Node(Request::Promote), done.clone()),
        ("72", r#"{"RecoverQuorum":{"lost":[2]}}"#, recover, refused),
        ("73", r#"{"TransferTo":{"host":2}}"#, Task::TransferTo(2), done),
    ] {
        write_request(control, token, text);
        let (taken, responder) = wait_for(|| queue.take());
        assert_eq!(taken, task);
        assert!(!control.join("request").exists());
        responder.send(reply);
        let path = control.join(format!("answer.{token}"));
        assert_eq!(wait_for(|| fs::read_to_string(&path).ok()), answer);
    }
}

#[test]
fn a_request_file_is_not_carried_out_if_it_is_stale_malformed_or_also_sent_to_the_socket() {
    let scratch = tempfile::tempdir().unwrap();
    let (control, path) = (scratch.path(), scratch.path().join("request"));
    for (token, request, hours) in
        [("7", r#""Promote""#, 1), ("7", r#""Unknown""#, 0), ("a/b", r#""Promote""#, 0)]
    {
        write_request(control, token, request);
        let written = SystemTime::now() - Duration::from_hours(hours);
        fs::File::open(&path).unwrap().set_modified(written).unwrap();
        assert_eq!((file::take(control), path.exists()), (None, false), "{token} {request}");
    }
    let turn = fs::File::create(control.join("request.lock")).unwrap();
    turn.lock().unwrap();
    write_request(control, "7", r#""Promote""#);
    assert_eq!(file::take(control), None);
    turn.unlock().unwrap();
    assert!(file::take(control).is_some());
}

#[test]
fn requests_between_hosts_keep_their_released_text() {
    for text in [
        r#"{"Node":"Promote"}"#,
        r#"{"Node":{"Add":{"host":4,"address":"10.9.1.4:9200","votes":true}}}"#,
        r#"{"Node":{"RecoverQuorum":{"lost":[2]}}}"#,
        r#"{"TransferTo":2}"#,
        r#"{"Hosts":{"version":7,"members":[{"host":1,"address":"10.9.1.1:9200"}],"learners":[]}}"#,
    ] {
        let request: Signed = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&request).unwrap(), text);
    }
    assert_eq!(serde_json::from_str::<Cause>(r#""OfALaterRelease""#).unwrap(), Cause::Other);
}
