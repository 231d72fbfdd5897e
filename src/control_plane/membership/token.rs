//! Join tokens. A token names one host, works once and expires.
//!
//! Only the host that made a token redeems it, from a record in its control directory. So a token
//! works once in the whole cluster, and also while there is no quorum: at the founding, or after
//! most hosts were wiped.

use std::fmt;
use std::io::{self, ErrorKind, Read as _};
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto_config::{Config, secrets};
use rialto_event_store::Identity;
use rialto_runtime::agent::real_time;
use rialto_text::hex;
use serde::{Deserialize, Serialize};

use super::hosts::Hosts;
use crate::error::Error;
use crate::files::{about, write_private};

/// The usual lifetime of a token.
pub const VALID_FOR: Duration = Duration::from_hours(24);

/// The beginning of a token's text, with the version of its format.
const PREFIX: &str = "rialto-join-1";
/// A longer file is no token.
const FILE_BYTES_MAX: u64 = 512;

/// A token. Its text is one line: the prefix and these fields, separated by colons.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The exchange's id; zero before version 3 of the rules is active.
    pub exchange: [u8; 16],
    /// The host that made the token.
    pub maker: u32,
    /// The host that may join.
    pub host: u32,
    /// The cluster address of that host.
    pub address: SocketAddrV4,
    pub(super) secret: [u8; 32],
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("host", &self.host).finish_non_exhaustive()
    }
}

impl Token {
    /// Reads the token in a file.
    ///
    /// # Errors
    /// The file cannot be read, or holds no token.
    pub fn read(path: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        let file = std::fs::File::open(path);
        file.and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes))
            .map_err(|error| about(path, &error))?;
        Self::parse(&String::from_utf8_lossy(&bytes)).ok_or_else(|| {
            let why = "not a join token: copy the whole file that `rialto init` or `rialto \
                       cluster token` wrote";
            about(path, &io::Error::new(ErrorKind::InvalidData, why))
        })
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let fields: Vec<_> = text.trim_start_matches('\u{feff}').trim().split(':').collect();
        let [PREFIX, exchange, maker, host, ip, port, secret] = fields[..] else { return None };
        Some(Self {
            exchange: hex::decode_array(exchange)?,
            maker: maker.parse().ok()?,
            host: host.parse().ok()?,
            address: SocketAddrV4::new(ip.parse().ok()?, port.parse().ok()?),
            secret: hex::decode_array(secret)?,
        })
    }

    pub(super) fn text(&self) -> String {
        let Self { exchange, maker, host, address, secret } = self;
        let exchange = hex::encode(exchange);
        let secret = hex::encode(secret);
        format!("{PREFIX}:{exchange}:{maker}:{host}:{address}:{secret}\n")
    }
}

/// The maker's record of its newest token for a host.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) token: String,
    /// In seconds since 1970.
    pub(super) expires: u64,
    /// The public key of the join that has used the token. Only that join may be repeated.
    pub(super) used_by: Option<[u8; 32]>,
}

impl Record {
    pub(super) fn path(control: &Path, host: u32) -> PathBuf {
        control.join("tokens").join(host.to_string())
    }

    pub(super) fn store(&self, control: &Path, host: u32) -> io::Result<()> {
        write_private(&Self::path(control, host), &serde_json::to_vec(self)?)
    }
}

/// The id of the exchange of a control directory, as tokens have it.
pub(super) fn exchange_of(control: &Path) -> io::Result<[u8; 16]> {
    Ok(Identity::read(control)?.map_or([0; 16], |identity| identity.exchange.0))
}

fn failure(text: String) -> Error {
    io::Error::other(text).into()
}

/// Checks that a token may be written to `path`: it replaces nothing but another token.
///
/// # Errors
/// Another file is there.
pub fn check_place(path: &Path) -> Result<(), Error> {
    if path.symlink_metadata().is_ok() && !(path.is_file() && Token::read(path).is_ok()) {
        let path = path.display();
        return Err(failure(format!("{path} exists and is no token: name another file")));
    }
    Ok(())
}

/// Makes a token for `host` and writes it to the file `to`. Earlier tokens that this host made for
/// `host` become invalid. The node need not run.
///
/// # Errors
/// `host` is no other host of the venue, `to` is another file, or a file cannot be written.
pub fn make(config: &Config, host: u32, valid_for: Duration, to: &Path) -> Result<(), Error> {
    config.venue().ok_or(Error::NoVenue)?;
    let control = &config.control().directory;
    let maker = config.node().id;
    let Some(address) = Hosts::current(config)?.address(host) else {
        return Err(failure(format!(
            "host {host} is not in the cluster: `rialto cluster add {host}@ADDRESS` adds it, and \
             makes its token"
        )));
    };
    if host == maker {
        return Err(failure(format!("this is host {host}: make its token on another host")));
    }
    check_place(to)?;
    let exchange = exchange_of(control)?;
    let mut token = Token { exchange, maker, host, address, secret: [0; 32] };
    secrets::random(&mut token.secret)?;
    // The file first: if it cannot be written, the earlier token stays valid.
    write_private(to, token.text().as_bytes())?;
    let expires = real_time().second().saturating_add(valid_for.as_secs());
    let recorded = Record { token: token.text(), expires, used_by: None }.store(control, host);
    Ok(recorded.inspect_err(|_| drop(std::fs::remove_file(to)))?)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_token_is_read_as_written_and_never_in_part(
            exchange: [u8; 16], maker: u32, host: u32, address: SocketAddrV4, secret: [u8; 32],
            cut: prop::sample::Index, noise: String,
        ) {
            let token = Token { exchange, maker, host, address, secret };
            let text = token.text();
            prop_assert_eq!(Token::parse(&format!("\u{feff}{}\r\n", text.trim())), Some(token));
            let part = &text[..cut.index(text.len() - 1)];
            prop_assert_eq!(Token::parse(part), None);
            prop_assert_eq!(Token::parse(&format!("{part}?{noise}")), None);
        }
    }
}
