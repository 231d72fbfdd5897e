//! Tests the channel over a real socket. The test plays the replica.

use std::assert_matches;
use std::path::Path;
use std::time::Duration;
use std::{fs, io, iter, thread};

use rialto_config::Config;
use serde_json::json;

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
            scope.spawn(move || match (host % 3, ask(config, Request::TransferTo(host))) {
                (0, Ok(text))
                | (1, Err(Error::Refused(Refusal { cause: Cause::NotLeader, text }))) => {
                    assert_eq!(text, host.to_string());
                }
                (2, Err(Error::Unanswered)) => {}
                (_, other) => panic!("host {host}: {other:?}"),
            });
        }
        let all: Vec<_> = iter::repeat_with(|| wait_for(|| queue.take())).take(21).collect();
        for (request, responder) in all.into_iter().rev() {
            let Request::TransferTo(host) = request else { panic!("{request:?}") };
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
    let cause = || queue.ask(Request::TransferTo(2), Duration::ZERO).unwrap_err().cause;
    assert_eq!(cause(), Cause::Other);
    assert!(queue.take().is_none());
    queue.put(Request::TransferTo(3));
    queue.close();
    assert_eq!(cause(), Cause::Stopping);
    assert!(queue.take().is_none());
}

#[test]
fn a_request_waits_for_a_node_that_starts_and_is_answered_by_one_that_stops() {
    let scratch = tempfile::tempdir().unwrap();
    let (control, queue) = (scratch.path(), Queue::default());
    thread::scope(|scope| {
        // The first attempt meets the socket of a process that is about to end.
        let ending = socket::bind(&socket_path(control)).unwrap();
        let asked = scope.spawn(|| Request::Promote.ask(control));
        drop(ending.accept().unwrap());
        drop(ending);
        let handler = Handler::start(&config(control), &queue);
        wait_for(|| queue.take()).1.send(Ok("done".to_owned()));
        drop(handler);
        assert_eq!(asked.join().unwrap().unwrap(), "done");
    });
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
fn requests_between_hosts_keep_their_released_text() {
    let address = "10.9.1.4:9200".parse().unwrap();
    for (request, text) in [
        (Request::Promote, r#"{"Node":"Promote"}"#),
        (Request::Transfer, r#"{"Node":"Transfer"}"#),
        (Request::Peers, r#"{"Node":"Peers"}"#),
        (
            Request::Add { host: 4, address, votes: true },
            r#"{"Node":{"Add":{"host":4,"address":"10.9.1.4:9200","votes":true}}}"#,
        ),
        (Request::Remove { host: 3 }, r#"{"Node":{"Remove":{"host":3}}}"#),
        (Request::Activate { version: 7 }, r#"{"Node":{"Activate":{"version":7}}}"#),
        (Request::RecoverQuorum { lost: [2].into() }, r#"{"Node":{"RecoverQuorum":{"lost":[2]}}}"#),
        (Request::TransferTo(2), r#"{"TransferTo":2}"#),
    ] {
        assert_eq!(serde_json::to_string(&Signed::from(request.clone())).unwrap(), text);
        let read = serde_json::from_str(text).unwrap();
        assert!(matches!(read, Signed::Node(read) | Signed::Bare(read) if read == request));
    }

    let capacity = config(Path::new("/control")).capacity().tables();
    let limits = serde_json::to_value(Signed::from(Request::Limits(capacity, 64))).unwrap();
    assert_eq!(limits, json!({ "Limits": [capacity, 64] }));
    assert_matches!(serde_json::from_value(limits), Ok(Signed::Bare(Request::Limits(_, 64))));

    let hosts =
        r#"{"Hosts":{"version":7,"members":[{"host":1,"address":"10.9.1.1:9200"}],"learners":[]}}"#;
    let read: Signed = serde_json::from_str(hosts).unwrap();
    assert_eq!(serde_json::to_string(&read).unwrap(), hosts);
    assert_eq!(serde_json::from_str::<Cause>(r#""OfALaterRelease""#).unwrap(), Cause::Other);
}
