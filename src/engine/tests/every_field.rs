//! Tests a valid command of every `CommandKind`, and the same command with each field at 0, at 1
//! and at its largest value. The invariants hold each time, and the command gets an answer or is
//! counted as ignored.

use std::ops::Range;

use rialto_protocol::types::command::{
    AccountUpdate, ActivateVersion, CommandHeader, CommandKind, Identity, Replace, StateHash,
};
use rialto_protocol::types::{AccountId, ClientOrderId, FirmCode, Line, Nanos, Record, Suspension};

use super::notation::script;
use super::replay::replay;
use super::world::World;
use super::{fuzz, invariants};
use crate::{EngineCounters, VERSION_MAX};

/// A market with resting orders and trades.
fn running() -> World {
    let mut world = fuzz::owners();
    for line in [
        "A1 sell 1 100 ACME @10.05",
        "B1 buy 1 100 ACME @9.95",
        "A1 sell 2 60 BOLT @10.00",
        "B1 buy 2 200 BOLT @10.00",
        "B1 buy 3 60 ACME @10.05",
    ] {
        script::run(&mut world, line);
    }
    world
}

/// A copy of the market, made by a replay of its commands.
fn again(world: &World) -> World {
    let (events, engine) = replay(&world.command_log);
    World {
        engine,
        events,
        commands: world.commands.clone(),
        command_log: world.command_log.clone(),
        orders: world.orders.clone(),
        busted: world.busted.clone(),
        ..*world
    }
}

/// A line with a command of this kind that the market answers.
const fn example(kind: CommandKind) -> &'static str {
    match kind {
        CommandKind::TermStart => "term 2",
        CommandKind::DayStart => "day start 20260303",
        CommandKind::DayEnd => "day end",
        CommandKind::Tick => "wait 1s",
        // The notation has no line for these, because operators do not send them.
        CommandKind::StateHash | CommandKind::ActivateVersion => "",
        CommandKind::VenueLimits => "limits",
        CommandKind::CurrencyDefine => "currency EUR 2",
        CommandKind::FirmDefine => "firm OMEG open=5",
        CommandKind::PortDefine => "port A3 ALFA orders account=1 grace=10s rate=3 open=2",
        CommandKind::AccountOpen => "account 7 ALFA short group=3",
        CommandKind::AccountUpdate => "status 1 approved short",
        CommandKind::Transfer => "deposit 1 10.00 USD",
        CommandKind::InstrumentDefine => "instrument ECHO USD 4 tick=100 lot=10",
        CommandKind::Fee => "fee firm ALFA maker=3.33 taker=1.00",
        CommandKind::RiskLimit => "limit firm ALFA ACME OrderQuantity 200",
        CommandKind::Calendar => "calendar * opening=14:31 open=14:32 closing=14:40 close=14:50",
        CommandKind::PriceBand => "band ACME 200 for=1s",
        CommandKind::InstrumentUpdate => "change CHIP short=0",
        CommandKind::InstrumentSplit => "split ACME 2:1 20260303",
        CommandKind::SecretReplace => "secret A1 ends",
        CommandKind::TimeZone => "zone Asia/Seoul",
        CommandKind::FeeRemove => "nofee firm ALFA",
        CommandKind::PortUp => "up B1",
        CommandKind::PortDown => "down A1",
        CommandKind::NewOrder => "A1 sell 9 100 ACME @9.95",
        CommandKind::Cancel => "A1 cancel 1",
        CommandKind::Replace => "A1 replace 1 by 9 200 @10.00",
        CommandKind::Modify => "A1 modify 1 sell to 80",
        CommandKind::MassCancel => "A1 masscancel 9",
        CommandKind::DisableEntry => "A1 disable 9",
        CommandKind::EnableEntry => "A1 enable 9",
        CommandKind::AccountQuery => "A1 query",
        CommandKind::Halt => "halt ACME T1",
        CommandKind::Resume => "resume ACME for=1s",
        CommandKind::SetPhase => "phase ACME closing",
        CommandKind::BustTrade => "bust B1.3 A1.1 erroneous",
        CommandKind::TradeCorrection => "correct B1.3 A1.1 @10.04 consent",
        CommandKind::Put => "store 2 backup",
        CommandKind::TickTableDefine => "ticks 1 0:100 1000000:500",
        CommandKind::InstrumentName => "name ACME Acme Corporation",
        CommandKind::CorporateAction => "announce ACME 20260303 rename ACMX",
        CommandKind::IssueDefine => "issue ACME account=1",
    }
}

fn lines_of(kind: CommandKind) -> Vec<Line> {
    if kind == CommandKind::StateHash {
        let header = CommandHeader::internal::<StateHash>(Nanos::ZERO);
        let (at_sequence, hash) = (65_536, 0x0123_4567_89AB_CDEF);
        return StateHash { header, at_sequence, hash, reserved: [0; 24] }.lines().to_vec();
    }
    if kind == CommandKind::ActivateVersion {
        let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
        return ActivateVersion { header, version: 1, reserved: [0; 36] }.lines().to_vec();
    }
    let mut world = running();
    let before = world.command_log.0.len();
    script::run(&mut world, example(kind));
    let [(_, command)] = &world.command_log.0[before..] else { panic!("{kind:?}: one command") };
    command.clone()
}

/// Where fields may lie in a record of this size: at multiples of their width. The kind and the
/// size of the record are left out.
fn fields(bytes: usize) -> impl Iterator<Item = Range<usize>> {
    let of_width = move |width| (0..bytes).step_by(width).map(move |at| at..at + width);
    [1, 2, 4, 8].into_iter().flat_map(of_width).filter(|field| field.start >= 2)
}

/// Applies a command. Returns its events, and whether it was counted as ignored.
fn apply(world: &mut World, command: &[Line]) -> (Vec<String>, bool) {
    let passed_over = |world: &World| EngineCounters { commands: 0, ..*world.engine.counters() };
    let before = passed_over(world);
    let said = world.apply_lines(command);
    invariants::hold(world);
    (said, passed_over(world) != before)
}

/// A command of every kind, and again with a client order id if the kind may have one; then those
/// whose reserved bytes change their meaning.
fn all() -> impl Iterator<Item = (CommandKind, Vec<Line>)> {
    let suspensions =
        [Suspension::Compliance(AccountId(1)), Suspension::FirmStop(FirmCode(*b"ALFA"))];
    let suspensions = suspensions.map(|suspension| {
        (
            CommandKind::AccountUpdate,
            AccountUpdate::of_suspension(suspension, true).lines().to_vec(),
        )
    });
    let keeping = Replace::view(&lines_of(CommandKind::Replace)).unwrap().keeping_original(true);
    let kinds = CommandKind::ALL.iter().flat_map(|&kind| {
        let command = lines_of(kind);
        let id = ClientOrderId::new("web-7").unwrap();
        let identified =
            kind.has_identity().then(|| (kind, Identity::added_to(&command, id).to_vec()));
        [(kind, command)].into_iter().chain(identified)
    });
    kinds.chain(suspensions).chain([(CommandKind::Replace, keeping.lines().to_vec())])
}

#[test]
fn valid_command_of_every_kind_is_answered() {
    for (kind, command) in all() {
        assert_eq!(CommandKind::from_number(command[0].0[0]), Some(kind));
        let (said, was_counted) = apply(&mut running(), &command);
        // These name a sample that was never taken, and a version that is active already.
        let counts = matches!(kind, CommandKind::StateHash | CommandKind::ActivateVersion);
        let speaks = kind != CommandKind::Tick && !counts;
        assert_eq!((was_counted, !said.is_empty()), (counts, speaks), "{kind:?}: {said:?}");
    }
}

fn is_later_version(command: &[Line]) -> bool {
    let activates = command[0].0[0] == ActivateVersion::KIND;
    activates && ActivateVersion::view(command).is_some_and(|c| c.version > VERSION_MAX)
}

#[test]
fn command_with_any_field_at_0_1_or_its_largest_value_is_answered_or_counted() {
    let running = running();
    for (kind, command) in all() {
        for field in fields(command.len() * size_of::<Line>()) {
            for value in [0, 1, u64::MAX] {
                let mut changed = command.clone();
                let bytes = &mut Line::bytes_mut(&mut changed)[field.clone()];
                bytes.copy_from_slice(&value.to_le_bytes()[..field.len()]);
                // A version that this program does not know stops the engine, which another test
                // checks.
                if changed == command || is_later_version(&changed) {
                    continue;
                }
                let (said, was_counted) = apply(&mut again(&running), &changed);
                let is_answered = kind == CommandKind::Tick || was_counted || !said.is_empty();
                assert!(is_answered, "{kind:?} with {value:#x} at {field:?}");
            }
        }
    }
}

#[test]
fn action_with_any_field_at_0_1_or_its_largest_value_is_answered_and_survives_its_date() {
    let mut running = running();
    script::run(&mut running, "issue ACME account=1");
    let actions = ["split 3:2", "dividend 0.10", "rename ACMX", "delist"];
    let lines = actions.map(|action| format!("announce ACME 20260303 {action}"));
    for line in lines.iter().map(String::as_str).chain(["issue ACME shares=30000 account=2"]) {
        let mut world = again(&running);
        script::run(&mut world, line);
        let command = world.command_log.0.pop().unwrap().1;
        let fields = fields(command.len() * size_of::<Line>());
        for (field, value) in fields.flat_map(|it| [0, 1, u64::MAX].map(|to| (it.clone(), to))) {
            let (mut changed, mut world) = (command.clone(), again(&running));
            let bytes = &mut Line::bytes_mut(&mut changed)[field.clone()];
            bytes.copy_from_slice(&value.to_le_bytes()[..field.len()]);
            let (said, was_counted) = apply(&mut world, &changed);
            assert!(was_counted || !said.is_empty(), "{line} with {value:#x} at {field:?}");
            script::run(&mut world, "day end");
            script::run(&mut world, "day start 20260303");
            invariants::hold(&world);
        }
    }
}
