//! Reads and writes the files of secrets: the cluster key and the login secrets of ports. Only
//! their owner can read them, and nothing here logs their contents.

use std::fs::{self, File};
use std::io::{self, Read};
use std::mem::ManuallyDrop;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{ClusterKey, PortName, PortSecret};
use rialto_runtime::sys::disk::atomic_file::{OWNER_ONLY, replace};
use rialto_runtime::sys::disk::file;
use rialto_text::hex;

pub use self::key_file::KeyFile;
use super::error::{ConfigError, Source, read};

mod key_file;

const RANDOM: &str = "/dev/urandom";
const ALPHABET: &[u8; 36] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
/// The largest multiple of the alphabet's size that fits into a byte. Bytes from this value on are
/// skipped, because they would make the first letters more likely.
const UNBIASED: u8 = 252;

/// Reads the cluster key in `path`.
///
/// # Errors
/// If the file cannot be read, contains no key, or is readable by other users.
pub fn load_cluster_key(path: &Path) -> Result<ClusterKey, ConfigError> {
    KeyFile::read(path).map(|file| file.ring())
}

/// Reads the cluster key in `path`. If the file does not exist, creates it with a new key.
///
/// # Errors
/// Those of [`load_cluster_key`], and if the file cannot be written.
pub fn load_or_create_cluster_key(path: &Path) -> Result<ClusterKey, ConfigError> {
    // A file that cannot be examined is not replaced; loading it names the cause.
    if path.try_exists().unwrap_or(true) {
        return load_cluster_key(path);
    }
    if let Some(directory) = path.parent() {
        file::create_directory(directory).map_err(|source| unwritable(path, source))?;
    }
    let mut bytes = [0; ClusterKey::BYTES];
    random(&mut bytes)?;
    write_private(path, &format!("{}\n", hex::encode(&bytes)))?;
    Ok(ClusterKey::ring(bytes, &[]))
}

/// The login secrets of ports. Only this type and the file for their owners have them in clear
/// text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortSecrets(Vec<(PortName, PortSecret)>);

impl PortSecrets {
    /// Generates a secret for each name: ten capital letters and digits, 51 random bits.
    ///
    /// # Errors
    /// If the system provides no random bytes.
    pub fn generate(names: impl IntoIterator<Item = PortName>) -> Result<Self, ConfigError> {
        let made = names.into_iter().map(|name| Ok((name, generate_secret()?)));
        made.collect::<Result<_, _>>().map(Self)
    }

    /// Reads what [`PortSecrets::write`] wrote.
    ///
    /// # Errors
    /// If the file cannot be read, or a line is not a port's name and its secret.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let text = read(path)?;
        let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
        let entries = lines.map(|(index, line)| {
            let entry = line.trim().split_once(char::is_whitespace).and_then(|(name, secret)| {
                Some((PortName::new(name)?.upper(), PortSecret::new(secret.trim())?))
            });
            let key = format_args!("line {}", index + 1).to_string();
            let rule = "must be a port's name, a space, and its secret";
            entry.ok_or_else(|| Source::new(path).broken(key, "(not shown)", rule))
        });
        entries.collect::<Result<_, _>>().map(Self)
    }

    /// Writes a line with name and secret for each port. Only the owner can read the file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), ConfigError> {
        let lines = self.0.iter().map(|(name, secret)| format!("{name} {}\n", secret.reveal()));
        write_private(path, &lines.collect::<String>())
    }

    /// Writes the secrets like [`PortSecrets::write`], but never overwrites a file: it may contain
    /// secrets that exist nowhere else.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn write_new(&self, path: &Path) -> Result<(), ConfigError> {
        self.prepare(path)?.publish()
    }

    /// Writes the secrets to a temporary file beside `path`, which must not exist. They can then be
    /// published as soon as they are valid, even if this process is killed in between.
    ///
    /// # Errors
    /// Those of [`PortSecrets::write_new`].
    pub fn prepare(&self, path: &Path) -> Result<PreparedSecrets, ConfigError> {
        check_absent(path)?;
        let prepared = PreparedSecrets { path: path.to_owned(), waiting: waiting(path) };
        self.write(&prepared.waiting)?;
        Ok(prepared)
    }

    /// The secrets of the ports in `names`.
    #[must_use]
    pub fn only(&self, names: &[PortName]) -> Self {
        Self(self.0.iter().filter(|(name, _)| names.contains(name)).cloned().collect())
    }

    /// The secret of the port called `name`.
    #[must_use]
    pub fn get(&self, name: PortName) -> Option<&PortSecret> {
        let name = name.upper();
        self.0.iter().find(|(other, _)| *other == name).map(|(_, secret)| secret)
    }

    /// All ports with their secrets, in the order of generation.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &(PortName, PortSecret)> {
        self.0.iter()
    }
}

/// Secrets in a temporary file, which is moved to its final path once they are valid. If this value
/// is dropped before, the file is removed, because no port has these secrets.
#[derive(Debug)]
pub struct PreparedSecrets {
    path: PathBuf,
    waiting: PathBuf,
}

impl PreparedSecrets {
    /// The temporary file of a process that was killed before it knew whether the secrets are
    /// valid.
    #[must_use]
    pub fn left_for(path: &Path) -> Option<Self> {
        let waiting = waiting(path);
        waiting.exists().then(|| Self { path: path.to_owned(), waiting })
    }

    /// Reads the secrets.
    ///
    /// # Errors
    /// Those of [`PortSecrets::read`].
    pub fn read(&self) -> Result<PortSecrets, ConfigError> {
        PortSecrets::read(&self.waiting)
    }

    /// Moves the secrets to their final path.
    ///
    /// # Errors
    /// If that file exists by now or cannot be written.
    pub fn publish(self) -> Result<(), ConfigError> {
        // Ports have these secrets by now, so an error must not remove the only copy.
        let kept = ManuallyDrop::new(self);
        check_absent(&kept.path)?;
        let moved = fs::rename(&kept.waiting, &kept.path);
        moved
            .and_then(|()| file::sync_name(&kept.path))
            .map_err(|source| unwritable(&kept.path, source))
    }
}

impl Drop for PreparedSecrets {
    fn drop(&mut self) {
        // The file no longer exists if the secrets were published.
        let _ = fs::remove_file(&self.waiting);
    }
}

fn waiting(path: &Path) -> PathBuf {
    let mut waiting = path.as_os_str().to_owned();
    waiting.push(".unconfirmed");
    waiting.into()
}

/// Checks that no file exists where secrets are to be written.
///
/// # Errors
/// [`ConfigError::SecretsExist`].
pub fn check_absent(path: &Path) -> Result<(), ConfigError> {
    let exists = path.symlink_metadata().is_ok();
    if exists { Err(ConfigError::SecretsExist { path: path.to_owned() }) } else { Ok(()) }
}

fn generate_secret() -> Result<PortSecret, ConfigError> {
    let mut text = String::with_capacity(PortSecret::BYTES);
    let mut bytes = [0_u8; 2 * PortSecret::BYTES];
    while text.len() < PortSecret::BYTES {
        random(&mut bytes)?;
        let letters = bytes.iter().filter(|byte| **byte < UNBIASED);
        let letters = letters.map(|byte| char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()]));
        text.extend(letters.take(PortSecret::BYTES - text.len()));
    }
    Ok(PortSecret::new(&text).expect("ten letters and digits are a secret"))
}

/// Fills `bytes` with random bytes.
///
/// # Errors
/// If the system provides no random bytes.
pub fn random(bytes: &mut [u8]) -> Result<(), ConfigError> {
    let path = Path::new(RANDOM);
    let read = File::open(path).and_then(|mut file| file.read_exact(bytes));
    read.map_err(|source| unreadable(path, source))
}

/// Writes the file completely or not at all, even if the machine crashes. At no moment can other
/// users read it.
///
/// # Errors
/// If the file cannot be written.
pub fn write_private(path: &Path, text: &str) -> Result<(), ConfigError> {
    replace(path, OWNER_ONLY, text.as_bytes()).map_err(|source| unwritable(path, source))
}

fn unreadable(path: &Path, source: io::Error) -> ConfigError {
    ConfigError::Read { path: path.to_owned(), source }
}

fn unwritable(path: &Path, source: io::Error) -> ConfigError {
    ConfigError::Write { path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn names() -> [PortName; 2] {
        ["ALFA01", "BETA01"].map(|name| PortName::new(name).unwrap())
    }

    #[test]
    fn a_cluster_key_is_created_once_and_only_its_owner_can_read_it() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("deep/cluster.key");
        let made = load_or_create_cluster_key(&path).unwrap();
        let secret = PortSecret::new("SECRET").unwrap();
        let verifier = made.verifier(names()[0], &secret);
        let again = load_or_create_cluster_key(&path).unwrap();
        assert!(again.verify(names()[0], &secret, &verifier));
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        let error = load_cluster_key(&path).unwrap_err().to_string();
        assert!(error.ends_with(
            "mode = 644: other users can read the cluster key; run chmod 600 on this file"
        ));
        fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        fs::write(&path, "abc").unwrap();
        let error = load_cluster_key(&path).unwrap_err().to_string();
        assert!(error.ends_with("key = (not shown): must be 64 hexadecimal digits"), "{error}");
    }

    #[test]
    fn prepared_secrets_are_published_or_removed() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        let path = directory.join("secrets");
        let made = PortSecrets::generate(names()).unwrap();
        drop(made.prepare(&path).unwrap());
        assert_eq!(fs::read_dir(directory).unwrap().count(), 0);
        std::mem::forget(made.prepare(&path).unwrap());
        let left = PreparedSecrets::left_for(&path).unwrap();
        assert_eq!(left.read().unwrap(), made);
        left.publish().unwrap();
        assert_eq!(PortSecrets::read(&path).unwrap(), made);
        assert!(PreparedSecrets::left_for(&path).is_none());
        assert_matches!(made.prepare(&path), Err(ConfigError::SecretsExist { .. }));

        let taken = directory.join("taken");
        let prepared = made.prepare(&taken).unwrap();
        fs::write(&taken, "another file").unwrap();
        assert_matches!(prepared.publish(), Err(ConfigError::SecretsExist { .. }));
        assert_eq!(PreparedSecrets::left_for(&taken).unwrap().read().unwrap(), made);
    }

    #[test]
    fn secrets_are_written_and_read_back() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        let path = directory.join("secrets");
        let made = PortSecrets::generate(names()).unwrap();
        made.write(&path).unwrap();
        assert_eq!(PortSecrets::read(&path).unwrap(), made);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        // The leftover of a crashed attempt does no harm, and the file is replaced as a whole.
        fs::write(directory.join("secrets.new"), "half").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o444)).unwrap();
        made.write(&path).unwrap();
        assert_eq!(PortSecrets::read(&path).unwrap(), made);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(directory).unwrap().count(), 1);
        assert_ne!(made.get(names()[0]), made.get(names()[1]));
        let error = made.write_new(&path).unwrap_err().to_string();
        assert!(error.contains("is never overwritten"), "{error}");
        for (_, secret) in made.iter() {
            assert_eq!(secret.reveal().len(), 10);
            assert!(secret.reveal().bytes().all(|byte| ALPHABET.contains(&byte)));
        }

        fs::write(&path, "\u{feff}alfa01  Good \r\n\r\nBETA01\tSecret\r\n").unwrap();
        let read = PortSecrets::read(&path).unwrap();
        let revealed = names().map(|name| read.get(name).unwrap().reveal());
        assert_eq!(revealed, ["GOOD", "SECRET"]);
        fs::write(&path, "ALFA01 GOOD\nnonsense\n").unwrap();
        let error = PortSecrets::read(&path).unwrap_err().to_string();
        assert!(
            error.ends_with("line 2 = (not shown): must be a port's name, a space, and its secret")
        );
    }
}
