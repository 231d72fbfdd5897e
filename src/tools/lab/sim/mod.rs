//! The simulator runs the real replicas of a cluster, with the real engine on their
//! committed frames, in one thread. Clock, network and disks are simulated, with faults.
//!
//! Every choice comes from a seed, so a run that found a defect can be repeated with its number.
//!
//! A restarted node begins with its newest image.

mod brokers;
mod checks;
#[cfg(test)]
mod commit_tests;
mod decay;
mod disk;
mod elections;
mod faults;
#[cfg(test)]
mod health_tests;
mod host;
mod images;
#[cfg(test)]
mod line_tests;
mod machine;
mod network;
mod night;
mod operator;
#[cfg(test)]
mod outage_tests;
#[cfg(test)]
mod power_tests;
mod promises;
#[cfg(test)]
mod raft_tests;
mod startup;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use rialto_consensus::PayloadMode;
use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;
use rialto_runtime::rng::Rng;

pub use self::disk::ControlFile;
use self::world::World;

/// The plan of a simulation.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent choices")]
pub struct Plan {
    /// Seed of every choice.
    pub seed: u64,
    /// Duration of the faults in simulated seconds. After them the nodes must reach the same state
    /// without further faults.
    pub seconds: u64,
    /// Number of voters.
    pub voters: u32,
    /// Number of learners.
    pub learners: u32,
    /// How payloads reach the followers.
    pub payload: PayloadMode,
    /// When an entry counts as persisted.
    pub durability: Durability,
    /// Whether voters are removed and join again. Otherwise nodes can lose data that was not on
    /// disk, or find it damaged. Both together could leave too few voters with all frames.
    pub removes_voters: bool,
    /// The only kind of fault, if set.
    pub only: Option<Trouble>,
    /// Whether all machines lose their power at the same time, with all data in memory, so that an
    /// operator must give up the quorum.
    pub blackout: bool,
    /// Whether an operator replaces a host by another one.
    pub replaces: bool,
    /// Whether each start of a node may be one of a release that knows fewer versions of the
    /// rules, so that hosts are upgraded and taken back.
    pub(crate) mixes_releases: bool,
    /// Whether an operator keeps changing the number of voters, between one and five.
    pub(crate) resizes: bool,
    /// A protection that is disabled, to test that the checks notice it.
    pub(crate) sabotage: Option<Sabotage>,
}

/// The kinds of faults that a plan can be limited to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The leader is killed about once a second.
    Kills,
    /// Changing followers are slow or stand still.
    Lags,
    /// The system clocks of changing hosts are set, and sometimes the leader is killed.
    Clocks,
}

/// Protections that tests can disable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sabotage {
    /// A flaw in consensus itself.
    #[cfg(test)]
    Flaw(rialto_consensus::sabotage::Flaw),
    /// A node that lost data keeps its incarnation.
    KeepIdentity,
    /// A node keeps its incarnation after a repair of damage that reached its log's end.
    KeepVoteAfterRepair,
    /// A restarted node has forgotten its vote.
    ForgetVoteAtRestart,
    /// Orders are acknowledged before their commit.
    AcknowledgeEarly,
    /// A client repeats orders that are not acknowledged yet.
    RepeatOrders,
    /// Lost payloads are not fetched.
    NoRepair,
    /// The engine of one node skips the first command of a frame.
    SkipCommand,
    /// The engine of this host skips commands, and there are no other faults. The nodes themselves
    /// must notice it.
    Diverge(u32),
    /// The staging area has no size limit.
    UnboundedStaging,
    /// Images contain an earlier state of the engine.
    StaleImages,
    /// Nodes send no images.
    NoImages,
    /// The quorum is given up before the nodes with longer logs are running.
    Haste,
    /// The control file says "disk" as soon as the night begins.
    RecordNightFirst,
    /// The control file still says "disk" in the morning.
    ClearNightLast,
}

/// The result of a simulation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// Descriptions of the violated properties.
    pub violations: Vec<String>,
    /// Whether all nodes were members with the same log at the end.
    pub converged: bool,
    /// Descriptions of the nodes, if they did not converge.
    pub nodes: Vec<String>,
    /// Number of committed frames.
    pub committed: u64,
    /// Number of acknowledged orders.
    pub acknowledged: u64,
    /// Number of terms with a leader.
    pub terms: u64,
    /// How often an uncommitted end of a log was cut.
    pub cuts: u64,
    /// Number of requests for lost payloads.
    pub fetches: u64,
    /// Number of new incarnations after lost data.
    pub incarnations: u64,
    /// Number of images that nodes received and continued from.
    pub images: u64,
    /// Number of acknowledged orders that were lost when a quorum was given up.
    pub given_up: u64,
    /// Number of lost quorums that were given up.
    pub refounded: u64,
    /// Number of replaced hosts.
    pub replaced: u64,
    /// Hosts that stopped because their state differed from that of most nodes.
    pub halted: Vec<u32>,
    /// Time from each kill of a leader until another one served, if kills are the only faults.
    pub gaps: Vec<Nanos>,
    /// The longest time between two commits.
    pub stall: Nanos,
    /// The largest difference between the progress of log time and that of real time from one
    /// commit to the next, beyond a tolerance of a tenth.
    pub jump: Nanos,
    /// Hash of all events of the simulation, in their order.
    pub trace: u64,
}

impl Plan {
    /// Whether the disks fall so far behind that frames must wait for room in the logs.
    fn has_little_room(&self) -> bool {
        self.durability == Durability::Disk && self.seed.is_multiple_of(3)
    }

    /// The plan for `seed`, which also decides the kind of cluster.
    #[must_use]
    pub fn new(seed: u64, seconds: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x7061_6C6E);
        Self {
            seed,
            seconds,
            voters: if rng.permille(300) { 5 } else { 3 },
            learners: u32::from(rng.permille(300)),
            payload: if rng.permille(250) { PayloadMode::Unicast } else { PayloadMode::Multicast },
            durability: if rng.permille(400) { Durability::Disk } else { Durability::Memory },
            removes_voters: rng.permille(300),
            only: None,
            blackout: false,
            replaces: false,
            mixes_releases: false,
            resizes: false,
            sabotage: None,
        }
        .with_operators(&mut rng)
    }

    /// Whether it has nights, and damage to the disks of running hosts.
    fn has_nights(&self) -> bool {
        match self.sabotage {
            None => self.only.is_none() && !self.blackout && self.seed.is_multiple_of(2),
            Some(it) => matches!(
                it,
                Sabotage::RecordNightFirst
                    | Sabotage::ClearNightLast
                    | Sabotage::KeepVoteAfterRepair
            ),
        }
    }

    /// Adds the tasks of operators.
    fn with_operators(self, rng: &mut Rng) -> Self {
        let blackout = self.durability == Durability::Memory && rng.permille(250);
        let replaces = !self.removes_voters && rng.permille(300);
        let mixes_releases = rng.permille(400);
        let resizes = !blackout && !replaces && rng.permille(500);
        Self { blackout, replaces, mixes_releases, resizes, ..self }
    }

    /// A plan in which the leader is killed repeatedly, without other faults.
    #[must_use]
    pub fn kills(seed: u64, seconds: u64) -> Self {
        let plan = Self { mixes_releases: false, resizes: false, ..Self::new(seed, seconds) };
        Self { only: Some(Trouble::Kills), blackout: false, replaces: false, ..plan }
    }

    /// A plan in which changing followers are slow or stand still, without other faults.
    #[must_use]
    pub fn lags(seed: u64, seconds: u64) -> Self {
        Self { only: Some(Trouble::Lags), ..Self::kills(seed, seconds) }
    }

    /// A plan in which the clocks of hosts are set and leaders are killed repeatedly, without other
    /// faults.
    #[must_use]
    pub fn clocks(seed: u64, seconds: u64) -> Self {
        Self { only: Some(Trouble::Clocks), ..Self::kills(seed, seconds) }
    }
}

/// Runs the simulation of `plan`. A panic of a node counts as a violation.
#[must_use]
pub fn run(plan: &Plan) -> Outcome {
    let outcome = catch_unwind(AssertUnwindSafe(|| World::new(plan.clone()).run()));
    outcome.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        let what = format!("panicked: {}", text.unwrap_or("without a message"));
        Outcome { violations: vec![what], ..Outcome::default() }
    })
}

#[cfg(test)]
mod tests;
