//! `rialto market secret`: gives a port a new secret. Also hands over new secrets to operators.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use rialto_config::ConfigError;
use rialto_config::secrets::{PortSecrets, PreparedSecrets, load_cluster_key};
use rialto_console::{eprintln, println};
use rialto_protocol::types::command::{CommandHeader, SecretReplace};
use rialto_protocol::types::{Nanos, PortName, PortSecret, Record, SessionId};
use zerocopy::FromZeros as _;

use super::operator::{Answer, Operator};
use crate::AdminError;

/// Arguments of `rialto market secret`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The port that gets a new secret.
    #[arg(value_name = "PORT", value_parser = port)]
    name: PortName,
    #[command(flatten)]
    operator: Operator,
    /// Write the new secret to this new file, readable by you alone, instead of the terminal.
    #[arg(long, value_name = "FILE")]
    new_secrets: Option<PathBuf>,
    /// Also end the port's session, as if its connection was lost; for a secret that others may
    /// know.
    #[arg(long)]
    end_session: bool,
}

fn port(text: &str) -> Result<PortName, &'static str> {
    let name = PortName::new(text).filter(|name| *name != PortName::BLANK);
    name.map(PortName::upper).ok_or("a port's name has 1 to 6 characters")
}

/// Replaces a secret.
pub(super) fn replace(args: &Args) -> Result<(), AdminError> {
    let key = load_cluster_key(&args.operator.config()?.control().cluster_key_file)?;
    let secrets = PortSecrets::generate([args.name])?;
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    let mut handover = Handover::new(&secrets, args.new_secrets.as_deref())?;
    let secret = secrets.get(args.name).expect("made for it");
    let command = SecretReplace {
        header: CommandHeader::internal::<SecretReplace>(Nanos::ZERO),
        verifier: key.verifier(args.name, secret),
        port: args.name,
        ends_session: u8::from(args.end_session),
        ..SecretReplace::new_zeroed()
    };
    let answered = args.operator.requests().ask(&mut session, command.lines());
    if !matches!(answered, Err(AdminError::Refused(_))) {
        handover.give(args.name)?;
    }
    match answered? {
        Answer::Done => {
            println!("port {} has a new secret; the old one is no longer valid", args.name);
        }
        Answer::SessionOver => return Err(AdminError::DayRolled),
    }
    Ok(())
}

/// Hands over new secrets to the user who ran the command: each as soon as its port may have it. A
/// secret that no port has is neither shown nor kept.
pub(super) struct Handover<'a> {
    secrets: &'a PortSecrets,
    file: Option<File<'a>>,
}

struct File<'a> {
    path: &'a Path,
    /// A temporary file with all secrets, until the first of them is valid.
    prepared: Option<PreparedSecrets>,
    given: Vec<PortName>,
}

impl<'a> Handover<'a> {
    /// Hands over in a file, which must not exist yet, or on the terminal.
    pub(super) fn new(
        secrets: &'a PortSecrets,
        path: Option<&'a Path>,
    ) -> Result<Self, ConfigError> {
        let path = path.filter(|_| secrets.iter().len() > 0);
        let file = path.map(|path| {
            let prepared = Some(secrets.prepare(path)?);
            Ok::<_, ConfigError>(File { path, prepared, given: Vec::new() })
        });
        Ok(Self { secrets, file: file.transpose()? })
    }

    /// Hands over the secret of a port.
    pub(super) fn give(&mut self, name: PortName) -> Result<(), AdminError> {
        let Some(file) = &mut self.file else {
            let secret = self.secrets.get(name).expect("made for it");
            return show_secret(name, secret).map_err(AdminError::SecretsUnseen);
        };
        // The file also holds the secrets that are not valid yet, in case this process dies; `drop`
        // removes those that no port got.
        if let Some(prepared) = file.prepared.take() {
            prepared.publish()?;
        }
        file.given.push(name);
        Ok(())
    }
}

impl Drop for Handover<'_> {
    fn drop(&mut self) {
        if let Some(file) = &self.file
            && (1..self.secrets.iter().len()).contains(&file.given.len())
            && let Err(error) = self.secrets.only(&file.given).write(file.path)
        {
            eprintln!("cannot remove the secrets of undefined ports from the file: {error}");
        }
    }
}

/// Prints the secret of a new port. A closed pipe is an error here, because a secret is printed
/// only once.
///
/// # Errors
/// Standard output cannot be written.
pub fn show_secret(name: PortName, secret: &PortSecret) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "port {name} secret {}", secret.reveal())?;
    out.flush()
}
