//! Admission of connections: limits on guessed secrets, and the access file, which operators change
//! while the node runs.

use std::fs;
use std::path::{Path, PathBuf};

use rialto::wire::ufo::Upstream;
use rialto_harness::{Broker, Node, SOON, Setup, Site, eventually, must_say};

use crate::sessions::raw::{Raw, login_packet};
use crate::sessions::ufo::{MOMENT, Peer, again, login};

/// Logs in from 127.0.0.`last`. Returns whether the login was accepted.
fn login_from(node: &Node, last: u8, login: &[u8]) -> (Raw, bool) {
    let mut raw = Raw::connect_from(last, node.site.order_entry);
    raw.sends(login);
    let answer = raw.hears();
    let accepted = answer.as_ref().is_some_and(|answer| answer.starts_with("login accepted"));
    assert!(accepted || answer.is_none_or(|answer| answer == "login rejected NotAuthorized"));
    (raw, accepted)
}

#[test]
fn guessing_secrets_blocks_the_guessers_address_but_not_the_ports_owner() {
    const GUESSES: usize = 50;
    let node = Node::start();
    let right = login_packet(&node, "ALFA01", 1);
    let mut wrong = right.clone();
    wrong[9..19].fill(b'X');
    for _ in 0..GUESSES {
        assert!(!login_from(&node, 3, &wrong).1);
    }
    eventually("guesses are refused without a check", || {
        node.stat("order_entry.logins_backed_off") > 30
    });
    let (mut owner, accepted) = login_from(&node, 2, &right);
    assert!(accepted);
    owner.must_hear(&["system S"]);
    // Neither does another port that logs in from the guesser's address.
    assert!(login_from(&node, 3, &login_packet(&node, "BETA01", 1)).1);
    // With the right secret, the guesser's login is accepted after the waiting time.
    eventually("the waiting time ends", || login_from(&node, 3, &right).1);
}

/// Starts a node with an empty access file.
fn told() -> (Node, PathBuf) {
    let site = Site::new(&Setup::default());
    let file = site.access_file("");
    (Node::start_at(site), file)
}

/// Rewrites the access file, and waits until the node has counted the change.
fn tells(node: &Node, file: &Path, text: &str, counter_name: &str) {
    let before = node.stat(counter_name);
    fs::write(file, text).unwrap();
    eventually(text, || node.stat(counter_name) > before);
}

#[test]
fn the_access_file_changes_who_may_connect_and_from_where_ports_log_in() {
    let (node, file) = told();
    let says = |text: &str, counter_name: &str| tells(&node, &file, text, counter_name);
    let [alfa, beta] = ["ALFA01", "BETA01"].map(|port| login_packet(&node, port, 1));
    let (mut blocked, accepted) = login_from(&node, 3, &alfa);
    assert!(accepted);
    let mut other = Broker::greeted(&node, "BETA02");

    says("block = [\"127.0.0.3\"]", "access.changes");
    blocked.must_hear(&["system S"]);
    blocked.must_be_closed();
    assert!(!login_from(&node, 3, &alfa).1);
    other.must_hear_nothing();

    // An invalid file changes nothing.
    says("block = []\nallow = [\"everybody\"]", "access.refused");
    assert!(!login_from(&node, 3, &alfa).1);

    says("[ports]\nALFA01 = [\"127.0.0.3\", \"127.0.0.16/28\"]", "access.changes");
    assert!(!login_from(&node, 4, &alfa).1);
    let (mut tied, accepted) = login_from(&node, 3, &alfa);
    assert!(accepted && login_from(&node, 17, &alfa).1 && login_from(&node, 4, &beta).1);
    tied.must_hear(&["system S"]);
    tied.must_be_replaced();

    let (mut tied, _) = login_from(&node, 17, &alfa);
    says("[ports]\nALFA01 = [\"127.0.0.3\"]", "access.changes");
    tied.must_hear(&["system S"]);
    tied.must_be_closed();
    other.must_hear_nothing();
    eventually("the ended session is counted", || node.stat("order_entry.expelled") == 1);
}

#[test]
fn over_udp_blocked_hosts_get_no_answer_and_sessions_end_with_their_permission() {
    let (node, file) = told();
    let says = |text: &str| tells(&node, &file, text, "access.changes");
    let [blocked, other] = [3, 4].map(|last| Peer::at(&node, last));
    blocked.logs_in(&node, "ALFA01");
    other.logs_in(&node, "BETA01");

    says("block = [\"127.0.0.3\"]");
    blocked.must_hear(&["login rejected SessionNotAvailable"]);
    eventually("the ended session is counted", || node.stat("order_entry.expelled") == 1);
    blocked.sends(&[Upstream::Login(login(&node, "ALFA01"))]);
    blocked.sends(&[Upstream::Heartbeat]);
    Peer::at(&node, 3).sends(&[Upstream::Login(login(&node, "ALFA02"))]);
    eventually("datagrams are dropped", || node.stat("order_entry.kernel.denied") == 3);
    assert_eq!(blocked.receives(MOMENT), None);

    // A port's secret is not accepted from other hosts than the port's own.
    says("[ports]\nALFA01 = [\"127.0.0.3\", \"127.0.0.16/28\"]");
    let elsewhere = Peer::at(&node, 5);
    elsewhere.sends(&[Upstream::Login(login(&node, "ALFA01"))]);
    assert_eq!(elsewhere.receives(SOON).as_deref(), Some(&b"JA"[..]));
    eventually("the login is counted", || node.stat("order_entry.logins_elsewhere") == 1);
    elsewhere.logs_in(&node, "ALFA02");
    let tied = Peer::at(&node, 17);
    tied.logs_in(&node, "ALFA01");

    says("[ports]\nALFA01 = [\"127.0.0.3\"]");
    tied.must_hear(&["login rejected SessionNotAvailable"]);
    eventually("the ended session is counted", || node.stat("order_entry.expelled") == 2);
    tied.sends(&[again(1, 1)]);
    tied.must_hear(&["login rejected SessionNotAvailable"]);
    assert_eq!(tied.receives(MOMENT), None);
    blocked.logs_in(&node, "ALFA01");
    for session in [&blocked, &elsewhere, &other] {
        session.sends(&[again(1, 1)]);
        session.must_hear(&["1: system S"]);
    }
}

#[test]
fn a_node_does_not_start_with_an_invalid_or_missing_access_file() {
    let (mut node, file) = told();
    node.stop_in_order();
    fs::write(&file, "block = [\"127.0.0.3/8\"]").unwrap();
    must_say(&node.fails_to_start(), &["block[0] = \"127.0.0.3/8\": must have no address bits"]);
    fs::remove_file(&file).unwrap();
    assert!(node.fails_to_start().contains("access.toml: cannot be read"));
}
