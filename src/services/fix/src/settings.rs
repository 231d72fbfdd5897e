//! The sessions of a venue or of a sessions file: each broker's `CompID`, its FIX version, its
//! allowlist, and the port that it trades through.

use std::collections::HashSet;
use std::net::IpAddr;
use std::path::Path;

use clap::ValueEnum;
use ironfix_core::types::CompId;
use rialto_config::venue::{CancelOnDisconnect, FixSession};
use rialto_protocol::types::PortName;
use rialto_text::cidr::Network;
use rialto_text::{file, toml};
use serde::Deserialize;

use crate::Failure;

/// The fixed settings of a session, which a reload cannot change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Settings {
    /// The broker's `SenderCompID`.
    pub(crate) comp_id: CompId,
    pub(crate) port: PortName,
    pub(crate) version: Version,
    /// Whether times have milliseconds instead of microseconds.
    pub(crate) milliseconds: bool,
}

/// The settings of a session that a reload may change.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    /// The allowlist of source addresses.
    networks: Vec<Network>,
    pub(crate) cancel_on_disconnect: CancelOnDisconnect,
}

/// A version of FIX.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ValueEnum)]
pub(crate) enum Version {
    #[serde(rename = "FIX.4.2")]
    #[value(name = "FIX.4.2")]
    Fix42,
    #[serde(rename = "FIX.4.4")]
    #[value(name = "FIX.4.4")]
    Fix44,
    /// Over FIXT 1.1.
    #[serde(rename = "FIX.5.0SP2")]
    #[value(name = "FIX.5.0SP2")]
    Fix50Sp2,
}

impl Version {
    pub(crate) const fn begin_string(self) -> &'static str {
        match self {
            Self::Fix42 => "FIX.4.2",
            Self::Fix44 => "FIX.4.4",
            Self::Fix50Sp2 => "FIXT.1.1",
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
    #[serde(default)]
    cancel_on_disconnect: CancelOnDisconnect,
    #[serde(default)]
    milliseconds: bool,
}

impl Policy {
    /// Whether the broker may connect from this address.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(address))
    }
}

/// Reads and validates the sessions file.
pub(crate) fn read(path: &Path) -> Result<Vec<(Settings, Policy)>, Failure> {
    let invalid = |why: String| Failure::File { path: path.to_owned(), why };
    let text = file::read(path).map_err(|error| invalid(error.to_string()))?;
    // The file has no secrets, but a user may add one, or pass the secrets file by mistake.
    let File { session } = toml::parse_secret(&text).map_err(invalid)?;
    if session.is_empty() {
        return Err(invalid("there is no [[session]]".to_owned()));
    }
    check_all(session).map_err(invalid)
}

/// Validates the sessions of a venue's table `[fix]`.
pub(crate) fn of_venue(sessions: &[FixSession]) -> Result<Vec<(Settings, Policy)>, String> {
    let entry = |session: &FixSession| {
        Ok(Entry {
            comp_id: session.comp_id.clone(),
            port: session.port.clone(),
            version: Version::from_str(&session.version, false)?,
            networks: session.networks.clone(),
            cancel_on_disconnect: session.cancel_on_disconnect,
            milliseconds: session.milliseconds,
        })
    };
    check_all(sessions.iter().map(entry).collect::<Result<_, String>>()?)
}

fn check_all(entries: Vec<Entry>) -> Result<Vec<(Settings, Policy)>, String> {
    let mut comp_ids = HashSet::new();
    let mut ports = HashSet::new();
    let mut sessions = Vec::new();
    for entry in entries {
        let (settings, policy) = entry.check()?;
        if !comp_ids.insert(settings.comp_id.as_str().to_owned()) {
            return Err(format!("two sessions have the comp_id {}", settings.comp_id));
        }
        // A port has one OUCH session at a time, so the two would keep disconnecting each other.
        if !ports.insert(settings.port) {
            return Err(format!("two sessions have the port {}", settings.port));
        }
        sessions.push((settings, policy));
    }
    Ok(sessions)
}

impl Entry {
    fn check(self) -> Result<(Settings, Policy), String> {
        let Self { comp_id, port, version, networks, cancel_on_disconnect, milliseconds } = self;
        let in_session = |why: String| format!("session {comp_id}: {why}");
        let port = PortName::new(&port).map(PortName::upper).ok_or_else(|| {
            in_session(format!("invalid port {port}: a name has 1 to 6 characters"))
        })?;
        if networks.is_empty() {
            return Err(in_session(
                "networks is empty; list the addresses or CIDR ranges to allow".into(),
            ));
        }
        let networks = networks.iter().map(|network| network.parse()).collect::<Result<_, _>>();
        // The `CompID` is used as a file name.
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if comp_id.starts_with('.') || !comp_id.bytes().all(is_allowed) {
            return Err(in_session(
                "comp_id allows letters, digits, _, - and dots, but no leading dot".into(),
            ));
        }
        let policy = Policy { networks: networks.map_err(in_session)?, cancel_on_disconnect };
        let comp_id = CompId::new(&comp_id).map_err(|error| in_session(error.to_string()))?;
        Ok((Settings { comp_id, port, version, milliseconds }, policy))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(comp_id: &str, port: &str, networks: &[&str]) -> Result<(Settings, Policy), String> {
        let networks = networks.iter().map(|network| (*network).to_owned()).collect();
        let (comp_id, port) = (comp_id.to_owned(), port.to_owned());
        Entry {
            comp_id,
            port,
            version: Version::Fix44,
            networks,
            cancel_on_disconnect: CancelOnDisconnect::Never,
            milliseconds: false,
        }
        .check()
    }

    #[test]
    fn invalid_settings_are_rejected_with_the_reason() {
        let (settings, policy) = check("ALFA", "alfa01", &["192.0.2.0/24"]).unwrap();
        assert_eq!(settings.port, PortName::new("ALFA01").unwrap());
        assert!(policy.allows("192.0.2.7".parse().unwrap()));
        assert!(!policy.allows("192.0.3.7".parse().unwrap()));
        for (comp_id, port, networks, word) in [
            ("ALFA", "ALFA001", &["::/0"][..], "invalid port"),
            ("ALFA", "ALFA01", &[], "networks is empty"),
            ("ALFA", "ALFA01", &["here"], "no network"),
            ("../ALFA", "ALFA01", &["::/0"], "letters"),
            ("", "ALFA01", &["::/0"], "empty"),
        ] {
            let why = check(comp_id, port, networks).unwrap_err();
            assert!(why.contains(word), "{why}");
        }
    }

    #[test]
    fn the_file_may_be_utf16_and_errors_quote_no_secret() {
        let directory = tempfile::TempDir::new().unwrap();
        let path = directory.path().join("fix.toml");
        let text = "\u{feff}[[session]]\r\ncomp_id = 'ALFA'\r\nport = 'ALFA01'\r\n\
                    version = 'FIX.4.4'\r\nnetworks = ['::1']\r\n";
        let utf16: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read(&path).unwrap()[0].0.comp_id.as_str(), "ALFA");
        }
        for line in ["ALFA01 K7Q2M9X4", "ALFA01 = 'K7Q2M9X4'", "pass = K7Q2M9X4"] {
            std::fs::write(&path, format!("{text}{line}")).unwrap();
            let error = read(&path).unwrap_err().to_string();
            assert!(error.contains("line 6") && !error.contains("K7Q2M9X4"), "{error}");
        }
    }

    #[test]
    fn the_example_of_the_documentation_is_valid() {
        let page =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/operating/separate-services.md");
        let page = file::read(Path::new(page)).unwrap();
        let example = page.split("```text\n").nth(1).unwrap().split("```").next().unwrap();
        let File { session } = toml::parse_secret(example).unwrap();
        assert_eq!(session.len(), 1);
        for entry in session {
            entry.check().unwrap();
        }
    }
}
