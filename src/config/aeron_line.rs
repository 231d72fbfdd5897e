//! The `[recovery.aeron]` section: a line of the feed over Aeron.

use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::aeron::{PayloadStream, stream};
use super::error::{ConfigError, Source};
use super::placement::{Placement, has_core};

const CORE: &str = "recovery.aeron.core";

/// A line of the feed over Aeron. It leaves from [`Recovery::source`](super::Recovery::source).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AeronLine {
    /// The multicast group; `None` = each subscriber gets a copy of its own.
    pub group: Option<SocketAddrV4>,
    /// The UDP port of the group, or that at which subscribers ask for their copy.
    pub port: u16,
    /// Aeron's stream id.
    pub stream: i32,
    /// The file system in which the media driver makes its directory.
    pub shared_memory: PathBuf,
    /// The core that the line's thread is pinned to; `None` = not pinned.
    pub core: Option<usize>,
}

impl AeronLine {
    /// As [`Placement::fits`], for the line's thread.
    ///
    /// # Errors
    /// The machine does not have its core.
    pub fn fits(&self, path: &Path, cores: &[usize]) -> Result<(), ConfigError> {
        has_core(&Source::new(path), CORE.to_owned(), self.core, cores)
    }

    /// Checks that the line's thread takes no core from a stage.
    pub(super) fn check_own_core(
        &self,
        source: &Source,
        others: &Placement,
    ) -> Result<(), ConfigError> {
        let Some(core) = self.core else { return Ok(()) };
        let is_free = others.threads.iter().all(|thread| thread.core != self.core);
        source.rule(is_free, CORE, core, "a thread of placement.threads is pinned to this core")?;
        let is_free = others.journal_core != self.core;
        source.rule(is_free, CORE, core, "placement.journal_core names this core too")
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AeronLineTable {
    group: Option<String>,
    control_port: Option<u16>,
    stream: i32,
    shared_memory: PathBuf,
    core: Option<usize>,
}

impl Default for AeronLineTable {
    fn default() -> Self {
        let shared_memory = "/dev/shm".into();
        Self { group: None, control_port: None, stream: 1001, shared_memory, core: None }
    }
}

impl AeronLineTable {
    /// `others` are the groups of the feed's other lines.
    pub(super) fn validate(
        self,
        source: &Source,
        others: [Option<SocketAddrV4>; 2],
    ) -> Result<AeronLine, ConfigError> {
        const TABLE: &str = "recovery.aeron";
        let (group, port) = match stream(source, TABLE, (self.group, self.control_port), None, 1)? {
            PayloadStream::Multicast { group, .. } => (Some(group), group.port()),
            PayloadStream::Destinations { control_port } => (None, control_port),
        };
        if let Some(group) = group {
            let is_taken = others.into_iter().flatten().any(|other| {
                let distance = other.ip().to_bits().wrapping_sub(group.ip().to_bits());
                other.port() == port && distance <= 1
            });
            let rule = "this address or the next one, which Aeron also uses, is the group of \
                        another line of the feed";
            source.rule(!is_taken, "recovery.aeron.group", group, rule)?;
        }
        let Self { stream, shared_memory, core, .. } = self;
        Ok(AeronLine { group, port, stream, shared_memory, core })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;
    use crate::tests::MINIMAL;

    fn parse(keys: &str) -> Result<AeronLine, String> {
        let text = format!(
            "{MINIMAL}[recovery]\nsecond_line = '239.9.9.14:9100'\n\
             requests = '127.0.0.1:9101'\n[recovery.aeron]\n{keys}"
        );
        let config = Config::parse(Path::new("node.toml"), &text).map_err(|e| e.to_string())?;
        Ok(config.recovery().unwrap().aeron.clone().unwrap())
    }

    #[test]
    fn a_line_has_a_free_pair_of_groups_or_a_control_port() {
        let line = parse("group = '239.9.9.11:9100'").unwrap();
        assert_eq!(line.group, Some("239.9.9.11:9100".parse().unwrap()));
        #[cfg(feature = "aeron")]
        assert_eq!(line.stream, rialto_net::aeron::FEED_STREAM);
        let line = parse("control_port = 9103\nstream = 7").unwrap();
        assert_eq!((line.group, line.port, line.stream), (None, 9_103, 7));
        for (keys, said) in [
            ("", "recovery.aeron.group or control_port = (neither is set)"),
            ("group = '239.9.9.11:9100'\ncontrol_port = 1", "(both are set)"),
            ("control_port = 9101", "is the port of recovery.requests"),
            ("group = '239.9.9.12:9100'", "whose last number is odd"),
            ("group = '239.9.9.9:9100'", "the group of another line"),
            ("group = '239.9.9.13:9100'", "the group of another line"),
        ] {
            let error = parse(keys).unwrap_err();
            assert!(error.contains(said), "{keys}: {error}");
        }
    }

    #[test]
    fn the_core_of_a_line_must_exist_and_be_its_own() {
        let with_core = |core: usize| {
            parse(&format!(
                "control_port = 9103\ncore = {core}\n[placement]\nthreads = [{{ core = 1, agents = \
                 ['order_entry', 'sequencer', 'engine', 'market_data', 'admin'] }}]"
            ))
        };
        let error = with_core(1).unwrap_err();
        assert!(error.contains("recovery.aeron.core = 1: a thread of placement"), "{error}");
        let (line, path) = (with_core(2).unwrap(), Path::new("node.toml"));
        let error = line.fits(path, &[0, 1]).unwrap_err().to_string();
        assert!(
            error.contains("recovery.aeron.core = 2: this machine has no such core"),
            "{error}"
        );
        assert!(line.fits(path, &[0, 1, 2]).is_ok());
    }
}
