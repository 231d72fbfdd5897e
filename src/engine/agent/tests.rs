//! Tests the agent on real logs: the state hashes that it proposes, and its crash.

use rialto_event_store::{LogKind, Options};
use rialto_protocol::types::command::Tick;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{
    Cause, FRAME_COMMANDS_MAX, FrameChain, FrameHeader, FrameKind, Line, RECORD_LINES_MAX,
};

use super::*;
use crate::{Capacity, IndexSeed, SAMPLE_INTERVAL};

const SEGMENT_BYTES: u64 = 1 << 20;

/// Appends a frame with these commands.
fn append(log: &mut Writer, count: usize, commands: &[Line]) {
    let mut chain = *log.chain();
    let (index, time) = (chain.index + 1, chain.time.after(Nanos(1)));
    let count = u16::try_from(count).unwrap();
    let header = chain.seal(FrameKind::Normal, Cause { index, term: 1, time }, count, commands);
    log.append(&header, commands).unwrap();
    log.commit(chain.end);
}

#[test]
fn leader_proposes_each_new_sample_once_and_the_event_log_confirms_it() {
    let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
    let open = |kind, of| {
        Writer::open(&scratch.path().join(of), Options::new(kind, SEGMENT_BYTES)).unwrap().0
    };
    let mut commands = open(LogKind::Commands, "commands");
    let events = open(LogKind::Events, "events");
    let mut said = events.reader();
    let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
    append(&mut commands, 1, limits.lines());
    let header = CommandHeader::internal::<Tick>(Nanos::ZERO);
    let ticks = [Tick { header, reserved: [0; 40] }.lines(); FRAME_COMMANDS_MAX].concat();
    let frames = SAMPLE_INTERVAL.div_ceil(FRAME_COMMANDS_MAX as u64);
    for _ in 0..frames {
        append(&mut commands, FRAME_COMMANDS_MAX, &ticks);
    }
    let engine = Engine::new(&limits, IndexSeed::new([1; IndexSeed::BYTES]));
    let logs = RecoveryParts {
        engine,
        commands: commands.reader(),
        existing_events: events.reader(),
        events,
    };
    let recovered = RecoveredEngine::replay(logs, &mut |_| {}).unwrap();
    let (state_hashes, mut sequencer) = ring(16, RECORD_LINES_MAX);
    let mut agent =
        EngineAgent::open(EngineParts { state_hashes, ..EngineParts::standalone(recovered) });
    agent.do_work(Nanos(1)).unwrap();
    assert!(
        agent.engine().last_sample().is_some() && sequencer.peek().is_none(),
        "proposed an old sample"
    );

    for _ in 0..frames {
        append(&mut commands, FRAME_COMMANDS_MAX, &ticks);
    }
    while agent.do_work(Nanos(2)).unwrap() > 0 {}
    let proposed = sequencer.peek().unwrap().to_vec();
    sequencer.pop();
    assert!(sequencer.peek().is_none(), "proposed twice");
    append(&mut commands, 1, &proposed);
    agent.do_work(Nanos(3)).unwrap();
    let mut confirmed = Vec::new();
    while let Some(frame) = said.next_frame().unwrap() {
        confirmed.extend(frame.records().filter_map(|record| {
            match Event::parse(record.unwrap().lines).unwrap() {
                Event::StateConfirmed(event) => Some((event.at_sequence, event.hash)),
                _ => None,
            }
        }));
    }
    let sample = agent.engine().last_sample().unwrap();
    assert_eq!(confirmed, [(sample.at_sequence, sample.hash)]);
}

#[test]
fn a_panic_in_the_engine_is_followed_by_one_with_the_command_and_the_remedy() {
    struct Defect;
    impl FrameSink for Defect {
        type Error = ();

        fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), ()> {
            panic!("a defect")
        }
    }
    let limits = Capacity::SMALL.limits(SEGMENT_BYTES);
    let mut engine = Engine::new(&limits, IndexSeed::new([1; IndexSeed::BYTES]));
    let tick = Tick { header: CommandHeader::internal::<Tick>(Nanos::ZERO), reserved: [0; 40] };
    let payload = &[limits.lines(), tick.lines()].concat();
    let cause = Cause { index: 1, term: 1, time: Nanos(1) };
    let header = &FrameChain::empty(SEGMENT_BYTES).seal(FrameKind::Normal, cause, 2, payload);
    let crashes =
        AssertUnwindSafe(|| apply_guarded(&mut engine, &Frame { header, payload }, &mut Defect));
    let Crash(words) = *catch_unwind(crashes).unwrap_err().downcast().unwrap();
    assert!(words.contains("in command 2, from the node itself"), "{words}");
    assert!(words.ends_with("--before 1") && !EngineAgent::is_applying(), "{words}");
}
