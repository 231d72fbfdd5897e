//! The gateway: connects sessions of participants with the command log and the event log.
//!
//! A gateway serves one kind of port: order entry for brokers on the trading network, or
//! administration for operators on loopback. `docs/reference/memory.md` has its memory limits.
//!
//! # Modules
//!
//! Start with `do_work` in `agent`, which has the five steps of a duty cycle.
//!
//! | subject | modules |
//! |---|---|
//! | the stage | `open` builds it, `agent` runs it, `core` has its state, `leadership` its phase |
//! | ports, logins and sessions | [`sessions`] |
//! | an order's way in | `input` |
//! | an answer's way out | `output` |
//! | latencies, samples and the log | `monitoring` |

mod agent;
mod core;
mod input;
mod leadership;
mod monitoring;
mod open;
mod output;
pub mod sessions;

pub use agent::Gateway;
pub use input::inbound::{Market, Origin, command_of};
pub use input::merge::MergePosition;
pub use monitoring::sampler::Samples;
pub use monitoring::traces::{Times, Traces};
pub use open::{GatewayParts, OldEventsReader, OpenError};
use rialto_net::PortNetworks;
use rialto_protocol::types::{ClusterKey, PortKind, Position, SessionId};
use rialto_runtime::agent::{ReadyFlag, Watch};
use rialto_runtime::counters::counter_set;
pub use sessions::tokens::TOKENS_BYTES_MAX;

/// The most memory that a session takes besides its connection and the tokens of an OUCH 4.2 port:
/// its state, its port's state, and positions of messages in the event log. Those are the
/// checkpoints of a day and the messages that the session still has to get, the next of them as
/// copies.
pub const SESSION_BYTES_MAX: usize = size_of::<Option<sessions::connection::ClientConnection>>()
    + size_of::<sessions::ports::Port>()
    + size_of::<Position>()
        * (sessions::ports::CHECKPOINTS_PREPARED + sessions::ports::CHECKPOINT_INTERVAL as usize)
    + size_of::<output::replay::Message>() * output::replay::COPIES_MAX
    + LISTED_BYTES;
/// A session's entries in growing lists: slots, timers and queues.
const LISTED_BYTES: usize = 1_024;

/// Settings of a gateway.
#[derive(Debug)]
pub struct GatewayConfig {
    /// The kind of port that may log in here. [`PortKind::OrderEntry`] includes drop copies.
    pub serves: PortKind,
    /// Number of this gateway, unique in the node. It is a part of what identifies a connection in
    /// the log.
    pub shard: u8,
    /// The term that this node leads; 0 = none. Nothing is sent before its start is in the event
    /// log.
    pub term: u32,
    /// The day that starts with this term, if any. The gateway serves only once that day has
    /// started.
    pub day: Option<SessionId>,
    /// The key with which secrets are verified.
    pub cluster_key: ClusterKey,
    /// Packets per second that are read from one session. Above this rate a session is left unread
    /// for a while. `None` = no limit. Higher than the rates at which the engine rejects orders.
    pub messages_per_second_max: Option<u32>,
    /// Reports the networks from which each port may log in, and their changes. `None` = ports may
    /// log in from anywhere.
    pub networks: Option<Watch<PortNetworks>>,
    /// Measures the latency of sampled orders through the node.
    pub traces: Option<Traces>,
    /// Most simultaneous sessions over UDP; 0 = no order entry over UDP.
    pub ufo_sessions_max: u32,
    /// Set when the gateway starts to serve.
    pub ready: ReadyFlag,
}

counter_set! {
    /// Counters of a gateway.
    pub struct GatewayCounters {
        /// Connections accepted.
        connections,
        /// Logins accepted.
        logins,
        /// Logins refused.
        logins_rejected,
        /// Logins refused during the back-off after wrong secrets.
        logins_backed_off,
        /// Logins refused because the port may not log in from the source address.
        logins_elsewhere,
        /// Logins and requests for messages above the next sequence number.
        sequence_alarms,
        /// Messages of the current session that a broker's login claims and the log lacks.
        missing_messages,
        /// The bytes of the name of that broker's port, as a number.
        missing_port,
        /// Datagrams read.
        datagrams_in,
        /// Datagrams dropped because their sender has no session and they are no logins.
        datagrams_of_strangers,
        /// Those of them whose sender was told to log in again, or that its session has ended.
        strangers_answered,
        /// Datagrams dropped because they are malformed or not allowed in their session. Messages
        /// before the faulty one count.
        datagrams_refused,
        /// Datagrams dropped because their session exceeded its message rate.
        datagrams_throttled,
        /// Datagrams dropped because their session had too much unread input.
        datagrams_unread,
        /// Logins over UDP dropped because there were too many at once, there was no room for a
        /// session, or they could not be decided at once. Peers repeat them.
        logins_dropped,
        /// Requests to send messages again that were dropped because there were too many.
        retransmissions_refused,
        /// Messages sent again on request.
        messages_retransmitted,
        /// Bytes read.
        bytes_in,
        /// Messages that became commands.
        messages_in,
        /// Messages sent as their event was written.
        messages_out,
        /// Messages sent later, from the log.
        messages_replayed,
        /// Sessions ended because their messages cannot be read from the log.
        unreadable,
        /// Messages for which the connection had no room; they are sent from the log later.
        messages_refused,
        /// Sessions ended because the participant violated the protocol.
        violations,
        /// Sessions ended because the ports' networks changed and exclude their address.
        expelled,
        /// Timers that ran, mostly for heartbeats of idle sessions.
        timers,
        /// Sessions ended because the participant was silent for too long.
        silent,
        /// Times that a session exceeded its message rate and was left unread for a while.
        throttled,
        /// Sessions ended because they exceeded their message rate for too long, or the limit of a
        /// stopped firm.
        floods,
        /// Duty cycles in which messages had to wait because too many commands were unanswered.
        ring_full,
        /// Lines in the command ring now. A command has one line or several.
        ring_lines,
    }
}
