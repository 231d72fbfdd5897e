//! The servers of a venue's three hosts act as one.

use std::io::ErrorKind;

use rialto_config::venue::Endpoint;
use rialto_harness::http::{Answer, Caller, now, printed_key};
use rialto_harness::websocket::{ending, hear, subscribed};
use rialto_harness::{Venue, eventually, wait_for};
use tungstenite::Error;

use crate::access::rights::browser;
use crate::site::plan;
use crate::trading::order;

pub(crate) fn start(hosts: u32, settings: &str) -> Venue {
    let venue = Venue::start(&plan(hosts).settings(settings));
    for host in 1..=hosts {
        await_trading(&venue, host);
    }
    venue
}

pub(crate) fn await_trading(venue: &Venue, host: u32) {
    at(venue, host, None).await_trading().unwrap();
}

pub(crate) fn at(venue: &Venue, host: u32, key: Option<&(String, String)>) -> Caller {
    Caller::new(venue.address(host, Endpoint::Api), key.cloned())
}

/// The output of `rialto api key` with these arguments on this host.
#[track_caller]
pub(crate) fn key_command(venue: &Venue, host: u32, words: &str) -> String {
    let words: Vec<_> = ["api", "key"].into_iter().chain(words.split(' ')).collect();
    rialto_harness::prints(&mut venue.command(host, &words))
}

/// A new key that may trade for account 1001, once every host's server knows it.
fn make_key(venue: &Venue, host: u32, more: &str) -> (String, String) {
    let key =
        printed_key(&key_command(venue, host, &format!("--account 1001 --scope trade{more}")));
    let caller = at(venue, host, Some(&key));
    eventually("the key is known", || [200, 403].contains(&caller.get("/v1/account").status));
    // A follower's server answers this path itself, from its own log.
    for follower in venue.followers() {
        let caller = at(venue, follower, Some(&key));
        eventually("a follower knows the key", || caller.get("/leader").status != 401);
    }
    key
}

/// The first answer that does not ask for a retry.
fn settled(mut send: impl FnMut() -> Answer) -> Answer {
    wait_for("a server answers", || Some(send()).filter(|answer| answer.status < 500))
}

#[test]
fn any_host_serves_any_order_stream_and_browser_until_the_key_is_revoked() {
    let venue = start(3, "api.trusted_proxies = [\"127.0.0.0/16\"]\ncluster.election_ms = 3000");
    let (leader, followers) = (venue.leader(), venue.followers());
    let key = make_key(&venue, followers[0], "");
    let [first, second, leading] =
        [followers[0], followers[1], leader].map(|host| at(&venue, host, Some(&key)));
    assert_eq!(first.get("/leader").problem(), (503, "NOT_LEADER"));
    assert_eq!(leading.get("/leader").status, 200);

    let mut socket = subscribed(&second, "orders");
    let body = order("BUY", "10", "24.00").to_string();
    let mut once = first.signed(now(), "POST", "/v1/order", &body);
    once.push(("X-RECV-WINDOW", "60000".to_owned()));
    let path = first.send_as("POST", "/v1/order", &once, &body).headers["location"].clone();
    assert_eq!(second.get(&path).json["status"], "NEW");
    assert_eq!(hear(&mut socket)["orders"][0]["status"], "NEW");
    for caller in [&first, &second, &leading] {
        let again = caller.send_as("POST", "/v1/order", &once, &body);
        assert_eq!(again.problem(), (401, "REPLAYED_REQUEST"));
        assert_eq!(again.json["requestId"], *again.headers["x-request-id"]);
    }
    let browser = browser(&first);
    let mut of_browser = subscribed(&browser, "fills");
    assert_eq!(browser.send("DELETE", &path, "").json["status"], "CANCELED");
    assert_eq!(hear(&mut socket)["orders"][0]["status"], "CANCELED");

    // The leader's server sees the client's address, and takes nobody's word but a server's for it.
    let office = make_key(&venue, leader, " --network 127.7.0.0/24");
    let from = |header, address: &str| {
        let headers = vec![(header, address.to_owned())];
        Caller { headers, ..at(&venue, followers[1], Some(&office)) }
    };
    assert_eq!(from("X-Forwarded-For", "127.7.0.1").get("/v1/account").status, 200);
    let forged = from("X-Rialto-Client", &format!("127.7.0.1 {}", "0".repeat(64)));
    assert_eq!(forged.get("/v1/account").problem(), (403, "ADDRESS_NOT_ALLOWED"));
    let direct = Caller { address: venue.address(leader, Endpoint::ApiPrivate), ..forged };
    assert_eq!(direct.get("/v1/account").problem(), (403, "NOT_FORWARDED"));

    key_command(&venue, followers[1], &format!("revoke {}", key.0));
    assert_eq!([ending(&mut socket), ending(&mut of_browser)], ["1008 KEY_ENDED"; 2]);
    assert_eq!(browser.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
    for caller in [&first, &second, &leading] {
        assert_eq!(caller.get("/v1/account").problem(), (401, "UNKNOWN_KEY"));
    }
}

#[test]
fn after_the_loss_of_the_leaders_host_keys_and_orders_stay_and_no_signature_counts_again() {
    let mut venue = start(3, "");
    let (key, revoked) = (make_key(&venue, 1, ""), make_key(&venue, 1, ""));
    key_command(&venue, 1, &format!("revoke {}", revoked.0));
    let (leader, followers) = (venue.leader(), venue.followers());
    let [first, second] = [0, 1].map(|index| at(&venue, followers[index], Some(&key)));
    let body = order("BUY", "10", "24.00").to_string();
    let mut once = Vec::new();
    let placed = wait_for("the order is entered", || {
        // The client's clock is ahead, nearly as far as a server allows.
        once = first.signed(now() + 900, "POST", "/v1/order", &body);
        once.push(("X-RECV-WINDOW", "60000".to_owned()));
        Some(first.send_as("POST", "/v1/order", &once, &body)).filter(|answer| answer.status == 201)
    });
    let before = settled(|| first.get("/v1/orders")).json["orders"].clone();
    let mut socket = subscribed(&second, "orders");

    venue.kill(leader);
    let end = std::iter::repeat_with(|| socket.read()).find_map(Result::err).unwrap();
    assert!(!matches!(end, Error::Io(error) if error.kind() == ErrorKind::WouldBlock), "it hangs");
    for caller in [&first, &second] {
        let again = settled(|| caller.send_as("POST", "/v1/order", &once, &body));
        assert_eq!(again.problem(), (401, "TIMESTAMP_OUT_OF_WINDOW"));
    }
    assert_eq!(settled(|| second.get("/v1/orders")).json["orders"], before);
    let canceled = settled(|| second.send("DELETE", &placed.headers["location"], ""));
    assert_eq!(canceled.json["status"], "CANCELED");
    eventually("it trades", || first.post("/v1/order", &order("BUY", "1", "24.00")).status == 201);
    let ended = at(&venue, followers[0], Some(&revoked));
    assert_eq!(settled(|| ended.get("/v1/account")).problem(), (401, "UNKNOWN_KEY"));

    // Without a quorum, a host says that it has executed nothing.
    let leader = venue.leader();
    let last = at(&venue, followers[0] + followers[1] - leader, Some(&key));
    venue.kill(leader);
    eventually("it says so", || {
        last.post("/v1/order", &order("BUY", "1", "24.00")).problem() == (503, "NO_LEADER")
    });
    assert_eq!(last.get("/v1/status").json["trading"], false);
}

/// The answer to a `DELETE` of `path` by the server of a leader that hangs. It is `usual` before
/// and afterwards.
fn while_the_leader_hangs(is_night: bool, path: &str, usual: u16) -> Answer {
    rialto_harness::keep_users_deadlines();
    let venue = start(3, "cluster.election_ms = 3000");
    let key = make_key(&venue, 1, "");
    let leader = venue.leader();
    let caller = at(&venue, leader, Some(&key));
    if is_night {
        rialto_harness::succeeds(&mut venue.command(leader, &["market", "day-end"]));
        eventually("the day has ended", || caller.get("/v1/status").json["trading"] == false);
    }
    let delete = || caller.send("DELETE", path, "");
    eventually("it knows", || delete().status == usual);

    venue.signal(leader, "STOP");
    let answer = delete();
    venue.signal(leader, "CONT");
    eventually("it knows again", || delete().status == usual);
    answer
}

#[test]
fn the_server_of_a_leader_that_hangs_denies_no_order() {
    let answer = while_the_leader_hangs(false, "/v1/order/client:OF-THE-SUCCESSOR", 404);
    assert_eq!(answer.problem(), (503, "NOT_LIVE"));
}

#[test]
fn the_server_of_a_leader_that_hangs_in_the_night_denies_no_order_of_the_next_day() {
    let answer = while_the_leader_hangs(true, "/v1/order/client:OF-THE-SUCCESSOR", 404);
    assert_eq!(answer.problem(), (503, "NOT_LIVE"));
}

#[test]
fn the_server_of_a_leader_that_hangs_does_not_say_that_all_is_canceled() {
    let answer = while_the_leader_hangs(false, "/v1/orders", 200);
    assert_eq!(answer.problem(), (504, "ORDER_STATUS_UNKNOWN"));
}

#[test]
fn sessions_sign_outs_and_used_links_outlive_the_leader() {
    let mut venue = start(3, "cluster.election_ms = 3000");
    let (key, host) = (make_key(&venue, 1, ""), venue.followers()[0]);
    let [staying, leaving] = [(); 2].map(|()| browser(&at(&venue, host, Some(&key))));
    let link =
        rialto_harness::prints(&mut venue.command(host, &["api", "link", "--account", "1001"]));
    let (link, anybody) = (link[link.find("/sign-in").unwrap()..].trim(), at(&venue, host, None));
    let scanner =
        Caller { headers: vec![("Accept", "text/html".to_owned())], ..at(&venue, host, None) };
    assert!(!scanner.get(link).headers.contains_key("set-cookie"));
    assert!(anybody.get(link).headers.contains_key("set-cookie"));
    assert_eq!(leaving.send("DELETE", "/v1/session", "").status, 204);

    venue.kill(venue.leader());
    assert_eq!(settled(|| staying.get("/v1/account")).status, 200);
    assert_eq!(settled(|| leaving.get("/v1/account")).problem(), (401, "NOT_SIGNED_IN"));
    assert_eq!(settled(|| anybody.get(link)).problem(), (401, "LINK_USED"));
}
