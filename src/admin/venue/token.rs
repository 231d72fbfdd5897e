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
use super::joining::Application;
use super::{about, failure, no_venue, write_for, write_private};
use crate::CliError;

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
    /// That host's address in the cluster.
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

    fn parse(text: &str) -> Option<Self> {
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

    fn text(&self) -> String {
        let Self { exchange, maker, host, address, secret } = self;
        let (exchange, secret) = (hex::encode(exchange), hex::encode(secret));
        format!("{PREFIX}:{exchange}:{maker}:{host}:{address}:{secret}\n")
    }
}

/// The maker's record of its newest token for a host.
#[derive(Serialize, Deserialize)]
struct Record {
    token: String,
    /// In seconds since 1970.
    expires: u64,
    /// The public key of the join that has used the token. Only that join may be repeated.
    used_by: Option<[u8; 32]>,
}

impl Record {
    fn path(control: &Path, host: u32) -> PathBuf {
        control.join("tokens").join(host.to_string())
    }

    fn store(&self, control: &Path, host: u32) -> io::Result<()> {
        write_private(&Self::path(control, host), &serde_json::to_vec(self)?)
    }
}

/// The id of the exchange of a control directory, as tokens have it.
fn exchange_of(control: &Path) -> io::Result<[u8; 16]> {
    Ok(Identity::read(control)?.map_or([0; 16], |identity| identity.exchange.0))
}

/// Checks that a token may be written to `path`: it replaces nothing but another token.
///
/// # Errors
/// Another file is there.
pub fn check_place(path: &Path) -> Result<(), CliError> {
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
pub fn make(config: &Config, host: u32, valid_for: Duration, to: &Path) -> Result<(), CliError> {
    config.venue().ok_or_else(no_venue)?;
    let (control, maker) = (&config.control().directory, config.node().id);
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
    write_for(to, token.text().as_bytes(), false)?;
    let expires = real_time().second().saturating_add(valid_for.as_secs());
    let recorded = Record { token: token.text(), expires, used_by: None }.store(control, host);
    Ok(recorded.inspect_err(|_| drop(std::fs::remove_file(to)))?)
}

/// A token that an application has proved to know, and may use.
pub(super) struct Verified {
    pub(super) token: Token,
    record: Record,
}

/// Checks an application against the records in `control`, at `now` in seconds. Changes nothing.
///
/// # Errors
/// The reason for the refusal, with its remedy.
pub(super) fn verify(
    control: &Path,
    application: &Application,
    now: u64,
) -> Result<Verified, String> {
    let host = application.host;
    let remedy = format!("make a new one on any host with `rialto cluster token {host}`");
    let record = std::fs::read(Record::path(control, host)).ok();
    let record = record.and_then(|text| serde_json::from_slice::<Record>(&text).ok());
    let known = record.and_then(|record| Some((Token::parse(&record.token)?, record)));
    let Some((token, record)) = known.filter(|(token, _)| application.is_proved_by(token)) else {
        return Err(if exchange_of(control).is_ok_and(|own| own != application.exchange) {
            "the token belongs to another exchange: check the address and the file".to_owned()
        } else {
            format!(
                "the token is unknown: it was used or replaced by a newer one, it is damaged, or \
                 host {} has lost its files; {remedy}",
                application.maker
            )
        });
    };
    if record.used_by.is_some_and(|key| key != application.key) {
        return Err(format!("the token was used already: {remedy}"));
    }
    if now >= record.expires {
        return Err(format!("the token has expired: {remedy}"));
    }
    Ok(Verified { token, record })
}

impl Verified {
    /// Durably reserves the token for the join that sent `application`.
    pub(super) fn spend(mut self, control: &Path, application: &Application) -> io::Result<()> {
        self.record.used_by = Some(application.key);
        self.record.store(control, application.host)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::venue::joining::JoinKey;

    fn token(secret: u8) -> Token {
        let address = "10.9.1.2:9200".parse().unwrap();
        Token { exchange: [0; 16], maker: 1, host: 2, address, secret: [secret; 32] }
    }

    #[test]
    fn a_token_works_for_one_join_until_it_expires() {
        let scratch = tempfile::tempdir().unwrap();
        let control = scratch.path();
        Record { token: token(7).text(), expires: 100, used_by: None }.store(control, 2).unwrap();
        let apply = |token: &Token, key| JoinKey([key; 32]).apply(token);
        let refusal = |application, now| verify(control, &application, now).err().unwrap();

        assert!(refusal(apply(&token(7), 1), 100).contains("has expired"));
        assert!(refusal(apply(&token(8), 1), 99).contains("is unknown"));
        assert!(refusal(apply(&Token { host: 3, ..token(7) }, 1), 99).contains("is unknown"));
        let foreign = Token { exchange: [1; 16], ..token(8) };
        assert!(refusal(apply(&foreign, 1), 99).contains("another exchange"));
        let diverted = Application { key: apply(&token(7), 2).key, ..apply(&token(7), 1) };
        assert!(refusal(diverted, 99).contains("is unknown"));

        let first = apply(&token(7), 1);
        verify(control, &first, 99).ok().unwrap().spend(control, &first).unwrap();
        assert!(refusal(apply(&token(7), 2), 99).contains("was used already"));
        assert!(verify(control, &first, 99).is_ok(), "a join that was cut off is repeated");
    }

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
