//! The keys of the oracle's maps. Each is sorted by its fields, in their order.

/// One side of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FillKey {
    /// The trade's match number.
    pub(crate) trade: u64,
    /// The sequence of the event that accepted the order.
    pub(crate) order: u64,
}

/// A step of an account's script. The client order id of its order names the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StepKey {
    pub(crate) account: u32,
    pub(crate) step: u32,
}

/// An OUCH message of a trading day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OuchKey {
    pub(crate) port: u32,
    /// The message's sequence number in the port's session.
    pub(crate) number: u64,
}
