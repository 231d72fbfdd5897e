//! The settings that the desk reads at its start, and again on SIGHUP.

use std::path::Path;

use rialto_admin::market::Administration;
use rialto_config::Config;
use rialto_control_plane::registry::Grant;
use rialto_reports::{Location, OpenKey};

use crate::error::DeskError;
use crate::serve::Args;
use crate::{onboarding, staff};

/// The contents of the files that are not read for each request. A flag overrides the venue's key.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) node: Administration,
    pub(crate) applications: Option<Location>,
    /// A private key that decrypts applications, from a file.
    pub(crate) applications_key: Option<OpenKey>,
    pub(crate) four_eyes_keys: bool,
}

impl Settings {
    /// Reads the files, and checks the staff file. `grant` is that of a venue's desk.
    pub(crate) fn load(args: &Args, grant: Option<&Grant>) -> Result<Self, DeskError> {
        args.staff.as_deref().map_or(Ok(()), staff::check_file)?;
        let port = args.port.or_else(|| Some(grant?.command_login()?.0));
        let port = port.ok_or(DeskError::Without("--port, or the grant of a desk"))?;
        let secrets = args.secrets.as_deref().unwrap_or(Path::new(""));
        let node = Administration::new(&args.config, port, secrets)?;
        let table = grant.and(node.config().venue()).map(|venue| &venue.desk);
        let key = args.applications_key.as_deref();
        let key = key.or_else(|| table?.applications_key.as_deref());
        let applications = match &args.applications {
            None if table.is_some() => applications_of(node.config())?,
            flag => flag.clone(),
        };
        Ok(Self {
            applications,
            applications_key: key.map(onboarding::read_key).transpose()?,
            four_eyes_keys: args.four_eyes_keys || table.is_some_and(|desk| desk.four_eyes_keys),
            node,
        })
    }
}

/// The venue's database of applications.
pub(crate) fn applications_of(config: &Config) -> Result<Option<Location>, DeskError> {
    let text = config.venue().and_then(|venue| venue.applications.as_deref());
    let invalid = |error| DeskError::Invalid(format!("venue.applications: {error}"));
    text.map(str::parse::<Location>).transpose().map_err(invalid)
}
