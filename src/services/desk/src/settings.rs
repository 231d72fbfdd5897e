//! The settings that the desk reads at its start, and again on SIGHUP.

use std::path::Path;

use rialto_admin::market::Administration;
use rialto_config::Config;
use rialto_config::venue::Venue;
use rialto_control_plane::registry::Grant;
use rialto_reports::{Location, OpenKey};

use crate::error::DeskError;
use crate::{onboarding, venue};

/// The contents of the files that are not read for each request.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) node: Administration,
    pub(crate) applications: Option<Location>,
    /// A private key that decrypts applications, from a file.
    pub(crate) applications_key: Option<OpenKey>,
}

impl Settings {
    /// Reads the node's configuration, and the key file that it names.
    pub(crate) fn load(config_file: &Path, grant: &Grant) -> Result<Self, DeskError> {
        let (port, _) = grant.command_login().ok_or(DeskError::Without("the grant of a desk"))?;
        let node = Administration::new(config_file, port)?;
        let key_file = venue::of(node.config())?.desk.applications_key.as_deref();
        Ok(Self {
            applications: applications_of(node.config())?,
            applications_key: key_file.map(onboarding::read_key).transpose()?,
            node,
        })
    }

    pub(crate) fn venue(&self) -> &Venue {
        self.node.config().venue().expect("`load` accepts only a venue")
    }
}

/// The venue's database of applications.
pub(crate) fn applications_of(config: &Config) -> Result<Option<Location>, DeskError> {
    let text = config.venue().and_then(|venue| venue.applications.as_deref());
    let invalid = |error| DeskError::Invalid(format!("venue.applications: {error}"));
    text.map(str::parse::<Location>).transpose().map_err(invalid)
}
