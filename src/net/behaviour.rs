//! Behaviour that every transport must have, as tests that run over each transport.
//!
//! A [`World`] is a transport with clients that can reach it. The tests use nothing else.

use std::assert_matches;
use std::collections::HashSet;

use super::{ConnectionId, NetEvent, Transport};

/// A transport, and clients that can reach it.
pub(super) trait World {
    fn server(&mut self) -> &mut dyn Transport;
    /// Polls the transport, and lets the clients and the time advance a little.
    fn step(&mut self);
    /// Starts a connection and returns the client's number, counted from 0.
    fn connect(&mut self) -> usize;
    /// Sends as much of `bytes` as the client's side takes, and returns how much that was.
    fn client_send(&mut self, client: usize, bytes: &[u8]) -> usize;
    /// The bytes that arrived at the client since the last call.
    fn client_receive(&mut self, client: usize) -> Vec<u8>;
    fn client_close(&mut self, client: usize);
    fn client_abort(&mut self, client: usize);
    /// How the server ended the connection, once all bytes before the end were taken.
    fn client_sees(&mut self, client: usize) -> Seen;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    Open,
    End,
    Reset,
}

/// Defines a test for each behaviour, over the world that `$world` creates.
macro_rules! behaviours {
    ($world:expr) => {
        crate::behaviour::behaviours! { $world;
            bytes_travel_both_ways
            single_bytes_arrive_in_order
            a_peer_that_ended_is_reported_once_and_can_still_receive
            a_reset_after_the_peers_end_is_reported
            queued_bytes_are_sent_after_a_close
            a_reset_by_the_peer_is_reported
            an_abort_reaches_the_peer_as_a_reset
            many_connections_do_not_mix
            a_peer_that_does_not_read_fills_the_queue_without_loss
            a_user_that_does_not_read_stops_the_peer_without_loss
            a_closed_connections_id_stays_invalid_when_its_slot_is_reused
            a_message_is_always_contiguous
            bytes_before_a_reset_can_be_read_although_answers_fail
        }
    };
    ($world:expr; $($name:ident)*) => { $(
        #[test]
        fn $name() {
            crate::behaviour::$name(&mut $world);
        }
    )* };
}
pub(super) use behaviours;

const STEPS_MAX: usize = 200_000;
/// Bytes per call in tests that fill a queue.
const CHUNK: usize = 1000;

/// Steps the world until `done` returns a value.
fn until<W: World, T>(world: &mut W, mut done: impl FnMut(&mut W) -> Option<T>) -> T {
    for _ in 0..STEPS_MAX {
        if let Some(result) = done(world) {
            return result;
        }
        world.step();
    }
    panic!("not within {STEPS_MAX} steps");
}

fn event(world: &mut impl World) -> NetEvent {
    until(world, |world| world.server().next_event())
}

/// Connects a client and returns its number and its connection.
fn connected(world: &mut impl World) -> (usize, ConnectionId) {
    let client = world.connect();
    match event(world) {
        NetEvent::Opened { connection, .. } => (client, connection),
        other => panic!("{other:?} instead of Opened"),
    }
}

/// Waits for `Closed` of `id`, ignoring its `Readable` and `Writable` events.
fn closed(world: &mut impl World, id: ConnectionId) {
    loop {
        match event(world) {
            NetEvent::Closed(closed) if closed == id => return,
            NetEvent::Readable(other) | NetEvent::Writable(other) if other == id => {}
            other => panic!("{other:?} while waiting for Closed({id:?})"),
        }
    }
}

/// Takes up to `count` bytes from those received.
fn take(world: &mut impl World, id: ConnectionId, count: usize) -> Vec<u8> {
    let received = world.server().received(id);
    let taken = received[..received.len().min(count)].to_vec();
    world.server().consume(id, taken.len());
    taken
}

fn server_receives(world: &mut impl World, id: ConnectionId, expected: &[u8]) {
    let mut received = Vec::new();
    until(world, |world| {
        received.extend(take(world, id, usize::MAX));
        (received.len() >= expected.len()).then_some(())
    });
    assert_eq!(received, expected);
}

fn client_receives(world: &mut impl World, client: usize, expected: &[u8]) {
    let mut received = Vec::new();
    until(world, |world| {
        received.extend(world.client_receive(client));
        (received.len() >= expected.len()).then_some(())
    });
    assert_eq!(received, expected);
}

fn client_finally_sees(world: &mut impl World, client: usize, expected: Seen) {
    let seen = until(world, |world| {
        let seen = world.client_sees(client);
        (seen != Seen::Open).then_some(seen)
    });
    assert_eq!(seen, expected);
}

/// Bytes in which a loss, a repetition or a wrong order shows.
fn pattern(length: usize) -> Vec<u8> {
    (0..=250).cycle().take(length).collect()
}

pub(super) fn bytes_travel_both_ways(world: &mut impl World) {
    let (client, id) = connected(world);
    for message in [&b"first"[..], b"second", &pattern(4000)] {
        assert_eq!(world.client_send(client, message), message.len());
        server_receives(world, id, message);
        assert!(world.server().send(id, message));
        client_receives(world, client, message);
    }
}

pub(super) fn single_bytes_arrive_in_order(world: &mut impl World) {
    let (client, id) = connected(world);
    let message = pattern(300);
    for byte in &message {
        assert_eq!(world.client_send(client, &[*byte]), 1);
        world.step();
    }
    server_receives(world, id, &message);
}

pub(super) fn a_peer_that_ended_is_reported_once_and_can_still_receive(world: &mut impl World) {
    let (client, id) = connected(world);
    world.client_send(client, b"last words");
    world.client_close(client);
    assert_eq!(event(world), NetEvent::Readable(id));
    assert_eq!(event(world), NetEvent::Ended(id));
    assert_eq!(take(world, id, 4), b"last");
    assert_eq!(take(world, id, 100), b" words");
    assert!(world.server().send(id, b"an answer"));
    client_receives(world, client, b"an answer");
    for _ in 0..200 {
        world.step();
        let event = world.server().next_event();
        assert_matches!(event, None | Some(NetEvent::Writable(_)));
    }
    assert_eq!(world.client_sees(client), Seen::Open);
    world.server().close(id);
    assert!(!world.server().send(id, b"too late"));
    client_finally_sees(world, client, Seen::End);
    assert_eq!(world.server().next_event(), None);
}

pub(super) fn queued_bytes_are_sent_after_a_close(world: &mut impl World) {
    let (client, id) = connected(world);
    let message = pattern(50_000);
    // Unread bytes must not turn the close into a reset.
    world.client_send(client, b"never read");
    assert_eq!(event(world), NetEvent::Readable(id));
    assert!(world.server().send(id, &message));
    world.server().close(id);
    assert!(!world.server().send(id, b"x"));
    assert_eq!(world.server().send_room(id), 0);
    client_receives(world, client, &message);
    client_finally_sees(world, client, Seen::End);
    assert_eq!(world.server().next_event(), None);
}

pub(super) fn a_reset_by_the_peer_is_reported(world: &mut impl World) {
    let (client, id) = connected(world);
    world.client_abort(client);
    closed(world, id);
    assert!(!world.server().send(id, b"x"));
}

pub(super) fn bytes_before_a_reset_can_be_read_although_answers_fail(world: &mut impl World) {
    world.server().enable_arrivals();
    let (client, id) = connected(world);
    world.client_send(client, b"cancel");
    until(world, |world| world.server().next_arrival());
    world.client_abort(client);
    world.server().send(id, b"answer");
    while event(world) != NetEvent::Ended(id) {}
    assert_eq!(take(world, id, usize::MAX), b"cancel");
    assert!(!world.server().send(id, b"answer"));
}

pub(super) fn a_reset_after_the_peers_end_is_reported(world: &mut impl World) {
    let (client, id) = connected(world);
    world.client_close(client);
    assert_eq!(event(world), NetEvent::Ended(id));
    world.client_abort(client);
    closed(world, id);
    assert!(!world.server().send(id, b"x"));
}

pub(super) fn an_abort_reaches_the_peer_as_a_reset(world: &mut impl World) {
    let (client, id) = connected(world);
    world.server().abort(id);
    assert!(!world.server().send(id, b"x"));
    client_finally_sees(world, client, Seen::Reset);
    assert_eq!(world.server().next_event(), None);
}

pub(super) fn many_connections_do_not_mix(world: &mut impl World) {
    const CLIENTS: usize = 50;
    let pairs: Vec<_> = (0..CLIENTS).map(|_| connected(world)).collect();
    let slots: HashSet<_> = pairs.iter().map(|(_, id)| id.slot).collect();
    assert_eq!(slots.len(), CLIENTS);
    for round in 0..3 {
        for (client, _) in &pairs {
            world.client_send(*client, format!("client {client} round {round}").as_bytes());
        }
        for (client, id) in &pairs {
            let message = format!("client {client} round {round}");
            server_receives(world, *id, message.as_bytes());
            assert!(world.server().send(*id, message.as_bytes()));
        }
        for (client, _) in &pairs {
            let message = format!("client {client} round {round}");
            client_receives(world, *client, message.as_bytes());
        }
    }
}

pub(super) fn a_peer_that_does_not_read_fills_the_queue_without_loss(world: &mut impl World) {
    let (client, id) = connected(world);
    let source = pattern(251 + CHUNK);
    let mut sent = 0;
    let mut refused = 0;
    while refused < 300 {
        let chunk = &source[sent % 251..][..CHUNK];
        if world.server().send(id, chunk) {
            assert!(sent < 64 << 20, "the queue has no bound");
            sent += CHUNK;
            refused = 0;
        } else {
            assert!(world.server().send_room(id) < CHUNK);
            refused += 1;
            world.step();
        }
    }
    while world.server().next_event().is_some() {}
    let mut received = Vec::new();
    let mut writable = false;
    until(world, |world| {
        received.extend(world.client_receive(client));
        let event = world.server().next_event();
        assert_matches!(event, None | Some(NetEvent::Writable(_)));
        writable |= event.is_some();
        (received.len() >= sent && writable).then_some(())
    });
    assert!(received == pattern(sent), "bytes were lost, repeated or changed");
    until(world, |world| (world.server().send_room(id) >= CHUNK).then_some(()));
}

pub(super) fn a_user_that_does_not_read_stops_the_peer_without_loss(world: &mut impl World) {
    let (client, id) = connected(world);
    let source = pattern(251 + CHUNK);
    let mut sent = 0;
    let mut refused = 0;
    while refused < 300 {
        let chunk = &source[sent % 251..][..CHUNK];
        let taken = world.client_send(client, chunk);
        assert!(sent < 64 << 20, "the queue has no bound");
        sent += taken;
        refused = if taken == 0 { refused + 1 } else { 0 };
        world.step();
    }
    server_receives(world, id, &pattern(sent));
}

pub(super) fn a_closed_connections_id_stays_invalid_when_its_slot_is_reused(
    world: &mut impl World,
) {
    let mut numbers = HashSet::new();
    for _ in 0..100 {
        let (client, id) = connected(world);
        assert!(numbers.insert(id), "{id:?} twice");
        for &void in &numbers {
            let room = world.server().send_room(void);
            assert_eq!(room > 0, void == id, "{void:?} while {id:?} is open");
        }
        world.client_abort(client);
        closed(world, id);
    }
}

/// Consumes only whole messages, so the buffer is not empty when its end falls within a message.
pub(super) fn a_message_is_always_contiguous(world: &mut impl World) {
    const MESSAGE: usize = 1_021;
    const MESSAGES: usize = 200;
    let (client, id) = connected(world);
    let all = pattern(MESSAGE * MESSAGES);
    let mut sent = 0;
    let mut received = 0;
    until(world, |world| {
        let ahead = all.len().min(received + 3 * MESSAGE + 77);
        sent += world.client_send(client, &all[sent..ahead.max(sent)]);
        while world.server().received(id).len() >= MESSAGE {
            let message = take(world, id, MESSAGE);
            assert!(message == all[received..received + MESSAGE], "message at {received}");
            received += MESSAGE;
        }
        (received == all.len()).then_some(())
    });
}
