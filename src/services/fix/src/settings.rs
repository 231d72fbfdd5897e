//! The file of sessions: which broker may log on with which `CompID`, from where, and the port of
//! the market that he trades through.

use std::collections::HashSet;
use std::fs;
use std::net::IpAddr;
use std::path::Path;

use ironfix_core::types::CompId;
use ironfix_session::SessionConfig;
use rialto_broker::network::Network;
use rialto_protocol::types::PortName;
use serde::Deserialize;

use crate::Failure;

/// A session as the file has it, checked.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// The broker's `SenderCompID`.
    pub(crate) comp_id: CompId,
    pub(crate) port: PortName,
    pub(crate) version: Version,
    /// Where the broker may connect from.
    pub(crate) networks: Vec<Network>,
}

/// A version of FIX.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Version {
    #[serde(rename = "FIX.4.4")]
    Fix44,
    /// Over FIXT 1.1.
    #[serde(rename = "FIX.5.0SP2")]
    Fix50Sp2,
}

impl Version {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Fix44 => "FIX.4.4",
            Self::Fix50Sp2 => "FIX.5.0SP2",
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    session: Vec<Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    comp_id: String,
    port: String,
    version: Version,
    networks: Vec<String>,
}

/// Longest message of either side, in bytes: a book of 500 levels on each side fits.
const MESSAGE_BYTES_MAX: usize = 128 * 1024;

impl Settings {
    /// Whether the broker may connect from this address.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(address))
    }

    /// The session for the engine. `own` is the exchange's `CompID`.
    pub(crate) fn session(&self, own: &CompId) -> SessionConfig {
        let mut config = SessionConfig::new(own.clone(), self.comp_id.clone(), self.version.name());
        config.max_message_size = MESSAGE_BYTES_MAX;
        config
    }
}

/// Reads the file.
pub(crate) fn read(path: &Path) -> Result<Vec<Settings>, Failure> {
    let wrong = |why: String| Failure::File { path: path.to_owned(), why };
    let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
    let File { session } = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    if session.is_empty() {
        return Err(wrong("there is no [[session]]".to_owned()));
    }
    let (mut comp_ids, mut ports) = (HashSet::new(), HashSet::new());
    let mut sessions = Vec::new();
    for entry in session {
        let settings = entry.check().map_err(&wrong)?;
        if !comp_ids.insert(settings.comp_id.as_str().to_owned()) {
            return Err(wrong(format!("two sessions have the comp_id {}", settings.comp_id)));
        }
        // Two sessions would close each other's session with the exchange again and again.
        if !ports.insert(settings.port) {
            return Err(wrong(format!("two sessions have the port {}", settings.port)));
        }
        sessions.push(settings);
    }
    Ok(sessions)
}

impl Entry {
    fn check(self) -> Result<Settings, String> {
        let Self { comp_id, port, version, networks } = self;
        let of = |why: String| format!("session {comp_id}: {why}");
        let port = PortName::new(&port)
            .map(PortName::upper)
            .ok_or_else(|| of(format!("{port} is no port: a name has 1 to 6 characters")))?;
        if networks.is_empty() {
            return Err(of("networks is empty, so the broker could connect from nowhere".into()));
        }
        let networks = networks.iter().map(|network| network.parse()).collect::<Result<_, _>>();
        // The name becomes that of a file.
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if comp_id.starts_with('.') || !comp_id.bytes().all(is_plain) {
            return Err(of("a comp_id has letters, digits, dots, underscores and hyphens".into()));
        }
        Ok(Settings {
            comp_id: CompId::new(&comp_id).map_err(|error| of(error.to_string()))?,
            port,
            version,
            networks: networks.map_err(of)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(comp_id: &str, port: &str, networks: &[&str]) -> Result<Settings, String> {
        let networks = networks.iter().map(|network| (*network).to_owned()).collect();
        let (comp_id, port) = (comp_id.to_owned(), port.to_owned());
        Entry { comp_id, port, version: Version::Fix44, networks }.check()
    }

    #[test]
    fn a_session_says_what_is_wrong_with_it() {
        let settings = check("ALFA", "alfa01", &["192.0.2.0/24"]).unwrap();
        assert_eq!(settings.port, PortName::new("ALFA01").unwrap());
        assert!(settings.allows("192.0.2.7".parse().unwrap()));
        assert!(!settings.allows("192.0.3.7".parse().unwrap()));
        for (comp_id, port, networks, word) in [
            ("ALFA", "ALFA001", &["::/0"][..], "no port"),
            ("ALFA", "ALFA01", &[], "nowhere"),
            ("ALFA", "ALFA01", &["here"], "no network"),
            ("../ALFA", "ALFA01", &["::/0"], "letters"),
            ("", "ALFA01", &["::/0"], "empty"),
        ] {
            let why = check(comp_id, port, networks).unwrap_err();
            assert!(why.contains(word), "{why}");
        }
    }

    #[test]
    fn the_example_of_the_documentation_is_valid() {
        let page = include_str!("../../../../docs/connecting/fix.md");
        let example = page.split("```text\n").nth(1).unwrap().split("```").next().unwrap();
        let File { session } = toml::from_str(example).unwrap();
        assert_eq!(session.len(), 1);
        for entry in session {
            entry.check().unwrap();
        }
    }
}
