//! The members ask each other for their health, and an unfit leader hands over to a voter that is
//! better off. Health only chooses the time and the target of Raft's leadership transfer, so a
//! wrong or lost report cannot harm the log.
//!
//! A status request that names its receiver also asks for a report.

pub(crate) mod clocks;
pub(crate) mod fitness;
pub(crate) mod path_mtu;
pub(crate) mod samples;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::Nanos;
use twox_hash::XxHash3_64;

use crate::codec::Body;
use crate::health::fitness::{Report, host_bit};
use crate::health::path_mtu::{IS_PROBE, IS_TRIAL, Paths};
use crate::membership::history::{History, Mismatch};
use crate::node::Node;
use crate::storage::{Control, FrameLog};
use crate::{Fitness, Moment, NodeId, Reception, SettingHashes, Transport, Troubles};

/// Interval between two requests to each member.
const SURVEY_INTERVAL: Nanos = Nanos::from_millis(250);
/// A node that has not answered for this long is not counted on.
pub(crate) const ANSWER_AGE_MAX: Nanos = Nanos::from_secs(3);
/// A successor must have answered within this time. It is shorter, because a transfer to a dead
/// node stops trading for an election timeout.
const SUCCESSOR_AGE_MAX: Nanos = Nanos::SECOND;
/// Least time between two hand-overs of unfit leaders, in the whole cluster. It does not hold back
/// a leader that serves nobody, if its successor would.
const HAND_OVER_PAUSE: Nanos = Nanos::from_secs(60);

/// How long a host that was handed the lead against the verdict of the probes waits for a broker.
const OVERRULED_TIME: Nanos = Nanos::from_secs(15);

/// A successor counts as lagging for this long after it last did. When all disks are slow, each
/// node is fit for a moment after each sync.
const LAG_HOLD_DOWN: Nanos = Nanos::from_secs(10);

/// A node's own health, and the latest reports of its peers.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// `None` until the node is told its fitness. Until then it neither asks nor reports.
    pub(crate) own: Option<Report>,
    /// The last report of each other host, and when it arrived.
    reports: BTreeMap<u32, (NodeId, Nanos, Report)>,
    /// For each host that has reported lag, the end of its hold-down.
    held_down: BTreeMap<u32, Nanos>,
    next_survey: Nanos,
    /// Set while this node leads and is unfit.
    unfit: Option<Unfit>,
    /// Time and term of this node's last attempt to hand over because it was unfit.
    attempt: Option<(Nanos, u64)>,
    /// End of the pause after the last hand-over of another node.
    others_pause: Nanos,
    /// Until then the verdict of the probes is no reason to hand over.
    overruled_until: Nanos,
    reconciled: u64,
    unserved: u64,
    probes: [u64; 2],
    reception: Reception,
    hand_overs: u64,
}

/// The time for which a leader has been unfit.
#[derive(Clone, Copy, Debug)]
struct Unfit {
    since: Nanos,
    /// How long it tolerates its troubles. Troubles with another grace period restart the time.
    grace_period: Nanos,
}

impl Health {
    /// End of the pause after this node's last attempt to hand over.
    fn pause_end(&self) -> Nanos {
        self.attempt.map_or(Nanos::ZERO, |(at, _)| at.after(HAND_OVER_PAUSE))
    }

    /// Notes that the leader hands over to this node.
    pub(crate) const fn note_transfer(&mut self, now: Nanos) {
        self.overruled_until = now.after(OVERRULED_TIME);
    }

    /// The times that operators have confirmed on the other hosts.
    pub(crate) fn confirmations(&self) -> impl Iterator<Item = Nanos> {
        self.reports.values().map(|(.., report)| report.confirmed)
    }
}

/// The health of a cluster, as one node sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overview {
    /// Voters that answer, this node included.
    pub reachable_voters: u64,
    /// Voters other than the leader that answer, are fit and have caught up.
    pub fit_voters: u64,
    /// Voters other than the leader that answer, but whose report has not arrived.
    pub unknown_voters: u64,
    /// The troubles that the leader has reported.
    pub leader_troubles: Troubles,
    /// The bits of the protocols that the leader does not serve: see [`Node::share_unserved`].
    pub leader_unserved: u64,
    /// Bit `i` is set if setting `i` differs on any member.
    pub differing_settings: u32,
    /// The lowest host whose settings differ; 0 = none.
    pub differing_host: u32,
    /// How often this node began to hand over because it was unfit.
    pub hand_overs: u64,
    /// A host that gets this node's small packets, but not those of full size; 0 = none.
    pub narrow_host: u32,
    /// Whether other members answer, and all of those get this node's trials of full size.
    pub are_paths_wide: bool,
    /// Whether no election can succeed, because too many voters are new incarnations.
    pub is_quorum_lost: bool,
}

/// Why a leader does not hand over to the host that an operator named.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotHandedOver {
    /// This node does not lead.
    #[error("this node does not lead, or is handing over already: ask the leader")]
    NotLeading,
    /// The host is a learner, or no member.
    #[error("host {0} does not vote, so it cannot lead: `rialto cluster status` lists the voters")]
    NoVoter(u32),
    /// The host does not answer.
    #[error("host {0} does not answer: start its node, or name another host")]
    Silent(u32),
    /// The host lacks much of the log.
    #[error("host {0} is still catching up: try again when it has the committed frames")]
    Behind(u32),
    /// The host would serve brokers worse than the leader.
    #[error("host {0} is worse off than the leader ({1}): run `rialto doctor` there")]
    Unfit(u32, Troubles),
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Sets the health that this node reports.
    pub fn set_health(&mut self, mut fitness: Fitness, mut settings: SettingHashes) {
        fitness.troubles = fitness.troubles.with(Troubles::CLOCK, self.has_wrong_clock());
        // These lists follow `expect` and `dismiss`, unlike the file that the node started with.
        let hash = |seed, hosts: &[u32]| {
            let each = |host: &u32| XxHash3_64::oneshot_with_seed(seed, &host.to_le_bytes());
            hosts.iter().map(each).fold(0, u64::wrapping_add)
        };
        let hosts = hash(1, &self.settings.voters) ^ hash(2, &self.settings.learners);
        settings[0] = u32::try_from(hosts >> 32).expect("32 bits") | 1;
        let Health { reconciled, unserved, probes, reception, .. } = self.health;
        let report = Report {
            fitness,
            settings,
            reconciled,
            unserved,
            probes,
            reception,
            ..Report::default()
        };
        self.health.own = Some(report);
    }

    /// The health of the cluster, from the last answers of the members.
    #[must_use]
    pub fn overview(&self, now: Nanos) -> Overview {
        let leader = self.active_leader(now);
        let troubles = |node| self.report_of(now, node).map(|report| report.fitness.troubles);
        let leader_report = leader.and_then(|leader| self.report_of(now, leader));
        let mut overview = Overview {
            leader_unserved: leader_report.map_or(0, |report| report.unserved),
            leader_troubles: leader.and_then(troubles).unwrap_or_default(),
            hand_overs: self.health.hand_overs,
            is_quorum_lost: leader.is_none() && self.is_quorum_lost(now),
            ..Overview::default()
        };
        let voters = self.saved.members.voters.iter().copied();
        for voter in voters.filter(|voter| self.takes_part(now, *voter)) {
            overview.reachable_voters += 1;
            if Some(voter) != leader {
                let is_ready = !self.is_leader() || self.has_caught_up(voter);
                let is_fit = troubles(voter) == Some(Troubles::NONE) && is_ready;
                overview.fit_voters += u64::from(is_fit);
                overview.unknown_voters += u64::from(troubles(voter).is_none());
            }
        }
        for member in self.saved.members.all() {
            if self.report_of(now, member).is_some_and(|report| Paths::is_narrow(report.path)) {
                overview.narrow_host = member.host;
            }
            let differences = self.differences(now, member);
            overview.differing_settings |= differences;
            if differences != 0 && !(1..member.host).contains(&overview.differing_host) {
                overview.differing_host = member.host;
            }
        }
        overview.are_paths_wide = self.peer_reports(now).next().is_some()
            && self.peer_reports(now).all(|(_, report)| Paths::is_wide(report.path));
        overview
    }

    /// Tells the node whether its transport sends small packets. It then tries those of full size.
    pub const fn set_small_packets(&mut self, are_small: bool) {
        self.paths.has_small_packets = are_small;
    }

    /// Sets what this node reports about the reception of payloads.
    pub const fn share_reception(&mut self, reception: Reception) {
        self.health.reception = reception;
        if let Some(own) = &mut self.health.own {
            own.reception = reception;
        }
    }

    /// The members that have lost the leader's multicast, as the leader reports them.
    pub fn hosts_without_multicast(&self, now: Nanos) -> impl Iterator<Item = u32> {
        let report = self.active_leader(now).and_then(|leader| self.report_of(now, leader));
        let lost_hosts = report.map_or(0, |report| report.reception.lost_hosts);
        let hosts = self.saved.members.all().map(|member| member.host);
        hosts.filter(move |host| lost_hosts & host_bit(*host) != 0)
    }

    /// Each member's host, whether it votes, and whether it answers.
    pub fn roll_call(&self, now: Nanos) -> impl Iterator<Item = (u32, bool, bool)> {
        let members = &self.saved.members;
        members
            .all()
            .map(move |it| (it.host, members.voters.contains(&it), self.takes_part(now, it)))
    }

    /// A host of another history answers too, but neither votes nor takes frames.
    fn takes_part(&self, now: Nanos, member: NodeId) -> bool {
        self.has_answered(now, member, ANSWER_AGE_MAX) && self.histories.finding(member).is_none()
    }

    fn is_quorum_lost(&self, now: Nanos) -> bool {
        let answers = |node: &NodeId| self.has_answered(now, *node, ANSWER_AGE_MAX);
        let is_led =
            self.statuses.values().any(|(node, status)| answers(node) && status.leader.is_some());
        let nodes = self.last_heard.keys().copied().chain([self.settings.id]).filter(answers);
        let returned = nodes.filter(|node| {
            self.settings.voters.contains(&node.host) && !self.saved.members.voters.contains(node)
        });
        let voters = &self.saved.members.voters;
        let can_elect = voters.iter().copied().filter(answers).count() > voters.len() / 2;
        !is_led
            && !can_elect
            && self.log().chain().index > 0
            && returned.count() >= self.voters_needed()
    }

    /// Reports the last event of the newest day that this host has reconciled. Returns the highest
    /// that another host reports.
    pub fn share_reconciled(&mut self, sequence: u64) -> u64 {
        self.health.reconciled = sequence;
        self.health.reports.values().map(|(.., report)| report.reconciled).max().unwrap_or(0)
    }

    /// Reports the bits of the protocols that this node does not serve. Consensus only passes them
    /// on: they are no reason for a hand-over.
    pub const fn share_unserved(&mut self, protocols: u64) {
        self.health.unserved = protocols;
    }

    /// Reports the tag of this host's trading network, and the hosts whose probes it hears there.
    /// Returns whether two other hosts of that network hear each other.
    pub fn share_probes(&mut self, now: Nanos, probes @ [network, _]: [u64; 2]) -> bool {
        self.health.probes = probes;
        let others = || {
            let peers = self.peer_reports(now).filter(|(_, report)| report.probes[0] == network);
            peers.map(|(node, report)| (host_bit(node.host), report.probes[1]))
        };
        others().any(|(a, of_a)| others().any(|(b, of_b)| of_a & b != 0 && of_b & a != 0))
    }

    /// Another voter that reports no link.
    #[must_use]
    pub fn unlinked_host(&self, now: Nanos) -> Option<u32> {
        let mut voters = self.peer_reports(now).filter(|it| self.members().voters.contains(&it.0));
        Some(voters.find(|(_, report)| report.fitness.troubles.has(Troubles::NO_LINK))?.0.host)
    }

    fn peer_reports(&self, now: Nanos) -> impl Iterator<Item = (NodeId, &Report)> {
        let others = self.saved.members.all().filter(|node| *node != self.settings.id);
        others.filter_map(move |node| Some((node, self.report_of(now, node)?)))
    }

    /// The leader's commit index of a moment ago, once this node has committed a frame of its term.
    /// Heartbeats do not tell it: they name only what their receiver has.
    #[must_use]
    pub fn leaders_commit(&self, now: Nanos) -> Option<u64> {
        if !self.has_committed_in_term() {
            return None;
        }
        if self.is_leader() {
            return Some(self.committed());
        }
        let (_, status) = self.statuses.get(&self.active_leader(now)?.host)?;
        Some(status.committed.max(self.told_committed()))
    }

    /// Begins to hand leadership to the voter on `host`. The verdict of its probes is no obstacle,
    /// because only the operator knows on which side of a split network the brokers are.
    ///
    /// # Errors
    /// [`NotHandedOver`]; this node then leads on.
    pub fn hand_over_to(&mut self, now: Nanos, host: u32) -> Result<(), NotHandedOver> {
        if !self.is_serving() {
            return Err(NotHandedOver::NotLeading);
        }
        let voter = self.saved.members.voters.iter().find(|voter| voter.host == host);
        let to = *voter.ok_or(NotHandedOver::NoVoter(host))?;
        if !self.has_answered(now, to, SUCCESSOR_AGE_MAX) {
            return Err(NotHandedOver::Silent(host));
        }
        if !self.has_caught_up(to) {
            return Err(NotHandedOver::Behind(host));
        }
        let own = self.health.own.unwrap_or_default().fitness.troubles;
        let theirs = self.report_of(now, to).map(|report| report.fitness.overruled().troubles);
        if let Some(worse) = theirs.filter(|theirs| *theirs > own) {
            return Err(NotHandedOver::Unfit(host, worse));
        }
        self.transfer(to);
        Ok(())
    }

    /// The best of the other voters: one that can take over at once, then the fittest, then the one
    /// with the longest log. A voter without a report counts as free of troubles.
    pub(crate) fn successor(&self, now: Nanos) -> Option<NodeId> {
        let others = self.saved.members.voters.iter().filter(|id| **id != self.settings.id);
        others.copied().max_by_key(|id| {
            let fitness = self.fitness_of(now, *id);
            let matched = self.progress(*id).map(|other| other.matched);
            (self.can_take_over(now, *id), Reverse(fitness.unwrap_or_default().rank()), matched)
        })
    }

    /// The fitness of another node as a successor.
    fn fitness_of(&self, now: Nanos, node: NodeId) -> Option<Fitness> {
        let fitness = self.report_of(now, node)?.fitness;
        let has_lagged = self.health.held_down.get(&node.host).is_some_and(|end| now < *end);
        Some(Fitness { troubles: fitness.troubles.with(Troubles::LAG, has_lagged), ..fitness })
    }

    /// Asks the members for their health when that is due, and hands over if this node should not
    /// lead.
    pub(crate) fn monitor_health(&mut self, moment: Moment, transport: &mut impl Transport) {
        let now = moment.monotonic;
        let Some(own) = self.health.own.filter(|_| now >= self.health.next_survey) else { return };
        self.health.next_survey = now.after(SURVEY_INTERVAL);
        self.compare_clocks(moment);
        // Without a leader, hosts that have returned in a new incarnation stay outside.
        let is_stuck = self.log().chain().index > 0 && self.active_leader(now).is_none();
        let outside = self.last_heard.keys().copied().filter(|_| is_stuck);
        for node in self.saved.members.all().chain(outside).collect::<BTreeSet<_>>() {
            self.request_report(node, transport);
        }
        let is_overruled = now < self.health.overruled_until;
        self.hand_over_if_unfit(
            now,
            if is_overruled { own.fitness.overruled() } else { own.fitness },
        );
    }

    pub(crate) fn request_report(&mut self, node: NodeId, transport: &mut impl Transport) {
        if self.health.own.is_some() && node.host != self.settings.id.host {
            self.send(node, Body::Survey, transport);
        }
    }

    fn hand_over_if_unfit(&mut self, now: Nanos, own: Fitness) {
        // A founder counts as lagging while it waits for the others, which is no fault of its own.
        let has_others = self.saved.members.voters.len() > 1;
        let grace_period = own.troubles.grace_period().filter(|_| self.is_leader() && has_others);
        let Some(grace_period) = grace_period else {
            self.health.unfit = None;
            return;
        };
        let ongoing = self.health.unfit.filter(|unfit| unfit.grace_period == grace_period);
        let since = ongoing.map_or(now, |unfit| unfit.since);
        self.health.unfit = Some(Unfit { since, grace_period });
        let failed = self.health.attempt.filter(|(_, term)| *term == self.term());
        let retry = failed.map_or(Nanos::ZERO, |(at, _)| at.after(grace_period));
        if now < since.after(grace_period).max(retry) || !self.is_serving() {
            return;
        }
        let Some(to) = self.successor(now).filter(|to| self.can_take_over(now, *to)) else {
            return;
        };
        let Some(theirs) = self.fitness_of(now, to) else { return };
        // On a slow disk companions fail in turns, so their number decides nothing.
        let is_better = if theirs.troubles.has(Troubles::LAG) {
            theirs.rank().0 < own.rank().0
        } else {
            theirs.rank() < own.rank()
        };
        let serves = |fitness: Fitness| !fitness.troubles.has(Troubles::SERVES_NOBODY);
        let is_urgent = !serves(own) && serves(theirs);
        let own_pause = if failed.is_some() { Nanos::ZERO } else { self.health.pause_end() };
        if is_better && (is_urgent || now >= own_pause.max(self.health.others_pause)) {
            self.health.attempt = Some((now, self.term()));
            self.health.hand_overs += 1;
            self.transfer(to);
        }
    }

    /// Answers a status request, with a report too if the request named this node.
    pub(crate) fn answer_survey(
        &mut self,
        now: Moment,
        from: NodeId,
        wants_report: bool,
        transport: &mut impl Transport,
    ) {
        let status = self.status(now.monotonic);
        self.send(from, Body::Status(status), transport);
        if wants_report {
            self.report(now, from, self.histories.refusal(from, self.leader()), transport);
        }
    }

    /// Sends this node's report, with the reason if it refuses the receiver.
    fn report(
        &mut self,
        now: Moment,
        to: NodeId,
        refusal: Option<Mismatch>,
        transport: &mut impl Transport,
    ) {
        let Some(own) = self.health.own else { return };
        let history = History { refusal, ..self.history() };
        let report = Report {
            pause: self.health.pause_end().since(now.monotonic),
            history,
            clock: now.wall,
            confirmed: self.clocks.limit.confirmed,
            path: self.paths.flags(to.host),
            ..own
        };
        self.encode_report(to, &report, 0);
        transport.send(to.host, &self.buffer);
        if self.paths.probe_bytes == 0 {
            return;
        }
        let probe = Report { path: report.path | IS_PROBE, ..report };
        self.encode_report(to, &probe, self.paths.probe_bytes);
        transport.send(to.host, &self.buffer);
        let their_flags = self.report_of(now.monotonic, to).map_or(0, |theirs| theirs.path);
        if self.paths.sends_trial(their_flags) {
            let trial = Report { path: probe.path | IS_TRIAL, ..probe };
            self.encode_report(to, &trial, self.paths.probe_bytes);
            transport.send_trial(to.host, &self.buffer);
        }
    }

    /// Writes a report into the node's buffer.
    fn encode_report(&mut self, to: NodeId, report: &Report, padding: usize) {
        let serial = self.channels.serials.take();
        self.codec.encode_report(self.settings.id, to, report, padding, serial, &mut self.buffer);
    }

    pub(crate) fn note_report(
        &mut self,
        now: Moment,
        from: NodeId,
        report: &Report,
        transport: &mut impl Transport,
    ) {
        self.paths.record_report(from.host, report.path);
        // A probe may have waited behind payloads.
        if report.path & IS_PROBE != 0 {
            return;
        }
        if let Some(refusal) = self.note_history(from, &report.history) {
            self.report(now, from, Some(refusal), transport);
        }
        // A report that has waited while this node stood still shows a past time.
        let is_prompt = now.monotonic.since(self.next_tick) < SURVEY_INTERVAL;
        if is_prompt {
            self.note_clock(now, from.host, report.clock);
        }
        let now = now.monotonic;
        let ends = now.after(report.pause.min(HAND_OVER_PAUSE));
        self.health.others_pause = self.health.others_pause.max(ends);
        if report.fitness.troubles.has(Troubles::LAG) {
            self.health.held_down.insert(from.host, now.after(LAG_HOLD_DOWN));
        }
        self.health.reports.insert(from.host, (from, now, *report));
    }

    /// The current report of a node, which may be this one.
    pub(crate) fn report_of(&self, now: Nanos, node: NodeId) -> Option<&Report> {
        if node == self.settings.id {
            return self.health.own.as_ref();
        }
        let (sender, at, report) = self.health.reports.get(&node.host)?;
        // Measured up to its last message, so that a node that falls silent keeps its report for as
        // long as it counts as answering.
        let is_current = self.last_heard.get(&node)?.since(*at) < ANSWER_AGE_MAX;
        let answers = self.has_answered(now, node, ANSWER_AGE_MAX);
        (*sender == node && is_current && answers).then_some(report)
    }

    /// Bit `i` is set if setting `i` of `node` differs from this node's.
    pub(crate) fn differences(&self, now: Nanos, node: NodeId) -> u32 {
        let both = self.health.own.as_ref().zip(self.report_of(now, node));
        both.map_or(0, |(own, theirs)| own.differences(theirs))
    }

    pub(crate) fn has_answered(&self, now: Nanos, node: NodeId, within: Nanos) -> bool {
        node == self.settings.id
            || self.last_heard.get(&node).is_some_and(|heard| now.since(*heard) < within)
    }

    fn can_take_over(&self, now: Nanos, voter: NodeId) -> bool {
        self.has_answered(now, voter, SUCCESSOR_AGE_MAX) && self.has_caught_up(voter)
    }
}
