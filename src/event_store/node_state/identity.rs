//! The identity of an exchange: its id, and the generation of its history.
//!
//! The log has it as a row of the registry. A node keeps a copy in its control directory, which
//! outlives the log, and one in its logs' directory for readers.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::str::FromStr;

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with, unfinished_of_process};
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use serde::{Deserialize, Serialize};

/// The name of a node's file.
const IDENTITY_FILE: &str = "identity";
/// The name of the file in which a reader records its exchange.
const CLAIM_FILE: &str = "exchange";
/// More than such a file ever has.
const FILE_BYTES_MAX: u64 = 1_024;

/// The id of an exchange: 128 random bits, which never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ExchangeId(pub [u8; 16]);

/// Which exchange a log belongs to, and which of its histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The exchange.
    pub exchange: ExchangeId,
    /// 0 until history may have been lost; then the UNIX second of the last loss. It is a time
    /// because a counter would repeat after a restore.
    pub generation: u64,
}

impl Identity {
    /// The key of its row in the registry's table of the exchange.
    pub const ROW: &str = "identity";

    /// The identity of a new exchange.
    ///
    /// # Errors
    /// The system has no random bytes.
    pub fn generate() -> io::Result<Self> {
        let mut id = [0; 16];
        File::open("/dev/urandom")?.read_exact(&mut id)?;
        Ok(Self { exchange: ExchangeId(id), generation: 0 })
    }

    /// The identity after a loss of history that is found at `now`.
    #[must_use]
    pub fn after_loss(self, now: Nanos) -> Self {
        Self { generation: now.second().max(self.generation.saturating_add(1)), ..self }
    }

    /// Reads the copy in a node's control directory or logs' directory, if there is one.
    ///
    /// # Errors
    /// The file is damaged or cannot be read; the error names it.
    pub fn read(directory: &Path) -> io::Result<Option<Self>> {
        read(&directory.join(IDENTITY_FILE))
    }

    /// Writes the copy in `directory`, atomically and durably.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn store(&self, directory: &Path) -> io::Result<()> {
        self.write(directory, IDENTITY_FILE)
    }

    /// Removes the copy in `directory`, if there is one.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn forget(directory: &Path) -> io::Result<()> {
        match fs::remove_file(directory.join(IDENTITY_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| sync_directory(directory)),
        }
    }

    /// Records that a reader's files in `directory` belong to this exchange, unless they belong to
    /// one already.
    ///
    /// # Errors
    /// They belong to another exchange, or the record cannot be read or written.
    pub fn claim(&self, directory: &Path) -> io::Result<()> {
        match read(&directory.join(CLAIM_FILE))? {
            None => self.write(directory, CLAIM_FILE),
            Some(known) if known.exchange == self.exchange => Ok(()),
            Some(known) => Err(io::Error::other(format!(
                "the files in {} belong to exchange {}, but the logs are of exchange {}: name the \
                 logs of their exchange, or move these files away to begin without them",
                directory.display(),
                known.exchange,
                self.exchange
            ))),
        }
    }

    fn write(&self, directory: &Path, name: &str) -> io::Result<()> {
        let path = directory.join(name);
        let text = format!("{}\n", serde_json::to_string(self)?);
        let written = || {
            create_directory(directory)?;
            let unfinished = unfinished_of_process(&path);
            replace_with(&path, &unfinished, UNRESTRICTED, |file| file.write_all(text.as_bytes()))
        };
        written().map_err(|error| {
            io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
        })
    }
}

fn read(path: &Path) -> io::Result<Option<Identity>> {
    let mut text = Vec::new();
    match File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut text)) {
        Ok(_) => serde_json::from_slice(&text).map(Some).map_err(|_| {
            let what = format!("{} is damaged: remove it, and it is written again", path.display());
            io::Error::new(io::ErrorKind::InvalidData, what)
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => {
            Err(io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display())))
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "exchange {}, generation {}", self.exchange, self.generation)
    }
}

/// 32 hexadecimal digits.
impl fmt::Display for ExchangeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl FromStr for ExchangeId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let id = u128::from_str_radix(text, 16).ok().filter(|_| is_hex);
        id.map(|id| Self(id.to_be_bytes())).ok_or("an exchange id has 32 hexadecimal digits")
    }
}

impl From<ExchangeId> for String {
    fn from(id: ExchangeId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for ExchangeId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_read_back_and_every_cut_of_it_is_refused() {
        let scratch = tempfile::tempdir().unwrap();
        let (directory, identity) = (scratch.path(), Identity::generate().unwrap());
        assert_eq!(Identity::read(directory).unwrap(), None);
        identity.store(directory).unwrap();
        assert_eq!(Identity::read(directory).unwrap(), Some(identity));
        let text = fs::read(directory.join(IDENTITY_FILE)).unwrap();
        for length in 0..text.len() - 1 {
            fs::write(directory.join(IDENTITY_FILE), &text[..length]).unwrap();
            assert!(Identity::read(directory).unwrap_err().to_string().contains("is damaged"));
        }
        Identity::forget(directory).unwrap();
        assert_eq!(Identity::read(directory).unwrap(), None);
    }

    #[test]
    fn a_generation_is_the_time_and_rises_even_if_the_clock_does_not() {
        let second = Identity::generate().unwrap().after_loss(Nanos::from_secs(500));
        assert_eq!(second.generation, 500);
        assert_eq!(second.after_loss(Nanos::from_secs(400)).generation, 501);
    }

    #[test]
    fn a_readers_files_outlive_a_generation_but_are_refused_for_another_exchange() {
        let scratch = tempfile::tempdir().unwrap();
        let [ours, other] = [(); 2].map(|()| Identity::generate().unwrap());
        ours.claim(scratch.path()).unwrap();
        ours.after_loss(Nanos::from_secs(500)).claim(scratch.path()).unwrap();
        let said = other.claim(scratch.path()).unwrap_err().to_string();
        let both = format!("{}, but the logs are of exchange {}", ours.exchange, other.exchange);
        assert!(said.contains(&both), "{said}");
    }
}
