//! Nodes that are killed, or lose power, and start again: acknowledged commands are neither lost
//! nor repeated, and every stream continues without a gap.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::Path;

use rialto::client::Incoming;
use rialto::engine::FrameList;
use rialto::event_store::{Control, ControlFile, Reader};
use rialto::order_manager::Asset;
use rialto::types::command::{CommandHeader, CommandKind};
use rialto::types::event::Event;
use rialto::types::{AccountId, AssetKind, Epoch, FrameHeader, Line, Position, Side, Symbol};
use rialto::wire::ouch::Outbound;
use rialto_harness::{
    Broker, Logs, Node, Rng, SOON, Setup, Site, eventually, must_say, rialto, said, succeeds,
};

use crate::commands::tools::counters;
use crate::replay::{
    Replay, copy_files, damage_at, port_stream, read_log, replay, stop_and_replay, terms,
};
use crate::traffic::{Trader, Traffic};

const KILLS: usize = 20;

#[test]
fn a_node_killed_under_load_loses_and_repeats_nothing() {
    let seed = rialto_harness::seed();
    let mut random = Rng::new(seed);
    let mut node = Node::start();
    let traffic = Traffic::start(&node, seed);
    for kill in 0..KILLS {
        traffic.wait(200 + random.index(4_000));
        node.kill9();
        if kill % 4 == 3 {
            // A missing event log is derived again from the commands.
            fs::remove_dir_all(node.site.events()).unwrap();
        }
        node.start_again();
    }
    traffic.wait(500);
    let mut traders = traffic.finish();

    for trader in &mut traders {
        trader.hears_its_stream(&node.site.events());
        assert!(trader.logins > 1, "{} never lost its connection", trader.port);
    }
    let books = node.stop_in_order();

    let replay = Replay::equal_to_event_log(&node.site);
    assert_eq!(replay.books(), books);
    assert!(books.lines().count() > 3, "the books are not empty");
    let expected: Vec<u32> = (1..=u32::try_from(KILLS).unwrap() + 1).collect();
    assert_eq!(terms(&replay.events), expected);
    for trader in &traders {
        told_once(trader, &replay.events).unwrap();
    }
    assert_eq!(ledger(&replay.events), balances(&replay));
    // Counter-check: the test detects a missing command.
    let commands = read_log(&node.site.commands());
    let poorer = replay_without_an_order(&commands);
    assert!(traders.iter().any(|trader| told_once(trader, &poorer).is_err()));
}

/// Checks that every order acknowledged to a trader is in the log exactly once.
pub(crate) fn told_once(trader: &Trader, events: &FrameList) -> Result<(), String> {
    let mut accepted = BTreeMap::new();
    for message in port_stream(events, trader.port) {
        if let Ok(Outbound::Accepted(message, _)) = Outbound::parse(&message) {
            let entry = accepted.entry(message.user_ref_num.get()).or_insert((0, 0));
            *entry = (entry.0 + 1, message.order_ref.get());
        }
    }
    for message in trader.stream() {
        if let Ok(Outbound::Accepted(told, _)) = Outbound::parse(message) {
            let found = accepted.get(&told.user_ref_num.get());
            if found != Some(&(1, told.order_ref.get())) {
                return Err(format!("{}: {}: {found:?}", trader.port, said(message)));
            }
        }
    }
    Ok(())
}

/// The balances of all accounts, computed from the events alone.
fn ledger(events: &FrameList) -> BTreeMap<(AccountId, Asset), i64> {
    let mut ledger = BTreeMap::new();
    let mut book = |account, asset, change| *ledger.entry((account, asset)).or_insert(0) += change;
    for (_, record) in events.records() {
        match Event::parse(record).unwrap() {
            Event::BalanceChanged(transfer) => {
                let asset = match AssetKind::from_byte(transfer.asset_kind).unwrap() {
                    AssetKind::Cash => Asset::Cash(transfer.currency),
                    AssetKind::Shares => Asset::Shares(transfer.header.instrument),
                };
                book(transfer.account, asset, transfer.change);
            }
            Event::Executed(fill) => {
                let shares = i64::from(fill.quantity.0);
                let (paid, got) = match Side::from_byte(fill.side).unwrap() {
                    Side::Buy => (-fill.notional, shares),
                    _ => (fill.notional, -shares),
                };
                book(fill.account, Asset::Cash(fill.currency), paid - fill.fee);
                book(fill.account, Asset::Shares(fill.header.instrument), got);
            }
            _ => {}
        }
    }
    ledger.retain(|_, total| *total != 0);
    ledger
}

/// The balances of all accounts in the engine.
fn balances(replay: &Replay) -> BTreeMap<(AccountId, Asset), i64> {
    let manager = replay.engine.order_manager();
    let balances = manager.wallet.balances().iter().filter(|balance| balance.total != 0);
    let name = |dense| manager.accounts.get(dense).unwrap().id;
    balances.map(|balance| ((name(balance.account), balance.asset), balance.total)).collect()
}

/// The events of the log without its first order.
fn replay_without_an_order(commands: &FrameList) -> FrameList {
    let mut commands = commands.clone();
    let is_order = |(_, record): (u64, &[Line])| record[0].0[0] == CommandKind::NewOrder as u8;
    let mut records = commands.records();
    let at: usize =
        records.by_ref().take_while(|&record| !is_order(record)).map(|r| r.1.len()).sum();
    drop(records);
    let mut lines = commands.0.iter_mut().flat_map(|(_, payload)| payload.iter_mut());
    // The engine ignores commands of unknown sessions.
    CommandHeader::view_mut(std::slice::from_mut(lines.nth(at).unwrap())).unwrap().epoch = Epoch(1);
    replay(&commands).events
}

/// Waits until the event log has this number of canceled orders.
fn wait_for_cancels(node: &Node, count: usize) {
    eventually("cancels", || {
        let events = read_log(&node.site.events());
        let events = events.records().map(|(_, record)| Event::parse(record).unwrap());
        events.filter(|event| matches!(event, Event::Canceled(_))).count() == count
    });
}

#[test]
fn an_orderly_stop_ends_connections_and_keeps_everything() {
    let mut node = Node::start();
    let mut alfa = Broker::with_a_bid(&node);
    let books = node.stop_in_order();
    alfa.must_be_disconnected();
    node.start_again();
    assert_eq!(node.stop_in_order(), books);
    node.start_again();
    let mut alfa = Broker::login(&node, "ALFA01");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    alfa.next_ref = 2;
    alfa.must_hear_nothing();
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
}

#[test]
fn a_log_of_many_segments_is_recovered() {
    let mut node = Node::start_with(&Setup { segment_mib: 1, ..Setup::default() });
    let traffic = Traffic::start(&node, 7);
    traffic.wait(40_000);
    node.crash_and_restart();
    traffic.finish();
    assert!(fs::read_dir(node.site.commands()).unwrap().count() > 4, "few segments");
    stop_and_replay(&mut node);
}

#[test]
fn a_session_continued_after_every_kill_has_no_gap() {
    let mut node = Node::start();
    let mut whole = Vec::new();
    for round in 1..=3_u32 {
        let next = whole.len() as u64 + 1;
        let mut alfa = Broker::login_at(&node, "ALFA01", next).unwrap();
        alfa.next_ref = round;
        alfa.buys(100, "ACME", "24.00");
        let last = format!("accepted #{round} B 100 ACME 24.00");
        loop {
            let Some(Incoming::Message { sequence, message }) = alfa.client.receive(SOON).unwrap()
            else {
                panic!("nothing comes")
            };
            whole.push(message.to_vec());
            assert_eq!(sequence, whole.len() as u64);
            if said(whole.last().unwrap()) == last {
                break;
            }
        }
        node.crash_and_restart();
    }
    assert_eq!(whole, port_stream(&read_log(&node.site.events()), "ALFA01"));
}

#[test]
fn a_log_on_disk_is_recovered_and_refused_if_it_ends_before_the_durable_position() {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let traffic = Traffic::start(&node, 5);
    traffic.wait(1_000);
    node.crash_and_restart();
    traffic.finish();
    stop_and_replay(&mut node);

    let last = read_log(&node.site.commands()).0.last().unwrap().0.start;
    lose_from(last, &node.site.commands());
    must_say(&node.fails_to_start(), &[&format!("position {last}"), "damaged"]);
}

#[test]
fn a_damaged_command_log_is_refused_until_it_is_repaired_from_a_copy() {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let traffic = Traffic::start(&node, 6);
    traffic.wait(500);
    traffic.finish();
    let books = node.stop_in_order();
    let (log, copy) = (node.site.commands(), node.site.disk.join("copy"));
    copy_files(&log, &copy);
    let commands = read_log(&log).0;
    let [damaged, last] = [commands.len() / 2, commands.len() - 1].map(|at| commands[at].0.start);
    damage_at(&log, damaged, |bytes| bytes[70] ^= 4);
    damage_at(&log, last, |bytes| bytes.fill(0));
    let said = node.fails_to_start();
    must_say(&said, &[&format!("the frame at position {damaged}"), "rialto log repair --from"]);
    let mut repair = rialto();
    repair.args(["log", "repair"]).arg(&log).arg("--from").arg(&copy);
    let said = succeeds(&mut repair);
    for position in [damaged, last] {
        assert!(said.contains(&format!("from position {position} up to")), "{said}");
    }
    assert!(said.contains("the copy is sound: "), "{said}");
    node.start_again();
    assert_eq!(node.stop_in_order(), books);
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn commands_lost_from_memory_are_missed_while_their_events_exist() {
    let mut node = Node::start();
    let _alfa = Broker::with_a_bid(&node);
    node.stop_in_order();
    let commands = read_log(&node.site.commands());
    let order = commands.0.iter().find(|frame| holds_order(frame)).unwrap().0.start;
    lose_from(order, &node.site.commands());
    must_say(&node.fails_to_start(), &["commands were lost"]);
    // If the events are removed as well, the node starts with a market without the order.
    fs::remove_dir_all(node.site.events()).unwrap();
    node.start_again();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.must_hear_nothing();
}

/// Sends invalid orders until the command log has more than this many frames. An idle node would
/// write one a second.
pub(crate) fn fill_log(node: &Node, broker: &mut Broker, frames: usize) {
    while read_log(&node.site.commands()).0.len() <= frames {
        broker.must_hear_nothing();
    }
}

/// Whether a frame has an order among its commands.
pub(crate) fn holds_order((header, payload): &(FrameHeader, Vec<Line>)) -> bool {
    let frame = FrameList(vec![(*header, payload.clone())]);
    frame.records().any(|(_, record)| record[0].0[0] == CommandKind::NewOrder as u8)
}

/// Removes everything from `position` on, as a reboot does if those pages were never written to the
/// disk.
pub(crate) fn lose_from(position: Position, log: &Path) {
    let segment_bytes = Reader::open(log).unwrap().segment_bytes();
    rialto::event_store::write_out(log, 0).unwrap();
    let _ = fs::remove_file(log.join("positions"));
    let number = position.0 / segment_bytes;
    let segment = |number: u64| log.join(format!("{number:08}.seg"));
    let mut bytes = fs::read(segment(number)).unwrap();
    bytes[usize::try_from(position.0 % segment_bytes).unwrap()..].fill(0);
    fs::write(segment(number), bytes).unwrap();
    for behind in (number + 1..).map(segment).take_while(|path| path.exists()) {
        fs::remove_file(behind).unwrap();
    }
}

/// Changes the control file to one of an earlier boot, as after a power loss at which the disk had
/// all frames.
pub(crate) fn lose_power(node: &Node) {
    let path = node.site.disk.join("control/control");
    let mut control = ControlFile::open(&path).unwrap();
    let state = *control.state().unwrap();
    control.store(Control { boot_id: [7; 16], ..state }).unwrap();
    for log in [node.site.commands(), node.site.events()] {
        rialto::event_store::write_out(&log, 0).unwrap();
        fs::remove_file(log.join("positions")).unwrap();
    }
}

pub(crate) fn control_of(node: &Node) -> Control {
    let control = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
    *control.state().unwrap()
}

/// The newest durable position in the control file of a running node.
pub(crate) fn durable_now(node: &Node) -> Position {
    let bytes = fs::read(node.site.disk.join("control/control")).unwrap();
    let word = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().unwrap());
    let newest = [0, 4_096].into_iter().max_by_key(|slot| word(slot + 8)).unwrap();
    Position(word(newest + 56))
}

#[test]
fn a_log_in_the_page_cache_is_synced_in_the_background_and_the_durable_position_survives_a_kill() {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    let mut durable = Position::FIRST;
    for round in 1..=3_u32 {
        let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
        alfa.next_ref = round;
        alfa.buys(100, "ACME", "24.00");
        assert_eq!(alfa.hears(), format!("accepted #{round} B 100 ACME 24.00"));
        let accepted = read_log(&node.site.commands()).0.last().unwrap().0.start;
        eventually("the order is durable", || durable_now(&node) > accepted);
        eventually("the counter shows it", || {
            counters(&node)["counters"]["durable.position"].as_u64() > Some(accepted.0)
        });
        node.kill9();
        let control = control_of(&node);
        assert!(!control.clean && control.durable > durable, "{control:?}");
        durable = control.durable;
        let commands = read_log(&node.site.commands());
        let behind = commands.0.iter().find(|frame| frame.0.start >= durable);
        if let Some((header, _)) = behind {
            assert_eq!((header.start, header.first_sequence), (durable, control.durable_sequence));
        }
        node.start_again();
    }
    let books = node.stop_in_order();
    let control = control_of(&node);
    assert!(control.clean && control.durable > durable, "{control:?}");
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
}

#[test]
fn after_a_power_loss_a_hole_in_durable_data_is_refused_and_a_later_one_is_cut() {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    let mut alfa = Broker::with_a_bid(&node);
    let accepted = read_log(&node.site.commands()).0.last().unwrap().0.start;
    eventually("the order is durable", || durable_now(&node) > accepted);
    fill_log(&node, &mut alfa, 20);
    node.kill9();
    lose_power(&node);
    let before = control_of(&node);
    let commands = read_log(&node.site.commands()).0;
    let segment = node.site.commands().join("00000000.seg");
    let whole = fs::read(&segment).unwrap();
    let hole_at = |place: usize| {
        let [hole, behind] = [place, place + 1].map(|place| commands[place].0.start.0);
        let mut bytes = whole.clone();
        bytes[usize::try_from(hole).unwrap()..usize::try_from(behind).unwrap()].fill(0);
        fs::write(&segment, bytes).unwrap();
    };

    let below = commands.iter().rposition(|frame| frame.0.start < before.durable).unwrap();
    hole_at(below - 1);
    let said = node.fails_to_start();
    let position = commands[below - 1].0.start;
    assert!(said.contains(&format!("position {position}")) && said.contains("damaged"), "{said}");
    assert!(control_of(&node) == before, "a refused start changes nothing");

    // As if the power had failed some frames earlier, when less was durable.
    let earlier = commands.len() - 8;
    let (header, _) = &commands[earlier];
    let lower = header.start.min(before.durable);
    let mut file = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
    file.store(Control { durable: lower, ..before }).unwrap();
    drop(file);
    hole_at(earlier + 4);
    node.start_again();
    node.stop_in_order();
    assert!(control_of(&node).session > before.session, "the day goes on under another session");
    let kept = read_log(&node.site.commands()).0;
    assert!(kept[..earlier + 4] == commands[..earlier + 4], "what was sound was cut");
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn a_power_loss_in_memory_mode_is_repaired_even_if_the_first_start_after_it_fails() {
    let mut node = Node::start();
    let mut alfa = Broker::with_a_bid(&node);
    fill_log(&node, &mut alfa, 5);
    node.kill9();
    let before = control_of(&node).session;
    lose_power(&node);
    // A hole followed by valid frames, after the durable position.
    let commands = read_log(&node.site.commands()).0;
    let (hole, behind) =
        (commands[commands.len() - 3].0.start, commands[commands.len() - 2].0.start);
    let size = usize::try_from(behind.0 - hole.0).unwrap();
    damage_at(&node.site.commands(), hole, |bytes| bytes[..size].fill(0));

    let taken = TcpListener::bind(node.site.order_entry).unwrap();
    must_say(&node.fails_to_start(), &["order entry"]);
    drop(taken);
    let failed = control_of(&node);
    assert!(failed.cut && failed.session == before, "{failed:?}");
    node.start_again();
    node.stop_in_order();
    let mended = control_of(&node);
    assert!(!mended.cut && mended.clean && mended.session > failed.session, "{mended:?}");
    let kept = fs::read_dir(node.site.commands()).unwrap();
    let kept = kept.filter(|entry| {
        entry.as_ref().unwrap().file_name().to_string_lossy().starts_with("cut-at-")
    });
    assert_eq!(kept.count(), 1);
    Replay::equal_to_event_log(&node.site);
}

mod long {
    use super::*;

    #[test]
    fn orders_of_an_absent_port_are_canceled_after_its_grace_period() {
        // The first port, ALFA01, cannot be late. That a login stops the timer of the grace period
        // is tested by the engine's scenarios.
        let site = Site::new(&Setup { grace_ms: 200, ..Setup::default() });
        site.change_market("grace_ms = 200", "grace_ms = 600000");
        let mut node = Node::start_at(site);
        let [alfa, beta, mut third] = ["ALFA01", "BETA01", "BETA02"].map(|port| {
            let mut broker = Broker::login(&node, port);
            broker.buys(100, "ACME", "24.01");
            broker.buys(100, "ACME", "24.02");
            broker.must_hear(&[
                "system S",
                "accepted #1 B 100 ACME 24.01",
                "accepted #2 B 100 ACME 24.02",
            ]);
            broker
        });

        // A port that returns in time keeps its orders. A port that stays away loses them, even
        // after a regular logout.
        drop(alfa);
        let mut alfa = Broker::login_at(&node, "ALFA01", 4).unwrap();
        beta.client.logout().unwrap();
        wait_for_cancels(&node, 2);
        let mut beta = Broker::login_at(&node, "BETA01", 4).unwrap();
        beta.must_hear(&["canceled #1 100 S", "canceled #2 100 S"]);
        alfa.next_ref = 3;
        alfa.mass_cancels(Symbol::BLANK, false);
        alfa.must_hear(&["mass cancel #3 of ALFA all", "canceled #1 100 U", "canceled #2 100 U"]);
        third.must_hear_nothing();

        // Killing the node ends all sessions at once. Their grace period begins with the node's
        // next start.
        node.crash_and_restart();
        wait_for_cancels(&node, 6);
        let mut third = Broker::login_at(&node, "BETA02", 5).unwrap();
        third.must_hear(&["canceled #1 100 S", "canceled #2 100 S"]);
        assert_eq!(node.stop_in_order().lines().count(), 3, "the books are empty");
        Replay::equal_to_event_log(&node.site);
    }
}
