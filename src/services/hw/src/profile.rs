//! Profiles of network cards. The program contains the files of `hwconfig/profiles`.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;

use crate::ethtool;

macro_rules! profiles {
    ($($name:literal),* $(,)?) => {
        /// Built-in profiles by name.
        const PROFILES: &[(&str, &str)] = &[
            $(($name, include_str!(concat!("../../../../hwconfig/profiles/", $name, ".toml")))),*
        ];
    };
}

profiles![
    "intel-82599",
    "intel-x710",
    "intel-e810",
    "intel-igb",
    "intel-e1000e",
    "intel-iavf",
    "broadcom-netxtreme",
    "mellanox-connectx",
    "solarflare",
    "aws-ena",
    "af-xdp",
    "loopback",
    "virtio",
    "vmxnet3",
    "veth",
    "other",
];

/// The profile for cards that no other profile matches.
const OTHER: &str = "other";

/// Driver and settings for a family of network cards.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Profile {
    #[serde(skip)]
    pub(crate) name: String,
    /// The name of the family.
    pub(crate) title: String,
    /// Drivers of the kernel that the profile matches.
    #[serde(default)]
    pub(crate) drivers: Vec<String>,
    /// PCI vendor and device, such as `8086:1592`, that the profile matches if no driver does.
    #[serde(default)]
    pub(crate) ids: Vec<String>,
    /// The driver that DPDK needs. Absent if DPDK works with the kernel's driver.
    pub(crate) dpdk_driver: Option<String>,
    /// The library of DPDK that has the poll-mode driver for `ids`, such as `net_ice`.
    pub(crate) pmd: Option<String>,
    /// A file below `/lib/firmware` without which DPDK's driver refuses the card.
    pub(crate) firmware: Option<String>,
    /// Recommended settings for use with the kernel's driver, by the names in
    /// [`ethtool::SETTINGS`].
    #[serde(default)]
    settings: BTreeMap<String, Setting>,
    /// Remarks that `rialto hw nic list` prints.
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// The TOML value of a setting.
#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
enum Setting {
    Number(u32),
    Switch(bool),
}

/// Error of a profile.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProfileError {
    #[error("profile {name} not found: name a file or one of {known}")]
    Unknown { name: String, known: String },
    #[error("profile {name}: {error}")]
    Broken { name: String, error: String },
}

impl Profile {
    /// Loads a profile by name or from a file.
    pub(crate) fn named(name: &str) -> Result<Self, ProfileError> {
        if let Some((name, text)) = PROFILES.iter().find(|(known, _)| *known == name) {
            return Self::parse(name, text);
        }
        let broken = |error| ProfileError::Broken { name: name.to_owned(), error };
        if !Path::new(name).exists() {
            let known = PROFILES.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
            return Err(ProfileError::Unknown { name: name.to_owned(), known });
        }
        let text = rialto_text::file::read(Path::new(name));
        let text = text.map_err(|error| broken(error.to_string()))?;
        Self::parse(name, &text)
    }

    /// The built-in profile that matches a card by driver, else by PCI identifier.
    pub(crate) fn fitting(driver: Option<&str>, id: Option<&str>) -> Result<Self, ProfileError> {
        let mut other = Self::named(OTHER)?;
        // Parses only the profiles that mention the card.
        let mentions = |text: &str| driver.into_iter().chain(id).any(|word| text.contains(word));
        for (name, text) in PROFILES.iter().filter(|(_, text)| mentions(text)) {
            let profile = Self::parse(name, text)?;
            let has = |list: &[String], wanted: Option<&str>| {
                wanted.is_some_and(|wanted| list.iter().any(|one| one == wanted))
            };
            if has(&profile.drivers, driver) {
                return Ok(profile);
            }
            if has(&profile.ids, id) {
                other = profile;
            }
        }
        Ok(other)
    }

    fn parse(name: &str, text: &str) -> Result<Self, ProfileError> {
        let broken = |error| ProfileError::Broken { name: name.to_owned(), error };
        let profile: Self = rialto_text::toml::parse(text).map_err(broken)?;
        for setting in profile.settings.keys() {
            if ethtool::Setting::named(setting).is_none() {
                let known = ethtool::SETTINGS.iter().map(|setting| setting.name);
                let known = known.collect::<Vec<_>>().join(", ");
                return Err(broken(format!("unknown setting {setting}, expected one of {known}")));
            }
        }
        Ok(Self { name: name.to_owned(), ..profile })
    }

    /// The recommended value of a setting.
    pub(crate) fn wanted(&self, setting: &str) -> Option<String> {
        self.settings.get(setting).map(|value| match value {
            Setting::Number(number) => number.to_string(),
            Setting::Switch(true) => "on".to_owned(),
            Setting::Switch(false) => "off".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_profile_of_hwconfig_is_built_in_and_valid() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../hwconfig/profiles");
        let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
        let mut names: Vec<_> =
            files.map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned()).collect();
        names.sort();
        let mut known: Vec<_> = PROFILES.iter().map(|(name, _)| (*name).to_owned()).collect();
        known.sort();
        assert_eq!(names, known);
        for name in names {
            assert_eq!(Profile::named(&name).unwrap().name, name);
        }
    }

    #[test]
    fn profiles_match_by_driver_before_pci_identifier() {
        let fitting = |driver, id| Profile::fitting(driver, id).unwrap().name;
        assert_eq!(fitting(Some("ice"), None), "intel-e810");
        assert_eq!(fitting(Some("vfio-pci"), Some("8086:1592")), "intel-e810");
        assert_eq!(fitting(Some("virtio_net"), Some("8086:1592")), "virtio");
        for (driver, id, name) in [
            ("igb", "8086:1521", "intel-igb"),
            ("e1000e", "8086:10d3", "intel-e1000e"),
            ("iavf", "8086:1889", "intel-iavf"),
            ("bnxt_en", "14e4:16d7", "broadcom-netxtreme"),
            ("vmxnet3", "15ad:07b0", "vmxnet3"),
            ("qede", "1077:8070", "other"),
        ] {
            for driver in [driver, "vfio-pci"] {
                let profile = Profile::fitting(Some(driver), Some(id)).unwrap();
                assert_eq!(
                    (&*profile.name, profile.dpdk_driver.as_deref()),
                    (name, Some("vfio-pci"))
                );
            }
        }
    }

    #[test]
    fn errors_of_profiles_name_the_key() {
        let error = |text| Profile::parse("mine", text).unwrap_err().to_string();
        assert!(error("title = \"x\"\ndriver = []").contains("unknown field `driver`"));
        let unknown = error("title = \"x\"\nsettings = { rx_usecs = 0 }");
        assert!(
            unknown.contains("unknown setting rx_usecs, expected one of rx-ring,"),
            "{unknown}"
        );
        let none = Profile::named("e810").unwrap_err().to_string();
        assert!(none.contains("profile e810 not found") && none.contains("intel-e810"), "{none}");
    }
}
