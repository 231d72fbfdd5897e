//! Plays takeovers between three hosts against a model broker. Any step can be the last of a
//! process, a disk or a connection, and writes of marks can be late or lost.

mod broker;
mod gateway;

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use rialto_protocol::types::Nanos;

use self::broker::ModelInitiator;
use self::gateway::{Disk, Gateway};
use super::mark::{Mark, Notice, Point};
use super::tenure::{Claim, Contents, IntactJournal, Opening, RESERVE, Tenure};
use crate::fields::time;
use crate::protocol::Now;
use crate::wire::{Framed, next_frame, push_frame};

const HOSTS: usize = 3;
/// The order of an event that is a fill.
const FILL: u64 = 0;

struct Venue {
    now: Now,
    /// The order of each event, from event 1.
    log: Vec<u64>,
    /// The mark, whose version is the number of writes.
    row: (u64, Option<Mark>),
    /// Writes on their way, with the version that each must replace.
    writes: VecDeque<(u64, Mark)>,
    leader: usize,
    gateways: [Option<Gateway>; HOSTS],
    /// The disks of the hosts whose gateways stand by.
    disks: [Disk; HOSTS],
    broker: ModelInitiator,
    /// The host to which the broker is connected, and the messages on their way from it.
    connection: Option<usize>,
    wire: VecDeque<Vec<u8>>,
    claims: u64,
    given_up: u64,
}

impl Venue {
    fn new() -> Self {
        Self {
            now: Now { instant: Instant::now(), time: Nanos::from_secs(1_767_225_600) },
            log: Vec::new(),
            row: (0, None),
            writes: VecDeque::new(),
            leader: 0,
            gateways: Default::default(),
            disks: Default::default(),
            broker: ModelInitiator::default(),
            connection: None,
            wire: VecDeque::new(),
            claims: 0,
            given_up: 0,
        }
    }

    fn frame(&self, fields: &str) -> Vec<u8> {
        let fields = format!("{fields}|").replacen('|', "|49=ALFA|56=RIALTO|52=NOW|", 1);
        let fields = fields.replace("NOW", &time(self.now.time)).replace('|', "\u{1}");
        let mut frame = Vec::new();
        push_frame(&mut frame, "FIX.4.4", &[fields.as_bytes()]);
        frame
    }

    fn disconnect(&mut self) {
        if let Some(gateway) = self.connection.take().and_then(|host| self.gateways[host].as_mut())
        {
            (gateway.protocol, gateway.output) = (None, Vec::new());
        }
        self.wire.clear();
        self.broker.disconnect();
    }

    /// Ends a host's process. What it has sent may still arrive.
    fn kill(&mut self, host: usize) {
        if let Some(gateway) = self.gateways[host].take() {
            self.disks[host] = gateway.journal.0.into_inner().disk;
        }
    }

    /// The old leader's gateway goes on until it notices.
    fn elect(&mut self, host: usize) {
        if host != self.leader {
            if let Some(old) = &mut self.gateways[self.leader] {
                old.horizon.get_or_insert(self.log.len());
            }
            self.kill(host);
            self.leader = host;
        }
    }

    /// The broker tries a host, which may have to claim the mark first.
    fn connect(&mut self, host: usize, has_next_expected: bool) {
        self.disconnect();
        let logon = self.broker.logon(has_next_expected);
        let logon = self.frame(&logon);
        if host == self.leader && self.gateways[host].is_none() {
            self.claims += 1;
            let disk = std::mem::take(&mut self.disks[host]);
            let journal = disk.token.map(|token| IntactJournal { token, end: disk.end });
            let claim = Claim { owner: self.claims, generation: 0, journal, start: 0 };
            let claimed = Tenure::claim(self.row.1.as_ref(), claim);
            self.gateways[host] = Some(Gateway::new(claimed, disk, self.row.0));
        }
        if let Some(gateway) = &mut self.gateways[host]
            && (gateway.horizon.is_none() || gateway.opening.is_none())
            && gateway.accept(&logon, self.log.len(), self.now)
        {
            self.given_up = self.given_up.max(gateway.state().given_up);
            self.connection = Some(host);
        }
    }

    fn write_mark(&mut self, host: usize, is_hurried: bool) {
        if let Some(gateway) = &mut self.gateways[host] {
            let version = gateway.version;
            let mark = gateway.state().tenure.due(self.now.instant, is_hurried);
            self.writes.extend(mark.map(|mark| (version, mark.clone())));
        }
    }

    fn commit(&mut self) {
        if let Some((_, mark)) = self.writes.pop_front().filter(|(old, _)| *old == self.row.0) {
            let json = serde_json::to_string(&mark).unwrap();
            self.row = (self.row.0 + 1, Some(serde_json::from_str(&json).unwrap()));
        }
    }

    fn read_mark(&mut self, host: usize) {
        if let (Some(gateway), (version, Some(mark))) = (&mut self.gateways[host], &self.row)
            && std::mem::replace(&mut gateway.version, *version) < *version
            && !gateway.state().tenure.on_stored(mark)
        {
            self.kill(host);
        }
    }

    fn enter_order(&mut self) {
        let gateway = self.gateways[self.leader].as_mut();
        if let Some((_, id)) = gateway.and_then(|gateway| gateway.state().pending.pop_front()) {
            assert!(!self.log.contains(&id), "order {id} is entered twice");
            self.log.push(id);
        }
    }

    fn connected(&mut self) -> Option<&mut Gateway> {
        self.gateways[self.connection?].as_mut()
    }

    fn deliver_to_gateway(&mut self, refuses: bool) {
        if let Some(fields) = self.broker.wire.pop_front() {
            let frame = self.frame(&fields);
            if let Some(gateway) = self.connection.and_then(|host| self.gateways[host].as_mut()) {
                gateway.receive(frame, &self.log, refuses, self.now);
            }
        }
    }

    /// The gateway journals reports, and sends what its mark allows.
    fn send(&mut self, reports: usize) {
        let Some(gateway) = self.connection.and_then(|host| self.gateways[host].as_mut()) else {
            return;
        };
        gateway.report(&self.log, reports, self.now);
        while gateway.state().tenure.may_send()
            && let Framed::Message(size) = next_frame(&gateway.output)
        {
            self.wire.push_back(gateway.output.drain(..size).collect());
        }
    }

    fn deliver_to_broker(&mut self) {
        if self.wire.pop_front().is_some_and(|frame| !self.broker.hear(&frame)) {
            self.disconnect();
        }
    }

    fn leave(&mut self) {
        let now = self.now;
        if let Some(Gateway { protocol: Some(protocol), journal, .. }) = self.connected() {
            protocol.leave("moving", journal, now);
        }
    }

    /// Two seconds pass. Of the timers only the probe runs.
    fn wait(&mut self) {
        self.now.instant += Duration::from_secs(2);
        let now = self.now;
        if let Some(Gateway { protocol: Some(protocol), journal, .. }) = self.connected() {
            protocol.probe(journal, now);
        }
    }

    fn store_mark(&mut self, host: usize, is_hurried: bool) {
        self.write_mark(host, is_hurried);
        while !self.writes.is_empty() {
            self.commit();
        }
        self.read_mark(host);
    }

    /// Delivers all messages in both directions, without a fault.
    fn converse(&mut self) {
        loop {
            self.store_mark(self.connection.unwrap_or(self.leader), false);
            self.enter_order();
            self.send(usize::MAX);
            let is_busy = |gateway: &mut Gateway| {
                !gateway.output.is_empty()
                    || (gateway.horizon.is_none() && !gateway.state().pending.is_empty())
            };
            if self.wire.is_empty()
                && self.broker.wire.is_empty()
                && !self.connected().is_some_and(is_busy)
            {
                return;
            }
            self.deliver_to_broker();
            self.deliver_to_gateway(false);
        }
    }

    /// The broker logs on at the leader, and both say all that they have to say.
    fn settle(&mut self) {
        for _ in 0..3 {
            self.connect(self.leader, false);
            self.converse();
            if self.connection.is_some() {
                return;
            }
        }
        panic!("the broker cannot log on");
    }

    /// `roll` is a random number.
    fn step(&mut self, roll: u64) {
        let (host, coin) = (usize::try_from(roll >> 8).unwrap() % HOSTS, roll >> 40 & 1 == 0);
        match roll & 0xff {
            0 => self.kill(host),
            1 => {
                self.kill(host);
                self.disks[host] = Disk::default();
            }
            2 | 3 => self.elect(host),
            4 => self.disconnect(),
            5 if coin => self.broker.reset(),
            6 => self.leave(),
            7 => self.connect(host, coin),
            8..=29 if self.connected().is_none() => self.connect(self.leader, coin),
            8..=29 => self.broker.order(),
            30..=33 => _ = self.writes.pop_front(),
            34..=43 => self.write_mark(host, coin),
            44..=53 => self.commit(),
            54..=63 => self.read_mark(host),
            64..=79 => self.store_mark(self.leader, false),
            // A new session begins with the next event.
            80..=89 if self.row.1.is_some() => self.log.push(FILL),
            90..=104 => self.enter_order(),
            105..=114 => self.wait(),
            115..=144 => self.send(host),
            145..=199 => self.deliver_to_gateway(host == 0 && coin),
            _ => self.deliver_to_broker(),
        }
    }

    fn check(&self) {
        let ModelInitiator { told, rejected, open, .. } = &self.broker;
        let untold = (self.given_up + 1..=self.log.len() as u64).find(|e| !told.contains_key(e));
        assert_eq!(untold, None, "an event is untold");
        assert_eq!(
            self.log.iter().find(|id| rejected.contains(id)),
            None,
            "a rejected order trades"
        );
        assert_eq!(open, &BTreeSet::new(), "orders have no answer");
        assert_eq!(self.row.1.as_ref().unwrap().notice, None);
    }

    fn repeats(&self) -> u32 {
        self.broker.told.values().map(|times| times - 1).sum()
    }

    /// A venue whose first host has served a broker for a while.
    fn trading() -> Self {
        let mut venue = Self::new();
        venue.settle();
        for _ in 0..3 * RESERVE {
            venue.broker.order();
            venue.log.push(FILL);
            venue.converse();
        }
        venue
    }
}

#[test]
fn no_fault_leaves_a_fill_untold_or_enters_an_order_twice_or_after_its_rejection() {
    /// Names the seed if its run fails.
    struct Seed(u64);
    impl Drop for Seed {
        fn drop(&mut self) {
            if std::thread::panicking() {
                eprintln!("seed {}", self.0);
            }
        }
    }
    let (mut claims, mut repeats) = (0, 0);
    for seed in (1..=200).map(Seed) {
        let mut venue = Venue::new();
        let mut random = rialto_runtime::rng::Rng::new(seed.0);
        for _ in 0..1_000 {
            venue.step(random.next() >> 16);
        }
        venue.settle();
        venue.check();
        (claims, repeats) = (claims + venue.claims, repeats + venue.repeats());
    }
    assert!(claims > 1_000 && repeats > 100, "only {claims} claims and {repeats} repeats");
}

#[test]
fn an_orderly_hand_over_repeats_nothing_even_if_the_broker_resets() {
    for is_reset in [false, true] {
        let mut venue = Venue::trading();
        venue.elect(1);
        venue.leave();
        venue.converse();
        assert_eq!(venue.connection, None);
        venue.store_mark(0, true);
        venue.log.push(FILL);
        if is_reset {
            venue.broker.reset();
        }
        venue.settle();
        venue.check();
        assert_eq!((venue.repeats(), venue.given_up), (0, 0));
    }
}

#[test]
fn a_restart_continues_the_journal_until_another_host_has_had_the_session() {
    let mut venue = Venue::trading();
    let last = venue.broker.last_in;
    venue.kill(0);
    venue.settle();
    assert!(venue.broker.last_in < last + RESERVE / 2 && venue.repeats() == 0);
    for host in [1, 0] {
        let last = venue.broker.last_in;
        venue.elect(host);
        venue.log.push(FILL);
        venue.settle();
        assert!(venue.broker.last_in > last + RESERVE / 2);
    }
    venue.check();
}

#[test]
fn a_broker_that_has_lost_acknowledged_messages_gets_a_notice() {
    let mut venue = Venue::trading();
    for _ in 0..4 {
        venue.wait();
        venue.converse();
    }
    venue.broker.last_in = 1;
    venue.elect(1);
    venue.settle();
    assert_eq!(venue.row.1.unwrap().notice, Some(Notice::Missing));
}

#[test]
fn a_new_generation_owes_a_reset_and_a_notice_on_every_host_until_the_broker_has_them() {
    let old = Venue::trading().row.1.unwrap();
    let claim = |owner, journal| Claim { owner, generation: 7, journal, start: 5 };
    let (first, opening) = Tenure::claim(
        Some(&old),
        claim(2, Some(IntactJournal { token: old.token, end: old.latest() })),
    );
    assert_eq!(opening, Opening::TakenOver);
    let (mut second, _) = Tenure::claim(Some(first.mark()), claim(3, None));
    assert!(second.mark().is_reset_owed && second.now() == Point::first(5));
    second.reset();
    let (mut third, _) = Tenure::claim(Some(second.mark()), claim(4, None));
    assert!(!third.mark().is_reset_owed && third.set_position(1) == Point::first(5));
    assert_eq!(third.mark().notice, Some(Notice::Generation));
    third.on_journaled(
        Point { next: third.now().next + 2, ..third.now() },
        Contents { has_report: true, has_notice: true },
    );
    assert!(third.begin_probe());
    third.acknowledge();
    assert_eq!(third.mark().notice, None);
    assert!(Tenure::claim(None, claim(5, None)).0.mark().is_reset_owed);
}
