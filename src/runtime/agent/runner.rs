//! The poll loop, and the threads that run it.
//!
//! A thread is pinned to its core and calls [`run`]. Each turn of that loop reads the clock once,
//! gives every agent of the thread one duty cycle, and idles if none of them had work.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use rialto_protocol::types::Nanos;

use super::clock::steady_time;
use super::cores::cores;
use super::idle::{Cycle, Idle, Idler};
use super::{Agent, AgentError, Duty, WatchedPin, WorkResult, wake};
use tracing::{error, info};

/// Most duty cycles after the stop flag is set. They end earlier with the first cycle without work,
/// but clients may never stop sending.
const LAST_CYCLES_MAX: u32 = 10_000;

/// The agents of one thread, run in pipeline order.
pub struct Composite {
    agents: Vec<Box<dyn Agent>>,
    /// In the order of a duty cycle.
    visits: Vec<Visit>,
    duty: Duty,
    /// The number of duty cycles so far.
    cycle: u64,
    /// Whether all sources of work wake the thread; see [`Composite::woken`].
    is_woken: bool,
}

/// A call of one agent in a duty cycle.
#[derive(Clone, Copy, Debug)]
struct Visit {
    /// Its index in the composite's agents.
    agent: usize,
    /// Whether the call is only for the work of the last agent that had its first visit.
    is_second: bool,
}

impl Composite {
    /// Runs `agents` in this order.
    #[must_use]
    pub fn new(agents: Vec<Box<dyn Agent>>) -> Self {
        let visits = (0..agents.len()).map(|agent| Visit { agent, is_second: false }).collect();
        let duty = Duty::new(agents.len());
        Self { agents, visits, duty, cycle: 0, is_woken: false }
    }

    /// Declares that all sources of the agents' work [wake] the thread, which then need not poll.
    #[must_use]
    pub fn woken(self) -> Self {
        Self { is_woken: true, ..self }
    }

    /// How long the duty cycles take. The numbers change while the agents run on their thread.
    #[must_use]
    pub fn duty(&self) -> Duty {
        self.duty.clone()
    }

    /// Runs the agent with index `agent` a second time whenever the one with index `predecessor`
    /// has worked, right after it. This is for a stage at both ends of the pipeline, so that
    /// answers leave in the cycle in which the predecessor has made them.
    #[must_use]
    pub fn revisiting(mut self, agent: usize, predecessor: usize) -> Self {
        let after = self.visits.iter().position(|visit| visit.agent == predecessor);
        let place = after.map_or(self.visits.len(), |at| at + 1);
        self.visits.insert(place, Visit { agent, is_second: true });
        self
    }

    /// Makes the visits of one duty cycle. `on_visit` gets each agent's index and its work.
    #[inline]
    fn visit_agents(&mut self, now: Nanos, mut on_visit: impl FnMut(usize, usize)) -> WorkResult {
        let mut work = 0;
        let mut has_predecessor_worked = false;
        for &Visit { agent, is_second } in &self.visits {
            if is_second && !has_predecessor_worked {
                continue;
            }
            let done = self.agents[agent].do_work(now)?;
            on_visit(agent, done);
            work += done;
            if !is_second {
                has_predecessor_worked = done > 0;
            }
        }
        Ok(work)
    }

    /// A duty cycle that measures how long each agent works.
    #[cold]
    fn do_timed_work(&mut self, now: Nanos) -> WorkResult {
        let duty = self.duty();
        let mut begun = steady_time();
        self.visit_agents(now, |agent, done| {
            let ended = steady_time();
            if done > 0 {
                duty.note_agent(agent, ended.since(begun));
            }
            begun = ended;
        })
    }
}

impl fmt::Debug for Composite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.agents.iter().map(|agent| agent.name())).finish()
    }
}

impl Agent for Composite {
    fn name(&self) -> &'static str {
        match self.agents.as_slice() {
            [only] => only.name(),
            _ => "composite",
        }
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        self.cycle += 1;
        let is_sampled = self.duty.begin(self.cycle);
        if is_sampled {
            return self.do_timed_work(now);
        }
        self.visit_agents(now, |_, _| ())
    }

    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        for agent in &mut self.agents {
            agent.before_last_cycles()?;
        }
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        // Close all agents even if one fails, then return the first error.
        let mut result = Ok(());
        for agent in &mut self.agents {
            let closed = agent.on_close();
            result = result.and(closed);
        }
        result
    }
}

/// Makes all threads that share it finish their pending work, and stop.
#[derive(Clone, Debug, Default)]
pub struct StopFlag(Arc<AtomicBool>);

impl StopFlag {
    /// Sets the flag.
    pub fn stop(&self) {
        self.0.store(true, Ordering::Release);
        wake::others();
    }

    /// Whether the flag is set.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// The flag as an atomic, for signal handlers.
    #[must_use]
    pub fn shared(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.0)
    }
}

/// Set by a stage when it has caught up with the log and serves.
#[derive(Clone, Debug, Default)]
pub struct ReadyFlag(Arc<AtomicBool>);

impl ReadyFlag {
    /// Sets the flag.
    pub fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Whether the flag is set.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// A thread that runs agents.
#[derive(Debug)]
pub struct AgentThread {
    name: &'static str,
    handle: JoinHandle<Result<(), AgentError>>,
}

impl AgentThread {
    /// Starts a thread that runs `agents` until `stop` is set or an agent fails. The thread is
    /// pinned to `core`, if given. A failure sets `stop` for all threads that share it. After
    /// `stop` is set, the thread finishes pending work if that takes few cycles.
    ///
    /// # Errors
    /// The operating system's error, if the thread cannot be created.
    pub fn spawn(
        name: &'static str,
        core: Option<usize>,
        idle: Idle,
        stop: StopFlag,
        mut agents: Composite,
    ) -> std::io::Result<Self> {
        let handle = thread::Builder::new().name(name.to_owned()).spawn(move || {
            let _pin = core.map(|core| WatchedPin::new(name, core));
            info!(thread = name, ?agents, "thread started");
            let result = run(&mut agents, idle, &stop);
            let closed = agents.on_close();
            let result = result.and(closed);
            if let Err(error) = &result {
                error!(thread = name, %error, "thread stopped by an error");
                stop.stop();
            }
            result
        })?;
        Ok(Self { name, handle })
    }

    /// Whether the thread has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.handle.is_finished()
    }

    /// Waits until the thread has ended.
    ///
    /// # Errors
    /// The error with which an agent stopped.
    ///
    /// # Panics
    /// If the thread panicked.
    pub fn join(self) -> Result<(), AgentError> {
        match self.handle.join() {
            Ok(result) => result.map_err(|error| error.of(self.name)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

/// Pins the calling thread to a core; `false` if this process cannot use that core.
#[must_use]
pub fn pin(core: usize) -> bool {
    // `core_affinity` panics for impossible numbers, and its own list of cores lacks isolated ones.
    cores().contains(&core) && core_affinity::set_for_current(core_affinity::CoreId { id: core })
}

/// Runs duty cycles on the calling thread until `stop` is set and the agents have no more work.
///
/// # Errors
/// The error with which an agent stopped.
pub fn run(agents: &mut Composite, idle: Idle, stop: &StopFlag) -> Result<(), AgentError> {
    let duty = agents.duty();
    duty.runs_here();
    let mut idler = Idler::new(idle, agents.is_woken);
    let mut last_began = Nanos::ZERO;
    let mut last_cycle = Cycle::Paused;
    while !stop.is_set() {
        let now = steady_time();
        // The start of this cycle is the end of the last, unless the thread has paused in between.
        if last_cycle != Cycle::Paused {
            duty.add_cycle(now.since(last_began), last_cycle == Cycle::Worked);
        }
        last_began = now;
        last_cycle = idler.cycle(now, || {
            let work = agents.do_work(now)?;
            // A stop counts as work, so that the thread does not go to sleep after it.
            Ok(work > 0 || stop.is_set())
        })?;
    }
    finish_pending_work(agents)
}

/// Runs the duty cycles after the stop, until one has no work.
fn finish_pending_work(agents: &mut Composite) -> Result<(), AgentError> {
    agents.before_last_cycles()?;
    for _ in 0..LAST_CYCLES_MAX {
        if agents.do_work(steady_time())? == 0 {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    struct Named(&'static str, Arc<Mutex<Vec<&'static str>>>);

    impl Agent for Named {
        fn name(&self) -> &'static str {
            self.0
        }

        fn do_work(&mut self, _now: Nanos) -> WorkResult {
            self.1.lock().unwrap().push(self.0);
            Ok(usize::from(self.0 != "idle engine"))
        }
    }

    #[test]
    fn a_revisited_agent_runs_again_right_after_the_other() {
        let seen = Arc::default();
        let agents = ["gateway", "engine", "feed"].map(|name| {
            let agent: Box<dyn Agent> = Box::new(Named(name, Arc::clone(&seen)));
            agent
        });
        let mut composite = Composite::new(agents.into()).revisiting(0, 1);
        assert_eq!(composite.do_work(Nanos::ZERO).unwrap(), 4);
        assert_eq!(*seen.lock().unwrap(), ["gateway", "engine", "gateway", "feed"]);
    }

    #[test]
    fn no_agent_is_revisited_after_one_that_had_no_work() {
        let seen = Arc::default();
        let agents = ["gateway", "idle engine", "feed"].map(|name| {
            let agent: Box<dyn Agent> = Box::new(Named(name, Arc::clone(&seen)));
            agent
        });
        let mut composite = Composite::new(agents.into()).revisiting(0, 1);
        assert_eq!(composite.do_work(Nanos::ZERO).unwrap(), 2);
        assert_eq!(*seen.lock().unwrap(), ["gateway", "idle engine", "feed"]);
    }
}
