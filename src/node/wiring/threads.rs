//! The threads that run the stages: which stages each has, and the order in which they stop.

use rialto_config::{Config, Placement, Stage, ThreadPlacement};
use rialto_runtime::agent::{Agent as _, AgentThread, Composite, ReadyFlag, StopFlag};
use rialto_runtime::ring::Producer;

use super::{StageAgent, Stages};
use crate::NodeError;
use crate::monitoring::duty::DutyCycles;
use crate::monitoring::latency::Latency;
use crate::network::devices::Devices;

/// The running order path, as the node's main thread sees it.
#[derive(Debug)]
pub(crate) struct Pipeline {
    /// In the order in which they stop. First, so that the ports outlive them.
    threads: Vec<Running>,
    /// One flag for each stage that reads earlier events before it serves.
    ready: Vec<ReadyFlag>,
    /// The ring for commands that the node itself proposes.
    pub(crate) proposals: Producer,
    pub(crate) latency: Latency,
    pub(crate) devices: Devices,
    pub(crate) duty_cycles: DutyCycles,
}

/// A thread, with a flag that stops only this thread.
#[derive(Debug)]
struct Running {
    thread: AgentThread,
    stop: StopFlag,
}

impl Pipeline {
    /// Starts the threads of the configured placement, each with its stages.
    pub(crate) fn spawn(config: &Config, stages: Stages) -> Result<Self, NodeError> {
        let Stages { mut agents, ready, latency, devices, proposals, mut counters, .. } = stages;
        let placement = config.placement();
        let placed = in_order_of_stopping(placement);
        let duty_cycles = DutyCycles::new(config, &placed, &mut counters);
        let mut pipeline =
            Self { threads: Vec::new(), ready, proposals, latency, devices, duty_cycles };
        for (index, thread) in placed.into_iter().enumerate() {
            let composite = compose(&thread.stages, &mut agents).woken();
            pipeline.duty_cycles.observe(index, &composite);
            let name = composite.name();
            let stop = StopFlag::default();
            match AgentThread::spawn(name, thread.core, placement.idle, stop.clone(), composite) {
                Ok(thread) => pipeline.threads.push(Running { thread, stop }),
                Err(error) => {
                    // Errors of the other threads are less important than the missing thread.
                    let _ = pipeline.stop();
                    return Err(NodeError::Thread(error));
                }
            }
        }
        Ok(pipeline)
    }

    /// Whether the gateways serve and the feed is published.
    pub(crate) fn is_ready(&self) -> bool {
        self.ready.iter().all(ReadyFlag::is_set)
    }

    /// Whether a thread has ended by itself, which only an error makes it do.
    pub(crate) fn has_failed(&self) -> bool {
        self.threads.iter().any(|running| running.thread.is_finished())
    }

    /// Stops the threads one after the other, and returns the error of the first that failed.
    pub(crate) fn stop(&mut self) -> Result<(), NodeError> {
        let mut first_error = Ok(());
        for running in self.threads.drain(..) {
            running.stop.stop();
            first_error = first_error.and(running.thread.join());
        }
        first_error.map_err(NodeError::stage)
    }
}

/// The threads of `placement` in the order in which they stop.
fn in_order_of_stopping(placement: &Placement) -> Vec<&ThreadPlacement> {
    let mut threads: Vec<_> = placement.threads.iter().collect();
    threads.sort_by_key(|placed| placed.stages.iter().map(|&stage| stop_rank(stage)).min());
    threads
}

/// Stages stop in the direction of the order path, so that every sequenced command is still
/// applied, published and answered.
const fn stop_rank(stage: Stage) -> u8 {
    match stage {
        Stage::Sequencer => 0,
        Stage::Engine => 1,
        Stage::MarketData => 2,
        Stage::OrderEntry | Stage::OrderEntryTls | Stage::Admin => 3,
    }
}

/// Takes the stages of one thread out of `agents`. Order entry runs a second time when the engine
/// has worked, so that answers leave before the feed and the operators get their turn. Only trades
/// wait for the feed.
fn compose(placed: &[Stage], agents: &mut Vec<StageAgent>) -> Composite {
    let mut taken = Vec::new();
    for &stage in placed {
        let index = agents.iter().position(|agent| agent.stage == stage);
        let index = index.expect("a placement names each stage as often as it exists");
        taken.push(agents.remove(index).agent);
    }
    let mut composite = Composite::new(taken);
    if let Some(engine) = placed.iter().position(|&stage| stage == Stage::Engine) {
        // Each revisit is inserted right after the engine, so the last shard is added first.
        for (index, &stage) in placed.iter().enumerate().rev() {
            if stage == Stage::OrderEntry {
                composite = composite.revisiting(index, engine);
            }
        }
    }
    composite
}
