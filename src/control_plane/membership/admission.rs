//! Admits a joining host: checks its token, and seals the venue's files for it.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;

use rialto_config::Config;
use rialto_event_store::Identity;
use rialto_runtime::agent::real_time;
use tracing::{info, warn};

use super::hosts::Hosts;
use super::joining::{Application, FILES_BYTES_MAX, Files};
use super::token::{Record, Token, exchange_of};
use crate::error::Refusal;
use crate::files::about;

/// Redeems a token. Returns the sealed files. `config` was read from `path`.
pub(crate) fn admit(
    config: &Config,
    path: &Path,
    application: &Application,
) -> Result<String, Refusal> {
    let control = &config.control().directory;
    let host = application.host;
    let verified = verify(control, application, real_time().second()).map_err(Refusal::other)?;
    if Hosts::current(config)?.address(host) != Some(verified.token.address) {
        return Err(Refusal::other(format!(
            "host {host} was removed from the cluster: `rialto cluster add` adds it again, and \
             makes a new token"
        )));
    }
    let files = files(config, path).map_err(|error| {
        warn!(%error, host, "cannot hand the venue's files to a joining host");
        Refusal::other(format!(
            "host {} cannot read the venue's files, and its log says why: correct that, then \
             join again with the same token",
            config.node().id
        ))
    })?;
    let sealed = application.seal(&verified.token, &files);
    let sealed = sealed.ok_or_else(|| Refusal::other("the key of the join is invalid"))?;
    verified.spend(control, application)?;
    info!(host, "a join token was used: the host has got the venue's files");
    Ok(sealed)
}

/// The files as they are now: an operator may have changed them since the node's start.
fn files(started: &Config, path: &Path) -> io::Result<Files> {
    let config = Config::load(path).map_err(io::Error::other)?;
    let mut left = FILES_BYTES_MAX;
    let mut read = |path: &Path| {
        let text = rialto_text::file::read(path).map_err(|error| about(path, &error))?;
        let too_much = || about(path, &io::Error::other("the files exceed 64 MiB in all"));
        left = left.checked_sub(text.len()).ok_or_else(too_much)?;
        Ok(text)
    };
    let if_there = |read: io::Result<String>| match read {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    };
    let control = started.control();
    let access = config.service().and_then(|service| service.order_entry.access_file.as_ref());
    let mut files = Files {
        config: read(path)?,
        market: crate::market::current_file(started, path)?,
        cluster_key: read(&control.cluster_key_file)?,
        hosts: if_there(read(&control.hosts_file()))?,
        access: access.map(|path| read(path)).transpose()?,
        identity: Identity::read(&control.directory)?,
        named: BTreeMap::new(),
    };
    for path in config.venue().iter().flat_map(|venue| venue.files()) {
        files.named.insert(path.to_owned(), read(path)?);
    }
    for path in config.venue().iter().flat_map(|venue| venue.root_certificates()) {
        files.named.extend(if_there(read(&path))?.map(|text| (path, text)));
    }
    Ok(files)
}

/// A token that an application has proved to know, and may use.
struct Verified {
    token: Token,
    record: Record,
}

/// Checks an application against the records in `control`, at `now` in seconds. Changes nothing.
///
/// # Errors
/// The reason for the refusal, with its remedy.
fn verify(control: &Path, application: &Application, now: u64) -> Result<Verified, String> {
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
    fn spend(mut self, control: &Path, application: &Application) -> io::Result<()> {
        self.record.used_by = Some(application.key);
        self.record.store(control, application.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::joining::JoinKey;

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
}
