//! Streams count against the limits, and behind a trusted proxy each client counts for itself.

use std::time::{Duration, Instant};

use rialto_harness::websocket::{ask, hear, open, try_open};
use rialto_harness::{Caller, eventually, wait_for};
use serde_json::json;

use crate::site::ApiVenue;

/// The caller as a proxy passes it on, with this `X-Forwarded-For`.
fn forwarded(caller: &Caller, addresses: &str) -> Caller {
    Caller { headers: vec![("X-Forwarded-For", addresses.to_owned())], ..caller.clone() }
}

#[test]
fn websockets_count_as_connections_whatever_address_they_claim() {
    for limit in ["--connections-each", "--connections-max"] {
        let site = ApiVenue::with(&format!("api.arguments = ['{limit}', '3']"));
        let client = |number: u8| forwarded(&site.reader, &format!("192.0.2.{number}"));
        // The server may not have noticed yet that an earlier connection is closed.
        let admitted = |number| wait_for("there is room", || try_open(&client(number)).ok());
        let sockets = [1, 2, 3].map(admitted);
        assert_eq!(try_open(&client(4)).err(), Some(429));
        drop(sockets);
        admitted(5);
    }
}

#[test]
fn a_fast_sender_is_read_at_its_rate_and_loses_nothing() {
    let site = ApiVenue::with("api.rate = 20");
    let mut socket = open(&site.anybody());
    let start = Instant::now();
    for _ in 0..61 {
        ask(&mut socket, &json!({ "op": "dance" }));
    }
    for _ in 0..61 {
        assert_eq!(hear(&mut socket)["code"], "INVALID_BODY");
    }
    // A lower bound, which a slow host cannot break: 20 messages beyond the burst take a second.
    assert!(start.elapsed() >= Duration::from_secs(1));
    assert_eq!(site.anybody().get("/v1/time").status, 200);
}

#[test]
fn behind_a_trusted_proxy_limits_and_networks_are_those_of_the_client() {
    let site =
        ApiVenue::with("api = { trusted_proxies = ['127.0.0.1'], connections_each = 2, rate = 5 }");
    let from = |addresses| forwarded(&site.anybody(), addresses);
    let _full = [(); 2].map(|()| open(&from("198.51.100.1")));
    assert_eq!(from("198.51.100.1").get("/v1/time").problem(), (429, "TOO_MANY_CONNECTIONS"));
    let _other = open(&from("198.51.100.2"));

    let mut answers = (0..1_000).map(|_| from("198.51.100.3").get("/v1/time"));
    assert_eq!(answers.find(|a| a.status != 200).unwrap().problem(), (429, "TOO_MANY_REQUESTS"));
    assert_eq!(from("198.51.100.4").get("/v1/time").headers["ratelimit-remaining"], "9");
    assert_eq!(from("unknown").get("/v1/time").problem(), (400, "INVALID_PROXY_HEADER"));

    let office = site.venue.caller(&["--account=1001", "--network=192.0.2.0/24"]).unwrap();
    let read_from = |addresses| forwarded(&office, addresses).get("/v1/account");
    eventually("the client's network counts", || read_from("192.0.2.1").status == 200);
    assert_eq!(read_from("192.0.2.1, 203.0.113.1").problem(), (403, "ADDRESS_NOT_ALLOWED"));
}

#[test]
fn streams_leave_connections_for_requests() {
    for limit in ["connections_each", "connections_max"] {
        let site = ApiVenue::with(&format!("api.{limit} = 32"));
        let _all = [(); 32].map(|()| wait_for("there is room", || try_open(&site.reader).ok()));
        assert_eq!(try_open(&site.reader).err(), Some(429));
        eventually("a request is answered", || site.reader.get("/v1/account").status == 200);
    }
}
