//! The sections `[reporter]` and `[api]`: programs that a node starts beside itself.

/// Programs that the node starts, restarts if they end, and stops with itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Companions {
    /// The reporter, if it is started.
    pub reporter: Option<Reporter>,
    /// The options of `rialto api serve` apart from `--config`, if that program is started.
    pub api: Option<Vec<String>>,
}

/// How `rialto report run` is started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reporter {
    /// The reporter's database.
    pub database: String,
    /// Whether the reporter reconciles each day that has ended.
    pub reconciles: bool,
}
