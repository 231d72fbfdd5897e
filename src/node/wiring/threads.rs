//! The threads of a node: which stages each runs, and the order in which they stop.

use rialto_config::{Placement, Stage, ThreadPlacement};
use rialto_runtime::agent::{Agent as _, AgentThread, Composite, Idle, StopFlag};

use crate::NodeError;
use crate::monitoring::duty::Threads;
use crate::wiring::Stages;

/// A thread, with a flag that stops only this thread.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) thread: AgentThread,
    pub(crate) stop: StopFlag,
}

/// The threads of `placement` in the order in which they stop.
pub(crate) fn in_order_of_stopping(placement: &Placement) -> Vec<&ThreadPlacement> {
    let mut threads: Vec<_> = placement.threads.iter().collect();
    threads.sort_by_key(|placed| placed.stages.iter().map(|&stage| stops(stage)).min());
    threads
}

/// Starts threads in this order, and has `duties` observe them.
pub(crate) fn start_threads(
    placed: Vec<&ThreadPlacement>,
    idle: Idle,
    stages: &mut Stages,
    duties: &mut Threads,
) -> Result<Vec<Running>, NodeError> {
    let mut threads = Vec::new();
    for (place, thread) in placed.into_iter().enumerate() {
        let composite = compose(&thread.stages, stages).woken();
        duties.observe(place, &composite);
        let (name, stop) = (composite.name(), StopFlag::default());
        match AgentThread::spawn(name, thread.core, idle, stop.clone(), composite) {
            Ok(thread) => threads.push(Running { thread, stop }),
            Err(error) => {
                // Errors of the other threads are less important than the missing thread.
                let _ = stop_in_order(threads);
                return Err(NodeError::Thread(error));
            }
        }
    }
    Ok(threads)
}

/// The stages of one thread. Order entry runs a second time right after the engine, so that answers
/// leave before the feed and the operators get their turn. Only trades wait for the feed.
fn compose(placed: &[Stage], stages: &mut Stages) -> Composite {
    let composite = Composite::new(placed.iter().map(|&stage| stages.take(stage)).collect());
    let place = |wanted| placed.iter().position(|&stage| stage == wanted);
    let Some(engine) = place(Stage::Engine) else { return composite };
    let shards = (0..placed.len()).filter(|&at| placed[at] == Stage::OrderEntry);
    shards.rev().fold(composite, |composite, shard| composite.revisiting(shard, engine))
}

/// The position of a stage in the order of stopping.
const fn stops(stage: Stage) -> u8 {
    match stage {
        Stage::Sequencer => 0,
        Stage::Engine => 1,
        Stage::MarketData => 2,
        Stage::OrderEntry | Stage::OrderEntryTls | Stage::Admin => 3,
    }
}

/// Stops threads one after the other, and returns the error of the first that failed.
pub(crate) fn stop_in_order(threads: Vec<Running>) -> Result<(), NodeError> {
    let join = |running: Running| {
        running.stop.stop();
        running.thread.join()
    };
    let results: Vec<_> = threads.into_iter().map(join).collect();
    results.into_iter().collect::<Result<_, _>>().map_err(NodeError::stage)
}
