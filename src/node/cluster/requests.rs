//! Carries out operators' requests on a node of a cluster. Some take many duty cycles; any number
//! of those can wait at once.

use std::collections::BTreeSet;

use rialto_consensus::{
    Control, FrameLog, Moment, Node, NodeFailure, NotHandedOver, Place, Refused,
};
use rialto_control_plane::requests::{Reply, Request, Responder};
use rialto_control_plane::{Cause, Refusal};
use rialto_protocol::types::{Nanos, Record as _};
use rialto_runtime::agent::AgentError;

use super::PeerTransport;
use crate::startup::first_commands::activation;
use crate::startup::time_jump::CONFIRM;
use rialto_sequencer::Intake;

/// Before a quorum is given up, the other hosts are asked for their state at this interval, and for
/// this time: several election timeouts in ordinary configurations.
pub(super) const SURVEY_INTERVAL: Nanos = Nanos::from_millis(100);
const SURVEY_TIME: Nanos = Nanos::from_secs(2);
/// How long the other hosts have to report their state to an operator.
const PEERS_TIME: Nanos = Nanos::from_millis(250);
/// How long an operator waits to hear that the host that it named leads.
const TRANSFER_TIME: Nanos = Nanos::from_secs(20);
/// How long an operator waits for the commit of a change.
const COMMIT_TIME: Nanos = Nanos::from_secs(10);

/// The parts of the replica that requests act on, in one duty cycle.
pub(super) struct Context<'a, L: FrameLog, C> {
    pub(super) node: &'a mut Node<L, C>,
    pub(super) transport: &'a mut Box<dyn PeerTransport>,
    pub(super) intake: &'a mut Intake,
    pub(super) feed_decimals: Option<u8>,
    /// The host that leads: one that this node hears, or its own once it serves.
    pub(super) leader: Option<u32>,
    pub(super) now: Moment,
}

/// A request that has begun and has no answer yet.
pub(super) struct Pending {
    awaited: Awaited,
    begun: Nanos,
    responder: Responder,
}

enum Awaited {
    /// The state of the other hosts.
    Peers,
    /// That this host leads.
    Leader(u32),
    /// The commit of this host's removal.
    Removal(u32),
    /// The commit of an activation. Once it is proposed, `index` is its frame or a later one.
    Activation { version: u32, term: u64, index: Option<u64> },
    /// The end of the survey after which the quorum is given up.
    Survey { lost: BTreeSet<u32>, asked: Nanos },
}

impl<L: FrameLog, C: Control> Context<'_, L, C> {
    /// Carries out a request and answers it, or begins it.
    pub(super) fn begin(
        &mut self,
        request: Request,
        responder: Responder,
    ) -> Result<Option<Pending>, AgentError> {
        let Self { node, transport, intake, feed_decimals, leader, now } = self;
        let transport = &mut **transport;
        let now = *now;
        let wait =
            |awaited, responder| Ok(Some(Pending { awaited, begun: now.monotonic, responder }));
        let reply = match request {
            Request::TransferTo(host) => match *leader {
                Some(leader) if leader == host => Ok(format!("host {host} leads already")),
                Some(leader) if leader != node.id().host => {
                    let text = format!("this node does not lead: ask host {leader}");
                    Err(Refusal::new(Cause::NotLeader, text))
                }
                _ => match node.hand_over_to(now.monotonic, host) {
                    Ok(()) => return wait(Awaited::Leader(host), responder),
                    Err(why @ NotHandedOver::NotLeading) => {
                        Err(Refusal::new(Cause::NotLeader, why))
                    }
                    Err(why) => Err(Refusal::other(why)),
                },
            },
            Request::Promote | Request::RecoverQuorum { .. } if node.refuses_jump(now) => {
                Err(Refusal::other(format!(
                    "the clock is further after the end of the log than a closure explains: \
                     correct it or, if it is right, {CONFIRM}"
                )))
            }
            Request::Promote => match node.campaign(now, transport)? {
                Err(refused) => Err(refusal(refused)),
                Ok(()) if node.has_vote() => Ok("the node calls an election".to_owned()),
                Ok(()) => {
                    Err(Refusal::other("this node does not vote, so it cannot lead: ask a voter"))
                }
            },
            Request::Transfer => {
                let text = "this node does not lead, or no other node votes";
                let to = node.hand_over().ok_or_else(|| Refusal::new(Cause::NotLeader, text));
                to.map(|to| format!("the node hands over to host {}", to.host))
            }
            Request::Add { host, address, votes } => {
                let reached = transport.reach(host, address).map_err(Refusal::other);
                let expected = reached
                    .and_then(|()| node.expect(host, Place { address, votes }).map_err(refusal));
                expected.map(|()| format!("host {host} will join as soon as its node is started"))
            }
            Request::Remove { host } => match node.dismiss(now, host, transport)? {
                Ok(()) => return wait(Awaited::Removal(host), responder),
                Err(refused) => Err(refusal(refused)),
            },
            // The intake of a node that does not serve is discarded.
            Request::Activate { .. } | Request::Limits(..) if *leader != Some(node.id().host) => {
                Err(refusal(Refused::NotLeading))
            }
            Request::Activate { version } => match node.may_activate(now, version) {
                Ok(()) => {
                    intake.put_next(activation(version).with_feed(*feed_decimals).lines());
                    let term = node.term();
                    return wait(Awaited::Activation { version, term, index: None }, responder);
                }
                Err(refused) => Err(refusal(refused)),
            },
            Request::Limits(capacity, segment_bytes) => {
                intake.put_next(capacity.limits(segment_bytes).lines());
                Ok(String::new())
            }
            Request::Peers => {
                node.survey(transport);
                return wait(Awaited::Peers, responder);
            }
            Request::RecoverQuorum { lost } => {
                return wait(Awaited::Survey { lost, asked: Nanos::ZERO }, responder);
            }
        };
        responder.send(reply);
        Ok(None)
    }

    /// Answers a request if its outcome is known, and returns it otherwise.
    pub(super) fn resume(&mut self, mut pending: Pending) -> Result<Option<Pending>, AgentError> {
        let now = self.now;
        let waited = now.monotonic.since(pending.begun);
        let reply = match &mut pending.awaited {
            Awaited::Peers => (waited >= PEERS_TIME)
                .then(|| serde_json::to_string(&self.node.peers(now)).map_err(Refusal::other)),
            Awaited::Leader(host) => self.transferred(*host, waited),
            Awaited::Removal(host) => {
                let is_done = self.node.members().all().all(|member| member.host != *host);
                committed(
                    is_done.then(|| format!("host {host} was removed: stop its node")),
                    waited,
                )
            }
            Awaited::Activation { version, term, index } => {
                let node = &*self.node;
                let leads = node.is_leader() && node.term() == *term;
                // Once the intake has passed the command on, the log has it.
                if leads && index.is_none() && !self.intake.has_first() {
                    *index = Some(node.log().chain().index);
                }
                let is_done = leads && index.is_some_and(|index| index <= node.committed());
                let text = || format!("all nodes use version {version} of the rules from now on");
                committed(is_done.then(text), waited)
            }
            Awaited::Survey { asked, .. } if waited < SURVEY_TIME => {
                if now.monotonic.since(*asked) >= SURVEY_INTERVAL {
                    *asked = now.monotonic;
                    self.node.survey(self.transport);
                }
                None
            }
            Awaited::Survey { lost, .. } => match self.node.give_up_quorum(now, lost) {
                Ok(refused) => Some(Err(Refusal::other(refused))),
                // Success ends the stage too: the node starts again as a new incarnation.
                Err(end) => {
                    pending.responder.send(match end {
                        NodeFailure::Refounded { .. } => {
                            Ok(format!("the node now restarts by itself; {end}"))
                        }
                        _ => Err(Refusal::other(&end)),
                    });
                    return Err(end.into());
                }
            },
        };
        let Some(reply) = reply else { return Ok(Some(pending)) };
        pending.responder.send(reply);
        Ok(None)
    }

    /// The outcome of the hand-over to `host`, once it is known.
    fn transferred(&self, host: u32, waited: Nanos) -> Option<Reply> {
        let has_ended = self.node.is_serving() || !self.node.is_leader();
        let text = match self.node.leader().filter(|_| has_ended).map(|leader| leader.host) {
            Some(leader) if leader == host => return Some(Ok(format!("host {host} leads"))),
            Some(leader) => format!("host {host} did not take over: host {leader} leads"),
            None if waited < TRANSFER_TIME => return None,
            None => format!("host {host} has not taken over yet: see `rialto cluster status`"),
        };
        Some(Err(Refusal::other(text)))
    }
}

/// The answer to a change: `done` once it is committed, or in the end that its outcome is unknown.
fn committed(done: Option<String>, waited: Nanos) -> Option<Reply> {
    let unknown = "the change was proposed, but no quorum has confirmed it; it may still take \
                   effect: repeat the command when `rialto cluster status` shows a leader";
    done.map(Ok).or_else(|| (waited >= COMMIT_TIME).then(|| Err(Refusal::other(unknown))))
}

fn refusal(refused: Refused) -> Refusal {
    let cause = match refused {
        Refused::NotLeading => Cause::NotLeader,
        Refused::NoMember(_) => Cause::NotMember,
        _ => Cause::Other,
    };
    Refusal::new(cause, refused)
}
