//! What the desk reads at its start, and again on SIGHUP.

use rialto_admin::market::Administration;
use rialto_reporter::OpenKey;

use crate::error::DeskError;
use crate::serve::Args;
use crate::{onboarding, staff};

/// The contents of the files that are not read for each request.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) node: Administration,
    /// The private key that decrypts applications.
    pub(crate) applications_key: Option<OpenKey>,
}

impl Settings {
    /// Reads the files, and checks the staff file.
    pub(crate) fn load(args: &Args) -> Result<Self, DeskError> {
        staff::check_file(&args.staff)?;
        let key = args.applications_key.as_deref().map(onboarding::read_key).transpose()?;
        let node = Administration::new(&args.config, args.port, &args.secrets)?;
        Ok(Self { node, applications_key: key })
    }
}
