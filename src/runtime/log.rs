//! The macros of `tracing`, with the public path of the calling module as their target.
//!
//! Operators filter by target, as in `RUST_LOG=rialto::gateway=debug`. The default of `tracing`
//! would be `rialto_gateway`, the inner crate, and would change whenever a module moves.

#[doc(hidden)]
pub use tracing;

pub use crate::{log_debug as debug, log_error as error, log_info as info, log_warn as warn};

/// Logs at the level `$level`, with the caller's public path as the target.
#[doc(hidden)]
#[macro_export]
macro_rules! log_at {
    ($level:ident, $($words:tt)*) => {{
        const PATH: $crate::log::PublicPath = $crate::log::PublicPath::of(module_path!());
        const TARGET: &str = PATH.as_str();
        $crate::log::tracing::$level!(target: TARGET, $($words)*)
    }};
}

/// As `tracing::debug!`.
#[macro_export]
macro_rules! log_debug {
    ($($words:tt)*) => { $crate::log_at!(debug, $($words)*) };
}

/// As `tracing::info!`.
#[macro_export]
macro_rules! log_info {
    ($($words:tt)*) => { $crate::log_at!(info, $($words)*) };
}

/// As `tracing::warn!`.
#[macro_export]
macro_rules! log_warn {
    ($($words:tt)*) => { $crate::log_at!(warn, $($words)*) };
}

/// As `tracing::error!`.
#[macro_export]
macro_rules! log_error {
    ($($words:tt)*) => { $crate::log_at!(error, $($words)*) };
}

/// The path under which the crate `rialto` re-exports a module of an inner crate.
#[doc(hidden)]
#[derive(Debug)]
pub struct PublicPath {
    bytes: [u8; 96],
    length: usize,
}

/// Beginnings of modules' paths, and of their targets. The first that matches counts. A module that
/// has moved keeps its released target.
const PREFIXES: &[(&str, &str)] = &[
    ("rialto_consensus::health::", "rialto::consensus::"),
    ("rialto_control_plane::membership::admission", "rialto::admin::venue::steward"),
    ("rialto_control_plane::registry", "rialto::registry"),
    ("rialto_control_plane::requests::handler", "rialto::admin::venue::steward"),
    ("rialto_control_plane::requests::hosts", "rialto::admin::venue::steward"),
    ("rialto_control_plane::supervisor::process", "rialto::node::companion"),
    ("rialto_control_plane::supervisor", "rialto::cli::companions"),
    ("rialto_event_store::following::", "rialto::event_store::"),
    ("rialto_event_store::log::", "rialto::event_store::"),
    ("rialto_gateway::log_limits", "rialto::gateway::lines"),
    ("rialto_node::administration::", "rialto::node::"),
    ("rialto_node::cluster::replica::founding", "rialto::node::cluster::replica"),
    ("rialto_node::cluster::replica::housekeeping", "rialto::node::cluster::replica"),
    ("rialto_node::monitoring::", "rialto::node::"),
    ("rialto_node::network::", "rialto::node::"),
    ("rialto_node::startup::", "rialto::node::"),
    ("rialto_node::storage::", "rialto::node::"),
    ("rialto_node::wiring::", "rialto::node::"),
    ("rialto_restart::resume", "rialto::node::restart"),
    ("rialto_runtime::", "rialto::"),
    ("rialto_", "rialto::"),
];

/// `str::starts_with`, which is not `const`.
const fn starts_with(text: &str, prefix: &str) -> bool {
    text.len() >= prefix.len() && text.split_at(prefix.len()).0.eq_ignore_ascii_case(prefix)
}

impl PublicPath {
    /// `rialto_gateway::logins` is `rialto::gateway::logins`.
    #[must_use]
    pub const fn of(module: &str) -> Self {
        let mut at = 0;
        while !starts_with(module, PREFIXES[at].0) {
            at += 1;
        }
        let (prefix, public) = PREFIXES[at];
        Self { bytes: [0; 96], length: 0 }.with(public).with(module.split_at(prefix.len()).1)
    }

    const fn with(mut self, text: &str) -> Self {
        let free = self.bytes.split_at_mut(self.length).1;
        free.split_at_mut(text.len()).0.copy_from_slice(text.as_bytes());
        self.length += text.len();
        self
    }

    /// The path.
    ///
    /// # Panics
    /// Never: it was put together from whole strings.
    #[must_use]
    pub const fn as_str(&self) -> &str {
        match str::from_utf8(self.bytes.split_at(self.length).0) {
            Ok(path) => path,
            Err(_) => panic!("a module's path is UTF-8"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_the_paths_below_rialto() {
        for (module, target) in [
            ("rialto_gateway", "rialto::gateway"),
            ("rialto_market_data::recovery::requests", "rialto::market_data::recovery::requests"),
            ("rialto_runtime::agent::runner", "rialto::agent::runner"),
            ("rialto_control_plane::supervisor::process", "rialto::node::companion"),
            ("rialto_control_plane::supervisor::rights", "rialto::cli::companions::rights"),
        ] {
            assert_eq!(PublicPath::of(module).as_str(), target);
        }
    }
}
