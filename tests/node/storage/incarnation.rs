//! A node that lost its log or its control file, or has used all session ids of a day. It does not
//! guess: it refuses to start until an operator has it continue as a new incarnation, and it never
//! uses a session id twice.

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use rialto::event_store::{Control, ControlFile};
use rialto::types::{Date, SessionId};
use rialto_harness::{Broker, Logs, Node, Outcome as _, Setup, Site, fails, must_say, succeeds};

use crate::replay::{Replay, damage_at, read_log, stop_and_replay};
use crate::storage::recovery::{control_of, fill_log, lose_power};
use crate::trading::operator::today;

/// A node with an order in its book, stopped in order.
fn traded() -> Node {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    let alfa = Broker::with_a_bid(&node);
    assert_eq!(alfa.client.session(), today().session(1));
    node.stop_in_order();
    node
}

/// Changes the control file of a stopped node.
fn change_control(node: &Node, change: impl FnOnce(Control) -> Control) {
    let mut control = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
    let state = *control.state().unwrap();
    control.store(change(state)).unwrap();
}

/// The current session, in which a broker has received only the day's beginning.
fn session_of(node: &Node) -> SessionId {
    let mut alfa = Broker::greeted(node, "ALFA01");
    alfa.must_hear_nothing();
    alfa.client.session()
}

/// Checks that a session id is of today, and above all that days started by hand can have had.
#[track_caller]
fn must_be_from_the_clock(session: SessionId) {
    assert!((today().session(901)..today().session(9_999)).contains(&session), "{session}");
}

#[test]
fn a_node_misses_its_durable_log_and_a_new_incarnation_starts_a_new_session() {
    let mut node = traded();
    let before = control_of(&node);
    fs::remove_dir_all(&node.site.logs).unwrap();
    let said = node.fails_to_start();
    must_say(
        &said,
        &[&node.site.logs.display().to_string(), "durable up to position", "--new-incarnation"],
    );
    must_say(
        &said,
        &["if other hosts have the log", "Bring the directory back", "undoes all later"],
    );
    assert!(said.contains(&before.durable.to_string()), "{said}");
    assert!(control_of(&node) == before, "a refused start changes nothing");

    node.start_again_with(&["--new-incarnation"]);
    // Brokers that have message numbers of the lost session must not apply them to the new one.
    assert_eq!(session_of(&node), today().session(2));
    node.stop_in_order();
    let after = control_of(&node);
    assert_eq!((after.incarnation, after.session), (before.incarnation + 1, today().session(2)));
    assert!(after.term > before.term);
    Replay::equal_to_event_log(&node.site);
    // From now on the node starts normally.
    node.start_again();
    assert_eq!(Broker::login(&node, "ALFA01").client.session(), today().session(2));
}

#[test]
fn a_killed_node_misses_its_removed_log_too() {
    let mut node = traded();
    node.start_again();
    node.kill9();
    fs::remove_dir_all(&node.site.logs).unwrap();
    must_say(&node.fails_to_start(), &["durable up to position"]);
}

#[test]
fn a_log_without_a_control_file_is_refused_and_a_new_incarnation_continues_it() {
    let mut node = traded();
    let term = control_of(&node).term;
    let control = node.site.disk.join("control");
    fs::remove_file(control.join("control")).unwrap();
    let said = node.fails_to_start();
    let places = [&node.site.logs, &control].map(|place| place.display().to_string());
    for word in places.iter().map(String::as_str).chain(["no control file", "--new-incarnation"]) {
        assert!(said.contains(word), "{word} is not in: {said}");
    }
    assert!(!control.join("control").exists(), "the refused start created a control file");

    node.start_again_with(&["--new-incarnation"]);
    // It is unknown whether the log has everything that was sent, so the day continues under
    // another session.
    must_be_from_the_clock(session_of(&node));
    let books = node.stop_in_order();
    assert!(!books.contains("24.00"), "an order outlived its day:\n{books}");
    let after = control_of(&node);
    assert!(after.term > term && !after.cut && after.incarnation == 1, "{after:?}");
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
}

#[test]
fn a_new_incarnation_keeps_the_frames_before_a_hole_left_by_a_power_loss() {
    let mut node = traded();
    let control = node.site.disk.join("control/control");
    node.start_again();
    fill_log(&node, &mut Broker::login_at(&node, "BETA01", 0).unwrap(), 20);
    node.kill9();
    let commands = read_log(&node.site.commands()).0;
    let hole = &commands[commands.len() - 4].0;
    let size = usize::try_from(hole.frame_bytes()).unwrap();
    damage_at(&node.site.commands(), hole.start, |bytes| bytes[..size].fill(0));
    // The machine went down, and the files that have the durable position are lost.
    fs::remove_file(&control).unwrap();
    fs::remove_file(node.site.commands().join("positions")).unwrap();
    node.start_again_with(&["--new-incarnation"]);
    must_be_from_the_clock(session_of(&node));
    node.stop_in_order();
    let kept = read_log(&node.site.commands()).0;
    let sound = commands.len() - 4;
    assert!(kept[..sound] == commands[..sound] && kept[sound].0 != *hole);
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn an_unnecessary_new_incarnation_only_changes_the_session() {
    let mut node = traded();
    node.start_again_with(&["--new-incarnation"]);
    must_be_from_the_clock(session_of(&node));
    stop_and_replay(&mut node);
}

#[test]
fn the_session_of_a_day_that_was_lost_after_the_nightly_copy_is_not_used_again() {
    let mut node = traded();
    node.start_again();
    node.market(&["day-end"]).must_succeed();
    node.stop_in_order();
    let copy = node.site.disk.join("copy");
    succeeds(Command::new("cp").arg("-a").arg(node.site.commands()).arg(&copy));
    node.start_again();
    node.market(&["day-start"]).must_succeed();
    assert_eq!(session_of(&node), today().session(2));
    node.kill9();

    fs::remove_dir_all(&node.site.logs).unwrap();
    fs::remove_file(node.site.disk.join("control/control")).unwrap();
    fs::create_dir(&node.site.logs).unwrap();
    fs::rename(copy, node.site.commands()).unwrap();
    // The consent is needed only once, even if that start fails.
    let taken = TcpListener::bind(node.site.order_entry).unwrap();
    fails(node.site.command().arg("--new-incarnation"));
    drop(taken);
    node.start_again();
    node.market(&["day-start"]).must_succeed();
    must_be_from_the_clock(session_of(&node));
    stop_and_replay(&mut node);
}

#[test]
fn first_starts_that_fail_use_up_no_session_id() {
    let site = Site::new(&Setup::default());
    let taken = TcpListener::bind(site.order_entry).unwrap();
    for _ in 0..3 {
        must_say(&fails(&mut site.command()), &[&site.order_entry.to_string()]);
    }
    drop(taken);
    assert_eq!(session_of(&Node::start_at(site)), today().session(1));
}

#[test]
fn after_the_last_session_id_of_a_day_the_next_day_must_begin() {
    let mut node = traded();
    node.start_again();
    node.kill9();
    lose_power(&node);
    change_control(&node, |state| Control { session: today().session(9_998), ..state });
    node.start_again();
    assert_eq!(session_of(&node), today().session(9_999));

    // An operator is told that this was the last session of the day.
    node.market(&["day-end"]).must_succeed();
    node.market(&["day-start"]).must_fail_with("already had 9999 sessions");
    node.stop_in_order();
}

#[test]
fn a_node_that_needs_a_session_after_the_last_one_takes_the_next_days_first() {
    let mut node = traded();
    node.start_again();
    node.kill9();
    lose_power(&node);
    change_control(&node, |state| Control { session: today().session(9_999), ..state });
    node.start_again();
    let session = session_of(&node);
    let tomorrow = today().session_behind(today().session(Date::GENERATION_MAX)).1;
    assert_eq!(session, tomorrow);
    assert!(session > today().session(9_999));
    stop_and_replay(&mut node);
}

#[test]
fn a_new_session_id_does_not_depend_on_the_size_of_the_term() {
    let mut node = traded();
    change_control(&node, |state| Control { term: 123_456, ..state });
    fs::remove_dir_all(&node.site.logs).unwrap();
    node.start_again_with(&["--new-incarnation"]);
    assert_eq!(session_of(&node), today().session(2));
    node.stop_in_order();
    assert_eq!(control_of(&node).term, 123_457);
}
