//! A WebSocket ends with a Close frame that says why.

use std::io::Write as _;

use rialto_config::venue::Program;
use rialto_harness::websocket::{ask, ending, hear, open, subscribed, try_open};
use rialto_harness::{eventually, signal, wait_for};
use serde_json::json;
use tungstenite::protocol::CloseFrame;

use crate::site::ApiVenue;

#[test]
fn a_close_frame_is_answered_and_bad_frames_and_the_shutdown_get_one() {
    let site = ApiVenue::new();
    let mut socket = subscribed(&site.anybody(), "book");
    socket.close(Some(CloseFrame { code: 1000.into(), reason: "bye".into() })).unwrap();
    assert_eq!(ending(&mut socket), "1000 bye");
    for (frame, expected) in [
        (&b"\x81\x81\0\0\0\0\xff"[..], "1007 NOT_UTF8"),
        // A client must mask its frames.
        (b"\x81\x01a", "1002 BAD_FRAME"),
    ] {
        let mut socket = open(&site.anybody());
        socket.get_mut().write_all(frame).unwrap();
        assert_eq!(ending(&mut socket), expected);
    }
    let mut socket = subscribed(&site.reader, "orders");
    signal(site.venue.companion(1, Program::Api), "TERM");
    assert_eq!(ending(&mut socket), "1001 SHUTDOWN");
    eventually("it ends with success", || site.log().contains("exit status: 0"));
}

#[test]
fn while_the_log_is_stalled_streams_are_closed_and_refused() {
    rialto_harness::keep_users_deadlines();
    let mut site = ApiVenue::new();
    let mut socket = subscribed(&site.anybody(), "book");
    site.venue.node(1).suspend();
    assert_eq!(ending(&mut socket), "1013 STALLED");
    assert_eq!(try_open(&site.anybody()).err(), Some(503));
    assert_eq!(site.anybody().get("/").status, 200);
    site.venue.signal(1, "CONT");
    let mut socket = wait_for("streams are served", || try_open(&site.anybody()).ok());
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "book", "symbol": "ACME" }));
    assert_eq!(hear(&mut socket)["type"], "snapshot");
}

#[test]
fn a_request_that_is_no_handshake_is_told_so() {
    let site = ApiVenue::new();
    let answer = site.anybody().get("/v1/stream");
    assert_eq!(answer.problem(), (400, "INVALID_PARAMETER"));
    assert!(answer.text().contains("no WebSocket handshake"), "{}", answer.text());
}
