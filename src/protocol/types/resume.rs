//! A summary of the event log up to a position, so that a reader can start there without reading
//! the earlier events. The engine provides it; gateways and the feed start from it.

use super::event::PortDefined;
use super::{Epoch, FirmCode, FirmId, Nanos, Position, SessionId, Symbol};

/// Where a reader of the event log starts. The default reads the whole log.
#[derive(Clone, Debug, Default)]
pub struct ResumePoint {
    /// The frame that starts the last day and repeats all definitions, if the log has it.
    pub day_start: Option<Position>,
    /// The state at a snapshot after that frame, if there is one.
    pub state: Option<ResumeState>,
}

/// The state that a reader of the event log needs in order to begin at a position.
#[derive(Clone, Debug)]
pub struct ResumeState {
    /// The position, at the end of a frame.
    pub position: Position,
    /// The session id of the last day.
    pub session: SessionId,
    /// Whether that day has ended.
    pub is_day_over: bool,
    /// Local midnight of that day.
    pub midnight: Nanos,
    /// The version of the engine's rules.
    pub version: u32,
    /// The sequence of the feed's last message, 0 before the day's first.
    pub feed_sequence: u64,
    /// The symbols of the instruments, in the order of their numbers, from 1.
    pub symbols: Vec<Symbol>,
    /// The price decimals of the instruments, in the same order.
    pub price_decimals: Vec<u8>,
    /// The ports in the order of their numbers, from 1.
    pub ports: Vec<PortState>,
    /// The codes of the firms in the order of their numbers, from 1.
    pub firm_codes: Vec<FirmCode>,
    /// The last message of each firm's stream, in the order of the firms' numbers, from 1.
    pub firms: Vec<StreamEnd>,
    /// The firms that are stopped.
    pub stopped_firms: Vec<FirmId>,
}

/// The definition and the session of a port.
#[derive(Clone, Copy, Debug)]
pub struct PortState {
    /// The port's definition.
    pub defined: PortDefined,
    /// The epoch of its session, none while no session is up.
    pub epoch: Epoch,
    /// The last message of its stream.
    pub stream: StreamEnd,
}

/// The last message of a port's or a firm's stream of the day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamEnd {
    /// Its sequence in the stream, 0 before the day's first message.
    pub sequence: u32,
    /// The position of its event in the event log.
    pub position: Position,
}
